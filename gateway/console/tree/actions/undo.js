// Puts a subtree back as it was before a transaction, by the rules of `quorate undo --before`. Only persistent znodes
// go back, with the parents that they need. A preview shows all that changes.

import { account } from "../../account/account.js";
import { ignore, isProblem } from "../../api/request.js";
import { getTree, toTransactions, transact } from "../../api/znodes.js";
import { beyond, hasHiddenDigest, isPrivate, OPEN, protects } from "../../data/acls.js";
import { areEqual, decode } from "../../data/bytes.js";
import { isReserved, isWithin, lineageOf, parentOf, topsOf } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { empty, note, notify, pathList } from "../../ui/parts.js";
import { placesAbove, portable } from "../places.js";
import { LOCK_DIRECTORY, withCounters } from "./counters.js";
import { exposureWarning, gainsWarning, planCreations } from "./creations.js";
import { preview } from "./preview.js";
import { applyInSteps, deletions, readSubtrees } from "./subtrees.js";

/** @import { Copy } from "./creations.js" */
/** @typedef {Map<string, Api.TreeNode>} Znodes By path, parents first. */

/** Returns whether anything was written. @param {string} top @param {string} zxid The first transaction to undo. */
export async function undo(top, zxid) {
  const plan = await planUndo(top, BigInt(zxid) - 1n);
  const { counts, list } = preview(plan);
  const steps = toTransactions(plan.operations).length;
  const body = [
    h.p(
      h.strong(counts),
      ". This undoes the transaction ",
      h.code(zxid),
      " and all later ones at and below ",
      h.code(top),
      ".",
    ),
    h.p({ class: "muted" }, "Deleted znodes come back with their ACLs, and existing ones keep theirs."),
    ...plan.warnings,
    steps > 1 &&
      note("warn", `This takes ${steps} txns. Others can see a part of it, and if one fails, the earlier ones stay.`),
    steps > 0 ? list : empty("Nothing to undo", "The persistent znodes are as they were then."),
  ];
  /** @param {(text: string) => void} progress */
  async function run(progress) {
    await checkUnchanged(top, plan);
    if (steps > 1) await applyInSteps(plan.operations, progress);
    else await transact(plan.operations).catch((error) => Promise.reject(isConflict(error) ? conflict() : error));
    notify(`Went back: ${counts}.`);
    return true;
  }
  const choices =
    steps > 0 ? [{ label: "Go back", run, isDangerous: plan.changed.length + plan.deleted.length > 0 }] : [];
  return ask({ title: `Put ${top} back as it was?`, body, choices, isWide: true });
}

/** @param {string} top @param {bigint} at The last transaction that stays. */
async function planUndo(top, at) {
  const now = await readOwn(top, {});
  const then = await readOwn(top, { for_copy: true, at: String(at) });
  const present = now.znodes;
  // An old znode is missing in the earlier state only if the caller could not read it then.
  const wasHidden = (/** @type {Api.TreeNode} */ { path, stat }) => BigInt(stat.czxid) <= at && !then.znodes.has(path);
  const untouchable = new Set(
    [...present.values()].filter((one) => one.stat.ephemeral_owner || wasHidden(one)).map(pathOf),
  );
  const isTouchable = (/** @type {string} */ path) => !lineageOf(path).some((above) => untouchable.has(above));

  const needed = [...then.znodes.values()].filter((znode) => {
    return isTouchable(znode.path) && (isPersistent(znode) || present.get(znode.path)?.stat.czxid === znode.stat.czxid);
  });
  const wanted = await withAncestors(top, at, then.znodes, needed);
  const pairs = wanted.map((after) => ({ path: after.path, before: present.get(after.path), after }));
  const created = pairs.filter(({ before }) => !before);
  const changed = pairs.filter(({ before, after }) => before && takesValue(before, after));
  const kept = new Set(wanted.map(pathOf));
  const isNew = (/** @type {Api.TreeNode} */ { path, stat }) =>
    BigInt(stat.czxid) > at && !kept.has(path) && isTouchable(path);
  const deleted = deletable([...present.values()].filter(isNew));

  const masked = created.find(({ after }) => hasHiddenDigest(after));
  if (masked) throw new Error(`the ACL of ${masked.path} has digests that you may not see, so it cannot come back`);
  const exposed =
    pairs.find(({ before, after }) => before && losesProtection(before, after, at)) ??
    changed.find(({ before, after }) => before && exposes(before, after, at));
  if (exposed) throw new Error(`${exposed.path} was private then, and others could read it now: change its ACL first`);
  const creation = await planCreations(created.map(({ after }) => after));
  const { operations: creates, warning } = await withCounters(creation.operations, wanted);
  /** @type {Api.Operation[]} */
  const sets = changed.map(({ path, before, after: { data = null, encoding } }) => {
    return { op: "set", path, data, encoding, mzxid: before?.stat.mzxid };
  });
  const transient = topsOf([...then.znodes.keys()].filter((path) => !kept.has(path) && !present.has(path)));
  const blocked = pairs.filter(
    ({ before, after }) => before && before.mode !== "persistent" && after.mode === "persistent",
  );
  const hidden = Math.max(now.hidden, then.hidden);
  const warnings = [
    exposureWarning(creation),
    gainsWarning(creation),
    warning && note("warn", warning),
    blocked.length > 0 &&
      note(
        "warn",
        h.p("These were created again as another kind of znode, which they keep:"),
        pathList(blocked.map(pathOf)),
      ),
    hidden > 0 &&
      note("warn", `This leaves alone ${format.count(hidden, "znode")} that you may not read, or could not then.`),
    transient.length > 0 &&
      note(
        "accent",
        h.p("These do not come back, because they belonged to sessions or were to expire:"),
        pathList(transient),
      ),
  ];
  const operations = [...deletions(deleted), ...creates, ...sets];
  return { created, changed, deleted: deleted.map((before) => ({ path: before.path, before })), operations, warnings };
}

