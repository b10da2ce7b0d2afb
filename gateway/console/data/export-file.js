// Reads a file of `quorate export`, as JSON lines or as one JSON document, and checks that it is whole.

import { decode } from "./bytes.js";
import { isWithin, parentOf } from "./paths.js";

/** @import { Bytes } from "./bytes.js" */
/** @import { Copy } from "../tree/actions/subtrees.js" */

/** Returns the top path, and the znodes without the ephemeral ones, parents first. @param {Bytes} bytes */
export function parseExport(bytes) {
  const text = toText(bytes);
  const lines = text
    .split("\n")
    .map((line, at) => ({ line, number: at + 1 }))
    .filter(({ line }) => line.trim());
  const whole = parseOrUndefined(text);
  const head = whole ?? parseOrUndefined(lines[0]?.line ?? "");
  if (typeof head?.path !== "string" || head.quorate_export === undefined) {
    throw new Error(
      "this is not an export: choose a file of Export, or of `quorate export` in the format ndjson or json",
    );
  }
  if (head.quorate_export !== 1)
    throw new Error(`the export has the format ${head.quorate_export}, but only 1 is known`);
  /** @type {(Copy & { end?: { znodes: number } })[]} */
  const entries =
    whole?.znodes ??
    lines.slice(1).map(({ line, number }) => {
      return parseOrUndefined(line) ?? fail(`line ${number} is not JSON`);
    });
  if (!whole?.znodes) {
    const expected = (entries.pop()?.end ?? fail("the export is cut off: its end is missing")).znodes;
    if (expected !== entries.length) {
      fail(
        `the export has ${entries.length} znodes instead of ${expected}: if that is intended, correct the number at its end`,
      );
    }
  }
  /** @type {string} */
  const top = head.path;
  /** @type {Map<string, Copy>} */
  const znodes = new Map();
  for (const { path, data = null, encoding, mode, ttl_ms, acl } of entries) {
    if (typeof path !== "string" || !isWithin(path, top)) fail(`the path ${path} is not below ${top}`);
    if (znodes.has(path)) fail(`${path} is in the export twice`);
    if (path !== top && parentOf(path) !== "/" && !znodes.has(parentOf(path))) fail(`${path} has no parent before it`);
    if (data !== null && typeof data !== "string") fail(`${path}: the data has to be a string or null`);
    if (mode?.includes("sequential")) fail(`${path}: the mode has to be persistent, container or ttl`);
    try {
      decode({ data, encoding });
    } catch {
      fail(`${path}: the data is not valid base64`);
    }
    if (mode !== "ephemeral")
      znodes.set(path, { path, data, encoding, mode, ttl_ms: mode === "ttl" ? ttl_ms : undefined, acl });
  }
  return { top, znodes: [...znodes.values()] };
}

/** Editors save UTF-8, or UTF-16 with a byte order mark. @param {Bytes} bytes */
function toText(bytes) {
  const encoding = bytes[0] === 0xff ? "utf-16le" : bytes[0] === 0xfe ? "utf-16be" : "utf-8";
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    return fail("the file is not text in UTF-8 or UTF-16");
  }
}

/** @param {string} text */
function parseOrUndefined(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

/** @param {string} message @returns {never} */
function fail(message) {
  throw new Error(message);
}
