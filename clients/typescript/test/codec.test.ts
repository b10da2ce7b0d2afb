// The handwritten codec, compared with the generated one.

import assert from "node:assert/strict";
import { test } from "node:test";

import { create, type DescMethodUnary, fromBinary, type MessageInitShape } from "@bufbuild/protobuf";
import { BinaryWriter } from "@bufbuild/protobuf/wire";

import { decodeChannelResponse } from "../src/codec/replies.js";
import { encodeRequest, encodeUnaryRequest, OPERATION_OVERHEAD_MAX_BYTES } from "../src/codec/requests.js";
import { writeOperation } from "../src/codec/requests.js";
import { Writer } from "../src/codec/writer.js";
import { frame, MessageReader } from "../src/http2/framing.js";
import { Consistency, ErrorReason, Role, StatSchema } from "../src/proto/quorate/v1/common_pb.js";
import { ChannelReplySchema, ChannelRequestSchema, ChannelResponseSchema } from "../src/proto/quorate/v1/session_pb.js";
import { ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import type { SentOptions } from "../src/transport.js";
import { toBytes } from "../src/wire.js";

const { get, exists, setData, listChildren } = ZnodeService.method;

/** Both sides of each change of a varint's length, and of the words of 32 bits. */
const UINT64S = [7, 14, 21, 28, 31, 32, 35, 53, 56, 63, 64].flatMap((bits) => {
  const power = 1n << BigInt(bits);
  return [power - 1n, BigInt.asUintN(64, power)];
});
const INT32S = [0, 1, -1, 128, 2 ** 31 - 1, -(2 ** 31)];
const PATHS = ["", "/a", "/\x7f\x80", "/grün/😀", "/\ud800", `/${"x".repeat(20_000)}`];
const DATA = [0, 1, 100, 127, 128, 16_300, 16_384, 2 ** 21].map((length) => new Uint8Array(length).fill(length));

/** Checks that both codecs write a request with the same meaning, for a Channel and for a unary RPC. */
function assertSameRequest(method: DescMethodUnary, fields: Record<string, unknown>, options?: SentOptions): void {
  const call = { method, message: encodeRequest(method.input, fields) };
  const sequences = options?.requestId && {
    sequence: BigInt(options.requestId.sequence),
    acknowledgedThrough: BigInt(options.requestId.acknowledgedThrough),
  };
  const generatedOptions = options && { ...options, requestId: sequences && { ...options.requestId, ...sequences } };
  const expected = fromBinary(method.input, toBytes(method.input, { ...fields, options: generatedOptions }));
  assert.deepEqual(fromBinary(method.input, encodeUnaryRequest({ call, options })), expected);
  const writer = new Writer();
  const ids = [1, Number.MAX_SAFE_INTEGER];
  for (const id of ids) writeOperation(writer, id, 99_999_999, { call, options });
  assert.ok(writer.length <= ids.length * (call.message.length + OPERATION_OVERHEAD_MAX_BYTES));
  assert.deepEqual(
    fromBinary(ChannelRequestSchema, writer.finish()).operations.map((sent) => [
      sent.id,
      sent.timeoutMs,
      sent.operation,
    ]),
    ids.map((id) => [BigInt(id), 99_999_999, { case: method.localName, value: expected }]),
  );
}

test("requests mean the same as those of the generated codec", () => {
  for (const path of PATHS)
    for (const method of [get, exists, setData, listChildren]) assertSameRequest(method, { path });
  for (const data of DATA) assertSameRequest(setData, { path: "/a", data, upsert: true }, {});
  for (const value of INT32S) assertSameRequest(setData, { path: "/a", precondition: { case: "version", value } });
  for (const value of [...UINT64S, 7])
    assertSameRequest(setData, { path: "/", precondition: { case: "mzxid", value } });
  assertSameRequest(setData, { path: "/a", acl: { entries: [{ perms: 1, scheme: "world", id: "anyone" }] } });
  assertSameRequest(get, {});
});

test("options mean the same as those of the generated codec", () => {
  for (const number of UINT64S) {
    const sequence = Number(BigInt.asUintN(53, number));
    const options = {
      consistency: Consistency.LINEARIZABLE,
      minZxid: { clusterId: number, zxid: BigInt.asUintN(64, ~number) },
      requestId: { clientId: new Uint8Array(16).fill(1), sequence, acknowledgedThrough: Math.floor(sequence / 3) },
      session: { sessionId: number, secret: new Uint8Array(16).fill(2) },
    };
    assertSameRequest(setData, { path: "/a" }, options);
  }
});

test("values that a field cannot have are rejected, and leave nothing in the next request", () => {
  const invalid = { version: [0.5, 2 ** 31, NaN], mzxid: [-1n, 1n << 64n] };
  for (const [name, values] of Object.entries(invalid)) {
    for (const value of values) {
      const request = { path: "/a", data: DATA[1], precondition: { case: name, value } };
      assert.throws(() => encodeRequest(setData.input, request as never), { reason: "BAD_ARGUMENTS" });
    }
  }
  assert.deepEqual(encodeRequest(get.input, { path: "/b" }), toBytes(get.input, { path: "/b" }));
});

type Reply = MessageInitShape<typeof ChannelReplySchema>;

const encodeReplies = (replies: Reply[], number = 1n) =>
  toBytes(ChannelResponseSchema, {
    header: {
      clusterId: number,
      serverId: 1,
      role: Role.LOOKING,
      epoch: 2,
      zxid: number / 2n,
      timelineId: number / 3n,
    },
    items: [
      { item: { case: "session", value: {} } },
      ...replies.map((value) => ({ item: { case: "reply", value } }) as const),
    ],
  });

/** Checks that both codecs read the same. */
function assertSameResponse(message: Uint8Array): void {
  const { header, items } = fromBinary(ChannelResponseSchema, message);
  const { clusterId, role, zxid, timelineId } = header!;
  const replies = items
    .flatMap(({ item }) => (item.case === "reply" ? [item.value] : []))
    .map(({ id, zxid, result }) => {
      const field = result.case ? ChannelReplySchema.field[result.case].number : 0;
      return { id: Number(id), zxid, field, result: result.value };
    });
  assert.deepEqual(decodeChannelResponse(message), { header: { clusterId, role, zxid, timelineId }, replies });
}

/** Returns a stat in which each field has another value. New fields of `Stat` have one, too. */
function statOf(number: bigint, int32: number) {
  const stat: Record<string, unknown> = create(StatSchema);
  for (const [index, { localName: name }] of StatSchema.fields.entries()) {
    const long = BigInt[name.endsWith("timeMs") ? "asIntN" : "asUintN"](64, number + BigInt(index));
    const short = name.endsWith("version") ? int32 ^ index : (int32 ^ index) >>> 0;
    stat[name] = typeof stat[name] === "bigint" ? long : short;
  }
  return stat;
}

test("replies are read as by the generated codec", () => {
  for (const [index, number] of UINT64S.entries()) {
    const stat = statOf(number, INT32S[index % INT32S.length]!);
    const results: Reply["result"][] = [
      { case: "get", value: { data: DATA[index], stat } },
      { case: "setData", value: { stat, created: index % 2 === 0 } },
      { case: "exists", value: { stat } },
      { case: "exists", value: {} },
      { case: "create", value: { path: "/a", stat } },
      { case: "error", value: { reason: ErrorReason.NO_NODE, path: "/a" } },
      undefined,
    ];
    const replies = results.map((result) => ({ id: BigInt.asUintN(53, number), zxid: number, result }));
    assertSameResponse(encodeReplies(replies, number));
  }
});

test("fields that are newer than the client are skipped", () => {
  const unknown = new BinaryWriter().tag(90, 0).int64(-1n).tag(91, 1).fixed64(1n).tag(92, 2).string("x").tag(93, 5);
  const newer = unknown.fixed32(1).finish();
  const nest = (inner: Uint8Array, field: number) => new BinaryWriter().raw(newer).tag(field, 2).bytes(inner).finish();
  // The fields from a stat up to the message.
  const message = [3, 3, 1, 2].reduce(nest, new BinaryWriter().raw(newer).tag(6, 0).int32(7).finish());
  const stat = create(StatSchema, { version: 7 });
  assert.deepEqual(decodeChannelResponse(message).replies[0]?.result, create(get.output, { stat }));
});

test("a message that ends within a field is rejected", () => {
  const message = encodeReplies([
    { id: 1n, result: { case: "get", value: { data: DATA[2], stat: statOf(1n << 40n, -1) } } },
  ]);
  const lastItem = encodeReplies([]).length;
  for (let length = lastItem + 1; length < message.length; length++) {
    assert.throws(() => decodeChannelResponse(message.subarray(0, length)), /ends within a field/);
  }
});

test("the data of a reply does not keep a long message in memory", () => {
  const reply: Reply = { result: { case: "get", value: { data: DATA[2] } } };
  const [first] = decodeChannelResponse(encodeReplies(Array<Reply>(50).fill(reply))).replies;
  assert.equal((first?.result as { data?: Uint8Array }).data?.buffer.byteLength, 100);
});

test("messages are found however the data is split", () => {
  const messages = ["", "a", "", "longer than a prefix", ""].map((text) => Buffer.from(text));
  const data = Buffer.concat(messages.map(frame));
  for (let size = 1; size <= data.length; size++) {
    const reader = new MessageReader();
    const found = [];
    for (let start = 0; start < data.length; start += size)
      found.push(...reader.read(data.subarray(start, start + size)));
    assert.deepEqual(found, messages);
  }
});
