// Channel: one `Channel` stream. It sends the calls of each turn of the event loop in one message, and passes on the
// replies. The rules are in `docs/developing/client-libraries.md`.
//
// Invariant: of a call that was abandoned, only a gap in the ids remains. Calls are encoded only while the
// stream accepts data, so a server that does not read or does not answer makes nothing grow.

import { nextTick } from "node:process";

import { create, fromBinary, toBinary } from "@bufbuild/protobuf";
import { BinaryWriter, WireType } from "@bufbuild/protobuf/wire";
import { Code, ConnectError } from "@connectrpc/connect";

import type { Attempt, AttemptQueue } from "../attempt.js";
import { readErrorDetails } from "../error-details.js";
import type { Freshness } from "../freshness.js";
import { ErrorReason } from "../proto/quorate/v1/common_pb.js";
import { ChannelOperationSchema, ChannelRequestSchema, ChannelResponseSchema } from "../proto/quorate/v1/session_pb.js";
import type { ChannelOperation, ChannelReply } from "../proto/quorate/v1/session_pb.js";
import { Queue } from "../queue.js";
import type { ReplyingServers } from "../replying-servers.js";
import type { TransferProgress } from "../transfer-progress.js";
import { type Header, SHARED_BYTES_MAX } from "../transport.js";
import type { Rpc } from "./rpc.js";

/**
 * Size of a message with several calls: a longer one can wait for the server's memory. It also keeps a message below
 * the servers' limit of 4,096 operations.
 */
const BATCH_BYTES_MAX = 16 * 1024;

/** Bytes of all requests of a stream through a proxy. By default, nginx ends a request at 1 MiB. */
const PROXIED_BYTES_MAX = 1_000_000;

/** Servers answer a probe at once. Without a reply in this time, a proxy probably waits for the end of the requests. */
const PROBE_TIMEOUT_MS = 500;

/** A stream counts towards the limits of its tenant, and proxies cut idle streams, usually after 60 s. */
const IDLE_MAX_MS = 30_000;

/** Time for the server to end a stream after the end of its requests. Then the client resets the stream. */
const CLOSE_TIMEOUT_MS = 2_000;

/** What a Channel needs from the connection that it belongs to. */
export interface ChannelOwner {
  readonly freshness: Freshness;
  readonly transfers: TransferProgress;
  readonly servers: ReplyingServers;
  /** Whether the connection accepts new streams. */
  isOpen(): boolean;
  /** Sends an attempt that this Channel has not sent, and will not send. */
  send(attempt: Attempt): void;
  /** Reports whether a probe has shown that Channels work on this connection. */
  onProbe(isPassed: boolean): void;
}

/** Upper bound of what a call adds to a stream besides its request: its id, its time limit, and a message's prefix. */
const ENVELOPE_MAX_BYTES = 32;

/** Upper bound of the options of a request. */
const OPTIONS_MAX_BYTES = 128;

/** For each type of request, its field in `ChannelOperation`. The result has the same name in `ChannelReply`. */
const FIELDS = new Map(ChannelOperationSchema.fields.map((field) => [field.message, field]));

const fieldOf = ({ call }: Attempt) => FIELDS.get(call.method.input)!;

/** Whether Channels have an operation for this call. */
export const fitsChannel = ({ call }: Attempt): boolean => FIELDS.has(call.method.input);

const isLarge = ({ call }: Attempt) => call.message.length > SHARED_BYTES_MAX;

