// Leader: who leads an election, for clients that are no candidates.

import { LinkedAbortController, startTimer } from "../abort.js";
import { Calls } from "../calls.js";
import { explainLockRoute, QuorateError } from "../errors.js";
import { type Health, Upkeep } from "../health.js";
import { dataJson, hex, type Json } from "../json.js";
import type { ReadOptions } from "../options.js";
import { LockService, type ObserveResponse } from "../proto/quorate/v1/lock_pb.js";
import type { StreamLimits } from "../stream.js";
import type { TransferProgress } from "../transfer-progress.js";
import { fromWireData } from "../wire.js";
import { Content } from "../znode.js";

/** A server sends nothing while the leader stays, and neither does one that hangs. So the client asks this often. */
const QUIET_MAX_MS = 10_000;

/** Time without a message after which the leader is stale, because the new call has no reply either. */
const PATIENCE_MS = QUIET_MAX_MS + 3_000;

/** The leaders of an election, one after the other. */
export interface Leaders extends AsyncGenerator<Leader | undefined, void, undefined> {
  /** Whether the last one is current, while you wait for the next. */
  readonly health: Health;
}

/** The candidate that leads an election, or the first holder of a lock. */
export class Leader extends Content {
  constructor(
    /** Path of its znode. */
    readonly path: string,
    /** What it has published, such as its address. */
    readonly data: Uint8Array | null,
    /** Its fencing token; 0n if the caller may not read its znode. */
    readonly token: bigint,
    /** Its session; 0n if the caller may not read its znode. */
    readonly sessionId: bigint,
  ) {
    super();
  }

  toJSON(): Json {
    return { path: this.path, token: String(this.token), ...dataJson(this.data), session_id: hex(this.sessionId) };
  }
}

/** @internal Returns the first state for which `isWanted` holds. The time limit applies only to the present state. */
export async function findLeader(
  calls: Calls,
  path: string,
  options: ReadOptions & Pick<StreamLimits, "isResumable" | "onConnection">,
  isWanted: (leader: Leader | undefined) => boolean = () => true,
): Promise<Leader | undefined> {
  const read = ({ holders: [first] }: ObserveResponse) => [
    first && new Leader(first.path, fromWireData(first.data), first.token, first.sessionId),
  ];
  const stream = { ...options, consistency: options.consistency ?? "linearizable", isQuiet: true };
  try {
    for await (const leader of calls.stream(LockService.method.observe, { path }, read, stream)) {
      if (isWanted(leader)) return leader;
    }
  } catch (error) {
    throw explainLockRoute(error);
  }
  throw new QuorateError("CONNECTION_LOST", "the server ended the stream");
}

/** @internal */
export function followLeader(calls: Calls, path: string, signal: AbortSignal | undefined): Leaders {
  const health = new Upkeep(`the leader of ${path}`, calls.core.logger, calls.core.silenceAdvice);
  return Object.assign(leaders(calls, path, health, signal), { health });
}

/** No stream is open while the caller handles a state, so a slow caller gets no outdated ones. */
async function* leaders(
  { core, requestIds }: Calls,
  path: string,
  upkeep: Upkeep,
  signal: AbortSignal | undefined,
): AsyncGenerator<Leader | undefined, void, undefined> {
  // Like a watch, this does not depend on a session.
  const calls = new Calls(core, requestIds);
  const following = new LinkedAbortController([signal, core.closed]);
  try {
    let leader = await findLeader(calls, path, { signal });
    for (;;) {
      upkeep.confirm();
      yield leader;
      upkeep.expectMessage(PATIENCE_MS);
      leader = await awaitOtherLeader(calls, path, leader, upkeep, following.signal);
    }
  } catch (error) {
    if (!core.closed.aborted) throw error;
  } finally {
    upkeep.end();
    following.detach();
  }
}

async function awaitOtherLeader(
  calls: Calls,
  path: string,
  known: Leader | undefined,
  upkeep: Upkeep,
  signal: AbortSignal,
): Promise<Leader | undefined> {
  const onConnection = (transfers: TransferProgress) => (upkeep.transfers = transfers);
  const extensionMs = (due: number) => upkeep.transfers!.extensionMs(due, QUIET_MAX_MS);
  for (;;) {
    const round = new LinkedAbortController([signal]);
    let stopTimer: (() => void) | undefined;
    try {
      return await findLeader(calls, path, { signal: round.signal, isResumable: true, onConnection }, (leader) => {
        upkeep.confirm();
        upkeep.expectMessage(PATIENCE_MS);
        stopTimer ??= startTimer(QUIET_MAX_MS, () => round.abort(), extensionMs);
        return JSON.stringify(leader) !== JSON.stringify(known);
      });
    } catch (error) {
      if (signal.aborted || !round.signal.aborted) await upkeep.recover(error, signal);
    } finally {
      stopTimer?.();
      round.detach();
    }
  }
}
