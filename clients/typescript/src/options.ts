// Options that are the same in Node.js and in browsers.

/**
 * Returns a bearer token, for example from a file. Called at most once a minute, and when a server rejects a token. If
 * it fails, the client uses the previous token; without one, calls fail with `AUTH_FAILED`.
 */
export type TokenSource = () => string | Promise<string>;

/** A name and a password, which authenticate the caller for ACLs of the scheme `digest`. */
export interface Login {
  name: string;
  password: string;
}

/** Receives messages about events that no call reports. `console` is one. */
export type Logger = Pick<Console, "debug" | "warn">;

/** Options of a client. */
export interface ClientOptions {
  /** Bearer token that authenticates the caller. It is sent only over TLS, or to loopback addresses. */
  token?: string | TokenSource;
  /** Takes the place of `token`, and is sent under the same conditions. */
  login?: Login;
  /** Name of the tenant whose znodes the calls use. Default: the tenant in the token, if there is one. */
  tenant?: string;
  /** Time limit of calls that set none, in ms. Default: 10,000. */
  timeoutMs?: number;
  /** Whether calls fail as soon as all servers were tried without success, instead of at their time limit. */
  failFast?: boolean;
  /**
   * Caches and lists of instances start without a quorum, from the state of one server, which may be old. Their
   * `health` is stale until there is a quorum.
   */
  allowStaleStart?: boolean;
  /** By default, their start fails if you may not read their znode. With `false`, they are stale until you may. */
  requireAccess?: boolean;
  /**
   * Default: no log, except that `console.warn` tells of unknown options, of lost sessions, and when a watch, a cache
   * or the like is not current or valid.
   */
  logger?: Logger;
}

/** Options that every call has. */
export interface CallOptions {
  /** Time limit of the call in ms, including all attempts. Default: that of the client. */
  timeoutMs?: number;
  /** Cancels the call, which then fails with the reason of the signal. */
  signal?: AbortSignal;
}

/** Options of a read. */
export interface ReadOptions extends CallOptions {
  /**
   * Writes that the returned state includes at least:
   * - `session`: all that this client has seen, and all that were acknowledged more than 5 s ago;
   * - `linearizable`: all that were acknowledged to any client before the read;
   * - `local`: none in particular. The server also answers without a quorum.
   *
   * Default: `linearizable` until a write or a linearizable read of this client has succeeded, then `session`.
   */
  consistency?: "session" | "linearizable" | "local";
}
