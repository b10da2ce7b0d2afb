// The rules of "Channels" and "Proxies" in `docs/developing/client-libraries.md`, against a peer with real HTTP/2.

import assert from "node:assert/strict";
import { once } from "node:events";
import { constants } from "node:http2";
import { test, type TestContext } from "node:test";

import { Code } from "@connectrpc/connect";

import { Calls } from "../src/calls.js";
import { ZnodeClient } from "../src/client.js";
import type { NodeClientOptions } from "../src/node.js";
import { ErrorReason } from "../src/proto/quorate/v1/common_pb.js";
import type { ChannelOperation } from "../src/proto/quorate/v1/session_pb.js";
import type { GetRequest } from "../src/proto/quorate/v1/znode_pb.js";
import { RequestIds } from "../src/request-ids.js";
import { requestSession } from "../src/session.js";
import { Clock } from "./clock.js";
import { status } from "./fake.js";
import { ignore, Peer, type PeerChannel, replyTo, trailersOf } from "./peer.js";

async function start(context: TestContext, options?: NodeClientOptions) {
  const clock = new Clock(context);
  const peer = await Peer.start(context);
  return { clock, peer, client: peer.client(options) };
}

/** Path and options of a `get` or a `set`. */
const requestOf = (operation: ChannelOperation | undefined) => operation?.operation.value as GetRequest;

const pathsOf = (operations: ChannelOperation[]) => operations.map((operation) => requestOf(operation).path);

test("calls wait for the reply to the probe, and then share a message", async (context) => {
  const { clock, peer, client } = await start(context);
  const calls = [client.get("/a"), client.get("/b", { timeoutMs: 100.5 }), client.get("/c", { timeoutMs: Infinity })];
  const channel = await peer.accept();
  const probe = await channel.next();
  assert.deepEqual(
    probe.map(({ operation }) => operation.case),
    [undefined],
  );
  clock.advance(100);
  await peer.settle();
  assert.equal(channel.unread.length, 0);
  channel.send(probe.map(replyTo));
  const operations = await channel.answer();
  assert.deepEqual(pathsOf(operations), ["/a", "/b", "/c"]);
  assert.deepEqual(
    operations.map(({ timeoutMs }) => timeoutMs),
    [9_900, 1, 99_999_999],
  );
  for (const { text } of await Promise.all(calls)) assert.equal(text, "channel");
});

test("only a single call makes a message longer than 16 KiB", async (context) => {
  const { peer, client } = await start(context);
  const writes = [6_000, 6_000, 6_000, 20_000, 1].map((size) => client.set("/", new Uint8Array(size)));
  const channel = await peer.open();
  for (const count of [2, 1, 1, 1]) assert.equal((await channel.answer()).length, count);
  await Promise.all(writes);
});

test("a call above 256 KiB has its Channel to itself", async (context) => {
  const { peer, client } = await start(context);
  const writes = [1, 256 * 1024, 1].map((size, at) => client.set(`/${at}`, new Uint8Array(size)));
  const channel = await peer.open();
  for (const path of ["/0", "/1", "/2"]) {
    const operations = await channel.next();
    await peer.settle();
    assert.deepEqual([pathsOf(operations), channel.unread.length], [[path], 0]);
    channel.send(operations.map(replyTo));
  }
  await Promise.all(writes);
});

test("later calls do not share the fate of a large call that was cancelled", async (context) => {
  const { peer, client } = await start(context);
  const controller = new AbortController();
  const large = client.set("/large", new Uint8Array(256 * 1024), { signal: controller.signal });
  const channel = await peer.open();
  await channel.next();
  controller.abort();
  await assert.rejects(large, { name: "AbortError" });
  const small = client.set("/small", "");
  await peer.settle();
  assert.equal(channel.unread.length, 0);
  channel.end(trailersOf(status(Code.OutOfRange, "TOO_LARGE")));
  assert.deepEqual(pathsOf(await (await peer.open()).answer()), ["/small"]);
  await small;
});

test("writes, reads and local reads have a Channel each, so a slow write delays no read", async (context) => {
  const { peer, client } = await start(context);
  const slow: Promise<unknown>[] = [client.set("/write", ""), requestSession(client.calls, {})].map((call) =>
    call.catch(ignore),
  );
  const writes = await (await peer.open()).next();
  assert.deepEqual(
    writes.map(({ operation }) => operation.case),
    ["setData", "open"],
  );
  const credential = { sessionId: 7n, secret: new Uint8Array(16) };
  const session = new ZnodeClient(new Calls(client.calls.core, RequestIds.forSession(), credential));
  const reads = [client.get("/read"), session.get("/in-session", { consistency: "local" })];
  const channel = await peer.open();
  assert.deepEqual(pathsOf(await channel.answer()), ["/read", "/in-session"]);
  await Promise.all(reads);
  slow.push(client.sync().catch(ignore));
  assert.equal((await channel.next())[0]?.operation.case, "sync");
  const local = client.get("/local", { consistency: "local" });
  assert.deepEqual(pathsOf(await (await peer.open()).answer()), ["/local"]);
  await local;
  assert.deepEqual(peer.counts, { connections: 1, channels: 3, unary: 0 });
});

