// `TreeList`: shows a tree as one flat list with rows of a fixed height, of which only those on the screen are
// elements.

import { readable } from "../data/names.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { icon } from "../ui/icons.js";
import { describe } from "../ui/parts.js";
import { debounce, oncePerFrame } from "../ui/timing.js";
import { draftOf, isChanged } from "./drafts.js";
import { CHILDREN_MAX } from "./model.js";

/** @import { Row, Tree } from "./model.js" */
/**
 * @typedef {object} Listener
 * @property {(path: string, isByKey: boolean) => void} onSelect
 * @property {() => void} onEnter
 * @property {() => void} onMarks
 */

/** The height of `.tree-row`. */
const ROW_PX = 28;
const EXTRA_ROWS = 12;
/** Letters that are typed within this time are one name. */
const TYPING_MS = 700;

export class TreeList {
  /** @type {Set<string>} The marked paths. */
  marks = new Set();
  element = h.div({ class: "tree", role: "tree", "aria-label": "Znodes", tabindex: 0 });
  #content = h.div({ role: "none" });
  /** @type {Map<Row, HTMLElement>} */
  #shown = new Map();
  /** @type {WeakMap<HTMLElement, string>} What each element shows. */
  #contents = new WeakMap();
  /** @type {Row | undefined} The selected row. */
  #current;
  /** @type {Row | undefined} The start of a range of marks. */
  #lastMarked;
  #typed = { text: "", at: 0 };
  #nextId = 0;
  #tree;
  #listener;

  drawSoon = oncePerFrame(() => this.#draw());
  /** A key that is held down loads only the znode at which it stops. */
  /** @type {Row | undefined} The selected row, while keys have moved on to a row that is not selected yet. */
  #left;
  #selectSoon = debounce(() => {
    this.#left = undefined;
    if (this.#current && this.element.isConnected) this.#listener.onSelect(this.#current.path, true);
  }, 80);

