// What the actions on whole subtrees share: reading them, and changing them in several txns.

import { ignore, isProblem, Problem } from "../../api/request.js";
import { getChildren, getTree, readAll, toTransactions, transact } from "../../api/znodes.js";
import { childOf, isReserved, parentOf } from "../../data/paths.js";
import * as format from "../../ui/format.js";
import { inform } from "../../ui/parts.js";

/** The page holds all znodes of an action in its memory. The command line has no such limit. */
const ZNODES_MAX = 200_000;
const MAY_BE_GONE = ["delete", "set_acl"];

/**
 * Reads subtrees, parents first, without those that do not exist. `/zookeeper` is left out of the root.
 * @param {string[]} tops @param {string} [details] `data,acl`
 * @param {{ for_copy?: boolean, at?: string, from_disk?: boolean, headers?: Record<string, string> }} [options]
 */
export async function readSubtrees(tops, details, { for_copy, at, from_disk, headers } = {}) {
  /** @type {Api.TreeNode[]} */
  let znodes = [];
  let [hidden, zxid] = [0, ""];
  const progress = (/** @type {number} */ read) => {
    if (znodes.length + read >= 1000) inform(`Reading ${format.count(znodes.length + read, "znode")}…`);
  };
  try {
    for (const top of tops) {
      const query = { with: details, for_copy, at, from_disk, limit: ZNODES_MAX + 1 - znodes.length };
      const tree = await getTree(top, query, progress, headers).catch(ignore("NO_NODE"));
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

/** The paths of the children that the caller may not read. @param {Api.TreeNode[]} parents @param {Api.TreeNode[]} read */
export async function hiddenChildren(parents, read) {
  const returned = Map.groupBy(read.slice(1), ({ path }) => parentOf(path));
  const hidden = [];
  for (const { path, stat } of parents) {
    if (stat.num_children <= (returned.get(path)?.length ?? 0)) continue;
    /** @type {string | undefined} */
    let page_token;
    do {
      const page = await getChildren(path, { with: "stat", page_token }).catch(ignore("NO_NODE"));
      for (const child of page?.children ?? []) if (!child.stat) hidden.push(childOf(path, child.name));
      page_token = page?.next_page_token ?? undefined;
    } while (page_token);
  }
  return hidden;
}

/**
 * The changes that delete znodes, unless they were written since they were read.
 * @param {Api.TreeNode[]} znodes Parents first. @returns {Api.Operation[]}
 */
export const deletions = (znodes) =>
  znodes.toReversed().map(({ path, stat }) => ({ op: "delete", path, mzxid: stat.mzxid }));

/**
 * Makes changes in as few txns as possible. A znode that is to be deleted, or to get an ACL, may be gone already. After
 * a failure, `operations` has those that remain.
 * @param {Api.Operation[]} operations @param {(text: string) => void} progress
 * @param {Record<string, string>} [headers]
 */
export async function applyInSteps(operations, progress, headers) {
  const total = operations.length;
  const done = () => `${format.number(total - operations.length)} of ${format.count(total, "change")}`;
  for (let step of toTransactions(operations)) {
    const length = step.length;
    if (length < total) progress(`${done()} are made…`);
    while (step.length > 0) {
      try {
        await transact(step, headers);
        break;
      } catch (error) {
        const failed = error instanceof Problem ? (error.operation ?? -1) : -1;
        const isAlone = total === 1 && step[0]?.op === "set_acl";
        if (isProblem(error, "NO_NODE") && !isAlone && MAY_BE_GONE.includes(step[failed]?.op ?? "")) {
          progress("Some znodes are gone already. Going on with the others…");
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

/** Leaves out such changes of znodes that do not exist. @param {Api.Operation[]} operations */
async function withoutMissing(operations) {
  const results = await readAll(operations.map(({ path }) => ({ op: "exists", path })));
  const created = new Set(operations.filter(({ op }) => op === "create").map(({ path }) => path));
  return operations.filter(({ op, path }, at) => {
    return !MAY_BE_GONE.includes(op) || results[at]?.stat || results[at]?.error || created.has(path);
  });
}
