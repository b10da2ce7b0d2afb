import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";

import { Code } from "@connectrpc/connect";

import type { TreeOptions } from "../src/client.js";
import type { Point } from "../src/past-tree.js";
import { ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import { fakeClient, header, stat, status } from "./fake.js";

const patient = { timeoutMs: 300_000 };
const nodes = [{ path: "/a", stat }];
const refusal = { reason: "UNIMPLEMENTED", message: /this server cannot read the past: update the servers$/ };

const unconfirmed: Record<string, { options: TreeOptions; at?: Point }> = {
  "zxid 0 at an older server": { options: { atZxid: 0n } },
  "time 0 at an older server": { options: { atTime: new Date(0) } },
  "another zxid": { options: { atZxid: 5n }, at: { case: "atZxid", value: 6n } },
  "another kind of point": { options: { atTime: new Date(5) }, at: { case: "atZxid", value: 5n } },
};

for (const [name, { options, at }] of Object.entries(unconfirmed)) {
  test(`a past tree without confirmation is refused and cancelled: ${name}`, async () => {
    let cancelled: Promise<unknown> | undefined;
    const client = fakeClient(
      (router) =>
        router.service(ZnodeService, {
          async *streamTree(_, { signal }) {
            cancelled = once(signal, "abort");
            yield { header: header(100n), nodes, at };
            await cancelled;
          },
        }),
      1,
      patient,
    );
    await assert.rejects(client.tree("/a", options).next(), refusal);
    await cancelled;
  });
}

/** What a server does with one attempt. Without a reason, it ends the stream without an error. */
interface Attempt {
  confirms: boolean;
  reason?: string;
}

const failures: Record<string, { attempts: Attempt[]; expected: object }> = {
  "missing at an older server": { attempts: [{ confirms: false, reason: "NO_NODE" }], expected: refusal },
  "missing then": { attempts: [{ confirms: true, reason: "NO_NODE" }], expected: { reason: "NO_NODE" } },
  "retry at an older server": {
    attempts: [
      { confirms: true, reason: "UNAVAILABLE" },
      { confirms: false, reason: "NO_NODE" },
    ],
    expected: refusal,
  },
  compacted: { attempts: [{ confirms: false, reason: "COMPACTED" }], expected: { reason: "COMPACTED" } },
  "no root and no error": { attempts: [{ confirms: true }], expected: { reason: "PROTOCOL" } },
  "no reply and no error": { attempts: [{ confirms: false }], expected: { reason: "PROTOCOL" } },
};

for (const [name, { attempts, expected }] of Object.entries(failures)) {
  test(`a past tree fails: ${name}`, async () => {
    let started = 0;
    const client = fakeClient(
      (router) =>
        router.service(ZnodeService, {
          async *streamTree({ at }) {
            const { confirms, reason } = attempts[started] ?? attempts.at(-1)!;
            started += 1;
            if (confirms) yield { header: header(100n), at };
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
