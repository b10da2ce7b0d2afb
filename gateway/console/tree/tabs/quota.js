// The tab "Quota": the limits that apply to the znode. They are znodes below `/zookeeper/quota`, in ZooKeeper's format.

import { may } from "../../account/account.js";
import { ignore } from "../../api/request.js";
import { create, readAll, transact } from "../../api/znodes.js";
import { lineageOf } from "../../data/paths.js";
import { ask } from "../../ui/dialog.js";
import { textDiff } from "../../ui/diff-view.js";
import { draw, h } from "../../ui/dom.js";
import * as format from "../../ui/format.js";
import { limitInput, limitOf } from "../../ui/number-field.js";
import { button, empty, failure, field, muted, notify, table, usage } from "../../ui/parts.js";
import { linkWith } from "../../ui/route.js";
import { deleteUpwards, quotaPath } from "../actions/quotas.js";

/** @typedef {Record<(typeof KEYS)[number][0], number | null>} Limits */
/** @typedef {{ path: string, limits: Limits, used: Limits, mzxid: string }} Quota */

const KEYS = /** @type {const} */ ([
  ["count", "Soft limit of znodes"],
  ["countHardLimit", "Hard limit of znodes"],
  ["bytes", "Soft limit of bytes"],
  ["byteHardLimit", "Hard limit of bytes"],
]);
const MEANING = "Above a soft limit, the leader logs a warning. Above a hard limit, writes fail.";

const limitsPath = (/** @type {string} */ path) => `${quotaPath(path)}/zookeeper_limits`;
const statsPath = (/** @type {string} */ path) => `${quotaPath(path)}/zookeeper_stats`;

/** @type {import("../panel.js").Tab} */
export function quotaTab(root, subject, signal) {
  return async () => {
    try {
      const quotas = await readQuotas(subject.path, signal);
      const own = quotas.find(({ path }) => path === subject.path);
      const edit = async () => (await editQuota(subject.path, own), subject.refresh());
      const toolbar = h.div(
        { class: "row toolbar" },
        h.p({ class: "muted grow" }, MEANING),
        may.write() && button(own ? "Edit" : "Set a quota", edit, { class: "primary", "aria-keyshortcuts": "F2" }),
      );
      const none = empty("No quota", "A quota limits the znodes and the bytes of a znode and of all below it.");
      const list = table("Quotas", ["Quota of", "Counts", "Used", "Soft limit", "Hard limit"], quotas.flatMap(rowsOf));
      if (!signal.aborted) draw(root, toolbar, quotas.length > 0 ? list : none);
    } catch (error) {
      if (!signal.aborted) draw(root, failure(error));
    }
  };
}

/** @param {Quota} quota */
function rowsOf({ path, limits, used }) {
  const kinds = /** @type {const} */ ([
    ["Znodes", used.count, limits.count, limits.countHardLimit, format.number],
    ["Bytes", used.bytes, limits.bytes, limits.byteHardLimit, format.size],
  ]);
  return kinds.map(([name, amount, soft, hard, show]) => {
    const bounds = [soft, hard].map((limit) => (limit === null ? muted("none") : show(limit)));
    const share = amount === null ? muted("unknown") : usage(amount, hard ?? soft, show);
    return { key: `${name} ${path}`, cells: [h.a({ href: linkWith({}, path) }, path), name, share, ...bounds] };
  });
}

/**
 * The quotas of a znode and of its ancestors.
 * @param {string} path @param {AbortSignal} signal @returns {Promise<Quota[]>}
 */
async function readQuotas(path, signal) {
  const paths = lineageOf(path).reverse();
  const znodes = paths.flatMap((one) => [limitsPath(one), statsPath(one)]);
  const results = await readAll(
    znodes.map((one) => ({ op: "get", path: one })),
    signal,
  );
  const refusal = results.find(({ error }) => error && error.code !== "NO_NODE")?.error;
  if (refusal) throw new Error(refusal.detail);
  return paths.flatMap((one, at) => {
    const [limits, stats] = results.slice(2 * at);
    return limits?.stat
      ? [{ path: one, limits: parse(limits.data), used: parse(stats?.data), mzxid: limits.stat.mzxid }]
      : [];
  });
}

/** @param {string | null | undefined} text */
function parse(text) {
  const value = (/** @type {string} */ key) => new RegExp(`(?:^|[,;])${key}=(\\d+)`).exec(text ?? "")?.[1];
  return /** @type {Limits} */ (Object.fromEntries(KEYS.map(([key]) => [key, value(key) ? Number(value(key)) : null])));
}

/** @param {Limits} limits */
function toText({ count, bytes, countHardLimit, byteHardLimit }) {
  const soft = `count=${count ?? -1},bytes=${bytes ?? -1}`;
  const hard = `=;byteHardLimit=${byteHardLimit ?? -1};countHardLimit=${countHardLimit ?? -1}`;
  return (countHardLimit ?? byteHardLimit) === null ? soft : soft + hard;
}

/** @param {string} path @param {Quota | undefined} present */
async function editQuota(path, present) {
  const inputs = KEYS.map(([key, label]) => ({
    key,
    label,
    input: limitInput(present?.limits[key], key.startsWith("byte")),
  }));
  const edited = () =>
    /** @type {Limits} */ (Object.fromEntries(inputs.map(({ key, input }) => [key, limitOf(input)])));
  const describe = (/** @type {Limits} */ limits) =>
    KEYS.map(([key, label]) => `${label}: ${limits[key] ?? "none"}`).join("\n");
  const fields = h.div(
    { class: "fields" },
    inputs.map(({ label, input }) => field(label, input)),
  );
  const preview = h.div();
  function drawPreview() {
    try {
      draw(preview, textDiff(describe(present?.limits ?? parse("")), describe(edited())));
    } catch {
      // The user may still be typing. Saving says what is wrong.
      draw(preview);
    }
  }
  fields.oninput = drawPreview;
  fields.querySelector("input")?.toggleAttribute("autofocus");
  drawPreview();
  const run = () => writeQuota(path, edited(), present?.mzxid).then(() => notify(`Saved the quota of ${path}.`));
  await ask({
    title: `Quota of ${path}`,
    body: [h.p({ class: "muted" }, MEANING), fields, preview],
    choices: [{ label: "Save", run }],
  });
}

/** @param {string} path @param {Limits} limits @param {string | undefined} mzxid */
async function writeQuota(path, limits, mzxid) {
  if (Object.values(limits).every((limit) => limit === null)) {
    if (!mzxid) return;
    await transact([{ op: "delete", path: limitsPath(path), mzxid }]);
    await deleteUpwards(statsPath(path));
  } else if (mzxid) {
    await transact([{ op: "set", path: limitsPath(path), data: toText(limits), mzxid }]);
  } else {
    await create({ path: statsPath(path), data: toText(parse("")) }).catch(ignore("NODE_EXISTS"));
    await create({ path: limitsPath(path), data: toText(limits) });
  }
}
