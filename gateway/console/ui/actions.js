// The user's running actions, each from its button to its last request. The tenant and the caller change only between
// actions, so that all requests of one action concern the znodes that the user has seen.

/** @type {Set<Promise<unknown>>} */
const running = new Set();

/** @param {() => unknown} action */
export function runAction(action) {
  /** @type {Promise<unknown>} */
  const outcome = Promise.resolve()
    .then(action)
    .finally(() => running.delete(outcome));
  running.add(outcome);
  return outcome;
}

export async function actionsEnded() {
  while (running.size > 0) await Promise.allSettled(running);
}
