// One session: how it is named, and how it is ended.

import { may } from "../account/account.js";
import { request, requestJson } from "../api/request.js";
import { isContender } from "../data/recipes.js";
import { ask } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, button, facts, muted, note, notify, pathList } from "../ui/parts.js";

/** @typedef {Api.ListedSession} Session */

const APIS = /** @type {Record<string, string>} */ ({ grpc: "gRPC", zookeeper: "ZooKeeper", http: "HTTP" });

/** `undefined` if the session has ended. @param {string} id @param {AbortSignal} [signal] */
export async function getSession(id, signal) {
  /** @type {Api.Sessions} */
  const page = await requestJson("v1/sessions", { query: { id }, signal });
  return page.sessions[0];
}

/** The client's address and identity. @param {Session | undefined} session */
export function clientOf(session) {
  const client = session?.client;
  if (!client) return muted("unknown");
  const way = `${APIS[client.api] ?? client.api} at server ${client.server_id}`;
  return [client.address && h.div(h.code(client.address)), client.caller && h.div(client.caller), h.small(way)];
}

/** Clients send something three times in each timeout. @param {Session} session */
export function silenceOf({ timeout_ms: timeout, remaining_ms: remaining }) {
  const silence = timeout - (remaining ?? timeout);
  return silence > timeout / 2 ? badge(`Silent for ${format.duration(silence)}`, "warn") : undefined;
}

/** @param {Session} session */
export const ageOf = (session) =>
  `${session.age_exact ? "" : "at least "}${format.duration(Math.max(1000, session.age_ms))}`;

/** @param {string} id @param {() => void} onEnded */
export function endButton(id, onEnded) {
  const properties = { class: "small risky", "aria-label": `End session ${id}` };
  return may.endSessions() && button("End session", () => endSession(id).then(onEnded), properties);
}

/** @param {string} id */
async function endSession(id) {
  const session = await getSession(id);
  if (!session) return notify(`The session ${id} has already ended.`);
  const { ephemerals, ephemeral_count: owned, timeout_ms: timeout, remaining_ms: remaining } = session;
  const lastHeard = remaining === null ? "unknown" : format.ago(Date.now() - (timeout - remaining));
  const warning = "If the client is still running, it may go on as the holder of a lock until it notices the end.";
  const body = [
    facts([
      ["Client", clientOf(session)],
      ["Open for", ageOf(session)],
      ["Last heard", lastHeard],
    ]),
    h.p(owned > 0 ? `This deletes its ${format.count(owned, "ephemeral znode")}:` : "It owns no ephemeral znodes."),
    ephemerals.length > 0 && pathList(ephemerals, owned),
    ephemerals.some(isContender) && note("warn", warning),
  ];
  async function run() {
    await request(`v1/sessions/${id}`, { method: "DELETE" });
    notify(`Ended the session ${id}.`);
  }
  return ask({ title: `End the session ${id}?`, body, choices: [{ label: "End session", run, isDangerous: true }] });
}
