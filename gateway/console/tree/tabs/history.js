// The tab "History": the transactions that have changed the znode or those below it, with their authors.

import { may } from "../../account/account.js";
import { getHistory } from "../../api/znodes.js";
import { areEqual, decode } from "../../data/bytes.js";
import { openContent } from "../../data/content.js";
import { contentDiff } from "../../ui/diff-view.js";
import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import {
  badge,
  button,
  changeBadge,
  checkbox,
  empty,
  failure,
  filterField,
  loading,
  manual,
  muted,
} from "../../ui/parts.js";
import { linkWith } from "../../ui/route.js";
import { Latest } from "../../ui/timing.js";
import { authorName, authorView, isUndoable } from "../actions/past-changes.js";
import { save } from "../actions/save.js";
import { undo } from "../actions/undo.js";

/** The number of transactions that are shown at first and that a click adds. */
const STEP = 20;

/** The number of changes of one transaction that are shown at first, and that a click adds. */
const CHANGES_FIRST = 5;
const CHANGES_STEP = 200;

/** The number of pages that a click reads at most. Each has up to 1,000 changes, or about 1 MiB. */
const PAGES_MAX = 20;

/** @type {import("../panel.js").Tab} */
export function historyTab(root, subject, tabSignal) {
  const reads = new Latest(tabSignal);
  const withDescendants = h.input({ type: "checkbox", checked: true, onchange: () => show() });
  const refresh = button("Refresh", () => show(), { class: "small" });
  const list = h.div(loading());
  const filter = { author: "", path: "" };
  const filterBy = (/** @type {keyof filter} */ key) =>
    filterField(`Filter by ${key}`, (text) => {
      filter[key] = text.toLowerCase();
      wanted = STEP;
      show(...loaded);
    }).element;
  const controls = [filterBy("author"), filterBy("path"), checkbox("With the znodes below", withDescendants), refresh];
  root.append(h.div({ class: "row history-filters" }, controls), list);
  /** @type {Map<string, number>} How many changes of a transaction the user has asked for. */
  const lengths = new Map();
  let wanted = STEP;
  /** @type {[changes?: Api.PastChange[], last?: Api.History]} */
  let loaded = [];
  /** Whether the user has asked to go on with the server's log where its memory ends. */
  let from_disk = false;

  /** @param {Api.PastChange} change */
  const matches = ({ author, path = "" }) =>
    authorName(author).toLowerCase().includes(filter.author) && path.toLowerCase().includes(filter.path);

  function searchLog() {
    from_disk = true;
    wanted += STEP;
    return show();
  }

  /**
   * Reads on after `last`, until the `wanted` transactions are complete.
   * @param {Api.PastChange[]} changes @param {Api.History} [last]
   */
  async function show(changes = [], last) {
    const signal = reads.start();
    const grouped = () =>
      [...Map.groupBy(changes, (change) => change.zxid).values()].filter((txn) => txn.some(matches));
    const busy = h.p({ class: "muted", role: "status" }, h.progress(), " Reading the server's log…");
    if (from_disk) list.append(busy);
    try {
      // A transaction is complete only when an older one follows.
      for (let pages = 0; pages < PAGES_MAX && last?.next_page_token !== null && grouped().length <= wanted; pages++) {
        const query = { recursive: withDescendants.checked, limit: 1000, page_token: last?.next_page_token, from_disk };
        last = await getHistory(subject.path, query, signal);
        changes = changes.concat(last.changes);
      }
      loaded = [changes, last];
      const txns = grouped();
      const shown = txns.slice(0, wanted);
      const hasPages = Boolean(last?.next_page_token);
      const redraw = () => show(changes, last);
      const items = await Promise.all(
        shown.map((txn) => transaction(txn, changes, hasPages && txn.at(-1) === changes.at(-1), redraw)),
      );
      if (signal.aborted) return;
      draw(
        list,
        items.length > 0 ? items : empty(changes.length > 0 ? "No matching changes" : "No recent changes"),
        hasPages || txns.length > wanted
          ? button("Show older changes", () => ((wanted += STEP), redraw()))
          : last?.may_continue_on_disk && button("Search the log for older changes", searchLog),
        limits(last, shown.flat()),
      );
    } catch (error) {
      if (signal.aborted) return;
      from_disk = false;
      draw(list, failure(error));
    } finally {
      busy.remove();
    }
  }

  /**
   * @param {Api.PastChange[]} changes Those of one transaction. @param {Api.PastChange[]} all
   * @param {boolean} mayGoOn @param {() => unknown} redraw
   */
  async function transaction(changes, all, mayGoOn, redraw) {
    const { zxid, time, author } = /** @type {Api.PastChange} */ (changes[0]);
    const length = lengths.get(zxid) ?? CHANGES_FIRST;
    const kinds = [...Map.groupBy(changes, (change) => change.type)];
    const counts = kinds.map(([type, same]) => `${format.number(same.length)} ${type}`).join(", ");
    const more = () => (lengths.set(zxid, length + CHANGES_STEP), redraw());
    const undoButton = (/** @type {string} */ label, /** @type {boolean} */ withLater) => {
      const run = async () => (await undo(subject.path, zxid, { withLater })) && (subject.refresh(), show());
      return button(label, run, { class: "small" });
    };
    const matching = changes.filter(matches);
    return h.section(
      { class: "transaction", "data-key": zxid },
      h.div(
        { class: "row" },
        h.h2(time ? format.time(Date.parse(time)) : "Transaction"),
        author && authorView(author),
        h.span({ class: "grow" }),
        may.write() &&
          changes.some(isUndoable) &&
          h.div({ class: "row" }, undoButton("Undo this change", false), undoButton("Undo from here on", true)),
      ),
      h.p({ class: "muted" }, "zxid ", h.code(zxid), `: ${mayGoOn ? "at least " : ""}${counts}`),
      h.ol({ class: "history" }, await Promise.all(matching.slice(0, length).map((change) => item(change, all)))),
      matching.length > length && button("Show more of this transaction", more, { class: "small" }),
    );
  }

  const mayRestore = () => (subject.znode ? subject.allows("w") : subject.allowsCreating());

  /** Offers to write the value of one change of the selected znode again. @param {Api.PastChange} change */
  function restoreButton(change) {
    const data = decode(change);
    const isPresent = subject.znode && areEqual(subject.znode.data, data);
    const run = async () => (await save(subject.path, subject.znode, data), subject.refresh());
    return mayRestore() && !isPresent && button(`Restore version ${change.stat.version}`, run, { class: "small" });
  }

  /** @param {Api.PastChange} change @param {Api.PastChange[]} all */
  async function item(change, all) {
    const { type, path, mode, stat } = change;
    const isSelected = path === subject.path;
    const before = dataBefore(change, all);
    const after = decode(change);
    const [was, is] = await Promise.all([openContent(before ?? null), openContent(after)]);
    const isSame = type === "changed" && before !== undefined && areEqual(before, after);
    const head = h.div(
      { class: "row" },
      changeBadge(type),
      isSelected ? h.strong(path) : h.a({ href: linkWith({ tab: "history" }, path) }, path),
      mode && mode !== "persistent" && badge(mode),
      isSelected &&
        type !== "deleted" && [muted(`Version ${stat.version}`), h.span({ class: "grow" }), restoreButton(change)],
    );
    return h.li(
      head,
      before === undefined && h.p({ class: "muted" }, "The server has restarted since, and lacks the value before."),
      isSame ? h.p({ class: "muted" }, "version only") : was.bytes.length + is.bytes.length > 0 && contentDiff(was, is),
    );
  }

  /** @type {string | undefined} What the present list depends on. */
  let shownFor;
  // Changes below the znode do not move the list while the user reads it, and no change repeats a search of the log.
  return () => {
    const state = [subject.znode?.stat.mzxid, mayRestore()].join();
    if (state !== shownFor && !from_disk) show();
    shownFor = state;
  };
}

/**
 * The data before a change; `undefined` if it is not known. A change that the server has read from its log has neither
 * that data nor a mode.
 * @param {Api.PastChange} change @param {Api.PastChange[]} all Newest first.
 */
function dataBefore(change, all) {
  const { type, path, mode, stat, previous } = change;
  if (previous) return decode(previous);
  if (mode || type === "created" || (type === "deleted" && stat.data_length === 0)) return null;
  const older = all.slice(all.indexOf(change) + 1).find((other) => other.path === path);
  return older && decode(older);
}

/** Says what the history lacks. @param {Api.History | undefined} last @param {Api.PastChange[]} shown */
function limits(last, shown) {
  const history = manual("using/history.md#how-far-back-the-history-goes", "history");
  const setting = manual("using/history.md#who-made-a-change", "record_authors");
  const start = last?.since_time && [format.time(Date.parse(last.since_time)), ", "];
  const place = last?.may_continue_on_disk ? " in the server's memory" : " of this server";
  const reach = ["The ", history, `${place} begins after `, start, "zxid ", h.code(last?.since_zxid), "."];
  const authors = [" Some authors are missing: the servers had the setting ", setting, " off."];
  return h.p({ class: "muted limits" }, reach, shown.some((change) => !change.author) && authors);
}
