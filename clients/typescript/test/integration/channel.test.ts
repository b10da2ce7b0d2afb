import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, test } from "node:test";
import { promisify } from "node:util";

import { Client } from "@quorate/client";
import type { TestServer } from "@quorate/client/testing";

import { forward, needsServer, patient, startServer } from "../servers.js";

let server: TestServer | undefined;
let client: Client;

// If no test is selected, `after` would not wait for a `before`.
if (!needsServer.skip) {
  server = await startServer();
  client = server.client;
}
after(() => server?.stop());

test("a call that is too large for a message fails alone", needsServer, async () => {
  const [first, large, last] = [1, 20 << 20, 1].map((size, at) => client.create(`/size-${at}`, new Uint8Array(size)));
  await Promise.all([first, assert.rejects(large!, { reason: "TOO_LARGE" }), last]);
  await assert.rejects(client.create("/large", new Uint8Array(9 << 20)), { reason: "TOO_LARGE", maybeApplied: false });
});

test("a call that is too large fails no other write of its session", needsServer, async (context) => {
  const session = await client.openSession(patient);
  context.after(() => session.close());
  await session.create("/ordered");
  const [first, large, last] = ["1", new Uint8Array(9 << 20), "3"].map((data) => session.set("/ordered", data));
  await Promise.all([first, assert.rejects(large!, { reason: "TOO_LARGE" }), last]);
  assert.equal((await session.get("/ordered")).text, "3");
});

test("more writes than the window of request ids are each applied once", needsServer, async () => {
  await client.create("/counted");
  const results = await Promise.all(Array.from({ length: 1_000 }, () => client.set("/counted", "")));
  assert.equal(new Set(results.map(({ stat }) => stat.version)).size, 1_000);
  assert.equal((await client.get("/counted")).stat.version, 1_000);
});

test("a call keeps the process running, and an idle client does not", needsServer, async () => {
  const program = `
    import { Client } from "${new URL("../../src/node.js", import.meta.url).href}";
    const client = new Client("${server!.addresses.grpc}", { timeoutMs: Infinity });
    for (let call = 0; call < 3; call++) await client.get("/");
    console.log(process.getActiveResourcesInfo().filter((name) => /TCP|Timeout/.test(name)));`;
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "--eval", program]);
  assert.equal(stdout, "[]\n");
});

test("the first read after a server has lost its data succeeds", needsServer, async (context) => {
  const empty = await startServer(context);
  const forwarder = await forward(context, server!.addresses.grpc);
  const reader = new Client(`127.0.0.1:${forwarder.port}`, patient);
  context.after(() => reader.close());
  await reader.create("/lost");
  forwarder.switchTo(empty.addresses.grpc);
  assert.equal(await reader.exists("/lost"), undefined);
});
