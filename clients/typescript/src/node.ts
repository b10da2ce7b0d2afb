// @quorate/client for Node.js.

import { Calls } from "./calls.js";
import { ZnodeClient } from "./client.js";
import type { Dial } from "./connections.js";
import { Core } from "./core.js";
import { dialHttp2 } from "./http2/dial.js";
import type { ClientOptions } from "./options.js";
import { Services } from "./recipes/services.js";
import { RequestIds } from "./request-ids.js";
import { openSession, type Session, type SessionOptions } from "./session.js";
import type { TlsOptions } from "./tls.js";
import { openWatch } from "./watch.js";

export * from "./common.js";
export type { Lock, LockOptions, TryLockOptions } from "./recipes/lock.js";
export type { Instances, RegisterOptions, Registration, Services } from "./recipes/services.js";
export type { Session, SessionOptions, SessionState } from "./session.js";
export type { TlsOptions } from "./tls.js";

export interface NodeClientOptions extends ClientOptions {
  /** TLS settings. If set, addresses without `http://` use TLS. */
  tls?: TlsOptions;
}

/**
 * Access to an ensemble. The client connects on first use, and to another server when a connection or a server fails.
 * It never returns an older state than before, except with the consistency `local`.
 */
export class Client extends ZnodeClient {
  /**
   * @param addresses `host:port` of any servers of the ensemble, or `https://host:port` for TLS. Several can be in one
   * text, separated by commas.
   */
  constructor(addresses: string | readonly string[] = "127.0.0.1:7181", options: NodeClientOptions = {}) {
    const { tls, tenant } = options;
    const dial: Dial = (address, signal, freshness) =>
      dialHttp2(address, signal, { tls, needsTenants: tenant !== undefined, freshness });
    const core = new Core(addresses, options, { dial, openWatch, hasTls: tls !== undefined });
    super(new Calls(core, RequestIds.forClient()));
  }

  /** Opens a session, for ephemeral znodes, locks and elections. */
  openSession(options: SessionOptions = {}): Promise<Session> {
    return openSession(this.calls, options);
  }

  /** Returns the services that are registered at `path`. */
  services(path: string): Services {
    return new Services(this, path);
  }

  /** Ends all calls, watches and caches. Sessions that are still open expire. */
  close(): void {
    this.calls.core.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}
