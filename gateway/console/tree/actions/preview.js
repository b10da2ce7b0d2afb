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
 * Returns the numbers of changes in words, and their list.
 * @param {Record<"created" | "changed" | "deleted", Change[]>} plan
 */
export function preview({ created, changed, deleted }) {
  const kinds = /** @type {const} */ ([
    ["new", "good", created],
    ["changed", "accent", changed],
    ["deleted", "bad", deleted],
  ]);
  const counts = kinds.map(([name, , changes]) => `${format.number(changes.length)} ${name}`).join(", ");
  const lists = kinds.flatMap(([name, tone, changes]) => [
    ...changes.slice(0, LISTED_MAX).map((change) => changeView(badge(name, tone), change)),
    changes.length > LISTED_MAX &&
      h.p({ class: "muted" }, `and ${format.number(changes.length - LISTED_MAX)} more ${name}`),
  ]);
  return { counts, list: h.div({ class: "changes" }, lists) };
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
