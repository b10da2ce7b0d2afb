// Reads and changes of znodes.

import { decode } from "../data/bytes.js";
import { encodePath, lineageOf, parentOf } from "../data/paths.js";
import { isProblem, Problem, request, requestJson, requestLines } from "./request.js";

/** @import { Data } from "../data/bytes.js" */
/** @import { Options } from "./request.js" */
/** @typedef {{ data: Data, stat: Api.Stat, tag: string | null }} Znode */

/** The limits of a txn. The body of a request may have 1,500,000 bytes. */
const OPERATIONS_MAX = 4096;
const BODY_BYTES_MAX = 1_450_000;
/** Ten million znodes take tens of seconds, and the measurements of other callers may come first. */
const MEASURING_MS_MAX = 300_000;

/**
 * Returns a znode, or `undefined` if there is none. If `known` is up to date, it is returned without a transfer.
 * @param {string} path @param {{ known?: Znode, signal?: AbortSignal }} [options] @returns {Promise<Znode | undefined>}
 */
export async function getZnode(path, { known, signal } = {}) {
  const headers = { Accept: "application/vnd.quorate+json", ...(known?.tag && { "If-None-Match": known.tag }) };
  try {
    const response = await request(`v1/znodes${encodePath(path)}`, { headers, signal });
    if (response.status === 304) return known;
    /** @type {Api.Znode} */
    const znode = await response.json();
    return { data: decode(znode), stat: znode.stat, tag: response.headers.get("ETag") };
  } catch (error) {
    if (isProblem(error, "NO_NODE")) return undefined;
    throw error;
  }
}

/** @param {string} path @param {Options["query"]} query @param {AbortSignal} [signal] @returns {Promise<Api.Children>} */
export function getChildren(path, query, signal) {
  return requestJson(`v1/children${encodePath(path)}`, { query, signal });
}

/** @param {string} path @param {AbortSignal} [signal] @returns {Promise<Api.Acl>} */
export function getAcl(path, signal) {
  return requestJson(`v1/acls${encodePath(path)}`, { signal });
}

/**
 * Unlike a multi, this can protect a znode that has children.
 * @param {string} path @param {Api.AclEntry[]} acl @param {number} aversion
 */
export async function setAcl(path, acl, aversion) {
  try {
    await request(`v1/acls${encodePath(path)}`, { method: "PUT", query: { aversion }, json: { acl } });
  } catch (error) {
    if (isProblem(error, "BAD_VERSION")) error.message = `another client has changed ${path}: cancel, and start again`;
    throw error;
  }
}

/** @param {string} path @param {number} limit @param {AbortSignal} signal @returns {Promise<Api.SubtreeSize>} */
export function getSize(path, limit, signal) {
  return requestJson(`v1/sizes${encodePath(path)}`, { query: { limit }, workMs: MEASURING_MS_MAX, signal });
}

/** @param {string} path @param {Options} options @returns {Promise<Api.AccessAnswer>} */
export function checkAccess(path, options) {
  return requestJson("v1/access-checks", { method: "POST", isRead: true, json: { path, perms: "r" }, ...options });
}

/**
 * @param {string} path @param {Options["query"]} query @param {AbortSignal} [signal] @returns {Promise<Api.History>}
 */
export function getHistory(path, query, signal) {
  return requestJson(`v1/history${encodePath(path)}`, { query, signal });
}

/**
 * The caller's permissions by the ACL, as letters; none if there is no znode.
 * @param {string} path @param {AbortSignal} signal
 */
export async function getPermissions(path, signal) {
  try {
    return (await checkAccess(path, { signal })).granted;
  } catch (error) {
    if (isProblem(error, "NO_NODE", "NO_AUTH", "INVALID_PATH")) return "";
    throw error;
  }
}

/**
 * Makes several reads of one state. Each may fail by itself.
 * @param {Api.Operation[]} operations @param {AbortSignal} [signal]
 */
export async function readAll(operations, signal) {
  if (operations.length === 0) return [];
  /** @type {Api.MultiResults} */
  const answer = await requestJson("v1/multi", { method: "POST", isRead: true, json: { operations }, signal });
  return answer.results;
}

/** Makes all changes, or none. @param {Api.Operation[]} operations @param {Options["headers"]} [headers] */
export async function transact(operations, headers) {
  /** @type {Api.MultiResults} */
  const answer = await requestJson("v1/multi", { method: "POST", json: { operations }, headers });
  return answer.results;
}

/** The changes that create the missing ancestors of a path. @param {string} path @returns {Promise<Api.Operation[]>} */
async function ancestorCreations(path) {
  const results = await readAll(lineageOf(parentOf(path)).map((above) => ({ op: "exists", path: above })));
  return results.filter(({ stat, error }) => !stat && !error).map(({ path }) => ({ op: "create", path }));
}

/** Creates a znode and its missing ancestors. Returns its path. @param {Omit<Api.CreateOperation, "op">} znode */
export async function create(znode) {
  const results = await transact([...(await ancestorCreations(znode.path)), { op: "create", ...znode }]);
  return results.at(-1)?.path;
}

/** Splits changes into as few txns as their limits allow. @param {Api.Operation[]} operations */
export function toTransactions(operations) {
  /** @type {Api.Operation[][]} */
  const transactions = [];
  let bytes = 0;
  for (const [at, operation] of operations.entries()) {
    // Data is never written without the ACL that follows it.
    const [previous, next] = [operations[at - 1], operations[at + 1]];
    if (previous?.op === "set" && operation.op === "set_acl") continue;
    const group = operation.op === "set" && next?.op === "set_acl" ? [operation, next] : [operation];
    const own = new TextEncoder().encode(JSON.stringify(group)).length;
    const last = transactions.at(-1);
    const fits = last && last.length + group.length <= OPERATIONS_MAX && bytes + own <= BODY_BYTES_MAX;
    if (fits) last.push(...group);
    else transactions.push(group);
    bytes = fits ? bytes + own : own;
  }
  return transactions;
}

/**
 * Yields the lines of a streamed subtree or search, including its end, and fails if the end is missing.
 * @template {{ type: string }} T
 * @param {"tree" | "search"} resource @param {string} path @param {Options} options @returns {AsyncGenerator<T[]>}
 */
export async function* streamZnodes(resource, path, options) {
  /** @type {AsyncGenerator<T[]>} */
  const batches = requestLines(`v1/${resource}${encodePath(path)}`, options);
  for await (const lines of batches) {
    yield lines;
    if (lines.at(-1)?.type === "end") return;
  }
  throw new Problem({ code: "UNREACHABLE", detail: "the response was interrupted: try again" });
}

/**
 * Reads a subtree as of one zxid, parents first.
 * @param {string} path @param {Options["query"]} query @param {(znodes: number) => void} [progress]
 * @param {Options["headers"]} [headers]
 */
export async function getTree(path, query, progress, headers) {
  /** @type {Api.TreeNode[]} */
  const znodes = [];
  let zxid = "";
  /** @type {AsyncGenerator<Api.TreeLine[]>} */
  const batches = streamZnodes("tree", path, { query, headers });
  for await (const lines of batches) {
    for (const line of lines) {
      if (line.type === "end") zxid = line.zxid;
      else znodes.push(line);
    }
    progress?.(znodes.length);
  }
  return { znodes, zxid };
}
