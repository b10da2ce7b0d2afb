// Finds the mistakes that people make when they edit YAML: in indentation, colons, quotes, brackets and keys. It is no
// parser, and what it does not understand passes.

const QUOTED = String.raw`"(?:[^"\\]|\\[^])*"|'(?:[^']|'')*'(?!')`;
/** Anchors and tags. */
const PROPERTIES = String.raw`(?:[&!]\S*(?:[ \t]+|$))*`;
const PLAIN_KEY = String.raw`[^\s"'[{#&!|>@\x60](?:(?!\s#).){0,1024}?`;
const KEY = new RegExp(String.raw`^${PROPERTIES}(${QUOTED}|${PLAIN_KEY})[ \t]{0,80}:(?:[ \t]+|$)`);
const ITEM = /^-(?:[ \t]+|$)/;
const BEFORE_VALUE = new RegExp(`^${PROPERTIES}`);
/** A quote begins a string only at the start of a value. */
const FLOW_TOKENS = String.raw`${QUOTED}|#.*|[&!][^\s,[\]{}]*|[^\s,:[\]{}"'](?:[^\s,:[\]{}]|:(?=[^\s,[\]{}])|\s+(?=[^\s#]))*|\S`;

const withoutComment = (/** @type {string} */ line) => line.replace(/(^|\s)#.*/, "").trimEnd();
const hasColon = (/** @type {string} */ line) => /:(\s|$)/.test(withoutComment(line));

/** Returns the first mistake, and its offset. @param {string} text @returns {[string, number] | undefined} */
export function yamlMistake(text) {
  /** The open mappings, which have keys, and lists. @type {{ column: number, keys?: Set<string> }[]} */
  let open = [];
  /** What the last line has ended with. @type {"no value" | "plain" | "closed" | "block"} */
  let last = "no value";
  const depth = () => open.at(-1)?.column ?? -1;

  /** Returns the collection to which an entry belongs, if any. @param {number} column @param {boolean} isItem */
  function enter(column, isItem) {
    // A list may be as far left as its key.
    if (last === "no value" && (column > depth() || (column === depth() && isItem && open.at(-1)?.keys))) {
      open.push({ column, keys: isItem ? undefined : new Set() });
    }
    while (depth() > column || (depth() === column && !isItem && !open.at(-1)?.keys)) open.pop();
    last = "no value";
    return depth() === column && isItem === !open.at(-1)?.keys ? open.at(-1) : undefined;
  }

  const lines = /[^\r\n\ufeff]+/g;
  for (let match; (match = lines.exec(text));) {
    const [line, at] = [match[0], match.index];
    const indent = line.search(/[^ ]/);
    let rest = line.trimStart();
    if (/^(---|\.\.\.)(\s|$)/.test(line)) {
      [open, last, rest] = [[], "no value", line.slice(3).trimStart()];
    } else if (!withoutComment(rest) || line.startsWith("%") || (last === "block" && indent > depth())) {
      continue;
    } else if (line[indent] === "\t" && (indent <= depth() || KEY.test(rest) || ITEM.test(rest))) {
      return ["indent with spaces, not with tabs", at];
    } else if (last !== "no value" && indent > depth()) {
      if (last === "plain" && !hasColon(rest)) continue;
      return ["this is indented too far, or the line before it lacks a colon", at];
    }
    const isValue = last === "no value" && indent > depth();
    const whole = rest;
    for (let entry; (entry = ITEM.exec(rest) ?? KEY.exec(rest));) {
      const key = entry[1];
      if (/^[?:](\s|$)/.test(rest)) return undefined;
      const collection = enter(line.length - rest.length, key === undefined);
      if (!collection) return ["the indentation fits none of the lines above", at];
      rest = rest.slice(entry[0].length);
      if (key === undefined) continue;
      if (key !== "<<" && collection.keys?.has(key)) return [`the key ${key} is there twice`, at];
      collection.keys?.add(key);
      break;
    }
    // Keys that are not scalars are not understood.
    if (/^\?(\s|$)/.test(rest) || (rest === whole && /^[[{].*[\]}]\s*:(\s|$)/.test(rest))) return undefined;
    if (rest === whole && !isValue) return ["this is neither “key: value” nor “- item”", at];
    rest = rest.replace(BEFORE_VALUE, "");
    if (!withoutComment(rest)) continue;
    if (/^["'[{]/.test(rest)) {
      const end = endOfFlow(text, at + line.length - rest.length);
      if (end === undefined) return [`a ${rest[0]} is not closed`, at];
      const after = /.*/y;
      after.lastIndex = end;
      if (withoutComment(after.exec(text)?.[0] ?? "")) return [`text follows a value in ${rest[0]}: is it closed?`, at];
      [last, lines.lastIndex] = ["closed", after.lastIndex];
    } else if (/^[|>][-+\d]*$/.test(withoutComment(rest))) {
      last = "block";
    } else if (/^([|>@`%,\]}]|-(\s|$)|\*(\s|$|\.))/.test(rest) || hasColon(rest)) {
      return ["this value needs quotes", at];
    } else {
      last = "plain";
    }
  }
  return undefined;
}

/** The end of the value in quotes or brackets that begins at `start`. @param {string} text @param {number} start */
function endOfFlow(text, start) {
  const tokens = new RegExp(FLOW_TOKENS, "g");
  tokens.lastIndex = start;
  const closers = [];
  for (let token; (token = tokens.exec(text)?.[0]);) {
    if (token === "[" || token === "{") closers.push(token === "[" ? "]" : "}");
    else if (/^["'\]}]$/.test(token) && closers.pop() !== token) return undefined;
    if (closers.length === 0) return tokens.lastIndex;
  }
  return undefined;
}
