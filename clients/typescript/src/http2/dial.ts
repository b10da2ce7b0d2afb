// Connections over the HTTP/2 module of Node.js: directly, or else through the HTTP proxy of the environment.

import http2 from "node:http2";
import { isIP, type Socket } from "node:net";
import tls from "node:tls";

import { unlessAborted } from "../abort.js";
import type { Address } from "../address.js";
import type { Attempt } from "../attempt.js";
import { type Connection, DIAL_TIMEOUT_MS } from "../connections.js";
import type { Freshness } from "../freshness.js";
import { ReplyingServers } from "../replying-servers.js";
import { explain, readTlsOptions, type TlsOptions } from "../tls.js";
import { Channels } from "./channels.js";
import { HttpProxy } from "./http-proxy.js";
import { IdleCheck } from "./idle-check.js";
import { watchForLostReset } from "./lost-reset.js";
import { GrpcSession } from "./session.js";
import { connectTcp, hostOf, portOf } from "./tcp.js";

/** HTTP/2 window of a stream. It bounds the unread data of a watch. */
const STREAM_WINDOW_BYTES = 1024 * 1024;

/** HTTP/2 window of a connection: the maximum, so that an unread watch does not block other streams. */
const CONNECTION_WINDOW_BYTES = 2 ** 31 - 1;

/**
 * Unsent data of a connection, in MB, above which Node.js resets streams when their headers arrive. A single long
 * request exceeds the default of 10. Windows and Channels bound the memory themselves.
 */
const SESSION_MEMORY_MAX_MB = 4_096;

export interface DialOptions {
  tls?: TlsOptions;
  freshness: Freshness;
  /** Whether nobody waits for the connection, so that it must not keep the process running. */
  isThrowaway?: boolean;
}

interface Http2Connection extends Connection {
  readonly grpc: GrpcSession;
}

/** Connects to a server. */
export async function dialHttp2(address: Address, signal: AbortSignal, options: DialOptions): Promise<Http2Connection> {
  const url = new URL(address.url);
  let isReached = false;
  const handshake = (socket: Socket, signal: AbortSignal) => {
    isReached = true;
    if (options.isThrowaway) socket.unref();
    return start(address, socket, signal, options).catch((error: Error) => {
      socket.destroy();
      throw explain(error);
    });
  };
  const discard = (late: Connection) => late.close();
  try {
    return await connectTcp(url, signal, handshake, discard);
  } catch (direct) {
    const proxy = isReached ? undefined : HttpProxy.find(url);
    if (!proxy) throw direct;
    return proxy.connect(url, signal, handshake, discard).catch((cause: Error) => {
      throw new Error(`${(direct as Error).message}; through ${proxy.name}: ${cause.message}`, { cause });
    });
  }
}

/** Tells whether the other end responds to a health check on a new connection, which it then closes. */
async function responds(address: Address, signal: AbortSignal, options: DialOptions): Promise<boolean> {
  let throwaway: Http2Connection | undefined;
  try {
    throwaway = await dialHttp2(address, signal, { ...options, isThrowaway: true });
    // The handshake is not enough: a proxy makes it without its server.
    return await unlessAborted(throwaway.grpc.responds(DIAL_TIMEOUT_MS), signal);
  } catch {
    return false;
  } finally {
    throwaway?.close();
  }
}

/** Starts TLS, if the address has it, and HTTP/2. */
async function start(
  address: Address,
  tcp: Socket,
  signal: AbortSignal,
  options: DialOptions,
): Promise<Http2Connection> {
  const url = new URL(address.url);
  const hasTls = url.protocol === "https:";
  const socket = hasTls ? await startTls(tcp, hostOf(url), signal, options.tls) : tcp;
  const session = http2.connect(url, {
    settings: { enablePush: false, initialWindowSize: STREAM_WINDOW_BYTES },
    maxSessionMemory: SESSION_MEMORY_MAX_MB,
    createConnection: () => socket,
  });
  const destroy = () => {
    session.destroy();
    // The session alone would wait until a stopped server has read all data, and has closed its side.
    socket.destroy();
  };
  // Not at once, because this resets all streams: see `Rpc.cancel`.
  const close = () => void setImmediate(destroy);
  if (hasTls) watchForLostReset(tcp, close);
  const name = (hasTls ? options.tls?.serverName : undefined) ?? hostOf(url);
  const authority = `${isIP(name) === 6 ? `[${name}]` : name}:${portOf(url)}`;
  try {
    await unlessAborted(awaitSettings(session), signal);
    session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
  } catch (error) {
    close();
    throw error;
  }
  const grpc = new GrpcSession(session, authority);
  const servers = new ReplyingServers();
  const channels = new Channels(grpc, options.freshness, servers);
  const idleCheck = new IdleCheck(tcp, grpc, close, (signal) => responds(address, signal, options));
  const send = (attempt: Attempt) => {
    idleCheck.onAttempt(attempt);
    channels.send(attempt);
  };
  session.on("goaway", () => channels.onGoaway());
  session.on("close", () => idleCheck.onClose());
  return {
    address,
    grpc,
    transport: { send, stream: grpc.stream.bind(grpc) },
    transfers: grpc.transfers,
    servers,
    get isOpen() {
      return grpc.isOpen;
    },
    close,
  };
}

async function startTls(socket: Socket, host: string, signal: AbortSignal, given: TlsOptions = {}): Promise<Socket> {
  const options = await unlessAborted(readTlsOptions(given), signal);
  if (socket.destroyed) throw new Error("the server closed the connection");
  host = given.serverName ?? host;
  // The extension for the name of the server does not allow IP addresses.
  const servername = isIP(host) ? undefined : host;
  return tls.connect({ ...options, socket, host, servername, ALPNProtocols: ["h2"] });
}

/** Waits for the first message of the server. Before that, only the kernel has accepted the connection. */
function awaitSettings(session: http2.ClientHttp2Session): Promise<void> {
  return new Promise((resolve, reject) => {
    session.once("remoteSettings", () => resolve());
    // Later errors end the streams, which report them.
    session.on("error", reject);
    session.once("close", () =>
      reject(new Error("the server closed the connection: if it uses TLS, write https:// before the address")),
    );
  });
}
