// Reads locks, elections and groups, and the names that their members give themselves.

import { childOf } from "../data/paths.js";
import { recognize } from "../data/recipes.js";
import { clip } from "../ui/format.js";
import { getChildren, readAll } from "./znodes.js";

/** The holder is known only from all children. A znode with more is not examined. */
const CHILDREN_MAX = 5000;
/** A znode without an ephemeral one among its first children is not examined. */
const SAMPLE = 20;
const NAMES_PER_REQUEST = 500;
const NAME_CHARACTERS_MAX = 80;

/** @param {string} path @param {AbortSignal} [signal] */
export async function readMembers(path, signal = new AbortController().signal) {
  let page = await getChildren(path, { with: "stat", limit: SAMPLE }, signal);
  const { children } = page;
  if (page.stat.num_children > CHILDREN_MAX || !children.some(({ stat }) => stat?.ephemeral_owner)) return undefined;
  // Pages are not of one state, so the list is read again as a whole.
  if (page.next_page_token) page = await getChildren(path, { with: "stat", limit: CHILDREN_MAX }, signal);
  return page.next_page_token ? undefined : recognize(page.children);
}

/**
 * The start of the text in each znode, which usually names the program. It is empty if there is none.
 * @param {string[]} paths @param {AbortSignal} [signal]
 */
export async function readNames(paths, signal) {
  /** @type {Map<string, string>} */
  const names = new Map();
  for (let at = 0; at < paths.length; at += NAMES_PER_REQUEST) {
    const results = await readAll(
      paths.slice(at, at + NAMES_PER_REQUEST).map((path) => ({ op: "get", path })),
      signal,
    );
    for (const { path, data, encoding } of results) {
      // A part of a string would keep the whole string in memory.
      names.set(path, encoding === "utf8" ? [...clip(data ?? "", NAME_CHARACTERS_MAX)].join("") : "");
    }
  }
  return names;
}

/**
 * A recipe with the members to show: the first `count`, and as many of the later ones that are wanted.
 * @param {string} path @param {number} count @param {AbortSignal} signal @param {Set<string>} [wanted] Paths.
 */
export async function readRecipe(path, count, signal, wanted) {
  const recipe = await readMembers(path, signal);
  if (!recipe) return undefined;
  const pathOf = (/** @type {{ name: string }} */ { name }) => childOf(path, name);
  const later = recipe.members.slice(count).filter((member) => wanted?.has(pathOf(member)));
  const shown = [...recipe.members.slice(0, count), ...later.slice(0, count)];
  const names = await readNames(shown.map(pathOf), signal);
  return { ...recipe, shown: shown.map((member) => ({ ...member, data: names.get(pathOf(member)) })) };
}