test("late replies are dropped, but reads require the state that they show", async (context) => {
  const { clock, peer, client } = await start(context);
  const controller = new AbortController();
  const timedOut = assert.rejects(client.get("/a", { timeoutMs: 50 }), { reason: "TIMEOUT" });
  const cancelled = assert.rejects(client.get("/b", { signal: controller.signal }), { name: "AbortError" });
  const waiting = client.get("/c");
  const channel = await peer.open();
  const [first, second, third] = await channel.next();
  clock.advance(50);
  controller.abort();
  await Promise.all([timedOut, cancelled]);
  const late = { case: "error" as const, value: { reason: ErrorReason.NO_NODE } };
  channel.send([{ id: first!.id, zxid: 9n, result: late }], 5n);
  channel.send([{ id: second!.id, result: late }, replyTo(third!)], 6n);
  assert.equal((await waiting).text, "channel");
  const next = client.get("/d");
  assert.equal(requestOf((await channel.answer())[0]).options?.minZxid?.zxid, 9n);
  await next;
});

test("the error of a reply has its details, and the doubt of a write", async (context) => {
  const { peer, client } = await start(context);
  const errors = [
    { reason: ErrorReason.NO_AUTH, message: "suspended", path: "/a", name: "TENANT_SUSPENDED" },
    { reason: ErrorReason.DEADLINE_EXCEEDED, maybeApplied: false, retryAfterMs: 100 },
    { reason: ErrorReason.DEADLINE_EXCEEDED, maybeApplied: true, retryAfterMs: 100 },
    { reason: ErrorReason.INTERNAL },
  ];
  const outcomes = Promise.all(errors.map(() => client.set("/a", "").catch((error: object) => ({ ...error }))));
  const channel = await peer.open();
  const operations = await channel.next();
  channel.send(errors.map((value, at) => ({ id: operations[at]!.id, zxid: 3n, result: { case: "error", value } })));
  assert.deepEqual(await outcomes, [
    { reason: "NO_AUTH", reasonName: "TENANT_SUSPENDED", path: "/a", zxid: 3n, maybeApplied: false },
    { reason: "DEADLINE_EXCEEDED", zxid: 3n, maybeApplied: false, retryAfterMs: 100 },
    { reason: "DEADLINE_EXCEEDED", zxid: 3n, maybeApplied: true },
    { reason: "INTERNAL", zxid: 3n, maybeApplied: true },
  ]);
});

test("a write was never sent if the server refuses the Channel, or if it waits for the probe", async (context) => {
  const { clock, peer, client } = await start(context);
  const refused = assert.rejects(client.set("/a", ""), { reason: "INTERNAL", maybeApplied: false });
  (await peer.accept()).end(trailersOf(status(Code.Internal, "INTERNAL")));
  await refused;
  const timedOut = assert.rejects(client.set("/a", "", { timeoutMs: 50 }), { reason: "TIMEOUT", maybeApplied: false });
  const channel = await peer.accept();
  clock.advance(50);
  await timedOut;
  await channel.answer();
  await peer.settle();
  assert.deepEqual([channel.unread.length, peer.counts.unary], [0, 0]);
});

test("a write without a reply has the status with which the server ends the Channel", async (context) => {
  const { peer, client } = await start(context);
  const write = assert.rejects(client.set("/a", ""), { reason: "NO_AUTH", maybeApplied: true });
  const channel = await peer.open();
  await channel.next();
  channel.end(trailersOf(status(Code.PermissionDenied, "NO_AUTH", { maybe_applied: "true" })));
  await write;
});

