// Downloads subtrees as JSON lines, in the format of `quorate export`.

import { account } from "../../account/account.js";
import { connection } from "../../api/request.js";
import { getTree } from "../../api/znodes.js";
import { hasHiddenDigest } from "../../data/acls.js";
import { commonTopOf, isWithin, lineageOf, nameOf, parentOf } from "../../data/paths.js";
import { download } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { notify, notifyFailure } from "../../ui/parts.js";
import { portable } from "../places.js";
import { readSubtrees } from "./subtrees.js";

/** @param {string[]} tops */
export async function exportZnodes(tops) {
  const top = commonTopOf(tops);
  // A file has one top znode, and the parent of each other znode.
  const ancestors = new Set(tops.flatMap((path) => (path === "/" ? [] : ["/", ...lineageOf(parentOf(path))])));
  const frame = [];
  for (const path of [...ancestors].filter((path) => isWithin(path, top))) {
    frame.push(...(await getTree(path, { with: "data,acl", for_copy: true, depth: 0 })).znodes);
  }
  const { znodes: found, hidden, zxid } = await readSubtrees(tops, "data,acl", { for_copy: true });
  const znodes = await portable([...frame, ...found].filter(({ stat }) => !stat.ephemeral_owner));
  if (znodes.length === frame.length) throw new Error("there is nothing to export: ephemeral znodes are left out");
  const lines = [
    { quorate_export: 1, path: top, zxid, cluster_id: connection.newest.split(":")[0] },
    ...znodes.map(({ path, data, encoding, mode, ttl_ms, acl, stat }) => {
      const tenant = (path === top && account.caller?.tenant) || undefined;
      return { path, data, encoding, mode, ttl_ms, acl, stat: { ...stat, tenant } };
    }),
    { end: { znodes: znodes.length, partial: hidden > 0 || undefined } },
  ];
  download(
    `${top === "/" ? "znodes" : nameOf(top)}.ndjson`,
    lines.map((line) => `${JSON.stringify(line)}\n`),
  );
  const ephemerals = frame.length + found.length - znodes.length;
  const done = `Exported ${format.count(znodes.length, "znode")}${ephemerals > 0 ? `, without ${format.number(ephemerals)} ephemeral` : ""}.`;
  const masked = znodes.filter(hasHiddenDigest).length;
  const gaps = [
    hidden > 0 && `${format.count(hidden, "znode")} that you may not read, with all below`,
    masked > 0 && `the digests in ${format.count(masked, "ACL")}, which you may not see`,
  ].filter(Boolean);
  if (gaps.length > 0) notifyFailure(`${done} The file lacks ${gaps.join(", and ")}.`);
  else notify(done);
  return true;
}
