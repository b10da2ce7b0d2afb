// The JSON of znodes, events and errors, which is that of the HTTP API. `JSON.stringify` rejects `bigint`, and writes
// bytes as an object.

import type { AclEntry, Stat } from "./znode.js";

/** The result of a method `toJSON`. `JSON.stringify` leaves out the fields that are undefined. */
export type Json = Record<string, unknown>;

/** The bits of `Perms`, in the order in which their letters are written. */
const PERM_BITS = { c: 4, d: 8, r: 1, w: 2, a: 16 };

/** @internal Returns a zxid or a session id. */
export function hex(value: bigint): string {
  return `0x${value.toString(16)}`;
}

/** @internal */
export function statJson(stat: Stat): Json {
  return {
    czxid: hex(stat.czxid),
    mzxid: hex(stat.mzxid),
    pzxid: hex(stat.pzxid),
    ctime: new Date(stat.ctimeMs).toJSON(),
    ctime_ms: stat.ctimeMs,
    mtime: new Date(stat.mtimeMs).toJSON(),
    mtime_ms: stat.mtimeMs,
    version: stat.version,
    cversion: stat.cversion,
    aversion: stat.aversion,
    ephemeral_owner: stat.ephemeralOwner === 0n ? null : hex(stat.ephemeralOwner),
    data_length: stat.dataLength,
    num_children: stat.numChildren,
  };
}

/** @internal Returns data as text if it is valid UTF-8, and otherwise in base64. */
export function dataJson(data: Uint8Array | null): { data: string | null; encoding: "utf8" | "base64" } {
  try {
    return { data: data && new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(data), encoding: "utf8" };
  } catch {
    return { data: btoa(Array.from(data!, (byte) => String.fromCharCode(byte)).join("")), encoding: "base64" };
  }
}

/** @internal */
export function aclJson(acl: readonly AclEntry[]): Json[] {
  return acl.map(({ scheme, id, perms }) => {
    const letters = Object.entries(PERM_BITS).flatMap(([letter, bit]) => (perms & bit ? letter : []));
    return { scheme, id, perms: letters.join("") };
  });
}
