// Imports an export. A preview shows all that changes, and nothing is written before the user confirms it.

import { account } from "../../account/account.js";
import { isProblem } from "../../api/request.js";
import { toTransactions, transact } from "../../api/znodes.js";
import { hasHiddenDigest, isOpen, isPrivate, OPEN, protects } from "../../data/acls.js";
import { areEqual, decode } from "../../data/bytes.js";
import { parseExport } from "../../data/export-file.js";
import { isReserved, lineageOf, rebase, typedPath } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { checkbox, empty, field, nameInput, note, notify } from "../../ui/parts.js";
import { withCounters } from "./counters.js";
import { exposureWarning, gainsWarning, planCreations } from "./creations.js";
import { preview } from "./preview.js";
import { applyInSteps, readSubtrees } from "./subtrees.js";
import { throwawayPassword } from "./throwaway-password.js";

/** @import { Copy } from "./creations.js" */
/** @import { Change } from "./preview.js" */

/** Size of data that all servers accept. */
const USUAL_DATA_BYTES = 1_048_487;

const INHERITING = "Give new znodes the ACL of their place, not those in the file";
const REVEALING = "Write private values even to znodes that all callers can read";

/** Returns the top path of the imported znodes. @param {string} selected */
export async function importZnodes(selected) {
  const file = h.input({ type: "file", required: true, autofocus: true });
  const target = nameInput({ placeholder: "where the znodes were exported from" });
  const [deletes, reveals] = [h.input({ type: "checkbox" }), h.input({ type: "checkbox" })];
  const inherits = h.input({ type: "checkbox" });
  const hint = `The top znode of the file gets this path, for example ${selected === "/" ? "" : selected}/copy.`;
  const body = [
    field("File", file, "From Export, or from quorate export."),
    field("Import to", target, hint),
    checkbox("Delete znodes there that are not in the file", deletes),
    checkbox(INHERITING, inherits),
    checkbox(REVEALING, reveals),
  ];

  async function run() {
    const { top, tenant, znodes } = parseExport(
      new Uint8Array((await file.files?.[0]?.arrayBuffer()) ?? new ArrayBuffer(0)),
    );
    await checkLargeData(znodes);
    const to = target.value.trim() ? typedPath(target.value) : top;
    const moved = znodes.map((znode) => ({ ...znode, path: rebase(znode.path, top, to) }));
    const plan = await compare(
      to,
      moved.filter(({ path }) => to !== "/" || !isReserved(path)),
      { deletesOthers: deletes.checked, reveals: reveals.checked, inherits: inherits.checked },
    );
    return { ...plan, warnings: [tenantWarning(tenant, to), ...plan.warnings] };
  }

  const plan = await ask({ title: "Import znodes", body, choices: [{ label: "Preview", run }] });
  return plan && confirm(plan);
}

/** Warns if the export of a tenant goes to another place. @param {string | undefined} from @param {string} top */
function tenantWarning(from, top) {
  // A super user can also reach a tenant by its path.
  const to = account.caller?.tenant || /^\/tenants\/([^/]+)/.exec(top)?.[1];
  const place = to ? `into the tenant ${to}` : "outside of all tenants";
  if (!from || from === to) return undefined;
  return `This file is from the tenant ${from}, but its znodes go ${place}, where other callers can read them.`;
}

/** The limit of data is a setting, so large data is tried in a txn that cannot succeed. @param {Copy[]} znodes */
async function checkLargeData(znodes) {
  let accepted = USUAL_DATA_BYTES;
  for (const { path, data = null, encoding } of znodes) {
    const bytes = decode({ data, encoding })?.length ?? 0;
    if (bytes <= accepted) continue;
    await transact([
      { op: "set", path: "/", data, encoding },
      { op: "check", path: "/", not_exists: true },
    ]).catch((error) => {
      if (isProblem(error, "TOO_LARGE")) throw new Error(`${path} is too large: ${error.message}`);
    });
    accepted = bytes;
  }
}