const pathOf = (/** @type {{ path: string }} */ { path }) => path;

/**
 * Reads a subtree without the znodes of the servers, and without tenants that are merely below it.
 * @param {string} top @param {Parameters<typeof readSubtrees>[2]} options
 */
async function readOwn(top, options) {
  const { znodes, hidden } = await readSubtrees([top], "data,acl", options);
  const reachesTenants = !account.caller?.tenant && isWithin("/tenants", top);
  const own = znodes.filter(({ path }) => !isReserved(path) && !(reachesTenants && isWithin(path, "/tenants")));
  return { znodes: new Map(own.map((znode) => [znode.path, znode])), hidden };
}

/** The directory of a lock is persistent while it has a value. @param {Copy} znode */
const isPersistent = ({ mode, ttl_ms, data }) => mode === "persistent" || (ttl_ms === LOCK_DIRECTORY && Boolean(data));

/** Whether a present znode gets its earlier value. @param {Api.TreeNode} present @param {Copy} earlier */
function takesValue(present, earlier) {
  const lasts = present.mode === "persistent" || (present.mode === "container" && isPersistent(earlier));
  return lasts && !areEqual(decode(present), decode(earlier));
}

/** @param {Api.TreeNode} present @param {Copy} earlier @param {bigint} at */
function losesProtection(present, earlier, at) {
  return BigInt(present.stat.czxid) > at && protects(earlier.acl) && !protects(present.acl);
}

/**
 * Whether a present znode would show a private value to the wrong callers.
 * @param {Api.TreeNode} present @param {Copy} earlier @param {bigint} at
 */
function exposes(present, { acl: then = OPEN }, at) {
  const now = present.acl ?? OPEN;
  if (!isPrivate(then)) return false;
  // The administrators of the same znode have chosen its further readers. Anyone may have created a new one.
  if (BigInt(present.stat.czxid) <= at) return !isPrivate(now);
  return hasHiddenDigest(present) || beyond(now, then).some(({ perms }) => perms.includes("r"));
}

/**
 * Adds the parents of the `needed` znodes, also those above the top that were deleted with it.
 * @param {string} top @param {bigint} at @param {Znodes} subtree @param {Api.TreeNode[]} needed
 */
async function withAncestors(top, at, subtree, needed) {
  if (needed.length === 0) return [];
  const { missing } = await placesAbove([{ path: top }]);
  // The other ancestors tell whether the top was in a protected subtree.
  const ancestors = [];
  for (const path of top === "/" ? [] : ["/", ...lineageOf(parentOf(top))]) {
    const reading = getTree(path, { with: "data,acl", for_copy: true, depth: 0, at: String(at) });
    const tree = await (missing.includes(path) ? reading : reading.catch(ignore("NO_AUTH", "COMPACTED")));
    ancestors.push(...(tree?.znodes ?? []));
  }
  const paths = new Set(["/", ...needed.flatMap(({ path }) => lineageOf(path))]);
  const chosen = [...ancestors, ...subtree.values()].filter(({ path }) => paths.has(path));
  const znodes = await portable(chosen, { keepsInDoubt: true });
  return znodes.filter(({ path }) => isWithin(path, top) || missing.includes(path));
}

/**
 * The persistent znodes whose children all go, and the containers that this leaves empty.
 * @param {Api.TreeNode[]} candidates Parents first, as in the result.
 */
function deletable(candidates) {
  /** @type {Map<string, number>} The number of deleted children of each parent. */
  const emptied = new Map();
  const chosen = [];
  for (const znode of candidates.toReversed()) {
    const children = emptied.get(znode.path) ?? 0;
    const isOfUsers = znode.mode === "persistent" || (znode.mode === "container" && children > 0);
    if (!isOfUsers || children < znode.stat.num_children) continue;
    chosen.push(znode);
    emptied.set(parentOf(znode.path), (emptied.get(parentOf(znode.path)) ?? 0) + 1);
  }
  return chosen.reverse();
}

/**
 * The user may take long to answer. The txn itself notices new data, but has no condition for an ACL.
 * @param {string} top @param {Awaited<ReturnType<typeof planUndo>>} plan
 */
async function checkUnchanged(top, { changed, deleted }) {
  const written = [...changed, ...deleted];
  if (written.length === 0) return;
  const stats = new Map((await readSubtrees([top])).znodes.map(({ path, stat }) => [path, stat]));
  for (const { path, before } of written) {
    const stat = stats.get(path);
    if (stat?.mzxid !== before?.stat.mzxid || stat?.aversion !== before?.stat.aversion) throw conflict();
  }
}

const isConflict = (/** @type {unknown} */ error) =>
  isProblem(error, "BAD_VERSION", "NODE_EXISTS", "NOT_EMPTY", "NO_NODE", "NO_PARENT") && !error.maybeApplied;

const conflict = () =>
  new Error("another client has changed these znodes, and nothing was done: cancel, and start again");
