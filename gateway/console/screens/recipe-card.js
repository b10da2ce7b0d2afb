// Shows who holds a lock, leads an election or is in a group, and who waits.

import { may } from "../account/account.js";
import { ignore } from "../api/request.js";
import { getChildren, readAll } from "../api/znodes.js";
import { readable } from "../data/names.js";
import { childOf } from "../data/paths.js";
import { recognize } from "../data/recipes.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, muted, table } from "../ui/parts.js";
import { link } from "../ui/route.js";
import { clientOf, endButton, getSession, lastHeard, troubleOf } from "./session.js";

/** @import { Recipe } from "../data/recipes.js" */
/** @import { Session } from "./session.js" */

/** The holder is known only from all children. A znode with more is not examined. */
const CHILDREN_MAX = 5000;
/** A znode without an ephemeral one among its first children is not examined. */
const SAMPLE = 20;
const MEMBERS_SHOWN = 6;

/** @param {string} path @param {AbortSignal} signal */
export async function readRecipe(path, signal) {
  let page = await getChildren(path, { with: "stat", limit: SAMPLE }, signal);
  const { children } = page;
  if (page.stat.num_children > CHILDREN_MAX || !children.some(({ stat }) => stat?.ephemeral_owner)) return undefined;
  // Pages are not of one state, so the list is read again as a whole.
  if (page.next_page_token) page = await getChildren(path, { with: "stat", limit: CHILDREN_MAX }, signal);
  const recipe = page.next_page_token ? undefined : recognize(page.children);
  const shown = recipe?.members.slice(0, MEMBERS_SHOWN) ?? [];
  const results = await readAll(
    shown.map(({ name }) => ({ op: "get", path: childOf(path, name) })),
    signal,
  );
  for (const [at, member] of shown.entries()) if (results[at]?.encoding === "utf8") member.data = results[at].data;
  return recipe;
}

/**
 * @param {string} path @param {Recipe} recipe @param {Map<string, Session | undefined>} sessions
 * @param {(id: string) => void} onEnded
 */
export function recipeView(path, { kind, members }, sessions, onEnded) {
  const rows = members.slice(0, MEMBERS_SHOWN).map(({ name, role, isWaiting, data, stat }) => {
    const id = stat.ephemeral_owner ?? "";
    const session = sessions.get(id);
    const label = format.clip(data || name, 80);
    const cells = [
      badge(role, session && troubleOf(session) ? "warn" : isWaiting ? "plain" : "good"),
      h.a(
        { href: link("tree", childOf(path, name)), title: name },
        kind === "Group" ? format.clip(readable(name), 120) : label,
      ),
      h.span({ title: format.time(stat.ctime_ms) }, format.ago(stat.ctime_ms)),
      ...(may.listSessions() ? [clientOf(session), lastHeard(session)] : [h.code(id)]),
      endButton(id, onEnded),
    ];
    return { key: name, cells };
  });
  const waiting = members.filter(({ isWaiting }) => isWaiting).length;
  const summary = kind === "Group" ? format.count(members.length, "member") : `${format.number(waiting)} waiting`;
  const details = may.listSessions() ? ["Client", "Last heard"] : ["Session"];
  const headings = ["State", "Who", kind === "Group" ? "Joined" : "Queued", ...details, ""];
  const rest = members.length - rows.length;
  return h.section(
    { class: "card recipe", "data-key": path },
    h.div(
      { class: "row" },
      badge(kind, "accent"),
      h.a({ href: link("tree", path), class: "mono" }, path),
      muted(summary),
    ),
    table(`${kind} ${path}`, headings, rows),
    rest > 0 && h.p({ class: "muted" }, `and ${format.number(rest)} more`),
  );
}

/** The recipe at the selected znode, if there is one. */
export class RecipeCard {
  element = h.div();
  #path;
  #onEnded;
  #signal;
  /** @type {{ pzxid: string, recipe: Recipe | undefined } | undefined} */
  #known;

  /** @param {string} path @param {() => void} onEnded @param {AbortSignal} signal */
  constructor(path, onEnded, signal) {
    this.#path = path;
    this.#onEnded = onEnded;
    this.#signal = signal;
  }

  /** @param {Api.Stat | undefined} stat */
  async update(stat) {
    try {
      if (!stat?.num_children || this.#path === "/") this.#known = undefined;
      else if (stat.pzxid !== this.#known?.pzxid) {
        this.#known = { pzxid: stat.pzxid, recipe: await readRecipe(this.#path, this.#signal) };
      }
      const recipe = this.#known?.recipe;
      const shown = (may.listSessions() && recipe?.members.slice(0, MEMBERS_SHOWN)) || [];
      const sessions = await Promise.all(
        shown.map(({ stat }) => getSession(stat.ephemeral_owner ?? "", this.#signal).catch(ignore("UNIMPLEMENTED"))),
      );
      const byId = new Map(sessions.map((session) => [session?.session_id ?? "", session]));
      draw(this.element, recipe && recipeView(this.#path, recipe, byId, this.#onEnded));
    } catch {
      // An old holder would mislead. The panel reports failures, and tries again.
      draw(this.element);
    }
  }
}
