// Warnings about options that a program in plain JavaScript guesses.

import assert from "node:assert/strict";
import { test } from "node:test";

import { Client } from "../src/node.js";

/** Returns a client whose calls all fail at once, and its warnings. */
function closedClient(options: object = {}) {
  const warnings: string[] = [];
  const logger = { debug() {}, warn: (message: string) => warnings.push(message) };
  const client = new Client("127.0.0.1:1", { ...options, logger });
  client.close();
  return { client, warnings };
}

const guesses: [(client: Client, options: never) => Promise<unknown>, unknown, RegExp][] = [
  [
    (client, options) => client.create("/a", "", options),
    { ephemeral: true },
    /`ephemeral`; write `mode: "ephemeral"`/,
  ],
  [(client, options) => client.create("/a", "", options), { ttl: 5000 }, /`ttl`; write `mode: "ttl", ttlMs`/],
  [(client, options) => client.create("/a", "", options), { createParents: true }, /write `parents`/],
  [(client, options) => client.set("/a", "", options), { ifMzxid: 1n }, /^set ignores .* `ifMzxid`; write `mzxid`$/],
  [(client, options) => client.set("/a", "", options), 3, /last argument, which has to be an object; it has .*version/],
  [(client, options) => client.delete("/a", options), { expected_version: 1 }, /write `version`/],
  [(client, options) => client.get("/a", options), { timeout: 1 }, /write `timeoutMs`/],
  [(client, options) => client.get("/a", options), { watch: true }, /it has timeoutMs, signal, consistency$/],
  [(client, options) => client.children("/a", options).next(), { withData: true }, /write `data`/],
  [(client, options) => client.cache("/a", options), { prefix: true }, /write `recursive`/],
  [(client, options) => client.openSession(options), { sessionTimeoutMs: 1 }, /write `timeoutMs`/],
  [(client, operation) => client.transaction([operation]), { set: "/a", data: "", ifVersion: 1 }, /write `version`/],
];

test("an unknown option gets one warning, which names the right option", async () => {
  for (const [call, options, expected] of guesses) {
    const { client, warnings } = closedClient();
    await assert.rejects(call(client, options as never), { reason: "CLOSED" });
    await assert.rejects(call(client, options as never), { reason: "CLOSED" });
    assert.equal(warnings.length, 1, String(expected));
    assert.match(warnings[0]!, expected);
  }
});

test("the options of the client and of TLS are checked", () => {
  const { warnings } = closedClient({ timeout: 1, tls: { caFile: "ca.pem" } });
  assert.deepEqual(warnings, [
    "Client ignores the unknown option `timeout`; write `timeoutMs`",
    "tls ignores the unknown option `caFile`; write `ca`",
  ]);
});

test("known options and undefined ones get no warning", async () => {
  const { client, warnings } = closedClient({ tenant: "shop", other: undefined });
  await assert.rejects(client.create("/a", "", { mode: "ttl", ttlMs: 1, parents: true, timeoutMs: 1 }));
  await assert.rejects(client.update("/a", () => "", { timeoutMs: 1 }));
  await assert.rejects(client.transaction([{ check: "/a", absent: true }]));
  assert.deepEqual(warnings, []);
});

test("a logger of null stands for the default one", (context) => {
  const warn = context.mock.method(console, "warn", () => undefined);
  new Client("127.0.0.1:1", { logger: null, colour: true } as never).close();
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /colour/);
});
