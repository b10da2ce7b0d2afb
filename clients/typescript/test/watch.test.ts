import assert from "node:assert/strict";
import { beforeEach, test, type TestContext } from "node:test";

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { Code, ConnectError } from "@connectrpc/connect";

import { ErrorReason } from "../src/proto/quorate/v1/common_pb.js";
import {
  EventType,
  type WatchCreate,
  type WatchItemSchema,
  WatchResponseSchema,
  WatchService,
} from "../src/proto/quorate/v1/watch_pb.js";
import { ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import { untilGone } from "../src/recipes/znodes.js";
import type { WatchOptions } from "../src/watch.js";
import { Freshness } from "../src/freshness.js";
import { WatchCursor } from "../src/watch-cursor.js";
import { Clock } from "./clock.js";
import { fakeClient, header, never, stat } from "./fake.js";

beforeEach((context) => void Clock.running(context as TestContext));

type Item = MessageInitShape<typeof WatchItemSchema>["item"];

const created = (zxid: bigint): Item => ({ case: "created", value: { zxid } });
const synced = (zxid: bigint): Item => ({ case: "synced", value: { zxid } });
const progress = (zxid: bigint): Item => ({ case: "progress", value: { zxid } });
const canceled = (reason: ErrorReason, resumeZxid = 0n): Item => ({
  case: "canceled",
  value: { error: { reason, message: "canceled" }, resumeZxid },
});

/** Changes of `/a`, each with its zxid and its index. */
const events = (...positions: [bigint, number][]): Item => ({
  case: "events",
  value: { events: positions.map(([zxid, index]) => ({ zxid, index, type: EventType.CHANGED, path: "/a", stat })) },
});

/**
 * Watches `/a` on servers that send these items, one list for each stream. Each stream but the last one breaks after
 * its items. Returns the requests, and the first `count` events.
 */
async function watch(streams: Item[][], count: number, options: WatchOptions = {}) {
  const requests: WatchCreate[] = [];
  const client = fakeClient((router) =>
    router.service(WatchService, {
      async *watch(messages) {
        for await (const { action } of messages) {
          if (action.case !== "create") continue;
          const items = streams[requests.push(action.value) - 1] ?? [];
          for (const item of items) yield { header: header(1n), items: [{ watchIds: [1n], item }] };
          if (requests.length < streams.length) throw new ConnectError("the server stops", Code.Unavailable);
          await never;
        }
      },
    }),
  );
  const received: string[] = [];
  try {
    for await (const event of client.watch("/a", options)) {
      received.push("zxid" in event ? `${event.zxid}.${event.index}` : event.type);
      if (received.length === count) break;
    }
  } catch (error) {
    received.push(String((error as { reason: unknown }).reason));
  }
  client.calls.core.close();
  const starts = requests.map(({ startZxid, startIndex, sendInitial }) => [startZxid, startIndex, sendInitial]);
  return { received, starts, requests };
}

test("a watch resumes after its last event, and drops repeated ones", async () => {
  const { received, starts, requests } = await watch(
    [
      [created(5n), events([6n, 0], [6n, 2])],
      [created(6n), events([6n, 2]), events([7n, 0]), progress(9n)],
      [created(9n), events([10n, 0])],
    ],
    4,
  );
  assert.deepEqual(received, ["6.0", "6.2", "7.0", "10.0"]);
  assert.deepEqual(starts, [
    [undefined, undefined, false],
    [6n, 2, false],
    [9n, undefined, false],
  ]);
  assert.equal(requests[1]?.options?.minZxid?.zxid, 6n);
});

test("an incomplete initial state is returned again, after a reset", async () => {
  const initial = events([5n, 0]);
  const streams = [
    [created(5n), initial],
    [created(5n), initial, initial, synced(5n), events([6n, 0])],
  ];
  const { received, starts } = await watch(streams, 6, { initial: true });
  assert.deepEqual(received, ["5.0", "reset", "5.0", "5.0", "synced", "6.0"]);
  assert.deepEqual(
    starts.map(([, , sendInitial]) => sendInitial),
    [true, true],
  );
});

test("a watch that was read too slowly continues from the server's history", async () => {
  const streams = [[created(5n), canceled(ErrorReason.LAGGED, 8n)], [events([9n, 0])]];
  const { received, starts } = await watch(streams, 1);
  assert.deepEqual(received, ["9.0"]);
  assert.deepEqual(starts[1], [8n, undefined, false]);
});

test("a cancellation moves the position neither forward nor to another timeline", () => {
  const cursor = new WatchCursor("/a", {});
  const read = (timelineId: bigint, item: Item) => {
    const reply = create(WatchResponseSchema, { header: { timelineId }, items: [{ item }] });
    return [...cursor.read(reply)];
  };
  read(1n, created(5n));
  assert.throws(() => read(2n, canceled(ErrorReason.UNAVAILABLE, 9n)), { reason: "UNAVAILABLE" });
  const { startZxid, options } = cursor.request(new Freshness());
  assert.deepEqual([startZxid, options?.timelineId], [5n, 1n]);
});

test("after COMPACTED, a watch with an initial state restarts with the present state, and others fail", async () => {
  const compacted = canceled(ErrorReason.COMPACTED);
  const restarted = await watch(
    [
      [created(5n), synced(5n), compacted],
      [created(9n), synced(9n)],
    ],
    3,
    { initial: true },
  );
  assert.deepEqual(restarted.received, ["synced", "reset", "synced"]);
  const early = await watch([[created(5n), events([5n, 0]), compacted], [synced(9n)]], 3, { initial: true });
  assert.deepEqual(early.received, ["5.0", "reset", "synced"]);
  const failed = await watch([[created(5n), events([6n, 0]), compacted], []], 2);
  assert.deepEqual(failed.received, ["6.0", "COMPACTED"]);
});

test("after replaced data, a watch with an initial state restarts until the servers accept its start", async () => {
  const unknown = canceled(ErrorReason.ZXID_UNKNOWN);
  const streams = [[created(5n), synced(5n)], [unknown], [unknown], [created(2n), synced(2n)]];
  const restarted = await watch(streams, 3, { initial: true });
  assert.deepEqual(restarted.received, ["synced", "reset", "synced"]);
  const unstarted = await watch([[unknown], []], 1, { initial: true });
  assert.deepEqual(unstarted.received, ["ZXID_UNKNOWN"]);
});

test("a watch leaves out changes of a type that is newer than the client", async () => {
  const change = { zxid: 6n, type: EventType.CHANGED, path: "/a", stat };
  const unknown = { ...change, index: 0, type: 99 as EventType };
  const item: Item = { case: "events", value: { events: [unknown, { ...change, index: 1 }] } };
  const { received } = await watch([[created(5n), item]], 1);
  assert.deepEqual(received, ["6.1"]);
});

test("a watch starts after an event of an earlier one", async () => {
  const { starts } = await watch([[created(5n), events([7n, 0])]], 1, { after: { zxid: 6n, index: 1 } });
  assert.deepEqual(starts, [[6n, 1, false]]);
  const { received } = await watch([[]], 1, { after: { zxid: 6n }, initial: true });
  assert.deepEqual(received, ["BAD_ARGUMENTS"]);
});

test("a closed watch ends its loop, also before it has started", async () => {
  const client = fakeClient((router) =>
    router.service(WatchService, {
      async *watch() {
        yield* [];
        await never;
      },
    }),
  );
  const watch = client.watch("/a");
  const next = watch.next();
  await watch.close();
  assert.deepEqual(await next, { done: true, value: undefined });
  await assert.rejects(watch.start(), { reason: "CLOSED" });
});

test("a client that fails fast starts no watch without a server", async () => {
  const client = fakeClient(() => undefined, 1, { failFast: true }, Infinity);
  const start = performance.now();
  await assert.rejects(client.watch("/a").start(), { reason: "UNREACHABLE" });
  await assert.rejects(client.cache("/a"), { reason: "UNREACHABLE" });
  assert.ok(performance.now() - start < 1_000);
});

test("a client that fails fast keeps waiting for a deletion", async () => {
  const client = fakeClient(
    (router) =>
      router.service(ZnodeService, { exists: () => ({ header: header(1n) }) }).service(WatchService, {
        async *watch() {
          yield { header: header(1n), items: [{ item: created(1n) }, { item: synced(1n) }] };
          await never;
        },
      }),
    1,
    { failFast: true },
    1,
  );
  await untilGone(client, "/absent", client.calls.core.closed);
  client.calls.core.close();
});

test("a watch continues when its token expires, if there is a newer one", async () => {
  const watchWith = async (...tokens: string[]) => {
    const client = fakeClient(
      (router) =>
        router.service(WatchService, {
          async *watch(_, { requestHeader }) {
            const isFirst = requestHeader.get("authorization") === "Bearer first";
            const item = events([isFirst ? 6n : 7n, 0]);
            yield { header: header(1n), items: [{ item: created(5n) }, { item }] };
            if (isFirst) throw new ConnectError("expired", Code.Unauthenticated);
          },
        }),
      1,
      { token: () => tokens.shift() ?? "first" },
    );
    const zxids: bigint[] = [];
    for await (const event of client.watch("/a")) {
      if ("zxid" in event && zxids.push(event.zxid) === 2) break;
    }
    return zxids;
  };
  assert.deepEqual(await watchWith("first", "second"), [6n, 7n]);
  await assert.rejects(watchWith("first"), { reason: "AUTH_FAILED" });
});
