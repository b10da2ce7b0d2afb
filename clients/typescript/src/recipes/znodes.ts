// Operations on znodes that recipes share. All except `deleteIfExists` continue beyond the deadline of a call while
// servers are unavailable.

import type { ZnodeClient } from "../client.js";
import { hasReason } from "../errors.js";
import { Upkeep } from "../health.js";
import { ZnodeService } from "../proto/quorate/v1/znode_pb.js";
import { persist } from "../retry.js";
import { createRequest } from "../transaction.js";
import { Watch } from "../watch.js";
import { parentOf } from "./paths.js";

/** Creates a container if it does not exist. Without children and data, it is deleted after some seconds. */
export async function ensureContainer(client: ZnodeClient, path: string, signal: AbortSignal): Promise<void> {
  try {
    const request = { ...createRequest(path, null, { mode: "container" }), createParents: true, keepValue: true };
    await persist(() => client.calls.write(ZnodeService.method.create, request, { signal }), signal);
  } catch (error) {
    if (!hasReason(error, "NODE_EXISTS")) throw error;
  }
}

/** Deletes a znode if it exists. */
export async function deleteIfExists(client: ZnodeClient, path: string, signal?: AbortSignal): Promise<void> {
  try {
    await client.delete(path, { signal });
  } catch (error) {
    if (!hasReason(error, "NO_NODE")) throw error;
  }
}

/** Lists the names of all children, or at least of those that a `contender` has to know; none without the znode. */
export async function listNames(
  client: ZnodeClient,
  path: string,
  signal: AbortSignal,
  contender?: string,
): Promise<string[]> {
  const list = async () => {
    const page = await client.calls.read(ZnodeService.method.listChildren, { path, contender }, { signal });
    if (!page.more) return page.children.map(({ name }) => name);
    const names: string[] = [];
    for await (const { name } of client.children(path, { signal })) names.push(name);
    return names;
  };
  try {
    return await persist(list, signal);
  } catch (error) {
    if (hasReason(error, "NO_NODE")) return [];
    throw error;
  }
}

/** Waits until a znode does not exist, or has not existed at some moment since the call. */
export async function untilGone(client: ZnodeClient, path: string, signal: AbortSignal): Promise<void> {
  if (await persist(() => watchUntilGone(client, path, path, signal), signal)) return;
  try {
    if (!(await persist(() => client.exists(path, { signal }), signal))) return;
  } catch (error) {
    if (!hasReason(error, "NO_AUTH")) throw error;
  }
  // A znode that the client may not read appears only in a watch of its parent's children.
  await persist(() => watchUntilGone(client, parentOf(path), path, signal), signal);
}

/** Waits until the path does not show the znode with this `czxid`. */
export async function untilReplaced(
  client: ZnodeClient,
  path: string,
  czxid: bigint,
  signal: AbortSignal,
): Promise<void> {
  await persist(() => watchUntilGone(client, path, path, signal, czxid), signal);
}

/** Returns whether the watch of `watched` has shown the znode before it was gone. */
async function watchUntilGone(
  client: ZnodeClient,
  watched: string,
  path: string,
  signal: AbortSignal,
  czxid?: bigint,
): Promise<boolean> {
  let wasSeen = false;
  const options = { initial: true, children: watched !== path, signal };
  // The state of the session tells the caller about an outage, so the watch logs nothing.
  const upkeep = new Upkeep();
  upkeep.rules.requireAccess = options.children;
  for await (const event of new Watch(client.calls.core, watched, options, upkeep)) {
    if (event.type === "reset") wasSeen = false;
    else if (event.type === "synced" && !wasSeen) break;
    else if (event.type === "created" && event.path === path) wasSeen = !czxid || event.stat.czxid === czxid;
    else if (event.type === "deleted" && event.path === path) break;
  }
  return wasSeen;
}
