// The events of all servers: why there was an election, and why the last holders of a lock lost it.

import { ignore, requestJson } from "../api/request.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { button, manual, muted, table } from "../ui/parts.js";
import { poll } from "../ui/timing.js";
import { GATHER_MS } from "./health-sign.js";

const DAY_MS = 86_400_000;
/** Each answer costs all servers some work. */
const INTERVAL_MS = 5000;
/** The rows of the timeline before "Show more". */
const ROWS = 8;
const HOLDERS_SHOWN = 3;

/**
 * Returns nothing if the user may see no events.
 * @param {{ path?: string }} filter @param {AbortSignal} signal @returns {Promise<Api.ClusterEvents | undefined>}
 */
function readEvents(filter, signal) {
  const query = { within_ms: DAY_MS, ...filter };
  return requestJson("v1/cluster/events", { query, workMs: GATHER_MS, signal }).catch(ignore("NO_AUTH"));
}

/** @param {Api.ClusterEvent} event */
const timeOf = ({ time }) => h.span({ class: "when", title: time }, format.time(Date.parse(time)));

/** @param {Api.ClusterEvent} event */
function textOf({ text, count, first_time: first }) {
  return [text, count > 1 && muted(` · ${format.number(count)} times since ${format.time(Date.parse(first))}`)];
}

/** The timeline of the last day, the newest first. It keeps itself up to date. @param {AbortSignal} signal */
export function timeline(signal) {
  const element = h.section({ class: "stack", "aria-label": "Events" });
  let isLong = false;
  /** @param {Api.ClusterEvents} answer */
  function view(answer) {
    const events = answer.events.toReversed();
    const rows = (isLong ? events : events.slice(0, ROWS)).map((event, at) => ({
      key: String(at),
      cells: [timeOf(event), String(event.server_id), textOf(event)],
    }));
    function toggle() {
      isLong = !isLong;
      draw(element, view(answer));
    }
    const more = events.length > ROWS && button(isLong ? "Show fewer" : "Show more", toggle, { class: "small" });
    return [
      h.h2("Events ", muted("of the last day · ", manual("operating/trouble.md#causes", "causes and remedies"))),
      h.div(
        { class: "card events" },
        rows.length > 0 ? table("Events", ["Time", "Server", "Event"], rows) : h.p(muted("No events.")),
        more,
        answer.notes.map((text) => h.p({ class: "muted" }, format.sentence(text))),
      ),
    ];
  }
  async function update() {
    try {
      const answer = await readEvents({}, signal);
      draw(element, answer && view(answer));
    } catch {
      // The page around it reports failures. The last events are what one needs in an outage.
    }
  }
  poll(update, INTERVAL_MS, signal);
  return element;
}

/**
 * Why the last holders lost the lock at `path`; nothing if there were none.
 * @param {string} path @param {AbortSignal} signal
 */
export async function lastHolders(path, signal) {
  const answer = await readEvents({ path }, signal);
  const events = answer?.events.filter(({ lock, session }) => lock === path || session?.held_locks.includes(path));
  if (!events?.length) return undefined;
  const rows = events
    .toReversed()
    .slice(0, HOLDERS_SHOWN)
    .map((event) => ({ key: event.zxid ?? "", cells: [timeOf(event), format.sentence(event.text)] }));
  return h.section(
    { class: "card recipe events" },
    table("Last holders", ["Time", "How the last holders lost it"], rows),
  );
}
