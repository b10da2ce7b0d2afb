// TCP connections to hosts with several IP addresses, as in RFC 8305. Node.js itself would give up an address when it
// tries the next one, and so never reach a distant server whose last address is dead.

import dns, { type LookupAddress } from "node:dns";
import { once } from "node:events";
import { connect, type Socket } from "node:net";

import { unlessAborted } from "../abort.js";
import { withinDialLimit } from "../connections.js";
import { race } from "../race.js";

/** Returns the host of a URL as sockets need it: an IPv6 address without its brackets. */
export function hostOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}

/** Returns the port of a URL, which leaves out the default port of its scheme. */
export function portOf(url: URL): number {
  return Number(url.port || (url.protocol === "https:" ? 443 : 80));
}

/**
 * Connects to the first IP address of the host at which the handshake succeeds. TCP alone proves nothing: the kernel of
 * a hanging server still accepts connections. The lookup and each attempt have their own time limit, so that addresses
 * that hang do not use up the time of later ones.
 */
export async function connectTcp<T>(
  url: URL,
  signal: AbortSignal,
  handshake: (socket: Socket, signal: AbortSignal) => Promise<T>,
  discard: (late: T) => void,
): Promise<T> {
  const connectTo = async (address: string, signal: AbortSignal) => {
    // The handshake reports later errors.
    const socket = connect({ host: address, port: portOf(url), noDelay: true }).on("error", () => undefined);
    try {
      await unlessAborted(once(socket, "connect"), signal);
      return await handshake(socket, signal);
    } catch (error) {
      socket.destroy();
      throw error;
    }
  };
  const attempt = ({ address }: LookupAddress, signal: AbortSignal) =>
    withinDialLimit(signal, (signal) => connectTo(address, signal));
  const addresses = await withinDialLimit(signal, (signal) => unlessAborted(lookUp(hostOf(url)), signal));
  return race(alternateFamilies(addresses), signal, attempt, discard);
}

function lookUp(host: string): Promise<LookupAddress[]> {
  return new Promise((resolve, reject) => {
    dns.lookup(host, { all: true }, (error, addresses) => (error ? reject(error) : resolve(addresses)));
  });
}

/** Lets IPv4 and IPv6 take turns, because a network often drops the packets of one family. */
export function alternateFamilies(addresses: LookupAddress[]): LookupAddress[] {
  const preferred = addresses.filter(({ family }) => family === addresses[0]!.family);
  const others = addresses.filter((address) => !preferred.includes(address));
  return [...preferred.flatMap((address) => [address, ...others.splice(0, 1)]), ...others];
}
