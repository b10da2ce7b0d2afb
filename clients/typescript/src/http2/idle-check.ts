// IdleCheck: finds out early that an idle connection was dropped.
//
// A NAT can forget an idle connection, or that of a frozen process, without telling either end. With one address, the
// stall timeout would then take the whole time of a call. So after the first call in 10 s, some byte has to arrive
// within 3 s. After 1 s, a health check makes even a slow server send something.
//
// A server that is only paused is just as silent, and closing its connection would fail calls for nothing. So the
// client closes the connection, and retries its calls, only if the same address responds on a new connection.
//
// Behind a TCP balancer, that response can come from another server. So the check never closes a connection that
// carries what cannot always be repeated: a tree, or a write of a session. All other writes have a request id.

import type { Socket } from "node:net";

import type { Attempt } from "../attempt.js";
import { LARGE_BYTES } from "./request-writer.js";
import type { GrpcSession } from "./session.js";

/** Time without a call after which a connection is idle. */
const IDLE_AFTER_MS = 10_000;

/** Time after which the client sends a health check. Most calls have their reply by then. */
const CHECK_DELAY_MS = 1_000;

/** Time by which something has to arrive. */
const CHECK_TIMEOUT_MS = 3_000;

/**
 * These times pass in steps of this length. So a blocked event loop, which can neither send the health check nor read
 * from the socket, uses up only one step.
 */
const STEP_MS = 500;

/** A server that continues after a pause may serve the new connection first. The idle one has this time to follow. */
const GRACE_MS = 250;

export class IdleCheck {
  // The first clock stops while the machine is suspended, and the second one can be set back.
  #lastCallAt = performance.now();
  #lastCallAtDate = Date.now();
  /** The number of bytes that had arrived at the start of the last check; undefined if a write has ended the check. */
  #bytesAtStart?: number;
  /** While a check runs and has not sent its health check: the number of bytes that had arrived at its start. */
  #unaskedAtBytes?: number;
  /** Aborts the throwaway connection of the present check. */
  #throwaway?: AbortController;

  constructor(
    private readonly socket: Socket,
    private readonly session: GrpcSession,
    private readonly close: () => void,
    /** Tells whether the address responds on a throwaway connection. */
    private readonly addressResponds: (signal: AbortSignal) => Promise<boolean>,
  ) {}

  /** Has to be called before the attempt is sent. */
  onAttempt(attempt: Attempt): void {
    const { startedAt, call } = attempt;
    const date = Date.now();
    const idleMs = Math.max(startedAt - this.#lastCallAt, date - this.#lastCallAtDate);
    this.#lastCallAt = startedAt;
    this.#lastCallAtDate = date;
    if (call.kind === "write" && attempt.options?.session) return this.#end();
    // An earlier call may still be uploading. On a slow link, the health check would be queued behind it for too long.
    if (idleMs >= IDLE_AFTER_MS && attempt.isAlone && call.stallTimeoutMs > CHECK_TIMEOUT_MS) this.#start();
    // Later, the health check would be queued behind this request.
    if (call.message.length > LARGE_BYTES) this.#sendHealthCheck();
  }

  /** Has to be called when the connection has closed. */
  onClose(): void {
    this.#throwaway?.abort();
  }

  #start(): void {
    const { bytesRead } = this.socket;
    // The server's settings have arrived, so this runtime does not count, and every connection would seem dropped.
    if (!bytesRead) return;
    this.#bytesAtStart = bytesRead;
    this.#unaskedAtBytes = bytesRead;
    this.#awaitByte(0);
  }

  #end(): void {
    this.#bytesAtStart = undefined;
    this.#unaskedAtBytes = undefined;
  }

  #awaitByte(waitedMs: number): void {
    if (!this.#goesOn()) return;
    if (waitedMs >= CHECK_TIMEOUT_MS) return void this.#closeIfAddressResponds();
    if (waitedMs >= CHECK_DELAY_MS) this.#sendHealthCheck();
    setTimeout(() => this.#awaitByte(waitedMs + STEP_MS), STEP_MS).unref();
  }

  /** Whether the connection is still silent, and the check may close it. */
  #goesOn(): boolean {
    return this.socket.bytesRead === this.#bytesAtStart && !this.socket.destroyed && !this.session.carriesTree;
  }

  async #closeIfAddressResponds(): Promise<void> {
    this.#throwaway?.abort();
    const throwaway = (this.#throwaway = new AbortController());
    // HTTP/2 reads the socket without events.
    const abortAfterCheck = () => {
      if (!this.#goesOn()) throwaway.abort();
      if (!throwaway.signal.aborted) setTimeout(abortAfterCheck, STEP_MS).unref();
    };
    abortAfterCheck();
    const responds = await this.addressResponds(throwaway.signal);
    throwaway.abort();
    if (!responds) return;
    const closeIfSilent = () => {
      if (this.#goesOn()) this.close();
    };
    // After a blocked event loop, timers run before the socket is read.
    setTimeout(() => setImmediate(closeIfSilent), GRACE_MS).unref();
  }

  /** Sends at most one for each check, and none after a byte has arrived. */
  #sendHealthCheck(): void {
    if (this.#unaskedAtBytes === this.socket.bytesRead) void this.session.responds(IDLE_AFTER_MS);
    this.#unaskedAtBytes = undefined;
  }
}
