// The list of keyboard shortcuts.

import { ask } from "./dialog.js";
import { h } from "./dom.js";
import { facts, manual } from "./parts.js";

/** @type {[string, string[]][]} */
const SHORTCUTS = [
  ["Search or filter", ["/"]],
  ["Move in the tree", ["↑", "↓", "Home", "End"]],
  ["Open, close", ["→", "←"]],
  ["Jump to a name", ["its first letters"]],
  ["Mark a znode", ["Space"]],
  ["Go to its value", ["Enter"]],
  ["Edit the value", ["F2"]],
  ["Review, then save", ["Ctrl+Enter", "Enter"]],
  ["Delete the znode", ["Delete"]],
  ["Close a dialog", ["Escape"]],
];

export function showShortcuts() {
  const list = facts(
    SHORTCUTS.map(([action, keys]) => [
      action,
      h.span(
        { class: "row" },
        keys.map((key) => h.kbd(key)),
      ),
    ]),
  );
  const more = h.p(manual("using/console.md", "Manual of the console"), " · ", h.a({ href: "../docs" }, "HTTP API"));
  return ask({ title: "Keyboard shortcuts", body: [list, more] });
}
