// Lock: held by one session at a time, or shared by several, in the order of the requests.

import { checkWhenAsked, type Limits, LinkedAbortController, runWithin } from "../abort.js";
import { hasReason, QuorateError } from "../errors.js";
import { Upkeep } from "../health.js";
import { LockMode } from "../proto/quorate/v1/lock_pb.js";
import type { Session } from "../session.js";
import type { Data } from "../znode.js";
import { Contender } from "./contender.js";
import { LockAttempt } from "./lock-attempt.js";
import { deleteIfExists, untilGone } from "./znodes.js";

export interface LockOptions {
  /**
   * Maximum time to wait for the lock, in ms; then the call fails with `TIMEOUT`. With 0, it takes the lock only if
   * that is free. Default: no limit.
   */
  timeoutMs?: number;
  /** Ends the wait for the lock. */
  signal?: AbortSignal;
  /** Data of this session's znode in the queue, which others can read. */
  data?: Data;
}

/** A try does not wait for the lock. It waits for the servers as long as any call of the client. */
export type TryLockOptions = Omit<LockOptions, "timeoutMs">;

/** A place in the queue. */
type Place = Contender | LockAttempt;

/** A lock that a session holds, or leadership. */
export class Lock {
  /** Path of the znode that stands for the lock. */
  readonly path: string;
  /** Fencing token: greater than those of all earlier holders. */
  readonly token: bigint;
  readonly #session: Session;
  readonly #contender: Place;
  readonly #holding: LinkedAbortController;
  readonly #released = new QuorateError("CLOSED", "the lock is released");
  #isReleased = false;

  /** @internal */
  constructor(session: Session, contender: Place, path: string, token: bigint, isShared: boolean) {
    this.path = path;
    this.token = token;
    this.#session = session;
    this.#contender = contender;
    this.#holding = new LinkedAbortController([session.lost]);
    session.heldLocks.add(path, isShared, this.signal);
    checkWhenAsked(this.signal, () => session.checkClock());
    void this.#awaitDeletion();
  }

  /** Aborts when the lock is lost or released; the reason says which. Then another session may hold the lock. */
  get signal(): AbortSignal {
    return this.#holding.signal;
  }

  /** An operation for a transaction, which fails if the lock is not held any more. */
  get check(): { check: string; mzxid: bigint } {
    return { check: this.path, mzxid: this.token };
  }

  /**
   * Releases the lock: others can get it when this returns. If it fails, or if the lock may be lost already, the lock
   * is released in the background.
   */
  async release(): Promise<void> {
    if (this.#isReleased) return;
    this.#isReleased = true;
    const isLost = this.signal.aborted;
    this.#holding.abort(this.#released);
    this.#holding.detach();
    // If the session turns out to be alive, its znode still blocks the lock.
    if (isLost) return void this.#contender.leave();
    try {
      await deleteIfExists(this.#session, this.path);
    } catch (error) {
      this.#session.calls.core.logger?.warn(`the lock ${this.path} is not released yet:`, error);
      void this.#contender.leave();
      throw error;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** @internal Tells the holder to stop, without releasing the lock. */
  interrupt(reason: unknown): void {
    this.#holding.abort(reason);
  }

  /** @internal Throws the reason if the lock was lost before its release. */
  throwIfLost(): void {
    if (this.signal.reason !== this.#released) this.signal.throwIfAborted();
  }

  async #awaitDeletion(): Promise<void> {
    const upkeep = new Upkeep();
    try {
      for (let isGone = false; !isGone;) {
        try {
          await untilGone(this.#session, this.path, this.signal);
          isGone = true;
        } catch (error) {
          // A proxy may lack the route for watches alone, while the session lives on.
          if (hasReason(error, "UNIMPLEMENTED") && !(await this.#session.exists(this.path).catch(() => true))) break;
          // A holder that cannot see its znode cannot count on it. Other refusals end the session if they last.
          await upkeep.recover(error, this.signal, !hasReason(error, "NO_AUTH", "CLOSED"));
        }
      }
      const deleted = new QuorateError("NO_NODE", "the znode of the lock was deleted", { path: this.path });
      // After a pause, the news of the deletion can arrive before the session notices its loss.
      this.#holding.abort(this.#session.withLossCause(deleted));
    } catch (error) {
      this.#holding.abort(error);
    }
  }
}

/** See {@link Session.acquireLock}. */
export async function acquireLock(session: Session, path: string, options: LockOptions): Promise<Lock> {
  const limits = limitsOfWait(session, path, options);
  if (limits.timeoutMs <= 0) {
    return (await tryLock(session, path, LockMode.EXCLUSIVE, options)) ?? Promise.reject(limits.timeoutError());
  }
  session.heldLocks.warnIfBlocking(path, false);
  const contender = new Contender(session, path);
  return leaveOnFailure(contender, limits, async (signal) => {
    const created = await contender.enter(options.data ?? null, signal);
    await contender.awaitTurn(signal);
    return new Lock(session, contender, created.path, created.stat.czxid, false);
  });
}

/** See {@link Session.acquireSharedLock}. */
export async function acquireSharedLock(session: Session, path: string, options: LockOptions): Promise<Lock> {
  const limits = limitsOfWait(session, path, options);
  if (limits.timeoutMs <= 0) {
    return (await tryLock(session, path, LockMode.READ, options)) ?? Promise.reject(limits.timeoutError());
  }
  session.heldLocks.warnIfBlocking(path, true);
  const attempt = new LockAttempt(session, path, LockMode.READ, options.data ?? null);
  return leaveOnFailure(attempt, limits, async (signal) => {
    const { check, token } = await attempt.take(signal);
    return new Lock(session, attempt, check!.path, token, true);
  });
}

/** @internal See {@link Session.tryLock}. */
export function tryLock(
  session: Session,
  path: string,
  mode: LockMode,
  options: TryLockOptions,
): Promise<Lock | undefined> {
  const { core } = session.calls;
  const { timeoutMs } = core;
  const limits = {
    signals: [options.signal, session.lost],
    timeoutMs,
    timeoutError: () => core.timeoutError(timeoutMs),
  };
  const attempt = new LockAttempt(session, path, mode, options.data ?? null);
  return leaveOnFailure(attempt, limits, async (signal) => {
    const held = await attempt.takeIfFree(signal);
    return held && new Lock(session, attempt, held.check!.path, held.token, mode === LockMode.READ);
  });
}

function limitsOfWait(session: Session, path: string, { timeoutMs = Infinity, signal }: LockOptions): Limits {
  const timeoutError = () => new QuorateError("TIMEOUT", `the lock was not free within ${timeoutMs} ms`, { path });
  return { signals: [signal, session.lost], timeoutMs, timeoutError };
}

async function leaveOnFailure<T>(place: Place, limits: Limits, take: (signal: AbortSignal) => Promise<T>): Promise<T> {
  try {
    return await runWithin(limits, take);
  } catch (error) {
    void place.leave();
    throw error;
  }
}

/** See {@link Session.lock}. */
export async function withLock<T>(acquiring: Promise<Lock>, work: (lock: Lock) => T | Promise<T>): Promise<T> {
  const lock = await acquiring;
  try {
    const result = await work(lock);
    lock.throwIfLost();
    return result;
  } finally {
    // The work is done, so a failure does not matter: the lock is then released in the background.
    await lock.release().catch(() => undefined);
  }
}
