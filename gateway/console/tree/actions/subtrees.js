// What the actions on whole subtrees share: reading them, and changing them in several txns.

import { ignore, isProblem, Problem } from "../../api/request.js";
import { getTree, readAll, toTransactions, transact } from "../../api/znodes.js";
import { isReserved, parentOf } from "../../data/paths.js";
import * as format from "../../ui/format.js";
import { inform } from "../../ui/parts.js";

/** @typedef {Pick<Api.TreeNode, "path" | "data" | "encoding" | "ttl_ms" | "acl"> & { mode?: Api.Mode }} Copy */

/** The page holds all znodes of an action in its memory. The command line has no such limit. */
const ZNODES_MAX = 200_000;

/**
 * Reads subtrees, parents first, without those that do not exist. `/zookeeper` is left out of the root.
 * @param {string[]} tops @param {string} [details] `data,acl`
 */
export async function readSubtrees(tops, details) {
  /** @type {Api.TreeNode[]} */
  let znodes = [];
  let [hidden, zxid] = [0, ""];
  const progress = (/** @type {number} */ read) => {
    if (znodes.length + read >= 1000) inform(`Reading ${format.count(znodes.length + read, "znode")}…`);
  };
  try {
    for (const top of tops) {
      const query = { with: details, limit: ZNODES_MAX + 1 - znodes.length };
      const tree = await getTree(top, query, progress).catch(ignore("NO_NODE"));
      if (!tree) continue;
      if (znodes.length + tree.znodes.length > ZNODES_MAX) {
        throw new Error(`these are more than ${format.number(ZNODES_MAX)} znodes: use the command line`);
      }
      const own = tree.znodes.filter(({ path }) => top !== "/" || !isReserved(path));
      // Children that are missing in the response are those that the caller may not read.
      const skipped = Number(own.length < tree.znodes.length);
      hidden += own.reduce((sum, { stat }) => sum + stat.num_children, 1) - own.length - skipped;
      [znodes, zxid] = [znodes.concat(own), tree.zxid];
    }
  } finally {
    inform();
  }
  return { znodes, hidden, zxid };
}

/** @param {Api.AclEntry[] | undefined} acl */
export const isOpen = (acl) => !acl || (acl.length === 1 && acl[0]?.scheme === "world" && acl[0].perms.length === 5);

/** Callers who may not change an ACL see `x` instead of its digests. @param {Copy} znode */
export const hasHiddenDigest = ({ acl }) => !!acl?.some(({ scheme, id }) => scheme === "digest" && id?.endsWith(":x"));

/**
 * The changes that create znodes. An ACL could deny the creation of children, so a parent gets it after them, together
 * with its data.
 * @param {Copy[]} znodes Parents first.
 * @param {Set<string>} [unfinished] Those of them that exist, but lack their data and ACL.
 * @returns {Api.Operation[]}
 */
export function creations(znodes, unfinished = new Set()) {
  const parents = new Set(znodes.map(({ path }) => parentOf(path)));
  const isDeferred = (/** @type {Copy} */ { path, acl }) => unfinished.has(path) || (!isOpen(acl) && parents.has(path));
  /** @type {Api.Operation[]} */
  const operations = znodes
    .filter(({ path }) => !unfinished.has(path))
    .map((znode) => {
      const { path, data, encoding, mode, ttl_ms, acl } = znode;
      const content = isDeferred(znode) ? {} : { data, encoding, acl: isOpen(acl) ? undefined : acl };
      return { op: "create", path, mode, ttl_ms, ...content };
    });
  for (const { path, data = null, encoding, acl = [] } of znodes.filter(isDeferred).reverse()) {
    operations.push({ op: "set", path, data, encoding }, { op: "set_acl", path, acl });
  }
  return operations;
}

/**
 * The changes that delete znodes, unless they were written since they were read.
 * @param {Api.TreeNode[]} znodes Parents first. @returns {Api.Operation[]}
 */
export const deletions = (znodes) =>
  znodes.toReversed().map(({ path, stat }) => ({ op: "delete", path, mzxid: stat.mzxid }));

/**
 * Makes changes in as few txns as possible. A znode that is to be deleted may be gone already. After a failure,
 * `operations` has those that remain.
 * @param {Api.Operation[]} operations @param {(text: string) => void} progress
 */
export async function applyInSteps(operations, progress) {
  const total = operations.length;
  const done = () => `${format.number(total - operations.length)} of ${format.count(total, "change")}`;
  for (let step of toTransactions(operations)) {
    const length = step.length;
    if (length < total) progress(`${done()} are made…`);
    while (step.length > 0) {
      try {
        await transact(step);
        break;
      } catch (error) {
        const failed = error instanceof Problem ? (error.operation ?? -1) : -1;
        if (isProblem(error, "NO_NODE") && step[failed]?.op === "delete") {
          progress("Some znodes are gone already. Deleting the others…");
          step = await withoutMissing(step.toSpliced(failed, 1));
          continue;
        }
        if (isProblem(error, "BAD_VERSION", "NOT_EMPTY", "NODE_EXISTS")) {
          error.message = `another client has changed ${step[failed]?.path}: cancel, and start again`;
        }
        if (error instanceof Problem && operations.length < total)
          error.message += `. Before that, ${done()} were made`;
        throw error;
      }
    }
    operations.splice(0, length);
  }
}

/** Leaves out the deletions of znodes that do not exist. @param {Api.Operation[]} operations */
async function withoutMissing(operations) {
  const results = await readAll(operations.map(({ path }) => ({ op: "exists", path })));
  return operations.filter(({ op }, at) => op !== "delete" || results[at]?.stat || results[at]?.error);
}
