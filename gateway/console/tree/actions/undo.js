// Takes back one transaction in a subtree, or all from that one on, by the rules of `quorate undo --only` and
// `--before`. Only persistent znodes go back, with the parents that they need. A preview shows all that changes.

import { account } from "../../account/account.js";
import { ignore, isProblem } from "../../api/request.js";
import { getTree, toTransactions, transact } from "../../api/znodes.js";
import { beyond, hasHiddenDigest, isPrivate, OPEN, protects } from "../../data/acls.js";
import { areEqual, decode } from "../../data/bytes.js";
import { isReserved, isWithin, lineageOf, parentOf, topsOf } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { empty, inform, note, notify, pathList } from "../../ui/parts.js";
import { placesAbove, portable } from "../places.js";
import { LOCK_DIRECTORY, withCounters } from "./counters.js";
import { exposureWarning, gainsWarning, planCreations } from "./creations.js";
import { withoutLostAccess } from "./lost-access.js";
import { authorName, changesAfter, isUndoable, transactionsView } from "./past-changes.js";
import { preview } from "./preview.js";
import { applyInSteps, deletions, readSubtrees } from "./subtrees.js";

/** @import { Copy } from "./creations.js" */
/** @typedef {Map<string, Api.TreeNode>} Znodes By path, parents first. */

/** Ten digits that do not begin with 0 are more likely a time. */
const QUEUE_ITEM = /0\d{9}$/;

/** A message about conflicts names this many. */
const CONFLICTS_MAX = 3;

/**
 * Returns whether anything was written.
 * @param {string} top @param {string} zxid @param {{ withLater: boolean }} options Whether all later ones go, too.
 */
export async function undo(top, zxid, { withLater }) {
  inform("Reading the past…");
  const plan = await planUndo(top, BigInt(zxid) - 1n, withLater).finally(() => inform());
  const { counts, intentions, list } = preview(plan);
  const steps = toTransactions(plan.operations).length;
  const others = withLater
    ? "Whatever anybody has changed there since goes, too."
    : "Later changes of other znodes stay.";
  const body = [
    h.p("This will take back, at and below ", h.code(top), ":"),
    transactionsView(plan.chosen),
    h.p(h.strong(intentions), ". ", others),
    h.p({ class: "muted" }, "Deleted znodes will come back with their ACLs, and existing ones will keep theirs."),
    ...plan.warnings,
    steps > 1 &&
      note("warn", `This takes ${steps} txns. Others can see a part of it, and if one fails, the earlier ones stay.`),
    list,
  ];
  /** @param {(text: string) => void} progress */
  async function run(progress) {
    await checkUnchanged(top, plan);
    if (steps > 1) await applyInSteps(plan.operations, progress);
    else await transact(plan.operations).catch((error) => Promise.reject(isConflict(error) ? conflict() : error));
    notify(`Undone: ${counts}.`);
    return true;
  }
  const title = withLater ? "Undo this change and all later ones?" : "Undo this change?";
  if (steps === 0) {
    const nothing = empty("Nothing to undo", "The persistent znodes are as they were before it.");
    return ask({ title, body: [...plan.warnings, nothing] });
  }
  const isDangerous = plan.changed.length + plan.deleted.length > 0;
  return ask({ title, body, choices: [{ label: "Undo", run, isDangerous }], isWide: true });
}

/**
 * @param {string} top @param {bigint} at The last transaction before the first one to undo.
 * @param {boolean} withLater
 */
