// Plans the creation of znodes, and tells the user who will have access to them.
//
// An ACL could deny the caller the creation of children. Such a parent is *deferred*: it is created empty, with a
// temporary ACL, and gets its data and its ACL after the children.

import { toTransactions } from "../../api/znodes.js";
import {
  areSame,
  beyond,
  grantsOf,
  isOpen,
  isPrivate,
  linesOf,
  ONLY_ME,
  OPEN,
  OPEN_UNLESS_PROTECTED,
  protects,
  UNCHANGED,
} from "../../data/acls.js";
import { lineageOf, parentOf } from "../../data/paths.js";
import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { manual, note, pathList } from "../../ui/parts.js";
import { debounce } from "../../ui/timing.js";
import { hasIdentity, isGranted, resolved } from "../identities.js";
import { placeOf, placesAbove } from "../places.js";

/** @import { Entries } from "../../data/acls.js" */
/** @import { Child } from "../../ui/dom.js" */
/**
 * A znode to create. The top of a copy may have the stat of its original's parent, which shows whether it is an item of
 * a queue.
 * @typedef {Partial<Api.TreeNode> & { path: string, parentStat?: Api.Stat }} Copy
 */
/** @typedef {Awaited<ReturnType<typeof planCreations>>} Plan */

/** What a caller without an identity needs to finish a deferred parent. */
const FINISHING = { scheme: "world", id: "anyone", perms: "cwa" };
/** Grants nothing, but tells all callers, also those of the command line, that a parent is unfinished. */
const MARK = { scheme: "digest", id: "unfinished-import:console", perms: "" };

/**
 * Plans the creation of znodes and of their missing ancestors.
 * @param {Copy[]} wanted Parents first. One without an ACL is the copy of an open znode: it is open, or inherits an ACL
 *   in a protected subtree.
 * @param {object} [options]
 * @param {boolean} [options.areNew] The znodes are no copies, so those without an ACL are as private as their parents.
 * @param {Map<string, Api.TreeNode>} [options.present] These stay, unless an interrupted import has left them unfinished.
 * @param {Entries} [options.aclAbove] For missing ancestors outside of protected subtrees.
 * @param {Api.AclEntry} [options.ownEntry] Names a caller who has no identity.
 */
export async function planCreations(wanted, { areNew, present, aclAbove, ownEntry } = {}) {
  const { places, missing } = await placesAbove(wanted);
  /** @type {Copy[]} */
  const znodes = [...missing.map((path) => ({ path })), ...wanted];
  const parents = new Set(znodes.map(({ path }) => parentOf(path)));
  /** @type {[Api.Operation[], Api.Operation[][]]} */
  const [creates, finishes] = [[], []];
  /** @type {[Set<string>, Set<string>]} */
  const [created, deferred] = [new Set(), new Set()];
  /** The new znodes that all callers can read, but whose parents are private. */
  const exposed = [];
  /** @type {Map<string, string>} What own ACLs grant beyond the protected subtree around them, each with its first path. */
  const gains = new Map();
  let needsOneTxn = false;
  for (const [at, { path, data = null, encoding, mode, ttl_ms, acl: own }] of znodes.entries()) {
    const parent = places.get(parentOf(path)) ?? {};
    const isBelowPrivate = !parent.acl || isPrivate(parent.acl);
    const isCopy = !areNew && at >= missing.length;
    const inherited = parent.top || (isBelowPrivate && !isCopy) ? parent.acl && grantsOf(parent.acl) : OPEN;
    // From a deferred parent, the servers would copy the temporary ACL.
    const fallback = parent.top ? deferred.has(parentOf(path)) && inherited : at < missing.length && aclAbove;
    const acl = own ?? (fallback || undefined);
    const before = present?.get(path);
    const isKept = before && !(acl && isUnfinished(before, acl));
    const place = placeOf(path, isKept ? before.acl : (acl ?? inherited), parent);
    places.set(path, place);
    if (isKept) continue;
    created.add(path);
    const host = own && places.get(lineageOf(path).findLast((above) => !created.has(above)) ?? "/");
    if (own && (host?.top || host?.isUnsure))
      for (const line of linesOf(beyond(resolved(own), host.acl ?? []))) gains.set(line, gains.get(line) ?? path);
    const isReadable = place.acl && (parent.top ? !isPrivate(place.acl) : isOpen(place.acl));
    if (isReadable && isBelowPrivate) exposed.push(path);
    if (!acl || !(before || (parents.has(path) && !isGranted(acl, "c")))) {
      const named = acl ?? (isCopy && isBelowPrivate ? OPEN_UNLESS_PROTECTED : undefined);
      creates.push({ op: "create", path, mode, ttl_ms, data, encoding, acl: named });
      continue;
    }
    deferred.add(path);
    needsOneTxn ||= !before && !hasIdentity() && !ownEntry;
    const temporary = [...acl, ...(hasIdentity() ? ONLY_ME : [ownEntry ?? FINISHING]), MARK];
    if (!before) creates.push({ op: "create", path, mode, ttl_ms, acl: temporary });
    finishes.push([
      { op: "set", path, data, encoding },
      { op: "set_acl", path, acl: protects(acl) ? [...acl, UNCHANGED] : acl },
    ]);
  }
  const operations = [...creates, ...finishes.reverse().flat()];
  if (needsOneTxn && toTransactions(operations).length > 1) {
    throw new Error("others could change so large a subtree while it is created: sign in, or enter a password");
  }
  return { operations, created, exposed, gains, places };
}

