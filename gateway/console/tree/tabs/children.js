// The children of the selected znode as a table, one page at a time.

import { getChildren, readAll } from "../../api/znodes.js";
import { decode } from "../../data/bytes.js";
import { openContent } from "../../data/content.js";
import { readable } from "../../data/names.js";
import { childOf } from "../../data/paths.js";
import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { button, failure, muted, table } from "../../ui/parts.js";
import { linkWith } from "../../ui/route.js";
import { poll } from "../../ui/timing.js";

/** @import { Child } from "../../ui/dom.js" */

const PAGE = 25;
/** Larger values are not fetched for the sake of their first line. */
const VALUE_BYTES_MAX = 16 * 1024;
const VALUE_CHARACTERS = 120;
/** The panel asks for an update much sooner. */
const INTERVAL_MS = 60_000;

/** @type {import("../panel.js").Tab} */
export function childrenTable(root, subject, signal) {
  /** The start of each page, from the second to the shown one. @type {string[]} */
  let tokens = [];
  /** The starts of the shown values; `undefined` for binary ones. @type {Map<string, string | undefined>} */
  let values = new Map();
  const keyOf = (/** @type {Api.Child} */ { name, stat }) => `${stat?.mzxid} ${name}`;
  const readSoon = poll(() => read().catch((error) => draw(root, failure(error))), INTERVAL_MS, signal);

  /** @returns {Promise<void>} */
  async function read() {
    if (!subject.znode?.stat.num_children) return draw(root);
    const at = tokens;
    const page = await getChildren(subject.path, { with: "stat", limit: PAGE, page_token: at.at(-1) }, signal);
    // The last children were deleted.
    if (page.children.length === 0 && at.length > 0) return turn(at.slice(0, -1));
    await readValues(page.children);
    const { children, next_page_token: next, stat } = page;
    const first = at.length * PAGE + 1;
    const range = `${format.number(first)} to ${format.number(first + children.length - 1)}`;
    const turner = (/** @type {string} */ label, /** @type {string[] | false} */ to) => {
      return button(label, () => to && turn(to), { class: "small", "aria-disabled": !to && "true" });
    };
    const isPaged = next !== null || at.length > 0;
    return draw(
      root,
      h.div(
        { class: "row toolbar" },
        h.h2({ class: "grow" }, "Children", isPaged && muted(`${range} of ${format.number(stat.num_children)}`)),
        h.a({ class: "button small", href: linkWith({ tab: "space" }) }, "Find the biggest subtrees"),
        isPaged && [turner("Previous", at.length > 0 && at.slice(0, -1)), turner("Next", !!next && [...at, next])],
      ),
      table("Children", ["Name", "Value", "Size", "Children", "Written"], children.map(rowOf)),
    );
  }

  /** @param {string[]} to */
  function turn(to) {
    tokens = to;
    readSoon();
  }

  /** Fetches only the values that have changed. @param {Api.Child[]} children */
  async function readValues(children) {
    const small = children.filter(({ stat }) => stat?.data_length && stat.data_length <= VALUE_BYTES_MAX);
    const missing = small.filter((child) => !values.has(keyOf(child)));
    const results = await readAll(
      missing.map(({ name }) => ({ op: "get", path: childOf(subject.path, name) })),
      signal,
    );
    for (const [at, child] of missing.entries()) {
      const { text } = await openContent(decode(results[at] ?? {}));
      values.set(keyOf(child), text && format.clip(text.replace(/\s+/g, " "), VALUE_CHARACTERS));
    }
    values = new Map(small.map((child) => [keyOf(child), values.get(keyOf(child))]));
  }

  /** @param {Api.Child} child @returns {{ key: string, cells: Child[] }} */
  function rowOf(child) {
    const { name, stat } = child;
    const link = h.a({ href: linkWith({}, childOf(subject.path, name)), title: name }, readable(name));
    if (!stat) return { key: name, cells: [link, muted("You may not read it"), "", "", ""] };
    const { data_length: bytes, num_children: children, mtime_ms: time } = stat;
    const text = values.get(keyOf(child));
    const cells = [
      link,
      bytes > 0 && (text === undefined ? muted(bytes > VALUE_BYTES_MAX ? "large" : "binary") : h.code(text)),
      bytes > 0 && format.size(bytes),
      children > 0 && format.number(children),
      time > 0 && h.span({ title: format.time(time) }, format.ago(time)),
    ];
    return { key: name, cells };
  }

  return readSoon;
}
