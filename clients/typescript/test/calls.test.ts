import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { beforeEach, test, type TestContext } from "node:test";

import { Code, ConnectError, type ConnectRouter } from "@connectrpc/connect";

import { sleep } from "../src/abort.js";
import { Calls } from "../src/calls.js";
import { ZnodeClient } from "../src/client.js";
import { QuorateError } from "../src/errors.js";
import { CreateMode, type RequestOptions } from "../src/proto/quorate/v1/common_pb.js";
import { LockService } from "../src/proto/quorate/v1/lock_pb.js";
import { WatchService } from "../src/proto/quorate/v1/watch_pb.js";
import { ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import { RequestIds } from "../src/request-ids.js";
import { openSession } from "../src/session.js";
import { Clock } from "./clock.js";
import { fakeClient, header, never, stat, status } from "./fake.js";

beforeEach((context) => void Clock.running(context as TestContext));

test("a write goes to another server with the same request id when the first server does not reply", async (t) => {
  const requests: RequestOptions[] = [];
  t.mock.method(Date, "now", () => 1e12 - requests.length * 60_000);
  const client = fakeClient(
    (router) =>
      router.service(ZnodeService, {
        create({ path, options }) {
          return requests.push(options!) === 1 ? never : { header: header(5n), path, stat };
        },
      }),
    2,
    { timeoutMs: 2_500 },
  );
  assert.equal((await client.create("/a")).path, "/a");
  assert.equal(requests.length, 2);
  assert.deepEqual(requests[0]?.requestId, requests[1]?.requestId);
  assert.equal(requests[0]?.requestId?.clientId.length, 16);
  assert.ok(requests[1]!.inDoubtMs > 500, "the wall clock was set back meanwhile");
});

test("a large write gets more time when it is repeated", async () => {
  let requests = 0;
  const routes = (router: ConnectRouter) =>
    router.service(ZnodeService, {
      create: ({ path }) => (++requests === 1 ? never : sleep(1_300).then(() => ({ header: header(5n), path, stat }))),
    });
  await fakeClient(routes, 10).create("/a", new Uint8Array(300_000));
  assert.equal(requests, 2);
});

test("a client whose calls have no time limit leaves a stopped server after its share of the default limit", () => {
  assert.equal(fakeClient(() => undefined, 2, { timeoutMs: Infinity }).calls.core.stallTimeoutMs, 5_000);
});

test("a write of a session is not repeated with a new token after a later write", async () => {
  let received = 0;
  const events = new EventEmitter();
  const secondArrives = once(events, "second");
  const routes = (router: ConnectRouter) =>
    router.service(ZnodeService, {
      async create({ path }) {
        received++;
        if (path === "/first") {
          await secondArrives;
          throw new ConnectError("expired", Code.Unauthenticated);
        }
        events.emit("second");
        return { header: header(1n), path, stat };
      },
    });
  const tokens = ["old", "new"];
  const { core } = fakeClient(routes, 1, { token: () => tokens.shift()! }).calls;
  const credential = { sessionId: 7n, secret: new Uint8Array(16) };
  const session = new ZnodeClient(new Calls(core, RequestIds.forSession(), credential));
  const first = assert.rejects(session.create("/first"), { reason: "AUTH_FAILED" });
  await session.create("/second");
  await first;
  assert.equal(received, 2);
  assert.deepEqual(tokens, []);
});

test("a call without a reply fails at its deadline", async () => {
  const client = fakeClient((router) => router.service(ZnodeService, { create: () => never, get: () => never }));
  const start = performance.now();
  await assert.rejects(client.get("/a", { timeoutMs: 50 }), { reason: "TIMEOUT", maybeApplied: false });
  await assert.rejects(client.create("/a", null, { timeoutMs: 50 }), { reason: "TIMEOUT", maybeApplied: true });
  assert.equal(performance.now() - start, 100);
});

test("a client whose calls all fail leaves its server only if they exceed their deadlines", async () => {
  const messagesAfter = async (code: Code, reason: string) => {
    const messages: unknown[] = [];
    const log = (message: unknown) => void messages.push(message);
    const client = fakeClient(
      (router) =>
        router.service(ZnodeService, {
          async get() {
            await sleep(600);
            throw status(code, reason);
          },
        }),
      1,
      { timeoutMs: 1_000, logger: { debug: log, warn: log } },
    );
    for (let call = 0; call < 3; call++) await assert.rejects(client.get("/a"), { reason });
    return messages;
  };
  assert.deepEqual(await messagesAfter(Code.NotFound, "NO_NODE"), []);
  const departure = "leaving 127.0.0.1:1: it does not reply";
  assert.deepEqual(await messagesAfter(Code.DeadlineExceeded, "DEADLINE_EXCEEDED"), [departure]);
});

test("a call ends at its deadline although the token function does not return", async () => {
  const client = fakeClient(() => undefined, 1, { token: () => never });
  await assert.rejects(client.get("/a", { timeoutMs: 50 }), { reason: "TIMEOUT", message: /^the token function/ });
  const routes = (router: ConnectRouter) =>
    router.service(ZnodeService, {
      get() {
        throw new ConnectError("expired", Code.Unauthenticated);
      },
    });
  let reads = 0;
  const rejected = fakeClient(routes, 1, { token: () => (++reads === 1 ? "expired" : never) });
  await assert.rejects(rejected.get("/a", { timeoutMs: 50 }), { reason: "AUTH_FAILED" });
});

test("a write that waits for a request id until its deadline was not sent", async () => {
  const client = fakeClient(() => undefined);
  for (let count = 0; count < 256; count++) client.calls.requestIds.begin();
  await assert.rejects(client.create("/a", null, { timeoutMs: 50 }), {
    reason: "TIMEOUT",
    message: /^the write was not sent, because the oldest of the last 256 writes/,
    maybeApplied: false,
  });
});

test("the deadline is sent to the servers, up to the limit of gRPC", async () => {
  let timeoutMs: number | undefined;
  const client = fakeClient((router) =>
    router.service(ZnodeService, {
      get(_, context) {
        timeoutMs = Number.parseInt(context.requestHeader.get("grpc-timeout") ?? "");
        return { header: header(1n), stat };
      },
    }),
  );
  await client.get("/a", { timeoutMs: 3_000 });
  assert.equal(timeoutMs, 3_000);
  await client.get("/a", { timeoutMs: Infinity });
  assert.equal(timeoutMs, 99_999_999);
});

test("a read requires the newest state that was seen, unless it is local", async () => {
  const bounds: unknown[] = [];
  const client = fakeClient((router) =>
    router.service(ZnodeService, {
      get({ options }) {
        bounds.push(options?.minZxid?.zxid);
        return { header: header(7n), stat };
      },
    }),
  );
  await client.get("/a");
  await client.get("/a");
  await client.get("/a", { consistency: "local" });
  assert.deepEqual(bounds, [undefined, 7n, undefined]);
});

test("the first read after a server has lost its data succeeds", async () => {
  const bounds: unknown[] = [];
  /** The server's state, if it has lost the state that the client has seen. */
  let lost: Record<string, string> | undefined;
  const check = (options?: RequestOptions) => {
    bounds.push(options?.minZxid?.zxid);
    const state = lost;
    lost = undefined;
    if (state) throw status(Code.OutOfRange, "ZXID_UNKNOWN", state);
  };
  const client = fakeClient((router) =>
    router.service(ZnodeService, {
      get({ options }) {
        check(options);
        return { header: header(5n, 2n), stat };
      },
      async *streamTree({ options }) {
        check(options);
        yield { header: header(5n, 2n), nodes: [{ path: "/a", stat }] };
      },
    }),
  );
  const { freshness } = client.calls.core;
  freshness.record({ clusterId: 1n, zxid: 7n, timelineId: 1n });
  // For 7 s, no server has had the timeline of that state.
  freshness.record({ clusterId: 1n, zxid: 2n, timelineId: 2n }, performance.now() - 7_000);
  lost = { cluster_id: "0x1", timeline_id: "0x2", zxid: "0x3" };
  await client.get("/a");
  lost = { cluster_id: "0x3", timeline_id: "0x3", zxid: "0x4" };
  for await (const { path } of client.tree("/a")) assert.equal(path, "/a");
  assert.deepEqual(bounds, [7n, 3n, 5n, 4n]);
  // The server reports no replaced data, so another attempt would fail, too.
  lost = { cluster_id: "0x2", timeline_id: "0x0", zxid: "0x1" };
  await assert.rejects(client.get("/a"), { reason: "ZXID_UNKNOWN" });
});

test("a read continues while a server reports another timeline, until the client gives up its state", async () => {
  const bounds: unknown[] = [];
  const client = fakeClient((router) =>
    router.service(ZnodeService, {
      get({ options }) {
        if (bounds.push(options?.minZxid?.zxid) === 3) return { header: header(3n), stat };
        if (bounds.length === 2)
          freshness.record({ clusterId: 1n, zxid: 3n, timelineId: 2n }, performance.now() + 7_000);
        throw status(Code.OutOfRange, "ZXID_UNKNOWN", { cluster_id: "0x1", timeline_id: "0x2", zxid: "0x3" });
      },
    }),
  );
  const { freshness } = client.calls.core;
  freshness.record({ clusterId: 1n, zxid: 7n, timelineId: 1n });
  await client.get("/a");
  assert.deepEqual(bounds, [7n, 7n, 3n]);
});

test("a write stays in doubt if its session ends before the next attempt", async () => {
  const ending = new AbortController();
  const routes = (router: ConnectRouter) =>
    router.service(ZnodeService, {
      create() {
        throw new ConnectError("the connection broke", Code.Unavailable);
      },
    });
  // The client logs that it leaves the server just before it waits for the next attempt.
  const debug = () => queueMicrotask(() => ending.abort(new QuorateError("SESSION_EXPIRED", "expired")));
  const { core } = fakeClient(routes, 1, { logger: { debug, warn: debug } }).calls;
  const session = new ZnodeClient(new Calls(core, RequestIds.forSession(), undefined, ending.signal));
  await assert.rejects(session.create("/a"), { reason: "SESSION_EXPIRED", maybeApplied: true });
});

test("a write sends the data that it was given, although the caller reuses the array", async () => {
  const received: unknown[] = [];
  const client = fakeClient((router) =>
    router.service(ZnodeService, {
      setData({ data }) {
        received.push(...data!);
        return { header: header(1n), stat };
      },
    }),
  );
  const data = Uint8Array.of(1);
  const write = client.set("/a", data);
  data[0] = 2;
  await write;
  assert.deepEqual(received, [1]);
});

test("a cancelled call fails with the reason of its signal", async () => {
  const client = fakeClient((router) => router.service(ZnodeService, { get: () => never }));
  const controller = new AbortController();
  const call = client.get("/a", { signal: controller.signal });
  controller.abort(new Error("not needed any more"));
  await assert.rejects(call, { message: "not needed any more" });
  client.calls.core.close();
  await assert.rejects(client.get("/a"), { reason: "CLOSED" });
});

test("invalid arguments are rejected at once, and nothing is sent", async () => {
  let received = 0;
  const client = fakeClient((router) =>
    router
      .service(ZnodeService, {
        streamTree: async function* () {
          received++;
          yield* [];
        },
      })
      .service(WatchService, {
        async *watch(requests) {
          for await (const _ of requests) received++;
          yield* [];
        },
      }),
  );
  const invalid = {
    mode: client.create("/a", null, { mode: "emphemeral" as "ephemeral" }),
    ttl: client.create("/a", null, { mode: "ttl", ttlMs: 0.5 }),
    data: client.set("/a", new Uint8Array(3).buffer as unknown as Uint8Array),
    "missing data": client.set("/a", undefined as unknown as null),
    version: client.delete("/a", { version: 0.5 }),
    consistency: client.get("/a", { consistency: "linearisable" as "linearizable" }),
    session: openSession(client.calls, { timeoutMs: -1 }),
    tree: client.tree("/a", { depth: -1 }).next(),
    watch: client.watch("/a", { progressIntervalMs: 0.5 }).next(),
    "watched type": client.watch("/a", { exclude: ["create" as "created"] }).next(),
  };
  const results = await Promise.allSettled(Object.values(invalid));
  const reasons = results.map((result) => result.status === "rejected" && (result.reason as QuorateError).reason);
  assert.deepEqual(new Set(reasons), new Set(["BAD_ARGUMENTS"]), JSON.stringify(reasons));
  assert.equal(received, 0);
  await assert.rejects(client.get("/a", { consistency: "linearisable" as "linearizable" }), {
    message: /"linearisable": use one of local, session, linearizable$/,
  });
  assert.throws(() => fakeClient(() => undefined, 0), { reason: "BAD_ARGUMENTS" });
});

test("a znode of a kind that is newer than the client counts as persistent", async () => {
  const client = fakeClient((router) =>
    router.service(ZnodeService, {
      async *streamTree() {
        const nodes = [CreateMode.TTL, 99 as CreateMode].map((mode) => ({ path: "/a", stat, mode }));
        yield { header: header(1n), nodes };
      },
    }),
  );
  const modes: string[] = [];
  for await (const { mode } of client.tree("/a")) modes.push(mode);
  assert.deepEqual(modes, ["ttl", "persistent"]);
});

test("a tree is read again if the first attempt fails, but not after its first znode", async () => {
  let attempts = 0;
  const client = fakeClient((router) =>
    router.service(ZnodeService, {
      async *streamTree() {
        if (++attempts > 1) yield { header: header(1n), nodes: [{ path: "/a", stat }] };
        throw new ConnectError("the server stops", Code.Unavailable);
      },
    }),
  );
  const tree = client.tree("/a");
  assert.equal((await tree.next()).value?.path, "/a");
  await assert.rejects(tree.next(), { reason: "CONNECTION_LOST" });
  assert.equal(attempts, 2);
});

test("a tree is read from another server when the first server does not reply", async () => {
  let attempts = 0;
  const client = fakeClient(
    (router) =>
      router.service(ZnodeService, {
        async *streamTree() {
          if (++attempts === 1) await never;
          yield { header: header(1n), nodes: [{ path: "/a", stat }] };
        },
      }),
    2,
    { timeoutMs: 2_000 },
  );
  for await (const { path } of client.tree("/a")) assert.equal(path, "/a");
  assert.equal(attempts, 2);
});

test("a cache of a closed client fails, instead of being empty", async () => {
  const client = fakeClient(() => undefined);
  client.calls.core.close();
  await assert.rejects(client.cache("/a"), { reason: "CLOSED" });
});

test("an error shows the call that has failed", async () => {
  const client = fakeClient((router) =>
    router.service(ZnodeService, {
      get() {
        throw new ConnectError("rejected", Code.InvalidArgument);
      },
    }),
  );
  async function callerOfGet() {
    await client.get("/a");
  }
  await assert.rejects(callerOfGet(), ({ stack }: Error) => stack!.includes("callerOfGet"));
});

test("a client with one address leaves a server that does not tell who leads", async () => {
  let connections = 0;
  const client = fakeClient(
    (router) => {
      const hangs = connections++ === 0;
      router.rpc(LockService.method.observe, async function* () {
        if (hangs) await never;
        yield { holders: [{ token: 7n }] };
      });
    },
    1,
    { timeoutMs: 600 },
  );
  // Each call ends before the stall timeout, but their silences add up.
  const ask = () => client.leader("/election").catch(() => undefined);
  assert.equal(((await ask()) ?? (await ask()) ?? (await ask()) ?? (await ask()))?.token, 7n);
});
