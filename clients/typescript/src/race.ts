// Attempts to connect that overlap, as in RFC 8305: a server that hangs delays the next one only briefly, and a distant
// one still has all its time.

import { LinkedAbortController } from "./abort.js";

/** Time after which the next address is tried as well. */
const NEXT_ADDRESS_MS = 250;

/**
 * Returns the first success among at least one candidate, and aborts the other attempts. `discard` closes what they
 * return nevertheless. Without a success, the error has the messages of all.
 */
export function race<C, T>(
  candidates: readonly C[],
  signal: AbortSignal,
  attempt: (candidate: C, signal: AbortSignal) => Promise<T>,
  discard: (late: T) => void,
): Promise<T> {
  const untried = [...candidates];
  const running = new Set<LinkedAbortController>();
  const problems = new Set<string>();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isWon = false;
  return new Promise((resolve, reject) => {
    const tryNext = async () => {
      clearTimeout(timer);
      const own = new LinkedAbortController([signal]);
      running.add(own);
      if (untried.length > 1) timer = setTimeout(() => void tryNext(), NEXT_ADDRESS_MS);
      // Only the attempts decide whether the process keeps running.
      timer?.unref?.();
      try {
        const result = await attempt(untried.shift()!, own.signal);
        if (isWon) return discard(result);
        isWon = true;
        for (const other of running) if (other !== own) other.abort();
        return resolve(result);
      } catch (error) {
        problems.add((error as Error).message);
      } finally {
        clearTimeout(timer);
        running.delete(own);
        own.detach();
      }
      if (untried.length > 0 && !isWon && !signal.aborted) void tryNext();
      else if (running.size === 0) reject(new Error([...problems].join("; ")));
    };
    void tryNext();
  });
}
