// The program `contender ADDRESSES`: shares a lock and follows a znode in the test of all clients. The protocol is
// described in `docs/developing/client-libraries.md`.

import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

import { Client, type Health, QuorateError, tokenFile } from "@quorate/client";

import { stringify } from "./json.js";

interface Turns {
  op: "turns";
  lock: string;
  counter: string;
  count: number;
}

interface Consume {
  op: "consume";
  kind:
    "watch" | "cache" | "leader" | "discovery" | "registration" | "lock" | "worker" | "reader" | "waiter" | "dawdler";
  path: string;
}

interface Follow {
  op: "follow";
  path: string;
  count: number;
}

type Load =
  | { op: "read"; path: string; seconds: number }
  | { op: "append"; path: string; seconds: number; size: number }
  | { op: "pipeline"; paths: string[] }
  | { op: "crowd"; path: string; count: number };

const SESSION_TIMEOUT_MS = 5_000;

/** Of the sessions of `pipeline` and `crowd`. */
const LOAD_SESSION_TIMEOUT_MS = 10_000;

const CROWD_PAUSE_MS = 5_000;

const DAWDLER_PAUSE_MS = 15_000;

const HOLD_TIME_MS = 50;

const { TOKEN_FILE, CA_FILE, START_OPTIONS } = process.env;
const options = {
  token: TOKEN_FILE ? tokenFile(TOKEN_FILE) : undefined,
  tls: CA_FILE ? { ca: CA_FILE } : undefined,
  allowStaleStart: Boolean(START_OPTIONS),
};
const client = new Client(process.argv[2], options);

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

async function consume({ kind, path }: Consume): Promise<void> {
  const reportHealth = async ({ health }: { health: Health }, writeContent?: () => void) => {
    for await (const stale of health.states()) {
      // Otherwise the content that was written last would count as current.
      writeContent?.();
      write({ path, stale: stale?.error.reason ?? null });
    }
  };
  const followCache = async (
    cache: { health: Health; changes(): AsyncIterable<unknown> },
    writeContent: () => void,
  ) => {
    void reportHealth(cache, writeContent);
    for await (const _ of cache.changes()) writeContent();
  };
  const reported = <T extends { health: Health }>(consumer: T): T => {
    void reportHealth(consumer);
    return consumer;
  };
  const show = (shows?: string) => write({ path, shows: shows ?? null });
  const [, directory, service = "", instance = ""] = path.split("/");
  const services = client.services(`/${directory}`);
  try {
    switch (kind) {
      case "worker":
      case "reader":
      case "lock": {
        const session = await client.openSession({ timeoutMs: 1000 * (Number(directory) || 30) });
        const holding = session.lock(path, async ({ signal }) => {
          show("held");
          if (kind === "reader") await session.acquireSharedLock("/busy");
          return once(signal, "abort");
        });
        await holding.finally(() => setTimeout(() => void session.close().catch(() => undefined), 15_000));
        break;
      }
      case "waiter": {
        const session = await client.openSession({ timeoutMs: 1000 * Number(directory) });
        await session.acquireSharedLock(path);
        show("held");
        break;
      }
      case "dawdler":
        await dawdle(path, show);
        break;
      case "watch":
        for await (const event of reported(client.watch(path, { initial: true, data: true }))) {
          if ("zxid" in event) show(event.text);
        }
        break;
      case "cache": {
        const cache = await client.cache(path, { decode: Number });
        await followCache(cache, () => {
          show(cache.value?.toString());
          write({ path, invalid: cache.health.invalid !== undefined });
        });
        break;
      }
      case "leader":
        for await (const leader of reported(client.followLeader(path))) show(leader?.text);
        break;
      case "discovery": {
        const instances = await services.follow(service);
        await followCache(instances, () => show(String(instances.all.length)));
        break;
      }
      case "registration":
        await reportHealth(await services.register(service, instance));
    }
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    write({ path, ended: error.reason, message: error.message });
  }
}

async function dawdle(path: string, show: (children: string) => void): Promise<void> {
  let children = 0;
  let hasPaused = false;
  for await (const event of client.watch(path, { recursive: true, initial: true, data: true })) {
    if (event.type === "reset") children = 0;
    if (event.type === "synced") show(String(children));
    if (event.type === "created" && event.path !== path) children++;
    if (!hasPaused) await sleep(DAWDLER_PAUSE_MS);
    hasPaused = true;
  }
}

async function makeLoad(load: Load): Promise<void> {
  const mode = "persistent_sequential";
  switch (load.op) {
    case "read":
      return report(load.path, client.get(load.path, { timeoutMs: 1000 * load.seconds }));
    case "append":
      return report(
        load.path,
        client.create(load.path, "x".repeat(load.size), { mode, timeoutMs: 1000 * load.seconds }),
      );
    case "pipeline": {
      const opening = client.openSession({ timeoutMs: LOAD_SESSION_TIMEOUT_MS });
      const create = async (path: string) => (await opening).create(path, null, { mode });
      await Promise.all(load.paths.map((path) => report(path, create(path))));
      // If the session cannot be closed, it expires.
      return opening.then((session) => session.close()).catch(() => undefined);
    }
    case "crowd":
      return report(load.path, startCrowd(load.path, load.count));
  }
}

async function startCrowd(path: string, count: number): Promise<void> {
  const keepWriting = async (member: Client) => {
    for (;;) {
      // Only the load matters.
      await member.set(path, "").catch(() => undefined);
      await sleep(CROWD_PAUSE_MS);
    }
  };
  for (let started = 0; started < count; started++) {
    const member = new Client(process.argv[2], options);
    await member.openSession({ timeoutMs: LOAD_SESSION_TIMEOUT_MS });
    void keepWriting(member);
  }
}

/** Writes the outcome of a call. */
async function report(path: string, call: Promise<unknown>): Promise<void> {
  try {
    await call;
    write({ path, error: null });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    write({ path, error: error.reason, maybe_applied: error.maybeApplied });
  }
}

function write(line: object): void {
  process.stdout.write(`${stringify(line)}\n`);
}

const operations: Promise<void>[] = [];
for await (const line of createInterface({ input: process.stdin })) {
  const operation = JSON.parse(line) as Turns | Follow | Consume | Load | { op: "ping" };
  if (operation.op === "ping") write({});
  else if (operation.op === "consume") operations.push(consume(operation));
  else if (operation.op === "turns") operations.push(takeTurns(operation));
  else if (operation.op === "follow") operations.push(follow(operation));
  else operations.push(makeLoad(operation));
}
await Promise.all(operations);
client.close();
