// Sessions: they keep ephemeral znodes, locks and leadership alive, across connections and servers.

import { LinkedAbortController, sleep } from "./abort.js";
import { Calls } from "./calls.js";
import { ZnodeClient } from "./client.js";
import { now, sleepUntil } from "./clock.js";
import type { Core } from "./core.js";
import { hasReason, QuorateError } from "./errors.js";
import { keepAlive, keepAliveIntervalMs, type OpenedSession } from "./keep-alive.js";
import { Latest } from "./latest.js";
import { LossCause } from "./loss-cause.js";
import { checkOptions } from "./option-check.js";
import { OPTIONS } from "./option-names.js";
import type { ReadOptions } from "./options.js";
import { LockMode } from "./proto/quorate/v1/lock_pb.js";
import { SessionService } from "./proto/quorate/v1/session_pb.js";
import { ZnodeService } from "./proto/quorate/v1/znode_pb.js";
import { lead } from "./recipes/election.js";
import { HeldLocks } from "./recipes/held-locks.js";
import { acquireLock, acquireSharedLock, tryLock, withLock } from "./recipes/lock.js";
import type { Lock, LockOptions, TryLockOptions } from "./recipes/lock.js";
import { RequestIds } from "./request-ids.js";
import { Backoff, isTransient } from "./retry.js";
import { touch } from "./touch.js";

/**
 * - `CONNECTED`: the first state. The session is alive.
 * - `SUSPENDED`: the connection is broken, and the session is still alive. Pause work that depends on it.
 * - `RECONNECTED`: alive again after `SUSPENDED` or `LOST`.
 * - `LOST`: the session has ended, or the ensemble was not reached for the session's timeout. Stop work that depends on
 *   it: others may have its locks by now.
 */
export type SessionState = "CONNECTED" | "SUSPENDED" | "RECONNECTED" | "LOST";

export interface SessionOptions {
  /**
   * Time after which the ensemble ends the session if it receives nothing from the client: 1,000 to 300,000 ms.
   * Default: 30,000. Others get the locks of a failed process after this time.
   */
  timeoutMs?: number;
  /** Cancels the call that opens the session. */
  signal?: AbortSignal;
}

/** Time limit for closing a session. Without a reply, the session expires. */
const CLOSE_TIMEOUT_MS = 2_000;

/** @internal Asks for a session, which the caller has to keep alive. */
export async function requestSession(calls: Calls, { timeoutMs, signal }: SessionOptions): Promise<OpenedSession> {
  const { sessionId, secret, ...granted } = await calls.call(SessionService.method.open, { timeoutMs }, { signal });
  return { credential: { sessionId, secret }, timeoutMs: granted.timeoutMs };
}

/** @internal Opens a session that keeps itself alive. */
export async function openSession(calls: Calls, options: SessionOptions): Promise<Session> {
  const { core } = calls;
  for (;;) {
    const requestedAt = now();
    const opened = await requestSession(calls, options);
    if (now() - requestedAt < opened.timeoutMs / 3) return new Session(core, opened, requestedAt + opened.timeoutMs);
    // The session may be about to expire.
    try {
      for await (const aliveUntil of keepAlive(core, opened, [core.closed, options.signal]))
        return new Session(core, opened, aliveUntil);
    } catch (error) {
      if (!hasReason(error, "SESSION_EXPIRED")) throw error;
    }
  }
}

/**
 * A session. Its calls belong to it, and so do the ephemeral znodes that they create. It keeps itself alive until it is
 * closed. If a write begins after the result of an earlier write has arrived, it also takes effect after that write.
 */
export class Session extends ZnodeClient {
  /** Id of the session: the `ephemeralOwner` of its ephemeral znodes. */
  readonly id: bigint;
  /** The granted timeout. */
  readonly timeoutMs: number;
  /** @internal */
  readonly heldLocks = new HeldLocks(this.calls.core.logger);
  readonly #states = new Latest<SessionState>("CONNECTED");
  /** Aborts when the session has ended for good. */
  readonly #ending: LinkedAbortController;
  /** Aborts when the session is lost. If the session turns out to be alive, another controller replaces this one. */
  #losing = new AbortController();
  #aliveUntil: number;
  readonly #lossCause: LossCause;
  /** Set once the caller closes the session. */
  #closed?: QuorateError;

