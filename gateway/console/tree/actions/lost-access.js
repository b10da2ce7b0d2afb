// Keeps an undo from giving anybody access that they have lost, by the rules of `quorate undo`. A deleted znode has
// missed the changes of its own ACL before its deletion, and those of its parent's ACL. A znode or a parent that was
// created again counts only if it shares an owner with the earlier one, or is in a protected subtree. Nobody gains
// access in this way, unless the znode had its parent's ACL in a protected subtree, was open to all, or was handed
// over to them.

import { account } from "../../account/account.js";
import { ignore } from "../../api/request.js";
import { getTree } from "../../api/znodes.js";
import {
  areSame,
  beyond,
  grantsOf,
  hasHiddenDigest,
  haveSameUser,
  isOpen,
  isPrivate,
  OPEN,
  protects,
} from "../../data/acls.js";
import { isWithin, lineageOf, parentOf } from "../../data/paths.js";
import { readSubtrees } from "./subtrees.js";

/** @import { Entries } from "../../data/acls.js" */

/**
 * Returns the earlier znodes with the ACLs that they may come back with, the paths whose ACLs are narrower, and the
 * `heirs`, which have to inherit their ACLs because the caller may not see the digests in them. Those that cannot
 * inherit come back `withoutDigests`.
 * @param {string} top
 * @param {Api.TreeNode[]} earlier Parents first, with the ancestors of the top as far as they are known.
 * @param {Map<string, { acl: Entries | undefined, stat: Api.Stat | undefined }>} present With the top's ancestors.
 * @param {Api.PastChange[]} changes Newest first, with those of the top's ancestors that were deleted.
 */
