// One session: how it is named, and how it is ended.

import { hasScope, may } from "../account/account.js";
import { request, requestJson } from "../api/request.js";
import { readAll } from "../api/znodes.js";
import { isContender } from "../data/recipes.js";
import { ask } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, button, facts, muted, note, notify, pathList } from "../ui/parts.js";

/** @typedef {Api.ListedSession} Session */

const APIS = /** @type {Record<string, string>} */ ({ grpc: "gRPC", zookeeper: "ZooKeeper", http: "HTTP" });

/** `undefined` if the session has ended. @param {string} id @param {AbortSignal} [signal] */
export async function getSession(id, signal) {
  /** @type {Promise<Api.Sessions>} */
  const page = requestJson("v1/sessions", { query: { id }, signal });
  return (await page).sessions[0];
}

/** The client's address and identity. @param {Session | undefined} session */
export function clientOf(session) {
  const client = session?.client;
  if (!client) return muted("unknown");
  const way = `${APIS[client.api] ?? client.api} at server ${client.server_id}`;
  return [client.address && h.div(h.code(client.address)), client.caller && h.div(client.caller), h.small(way)];
}

/** Whether the client seems dead. Clients send something three times in each timeout. @param {Session} session */
export function troubleOf({ client, timeout_ms: timeout, remaining_ms: remaining }) {
  return client?.disconnected ? "Disconnected" : remaining !== null && remaining < timeout / 2 ? "Silent" : undefined;
}

/** When the client was last heard. @param {Session | undefined} session */
export function lastHeard(session) {
  if (!session || session.remaining_ms === null) return muted("unknown");
  const trouble = troubleOf(session);
  const time = format.ago(Date.now() - (session.timeout_ms - session.remaining_ms));
  const left = `expires in ${format.duration(Math.max(session.remaining_ms, 1000))}`;
  return [trouble && h.div(badge(trouble, "warn")), h.div(time), h.small(left)];
}

/** @param {Session} session */
export const ageOf = (session) =>
  `${session.age_exact ? "" : "at least "}${format.duration(Math.max(1000, session.age_ms))}`;

/** @param {string} id @param {(id: string) => void} onEnded */
export function endButton(id, onEnded) {
  const properties = { class: "small risky", "aria-label": `End session ${id}` };
  return (
    may.endSessions() &&
    button("End session", () => endSession(id).then((isEnded) => isEnded && onEnded(id)), properties)
  );
}

/** @param {string} id */
async function endSession(id) {
  const session = await getSession(id);
  if (!session) return notify(`The session ${id} has already ended.`);
  const { ephemerals, ephemeral_count: owned } = session;
  // The value of a lock's znode usually names its program.
  const locks = hasScope("znode:read") ? ephemerals.filter(isContender).slice(0, 1) : [];
  const [lock] = await readAll(locks.map((path) => ({ op: "get", path })));
  const name = lock?.data && lock.encoding === "utf8" ? `of ${format.clip(lock.data, 60)}` : id;
  const warning =
    "Its locks pass to the next in line. If the client still runs, it may act as a holder until it notices that.";
  const body = [
    facts([
      ["Session", h.code(id)],
      ["Client", clientOf(session)],
      ["Open for", ageOf(session)],
      ["Last heard", lastHeard(session)],
    ]),
    h.p(owned > 0 ? `This deletes its ${format.count(owned, "ephemeral znode")}:` : "It owns no ephemeral znodes."),
    ephemerals.length > 0 && pathList(ephemerals, owned),
    ephemerals.some(isContender) && note("warn", warning),
  ];
  async function run() {
    await request(`v1/sessions/${id}`, { method: "DELETE" });
    notify(`Ended the session ${name}.`);
    return true;
  }
  return ask({ title: `End the session ${name}?`, body, choices: [{ label: "End session", run, isDangerous: true }] });
}
