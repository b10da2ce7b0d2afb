// The conversion between the types of the package and the messages of the protocol.

import assert from "node:assert/strict";
import { test } from "node:test";

import { create } from "@bufbuild/protobuf";

import { GetResponseSchema, SetDataRequestSchema } from "../src/proto/quorate/v1/znode_pb.js";
import { fromWireZnode, toBytes } from "../src/wire.js";

test("values that a field cannot have are rejected", () => {
  const invalid = { version: [0.5, 2 ** 31, NaN], mzxid: [-1n, 1n << 64n] };
  for (const [name, values] of Object.entries(invalid)) {
    for (const value of values) {
      const request = { path: "/a", precondition: { case: name, value } };
      assert.throws(() => toBytes(SetDataRequestSchema, request as never), { reason: "BAD_ARGUMENTS" });
    }
  }
});

test("the data of a reply is a plain array, and does not keep a long message in memory", () => {
  const reply = create(GetResponseSchema, { data: Buffer.alloc(10_000, 7).subarray(50, 150), stat: {} });
  const { data } = fromWireZnode("/a", reply);
  assert.deepEqual(data, new Uint8Array(100).fill(7));
  assert.equal(data?.buffer.byteLength, 100);
});
