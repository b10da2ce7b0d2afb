// What a new user meets in a browser: the certificates of `quorate init`, a plain proxy, a page of their own.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { launch, serveEmptyPages } from "./harness/browser.mjs";
import { button, Client, dialog, openConsole, proxyBelow, shows, showsValue, signIn } from "./harness/console.mjs";
import { directory, Ensemble, quorate, Server, TIME_LIMIT_MS, until } from "./harness/processes.mjs";

/** Starts a browser for a user who has imported these CAs. */
async function launchTrusting(t, authorities) {
  const home = directory(t);
  const database = join(home, ".pki/nssdb");
  mkdirSync(database, { recursive: true });
  const certutil = (...args) => execFileSync("certutil", ["-d", `sql:${database}`, ...args]);
  certutil("-N", "--empty-password");
  for (const file of authorities) certutil("-A", "-t", "C,,", "-n", file, "-i", file);
  const page = await (await launch(t, { env: { ...process.env, HOME: home } })).newPage();
  page.setDefaultTimeout(TIME_LIMIT_MS);
  return page;
}

test("a browser with the CA of a secure ensemble opens the console without a warning", async (t) => {
  const ensemble = await Ensemble.start(t, { isSecure: true });
  const [{ http, grpc }] = ensemble.servers;
  const ca = ensemble.file("operator/ca.pem");
  const key = ensemble.file("operator/local.key");
  const token = quorate(["token", "mint", "--key", key, "--subject", "alice", "--tenant", "shop"], { stdio: "pipe" });
  const env = { QUORATE_SERVER: grpc, QUORATE_CA: ca, QUORATE_TOKEN: token };
  quorate(["put", "/color", "blue"], { env });

  const distrusting = await launchTrusting(t, []);
  await assert.rejects(distrusting.goto(`https://${http}/`), /ERR_CERT_AUTHORITY_INVALID/);
  const page = await launchTrusting(t, [ca]);
  for (const address of [http, http.replace("127.0.0.1", "localhost")]) {
    await page.goto(`https://${address}/console/#/tree/color`);
    await signIn(page, token);
    await showsValue(page, "blue");
  }
});

test("behind a proxy that changes Host, the console works, or says what to set", async (t) => {
  // With this setting, a page may call only the host that it was loaded from.
  const server = await Server.start(t, { args: ["--insecure"] });
  const client = new Client(server.http);
  await client.put({ "/color": "blue" });
  const host = "upstream:7180";
  let page = await openConsole(t, await proxyBelow(t, "/q", server.http, { host }), "#/tree/color");
  await button(page, "Edit").click();
  await page.getByRole("textbox", { name: /^Value/ }).fill("red");
  await button(page, /^Review/).click();
  await button(dialog(page), "Save").click();
  await until("the value is saved", async () => (await client.get("/color")) === "red");

  // Browsers send this header only over TLS, or to loopback.
  const withoutTls = await proxyBelow(t, "/q", server.http, { host, "sec-fetch-site": "" });
  page = await openConsole(t, withoutTls, "#/tree/color");
  await showsValue(page, "red");
  await shows(page, "proxy_set_header Host $http_host;");
});

test("a search says that parts were not searched", async (t) => {
  const server = await Server.start(t);
  const client = new Client(server.http);
  await client.put({ "/config/shop/db": "needle" });
  await client.send("PUT", "acls/config", { acl: [{ scheme: "ip", id: "10.0.0.1", perms: "r" }] });
  const page = await openConsole(t, server.http);
  const field = page.getByRole("searchbox");
  await field.fill("needle");
  await shows(page, "Not searched: 1 subtree whose top you may not read");
  await field.fill("/config/shop");
  await field.press("Enter");
  await page.getByRole("heading", { name: "shop" }).waitFor();
  await field.fill("needle");
  await button(page, "Only in shop").click();
  await shows(page, "1 match in /config/shop");
  assert.equal(await page.getByText("Not searched").count(), 0);
});

test("a page of an allowed origin may send the headers of its libraries", async (t) => {
  const origin = await serveEmptyPages(t);
  const server = await Server.start(t, { args: ["--cors-origins", origin] });
  const page = await (await launch(t)).newPage();
  await page.goto(origin);
  const send = async ({ http, grpc }) => {
    const headers = { "X-Requested-With": "XMLHttpRequest", "Cache-Control": "no-cache", Pragma: "no-cache" };
    const rest = await fetch(`${http}/v1/znodes/a`, { method: "PUT", headers, body: "1" });
    const web = await fetch(`${grpc}/quorate.v1.ZnodeService/Sync`, {
      method: "POST",
      headers: { ...headers, "Content-Type": "application/grpc-web" },
      body: new Uint8Array(5),
    });
    return [rest.status, web.status];
  };
  assert.deepEqual(await page.evaluate(send, { http: server.http, grpc: server.grpc }), [201, 200]);
});
