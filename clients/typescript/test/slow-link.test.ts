// The rules of "Slow links" in `docs/developing/client-libraries.md`. The peer plays the link: it passes a part of a
// message on, and then the test lets time pass.

import assert from "node:assert/strict";
import type { ServerHttp2Stream } from "node:http2";
import { test, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";

import { now } from "../src/clock.js";
import { MessageReader } from "../src/http2/framing.js";
import { ObserveResponseSchema } from "../src/proto/quorate/v1/lock_pb.js";
import { ChannelResponseSchema, KeepAliveResponseSchema, SessionState } from "../src/proto/quorate/v1/session_pb.js";
import { TouchResponseSchema } from "../src/proto/quorate/v1/session_pb.js";
import { EventType, WatchResponseSchema } from "../src/proto/quorate/v1/watch_pb.js";
import { GetResponseSchema, SetDataResponseSchema } from "../src/proto/quorate/v1/znode_pb.js";
import { Session } from "../src/session.js";
import { Client as WebClient } from "../src/web.js";
import { Clock } from "./clock.js";
import { header, stat } from "./fake.js";
import { encode, ignore, Peer, type PeerChannel } from "./peer.js";

/** What a link of 1 Mbit/s carries in a step of a transfer. */
const STEP_BYTES = 31_250;
const STEP_MS = 250;

/** It takes 5 s on the link. With three addresses, the stall timeout is 3.3 s. */
const LARGE = new Uint8Array(600_000);

const A_MINUTE = { timeoutMs: 60_000 };

const TOUCHED = encode(TouchResponseSchema, { header: header(1n) });

/** The status of a proxy that has no route for `Touch`. */
const UNIMPLEMENTED = "12";

class Link {
  /** The streams that are no Channels, by the name of their method. */
  readonly rpcs = new Map<string, ServerHttp2Stream>();
  /** All markers. They have no reply until the test ends them. */
  readonly markers: ServerHttp2Stream[] = [];
  answersMarkers = false;
  /** The status of each `Touch`. The second connection has no queue, so the reply comes at once. */
  touchStatus = "0";

  constructor(
    readonly clock: Clock,
    readonly peer: Peer,
  ) {
    peer.onRpc = (stream, path) => {
      stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
      const name = path.slice(path.lastIndexOf("/") + 1);
      const status = name === "Touch" ? this.touchStatus : "0";
      stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": status }));
      if (name === "Check") this.markers.push(stream.resume());
      else this.rpcs.set(name, stream);
      if (name === "Check" && this.answersMarkers) stream.end();
      if (name === "Touch") stream.resume().end(status === "0" ? TOUCHED : undefined);
    };
  }

  /** Returns the latest stream of a method, as soon as there is one. */
  async rpc(name: string): Promise<ServerHttp2Stream> {
    while (!this.rpcs.has(name)) await setImmediate();
    return this.rpcs.get(name)!;
  }

  async pass(milliseconds: number): Promise<void> {
    await this.peer.settle();
    this.clock.advance(milliseconds);
    await this.peer.settle();
  }

  async download(stream: ServerHttp2Stream, bytes: Uint8Array): Promise<void> {
    for (let start = 0; start < bytes.length; start += STEP_BYTES) {
      await this.pass(STEP_MS);
      assert.ok(stream.writable, `the client has ended the stream after ${start} bytes`);
      stream.write(bytes.subarray(start, start + STEP_BYTES));
    }
    await this.peer.settle();
  }

  /** Each read of the paused stream opens its window. */
  async upload(stream: ServerHttp2Stream, bytes: number): Promise<void> {
    stream.pause();
    let readBytes = 0;
    while (readBytes < bytes) {
      await this.pass(2 * STEP_MS);
      assert.ok(stream.writable, `the client has ended the stream after ${readBytes} bytes`);
      readBytes += readBuffered(stream);
    }
  }
}

/** Reads all that has arrived, and returns its length. In Node.js 26, one `read` returns only the first chunk. */
function readBuffered(stream: ServerHttp2Stream): number {
  const arrivedBytes = stream.readableLength;
  let readBytes = 0;
  do {
    readBytes += (stream.read() as Buffer | null)?.length ?? 0;
  } while (readBytes < arrivedBytes);
  return readBytes;
}

async function start(context: TestContext) {
  const clock = new Clock(context);
  const peer = await Peer.start(context);
  const client = peer.client({}, Array(3).fill(`127.0.0.1:${peer.port}`).join());
  return { link: new Link(clock, peer), peer, client };
}

/** Returns the reply to the next call on a Channel, which is a `get`. */
async function largeReply(channel: PeerChannel, data = LARGE): Promise<Uint8Array> {
  const [operation] = await channel.next();
  const value = { id: operation!.id, result: { case: "get" as const, value: { data, stat } } };
  return encode(ChannelResponseSchema, { header: header(1n), items: [{ item: { case: "reply", value } }] });
}

const CREATED = encode(WatchResponseSchema, {
  header: header(1n),
  items: [{ item: { case: "created", value: { zxid: 1n } } }],
});

function changes(count: number, data: Uint8Array): Uint8Array {
  const change = { zxid: 2n, type: EventType.CHANGED, path: "/a", stat, data };
  const events = Array.from({ length: count }, (_, index) => ({ ...change, index }));
  return encode(WatchResponseSchema, { header: header(2n), items: [{ item: { case: "events", value: { events } } }] });
}

const ALIVE = encode(KeepAliveResponseSchema, { header: header(1n), state: SessionState.ALIVE });

const OPENED = { credential: { sessionId: 7n, secret: new Uint8Array(16) }, timeoutMs: 10_000 };

test("a slow download happens once, and a probe and a short call wait behind it", async (context) => {
  const { link, peer, client } = await start(context);
  const read = client.get("/a", A_MINUTE);
  const channel = await peer.open();
  const reply = await largeReply(channel);
  await link.download(channel.stream, reply.subarray(0, 2 * STEP_BYTES));
  const write = assert.rejects(client.set("/b", "", { timeoutMs: 4_000 }), { reason: "TIMEOUT" });
  await link.download(channel.stream, reply.subarray(2 * STEP_BYTES));
  assert.equal((await read).data?.length, LARGE.length);
  await write;
  const next = client.get("/a");
  await channel.answer();
  await next;
  assert.equal(peer.counts.connections, 1);
  assert.equal(link.rpcs.size, 0);
});

test("a slow upload happens once", async (context) => {
  const { link, peer, client } = await start(context);
  const write = client.set("/a", LARGE, A_MINUTE);
  const channel = await peer.open();
  await link.upload(channel.stream, LARGE.length);
  channel.stream.resume();
  await channel.answer();
  await write;
  assert.equal(peer.counts.connections, 1);
});

test("unary calls behind a proxy wait for their slow transfers", async (context) => {
  const { link, peer, client } = await start(context);
  peer.onChannel = (channel) => channel.end({ "grpc-status": "12" });
  const read = client.get("/a", A_MINUTE);
  const download = await link.rpc("Get");
  await link.download(download, encode(GetResponseSchema, { data: LARGE, stat }));
  download.end();
  await read;
  const write = client.set("/a", LARGE, A_MINUTE);
  const upload = await link.rpc("SetData");
  await link.upload(upload, LARGE.length);
  upload.resume().end(encode(SetDataResponseSchema, { stat }));
  await write;
  assert.equal(peer.counts.connections, 1);
});

test("a keep-alive waits behind a slow event, even while nobody reads the watch", async (context) => {
  const { link, peer, client } = await start(context);
  const started = client.watch("/a").start();
  const watch = await link.rpc("Watch");
  watch.write(CREATED);
  await started;
  const session = new Session(client.calls.core, OPENED, now() + OPENED.timeoutMs);
  const keepAlive = await link.rpc("KeepAlive");
  await link.download(watch, changes(1, LARGE));
  assert.equal(session.state, "CONNECTED");
  keepAlive.on("data", () => keepAlive.write(ALIVE));
  for (let second = 0; second < 12; second++) await link.pass(1_000);
  assert.equal(session.state, "CONNECTED");
  // The second connection was for keep-alives.
  while (peer.sessions.size > 1) await setImmediate();
  assert.equal(peer.counts.connections, 2);
  assert.ok(watch.writable);
});

/** Starts a session, and a download of 8.25 s during which its keep-alives get no reply. Returns after the download. */
async function downloadBeforeKeepAlives(context: TestContext, timeoutMs: number, touchStatus: string) {
  const { link, peer, client } = await start(context);
  link.touchStatus = touchStatus;
  const read = client.get("/a", A_MINUTE);
  const channel = await peer.open();
  const reply = await largeReply(channel, new Uint8Array(1_000_000));
  const session = new Session(client.calls.core, { ...OPENED, timeoutMs }, now() + timeoutMs);
  const keepAlive = await link.rpc("KeepAlive");
  const arrivals: number[] = [];
  const reader = new MessageReader();
  keepAlive.on("data", (chunk: Buffer) => {
    for (const _ of reader.read(chunk)) arrivals.push(performance.now());
  });
  await link.download(channel.stream, reply);
  await read;
  return { link, peer, client, session, keepAlive, arrivals };
}

test("keep-alives continue while their replies wait behind a download", async (context) => {
  const { link, peer, session, keepAlive, arrivals } = await downloadBeforeKeepAlives(context, 6_000, UNIMPLEMENTED);
  assert.deepEqual(arrivals, [0, 2_000, 4_000, 6_000, 8_000]);
  assert.equal(session.state, "LOST");
  for (const _ of arrivals) keepAlive.write(ALIVE);
  await link.pass(0);
  assert.equal(session.state, "RECONNECTED");
  assert.ok(keepAlive.writable);
  assert.equal(peer.counts.connections, 2);
});

test("keep-alives bypass a download, and a late reply does not shorten the session", async (context) => {
  const { link, peer, session, keepAlive } = await downloadBeforeKeepAlives(context, 6_000, "0");
  assert.equal(session.state, "CONNECTED");
  assert.equal(peer.counts.connections, 2);
  // The last `Touch` was sent at 8 s. These replies confirm the keep-alives of 0 s to 4 s, so the session until 10 s.
  link.touchStatus = UNIMPLEMENTED;
  for (let reply = 0; reply < 3; reply++) keepAlive.write(ALIVE);
  for (let step = 0; step < 22; step++) await link.pass(STEP_MS);
  assert.equal(session.state, "SUSPENDED");
  await link.pass(STEP_MS);
  assert.equal(session.state, "LOST");
});

test("sessions share the second connection, which moves on if it fails, and ends with the client", async (context) => {
  const { link, peer, client } = await start(context);
  client.get("/a", A_MINUTE).catch(ignore);
  const channel = await peer.open();
  const reply = await largeReply(channel, new Uint8Array(1_000_000));
  const sessions = [1, 2].map(() => new Session(client.calls.core, OPENED, now() + OPENED.timeoutMs));
  await link.download(channel.stream, reply.subarray(0, 16 * STEP_BYTES));
  assert.equal(peer.counts.connections, 2);
  link.touchStatus = "14";
  await link.download(channel.stream, reply.subarray(16 * STEP_BYTES, 22 * STEP_BYTES));
  link.touchStatus = "0";
  await link.download(channel.stream, reply.subarray(22 * STEP_BYTES, -1));
  assert.equal(peer.counts.connections, 3);
  for (const { state } of sessions) assert.equal(state, "CONNECTED");
  client.close();
  while (peer.sessions.size > 0) await setImmediate();
  await setImmediate();
  assert.equal(link.clock.timers, 0);
});

test("a late reply confirms the oldest keep-alive, and a server that is silent after it is left", async (context) => {
  const { link, session, keepAlive } = await downloadBeforeKeepAlives(context, 12_000, UNIMPLEMENTED);
  // A `Touch` has failed in the last third.
  assert.equal(session.state, "SUSPENDED");
  // Of the keep-alives of 0 s, 4 s and 8 s, the first two get their replies at 9 s.
  await link.pass(750);
  keepAlive.write(ALIVE);
  keepAlive.write(ALIVE);
  await link.pass(2_999);
  assert.equal(session.state, "RECONNECTED");
  await link.pass(1);
  await link.pass(999);
  assert.ok(keepAlive.writable);
  await link.pass(1);
  while (keepAlive.writable) await setImmediate();
  assert.equal(session.state, "SUSPENDED");
  await link.pass(2_999);
  assert.equal(session.state, "SUSPENDED");
  await link.pass(1);
  assert.equal(session.state, "LOST");
});

test("a watch and a followed leader stay current during a slow event", async (context) => {
  const { link, peer, client } = await start(context);
  const leaders = client.followLeader("/election");
  const first = leaders.next();
  const nobody = encode(ObserveResponseSchema, { header: header(1n) });
  const firstObserve = await link.rpc("Observe");
  firstObserve.write(nobody);
  await first;
  leaders.next().catch(ignore);
  await link.pass(0);
  const observe = await link.rpc("Observe");
  observe.write(nobody);
  const watch = client.watch("/a", { progressIntervalMs: 1_000 });
  const event = watch.next();
  const stream = await link.rpc("Watch");
  stream.write(CREATED);
  const message = changes(3, LARGE);
  await link.download(stream, message.subarray(0, -1));
  assert.equal(watch.health.stale, undefined);
  assert.equal(leaders.health.stale, undefined);
  assert.equal(await link.rpc("Observe"), observe);
  stream.write(message.subarray(-1));
  assert.equal((await event).value?.type, "changed");
  assert.equal(peer.counts.connections, 1);
});

for (const sentBytes of [0, 4 * STEP_BYTES]) {
  test(`a server that hangs after ${sentBytes} bytes is left, although it answers other streams`, async (context) => {
    const { link, peer, client } = await start(context);
    const read = client.get("/a", A_MINUTE);
    const channel = await peer.open();
    const reply = await largeReply(channel);
    await link.download(channel.stream, reply.subarray(0, sentBytes));
    peer.onChannel = (other) => other.serve();
    for (let step = 0; step < 13; step++) {
      await client.get("/b", { consistency: "local" });
      await link.pass(STEP_MS);
    }
    assert.ok(channel.stream.writable);
    link.clock.advance(100);
    assert.equal((await read).text, "channel");
    assert.equal(peer.counts.connections, 2);
  });
}

/** Starts a watch. Each call of the result passes one slow event, which takes 1 s. */
async function slowEvents({ link, client }: Awaited<ReturnType<typeof start>>): Promise<() => Promise<void>> {
  const started = client.watch("/a").start();
  const stream = await link.rpc("Watch");
  stream.write(CREATED);
  await started;
  const event = changes(1, new Uint8Array(400));
  return async () => {
    // With longer steps, the pause between two events would be a standstill for the probe of a Channel.
    for (let eighth = 0; eighth < 8; eighth++) {
      await link.pass(125);
      const part = event.subarray(eighth * 55, eighth === 7 ? undefined : (eighth + 1) * 55);
      if (stream.writable) stream.write(part);
    }
  };
}

test("slow events hide no server that hangs", async (context) => {
  const setup = await start(context);
  const { link, peer, client } = setup;
  link.answersMarkers = true;
  const passEvent = await slowEvents(setup);
  const write = client.set("/a", "", A_MINUTE);
  const channel = await peer.open();
  peer.onChannel = (other) => other.serve();
  for (let second = 0; second < 4; second++) await passEvent();
  assert.ok(channel.stream.writable);
  for (let second = 0; second < 2; second++) await passEvent();
  await write;
  assert.equal(peer.counts.connections, 2);
});

test("a call waits behind slow events as long as its markers do, which are limited", async (context) => {
  const setup = await start(context);
  const { link, peer, client } = setup;
  const passEvent = await slowEvents(setup);
  const write = client.set("/a", "", A_MINUTE);
  const channel = await peer.open();
  for (let second = 0; second < 15; second++) await passEvent();
  assert.equal(link.markers.length, 8);
  link.markers[0]!.end();
  await link.pass(500);
  await channel.answer();
  await write;
  assert.equal(peer.counts.connections, 1);
});

test("a reply that was under way at the reply to a marker is awaited", async (context) => {
  const { link, peer, client } = await start(context);
  link.answersMarkers = true;
  const read = client.get("/a", A_MINUTE);
  const channel = await peer.open();
  await link.download(channel.stream, await largeReply(channel, new Uint8Array(1_000_000)));
  await read;
  assert.deepEqual([peer.counts.connections, link.markers.length], [1, 1]);
});

test("the stall timeout of a call that is sent during a slow transfer counts from then", async (context) => {
  const setup = await start(context);
  const { link, peer, client } = setup;
  const passEvent = await slowEvents(setup);
  await passEvent();
  const write = client.set("/a", "", A_MINUTE);
  const channel = await peer.accept();
  for (let second = 0; second < 5; second++) await passEvent();
  await channel.answer();
  link.answersMarkers = true;
  for (const marker of link.markers) marker.end();
  for (let second = 0; second < 3; second++) await passEvent();
  await channel.answer();
  await write;
  assert.equal(peer.counts.connections, 1);
});

test("a server that stops reading an upload is left", async (context) => {
  const { link, peer, client } = await start(context);
  const write = client.set("/a", LARGE, A_MINUTE);
  const channel = await peer.open();
  await link.upload(channel.stream, LARGE.length / 4);
  await link.pass(3_300);
  assert.ok(channel.stream.writable);
  link.clock.advance(100);
  (await peer.accept()).serve();
  await write;
  assert.equal(peer.counts.connections, 2);
});

test("a handler that waits for a minute keeps its watch and the session", async (context) => {
  const { link, peer, client } = await start(context);
  const session = new Session(client.calls.core, OPENED, now() + OPENED.timeoutMs);
  const keepAlive = await link.rpc("KeepAlive");
  keepAlive.on("data", () => keepAlive.write(ALIVE));
  const watch = client.watch("/a");
  const first = watch.next();
  const stream = await link.rpc("Watch");
  stream.write(Buffer.concat([CREATED, changes(2, new Uint8Array())]));
  await first;
  // More than the window of the stream.
  stream.write(changes(3, LARGE));
  for (let second = 0; second < 60; second++) await link.pass(1_000);
  assert.equal(watch.health.stale, undefined);
  assert.equal(session.state, "CONNECTED");
  for (const index of [1, 2]) assert.equal(((await watch.next()).value as { index: number }).index, index);
  assert.equal(peer.counts.connections, 1);
});

test("a handler that computes lets the event loop run between events that have arrived", async (context) => {
  const { link, client } = await start(context);
  const watch = client.watch("/a");
  const started = watch.start();
  const stream = await link.rpc("Watch");
  stream.write(Buffer.concat([CREATED, changes(1_000, new Uint8Array())]));
  await started;
  await watch.next();
  let hasLoopRun = false;
  void setImmediate().then(() => (hasLoopRun = true));
  for (let event = 0; event < 20; event++) {
    link.clock.advance(10);
    await watch.next();
  }
  assert.ok(hasLoopRun);
});

test("a browser's slow download happens once, with one marker", async (context) => {
  const clock = new Clock(context);
  const trailers = Buffer.from("\x80\0\0\0\x10grpc-status: 0\r\n", "latin1");
  const reply = Buffer.concat([encode(GetResponseSchema, { data: LARGE, stat }), trailers]);
  let body: ReadableStreamDefaultController<Uint8Array> | undefined;
  const methods: string[] = [];
  context.mock.method(globalThis, "fetch", async (url: string) => {
    methods.push(url.slice(url.lastIndexOf("/") + 1));
    if (url.endsWith("/Check")) return new Response(null, { status: 404 });
    const stream = new ReadableStream<Uint8Array>({ start: (controller) => void (body = controller) });
    return new Response(stream, { headers: { "content-type": "application/grpc-web+proto" } });
  });
  const client = new WebClient("https://127.0.0.1:1", { timeoutMs: 3_000 });
  context.after(() => client.close());
  const read = client.get("/a", A_MINUTE);
  while (!body) await setImmediate();
  for (let start = 0; start < reply.length; start += STEP_BYTES) {
    clock.advance(STEP_MS);
    body.enqueue(reply.subarray(start, start + STEP_BYTES));
    await setImmediate();
  }
  assert.deepEqual(methods, ["Get", "Check"]);
  body.close();
  assert.equal((await read).data?.length, LARGE.length);
});
