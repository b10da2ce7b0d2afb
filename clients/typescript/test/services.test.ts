import assert from "node:assert/strict";
import { beforeEach, test, type TestContext } from "node:test";

import { Code, ConnectError } from "@connectrpc/connect";

import { sleep } from "../src/abort.js";
import { ErrorReason } from "../src/proto/quorate/v1/common_pb.js";
import { SessionService, SessionState } from "../src/proto/quorate/v1/session_pb.js";
import { EventType, WatchService } from "../src/proto/quorate/v1/watch_pb.js";
import { ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import { Services } from "../src/recipes/services.js";
import { Backoff } from "../src/retry.js";
import { Clock } from "./clock.js";
import { fakeClient, header, never, stat } from "./fake.js";

beforeEach((context) => void Clock.running(context as TestContext));

test("an instance is registered again although a server rejects the next session", async () => {
  let sessions = 0;
  let registrations = 0;
  let wake: (() => void) | undefined;
  const client = fakeClient((router) =>
    router
      .service(SessionService, {
        open() {
          // For example, the disk of the server is full.
          if (++sessions === 2) throw new ConnectError("rejected", Code.FailedPrecondition);
          return { header: header(1n), sessionId: BigInt(sessions), secret: new Uint8Array(16), timeoutMs: 5_000 };
        },
        async *keepAlive(requests) {
          const isFirst = sessions === 1;
          for await (const _ of requests) {
            yield { header: header(1n), state: isFirst ? SessionState.EXPIRED : SessionState.ALIVE };
          }
        },
        close: () => ({ header: header(1n) }),
      })
      .service(ZnodeService, {
        create({ path }) {
          if (++registrations === 2) wake?.();
          return { header: header(1n), path, stat };
        },
      })
      .service(WatchService, {
        async *watch() {
          const event = { type: EventType.CREATED, path: "/services/search/host-7", stat, zxid: 1n };
          const item = { case: "events" as const, value: { events: [event] } };
          yield { header: header(1n), items: [{ item: { case: "created", value: { zxid: 1n } } }, { item }] };
          await never;
        },
      }),
  );
  const isRegisteredAgain = new Promise<void>((resolve) => (wake = resolve));
  const registration = await new Services(client, "/services").register("search", "host-7");
  await isRegisteredAgain;
  assert.equal(sessions, 3);
  await registration.close();
});

test("a registration waits longer before each attempt while its watches are rejected", async (context) => {
  const failures: number[] = [];
  context.mock.method(Backoff.refusal, "waitMs", (count: number) => {
    failures.push(count);
    return 1;
  });
  let sessions = 0;
  const client = fakeClient((router) =>
    router
      .service(SessionService, {
        open() {
          const sessionId = BigInt(++sessions);
          return { header: header(1n), sessionId, secret: new Uint8Array(16), timeoutMs: 60_000 };
        },
        async *keepAlive(requests) {
          for await (const _ of requests) yield { header: header(1n), state: SessionState.ALIVE };
        },
        close: () => ({ header: header(1n) }),
      })
      .service(ZnodeService, { create: ({ path }) => ({ header: header(1n), path, stat }) })
      .service(WatchService, {
        async *watch() {
          const error = { reason: ErrorReason.QUOTA_EXCEEDED, message: "too many watches" };
          yield { header: header(1n), items: [{ item: { case: "canceled", value: { error } } }] };
        },
      }),
  );
  const registration = await new Services(client, "/services").register("search", "host-7");
  while (failures.length < 3) await sleep(5);
  await registration.close();
  assert.deepEqual(failures.slice(0, 3), [1, 2, 3]);
  assert.equal(sessions, 1);
});
