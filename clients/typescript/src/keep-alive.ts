// Keep-alives: they tell the ensemble that a session is in use, and the client how long the session lives.

import { startTimer, unlessAborted } from "./abort.js";
import { now, sleepUntil } from "./clock.js";
import type { Core } from "./core.js";
import { QuorateError } from "./errors.js";
import { SessionService, SessionState } from "./proto/quorate/v1/session_pb.js";
import { openStream } from "./stream.js";
import type { SessionCredential } from "./transport.js";

/** What a caller has to know about a session: its credential, and the granted timeout. */
export interface OpenedSession {
  credential: SessionCredential;
  timeoutMs: number;
}

/**
 * Keeps a session alive on one stream. After each reply, yields the time of {@link now} until which the session lives
 * at least. Throws when the stream breaks, and when the session has ended.
 */
export async function* keepAlive(
  core: Core,
  { credential, timeoutMs }: OpenedSession,
  ...signals: (AbortSignal | undefined)[]
): AsyncGenerator<number, void, undefined> {
  const intervalMs = timeoutMs / 3;
  let sentAt = 0;
  /** `sentAt` of the last request with a reply. */
  let confirmedAt = 0;
  let onReply: (() => void) | undefined;
  let stopStallTimer: (() => void) | undefined;
  try {
    yield* openStream(core, SessionService.method.keepAlive, {
      signals,
      silenceMaxMs: timeoutMs,
      async *requests({ token, signal, fail, transfers }) {
        const onStall = () => fail(new QuorateError("CONNECTION_LOST", "the server has not replied to a keep-alive"));
        const extensionMs = () => transfers.remainingMs(intervalMs);
        let newest = token;
        for (let session: SessionCredential | undefined = credential; !signal.aborted; session = undefined) {
          // A newer token is sent with the next request: a slow token function must not delay this one.
          core.credentials.token().then(
            (renewed) => (newest = renewed),
            () => undefined,
          );
          const requestedAt = (sentAt = now());
          stopStallTimer?.();
          // If the server does not reply, the last third of the timeout is left for another server.
          stopStallTimer = startTimer(intervalMs, onStall, extensionMs);
          const sent = newest;
          yield { session, token: sent === token ? undefined : sent };
          token = sent;
          await sleepUntil(requestedAt + intervalMs, signal);
          // The stream was opened again with a newer token, and has requests of its own.
          if (sentAt !== requestedAt) return;
          if (confirmedAt === requestedAt) continue;
          // The stall timer may not have expired, because it stops while the machine is suspended.
          if (extensionMs() <= 0) return onStall();
          // The reply waits behind a slow transfer. If the next request were sent now, the reply would count for it.
          await unlessAborted(new Promise<void>((resolve) => (onReply = resolve)), signal);
          if (sentAt !== requestedAt) return;
        }
      },
      read({ state }) {
        stopStallTimer?.();
        const end = errorOfState(state);
        if (end) throw end;
        // The server received the request after `sentAt`.
        confirmedAt = sentAt;
        onReply?.();
        return [sentAt + timeoutMs];
      },
    });
  } finally {
    stopStallTimer?.();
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
