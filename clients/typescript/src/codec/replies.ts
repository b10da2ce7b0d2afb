// Decodes the messages of a Channel. The most common results, and what surrounds each result, are read by hand; the
// others by the generated codec. The numbers are those of the fields in `proto/quorate/v1/`.

import { fromBinary, type Message } from "@bufbuild/protobuf";

import type { Stat } from "../proto/quorate/v1/common_pb.js";
import { ChannelReplySchema } from "../proto/quorate/v1/session_pb.js";
import type { ExistsResponse, GetResponse, SetDataResponse } from "../proto/quorate/v1/znode_pb.js";
import type { Header } from "../transport.js";
import { Reader } from "./reader.js";

/** The field of `ChannelReply` for the result of a failed operation. */
export const ERROR_FIELD = ChannelReplySchema.field.error.number;

export interface ChannelReply {
  id: number;
  zxid: bigint;
  /** Number of the field that has the result; 0 if the reply has no result that this client knows. */
  field: number;
  result: Message | undefined;
}

export interface ChannelResponse {
  header: Header | undefined;
  replies: ChannelReply[];
}

const RESULT_TYPES = new Map(ChannelReplySchema.fields.map(({ number, message }) => [number, message]));

/** Decodes a `ChannelResponse`. Items other than replies are left out. */
export function decodeChannelResponse(message: Uint8Array): ChannelResponse {
  const reader = new Reader(message);
  const response: ChannelResponse = { header: undefined, replies: [] };
  for (let field; (field = reader.nextField());) {
    if (field === 1) response.header = reader.message(readHeader);
    else if (field === 2) {
      const reply = reader.message(readItem);
      if (reply) response.replies.push(reply);
    } else reader.skip();
  }
  return response;
}

function readHeader(reader: Reader): Header {
  const header: Header = { clusterId: 0n, role: 0, zxid: 0n, timelineId: 0n };
  for (let field; (field = reader.nextField());) {
    if (field === 1) header.clusterId = reader.fixed64();
    else if (field === 3) header.role = reader.int32();
    else if (field === 5) header.zxid = reader.uint64();
    else if (field === 6) header.timelineId = reader.fixed64();
    else reader.skip();
  }
  return header;
}

function readItem(reader: Reader): ChannelReply | undefined {
  let reply;
  for (let field; (field = reader.nextField());) {
    if (field === 1) reply = reader.message(readReply);
    else reader.skip();
  }
  return reply;
}

function readReply(reader: Reader): ChannelReply {
  const reply: ChannelReply = { id: 0, zxid: 0n, field: 0, result: undefined };
  for (let field; (field = reader.nextField());) {
    if (field === 1) reply.id = reader.uint53();
    else if (field === 2) reply.zxid = reader.uint64();
    else if (RESULT_TYPES.has(field)) {
      reply.field = field;
      reply.result = readResult(reader, field);
    } else reader.skip();
  }
  return reply;
}

function readResult(reader: Reader, field: number): Message {
  if (field === 3) return reader.message(readGet);
  if (field === 4) return reader.message(readSetData);
  if (field === 7) return reader.message(readExists);
  return fromBinary(RESULT_TYPES.get(field)!, reader.bytes());
}

function readGet(reader: Reader): GetResponse {
  const response: GetResponse = { $typeName: "quorate.v1.GetResponse" };
  for (let field; (field = reader.nextField());) {
    if (field === 2) response.data = reader.bytes();
    else if (field === 3) response.stat = reader.message(readStat);
    else reader.skip();
  }
  return response;
}

function readSetData(reader: Reader): SetDataResponse {
  const response: SetDataResponse = { $typeName: "quorate.v1.SetDataResponse", created: false };
  for (let field; (field = reader.nextField());) {
    if (field === 2) response.stat = reader.message(readStat);
    else if (field === 3) response.created = reader.uint32() !== 0;
    else reader.skip();
  }
  return response;
}

function readExists(reader: Reader): ExistsResponse {
  const response: ExistsResponse = { $typeName: "quorate.v1.ExistsResponse" };
  for (let field; (field = reader.nextField());) {
    if (field === 2) response.stat = reader.message(readStat);
    else reader.skip();
  }
  return response;
}

function readStat(reader: Reader): Stat {
  const stat: Stat = {
    $typeName: "quorate.v1.Stat",
    czxid: 0n,
    mzxid: 0n,
    pzxid: 0n,
    ctimeMs: 0n,
    mtimeMs: 0n,
    version: 0,
    cversion: 0,
    aversion: 0,
    ephemeralOwner: 0n,
    dataLength: 0,
    numChildren: 0,
  };
  for (let field; (field = reader.nextField());) {
    if (field === 1) stat.czxid = reader.uint64();
    else if (field === 2) stat.mzxid = reader.uint64();
    else if (field === 3) stat.pzxid = reader.uint64();
    else if (field === 4) stat.ctimeMs = reader.int64();
    else if (field === 5) stat.mtimeMs = reader.int64();
    else if (field === 6) stat.version = reader.int32();
    else if (field === 7) stat.cversion = reader.int32();
    else if (field === 8) stat.aversion = reader.int32();
    else if (field === 9) stat.ephemeralOwner = reader.fixed64();
    else if (field === 10) stat.dataLength = reader.uint32();
    else if (field === 11) stat.numChildren = reader.uint32();
    else reader.skip();
  }
  return stat;
}
