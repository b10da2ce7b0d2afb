// HttpProxy: the proxy in the environment, which forwards connections to servers with TLS (RFC 9110, section 9.3.6).

import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { BlockList, isIP, type Socket } from "node:net";
import { unescape } from "node:querystring";

import { unlessAborted } from "../abort.js";
import { connectTcp, hostOf, portOf } from "./tcp.js";

/** In the order of their precedence. */
const VARIABLES = ["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"];

export class HttpProxy {
  private constructor(
    private readonly variable: string,
    /** Undefined if the variable has no valid URL. */
    private readonly url: URL | undefined,
  ) {}

  /** Returns the proxy for a server, if there is one. Proxies with other protocols than HTTP are not used. */
  static find(server: URL, environment = process.env): HttpProxy | undefined {
    const variable = VARIABLES.find((name) => environment[name]);
    const exceptions = [environment.NO_PROXY, environment.no_proxy].join(",").split(/[\s,]+/);
    if (!variable || server.protocol !== "https:" || exceptions.some((entry) => covers(entry, server)))
      return undefined;
    const text = environment[variable]!;
    const url = text.includes("://") ? text : `http://${text}`;
    if (!/^https?:/i.test(url)) return undefined;
    return new HttpProxy(variable, URL.canParse(url) ? new URL(url) : undefined);
  }

  /** For messages: without user and password. */
  get name(): string {
    return this.url ? `the proxy ${this.url.origin} (${this.variable})` : `the proxy in ${this.variable}`;
  }

  /** Like {@link connectTcp}, but `handshake` gets a connection that the proxy forwards to the server. */
  async connect<T>(
    server: URL,
    signal: AbortSignal,
    handshake: (socket: Socket, signal: AbortSignal) => Promise<T>,
    discard: (late: T) => void,
  ): Promise<T> {
    if (!this.url) throw new Error("its address is invalid: write http://host:port");
    if (this.url.protocol !== "http:") throw new Error("this client has no TLS to proxies: use a proxy with http://");
    const { username, password } = this.url;
    const credentials = Buffer.from(unescape(`${username}:${password}`)).toString("base64");
    const path = `${server.hostname}:${portOf(server)}`;
    const headers = { host: path, ...((username || password) && { "proxy-authorization": `Basic ${credentials}` }) };
    const throughTunnel = async (socket: Socket, signal: AbortSignal) => {
      const tunnel = request({ method: "CONNECT", path, headers, createConnection: () => socket }).end();
      const [{ statusCode = 0 }] = (await unlessAborted(once(tunnel, "connect"), signal)) as [IncomingMessage];
      if (statusCode < 200 || statusCode > 299) throw new Error(`HTTP status ${statusCode}`);
      return handshake(socket, signal);
    };
    return connectTcp(this.url, signal, throughTunnel, discard);
  }
}

/** Whether an entry of `NO_PROXY` covers a server: `*`, a domain with its subdomains, an IP address, or a network. */
function covers(entry: string, server: URL): boolean {
  if (entry === "*") return true;
  const host = hostOf(server);
  const family = isIP(host);
  const name = entry.toLowerCase().replace(/^\*?\./, "");
  if (name === `${server.hostname}:${portOf(server)}`) return true;
  if (family === 0) return name !== "" && `.${host}`.endsWith(`.${name}`);
  const [type, bitsMax] = family === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const [, address = "", bits = bitsMax] = /^\[?([^\]/]*)\]?(?:\/(\d+))?$/.exec(name) ?? [];
  if (isIP(address) !== family || Number(bits) > bitsMax) return false;
  const network = new BlockList();
  network.addSubnet(address, Number(bits), type);
  return network.check(host, type);
}
