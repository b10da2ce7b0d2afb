// Freshness: the newest state that a reply has shown to this client. Reads require at least that state, so they never
// go back in time, whichever server answers them.

import { ConnectError } from "@connectrpc/connect";

import { readErrorDetails } from "./error-details.js";
import type { Logger } from "./options.js";
import { Consistency, type ReplyHeader, type ZxidBound } from "./proto/quorate/v1/common_pb.js";

/**
 * The timeline id changes when the data is replaced, by a backup or by a new ensemble. After a restore of a backup,
 * servers that are behind send the previous id for less than this time. If all replies have another timeline id than
 * the newest state for longer, that state no longer exists.
 */
const OLD_TIMELINE_MAX_MS = 6_000;

/** The state of a server, from the header of a reply. */
export type State = Pick<ReplyHeader, "clusterId" | "zxid" | "timelineId">;

export class Freshness {
  /** Whether a write or a linearizable read has succeeded. Until then, the bound may lack an acknowledged write. */
  isSynced = false;
  #newest?: State;
  /** Time of the first reply in a row with another timeline than `#newest`; undefined after any other reply. */
  #replacedSince?: number;

  constructor(private readonly logger?: Logger) {}

  /** The consistency of a read or a new watch that names none. */
  get defaultConsistency(): Consistency {
    return this.isSynced ? Consistency.SESSION : Consistency.LINEARIZABLE;
  }

  /** The lower bound for later reads; undefined before the first reply. */
  get bound(): Pick<ZxidBound, "clusterId" | "zxid"> | undefined {
    return this.#newest && { clusterId: this.#newest.clusterId, zxid: this.#newest.zxid };
  }

  /** The state of {@link Freshness.bound}, with its timeline. */
  get newest(): State | undefined {
    return this.#newest;
  }

  /** Whether servers report that the data of this state was replaced, so that they reject it as a bound. */
  isReplaced({ clusterId, timelineId }: State): boolean {
    const newest = this.#newest;
    return this.#replacedSince !== undefined || newest?.clusterId !== clusterId || newest.timelineId !== timelineId;
  }

  /** Records the header of a reply. */
  record({ clusterId, zxid, timelineId }: State, now = performance.now()): void {
    const sent = { clusterId, zxid, timelineId };
    const known = this.#newest;
    if (known?.clusterId !== clusterId) {
      if (known) this.logger?.warn(`the cluster id changed from ${known.clusterId} to ${clusterId}`);
      this.#newest = sent;
      this.#replacedSince = undefined;
      return;
    }
    // The timeline id is 0 until the leader has chosen it.
    if (known.timelineId && timelineId && known.timelineId !== timelineId) {
      this.#replacedSince ??= now;
      if (zxid < known.zxid && now - this.#replacedSince <= OLD_TIMELINE_MAX_MS) return;
      this.#newest = sent;
    } else if (zxid > known.zxid || timelineId !== known.timelineId) {
      this.#newest = {
        clusterId,
        zxid: zxid > known.zxid ? zxid : known.zxid,
        timelineId: timelineId || known.timelineId,
      };
    }
    this.#replacedSince = undefined;
  }

  /** Records the state in the details of a failed call, if the server sent it. */
  recordFailure(failure: unknown): void {
    const details = failure instanceof ConnectError ? readErrorDetails(failure) : undefined;
    const { clusterId, zxid = 0n, timelineId = 0n } = details ?? {};
    if (clusterId !== undefined) this.record({ clusterId, zxid, timelineId });
  }
}
