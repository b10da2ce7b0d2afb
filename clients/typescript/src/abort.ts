// Waits and work that end early when an `AbortSignal` aborts.

/** Longer timers of JavaScript expire at once. */
export const TIMER_MAX_MS = 2 ** 31 - 1;

/** `due` is the time of `performance.now()` at which the time was over for the first time. */
type Extension = (due: number) => number;

/**
 * Calls `callback` after `milliseconds`, which have no upper limit. Whenever the time is over, a positive result of
 * `extensionMs` extends it. Returns a function that stops the timer.
 */
export function startTimer(
  milliseconds: number,
  callback: () => void,
  extensionMs?: Extension,
  keepsProcess = true,
): () => void {
  let timer: ReturnType<typeof setTimeout>;
  let due: number | undefined;
  const start = (remaining: number) => {
    const onEnd = () => {
      if (remaining > TIMER_MAX_MS) return start(remaining - TIMER_MAX_MS);
      due ??= performance.now();
      const furtherMs = extensionMs?.(due) ?? 0;
      if (furtherMs > 0) start(furtherMs);
      else callback();
    };
    timer = setTimeout(onEnd, Math.min(remaining, TIMER_MAX_MS));
    if (!keepsProcess) timer.unref?.();
  };
  start(milliseconds);
  return () => clearTimeout(timer);
}

/** Something that ends when a signal aborts. */
export interface Follower {
  abort(reason: unknown): void;
}

/** Each signal has only one listener: Node.js warns of more than ten, and a set is cheaper to join and to leave. */
const followers = new WeakMap<AbortSignal, Set<Follower>>();

/** Returns those who abort with a signal. They have to leave the set when they end. */
export function followersOf(source: AbortSignal): Set<Follower> {
  const known = followers.get(source);
  if (known) return known;
  const created = new Set<Follower>();
  source.addEventListener("abort", () => created.forEach((follower) => follower.abort(source.reason)));
  followers.set(source, created);
  return created;
}

/** A controller whose signal also aborts as soon as one of `sources` does, until it is detached. */
export class LinkedAbortController extends AbortController {
  readonly #sources: AbortSignal[];

  constructor(sources: readonly (AbortSignal | undefined)[]) {
    super();
    this.#sources = sources.filter((source) => source !== undefined);
    const aborted = this.#sources.find((source) => source.aborted);
    if (aborted) this.abort(aborted.reason);
    else this.#sources.forEach((source) => followersOf(source).add(this));
  }

  detach(): void {
    for (const source of this.#sources) followers.get(source)?.delete(this);
  }
}

/** Returns the result of a promise; rejects with the reason of the signal if that aborts first. */
export function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = () => reject(signal.reason as Error);
    signal.addEventListener("abort", onAbort);
    if (signal.aborted) onAbort();
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", onAbort));
  });
}

/** Waits; rejects with the reason of the signal if that aborts first. For `extensionMs`, see {@link startTimer}. */
export async function sleep(milliseconds: number, signal?: AbortSignal, extensionMs?: Extension): Promise<void> {
  const controller = new LinkedAbortController([signal]);
  let stopTimer: (() => void) | undefined;
  const waiting = new Promise<void>((resolve) => (stopTimer = startTimer(milliseconds, resolve, extensionMs)));
  try {
    await unlessAborted(waiting, controller.signal);
  } finally {
    stopTimer?.();
    controller.detach();
  }
}

export interface Limits {
  signals: readonly (AbortSignal | undefined)[];
  timeoutMs: number;
  /** See {@link startTimer}. */
  extensionMs?: Extension;
  /** Whether the timer keeps the process running. Default: true. */
  keepsProcess?: boolean;
  /** Returns the reason of the signal after `timeoutMs`. */
  timeoutError: () => Error;
}

/** Runs `work` with a signal that aborts as soon as one of `signals` does, or after `timeoutMs`. */
export async function runWithin<T>(limits: Limits, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const controller = new LinkedAbortController(limits.signals);
  const onTimeout = () => controller.abort(limits.timeoutError());
  const stopTimer = startTimer(limits.timeoutMs, onTimeout, limits.extensionMs, limits.keepsProcess);
  try {
    controller.signal.throwIfAborted();
    return await work(controller.signal);
  } finally {
    stopTimer();
    controller.detach();
  }
}

/** Lets `check` run whenever somebody asks whether the signal has aborted, so that it can still abort the signal. */
export function checkWhenAsked(signal: AbortSignal, check: () => void): void {
  for (const name of ["aborted", "reason", "throwIfAborted"]) {
    const get = (): unknown => {
      check();
      return Reflect.get(AbortSignal.prototype, name, signal);
    };
    Object.defineProperty(signal, name, { get });
  }
}