export async function withoutLostAccess(top, earlier, present, changes) {
  const deletions = Map.groupBy(
    changes.filter(({ type, stat }) => type === "deleted" && !stat.ephemeral_owner),
    ({ path }) => path,
  );
  /** The deletions at a znode's path that may have had a stricter ACL. @param {Api.TreeNode} znode */
  const ofZnode = ({ path, stat }) => {
    const all = deletions.get(path) ?? [];
    const lasts = [all[0], all.find(({ mode }) => mode === "persistent")];
    return all.filter((last) =>
      last.stat.czxid === stat.czxid
        ? last.stat.aversion !== stat.aversion
        : isAfter(last.stat.czxid, stat) && (lasts.includes(last) || last.stat.aversion !== 0),
    );
  };
  const lastAcls = await aclsBefore(top, earlier.flatMap(ofZnode));
  /** Those deletions with their ACLs, oldest first. @param {Api.TreeNode} znode */
  const endsOf = (znode) =>
    ofZnode(znode)
      .flatMap((last) => {
        const { acl, parentsAcl } = lastAcls.get(last) ?? {};
        return acl ? [{ acl, parentsAcl, stat: last.stat, isSuccessor: last.stat.czxid !== znode.stat.czxid }] : [];
      })
      .reverse();

  const byPath = new Map(earlier.map((znode) => [znode.path, znode]));
  /**
   * Whether the ACL `now` may take the place of a znode's `acl`. It may add only users who are new to the subtree:
   * no deleted znode has withheld access from them, and they come from an ancestor that was never deleted, or from a
   * later grant inside of its protection.
   * @param {Api.TreeNode} znode @param {Entries} acl @param {Entries} now
   */
  const addsOnlyNewcomers = (znode, acl, now) => {
    const gains = beyond(now, acl);
    if (gains.length === 0) return true;
    const isNew = (/** @type {string} */ path) => isAfter(present.get(path)?.stat?.czxid, znode.stat);
    const lineage = ["/", ...lineageOf(znode.path)];
    const stayedProtected = lineage.some((path) => !isNew(path) && protects(present.get(path)?.acl));
    const hasPassedOn = (/** @type {string} */ path) => {
      const then = byPath.get(path);
      const ends = then ? endsOf(then) : [];
      return ends.length > 0 && !ends.some((end) => hasWithheld(end, gains));
    };
    const hasInherited = (/** @type {string} */ path) =>
      beyond(gains, present.get(parentOf(path))?.acl ?? []).length === 0;
    const hasLaterGrant = (/** @type {string} */ path) => stayedProtected && present.get(path)?.stat?.aversion !== 0;
    return (
      !protects(acl) &&
      hasPassedOn(znode.path) &&
      lineage.filter(isNew).every((path) => hasPassedOn(path) && (hasInherited(path) || hasLaterGrant(path)))
    );
  };
  /**
   * Whether a znode that was created again is private, and has the users of the `last` ACL or newcomers. Hidden
   * digests count by their names, which is enough for a value that was public.
   * @param {Api.TreeNode} znode @param {Entries} last
   */
  const isAsClosed = (znode, last) => {
    const now = present.get(znode.path)?.acl;
    return now && isPrivate(now) && addsOnlyNewcomers(znode, last, now);
  };
  const after = new Map([...present].map(([path, { acl }]) => [path, acl]));
  /** @type {Map<string, Entries>} The ACLs that znodes with own changes would have now, had they not been deleted. */
  const undeleted = new Map();
  /** @type {string[]} */
  const narrowed = [];
  /** @type {string[]} */
  const withoutDigests = [];
  /** @type {Set<string>} */
  const heirs = new Set();
  const znodes = earlier.map((znode) => {
    const { path, stat, acl: then = OPEN } = znode;
    const ends = endsOf(znode);
    const last = ends.find(({ isSuccessor }) => !isSuccessor) ?? { acl: then, parentsAcl: undefined, stat };
    const hasSameValue = last.stat.mzxid === stat.mzxid;
    if (present.has(path)) {
      const mayExpose = hasSameValue && (isPrivate(then) || !isAsClosed(znode, last.acl));
      return { ...znode, acl: mayExpose ? withLastReaders(then, last.acl) : then };
    }
    const parent = byPath.get(parentOf(path));
    const isProtected = ["/", ...lineageOf(parentOf(path))].some((above) => protects(after.get(above)));
    const parentNow = after.get(parentOf(path));
    /**
     * Takes away what the parent has lost.
     * @param {Entries} acl @param {Entries | undefined} before @param {Entries | undefined} now
     */
    const afterParents = (acl, before, now) => {
      if (!parent || !before || !isAfter(present.get(parent.path)?.stat?.czxid, stat)) {
        return withParentsChanges(acl, before, now, isProtected);
      }
      const [left, former] = afterDeletedParents(acl, before, endsOf(parent));
      return underNewParent(left, former, now, isProtected);
    };
    let acl = then;
    if (!areSame(last.acl, then)) {
      // Users who came after the earlier state may have left the parent since the deletion. If these were all the
      // owners, those of the parent take their place. A znode that stayed open follows a later protection.
      const parentLater = undeleted.get(parentOf(path)) ?? parentNow;
      const { parentsAcl } = last;
      const newcomers = parentsAcl && without(parentsAcl, isUnowned(then) ? [] : then);
      const isProtectedSince = isProtected && parentsAcl && parentLater && hasClosed(parentsAcl, parentLater);
      let later = afterParents(last.acl, newcomers, parentLater);
      const stayedOpen = isUnowned(then) && beyond(then, last.acl).length === 0 && !protects(last.acl);
      if (stayedOpen && isProtectedSince) later = grantsOf(parentLater);
      if (hasLostOwners(last.acl, later)) later = [...later, ...ownersOf(parentLater ?? [])];
      undeleted.set(path, later);
      const mayHandOver =
        (!isPrivate(then) || (hasSameValue && isPrivate(later))) &&
        !hasLostOwners(last.acl, withoutNewcomers(later, last.acl)) &&
        !ends.some((end) => end.isSuccessor && isOfOwners(end, then));
      acl = withOwnChanges(then, later);
      if (isUnowned(then) && !areSame(acl, then)) checkOwners(path, last.acl, acl, last.acl);
      else if (mayHandOver && hasLostOwners(then, acl)) acl = later;
      else checkOwners(path, then, acl, last.acl);
      acl = withoutMerePublic(acl, later);
    }
    for (const end of ends.filter(({ isSuccessor }) => isSuccessor)) {
      const rest = withoutNewcomers(withOwnChanges(acl, end.acl), acl);
      if (isOfOwners(end, acl) && !grantsNothing(rest)) acl = rest;
    }
    const own = acl;
    acl = afterParents(own, parent?.acl, parentNow);
    checkOwners(path, own, acl, parentNow ?? []);
    if (!areSame(acl, then)) narrowed.push(path);
    if (hasHiddenDigest({ acl }) && !hasHiddenDigest(znode)) {
      const inherited = isProtected && parentNow && grantsOf(parentNow);
      const wasProtected = ["/", ...lineageOf(path)].some((above) => protects(byPath.get(above)?.acl));
      const isSafe = inherited && addsOnlyNewcomers(znode, acl, inherited);
      if (inherited && (areSame(acl, inherited) || (isSafe && isOpen(then) && !wasProtected))) {
        heirs.add(path);
        acl = inherited;
      } else {
        withoutDigests.push(path);
        acl = withoutHiddenDigests(acl);
      }
    }
    after.set(path, acl);
    return { ...znode, acl };
  });
  return { znodes, narrowed, heirs, withoutDigests };
}