export class Channel implements AttemptQueue {
  repliedAt = 0;
  /**
   * An `overdue` Channel still waits for the reply to its probe, but no call waits for that. A `retired` Channel sends
   * no more calls, and waits for its replies.
   */
  #state: "probing" | "overdue" | "open" | "retired" | "ended" = "probing";
  readonly #waiting = new Queue<Attempt>();
  /** Attempts that wait for their replies, with the ids of their operations, which count from 1. */
  readonly #sent = new Queue<{ id: number; attempt: Attempt }>();
  /** The server of the last message; 0 before the first one. */
  #serverId = 0;
  #lastSentId = 0;
  #lastAnsweredId = 0;
  /** Whether the last call that was sent is above {@link SHARED_BYTES_MAX}, even if it was abandoned since. */
  #isLastSentLarge = false;
  /** The stall timeout of the last call that was sent. */
  #stallTimeoutMs = 0;
  /** While a sent call has no reply, even an abandoned one: the time by which the next reply has to arrive. */
  #replyDue = 0;
  #sentBytes = 0;
  #sentBytesMax = Infinity;
  /** Time of the last message with calls. */
  #usedAt = 0;
  #isFlushScheduled = false;
  /** For the probe, then for the time without a call, then for the end of the stream. */
  #timer?: NodeJS.Timeout;

  constructor(
    private readonly owner: ChannelOwner,
    private readonly rpc: Rpc,
    /** The token with which the stream has begun. */
    private readonly token: string | undefined,
  ) {
    rpc.listen(
      (message) => this.#onMessage(message),
      (status) => this.#onEnd(status ?? new ConnectError("the server ended the Channel", Code.Unavailable)),
    );
    rpc.requests.onDrain = this.flush;
    this.#write([create(ChannelOperationSchema)]);
    this.#setTimer(PROBE_TIMEOUT_MS, () => this.#giveUpProbeIfLate());
  }

