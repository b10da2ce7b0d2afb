// The clock of sessions. It includes the time during which the machine is suspended, as the servers' clocks do.

import { uptime } from "node:os";

import { sleep } from "./abort.js";

/** Maximum delay with which a wait ends after the machine was suspended. Timers stop meanwhile. */
const RESUME_DELAY_MAX_MS = 1_000;

/** The precision of `uptime` on some systems. */
const UPTIME_PRECISION_MS = 1_000;

/** Deno refuses `uptime` without `--allow-sys`. */
const uptimeMs = canReadUptime() ? () => uptime() * 1_000 : uptimeByWallClock();

/** Uptime of the machine when `performance.now()` was 0. */
const uptimeAtStartMs = uptimeMs() - performance.now();

/** Returns the present time in ms. Compare it only with other times of this clock. */
export function now(): number {
  const monotonic = performance.now();
  const suspendedMs = uptimeMs() - monotonic - uptimeAtStartMs;
  return suspendedMs > UPTIME_PRECISION_MS ? monotonic + suspendedMs : monotonic;
}

/** Waits until {@link now} reaches `time`; rejects with the reason of the signal if that aborts first. */
export async function sleepUntil(time: number, signal: AbortSignal): Promise<void> {
  const untilCheckMs = () => Math.min(time - now(), RESUME_DELAY_MAX_MS);
  const firstMs = untilCheckMs();
  // Extending a timer costs much less than another sleep, and an idle session does little else.
  if (firstMs > 0) await sleep(firstMs, signal, untilCheckMs);
}

function canReadUptime(): boolean {
  try {
    uptime();
    return true;
  } catch {
    return false;
  }
}

/** Returns a clock that counts each forward jump of the wall clock as a suspension. That errs on the safe side. */
function uptimeByWallClock(): () => number {
  let lastOffsetMs = Date.now() - performance.now();
  let suspendedMs = 0;
  return () => {
    const offsetMs = Date.now() - performance.now();
    if (offsetMs - lastOffsetMs > UPTIME_PRECISION_MS) suspendedMs += offsetMs - lastOffsetMs;
    lastOffsetMs = offsetMs;
    return performance.now() + suspendedMs;
  };
}
