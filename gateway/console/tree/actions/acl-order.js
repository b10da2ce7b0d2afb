// The order in which the ACLs of a subtree change in several txns, as on the command line.
//
// Invariant: a reader loses a parent before its descendants, and gains it after them. So a copy of the parent's subtree
// is whole or stale, wherever the change stops.

import { isProblem } from "../../api/request.js";
import { setAcl } from "../../api/znodes.js";
import { areSame, OPEN, protects, UNCHANGED } from "../../data/acls.js";
import { hasIdentity, isGranted, resolved } from "../identities.js";
import { applyInSteps } from "./subtrees.js";

/** @import { Entries } from "../../data/acls.js" */
/** @typedef {Pick<Api.TreeNode, "path" | "acl" | "stat">} Znode */

/** The servers' limit, without the entry `UNCHANGED`. */
const ENTRIES_MAX = 127;

/** @param {Entries} acl */
const readersOf = (acl) => acl.filter(({ perms }) => perms.includes("r"));

/** @param {Entries} acl @param {Api.AclEntry} reader */
const admits = (acl, reader) =>
  readersOf(acl).some(({ scheme, id }) => scheme === "world" || (scheme === reader.scheme && id === reader.id));

/**
 * The ACL of a parent while its descendants change: `old`, with only those readers that `wanted` has, too. The caller
 * stays a reader, so that it can continue after an interruption.
 * @param {Entries} old @param {Entries} wanted
 */
function interimAcl(old, wanted) {
  if (readersOf(old).every((reader) => admits(wanted, reader))) return old;
  const kept = old.map((entry) => (admits(wanted, entry) ? entry : { ...entry, perms: entry.perms.replace("r", "") }));
  const own = hasIdentity() && !isGranted(kept, "r") ? resolved([{ scheme: "auth", id: "", perms: "r" }]) : [];
  const staying = readersOf(wanted).filter((reader) => admits(old, reader) && !admits(kept, reader));
  return [...kept, ...own, ...staying.map((reader) => ({ ...reader, perms: "r" }))].slice(
    0,
    Math.max(old.length, ENTRIES_MAX),
  );
}

/**
 * Locks the readers that `wanted` lacks out of the parents among `znodes`.
 * After that, the znodes get `wanted` with children first.
 * @param {Znode[]} znodes Parents first. @param {Entries} wanted
 * @param {(text: string) => void} progress
 */
export async function closeParents(znodes, wanted, progress) {
  const stored = resolved(wanted);
  const closings = znodes.flatMap((znode) => {
    const { acl: old = OPEN, stat } = znode;
    const acl = stat.num_children > 0 ? interimAcl(old, stored) : old;
    return areSame(acl, old) ? [] : [{ znode, acl: protects(acl) ? [...acl, UNCHANGED] : acl }];
  });
  await setInOrder(closings, progress);
}

/**
 * Makes the changes in this order, and notes the new versions of the ACLs. Returns the paths that were denied. A change
 * that may be denied is sent alone, because it would fail a whole txn.
 * @param {{ znode: Znode, acl: Entries }[]} changes @param {(text: string) => void} progress
 */
export async function setInOrder(changes, progress) {
  /** @type {typeof changes} */
  const sure = [];
  const denied = [];
  async function flush() {
    await applyInSteps(
      sure.map(({ znode: { path, stat }, acl }) => ({ op: "set_acl", path, acl, aversion: stat.aversion })),
      progress,
    );
    for (const { znode } of sure.splice(0)) znode.stat.aversion++;
  }
  for (const { znode, acl } of changes) {
    if (isGranted(znode.acl ?? OPEN, "a")) {
      sure.push({ znode, acl });
      continue;
    }
    await flush();
    try {
      await setAcl(znode.path, acl, znode.stat.aversion);
      znode.stat.aversion++;
    } catch (error) {
      if (isProblem(error, "NO_AUTH")) denied.push(znode.path);
      else if (!isProblem(error, "NO_NODE")) throw error;
    }
  }
  await flush();
  return denied;
}
