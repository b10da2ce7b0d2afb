// The screen "Cluster": whether the ensemble is well, its members, and the load of the server that answers.

import { may } from "../account/account.js";
import { request, requestJson } from "../api/request.js";
import { Metrics } from "../data/metrics.js";
import { ask } from "../ui/dialog.js";
import { h, svg } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { icon } from "../ui/icons.js";
import { badge, button, facts, manual, muted, note, notify, table, usage } from "../ui/parts.js";
import { findingsOf } from "./cluster-findings.js";
import { page } from "./page.js";

/** @typedef {Record<(typeof CHARTS)[number]["name"], number | undefined>} Sample */

/** About two minutes. */
const SAMPLES_MAX = 60;

const CHARTS = /** @type {const} */ ([
  { name: "requests", title: "Requests/s", show: format.rounded, idle: "measuring" },
  { name: "commit", title: "Commit time, p99", show: format.duration, idle: "no writes right now" },
  { name: "sessions", title: "Sessions", show: format.number, idle: "" },
  { name: "znodes", title: "Znodes", show: format.number, idle: "" },
]);

/** @type {import("../ui/route.js").Screen} */
export function clusterScreen(root, signal) {
  /** @type {Sample[]} */
  const samples = [];
  /**
   * The last metrics of each process: a proxy may send each request to another server.
   * @type {Map<unknown, Metrics>}
   */
  const earlier = new Map();

  async function read() {
    const text = request("metrics", { headers: { Accept: "text/plain" }, signal }).then((response) => response.text());
    /** @type {[Api.Cluster, Api.Members, Metrics | undefined]} */
    const [cluster, ensemble, found] = await Promise.all([
      requestJson("v1/cluster", { signal }),
      requestJson("v1/cluster/members", { signal }),
      text.then((lines) => new Metrics(lines)).catch(() => undefined),
    ]);
    // A separate gateway has no metrics of a server.
    const metrics = found?.sum("quorate_requests_total") === undefined ? undefined : found;
    addSample(cluster, metrics);
    const findings = findingsOf(cluster, ensemble, metrics).map(({ tone, text, page }) =>
      note(tone, text, " ", manual(page, "Read more")),
    );
    const size = ensemble.members.length;
    const well =
      size === 1 ? "All is well with this single server." : `All is well. All ${size} servers are up to date.`;
    const headings = ["Server", "Role", "Address", "Behind", "Latency", "Last zxid", ""];
    return [
      h.div(
        { class: "stack", role: "status" },
        findings.length > 0 ? findings : h.div({ class: "note good" }, icon("check"), well),
      ),
      h.div(
        { class: "charts" },
        CHARTS.slice(metrics ? 0 : 2).map((chart) => chartView(chart, samples)),
      ),
      h.h2("Members ", muted(`quorum ${ensemble.quorum}`)),
      h.div(
        { class: "card" },
        table(
          "Members",
          headings,
          ensemble.members.map((member) => memberRow(member, ensemble, refresh)),
        ),
      ),
      h.h2(`Server ${cluster.server_id} `, muted("serves this page")),
      h.div({ class: "card columns" }, serverFacts(cluster, metrics)),
    ];
  }

  /** @param {Api.Cluster} cluster @param {Metrics | undefined} metrics */
  function addSample(cluster, metrics) {
    const process = metrics?.sum("process_start_time_seconds");
    const before = earlier.get(process);
    const commit = before && metrics?.quantile("quorate_commit_duration_seconds", 0.99, before);
    const requests = before && metrics?.rate("quorate_requests_total", before);
    samples.push({
      requests,
      commit: commit && commit * 1000,
      sessions: cluster.sessions,
      znodes: cluster.state.znodes,
    });
    if (samples.length > SAMPLES_MAX) samples.shift();
    if (metrics) earlier.set(process, metrics);
  }

  const refresh = page(root, h.h1("Cluster"), read, signal);
  return () => {};
}

