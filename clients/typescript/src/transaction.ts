// Changes of znodes, single or in a transaction, and their requests.

import type { MessageInitShape } from "@bufbuild/protobuf";

import { QuorateError } from "./errors.js";
import { CreateMode as WireMode } from "./proto/quorate/v1/common_pb.js";
import type * as proto from "./proto/quorate/v1/znode_pb.js";
import { fromWireStat, toWireAcl, toWireData, toWireEnum } from "./wire.js";
import type { AclEntry, CreateMode, Data, Stat } from "./znode.js";

/** What a new znode has besides its data. */
export interface CreateProperties {
  mode?: CreateMode;
  /** Time to live of a znode of the kind `ttl`. */
  ttlMs?: number;
  /** Default: the parent's ACL if the parent is private or in a protected subtree, and otherwise the open ACL. */
  acl?: readonly AclEntry[];
}

/**
 * Requires that the data of a znode was not changed: if its stat has another value, the change fails with
 * `BAD_VERSION`. Prefer `mzxid`, which never repeats after the znode is deleted and created again. Only one of the two
 * can be set.
 */
export interface Precondition {
  mzxid?: bigint;
  version?: number;
}

export interface SetConditions extends Precondition {
  /** Creates the znode if it does not exist. Not with a precondition. */
  upsert?: boolean;
  /** ACL of a znode that `upsert` creates. */
  acl?: readonly AclEntry[];
}

/**
 * Like {@link Precondition}, but `aversion` detects changes of the ACL. `mzxid` detects only changes of the data. Only
 * one of the two can be set.
 */
export interface AclPrecondition {
  mzxid?: bigint;
  aversion?: number;
}

/** An operation of a transaction. `check` changes nothing: it requires that a znode exists, or that it is `absent`. */
export type Operation =
  | ({ create: string; data?: Data } & CreateProperties)
  | ({ set: string; data: Data } & SetConditions)
  | ({ delete: string } & Precondition)
  | ({ setAcl: string; acl: readonly AclEntry[] } & AclPrecondition)
  | ({ check: string; absent?: boolean } & Precondition);

export interface Created {
  /** Path of the new znode, with the digits of a sequential kind. */
  path: string;
  stat: Stat;
}

export interface Updated {
  stat: Stat;
  /** Whether `upsert` has created the znode. */
  created: boolean;
}

/** The result of an operation. */
export type OperationResult<O> = O extends { create: string }
  ? Created
  : O extends { set: string }
    ? Updated
    : O extends { setAcl: string }
      ? Stat
      : undefined;

/** @internal */
export function createRequest(path: string, data: Data, options: CreateProperties) {
  const { mode = "persistent", ttlMs = 0, acl } = options;
  if (!Number.isSafeInteger(ttlMs)) throw new QuorateError("BAD_ARGUMENTS", "`ttlMs` must be an integer");
  const properties = { mode: toWireEnum(WireMode, mode), ttlMs: BigInt(ttlMs), acl: toWireAcl(acl) };
  return { path, data: toWireData(data), ...properties };
}

/** @internal */
export function setRequest(path: string, data: Data, { mzxid, version, upsert, acl }: SetConditions) {
  return { path, data: toWireData(data), precondition: oneOf({ mzxid, version }), upsert, acl: toWireAcl(acl) };
}

/** @internal Servers reject `recursive` in a transaction. */
export function deleteRequest(path: string, options: Precondition & { recursive?: boolean; recursiveMax?: number }) {
  const { mzxid, version, recursive, recursiveMax } = options;
  return { path, precondition: oneOf({ mzxid, version }), recursive, recursiveMax };
}

/** @internal */
export function setAclRequest(path: string, acl: readonly AclEntry[], { mzxid, aversion }: AclPrecondition) {
  return { path, acl: toWireAcl(acl), precondition: oneOf({ mzxid, aversion }) };
}

/** @internal */
export function toWireOperation(operation: Operation): MessageInitShape<typeof proto.MultiOperationSchema> {
  if ("create" in operation) {
    const { create: path, data = null, ...options } = operation;
    return { operation: { case: "create", value: createRequest(path, data, options) } };
  }
  if ("set" in operation) {
    const { set: path, data, ...options } = operation;
    return { operation: { case: "setData", value: setRequest(path, data, options) } };
  }
  if ("delete" in operation) {
    return { operation: { case: "delete", value: deleteRequest(operation.delete, operation) } };
  }
  if ("setAcl" in operation) {
    return { operation: { case: "setAcl", value: setAclRequest(operation.setAcl, operation.acl, operation) } };
  }
  if ("check" in operation) {
    const { check: path, absent, mzxid, version } = operation;
    const precondition = oneOf({ mzxid, version, notExists: absent ? true : undefined });
    return { operation: { case: "check", value: { path, precondition } } };
  }
  throw new QuorateError("BAD_ARGUMENTS", "an operation is one of create, set, delete, setAcl and check");
}

/** @internal */
export function fromWireResult({ result }: proto.MultiResult): Created | Updated | Stat | undefined {
  switch (result.case) {
    case "create":
      return { path: result.value.path, stat: fromWireStat(result.value.stat) };
    case "setData":
      return { stat: fromWireStat(result.value.stat), created: result.value.created };
    case "setAcl":
      return fromWireStat(result.value.stat);
    default:
      return undefined;
  }
}

/** Returns the precondition of a request: the only property that is set, if any. */
function oneOf<T extends object>(conditions: T): OneOf<T> | undefined {
  let found: { case: string; value: unknown } | undefined;
  for (const name in conditions) {
    const value = conditions[name];
    if (value === undefined) continue;
    if (found) throw new QuorateError("BAD_ARGUMENTS", `only one of these can be set: ${found.case}, ${name}`);
    found = { case: name, value };
  }
  return found as OneOf<T> | undefined;
}

type OneOf<T> = { [K in keyof T]-?: { case: K; value: NonNullable<T[K]> } }[keyof T];
