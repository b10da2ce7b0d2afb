// The screen "Watch": the changes of a znode or a subtree as they happen.

import { isOutage } from "../api/request.js";
import { Watch } from "../api/watch.js";
import { typedPath } from "../data/paths.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { liveBadge } from "../ui/live.js";
import {
  button,
  changeBadge,
  checkbox,
  empty,
  failure,
  filterField,
  muted,
  nameInput,
  note,
  table,
} from "../ui/parts.js";
import { go, link, linkWith, replaceRoute } from "../ui/route.js";
import { Latest, poll } from "../ui/timing.js";

/** @typedef {{ key: string, timeMs: number, type: string, path: string, zxid: string, value: string }} Entry */

const KEPT_MAX = 5000;
const SHOWN_MAX = 100;
const VALUE_CHARACTERS_MAX = 200;

/** @type {import("../ui/route.js").Screen} */
export function watchScreen(root, signal) {
  const path = nameInput({ "aria-label": "Path", class: "mono grow" });
  const recursive = h.input({ type: "checkbox", onchange: () => form.requestSubmit() });
  const form = h.form({ class: "row toolbar" }, path, checkbox("With all below it", recursive), h.button("Apply"));
  const filter = filterField("Filter by path, value or kind", (text) => replaceRoute(linkWith({ filter: text })));
  const live = liveBadge(signal);
  const [controls, list] = [h.div({ class: "row" }), h.div({ class: "stack" })];
  const head = h.div(
    { class: "row toolbar" },
    h.h1("Watch"),
    live.element,
    h.span({ class: "grow" }),
    filter.element,
    controls,
  );
  root.append(h.div({ class: "page" }, head, form, list));
  const watches = new Latest(signal);
  /** @type {Entry[]} Oldest first. */
  let entries = [];
  /** @type {{ entries: Entry[], received: number } | undefined} What is shown during a pause. */
  let paused;
  let [watched, received, gaps] = ["", 0, 0];
  /** @type {unknown} */
  let problem;
  const drawSoon = poll(async () => drawAll(), 60_000, signal);

  function drawAll() {
    const text = filter.input.value.toLowerCase();
    const all = paused?.entries ?? entries;
    const matching = all.filter(({ type, path, value }) => `${type} ${path} ${value}`.toLowerCase().includes(text));
    const toggle = () => ((paused = paused ? undefined : { entries: [...entries], received }), drawAll());
    const clear = () => (([entries, paused, gaps] = [[], undefined, Math.min(gaps, 1)]), drawAll());
    draw(controls, button(paused ? "Resume" : "Pause", toggle), button("Clear", clear));
    const rows = matching
      .slice(-SHOWN_MAX)
      .reverse()
      .map(({ key, timeMs, type, path, zxid, value }) => {
        const target = h.a({ href: link("tree", path, { tab: type === "deleted" ? "history" : null }) }, path);
        return {
          key,
          cells: [
            format.time(timeMs).slice(11),
            changeBadge(type),
            target,
            value && h.code(value),
            h.code(muted(zxid)),
          ],
        };
      });
    const none =
      all.length > 0
        ? empty("No change matches")
        : empty(
            "Waiting for changes",
            "They appear here as clients make them. Earlier ones are in the History of each znode.",
          );
    draw(
      list,
      problem !== undefined && !isOutage(problem) && failure(problem),
      gaps > 1 && note("warn", "Some changes are missing: the server no longer had them when the connection was back."),
      paused &&
        note(
          "plain",
          `Paused. ${format.count(received - paused.received, "newer change")} will be shown when you resume.`,
        ),
      rows.length > 0
        ? h.div({ class: "card events" }, table("Changes", ["Time", "Kind", "Path", "Value", "Zxid"], rows))
        : none,
      matching.length > SHOWN_MAX &&
        h.p({ class: "muted" }, `The filter also finds older changes, among the last ${format.number(KEPT_MAX)}.`),
    );
  }

  /** @param {Api.Event} event */
  function onEvent({ type, path, zxid, stat, data, encoding }) {
    const text = encoding === "base64" ? `${format.size(stat.data_length)} of binary data` : (data ?? "");
    // A part of a string would keep the whole string in memory.
    const value = [...format.clip(text, VALUE_CHARACTERS_MAX)].join("");
    entries.push({
      key: String(received++),
      timeMs: type === "deleted" ? Date.now() : stat.mtime_ms,
      type,
      path,
      zxid,
      value,
    });
    if (entries.length >= 1.2 * KEPT_MAX) entries = entries.slice(-KEPT_MAX);
    drawSoon();
  }

  /** @param {unknown} next */
  function onState(next) {
    live.onState(next);
    if (next !== problem) drawSoon();
    problem = next;
  }

  form.onsubmit = (event) => {
    event.preventDefault();
    go(linkWith({ recursive: recursive.checked ? null : "false" }, typedPath(path.value)));
  };
  return (route) => {
    const isRecursive = route.parameters.get("recursive") !== "false";
    if (document.activeElement !== filter.input) filter.input.value = route.parameters.get("filter") ?? "";
    if (watched !== `${isRecursive} ${route.path}`) {
      [watched, path.value, recursive.checked] = [`${isRecursive} ${route.path}`, route.path, isRecursive];
      [entries, paused, gaps, problem] = [[], undefined, 0, undefined];
      // The first gap is the time before the watch.
      const onGap = () => (gaps++, drawSoon());
      new Watch({ recursive: isRecursive, data: true }, { onEvent, onGap, onState }, watches.start()).add(route.path);
    }
    drawAll();
  };
}
