import assert from "node:assert/strict";
import { after, test } from "node:test";

import { type Client, type Lock, Perms } from "@quorate/client";
import type { TestServer } from "@quorate/client/testing";

import { needsServer, patient, startServer, until } from "../servers.js";

let server: TestServer | undefined;
let client: Client;
// If no test is selected, `after` would not wait for a `before`.
if (!needsServer.skip) {
  server = await startServer();
  client = server.client;
}
after(() => server?.stop());

async function names(path: string): Promise<string[]> {
  const all: string[] = [];
  for await (const { name } of client.children(path)) all.push(name);
  return all;
}

test("sessions hold a lock in turn, with rising tokens", needsServer, async () => {
  const sessions = await Promise.all([1, 2, 3].map(() => client.openSession(patient)));
  const tokens: bigint[] = [];
  let holders = 0;
  const hold = async ({ token }: { token: bigint }) => {
    tokens.push(token);
    assert.equal(++holders, 1);
    await client.sync();
    holders--;
  };
  await Promise.all([...sessions, ...sessions].map((session) => session.lock("/turns", hold)));
  assert.equal(tokens.length, 6);
  assert.deepEqual(
    tokens,
    tokens.toSorted((a, b) => (a < b ? -1 : 1)),
  );
});

test("an interrupted attempt to acquire a lock leaves no znode", needsServer, async () => {
  const [holder, waiter] = [await client.openSession(patient), await client.openSession(patient)];
  const lock = await holder.acquireLock("/busy", { data: "holder" });
  await assert.rejects(waiter.acquireLock("/busy", { timeoutMs: 100 }), { reason: "TIMEOUT" });
  await assert.rejects(waiter.acquireLock("/busy", { signal: AbortSignal.timeout(100) }), { name: "TimeoutError" });
  for (const delay of [0, 1, 2, 5]) {
    await assert.rejects(waiter.acquireLock("/busy", { signal: AbortSignal.timeout(delay) }));
  }
  await until(async () => (await names("/busy")).length === 1);
  assert.equal((await client.get(lock.path)).text, "holder");
});

test("a lock is lost with its znode, and the work fails", needsServer, async () => {
  const session = await client.openSession(patient);
  const work = session.lock("/deleted", async (lock) => {
    await client.delete(lock.path);
    await until(() => lock.signal.aborted);
    await assert.rejects(session.transaction([lock.check, { create: "/not" }]), { reason: "NO_NODE", operation: 0 });
  });
  await assert.rejects(work, { reason: "NO_NODE" });
});

test("the work under a lock can release it early", needsServer, async () => {
  const session = await client.openSession(patient);
  const work = async (lock: Lock) => {
    await lock.release();
    return (await names("/early")).length;
  };
  assert.equal(await session.lock("/early", work), 0);
});

test("an instance is registered again when its znode is deleted", needsServer, async () => {
  const services = client.services("/services");
  const offer = await services.register("search", "host-7", "10.0.0.7:80");
  const search = await services.follow("search");
  const first = search.pick()!;
  await client.delete(first.path);
  await until(() => (search.pick()?.stat.czxid ?? 0n) > first.stat.czxid);
  assert.equal(search.pick()?.text, "10.0.0.7:80");
  await offer.close();
  await until(() => search.pick() === undefined);
  search.close();
});

test("an instance waits until an unreadable znode is deleted", needsServer, async () => {
  const path = "/hidden/search/host-7";
  const acl = [{ perms: Perms.all - Perms.read, scheme: "world", id: "anyone" }];
  await client.create(path, null, { parents: true, acl });
  const registering = client.services("/hidden").register("search", "host-7");
  // The znode stays for several attempts.
  await new Promise((resolve) => setTimeout(resolve, 300));
  await client.delete(path);
  await (await registering).close();
});

test("a cache follows changes and keeps the last valid value", needsServer, async () => {
  await client.create("/limits/a", "1", { parents: true });
  const value = await client.cache("/limits/a", { decode: Number });
  const children = await client.cache("/limits", { children: true });
  assert.equal(value.value, 1);
  await client.set("/limits/a", "many");
  await until(() => value.problem !== undefined);
  assert.equal(value.value, 1);
  await client.transaction([
    { set: "/limits/a", data: "2" },
    { create: "/limits/b", data: "3" },
  ]);
  for await (const { znodes } of children.changes()) {
    // Both changes appear together.
    const texts = [...znodes.values()].map(({ text }) => text);
    if (texts.length === 2) {
      assert.deepEqual(texts.sort(), ["2", "3"]);
      break;
    }
    assert.deepEqual(texts, texts.includes("1") ? ["1"] : ["many"]);
  }
  await until(() => value.value === 2);
  value.close();
  children.close();
});

test("no update is lost", needsServer, async () => {
  const increment = () => client.update("/counters/visits", (znode) => String(Number(znode?.text ?? 0) + 1));
  await Promise.all(Array.from({ length: 20 }, increment));
  assert.equal((await client.get("/counters/visits")).text, "20");
});

test("strict: a start fails at its time limit with the reason of its wait", needsServer, async () => {
  const services = client.services("/twins");
  const first = await services.register("web", "a");
  // On a busy machine, the time can pass before the first reply.
  const reason = process.env.QUORATE_TEST_STRICT ? "NODE_EXISTS" : /NODE_EXISTS|TIMEOUT/;
  await assert.rejects(services.register("web", "a", null, { startTimeoutMs: 2_000 }), { reason });
  await first.close();
  assert.equal(first.health.stale?.error.reason, "CLOSED");
});

test("several znodes are read in one call", needsServer, async () => {
  await client.create("/many", "1");
  assert.deepEqual(await client.getMany(["/many/missing", "/many"]), [undefined, await client.get("/many")]);
  await client.create("/many/hidden", "", { acl: [{ perms: Perms.write, scheme: "world", id: "anyone" }] });
  await assert.rejects(client.getMany(["/many", "/many/hidden"]), { reason: "NO_AUTH", operation: 1 });
});
