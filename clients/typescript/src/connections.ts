// Connections: each manager keeps one connection to the ensemble, and replaces it when it breaks or its server cannot
// serve. All calls share the first connection. Long-lived streams share connections, too, up to 64 on each.

import type { ConnectError } from "@connectrpc/connect";

import { runWithin, sleep } from "./abort.js";
import type { Address } from "./address.js";
import { QuorateError } from "./errors.js";
import type { Freshness } from "./freshness.js";
import type { Logger } from "./options.js";
import { Role } from "./proto/quorate/v1/common_pb.js";
import { race } from "./race.js";
import type { ReplyingServers } from "./replying-servers.js";
import { Backoff } from "./retry.js";
import { Silence } from "./silence.js";
import type { TransferProgress } from "./transfer-progress.js";
import type { Header, Transport } from "./transport.js";

/** A connection to one server. */
export interface Connection {
  readonly address: Address;
  readonly transport: Transport;
  /** Postpones the waits for the server. */
  readonly transfers: TransferProgress;
  /** Undefined in browsers: there, leaving a connection ends none of its streams. */
  readonly servers?: ReplyingServers;
  /** Whether new calls can begin. */
  readonly isOpen: boolean;
  /** Closes the connection. Calls and streams on it fail. */
  close(): void;
}

/**
 * Connects to a server, until the signal aborts, with {@link withinDialLimit} for each way to the server. The message
 * of the error says what to do. The connection records in `freshness` the replies for which no call waits.
 */
export type Dial = (address: Address, signal: AbortSignal, freshness: Freshness) => Promise<Connection>;

export const DIAL_TIMEOUT_MS = 2_000;

/** Runs `connect` with a signal that also aborts when it is time to try another way, or another server. */
export function withinDialLimit<T>(
  signal: AbortSignal,
  connect: (signal: AbortSignal) => Promise<T>,
  advice = "",
): Promise<T> {
  const timeoutError = () => new Error(`no reply within ${DIAL_TIMEOUT_MS} ms${advice}`);
  // Only the socket decides whether the process keeps running.
  return runWithin({ signals: [signal], timeoutMs: DIAL_TIMEOUT_MS, timeoutError, keepsProcess: false }, connect);
}

/** Elections are shorter. So a server without a leader for this time is probably cut off from the others. */
const LOOKING_MAX_MS = 1_000;

/**
 * For this time, a server that the client has left is tried only when the addresses before it have failed. Otherwise, a
 * near server that cannot serve would overtake the distant ones again and again.
 */
const DISTRUST_MS = 60_000;

/** Servers and proxies allow at least 100 streams on a connection. The rest is for calls. */
const STREAMS_MAX = 64;

/** What all connections of a client share. */
export interface ConnectionSettings {
  /** In the order in which they are tried. */
  addresses: readonly Address[];
  dial: Dial;
  freshness: Freshness;
  /** Time without a reply after which the server counts as stopped. */
  stallTimeoutMs: number;
  logger?: Logger;
}

export class ConnectionManager {
  /** Number of streams that use the connection. */
  streams = 0;
  /** Why no server could be reached; undefined while there is a connection. */
  lastFailure?: QuorateError;
  /** For how long calls have waited for the server of the present connection. */
  silence = new Silence();
  #current?: Connection;
  #dialing?: Promise<Connection>;
  #nextAddress = 0;
  readonly #leftAt = new Map<Address, number>();
  /** Number of failures since the last reply: retired connections, and rounds in which all addresses failed. */
  #failures = 0;
  /** Time of the first reply that showed that the server has no leader. */
  #lookingSince?: number;
  /** Number of servers that were left for lack of a leader, since the last reply of a server with one. */
  #leaderless = 0;
  readonly #closing = new AbortController();

  constructor(private readonly settings: ConnectionSettings) {}