  /** @param {Tree} tree @param {Listener} listener */
  constructor(tree, listener) {
    this.#tree = tree;
    this.#listener = listener;
    this.element.append(this.#content);
    this.element.onscroll = this.drawSoon;
    this.element.onkeydown = (event) => this.#onKey(event);
    new ResizeObserver(this.drawSoon).observe(this.element);
  }

  get currentPath() {
    return this.#current?.path;
  }

  /** Selects a row, and scrolls to it. @param {Row | undefined} row */
  show(row) {
    this.#current = row;
    this.#draw();
    const top = row ? this.#tree.rows.indexOf(row) * ROW_PX : -1;
    const { scrollTop, clientHeight } = this.element;
    const nearest = Math.min(top, Math.max(scrollTop, top + ROW_PX - clientHeight));
    if (top >= 0)
      this.element.scrollTop = Math.abs(nearest - scrollTop) > clientHeight ? top - clientHeight / 2 : nearest;
  }

  /** Shows the row of the address, unless a key has left it since. @param {Row | undefined} row */
  showSelected(row) {
    if (!row || row !== this.#left) this.show(row);
  }

  #draw() {
    const { rows } = this.#tree;
    this.#content.style.height = `${rows.length * ROW_PX}px`;
    this.element.classList.toggle("marking", this.marks.size > 0);
    const first = Math.max(0, Math.floor(this.element.scrollTop / ROW_PX) - EXTRA_ROWS);
    const onScreen = rows.slice(first, first + Math.ceil(this.element.clientHeight / ROW_PX) + 2 * EXTRA_ROWS);
    const places = new Map(onScreen.map((row, at) => [row, first + at]));
    // Screen readers need the selected row even if it is not on the screen.
    const current = this.#current && !places.has(this.#current) ? rows.indexOf(this.#current) : -1;
    if (this.#current && current >= 0) places.set(this.#current, current);
    for (const [row, element] of this.#shown) {
      if (places.has(row)) continue;
      element.remove();
      this.#shown.delete(row);
    }
    let next = this.#content.firstChild;
    for (const [row, index] of [...places].sort((one, other) => one[1] - other[1])) {
      const element = this.#shown.get(row) ?? this.#create(row);
      this.#update(element, row, index);
      if (element === next) next = next.nextSibling;
      else this.#content.insertBefore(element, next);
    }
    const active = this.#current && this.#shown.get(this.#current);
    if (active) this.element.setAttribute("aria-activedescendant", active.id);
    else this.element.removeAttribute("aria-activedescendant");
    this.#tree.setOnScreen(onScreen);
  }

  /** @param {Row} row */
  #create(row) {
    const id = `row-${this.#nextId++}`;
    const element = h.div({ class: "tree-row", role: "treeitem", id, "aria-label": readable(row.name) });
    element.style.setProperty("--depth", String(row.depth));
    element.onclick = (event) => this.#onClick(event, row);
    this.#shown.set(row, element);
    return element;
  }

  /** @param {HTMLElement} element @param {Row} row @param {number} index */
  #update(element, row, index) {
    const { path, stat, listing, childCount } = row;
    const siblings = row.parent?.listing;
    const draft = draftOf(path);
    element.style.top = `${index * ROW_PX}px`;
    element.ariaLevel = String(row.depth + 1);
    element.ariaPosInSet = String((siblings?.indexOf(row.name) ?? 0) + 1);
    element.ariaSetSize = String(!siblings ? 1 : siblings.isComplete ? siblings.rows.length : -1);
    element.ariaExpanded = childCount || listing?.rows.length ? String(listing !== undefined) : null;
    element.ariaSelected = String(row === this.#current);
    element.ariaChecked = String(this.marks.has(path));
    const isCut = listing && !listing.isComplete && listing.rows.length >= CHILDREN_MAX;
    const warning = isCut
      ? "Not all children are shown: use the search"
      : listing?.problem && describe(listing.problem);
    const isEdited = draft && isChanged(draft);
    // Most frames change no row's content.
    const content = [
      element.ariaExpanded,
      element.ariaChecked,
      childCount,
      stat?.ephemeral_owner,
      isEdited,
      row.isDenied,
      warning,
    ].join();
    if (this.#contents.get(element) === content) return;
    this.#contents.set(element, content);
    draw(
      element,
      h.span({ class: "twist" }, element.ariaExpanded && icon("chevron")),
      h.span({ class: "name", title: row.name }, readable(row.name)),
      stat?.ephemeral_owner && h.span({ class: "sign", title: "Ephemeral" }, icon("bolt")),
      isEdited && h.span({ class: "sign", title: "Has changes that are not saved" }, icon("edit")),
      row.isDenied && h.span({ class: "sign", title: "You may not read it" }, icon("lock")),
      !row.isDenied && typeof warning === "string" && h.span({ class: "sign", title: warning }, icon("warning")),
      h.span({ class: "count", "data-count": childCount ? format.number(childCount) : null }),
      h.span({ class: "mark", title: "Mark" }, h.span(this.marks.has(path) && icon("check"))),
    );
  }

  /** @param {MouseEvent} event @param {Row} row */
  #onClick(event, row) {
    const part = event.target instanceof Element ? event.target : undefined;
    if (part?.closest(".mark") || event.shiftKey || event.ctrlKey || event.metaKey)
      return this.#mark(row, event.shiftKey);
    if (part?.closest(".twist") && row.listing && row.childCount) return this.#tree.close(row);
    if (row.childCount !== 0) this.#tree.open(row);
    if (part?.closest(".twist") && row.childCount) return;
    this.show(row);
    this.#listener.onSelect(row.path, false);
  }

  /** @param {Row} row @param {boolean} isRange */
  #mark(row, isRange) {
    const { rows } = this.#tree;
    const [from, to] = [rows.indexOf(this.#lastMarked ?? row), rows.indexOf(row)];
    const range = isRange && from >= 0 ? rows.slice(Math.min(from, to), Math.max(from, to) + 1) : [row];
    const isMarked = this.marks.has(row.path);
    for (const { path } of range) this.marks[isMarked ? "delete" : "add"](path);
    this.#lastMarked = row;
    this.#listener.onMarks();
    this.drawSoon();
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const { rows } = this.#tree;
    const at = Math.max(0, this.#current ? rows.indexOf(this.#current) : 0);
    const row = rows[at] ?? this.#tree.root;
    const page = Math.floor(this.element.clientHeight / ROW_PX) - 1;
    const steps = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -Infinity, End: Infinity };
    const step = /** @type {Record<string, number>} */ (steps)[event.key];
    if (step !== undefined) this.#moveTo(rows[Math.max(0, Math.min(rows.length - 1, at + step))]);
    else if (event.key === "ArrowRight" && !row.listing) this.#tree.open(row);
    else if (event.key === "ArrowRight") this.#moveTo(row.listing?.rows[0]);
    else if (event.key === "ArrowLeft" && row.listing?.rows.length) this.#tree.close(row);
    else if (event.key === "ArrowLeft") this.#moveTo(row.parent);
    else if (event.key === " ") this.#mark(row, event.shiftKey);
    else if (event.key === "Enter") (this.#listener.onSelect(row.path, true), this.#listener.onEnter());
    else if (/^[^/?]$/.test(event.key)) this.#moveTo(this.#findTyped(event, at));
    else return;
    event.preventDefault();
  }

  /** @param {KeyboardEvent} event @param {number} at */
  #findTyped({ key, timeStamp }, at) {
    const text = (timeStamp - this.#typed.at < TYPING_MS ? this.#typed.text : "") + key.toLowerCase();
    this.#typed = { text, at: timeStamp };
    const start = text.length > 1 ? at : at + 1;
    const fits = (/** @type {Row} */ row) => readable(row.name).toLowerCase().startsWith(text);
    return this.#tree.rows.slice(start).find(fits) ?? this.#tree.rows.find(fits);
  }

  /** @param {Row | undefined} row */
  #moveTo(row) {
    if (!row) return;
    this.#left ??= this.#current;
    this.show(row);
    this.#selectSoon();
  }
}
