// What both entry points export.

// The types that the declarations need, also in projects that are compiled for older versions of JavaScript.
/// <reference lib="es2022" preserve="true" />
/// <reference lib="esnext.disposable" preserve="true" />

export type { ChildrenOptions, CreateOptions, DeleteOptions, SetOptions, TreeOptions, ZnodeClient } from "./client.js";
export { QuorateError, type Reason } from "./errors.js";
export type { Health, Stale, StartOptions } from "./health.js";
export type { CallOptions, ClientOptions, Logger, Login, ReadOptions, TokenSource } from "./options.js";
export type { Cache, CacheOptions } from "./recipes/cache.js";
export type { Leader, Leaders } from "./recipes/leader.js";
export type { Change } from "./recipes/update.js";
export type { Created, Operation, OperationResult, Updated } from "./transaction.js";
export type { Watch, WatchEvent, WatchMark, WatchOptions, ZnodeEvent } from "./watch.js";
export {
  type AclEntry,
  type Child,
  type CreateMode,
  type Data,
  Perms,
  type Stat,
  type TreeZnode,
  type Znode,
} from "./znode.js";