/**
 * Whether a znode was deleted without some of these `grants`, although its parent had them.
 * @param {{ acl: Entries, parentsAcl: Entries | undefined }} end @param {Entries} grants
 */
function hasWithheld({ acl, parentsAcl }, grants) {
  return !parentsAcl || withoutNewcomers(grants, beyond(parentsAcl, acl)).length > 0;
}

/**
 * Takes away what the parent had lost at each of its deletions. Also returns the ACL to compare the next parent with:
 * the last one that has taken access away. So a grant for a while is no loss.
 * @param {Entries} acl @param {Entries} former The earlier ACL of the parent.
 * @param {{ acl: Entries, stat: Api.Stat, isSuccessor: boolean }[]} ends @returns {[Entries, Entries]}
 */
function afterDeletedParents(acl, former, ends) {
  for (const end of ends) {
    if (end.isSuccessor && !isOfOwners(end, former)) continue;
    const rest = end.isSuccessor
      ? underNewParent(acl, former, end.acl, false)
      : withParentsChanges(acl, former, end.acl, protects(end.acl));
    if (end.isSuccessor && grantsNothing(rest)) continue;
    if (!areSame(rest, acl) || hasClosed(former, end.acl)) [acl, former] = [rest, end.acl];
  }
  return [acl, former];
}

/** @param {Entries} before @param {Entries} after */
const hasClosed = (before, after) => !isPrivate(before) && isPrivate(after);

/** @param {Entries} acl */
const isEverybodys = (acl) => acl.some(({ scheme, perms }) => scheme === "world" && perms.includes("a"));

/** Whether a txn is later than a znode's creation. @param {string | undefined} zxid @param {Api.Stat} stat */
const isAfter = (zxid, stat) => BigInt(zxid ?? 0) > BigInt(stat.czxid);

const hasAdministrator = (/** @type {Entries} */ acl) => acl.some(({ perms }) => perms.includes("a"));

const grantsNothing = (/** @type {Entries} */ acl) => grantsOf(acl).length === 0;

/** @param {Entries} acl */
const ownersOf = (acl) => acl.filter(({ scheme, perms }) => scheme !== "world" && perms.includes("a"));

/** Whether all may read a znode, and it names no owner. @param {Entries} acl */
const isUnowned = (acl) => !isPrivate(acl) && ownersOf(acl).length === 0;

/** @param {Entries} acl @param {Entries} rest What is left of it. */
function hasLostOwners(acl, rest) {
  return !areSame(rest, acl) && (grantsNothing(rest) || (ownersOf(acl).length > 0 && !hasAdministrator(rest)));
}

/**
 * @param {string} path @param {Entries} acl @param {Entries} rest What is left of it because of the later ACL.
 * @param {Entries} later
 */
function checkOwners(path, acl, rest, later) {
  if (!hasLostOwners(acl, rest) || areSame(grantsOf(rest), grantsOf(later))) return;
  throw new Error(
    `All owners of ${path} have lost their access since, to it or to its parent. ` +
      "To give the znode back to them anyway, use quorate undo --keep-owners.",
  );
}

/**
 * Reads the ACLs with which znodes were deleted, and those of their parents at that time.
 * @param {string} top @param {Api.PastChange[]} deletions
 */
