// Names of the znodes that wait for a lock: `_c_GUID-lock-0000000007`, as in Curator, and those of other libraries.

/** What stands before the number, in the names of Curator and kazoo. */
const MARKERS = ["lock-", "latch-", "__WRIT__", "__READ__", "__lock__", "__rlock__"];

/** The clients in other languages read the number as 64 bits. */
const NUMBER_MAX = 2n ** 64n - 1n;

/** Returns a prefix of znode names that no other contender uses. */
export function newPrefix(): string {
  return `_c_${crypto.randomUUID()}-`;
}

/** Returns the prefix that LockService gives to the znode of an attempt. */
export function prefixOfAttempt(sessionId: bigint, sequence: bigint): string {
  const digits = ((sessionId << 64n) | sequence).toString(16).padStart(32, "0");
  return digits.replace(/(.{8})(.{4})(.{4})(.{4})(.{12})/, "_c_$1-$2-$3-$4-$5-");
}

/** Returns the number that orders the contenders; undefined for the names of other znodes. */
export function contenderNumber(name: string): bigint | undefined {
  const [, head, digits] = /^(.*?)(\d{10,})$/s.exec(name) ?? [];
  if (head === undefined || digits === undefined || !MARKERS.some((marker) => head.endsWith(marker))) return undefined;
  const number = BigInt(digits);
  return number <= NUMBER_MAX ? number : undefined;
}
