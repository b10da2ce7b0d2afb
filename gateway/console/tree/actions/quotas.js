// The quotas of subtrees that are copied, moved or deleted. A quota belongs to a path, so it does not follow by itself.

import { account } from "../../account/account.js";
import { ignore, isProblem } from "../../api/request.js";
import { getTree, readAll, transact } from "../../api/znodes.js";
import { commonTopOf, isWithin, lineageOf, nameOf, parentOf, topsOf } from "../../data/paths.js";
import { h } from "../../ui/dom.js";
import { checkbox, note } from "../../ui/parts.js";

/** The znodes of the quota of a path are below this one. @param {string} path */
export const quotaPath = (path) => `/zookeeper/quota${path === "/" ? "" : path}`;

const isLimits = (/** @type {{ path: string }} */ { path }) => nameOf(path) === "zookeeper_limits";
const limitedBy = (/** @type {{ path: string }} */ { path }) => parentOf(path).slice(quotaPath("/").length);

/**
 * Finds the quotas in subtrees, and asks whether the action includes them. `chosen` returns their znodes, parents
 * first, if it does.
 * @param {string[]} tops @param {"Copy" | "Move" | "Delete"} verb
 */
export async function offerQuotas(tops, verb) {
  /** @type {Api.TreeNode[]} */
  let znodes = [];
  let isDenied = false;
  try {
    // Tenants have limits instead.
    if (!account.caller?.tenant) ({ znodes } = await getTree(quotaPath(commonTopOf(tops)), { with: "data,acl" }));
  } catch (error) {
    if (!isProblem(error, "NO_NODE", "NO_AUTH")) throw error;
    isDenied = error.code === "NO_AUTH";
  }
  const own = znodes.filter(({ path }) => tops.some((top) => isWithin(path, quotaPath(top))));
  const [first, ...others] = own.filter(isLimits).map(limitedBy);
  const input = h.input({ type: "checkbox", checked: verb === "Move" });
  const which = others.length > 0 ? `quotas of ${first} and ${others.length} more` : `quota of ${first}`;
  const otherwise = {
    Copy: "Otherwise the copy has no such limits.",
    Move: "Otherwise the limits stay at the old path.",
    Delete: "Otherwise the limits stay, and apply to new znodes at the same path.",
  };
  const view = isDenied
    ? verb === "Move" && note("warn", "You may not read the quotas. If there is one, it stays at the old path.")
    : first && h.div({ class: "option" }, checkbox(`${verb} the ${which}, too`, input), h.small(otherwise[verb]));
  return { view, chosen: () => (first && input.checked ? own : []) };
}

/**
 * Leaves out the copies of quotas' znodes that exist already.
 * @template {{ path: string }} T @param {T[]} copies
 */
export async function newQuotaZnodes(copies) {
  const present = await readAll(copies.map(({ path }) => ({ op: "exists", path })));
  const taken = copies.find((copy, at) => isLimits(copy) && present[at]?.stat);
  if (taken) throw new Error(`${limitedBy(taken)} has a quota already: to keep that one, clear the box of the quota`);
  return copies.filter((_, at) => !present[at]?.stat);
}

/** Deletes a znode of a quota, and then its parents as far as they have become empty. @param {string} path */
export async function deleteUpwards(path) {
  for (const unused of lineageOf(path).slice(2).reverse()) {
    await transact([{ op: "delete", path: unused }]).catch(ignore("NO_NODE", "NOT_EMPTY", "NO_AUTH"));
  }
}

/** Tidies up after the deletion of what `chosen` has returned. @param {{ path: string }[]} deleted */
export async function deleteEmptyParents(deleted) {
  const tops = topsOf(deleted.map(({ path }) => path));
  for (const parent of new Set(tops.map(parentOf))) await deleteUpwards(parent);
}