async function aclsBefore(top, deletions) {
  /** @type {Map<Api.PastChange, { acl?: Entries, parentsAcl?: Entries }>} */
  const acls = new Map();
  const readAlone = async (/** @type {Api.PastChange} */ deletion) => {
    const { path = "/", zxid } = deletion;
    // The history of an ancestor can be shorter, because it may include that of tenants.
    const parentsAcl = await aclBefore(parentOf(path), zxid).catch(ignore("COMPACTED"));
    acls.set(deletion, { acl: await aclBefore(path, zxid), parentsAcl });
  };
  for (const deletion of deletions.filter(({ path = "/" }) => !isWithin(parentOf(path), top))) {
    await readAlone(deletion);
  }
  let wanted = deletions.filter((deletion) => !acls.has(deletion));
  // One state mostly has all of them. After each state that has only one, twice as many as before are read alone.
  let alone = 0;
  while (wanted.length > 0) {
    const first = wanted.map(({ zxid }) => BigInt(zxid)).reduce((one, other) => (one < other ? one : other));
    const reading = readSubtrees([top], "acl", { at: String(first - 1n), from_disk: true });
    const state = await reading.catch(ignore("NO_AUTH"));
    const byPath = new Map(state?.znodes.map((znode) => [znode.path, znode]));
    for (const deletion of wanted) {
      if (!state) {
        // The caller could not read the top at that time.
        if (BigInt(deletion.zxid) === first) await readAlone(deletion);
        continue;
      }
      const then = byPath.get(deletion.path ?? "/");
      const isSame = then?.stat.czxid === deletion.stat.czxid && then.stat.aversion === deletion.stat.aversion;
      const parentsAcl = byPath.get(parentOf(deletion.path ?? "/"))?.acl;
      if (isSame || BigInt(deletion.zxid) === first) acls.set(deletion, { acl: then?.acl, parentsAcl });
    }
    const rest = wanted.filter((deletion) => !acls.has(deletion));
    alone = wanted.length - rest.length > 1 ? 0 : 2 * alone + 1;
    for (const deletion of rest.slice(0, alone)) await readAlone(deletion);
    wanted = rest.slice(alone);
  }
  return acls;
}

/** @param {string} path @param {string} zxid */
async function aclBefore(path, zxid) {
  const query = { with: "acl", depth: 0, at: String(BigInt(zxid) - 1n), from_disk: true };
  const tree = await getTree(path, query).catch(ignore("NO_AUTH", "NO_NODE"));
  return tree?.znodes[0]?.acl;
}

/**
 * Whether a znode that was created again, and deleted with this ACL and stat, speaks for the owners of the earlier one.
 * @param {{ acl: Entries, stat: Api.Stat }} successor @param {Entries} earlier
 */
function isOfOwners({ acl, stat }, earlier) {
  // Everybody owns an open znode, so it takes more than a private successor to close it.
  return sharesAnOwner(earlier, acl) && (stat.aversion !== 0 || protects(acl) || !isEverybodys(earlier));
}

/**
 * As `withParentsChanges`, for a parent that was created again.
 * @param {Entries} acl @param {Entries} before @param {Entries | undefined} after @param {boolean} isProtected
 */
function underNewParent(acl, before, after, isProtected) {
  // Everybody owns an open parent, so only the znode's own ACL tells a stranger from an owner.
  const owners = isEverybodys(before) ? acl : before;
  if (!after || (!isProtected && !sharesAnOwner(owners, after))) return acl;
  return withoutNewcomers(withParentsChanges(acl, before, after, isProtected), acl);
}

/**
 * The owners of the earlier ACL are its administrators. If it has none, they are its writers, or else its readers.
 * @param {Entries} earlier @param {Entries} other
 */
function sharesAnOwner(earlier, other) {
  const letter = ["a", "w"].find((one) => earlier.some(({ perms }) => perms.includes(one))) ?? "r";
  const owners = (/** @type {Entries} */ acl) => acl.filter(({ perms }) => perms.includes(letter));
  return owners(earlier).some((old) =>
    owners(other).some((one) => old.scheme === "world" || one.scheme === "world" || haveSameUser(one, old)),
  );
}

/**
 * For a znode that was created again. It keeps its present ACL, which has to suit the readers of the earlier value.
 * @param {Entries} then @param {Entries} last
 */
function withLastReaders(then, last) {
  if (beyond(then, last).length === 0 || !isPrivate(last)) return then;
  return withProtectionOf(withCallersIdentities(grantsOf(last)), then);
}

/**
 * What both the earlier ACL of a znode and its last one grant.
 * @param {Entries} then @param {Entries} last
 */
function withOwnChanges(then, last) {
  const gainsProtection = protects(last) && !protects(then);
  if (beyond(then, last).length === 0 && !gainsProtection) return then;
  if (isUnowned(then)) return last;
  const left = without(then, beyond(then, withCallersIdentities(last)));
  const rest = withFormerPublic(left, then, last);
  return gainsProtection ? withProtectionOf(rest, last) : rest;
}

