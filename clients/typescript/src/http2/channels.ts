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
    this.session.unary(attempt);
    if (attempt.startedAt < this.#probeAt || !this.isOpen()) return;
    this.#probeAt = attempt.startedAt + PROBE_INTERVAL_MS;
    // A new Channel begins with a probe.
    this.#channelFor(attempt);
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
