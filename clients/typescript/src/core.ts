// Core: what a client and its sessions share.

import { type Address, parseAddress } from "./address.js";
import { Alarms } from "./alarms.js";
import { ConnectionPool, type Dial } from "./connections.js";
import { Credentials } from "./credentials.js";
import { QuorateError } from "./errors.js";
import { Freshness } from "./freshness.js";
import type { ClientOptions, Logger } from "./options.js";
import type { OpenWatch } from "./watch.js";

const TIMEOUT_MS = 10_000;

/** Longer than a healthy server is silent during a slow disk write, an election or packet loss. */
const STALL_TIMEOUT_MIN_MS = 1_000;

/** What Node.js and browsers do differently. */
export interface Platform {
  dial: Dial;
  openWatch: OpenWatch;
  /** Whether addresses without a scheme use TLS. */
  hasTls: boolean;
  /** Why a healthy server without TLS may seem silent. */
  limitWithoutTls?: string;
}

export class Core {
  readonly timeoutMs: number;
  /** Time without a reply after which a request is sent to another server. */
  readonly stallTimeoutMs: number;
  /** The end of each message about a missing reply. It may be empty. */
  readonly silenceAdvice: string;
  readonly failFast: boolean;
  readonly cacheStart: Pick<ClientOptions, "allowStaleStart" | "requireAccess">;
  readonly logger?: Logger;
  readonly freshness: Freshness;
  readonly credentials: Credentials;
  readonly pool: ConnectionPool;
  readonly openWatch: OpenWatch;
  readonly alarms = new Alarms();
  readonly #closing = new AbortController();
  /** Aborts when the client is closed. */
  readonly closed: AbortSignal = this.#closing.signal;

  constructor(addresses: string | readonly string[], options: ClientOptions, platform: Platform) {
    const { dial, openWatch, hasTls, limitWithoutTls } = platform;
    const { timeoutMs = TIMEOUT_MS, failFast = false, token, tenant } = options;
    // In JavaScript, `null` is a common way to say "none".
    const logger = options.logger ?? undefined;
    const parsed = [addresses]
      .flat()
      .flatMap((text) => text.split(",").map((address) => parseAddress(address, hasTls)));
    if (parsed.length === 0) throw new QuorateError("BAD_ARGUMENTS", "there is no address of a server");
    this.timeoutMs = timeoutMs;
    // A client whose calls have no time limit also has to leave a stopped server.
    const sharedMs = timeoutMs === Infinity ? TIMEOUT_MS : timeoutMs;
    this.stallTimeoutMs = Math.max(sharedMs / parsed.length, STALL_TIMEOUT_MIN_MS);
    const isLimited = limitWithoutTls && parsed.some(({ url }) => url.startsWith("http:"));
    this.silenceAdvice = isLimited ? `; ${limitWithoutTls}` : "";
    this.failFast = failFast;
    this.cacheStart = { allowStaleStart: options.allowStaleStart, requireAccess: options.requireAccess ?? true };
    this.logger = logger;
    this.freshness = new Freshness(logger);
    this.credentials = new Credentials(token, tenant, logger, options.login);
    this.openWatch = openWatch;
    const { freshness, stallTimeoutMs } = this;
    this.pool = new ConnectionPool({ addresses: shuffled(parsed), dial, freshness, stallTimeoutMs, logger });
  }

  /** Returns the error of a call that has reached its time limit. */
  timeoutError(timeoutMs: number, earlierFailure?: string): QuorateError {
    if (this.pool.calls.lastFailure) return this.pool.calls.lastFailure;
    if (this.credentials.isWaiting) return new QuorateError("TIMEOUT", "the token function has not returned yet");
    const cause = earlierFailure ? `; an earlier attempt has failed: ${earlierFailure}` : this.silenceAdvice;
    return new QuorateError("TIMEOUT", `the servers did not reply within ${timeoutMs} ms${cause}`);
  }

  close(): void {
    this.#closing.abort(new QuorateError("CLOSED", "the client is closed"));
    this.alarms.close(this.closed.reason);
    this.pool.close();
  }
}

/** Returns the items in a random order, so that clients spread over all servers. */
function shuffled(items: readonly Address[]): Address[] {
  const left = [...items];
  return items.map(() => left.splice(Math.floor(Math.random() * left.length), 1)[0]!);
}
