// The time limits of a request. They limit silence, not the whole time, so a large value may crawl over a thin link.

/** After this silence, the page stops claiming that it is up to date. */
const LATE_MS = 3000;
/** A gateway answers within 10 s, if only with an error. */
const SILENCE_MS_MAX = 15_000;
/** A search says nothing while it finds nothing. */
const STREAM_SILENCE_MS_MAX = 120_000;
/** `fetch` does not report the progress of an upload, so it gets the time of a link with 64 kbit/s. */
const UPLOAD_BYTES_PER_MS = 8;

export class Patience {
  #controller = new AbortController();
  /** Aborts the request when its time is up. */
  signal = this.#controller.signal;
  #onLate;

  /** @param {(change: 1 | -1) => void} onLate Called when an answer becomes late, and when that has ended. */
  constructor(onLate) {
    this.#onLate = onLate;
  }

  /** Waits for the next part of the answer. @template T @param {Promise<T>} part */
  async wait(part, uploadBytes = 0, workMs = 0) {
    const extraMs = uploadBytes / UPLOAD_BYTES_PER_MS + workMs;
    let isLate = false;
    const late = setTimeout(() => ((isLate = true), this.#onLate(1)), extraMs + LATE_MS);
    try {
      return await this.#limit(part, extraMs + SILENCE_MS_MAX);
    } finally {
      clearTimeout(late);
      if (isLate) this.#onLate(-1);
    }
  }

  /** Waits for the next part of a stream, which is never late. @template T @param {Promise<T>} part */
  waitInStream(part) {
    return this.#limit(part, STREAM_SILENCE_MS_MAX);
  }

  /** @template T @param {Promise<T>} part @param {number} ms */
  #limit(part, ms) {
    const timer = setTimeout(() => this.#controller.abort(), ms);
    return part.finally(() => clearTimeout(timer));
  }
}
