// What has happened in a subtree since a transaction, and who did it.

import { getHistory } from "../../api/znodes.js";
import { areEqual, decode } from "../../data/bytes.js";
import { isReserved } from "../../data/paths.js";
import { h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { badge } from "../../ui/parts.js";

/** The page holds all changes of an undo in its memory. The command line has no such limit. */
const CHANGES_MAX = 200_000;

/** @type {Record<string, string>} The authors that have no identity. */
const NAMELESS = { anonymous: "an anonymous caller", expiry: "expiry", server: "the servers" };

/** @param {Api.Author | null | undefined} author */
export const authorName = (author) =>
  author ? (author.identity ?? NAMELESS[author.kind] ?? author.kind) : "an unknown author";

/** @param {Api.Author | null | undefined} author */
export function authorView(author) {
  const warning = h.span({ title: "Any client can choose this name with a password" }, badge("unverified", "warn"));
  const name = author?.identity === undefined ? authorName(author) : h.strong(author.identity);
  return h.span({ class: "author" }, "by ", name, author?.kind === "unverified" && [" ", warning]);
}

/**
 * Whether a change has altered a persistent znode of the users. After a restart, only the log tells for sure.
 * @param {Api.PastChange} change
 */
export function isUndoable(change) {
  const { type, mode, path = "/", stat, previous } = change;
  if (isReserved(path) || stat.ephemeral_owner) return false;
  if (!mode) return true;
  return mode === "persistent" && (type !== "changed" || !areEqual(decode(change), decode(previous ?? {})));
}

/** Reads the changes after the transaction `at`, newest first. @param {string} top @param {bigint} at */
export async function changesAfter(top, at, { recursive = true } = {}) {
  /** @type {Api.PastChange[]} */
  const changes = [];
  /** @type {string | null | undefined} */
  let page_token;
  do {
    const page = await getHistory(top, { recursive, limit: 1000, page_token, from_disk: true, since: String(at) });
    const later = page.changes.filter(({ zxid }) => BigInt(zxid) > at);
    changes.push(...later.map((change) => ({ path: top, ...change })));
    if (changes.length > CHANGES_MAX) {
      throw new Error(`more than ${format.number(CHANGES_MAX)} changes have followed here: use \`quorate undo\``);
    }
    page_token = later.length < page.changes.length ? null : page.next_page_token;
  } while (page_token);
  return changes;
}

/**
 * Names the transactions of these changes: a single one with its time, several by author.
 * @param {Api.PastChange[]} changes
 */
export function transactionsView(changes) {
  const items = [...Map.groupBy(changes, ({ author }) => authorName(author)).values()].map((own) => {
    const { zxid, time, author } = /** @type {Api.PastChange} */ (own[0]);
    const count = new Set(own.map((change) => change.zxid)).size;
    const when = time && [count > 1 ? ", the last at " : " at ", format.time(Date.parse(time))];
    return h.li(count > 1 ? format.count(count, "transaction") : h.code(zxid), " ", authorView(author), when);
  });
  return h.ul({ class: "undone" }, items);
}
