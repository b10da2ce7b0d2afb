// Watches: the changes of znodes. They continue without gaps or repetitions when a connection or a server fails.

import { LinkedAbortController, sleep } from "./abort.js";
import type { Core } from "./core.js";
import { hasReason, QuorateError } from "./errors.js";
import { type Health, Upkeep } from "./health.js";
import { WatchService } from "./proto/quorate/v1/watch_pb.js";
import { Backoff, waitBeforeRetryMs } from "./retry.js";
import { openStream, type StreamLimits } from "./stream.js";
import { TimeSlice } from "./time-slice.js";
import type { TransferProgress } from "./transfer-progress.js";
import { WatchCursor, type WatchEvent, type WatchStart, type ZnodeEvent } from "./watch-cursor.js";

export type { WatchEvent, WatchMark, ZnodeEvent } from "./watch-cursor.js";

export interface WatchOptions {
  /** Reports changes of the znode and all its descendants. Default: only the znode itself. */
  recursive?: boolean;
  /** Reports creations and deletions of the znode and its children, but no changes of data. */
  children?: boolean;
  /** Returns the present state first, as `created` events, then `synced`, then all changes since. */
  initial?: boolean;
  /** Includes the data in events. */
  data?: boolean;
  /** Includes the previous data in events. */
  previousData?: boolean;
  /** Leaves out events of these types. */
  exclude?: readonly ZnodeEvent["type"][];
  /** Starts after this transaction, or after this event of an earlier watch. Not with `initial`. */
  after?: { zxid: bigint; index?: number };
  /**
   * Maximum interval between two messages of the server, in ms. After three intervals without a message, the client
   * connects to another server. Default: 10,000.
   */
  progressIntervalMs?: number;
  /** Ends the watch with the reason of the signal. */
  signal?: AbortSignal;
}

/** @internal Opens a stream with one watch. Browsers need another RPC than Node.js. */
export type OpenWatch = (
  core: Core,
  cursor: WatchCursor,
  options: StreamLimits,
) => AsyncIterable<(WatchEvent | WatchStart)[]>;

/** @internal Opens a watch that gets newer tokens while it is open. */
export const openWatch: OpenWatch = (core, cursor, options) =>
  openStream(core, WatchService.method.watch, {
    ...options,
    isResumable: true,
    balancedStartMs: core.stallTimeoutMs,
    requests: async function* ({ token, signal }) {
      yield { action: { case: "create" as const, value: cursor.request(core.freshness) } };
      for await (const newer of core.credentials.renewals(token, signal)) {
        yield { action: { case: "token" as const, value: newer } };
      }
    },
    read: (reply) => cursor.read(reply),
  });

/** @internal Opens a watch with a single request, for clients that cannot stream requests. */
export const subscribe: OpenWatch = (core, cursor, options) =>
  openStream(core, WatchService.method.subscribe, {
    ...options,
    requests: async function* () {
      yield { watches: [cursor.request(core.freshness)] };
    },
    read: (reply) => cursor.read(reply),
  });

const PROGRESS_INTERVAL_MS = 10_000;

/** The servers' minimum. Servers reject a shorter interval, and the client has to wait for that reply. */
const PROGRESS_INTERVAL_MIN_MS = 100;

/** After this number of intervals without a message, the client connects to another server. */
const MISSED_INTERVALS_MAX = 3;

const denied = () => new QuorateError("NO_AUTH", "the ACL does not let you read the watched znode");
const mayBeOld = () => new QuorateError("UNAVAILABLE", "it has started from a state that may be old");
const lacksRoute = ({ message }: QuorateError) =>
  new QuorateError("CONNECTION_LOST", `a proxy has no route to the servers: ${message}`);

/**
 * @internal Follows a znode until `closing` aborts. Yields the events of a transaction together. Each item except a
 * `reset` comes from a server, so the caller can confirm the `upkeep`.
 */
