// The screen "Locks and sessions": who holds what, and all open sessions.

import { hasScope } from "../account/account.js";
import { readNames, readRecipe } from "../api/recipes.js";
import { ignore, requestJson } from "../api/request.js";
import { readable } from "../data/names.js";
import { nameOf, parentOf } from "../data/paths.js";
import { isContender } from "../data/recipes.js";
import { h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, empty, filterField, manual, muted, note, table } from "../ui/parts.js";
import { link, linkWith, replaceRoute } from "../ui/route.js";
import { page } from "./page.js";
import { MEMBERS_SHOWN, recipeView } from "./recipe-card.js";
import { ageOf, clientOf, endButton, getSession, lastHeard, troubleOf } from "./session.js";

/** @import { Session } from "./session.js" */

/** The screen reads this many sessions, and shows the first ones that pass the filter. */
const READ_MAX = 10_000;
const SESSIONS_SHOWN = 100;
const RECIPES_SHOWN = 10;
const EPHEMERALS_SHOWN = 3;
/** The filter knows the names of this many holders and waiters. */
const NAMES_MAX = 10_000;

/** @type {import("../ui/route.js").Screen} */
export function sessionsScreen(root, signal) {
  const filter = filterField("Filter by path, name, address or session", (text) =>
    replaceRoute(linkWith({ filter: text })),
  );

  /** @type {Map<string, string>} The column "Who", by path. A contender keeps its name, so it is read once. */
  let names = new Map();

  /** @param {Iterable<Session>} sessions */
  async function learnNames(sessions) {
    const paths = [...sessions].flatMap(({ ephemerals }) => ephemerals.filter(isContender)).slice(0, NAMES_MAX);
    const added = await readNames(
      paths.filter((path) => !names.has(path)),
      signal,
    );
    names = new Map(paths.map((path) => [path, names.get(path) ?? added.get(path) ?? ""]));
  }

  async function read() {
    const text = filter.input.value.trim().toLowerCase();
    const { sessions, total } = await readSessions(signal);
    const isIncomplete = sessions.size >= READ_MAX && total > sessions.size;
    const asked = isIncomplete && /^0x[0-9a-f]{1,16}$/.test(text) && (await getSession(text, signal));
    if (asked) sessions.set(asked.session_id, asked);
    if (text && hasScope("znode:read")) await learnNames(sessions.values());
    const has = (/** @type {(string | null | undefined)[]} */ texts) =>
      texts.some((one) => one?.toLowerCase().includes(text));
    const isNamed = (/** @type {Session} */ { session_id: id, tenant, client }) =>
      has([id, tenant, client?.address, client?.caller]);
    const isWanted = (/** @type {string} */ path) => has([path, readable(path), names.get(path)]);
    const matching = [...sessions.values()].filter((session) => isNamed(session) || session.ephemerals.some(isWanted));
    const owned = matching.flatMap((session) =>
      session.ephemerals.filter((path) => isNamed(session) || isWanted(path)),
    );
    // Dead sessions are the ones that people look for.
    matching.sort((one, other) => Number(!!troubleOf(other)) - Number(!!troubleOf(one)));
    const advice = [
      "A client opens one when it needs ephemeral znodes, as for a lock. See ",
      manual("using/sessions.md", "sessions"),
      ".",
    ];
    if (total === 0) return empty("No open sessions", advice);
    if (matching.length === 0)
      return empty("No session matches", h.a({ href: linkWith({ filter: null }) }, "Show all"));
    const number =
      matching.length === total ? format.number(total) : `${format.number(matching.length)} of ${format.number(total)}`;
    const headings = ["Session", "Client", "Open for", "Last heard", "Ephemeral znodes", ""];
    return [
      isIncomplete &&
        note("plain", `Only the first ${format.number(READ_MAX)} sessions are read. Others are found by their id.`),
      ...(hasScope("znode:read") ? await recipes(owned, sessions, text ? new Set(owned) : undefined) : []),
      h.h2({ "data-key": "sessions" }, "Sessions ", muted(number)),
      h.div({ class: "card" }, table("Sessions", headings, matching.slice(0, SESSIONS_SHOWN).map(row))),
      more(matching.length - SESSIONS_SHOWN),
    ];
  }

  /** @param {string[]} ephemerals @param {Map<string, Session>} sessions @param {Set<string>} [wanted] */
  async function recipes(ephemerals, sessions, wanted) {
    const parents = (/** @type {string[]} */ paths) => paths.map(parentOf).sort();
    const dead = new Set([...sessions.values()].filter(troubleOf).flatMap((session) => session.ephemerals));
    const troubled = ephemerals.filter((path) => dead.has(path));
    const paths = [...new Set([troubled, ephemerals.filter(isContender), ephemerals].flatMap(parents))].filter(
      (path) => path !== "/",
    );
    const views = await Promise.all(
      paths.slice(0, RECIPES_SHOWN).map(async (path) => {
        const recipe = await readRecipe(path, MEMBERS_SHOWN, signal, wanted).catch(ignore("NO_NODE", "NO_AUTH"));
        return recipe && recipeView(path, recipe, sessions, onEnded);
      }),
    );
    return views.some(Boolean)
      ? [h.h2("Locks, elections and groups"), ...views, more(paths.length - RECIPES_SHOWN)]
      : [];
  }

  /** @param {Session} session */
  function row(session) {
    const { session_id: id, tenant, ephemerals, ephemeral_count: owned } = session;
    const links = ephemerals.slice(0, EPHEMERALS_SHOWN).map((path) => {
      const short = isContender(path) ? `${parentOf(path)}/…${nameOf(path).slice(-10)}` : path;
      return h.div(h.a({ href: link("tree", path), title: path }, short));
    });
    const rest = owned - links.length;
    const cells = [
      [h.div(h.code(id)), tenant && badge(`Tenant ${tenant}`)],
      clientOf(session),
      ageOf(session),
      lastHeard(session),
      owned === 0
        ? muted("none")
        : [...links, rest > 0 && muted(links.length > 0 ? `and ${format.number(rest)} more` : format.number(rest))],
      endButton(id, onEnded),
    ];
    return { key: id, cells };
  }

  /** @param {string} id */
  function onEnded(id) {
    if (filter.input.value === id) replaceRoute(linkWith({ filter: null }));
    refresh();
  }

  const refresh = page(root, [h.h1({ class: "grow" }, "Locks and sessions"), filter.element], read, signal);
  return ({ parameters }) => {
    if (document.activeElement !== filter.input) filter.input.value = parameters.get("filter") ?? "";
    refresh();
  };
}

/** @param {number} rest */
const more = (rest) => rest > 0 && h.p({ class: "muted" }, `${format.number(rest)} more: use the filter to find them.`);

/** @param {AbortSignal} signal */
async function readSessions(signal) {
  /** @type {Map<string, Session>} */
  const sessions = new Map();
  /** @type {Api.Sessions | undefined} */
  let last;
  do {
    const query = { limit: 1000, page_token: last?.next_page_token };
    last = /** @type {Api.Sessions} */ (await requestJson("v1/sessions", { query, signal }));
    for (const session of last.sessions) sessions.set(session.session_id, session);
  } while (last.next_page_token && sessions.size < READ_MAX);
  return { sessions, total: last.total };
}
