// The program `conformance ADDRESS`: performs the operations of the conformance vectors with this client. The protocol
// is described in `docs/developing/client-libraries.md`.

import { createInterface } from "node:readline";

import type { MessageInitShape } from "@bufbuild/protobuf";

import { Calls } from "../src/calls.js";
import { ZnodeClient } from "../src/client.js";
import { QuorateError } from "../src/errors.js";
import { keepAlive, type OpenedSession } from "../src/keep-alive.js";
import { Client, type AclEntry, type CreateMode, type Data, type Operation } from "../src/node.js";
import type { Session, Watch } from "../src/node.js";
import type { ReadOptions } from "../src/options.js";
import { Consistency, ErrorReason } from "../src/proto/quorate/v1/common_pb.js";
import { SessionService } from "../src/proto/quorate/v1/session_pb.js";
import { type ListChildrenResponse, type MultiResult } from "../src/proto/quorate/v1/znode_pb.js";
import { type ReadOperationSchema, ZnodeService } from "../src/proto/quorate/v1/znode_pb.js";
import { RequestIds } from "../src/request-ids.js";
import { requestSession } from "../src/session.js";
import { toWireOperation } from "../src/transaction.js";
import type { SentOptions } from "../src/transport.js";
import { ZnodeEvent } from "../src/watch-cursor.js";
import { fromWireAcl, fromWireChild, fromWireStat, fromWireZnode } from "../src/wire.js";
import { parse, stringify } from "./json.js";

/** The arguments of an operation. Integers are numbers, or `bigint` if they are long. */
interface Arguments {
  op: string;
  as: string;
  path: string;
  data?: string | null | { base64: string };
  mode?: CreateMode;
  ttl_ms?: number;
  acl?: AclEntry[];
  create_parents?: boolean;
  version?: number;
  aversion?: number;
  mzxid?: number | bigint;
  not_exists?: boolean;
  upsert?: boolean;
  recursive?: boolean;
  recursive_max?: number;
  after?: string;
  limit?: number;
  with_stat?: boolean;
  with_data?: boolean;
  with_previous_data?: boolean;
  with_acl?: boolean;
  depth?: number;
  prefix?: string;
  operations: Arguments[];
  timeout_ms?: number;
  kind?: "node" | "children" | "recursive";
  start_zxid?: number | bigint;
  start_index?: number;
  send_initial?: boolean;
  exclude?: ("created" | "changed" | "deleted")[];
  watch: string;
  count: number;
  session?: string;
  request_id?: { client?: string; sequence: number; acknowledged_through?: number };
  min_zxid?: number | bigint;
  min_zxid_cluster_id?: number | bigint;
  consistency?: ReadOptions["consistency"];
  deadline_ms?: number;
}

interface OpenSession extends OpenedSession {
  requestIds: RequestIds;
}

interface OpenWatch {
  watch: Watch;
  /** Position of the last event. */
  zxid: bigint;
}

/** A session that was never opened. */
const UNKNOWN_SESSION: OpenSession = {
  credential: { sessionId: 0x01000000deadbeefn, secret: new Uint8Array(16).fill(7) },
  timeoutMs: 0,
  requestIds: RequestIds.forSession(),
};

const client = new Client(process.argv[2]);
const { core } = client.calls;
const sessions = new Map<string, OpenSession>();
const keptSessions = new Set<Session>();
const watches = new Map<string, OpenWatch>();

/** Calls with the request options of a step. */
class StepCalls extends Calls {
  constructor(private readonly step: Arguments) {
    const session = step.session === "unknown" ? UNKNOWN_SESSION : sessions.get(step.session ?? "");
    super(core, session?.requestIds ?? client.calls.requestIds, session?.credential);
  }

