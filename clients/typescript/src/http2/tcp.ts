// TCP connections to hosts with several IP addresses, as in RFC 8305. Node.js itself would give up an address when it
// tries the next one, and so never reach a distant server whose last address is dead.

import dns, { type LookupAddress } from "node:dns";
import { connect, type Socket } from "node:net";

import { unlessAborted } from "../abort.js";

/** Time after which the next IP address is tried as well. */
const NEXT_ADDRESS_MS = 250;

/** Returns the host of a URL as sockets need it: an IPv6 address without its brackets. */
export function hostOf(url: URL): string {
  return url.hostname.replace(/^\[|\]$/g, "");
}

/** Returns the port of a URL, which leaves out the default port of its scheme. */
export function portOf(url: URL): number {
  return Number(url.port || (url.protocol === "https:" ? 443 : 80));
}

/** Connects to the first IP address of the host that answers. */
export async function connectTcp(url: URL, signal: AbortSignal): Promise<Socket> {
  const addresses = alternateFamilies(await unlessAborted(lookUp(hostOf(url)), signal));
  const sockets: Socket[] = [];
  const problems: string[] = [];
  let timer: NodeJS.Timeout | undefined;
  let winner: Socket | undefined;
  const race = new Promise<Socket>((resolve, reject) => {
    const tryNext = () => {
      clearTimeout(timer);
      const next = addresses[sockets.length];
      if (!next) return;
      const socket = connect({ host: next.address, port: portOf(url), noDelay: true });
      sockets.push(socket);
      socket.once("connect", () => resolve(socket));
      socket.once("error", ({ message }) => {
        if (winner) return;
        if (problems.push(message) === addresses.length) reject(new Error(problems.join(", ")));
        tryNext();
      });
      timer = setTimeout(tryNext, NEXT_ADDRESS_MS);
    };
    tryNext();
  });
  try {
    return (winner = await unlessAborted(race, signal));
  } finally {
    clearTimeout(timer);
    for (const socket of sockets) if (socket !== winner) socket.destroy();
  }
}

function lookUp(host: string): Promise<LookupAddress[]> {
  return new Promise((resolve, reject) => {
    dns.lookup(host, { all: true }, (error, addresses) => (error ? reject(error) : resolve(addresses)));
  });
}

/** Lets IPv4 and IPv6 take turns, because a network often drops the packets of one family. */
function alternateFamilies(addresses: LookupAddress[]): LookupAddress[] {
  const preferred = addresses.filter(({ family }) => family === addresses[0]!.family);
  const others = addresses.filter((address) => !preferred.includes(address));
  return [...preferred.flatMap((address) => [address, ...others.splice(0, 1)]), ...others];
}
