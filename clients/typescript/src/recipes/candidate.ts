// Candidate: takes part in an election again and again, each time with a session of its own.
//
// Invariant: only closing that session gives up the leadership, and the session is closed after `lead` has ended.

import { LinkedAbortController, sleep } from "../abort.js";
import type { Calls } from "../calls.js";
import { hasReason, QuorateError } from "../errors.js";
import { passesSoon } from "../health.js";
import { openSession, type Session } from "../session.js";
import type { Data } from "../znode.js";
import type { Lock } from "./lock.js";

export interface CandidateOptions {
  /** What others read with `leader`, such as an address. */
  data?: Data;
  /** Others can lead this long after a leader has failed. Default: 10,000 ms. */
  sessionTimeoutMs?: number;
  /** Gets the reason why the candidate stands again; undefined if `lead` has returned. Default: errors are logged. */
  onRetry?: (reason: QuorateError | undefined) => void;
  /** Closes the candidate. */
  signal?: AbortSignal;
}

type Lead = (leadership: Lock) => unknown;

const SESSION_TIMEOUT_MS = 10_000;

/** Pause before the next election, so that a `lead` that returns at once causes no busy loop. */
const PAUSE_MS = 1_000;

export class Candidate {
  readonly #closing = new AbortController();
  #running?: Promise<void>;
  #hasHadSession = false;

  /** @internal */
  constructor(
    private readonly calls: Calls,
    private readonly path: string,
    private readonly options: CandidateOptions,
  ) {}

  /**
   * Calls `lead` whenever the candidate is elected, and returns when the candidate is closed. `lead` has to end when
   * `leadership.signal` aborts. Fails with an error that waiting cannot mend, or that `lead` throws while it leads.
   */
  async run(lead: Lead): Promise<void> {
    if (this.#running) throw new QuorateError("BAD_ARGUMENTS", "the candidate is running already");
    await (this.#running = this.#repeat(lead).finally(() => (this.#running = undefined)));
  }

  /** Stops `lead`, waits for its end, and gives up the leadership. So `lead` itself must not wait for this call. */
  async close(): Promise<void> {
    this.#closing.abort(new QuorateError("CLOSED", "the candidate is closed"));
    await this.#running?.catch(() => undefined);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #repeat(lead: Lead): Promise<void> {
    const { closed } = this.calls.core;
    const { signal, onRetry = (error) => error && this.#warn(`stands again: ${error.message}`) } = this.options;
    const active = new LinkedAbortController([this.#closing.signal, signal, closed]);
    try {
      while (!active.signal.aborted) {
        const reason = await this.#stand(lead, active.signal);
        if (!active.signal.aborted) onRetry(reason);
        await sleep(PAUSE_MS, active.signal).catch(() => undefined);
      }
      if (active.signal.reason === closed.reason) closed.throwIfAborted();
    } finally {
      active.detach();
    }
  }

  /** Takes part in one election. Returns the reason for the next one. */
  async #stand(lead: Lead, signal: AbortSignal): Promise<QuorateError | undefined> {
    const { data, sessionTimeoutMs: timeoutMs = SESSION_TIMEOUT_MS } = this.options;
    let session: Session | undefined;
    let leadership: Lock | undefined;
    const stop = () => leadership?.interrupt(signal.reason);
    signal.addEventListener("abort", stop);
    try {
      session = await openSession(this.calls, { timeoutMs, signal });
      this.#hasHadSession = true;
      leadership = await session.acquireLock(this.path, { data, signal });
      if (!signal.aborted && !leadership.signal.aborted) await lead(leadership);
      return leadership.signal.reason as QuorateError | undefined;
    } catch (error) {
      if (!leadership && (signal.aborted || this.#mayPass(error))) return error as QuorateError;
      const loss = leadership && (await findLoss(session!, leadership));
      if (!loss) throw error;
      const isEcho = error === loss || (error as Error | undefined)?.name === "AbortError";
      if (!isEcho) this.#warn("has failed after the end of its leadership:", error);
      return loss;
    } finally {
      signal.removeEventListener("abort", stop);
      await session?.close().catch((error: Error) => this.#warn(`lets its session expire: ${error.message}`));
    }
  }

  #mayPass(error: unknown): boolean {
    // A token that has worked may be renewed late.
    const isLate = this.#hasHadSession && hasReason(error, "AUTH_FAILED");
    return isLate || isLoss(error) || passesSoon(error) || hasReason(error, "DISK_FULL");
  }

  #warn(event: string, ...details: unknown[]): void {
    (this.calls.core.logger ?? console).warn(`the candidate at ${this.path} ${event}`, ...details);
  }
}

const isLoss = (error: unknown) => hasReason(error, "NO_NODE", "SESSION_EXPIRED");

/** Asks the servers, because a write with `leadership.check` can fail before the news of the loss arrives. */
async function findLoss(session: Session, { path, signal }: Lock): Promise<QuorateError | undefined> {
  const outcome = await session.get(path, { consistency: "linearizable", signal }).catch((error: unknown) => error);
  return isLoss(outcome) ? outcome : (signal.reason as QuorateError | undefined);
}
