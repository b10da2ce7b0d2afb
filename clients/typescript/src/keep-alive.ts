// Keep-alives: they tell the ensemble that a session is in use, and the client how long the session lives.

import { now, sleepUntil } from "./clock.js";
import type { Core } from "./core.js";
import { QuorateError } from "./errors.js";
import { SessionService, SessionState } from "./proto/quorate/v1/session_pb.js";
import type { ReplyingServers } from "./replying-servers.js";
import { openStream } from "./stream.js";
import type { SessionCredential } from "./transport.js";
import { UnansweredKeepAlives } from "./unanswered-keep-alives.js";

/** What a caller has to know about a session: its credential, and the granted timeout. */
export interface OpenedSession {
  credential: SessionCredential;
  timeoutMs: number;
}

export interface KeepAliveObserver {
  /** Is called twice in each interval while replies may be waiting behind a slow transfer. */
  onQueued?: () => void;
  /** See `StreamOptions.onStatus`. */
  onStatus?: (error: QuorateError) => void;
}

export const keepAliveIntervalMs = ({ timeoutMs }: OpenedSession): number => timeoutMs / 3;

/**
 * Keeps a session alive on one stream. After each reply, yields the time of {@link now} until which the session lives
 * at least. Throws when the stream breaks, and when the session has ended.
 *
 * Sends a keep-alive in each interval, also while earlier ones are unanswered. Their replies can wait behind a slow
 * transfer, while the requests still arrive.
 */
export async function* keepAlive(
  core: Core,
  opened: OpenedSession,
  signals: readonly (AbortSignal | undefined)[],
  { onQueued, onStatus }: KeepAliveObserver = {},
): AsyncGenerator<number, void, undefined> {
  const { credential, timeoutMs } = opened;
  const intervalMs = keepAliveIntervalMs(opened);
  /** Those of the latest stream: `openStream` opens a second one if the server rejects the token. */
  let latest: UnansweredKeepAlives | undefined;
  let replyingServers: ReplyingServers | undefined;
  try {
    yield* openStream(core, SessionService.method.keepAlive, {
      signals,
      silenceMaxMs: timeoutMs,
      servedWithinMs: intervalMs,
      isResumable: true,
      onStatus,
      async *requests({ token, signal, fail, transfers, servers }) {
        replyingServers = servers;
        const onStall = () => fail(new QuorateError("CONNECTION_LOST", "the server has not replied to a keep-alive"));
        // If the server does not reply, the last third of the timeout is left for another server.
        const unanswered = new UnansweredKeepAlives(intervalMs, transfers, onStall);
        latest?.stopWaiting();
        latest = unanswered;
        let newest = token;
        for (let session: SessionCredential | undefined = credential; !signal.aborted; session = undefined) {
          // A newer token is sent with the next request: a slow token function must not delay this one.
          core.credentials.token().then(
            (renewed) => (newest = renewed),
            () => undefined,
          );
          const sentAt = now();
          unanswered.add(sentAt);
          const sent = newest;
          yield { session, token: sent === token ? undefined : sent };
          token = sent;
          for (const checkAt of [sentAt + intervalMs / 2, sentAt + intervalMs]) {
            await sleepUntil(checkAt, signal);
            // The stream was opened again with a newer token, and has requests of its own.
            if (latest !== unanswered) return;
            if (unanswered.isOverdue) return onStall();
            if (!unanswered.isEmpty && transfers.hasMovedWithin(intervalMs)) onQueued?.();
          }
        }
      },
      read({ state }) {
        const end = errorOfState(state);
        if (end) throw end;
        const sentAt = latest?.answerOldest();
        if (sentAt === undefined) return [];
        replyingServers?.recordAnsweredKeepAlive(performance.now() - (now() - sentAt), intervalMs);
        // The server received the request after `sentAt`.
        return [sentAt + timeoutMs];
      },
    });
  } finally {
    latest?.stopWaiting();
  }
}

/** Returns the error of a session that has ended; undefined while it is alive. */
function errorOfState(state: SessionState): QuorateError | undefined {
  switch (state) {
    case SessionState.EXPIRED:
      return new QuorateError("SESSION_EXPIRED", "the session has expired: open another one");
    case SessionState.CLOSED:
      // The session can have expired, too: only the server that ended it reports it as expired.
      return new QuorateError("SESSION_EXPIRED", "the session has ended: open another one");
    case SessionState.MOVED:
      return new QuorateError("SESSION_MOVED", "another connection has taken over the session");
    default:
      return undefined;
  }
}
