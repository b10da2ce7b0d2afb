// One server on the screen "Cluster".

import { may } from "../account/account.js";
import { request } from "../api/request.js";
import { ask } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { icon } from "../ui/icons.js";
import { badge, button, facts, muted, notify } from "../ui/parts.js";
import { link } from "../ui/route.js";
import { swatch } from "./charts.js";

/** @import { Child } from "../ui/dom.js" */

/**
 * @param {Api.Server} server @param {number} place Among all servers.
 * @param {Api.ClusterProblem[]} problems Its own, worst first. @param {Api.Members} ensemble @param {() => void} refresh
 */
export function serverCard({ server_id: id, role, figures, absence }, place, problems, ensemble, refresh) {
  const member = ensemble.members.find(({ server_id: other }) => other === id);
  const trouble = problems[0] && (problems[0].severity === "critical" ? "bad" : "warn");
  const tone = role === "leading" ? "accent" : role === "following" || role === "observing" ? "plain" : "warn";
  const canLead =
    may.administer() && role === "following" && member?.membership === "participant" && ensemble.leader_id !== null;
  const lead = { class: "small", "aria-label": `Make leader: server ${id}` };
  return h.section(
    { class: `card server ${trouble ?? ""}`, "aria-label": `Server ${id}`, "data-key": id },
    h.div(
      { class: "row" },
      swatch(place),
      h.h3(`Server ${id}`),
      badge(role, tone),
      member?.membership === null && muted("not a member"),
      trouble && h.strong({ class: "trouble" }, icon("warning"), format.count(problems.length, "problem")),
    ),
    absence && h.p({ class: "muted" }, format.sentence(`No figures: ${absence.text}`)),
    figures && gauges(figures),
    facts([...(figures ? figureFacts(figures) : []), ...(member ? memberFacts(member) : [])]),
    canLead && button("Make leader", () => handOver(id).then(refresh), lead),
  );
}

/** @param {Api.ServerFigures} figures */
function gauges(figures) {
  const { memory_bytes: memory, memory_limit_bytes: limit } = figures;
  const { disk_available_bytes: free, disk_capacity_bytes: capacity } = figures;
  const disk = free === null ? muted("unknown") : `${format.size(free)} free`;
  const rates = [
    `${format.rounded(figures.reads_per_second)} reads/s, `,
    `${format.rounded(figures.writes_per_second)} writes/s`,
  ];
  return [
    limit
      ? gauge("Memory", `${format.size(memory)} of ${format.size(limit)}`, memory / limit)
      : gauge("Memory", [format.size(memory), muted(", no limit")]),
    gauge(
      "Disk",
      figures.disk_full ? badge("full", "bad") : disk,
      capacity && free !== null ? 1 - free / capacity : null,
    ),
    gauge("Load", h.a({ href: link("load"), title: "Who causes it?" }, rates)),
  ];
}

/**
 * A high bar stands out only if its server has a problem, because that is for the servers to judge.
 * @param {string} name @param {Child} text @param {number | null} [share]
 */
function gauge(name, text, share) {
  return h.div(
    { class: "gauge" },
    h.span(name, share != null && muted(` ${Math.round(100 * share)} % used`)),
    h.strong(text),
    share != null && h.progress({ value: share, class: share > 0.9 ? "high" : "", "aria-hidden": "true" }),
  );
}

/** @param {number} ms */
const shortTime = (ms) => (ms === 0 ? "< 1 ms" : format.duration(ms));

/** @param {Api.ServerFigures} figures @returns {([string, Child] | false)[]} */
function figureFacts(figures) {
  const { cpu_percent: cpu, process_memory_bytes: resident, commit_ms: commit, certificates } = figures;
  const expiries = certificates.map(({ api, expires_ms: ms }) => h.div(`${api} until ${format.time(ms).slice(0, 10)}`));
  return [
    ["Clients", `${format.count(figures.streams, "stream")}, ${format.count(figures.watches, "watch", "watches")}`],
    ["Writing", [commit !== null && `commit ${shortTime(commit)}, `, `sync ${shortTime(figures.sync_ms)}`]],
    cpu !== null && resident !== null && ["Process", `${Math.round(cpu)} % of a core, ${format.size(resident)}`],
    ["Version", `${figures.version}, up for ${format.duration(figures.uptime_ms)}`],
    expiries.length > 0 && ["Certificates", expiries],
  ];
}

/** @param {Api.Member} member @returns {([string, Child] | false)[]} */
function memberFacts({ addresses, behind, lag_ms: lag, latency_ms: latency, zxid }) {
  const state = behind ? `${format.count(behind, "txn")} behind, ${shortTime(lag ?? 0)}` : "up to date";
  return [
    behind !== null && ["Log", h.span({ title: zxid && `Last zxid ${zxid}` }, state)],
    !!addresses && ["Address", [h.code(addresses.peer), !!latency && muted(` ${shortTime(latency)} away`)]],
  ];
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
