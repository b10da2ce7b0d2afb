// Channels: the way of calls on one connection. Each kind of call has a Channel, so that a slow write delays no read.
// If Channels do not reach the server, calls are unary RPCs.

import type { ConnectError } from "@connectrpc/connect";

import type { Attempt } from "../attempt.js";
import type { Freshness } from "../freshness.js";
import { SessionService } from "../proto/quorate/v1/session_pb.js";
import type { ReplyingServers } from "../replying-servers.js";
import type { TransferProgress } from "../transfer-progress.js";
import type { CallKind } from "../transport.js";
import { Channel, type ChannelOwner, fitsChannel } from "./channel.js";
import type { GrpcSession } from "./session.js";

/** Minimum time between two probes while calls are unary. A proxy rarely changes, and may log each failed probe. */
const PROBE_INTERVAL_MS = 60_000;

/** With one address, a call reaches its deadline just before it stalls. */
const STALL_TOLERANCE_MS = 100;

export class Channels implements ChannelOwner {
  readonly #channels = new Map<CallKind, Channel>();
  /** While calls are unary: the time of the next probe. */
  #probeAt?: number;

  constructor(
    private readonly session: GrpcSession,
    readonly freshness: Freshness,
    readonly servers: ReplyingServers,
  ) {
    servers.onStall = (serverId) => {
      for (const channel of this.#channels.values()) channel.leaveServer(serverId);
    };
  }

  get transfers(): TransferProgress {
    return this.session.transfers;
  }

  isOpen(): boolean {
    return this.session.isOpen;
  }

  send(attempt: Attempt): void {
    if (!fitsChannel(attempt)) return this.session.unary(attempt);
    if (this.#probeAt === undefined) return this.#channelFor(attempt)?.send(attempt);
    this.#sendUnary(attempt);
    if (attempt.startedAt < this.#probeAt || !this.isOpen()) return;
    this.#probeAt = attempt.startedAt + PROBE_INTERVAL_MS;
    // A new Channel begins with a probe.
    this.#channelFor(attempt);
  }

  /** The failed probe may have met a server that hangs behind a proxy. Many unary calls would then meet it, too. */
  #sendUnary(attempt: Attempt): void {
    this.session.unary(attempt);
    const { withdraw } = attempt;
    attempt.withdraw = () => {
      withdraw?.();
      const now = performance.now();
      if (this.servers.isBalanced && attempt.stallsAt(now) <= now + STALL_TOLERANCE_MS) this.#probeAt = undefined;
    };
  }

  onProbe(isPassed: boolean): void {
    this.#probeAt = isPassed ? undefined : performance.now() + PROBE_INTERVAL_MS;
  }

  /** Closes each Channel after its last call. The server waits for that before it closes the connection. */
  onGoaway(): void {
    // Node.js marks the session as closed after this event.
    for (const channel of this.#channels.values()) process.nextTick(channel.flush);
  }

  /** Returns the Channel for an attempt. If the connection can have no new one, fails the attempt. */
  #channelFor(attempt: Attempt): Channel | undefined {
    const present = this.#channels.get(attempt.call.kind);
    present?.cancelIfOverdue();
    if (present && !present.hasEnded) return present;
    try {
      const channel = new Channel(
        this,
        this.session.open(SessionService.method.channel, attempt.headers),
        attempt.token,
      );
      this.#channels.set(attempt.call.kind, channel);
      return channel;
    } catch (status) {
      attempt.onStatus(status as ConnectError, "cut");
      return undefined;
    }
  }
}
