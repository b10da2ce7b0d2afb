// Credentials: the token or password that authenticates the caller, and the chosen tenant.

import { base64Encode } from "@bufbuild/protobuf/wire";

import { sleep, unlessAborted } from "./abort.js";
import type { Address } from "./address.js";
import { hasReason, QuorateError } from "./errors.js";
import type { Logger, Login, TokenSource } from "./options.js";

/** Interval at which a token function is called again. */
const RENEWAL_INTERVAL_MS = 60_000;

/** The servers' limit, in bytes. */
const TOKEN_LENGTH_MAX = 24 * 1024;

/** Opens a stream with these headers, which contain the token. */
type AuthorizedCall<T> = (headers: Record<string, string>, token: string | undefined) => Promise<T>;

export class Credentials {
  readonly #source?: string | TokenSource;
  readonly #scheme: "Bearer" | "Basic" = "Bearer";
  /** The last call of the token function. */
  #lastRead?: { token: Promise<string>; readAt: number };
  /** The newest token that the function has returned. */
  #newest?: { token: string; readAt: number };

  constructor(
    token: string | TokenSource | undefined,
    private readonly tenant: string | undefined,
    private readonly logger?: Logger,
    login?: Login,
  ) {
    if (login) {
      this.#scheme = "Basic";
      this.#source = base64Encode(new TextEncoder().encode(`${login.name}:${login.password}`));
    } else {
      this.#source = typeof token === "string" ? parseToken(token) : token;
    }
    if (tenant !== undefined) checkTenant(tenant);
  }

  /** Whether calls wait for the first token, which the token function has not returned yet. */
  get isWaiting(): boolean {
    return this.#lastRead !== undefined && this.#newest === undefined;
  }

  /** Whether a call has to wait for {@link Credentials.token}, because there is no {@link Credentials.latest} yet. */
  get lacksToken(): boolean {
    return typeof this.#source === "function" && this.#newest === undefined;
  }

  /**
   * Returns the token for a call; undefined for a client without tokens. Does not wait for a renewal that is due: the
   * function can be slow, and the last token is probably still valid.
   */
  latest(now = performance.now()): string | undefined {
    if (typeof this.#source !== "function") return this.#source;
    const isDue = !this.#lastRead || this.#lastRead.readAt <= now - RENEWAL_INTERVAL_MS;
    if (isDue) this.token().catch(() => undefined);
    return this.#newest?.token;
  }

  /** Returns a token that was read after this time of `performance.now()`; undefined for a client without tokens. */
  async token(readAfter = performance.now() - RENEWAL_INTERVAL_MS): Promise<string | undefined> {
    if (typeof this.#source !== "function") return this.#source;
    if (!this.#lastRead || this.#lastRead.readAt <= readAfter) {
      this.#lastRead = { token: this.#read(this.#source, this.#lastRead?.token), readAt: performance.now() };
    }
    const last = this.#lastRead;
    try {
      const token = await last.token;
      if (!this.#newest || this.#newest.readAt <= last.readAt) this.#newest = { token, readAt: last.readAt };
      return token;
    } catch (error) {
      if (this.#lastRead === last) this.#lastRead = undefined;
      throw error;
    }
  }

  /** Returns the newest token after a server has rejected a token that was sent at `sentAt`. */
  async replacement(rejected: string | undefined, sentAt: number): Promise<string | undefined> {
    const rejectedAt = performance.now();
    const newest = await this.token(sentAt);
    // The function may have returned the rejected token before the rejection.
    return newest === rejected ? this.token(rejectedAt) : newest;
  }

  /** Calls the token function. If it fails, returns the previous token. */
  async #read(source: TokenSource, previous?: Promise<string>): Promise<string> {
    try {
      return parseToken(await source());
    } catch (cause) {
      if (previous) {
        this.logger?.warn("no new token, using the previous one:", cause);
        return previous;
      }
      if (cause instanceof QuorateError) throw cause;
      const problem = cause instanceof Error ? cause.message : String(cause);
      throw new QuorateError("AUTH_FAILED", `the token function has failed: ${problem}`, { cause });
    }
  }

  /**
   * Opens a stream with the headers for the token and the tenant. If the server rejects the token, and the token
   * function returns another one, opens the stream once more.
   */
  async authorize<T>(address: Address, signal: AbortSignal, call: AuthorizedCall<T>): Promise<T> {
    const token = this.lacksToken ? await unlessAborted(this.token(), signal) : this.latest();
    const exposure = exposureOf(token, address);
    if (exposure) throw exposure;
    const calledAt = performance.now();
    try {
      return await call(this.headers(token), token);
    } catch (error) {
      if (!hasReason(error, "AUTH_FAILED")) throw error;
      const newer = await unlessAborted(this.replacement(token, calledAt), signal).catch((reason: unknown) => {
        // The server's rejection of the token says more than a timeout.
        throw hasReason(reason, "TIMEOUT") ? error : reason;
      });
      if (newer === token) throw error;
      return await call(this.headers(newer), newer);
    }
  }

  /** Returns the headers for a token and the tenant. */
  headers(token: string | undefined): Record<string, string> {
    return {
      ...(token !== undefined && { authorization: `${this.#scheme} ${token}` }),
      ...(this.tenant !== undefined && { "quorate-tenant": this.tenant }),
    };
  }

  /** Yields each new token until the signal aborts, for streams that have begun with the token `known`. */
  async *renewals(known: string | undefined, signal: AbortSignal): AsyncGenerator<string> {
    while (!signal.aborted) {
      await sleep(RENEWAL_INTERVAL_MS, signal).catch(() => undefined);
      const token = signal.aborted ? known : await this.token();
      if (token !== undefined && token !== known) yield (known = token);
    }
  }
}

/** Returns an error if others could read the token on its way to this address. */
export function exposureOf(token: string | undefined, address: Address): QuorateError | undefined {
  if (token === undefined || !address.isExposed) return undefined;
  const advice = "write https:// before the address";
  return new QuorateError("AUTH_FAILED", `the token is not sent to ${address.text} without TLS: ${advice}`);
}

/** Returns the name. Throws if no header can carry it. */
export function checkTenant(name: string): string {
  if (/^[!-~]+$/.test(name)) return name;
  throw new QuorateError("BAD_ARGUMENTS", `${JSON.stringify(name)} is not the name of a tenant`);
}

/** Returns a token without the white space around it. Throws if no server would accept the token. */
export function parseToken(text: string): string {
  const invalid = (problem: string) => new QuorateError("AUTH_FAILED", problem, { reasonName: "TOKEN_REFUSED" });
  if (typeof text !== "string") throw invalid("the token is not text");
  const token = text.trim();
  if (token === "") throw invalid("the token is empty");
  if (token.length > TOKEN_LENGTH_MAX) throw invalid("the token is longer than 24 KiB, which servers do not accept");
  if (!/^[!-~]+$/.test(token)) {
    throw invalid("the token contains a space or another invalid character: give only the token, without `Bearer`");
  }
  return token;
}
