// The screen "Load": the busiest clients and paths of the last minute, and who watches what.

import { account, hasScope } from "../account/account.js";
import { requestJson } from "../api/request.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, button, empty, muted, note, table } from "../ui/parts.js";
import { link } from "../ui/route.js";
import { GATHER_MS } from "./health-sign.js";
import { page } from "./page.js";
import { wayOf } from "./session.js";

/** @import { Child } from "../ui/dom.js" */
/** @typedef {{ reads_per_second: number, writes_per_second: number }} Rates */

/** Each answer costs all servers some work. */
const INTERVAL_MS = 5000;
/** The rows of a list at first, and after "Show more", which are as many as the API gives. */
const ROWS = 5;
const ROWS_MAX = 100;
const CLIENTS_OF_A_PATH = 3;

/** @param {Rates} rates */
const requestsOf = (rates) => rates.reads_per_second + rates.writes_per_second;
/** @param {number} value */
const figure = (value) => (value === 0 ? muted("0") : format.rounded(value));

/** @type {import("../ui/route.js").Screen} */
export function loadScreen(root, signal) {
  /** @type {Set<string>} The titles of the lists that show all their rows. */
  const long = new Set();

  /** @param {string} title @param {string} remark @param {string[]} headings @param {Child[][]} rows @param {string} none */
  function list(title, remark, headings, rows, none) {
    const isLong = long.has(title);
    const shown = rows.slice(0, isLong ? ROWS_MAX : ROWS).map((cells, at) => ({ key: String(at), cells }));
    const toggle = () => (long.delete(title) || long.add(title), refresh());
    const label = isLong ? "Show fewer" : "Show more";
    const more = rows.length > ROWS && button(label, toggle, { class: "small", "aria-label": `${label}: ${title}` });
    return [
      h.h2(`${title} `, muted(remark)),
      rows.length > 0 ? h.div({ class: "card load" }, table(title, headings, shown), more) : empty(none),
    ];
  }

  async function read() {
    // One more row tells that there are more.
    const query = { limit: long.size > 0 ? ROWS_MAX : ROWS + 1 };
    /** @type {Api.Load} */
    const load = await requestJson("v1/cluster/load", { query, workMs: GATHER_MS, signal });
    const rates = (/** @type {Rates} */ row) => [
      share(requestsOf(row), requestsOf(load)),
      figure(row.reads_per_second),
      figure(row.writes_per_second),
    ];
    const totals = [
      load.estimated ? "about " : "",
      `${format.rounded(load.reads_per_second)} reads/s and ${format.rounded(load.writes_per_second)} writes/s `,
      `in the last ${format.duration(load.window_ms)}`,
    ];
    const headings = ["Share", "Reads/s", "Writes/s"];
    const idle = "No client has read or written a znode in this time.";
    return [
      ...load.absent.map(({ server_id: id, text }) =>
        note("warn", format.sentence(`The clients of server ${id} are missing: ${text}`)),
      ),
      ...list(
        "Busiest clients",
        totals.join(""),
        ["Client", ...headings, "Watches", "Mostly at"],
        load.clients.map((one) => [clientView(one), ...rates(one), figure(one.watches), pathView(one)]),
        idle,
      ),
      ...list(
        "Busiest paths",
        hasScope("znode:read") ? "* stands for the znodes below a path" : "you need the scope znode:read to see them",
        ["Path", ...headings, "Clients"],
        load.paths.map((one) => [
          pathView(one),
          ...rates(one),
          clientsOf(one, (client) => `${format.rounded(requestsOf(client))}/s`),
        ]),
        idle,
      ),
      ...list(
        "Who watches what",
        format.count(load.watches, "watch", "watches"),
        ["Path", "Share", "Watches", "Clients"],
        load.watched.map((one) => [
          pathView(one),
          share(one.watches, load.watches),
          figure(one.watches),
          clientsOf(one, ({ watches }) => watches > 1 && `${format.number(watches)} watches`),
        ]),
        "No client has a watch.",
      ),
    ];
  }
  const refresh = page(root, h.h1("Load"), read, signal, INTERVAL_MS);
  return () => {};
}

/** @param {number} part @param {number} total */
function share(part, total) {
  const value = total > 0 ? Math.min(1, part / total) : 0;
  return h.span(
    { class: "portion" },
    h.span(value > 0 && value < 0.01 ? "< 1 %" : `${Math.round(100 * value)} %`),
    h.progress({ value, "aria-hidden": "true" }),
  );
}

/** @param {{ path: string | null, below: boolean }} place */
function pathView({ path, below }) {
  if (path === null) return muted("–");
  const text = below ? `${path.replace(/\/$/, "")}/*` : path;
  return hasScope("znode:read") ? h.a({ href: link("tree", path) }, text) : text;
}

/** The caller's name if it has one, else its address. It leads to the session, if any. @param {Api.ClientLoad} client */
function nameOf({ caller, address, session_id: id }) {
  const name = caller ?? address ?? id ?? "unknown client";
  return id ? h.a({ href: link("sessions", "/", { filter: id }), title: `Session ${id}` }, name) : name;
}

/** @param {Api.ClientLoad} client */
function clientView(client) {
  const { caller, address, tenant } = client;
  return [
    h.div(h.strong(nameOf(client)), tenant && !account.caller?.tenant && [" ", badge(`Tenant ${tenant}`)]),
    h.small(caller && address && `${address} · `, wayOf(client)),
  ];
}

/** @param {Api.PathLoad} path @param {(client: Api.ClientLoad) => Child} amountOf */
function clientsOf({ clients, client_count: count }, amountOf) {
  const lines = clients.slice(0, CLIENTS_OF_A_PATH).map((client) => {
    const { caller, address } = client;
    const name = h.span({ title: wayOf(client) }, nameOf(client), caller && address && h.small(` ${address}`));
    return h.div({ class: "client" }, name, " ", count > 1 && h.span(amountOf(client)));
  });
  return [...lines, count > lines.length && h.small(`and ${format.number(count - lines.length)} more`)];
}