test("a write is repeated with its request id after any break of its Channel", async (context) => {
  const { clock, peer, client } = await start(context, { timeoutMs: Infinity });
  /** How a Channel breaks, and whether the client then leaves the connection. */
  const breaks: Record<string, [(channel: PeerChannel) => void, boolean]> = {
    "end with OK": [(channel) => channel.end({ "grpc-status": "0" }), false],
    "reset by a proxy": [({ stream }) => stream.close(constants.NGHTTP2_INTERNAL_ERROR), false],
    "status of a proxy": [(channel) => channel.end({ "grpc-status": "14" }), false],
    "CANCEL by a proxy": [({ stream }) => stream.close(constants.NGHTTP2_CANCEL), false],
    "CANCELLED of a proxy": [(channel) => channel.end({ "grpc-status": "1" }), false],
    "INVALID_ARGUMENT of a proxy": [(channel) => channel.end({ "grpc-status": "3" }), false],
    "UNAUTHENTICATED of a proxy": [(channel) => channel.end({ "grpc-status": "16" }), false],
    "broken connection": [({ stream }) => stream.session!.destroy(), true],
    "malformed message": [({ stream }) => stream.write(Uint8Array.of(0, 0, 0, 0, 1, 255)), true],
    "reply to no request": [(channel) => channel.send([{ id: 77n }]), true],
    "no reply": [() => clock.advance(10_000), true],
  };
  const write = client.set("/a", "");
  let channel = await peer.open();
  const { requestId } = requestOf((await channel.next())[0]).options!;
  let operations: ChannelOperation[] = [];
  for (const [name, [breakChannel, isLeft]] of Object.entries(breaks)) {
    const { connections } = peer.counts;
    breakChannel(channel);
    channel = await peer.open();
    operations = await channel.next();
    assert.deepEqual(requestOf(operations[0]).options?.requestId, requestId, name);
    assert.equal(peer.counts.connections, connections + Number(isLeft), name);
  }
  channel.send(operations.map(replyTo));
  await write;
});

test("a write on a Channel that a proxy cuts with any status is lost, and may have been applied", async (context) => {
  const { peer, client } = await start(context);
  for (let code = 0; code <= 16; code++) {
    // The time limit leaves no room for another attempt.
    const write = client.set("/a", "", { timeoutMs: 100 });
    const failed = assert.rejects(write, { reason: "CONNECTION_LOST", maybeApplied: true });
    const channel = await peer.open();
    await channel.next();
    channel.end({ "grpc-status": String(code) });
    await failed;
  }
  assert.equal(peer.counts.connections, 1);
});

test("a reply of the wrong type leaves a write in doubt", async (context) => {
  const { peer, client } = await start(context);
  const write = assert.rejects(client.set("/a", ""), { reason: "PROTOCOL", maybeApplied: true });
  const channel = await peer.open();
  channel.send([{ id: (await channel.next())[0]!.id, result: { case: "sync", value: {} } }]);
  await write;
});

test("the client stays with a server that still answers earlier calls", async (context) => {
  const { clock, peer, client } = await start(context, { timeoutMs: 1_000 });
  const calls = ["/a", "/b", "/c"].map((path) => client.get(path, { timeoutMs: 5_000 }));
  const channel = await peer.open();
  for (const [index, operation] of (await channel.next()).entries()) {
    clock.advance(900);
    channel.send([replyTo(operation)]);
    await calls[index];
  }
  assert.equal(peer.counts.connections, 1);
});

test("the client leaves a server that only lets calls expire", async (context) => {
  const { clock, peer, client } = await start(context, { timeoutMs: 1_000 });
  const expired = assert.rejects(client.get("/a", { timeoutMs: 950 }), { reason: "DEADLINE_EXCEEDED" });
  const later = client.get("/b", { timeoutMs: 5_000 });
  const channel = await peer.open();
  const { id } = (await channel.next())[0]!;
  clock.advance(900);
  channel.send([{ id, result: { case: "error", value: { reason: ErrorReason.DEADLINE_EXCEEDED } } }]);
  await expired;
  clock.advance(200);
  await Promise.all([(await peer.open()).answer(), later]);
  assert.equal(peer.counts.connections, 2);
});

test("a call with a newer token waits for the replies on the old Channel, and gets a new one", async (context) => {
  const tokens = ["old", "new"];
  const { peer, client } = await start(context, { token: () => tokens.shift()! });
  const first = client.set("/a", "");
  const old = await peer.open();
  const operations = await old.next();
  await client.calls.core.credentials.token(Infinity);
  const second = client.set("/b", "");
  await peer.settle();
  assert.deepEqual([old.unread.length, peer.counts.channels], [0, 1]);
  old.send(operations.map(replyTo));
  await old.ended;
  const next = await peer.open();
  assert.deepEqual(pathsOf(await next.answer()), ["/b"]);
  assert.deepEqual([old.headers.authorization, next.headers.authorization], ["Bearer old", "Bearer new"]);
  await Promise.all([first, second]);
});

test("a write whose token expires is made once more, and stays in doubt", async (context) => {
  const tokens = ["old", "new", "newer"];
  const { peer, client } = await start(context, { token: () => tokens.shift()! });
  const write = assert.rejects(client.set("/a", ""), { reason: "AUTH_FAILED", maybeApplied: true });
  const old = await peer.open();
  await old.next();
  old.end(trailersOf(status(Code.Unauthenticated, "AUTH_FAILED", { maybe_applied: "true" })));
  const next = await peer.accept();
  assert.equal(next.headers.authorization, "Bearer new");
  next.end(trailersOf(status(Code.Unauthenticated, "AUTH_FAILED")));
  await write;
});