/**
 * Outside of a protected subtree, the losses of the public count only if it may no longer read the parent.
 * @param {Entries} acl @param {Entries | undefined} before @param {Entries | undefined} after
 * @param {boolean} isProtected
 */
function withParentsChanges(acl, before, after, isProtected) {
  if (!before || !after) return acl;
  const closes = hasClosed(before, after) && !isPrivate(acl);
  const isClosed = isProtected || closes;
  const lost = beyond(before, withCallersIdentities(after)).filter(({ scheme }) => isClosed || scheme !== "world");
  // Whoever may no longer read the znode must not be able to take it over.
  if (closes) lost.push(...beyond(OPEN, after));
  const rest = without(acl, lost);
  const hasFollowedParent = (isProtected || (closes && hasLostOwners(acl, rest))) && areSame(acl, grantsOf(before));
  const wasEverybodys = (isEverybodys(acl) && !hasAdministrator(rest)) || (!isPrivate(acl) && grantsNothing(rest));
  if (!areSame(rest, acl) && (hasFollowedParent || wasEverybodys)) return withProtectionOf(grantsOf(after), acl);
  return withFormerPublic(rest, acl, after);
}

/** @param {Entries} acl @param {Entries} other */
const withProtectionOf = (acl, other) => [...acl, ...other.filter(({ scheme }) => scheme === "subtree")];

/** @param {Entries} acl */
const publicOf = (acl) => acl.filter(({ scheme }) => scheme === "world");

/**
 * The users of a later ACL keep what they could do as part of the public.
 * @param {Entries} rest What is left of the ACL. @param {Entries} acl @param {Entries} later
 */
function withFormerPublic(rest, acl, later) {
  const entries = rest.map((entry) => ({ ...entry }));
  for (const kept of withoutNewcomers(later, publicOf(acl))) {
    if (beyond([kept], entries).length === 0) continue;
    const entry = entries.find(({ scheme, id }) => scheme === kept.scheme && id === kept.id);
    if (entry) entry.perms = [..."cdrwa"].filter((letter) => (entry.perms + kept.perms).includes(letter)).join("");
    else entries.push(kept);
  }
  return entries;
}

/**
 * Drops the users whom the last ACL no longer names, and who need no entry as long as the public has its own.
 * @param {Entries} acl @param {Entries} last
 */
function withoutMerePublic(acl, last) {
  const named = [...last, ...beyond(acl, publicOf(acl))];
  return acl.filter(
    (entry) =>
      ["world", "subtree"].includes(entry.scheme) || !entry.perms || named.some((one) => haveSameUser(one, entry)),
  );
}

/**
 * Grants each identity of the caller what any of them has. If an ACL now names her role instead of her name, she has
 * lost nothing. The roles of other users are unknown.
 * @param {Entries} acl @returns {Entries}
 */
function withCallersIdentities(acl) {
  const own = account.caller?.identities ?? [];
  const callers = acl.filter(({ scheme, id }) => own.some((one) => one.scheme === scheme && one.id === id));
  const perms = callers.map((entry) => entry.perms).join("");
  const personal = own.filter(({ scheme }) => ["jwt", "x509", "sasl"].includes(scheme));
  return [...acl, ...personal.map(({ scheme, id }) => ({ scheme, id, perms }))];
}

/**
 * A later ACL may have digests that the caller cannot see, and so cannot write. If they are its only owners, they stay,
 * and the undo is refused.
 * @param {Entries} acl
 */
function withoutHiddenDigests(acl) {
  const rest = acl.filter((entry) => !hasHiddenDigest({ acl: [entry] }));
  return hasLostOwners(acl, rest) ? acl : rest;
}

/**
 * Anyone may have created a znode again, so the ACL that follows from it must grant nothing beyond the earlier one.
 * @param {Entries} acl @param {Entries} earlier
 */
function withoutNewcomers(acl, earlier) {
  return without(acl, beyond(acl, earlier));
}

/** @param {Entries} acl @param {Entries} lost */
function without(acl, lost) {
  return acl.flatMap((entry) => {
    const same = lost.filter((one) => haveSameUser(one, entry));
    const perms = [...entry.perms].filter((letter) => !same.some((one) => one.perms.includes(letter))).join("");
    return perms || !entry.perms ? [{ ...entry, perms }] : [];
  });
}
