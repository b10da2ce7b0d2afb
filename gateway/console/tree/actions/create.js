// Creates a znode.

import { getAcl, transact } from "../../api/znodes.js";
import { grantsOf, hasHiddenDigest, isOpen, ONLY_ME, OPEN, PROTECTED } from "../../data/acls.js";
import { childOf } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { numberInput, numberOf } from "../../ui/number-field.js";
import { field, nameInput, notify } from "../../ui/parts.js";
import { aclForm, protectionSwitch } from "../acl-form.js";
import { hasIdentity } from "../identities.js";
import { exposureWarning, forecast, outcomeOf, planCreations } from "./creations.js";

/** @type {[Api.Mode, string][]} */
const MODES = [
  ["persistent", "Persistent"],
  ["sequential", "Sequential: a number is added to the name"],
  ["container", "Container: deleted after its last child"],
  ["ttl", "TTL: deleted when it is unused for a time"],
];

/** Returns the path of the new znode. @param {string} parent */
export function createZnode(parent, initialName = "") {
  const name = nameInput({ required: true, autofocus: true, value: initialName });
  const value = h.textarea({ class: "mono", rows: 4, spellcheck: "false" });
  const mode = h.select(MODES.map(([kind, label]) => h.option({ value: kind }, label)));
  const seconds = numberInput(600);
  const lifetime = field("Time to live in seconds", seconds);
  lifetime.hidden = true;
  mode.oninput = () => (lifetime.hidden = mode.value !== "ttl");

  const access = h.select(
    h.option({ value: "default" }, "The default of this place"),
    h.option({ value: "parent" }, "The ACL of the parent"),
    hasIdentity() && h.option({ value: "me" }, "Only for me"),
    h.option({ value: "open" }, "Open to all callers"),
    h.option({ value: "entries" }, "These entries:"),
  );
  const form = aclForm(hasIdentity() ? ONLY_ME : OPEN, onAccess);
  const protection = protectionSwitch(false);

  async function chosenAcl() {
    if (access.value !== "parent") return { me: ONLY_ME, open: OPEN, entries: form.read() }[access.value];
    const present = await getAcl(parent);
    if (hasHiddenDigest(present)) throw new Error(`the ACL of ${parent} has digests that you may not see`);
    return grantsOf(present.acl);
  }

  async function plan() {
    const acl = await chosenAcl();
    const znode = {
      path: childOf(parent, name.value ? name.value.trim().replace(/^\/+/, "") : "…"),
      data: value.value,
      mode: /** @type {Api.Mode} */ (mode.value),
      ttl_ms: mode.value === "ttl" ? numberOf(seconds, "write the seconds, such as 600") * 1000 : undefined,
      acl: acl && protection.input.checked && !protection.element.hidden ? [...acl, PROTECTED] : acl,
    };
    const aclAbove = isOpen(acl) ? undefined : acl;
    return { ...(await planCreations([znode], { areNew: true, aclAbove })), path: znode.path };
  }

  const outlook = forecast(plan, (planned) => exposureWarning(planned) ?? outcomeOf(planned, planned.path));

  function onAccess() {
    form.element.hidden = access.value !== "entries";
    protection.element.hidden = access.value === "default" || access.value === "open";
    outlook.update();
  }

  form.element.hidden = protection.element.hidden = true;
  access.oninput = protection.input.oninput = onAccess;
  name.oninput = outlook.update;

  async function run() {
    const results = await transact((await outlook.confirmed()).operations);
    const path = results.findLast(({ op }) => op === "create")?.path;
    notify(`Created ${path}.`);
    return path;
  }

  const body = [
    field("Name", name, "With slashes, missing parents are created, too."),
    field("Value", value),
    h.div({ class: "fields" }, field("Kind", mode), field("Access", access)),
    lifetime,
    form.element,
    protection.element,
    outlook.element,
  ];
  return ask({ title: `New znode in ${parent}`, body, choices: [{ label: "Create", run }] });
}
