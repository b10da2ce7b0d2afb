// Services: instances register under the name of a service, and clients follow them.
//
// An instance is the ephemeral znode `PATH/SERVICE/INSTANCE`, as in Curator.

import { LinkedAbortController, sleep } from "../abort.js";
import type { ZnodeClient } from "../client.js";
import { hasReason, QuorateError } from "../errors.js";
import { type Health, passesSoon, type StartOptions, Upkeep } from "../health.js";
import { checkOptions } from "../option-check.js";
import { OPTIONS } from "../option-names.js";
import { Backoff, persist } from "../retry.js";
import { openSession, type Session } from "../session.js";
import type { Data, Stat, Znode } from "../znode.js";
import type { Cache } from "./cache.js";
import { join, parentOf } from "./paths.js";
import { ensureContainer, untilGone, untilReplaced } from "./znodes.js";

export interface RegisterOptions extends StartOptions {
  /** Timeout of the instance's session. A failed instance is still listed for this time. Default: 10,000 ms. */
  sessionTimeoutMs?: number;
  /** Ends the registration. */
  signal?: AbortSignal;
}

const SESSION_TIMEOUT_MS = 10_000;

export class Services {
  /** @internal */
  constructor(
    private readonly client: ZnodeClient,
    private readonly path: string,
  ) {}

  /**
   * Registers an instance, and keeps it registered until {@link Registration.close}: if its session expires, another
   * session registers it again. Returns when the instance is listed.
   */
  async register(
    service: string,
    instance: string,
    data: Data = null,
    options: RegisterOptions = {},
  ): Promise<Registration> {
    checkOptions("register", options, OPTIONS.register);
    return new Registration(this.client, join(join(this.path, service), instance), data, options).start();
  }

  /** Follows the instances of a service. Returns when the first list is complete. */
  async follow(service: string, options: StartOptions = {}): Promise<Instances> {
    return new Instances(await this.client.cache(join(this.path, service), { ...options, children: true }));
  }
}

/** An instance that is registered until it is closed. */
export class Registration {
  readonly #closing: LinkedAbortController;
  readonly #upkeep: Upkeep;
  /** Ends when the instance is removed. */
  #maintenance = Promise.resolve();

  /** @internal */
  constructor(
    private readonly client: ZnodeClient,
    readonly path: string,
    private readonly data: Data,
    private readonly options: RegisterOptions,
  ) {
    this.#closing = new LinkedAbortController([client.calls.core.closed, options.signal]);
    this.#upkeep = new Upkeep(`the registration of ${path}`, client.calls.core.logger);
  }

  /** Stale while the instance may not be listed. */
  get health(): Health {
    return this.#upkeep;
  }

  /** @internal Returns when the instance is listed for the first time. */
  async start(): Promise<this> {
    const start = new Promise<void>((resolve, reject) => {
      this.#maintenance = this.#maintain(resolve).catch(reject);
    });
    await this.#upkeep.limitStart(start, this.options, this.#closing);
    return this;
  }

  /** Removes the instance. */
  async close(): Promise<void> {
    this.#closing.abort(new QuorateError("CLOSED", "the registration is closed"));
    await this.#maintenance;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /**
   * Keeps a lost session until a server says that it has ended: after an outage, it still has the znode. Throws when
   * the registration is closed, and permanent errors before the first success.
   */
  async #maintain(onSuccess: () => void): Promise<void> {
    const { signal } = this.#closing;
    const { sessionTimeoutMs: timeoutMs = SESSION_TIMEOUT_MS } = this.options;
    let session: Session | undefined;
    this.#upkeep.expect();
    try {
      for (;;) {
        try {
          if (!session || session.ended.aborted) session = await openSession(this.client.calls, { timeoutMs, signal });
          // A call shows why the keep-alives fail, for example because the token has expired.
          else if (session.lost.aborted) await session.ephemerals("", { signal });
          await this.#hold(session, onSuccess);
        } catch (error) {
          await this.#upkeep.recover(error, signal, passesSoon(error));
        }
      }
    } finally {
      this.#closing.detach();
      this.#upkeep.end();
      // Without a reply, the session expires.
      await session?.close().catch(() => undefined);
    }
  }

  /** Creates the znode whenever it does not exist. Throws when the session is lost. */
  async #hold(session: Session, onSuccess: () => void): Promise<never> {
    const active = new LinkedAbortController([this.#closing.signal, session.lost]);
    try {
      for (;;) {
        await this.#create(session, active.signal);
        this.#upkeep.confirm();
        onSuccess();
        await untilGone(session, this.path, active.signal);
      }
    } finally {
      active.detach();
    }
  }

  async #create(session: Session, signal: AbortSignal): Promise<void> {
    for (;;) {
      try {
        await persist(() => session.create(this.path, this.data, { mode: "ephemeral", signal }), signal);
        return;
      } catch (error) {
        if (hasReason(error, "NO_PARENT")) {
          await ensureContainer(session, parentOf(this.path), signal);
        } else if (hasReason(error, "NODE_EXISTS")) {
          // The session may have a znode that it may not read.
          if (this.#upkeep.hasWorked && (await session.ephemerals("", { signal })).includes(this.path)) return;
          const stat = await this.#readExisting(session, signal);
          // An earlier attempt has created the znode, and its reply was lost.
          if (stat?.ephemeralOwner === session.id) return;
          const advice = "wait until its session ends, or give each instance its own name";
          this.#upkeep.interrupt(new QuorateError("NODE_EXISTS", `another owner has this znode: ${advice}`));
          // Often the znode belongs to an earlier session of this program. A delayed attempt can create the next one.
          if (stat) await untilReplaced(session, this.path, stat.czxid, signal);
        } else {
          throw error;
        }
      }
    }
  }

  /** Returns the stat of the znode, if it exists. Without the permission to read it, waits until it is deleted. */
  async #readExisting(session: Session, signal: AbortSignal): Promise<Stat | undefined> {
    for (let failures = 1; ; failures++) {
      try {
        return await persist(() => session.exists(this.path, { signal }), signal);
      } catch (error) {
        if (!hasReason(error, "NO_AUTH")) throw error;
      }
      await sleep(Backoff.refusal.waitMs(failures), signal);
    }
  }
}

/** The instances of a service. A failed instance is listed until its session ends. */
export class Instances {
  #picks = 0;

  /** @internal */
  constructor(private readonly cache: Cache) {}

  /** Whether the list is current. */
  get health(): Health {
    return this.cache.health;
  }

  /** All instances. */
  get all(): Znode[] {
    return [...this.cache.znodes.values()];
  }

  /** Returns the next instance in turn; undefined if there is none. */
  pick(): Znode | undefined {
    const { all } = this;
    return all[this.#picks++ % all.length];
  }

  /** Yields all instances at once, and again after each change. */
  async *changes(): AsyncGenerator<Znode[], void, undefined> {
    for await (const _ of this.cache.changes()) yield this.all;
  }

  /** Stops following the service. */
  close(): void {
    this.cache.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