async function planUndo(top, at, withLater) {
  const now = await readOwn(top, {});
  const then = await readOwn(top, { for_copy: true, at: String(at), from_disk: true });
  const changes = await changesAfter(top, at);
  const chosen = changes.filter((change) => isUndoable(change) && (withLater || BigInt(change.zxid) === at + 1n));
  const above = await placesAbove([{ path: top }]);
  for (const path of above.missing) changes.push(...(await changesAfter(path, at, { recursive: false })));
  const touched = new Set(chosen.map(({ path }) => path));
  const isChosen = (/** @type {string} */ path) => withLater || touched.has(path);
  if (!withLater) checkConflicts(changes, at + 1n, touched, then.znodes, now.znodes);
  const present = now.znodes;
  // An old znode is missing in the earlier state only if the caller could not read it then.
  const wasHidden = (/** @type {Api.TreeNode} */ { path, stat }) => BigInt(stat.czxid) <= at && !then.znodes.has(path);
  const untouchable = new Set(
    [...present.values()].filter((one) => one.stat.ephemeral_owner || wasHidden(one)).map(pathOf),
  );
  const isTouchable = (/** @type {string} */ path) => !lineageOf(path).some((above) => untouchable.has(above));

  const needed = [...then.znodes.values()].filter((znode) => {
    const isLasting = isPersistent(znode) || present.get(znode.path)?.stat.czxid === znode.stat.czxid;
    return isLasting && isChosen(znode.path) && isTouchable(znode.path);
  });
  const { wanted, narrowed, withoutDigests } = await withAncestors(
    top,
    at,
    then.znodes,
    needed,
    present,
    changes,
    above,
  );
  const pairs = wanted.map((after) => ({ path: after.path, before: present.get(after.path), after }));
  const created = pairs.filter(({ before }) => !before);
  const changed = pairs.filter(({ path, before, after }) => before && isChosen(path) && takesValue(before, after));
  const kept = new Set(wanted.map(pathOf));
  const isNew = (/** @type {Api.TreeNode} */ { path, stat, mode }) =>
    BigInt(stat.czxid) > at && !kept.has(path) && isTouchable(path) && (isChosen(path) || mode === "container");
  const deleted = deletable([...present.values()].filter(isNew));
  const gone = new Set(deleted.map(pathOf));
  const staying = [...present.values()].filter((one) => isNew(one) && one.mode === "persistent" && !gone.has(one.path));
  const queues = new Set(
    [...created, ...deleted].filter(({ path }) => QUEUE_ITEM.test(path)).map(({ path }) => parentOf(path)),
  );

  const masked = created.find(({ after }) => hasHiddenDigest(after));
  if (masked) throw new Error(`the ACL of ${masked.path} has digests that you may not see, so it cannot come back`);
  const exposed =
    pairs.find(({ before, after }) => before && losesProtection(before, after, at)) ??
    changed.find(({ before, after }) => before && exposes(before, after, at));
  if (exposed) {
    throw new Error(`${exposed.path} was private then or later, and others could read it now: change its ACL first`);
  }
  const creation = await planCreations(created.map(({ after }) => after));
  const creates = withCounters(creation.operations, wanted);
  /** @type {Api.Operation[]} */
  const sets = changed.map(({ path, before, after: { data = null, encoding } }) => {
    return { op: "set", path, data, encoding, mzxid: before?.stat.mzxid };
  });
  const deletedWithIt = new Set(changes.filter(({ zxid }) => BigInt(zxid) === at + 1n).map(({ path }) => path));
  const isLeftOut = (/** @type {string} */ path) =>
    !kept.has(path) && !present.has(path) && (withLater || deletedWithIt.has(path));
  const transient = topsOf([...then.znodes.keys()].filter(isLeftOut));
  const blocked = pairs.filter(
    ({ before, after }) => before && before.mode !== "persistent" && after.mode === "persistent",
  );
  const hidden = Math.max(now.hidden, then.hidden);
  const warnings = [
    exposureWarning(creation),
    gainsWarning(creation),
    chosen.some((change) => change.reaches_outside) &&
      note("warn", `Znodes outside of ${top} were changed in the same transaction. They will stay as they are.`),
    listNote("warn", "These look like queues, in which waiting jobs will go and finished ones return:", [...queues]),
    listNote("accent", "These will come back without the access that was taken away since:", narrowed),
    listNote("warn", "These will lack passwords that you may not see. Their owners can add them:", withoutDigests),
    listNote("accent", "These will stay, because a znode below them stays:", staying.map(pathOf)),
    listNote("warn", "These were created again as another kind of znode, which they keep:", blocked.map(pathOf)),
    hidden > 0 &&
      note("warn", `This leaves alone ${format.count(hidden, "znode")} that you may not read, or could not then.`),
    listNote("accent", "These will not come back, because they belonged to sessions or were to expire:", transient),
  ];
  const operations = [...deletions(deleted), ...creates, ...sets];
  const removals = deleted.map((before) => ({ path: before.path, before }));
  return { created, changed, deleted: removals, chosen, operations, warnings };
}

/** @param {"warn" | "accent"} tone @param {string} text @param {string[]} paths */
const listNote = (tone, text, paths) => paths.length > 0 && note(tone, h.p(text), pathList(paths));

/**
 * Refuses to overwrite what others have done to the znodes of a transaction. A znode that is as it was before the
 * transaction is no conflict, so that a repeated undo writes nothing.
 * @param {Api.PastChange[]} changes @param {bigint} zxid @param {Set<string | undefined>} touched
 * @param {Znodes} then @param {Znodes} present
 */
