import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "node:test";

import { Client } from "@quorate/client";

import { sleep } from "../src/abort.js";
import { parseAddress } from "../src/address.js";
import { type Connection, ConnectionManager, type Dial } from "../src/connections.js";
import { QuorateError } from "../src/errors.js";
import { Freshness } from "../src/freshness.js";
import { Clock } from "./clock.js";

const addresses = ["127.0.0.1:1", "127.0.0.1:2"].map((text) => parseAddress(text, false));

const managerWith = (dial: Dial) =>
  new ConnectionManager({ addresses, dial, freshness: new Freshness(), stallTimeoutMs: 1_000 });

test("a client waits for an election only at the first server of a round", async () => {
  const manager = managerWith(async (address) => ({ address, isOpen: true, close() {} }) as Connection);
  const refusal = new QuorateError("UNAVAILABLE", "no leader");
  for (const waits of [true, false, true, true]) {
    const connection = await manager.get();
    manager.onRejection(connection, refusal, 0);
    assert.equal(manager.current(0) === connection, waits);
    manager.onRejection(connection, refusal, 2_000);
  }
});

test("the next address overtakes a slow one after 250 ms, unless the client has just left it", async (context) => {
  Clock.running(context);
  let delaysMs = [1_000, 0];
  const closed: string[] = [];
  const manager = managerWith(async (address) => {
    await sleep(delaysMs[addresses.indexOf(address)]!);
    return { address, isOpen: true, close: () => void closed.push(address.text) } as Connection;
  });
  const began = performance.now();
  const near = await manager.get();
  assert.deepEqual([near.address, performance.now() - began], [addresses[1], 250]);
  await sleep(1_000);
  assert.deepEqual(closed, ["127.0.0.1:1"]);
  manager.retire(near, "for the test");
  const far = await manager.get();
  assert.equal(far.address, addresses[0]);
  manager.retire(far, "for the test");

  // The first attempt goes on while the second one runs.
  await sleep(60_000);
  [delaysMs, closed.length] = [[1_000, 1_000], 0];
  assert.equal((await manager.get()).address, addresses[1]);
  await sleep(1_000);
  assert.deepEqual(closed, ["127.0.0.1:1"]);
});

test("a closed client dials no further address", async () => {
  const dialed: string[] = [];
  const manager = managerWith(async ({ text }) => {
    dialed.push(text);
    manager.close();
    throw new Error("refused");
  });
  await assert.rejects(manager.get(), { reason: "CLOSED" });
  assert.deepEqual(dialed, ["127.0.0.1:1"]);
  const idle = managerWith(async () => assert.fail("dialed after the client was closed"));
  const connecting = idle.get();
  idle.close();
  await assert.rejects(connecting, { reason: "CLOSED" });
});

test("a connection that succeeds after the client was closed is closed", async () => {
  let isClosed = false;
  const manager = managerWith(async () => {
    manager.close();
    return { close: () => (isClosed = true) } as unknown as Connection;
  });
  await assert.rejects(manager.get(), { reason: "CLOSED" });
  assert.ok(isClosed);
});

test("closing a client ends its attempt to connect", async (context) => {
  // No time limit can end the attempt.
  new Clock(context);
  const silent = createServer().listen(0, "127.0.0.1");
  await once(silent, "listening");
  const client = new Client(`127.0.0.1:${(silent.address() as AddressInfo).port}`);
  const call = client.get("/");
  const [socket] = (await once(silent, "connection")) as [Socket];
  client.close();
  await assert.rejects(call, { reason: "CLOSED" });
  await once(socket.resume(), "close");
  silent.close();
});
