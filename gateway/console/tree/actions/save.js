// Saves a value: the user confirms the differences, and the write succeeds only if the znode is as it was shown.

import { isProblem } from "../../api/request.js";
import { create, getZnode, transact } from "../../api/znodes.js";
import { areEqual, encode } from "../../data/bytes.js";
import { openContent } from "../../data/content.js";
import { breakage } from "../../data/syntax.js";
import { ask } from "../../ui/dialog.js";
import { contentDiff } from "../../ui/diff-view.js";
import { h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { note, notify } from "../../ui/parts.js";
import { outcomeOf, planCreations } from "./creations.js";

/** @import { Znode } from "../../api/znodes.js" */
/** @import { Data } from "../../data/bytes.js" */

/**
 * Returns `"done"` if `data` is saved or given up, the other client's version if the user wants to merge it, and
 * `undefined` if the user cancels.
 * @param {string} path @param {Znode | undefined} base The version that the user has seen; none to create the znode.
 * @param {Data} data @param {{ canMerge?: boolean }} [options]
 * @returns {Promise<"done" | { theirs: Znode } | undefined>}
 */
export async function save(path, base, data, options = {}) {
  const [before, after] = await Promise.all([openContent(base?.data ?? null), openContent(data)]);
  const isSame = before.compression === after.compression && areEqual(before.bytes, after.bytes);
  if (base && isSame && (base.data !== null || data === null || options.canMerge)) {
    notify("Nothing to save: the value is the same.");
    return "done";
  }
  const warning = before.text !== undefined && breakage(before.text, after.text ?? "");
  const plan = !base && (await planCreations([{ path }], { areNew: true }));
  const body = [
    warning && note("warn", warning),
    plan && note("warn", "The znode does not exist. It is created as a persistent znode."),
    plan && outcomeOf(plan, path),
    contentDiff(before, after),
    base && h.p({ class: "muted" }, "It is saved only if no other client has changed the value meanwhile."),
  ];
  const run = () => write(path, base, data);
  const result = await ask({ title: `Save ${path}?`, body, choices: [{ label: "Save", run }], isWide: true });
  if (result === undefined) return undefined;
  if (result === "saved") {
    notify(`Saved ${path}.${base ? " To undo this, see History." : ""}`);
    return "done";
  }
  const { theirs } = result;
  const choice = theirs ? await askAboutConflict(path, base, theirs, data, options) : "mine";
  if (choice === "mine") return save(path, theirs, data, options);
  if (choice === "merge" && theirs) return { theirs };
  return choice === "theirs" ? "done" : undefined;
}

/** @param {string} path @param {Znode | undefined} base @param {Data} data */
async function write(path, base, data) {
  try {
    const value = { path, ...encode(data) };
    await (base ? transact([{ op: "set", ...value, mzxid: base.stat.mzxid }]) : create(value));
    return /** @type {const} */ ("saved");
  } catch (error) {
    if (!isProblem(error, "BAD_VERSION", "NO_NODE", "NODE_EXISTS")) throw error;
    const theirs = await getZnode(path);
    // An earlier attempt without a response may have succeeded.
    return theirs && areEqual(theirs.data, data) ? /** @type {const} */ ("saved") : { theirs };
  }
}

/**
 * @param {string} path @param {Znode | undefined} base @param {Znode} theirs @param {Data} data
 * @param {{ canMerge?: boolean }} options
 */
async function askAboutConflict(path, base, theirs, data, { canMerge }) {
  const [common, other, mine] = await Promise.all([
    openContent(base?.data ?? null),
    openContent(theirs.data),
    openContent(data),
  ]);
  const { version, mtime_ms: time } = theirs.stat;
  const body = [
    note("warn", "Nothing was saved. Each side shows its change to the version that you started from."),
    h.div(
      { class: "sides" },
      h.div(h.h3(`Theirs: version ${version}, ${format.ago(time)}`), contentDiff(common, other)),
      h.div(h.h3("Mine"), contentDiff(common, mine)),
    ),
  ];
  const choices = [
    { label: "Take theirs", run: () => "theirs" },
    { label: "Save mine", run: () => "mine", isDangerous: true },
    ...(canMerge ? [{ label: "Merge by hand", run: () => "merge" }] : []),
  ];
  return ask({ title: `Another client has changed ${path}`, body, choices, isWide: true });
}
