// Changes the ACL of a znode, and on request those of all znodes below it. It also begins and ends protection.

import { account } from "../../account/account.js";
import { connection, ignore, isProblem } from "../../api/request.js";
import { getAcl, setAcl, toTransactions } from "../../api/znodes.js";
import {
  areSame,
  beyond,
  grantsOf,
  isPrivate,
  linesOf,
  OPEN,
  PROTECTED,
  protects,
  UNCHANGED,
} from "../../data/acls.js";
import { isReserved, parentOf } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { textDiff } from "../../ui/diff-view.js";
import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { checkbox, failure, muted, note, notify, notifyFailure, pathList } from "../../ui/parts.js";
import { aclForm, protectionSwitch } from "../acl-form.js";
import { hasIdentity, isGranted, missingIssuers, resolved } from "../identities.js";
import { closeParents, setInOrder } from "./acl-order.js";
import { applyInSteps, hiddenChildren, readSubtrees } from "./subtrees.js";

/** @import { Entries } from "../../data/acls.js" */
/** @typedef {Awaited<ReturnType<typeof readBelow>>} Below */
/** @typedef {Pick<Api.Acl, "path" | "acl" | "stat">} Top */

/** The preview lists this many of the ACLs that are replaced. */
const LISTED_MAX = 5;
/** Znodes that are created below a newcomer are found by the next look. */
const LOOKS_MAX = 5;

/**
 * @param {Api.Acl} present @param {Entries} proposal What the form begins with.
 * @param {string | undefined} outerTop The top of a protected subtree around the znode.
 */
export async function changeAcl({ path, acl, stat }, proposal, outerTop) {
  const top = { path, acl, stat: { ...stat } };
  const wasProtected = protects(acl);
  const form = aclForm(proposal, drawPreview);
  const protection = protectionSwitch(protects(proposal));
  const spreading = h.input({ type: "checkbox", checked: protects(proposal) });
  const preview = h.div({ class: "stack" });
  /** @type {{ read?: Below, error?: unknown } | undefined} */
  let below;
  const spreads = () => spreading.checked && stat.num_children > 0;

  function drawPreview() {
    const isProtected = protection.input.checked;
    // Protection that begins includes the znodes that exist.
    spreading.disabled = isProtected && !wasProtected;
    const entries = form.read();
    if (spreads() && !below) {
      below = {};
      readBelow(path)
        .then(
          (read) => (below = { read }),
          (error) => (below = { error }),
        )
        .then(drawPreview);
    }
    const hasPassword =
      !connection.token && entries.some(({ scheme, perms }) => scheme === "digest" && perms.includes("a"));
    const loss = hasPassword
      ? "To change this ACL again, you will have to enter a password."
      : "No entry lets you change this ACL again. After saving, only a super user may be able to.";
    const isOrphan = !entries.some((entry) => entry.perms.includes("a") && missingIssuers([entry]).length === 0);
    const warnings = [
      ...missingIssuers(entries).map((name) => `The servers have no issuer ${name}, so its entries match no caller.`),
      isOrphan
        ? "No caller gets the permission to change this ACL again. Only a super user could repair that."
        : !isGranted(entries, "a") && loss,
      wasProtected &&
        !isProtected &&
        !outerTop &&
        "This ends the protection: znodes that are created below from now on may be open to all callers.",
      isProtected && !isPrivate(entries) && "The entry for world lets all callers read, also in a protected subtree.",
    ];
    const [before, after] = [linesOf(grantsOf(acl)).join("\n"), linesOf(resolved(entries)).join("\n")];
    draw(
      preview,
      warnings.map((text) => text && note("warn", text)),
      before !== after && textDiff(before, after),
      spreads() && path === "/" && !account.caller?.tenant && muted("The ACLs in /zookeeper stay as they are."),
      spreads() &&
        (below?.read
          ? belowView(below.read, acl, entries, isProtected)
          : below?.error
            ? failure(below.error)
            : muted("Reading the znodes below…")),
    );
  }

  /** @param {(text: string) => void} progress */
  async function run(progress) {
    const entries = form.read();
    const read = spreads() ? below?.read : undefined;
    if (spreads() && !read)
      throw below?.error ?? new Error("nothing was done yet: wait for the preview, and save again");
    try {
      if (!protection.input.checked) {
        /** @returns {Api.Operation[]} */
        const changes = () => [
          ...changesOf(read?.znodes ?? [], entries),
          { op: "set_acl", path, acl: entries, aversion: top.stat.aversion },
        ];
        if (read) await rehearse(path, entries);
        if (read && toTransactions(changes()).length > 1) await closeParents([top, ...read.znodes], entries, progress);
        await applyInSteps(changes(), progress);
        notify(`Saved the ACL of ${path}${read ? " and of the znodes below it" : ""}.`);
      } else if (spreading.checked) {
        return await protect(top, entries, read, progress);
      } else {
        await setAcl(path, [...entries, PROTECTED, UNCHANGED], top.stat.aversion);
        notify(`Saved the ACL of ${path}.`);
      }
      return [];
    } catch (error) {
      if (error instanceof Error && top.stat.aversion !== stat.aversion)
        error.message += ". Until this is finished, parents may have interim ACLs, which lock out former readers";
      // The preview shows what remains to be done.
      below = undefined;
      drawPreview();
      throw error;
    }
  }

  protection.input.oninput = () => ((spreading.checked = protection.input.checked), drawPreview());
  spreading.oninput = drawPreview;
  form.element.querySelector("select")?.toggleAttribute("autofocus");
  drawPreview();
  const options = h.div(
    !stat.ephemeral_owner && protection.element,
    stat.num_children > 0 && h.div({ class: "option" }, checkbox("Give this ACL to all znodes below", spreading)),
  );
  const kept = await ask({
    title: `ACL of ${path}`,
    body: [form.element, options, preview],
    choices: [{ label: "Save", run }],
    isWide: true,
  });
  if (!kept?.length) return;
  const warning =
    "You may not read or change these znodes, so others may keep access to them and to what is below them:";
  const remedy =
    "All other znodes have the new ACL. A super user or an administrator of the tenant can change the rest.";
  await ask({ title: `${path} is only partly protected`, body: [note("warn", warning), pathList(kept), h.p(remedy)] });
}