/** @param {(typeof CHARTS)[number]} chart @param {Sample[]} samples */
function chartView({ name, title, show, idle }, samples) {
  // A rate needs two samples.
  const values = samples.slice(samples.length > 1 ? 1 : 0).map((sample) => sample[name]);
  const top = Math.max(...values.map((value) => value ?? 0)) || 1;
  // The lines fill the width from the start, and get denser until the samples are complete.
  const [first = 0] = values;
  const drawn = values.length === 1 ? [first, first] : values;
  const points = drawn.map(
    (value = 0, at) => `${((100 * at) / (drawn.length - 1)).toFixed(1)},${(29 - (26 * value) / top).toFixed(1)}`,
  );
  const last = values.at(-1);
  return h.div(
    { class: "card chart" },
    h.div({ class: "muted" }, title),
    h.div({ class: "figure" }, last === undefined ? muted(idle) : show(last)),
    svg.svg(
      { viewBox: "0 0 100 30", preserveAspectRatio: "none", "aria-hidden": "true" },
      svg.polygon({ points: `0,30 ${points.join(" ")} 100,30` }),
      svg.polyline({ points: points.join(" ") }),
    ),
  );
}

/** @param {Api.Member} member @param {Api.Members} ensemble @param {() => void} refresh */
function memberRow(
  { server_id: id, role, membership, addresses, behind, lag_ms: lag, latency_ms: latency, zxid },
  ensemble,
  refresh,
) {
  const tone = role === "leading" ? "accent" : role === "following" || role === "observing" ? "good" : "warn";
  const canLead =
    may.administer() && role === "following" && membership === "participant" && ensemble.leader_id !== null;
  const none = () => muted("–");
  const cells = [
    h.strong(id),
    [badge(role, tone), membership === null && muted(" not a member")],
    addresses ? h.code(addresses.peer) : none(),
    behind === null
      ? none()
      : behind === 0
        ? "up to date"
        : `${format.count(behind, "txn")}, ${format.duration(lag ?? 0)}`,
    latency === null ? none() : latency === 0 ? "< 1 ms" : format.duration(latency),
    zxid ? h.code(zxid) : none(),
    canLead &&
      button("Make leader", () => handOver(id).then(refresh), {
        class: "small",
        "aria-label": `Make leader: server ${id}`,
      }),
  ];
  return { key: String(id), cells };
}

/** @param {number} id */
function handOver(id) {
  async function run() {
    await request("v1/cluster/leader", { method: "POST", json: { server_id: id } });
    notify(`Server ${id} leads now.`);
  }
  const body = h.p("Writes wait for a moment. Sessions, locks and watches stay.");
  return ask({ title: `Hand the leadership over to server ${id}?`, body, choices: [{ label: "Hand over", run }] });
}

/** @param {Api.Cluster} cluster @param {Metrics | undefined} metrics */
function serverFacts({ version, uptime_ms: uptime, cluster_id: id, epoch, state, storage, watches, streams }, metrics) {
  const [memory, resident] = ["quorate_state_memory_bytes", "process_resident_memory_bytes"].map((name) =>
    metrics?.sum(name),
  );
  const certificates = metrics?.by("quorate_certificate_expiry_timestamp_seconds", "door") ?? [];
  const expiries = certificates.map(([api, seconds]) =>
    h.div(`${api} until ${format.time(seconds * 1000).slice(0, 10)}`),
  );
  return facts([
    ["Version", version],
    ["Up for", format.duration(uptime)],
    ["Ensemble", [h.code(id), muted(` epoch ${epoch}`)]],
    ["Data", `${format.size(state.data_bytes)} in ${format.count(state.znodes, "znode")}`],
    ["Clients", `${format.count(streams, "stream")}, ${format.count(watches, "watch", "watches")}`],
    [
      "Disk",
      storage.full
        ? badge("full", "bad")
        : `last sync ${storage.sync_ms === 0 ? "< 1 ms" : format.duration(storage.sync_ms)}`,
    ],
    ["Newest snapshot", storage.snapshot_zxid ? h.code(storage.snapshot_zxid) : muted("none yet")],
    memory !== undefined && [
      "Memory of znodes",
      usage(memory, metrics?.sum("quorate_state_memory_limit_bytes") || null, format.size),
    ],
    resident !== undefined && ["Memory of the process", format.size(resident)],
    metrics !== undefined && ["Certificates", expiries.length > 0 ? expiries : muted("none: no TLS")],
  ]);
}