  /** @internal `aliveUntil` is the time of {@link now} until which the session lives at least, unless it is closed. */
  constructor(core: Core, opened: OpenedSession, aliveUntil: number) {
    const ending = new LinkedAbortController([core.closed]);
    super(new Calls(core, RequestIds.forSession(), opened.credential, ending.signal));
    this.id = opened.credential.sessionId;
    this.timeoutMs = opened.timeoutMs;
    this.#ending = ending;
    this.#aliveUntil = aliveUntil;
    this.#lossCause = new LossCause(aliveUntil - opened.timeoutMs, opened.timeoutMs);
    const onEnd = () => {
      ending.detach();
      this.#lossCause.stop();
      this.#loseByEnd(ending.signal.reason as QuorateError);
      this.#states.end();
    };
    ending.signal.addEventListener("abort", onEnd);
    // The client was closed meanwhile.
    if (ending.signal.aborted) onEnd();
    void this.#awaitTimeout();
    void this.#stayAlive(opened);
  }

  get state(): SessionState {
    this.checkClock();
    return this.#states.value;
  }

  /** Yields the present state, and each later one until the session has ended. A slow caller gets only the latest. */
  states(): AsyncGenerator<SessionState, void, undefined> {
    this.checkClock();
    return this.#states.follow();
  }

  /** @internal Aborts when the session has ended for good. */
  get ended(): AbortSignal {
    return this.#ending.signal;
  }

  /** @internal Aborts when the session is lost. If the session turns out to be alive, it gets another signal. */
  get lost(): AbortSignal {
    return this.#losing.signal;
  }

