// LockAttempt: a place in the queue for a lock, which the servers' LockService manages.
//
// A request id of the session names the attempt, so each call can be repeated at any server. The id is open only until
// the attempt has joined the queue: during a wait, it would stall the session's writes.

import type { DescMessage, DescMethodUnary, MessageInitShape, MessageShape } from "@bufbuild/protobuf";

import { sleep } from "../abort.js";
import { explainLockRoute, hasReason, QuorateError } from "../errors.js";
import { type AcquireResponse, type LockMode, LockService } from "../proto/quorate/v1/lock_pb.js";
import { Backoff, isTransient, persist, waitBeforeRetryMs } from "../retry.js";
import type { Session } from "../session.js";
import { openStream } from "../stream.js";
import { toWireData } from "../wire.js";
import type { Data } from "../znode.js";
import { Contender } from "./contender.js";
import { prefixOfAttempt } from "./names.js";

/** Maximum wait of one call. Only its end shows that the server does not hang. */
const WAIT_MAX_MS = 20_000;

export class LockAttempt {
  /** Undefined if there is nothing to release. */
  #id?: { sequence: bigint; acknowledgedThrough: bigint };
  /** False while servers have only refused the attempt. They may refuse its release for the same reason. */
  #mayHaveJoined = false;

  constructor(
    private readonly session: Session,
    private readonly path: string,
    private readonly mode: LockMode,
    private readonly data: Data,
  ) {}

  /** Returns undefined, and leaves no znode, if the lock is not free. */
  async takeIfFree(signal: AbortSignal): Promise<AcquireResponse | undefined> {
    return this.#join(false, signal);
  }

  /** Joins the queue, and waits for the lock. */
  async take(signal: AbortSignal): Promise<AcquireResponse> {
    // A waiting call keeps the session alive, even if this process is suspended.
    const waitMs = Math.min(this.session.timeoutMs, WAIT_MAX_MS);
    let held = await this.#join(true, signal);
    while (!held) held = await persist(() => this.#acquire(true, waitMs, signal), signal);
    return held;
  }

  async #join(keepPlace: boolean, signal: AbortSignal): Promise<AcquireResponse | undefined> {
    const { requestIds } = this.session.calls;
    const id = await requestIds.beginWhenFree(signal);
    this.#id = { sequence: BigInt(id.sequence), acknowledgedThrough: BigInt(id.acknowledgedThrough) };
    try {
      return await persist(() => this.#acquire(keepPlace, 0, signal), signal);
    } finally {
      requestIds.finish(id);
      this.#id.acknowledgedThrough = 0n;
    }
  }

  async #acquire(keepPlace: boolean, waitMs: number, signal: AbortSignal): Promise<AcquireResponse | undefined> {
    const options = { session: this.session.calls.session, requestId: this.#id };
    const request = { path: this.path, mode: this.mode, data: toWireData(this.data), waitMs, keepPlace, options };
    const mayHaveJoinedBefore = this.#mayHaveJoined;
    this.#mayHaveJoined = true;
    try {
      return await this.#call(LockService.method.acquire, { ...request, ownKeepAlives: true }, signal, waitMs);
    } catch (error) {
      if (signal.aborted || !(error instanceof QuorateError)) throw error;
      // LOCK_LOST: an earlier call, whose reply was lost, has found the lock held and has left the queue.
      if (error.reasonName === "LOCK_HELD" || (error.reasonName === "LOCK_LOST" && !keepPlace)) return undefined;
      // A token can expire in the middle of a call.
      if (error.reason !== "AUTH_FAILED" && !isTransient(error)) this.#mayHaveJoined = mayHaveJoinedBefore;
      throw explainLockRoute(error);
    }
  }

  /** Leaves the queue, however long that takes: a remaining znode would block all later contenders. */
  async leave(): Promise<void> {
    if (!this.#id) return;
    const { session, path } = this;
    const hold = { path, session: session.calls.session, sequence: this.#id.sequence };
    for (let failures = 1; !session.ended.aborted; failures++) {
      try {
        await this.#call(LockService.method.release, { hold }, session.ended);
        return;
      } catch (error) {
        if (!isTransient(error) && !this.#mayHaveJoined) return;
        // A proxy has lost its route for LockService, but may still pass the calls that delete the znode.
        if (hasReason(error, "UNIMPLEMENTED")) {
          return new Contender(session, path, prefixOfAttempt(session.id, hold.sequence)).leave();
        }
        const backoff = isTransient(error) ? Backoff.call : Backoff.refusal;
        await sleep(waitBeforeRetryMs(failures, error, backoff), session.ended).catch(() => undefined);
      }
    }
  }

  /** Makes a call as a stream with one reply: Channels do not carry it, and it can stay open for long. */
  async #call<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    signal: AbortSignal,
    waitMs = 0,
  ): Promise<MessageShape<O>> {
    const { core } = this.session.calls;
    const asStream = { ...method, methodKind: "server_streaming" as const };
    const replies = openStream(core, asStream, {
      requests: async function* () {
        yield request;
      },
      read: (reply) => [reply],
      signals: [signal],
      silenceMaxMs: core.stallTimeoutMs,
      waitMs,
    });
    let last: MessageShape<O> | undefined;
    for await (const reply of replies) last = reply;
    if (!last) throw new QuorateError("CONNECTION_LOST", "the reply has no message");
    return last;
  }
}
