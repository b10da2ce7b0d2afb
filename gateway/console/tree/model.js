// `Tree`: the open part of the tree, which follows the changes on the servers.
//
// An open znode's children are listed once, and then updated by events, starting at the zxid of the list's first page.
// Lists have only names. Stats are read for the few rows that are on the screen.

import { isProblem } from "../api/request.js";
import { Watch, WATCHED_PATHS_MAX } from "../api/watch.js";
import { getChildren, readAll } from "../api/znodes.js";
import { childOf, nameOf, namesOf, parentOf } from "../data/paths.js";
import { poll } from "../ui/timing.js";

/** A short first page shows rows at once. */
const FIRST_PAGE = 500;
/** More rows would exceed the height that browsers allow for an element. */
export const CHILDREN_MAX = 500_000;
/** No event tells that a closed znode has got children. */
const STATS_INTERVAL_MS = 3000;

/** A znode. */
export class Row {
  /** @type {Api.Stat | undefined} */
  stat;
  /** The caller may not read it. */
  isDenied = false;
  /** @type {Listing | undefined} Present while the row is open. */
  listing;

  /** @param {string} name @param {Row} [parent] */
  constructor(name, parent) {
    this.name = name;
    this.parent = parent;
    /** @type {number} */
    this.depth = parent ? parent.depth + 1 : 0;
  }

  /** @returns {string} */
  get path() {
    return this.parent ? childOf(this.parent.path, this.name) : "/";
  }

  /** `undefined` while that is unknown. */
  get childCount() {
    return this.listing?.isComplete ? this.listing.rows.length : this.stat?.num_children;
  }
}

/** The children of an open row. */
export class Listing {
  /** @type {Row[]} Ordered by name. */
  rows = [];
  isComplete = false;
  /** @type {unknown} Why the list is not up to date. */
  problem;
  /** The parent's `pzxid` in the list. */
  pzxid = "";
  loading = new AbortController();
  /** Ends with the present attempt to load the list. */
  loaded = Promise.resolve();

