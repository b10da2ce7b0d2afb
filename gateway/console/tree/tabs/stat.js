// The tab "Stat": the metadata of the znode, with the names that the APIs use.

import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { table } from "../../ui/parts.js";

/** @type {[keyof Api.Stat, string][]} */
const FIELDS = [
  ["version", "Changes of the value"],
  ["mtime", "When the value was last written"],
  ["mzxid", "The txn that wrote it"],
  ["data_length", "Bytes of the value"],
  ["ctime", "When the znode was created"],
  ["czxid", "The txn that created it"],
  ["num_children", "Children"],
  ["cversion", "Children created and deleted"],
  ["pzxid", "The txn that last created or deleted a child"],
  ["aversion", "Changes of the ACL"],
  ["ephemeral_owner", "The session that owns it"],
];

/** @type {import("../panel.js").Tab} */
export function statTab(root, subject) {
  return () => {
    const stat = subject.znode?.stat;
    if (!stat) return;
    const shown = { ...stat, mtime: format.time(stat.mtime_ms), ctime: format.time(stat.ctime_ms) };
    const rows = FIELDS.map(([key, meaning]) => ({ key, cells: [h.code(key), h.code(shown[key] ?? "none"), meaning] }));
    draw(root, table("Stat", ["Field", "Value", "Meaning"], rows));
  };
}
