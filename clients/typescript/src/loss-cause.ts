// LossCause: why no server has confirmed a session. A server cannot tell a paused client from one that is cut off, but
// the client can: it checks its clock at short intervals, and adds up how late the checks are.
//
// For example, with a timeout of 4 s a check is due every 0.4 s. If one comes 6.8 s late, the process was paused.

import { startTimer } from "./abort.js";
import { now } from "./clock.js";
import { hasReason, QuorateError } from "./errors.js";

/** A pause is measured by how late a check is, so the measurement can be short by up to a tenth of the timeout. */
const CHECKS_PER_TIMEOUT = 10;

export class LossCause {
  readonly #checkIntervalMs: number;
  /** When the last confirmed keep-alive was sent. All times are those of {@link now}. */
  #confirmedAt: number;
  #checkDueAt: number;
  /** Total delay of the checks since `#confirmedAt`. */
  #pausedMs = 0;
  /** Message of the last error with which a server has answered a keep-alive since the last confirmation. */
  #refusal?: string;
  #verdict?: string;
  #stopTimer?: () => void;

  /** Checks the clock until {@link LossCause.stop} is called. */
  constructor(confirmedAt: number, timeoutMs: number) {
    this.#checkIntervalMs = timeoutMs / CHECKS_PER_TIMEOUT;
    this.#confirmedAt = confirmedAt;
    this.#checkDueAt = now() + this.#checkIntervalMs;
    this.#scheduleCheck();
  }

  stop(): void {
    this.#stopTimer?.();
  }

  /** A reply may have waited for the end of a pause. That pause came after `sentAt`, and so it still counts. */
  onConfirmed(sentAt: number): void {
    if (sentAt <= this.#confirmedAt) return;
    this.#checkClock();
    this.#confirmedAt = sentAt;
    this.#pausedMs = Math.min(this.#pausedMs, now() - sentAt);
    this.#refusal = undefined;
    this.#verdict = undefined;
  }

  /** Records the failure of a keep-alive. */
  onFailure(error: unknown): void {
    if (hasReason(error, "TIMEOUT", "CONNECTION_LOST", "UNREACHABLE", "CLOSED")) return;
    // The news of the session's end is the result of a missing confirmation, and not its cause.
    if (hasReason(error, "SESSION_EXPIRED", "SESSION_MOVED")) return;
    if (error instanceof QuorateError) this.#refusal = error.message;
  }

  /** Says why the timeout has passed without a confirmation. The answer stays the same until the next confirmation. */
  verdict(): string {
    this.#verdict ??= this.#explain();
    return this.#verdict;
  }

  #explain(): string {
    // After a pause, the loss can be noticed before the timer of the check expires.
    this.#checkClock();
    const unconfirmedMs = now() - this.#confirmedAt;
    if (3 * this.#pausedMs >= unconfirmedMs) {
      return `this process did not run for ${seconds(this.#pausedMs)}, or its event loop was blocked`;
    }
    if (this.#refusal === undefined) return `no server answered for ${seconds(unconfirmedMs)}`;
    return `a server refused its keep-alives for ${seconds(unconfirmedMs)}: ${this.#refusal}`;
  }

  #scheduleCheck(): void {
    const onDue = () => {
      this.#checkClock();
      this.#scheduleCheck();
    };
    this.#stopTimer = startTimer(this.#checkIntervalMs, onDue, undefined, /* keepsProcess= */ false);
  }

  #checkClock(): void {
    const checkedAt = now();
    this.#pausedMs += Math.max(checkedAt - this.#checkDueAt, 0);
    this.#checkDueAt = checkedAt + this.#checkIntervalMs;
  }
}

function seconds(milliseconds: number): string {
  return `${(milliseconds / 1_000).toFixed(1)} s`;
}