function checkConflicts(changes, zxid, touched, then, present) {
  const isAsItWas = (/** @type {string} */ path) => {
    const [earlier, now] = [then.get(path), present.get(path)];
    return earlier && now ? areEqual(decode(earlier), decode(now)) : !earlier && !now;
  };
  const differing = [...touched].flatMap((path = "/") => (isAsItWas(path) ? [] : [path]));
  const missingParents = differing.flatMap(lineageOf).filter((path) => !present.has(path) && !touched.has(path));
  const needed = new Set([...differing, ...missingParents]);
  // Libraries create empty containers as parents, but a value in one is somebody's work.
  const hasWritten = (/** @type {Api.PastChange} */ { type, mode, stat }) =>
    type !== "deleted" && mode !== "persistent" && stat.data_length > 0;
  const later = changes.filter((change) => BigInt(change.zxid) > zxid && (isUndoable(change) || hasWritten(change)));
  const conflicts = new Map(later.flatMap(({ path = "/", author }) => (needed.has(path) ? [[path, author]] : [])));
  // The caller may not have been allowed to see the last change.
  const seen = new Set(changes.map(({ path, zxid }) => `${BigInt(zxid)}${path}`));
  for (const path of differing.filter((path) => !conflicts.has(path))) {
    const stat = present.get(path)?.stat;
    if (stat && !seen.has(`${BigInt(stat.mzxid)}${path}`)) conflicts.set(path, null);
  }
  if (conflicts.size === 0) return;
  const named = [...conflicts].slice(0, CONFLICTS_MAX).map(([path, author]) => `${path} by ${authorName(author)}`);
  const more = conflicts.size > CONFLICTS_MAX ? ", and more" : "";
  throw new Error(
    `this cannot be undone alone, because its znodes were changed again: ${named.join(", ")}${more}. Undo those ` +
      "changes first, or leave their paths out with `quorate undo --only --exclude`",
  );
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
  const known = then.filter((entry) => !hasHiddenDigest({ acl: [entry] }));
  return hasHiddenDigest(present) || beyond(now, known).some(({ perms }) => perms.includes("r"));
}

/**
 * Adds the parents of the `needed` znodes, also those above the top that were deleted with it.
 * @param {string} top @param {bigint} at @param {Znodes} subtree @param {Api.TreeNode[]} needed
 * @param {Znodes} present @param {Api.PastChange[]} changes @param {Awaited<ReturnType<typeof placesAbove>>} above
 */
async function withAncestors(top, at, subtree, needed, present, changes, { places, missing }) {
  if (needed.length === 0) return { wanted: [], narrowed: [], withoutDigests: [] };
  // The ancestors that still exist tell whether the top was in a protected subtree.
  const ancestors = [];
  for (const path of top === "/" ? [] : ["/", ...lineageOf(parentOf(top))]) {
    ancestors.push(...(await ancestorAt(path, at, missing.includes(path))));
  }
  const paths = new Set(["/", ...needed.flatMap(({ path }) => lineageOf(path))]);
  const earlier = [...ancestors, ...subtree.values()].filter(({ path }) => paths.has(path));
  const existing = new Map([...places, ...present].map(([path, { acl, stat }]) => [path, { acl, stat }]));
  const ofNewAncestors = [];
  for (const [path, { stat }] of places) {
    if (!stat || BigInt(stat.czxid) <= at) continue;
    // ADMIN is enough to see the stat of an ancestor, but not its history.
    const own = await changesAfter(path, at, { recursive: false }).catch(ignore("NO_AUTH"));
    ofNewAncestors.push(...(own ?? []));
  }
  const { znodes, heirs, ...lists } = await withoutLostAccess(top, earlier, existing, changes.concat(ofNewAncestors));
  const copies = await portable(znodes, { keepsInDoubt: true });
  for (const copy of copies.filter(({ path }) => heirs.has(path))) copy.acl = undefined;
  return { wanted: copies.filter(({ path }) => isWithin(path, top) || missing.includes(path)), ...lists };
}

/**
 * Returns the earlier znode. If it still exists, only its ACL counts, and the result is empty if that is unknown.
 * @param {string} path @param {bigint} at @param {boolean} isMissing
 */
async function ancestorAt(path, at, isMissing) {
  const query = { with: "data,acl", for_copy: true, depth: 0 };
  const readEarlier = () => getTree(path, { ...query, at: String(at), from_disk: true });
  if (isMissing) return (await readEarlier()).znodes;
  // An ACL that was never changed needs no pass over the log.
  const now = (await getTree(path, query).catch(ignore("NO_AUTH")))?.znodes[0];
  if (now?.stat.aversion === 0 && BigInt(now.stat.czxid) <= at) return [now];
  return (await readEarlier().catch(ignore("NO_AUTH", "COMPACTED", "TOO_LARGE")))?.znodes ?? [];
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
