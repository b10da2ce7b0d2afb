// TimeSlice: lets the event loop run while a caller works through items that have already arrived.
//
// A loop over such items only waits for promises, which Node.js resolves before it looks at sockets and timers. With
// 3,000 buffered events and a handler that computes for 10 ms, the client would answer no ping and send no keep-alive
// for 30 s.

/** Short compared with the interval of keep-alives, which is at least 333 ms. */
const SLICE_MS = 20;

export class TimeSlice {
  /** The caller's time since the last pause. */
  #usedMs = 0;

  /** Yields the items, with a pause whenever the caller has used up its time. */
  async *share<T>(items: Iterable<T>): AsyncGenerator<T, void, undefined> {
    for (const item of items) {
      const yieldedAt = performance.now();
      yield item;
      this.#usedMs += performance.now() - yieldedAt;
      if (this.#usedMs >= SLICE_MS) await this.#pause();
    }
  }

  async #pause(): Promise<void> {
    this.#usedMs = 0;
    // Browsers lack the function. They need no pause: they serve their sockets themselves, and have no sessions.
    if (typeof setImmediate === "function") await new Promise((resolve) => setImmediate(resolve));
  }
}
