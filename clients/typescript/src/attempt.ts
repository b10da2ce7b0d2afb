// Attempt: the request of a call on its way to one server. The transport reports the outcome here. The attempt passes
// it on to its call, and tells the connection's manager what the outcome shows about the server.
//
// Invariant: an attempt ends once. Later reports have no effect.

import type { ConnectError } from "@connectrpc/connect";

import type { Connection } from "./connections.js";
import type { Core } from "./core.js";
import { readErrorDetails } from "./error-details.js";
import { errorOfMessage, errorOfStatus, QuorateError, UNDECIDED } from "./errors.js";
import type { Error as WireError } from "./proto/quorate/v1/common_pb.js";
import type { Silence } from "./silence.js";
import type { Header, Request, SentOptions } from "./transport.js";
import { toBytes } from "./wire.js";

/** The longest time that the header `grpc-timeout` can express in ms. */
const SENT_TIMEOUT_MAX_MS = 99_999_999;

/** The call that an attempt belongs to. */
export interface Caller extends Request {
  /** The stall timeout of the present attempt. */
  readonly stallTimeoutMs: number;
  onReply(reply: unknown): void;
  onFailure(error: QuorateError): void;
}

/** A Channel, on which attempts wait behind each other. */
export interface AttemptQueue {
  /** Time of the last reply that has shown progress. */
  readonly repliedAt: number;
  /** Gives up the stream, whose server has stalled, so that its calls can reach another server. */
  replace(): void;
}

export class Attempt {
  /** Makes the transport forget the attempt. Set by the transport. */
  withdraw: (() => void) | undefined;
  /** The Channel on which the attempt waits behind other calls. Set by the transport. */
  channel: AttemptQueue | undefined;
  /** The due time of a reply that was already late on the Channel when the attempt began. Set by the transport. */
  inheritedDue: number | undefined;
  readonly #silence: Silence;
  /** The time from which the stall timeout counts. */
  #waitsSince: number;
  #isSent = false;
  #hasEnded = false;

  constructor(
    private readonly core: Core,
    private readonly connection: Connection,
    readonly call: Caller,
    /** Undefined for requests that have no such field. */
    readonly options: SentOptions | undefined,
    readonly token: string | undefined,
    readonly startedAt: number,
  ) {
    this.#waitsSince = startedAt;
    this.#silence = core.pool.calls.silence;
    this.#silence.onRequest(startedAt);
  }

  /** Whether the request may have left the client. */
  get isSent(): boolean {
    return this.#isSent;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Whether no other call waits for the server. */
  get isAlone(): boolean {
    return this.#silence.requests === 1;
  }

  /** The headers for the token and the tenant. */
  get headers(): Record<string, string> {
    return this.core.credentials.headers(this.token);
  }

  /** The headers of a unary RPC. */
  get unaryHeaders(): Record<string, string> {
    return { ...this.headers, "grpc-timeout": `${this.timeoutMs(performance.now())}m` };
  }

  /** Whether a write may have taken effect if there is no reply. */
  get isInDoubt(): boolean {
    return this.isSent && this.call.kind === "write";
  }

  /**
   * Returns when to ask again whether the server has stopped. If that time is not after `now`, it has. A server that
   * still answers earlier calls is only busy.
   */
  stallsAt(now: number): number {
    const { stallTimeoutMs } = this.call;
    const ownDue = this.inheritedDue ?? this.#waitsSince + stallTimeoutMs;
    const due = Math.max(ownDue, (this.channel?.repliedAt ?? -Infinity) + stallTimeoutMs);
    return this.connection.transfers.postpone(due, stallTimeoutMs, now);
  }

  /** Reports that the request leaves the client. */
  onSent(now: number): void {
    this.#isSent = true;
    // The call may have waited behind a slow transfer until now, and that time must not count.
    if (this.connection.transfers.hasMovedWithin(this.call.stallTimeoutMs, now)) this.#waitsSince = now;
  }

  /** Counts the stall timeout from `now`, because the attempt has only waited for another server so far. */
  restartWait(now: number): void {
    this.inheritedDue = undefined;
    this.#waitsSince = now;
  }

  /** Returns the request with the options of this attempt. Two encoded messages in a row are read as one. */
  encode(): Uint8Array {
    const { call, options } = this;
    if (!options) return call.message;
    const encodedOptions = toBytes(call.method.input, { options });
    const request = new Uint8Array(call.message.length + encodedOptions.length);
    request.set(call.message);
    request.set(encodedOptions, call.message.length);
    return request;
  }

  /** Returns the time limit for the server. */
  timeoutMs(now: number): number {
    return Math.min(Math.max(Math.floor(this.call.deadline - now), 1), SENT_TIMEOUT_MAX_MS);
  }

  onReply(reply: unknown, header: Header | undefined, now = performance.now()): void {
    if (!this.#end(now)) return;
    this.connection.servers?.recordAnsweredCall(this.#waitsSince);
    this.core.pool.calls.onReply(this.connection, header, now);
    this.call.onReply(reply);
  }

  /** Reports an error that is the reply on a Channel. */
  onErrorReply(reply: WireError, zxid: bigint, now: number): void {
    if (!this.#end(now)) return;
    this.connection.servers?.recordAnsweredCall(this.#waitsSince);
    const { reason } = errorOfMessage(reply);
    const maybeApplied = this.isInDoubt && (reply.maybeApplied ?? UNDECIDED.has(reason));
    const error = errorOfMessage(reply, { zxid: zxid === 0n ? undefined : zxid, maybeApplied });
    this.core.pool.calls.onRejection(this.connection, error, now);
    this.call.onFailure(error);
  }

  /**
   * Reports the status with which the attempt's own RPC has ended, or its Channel. A Channel that is `cut` says nothing
   * about the connection, so the client stays with the server.
   */
  onStatus(status: ConnectError, of?: "channel" | "cut"): void {
    const now = performance.now();
    if (!this.#end(now)) return;
    const { pool, freshness } = this.core;
    const error = errorOfStatus(status, this.isInDoubt);
    const isFromServer = readErrorDetails(status) !== undefined;
    freshness.recordFailure(status);
    if (isFromServer) pool.calls.onRejection(this.connection, error, now);
    else if (error.reason === "CONNECTION_LOST" && of !== "cut") pool.calls.onLoss(this.connection, error, status);
    this.call.onFailure(error);
  }

  /** Leaves the server, which has not replied until {@link Attempt.stallsAt}. */
  onStall(): void {
    this.abandon();
    const message = `${this.connection.address.text} does not reply${this.core.silenceAdvice}`;
    const hasLeft = this.core.pool.calls.leaveServer(this.connection, message);
    if (!hasLeft) this.channel?.replace();
    this.call.onFailure(new QuorateError("CONNECTION_LOST", message, { maybeApplied: this.isInDoubt }));
  }

  /** Ends the attempt without an outcome. */
  abandon(): void {
    if (this.#end(performance.now())) this.withdraw?.();
  }

  /** Returns false if the attempt has ended before. */
  #end(now: number): boolean {
    if (this.#hasEnded) return false;
    this.#hasEnded = true;
    this.#silence.onEnd(now);
    return true;
  }
}
