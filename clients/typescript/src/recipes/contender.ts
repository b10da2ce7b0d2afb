// Contender: a session's place in the queue for a lock.
//
// Each contender is an ephemeral sequential znode in the directory of the lock. It waits for the one with the next
// lower number, so that a change does not wake up all others.

import { sleep } from "../abort.js";
import { hasReason, QuorateError } from "../errors.js";
import { Backoff, isTransient, persist, waitBeforeRetryMs } from "../retry.js";
import type { Session } from "../session.js";
import type { Created } from "../transaction.js";
import type { Data } from "../znode.js";
import { contenderNumber, newPrefix } from "./names.js";
import { join } from "./paths.js";
import { deleteIfExists, ensureContainer, listNames, untilGone } from "./znodes.js";

export class Contender {
  /** Unique to this contender, so it identifies the znode even if the reply to its creation was lost. */
  readonly #prefix: string;
  #path?: string;
  /** Whether there may be a znode. */
  #hasEntered: boolean;

  constructor(
    private readonly session: Session,
    private readonly directory: string,
    /** The prefix of a znode that may exist already. */
    prefix?: string,
  ) {
    this.#prefix = prefix ?? newPrefix();
    this.#hasEntered = prefix !== undefined;
  }

  /** Enters the queue at its end. */
  async enter(data: Data, signal: AbortSignal): Promise<Created> {
    const path = join(this.directory, `${this.#prefix}lock-`);
    for (let failures = 1; ; failures++) {
      this.#hasEntered = true;
      try {
        const created = await this.session.create(path, data, { mode: "ephemeral_sequential", signal });
        this.#path = created.path;
        return created;
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        this.#hasEntered = error.maybeApplied;
        if (error.maybeApplied) {
          // The znode may exist. After another creation, it would stay in the queue and block all others.
          const [own] = await this.#findOwn(signal);
          const stat = own && (await persist(() => this.session.exists(own, { signal }), signal));
          if (stat) return { path: (this.#path = own), stat };
        }
        if (error.reason === "NO_PARENT") await ensureContainer(this.session, this.directory, signal);
        else if (!isTransient(error)) throw error;
        await sleep(waitBeforeRetryMs(failures, error), signal);
      }
    }
  }

  /** Waits until no earlier contender is left. */
  async awaitTurn(signal: AbortSignal): Promise<void> {
    for (let failures = 1; ; failures++) {
      try {
        return await this.#awaitEarlier(signal);
      } catch (error) {
        // Every server has these calls, so a proxy has lost its route.
        if (!hasReason(error, "UNIMPLEMENTED")) throw error;
        const { logger } = this.session.calls.core;
        if (failures === 1) logger?.warn(`a proxy has no route for the lock ${this.directory}, retrying:`, error);
        await sleep(waitBeforeRetryMs(failures, error, Backoff.refusal), signal);
      }
    }
  }

  async #awaitEarlier(signal: AbortSignal): Promise<void> {
    for (;;) {
      const names = await listNames(this.session, this.directory, signal, this.#path?.split("/").pop());
      const numbers = names.map((name) => ({ name, number: contenderNumber(name) ?? -1n }));
      const queue = numbers.filter(({ number }) => number >= 0n).sort((a, b) => (a.number < b.number ? -1 : 1));
      const place = queue.findIndex(({ name }) => name.startsWith(this.#prefix));
      if (place === 0) return;
      const previous = queue[place - 1];
      if (!previous) throw new QuorateError("NO_NODE", "the znode of this contender was deleted", { path: this.#path });
      await untilGone(this.session, join(this.directory, previous.name), signal);
    }
  }

  /** Leaves the queue, however long that takes: a remaining znode would block all later contenders. */
  async leave(): Promise<void> {
    const { ended } = this.session;
    for (let failures = 1; this.#hasEntered && !ended.aborted; failures++) {
      try {
        const paths = this.#path === undefined ? await this.#findOwn(ended) : [this.#path];
        for (const path of paths) await deleteIfExists(this.session, path, ended);
        this.#hasEntered = false;
      } catch (error) {
        const backoff = isTransient(error) ? Backoff.call : Backoff.refusal;
        await sleep(waitBeforeRetryMs(failures, error, backoff), ended).catch(() => undefined);
      }
    }
  }

  /** Returns the paths of this contender's znodes, once the outcome of all creations is final. */
  async #findOwn(signal: AbortSignal): Promise<string[]> {
    await this.#settleWrites(signal);
    const names = await listNames(this.session, this.directory, signal);
    return names.filter((name) => name.startsWith(this.#prefix)).map((name) => join(this.directory, name));
  }

  /**
   * Makes a write whose request id says that all earlier writes are finished. The ensemble then rejects delayed copies
   * of them.
   */
  async #settleWrites(signal: AbortSignal): Promise<void> {
    await this.session.calls.requestIds.settled(signal);
    // The prefix alone is not the name of a contender.
    const path = join(this.directory, this.#prefix);
    const write = () => this.session.transaction([{ create: path, mode: "ephemeral" }, { delete: path }], { signal });
    try {
      await persist(write, signal);
    } catch (error) {
      if (!hasReason(error, "NO_PARENT")) throw error;
      await ensureContainer(this.session, this.directory, signal);
      await persist(write, signal);
    }
  }
}
