// Shows who holds a lock, leads an election or is in a group, and who waits.

import { may } from "../account/account.js";
import { readRecipe } from "../api/recipes.js";
import { readable } from "../data/names.js";
import { childOf } from "../data/paths.js";
import { draw, h } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { badge, muted, table } from "../ui/parts.js";
import { link } from "../ui/route.js";
import { lastHolders } from "./events.js";
import { clientOf, endButton, getSession, lastHeard, troubleOf } from "./session.js";

/** @import { Session } from "./session.js" */
/** @typedef {NonNullable<Awaited<ReturnType<typeof readRecipe>>>} Recipe */

export const MEMBERS_SHOWN = 6;

/**
 * @param {string} path @param {Recipe} recipe @param {Map<string, Session | undefined>} sessions
 * @param {(id: string) => void} onEnded
 */
export function recipeView(path, { kind, members, shown }, sessions, onEnded) {
  const rows = shown.map(({ name, role, isWaiting, data, stat }) => {
    const id = stat.ephemeral_owner ?? "";
    const session = sessions.get(id);
    const label = data || format.clip(name, 80);
    const cells = [
      badge(role, session && troubleOf(session) ? "warn" : isWaiting ? "plain" : "good"),
      h.a(
        { href: link("tree", childOf(path, name)), title: name },
        kind === "Group" ? format.clip(readable(name), 120) : label,
      ),
      h.span({ title: format.time(stat.ctime_ms) }, format.ago(stat.ctime_ms)),
      ...(may.listSessions() ? [clientOf(session), lastHeard(session)] : [h.code(id)]),
      endButton(id, onEnded, kind === "Group" ? undefined : data),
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

/** The recipe at the selected znode, if there is one, and the last holders of a lock, even if it is free now. */
export class RecipeCard {
  #members = h.div();
  #holders = h.div();
  element = h.div(this.#members, this.#holders);
  #path;
  #onEnded;
  #signal;
  /** @type {{ pzxid: string, recipe: Recipe | undefined } | undefined} */
  #known;
  /** @type {string | undefined} The `pzxid` for which the last holders were read. */
  #holdersAt;

  /** @param {string} path @param {() => void} onEnded @param {AbortSignal} signal */
  constructor(path, onEnded, signal) {
    this.#path = path;
    this.#onEnded = onEnded;
    this.#signal = signal;
  }

  /** @param {Api.Stat | undefined} stat */
  async update(stat) {
    await this.#updateMembers(stat);
    // The servers may take long to answer each other, and the panel does not wait for that.
    void this.#updateHolders(stat);
  }

  /** @param {Api.Stat | undefined} stat */
  async #updateHolders(stat) {
    const pzxid = stat?.pzxid ?? "none";
    if (pzxid === this.#holdersAt) return;
    this.#holdersAt = pzxid;
    const kind = this.#known?.recipe?.kind;
    // The znode of a free lock has no children left, or is deleted.
    const mayBeLock = stat?.num_children ? kind && kind !== "Group" : stat?.cversion !== 0;
    try {
      const view = mayBeLock && (await lastHolders(this.#path, this.#signal));
      if (this.#holdersAt === pzxid) draw(this.#holders, view);
    } catch {
      this.#holdersAt = undefined;
    }
  }

  /** @param {Api.Stat | undefined} stat */
  async #updateMembers(stat) {
    try {
      if (!stat?.num_children || this.#path === "/") this.#known = undefined;
      else if (stat.pzxid !== this.#known?.pzxid) {
        this.#known = { pzxid: stat.pzxid, recipe: await readRecipe(this.#path, MEMBERS_SHOWN, this.#signal) };
      }
      const recipe = this.#known?.recipe;
      const shown = (may.listSessions() && recipe?.shown) || [];
      const sessions = await Promise.all(shown.map(({ stat }) => getSession(stat.ephemeral_owner ?? "", this.#signal)));
      const byId = new Map(sessions.map((session) => [session?.session_id ?? "", session]));
      draw(this.#members, recipe && recipeView(this.#path, recipe, byId, this.#onEnded));
    } catch {
      // An old holder would mislead. The panel reports failures, and tries again.
      draw(this.#members);
    }
  }
}
