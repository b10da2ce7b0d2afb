// Copies or moves subtrees, in one txn.

import { isProblem } from "../../api/request.js";
import { readAll, toTransactions, transact } from "../../api/znodes.js";
import { hasHiddenDigest } from "../../data/acls.js";
import { childOf, commonTopOf, isPermanent, isWithin, nameOf, parentOf, rebase, typedPath } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { field, nameInput, note, notify, pathList } from "../../ui/parts.js";
import { portable } from "../places.js";
import { withCounters } from "./counters.js";
import { exposureWarning, forecast, gainsWarning, planCreations } from "./creations.js";
import { deleteEmptyParents, newQuotaZnodes, offerQuotas, quotaPath } from "./quotas.js";
import { deletions, readSubtrees } from "./subtrees.js";

/**
 * Returns the path of the copy, or of the parent of several copies.
 * @param {string[]} tops @param {"Copy" | "Move"} verb
 */
export async function copyZnodes(tops, verb) {
  const isMove = verb === "Move";
  const permanent = tops.find((top) => top === "/" || (isMove && isPermanent(top)));
  if (permanent) throw new Error(`${permanent} cannot be ${isMove ? "moved" : "copied"}`);
  const { znodes: all, hidden } = await readSubtrees(tops, "data,acl", { for_copy: true });
  const znodes = await portable(all.filter(({ stat }) => !stat.ephemeral_owner));
  const omissions = [
    all.length > znodes.length && `${format.count(all.length - znodes.length, "ephemeral znode")} of running clients`,
    hidden > 0 && `${format.count(hidden, "znode")} that you may not read`,
  ]
    .filter(Boolean)
    .join(" and ");
  if (isMove && omissions) throw new Error(`nothing is moved, because a move would lose ${omissions}`);
  const masked = znodes.find(hasHiddenDigest);
  if (masked) throw new Error(`the ACL of ${masked.path} has digests that you may not see, so it cannot be kept`);
  if (znodes.length === 0) throw new Error("there is nothing to copy");
  const parents = await readAll([...new Set(tops.map(parentOf))].map((path) => ({ op: "exists", path })));
  const parentStats = new Map(parents.map(({ path, stat }) => [path, stat ?? undefined]));
  const quotas = await offerQuotas(tops, verb);
  const [single] = tops.length === 1 ? tops : [];
  const target = nameInput({ required: true, autofocus: true, value: single ?? commonTopOf(tops.map(parentOf)) });
  const number = format.count(znodes.length, "znode");

  const placeOf = (/** @type {string} */ top) =>
    single ? typedPath(target.value) : childOf(typedPath(target.value), nameOf(top));

  async function plan() {
    const copies = tops.flatMap((top) => {
      const to = placeOf(top);
      if (to === top) throw new Error(`${top} is there already: change the path`);
      if (isMove && tops.some((source) => isWithin(to, source))) throw new Error(`${to} is inside of what is moved`);
      const own = znodes.filter(({ path }) => isWithin(path, top));
      const parentStat = nameOf(to) === nameOf(top) ? parentStats.get(parentOf(top)) : undefined;
      return own.map((znode) => ({ ...znode, path: rebase(znode.path, top, to), parentStat }));
    });
    const planned = await planCreations(copies);
    return { ...planned, operations: withCounters(planned.operations, copies), copies };
  }

  /** @param {Awaited<ReturnType<typeof plan>>} planned */
  function view(planned) {
    const topOf = (/** @type {{ path: string }} */ { path }) => planned.places.get(path)?.top;
    const left = planned.copies.find((copy) => copy.protectedBy && !topOf(copy))?.protectedBy;
    const heirs = planned.copies.filter((copy) => !copy.acl && topOf(copy));
    const inheritance =
      heirs[0] &&
      `In the protected subtree ${topOf(heirs[0])}, the ACL of the parent replaces the open one of ${format.count(heirs.length, "znode")}.`;
    return [
      exposureWarning(planned),
      gainsWarning(planned),
      left &&
        note("warn", `This leaves the protected subtree ${left}. The ACLs are kept, but new children may be open.`),
      inheritance && note("accent", inheritance),
    ];
  }

  const outlook = forecast(plan, view, true);
  target.oninput = outlook.update;

  async function run() {
    const typed = typedPath(target.value);
    const { operations } = await outlook.confirmed();
    const limits = tops.flatMap((top) => {
      const own = quotas.chosen().filter(({ path }) => isWithin(path, quotaPath(top)));
      return own.map((znode) => ({ ...znode, path: rebase(znode.path, quotaPath(top), quotaPath(placeOf(top))) }));
    });
    operations.push(...(await planCreations(await newQuotaZnodes(limits))).operations);
    // A move must not lose a write that came after the copies were read.
    if (isMove) operations.push(...deletions([...znodes, ...quotas.chosen()]));
    if (toTransactions(operations).length > 1) throw new Error("this is too much for one txn: use Export and Import");
    // A txn has no condition for an ACL that it does not change.
    const present = await readAll(znodes.map(({ path }) => ({ op: "exists", path })));
    const changed = new Error("another client has changed these znodes, and nothing was done: cancel, and start again");
    const isSame = (/** @type {Api.TreeNode} */ { stat }, /** @type {number} */ at) => {
      return present[at]?.stat?.mzxid === stat.mzxid && present[at].stat.aversion === stat.aversion;
    };
    if (!znodes.every(isSame)) throw changed;
    await transact(operations).catch((error) => {
      throw isProblem(error, "BAD_VERSION", "NOT_EMPTY", "NO_NODE") ? changed : error;
    });
    if (isMove) await deleteEmptyParents(quotas.chosen());
    notify(`${isMove ? "Moved" : "Copied"} ${number} to ${typed}.`);
    return typed;
  }

  const body = [
    field(single ? "New path" : "New parent", target, "Missing parents are created. Nothing is overwritten."),
    outlook.element,
    pathList(znodes.map(({ path }) => path)),
    omissions && note("warn", `The copy leaves out ${omissions}.`),
    quotas.view,
    h.p({ class: "muted" }, "Values and ACLs are kept; versions start again. It happens completely or not at all."),
  ];
  return ask({
    title: `${verb} ${single ?? "the marked znodes"}`,
    body,
    choices: [{ label: `${verb} ${number}`, run }],
  });
}
