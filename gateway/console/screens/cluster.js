// The screen "Cluster": what is wrong with the ensemble, its servers side by side, their events and their last hour.

import { requestJson } from "../api/request.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { icon } from "../ui/icons.js";
import { manual, muted, note } from "../ui/parts.js";
import { Charts } from "./charts.js";
import { timeline } from "./events.js";
import { readServers } from "./health-sign.js";
import { page } from "./page.js";
import { serverCard } from "./server-card.js";

/** @type {import("../ui/route.js").Screen} */
export function clusterScreen(root, signal) {
  const charts = new Charts();
  const events = timeline(signal);

  async function read() {
    /** @type {[Api.Servers, Api.Members]} */
    const [answer, ensemble] = await Promise.all([
      readServers(charts.missingMs, signal),
      requestJson("v1/cluster/members", { signal }),
    ]);
    const servers = answer.servers;
    charts.add(servers);
    const cards = servers.map((server, at) => {
      const problems = answer.problems.filter(({ server_id: id }) => id === server.server_id);
      return serverCard(server, at, problems, ensemble, refresh);
    });
    const figures = servers.find(({ server_id: id }) => id === answer.server_id)?.figures;
    const summary = figures && [
      `${format.count(figures.znodes, "znode")} with ${format.size(figures.data_bytes)}`,
      format.count(figures.sessions, "session"),
    ];
    return [
      h.div({ class: "stack", role: "status", "aria-label": "Problems" }, verdict(answer)),
      h.h2("Servers ", muted([`quorum ${ensemble.quorum}`, ...(summary ?? [])].join(" · "))),
      h.div({ class: "servers" }, cards),
      events,
      !!figures && [h.h2("The last hour ", muted("or since the servers started")), charts.element],
    ].flat();
  }

  const refresh = page(root, h.h1("Cluster"), read, signal);
  return () => {};
}

/** The servers judge, so that the console and `quorate status` agree. @param {Api.Servers} answer */
function verdict({ problems, servers }) {
  if (problems.length > 0) {
    return problems.map(({ severity, text, page }) => {
      const parts = format.sentence(text).split("`");
      const words = parts.map((part, at) => (at % 2 ? h.code(part) : part));
      return note(severity === "critical" ? "bad" : "warn", words, " ", manual(page, "Read more"));
    });
  }
  const known = servers.filter(({ figures }) => figures).length;
  if (known < servers.length) {
    const reporting = known === 0 ? "no server reports" : `only ${known} of the ${servers.length} servers report`;
    return note("plain", `No problem is known, but ${reporting} figures.`);
  }
  const text = `All is well with ${known === 1 ? "this single server" : `all ${known} servers`}.`;
  return h.div({ class: "note good" }, icon("check"), text);
}
