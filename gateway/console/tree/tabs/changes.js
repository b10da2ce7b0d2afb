// The tab "Changes": what has changed at and below the znode, grouped by transaction.

import { getHistory } from "../../api/znodes.js";
import { decode } from "../../data/bytes.js";
import { openContent } from "../../data/content.js";
import { contentDiff } from "../../ui/diff-view.js";
import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { button, changeBadge, empty, failure, loading, manual, muted } from "../../ui/parts.js";
import { linkWith } from "../../ui/route.js";
import { Latest } from "../../ui/timing.js";

/** The number of transactions that are shown at first and that a click adds, and of the changes shown of each. */
const STEP = 10;

/** The number of changes that a click adds to those of one transaction. */
const CHANGES_STEP = 200;

/** The number of pages that a click reads at most. Each has up to 1,000 changes, or about 1 MiB. */
const PAGES_MAX = 20;

/** @type {import("../panel.js").Tab} */
export function changesTab(root, { path }, tabSignal) {
  const reads = new Latest(tabSignal);
  /** @type {Map<string, number>} How many changes of a transaction the user has asked for. */
  const lengths = new Map();

  /** Reads on after `last`. @param {number} wanted @param {Api.PastChange[]} changes @param {Api.History} [last] */
  async function show(wanted = STEP, changes = [], last) {
    const signal = reads.start();
    const refresh = button("Refresh", () => show(), { class: "small" });
    const grouped = () => [...Map.groupBy(changes, (change) => change.zxid)];
    try {
      // A transaction is complete only when an older one follows.
      for (let pages = 0; pages < PAGES_MAX && last?.next_page_token !== null && grouped().length <= wanted; pages++) {
        last = await getHistory(path, { recursive: true, limit: 1000, page_token: last?.next_page_token }, signal);
        changes = changes.concat(last.changes);
      }
      const [txns, hasPages] = [grouped(), Boolean(last?.next_page_token)];
      const redraw = () => show(wanted, changes, last);
      const items = await Promise.all(
        txns.slice(0, wanted).map((txn) => transaction(...txn, hasPages && txn === txns.at(-1), redraw)),
      );
      if (signal.aborted) return;
      const history = manual("using/search.md#history-of-a-subtree", "history of this subtree");
      const reach = muted("The server has the ", history, " after zxid ", h.code(last?.since_zxid), ".");
      draw(
        root,
        h.p({ class: "row" }, reach, refresh),
        items.length > 0 ? items : empty("No recent changes"),
        (hasPages || txns.length > wanted) && button("Show older changes", () => show(wanted + STEP, changes, last)),
      );
    } catch (error) {
      if (!signal.aborted) draw(root, failure(error), refresh);
    }
  }

  /** @param {string} zxid @param {Api.PastChange[]} changes @param {boolean} mayGoOn @param {() => unknown} redraw */
  async function transaction(zxid, changes, mayGoOn, redraw) {
    const length = lengths.get(zxid) ?? STEP;
    const kinds = [...Map.groupBy(changes, (change) => change.type)];
    const counts = kinds.map(([type, all]) => `${format.number(all.length)} ${type}`).join(", ");
    const more = () => (lengths.set(zxid, length + CHANGES_STEP), redraw());
    return h.section(
      { class: "transaction", "data-key": zxid },
      h.h2(format.time(Date.parse(changes[0]?.time ?? ""))),
      h.p({ class: "muted" }, "zxid ", h.code(zxid), `: ${mayGoOn ? "at least " : ""}${counts}`),
      h.ol({ class: "history" }, await Promise.all(changes.slice(0, length).map(item))),
      changes.length > length && button("Show more of this transaction", more, { class: "small" }),
    );
  }

  draw(root, loading());
  show();
  // The list stays as it is while the user reads it.
  return () => {};
}

/** @param {Api.PastChange} change */
async function item(change) {
  const { type, path, previous } = change;
  const [was, is] = await Promise.all([openContent(previous ? decode(previous) : null), openContent(decode(change))]);
  const isSame = type === "changed" && previous?.data === change.data && previous?.encoding === change.encoding;
  return h.li(
    h.div({ class: "row" }, changeBadge(type), h.a({ href: linkWith({ tab: "history" }, path) }, path)),
    type !== "created" && !previous && h.p({ class: "muted" }, "The value before was null, or is not kept."),
    isSame ? h.p({ class: "muted" }, "version only") : was.bytes.length + is.bytes.length > 0 && contentDiff(was, is),
  );
}
