// @quorate/client/web, for browsers: clients, watches and caches over gRPC-Web. There are no sessions, because browsers
// suspend pages in the background.

import { createGrpcWebTransport } from "@connectrpc/connect-web";

import { runWithin } from "./abort.js";
import type { Address } from "./address.js";
import { Calls } from "./calls.js";
import { ZnodeClient } from "./client.js";
import { ConnectTransport } from "./connect-transport.js";
import { type Connection, type Dial, withinDialLimit } from "./connections.js";
import { Core } from "./core.js";
import { PREFIX_BYTES } from "./http2/framing.js";
import { checkOptions } from "./option-check.js";
import { OPTIONS } from "./option-names.js";
import type { ClientOptions } from "./options.js";
import { monitorResponse } from "./reply-monitor.js";
import { RequestIds } from "./request-ids.js";
import { HEALTH_CHECK_PATH, TransferProgress } from "./transfer-progress.js";
import { subscribe } from "./watch.js";

export * from "./common.js";

/** Browsers use HTTP/2 only with TLS. A page cannot see that its request waits for a connection. */
const LIMIT_WITHOUT_TLS =
  "without TLS, a browser allows all its tabs only six connections to a server, and each watch or cache keeps one: " +
  "use https://, or close tabs";

const GRPC_WEB_HEADERS = { "content-type": "application/grpc-web+proto", "x-grpc-web": "1" };

/**
 * Access to an ensemble from a web page. The servers have to allow the origin of the page: see `cors_origins` in their
 * configuration.
 */
export class Client extends ZnodeClient {
  /** @param addresses URLs of the gRPC ports of any servers, such as `https://a.example:7181`. */
  constructor(addresses: string | readonly string[], options: ClientOptions = {}) {
    checkOptions("Client", options, OPTIONS.client);
    const hasChoice = [addresses].flat().join().includes(",");
    const dial: Dial = (address, signal) => dialWeb(address, signal, hasChoice, core.silenceAdvice);
    const platform = { dial, openWatch: subscribe, hasTls: false, limitWithoutTls: LIMIT_WITHOUT_TLS };
    const core = new Core(addresses, options, platform);
    super(new Calls(core, RequestIds.forClient()));
  }

  /** Ends all calls, watches and caches. */
  close(): void {
    this.calls.core.close();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

/**
 * Browsers connect by themselves. If the client has a choice of servers, a health check passes over one that hangs.
 * Otherwise the first call shows whether the server can be reached.
 */
async function dialWeb(address: Address, signal: AbortSignal, hasChoice: boolean, advice: string): Promise<Connection> {
  if (hasChoice) await withinDialLimit(signal, (signal) => awaitAnswer(address, signal), advice);
  const closing = new AbortController();
  const transfers = new TransferProgress((timeoutMs) => responds(address, timeoutMs, closing.signal));
  const monitoredFetch: typeof fetch = async (input, init) =>
    monitorResponse(await fetchWithAdvice(input, init), transfers);
  const transport = new ConnectTransport(createGrpcWebTransport({ baseUrl: address.url, fetch: monitoredFetch }));
  return { address, transport, transfers, isOpen: true, close: () => closing.abort() };
}

/** Tells whether a health check gets an answer in time. */
async function responds(address: Address, timeoutMs: number, closed: AbortSignal): Promise<boolean> {
  const limits = { signals: [closed], timeoutMs, timeoutError: () => new Error("no response") };
  try {
    await runWithin(limits, (signal) => awaitAnswer(address, signal));
    return true;
  } catch {
    return false;
  }
}

/** A browser does not tell a page why a request has failed. */
const fetchWithAdvice: typeof fetch = (input, init) =>
  fetch(input, init).catch((cause: unknown) => {
    if (!(cause instanceof TypeError) || cause.cause) throw cause;
    const advice = "check the address, the certificate, and that `cors_origins` of the server allows this page (CORS)";
    throw new TypeError(`${cause.message}: ${advice}`, { cause });
  });

/**
 * Sends a health check. Only silence counts as a failure: a page cannot see a response that lacks the headers of CORS,
 * so it cannot tell a server that is down from a proxy that blocks this one RPC.
 */
async function awaitAnswer({ url }: Address, signal: AbortSignal): Promise<void> {
  const request = { method: "POST", headers: GRPC_WEB_HEADERS, body: new Uint8Array(PREFIX_BYTES), signal };
  try {
    await (await fetch(url + HEALTH_CHECK_PATH, request)).arrayBuffer();
  } catch {
    signal.throwIfAborted();
  }
}
