// Work that repeats or waits. All of it ends with a signal, and rests while the tab is hidden.

/** Waits; an aborted signal ends the wait early. @param {number} ms @param {AbortSignal} signal */
export function sleep(ms, signal) {
  return new Promise((resolve) => {
    const end = () => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve(undefined);
    };
    const timer = setTimeout(end, signal.aborted ? 0 : ms);
    signal.addEventListener("abort", end);
  });
}

/**
 * Runs `work` now, and again `intervalMs` after each run. Returns a function that asks for an earlier run: calls during
 * a run cause one more run. `work` handles its own failures.
 * @param {() => Promise<unknown>} work @param {number} intervalMs @param {AbortSignal} signal
 */
export function poll(work, intervalMs, signal) {
  // The least time between two runs, so that a busy znode does not keep the page busy.
  const PAUSE_MS = 100;
  let wake = new AbortController();
  const again = () => wake.abort();
  document.addEventListener("visibilitychange", again, { signal });
  signal.addEventListener("abort", again);
  (async () => {
    // The caller gets the returned function before the first run.
    await Promise.resolve();
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      wake = new AbortController();
      if (isFirst || !document.hidden) await work();
      await sleep(PAUSE_MS, signal);
      await sleep(intervalMs - PAUSE_MS, wake.signal);
    }
  })();
  return again;
}

/** Returns a function whose calls cause one call of `work` before the next frame. @param {() => void} work */
export function oncePerFrame(work) {
  let isRequested = false;
  return () => {
    if (isRequested) return;
    isRequested = true;
    requestAnimationFrame(() => {
      isRequested = false;
      work();
    });
  };
}

/** Returns a function whose calls cause one call of `work` after a quiet time. @param {() => void} work */
export function debounce(work, quietMs = 250) {
  let timer = 0;
  return () => {
    clearTimeout(timer);
    timer = setTimeout(work, quietMs);
  };
}

/** The newest of several tasks, such as searches: the start of one aborts the one before. */
export class Latest {
  #controller = new AbortController();
  #signal;

  /** @param {AbortSignal} signal */
  constructor(signal) {
    this.#signal = signal;
  }

  /** Returns the signal of a new task. */
  start() {
    this.#controller.abort();
    this.#controller = new AbortController();
    return AbortSignal.any([this.#signal, this.#controller.signal]);
  }
}
