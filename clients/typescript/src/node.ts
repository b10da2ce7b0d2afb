// @quorate/client for Node.js.

import { Calls } from "./calls.js";
import { ZnodeClient } from "./client.js";
import type { Dial } from "./connections.js";
import { Core } from "./core.js";
import { withEnvironment } from "./environment.js";
import { dialHttp2 } from "./http2/dial.js";
import { checkOptions } from "./option-check.js";
import { OPTIONS } from "./option-names.js";
import type { CallOptions, ClientOptions } from "./options.js";
import { SessionService } from "./proto/quorate/v1/session_pb.js";
import { Candidate, type CandidateOptions } from "./recipes/candidate.js";
import { Services } from "./recipes/services.js";
import { RequestIds } from "./request-ids.js";
import { openSession, type Session, type SessionOptions } from "./session.js";
import type { TlsOptions } from "./tls.js";
import { openWatch } from "./watch.js";

export * from "./common.js";
export type { Candidate, CandidateOptions } from "./recipes/candidate.js";
export type { Lock, LockOptions, TryLockOptions } from "./recipes/lock.js";
export type { Instances, RegisterOptions, Registration, Services } from "./recipes/services.js";
export type { Session, SessionOptions, SessionState } from "./session.js";
export type { TlsOptions } from "./tls.js";
export { tokenFile } from "./token-file.js";

export interface NodeClientOptions extends ClientOptions {
  /** TLS settings. If set, addresses without `http://` use TLS. */
  tls?: TlsOptions;
}

export interface EnvOptions extends NodeClientOptions {
  /** Replaces `QUORATE_SERVER`. */
  addresses?: string | readonly string[];
}

/** An open session of any client. */
export interface ListedSession {
  id: bigint;
  timeoutMs: number;
  /** Paths of up to 100 of its ephemeral znodes. */
  ephemerals: string[];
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
    const { tls } = options;
    checkOptions("Client", options, OPTIONS.nodeClient);
    checkOptions("tls", tls, OPTIONS.tls);
    const dial: Dial = (address, signal, freshness) => dialHttp2(address, signal, { tls, freshness });
    const core = new Core(addresses, options, { dial, openWatch, hasTls: tls !== undefined });
    super(new Calls(core, RequestIds.forClient()));
  }

  /** Creates a client from the variables of the command line, such as `QUORATE_SERVER`. Options win over them. */
  static fromEnv(options: EnvOptions = {}): Client {
    const { addresses, ...completed } = withEnvironment(options);
    return new Client(addresses, completed);
  }

  /** Opens a session, for ephemeral znodes, locks and elections. */
  async openSession(options: SessionOptions = {}): Promise<Session> {
    checkOptions("openSession", options, OPTIONS.session);
    return openSession(this.calls, options);
  }

  /** Lists the sessions of all clients. Needs the scope `cluster:read`, or `tenant:admin` in a tenant. */
  async sessions(options?: CallOptions): Promise<ListedSession[]> {
    checkOptions("sessions", options, OPTIONS.call);
    const all: ListedSession[] = [];
    for (;;) {
      const page = await this.calls.read(SessionService.method.listSessions, { after: all.at(-1)?.id }, options);
      for (const { sessionId: id, timeoutMs, ephemerals } of page.sessions) all.push({ id, timeoutMs, ephemerals });
      if (!page.more || page.sessions.length === 0) return all;
    }
  }

  /** Ends the session of any client. Needs the scope `cluster:admin`, or `tenant:admin` in a tenant. */
  async endSession(id: bigint, options?: CallOptions): Promise<void> {
    checkOptions("endSession", options, OPTIONS.call);
    await this.calls.call(SessionService.method.endSession, { sessionId: id }, options);
  }

  /** Returns a candidate for the election at `path`, which stands again whenever its leadership or session ends. */
  candidate(path: string, options: CandidateOptions = {}): Candidate {
    checkOptions("candidate", options, OPTIONS.candidate);
    return new Candidate(this.calls, path, options);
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