export async function* followZnode(
  core: Core,
  path: string,
  options: WatchOptions,
  closing: AbortSignal,
  upkeep: Upkeep,
): AsyncGenerator<(WatchEvent | WatchStart)[], void, undefined> {
  const cursor = new WatchCursor(path, options);
  const controller = new LinkedAbortController([closing, core.closed, options.signal]);
  const signals = [controller.signal];
  const { progressIntervalMs = 0 } = options;
  // 0 also stands for the default.
  const intervalMs = progressIntervalMs === 0 ? PROGRESS_INTERVAL_MS : progressIntervalMs;
  const silenceMaxMs = Math.max(intervalMs, PROGRESS_INTERVAL_MIN_MS) * MISSED_INTERVALS_MAX;
  const onConnection = (transfers: TransferProgress) => (upkeep.transfers = transfers);
  upkeep.expect();
  try {
    for (let failures = 0, waitMs = 0, hasStarted = false; ;) {
      try {
        await sleep(waitMs, controller.signal);
        cursor.requiresAccess = upkeep.rules.requireAccess === true;
        cursor.allowsStale = upkeep.rules.allowStaleStart === true;
        cursor.isLocal = cursor.allowsStale && !upkeep.hasWorked && failures > 0;
        for await (const events of core.openWatch(core, cursor, { signals, silenceMaxMs, onConnection })) {
          if (events.length > 0) failures = 0;
          hasStarted = true;
          upkeep.doubt = cursor.access.denied ? denied() : cursor.isLocal ? mayBeOld() : undefined;
          upkeep.isReplaying = cursor.isReplaying;
          // From now on, an empty state must not replace what the consumer shows.
          if (!cursor.access.denied && cursor.access.callerId !== 0n) upkeep.rules.requireAccess = true;
          yield events;
          if (cursor.isLocal && upkeep.hasWorked) throw mayBeOld();
          upkeep.expectMessage(silenceMaxMs * 0.75);
        }
        throw new QuorateError("CONNECTION_LOST", "the server ended the stream");
      } catch (cause) {
        const error = hasStarted && hasReason(cause, "UNIMPLEMENTED") ? lacksRoute(cause) : cause;
        if (closing.aborted || core.closed.aborted) return;
        options.signal?.throwIfAborted();
        if (core.failFast && !hasStarted && hasReason(error, "UNREACHABLE")) throw error;
        const marks = cursor.recover(error);
        if (marks.length > 0) yield marks;
        upkeep.interrupt(error as QuorateError);
        core.logger?.debug(`continuing the watch of ${path}:`, error);
        waitMs = waitBeforeRetryMs(++failures, error, error === cause ? Backoff.call : Backoff.refusal);
      }
    }
  } finally {
    controller.detach();
  }
}

/**
 * The changes of a znode, each exactly once and in order. The watch ends when the loop over it ends, or with
 * {@link Watch.close}.
 *
 * The watch reads from the server only when an event is asked for. If the caller is slow, the server keeps the
 * position.
 */
export class Watch implements AsyncIterableIterator<WatchEvent> {
  readonly #closing = new AbortController();
  readonly #events: AsyncGenerator<WatchEvent | WatchStart, void, undefined>;
  /** The start of the watch, or its end. */
  #first?: Promise<IteratorResult<WatchEvent | WatchStart, void>>;

  /** Whether the watch is current. */
  readonly health: Health;

  /** @internal */
  constructor(
    core: Core,
    path: string,
    options: WatchOptions,
    upkeep = new Upkeep(`the watch of ${path}`, core.logger, core.silenceAdvice),
  ) {
    const { signal } = this.#closing;
    this.health = upkeep;
    signal.addEventListener("abort", () => upkeep.end());
    const timeSlice = new TimeSlice();
    this.#events = (async function* () {
      try {
        for await (const events of followZnode(core, path, options, signal, upkeep)) {
          if (events[0]?.type !== "reset") upkeep.confirm();
          yield* timeSlice.share(events);
        }
        upkeep.end();
      } catch (error) {
        upkeep.end(error);
        throw error;
      }
    })();
  }

  /**
   * Starts the watch: it will report all changes after the returned transaction. Only needed by callers that must know
   * this before the first event: a loop over the watch also starts it.
   */
  async start(): Promise<bigint> {
    const { value } = await (this.#first ??= this.#events.next());
    if (value?.type !== "started") throw new QuorateError("CLOSED", "the watch is closed");
    return value.zxid;
  }

  async next(): Promise<IteratorResult<WatchEvent, void>> {
    const { done } = await (this.#first ??= this.#events.next());
    if (done || this.#closing.signal.aborted) return { done: true, value: undefined };
    return this.#events.next() as Promise<IteratorResult<WatchEvent, void>>;
  }

  /** Ends the watch, and the loops over it. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#events.return();
  }

  async return(): Promise<IteratorResult<WatchEvent, void>> {
    await this.close();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
