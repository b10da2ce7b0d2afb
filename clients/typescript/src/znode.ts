// Znodes: data, metadata and access control.

import { aclJson, dataJson, type Json, statJson } from "./json.js";

/** Data of a znode: text, bytes, or null, which differs from empty data. */
export type Data = string | Uint8Array | null;

/** Metadata of a znode. A zxid is the id of a transaction. */
export interface Stat {
  /** The transaction that created the znode. */
  czxid: bigint;
  /** The transaction that last changed the data. Initially `czxid`. */
  mzxid: bigint;
  /** The transaction that last created or deleted a child. Initially `czxid`. */
  pzxid: bigint;
  /** Time of the creation, in ms since 1970. */
  ctimeMs: number;
  /** Time of the last change of the data, in ms since 1970. */
  mtimeMs: number;
  /** Number of changes of the data. */
  version: number;
  /** Number of children created and deleted. */
  cversion: number;
  /** Number of changes of the ACL. */
  aversion: number;
  /** Id of the session that owns an ephemeral znode; 0n for other znodes. */
  ephemeralOwner: bigint;
  /** Size of the data in bytes. */
  dataLength: number;
  numChildren: number;
}

/** @internal The stats that the client returns. */
export class ZnodeStat implements Stat {
  constructor(
    public czxid: bigint,
    public mzxid: bigint,
    public pzxid: bigint,
    public ctimeMs: number,
    public mtimeMs: number,
    public version: number,
    public cversion: number,
    public aversion: number,
    public ephemeralOwner: bigint,
    public dataLength: number,
    public numChildren: number,
  ) {}

  toJSON(): Json {
    return statJson(this);
  }
}

export abstract class Content {
  /** Null if the data is null, or if the caller did not ask for it or may not read it. */
  abstract readonly data: Uint8Array | null;

  /** The data as text; empty for null. */
  get text(): string {
    return new TextDecoder().decode(this.data ?? undefined);
  }
}

/** A znode as it was read. */
export class Znode extends Content {
  constructor(
    readonly path: string,
    readonly data: Uint8Array | null,
    readonly stat: Stat,
  ) {
    super();
  }

  /** The last part of the path. */
  get name(): string {
    return this.path.slice(this.path.lastIndexOf("/") + 1);
  }

  toJSON(): Json {
    return { path: this.path, ...dataJson(this.data), stat: statJson(this.stat) };
  }
}

/** A child in a list. */
export class Child extends Content {
  constructor(
    readonly name: string,
    readonly data: Uint8Array | null,
    /** Present if the caller asked for stats or data, and may read the child. */
    readonly stat: Stat | undefined,
  ) {
    super();
  }

  toJSON(): Json {
    return { name: this.name, stat: this.stat && statJson(this.stat), ...(this.data && dataJson(this.data)) };
  }
}

/** A znode of a tree. */
export class TreeZnode extends Znode {
  constructor(
    path: string,
    data: Uint8Array | null,
    stat: Stat,
    /** Never a sequential kind. `persistent` for a kind that is newer than this client. */
    readonly mode: CreateMode,
    /** Time to live of a znode of the kind `ttl`. */
    readonly ttlMs: number | undefined,
    /** Present if the caller asked for ACLs. */
    readonly acl: AclEntry[] | undefined,
  ) {
    super(path, data, stat);
  }

  override toJSON(): Json {
    const { path, stat, mode, ttlMs, data, acl } = this;
    return { path, stat: statJson(stat), mode, ttl_ms: ttlMs, ...(data && dataJson(data)), acl: acl && aclJson(acl) };
  }
}

/**
 * The kind of a new znode:
 * - `persistent` (default): exists until it is deleted;
 * - `ephemeral`: deleted with the session that created it;
 * - `container`: deleted some seconds after its last child was deleted;
 * - `ttl`: deleted when it has no children and its data has not changed for `ttlMs`.
 *
 * `sequential` kinds append ten digits to the name: a number that grows with every child of the parent.
 */
export type CreateMode =
  | "persistent"
  | "persistent_sequential"
  | "ephemeral"
  | "ephemeral_sequential"
  | "container"
  | "ttl"
  | "ttl_sequential";

/** One entry of an access control list (ACL). Permissions that no entry grants are denied. */
export interface AclEntry {
  /** Sum of {@link Perms}. */
  perms: number;
  /** `world`, `digest`, `ip`, `x509`, `jwt`, .. */
  scheme: string;
  /** `anyone` for the scheme `world`. */
  id: string;
}

/** Permissions. `create` and `delete` apply to children. */
export const Perms = { read: 1, write: 2, create: 4, delete: 8, admin: 16, all: 31 } as const;
