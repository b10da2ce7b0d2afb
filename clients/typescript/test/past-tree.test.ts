import assert from "node:assert/strict";
import { test } from "node:test";

import { Code } from "@connectrpc/connect";

import type { TreeOptions } from "../src/client.js";
import { ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import { fakeClient, header, stat, status } from "./fake.js";

const patient = { timeoutMs: 300_000 };
const nodes = [{ path: "/a", stat }];

/** What a server does with one attempt. Without a reason, it ends the stream without an error. */
interface Attempt {
  /** Number of replies without znodes before the end. */
  emptyReplies: number;
  reason?: string;
}

const failures: Record<string, { attempts: Attempt[]; expected: object }> = {
  "missing then": { attempts: [{ emptyReplies: 1, reason: "NO_NODE" }], expected: { reason: "NO_NODE" } },
  "missing after progress": { attempts: [{ emptyReplies: 3, reason: "NO_NODE" }], expected: { reason: "NO_NODE" } },
  "missing at the retry": {
    attempts: [
      { emptyReplies: 1, reason: "UNAVAILABLE" },
      { emptyReplies: 1, reason: "NO_NODE" },
    ],
    expected: { reason: "NO_NODE" },
  },
  compacted: { attempts: [{ emptyReplies: 0, reason: "COMPACTED" }], expected: { reason: "COMPACTED" } },
  "no root and no error": { attempts: [{ emptyReplies: 1 }], expected: { reason: "PROTOCOL" } },
  "no reply and no error": { attempts: [{ emptyReplies: 0 }], expected: { reason: "PROTOCOL" } },
};

for (const [name, { attempts, expected }] of Object.entries(failures)) {
  test(`a past tree fails: ${name}`, async () => {
    let started = 0;
    const client = fakeClient(
      (router) =>
        router.service(ZnodeService, {
          async *streamTree({ at }) {
            const { emptyReplies, reason } = attempts[started] ?? attempts.at(-1)!;
            started += 1;
            for (let reply = 0; reply < emptyReplies; reply++) yield { header: header(100n), at };
            if (reason) throw status(Code.Unknown, reason);
          },
        }),
      1,
      patient,
    );
    await assert.rejects(client.tree("/a", { atZxid: 5n }).next(), expected);
    assert.equal(started, attempts.length);
  });
}

test("a past tree keeps the newest zxid", async () => {
  const bounds: (bigint | undefined)[] = [];
  const client = fakeClient(
    (router) =>
      router.service(ZnodeService, {
        async *streamTree({ at, options }) {
          bounds.push(options?.minZxid?.zxid);
          yield { header: header(100n), zxid: 0n, nodes, at };
        },
      }),
    1,
    patient,
  );
  for (const options of [{ atZxid: 0n }, { atTime: new Date(0) }]) {
    for await (const { path } of client.tree("/a", options)) assert.equal(path, "/a");
  }
  assert.deepEqual(bounds, [undefined, 100n]);
});

test("an invalid point of a tree is the caller's error", async () => {
  const client = fakeClient(
    (router) =>
      router.service(ZnodeService, {
        async *streamTree({ at }) {
          yield { header: header(100n), nodes, at };
        },
      }),
    1,
    patient,
  );
  const invalid = [
    { atZxid: 0n, atTime: new Date(0) },
    { atZxid: -1n },
    { atZxid: 5 },
    { atZxid: null },
    { atTime: new Date(Number.NaN) },
    { atTime: 5 },
  ];
  for (const options of invalid) {
    await assert.rejects(client.tree("/a", options as TreeOptions).next(), { reason: "BAD_ARGUMENTS" });
  }
});
