// Streams of replies: for watches, sessions, trees and locks.

import type { DescMessage, DescMethodStreaming, MessageInitShape, MessageShape } from "@bufbuild/protobuf";
import { ConnectError } from "@connectrpc/connect";

import { LinkedAbortController, runWithin, startTimer, unlessAborted } from "./abort.js";
import type { Core } from "./core.js";
import type { Connection } from "./connections.js";
import { errorOfStatus, hasReason, QuorateError } from "./errors.js";
import type { ReplyingServers, ResumableStream } from "./replying-servers.js";
import { TimeSlice } from "./time-slice.js";
import type { TransferProgress } from "./transfer-progress.js";
import type { Reply } from "./transport.js";
import { toBytes } from "./wire.js";

/** Time after which a stream that has not started looks again whether it is overdue. */
const START_CHECK_INTERVAL_MS = 250;

/** An open stream, for the function that returns its requests. */
export interface StreamHandle {
  /** Token with which the stream has begun. */
  token: string | undefined;
  /** Aborts when the stream has ended. */
  signal: AbortSignal;
  /** Ends the stream as if the server had failed. */
  fail: (error: QuorateError) => void;
  /** The slow transfers on the stream's connection. */
  transfers: TransferProgress;
  /** Undefined in browsers. */
  servers: ReplyingServers | undefined;
}

/** The conditions under which the client ends a stream. */
export interface StreamLimits {
  /** The stream ends when one of them aborts. */
  signals: readonly (AbortSignal | undefined)[];
  /** Time without a reply after which the server counts as stopped. */
  silenceMaxMs: number;
  /** Time for which the server may withhold a reply, before its silence counts. */
  waitMs?: number;
  /** Gets the transfers of the stream's connection, for waits of the caller. */
  onConnection?: (transfers: TransferProgress) => void;
  /** Whether the first reply is due like that of a call, and later ones have no time limit. */
  isQuiet?: boolean;
  /** Whether the caller continues on a new stream, so that this one can end when another stalls at its server. */
  isResumable?: boolean;
}

export interface StreamOptions<I extends DescMessage, O extends DescMessage, T> extends StreamLimits {
  /** Returns the requests. They may continue until the stream ends. */
  requests: (stream: StreamHandle) => AsyncIterable<MessageInitShape<I>>;
  /** Returns the items of a reply. An error ends the stream as if the server had sent it. */
  read: (reply: MessageShape<O>) => Iterable<T>;
  /** Gets each error status at once. After a rejected token, the stream itself first waits for the token function. */
  onStatus?: (error: QuorateError) => void;
  /** Whether the stream uses the second connection for keep-alives. */
  usesSpare?: boolean;
  /** When the first reply of a watch is due on a balanced connection. */
  balancedStartMs?: number;
  /** See `ConnectionManager.leaveServer`. */
  servedWithinMs?: number;
}

