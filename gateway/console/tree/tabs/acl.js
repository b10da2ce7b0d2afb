// The tab "ACL": who may do what with the znode, and a form that changes it.

import { account } from "../../account/account.js";
import { isProblem } from "../../api/request.js";
import { getAcl, transact } from "../../api/znodes.js";
import { ask } from "../../ui/dialog.js";
import { textDiff } from "../../ui/diff-view.js";
import { draw, h } from "../../ui/dom.js";
import { icon } from "../../ui/icons.js";
import {
  badge,
  button,
  checkbox,
  failure,
  iconButton,
  manual,
  nameInput,
  note,
  notify,
  table,
} from "../../ui/parts.js";

const PERMISSIONS = /** @type {const} */ ([
  ["c", "Create children"],
  ["d", "Delete children"],
  ["r", "Read"],
  ["w", "Write"],
  ["a", "Change the ACL"],
]);

/** Each scheme, with the form of its ids. @type {Record<string, string>} */
const SCHEMES = {
  world: "anyone",
  jwt: "ISSUER/SUBJECT",
  role: "ISSUER/ROLE",
  ip: "10.0.0.0/8",
  x509: "CN=alice,O=Example",
  digest: "user:base64(sha1(user:password))",
  sasl: "user",
  auth: "empty: your own identities",
};

/** @type {import("../panel.js").Tab} */
export function aclTab(root, subject, signal) {
  return async () => {
    try {
      const present = await getAcl(subject.path, signal);
      const rows = present.acl.map(({ scheme, id, perms }, at) => {
        const granted = PERMISSIONS.filter(([letter]) => perms.includes(letter)).map(([, name]) => badge(name));
        return { key: String(at), cells: [h.code(`${scheme}:${id}`), h.span({ class: "row" }, granted)] };
      });
      const edit = async () => (await editAcl(present), subject.refresh());
      const toolbar = h.div(
        { class: "row toolbar" },
        h.p(
          { class: "muted grow" },
          "What no entry grants is denied. Children have their own ",
          manual("security.md#acls", "ACLs"),
          ".",
        ),
        subject.allows("a") && button([icon("edit"), "Edit"], edit, { class: "primary", "aria-keyshortcuts": "F2" }),
      );
      if (!signal.aborted) draw(root, toolbar, table("ACL", ["Identity", "May"], rows));
    } catch (error) {
      if (!signal.aborted) draw(root, failure(error));
    }
  };
}

/** @param {Api.Acl} present */
async function editAcl({ path, acl, stat }) {
  /** @type {Map<HTMLElement, () => Api.AclEntry>} */
  const entries = new Map();
  const [list, preview] = [h.div(), h.div()];
  const edited = () => [...entries.values()].map((read) => read());
  const toText = (/** @type {Api.AclEntry[]} */ all) =>
    all.map(({ scheme, id, perms }) => `${scheme}:${id}:${perms}`).join("\n");

  function drawPreview() {
    const warning = "No entry lets you change this ACL again. After saving, only a super user may be able to.";
    draw(preview, !edited().some(keepsControl) && note("warn", warning), textDiff(toText(acl), toText(edited())));
  }

  /** @param {Api.AclEntry} entry */
  function add(entry) {
    const names = [...new Set([...Object.keys(SCHEMES), entry.scheme])];
    const scheme = h.select(
      { "aria-label": "Scheme" },
      names.map((name) => h.option({ selected: name === entry.scheme }, name)),
    );
    const id = nameInput({ "aria-label": "Id", value: entry.id, placeholder: SCHEMES[entry.scheme] });
    scheme.oninput = () => {
      id.placeholder = SCHEMES[scheme.value] ?? "";
      id.value = scheme.value === "world" ? "anyone" : "";
    };
    const boxes = PERMISSIONS.map(([letter, name]) => {
      return { letter, name, input: h.input({ type: "checkbox", checked: entry.perms.includes(letter) }) };
    });
    const remove = () => (entries.delete(row), row.remove(), addButton.focus(), drawPreview());
    const row = h.fieldset(
      { class: "entry", "aria-label": "Entry" },
      h.div({ class: "row" }, scheme, id, iconButton("trash", "Remove the entry", remove)),
      h.div(
        { class: "row" },
        boxes.map(({ name, input }) => checkbox(name, input)),
      ),
    );
    const perms = () => boxes.map(({ letter, input }) => (input.checked ? letter : "")).join("");
    entries.set(row, () => ({ scheme: scheme.value, id: id.value.trim(), perms: perms() }));
    list.append(row);
    drawPreview();
    return scheme;
  }

  async function run() {
    try {
      await transact([{ op: "set_acl", path, acl: edited(), aversion: stat.aversion }]);
      notify(`Saved the ACL of ${path}.`);
    } catch (error) {
      if (!isProblem(error, "BAD_VERSION")) throw error;
      throw new Error("another client has changed the ACL, and nothing was saved: cancel to see it", { cause: error });
    }
  }

  const addButton = button([icon("plus"), "Add an entry"], () => add({ scheme: "jwt", id: "", perms: "r" }).focus());
  const [first] = acl.map(add);
  if (first) first.autofocus = true;
  list.oninput = drawPreview;
  const body = [list, h.div(addButton), preview];
  await ask({ title: `ACL of ${path}`, body, choices: [{ label: "Save", run }], isWide: true });
}

/** Whether the entry lets the caller change the ACL. @param {Api.AclEntry} entry */
function keepsControl({ scheme, id, perms }) {
  const isOwn = account.caller?.identities.some((own) => own.scheme === scheme && own.id === id);
  return perms.includes("a") && (scheme === "world" || scheme === "auth" || isOwn);
}