  #isProbing(): boolean {
    return this.#state === "probing" || this.#state === "overdue";
  }

  get hasEnded(): boolean {
    return this.#state === "ended";
  }

  send(attempt: Attempt): void {
    attempt.channel = this;
    // The earlier call has ended before the server could be given up. This one would wait behind it.
    if (this.#owesLateReply(attempt.startedAt)) attempt.inheritedDue = this.#replyDue;
    attempt.withdraw = this.#enqueue(this.#waiting, attempt);
    this.#scheduleFlush();
  }

  #owesLateReply(now: number): boolean {
    return this.#lastAnsweredId < this.#lastSentId && now >= this.#replyDue;
  }

  /** Replies come in order, so the other calls would stall, too. They do not wait for that. */
  replace(): void {
    if (this.hasEnded) return;
    this.#state = "ended";
    this.rpc.cancel();
    this.owner.servers.endStreamsOf(this.#serverId);
    this.#failSent(new ConnectError("the server does not reply", Code.Unavailable), true);
    const now = performance.now();
    for (let attempt; (attempt = this.#waiting.shift());) {
      attempt.restartWait(now);
      this.owner.send(attempt);
    }
  }

  /** Gives up the stream if it has reached this server, which has stalled on another. A slow transfer may finish. */
  leaveServer(serverId: number): void {
    if (serverId !== this.#serverId || this.hasEnded || !this.owner.isOpen()) return;
    if (!this.owner.transfers.hasMovedWithin(this.#stallTimeoutMs)) return this.replace();
    this.#state = "retired";
    this.#scheduleFlush();
  }

  cancelIfOverdue(): void {
    if (this.#state !== "overdue") return;
    this.#state = "ended";
    this.rpc.cancel();
  }

  /** The next tick follows the continuations of all promises, so it also sends the calls that they make. */
  #scheduleFlush(): void {
    if (!this.#isFlushScheduled) nextTick(this.flush);
    this.#isFlushScheduled = true;
  }

  /** Sends the waiting calls that the stream accepts, and closes the stream if it is of no more use. */
  readonly flush = (): void => {
    this.#isFlushScheduled = false;
    while (this.#state === "open" && this.#nextToSend() && this.rpc.requests.acceptsData) this.#sendBatch();
    const isDrained = !this.#sent.first && !this.#waiting.first && !this.owner.isOpen();
    const isDone = this.#state === "retired" && this.#lastAnsweredId === this.#lastSentId;
    if (!this.hasEnded && (isDrained || isDone)) this.#close();
  };

  /** Returns the first waiting attempt, unless it or the last sent call has to have the Channel to itself. */
  #nextToSend(): Attempt | undefined {
    const attempt = this.#waiting.first;
    if (!attempt || this.#lastAnsweredId === this.#lastSentId) return attempt;
    return this.#isLastSentLarge || isLarge(attempt) ? undefined : attempt;
  }

  #sendBatch(): void {
    const now = performance.now();
    const [operations, sentBefore] = [[] as ChannelOperation[], this.#sentBytes];
    for (let attempt; (attempt = this.#nextToSend());) {
      const bytes = this.#sentBytes + ENVELOPE_MAX_BYTES + OPTIONS_MAX_BYTES + attempt.call.message.length;
      if (operations.length > 0 && bytes - sentBefore > BATCH_BYTES_MAX) break;
      if (!this.#canCarry(attempt, bytes)) {
        this.#state = "retired";
        break;
      }
      this.#stallTimeoutMs = attempt.call.stallTimeoutMs;
      if (this.#lastAnsweredId === this.#lastSentId) this.#replyDue = now + this.#stallTimeoutMs;
      const id = ++this.#lastSentId;
      this.#isLastSentLarge = isLarge(attempt);
      const request = attempt.encode();
      this.#sentBytes += ENVELOPE_MAX_BYTES + request.length;
      operations.push(toOperation(id, attempt.timeoutMs(now), fieldOf(attempt).number, request));
      this.#waiting.shift();
      attempt.onSent(now);
      attempt.withdraw = this.#enqueue(this.#sent, { id, attempt });
    }
    this.#usedAt = now;
    if (operations.length > 0) this.#write(operations);
  }

  /** Adds an item to a queue. Returns a function that withdraws it, after which the Channel may be drained. */
  #enqueue<T>(queue: Queue<T>, item: T): () => void {
    const place = queue.push(item);
    return () => {
      queue.remove(place);
      this.#scheduleFlush();
    };
  }

  #canCarry({ token }: Attempt, totalBytes: number): boolean {
    return token === this.token && (totalBytes <= this.#sentBytesMax || this.#lastSentId === 0);
  }

  #write(operations: ChannelOperation[]): void {
    this.rpc.requests.write(toBinary(ChannelRequestSchema, create(ChannelRequestSchema, { operations })));
  }

  #onMessage(message: Buffer): void {
    if (this.hasEnded) return;
    const { header, items } = fromBinary(ChannelResponseSchema, message);
    const replies = items.flatMap(({ item }) => (item.case === "reply" ? item.value : []));
    const now = performance.now();
    const hasProgress = !this.#isProbing() && replies.some(showsProgress);
    if (header) {
      this.#serverId = header.serverId;
      for (const { zxid } of replies) if (zxid > header.zxid) header.zxid = zxid;
      this.owner.freshness.record(header, now);
      this.owner.servers.record(header, hasProgress, now);
    }
    if (replies.length === 0) return;
    if (this.#isProbing()) return this.#onProbeReply(now);
    if (hasProgress) this.repliedAt = now;
    this.#replyDue = now + this.#stallTimeoutMs;
    // The next Channel can reach another server.
    if (this.owner.servers.isBalanced && replies.some(isUnavailable)) this.#state = "retired";
    for (const reply of replies) this.#onReply(reply, header, now);
    if (this.#waiting.first || this.#state === "retired" || !this.owner.isOpen()) this.#scheduleFlush();
  }

  #onReply(reply: ChannelReply, header: Header | undefined, now: number): void {
    const [id, result] = [Number(reply.id), reply.result];
    if (id !== ++this.#lastAnsweredId || id > this.#lastSentId) throw new Error("the replies are out of order");
    if (this.#sent.first?.id !== id) return;
    const { attempt } = this.#sent.shift()!;
    if (result.case === "error") attempt.onErrorReply(result.value, reply.zxid, now);
    else if (result.case === fieldOf(attempt).localName) attempt.onReply(result.value, header, now);
    else attempt.onStatus(new ConnectError("the server sent a reply of the wrong type", Code.DataLoss));
  }

  #onProbeReply(now: number): void {
    this.#state = "open";
    if (this.rpc.headers.server !== undefined) this.#sentBytesMax = PROXIED_BYTES_MAX;
    this.#usedAt = now;
    this.#retireIfIdle();
    this.owner.onProbe(true);
    this.flush();
  }

  /** The stream stays open: if the server was only slow, the reply still arrives. */
  #giveUpProbeIfLate(due = performance.now()): void {
    if (this.hasEnded) return;
    const remainingMs = this.owner.transfers.extensionMs(due, PROBE_TIMEOUT_MS);
    if (remainingMs > 0) return this.#setTimer(remainingMs, () => this.#giveUpProbeIfLate(due));
    this.#state = "overdue";
    this.owner.onProbe(false);
    this.#passOnWaiting();
    this.flush();
  }

  #retireIfIdle(): void {
    if (this.hasEnded) return;
    const remainingMs = this.#usedAt + IDLE_MAX_MS - performance.now();
    if (remainingMs > 0) return this.#setTimer(remainingMs, () => this.#retireIfIdle());
    this.#state = "retired";
    this.flush();
  }

  #close(): void {
    this.#state = "ended";
    this.rpc.requests.end();
    this.#setTimer(CLOSE_TIMEOUT_MS, () => this.rpc.cancel());
    this.#passOnWaiting();
  }

  #onEnd(status: ConnectError): void {
    const [isProbing, hasEnded] = [this.#isProbing(), this.hasEnded];
    this.#state = "ended";
    clearTimeout(this.#timer);
    if (hasEnded) return;
    const reason = readErrorDetails(status)?.reason;
    const isByProxy = reason === undefined && this.owner.isOpen();
    if (!isProbing) this.#failSent(status, reason === undefined && !this.rpc.isMalformed);
    else if (isByProxy || reason === "QUOTA_EXCEEDED") this.owner.onProbe(false);
    else return this.#passOnWaiting(status);
    this.#passOnWaiting();
  }

  /** `isLost`: the status is from a proxy or the transport, so its code does not tell what became of the calls. */
  #failSent(status: ConnectError, isLost: boolean): void {
    const failure = isLost ? new ConnectError(status.rawMessage, Code.Unavailable) : status;
    const of = isLost && this.owner.isOpen() ? "cut" : "channel";
    for (let sent; (sent = this.#sent.shift());) sent.attempt.onStatus(failure, of);
  }

  /** Returns the waiting attempts to the owner, except those to which the server's refusal of the stream applies. */
  #passOnWaiting(refusal?: ConnectError): void {
    for (let attempt; (attempt = this.#waiting.shift());) {
      attempt.inheritedDue = undefined;
      if (refusal && attempt.token === this.token) attempt.onStatus(refusal);
      else this.owner.send(attempt);
    }
  }

  #setTimer(milliseconds: number, callback: () => void): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(callback, milliseconds).unref();
  }
}

/** The request is encoded already. The library writes a field that it does not know as it is. */
function toOperation(id: number, timeoutMs: number, field: number, request: Uint8Array): ChannelOperation {
  const operation = create(ChannelOperationSchema, { id: BigInt(id), timeoutMs });
  const data = new BinaryWriter().bytes(request).finish();
  operation.$unknown = [{ no: field, wireType: WireType.LengthDelimited, data }];
  return operation;
}

function isUnavailable({ result }: ChannelReply): boolean {
  return result.case === "error" && result.value.reason === ErrorReason.UNAVAILABLE;
}

/** A server whose disk hangs, or that has lost its leader, still rejects calls for these two reasons. */
function showsProgress({ result }: ChannelReply): boolean {
  if (result.case !== "error") return true;
  const { reason } = result.value;
  return reason !== ErrorReason.UNAVAILABLE && reason !== ErrorReason.DEADLINE_EXCEEDED;
}