/** Opens a stream and returns the items of its replies. If the server cannot serve, the client leaves it. */
export async function* openStream<I extends DescMessage, O extends DescMessage, T>(
  { pool, credentials, freshness, silenceAdvice }: Core,
  method: DescMethodStreaming<I, O>,
  options: StreamOptions<I, O, T>,
): AsyncGenerator<T, void, undefined> {
  const { requests, read, signals, silenceMaxMs, waitMs = 0, onConnection, isQuiet } = options;
  const connections = options.usesSpare ? pool.leaseSpare() : pool.lease();
  const controller = new LinkedAbortController(signals);
  const { signal } = controller;
  const failure = new AbortController();
  let connection: Connection | undefined;
  let isSilent = false;
  let givenUp: QuorateError | undefined;
  const own: ResumableStream = {
    serverId: 0,
    end: () =>
      failure.abort((givenUp ??= new QuorateError("CONNECTION_LOST", "the server has stalled on another stream"))),
  };
  const limitsOf = (maxMs: number) => ({
    signals: [signal, failure.signal],
    timeoutMs: waitMs + maxMs,
    extensionMs: (due: number) => connection!.transfers.extensionMs(due, maxMs),
    timeoutError: () => {
      isSilent = true;
      const message = `the server has sent nothing for ${waitMs + maxMs} ms${silenceAdvice}`;
      return new QuorateError("CONNECTION_LOST", message);
    },
  });
  const limits = limitsOf(silenceMaxMs);
  const limitBalancedStart = () => {
    if (options.balancedStartMs === undefined) return undefined;
    const { timeoutMs, extensionMs, timeoutError } = limitsOf(options.balancedStartMs);
    const { servers } = connection!;
    const beganAt = performance.now();
    const due = beganAt + timeoutMs;
    const isOverdue = () =>
      servers?.isBalanced &&
      (servers.hasStalledAfter(beganAt) || (servers.hasAnsweredCallOf(due) && extensionMs(due) <= 0));
    const furtherMs = () => (isOverdue() ? 0 : START_CHECK_INTERVAL_MS);
    return startTimer(START_CHECK_INTERVAL_MS, () => failure.abort(timeoutError()), furtherMs);
  };
  let status: ConnectError | undefined;
  const receive = <R>(next: () => Promise<R>) =>
    runWithin(limits, (signal) => unlessAborted(next(), signal)).catch((failure: unknown) => {
      freshness.recordFailure(failure);
      if (!(failure instanceof ConnectError)) throw failure;
      status = failure;
      const error = errorOfStatus(failure);
      options.onStatus?.(error);
      throw error;
    });
  let accepted: { token: string | undefined; openedAt: number } | undefined;
  try {
    connection = await unlessAborted(connections.get(), signal);
    const { address, transport, transfers, servers } = connection;
    onConnection?.(transfers);
    if (options.isResumable) connection.servers?.resumable.add(own);
    const fail = (error: QuorateError) => failure.abort(error);
    // The transport would report an invalid request as a failure of the connection.
    const checked = async function* (token: string | undefined) {
      try {
        const handle = { token, signal, fail, transfers, servers };
        for await (const request of requests(handle)) yield toBytes(method.input, request);
      } catch (error) {
        // The Connect library throws errors of the stream into this generator.
        if (!(error instanceof QuorateError)) throw error;
        fail(error);
      }
    };
    // The first reply shows that the server accepts the token.
    const open = async (headers: Record<string, string>, token?: string) => {
      const openedAt = performance.now();
      const stopTimer = limitBalancedStart();
      try {
        const stream = await receive(() => transport.stream(method, signal, headers, checked(token)));
        const replies = stream[Symbol.asyncIterator]();
        const first = await receive(() => replies.next());
        accepted = { token, openedAt };
        return { replies, first };
      } finally {
        stopTimer?.();
      }
    };
    // As with calls, waits that end before the stall timeout add up to one silence.
    const silence = isQuiet ? connections.silence : undefined;
    silence?.onRequest(performance.now());
    const opening = credentials.authorize(address, signal, open);
    const { replies, first } = await opening.finally(() => silence?.onEnd(performance.now()));
    if (isQuiet) limits.timeoutMs = Infinity;
    const timeSlice = new TimeSlice();
    for (let reply = first; !reply.done; reply = await receive(() => replies.next())) {
      const { header } = reply.value as Reply;
      if (header) own.serverId = header.serverId;
      connections.onReply(connection, header);
      yield* timeSlice.share(read(reply.value));
    }
  } catch (error) {
    if (accepted && hasReason(error, "AUTH_FAILED")) {
      const newest = await unlessAborted(credentials.replacement(accepted.token, accepted.openedAt), signal);
      if (newest === accepted.token) throw error;
      throw new QuorateError("CONNECTION_LOST", "the token of the stream has expired", { cause: error });
    }
    // A server replies `UNAVAILABLE` only after a wait for its leader, so the client leaves the server at once.
    const cannotServe = hasReason(error, "CONNECTION_LOST", "TIMEOUT", "UNAVAILABLE");
    if (connection && cannotServe && !signal.aborted && error !== givenUp) {
      const isLost = error.reason === "CONNECTION_LOST";
      connections.onLoss(connection, error, isLost ? status : undefined, options.servedWithinMs);
      const hasStalled = isSilent || error === failure.signal.reason;
      // Watches that have not started must not end each other.
      const isUnstartedWatch = options.balancedStartMs !== undefined && own.serverId === 0;
      if (hasStalled && !isUnstartedWatch) connection.servers?.endStreamsOf(own.serverId);
    }
    throw error;
  } finally {
    connection?.servers?.resumable.delete(own);
    controller.detach();
    controller.abort();
    pool.release(connections);
  }
}
