// Creates a znode.

import { create } from "../../api/znodes.js";
import { childOf } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import { numberInput, numberOf } from "../../ui/number-field.js";
import { field, nameInput, notify } from "../../ui/parts.js";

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
  const value = h.textarea({ class: "mono", rows: 5, spellcheck: "false" });
  const mode = h.select(MODES.map(([kind, label]) => h.option({ value: kind }, label)));
  const seconds = numberInput(600);
  const lifetime = field("Time to live in seconds", seconds);
  lifetime.hidden = true;
  mode.oninput = () => (lifetime.hidden = mode.value !== "ttl");

  async function run() {
    const path = await create({
      path: childOf(parent, name.value.trim().replace(/^\/+/, "")),
      data: value.value,
      mode: /** @type {Api.Mode} */ (mode.value),
      ttl_ms: mode.value === "ttl" ? numberOf(seconds, "write the seconds, such as 600") * 1000 : undefined,
    });
    notify(`Created ${path}.`);
    return path;
  }

  const body = [
    field("Name", name, "With slashes, missing parents are created, too."),
    field("Value", value),
    field("Kind", mode),
    lifetime,
  ];
  return ask({ title: `New znode in ${parent}`, body, choices: [{ label: "Create", run }] });
}
