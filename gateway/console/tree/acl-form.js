// The fields for the entries of an ACL. A password that is typed as a digest leaves the form only as its hash.

import { digestOf, grantsOf, isPassword } from "../data/acls.js";
import { h } from "../ui/dom.js";
import { icon } from "../ui/icons.js";
import { button, checkbox, iconButton, nameInput } from "../ui/parts.js";

/** @import { Entries } from "../data/acls.js" */

export const PERMISSIONS = /** @type {const} */ ([
  ["c", "Create children"],
  ["d", "Delete children"],
  ["r", "Read"],
  ["w", "Write"],
  ["a", "Change the ACL"],
]);

export const PROTECTION = "Protect everything below";

/** Each scheme, with the form of its ids. @type {Record<string, string>} */
const SCHEMES = {
  world: "anyone",
  jwt: "ISSUER/SUBJECT",
  role: "ISSUER/ROLE",
  ip: "10.0.0.0/8",
  x509: "CN=alice,O=Example",
  digest: "NAME:PASSWORD",
  sasl: "user",
  auth: "empty: your own identities",
};

/** @param {Entries} initial @param {() => void} onChange */
export function aclForm(initial, onChange) {
  /** @type {Map<HTMLElement, () => Api.AclEntry>} */
  const entries = new Map();
  const list = h.div({ oninput: onChange });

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
    const typed = () => id.value.trim();
    const isHashed = () => scheme.value === "digest" && typed() !== entry.id && isPassword(typed());
    const hint = h.small({ hidden: true }, "Only the hash of the password is saved.");
    const remove = () => (entries.delete(row), row.remove(), addButton.focus(), onChange());
    const row = h.fieldset(
      { class: "entry", "aria-label": "Entry", oninput: () => (hint.hidden = !isHashed()) },
      h.div({ class: "row" }, scheme, id, iconButton("trash", "Remove the entry", remove)),
      hint,
      h.div(
        { class: "row" },
        boxes.map(({ name, input }) => checkbox(name, input)),
      ),
    );
    const perms = () => boxes.map(({ letter, input }) => (input.checked ? letter : "")).join("");
    entries.set(row, () => ({ scheme: scheme.value, id: isHashed() ? digestOf(typed()) : typed(), perms: perms() }));
    list.append(row);
    return scheme;
  }

  const addButton = button([icon("plus"), "Add an entry"], () => {
    add({ scheme: "jwt", id: "", perms: "r" }).focus();
    onChange();
  });
  grantsOf(initial).forEach(add);
  return { element: h.div(list, addButton), read: () => [...entries.values()].map((read) => read()) };
}

/** @param {boolean} isOn */
export function protectionSwitch(isOn) {
  const input = h.input({ type: "checkbox", role: "switch", checked: isOn });
  const meaning = h.small("Znodes that are created below without an ACL get the ACL of their parent.");
  return { input, element: h.div({ class: "option" }, checkbox(PROTECTION, input), meaning) };
}
