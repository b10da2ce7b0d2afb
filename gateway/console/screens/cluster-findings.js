// What is wrong with an ensemble, in words, with the page of the manual that helps.

import * as format from "../ui/format.js";

/** @import { Metrics } from "../data/metrics.js" */
/** @typedef {{ tone: "bad" | "warn", text: string, page: string }} Finding */

const LAG_MS_MAX = 5000;
const SYNC_MS_MAX = 1000;
const MEMORY_SHARE_MAX = 0.9;
const CERTIFICATE_DAYS_MIN = 14;

/** Worst first. @param {Api.Cluster} cluster @param {Api.Members} ensemble @param {Metrics | undefined} metrics */
export function findingsOf(cluster, { members, quorum, leader_id: leader, pending_version: pending }, metrics) {
  /** @type {Finding[]} */
  const findings = [];
  /** @param {unknown} applies @param {Finding["tone"]} tone @param {string} text @param {string} page */
  const add = (applies, tone, text, page) => applies && findings.push({ tone, text, page });
  const server = `Server ${cluster.server_id}`;
  const isFounding = cluster.awaited_ids.length > 0;
  const voters = members.filter(({ membership }) => membership === "participant");
  const working = voters.filter(({ role, amnesiac }) => (role === "leading" || role === "following") && !amnesiac);

  add(
    isFounding,
    "bad",
    `The ensemble is new, and begins when all members are up. Start server ${cluster.awaited_ids.join(", ")}.`,
    "starting.md",
  );
  add(
    !isFounding && leader === null,
    "bad",
    `There is no leader, so all writes fail. ${quorum} of the ${voters.length} voters have to be up and connected.`,
    "membership.md",
  );
  add(
    leader !== null && !cluster.serving && !cluster.storage.full,
    "bad",
    `${server} does not accept writes yet.`,
    "monitoring.md",
  );
  add(
    cluster.storage.full,
    "bad",
    `${server} refuses writes: its disk is full, or it has too many open files.`,
    "disks.md",
  );
  for (const { server_id: id, role, addresses, amnesiac, synchronizing, lag_ms: lag } of members) {
    const place = addresses ? ` at ${addresses.peer}` : "";
    add(
      role === "unreachable",
      "warn",
      `Server ${id} cannot be reached${place}. Start it, or check the network.`,
      "membership.md",
    );
    add(
      leader !== null && role === "looking",
      "warn",
      `Server ${id} does not follow the leader. Its log says why.`,
      "monitoring.md",
    );
    add(
      amnesiac,
      "warn",
      `Server ${id} may have lost data, and does not vote until it has caught up.`,
      "lost-disks.md",
    );
    add(synchronizing, "warn", `Server ${id} is receiving the state of the leader.`, "membership.md");
    add(
      !synchronizing && lag && lag > LAG_MS_MAX,
      "warn",
      `Server ${id} is ${format.duration(lag ?? 0)} behind. Check its disk and network.`,
      "disks.md",
    );
  }
  add(
    leader !== null && working.length === quorum && voters.length > quorum,
    "warn",
    "If one more voter fails, all writes stop.",
    "membership.md",
  );
  for (const issuer of cluster.new_tenant_claims ?? []) {
    const text = `The tenant_claim of issuer ${issuer} is new, so until its next start server ${cluster.server_id} accepts tokens without a tenant, outside of all tenants. Set tenant_required in the auth file.`;
    add(true, "warn", text, "tenant-migration.md#tenants-in-a-running-ensemble");
  }
  add(pending, "warn", "A change of the members is not complete yet.", "membership.md");
  add(
    cluster.storage.sync_ms > SYNC_MS_MAX,
    "warn",
    `${server} has a slow disk: a sync takes ${format.duration(cluster.storage.sync_ms)}.`,
    "disks.md",
  );

  const share =
    (metrics?.sum("quorate_state_memory_bytes") ?? 0) / (metrics?.sum("quorate_state_memory_limit_bytes") || Infinity);
  add(
    share > MEMORY_SHARE_MAX,
    "warn",
    `The znodes take ${Math.round(share * 100)} % of memory_limit. At the limit, writes fail.`,
    "limits.md#memory",
  );
  const quotas = metrics?.sum("quorate_quotas_exceeded") ?? 0;
  add(
    quotas,
    "warn",
    `${format.count(quotas, "quota is", "quotas are")} exceeded. The leader's log names the paths.`,
    "znodes.md#quotas",
  );
  for (const [api, seconds] of metrics?.by("quorate_certificate_expiry_timestamp_seconds", "door") ?? []) {
    const left = seconds * 1000 - Date.now();
    const state = left < 0 ? "has expired" : `expires in ${format.duration(left)}`;
    add(
      left < CERTIFICATE_DAYS_MIN * 86_400_000,
      left < 0 ? "bad" : "warn",
      `${server}: the certificate for ${api} ${state}. Replace its file.`,
      "tls.md#replacing-certificates",
    );
  }
  return findings.sort((one, other) => Number(other.tone === "bad") - Number(one.tone === "bad"));
}
