// The names of the options of each call. They are needed at run time, because nothing checks the types of a program in
// plain JavaScript. `namesOf` makes the compiler keep each list equal to its type.

import type { ChildrenOptions, CreateOptions, DeleteOptions, SetOptions, TreeOptions } from "./client.js";
import type { NodeClientOptions } from "./node.js";
import type { CallOptions, ClientOptions, ReadOptions } from "./options.js";
import type { CacheOptions } from "./recipes/cache.js";
import type { CandidateOptions } from "./recipes/candidate.js";
import type { LockOptions, TryLockOptions } from "./recipes/lock.js";
import type { RegisterOptions } from "./recipes/services.js";
import type { SessionOptions } from "./session.js";
import type { TlsOptions } from "./tls.js";
import type { AclPrecondition, Operation } from "./transaction.js";
import type { WatchOptions } from "./watch.js";

/** @internal */
export type OptionNames = ReadonlySet<string>;

function namesOf<Options>(names: Record<keyof Options, true>): OptionNames {
  return new Set(Object.keys(names));
}

type OperationWith<Kind extends string> = Extract<Operation, Record<Kind, string>>;

const call = { timeoutMs: true, signal: true } as const;
const read = { ...call, consistency: true } as const;
const precondition = { mzxid: true, version: true } as const;
const aclPrecondition = { mzxid: true, aversion: true } as const;
const createProperties = { mode: true, ttlMs: true, acl: true } as const;
const setConditions = { ...precondition, upsert: true, acl: true } as const;
const client = {
  token: true,
  login: true,
  tenant: true,
  timeoutMs: true,
  failFast: true,
  allowStaleStart: true,
  requireAccess: true,
  logger: true,
} as const;

/** @internal */
export const OPTIONS = {
  client: namesOf<ClientOptions>(client),
  nodeClient: namesOf<NodeClientOptions>({ ...client, tls: true }),
  tls: namesOf<TlsOptions>({ ca: true, cert: true, key: true, serverName: true }),
  call: namesOf<CallOptions>(call),
  read: namesOf<ReadOptions>(read),
  children: namesOf<ChildrenOptions>({ ...read, stat: true, data: true }),
  tree: namesOf<TreeOptions>({ ...read, data: true, acl: true, depth: true, atZxid: true, atTime: true }),
  create: namesOf<CreateOptions>({ ...call, ...createProperties, parents: true }),
  set: namesOf<SetOptions>({ ...call, ...setConditions }),
  delete: namesOf<DeleteOptions>({ ...call, ...precondition, recursive: true, recursiveMax: true }),
  setAcl: namesOf<AclPrecondition & CallOptions>({ ...call, ...aclPrecondition }),
  watch: namesOf<WatchOptions>({
    recursive: true,
    children: true,
    initial: true,
    data: true,
    previousData: true,
    exclude: true,
    after: true,
    progressIntervalMs: true,
    signal: true,
  }),
  followLeader: namesOf<Pick<CallOptions, "signal">>({ signal: true }),
  cache: namesOf<CacheOptions<unknown>>({
    startTimeoutMs: true,
    children: true,
    recursive: true,
    decode: true,
    signal: true,
  }),
  session: namesOf<SessionOptions>(call),
  lock: namesOf<LockOptions>({ ...call, data: true }),
  tryLock: namesOf<TryLockOptions>({ signal: true, data: true }),
  candidate: namesOf<CandidateOptions>({ data: true, sessionTimeoutMs: true, onRetry: true, signal: true }),
  register: namesOf<RegisterOptions>({ startTimeoutMs: true, sessionTimeoutMs: true, signal: true }),
};

/** @internal The properties of each kind of operation in a transaction. */
export const OPERATIONS = {
  create: namesOf<OperationWith<"create">>({ create: true, data: true, ...createProperties }),
  set: namesOf<OperationWith<"set">>({ set: true, data: true, ...setConditions }),
  delete: namesOf<OperationWith<"delete">>({ delete: true, ...precondition }),
  setAcl: namesOf<OperationWith<"setAcl">>({ setAcl: true, acl: true, ...aclPrecondition }),
  check: namesOf<OperationWith<"check">>({ check: true, absent: true, ...precondition }),
};
