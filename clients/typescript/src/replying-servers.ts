// ReplyingServers: whether a proxy balances the streams of one connection over several servers.
//
// If one of three such servers hangs, only its streams are replaced. A new connection would spread all streams over all
// servers again, so that one of them would meet the faulty server each time. A quiet stream would notice the fault
// only much later, so it ends as soon as another stream has stalled at its server.
//
// Only a stall ends other streams. A healthy follower replies `UNAVAILABLE` during an election, and the proxy could
// pass the successors of its streams to the leader that hangs. A cut by the proxy says nothing about the server.
//
// A stall can also come from a backlog: more small replies than the link carries, which no stream can overtake. Only a
// new connection gets rid of that.

import { Role } from "./proto/quorate/v1/common_pb.js";
import type { Header } from "./transport.js";

/** Time without a reply that shows that the connection has no backlog. */
const BACKLOG_PAUSE_MS = 500;

/** A watch, a followed leader or a stream of keep-alives: its owner continues on a new stream. */
export interface ResumableStream {
  /** The server of the last reply; 0 before the first one. */
  serverId: number;
  end(): void;
}

export class ReplyingServers {
  /** Each one has to leave the set at its end. */
  readonly resumable = new Set<ResumableStream>();
  /** Gets the id of a server that has stalled, so that calls can leave it, too. */
  onStall?: (serverId: number) => void;
  /** The server of the first reply; 0 before that. */
  #firstId = 0;
  #isBalanced = false;
  /** Time of `performance.now()` at which a server with a leader last served a request. */
  #servedAt = -Infinity;
  /** The first such time after the last pause. */
  #busySince = -Infinity;
  /** The latest time at which a call or a keep-alive was sent that has its reply. */
  #answeredCallSentAt = -Infinity;
  /** When the keep-alive is due that follows the last answered one. */
  #nextKeepAliveAt = -Infinity;
  /** The last time at which a stream has stalled. */
  #stalledAt = -Infinity;

  /** Whether replies have come from two different servers. */
  get isBalanced(): boolean {
    return this.#isBalanced;
  }

  /** `showsProgress` is false for the replies that a server also sends if it cannot serve. */
  record({ serverId, role }: Header, showsProgress: boolean, now: number): void {
    this.#firstId ||= serverId;
    if (serverId !== 0 && serverId !== this.#firstId) this.#isBalanced = true;
    if (!showsProgress || role === Role.LOOKING) return;
    if (now - this.#servedAt >= BACKLOG_PAUSE_MS) this.#busySince = now;
    this.#servedAt = now;
  }

  recordAnsweredCall(sentAt: number): void {
    this.#answeredCallSentAt = Math.max(this.#answeredCallSentAt, sentAt);
  }

  /** Until the next keep-alive is sent, the lack of answers is no sign of a backlog. */
  recordAnsweredKeepAlive(sentAt: number, intervalMs: number): void {
    this.recordAnsweredCall(sentAt);
    this.#nextKeepAliveAt = Math.max(this.#nextKeepAliveAt, sentAt + intervalMs);
  }

  /**
   * Whether a call that was sent at this time or later has its reply, so that no earlier reply is queued any more.
   *
   * A marker would show that, too. But at a proxy with two servers it would take the healthy one's turn, so each new
   * stream would meet the one that hangs.
   */
  hasAnsweredCallOf(time: number): boolean {
    return this.#answeredCallSentAt >= time;
  }

  hasStalledAfter(time: number): boolean {
    return this.#stalledAt > time;
  }

  /** Ends the resumable streams and the Channels of a server that has stalled. The id 0 names no server. */
  endStreamsOf(serverId: number): void {
    this.#stalledAt = performance.now();
    if (!this.#isBalanced || serverId === 0) return;
    for (const stream of this.resumable) if (stream.serverId === serverId) stream.end();
    this.onStall?.(serverId);
  }

  /** Whether a new stream can reach a server that has served within this time, and no backlog explains a stall. */
  hasOtherServer(withinMs: number): boolean {
    const now = performance.now();
    const isBusy = now - this.#servedAt < BACKLOG_PAUSE_MS && now - this.#busySince >= withinMs / 2;
    const hasBacklog = isBusy && now - Math.max(this.#answeredCallSentAt, this.#nextKeepAliveAt) > withinMs;
    // A reply at the start of the wait may have left a proxy that has died since.
    const isAlive = now - this.#servedAt < withinMs / 2 || now - this.#answeredCallSentAt < (withinMs * 7) / 8;
    return this.#isBalanced && now - this.#servedAt < withinMs && isAlive && !hasBacklog;
  }
}
