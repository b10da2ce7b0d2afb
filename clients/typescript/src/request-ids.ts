// Request ids: by them, servers recognize a write that is sent again, and apply it once.

import { unlessAborted } from "./abort.js";
import { Queue } from "./queue.js";

/** The ensemble stores this number of results for each client, so writes in flight span at most as many ids. */
export const WINDOW = 256;

export interface RequestId {
  /** Identifies the client; empty within a session. */
  clientId: Uint8Array;
  sequence: number;
  /** All writes up to this sequence are finished, so the servers delete their results. */
  acknowledgedThrough: number;
}

export class RequestIds {
  #next = 1;
  /** Sequence of the oldest write in flight; `#next` if there is none. */
  #oldest = 1;
  /** Whether each write in the window is finished, at its sequence modulo the size of the window. */
  readonly #isFinished = new Array<boolean>(WINDOW).fill(false);
  /** Writes that wait for space in the window. */
  readonly #waiting = new Queue<(requestId: RequestId) => void>();
  /** Resumes the callers of {@link RequestIds.settled}. */
  readonly #onFinish: (() => void)[] = [];

  private constructor(private readonly clientId: Uint8Array) {}

  /** Creates the ids of writes without a session. */
  static forClient(): RequestIds {
    return new RequestIds(crypto.getRandomValues(new Uint8Array(16)));
  }

  /** Creates the ids of a session's writes. */
  static forSession(): RequestIds {
    return new RequestIds(new Uint8Array());
  }

  /** Sequence of the newest write; 0 before the first. */
  get last(): number {
    return this.#next - 1;
  }

  /** Returns the id of the next write; undefined if the window is full. The write ends with `finish`. */
  begin(): RequestId | undefined {
    if (this.#next - this.#oldest >= WINDOW) return undefined;
    const sequence = this.#next++;
    this.#isFinished[sequence % WINDOW] = false;
    return { clientId: this.clientId, sequence, acknowledgedThrough: this.#oldest - 1 };
  }

  /** Passes an id to `onId` when the full window has space again. Returns a function that ends the wait. */
  beginLater(onId: (requestId: RequestId) => void): () => void {
    const place = this.#waiting.push(onId);
    return () => this.#waiting.remove(place);
  }

  /** Returns the id of the next write, once the window has space. */
  async beginWhenFree(signal: AbortSignal): Promise<RequestId> {
    const free = this.begin();
    if (free) return free;
    const turn = new Promise<RequestId>((resolve) => this.beginLater(resolve));
    try {
      return await unlessAborted(turn, signal);
    } catch (error) {
      void turn.then((unused) => this.finish(unused));
      throw error;
    }
  }

  /** Waits until all writes that have begun are finished. */
  async settled(signal: AbortSignal): Promise<void> {
    const { last } = this;
    while (this.#oldest <= last) await this.#nextFinish(signal);
  }

  /** Marks a write as finished: it is not sent again. */
  finish({ sequence }: RequestId): void {
    this.#isFinished[sequence % WINDOW] = true;
    while (this.#oldest < this.#next && this.#isFinished[this.#oldest % WINDOW]) this.#oldest++;
    for (let next; this.#waiting.first && (next = this.begin());) this.#waiting.shift()!(next);
    if (this.#onFinish.length > 0) for (const resume of this.#onFinish.splice(0)) resume();
  }

  #nextFinish(signal: AbortSignal): Promise<void> {
    return unlessAborted(new Promise((resolve) => this.#onFinish.push(resolve)), signal);
  }
}
