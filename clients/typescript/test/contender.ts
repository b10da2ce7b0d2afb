// The program `contender ADDRESSES`: shares a lock and follows a znode in the test of all clients. The protocol is
// described in `docs/developing/client-libraries.md`.

import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

import { Client, QuorateError } from "@quorate/client";

import { stringify } from "./json.js";

interface Turns {
  op: "turns";
  lock: string;
  counter: string;
  count: number;
}

interface Follow {
  op: "follow";
  path: string;
  count: number;
}

const SESSION_TIMEOUT_MS = 5_000;

const HOLD_TIME_MS = 50;

const client = new Client(process.argv[2]);

async function takeTurns({ lock: path, counter, count }: Turns): Promise<void> {
  for (let turn = 1; turn <= count;) {
    const session = await client.openSession({ timeoutMs: SESSION_TIMEOUT_MS });
    /** What the transaction in progress writes. */
    let value: number | undefined;
    try {
      while (turn <= count) {
        const lock = await session.acquireLock(path);
        const next = Number((await session.get(counter)).text) + 1;
        await sleep(HOLD_TIME_MS);
        value = next;
        await session.transaction([lock.check, { set: counter, data: String(value) }]);
        value = undefined;
        write({ turn, token: lock.token, value: next });
        turn++;
        await lock.release();
      }
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      write({ turn, error: error.reason, ...(value !== undefined && { value, maybe_applied: error.maybeApplied }) });
    }
    // If the session cannot be closed, it expires.
    await session.close().catch(() => undefined);
  }
}

async function follow({ path, count }: Follow): Promise<void> {
  let left = count;
  for await (const event of client.watch(path, { initial: true, data: true })) {
    if (!("zxid" in event)) continue;
    write({ event: event.type, path: event.path, zxid: event.zxid, data: event.text });
    if (--left === 0) break;
  }
}

function write(line: object): void {
  process.stdout.write(`${stringify(line)}\n`);
}

const operations: Promise<void>[] = [];
for await (const line of createInterface({ input: process.stdin })) {
  const operation = JSON.parse(line) as Turns | Follow;
  operations.push(operation.op === "turns" ? takeTurns(operation) : follow(operation));
}
await Promise.all(operations);
client.close();
