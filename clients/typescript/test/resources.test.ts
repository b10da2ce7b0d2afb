// What a client keeps over time. `QUORATE_TEST_SCALE=20` makes 10,000 reconnections.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

import { Clock } from "./clock.js";
import { Peer, type PeerChannel, replyTo } from "./peer.js";

const RECONNECTIONS = 500 * Number(process.env.QUORATE_TEST_SCALE ?? 1);

/** Compiled code and caches of Node.js vary by less than this. */
const GROWTH_MAX_BYTES = 1024 * 1024;

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

async function usedBytes(): Promise<number> {
  // Handles and buffers are freed after the collection that finds them.
  for (let round = 0; round < 3; round++) {
    await setImmediate();
    collectGarbage();
  }
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

/** Checks that memory does not grow in `rounds` rounds, after a few that fill all caches. */
async function assertConstantMemory(rounds: number, round: (number: number) => Promise<unknown>): Promise<void> {
  const warmUp = Math.min(Math.ceil(rounds / 2), 500);
  for (let number = 0; number < warmUp; number++) await round(number);
  const before = await usedBytes();
  for (let number = 0; number < rounds; number++) await round(number);
  const growth = (await usedBytes()) - before;
  assert.ok(growth < GROWTH_MAX_BYTES, `${growth} bytes more`);
}

test("reconnections leave no sockets, timers or memory", async (context) => {
  const clock = new Clock(context);
  const peer = await Peer.start(context);
  const client = peer.client();
  const endings: ((channel: PeerChannel) => void)[] = [
    ({ stream }) => stream.session!.destroy(),
    ({ stream }) => stream.write(Uint8Array.of(1, 0, 0, 0, 0)),
    () => clock.advance(10_000),
  ];
  const openFiles = () => readdirSync("/dev/fd").length;
  const before = openFiles();
  const write = client.set("/a", "", { timeoutMs: Infinity });
  await assertConstantMemory(RECONNECTIONS, async (number) => {
    const channel = await peer.open();
    await channel.next();
    endings[number % endings.length]!(channel);
  });
  await Promise.all([(await peer.open()).answer(), write]);
  assert.ok(peer.counts.connections > RECONNECTIONS);
  await peer.settle();
  // The timers of the calls and of the Channel, and both ends of the connection.
  assert.deepEqual([clock.timers, peer.sessions.size, openFiles() - before], [2, 1, 2]);
  client.close();
  while (peer.sessions.size > 0) await setImmediate();
  assert.equal(clock.timers, 0);
});

test("many calls need constant memory, and one connection", async (context) => {
  new Clock(context);
  const peer = await Peer.start(context);
  peer.onChannel = (channel) => channel.serve();
  const client = peer.client();
  const { signal } = new AbortController();
  const call = (index: number) => (index % 2 ? client.get("/a", { signal }) : client.set("/a", "data", { signal }));
  await assertConstantMemory(20, () => Promise.all(Array.from({ length: 600 }, (_, index) => call(index))));
  assert.deepEqual(peer.counts, { connections: 1, channels: 2, unary: 0 });
});

test("calls that a peer never reads or answers leave no state", async (context) => {
  new Clock(context);
  const peer = await Peer.start(context);
  const client = peer.client();
  peer.onChannel = (channel) => {
    void channel.next().then((probe) => {
      channel.send(probe.map(replyTo));
      channel.stream.removeAllListeners("data");
      // The first Channel, for writes, is not read; the other one is not answered.
      if (channel.stream.id === 1) channel.stream.pause();
    });
  };
  const data = new Uint8Array(10_000);
  await assertConstantMemory(20, async () => {
    const controller = new AbortController();
    const { signal } = controller;
    const writes = Array.from({ length: 300 }, () => client.set("/a", data, { signal }));
    const reads = Array.from({ length: 300 }, () => client.get("/a", { signal }));
    await peer.settle();
    controller.abort();
    for (const { status } of await Promise.allSettled([...writes, ...reads])) assert.equal(status, "rejected");
  });
  assert.deepEqual(peer.counts, { connections: 1, channels: 2, unary: 0 });
});
