// Options that a program in plain JavaScript guesses.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Client } from "../src/node.js";

/** Returns a client whose calls all fail at once. */
function closedClient(options: object = {}): Client {
  const client = new Client("127.0.0.1:1", options);
  client.close();
  return client;
}

const guesses: [(client: Client, options: never) => Promise<unknown>, unknown, RegExp][] = [
  [
    (client, options) => client.create("/a", "", options),
    { ephemeral: true },
    /`ephemeral`; write `mode: "ephemeral"`/,
  ],
  [(client, options) => client.create("/a", "", options), { ttl: 5000 }, /`ttl`; write `mode: "ttl", ttlMs`/],
  [(client, options) => client.create("/a", "", options), { createParents: true }, /write `parents`/],
  [(client, options) => client.set("/a", "", options), { ifMzxid: 1n }, /^set has no option `ifMzxid`; write `mzxid`$/],
  [(client, options) => client.set("/a", "", options), 3, /last argument of set has to be an object; it has .*version/],
  [(client, options) => client.delete("/a", options), { expected_version: 1 }, /write `version`/],
  [(client, options) => client.get("/a", options), { timeout: 1 }, /write `timeoutMs`/],
  [(client, options) => client.get("/a", options), { watch: true }, /it has timeoutMs, signal, consistency$/],
  [(client, options) => client.children("/a", options).next(), { withData: true }, /write `data`/],
  [(client, options) => client.cache("/a", options), { prefix: true }, /write `recursive`/],
  [(client, options) => client.update("/a", () => "", options), { version: 1 }, /^update has no option/],
  [(client, options) => client.openSession(options), { sessionTimeoutMs: 1 }, /write `timeoutMs`/],
  [(client, operation) => client.transaction([operation]), { set: "/a", data: "", ifVersion: 1 }, /write `version`/],
];

test("an unknown option is an error, which names the right option", async () => {
  for (const [call, options, message] of guesses) {
    await assert.rejects(call(closedClient(), options as never), { reason: "BAD_ARGUMENTS", message });
  }
});

test("the options of the client and of TLS are checked", () => {
  assert.throws(() => closedClient({ timeout: 1 }), { message: "Client has no option `timeout`; write `timeoutMs`" });
  assert.throws(() => closedClient({ tls: { caFile: "a.pem" } }), {
    message: "tls has no option `caFile`; write `ca`",
  });
});

test("known options and undefined ones pass", async () => {
  const client = closedClient({ tenant: "shop", other: undefined, logger: null });
  const closed = { reason: "CLOSED" };
  await assert.rejects(client.create("/a", "", { mode: "ttl", ttlMs: 1, parents: true, timeoutMs: 1 }), closed);
  await assert.rejects(client.update("/a", String, { timeoutMs: 1 }), closed);
  await assert.rejects(client.transaction([{ check: "/a", absent: true }]), closed);
});