  protected override readOptions(options: ReadOptions): SentOptions {
    return { ...super.readOptions({ ...options, consistency: this.step.consistency }), ...this.#minZxid() };
  }

  protected override writeOptions(): SentOptions {
    const { request_id: id } = this.step;
    const explicitId = id && {
      clientId: Buffer.from(id.client?.padEnd(16, ".") ?? "").subarray(0, 16),
      sequence: id.sequence,
      acknowledgedThrough: id.acknowledged_through ?? 0,
    };
    // The public methods refuse a consistency for a write.
    const { consistency } = this.readOptions({});
    return { ...super.writeOptions(), consistency, ...this.#minZxid(), ...(explicitId && { requestId: explicitId }) };
  }

  #minZxid() {
    const { min_zxid: zxid, min_zxid_cluster_id: clusterId = core.freshness.bound?.clusterId } = this.step;
    return zxid === undefined ? undefined : { minZxid: { zxid: BigInt(zxid), clusterId: BigInt(clusterId ?? 0) } };
  }
}

const OPERATIONS: Record<string, (client: ZnodeClient, step: Arguments, options: ReadOptions) => Promise<unknown>> = {
  create: (client, step, options) =>
    client.create(step.path, dataOf(step), { ...createProperties(step), parents: step.create_parents, ...options }),
  get: (client, { path }, options) => client.get(path, options),
  exists: async (client, { path }, options) => ({ stat: await client.exists(path, options) }),
  set: (client, step, options) => client.set(step.path, dataOf(step), { ...setConditions(step), ...options }),
  delete: async (client, step, options) => ({
    deleted: await client.delete(step.path, { ...deleteConditions(step), ...options }),
  }),
  get_acl: (client, { path }, options) => client.getAcl(path, options),
  set_acl: async (client, { path, acl = [], aversion, mzxid }, options) => ({
    stat: await client.setAcl(path, acl, { aversion, mzxid: toBigInt(mzxid), ...options }),
  }),
  access: (client, { path }, options) => client.checkAccess(path, options),
  sync: async (client, _, options) => (await client.sync(options), {}),
  count: async (client, { path }, options) => ({ count: await client.count(path, options) }),
  tree: async (client, { path, with_data: data, with_acl: acl, depth }, options) => ({
    nodes: await collect(client.tree(path, { data, acl, depth, ...options })),
  }),
  multi,
  cache: async (_client, { path }) => {
    const cache = await client.cache(path, { recursive: true });
    const paths = [...cache.znodes.keys()].sort();
    cache.close();
    return { paths };
  },
  leader: async (_client, { path }) => {
    for await (const leader of client.followLeader(path)) {
      if (leader) return { data: leader.text };
    }
    return { data: null };
  },

  // These return more than the public methods do, or need a session that nothing keeps alive.
  list: async ({ calls }, { path, after, limit, with_stat: withStat, with_data: withData }, options) =>
    page(await calls.read(ZnodeService.method.listChildren, { path, after, limit, withStat, withData }, options)),
  multi_read: async ({ calls }, { operations }, options) => {
    const request = { operations: operations.map(readOperation) };
    const { results } = await calls.read(ZnodeService.method.multiRead, request, options);
    return { results: results.map(readResult) };
  },
  get_ephemerals: ({ calls }, { prefix }, options) =>
    calls.read(ZnodeService.method.getEphemerals, { prefix }, options),
  open_session: async ({ calls }, { as, timeout_ms: timeoutMs }) => {
    const opened = await requestSession(calls, { timeoutMs });
    sessions.set(as, { ...opened, requestIds: RequestIds.forSession() });
    return { session_id: opened.credential.sessionId, timeout_ms: opened.timeoutMs };
  },
  keep_alive: async (_client, { session }) => {
    const opened = sessions.get(session!)!;
    for await (const _ of keepAlive(core, opened, [core.closed])) break;
    return { state: "alive", timeout_ms: opened.timeoutMs };
  },
  close_session: async ({ calls }) => {
    await calls.call(SessionService.method.close, { session: calls.session });
    return {};
  },
};

/** Operations on the watches and sessions that the program keeps between the steps of a case. */
const LOCAL_OPERATIONS: Record<string, (step: Arguments) => Promise<unknown>> = {
  watch: async (step) => {
    const { as, path, kind, start_zxid, start_index: index, send_initial: initial, exclude } = step;
    const options = { recursive: kind === "recursive", children: kind === "children", initial, exclude };
    const after = start_zxid === undefined ? undefined : { zxid: BigInt(start_zxid), index };
    const { with_data: data, with_previous_data: previousData } = step;
    const watch = new ZnodeClient(new StepCalls(step)).watch(path, { ...options, after, data, previousData });
    const opened = { watch, zxid: 0n };
    watches.set(as, opened);
    return unlessCanceled(async () => ({ type: "started", zxid: (opened.zxid = await watch.start()) }));
  },
  events: async ({ watch: name, count }) => {
    const opened = watches.get(name)!;
    const events: unknown[] = [];
    while (events.length < count) {
      events.push(
        await unlessCanceled(async () => {
          const { value } = await opened.watch.next();
          if (value instanceof ZnodeEvent) opened.zxid = value.zxid;
          return value;
        }),
      );
    }
    return events;
  },
  cancel: async ({ watch: name }) => {
    const { watch, zxid } = watches.get(name)!;
    await watch.close();
    return { type: "canceled", resume_zxid: zxid };
  },
  keep_session: async ({ timeout_ms: timeoutMs }) => {
    keptSessions.add(await client.openSession({ timeoutMs }));
    return {};
  },
  end_case: async () => {
    for (const { watch } of watches.values()) await watch.close();
    for (const session of keptSessions) await session.close();
    for (const { credential: session } of sessions.values()) {
      // Most cases have closed their sessions.
      await client.calls.call(SessionService.method.close, { session }).catch(() => undefined);
    }
    watches.clear();
    keptSessions.clear();
    sessions.clear();
    return {};
  },
};

/** Returns the result of a watch, or the event of its failure. */
async function unlessCanceled(next: () => Promise<unknown>): Promise<unknown> {
  try {
    return await next();
  } catch (error) {
    if (error instanceof QuorateError) return { type: "canceled", error: error.reason };
    throw error;
  }
}

async function multi({ calls }: ZnodeClient, { operations }: Arguments, options: ReadOptions): Promise<unknown> {
  const changes = operations.map(toOperation);
  if (operations.some(({ consistency }) => consistency)) {
    // The public method does not accept options of operations.
    const messages = changes.map(toWireOperation).map(({ operation }) => ({
      operation: { ...operation, value: { ...operation?.value, options: { consistency: Consistency.LOCAL } } },
    }));
    return calls.write(ZnodeService.method.multi, { operations: messages as never }, options);
  }
  try {
    const results = await new ZnodeClient(calls).transaction(changes, options);
    return { committed: true, results: results.map((result, index) => namedResult(operations[index]!.op, result)) };
  } catch (error) {
    if (!(error instanceof QuorateError) || error.operation === undefined) throw error;
    const { reason, operation } = error;
    return {
      committed: false,
      results: operations.map((_, index) => ({ error: index === operation ? reason : "NOT_APPLIED" })),
    };
  }
}

function namedResult(op: string, result: unknown): unknown {
  if (op === "set_acl") return { stat: result };
  return op === "delete" ? { deleted: 1 } : (result ?? {});
}

function toOperation(step: Arguments): Operation {
  const { op, path, acl = [], aversion, mzxid, version, not_exists: absent } = step;
  switch (op) {
    case "create":
      return { create: path, data: dataOf(step), ...createProperties(step) };
    case "set":
      return { set: path, data: dataOf(step), ...setConditions(step) };
    case "delete":
      return { delete: path, ...deleteConditions(step) };
    case "set_acl":
      return { setAcl: path, acl, aversion, mzxid: toBigInt(mzxid) };
    case "check":
      return { check: path, absent, version, mzxid: toBigInt(mzxid) };
    default:
      return {} as Operation;
  }
}

const createProperties = ({ mode, ttl_ms: ttlMs, acl }: Arguments) => ({ mode, ttlMs, acl });

const setConditions = ({ version, mzxid, upsert, acl }: Arguments) => ({
  version,
  mzxid: toBigInt(mzxid),
  upsert,
  acl,
});

const deleteConditions = ({ version, mzxid, recursive, recursive_max: recursiveMax }: Arguments) => ({
  version,
  mzxid: toBigInt(mzxid),
  recursive,
  recursiveMax,
});

function readOperation(step: Arguments): MessageInitShape<typeof ReadOperationSchema> {
  const { op, path, after, limit } = step;
  switch (op) {
    case "get":
      return { operation: { case: "get", value: { path } } };
    case "exists":
      return { operation: { case: "exists", value: { path } } };
    case "get_acl":
      return { operation: { case: "getAcl", value: { path } } };
    default:
      return { operation: { case: "listChildren", value: { path, after, limit } } };
  }
}

function readResult({ result }: MultiResult): unknown {
  switch (result.case) {
    case "error":
      return { error: ErrorReason[result.value.reason] };
    case "listChildren":
      return page(result.value);
    case "getAcl":
      return { acl: fromWireAcl(result.value.acl), stat: fromWireStat(result.value.stat) };
    case "exists":
      return { stat: result.value.stat && fromWireStat(result.value.stat) };
    case "get":
      return fromWireZnode("", result.value);
    default:
      throw new Error(`unexpected result ${result.case}`);
  }
}

function page({ children, more, stat }: ListChildrenResponse): unknown {
  const list = children.map(fromWireChild).map(({ name, stat, data }) => ({ name, stat, data: data ?? undefined }));
  return { children: list, more, stat: fromWireStat(stat) };
}

function dataOf({ data = null }: Arguments): Data {
  return data !== null && typeof data === "object" ? Buffer.from(data.base64, "base64") : data;
}

function toBigInt(value: number | bigint | undefined): bigint | undefined {
  return value === undefined ? undefined : BigInt(value);
}

async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Returns a result with the names and the data format of the vectors. */
function toResult(value: unknown): unknown {
  if (value instanceof Uint8Array) {
    const text = Buffer.from(value).toString();
    return Buffer.from(text).equals(value) ? text : { base64: Buffer.from(value).toString("base64") };
  }
  if (Array.isArray(value)) return value.map(toResult);
  if (value === null || typeof value !== "object") return value;
  const entries = Object.entries(value).map(([name, field]) => {
    return [name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`), toResult(field)];
  });
  return Object.fromEntries(entries);
}

async function perform(op: string, step: Arguments): Promise<unknown> {
  const local = LOCAL_OPERATIONS[op];
  if (local) return local(step);
  const operation = OPERATIONS[op];
  if (!operation) throw new Error(`unknown operation ${op}`);
  return operation(new ZnodeClient(new StepCalls(step)), step, { timeoutMs: step.deadline_ms });
}

for await (const line of createInterface({ input: process.stdin })) {
  const { id, op, arguments: step } = parse(line) as { id: number; op: string; arguments: Arguments };
  let reply: object;
  try {
    reply = { id, result: toResult(await perform(op, step)) };
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    reply = { id, error: { reason: error.reason, path: error.path } };
  }
  process.stdout.write(`${stringify(reply)}\n`);
}
client.close();
