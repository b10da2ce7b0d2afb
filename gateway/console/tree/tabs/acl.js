// The tab "ACL": who may do what with the znode, and whether it protects its subtree or is in a protected one.

import { isProblem } from "../../api/request.js";
import { getAcl } from "../../api/znodes.js";
import { grantsOf, isOpen, isPrivate, ONLY_ME, PROTECTED, protects } from "../../data/acls.js";
import { parentOf } from "../../data/paths.js";
import { draw, h } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import { badge, button, failure, manual, note, table } from "../../ui/parts.js";
import { linkWith } from "../../ui/route.js";
import { PERMISSIONS, PROTECTION } from "../acl-form.js";
import { changeAcl } from "../actions/change-acl.js";
import { hasIdentity } from "../identities.js";
import { passwordOffer } from "../password.js";
import { placesAbove } from "../places.js";

/** @import { Entries } from "../../data/acls.js" */

/** @type {import("../panel.js").Tab} */
export function aclTab(root, subject, signal) {
  const { path } = subject;

  /** @param {Api.Acl} present @param {string | undefined} outerTop */
  function show(present, outerTop) {
    const { acl } = present;
    const change = (/** @type {Entries} */ proposal) => async () => (
      await changeAcl(present, proposal, outerTop),
      subject.refresh()
    );
    const rows = grantsOf(acl).map(({ scheme, id, perms }, at) => {
      const granted = PERMISSIONS.filter(([letter]) => perms.includes(letter)).map(([, name]) => badge(name));
      return { key: String(at), cells: [h.code(`${scheme}:${id}`), h.span({ class: "row" }, granted)] };
    });
    const toolbar = h.div(
      { class: "row toolbar" },
      h.p({ class: "muted grow" }, "What no entry of the ", manual("using/acls.md", "ACL"), " grants is denied."),
      acl.some(({ scheme }) => scheme === "digest") && passwordOffer(path),
      subject.allows("a") &&
        button([icon("edit"), "Edit"], change(acl), {
          class: "primary",
          "aria-keyshortcuts": "F2",
          "data-key": "edit",
        }),
    );
    const isTop = protects(acl);
    const inside =
      outerTop &&
      note(
        isOpen(acl) ? "warn" : "accent",
        "This znode is inside the protected subtree ",
        h.a({ href: linkWith({}, outerTop), class: "mono path" }, outerTop),
        isOpen(acl) ? ", but it is open to all callers." : ".",
      );
    const state = outerTop
      ? `A part with its own protection keeps its ACLs when those of ${outerTop} are changed. `
      : isTop
        ? "Znodes that are created below without an ACL get the ACL of their parent. "
        : `Children have their own ACLs, and new ones ${isPrivate(acl) ? "get this one unless their creator names another" : "are open to all callers"}. `;
    // The switch opens the form, and moves only when that is saved.
    const toggle = button(
      [h.span({ class: "track" }), outerTop ? "Protect it separately" : PROTECTION],
      change(isTop ? grantsOf(acl) : [...acl, PROTECTED]),
      { class: "switch quiet", role: "switch", "aria-checked": String(isTop), disabled: !subject.allows("a") },
    );
    const protection = h.div(
      { class: "card row protection", "data-key": "protection" },
      h.div(
        { class: "grow" },
        toggle,
        h.p({ class: "muted" }, state, manual("using/acls.md#protected-subtrees", "How protection works")),
      ),
      !isTop &&
        !outerTop &&
        subject.allows("a") &&
        hasIdentity() &&
        button([icon("lock"), "Protect it for me"], change([...ONLY_ME, PROTECTED])),
    );
    draw(
      root,
      inside && h.div({ "data-key": "inside" }, inside),
      toolbar,
      table("ACL", ["Identity", "May"], rows),
      !present.stat.ephemeral_owner && protection,
    );
  }

  return async () => {
    try {
      const [present, { places }] = await Promise.all([getAcl(path, signal), placesAbove([{ path }], signal)]);
      if (!signal.aborted) show(present, places.get(parentOf(path))?.top);
    } catch (error) {
      if (!signal.aborted) draw(root, failure(error), isProblem(error, "NO_AUTH") && passwordOffer(path));
    }
  };
}
