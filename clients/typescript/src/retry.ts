// Retries: which failed calls are made again, and after which wait.

import { sleep } from "./abort.js";
import { copyError, QuorateError, type Reason } from "./errors.js";

/**
 * Exponential backoff with full jitter, so that clients that lost the same server spread out: the n-th wait is random
 * between 0 and `base * 2^n`, at most `cap`.
 */
export class Backoff {
  /** Between rounds of connection attempts. */
  static readonly dial = new Backoff(10, 2_000);
  /** Between attempts at a call. Elections take a fraction of a second. */
  static readonly call = new Backoff(20, 500);
  /** After a conflict with another writer of the same znode. */
  static readonly contention = new Backoff(1, 100);
  /** After a rejection whose cause an operator has to resolve, such as a full disk. */
  static readonly refusal = new Backoff(50, 5_000);

  constructor(
    private readonly baseMs: number,
    private readonly capMs: number,
  ) {}

  /** Returns the time to wait after this number of failures. */
  waitMs(failures: number, random = Math.random()): number {
    return failures === 0 ? 0 : Math.min(this.baseMs * 2 ** failures, this.capMs) * random;
  }
}

/** Reasons that may disappear without a change of the call. */
const TRANSIENT: ReadonlySet<Reason> = new Set<Reason>([
  "THROTTLED",
  "UNAVAILABLE",
  "DEADLINE_EXCEEDED",
  "LAGGED",
  "UNREACHABLE",
  "CONNECTION_LOST",
  "TIMEOUT",
]);

/** Whether the same call may succeed later. */
export function isTransient(error: unknown): error is QuorateError {
  return error instanceof QuorateError && TRANSIENT.has(error.reason);
}

/** Returns the time to wait after this number of failures, of which `error` was the last. */
export function waitBeforeRetryMs(failures: number, error?: unknown, backoff = Backoff.call): number {
  const requestedMs = error instanceof QuorateError ? error.retryAfterMs : undefined;
  return Math.max(backoff.waitMs(failures), requestedMs ?? 0);
}

/** Repeats a call, beyond its deadline, while its failures are transient. For calls that are harmless to repeat. */
export async function persist<T>(call: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (let failures = 1; ; failures++) {
    try {
      return await call();
    } catch (error) {
      if (!isTransient(error)) throw error;
      await sleep(waitBeforeRetryMs(failures, error), signal);
    }
  }
}

/** Reasons for which a call is made again until its deadline. */
const REPEATED: ReadonlySet<Reason> = new Set<Reason>(["THROTTLED", "UNAVAILABLE", "CONNECTION_LOST", "UNREACHABLE"]);

/** Limits of the attempts at a call. */
export interface RetryLimits {
  /** Time of `performance.now()` after which no attempt begins. */
  deadline: number;
  /** Time before the deadline in which no attempt begins either. */
  marginMs?: number;
  /** Whether the call fails as soon as no server can be reached. */
  failFast?: boolean;
  /** Whether the last attempt required a state whose data is replaced. The client is about to give up this state. */
  isBoundReplaced?: () => boolean;
}

/** The failed attempts at one call. No I/O. */
export class Retries {
  #failures = 0;
  #isInDoubt = false;

  constructor(private readonly limits: RetryLimits) {}

  /**
   * Whether an attempt at a write may have taken effect. No later error ends the doubt: servers do not store refusals,
   * so a delayed attempt can take effect after another one was refused.
   */
  get isInDoubt(): boolean {
    return this.#isInDoubt;
  }

  /** Records a failure, and returns the error with which the call fails if no attempt follows. */
  record(failure: QuorateError): QuorateError {
    this.#isInDoubt ||= failure.maybeApplied;
    // A delay would suggest that the caller can repeat the call, but another call has another request id, and could
    // apply the write twice.
    return this.#isInDoubt ? copyError(failure, { maybeApplied: true, retryAfterMs: undefined }) : failure;
  }

  /** Returns the time to wait before the next attempt; undefined if the call has failed for good. */
  waitMs(failure: QuorateError): number | undefined {
    const { deadline, marginMs = 0, failFast = false, isBoundReplaced } = this.limits;
    const { reason } = failure;
    const isRepeated = reason === "ZXID_UNKNOWN" ? isBoundReplaced?.() : REPEATED.has(reason);
    if (!isRepeated || (failFast && reason === "UNREACHABLE")) return undefined;
    const waitMs = waitBeforeRetryMs(++this.#failures, failure);
    return performance.now() + waitMs + marginMs < deadline ? waitMs : undefined;
  }
}
