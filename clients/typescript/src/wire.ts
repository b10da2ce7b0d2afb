// Conversion between the types of this package and the messages of the protocol.

import { create, type DescMessage, type MessageInitShape, toBinary } from "@bufbuild/protobuf";

import { QuorateError } from "./errors.js";
import {
  type Acl,
  type AclSchema,
  CreateMode as WireMode,
  type Stat as WireStat,
} from "./proto/quorate/v1/common_pb.js";
import type { Child as WireChild, GetResponse, TreeNode } from "./proto/quorate/v1/znode_pb.js";
import { type AclEntry, Child, type CreateMode, type Data, type Stat, TreeZnode, Znode, ZnodeStat } from "./znode.js";

const encoder = new TextEncoder();

/** Memory besides its own that the data of a znode may keep in use: the rest of a reply, but no long batch. */
const RETAINED_BYTES_MAX = 512;

/** Encodes a message, and rejects values that its fields cannot have. */
export function toBytes<M extends DescMessage>(schema: M, init: MessageInitShape<M>): Uint8Array {
  try {
    return toBinary(schema, create(schema, init));
  } catch (cause) {
    throw new QuorateError("BAD_ARGUMENTS", cause instanceof Error ? cause.message : String(cause), { cause });
  }
}

/** Returns the value of an enumeration by its name in lower case. Programs in JavaScript can pass unknown names. */
export function toWireEnum<E extends object, N extends string>(values: E, name: N): E[Uppercase<N> & keyof E] {
  const value = values[String(name).toUpperCase() as Uppercase<N> & keyof E] as E[Uppercase<N> & keyof E] | undefined;
  if (value === undefined) {
    // An enumeration also has its numbers as keys.
    const names = Object.keys(values).filter((key) => /^[A-Z]/.test(key) && key !== "UNSPECIFIED");
    const known = names.join(", ").toLowerCase();
    throw new QuorateError("BAD_ARGUMENTS", `unknown option ${JSON.stringify(name)}: use one of ${known}`);
  }
  return value;
}

export function toWireData(data: Data): Uint8Array | undefined {
  if (typeof data === "string") return encoder.encode(data);
  if (data === null) return undefined;
  // `instanceof` would reject the arrays of other realms, for example those of test runners.
  if (ArrayBuffer.isView(data) && data.BYTES_PER_ELEMENT === 1) return data;
  throw new QuorateError("BAD_ARGUMENTS", "data must be text, a Uint8Array, or null");
}

/** Decoded data is a view of its message. It is copied if the view would keep much else in memory. */
export function fromWireData(data: Uint8Array | undefined): Uint8Array | null {
  if (!data) return null;
  const view = new Uint8Array(data.buffer, data.byteOffset, data.length);
  return data.buffer.byteLength - data.length <= RETAINED_BYTES_MAX ? view : view.slice();
}

/** An absent ACL stands for the default one, which differs from an empty one. */
export function toWireAcl(entries: readonly AclEntry[] | undefined): MessageInitShape<typeof AclSchema> | undefined {
  return entries && { entries: [...entries] };
}

export function fromWireAcl(acl: Pick<Acl, "entries"> | undefined): AclEntry[] {
  return (acl?.entries ?? []).map(({ perms, scheme, id }) => ({ perms, scheme, id }));
}

export function fromWireStat(stat: WireStat | undefined): Stat {
  if (!stat) throw new QuorateError("PROTOCOL", "the server sent a reply without a stat");
  return new ZnodeStat(
    stat.czxid,
    stat.mzxid,
    stat.pzxid,
    Number(stat.ctimeMs),
    Number(stat.mtimeMs),
    stat.version,
    stat.cversion,
    stat.aversion,
    stat.ephemeralOwner,
    stat.dataLength,
    stat.numChildren,
  );
}

export function fromWireZnode(path: string, reply: GetResponse): Znode {
  return new Znode(path, fromWireData(reply.data), fromWireStat(reply.stat));
}

export function fromWireChild({ name, data, stat }: WireChild): Child {
  return new Child(name, fromWireData(data), stat && fromWireStat(stat));
}

export function fromWireTree({ path, data, stat, mode, ttlMs, acl }: TreeNode): TreeZnode {
  const name = WireMode[mode] as keyof typeof WireMode | undefined;
  const kind = name && name !== "UNSPECIFIED" ? (name.toLowerCase() as CreateMode) : "persistent";
  return new TreeZnode(
    path,
    fromWireData(data),
    fromWireStat(stat),
    kind,
    Number(ttlMs) || undefined,
    acl && fromWireAcl(acl),
  );
}