/** @param {string} top @param {Copy[]} wanted @param {Record<"deletesOthers" | "reveals" | "inherits", boolean>} options */
async function compare(top, wanted, { deletesOthers, reveals, inherits }) {
  const password = await throwawayPassword(top, wanted);
  const { znodes, hidden } = await readSubtrees([top], "data,acl", { headers: password?.headers });
  if (hidden > 0 && deletesOthers) throw new Error(`you may not read ${format.count(hidden, "znode")} in ${top}`);
  const present = new Map(znodes.map((znode) => [znode.path, znode]));
  const pairs = wanted.map((after) => ({ path: after.path, before: present.get(after.path), after }));
  const creation = await planCreations(inherits ? wanted.map((znode) => ({ ...znode, acl: undefined })) : wanted, {
    present,
    ownEntry: password?.entry,
  });
  for (const { path } of wanted.filter(({ acl }) => inherits && acl)) {
    const place = creation.places.get(path);
    if (!place?.top || isOpen(place.acl))
      throw new Error(`${path} could become open to all callers: choose a private place in a protected subtree`);
  }
  const operations = withCounters(creation.operations, wanted);
  const created = pairs.filter(({ path }) => creation.created.has(path));
  const existing = pairs.filter(({ path }) => !creation.created.has(path));
  const opened = existing.filter(({ before, after }) => isOpen(before?.acl) && !isOpen(after.acl)).length;
  const unprotected = existing.find(({ before, after }) => !inherits && protects(after.acl) && !protects(before?.acl));
  const differing = existing.filter((pair) => !areEqual(decode(pair.before ?? {}), decode(pair.after)));
  const isWithheld = (/** @type {Change} */ { before, after }) =>
    !reveals && isPrivate(after?.acl ?? OPEN) && !isPrivate(before?.acl ?? OPEN);
  const [withheld, changed] = [differing.filter(isWithheld), differing.filter((pair) => !isWithheld(pair))];
  const masked = created.filter(({ after }) => !inherits && hasHiddenDigest(after)).length;
  const warnings = [
    withheld[0] &&
      `This leaves out ${format.count(withheld.length, "private value")}, because all callers can read ${withheld[0].path} here. Change the ACLs first, or start again with "${REVEALING}".`,
    opened > 0 && `The file has an ACL for ${format.count(opened, "znode")} that all callers can read and change here.`,
    unprotected && `${unprotected.path} is a protected subtree in the file, but not here. Protect it in its tab ACL.`,
    masked > 0 && `The file lacks the digests in ${format.count(masked, "ACL")}. Their users will have no access.`,
  ];
  // Ephemeral znodes are never in a file. They stay, with their ancestors.
  const ephemerals = znodes.filter(({ stat }) => stat.ephemeral_owner).flatMap(({ path }) => lineageOf(path));
  const kept = new Set([top, ...wanted.map(({ path }) => path), ...ephemerals]);
  const deleted = znodes
    .filter(({ path }) => deletesOthers && !kept.has(path))
    .map((before) => ({ path: before.path, before }));
  for (const { path, before, after } of changed) {
    operations.push({ op: "set", path, data: after.data ?? null, encoding: after.encoding, mzxid: before?.stat.mzxid });
  }
  for (const { path, before } of deleted.toReversed())
    operations.push({ op: "delete", path, mzxid: before.stat.mzxid });
  return {
    top,
    created,
    changed,
    deleted,
    total: wanted.length,
    unchanged: existing.length - differing.length,
    operations,
    password,
    warnings,
    exposure: [
      exposureWarning(creation),
      gainsWarning(creation, h.p(`To avoid that, start again with "${INHERITING}".`)),
    ],
  };
}

/** @param {Awaited<ReturnType<typeof compare>>} plan */
function confirm({ top, created, changed, deleted, total, unchanged, operations, password, warnings, exposure }) {
  const { counts, list } = preview({ created, changed, deleted });
  const steps = toTransactions(operations).length;
  const body = [
    h.p(h.strong(counts), `, ${format.number(unchanged)} unchanged. Existing znodes keep their ACLs.`),
    ...exposure,
    ...warnings.map((text) => text && note("warn", text)),
    steps > 1 && note("warn", `This takes ${steps} txns. If one fails, the earlier ones stay: repeat the import then.`),
    steps > 0 ? list : empty("Nothing to import", unchanged === total && "The znodes are as in the file."),
  ];
  /** @param {(text: string) => void} progress */
  async function run(progress) {
    if (steps > 1) password?.save();
    await applyInSteps(operations, progress, password?.headers);
    password?.discard();
    notify(`Imported to ${top}: ${counts}.`);
    return top;
  }
  const choices = steps > 0 ? [{ label: "Import", run, isDangerous: deleted.length > 0 }] : [];
  return ask({ title: `Import to ${top}?`, body, choices, isWide: true });
}
