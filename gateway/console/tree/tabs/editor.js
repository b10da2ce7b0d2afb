// The editor of a value. It changes only the draft: saving begins with a review.

import { openContent } from "../../data/content.js";
import { indentJson, jsonError, syntaxOf } from "../../data/syntax.js";
import { ask } from "../../ui/dialog.js";
import { contentDiff } from "../../ui/diff-view.js";
import { draw, h } from "../../ui/dom.js";
import { button, muted, note } from "../../ui/parts.js";
import { save } from "../actions/save.js";
import { isChanged } from "../drafts.js";

/** @import { Draft } from "../drafts.js" */
/** @import { Subject } from "../panel.js" */

/**
 * Returns a function that is called after each read of the znode.
 * @param {HTMLElement} root @param {Subject} subject @param {Draft} draft @param {() => void} close
 */
export function editor(root, subject, draft, close) {
  const { isHex } = draft.original;
  const area = h.textarea({ class: "value", "aria-label": isHex ? "Value in hex" : "Value", spellcheck: "false" });
  area.value = draft.text;
  const [status, merging] = [h.div({ role: "status" }), h.div()];

  async function review() {
    const data = await draft.original.toData(draft.text);
    const outcome = await save(subject.path, draft.base, data, { canMerge: true });
    if (outcome === "done") return close();
    if (outcome) {
      [draft.replaced, draft.base] = [draft.base, outcome.theirs];
      await drawMerging();
      update();
    }
    return area.focus();
  }

  async function cancel() {
    const discard = { label: "Discard", run: () => true, isDangerous: true };
    const body = h.p("The value on the server stays as it is.");
    if (!isChanged(draft) || (await ask({ title: "Discard your changes?", body, choices: [discard] }))) close();
  }

  function formatJson() {
    const error = jsonError(area.value);
    if (error) throw new Error(`this is not JSON: ${error}`);
    draft.text = area.value = indentJson(area.value);
  }

  async function drawMerging() {
    if (!draft.replaced || !draft.base) return;
    const diff = contentDiff(await openContent(draft.replaced.data), await openContent(draft.base.data));
    draw(
      merging,
      note("plain", "The other client has made this change. Add what you want to keep to your text below."),
      diff,
    );
  }

  function update() {
    const present = subject.znode?.stat;
    const isNewer = present && BigInt(present.mzxid) > BigInt(draft.base?.stat.mzxid ?? 0);
    const text = `Another client has ${present ? "changed" : "deleted"} this znode. You will see both versions before anything is saved.`;
    draw(status, (isNewer || !present) && note("warn", text));
  }

  const reviewButton = button("Review and save", review, { class: "primary", title: "Ctrl+Enter" });
  const cancelButton = button("Cancel", cancel);
  area.oninput = () => (draft.text = area.value);
  area.onkeydown = (event) => {
    if ((event.ctrlKey || event.metaKey) && (event.key === "Enter" || event.key === "s")) reviewButton.click();
    else if (event.key === "Escape") cancelButton.click();
    else return;
    event.preventDefault();
  };
  const hint = isHex
    ? muted("Bytes in hex")
    : syntaxOf(draft.original.text) === "json" &&
      button("Indent JSON", formatJson, { title: "Adds line breaks and spaces to the value that you save" });
  const toolbar = h.div({ class: "row toolbar" }, hint, h.span({ class: "grow" }), cancelButton, reviewButton);
  const wantsFocus = root.contains(document.activeElement);
  root.replaceChildren(status, merging, area, toolbar);
  if (wantsFocus || !isChanged(draft)) area.focus();
  drawMerging();
  return update;
}
