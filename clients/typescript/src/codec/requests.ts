// Encodes requests. The most common ones, and what surrounds each request, are written by hand: the generated codec
// would take a third of the time of a call. The numbers are those of the fields in `proto/quorate/v1/`.

import type { DescMessage, MessageInitShape } from "@bufbuild/protobuf";

import type { Attempt } from "../attempt.js";
import { ChannelOperationSchema } from "../proto/quorate/v1/session_pb.js";
import { ExistsRequestSchema, GetRequestSchema, SetDataRequestSchema } from "../proto/quorate/v1/znode_pb.js";
import type { SentOptions } from "../transport.js";
import { toBytes } from "../wire.js";
import { Writer } from "./writer.js";

/** Upper bound of the bytes that an operation has besides its request: its id, time limit and options. */
export const OPERATION_OVERHEAD_MAX_BYTES = 160;

/** For each type of request, its field in `ChannelOperation`. The result has the same field in `ChannelReply`. */
export const OPERATION_FIELDS: ReadonlyMap<DescMessage | undefined, number> = new Map(
  ChannelOperationSchema.fields.map(({ message, number }) => [message, number]),
);

const writer = new Writer();

type SetData = MessageInitShape<typeof SetDataRequestSchema>;

/** Encodes a request without its options. Fails with `BAD_ARGUMENTS` for values that its fields cannot have. */
export function encodeRequest<M extends DescMessage>(schema: M, request: MessageInitShape<M>): Uint8Array {
  const type: DescMessage = schema;
  const fields = request as SetData;
  const { path } = fields;
  // Unusual values are left to the generated codec, which converts or rejects them.
  if (typeof path !== "string") return toBytes(schema, request);
  if (type === GetRequestSchema || type === ExistsRequestSchema) writer.string(1, path);
  else if (type === SetDataRequestSchema && isUsual(fields)) writeSetData(path, fields);
  else return toBytes(schema, request);
  return writer.finish();
}

function isUsual({ precondition, upsert = false, acl }: SetData): boolean {
  if (acl !== undefined || typeof upsert !== "boolean") return false;
  if (precondition?.case === undefined) return true;
  const { case: name, value } = precondition;
  if (name === "version") return typeof value === "number" && value === (value | 0);
  return typeof value === "bigint" && value === BigInt.asUintN(64, value);
}

function writeSetData(path: string, { data, precondition, upsert }: SetData): void {
  writer.string(1, path);
  if (data) writer.bytes(2, data);
  if (precondition?.case === "version") writer.integer(3, precondition.value);
  if (precondition?.case === "mzxid") writer.uint64(4, precondition.value);
  if (upsert) writer.integer(5, 1);
}

/** The parts of an attempt that are encoded. */
export type Encodable = Pick<Attempt, "options"> & { call: Pick<Attempt["call"], "method" | "message"> };

/** Encodes the request of a unary RPC. */
export function encodeUnaryRequest(attempt: Encodable): Uint8Array {
  writeRequest(writer, attempt);
  return writer.finish();
}

/** Adds an operation to a `ChannelRequest`. */
export function writeOperation(writer: Writer, id: number, timeoutMs: number, attempt: Encodable): void {
  const operation = writer.beginMessage(2);
  writer.integer(1, id);
  writer.integer(2, timeoutMs);
  const request = writer.beginMessage(OPERATION_FIELDS.get(attempt.call.method.input)!);
  writeRequest(writer, attempt);
  writer.endMessage(request);
  writer.endMessage(operation);
}

/** Adds an operation without content to a `ChannelRequest`. Its id is 0. */
export function writeProbe(writer: Writer): void {
  writer.endMessage(writer.beginMessage(2));
}

function writeRequest(writer: Writer, { call, options }: Encodable): void {
  writer.raw(call.message);
  if (!options) return;
  const field = writer.beginMessage(15);
  writeOptions(writer, options);
  writer.endMessage(field);
}

function writeOptions(writer: Writer, { minZxid, consistency, requestId, session }: SentOptions): void {
  if (minZxid) {
    const field = writer.beginMessage(1);
    writer.fixed64(1, minZxid.clusterId);
    writer.uint64(2, minZxid.zxid);
    writer.endMessage(field);
  }
  if (consistency) writer.integer(2, consistency);
  if (requestId) {
    const field = writer.beginMessage(3);
    writer.bytes(1, requestId.clientId);
    writer.integer(2, requestId.sequence);
    writer.integer(3, requestId.acknowledgedThrough);
    writer.endMessage(field);
  }
  if (session) {
    const field = writer.beginMessage(4);
    writer.fixed64(1, session.sessionId);
    writer.bytes(2, session.secret);
    writer.endMessage(field);
  }
}
