// Reads a file of `quorate export`, as JSON lines or as one JSON document, and checks that it is whole.

import { decode, fromText } from "./bytes.js";
import { isWithin, parentOf } from "./paths.js";

/** @import { Bytes } from "./bytes.js" */
/** @import { Copy } from "../tree/actions/creations.js" */

/** The keys of a znode. The last two are for the remarks of users. */
const KEYS = ["path", "data", "encoding", "mode", "ttl_ms", "acl", "stat", "note", "comment"];

/** The limits that no setting changes. */
const PATH_BYTES_MAX = 4096;
const ACL_ENTRIES_MAX = 128;
const ACL_ENTRY_BYTES_MAX = 512;

/**
 * Returns the top path, its tenant if it had one, and the znodes without the ephemeral ones, parents first.
 * @param {Bytes} bytes
 */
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
  for (const entry of entries) {
    const { path, data = null, encoding, mode, ttl_ms, acl, stat } = entry;
    checkKeys(entry);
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
    if (mode === "ephemeral") continue;
    checkLimits(entry);
    znodes.set(path, { path, data, encoding, mode, ttl_ms: mode === "ttl" ? ttl_ms : undefined, acl, stat });
  }
  const { tenant } = /** @type {{ tenant?: unknown }} */ (znodes.get(top)?.stat ?? {});
  return { top, tenant: typeof tenant === "string" ? tenant : undefined, znodes: [...znodes.values()] };
}

/** With a misspelt `acl`, a znode would be open to all clients. @param {Copy} znode */
function checkKeys(znode) {
  const unknown = Object.keys(znode).find((key) => !KEYS.includes(key));
  if (unknown === undefined) return;
  const meant = KEYS.find((key) => unknown.toLowerCase().startsWith(key.slice(0, 3)));
  const advice = meant ? `did you mean "${meant}"?` : `the keys are ${KEYS.join(", ")}`;
  fail(`${znode.path}: unknown key "${unknown}"; ${advice}`);
}

/** @param {Copy} znode */
function checkLimits({ path, acl }) {
  if (fromText(path).length > PATH_BYTES_MAX) {
    fail(`${path.slice(0, 80)}…: the limit of a path is ${PATH_BYTES_MAX} bytes`);
  }
  const sizes = (acl ?? []).map(({ scheme, id = "" }) => fromText(scheme + id).length);
  if (sizes.length > ACL_ENTRIES_MAX || sizes.some((bytes) => bytes > ACL_ENTRY_BYTES_MAX)) {
    fail(`${path}: the limit of an ACL is ${ACL_ENTRIES_MAX} entries of ${ACL_ENTRY_BYTES_MAX} bytes`);
  }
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
