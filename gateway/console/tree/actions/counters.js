// Lets copies continue where their originals were: a queue numbers new children above the copied ones, and a container
// that has had children does not wait for a first one.

import { OPEN_UNLESS_PROTECTED } from "../../data/acls.js";
import { parentOf } from "../../data/paths.js";

/** @import { Copy } from "./creations.js" */

/** For a parent whose stat a file lacks. Ten digits that do not begin with 0 are more likely a time or a date. */
const CREATIONS_ASSUMED = 1_000_000_000;

/** The `ttl_ms` that stands for the directory of a lock. */
export const LOCK_DIRECTORY = 999_999_999_937;

/** The number of children ever created. `cversion` also counts deletions, and wraps. @param {Copy} copy */
function creationsOf({ path, stat }) {
  if (!stat || !Number.isInteger(stat.cversion + stat.num_children)) return undefined;
  const creations = (stat.cversion + stat.num_children) >>> 1;
  return creations >= stat.num_children || path === "/" ? creations : 2 ** 31;
}

const instruction = (/** @type {string} */ id) => ({ scheme: "subtree", id, perms: "cdrwa" });

/**
 * Adds the instructions for that to the creates.
 * @param {Api.Operation[]} plain @param {Copy[]} copies
 * @returns {Api.Operation[]}
 */
export function withCounters(plain, copies) {
  const byPath = new Map(copies.map((copy) => [copy.path, copy]));
  /** Whether the name ends with a number that the parent of the original has given out. @param {string} path */
  function isNumbered(path) {
    const parent = byPath.get(parentOf(path));
    const outside = { path: parentOf(path), stat: byPath.get(path)?.parentStat };
    const creations = parent ? (creationsOf(parent) ?? CREATIONS_ASSUMED) : (creationsOf(outside) ?? 0);
    return byPath.has(path) && Number(/\d{10}$/.exec(path)?.[0]) < creations;
  }
  const containers = copies.filter(({ mode, ttl_ms }) => mode === "container" || ttl_ms === LOCK_DIRECTORY);
  const emptied = new Set(containers.filter(creationsOf).map(({ path }) => path));
  for (const { path } of copies) emptied.delete(parentOf(path));
  return plain.map((operation) => {
    const ids = [isNumbered(operation.path) ? "numbered" : [], emptied.has(operation.path) ? "emptied" : []].flat();
    if (operation.op !== "create" || ids.length === 0) return operation;
    return { ...operation, acl: [...(operation.acl ?? OPEN_UNLESS_PROTECTED), ...ids.map(instruction)] };
  });
}
