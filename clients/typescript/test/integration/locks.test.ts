// What the client gets from LockService.

import assert from "node:assert/strict";
import { once } from "node:events";
import http2 from "node:http2";
import type { AddressInfo } from "node:net";
import { after, test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "@quorate/client";
import { Client as WebClient } from "@quorate/client/web";

import { WINDOW } from "../../src/request-ids.js";
import { type Ensemble, forward, needsServer, patient, startEnsemble, until } from "../servers.js";

let ensemble: Ensemble | undefined;
/** Address of the server that `client` uses. */
let address: string;
let client: Client;
// If no test is selected, `after` would not wait for a `before`.
if (!needsServer.skip) {
  ensemble = await startEnsemble();
  address = ensemble.addresses[0]!.grpc;
  client = new Client(address, patient);
}
after(async () => {
  client?.close();
  await ensemble?.stop();
});

async function untilContenders(path: string, count: number): Promise<void> {
  await until(async () => (await client.count(path, { consistency: "linearizable" })) === count);
}

type Fault = "none" | "lost reply" | "hang" | "no route";

/** Returns a client behind a proxy. Each call of LockService takes the next of `faults`, if there is one. */
async function behindProxy(context: TestContext, faults: Fault[], addresses = 1) {
  const onward = http2.connect(`http://${address}`);
  const proxy = http2.createServer().on("stream", (stream, headers) => {
    stream.on("error", () => undefined);
    const fault = headers[":path"]!.includes("LockService") ? faults.shift() : "none";
    const fail = (code: number) => stream.respond({ "grpc-status": code }, { endStream: true });
    if (fault === "hang" || onward.destroyed) return;
    if (fault === "no route") return fail(12);
    const call = stream.pipe(onward.request(headers)).on("error", () => undefined);
    let trailers = {};
    call.on("trailers", (received: object) => (trailers = received));
    stream.on("wantTrailers", () => stream.sendTrailers(trailers));
    call.on("response", (response) => {
      if (stream.closed || stream.destroyed) return;
      if (fault === "lost reply") return fail(14);
      stream.respond(response, { waitForTrailers: true });
      call.pipe(stream);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const proxied = new Client(
    Array<string>(addresses).fill(`127.0.0.1:${(proxy.address() as AddressInfo).port}`),
    patient,
  );
  context.after(() => {
    proxied.close();
    onward.destroy();
    proxy.close();
  });
  return proxied;
}

test("a try takes only a free lock, and so does a wait of zero", needsServer, async () => {
  const session = await client.openSession(patient);
  const first = await session.acquireLock("/try", { timeoutMs: 0 });
  assert.equal(await session.tryLock("/try"), undefined);
  assert.equal(await session.trySharedLock("/try"), undefined);
  await assert.rejects(session.acquireLock("/try", { timeoutMs: 0 }), { reason: "TIMEOUT" });
  await assert.rejects(session.acquireSharedLock("/try", { timeoutMs: 0 }), { reason: "TIMEOUT" });
  assert.equal(await client.count("/try"), 1);
  await first.release();
  const second = (await session.tryLock("/try"))!;
  assert.ok(second.token > first.token);
  await session.transaction([second.check]);
  await Promise.all([once(second.signal, "abort"), client.delete(second.path)]);
  await client.create("/value", "1");
  await assert.rejects(session.tryLock("/value"), { reason: "BAD_ARGUMENTS" });
});

test("readers share a lock, and wait for an earlier writer without stalling their session", needsServer, async () => {
  const session = await client.openSession(patient);
  const readers = [await session.acquireSharedLock("/shared"), (await session.trySharedLock("/shared"))!];
  const order: string[] = [];
  const writing = session.lock("/shared", () => order.push("writer"));
  await untilContenders("/shared", 3);
  const writeMuch = () => Array.from({ length: WINDOW + 1 }, () => session.set("/other", "", { upsert: true }));
  // The reader has to wait for a request id, too.
  const earlier = writeMuch();
  const reading = session.sharedLock("/shared", () => order.push("reader"));
  await Promise.all([...earlier, ...writeMuch(), untilContenders("/shared", 4)]);
  assert.equal(order.length, 0);
  await Promise.all([writing, reading, ...readers.map((lock) => lock.release())]);
  assert.deepEqual(order, ["writer", "reader"]);
});

test("a wait for the own session is logged", needsServer, async (t) => {
  const warn = t.mock.fn();
  using own = new Client(address, { ...patient, logger: { debug: t.mock.fn(), warn } });
  const session = await own.openSession(patient);
  await session.sharedLock("/own", () => session.sharedLock("/own", t.mock.fn()));
  await session.acquireLock("/own");
  assert.equal(warn.mock.callCount(), 0);
  await assert.rejects(session.acquireSharedLock("/own", { timeoutMs: 100 }), { reason: "TIMEOUT" });
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /not reentrant/);
});

test("a reader that gives up leaves no znode, and its wait ends with its session", needsServer, async () => {
  const [holder, waiter] = [await client.openSession(patient), await client.openSession(patient)];
  await holder.acquireLock("/busy");
  await assert.rejects(waiter.acquireSharedLock("/busy", { timeoutMs: 200 }), { reason: "TIMEOUT" });
  for (const delay of [0, 1, 2, 5, 100]) {
    const signal = AbortSignal.timeout(delay);
    await assert.rejects(waiter.acquireSharedLock("/busy", { signal }), { name: "TimeoutError" });
  }
  await untilContenders("/busy", 1);
  const waiting = assert.rejects(waiter.acquireSharedLock("/busy"), { reason: "CLOSED" });
  await untilContenders("/busy", 2);
  await Promise.all([waiter.close(), waiting]);
});

test("a lost reply or a hanging server changes no result", needsServer, async (context) => {
  const faults: Fault[] = ["lost reply", "none", "lost reply", "none"];
  // Many addresses make the stall timeout short, and leave the time limit of calls long.
  const proxied = await behindProxy(context, faults, 300);
  // The wait for a hanging server grows with the timeout of the session.
  const session = await proxied.openSession({ timeoutMs: 10_000 });
  const lock = (await session.tryLock("/faults"))!;
  assert.equal(await session.tryLock("/faults"), undefined);
  assert.equal(await client.count("/faults"), 1);
  faults.push("none", "hang");
  const waiting = session.acquireSharedLock("/faults");
  await until(() => faults.length === 0);
  await lock.release();
  await waiting;
  assert.equal(await client.count("/faults"), 1);
});

test("a reader whose proxy loses its route gets advice, and leaves no znode", needsServer, async (context) => {
  const proxied = await behindProxy(context, ["none", ...Array<"no route">(1_000).fill("no route")]);
  const session = await proxied.openSession(patient);
  await session.acquireLock("/unrouted");
  const message = /pass quorate\.v1\.LockService on/;
  await assert.rejects(session.acquireSharedLock("/unrouted"), { reason: "UNIMPLEMENTED", message });
  await untilContenders("/unrouted", 1);
  await assert.rejects(proxied.leader("/unrouted"), { reason: "UNIMPLEMENTED", message });
  await assert.rejects(session.acquireLock("/unrouted", { timeoutMs: 0 }), { reason: "UNIMPLEMENTED", message });
});

for (const [platform, Observer] of Object.entries({ "Node.js": Client, browsers: WebClient })) {
  test(`the client for ${platform} asks and follows who leads`, needsServer, async (context) => {
    const observer = new Observer(`http://${address}`, patient);
    context.after(() => observer.close());
    const session = await client.openSession(patient);
    const leaders = observer.followLeader("/election");
    assert.deepEqual(await leaders.next(), { done: false, value: undefined });
    const next = leaders.next();
    const work = async ({ token, path }: { token: bigint; path: string }) => {
      const leader = (await observer.leader("/election"))!;
      assert.deepEqual([leader.text, leader.token, leader.path, leader.sessionId], ["a:80", token, path, session.id]);
      assert.deepEqual((await next).value, leader);
    };
    await session.lead("/election", work, { data: "a:80" });
    assert.deepEqual(await leaders.next(), { done: false, value: undefined });
    const last = leaders.next();
    const cancelled = observer.followLeader("/election", { signal: AbortSignal.timeout(100) });
    await assert.rejects(Promise.all([cancelled.next(), cancelled.next()]), { name: "TimeoutError" });
    observer.close();
    assert.equal((await last).done, true);
  });
}

test("when its server dies, a reader keeps its place, and a follower repeats nothing", needsServer, async (context) => {
  const doomed = ensemble!.addresses[1]!;
  const way = await forward(context, doomed.grpc);
  const moving = new Client(`127.0.0.1:${way.port}`, patient);
  context.after(() => moving.close());
  const [holder, waiter] = [await client.openSession(patient), await moving.openSession(patient)];
  const lock = await holder.acquireLock("/failover", { data: "first" });
  const leaders = moving.followLeader("/failover");
  assert.equal((await leaders.next()).value?.text, "first");
  const [next, waiting] = [leaders.next(), waiter.acquireSharedLock("/failover", { data: "second" })];
  await untilContenders("/failover", 2);
  const { pzxid: place } = (await client.get("/failover")).stat;
  process.kill(doomed.pid, "SIGKILL");
  way.switchTo(address);
  await moving.sync();
  // Outlasts the longest wait before the follower's next stream.
  await sleep(500);
  await lock.release();
  assert.equal((await waiting).token, place);
  assert.equal((await next).value?.text, "second");
});
