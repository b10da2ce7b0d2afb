// HeldLocks: the locks that a session holds, so that a wait for one of them does not go unnoticed. Locks are not
// reentrant. Such a wait is no error, because tasks may share a session, and another one may be the holder.

import type { Logger } from "../options.js";

export class HeldLocks {
  /** For each directory and znode, whether the lock is shared. */
  readonly #held = new Map<string, Map<string, boolean>>();

  constructor(private readonly logger?: Logger) {}

  /** The lock counts as held until the signal aborts. */
  add(znode: string, isShared: boolean, signal: AbortSignal): void {
    if (signal.aborted) return;
    const directory = znode.slice(0, znode.lastIndexOf("/"));
    const holders = this.#held.get(directory) ?? new Map<string, boolean>();
    this.#held.set(directory, holders.set(znode, isShared));
    signal.addEventListener("abort", () => {
      holders.delete(znode);
      if (holders.size === 0) this.#held.delete(directory);
    });
  }

  warnIfBlocking(directory: string, isShared: boolean): void {
    const holders = [...(this.#held.get(directory.replace(/\/$/, ""))?.values() ?? [])];
    if (holders.some((isHolderShared) => !(isShared && isHolderShared))) {
      this.logger?.warn(`waiting for the lock ${directory}, which this session holds; locks are not reentrant`);
    }
  }
}
