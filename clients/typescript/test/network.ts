// Names and addresses for tests. No test asks a name server.

import dns, { type LookupAddress } from "node:dns";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import type { TestContext } from "node:test";

/** Whether this host has the address `::1`. */
export const HAS_IPV6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));

/** Until the end of the test, these are the only names. */
export function mockNames(context: TestContext, names: Record<string, string[]>) {
  const lookup = (host: string, _: unknown, callback: (error: Error | null, found?: LookupAddress[]) => void) => {
    const found = (isIP(host) ? [host] : names[host])?.map((address) => ({ address, family: isIP(address) }));
    callback(found ? null : new Error(`unknown name ${host}`), found);
  };
  return context.mock.method(dns, "lookup", lookup);
}