/** Reads the descendants, without other protected subtrees and tenants, which keep their ACLs. @param {string} top */
async function readBelow(top) {
  const { znodes: all } = await readSubtrees([top], "acl");
  const hasTenants = account.gateway.tokens && !account.caller?.tenant;
  const skipped = new Set();
  let islands = 0;
  for (const { path, acl } of all.slice(1)) {
    const isInside = skipped.has(parentOf(path));
    if (!isInside && !protects(acl) && !(hasTenants && parentOf(path) === "/tenants")) continue;
    islands += Number(!isInside);
    skipped.add(path);
  }
  const own = all.slice(1).filter(({ path }) => !skipped.has(path));
  // No ACL lets a caller change the znode of a lock.
  const isLock = (/** @type {Api.TreeNode} */ { stat, acl }) =>
    stat.ephemeral_owner && acl?.every(({ perms }) => perms === "r");
  const parents = [...all.slice(0, 1), ...own].filter(({ path }) => !(hasTenants && path === "/tenants"));
  const hidden = (await hiddenChildren(parents, all)).filter((path) => top !== "/" || !isReserved(path));
  return { znodes: own.filter((znode) => !isLock(znode)), locks: own.filter(isLock).length, islands, hidden };
}

/** @param {Api.TreeNode[]} znodes @param {Entries} entries */
function differing(znodes, entries) {
  const stored = resolved(entries);
  return znodes.filter(({ acl = OPEN }) => !areSame(acl, stored));
}

/** Children come first. @param {Api.TreeNode[]} znodes @param {Entries} acl @returns {Api.Operation[]} */
function changesOf(znodes, acl) {
  return differing(znodes, acl)
    .reverse()
    .map(({ path, stat }) => ({ op: "set_acl", path, acl, aversion: stat.aversion }));
}

/** @param {Below} below @param {Entries} top Its present ACL. @param {Entries} entries @param {boolean} isProtected */
function belowView({ znodes, locks, islands, hidden }, top, entries, isProtected) {
  const changed = differing(znodes, entries);
  const widened = changed.flatMap(({ path, acl = OPEN }) => {
    const gains = beyond(top, acl).length > 0 ? beyond(resolved(entries), acl) : [];
    return gains.length > 0 ? [`${path} gains ${linesOf(gains).join(", ")}`] : [];
  });
  const groups = [...Map.groupBy(changed, ({ acl = OPEN }) => linesOf(acl).join(", "))];
  const items = groups
    .sort((one, other) => other[1].length - one[1].length)
    .slice(0, LISTED_MAX)
    .map(([acl, [first, ...others]]) => {
      return h.li(
        h.code(first?.path),
        others.length > 0 && ` and ${format.number(others.length)} more`,
        muted(", so far ", h.code(acl)),
      );
    });
  const rest = groups.length - items.length;
  const unread = `You may not read ${format.count(hidden.length, "znode")} below, so the preview lacks that part`;
  return h.div(
    { class: "stack" },
    h.p(
      h.strong(`The ACL changes in ${format.number(changed.length)} of ${format.count(znodes.length, "znode")} below.`),
      islands > 0 &&
        ` It stays in ${format.count(islands, "other protected subtree or tenant", "other protected subtrees or tenants")}.`,
      locks > 0 && !isProtected && ` It stays in ${format.count(locks, "read-only znode")} of locks.`,
    ),
    items.length > 0 &&
      h.ul({ class: "paths" }, items, rest > 0 && h.li(muted(`and those with ${format.count(rest, "other ACL")}`))),
    widened.length > 0 &&
      note(
        "warn",
        h.p("This widens stricter ACLs, which ", h.code("quorate access add"), " would leave alone:"),
        pathList(widened),
      ),
    hidden.length > 0 &&
      note(
        "warn",
        h.p(unread, isProtected ? ". Others may keep access to it." : ", and its ACLs stay."),
        pathList(hidden),
      ),
  );
}