  /** @internal Reports the loss if the timeout has passed. After a pause, the program can ask before a timer expires. */
  checkClock(): void {
    if (this.lost.aborted || now() < this.#aliveUntil) return;
    const cause = this.#lossCause.verdict();
    this.#loseWithWarning(new QuorateError("SESSION_EXPIRED", `the session may have expired: ${cause}`), cause);
  }

  /** @internal If the timeout has passed without a confirmation, returns the error with the cause in its message. */
  withLossCause(error: QuorateError): QuorateError {
    if (now() < this.#aliveUntil) return error;
    const event = error.reason === "SESSION_EXPIRED" ? "the session has expired" : error.message;
    return new QuorateError(error.reason, `${event}: ${this.#lossCause.verdict()}`, { ...error, cause: error.cause });
  }

  /** Lists the paths of the session's ephemeral znodes, or only those that begin with `prefix`. */
  async ephemerals(prefix = "", options?: ReadOptions): Promise<string[]> {
    checkOptions("ephemerals", options, OPTIONS.read);
    const { paths } = await this.calls.read(ZnodeService.method.getEphemerals, { prefix }, options);
    return paths;
  }

  /**
   * Runs `work` while this session holds the lock at `path`, which one session at a time can have. Waits for the lock,
   * and for the end of `work`. If the lock is lost meanwhile, `lock.signal` aborts, and the call fails with its reason.
   *
   * A process that was suspended may notice a loss too late. So send `lock.token` with each change of another system,
   * and let that system reject smaller tokens than the greatest so far.
   */
  async lock<T>(path: string, work: (lock: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    checkOptions("lock", options, OPTIONS.lock);
    return withLock(acquireLock(this, path, options), work);
  }

  /** Waits for the lock at `path`, like {@link Session.lock}, and leaves it to the caller to release it. */
  async acquireLock(path: string, options: LockOptions = {}): Promise<Lock> {
    checkOptions("acquireLock", options, OPTIONS.lock);
    return acquireLock(this, path, options);
  }

  /** Takes the lock at `path` if it is free, and returns undefined otherwise. The caller has to release it. */
  async tryLock(path: string, options: TryLockOptions = {}): Promise<Lock | undefined> {
    checkOptions("tryLock", options, OPTIONS.tryLock);
    return tryLock(this, path, LockMode.EXCLUSIVE, options);
  }

  /**
   * Like {@link Session.lock}, but for readers: any number of them hold the lock together. A reader waits for all who
   * have asked for the exclusive lock before it, so readers cannot starve a writer.
   */
  async sharedLock<T>(path: string, work: (lock: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    checkOptions("sharedLock", options, OPTIONS.lock);
    return withLock(acquireSharedLock(this, path, options), work);
  }

  /** Waits for the lock at `path`, like {@link Session.sharedLock}, and leaves it to the caller to release it. */
  async acquireSharedLock(path: string, options: LockOptions = {}): Promise<Lock> {
    checkOptions("acquireSharedLock", options, OPTIONS.lock);
    return acquireSharedLock(this, path, options);
  }

  /** Like {@link Session.acquireSharedLock}, but returns undefined if it would have to wait. */
  async trySharedLock(path: string, options: TryLockOptions = {}): Promise<Lock | undefined> {
    checkOptions("trySharedLock", options, OPTIONS.tryLock);
    return tryLock(this, path, LockMode.READ, options);
  }

  /**
   * Runs `work` while this session leads, among all candidates at `path`. Waits for leadership, and for the end of
   * `work`. If leadership is lost meanwhile, `leadership.signal` aborts, and the call fails with its reason.
   * Others read `options.data`, such as an address, with {@link ZnodeClient.leader}.
   */
  async lead<T>(path: string, work: (leadership: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    checkOptions("lead", options, OPTIONS.lock);
    return lead(this, path, work, options);
  }

  /** Ends the session. Its ephemeral znodes are deleted when this returns. */
  async close(): Promise<void> {
    if (this.ended.aborted) return;
    const { core, requestIds, session } = this.calls;
    this.#closed = new QuorateError("CLOSED", "the session is closed");
    // The work under the session's locks has to stop before others can have the locks.
    this.#lose(this.#closed);
    try {
      // Calls of the session itself would fail if the session ends before the reply arrives.
      const calls = new Calls(core, requestIds);
      await calls.call(SessionService.method.close, { session }, { timeoutMs: CLOSE_TIMEOUT_MS });
    } catch (error) {
      if (!hasReason(error, "SESSION_EXPIRED")) throw error;
    } finally {
      this.#ending.abort(this.#closed);
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Sends keep-alives on one stream after another. */
  async #stayAlive(opened: OpenedSession): Promise<void> {
    const { core } = this.calls;
    /** Number of streams since the last reply. */
    let failures = 0;
    let backoff = Backoff.call;
    const observer = {
      onQueued: () => void this.#bypassQueue(opened),
      onStatus: (error: QuorateError) => this.#lossCause.onFailure(error),
    };
    while (!this.ended.aborted) {
      try {
        await sleep(backoff.waitMs(failures), this.ended);
        failures++;
        for await (const aliveUntil of keepAlive(core, opened, [this.ended], observer)) {
          failures = 0;
          this.#recover(aliveUntil);
        }
      } catch (error) {
        this.#lossCause.onFailure(error);
        backoff = this.lost.aborted && !isTransient(error) ? Backoff.refusal : Backoff.call;
        if (hasReason(error, "SESSION_EXPIRED", "SESSION_MOVED", "CLOSED")) this.#ending.abort(this.#closed ?? error);
        else core.logger?.debug(`session 0x${this.id.toString(16)} has lost its connection:`, error);
      }
      this.#suspend();
    }
  }

  /** Sends a keep-alive on a second connection. */
  async #bypassQueue(opened: OpenedSession): Promise<void> {
    const { core } = this.calls;
    try {
      this.#recover(await touch(core, opened, this.ended));
    } catch (error) {
      if (this.ended.aborted) return;
      if (hasReason(error, "SESSION_EXPIRED")) return this.#ending.abort(this.#closed ?? error);
      this.#lossCause.onFailure(error);
      core.logger?.debug(`a keep-alive of session 0x${this.id.toString(16)} on a second connection has failed:`, error);
      if (this.#aliveUntil - now() <= keepAliveIntervalMs(opened)) this.#suspend();
    }
  }

  #suspend(): void {
    const state = this.#states.value;
    if (state === "CONNECTED" || state === "RECONNECTED") this.#states.set("SUSPENDED");
  }

  #recover(aliveUntil: number): void {
    // The reply came too late: the session is closed, has ended, or may have expired since.
    if (this.#closed || this.ended.aborted || aliveUntil <= now()) return;
    // The reply to a later keep-alive may have come first, on the other connection.
    this.#aliveUntil = Math.max(this.#aliveUntil, aliveUntil);
    this.#lossCause.onConfirmed(aliveUntil - this.timeoutMs);
    if (this.lost.aborted) {
      this.#losing = new AbortController();
      void this.#awaitTimeout();
    }
    const state = this.#states.value;
    if (state === "SUSPENDED" || state === "LOST") this.#states.set("RECONNECTED");
  }

  #lose(reason: unknown): void {
    if (this.lost.aborted) return;
    this.#losing.abort(reason);
    this.#states.set("LOST");
  }

  #loseByEnd(error: QuorateError): void {
    if (error.reason === "CLOSED") return this.#lose(error);
    if (now() < this.#aliveUntil) return this.#loseWithWarning(error, "a server reported that it has ended");
    this.#loseWithWarning(this.withLossCause(error), this.#lossCause.verdict());
  }

  #loseWithWarning(error: QuorateError, cause: string): void {
    if (this.lost.aborted) return;
    try {
      // The warning comes first, because a listener of the loss may exit the process.
      (this.calls.core.logger ?? console).warn(`session lost: ${cause} (session 0x${this.id.toString(16)})`);
    } finally {
      this.#lose(error);
    }
  }

  /** Reports the loss of the session if its timeout passes without a reply. */
  async #awaitTimeout(): Promise<void> {
    try {
      while (now() < this.#aliveUntil) await sleepUntil(this.#aliveUntil, this.ended);
      this.checkClock();
    } catch {
      // The session has ended.
    }
  }
}
