// Clock: time that passes only when a test says so. Random waits are 0, so calls are repeated at once.

import type { TestContext } from "node:test";

interface Timer {
  at: number;
  callback: () => void;
}

export class Clock {
  #now = 0;
  readonly #timers = new Set<Timer>();

  /** Replaces the clock and the timers until the end of the test. The mocks of `node:test` would record each call. */
  constructor(context: TestContext) {
    const { setTimeout, clearTimeout } = globalThis;
    const { random } = Math;
    Object.assign(globalThis, {
      setTimeout: (callback: () => void, delayMs: number) => this.#start(callback, delayMs),
      clearTimeout: (timer: Timer) => this.#timers.delete(timer),
    });
    performance.now = () => this.#now;
    Math.random = () => 0;
    context.after(() => {
      Object.assign(globalThis, { setTimeout, clearTimeout });
      Reflect.deleteProperty(performance, "now");
      Math.random = random;
    });
  }

  /** Number of running timers. */
  get timers(): number {
    return this.#timers.size;
  }

  /** Lets time pass. Each timer expires at its own time. */
  advance(milliseconds: number): void {
    const end = this.#now + milliseconds;
    for (;;) {
      const [next] = [...this.#timers].filter(({ at }) => at <= end).sort((a, b) => a.at - b.at);
      if (!next) break;
      this.#now = next.at;
      this.#timers.delete(next);
      next.callback();
    }
    this.#now = end;
  }

  #start(callback: () => void, delayMs: number): Timer {
    const timer = { at: this.#now + delayMs, callback, ref: () => timer, unref: () => timer };
    this.#timers.add(timer);
    if (delayMs === 0) setImmediate(() => this.advance(0));
    return timer;
  }
}
