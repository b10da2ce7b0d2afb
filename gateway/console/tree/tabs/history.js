// The tab "History": the changes that the server still has, each with its differences.

import { getHistory } from "../../api/znodes.js";
import { areEqual, decode } from "../../data/bytes.js";
import { openContent } from "../../data/content.js";
import { contentDiff } from "../../ui/diff-view.js";
import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { button, changeBadge, empty, failure, loading, manual, muted } from "../../ui/parts.js";
import { save } from "../actions/save.js";

/** @import { Data } from "../../data/bytes.js" */

/** The number of changes that are shown at first, and that "Show older changes" adds. */
const STEP = 20;

/** @type {import("../panel.js").Tab} */
export function historyTab(root, subject, signal) {
  let wanted = STEP;
  /** @type {string | undefined} What the present list depends on. */
  let shownFor;
  let isLoading = false;
  draw(root, loading());

  async function update() {
    const state = [subject.znode?.stat.mzxid, mayRestore(), wanted].join();
    if (state === shownFor || isLoading) return;
    isLoading = true;
    try {
      const { changes, hasMore } = await read(subject.path, wanted, signal);
      const items = await Promise.all(changes.map((change, at) => item(change, changes[at + 1], hasMore)));
      const more = button("Show older changes", () => ((wanted += STEP), update()), { "data-key": "more" });
      const limit = [
        "Servers keep only the newest changes of all znodes together, so a busy ensemble ",
        manual("using/search.md#history-of-a-znode", "forgets sooner"),
        ".",
      ];
      if (signal.aborted) return;
      if (items.length === 0) draw(root, empty("No recent changes", limit));
      else draw(root, h.ol({ class: "history" }, items), hasMore ? more : h.p({ class: "muted" }, limit));
      shownFor = state;
    } catch (error) {
      if (!signal.aborted) draw(root, failure(error));
    } finally {
      isLoading = false;
    }
    // The znode may have changed meanwhile.
    if (shownFor === state) update();
  }

  const mayRestore = () => (subject.znode ? subject.allows("w") : subject.allowsCreating());

  /** @param {string} label @param {Data} data */
  function restore(label, data) {
    const isPresent = subject.znode && areEqual(subject.znode.data, data);
    const run = async () => (await save(subject.path, subject.znode, data), subject.refresh());
    return mayRestore() && !isPresent && button(label, run, { class: "small" });
  }

  /** @param {Api.PastChange} change @param {Api.PastChange | undefined} older @param {boolean} hasMore */
  async function item(change, older, hasMore) {
    const { type, zxid, index, stat } = change;
    const source = type === "created" ? {} : (change.previous ?? older);
    const [before, after] = [source ? decode(source) : null, decode(change)];
    const isDeletion = type === "deleted";
    const head = h.div(
      { class: "row" },
      changeBadge(type),
      !isDeletion && [h.strong(`Version ${stat.version}`), h.span(format.time(stat.mtime_ms))],
      muted("zxid ", h.code(zxid)),
      h.span({ class: "grow" }),
      !older && !hasMore && before && restore("Restore the value before", before),
      !isDeletion && restore(`Restore version ${stat.version}`, after),
    );
    const [was, is] = await Promise.all([openContent(before), openContent(after)]);
    const hasDiff = was.bytes.length + is.bytes.length > 0;
    const remark = !source && h.p({ class: "muted" }, "The value before was null, or is not kept.");
    return h.li({ "data-key": `${zxid}.${index}` }, head, remark, hasDiff && contentDiff(was, is));
  }

  return update;
}

/**
 * A page may be empty although older changes follow.
 * @param {string} path @param {number} wanted @param {AbortSignal} signal
 */
async function read(path, wanted, signal) {
  /** @type {Api.PastChange[]} */
  const changes = [];
  /** @type {string | null | undefined} */
  let token;
  do {
    const page = await getHistory(path, { limit: Math.min(wanted - changes.length, 1000), page_token: token }, signal);
    changes.push(...page.changes);
    token = page.next_page_token;
  } while (token && changes.length < wanted);
  return { changes, hasMore: token != null };
}
