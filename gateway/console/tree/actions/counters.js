// Lets copies continue where their originals were: a queue numbers new children above the copied ones, and a container
// that has had children does not wait for a first one.

import { isProblem } from "../../api/request.js";
import { transact } from "../../api/znodes.js";
import { OPEN } from "../../data/acls.js";
import { parentOf } from "../../data/paths.js";

/** @import { Copy } from "./creations.js" */

const UNSUPPORTED =
  "Not all servers support copies of queues and containers, so new sequence numbers may be below the copied ones, and empty containers stay. Update the servers first.";

const instruction = (/** @type {string} */ id) => ({ scheme: "subtree", id, perms: "cdrwa" });

/**
 * Adds the instructions for that to the creates, if the servers know them.
 * @param {Api.Operation[]} plain @param {Copy[]} copies
 * @returns {Promise<{ operations: Api.Operation[], warning?: string }>}
 */
export async function withCounters(plain, copies) {
  const used = copies.filter(({ mode = "persistent", stat }) => mode !== "persistent" && stat?.cversion);
  const emptied = new Set(used.map(({ path }) => path));
  for (const { path } of copies) emptied.delete(parentOf(path));
  const operations = plain.map((operation) => {
    const ids = [/\d{10}$/.test(operation.path) ? "numbered" : [], emptied.has(operation.path) ? "emptied" : []].flat();
    if (operation.op !== "create" || ids.length === 0) return operation;
    return { ...operation, acl: [...(operation.acl ?? [...OPEN, instruction("inherit")]), ...ids.map(instruction)] };
  });
  const path = operations.find((operation, at) => operation !== plain[at])?.path;
  if (!path) return { operations };
  // This txn cannot succeed.
  const error = await transact([
    { op: "create", path, acl: [...OPEN, instruction("numbered")] },
    { op: "check", path, not_exists: true },
  ]).catch((error) => error);
  return isProblem(error, "INVALID_ACL", "UNIMPLEMENTED")
    ? { operations: plain, warning: UNSUPPORTED }
    : { operations };
}
