// Edits that are not saved yet. They stay while the user looks at other znodes or signs in again.

import { account } from "../account/account.js";

/** @import { Znode } from "../api/znodes.js" */
/** @import { Editable } from "../data/content.js" */
/**
 * @typedef {object} Draft
 * @property {Znode | undefined} base The version that is edited; none if the znode was deleted meanwhile.
 * @property {Editable} original
 * @property {string} text
 * @property {Znode} [replaced] While the user merges: the version that another client has replaced with `base`.
 */

/** @type {Map<string, Draft>} */
const drafts = new Map();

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

addEventListener("beforeunload", (event) => {
  if ([...drafts.values()].some(isChanged)) event.preventDefault();
});
