// Keeps an undo from giving anybody access that they have lost, by the rules of `quorate undo`. A deleted znode has
// missed the changes of its own ACL before its deletion, and those of its parent's ACL.

import { ignore } from "../../api/request.js";
import { getTree } from "../../api/znodes.js";
import { areSame, beyond, grantsOf, isPrivate, OPEN, protects } from "../../data/acls.js";
import { isWithin, lineageOf, parentOf } from "../../data/paths.js";
import { readSubtrees } from "./subtrees.js";

/** @import { Entries } from "../../data/acls.js" */

/**
 * Returns the earlier znodes with the ACLs that they may come back with, and the paths whose ACLs are narrower.
 * @param {string} top
 * @param {Api.TreeNode[]} earlier Parents first, with the ancestors of the top as far as they are known.
 * @param {Map<string, { acl: Entries | undefined, czxid: string | undefined }>} present With the top's ancestors.
 * @param {Api.PastChange[]} changes Newest first, with those of the top's deleted ancestors.
 */
export async function withoutLostAccess(top, earlier, present, changes) {
  const deletions = Map.groupBy(
    changes.filter(({ type, stat }) => type === "deleted" && !stat.ephemeral_owner),
    ({ path }) => path,
  );
  const withNewAcl = (/** @type {Api.TreeNode} */ { path, stat }) =>
    deletions.get(path)?.find((last) => last.stat.czxid === stat.czxid && last.stat.aversion !== stat.aversion) ?? [];
  const ofSuccessor = (/** @type {Api.TreeNode} */ { path, stat }) =>
    deletions.get(path)?.find((last) => BigInt(last.stat.czxid) > BigInt(stat.czxid)) ?? [];
  const own = await aclsBefore(top, earlier.flatMap(withNewAcl));
  const successors = await aclsBefore(top, earlier.flatMap(ofSuccessor));
  const before = new Map(earlier.map(({ path, acl }) => [path, acl]));
  const after = new Map([...present].map(([path, { acl }]) => [path, acl]));
  /** @type {string[]} */
  const narrowed = [];
  const znodes = earlier.map((znode) => {
    const { path, stat, acl: then = OPEN } = znode;
    let acl = withOwnChanges(then, own.get(path) ?? then);
    if (present.has(path)) return { ...znode, acl };
    acl = withoutNewcomers(withOwnChanges(acl, successors.get(path) ?? acl), acl);
    const parent = parentOf(path);
    const isProtected = ["/", ...lineageOf(parent)].some((above) => protects(after.get(above)));
    const changed = withParentsChanges(acl, before.get(parent), after.get(parent), isProtected);
    const isNewParent = BigInt(present.get(parent)?.czxid ?? 0) > BigInt(stat.czxid);
    acl = isNewParent ? withoutNewcomers(changed, acl) : changed;
    after.set(path, acl);
    if (!areSame(acl, then)) narrowed.push(path);
    return { ...znode, acl };
  });
  return { znodes, narrowed };
}

/** Reads the ACLs with which znodes were deleted. @param {string} top @param {Api.PastChange[]} deletions */
async function aclsBefore(top, deletions) {
  /** @type {Map<string | undefined, Entries | undefined>} */
  const acls = new Map();
  for (const { path = "/", zxid } of deletions.filter(({ path = "/" }) => !isWithin(path, top))) {
    const query = { with: "acl", depth: 0, at: String(BigInt(zxid) - 1n), from_disk: true };
    acls.set(path, (await getTree(path, query).catch(ignore("NO_AUTH", "NO_NODE")))?.znodes[0]?.acl);
  }
  let wanted = deletions.filter(({ path }) => !acls.has(path));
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
 * Outside of a protected subtree, the losses of the public count only if it may no longer read the parent.
 * @param {Entries} acl @param {Entries | undefined} before @param {Entries | undefined} after
 * @param {boolean} isProtected
 */
function withParentsChanges(acl, before, after, isProtected) {
  if (!before || !after) return acl;
  const isClosed = isProtected || (!isPrivate(before) && isPrivate(after));
  const lost = beyond(before, after).filter(({ scheme }) => isClosed || scheme !== "world");
  const rest = without(acl, lost);
  const hasFollowedParent = isClosed && areSame(acl, grantsOf(before));
  return !areSame(rest, acl) && (hasFollowedParent || grantsOf(rest).length === 0) ? grantsOf(after) : rest;
}

/**
 * Anyone may have created a znode again, so the ACL that follows from it must grant nothing beyond the earlier one.
 * @param {Entries} acl @param {Entries} earlier
 */
function withoutNewcomers(acl, earlier) {
  const rest = without(acl, beyond(acl, earlier));
  return grantsOf(rest).length === 0 ? earlier : rest;
}

/** @param {Entries} acl @param {Entries} lost */
function without(acl, lost) {
  return acl.flatMap((entry) => {
    const same = lost.filter(({ scheme, id }) => scheme === entry.scheme && id === entry.id);
    const perms = [...entry.perms].filter((letter) => !same.some((one) => one.perms.includes(letter))).join("");
    return perms || !entry.perms ? [{ ...entry, perms }] : [];
  });
}
