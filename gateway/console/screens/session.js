// One session: how it is named, and how it is ended.

import { hasScope, may } from "../account/account.js";
import { readMembers, readNames } from "../api/recipes.js";
import { ignore, request, requestJson } from "../api/request.js";
import { nameOf, parentOf } from "../data/paths.js";
import { isContender } from "../data/recipes.js";
import { ask } from "../ui/dialog.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, button, facts, muted, note, notify } from "../ui/parts.js";

/** @typedef {Api.ListedSession} Session */

/** Ending a session tells for this many of its locks whether it holds them or waits. */
const LOCKS_EXAMINED_MAX = 20;

const APIS = /** @type {Record<string, string>} */ ({ grpc: "gRPC", zookeeper: "ZooKeeper", http: "HTTP" });

/** `undefined` if the session has ended. @param {string} id @param {AbortSignal} [signal] */
export async function getSession(id, signal) {
  /** @type {Promise<Api.Sessions>} */
  const page = requestJson("v1/sessions", { query: { id }, signal });
  return (await page).sessions[0];
}

/** `gRPC at server 2` @param {{ api: string, server_id: number }} client */
export const wayOf = ({ api, server_id: id }) => `${APIS[api] ?? api} at server ${id}`;

/** The client's address and identity. @param {Session | undefined} session */
export function clientOf(session) {
  const client = session?.client;
  if (!client) return muted("unknown");
  return [
    client.address && h.div(h.code(client.address)),
    client.caller && h.div(client.caller),
    h.small(wayOf(client)),
  ];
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

/** @param {string} id @param {(id: string) => void} onEnded @param {string} [who] The name beside the button. */
export function endButton(id, onEnded, who) {
  const properties = { class: "small risky", "aria-label": `End session ${id}` };
  return (
    may.endSessions() &&
    button("End session", () => endSession(id, who).then((isEnded) => isEnded && onEnded(id)), properties)
  );
}

/** @param {string} id @param {string | undefined} who */
async function endSession(id, who) {
  const session = await getSession(id);
  if (!session) return notify(`The session ${id} has already ended.`);
  const { ephemerals, ephemeral_count: owned } = session;
  const locks = await readLocks(ephemerals.filter(isContender));
  // A session may have another name in each lock.
  const names = new Set(who ? [who] : locks.map((lock) => lock.who));
  const [only] = names.size === 1 ? names : [];
  const name = only ? `of ${format.clip(only, 60)}` : id;
  const warning =
    "Its locks pass to the next in line. If the client still runs, it may act as a holder until it notices that.";
  const items = [
    ...locks.map(({ path, member, who }) =>
      h.li(
        { title: path },
        member && [badge(member.role, member.isWaiting ? "plain" : "good"), " "],
        h.code(parentOf(path)),
        who && muted(` as ${who}`),
      ),
    ),
    ...ephemerals.filter((path) => !isContender(path)).map((path) => h.li(h.code(path))),
    owned > ephemerals.length && h.li(muted(`and ${format.number(owned - ephemerals.length)} more`)),
  ];
  const body = [
    locks.length > 0 && note("warn", warning),
    h.p(owned > 0 ? `This deletes its ${format.count(owned, "ephemeral znode")}:` : "It owns no ephemeral znodes."),
    owned > 0 && h.ul({ class: "paths" }, items),
    facts([
      ["Session", h.code(id)],
      ["Client", clientOf(session)],
      ["Open for", ageOf(session)],
      ["Last heard", lastHeard(session)],
    ]),
  ];
  async function run() {
    await request(`v1/sessions/${id}`, { method: "DELETE" });
    notify(`Ended the session ${name}.`);
    return true;
  }
  return ask({ title: `End the session ${name}?`, body, choices: [{ label: "End session", run, isDangerous: true }] });
}

/** The name and the place of each contender, as far as the caller may read them. @param {string[]} paths */
async function readLocks(paths) {
  const readable = hasScope("znode:read") ? paths : [];
  const [names, recipes] = await Promise.all([
    readNames(readable),
    Promise.all(
      readable
        .slice(0, LOCKS_EXAMINED_MAX)
        .map((path) => readMembers(parentOf(path)).catch(ignore("NO_NODE", "NO_AUTH"))),
    ),
  ]);
  return paths.map((path, at) => {
    return { path, who: names.get(path), member: recipes[at]?.members.find(({ name }) => name === nameOf(path)) };
  });
}
