// gRPC-Web from a page in a browser: calls, a watch, a lock, and CORS.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { delimiter, join } from "node:path";
import { before, test } from "node:test";

import { build } from "esbuild";

import { launch, serveEmptyPages } from "./harness/browser.mjs";
import { Server, until, within } from "./harness/processes.mjs";
import { repository } from "./harness/repository.mjs";

const here = import.meta.dirname;

/** The bundled `pages/client.mjs`, which defines `connect` in the pages. */
let script;

before(async () => {
  const plugins = [join(here, "node_modules/.bin"), process.env.PATH].join(delimiter);
  const proto = repository("proto");
  const args = ["generate", proto, "--path", join(proto, "quorate/v1"), "--template", join(here, "buf.gen.yaml")];
  execFileSync("buf", args, { cwd: here, env: { ...process.env, PATH: plugins }, stdio: "inherit" });
  const bundle = { entryPoints: [join(here, "pages/client.mjs")], bundle: true, format: "iife", write: false };
  script = (await build(bundle)).outputFiles[0].text;
});

async function openPage(browser, origin) {
  const page = await browser.newPage();
  await page.goto(origin);
  return page;
}

test("a page from an allowed origin can call and watch", async (t) => {
  const origin = await serveEmptyPages(t, script);
  const server = await Server.start(t, { args: ["--cors-origins", origin] });
  const page = await openPage(await launch(t), origin);
  const call = (method, ...args) =>
    page.evaluate(([url, method, args]) => connect(url)[method](...args), [server.grpc, method, args]);

  assert.equal(await call("create", "/app", "blue"), "/app");
  assert.equal(await call("get", "/app"), "blue");
  assert.equal(await call("get", "/nothing"), "NotFound");

  let resolveStarted;
  const started = new Promise((resolve) => (resolveStarted = resolve));
  await page.exposeFunction("started", () => resolveStarted());
  const watching = page.evaluate((url) => connect(url).subscribe("/app", 3, () => window.started()), server.grpc);
  await within(started, "the watch starts");
  for (const name of ["a", "b", "c"]) assert.equal(await call("create", `/app/${name}`, name), `/app/${name}`);
  assert.deepEqual(await within(watching, "all events arrive"), ["/app/a a", "/app/b b", "/app/c c"]);
  // The page has closed the stream, so the server ends the watch.
  await until("the watch ends", async () => {
    const cluster = await (await fetch(`${server.http}/v1/cluster`)).json();
    return cluster.watches === 0;
  });
});

test("a page can take, observe and release a lock", async (t) => {
  const origin = await serveEmptyPages(t, script);
  const server = await Server.start(t, { args: ["--cors-origins", origin] });
  const page = await openPage(await launch(t), origin);
  const locking = page.evaluate((url) => connect(url).lock("/editor", "alice"), server.grpc);
  const expected = { before: [], during: ["alice"], again: "AlreadyExists", after: [] };
  assert.deepEqual(await within(locking, "the lock is released"), expected);
});

test("a page from another origin is rejected", async (t) => {
  const [allowed, other] = [await serveEmptyPages(t, script), await serveEmptyPages(t, script)];
  const server = await Server.start(t, { args: ["--cors-origins", allowed] });
  const page = await openPage(await launch(t), other);
  const result = await page.evaluate((url) => connect(url).create("/app", "x"), server.grpc);
  // Browsers hide the reason from the page.
  assert.equal(result, "Unknown");
  // Requests without a preflight, such as those of a form, are sent and must have no effect.
  const sent = await page.evaluate(async (url) => {
    const options = { method: "POST", mode: "no-cors", body: "x" };
    return (await fetch(`${url}/quorate.v1.ZnodeService/Create`, options)).type;
  }, server.grpc);
  assert.equal(sent, "opaque");
  assert.equal((await fetch(`${server.http}/v1/znodes/app`)).status, 404);
});
