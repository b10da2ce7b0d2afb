// Update: changes the data of a znode, depending on its present data. No change of another client is lost.

import { sleep } from "../abort.js";
import type { ZnodeClient } from "../client.js";
import { hasReason, QuorateError, type Reason } from "../errors.js";
import type { CallOptions } from "../options.js";
import { Backoff } from "../retry.js";
import type { Data, Stat, Znode } from "../znode.js";

/** Returns new data. Called again if another client has changed the znode meanwhile. */
export type Change = (znode: Znode | undefined) => Data | Promise<Data>;

const CONFLICTS: readonly Reason[] = ["BAD_VERSION", "NODE_EXISTS", "NO_NODE"];

/** See {@link ZnodeClient.update}. */
export async function update(client: ZnodeClient, path: string, change: Change, options: CallOptions): Promise<Stat> {
  for (let conflicts = 1; ; conflicts++) {
    // An old state is harmless: the write then fails.
    const znode = await readIfExists(client, path, options);
    const data = await change(znode);
    try {
      const { stat } = znode
        ? await client.set(path, data, { ...options, mzxid: znode.stat.mzxid })
        : await client.create(path, data, { ...options, parents: true });
      return stat;
    } catch (error) {
      // A delayed attempt at a creation can still succeed. One at a replacement cannot: an mzxid never comes back.
      if (!hasReason(error, ...CONFLICTS) || (!znode && error.maybeApplied)) throw error;
    }
    await sleep(Backoff.contention.waitMs(conflicts), options.signal);
  }
}

async function readIfExists(client: ZnodeClient, path: string, options: CallOptions): Promise<Znode | undefined> {
  try {
    return await client.get(path, options);
  } catch (error) {
    if (error instanceof QuorateError && error.reason === "NO_NODE") return undefined;
    throw error;
  }
}