  /** Returns the connection if there is one that can serve. */
  current(now: number): Connection | undefined {
    if (this.#current && this.silence.ms(now) > this.settings.stallTimeoutMs)
      this.retire(this.#current, "it does not reply");
    return this.#current?.isOpen ? this.#current : undefined;
  }

  /**
   * Returns the connection. Without one, tries all addresses once, after a backoff if the last attempts have failed.
   */
  async get(): Promise<Connection> {
    this.#closing.signal.throwIfAborted();
    const current = this.current(performance.now());
    return current ?? (this.#dialing ??= this.#dialAll().finally(() => (this.#dialing = undefined)));
  }

  async #dialAll(): Promise<Connection> {
    const { addresses, dial, freshness } = this.settings;
    const { signal } = this.#closing;
    await sleep(Backoff.dial.waitMs(this.#failures), signal);
    const problems: string[] = [];
    const attempt = (address: Address, signal: AbortSignal) =>
      dial(address, signal, freshness).catch((cause: Error) => {
        throw new Error(`cannot connect to ${address.text}: ${cause.message}`, { cause });
      });
    for (const candidates of this.#races()) {
      try {
        const connection = await race(candidates, signal, attempt, (late) => late.close());
        if (signal.aborted) connection.close();
        signal.throwIfAborted();
        this.#nextAddress = addresses.indexOf(connection.address) + 1;
        this.silence = new Silence(connection.transfers);
        this.#lookingSince = this.lastFailure = undefined;
        return (this.#current = connection);
      } catch (error) {
        signal.throwIfAborted();
        problems.push((error as Error).message);
      }
    }
    this.#failures++;
    this.lastFailure = new QuorateError("UNREACHABLE", problems.join("; "));
    throw this.lastFailure;
  }

  /** Returns all addresses in their turn, in groups whose attempts may overlap. */
  #races(): Address[][] {
    const { addresses } = this.settings;
    const races: Address[][] = [];
    for (const address of [...addresses.slice(this.#nextAddress), ...addresses.slice(0, this.#nextAddress)]) {
      const leftAt = this.#leftAt.get(address) ?? -Infinity;
      if (races.length === 0 || performance.now() - leftAt < DISTRUST_MS) races.push([]);
      races.at(-1)!.push(address);
    }
    return races;
  }

  /** Stops using the connection. The next request goes to the next address. */
  retire(connection: Connection, reason: string): void {
    if (connection === this.#current) {
      this.#current = undefined;
      this.#leftAt.set(connection.address, performance.now());
      this.#failures++;
      this.settings.logger?.debug(`leaving ${connection.address.text}: ${reason}`);
    }
    connection.close();
  }

  /**
   * Gives up the server of a call or a stream. Returns false if the connection stays, because a proxy passes its
   * streams to several servers, one of which has served within the stall timeout, and within `servedWithinMs`.
   */
  leaveServer(connection: Connection, reason: string, servedWithinMs = Infinity): boolean {
    const withinMs = Math.min(servedWithinMs, this.settings.stallTimeoutMs);
    if (connection === this.#current && connection.isOpen && connection.servers?.hasOtherServer(withinMs)) return false;
    this.retire(connection, reason);
    return true;
  }

  /** Records a reply to a call or on a stream. */
  onReply(connection: Connection, header: Header | undefined, now = performance.now()): void {
    if (header) {
      this.settings.freshness.record(header, now);
      connection.servers?.record(header, true, now);
    }
    if (connection !== this.#current) return;
    this.#onSignOfLife(now);
    if (header?.role === Role.LOOKING) return this.#onMissingLeader(connection, now);
    this.#lookingSince = undefined;
    this.#leaderless = 0;
  }

  /**
   * Records an error that a Quorate server sent for a call. It is a reply, too, except `DEADLINE_EXCEEDED` and
   * `UNAVAILABLE`: a server whose disk hangs, or that has lost its leader, still sends them.
   */
  onRejection(connection: Connection, { reason }: QuorateError, now: number): void {
    if (connection !== this.#current) return;
    if (reason === "UNAVAILABLE") this.#onMissingLeader(connection, now);
    else if (reason !== "DEADLINE_EXCEEDED") this.#onSignOfLife(now);
  }

  /** Records a lost call or stream. If a proxy has failed it, the proxy may pass the next one to another server. */
  onLoss(connection: Connection, { message }: QuorateError, status?: ConnectError, servedWithinMs?: number): void {
    const isByProxy = status?.metadata.has("server") && connection === this.#current;
    if (!isByProxy) this.leaveServer(connection, message, servedWithinMs);
    else this.#onMissingLeader(connection, performance.now());
  }

  #onSignOfLife(now: number): void {
    this.silence.onReply(now);
    this.#failures = 0;
  }

  #onMissingLeader(connection: Connection, now: number): void {
    this.#lookingSince ??= now;
    const { length } = this.settings.addresses;
    // The client has waited for an election already, so it tries each other address once without waiting.
    const isSearching = this.#leaderless > 0 && this.#leaderless < length;
    if (length === 1 || (!isSearching && now - this.#lookingSince <= LOOKING_MAX_MS)) return;
    if (this.leaveServer(connection, "it has no leader")) this.#leaderless++;
  }

  close(): void {
    this.#closing.abort(new QuorateError("CLOSED", "the client is closed"));
    this.#current?.close();
  }
}

export class ConnectionPool {
  readonly #managers: ConnectionManager[];
  /** For keep-alives that bypass a slow transfer. It exists while it has leases. */
  #spare?: ConnectionManager;

  constructor(private readonly settings: ConnectionSettings) {
    this.#managers = [new ConnectionManager(settings)];
  }

  /** The connection for calls. */
  get calls(): ConnectionManager {
    return this.#managers[0]!;
  }

  /** Returns a connection for one stream. At the end of the stream, call {@link ConnectionPool.release}. */
  lease(): ConnectionManager {
    let free = this.#managers.find((manager) => manager.streams < STREAMS_MAX);
    if (!free) this.#managers.push((free = new ConnectionManager(this.settings)));
    free.streams++;
    return free;
  }

  /** Like {@link ConnectionPool.lease}, for a connection that carries no large messages. */
  leaseSpare(): ConnectionManager {
    this.#spare ??= new ConnectionManager(this.settings);
    this.#spare.streams++;
    return this.#spare;
  }

  release(manager: ConnectionManager): void {
    manager.streams--;
    if (manager.streams > 0 || manager === this.calls) return;
    if (manager === this.#spare) this.#spare = undefined;
    else this.#managers.splice(this.#managers.indexOf(manager), 1);
    manager.close();
  }

  close(): void {
    for (const manager of this.#managers) manager.close();
    this.#spare?.close();
  }
}
