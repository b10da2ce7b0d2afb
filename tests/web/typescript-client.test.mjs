// The TypeScript client in a page: built as its package, bundled by esbuild, and loaded by a browser.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";

import { build } from "esbuild";

import { launch, serveEmptyPages } from "./harness/browser.mjs";
import { Server } from "./harness/processes.mjs";
import { repository } from "./harness/repository.mjs";

const here = import.meta.dirname;

/** The bundled `pages/typescript-client.mjs`. */
let script;

before(async () => {
  // The package is installed in this `node_modules`, because its dependencies are there. The package's own tests check
  // the types, so `tsc` does not check them here.
  const source = repository("clients/typescript");
  const installed = join(here, "node_modules/@quorate/client");
  rmSync(installed, { recursive: true, force: true });
  cpSync(join(source, "package.json"), join(installed, "package.json"));
  const options = "--noCheck --target es2022 --module nodenext --verbatimModuleSyntax --rootDir . --outDir";
  const args = [...options.split(" "), join(installed, "dist"), "src/web.ts"];
  execFileSync(join(here, "node_modules/.bin/tsc"), args, { cwd: source, stdio: "inherit" });
  const entryPoints = [join(here, "pages/typescript-client.mjs")];
  const bundle = await build({ entryPoints, bundle: true, format: "iife", write: false });
  script = bundle.outputFiles[0].text;
});

test("the TypeScript client works in a page", async (t) => {
  const origin = await serveEmptyPages(t, script);
  const server = await Server.start(t, { args: ["--cors-origins", origin] });
  const page = await (await launch(t)).newPage();
  await page.goto(origin);
  const results = await page.evaluate(async (url) => {
    const client = new Client(url);
    const { stat } = await client.create("/app/color", "blue", { parents: true });
    const color = (await client.get("/app/color")).text;
    const cache = await client.cache("/app/color");
    const watch = client.watch("/app", { recursive: true, data: true });
    await watch.start();
    await client.set("/app/color", "red", { mzxid: stat.mzxid });
    const { value: event } = await watch.next();
    for await (const { value } of cache.changes()) if (value === "red") break;
    const conflict = await client.set("/app/color", "green", { mzxid: stat.mzxid }).catch((error) => error.reason);
    const tree = [];
    for await (const { path } of client.tree("/app")) tree.push(path);
    const next = watch.next();
    client.close();
    return { color, event: [event.type, event.path, event.text], conflict, tree, hasEnded: (await next).done };
  }, server.grpc);
  assert.deepEqual(results, {
    color: "blue",
    event: ["changed", "/app/color", "red"],
    conflict: "BAD_VERSION",
    tree: ["/app", "/app/color"],
    hasEnded: true,
  });
});

test("a page that the server does not allow is told about CORS", async (t) => {
  const server = await Server.start(t);
  const page = await (await launch(t)).newPage();
  await page.goto(await serveEmptyPages(t, script));
  const messages = await page.evaluate(async (url) => {
    const client = new Client(url);
    const read = await client.get("/", { timeoutMs: 2_000 }).catch((error) => error.message);
    const watch = client.watch("/");
    void watch.start();
    for await (const stale of watch.health.states()) {
      if (stale?.error.message.includes("fetch")) return [read, stale.error.message];
    }
  }, server.grpc);
  for (const message of messages) assert.match(message, /`cors_origins` of the server allows this page/);
});

test("a tab without a free connection is told about the browser's limit", async (t) => {
  const origin = await serveEmptyPages(t, script);
  const server = await Server.start(t, { args: ["--cors-origins", origin] });
  const browser = await (await launch(t)).newContext();
  const [first, second] = [await browser.newPage(), await browser.newPage()];
  for (const page of [first, second]) await page.goto(origin);
  await first.evaluate(async (url) => {
    globalThis.client = new Client(url);
    for (const name of "abcdef") await globalThis.client.cache(`/${name}`);
  }, server.grpc);
  const messages = await second.evaluate((url) => {
    const calls = [
      new Client(url).get("/", { timeoutMs: 100 }),
      new Client(url).cache("/", { startTimeoutMs: 100 }),
      new Client(url, { timeoutMs: 1_000 }).get("/", { timeoutMs: 1_500 }),
      new Client(url, { tenant: "shop", failFast: true }).get("/"),
    ];
    return Promise.all(calls.map((call) => call.catch((error) => error.message)));
  }, server.grpc);
  for (const message of messages) assert.match(message, /only six connections/);
  await first.close();
  await second.evaluate(async (url) => void (await new Client(url).get("/")), server.grpc);
});