test("a Channel ends after 30 s without a call, also if the server keeps it open", async (context) => {
  const { clock, peer, client } = await start(context);
  const first = client.get("/a");
  const channel = await peer.open();
  await Promise.all([channel.answer(), first]);
  clock.advance(29_000);
  await Promise.all([channel.answer(), client.get("/a")]);
  clock.advance(29_000);
  await peer.settle();
  assert.equal(channel.stream.readableEnded, false);
  clock.advance(1_000);
  await channel.ended;
  clock.advance(2_000);
  await once(channel.stream, "close");
  const later = client.get("/a");
  await Promise.all([(await peer.open()).answer(), later]);
  assert.deepEqual(peer.counts, { connections: 1, channels: 2, unary: 0 });
});

test("after GOAWAY, calls get their replies, and then the connection closes", async (context) => {
  const { peer, client } = await start(context);
  const read = client.get("/idle");
  const idle = await peer.open();
  idle.serve();
  await read;
  const write = client.set("/a", "");
  const busy = await peer.open();
  const operations = await busy.next();
  const session = busy.stream.session!;
  const closed = once(session, "close");
  session.close();
  await idle.ended;
  const later = client.set("/b", "");
  assert.deepEqual(pathsOf(await (await peer.open()).answer()), ["/b"]);
  await later;
  busy.send(operations.map(replyTo));
  busy.serve();
  await Promise.all([write, closed]);
  assert.deepEqual(peer.counts, { connections: 2, channels: 3, unary: 0 });
});

test("messages of several MiB pass in both directions", async (context) => {
  const { peer, client } = await start(context);
  const data = new Uint8Array(12 << 20).map((_, index) => index % 251);
  const write = client.set("/a", data);
  const [sent] = await (await peer.open()).answer();
  assert.ok(sent?.operation.case === "setData" && Buffer.from(data).equals(sent.operation.value.data!));
  await write;
  const read = client.get("/a");
  const channel = await peer.open();
  channel.send([{ id: (await channel.next())[0]!.id, result: { case: "get", value: { data, stat: {} } } }]);
  assert.ok(Buffer.from(data).equals((await read).data!));
});

test("calls are unary while a probe has no reply, and a late reply ends that", async (context) => {
  const { clock, peer, client } = await start(context);
  const first = client.get("/a");
  const channel = await peer.accept();
  clock.advance(499);
  await peer.settle();
  assert.equal(peer.counts.unary, 0);
  clock.advance(1);
  assert.equal((await first).text, "unary");
  await client.set("/a", "");
  assert.deepEqual(peer.counts, { connections: 1, channels: 1, unary: 2 });
  channel.serve();
  await peer.settle();
  assert.equal((await client.get("/a")).text, "channel");
});

test("calls are unary if a proxy or a quota refuses the Channel, with one probe a minute", async (context) => {
  const { clock, peer } = await start(context);
  const refusals: ((channel: PeerChannel) => void)[] = [
    ({ stream }) => stream.respond({ ":status": 404 }, { endStream: true }),
    ({ stream }) => stream.close(constants.NGHTTP2_REFUSED_STREAM),
    (channel) => channel.end({ "grpc-status": "12" }),
    (channel) => channel.end(trailersOf(status(Code.ResourceExhausted, "QUOTA_EXCEEDED"))),
  ];
  for (const [index, refuse] of refusals.entries()) {
    const client = peer.client();
    const first = client.get("/a");
    refuse(await peer.accept());
    assert.equal((await first).text, "unary");
    clock.advance(59_999);
    await client.get("/a");
    assert.equal(peer.counts.channels, 3 * index + 1);
    clock.advance(1);
    assert.equal((await client.get("/a")).text, "unary");
    // The second probe has no reply, and the third one replaces it.
    const unanswered = await peer.accept();
    clock.advance(60_500);
    await client.get("/a");
    await unanswered.ended;
    (await peer.accept()).serve();
    await peer.settle();
    assert.equal((await client.get("/a")).text, "channel");
    assert.equal(peer.counts.connections, index + 1);
  }
});

test("a Channel through a proxy carries at most 1,000,000 bytes, unless its first call is longer", async (context) => {
  const { peer } = await start(context);
  const receivedWith = async (headers: Record<string, string>) => {
    const channels: PeerChannel[] = [];
    peer.onChannel = (channel) => {
      channels.push(channel);
      channel.respond(headers);
      channel.serve();
    };
    const client = peer.client();
    await Promise.all([4, 4, 4, 11, 1].map((size) => client.set("/a", new Uint8Array(size * 100_000))));
    return channels.map(({ receivedBytes }) => Math.floor(receivedBytes / 100_000));
  };
  assert.deepEqual(await receivedWith({ server: "nginx" }), [8, 4, 11, 1]);
  assert.deepEqual(await receivedWith({}), [24]);
});
