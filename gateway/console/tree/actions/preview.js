// The preview of an import or an undo: the znodes that it creates, changes and deletes.

import { decode } from "../../data/bytes.js";
import { openContent } from "../../data/content.js";
import { contentDiff } from "../../ui/diff-view.js";
import { h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { badge } from "../../ui/parts.js";

/** @import { Copy } from "./creations.js" */
/** @typedef {{ path: string, before?: Api.TreeNode, after?: Copy }} Change */

/** The preview lists this many changes of each kind, and counts the others. */
const LISTED_MAX = 200;

/**
 * Returns the list of the changes, and their numbers in words: as `intentions` before they are made, and as `counts`.
 * @param {Record<"created" | "changed" | "deleted", Change[]>} plan
 */
export function preview({ created, changed, deleted }) {
  const kinds = /** @type {const} */ ([
    { done: "new", planned: "to create", tone: "good", changes: created },
    { done: "changed", planned: "to change", tone: "accent", changes: changed },
    { done: "deleted", planned: "to delete", tone: "bad", changes: deleted },
  ]);
  const inWords = (/** @type {"done" | "planned"} */ tense) =>
    kinds.map((kind) => `${format.number(kind.changes.length)} ${kind[tense]}`).join(", ");
  const lists = kinds.flatMap(({ planned, tone, changes }) => [
    ...changes.slice(0, LISTED_MAX).map((change) => changeView(badge(planned, tone), change)),
    changes.length > LISTED_MAX &&
      h.p({ class: "muted" }, `and ${format.number(changes.length - LISTED_MAX)} more ${planned}`),
  ]);
  return { counts: inWords("done"), intentions: inWords("planned"), list: h.div({ class: "changes" }, lists) };
}

/** The differences are made when the user opens the change. @param {HTMLElement} kind @param {Change} change */
function changeView(kind, { path, before, after }) {
  const details = h.details(h.summary(kind, " ", h.code(path)));
  details.ontoggle = async () => {
    details.ontoggle = null;
    details.append(contentDiff(await openContent(decode(before ?? {})), await openContent(decode(after ?? {}))));
  };
  return details;
}
