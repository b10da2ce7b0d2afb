// Shows what changes between two texts or two values: the changed lines with a few around them.

import { toHex } from "../data/bytes.js";
import { START_BYTES } from "../data/content.js";
import { commonEnds, diffLines } from "../data/diff.js";
import { indentJson, syntaxOf } from "../data/syntax.js";
import { h } from "./dom.js";
import * as format from "./format.js";

/** @import { Content } from "../data/content.js" */
/** @import { Line } from "../data/diff.js" */

const CONTEXT_LINES = 3;
/** JSON on one line of more characters is hard to read. */
const DENSE_CHARACTERS = 60;
/** Of a long line, this many characters are shown before and after its change. */
const CONTEXT_CHARACTERS = 120;
/** Limits that keep the page responsive. The view says what it leaves out. */
const LINES_MAX = 1000;
const CHARACTERS_MAX = 2 * START_BYTES;

/** @param {Content} before @param {Content} after */
export function contentDiff(before, after) {
  const [was, is] = [before.compression, after.compression].map((name) => name ?? "not compressed");
  const remark = was !== is && before.bytes.length > 0 && after.bytes.length > 0 ? `Before: ${was}. After: ${is}.` : "";
  if (before.text !== undefined && after.text !== undefined) {
    const texts = [before.text, after.text];
    const isDense = texts.every(
      (text) =>
        text.length > DENSE_CHARACTERS &&
        text.length <= START_BYTES &&
        !text.includes("\n") &&
        syntaxOf(text) === "json",
    );
    const [old = "", next = ""] = isDense ? texts.map(indentJson) : [];
    if (old !== next) return textDiff(old, next, `Shown indented. The value is one line. ${remark}`);
    return textDiff(before.text, after.text, remark);
  }
  // The dumps begin shortly before the first difference.
  const start = Math.max(0, (commonEnds(before.bytes, after.bytes)[0] & ~15) - 16 * CONTEXT_LINES);
  const dump = (/** @type {Content} */ { bytes }) => toHex(bytes.subarray(start, start + START_BYTES));
  const isCut = Math.max(before.bytes.length, after.bytes.length) > start + START_BYTES;
  const range = `In hex, from byte ${format.number(start)}${isCut ? `, only ${format.size(START_BYTES)}` : ""}.`;
  return textDiff(dump(before), dump(after), `${range} ${remark}`);
}

/** @param {string} before @param {string} after */
export function textDiff(before, after, remark = "") {
  // A final line break ends a line, and begins no empty one. It shows only if the other text lacks it.
  const endsAlike = [before, after].every((text) => text === "" || text.endsWith("\n"));
  const split = (/** @type {string} */ text) => text.split("\n").slice(0, endsAlike || text === "" ? -1 : undefined);
  const lines = diffLines(split(before), split(after));
  const isChanged = (/** @type {Line} */ line) => line.sign !== " ";
  const partners = pairLines(lines);
  const rows = [];
  let [skipped, characters] = [0, 0];
  for (const [at, line] of lines.entries()) {
    if (!lines.slice(Math.max(0, at - CONTEXT_LINES), at + CONTEXT_LINES + 1).some(isChanged)) {
      skipped++;
      continue;
    }
    if (skipped > 0) rows.push(gap(format.count(skipped, "unchanged line")));
    skipped = 0;
    if (rows.length >= LINES_MAX || characters >= CHARACTERS_MAX) {
      rows.push(gap(`${format.count(lines.slice(at).filter(isChanged).length, "more changed line")}, not shown`));
      break;
    }
    const row = lineView(line, partners.get(line));
    characters += row.textContent.length;
    rows.push(row);
  }
  if (rows.length === 0) rows.push(gap("No difference"));
  else if (skipped > 0) rows.push(gap(format.count(skipped, "unchanged line")));
  return h.div({ class: "diff mono" }, remark && gap(remark), rows);
}

/** @param {string} text */
const gap = (text) => h.div({ class: "gap" }, text);

/** Pairs each removed line with the line that replaces it, in both directions. @param {Line[]} lines */
function pairLines(lines) {
  /** @type {Map<Line, Line>} */
  const partners = new Map();
  /** @type {Line[]} */
  let removed = [];
  let paired = 0;
  for (const line of lines) {
    if (line.sign === " ") [removed, paired] = [[], 0];
    if (line.sign === "-") removed.push(line);
    const partner = line.sign === "+" && removed[paired];
    if (!partner) continue;
    partners.set(line, partner).set(partner, line);
    paired++;
  }
  return partners;
}

/** @param {Line} line @param {Line | undefined} partner */
function lineView({ sign, text }, partner) {
  if (sign === " ") return h.div(h.span(format.clip(text, 2 * CONTEXT_CHARACTERS)));
  const tag = sign === "+" ? h.ins : h.del;
  const clipped = (/** @type {string} */ part) => format.clip(part, START_BYTES).replaceAll("\r", "␍");
  let [start, end] = partner ? commonEnds(text, partner.text) : [0, 0];
  // The marked part consists of whole words, if they are short.
  start -= /[\p{L}\p{N}\p{Cs}]{0,20}$/u.exec(text.slice(Math.max(0, start - 20), start))?.[0].length ?? 0;
  end -= /^[\p{L}\p{N}\p{Cs}]{0,20}/u.exec(text.slice(text.length - end))?.[0].length ?? 0;
  if (start + end === 0) return tag(h.span(clipped(text)));
  const head = (start > CONTEXT_CHARACTERS ? "…" : "") + text.slice(Math.max(0, start - CONTEXT_CHARACTERS), start);
  const tail = format.clip(text.slice(text.length - end), CONTEXT_CHARACTERS);
  return tag(h.span(head, h.mark(clipped(text.slice(start, text.length - end))), tail));
}