  /** The index at which the name is, or would be. @param {string} name */
  indexOf(name) {
    let [low, high] = [0, this.rows.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (/** @type {Row} */ (this.rows[middle]).name < name) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** @param {string} name */
  find(name) {
    const row = this.rows[this.indexOf(name)];
    return row?.name === name ? row : undefined;
  }
}

export class Tree {
  root = new Row("/");
  /** Called after each change. */
  onChange = () => {};
  /** @type {Map<string, Row>} */
  #open = new Map();
  /** @type {Row[] | undefined} */
  #rows;
  /** @type {Row[]} */
  #onScreen = [];
  #watch;
  #readStatsSoon;
  #signal;

  /** @param {(problem: unknown) => void} onState @param {AbortSignal} signal */
  constructor(onState, signal) {
    this.#signal = signal;
    const onGap = () => this.#watch.paths.forEach((path) => this.#reload(path));
    this.#watch = new Watch({ children: true }, { onEvent: this.#apply.bind(this), onGap, onState }, signal);
    this.#readStatsSoon = poll(() => this.#readStats().catch(() => {}), STATS_INTERVAL_MS, signal);
    this.open(this.root);
  }

  /** All rows from top to bottom. */
  get rows() {
    if (this.#rows) return this.#rows;
    /** @type {Row[]} */
    const rows = [];
    const add = (/** @type {Row} */ row) => {
      rows.push(row);
      if (row.listing) for (const child of row.listing.rows) add(child);
    };
    add(this.root);
    return (this.#rows = rows);
  }

  /** @param {Row[]} rows */
  setOnScreen(rows) {
    const hasNew = rows.some((row) => !row.stat && !this.#onScreen.includes(row));
    this.#onScreen = rows;
    if (hasNew) this.#readStatsSoon();
  }

  /** Shows the effects of the user's own change at once. */
  refresh() {
    this.#readStatsSoon();
  }

  /** @param {Row} row */
  open(row) {
    if (row.listing) return;
    row.listing = new Listing();
    this.#open.set(row.path, row);
    this.#reload(row.path);
    this.#changed();
  }

  /** @param {Row} row */
  close(row) {
    if (!row.listing) return;
    for (const child of row.listing.rows) this.close(child);
    row.listing.loading.abort();
    row.listing = undefined;
    this.#open.delete(row.path);
    this.#watch.remove(row.path);
    this.#changed();
  }

  /** The row of a znode whose ancestors are open. @param {string} path */
  find(path) {
    return path === "/" ? this.root : this.#open.get(parentOf(path))?.listing?.find(nameOf(path));
  }

  /** Opens the ancestors of a znode. Returns its row, if it exists. @param {string} path @param {AbortSignal} signal */
  async reveal(path, signal) {
    /** @type {Row | undefined} */
    let row = this.root;
    for (const name of namesOf(path)) {
      if (!row || signal.aborted) return undefined;
      this.open(row);
      /** @type {Listing | undefined} */
      const listing = row.listing;
      if (!listing?.find(name)) await listing?.loaded;
      row = row.listing?.find(name);
    }
    return signal.aborted ? undefined : row;
  }

  #changed() {
    this.#rows = undefined;
    this.onChange();
  }

  /** @param {string} path */
  #reload(path) {
    const row = this.#open.get(path);
    const listing = row?.listing;
    if (!row || !listing) return;
    this.#watch.remove(path);
    listing.loading.abort();
    listing.loading = new AbortController();
    const signal = AbortSignal.any([this.#signal, listing.loading.signal]);
    listing.problem = undefined;
    listing.loaded = this.#load(row, listing, signal).catch((error) => {
      if (signal.aborted) return;
      listing.problem = error;
      if (isProblem(error, "NO_AUTH", "NO_NODE")) this.#replace(listing, []);
      this.#changed();
    });
  }

  /** @param {Row} row @param {Listing} listing @param {AbortSignal} signal */
  async #load(row, listing, signal) {
    const first = await getChildren(row.path, { limit: FIRST_PAGE }, signal);
    // The rows of an earlier list stay until the new one is complete.
    const rows = listing.rows.length === 0 ? listing.rows : [];
    let page = first;
    for (;;) {
      signal.throwIfAborted();
      for (const { name } of page.children) rows.push(listing.find(name) ?? new Row(name, row));
      this.#changed();
      if (!page.next_page_token || rows.length >= CHILDREN_MAX) break;
      page = await getChildren(row.path, { page_token: page.next_page_token }, signal);
    }
    this.#replace(listing, rows);
    listing.isComplete = !page.next_page_token;
    listing.pzxid = first.stat.pzxid;
    if (page.next_page_token) return;
    // The lists that lose their watch are compared with their stats instead.
    const [oldest] = this.#watch.paths;
    if (oldest && this.#watch.paths.length === WATCHED_PATHS_MAX) this.#watch.remove(oldest);
    this.#watch.add(row.path, first.zxid);
  }

  /** @param {Listing} listing @param {Row[]} rows */
  #replace(listing, rows) {
    const open = listing.rows.filter((row) => row.listing);
    listing.rows = rows;
    for (const row of open) if (listing.find(row.name) !== row) this.close(row);
    this.#changed();
  }

  /** The list may already show the event. @param {Api.Event} event @param {string} parentPath */
  #apply({ type, path, zxid }, parentPath) {
    const parent = this.#open.get(parentPath);
    if (!parent?.listing || path === parentPath) return;
    const { listing } = parent;
    const name = nameOf(path);
    const present = listing.find(name);
    if (type === "created" && !present) {
      listing.rows.splice(listing.indexOf(name), 0, new Row(name, parent));
    } else if (type === "deleted" && present) {
      this.close(present);
      listing.rows.splice(listing.indexOf(name), 1);
    }
    listing.pzxid = zxid;
    this.#changed();
  }

  async #readStats() {
    const watched = this.#watch.paths;
    const rows = this.#onScreen;
    const results = await readAll(
      rows.map((row) => ({ op: "exists", path: row.path })),
      this.#signal,
    );
    for (const [at, row] of rows.entries()) {
      row.stat = results[at]?.stat ?? undefined;
      row.isDenied = results[at]?.error?.code === "NO_AUTH";
    }
    // A list without a watch is loaded again if it has failed or has changed.
    const others = [...this.#open.values()].filter(({ path, listing }) => {
      return !watched.includes(path) && (listing?.isComplete || listing?.problem);
    });
    const stats = await readAll(
      others.map(({ path }) => ({ op: "exists", path })),
      this.#signal,
    );
    for (const [at, { path, listing }] of others.entries()) {
      const pzxid = stats[at]?.stat?.pzxid;
      if (pzxid && (listing?.problem || pzxid !== listing?.pzxid)) this.#reload(path);
    }
    this.onChange();
  }
}
