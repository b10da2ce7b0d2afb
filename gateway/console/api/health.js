// Asks again and again whether the server accepts writes. That needs no token, and it finds silent connections.

import { poll } from "../ui/timing.js";
import { connection, isProblem, request, setCondition } from "./request.js";

const INTERVAL_MS = 2000;

/** Keeps `connection.unready` up to date. Returns after the first attempt. @param {AbortSignal} signal */
export function followHealth(signal) {
  return new Promise((resolve) => poll(() => check(signal).then(resolve), INTERVAL_MS, signal));
}

/** @param {AbortSignal} signal */
async function check(signal) {
  try {
    await request("readyz", { isAnonymous: true, signal });
    setCondition({ unready: undefined });
  } catch (error) {
    // A proxy may keep this route for itself. Then only failed requests tell of trouble.
    const unready = isProblem(error, "UNAVAILABLE") ? error.message : undefined;
    if (connection.isReached) setCondition({ unready });
  }
}
