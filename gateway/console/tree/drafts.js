// Edits that are not saved yet. They stay while the user looks at other znodes or signs in again. They may be
// secrets, so the browser stores them only while it is away at a provider.

import { account } from "../account/account.js";
import { fromBase64, toBase64 } from "../data/bytes.js";
import { editable, openContent } from "../data/content.js";
import { Stored } from "../ui/stored.js";

/** @import { Znode } from "../api/znodes.js" */
/** @import { Editable } from "../data/content.js" */
/**
 * @typedef {object} Draft
 * @property {Znode | undefined} base The version that is edited; none if the znode was deleted meanwhile.
 * @property {Editable} original
 * @property {string} text
 * @property {Znode} [replaced] While the user merges: the version that another client has replaced with `base`.
 */
/** @typedef {Omit<Znode, "data"> & { data: string | null }} PackedZnode */
/** @typedef {{ key: string, text: string, original: string, base?: PackedZnode, replaced?: PackedZnode }} Packed */

/** @type {Map<string, Draft>} */
const drafts = new Map();
const packed = new Stored("drafts", /** @type {Packed[]} */ ([]), "sessionStorage");
let arePacked = false;

/** A draft belongs to one user in one tenant. @param {string} path */
function keyOf(path) {
  const { tenant, identities = [] } = account.caller ?? {};
  return JSON.stringify([tenant, identities.find(({ scheme }) => scheme === "jwt")?.id, path]);
}

/** @param {Draft} draft */
export const isChanged = (draft) => draft.text !== draft.original.text || draft.replaced !== undefined;

/** @param {string} path */
export const draftOf = (path) => drafts.get(keyOf(path));

/** @param {string} path @param {Draft | undefined} draft */
export function setDraft(path, draft) {
  if (draft) drafts.set(keyOf(path), draft);
  else drafts.delete(keyOf(path));
}

export const discardDrafts = () => drafts.clear();

/** Goes to a provider. If the browser cannot store the drafts, it asks the user first. @param {URL} url */
export async function leaveWithDrafts(url) {
  const pack = (/** @type {Znode | undefined} */ znode) =>
    znode && { ...znode, data: znode.data && toBase64(znode.data) };
  const all = [...drafts].map(async ([key, { text, original, base, replaced }]) => {
    // These bytes have the line ends and the compression that saving restores.
    const bytes = await original.toData(original.text);
    return { key, text, original: toBase64(bytes), base: pack(base), replaced: pack(replaced) };
  });
  arePacked = packed.set(await Promise.all(all));
  location.assign(url);
}

function clearPacked() {
  packed.set([]);
  arePacked = false;
}

/** @param {PackedZnode | undefined} znode */
const unpack = (znode) => znode && { ...znode, data: znode.data === null ? null : fromBase64(znode.data) };

const returned = packed.get();
clearPacked();
for (const { key, text, original: bytes, base, replaced } of returned) {
  const original = editable(await openContent(fromBase64(bytes)));
  if (original) drafts.set(key, { text, original, base: unpack(base), replaced: unpack(replaced) });
}

// The browser may have kept the page while it was away.
addEventListener("pageshow", clearPacked);
addEventListener("beforeunload", (event) => {
  if (!arePacked && [...drafts.values()].some(isChanged)) event.preventDefault();
});