/**
 * Fails if the servers would refuse this ACL, and changes nothing: they compare the version last.
 * @param {string} path @param {Entries} acl
 */
const rehearse = (path, acl) => setAcl(path, acl, 2 ** 31 - 1).catch(ignore("BAD_VERSION"));

/**
 * Lets the servers protect a subtree in one txn. If they cannot, the top follows its descendants, so that it never looks
 * protected before they are. Returns the paths of the znodes that the caller could not change then.
 * @param {Top} top @param {Entries} entries @param {Below | undefined} below
 * @param {(text: string) => void} progress
 */
async function protect(top, entries, below, progress) {
  const { path } = top;
  const done = `Protected ${path} with everything below it`;
  try {
    await setAcl(path, [...entries, PROTECTED], top.stat.aversion);
    notify(`${done}.`);
    return [];
  } catch (error) {
    if (!below || !isProblem(error, "TOO_MANY", "TOO_LARGE", "NO_AUTH")) throw error;
  }
  await rehearse(path, [...entries, PROTECTED, UNCHANGED]);
  // A caller whom the ACL leaves out could not look for newcomers, so it includes that caller until no znode is open.
  let noneIsOpen = false;
  const withCaller = [...entries, { scheme: "auth", id: "", perms: "ra" }];
  const hasRoom = () => rehearse(path, [...withCaller, PROTECTED, UNCHANGED]).then(() => true, ignore("TOO_LARGE"));
  if (hasIdentity() && !(isGranted(entries, "r") && isGranted(entries, "a")) && (await hasRoom())) {
    noneIsOpen = (await protectInSteps(top, withCaller, below, progress)).isSettled;
    [below, top.acl] = [await readBelow(path), (await getAcl(path)).acl];
  }
  const exception = below.locks > 0 ? `, except ${format.count(below.locks, "read-only znode")} of locks` : "";
  const { isSettled, kept } = await protectInSteps(top, entries, below, progress);
  if (kept.size > 0) return [...kept];
  if (isSettled) notify(`${done}${exception}.`);
  else if (noneIsOpen) notify(`${done}${exception}. Znodes that were created just now may still grant you access.`);
  else notifyFailure(`${done}, but znodes that were created meanwhile may be open: check them, or protect it again.`);
  return [];
}

/**
 * Returns whether a last look has found no newcomer with another ACL, and the znodes that keep theirs.
 * @param {Top} top @param {Entries} entries @param {Below} below
 * @param {(text: string) => void} progress
 */
async function protectInSteps(top, entries, below, progress) {
  const { path } = top;
  /** @type {Set<string>} */
  const kept = new Set();

  /** Returns whether there was anything to try. @param {Api.TreeNode[]} znodes @param {string[]} hidden */
  async function change(znodes, hidden) {
    const left = differing(znodes, entries).filter((znode) => !kept.has(znode.path));
    const others = hidden.filter((other) => !kept.has(other));
    /** @type {Top[]} */
    const unlisted = [];
    for (const other of others) {
      try {
        const found = await getAcl(other);
        if (protects(found.acl)) kept.add(other);
        else unlisted.push(found);
      } catch (error) {
        if (isProblem(error, "NO_AUTH")) kept.add(other);
        else if (!isProblem(error, "NO_NODE")) throw error;
      }
    }
    const changes = [...left, ...unlisted].reverse().map((znode) => ({ znode, acl: entries }));
    for (const denied of await setInOrder(changes, progress)) kept.add(denied);
    return left.length + others.length > 0;
  }

  await closeParents([top, ...below.znodes], entries, progress);
  await change(below.znodes, below.hidden);
  for (let looks = 0; looks < LOOKS_MAX; looks++) {
    // The servers hide the earlier changes of the subtree at this moment.
    await setAcl(path, [...entries, PROTECTED, UNCHANGED], top.stat.aversion);
    top.stat.aversion++;
    progress("Looking for znodes that were created meanwhile…");
    const now = await readBelow(path).catch(ignore("NO_AUTH"));
    if (!now) break;
    if (!(await change(now.znodes, now.hidden))) return { isSettled: true, kept };
    if (!isGranted(entries, "a")) break;
  }
  return { isSettled: false, kept };
}
