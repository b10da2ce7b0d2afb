// `Search`: the search field, and its results, which appear while the server finds them.

import { streamZnodes } from "../api/znodes.js";
import { encodingsOf, readable } from "../data/names.js";
import { nameOf, typedPath } from "../data/paths.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { button, empty, failure, filterField } from "../ui/parts.js";
import { go, linkWith, replaceRoute } from "../ui/route.js";
import { Latest, oncePerFrame } from "../ui/timing.js";

/** @import { Route } from "../ui/route.js" */
/** @typedef {{ truncated: boolean, unreadable: number }} End */

const MATCHES_MAX = 200;
/** Servers refuse a longer text. */
const TEXT_BYTES_MAX = 1024;

export class Search {
  #filter = filterField("Search names and values", () => this.#submit());
  #input = this.#filter.input;
  field = h.form({ role: "search" }, this.#filter.element);
  results = h.div({ class: "results" });
  /** @type {{ text: string, top: string, matches: Api.Match[], end?: End, error?: unknown }} */
  #found = { text: "", top: "/", matches: [] };
  #selected = "/";
  #searches;
  #drawSoon = oncePerFrame(() => this.#draw());

  /** @param {() => void} onLeave Gives the focus to the tree. @param {AbortSignal} signal */
  constructor(onLeave, signal) {
    this.#searches = new Latest(signal);
    this.field.onsubmit = (event) => {
      event.preventDefault();
      if (this.#input.value.startsWith("/")) go(linkWith({ search: null, in: null }, typedPath(this.#input.value)));
      else if (this.#input.value === this.#found.text) this.results.querySelector("a")?.click();
      else this.#submit();
    };
    this.field.onkeydown = this.results.onkeydown = (event) => {
      const stops = [this.#input, ...this.results.querySelectorAll("a")];
      const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
      if (event.key === "Escape" || (step === 1 && !this.#input.value)) {
        this.#input.value = "";
        this.#submit();
        onLeave();
      } else if (step) {
        stops[stops.findIndex((stop) => stop === document.activeElement) + step]?.focus();
      } else {
        return;
      }
      event.preventDefault();
    };
  }

  /** Returns whether there is a search. @param {Route} route */
  update({ path, parameters }) {
    const [text, top] = [parameters.get("search") ?? "", parameters.get("in") ?? "/"];
    const hasMoved = path !== this.#selected;
    this.#selected = path;
    // Text that is being typed is newer than the address.
    if (hasMoved || document.activeElement !== this.#input) this.#input.value = text;
    if (text !== this.#found.text || top !== this.#found.top) this.#run(text, top);
    this.#draw();
    return text !== "";
  }

  /** Repeats the search, because the user has changed something. */
  refresh() {
    this.#run(this.#found.text, this.#found.top);
  }

  #submit() {
    const search = this.#input.value;
    if (search !== this.#found.text) replaceRoute(linkWith(search ? { search } : { search, in: null }));
  }

  /** @param {string} text @param {string} top */
  async #run(text, top) {
    const signal = this.#searches.start();
    this.#found = { text, top, matches: [] };
    const found = this.#found;
    if (!text) return;
    const encoded = encodingsOf(text).filter(({ length }) => length <= TEXT_BYTES_MAX);
    let truncated = false;
    let unreadable = 0;
    try {
      for (const query of [{ text }, ...encoded.map((text) => ({ text, in: "names" }))]) {
        if (truncated) break;
        /** @type {AsyncGenerator<Api.SearchLine[]>} */
        const stream = streamZnodes("search", top, { query: { ...query, limit: MATCHES_MAX }, signal });
        for await (const lines of stream) {
          for (const line of lines) {
            if (line.type === "end") {
              truncated ||= line.truncated;
              unreadable = Math.max(unreadable, line.unreadable ?? 0);
            } else if (found.matches.some(({ path }) => path === line.path)) continue;
            else if (found.matches.length < MATCHES_MAX) found.matches.push(line);
            else truncated = true;
          }
          this.#drawSoon();
        }
      }
      found.end = { truncated, unreadable };
    } catch (error) {
      found.error = error;
    }
    this.#drawSoon();
  }

  #draw() {
    const { text, top, matches, end, error } = this.#found;
    if (!text) return draw(this.results);
    const number = end?.truncated
      ? `The first ${matches.length} matches`
      : format.count(matches.length, "match", "matches");
    const other = top === "/" ? this.#selected : "/";
    const label = other === "/" ? "Search everywhere" : `Only in ${readable(nameOf(other))}`;
    const isPath = text.startsWith("/");
    const summary = h.div(
      { class: "summary" },
      h.span({ role: "status" }, end || error ? number : "Searching…", top !== "/" && ` in ${top}`),
      other !== top &&
        button(label, () => replaceRoute(linkWith({ in: other === "/" ? null : other })), { class: "link" }),
    );
    draw(
      this.results,
      summary,
      isPath && h.a({ href: linkWith({ search: null, in: null }, typedPath(text)) }, "Go to ", h.code(typedPath(text))),
      error !== undefined && failure(error),
      end &&
        matches.length === 0 &&
        !isPath &&
        empty("Nothing found", "No single name or value that was searched contains this whole text."),
      matches.map((match) => this.#result(match)),
      !!end?.unreadable && !isPath && unsearched(end.unreadable),
    );
  }

  /** @param {Api.Match} match */
  #result({ path, excerpt, stat }) {
    const { text } = this.#found;
    const cut = path.lastIndexOf("/") + 1;
    const [stored, decoded] = [path.slice(cut), readable(path.slice(cut))];
    const name = highlighted(indexIn(decoded, text) < 0 && indexIn(stored, text) >= 0 ? stored : decoded, text);
    // Little text before the match, so that the match is on the screen.
    const data = excerpt?.data ?? "";
    const start = Math.max(0, indexIn(data, text) - 12);
    const quote = [(start > 0 || !!excerpt?.offset) && "…", highlighted(data.slice(start), text)];
    const binary = `in ${format.size(stat.data_length)} of binary data`;
    return h.a(
      { href: linkWith({ tab: null }, path), "aria-current": path === this.#selected && "true", "data-key": path },
      h.div({ class: "path" }, path.slice(0, cut).split("/").map(readable).join("/"), name),
      excerpt && h.div({ class: "excerpt mono" }, excerpt.encoding === "utf8" ? quote : binary),
    );
  }
}

/** @param {number} count */
function unsearched(count) {
  const subtrees = format.count(count, "subtree", "subtrees");
  const advice = "If you may read a znode further down, type its path, and search only there.";
  return h.p({ class: "summary", role: "note" }, `Not searched: ${subtrees} whose top you may not read. ${advice}`);
}

/** @param {string} text @param {string} part */
const indexIn = (text, part) => text.search(new RegExp(part.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "iu"));

/** @param {string} text @param {string} part */
function highlighted(text, part) {
  const at = indexIn(text, part);
  return at < 0
    ? text
    : h.span(text.slice(0, at), h.mark(text.slice(at, at + part.length)), text.slice(at + part.length));
}
