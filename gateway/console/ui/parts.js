// Small parts that all screens share.

import { Problem } from "../api/request.js";
import { runAction } from "./actions.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { icon } from "./icons.js";
import { debounce } from "./timing.js";

/** @import { Child, Properties } from "./dom.js" */
/** @typedef {"plain" | "good" | "warn" | "bad" | "accent"} Tone */

const MANUAL = "https://github.com/quorate/quorate/blob/main/docs/";

/**
 * A button whose action may fail: the failure becomes a notice.
 * @param {Child} label @param {() => unknown} action @param {Properties} [properties]
 */
export function button(label, action, properties = {}) {
  const onclick = () => runAction(action).catch(notifyFailure);
  return h.button({ type: "button", onclick, ...properties }, label);
}

/**
 * @param {Parameters<typeof icon>[0]} name @param {string} label @param {() => unknown} action
 * @param {Properties} [properties]
 */
export function iconButton(name, label, action, properties = {}) {
  return button(icon(name), action, { class: "quiet square", "aria-label": label, title: label, ...properties });
}

/** @param {Child} text @param {Tone} [tone] */
export const badge = (text, tone = "plain") => h.span({ class: `badge ${tone}` }, text);

/** @param {string} type `created`, `changed` or `deleted` */
export const changeBadge = (type) => badge(type, type === "created" ? "good" : type === "deleted" ? "bad" : "accent");

/** @param {Child[]} content */
export const muted = (...content) => h.span({ class: "muted" }, ...content);

/** @param {Tone} tone @param {Child[]} content */
export function note(tone, ...content) {
  return h.div({ class: `note ${tone}` }, ["warn", "bad"].includes(tone) && icon("warning"), h.div(...content));
}

/** Says what has failed. @param {unknown} error */
export function failure(error) {
  return h.div({ role: "alert" }, note("bad", describe(error)));
}

/** @param {unknown} error */
export function describe(error) {
  const text = format.sentence(error instanceof Error ? error.message : String(error));
  const isUnknown = error instanceof Problem && error.maybeApplied;
  return isUnknown ? `${text} The change may have been made: check that before you repeat it.` : text;
}

/** What a place shows while it has no content. @param {string} title @param {Child[]} advice */
export function empty(title, ...advice) {
  return h.div({ class: "empty" }, h.p(h.strong(title)), advice.some(Boolean) && h.p(...advice));
}

export const loading = () => h.p({ class: "loading muted" }, "Loading…");

/** A link to a page of the manual. @param {string} page @param {string} text */
export const manual = (page, text) => h.a({ href: MANUAL + page, target: "_blank", rel: "noreferrer" }, text);

/**
 * A table, which becomes a list of cards on a narrow screen. An empty heading is that of the buttons.
 * @param {string} label @param {string[]} headings @param {{ key: string, cells: Child[] }[]} rows
 */
export function table(label, headings, rows) {
  const head = headings.map((text) => h.th({ scope: "col" }, text || h.span({ class: "unseen" }, "Actions")));
  const body = rows.map(({ key, cells }) => {
    return h.tr(
      { "data-key": key },
      cells.map((cell, at) => h.td({ "data-label": headings[at] }, h.div(cell))),
    );
  });
  return h.table({ "aria-label": label }, h.thead(h.tr(head)), h.tbody(body));
}

/** Names with their values. @param {([string, Child] | false)[]} entries */
export function facts(entries) {
  return h.dl(entries.map((entry) => entry && h.div(h.dt(entry[0]), h.dd(entry[1]))));
}

/** The first few of `total` paths. @param {string[]} paths */
export function pathList(paths, total = paths.length) {
  const items = paths.slice(0, 8).map((path) => h.li(h.code(path)));
  const rest = total - items.length;
  return h.ul({ class: "paths" }, items, rest > 0 && h.li({ class: "muted" }, `and ${format.number(rest)} more`));
}

/** How much of a limit is used. @param {number} used @param {number | null | undefined} limit */
export function usage(used, limit, show = format.number) {
  if (limit == null) return h.span(show(used), muted(", no limit"));
  const text = `${show(used)} of ${show(limit)}`;
  const bar = h.meter({ value: used, max: limit, high: limit * 0.9, optimum: 0, "aria-hidden": "true" });
  return h.span({ class: "usage" }, text, bar);
}

/** @param {string} label @param {HTMLElement} control @param {Child} [hint] */
export function field(label, control, hint) {
  return h.label({ class: "field" }, h.span(label), control, hint && h.small(hint));
}

/** @param {string} label @param {HTMLInputElement} input */
export const checkbox = (label, input) => h.label({ class: "choice" }, input, label);

/** A field for a path or a name. @param {Properties} properties */
export function nameInput(properties) {
  return h.input({ class: "mono", autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...properties });
}

/**
 * A field that searches or filters while the user types.
 * @param {string} label @param {(text: string) => void} onText
 */
export function filterField(label, onText) {
  const input = nameInput({
    type: "search",
    class: null,
    placeholder: label,
    "aria-label": label,
    "aria-keyshortcuts": "/",
  });
  input.oninput = debounce(() => input.isConnected && onText(input.value));
  return { input, element: h.div({ class: "search" }, icon("search"), input) };
}

/** The place of notices. Screen readers announce them. */
export const notices = h.div({ id: "notices", role: "status" });

/** Reports that an action is done. @param {string} text */
export function notify(text) {
  const notice = h.div({ class: "notice" }, icon("check"), text);
  notices.replaceChildren(notice);
  setTimeout(() => notice.remove(), 5000);
}

/** Shows the progress of long work; without a text, removes it. @param {string} [text] */
export function inform(text) {
  notices.replaceChildren(...(text ? [h.div({ class: "notice", "aria-hidden": "true" }, text)] : []));
}

/** Reports a failure, until the user closes the notice. @param {unknown} error */
export function notifyFailure(error) {
  if (error instanceof DOMException && error.name === "AbortError") return;
  const close = iconButton("close", "Close", () => notices.replaceChildren());
  notices.replaceChildren(h.div({ class: "notice bad" }, icon("warning"), describe(error), close));
}