/** Whether a znode is as an interrupted import leaves a deferred parent. @param {Api.TreeNode} znode @param {Entries} acl */
function isUnfinished({ data, stat, acl: present = OPEN }, acl) {
  if (present.some(({ id }) => id?.split(":")[0] === MARK.id.split(":")[0])) return stat.aversion === 0;
  // A leftover without a mark.
  if (data !== null || stat.version + stat.aversion > 0 || areSame(present, resolved(acl))) return false;
  return isOpen(present) ? !protects(acl) : areSame(present, resolved([...acl, ...ONLY_ME]));
}

/** Says which ACL a new znode gets. @param {Plan} plan @param {string} path */
export function outcomeOf({ places }, path) {
  const { acl, top, isUnsure } = places.get(path) ?? {};
  const where = top && top !== path && ["It is inside the protected subtree ", h.code(top), ". "];
  const entries = acl && h.code(linesOf(resolved(grantsOf(acl))).join(", "));
  const open =
    isUnsure && !top
      ? "It is open to all callers, unless a znode that you may not read protects it."
      : "It is open to all callers.";
  return h.p(
    { class: "muted" },
    where,
    !acl ? "It gets the ACL of its parent." : isOpen(acl) ? open : ["It gets the ACL ", entries, "."],
  );
}

/** Names those who get into a protected subtree by the ACLs of copies. @param {Plan} plan @param {Child} [remedy] */
export function gainsWarning({ gains }, remedy) {
  const lines = [...gains].map(([entry, path]) => `${entry}, first at ${path}`);
  return (
    lines.length > 0 && note("warn", h.p("These ACLs grant more than their new place does:"), pathList(lines), remedy)
  );
}

/** Warns of znodes that are open below private ones. @param {Plan} plan */
export function exposureWarning({ exposed, places }) {
  const [first] = exposed;
  if (!first) return undefined;
  const parent = parentOf(first);
  const { top } = places.get(parent) ?? {};
  const access = exposed.every((path) => isOpen(places.get(path)?.acl)) ? "read and change" : "read";
  const more = exposed.length > 1 && ` and ${format.count(exposed.length - 1, "more znode")}`;
  const protect = manual("using/acls.md#protected-subtrees", "protect the subtree");
  const advice = top
    ? "An ACL of its own counts even in a protected subtree."
    : h.span("To close all znodes below it, ", protect, ` in the tab ACL of ${parent}.`);
  return note(
    "warn",
    h.p(h.strong(`All callers will be able to ${access} ${first}`, more), `, although ${parent} is private.`),
    h.p(advice),
  );
}

/**
 * The part of a dialog that shows what its input would create. `update` follows the input. `confirmed` returns the plan
 * to carry out, and fails once if the user has been too quick to see a warning.
 * @template {Plan} T @param {() => Promise<T>} plan @param {(plan: T) => Child} view
 * @param {boolean} [showsGains] Whether the view has the `gainsWarning`.
 */
export function forecast(plan, view, showsGains = false) {
  const element = h.div({ class: "stack forecast", role: "status" });
  let [turns, warnedOf] = [0, ""];
  const risksOf = (/** @type {Plan} */ { exposed, gains }) =>
    [...new Set(exposed.map(parentOf)), ...(showsGains ? gains.keys() : [])].join("\n");

  async function show() {
    const turn = ++turns;
    // The action reports a failure if the user confirms it.
    const planned = await plan().catch(() => undefined);
    if (turn !== turns) return;
    warnedOf = planned ? risksOf(planned) : "";
    draw(element, planned && view(planned));
  }

  async function confirmed() {
    const seen = warnedOf;
    const planned = await plan();
    if (!risksOf(planned) || risksOf(planned) === seen) return planned;
    turns++;
    warnedOf = risksOf(planned);
    draw(element, view(planned));
    element.scrollIntoView({ block: "nearest" });
    throw new Error("nothing was done yet: read the warning, and confirm again");
  }

  show();
  return { element, update: debounce(show), confirmed };
}
