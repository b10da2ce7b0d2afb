// Lock: held by one session at a time, in the order of the requests.

import { LinkedAbortController, runWithin } from "../abort.js";
import { QuorateError } from "../errors.js";
import type { Session } from "../session.js";
import type { Created } from "../transaction.js";
import type { Data } from "../znode.js";
import { Contender } from "./contender.js";
import { deleteIfExists, untilGone } from "./znodes.js";

export interface LockOptions {
  /** Maximum time to wait for the lock, in ms; then the call fails with `TIMEOUT`. Default: no limit. */
  timeoutMs?: number;
  /** Ends the wait for the lock. */
  signal?: AbortSignal;
  /** Data of this session's znode in the queue, which others can read. */
  data?: Data;
}

/** A lock that a session holds, or leadership. */
export class Lock {
  /** Path of the znode that stands for the lock. */
  readonly path: string;
  /** Fencing token: greater than those of all earlier holders. */
  readonly token: bigint;
  readonly #session: Session;
  readonly #contender: Contender;
  readonly #holding: LinkedAbortController;
  readonly #released = new QuorateError("CLOSED", "the lock is released");
  #isReleased = false;

  /** @internal */
  constructor(session: Session, contender: Contender, { path, stat }: Created) {
    this.path = path;
    this.token = stat.czxid;
    this.#session = session;
    this.#contender = contender;
    this.#holding = new LinkedAbortController([session.lost]);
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
      void this.#contender.leave();
      throw error;
    }
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** @internal Throws the reason if the lock was lost before its release. */
  throwIfLost(): void {
    if (this.signal.reason !== this.#released) this.signal.throwIfAborted();
  }

  async #awaitDeletion(): Promise<void> {
    try {
      await untilGone(this.#session, this.path, this.signal);
      this.#holding.abort(new QuorateError("NO_NODE", "the znode of the lock was deleted", { path: this.path }));
    } catch (error) {
      // Usually the lock was released or lost.
      this.#session.calls.core.logger?.debug(`the watch of ${this.path} has ended:`, error);
    }
  }
}

/** See {@link Session.acquireLock}. */
export async function acquireLock(session: Session, path: string, options: LockOptions): Promise<Lock> {
  const { timeoutMs = Infinity, data = null } = options;
  const timeoutError = () => new QuorateError("TIMEOUT", `the lock was not free within ${timeoutMs} ms`, { path });
  const contender = new Contender(session, path);
  try {
    return await runWithin({ signals: [options.signal, session.lost], timeoutMs, timeoutError }, async (signal) => {
      const created = await contender.enter(data, signal);
      await contender.awaitTurn(signal);
      return new Lock(session, contender, created);
    });
  } catch (error) {
    void contender.leave();
    throw error;
  }
}

/** See {@link Session.lock}. */
export async function withLock<T>(
  session: Session,
  path: string,
  work: (lock: Lock) => T | Promise<T>,
  options: LockOptions,
): Promise<T> {
  const lock = await acquireLock(session, path, options);
  try {
    const result = await work(lock);
    lock.throwIfLost();
    return result;
  } finally {
    // The work is done, so a failure does not matter: the lock is then released in the background.
    await lock.release().catch(() => undefined);
  }
}
