// Where znodes stand: their ACLs, and the protected subtrees that they are in.

import { readAll } from "../api/znodes.js";
import { isOpen, protects } from "../data/acls.js";
import { lineageOf, parentOf } from "../data/paths.js";

/** @import { Entries } from "../data/acls.js" */
/**
 * @typedef {object} Place
 * @property {Entries} [acl] Missing if the caller may not see it.
 * @property {string} [top] The top of the innermost protected subtree that has the znode, which may be the top itself.
 * @property {boolean} [isUnsure] An ACL that the caller may not see could protect the znode.
 * @property {Api.Stat} [stat] Only from `placesAbove`.
 */

/** @param {string} path @param {Entries | undefined} acl @param {Place} [parent] @returns {Place} */
export function placeOf(path, acl, parent) {
  return { acl, top: protects(acl) ? path : parent?.top, isUnsure: !acl || parent?.isUnsure };
}

/**
 * Reads the places of the znodes above the given ones. Those that do not exist are `missing`, parents first.
 * @param {{ path: string }[]} znodes @param {AbortSignal} [signal]
 */
export async function placesAbove(znodes, signal) {
  const listed = new Set(znodes.map(({ path }) => path));
  const parents = new Set([...listed].map(parentOf).filter((parent) => !listed.has(parent)));
  const above = new Set([...parents].flatMap((parent) => ["/", ...lineageOf(parent)]));
  const results = await readAll(
    [...above].map((path) => ({ op: "get_acl", path })),
    signal,
  );
  /** @type {Map<string, Place>} */
  const places = new Map();
  const missing = [];
  for (const { path, acl, stat, error } of results) {
    if (error?.code === "NO_NODE") missing.push(path);
    else if (error && error.code !== "NO_AUTH") throw new Error(error.detail);
    else places.set(path, { ...placeOf(path, acl, places.get(parentOf(path))), stat: stat ?? undefined });
  }
  return { places, missing };
}

/**
 * Prepares znodes for another place. Those that are merely open lose their ACL, so that they inherit one in a protected
 * subtree. Those that were opened inside of one keep it.
 * @param {Api.TreeNode[]} znodes Parents first.
 * @param {{ keepsInDoubt?: boolean }} [options] Whether they also keep it if a hidden ACL could protect them.
 */
export async function portable(znodes, { keepsInDoubt = false } = {}) {
  const { places } = await placesAbove(znodes);
  return znodes.map((znode) => {
    const place = placeOf(znode.path, znode.acl, places.get(parentOf(znode.path)));
    places.set(znode.path, place);
    const isMerelyOpen = isOpen(znode.acl) && !place.top && !(keepsInDoubt && place.isUnsure);
    return { ...znode, acl: isMerelyOpen ? undefined : znode.acl, protectedBy: place.top };
  });
}
