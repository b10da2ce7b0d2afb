// Keeps an undo from giving anybody access that they have lost, by the rules of `quorate undo`. A deleted znode has
// missed the changes of its own ACL before its deletion, and those of its parent's ACL.

import { areSame, beyond, grantsOf, isPrivate, OPEN, protects } from "../../data/acls.js";
import { lineageOf, parentOf } from "../../data/paths.js";
import { readSubtrees } from "./subtrees.js";

/** @import { Entries } from "../../data/acls.js" */

/**
 * Returns the earlier znodes with the ACLs that they may come back with, and the paths whose ACLs are narrower.
 * @param {string} top
 * @param {Api.TreeNode[]} earlier Parents first, with the ancestors of the top as far as they are known.
 * @param {Map<string, Entries | undefined>} present The ACLs of today, with those of the ancestors of the top.
 * @param {Api.PastChange[]} changes Newest first.
 */
export async function withoutLostAccess(top, earlier, present, changes) {
  const last = await lastAcls(top, earlier, changes);
  const before = new Map(earlier.map(({ path, acl }) => [path, acl]));
  const after = new Map(present);
  /** @type {string[]} */
  const narrowed = [];
  const znodes = earlier.map((znode) => {
    const { path, acl: then = OPEN } = znode;
    let acl = withOwnChanges(then, last.get(path) ?? then);
    if (present.has(path)) return { ...znode, acl };
    const parent = parentOf(path);
    const isProtected = ["/", ...lineageOf(parent)].some((above) => protects(after.get(above)));
    acl = withParentsChanges(acl, before.get(parent), after.get(parent), isProtected);
    after.set(path, acl);
    if (!areSame(acl, then)) narrowed.push(path);
    return { ...znode, acl };
  });
  return { znodes, narrowed };
}

/**
 * Reads the ACLs with which znodes were deleted, if those may differ from their earlier ones.
 * @param {string} top @param {Api.TreeNode[]} earlier @param {Api.PastChange[]} changes
 */
async function lastAcls(top, earlier, changes) {
  const deletions = Map.groupBy(
    changes.filter(({ type, stat }) => type === "deleted" && !stat.ephemeral_owner),
    ({ path }) => path,
  );
  let wanted = earlier.flatMap(({ path, stat }) => {
    const hasNewAcl = (/** @type {Api.PastChange} */ { stat: last }) =>
      last.aversion !== (last.czxid === stat.czxid ? stat.aversion : 0);
    return deletions.get(path)?.find(hasNewAcl) ?? [];
  });
  /** @type {Map<string | undefined, Entries | undefined>} */
  const acls = new Map();
  // One state mostly has all of them.
  while (wanted.length > 0) {
    const first = wanted.map(({ zxid }) => BigInt(zxid)).reduce((one, other) => (one < other ? one : other));
    const { znodes } = await readSubtrees([top], "acl", { at: String(first - 1n), from_disk: true });
    const byPath = new Map(znodes.map((znode) => [znode.path, znode]));
    for (const { path = "/", zxid, stat } of wanted) {
      const then = byPath.get(path);
      const isSame = then?.stat.czxid === stat.czxid && then.stat.aversion === stat.aversion;
      if (isSame || BigInt(zxid) === first) acls.set(path, then?.acl);
    }
    wanted = wanted.filter(({ path }) => !acls.has(path));
  }
  return acls;
}

/** @param {Entries} then @param {Entries} last The ACL with which the znode was deleted. */
function withOwnChanges(then, last) {
  const lost = beyond(then, last);
  // The znode was opened for another value than the one that comes back.
  if (isPrivate(then) && !isPrivate(last)) return without(then, lost);
  return lost.length > 0 || (protects(last) && !protects(then)) ? last : then;
}

/**
 * Outside of a protected subtree, a parent is often closed to the public on its own, so only named callers count.
 * @param {Entries} acl @param {Entries | undefined} before @param {Entries | undefined} after
 * @param {boolean} isProtected
 */
function withParentsChanges(acl, before, after, isProtected) {
  if (!before || !after) return acl;
  const lost = beyond(before, after).filter(({ scheme }) => isProtected || scheme !== "world");
  const rest = without(acl, lost);
  const hasFollowedParent = isProtected && areSame(acl, grantsOf(before));
  return !areSame(rest, acl) && (hasFollowedParent || grantsOf(rest).length === 0) ? grantsOf(after) : rest;
}

/** @param {Entries} acl @param {Entries} lost */
function without(acl, lost) {
  return acl.flatMap((entry) => {
    const same = lost.filter(({ scheme, id }) => scheme === entry.scheme && id === entry.id);
    const perms = [...entry.perms].filter((letter) => !same.some((one) => one.perms.includes(letter))).join("");
    return perms || !entry.perms ? [{ ...entry, perms }] : [];
  });
}
