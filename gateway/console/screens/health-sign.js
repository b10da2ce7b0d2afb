// The sign in the header that tells every user how the ensemble is. Those who may see its problems get their number.

import { account, hasScope } from "../account/account.js";
import { onCondition, requestJson } from "../api/request.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { connectionTrouble, signView } from "../ui/live.js";
import { link } from "../ui/route.js";
import { poll } from "../ui/timing.js";

const INTERVAL_MS = 10_000;
/** The server that is asked waits some seconds for a member that hangs. */
export const GATHER_MS = 5000;

/** @type {Api.Servers | undefined} */
let latest;
let onProblems = () => {};

/** The figures of all servers. The sign follows each answer. @param {number} historyMs @param {AbortSignal} signal */
export async function readServers(historyMs, signal) {
  /** @type {Api.Servers | undefined} */
  let answer;
  try {
    answer = await requestJson("v1/cluster/servers", { query: { history_ms: historyMs }, workMs: GATHER_MS, signal });
    return /** @type {Api.Servers} */ (answer);
  } finally {
    if (!signal.aborted) latest = answer;
    onProblems();
  }
}

/** @param {AbortSignal} signal @param {() => void} onChange */
export function healthSign(signal, onChange) {
  const isOperator = () => account.caller !== undefined && hasScope("cluster:read");
  const refresh = poll(async () => isOperator() && readServers(0, signal).catch(() => {}), INTERVAL_MS, signal);
  onProblems = onChange;
  onCondition(onChange, signal);
  function view() {
    const sign = signView(connectionTrouble() ?? judge(isOperator() ? latest : undefined));
    const content = isOperator() ? h.a({ href: link("cluster") }, sign) : sign;
    return h.span({ class: "health", role: "status", "aria-label": "Health" }, content);
  }
  return { view, refresh };
}

/** @param {Api.Servers | undefined} answer @returns {import("../ui/live.js").Sign} */
function judge(answer) {
  const worst = answer?.problems[0];
  if (!worst) {
    return answer?.servers.every(({ figures }) => figures)
      ? { tone: "good", text: "Healthy", title: "No server reports a problem." }
      : { tone: "good", text: "Serving", title: "The server accepts writes." };
  }
  const tone = worst.severity === "critical" ? "bad" : "warn";
  return { tone, text: format.count(answer.problems.length, "problem"), title: format.sentence(worst.text) };
}
