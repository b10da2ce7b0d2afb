// Election: one session at a time leads, among all candidates at a path.
//
// The znodes are those of a lock, so that candidates with `quorate elect` and Curator's `LeaderSelector` take part.

import type { Session } from "../session.js";
import { acquireLock, type Lock, type LockOptions, withLock } from "./lock.js";

/** See {@link Session.lead}. */
export function lead<T>(
  session: Session,
  path: string,
  work: (leadership: Lock) => T | Promise<T>,
  options: LockOptions,
): Promise<T> {
  return withLock(acquireLock(session, path, options), work);
}
