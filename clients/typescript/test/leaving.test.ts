// When the client gives up a connection, and when only a stream: the rules of "Idle connections", "Channels" and
// "Proxies" in `docs/developing/client-libraries.md`.

import assert from "node:assert/strict";
import { once } from "node:events";
import type { ServerHttp2Stream } from "node:http2";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";

import { Code } from "@connectrpc/connect";

import { Calls } from "../src/calls.js";
import type { ZnodeClient } from "../src/client.js";
import { now } from "../src/clock.js";
import type { QuorateError } from "../src/errors.js";
import { ErrorReason } from "../src/proto/quorate/v1/common_pb.js";
import { ObserveResponseSchema } from "../src/proto/quorate/v1/lock_pb.js";
import { ChannelResponseSchema, KeepAliveResponseSchema } from "../src/proto/quorate/v1/session_pb.js";
import { SessionService, SessionState } from "../src/proto/quorate/v1/session_pb.js";
import { WatchResponseSchema } from "../src/proto/quorate/v1/watch_pb.js";
import { StreamTreeResponseSchema, ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import { followLeader } from "../src/recipes/leader.js";
import { RequestIds } from "../src/request-ids.js";
import { ReplyingServers } from "../src/replying-servers.js";
import { Session } from "../src/session.js";
import { Clock } from "./clock.js";
import { header, status } from "./fake.js";
import { encode, ignore, Peer, type PeerChannel, replyTo, trailersOf } from "./peer.js";

const A_MINUTE = { timeoutMs: 60_000 };

const reasonOf = ({ reason }: QuorateError) => reason;

/** The stall timeout is 10 s divided by `addresses`. `rpcs` gets the streams that are no Channels. */
async function start(context: TestContext, addresses: number) {
  const clock = new Clock(context);
  const peer = await Peer.start(context);
  const rpcs: ServerHttp2Stream[] = [];
  peer.onRpc = (stream) => void rpcs.push(stream.resume());
  const client = peer.client({}, Array(addresses).fill(`127.0.0.1:${peer.port}`).join());
  const pass = async (milliseconds: number) => {
    await peer.settle();
    clock.advance(milliseconds);
    await peer.settle();
  };
  return { clock, peer, client, rpcs, pass };
}

/** Makes a write, and returns its Channel. */
async function write({ peer, client }: Awaited<ReturnType<typeof start>>): Promise<PeerChannel> {
  const written = client.set("/a", "");
  const channel = await peer.open();
  await Promise.all([channel.answer(), written]);
  return channel;
}

/** Replies to the next message in the name of a server. */
async function answerAs(serverId: number, channel: PeerChannel, reply = replyTo): Promise<void> {
  const operations = await channel.next();
  const items = operations.map((operation) => ({ item: { case: "reply" as const, value: reply(operation) } }));
  channel.respond();
  channel.stream.write(encode(ChannelResponseSchema, { header: { ...header(1n), serverId }, items }));
}

/** Returns a client with one address, whose last call was 10 s ago. The pings of `pass` count as bytes that arrive. */
async function startIdle(context: TestContext) {
  const setup = await start(context, 1);
  const channel = await write(setup);
  await setup.pass(10_000);
  return { ...setup, channel };
}

async function until(condition: () => unknown): Promise<void> {
  while (!condition()) await setImmediate();
}

/** Makes a write on an idle connection, and lets 3 s pass in silence. `check` is on the throwaway connection. */
async function startSilence(context: TestContext, timeoutMs = 10_000) {
  const setup = await startIdle(context);
  const { clock, peer, client, rpcs, channel } = setup;
  const outcome = client.set("/a", "", { timeoutMs }).then(() => "written", reasonOf);
  await until(() => channel.unread.length > 0);
  peer.onChannel = (other) => other.serve();
  const { session } = channel.stream;
  const findCheck = () => rpcs.find((rpc) => rpc.session !== session);
  clock.advance(3_000);
  await until(() => channel.stream.destroyed || findCheck());
  assert.ok(!channel.stream.destroyed, "the client has closed the connection at once");
  const check = findCheck()!;
  const throwawayClosed = new Promise((resolve) => check.session!.on("close", resolve));
  return { ...setup, outcome, check, throwawayClosed };
}

for (const timeoutMs of [10_000, 100]) {
  test(`a silent connection is closed if another one responds, after a call of ${timeoutMs} ms`, async (context) => {
    const { clock, peer, client, channel, outcome, check, throwawayClosed } = await startSilence(context, timeoutMs);
    check.respond({ ":status": 404 });
    await throwawayClosed;
    clock.advance(250);
    await channel.ended;
    assert.equal(await outcome, timeoutMs > 3_000 ? "written" : "TIMEOUT");
    await client.set("/a", "");
    assert.equal(peer.counts.connections, 3);
  });
}

test("a server that pauses keeps an idle connection", async (context) => {
  const { clock, peer, channel, outcome, throwawayClosed } = await startSilence(context);
  clock.advance(2_000);
  await throwawayClosed;
  clock.advance(1_000);
  await channel.answer();
  assert.equal(await outcome, "written");
  assert.deepEqual(peer.counts, { connections: 2, channels: 1, unary: 0 });
});

test("a server that continues may answer the throwaway connection first", async (context) => {
  const { clock, peer, client, pass, channel, outcome, check, throwawayClosed } = await startSilence(context);
  check.respond({ ":status": 404 });
  await throwawayClosed;
  clock.advance(249);
  channel.serve();
  assert.equal(await outcome, "written");
  await pass(1_000);
  await client.set("/a", "");
  assert.deepEqual(peer.counts, { connections: 2, channels: 1, unary: 0 });
});

test("the throwaway connection ends with the client", async (context) => {
  const { client, throwawayClosed } = await startSilence(context);
  client.close();
  await throwawayClosed;
});

test("the throwaway connection ends when a byte arrives on the idle one", async (context) => {
  const { clock, channel, outcome, throwawayClosed } = await startSilence(context);
  await channel.answer();
  assert.equal(await outcome, "written");
  clock.advance(500);
  await throwawayClosed;
});

type Idle = Awaited<ReturnType<typeof startIdle>>;

/** The session sends no keep-alives, whose replies would end a check. */
function writeInSession({ client }: Idle): Promise<unknown> {
  const credential = { sessionId: 7n, secret: new Uint8Array(16) };
  const calls = new Calls(client.calls.core, RequestIds.forSession(), credential);
  return calls.write(ZnodeService.method.setData, { path: "/a" });
}

/** Lets the server pause for longer than a check waits, and then answer the write. */
async function assertNoCheck({ clock, peer, rpcs, pass, channel }: Idle, written: Promise<unknown>): Promise<void> {
  const streams = rpcs.length;
  await until(() => channel.unread.length > 0);
  clock.advance(4_000);
  await Promise.all([channel.answer(), written]);
  await pass(0);
  assert.deepEqual([peer.counts.connections, rpcs.length], [1, streams]);
}

test("a write of a session starts no check", async (context) => {
  const setup = await startIdle(context);
  await assertNoCheck(setup, writeInSession(setup));
});

test("a write of a session ends a running check", async (context) => {
  const setup = await startSilence(context);
  const { clock, peer, channel, outcome, check, throwawayClosed } = setup;
  check.respond({ ":status": 404 });
  await throwawayClosed;
  const written = writeInSession(setup);
  await until(() => channel.unread.length > 1);
  clock.advance(1_000);
  await peer.settle();
  channel.serve();
  await Promise.all([outcome, written]);
  assert.deepEqual(peer.counts, { connections: 2, channels: 1, unary: 0 });
});

test("opening a session starts a check", async (context) => {
  const { clock, peer, client, channel } = await startIdle(context);
  client.calls.call(SessionService.method.open, {}).catch(ignore);
  await until(() => channel.unread.length > 0);
  clock.advance(3_000);
  await until(() => peer.counts.connections === 2);
});

test("a connection is not checked until its tree has ended", async (context) => {
  const setup = await start(context, 1);
  const { clock, peer, client, rpcs, pass } = setup;
  const channel = await write(setup);
  const tree = client.tree("/a");
  const first = tree.next();
  await until(() => rpcs.length > 0);
  rpcs[0]!.respond({ "content-type": "application/grpc" });
  rpcs[0]!.write(encode(StreamTreeResponseSchema, { header: header(1n), nodes: [{ path: "/a", stat: {} }] }));
  await first;
  await pass(10_000);
  await assertNoCheck({ ...setup, channel }, client.set("/a", ""));
  await tree.return();
  await pass(10_000);
  client.set("/a", "").catch(ignore);
  await until(() => channel.unread.length > 0);
  clock.advance(3_000);
  await until(() => peer.counts.connections === 2);
});

test("a slow server keeps an idle connection by any response to the health check", async (context) => {
  const { clock, peer, client, rpcs, channel } = await startIdle(context);
  const first = client.set("/a", "");
  while (channel.unread.length === 0) await setImmediate();
  clock.advance(2_999);
  while (rpcs.length === 0) await setImmediate();
  rpcs[0]!.respond({ ":status": 404 });
  // The client resets the stream when it has read the response.
  await new Promise((resolve) => rpcs[0]!.on("close", resolve));
  clock.advance(2_000);
  await Promise.all([channel.answer(), first]);
  // The connection is no longer idle.
  const second = client.set("/a", "");
  while (channel.unread.length === 0) await setImmediate();
  clock.advance(5_000);
  await Promise.all([channel.answer(), second]);
  assert.deepEqual([peer.counts.connections, rpcs.length], [1, 1]);
});

test("an idle connection needs no health check if any byte arrives", async (context) => {
  const { peer, client, rpcs, pass, channel } = await startIdle(context);
  const written = client.set("/a", "");
  await pass(5_000);
  await Promise.all([channel.answer(), written]);
  assert.deepEqual([peer.counts.connections, rpcs.length], [1, 0]);
});

test("on an idle connection, the health check precedes a large request", async (context) => {
  const { client, rpcs, channel } = await startIdle(context);
  const written = client.set("/a", new Uint8Array(100_000));
  await once(channel.stream, "data");
  assert.equal(rpcs.length, 1);
  await Promise.all([channel.answer(), written]);
});

test("a blocked event loop does not make an idle connection seem dropped", async (context) => {
  const { clock, peer, client, pass, channel } = await startIdle(context);
  const written = client.set("/a", "");
  await channel.answer();
  clock.block(5_000);
  await written;
  await pass(3_000);
  await Promise.all([client.set("/a", ""), channel.answer()]);
  assert.equal(peer.counts.connections, 1);
});

test("a connection is not idle while an earlier call goes on", async (context) => {
  const clock = new Clock(context);
  const peer = await Peer.start(context);
  const client = peer.client(A_MINUTE);
  const first = client.set("/a", "");
  const channel = await peer.open();
  await peer.settle();
  clock.advance(10_000);
  const second = client.set("/a", "");
  while (channel.unread.length < 2) await setImmediate();
  clock.advance(3_000);
  channel.serve();
  peer.onChannel = (other) => other.serve();
  await Promise.all([first, second]);
  await peer.settle();
  assert.deepEqual(peer.counts, { connections: 1, channels: 1, unary: 0 });
});

test("replies on another Channel hide no server that hangs from calls with short deadlines", async (context) => {
  const setup = await start(context, 3);
  const { peer, client, pass } = setup;
  await write(setup);
  peer.onChannel = (channel) => channel.serve();
  for (let second = 0; second < 4; second++) {
    const timeout = assert.rejects(client.set("/a", "", { timeoutMs: 1_000 }), { reason: "TIMEOUT" });
    await client.get("/a");
    await pass(1_000);
    await timeout;
  }
  assert.equal(peer.counts.connections, 1);
  await client.set("/a", "", { timeoutMs: 1_000 });
  assert.equal(peer.counts.connections, 2);
});

/** Server 1 has the Channel for writes, and server 2 that for reads, on which a read waits. */
async function startBalanced(context: TestContext) {
  const setup = await start(context, 3);
  const { peer, client } = setup;
  (await write(setup)).serve();
  const read = client.get("/a", A_MINUTE);
  const faulty = await peer.accept();
  await answerAs(2, faulty);
  peer.onChannel = (channel) => channel.serve();
  return { ...setup, read, faulty };
}

test("on a balanced connection, only the Channel of a server that hangs is replaced", async (context) => {
  const { peer, client, pass, read, faulty } = await startBalanced(context);
  await pass(2_000);
  const laterRead = client.get("/a", A_MINUTE);
  await client.set("/a", "");
  await pass(1_400);
  await Promise.all([read, laterRead, faulty.ended]);
  assert.deepEqual(peer.counts, { connections: 1, channels: 3, unary: 0 });
});

test("on a balanced connection, only the Channel of a server without a leader is replaced", async (context) => {
  const { peer, pass, read, faulty } = await startBalanced(context);
  await pass(0);
  const error = { reason: ErrorReason.UNAVAILABLE };
  await answerAs(2, faulty, ({ id }) => ({ id, result: { case: "error", value: error } }));
  await Promise.all([read, faulty.ended]);
  assert.deepEqual(peer.counts, { connections: 1, channels: 3, unary: 0 });
});

test("a balanced connection is left if no server serves", async (context) => {
  const { peer, pass, read } = await startBalanced(context);
  await pass(3_400);
  await read;
  assert.equal(peer.counts.connections, 2);
});

test("on a balanced connection, only the stream of keep-alives without a reply is replaced", async (context) => {
  const { peer, client, rpcs, pass, read, faulty } = await startBalanced(context);
  await Promise.all([answerAs(2, faulty), read]);
  const opened = { credential: { sessionId: 7n, secret: new Uint8Array(16) }, timeoutMs: 6_000 };
  const session = new Session(client.calls.core, opened, now() + opened.timeoutMs);
  await pass(0);
  await pass(1_000);
  await client.set("/a", "");
  await pass(1_000);
  while (rpcs.length < 2) await pass(0);
  rpcs[1]!.respond({ "content-type": "application/grpc" });
  rpcs[1]!.write(encode(KeepAliveResponseSchema, { header: header(1n), state: SessionState.ALIVE }));
  await pass(0);
  assert.equal(session.state, "RECONNECTED");
  assert.equal(peer.counts.connections, 1);
});

/** Adds long-lived streams and a tree at server 2, and a watch at server 1. Later streams reach server 1. */
async function startStreams(context: TestContext, sessionTimeoutMs = 60_000) {
  const setup = await startBalanced(context);
  const { peer, client, pass } = setup;
  const opened: string[] = [];
  let serverId = 2;
  peer.onRpc = (stream, path) => {
    const method = path.slice(path.lastIndexOf("/") + 1);
    opened.push(method);
    const reply = { header: { ...header(1n), serverId } };
    const created = { item: { case: "created" as const, value: { zxid: 1n } } };
    const messages: Record<string, Uint8Array> = {
      Watch: encode(WatchResponseSchema, { ...reply, items: [created] }),
      KeepAlive: encode(KeepAliveResponseSchema, { ...reply, state: SessionState.ALIVE }),
      Observe: encode(ObserveResponseSchema, reply),
      StreamTree: encode(StreamTreeResponseSchema, reply),
    };
    stream.resume().respond({ "content-type": "application/grpc" });
    stream.write(messages[method]!);
  };
  const consume = async (items: AsyncIterable<unknown>) => {
    for await (const _ of items);
  };
  const credential = { sessionId: 7n, secret: new Uint8Array(16) };
  new Session(client.calls.core, { credential, timeoutMs: sessionTimeoutMs }, now() + sessionTimeoutMs);
  consume(client.watch("/a")).catch(ignore);
  consume(followLeader(client.calls, "/a", undefined)).catch(ignore);
  // A followed leader begins with a stream for the present state.
  while (opened.length < 4) await pass(0);
  await pass(0);
  const startTree = async () => {
    serverId = 2;
    consume(client.tree("/a", A_MINUTE)).catch(ignore);
    while (!opened.includes("StreamTree")) await pass(0);
    opened.length = 0;
    serverId = 1;
  };
  serverId = 1;
  consume(client.watch("/b")).catch(ignore);
  while (opened.length < 5) await pass(0);
  opened.length = 0;
  /** Returns the methods of the streams that were opened since. */
  const reopened = async () => {
    for (let round = 0; round < 5; round++) await pass(0);
    assert.equal(peer.counts.connections, 1);
    return opened.sort();
  };
  return { ...setup, startTree, reopened };
}

const LONG_LIVED = ["KeepAlive", "Observe", "Watch"];

test("long-lived streams leave the server of a Channel that has stalled, and a tree stays", async (context) => {
  const { client, pass, read, startTree, reopened } = await startStreams(context);
  await pass(2_000);
  await startTree();
  await client.set("/a", "");
  await pass(1_400);
  await read;
  assert.deepEqual(await reopened(), LONG_LIVED);
});

test("long-lived streams stay at the server of a Channel that is unavailable", async (context) => {
  const { read, faulty, reopened } = await startStreams(context);
  const error = { reason: ErrorReason.UNAVAILABLE };
  await answerAs(2, faulty, ({ id }) => ({ id, result: { case: "error", value: error } }));
  await read;
  assert.deepEqual(await reopened(), []);
});

/** Starts a tree, and returns its unanswered stream. */
async function openTree(peer: Peer, client: ZnodeClient): Promise<ServerHttp2Stream> {
  const { onRpc } = peer;
  const opened = new Promise<ServerHttp2Stream>((resolve) => (peer.onRpc = resolve));
  client.tree("/a", A_MINUTE).next().catch(ignore);
  const tree = await opened;
  peer.onRpc = onRpc;
  return tree;
}

test("a stream that is unavailable ends no other stream", async (context) => {
  const { peer, client, pass, read, faulty, reopened } = await startStreams(context);
  await Promise.all([answerAs(2, faulty), read]);
  const tree = await openTree(peer, client);
  tree.resume().respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
  tree.on("wantTrailers", () => tree.sendTrailers(trailersOf(status(Code.Unavailable, "UNAVAILABLE"))));
  await pass(0);
  tree.end(encode(StreamTreeResponseSchema, { header: { ...header(1n), serverId: 2 } }));
  await pass(0);
  // The status asks for this wait before the next attempt.
  await pass(250);
  assert.deepEqual(await reopened(), ["StreamTree"]);
});

test("long-lived streams leave the server of a keep-alive that has stalled", async (context) => {
  const { client, pass, read, faulty, reopened } = await startStreams(context, 6_000);
  await Promise.all([answerAs(2, faulty), read]);
  await pass(1_000);
  await pass(1_000);
  await pass(1_000);
  await client.set("/a", "");
  await pass(1_000);
  assert.deepEqual(await reopened(), LONG_LIVED);
});

test("a call leaves the server of a keep-alive that has stalled", async (context) => {
  const { peer, client, pass, read, faulty } = await startStreams(context, 6_000);
  await Promise.all([answerAs(2, faulty), read]);
  await pass(1_000);
  await pass(1_000);
  await pass(1_000);
  const laterRead = client.get("/a");
  await client.set("/a", "");
  await pass(1_000);
  await Promise.all([laterRead, faulty.ended]);
  assert.equal(peer.counts.connections, 1);
  assert.equal(peer.counts.channels, 3);
});

/** Opens a watch that gets no reply. */
async function openUnansweredWatch(peer: Peer, client: ZnodeClient): Promise<void> {
  const { onRpc } = peer;
  peer.onRpc = () => (peer.onRpc = onRpc);
  client.watch("/unanswered").next().catch(ignore);
  await until(() => peer.onRpc === onRpc);
}

test("the start of a watch can be queued until a call after its due time has a reply", async (context) => {
  const { peer, client, pass, read, faulty, reopened } = await startStreams(context);
  await Promise.all([answerAs(2, faulty), read]);
  await openUnansweredWatch(peer, client);
  await pass(3_000);
  await client.set("/a", "");
  await pass(3_000);
  assert.deepEqual(await reopened(), []);
  await client.set("/a", "");
  await pass(250);
  // A health check would take the healthy server's turn at a proxy with two servers.
  assert.deepEqual(await reopened(), ["Watch"]);
});

test("a watch that has not started is replaced when another stream stalls", async (context) => {
  const { peer, client, pass, read, reopened } = await startStreams(context);
  await pass(2_000);
  await openUnansweredWatch(peer, client);
  await client.set("/a", "");
  await pass(1_400);
  await read;
  await pass(250);
  assert.deepEqual(await reopened(), [...LONG_LIVED, "Watch"]);
});

test("a stall behind a backlog takes the balanced connection", () => {
  const isKept = (gapMs: number, answeredAgoMs: number, intervalMs = 0) => {
    const servers = new ReplyingServers();
    for (let count = 40; count >= 0; count--) {
      servers.record(
        { ...header(1n), timelineId: 0n, serverId: 1 + (count % 2) },
        true,
        performance.now() - count * gapMs,
      );
    }
    servers.recordAnsweredKeepAlive(performance.now() - answeredAgoMs, intervalMs);
    return servers.hasOtherServer(3_000);
  };
  assert.deepEqual([isKept(100, 4_000), isKept(100, 2_000), isKept(600, 4_000)], [false, true, true]);
  assert.deepEqual([isKept(100, 14_000, 10_000), isKept(100, 12_000, 10_000)], [false, true]);
});

test("a reply that was under way when the stall began keeps no connection", () => {
  const isKept = (silenceMs: number, roundTripMs: number) => {
    const servers = new ReplyingServers();
    const repliedAt = performance.now() - silenceMs;
    for (const serverId of [1, 2]) servers.record({ ...header(1n), timelineId: 0n, serverId }, true, repliedAt);
    servers.recordAnsweredKeepAlive(repliedAt - roundTripMs, 0);
    return servers.hasOtherServer(30_000);
  };
  assert.deepEqual([isKept(29_000, 500), isKept(20_000, 9_500), isKept(20_000, 500)], [false, false, true]);
});

test("a watch that has not started is replaced once its connection turns out to be balanced", async (context) => {
  const setup = await start(context, 3);
  const { peer, client, rpcs, pass } = setup;
  (await write(setup)).serve();
  client.watch("/a").next().catch(ignore);
  await until(() => rpcs.length === 1);
  await pass(3_400);
  const read = client.get("/a");
  const other = await peer.accept();
  await answerAs(2, other);
  await Promise.all([answerAs(2, other), read]);
  await pass(1_000);
  while (rpcs.length < 2) await pass(0);
  assert.equal(peer.counts.connections, 1);
});

test("on a balanced connection, a unary call that stalls brings Channels back", async (context) => {
  const { peer, client, rpcs, pass, read, faulty } = await startBalanced(context);
  await Promise.all([answerAs(2, faulty), read]);
  peer.onChannel = () => (peer.onChannel = (channel) => channel.serve());
  const localRead = client.get("/a", { consistency: "local" });
  await pass(0);
  await pass(500);
  await until(() => rpcs.length === 1);
  const watched = client.watch("/a").start();
  await until(() => rpcs.length === 2);
  await pass(2_000);
  const created = { item: { case: "created" as const, value: { zxid: 1n } } };
  rpcs[1]!.respond({ "content-type": "application/grpc" });
  rpcs[1]!.write(encode(WatchResponseSchema, { header: header(1n), items: [created] }));
  await watched;
  await pass(900);
  await pass(0);
  assert.deepEqual([peer.counts.connections, peer.counts.channels, rpcs.length], [1, 4, 2]);
  await localRead;
});

test("a stream that stalls without a header ends no other stream", async (context) => {
  const { peer, client, pass, read, faulty, reopened } = await startStreams(context);
  await Promise.all([answerAs(2, faulty), read]);
  const { onRpc } = peer;
  peer.onRpc = () => (peer.onRpc = onRpc);
  client.tree("/a", A_MINUTE).next().catch(ignore);
  await until(() => peer.onRpc === onRpc);
  await pass(2_000);
  await client.set("/a", "");
  await pass(1_400);
  assert.deepEqual(await reopened(), ["StreamTree"]);
});

test("a stream that a proxy resets ends no other stream", async (context) => {
  const { peer, client, pass, read, faulty, reopened } = await startStreams(context);
  await Promise.all([answerAs(2, faulty), read]);
  const tree = await openTree(peer, client);
  tree.resume().respond({ "content-type": "application/grpc" });
  tree.write(encode(StreamTreeResponseSchema, { header: { ...header(1n), serverId: 2 } }));
  await pass(0);
  tree.destroy();
  assert.deepEqual(await reopened(), ["StreamTree"]);
});
