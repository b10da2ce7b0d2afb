// Deletes subtrees. Only the znodes that the user has confirmed are deleted: a newer child or value stops it.

import { isPermanent } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { note, notify, pathList } from "../../ui/parts.js";
import { deleteEmptyParents, offerQuotas } from "./quotas.js";
import { applyInSteps, deletions, readSubtrees } from "./subtrees.js";

/** Returns whether the znodes are deleted. @param {string[]} tops */
export async function deleteZnodes(tops) {
  const permanent = tops.find(isPermanent);
  if (permanent) throw new Error(`${permanent} cannot be deleted`);
  const { znodes, hidden } = await readSubtrees(tops);
  if (hidden > 0) throw new Error(`you may not read ${format.count(hidden, "znode")} in there, so nothing is deleted`);
  if (znodes.length === 0) throw new Error("there is nothing to delete: another client was faster");
  const all = format.count(znodes.length, "znode");
  const ephemerals = znodes.filter(({ stat }) => stat.ephemeral_owner).length;
  const quotas = await offerQuotas(tops, "Delete");
  const body = [
    pathList(znodes.map(({ path }) => path)),
    ephemerals > 0 &&
      note(
        "warn",
        `This includes ${format.count(ephemerals, "ephemeral znode")} of running clients. The holder of a lock may go on working without it.`,
      ),
    quotas.view,
    h.p({ class: "muted" }, "The tab History can undo this only for a while. To keep a copy, export the znodes first."),
  ];
  const operations = deletions(znodes);
  /** @param {(text: string) => void} progress */
  async function run(progress) {
    await applyInSteps(operations, progress);
    await applyInSteps(deletions(quotas.chosen()), progress);
    await deleteEmptyParents(quotas.chosen());
    notify(`Deleted ${all}.`);
    return true;
  }
  const title = tops.length === 1 ? `Delete ${tops[0]}?` : "Delete the marked znodes?";
  return ask({ title, body, choices: [{ label: `Delete ${all}`, run, isDangerous: true }] });
}
