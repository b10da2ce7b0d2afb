// Decodes the details of a gRPC status: `google.rpc.ErrorInfo` and `google.rpc.RetryInfo`.

import { fromBinary } from "@bufbuild/protobuf";
import { type Duration, DurationSchema } from "@bufbuild/protobuf/wkt";
import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";
import type { ConnectError } from "@connectrpc/connect";

/** What a server says about an error besides its message. */
export interface ErrorDetails {
  reason: string;
  metadata: Map<string, string>;
  /** The state of the server, as in the header of a reply. */
  clusterId?: bigint;
  timelineId?: bigint;
  zxid?: bigint;
  retryAfterMs?: number;
}

const DOMAIN = "quorate";

/** The range of `retry_after_ms` in the API. A longer delay is malformed, and would stop a watch forever. */
const RETRY_AFTER_MAX_MS = 2 ** 32 - 1;

/** Returns the details of an error; undefined if it does not come from a Quorate server, or if they are malformed. */
export function readErrorDetails(error: ConnectError): ErrorDetails | undefined {
  try {
    return decodeDetails(error);
  } catch {
    return undefined;
  }
}

function decodeDetails(error: ConnectError): ErrorDetails | undefined {
  const find = (name: string) => {
    const detail = error.details.find((detail) => "type" in detail && detail.type === `google.rpc.${name}`);
    return detail && "type" in detail ? detail.value : undefined;
  };
  const encodedInfo = find("ErrorInfo");
  if (!encodedInfo) return undefined;
  const info = readFields(encodedInfo);
  if (text(info, 2) !== DOMAIN) return undefined;
  const entries = (info.get(3) ?? []).map((entry): [string, string] => {
    const pair = readFields(entry);
    return [text(pair, 1), text(pair, 2)];
  });
  const delay = readFields(find("RetryInfo") ?? new Uint8Array()).get(1)?.[0];
  const metadata = new Map(entries);
  const number = (key: string) => (metadata.has(key) ? BigInt(metadata.get(key)!) : undefined);
  return {
    reason: text(info, 1),
    metadata,
    clusterId: number("cluster_id"),
    timelineId: number("timeline_id"),
    zxid: number("zxid"),
    ...(delay && { retryAfterMs: toRetryAfterMs(fromBinary(DurationSchema, delay)) }),
  };
}

/** Returns the details in an encoded `google.rpc.Status`, in the form that the Connect library uses. */
export function readStatusDetails(status: Uint8Array): ConnectError["details"] {
  return (readFields(status).get(3) ?? []).map((detail) => {
    const any = readFields(detail);
    return { type: text(any, 1).replace(/^.*\//, ""), value: any.get(2)?.[0] ?? new Uint8Array() };
  });
}

/** Returns the length-delimited fields of a message by their numbers. */
function readFields(message: Uint8Array): Map<number, Uint8Array[]> {
  const reader = new BinaryReader(message);
  const fields = new Map<number, Uint8Array[]>();
  while (reader.pos < reader.len) {
    const [number, type] = reader.tag();
    if (type === WireType.LengthDelimited) fields.set(number, [...(fields.get(number) ?? []), reader.bytes()]);
    else reader.skip(type, number);
  }
  return fields;
}

function text(fields: Map<number, Uint8Array[]>, number: number): string {
  return new TextDecoder().decode(fields.get(number)?.[0]);
}

function toRetryAfterMs({ seconds, nanos }: Duration): number | undefined {
  const milliseconds = Number(seconds) * 1000 + nanos / 1e6;
  return milliseconds >= 0 && milliseconds <= RETRY_AFTER_MAX_MS ? milliseconds : undefined;
}
