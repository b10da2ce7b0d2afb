// `Watch`: one stream of changes for a set of paths. It resumes without a gap after a lost connection, after a change
// of the set, and when a hidden tab, which closes its stream, is shown again.
//
// Without HTTP/2, all windows of a browser share six connections to a server, and a stream keeps one. So a page has
// one `Watch` at most, and that gives its stream up for short polls as soon as any answer is late.

import { Latest, sleep } from "../ui/timing.js";
import { connection, isProblem, noteZxid, onCondition, Problem, requestJson, requestLines } from "./request.js";

/** The limit of a stream. */
export const WATCHED_PATHS_MAX = 32;

const RETRY_MS = 1000;
/** Gateways usually send a line every 10 s. A stream that is silent for longer is replaced. */
const SILENCE_MS_MAX = 12_000;
/** How long polls replace the stream after a late answer. */
const POLLING_MS = 300_000;
/** The position of a poll advances after a second. */
const POLL_WAIT = "1200ms";
/** The time between two polls without events, in which the connection is free for others. */
const POLL_PAUSE_MS = 800;

/** The id of the events from a reset to the end of its state. It is no position. */
const WITHIN_STATE = "0x0-ffffffffffffffff";

const DENIED = new Problem({ code: "NO_AUTH", detail: "you may not read the watched znode" });

let pollingUntil = 0;

/**
 * @typedef {object} Listener
 * @property {(event: Api.Event, watchedPath: string) => void} onEvent
 * @property {() => void} onGap Changes are missing: read the present state.
 * @property {(problem: unknown) => void} [onState] Gets `undefined` while the stream is open.
 */

export class Watch {
  /** The position in the changes of each path; `undefined` for the present. @type {Map<string, string | undefined>} */
  #positions = new Map();
  /** The end of event ids, which tells whether the data was replaced. */
  #timeline = "";
  #isStreaming = false;
  #query;
  #listener;
  #streams;

  /**
   * @param {{ children?: boolean, recursive?: boolean, data?: boolean }} query
   * @param {Listener} listener @param {AbortSignal} signal
   */
  constructor(query, listener, signal) {
    this.#query = query;
    this.#listener = listener;
    this.#streams = new Latest(signal);
    document.addEventListener("visibilitychange", () => this.#restart(), { signal });
    onCondition(() => {
      if (connection.lateRequests === 0) return;
      pollingUntil = performance.now() + POLLING_MS;
      if (this.#isStreaming) this.#restart();
    }, signal);
  }

  /** The watched paths, oldest first. */
  get paths() {
    return [...this.#positions.keys()];
  }

  /**
   * Reports the changes of `path` after `zxid`. Without it, `onGap` is called as soon as the stream is open.
   * @param {string} path @param {string} [zxid]
   */
  add(path, zxid) {
    this.#positions.delete(path);
    this.#positions.set(path, zxid);
    this.#restart();
  }

  /** @param {string} path */
  remove(path) {
    if (this.#positions.delete(path)) this.#restart();
  }

  async #restart() {
    const signal = this.#streams.start();
    this.#isStreaming = false;
    // Several changes of the set cause one request.
    await sleep(0, signal);
    while (!signal.aborted && !document.hidden && this.#positions.size > 0) {
      this.#isStreaming = performance.now() >= pollingUntil;
      const problem = await (this.#isStreaming ? this.#stream(signal) : this.#poll(signal)).catch((error) =>
        error instanceof Problem ? error : lost(),
      );
      if (signal.aborted) return;
      if (!problem) continue;
      this.#listener.onState?.(problem);
      // After other failures, the same request would fail again: the history may have passed a position.
      if (!isProblem(problem, "UNREACHABLE", "UNAVAILABLE", "DEADLINE_EXCEEDED", "THROTTLED", "AUTH_FAILED")) {
        this.#forgetPositions();
        if (isProblem(problem, "NO_AUTH")) this.#listener.onGap();
      }
      await sleep(RETRY_MS, signal);
    }
  }

  #forgetPositions() {
    for (const path of this.paths) this.#positions.set(path, undefined);
    this.#timeline = "";
  }

  /** Reads one stream. Returns a problem unless it was only silent. @param {AbortSignal} outer */
  async #stream(outer) {
    const { query, take } = this.#resume(outer);
    const silence = new AbortController();
    let timer = 0;
    /** @type {AsyncGenerator<Api.Told[]>} */
    const stream = requestLines("v1/watch", { query, signal: AbortSignal.any([outer, silence.signal]) });
    try {
      for await (const lines of stream) {
        clearTimeout(timer);
        timer = setTimeout(() => silence.abort(), SILENCE_MS_MAX);
        if (!lines.every(take)) break;
      }
    } catch (error) {
      if (!silence.signal.aborted) throw error;
    } finally {
      clearTimeout(timer);
    }
    return silence.signal.aborted ? undefined : lost();
  }

  /** @param {AbortSignal} signal */
  async #poll(signal) {
    const { query, take } = this.#resume(signal);
    /** @type {Api.Events} */
    const { events, next, code, stale } = await requestJson("v1/watch", {
      query: { ...query, wait: POLL_WAIT },
      signal,
    });
    if (events.every(take) && next) take({ type: "bookmark", id: next, stale });
    if (code) return lost();
    if (events.length === 0) await sleep(POLL_PAUSE_MS, signal);
    return undefined;
  }

  /** The query of the next request, and a function that takes each line of its answer. @param {AbortSignal} signal */
  #resume(signal) {
    const paths = this.paths;
    const positions = [...this.#positions.values()];
    let hasGap = positions.includes(undefined);
    const query = { ...this.#query, path: paths, from: hasGap ? undefined : positions.join(",") + this.#timeline };
    let isDenied = false;
    /** Returns whether to go on. @param {Api.Told} line */
    const take = (line) => {
      if (signal.aborted || line.type === "end") return false;
      // With several paths, the page reads each of them, and shows which ones are denied.
      if (line.type === "bookmark") isDenied = line.stale === "NO_AUTH" && paths.length === 1;
      this.#listener.onState?.(isDenied ? DENIED : undefined);
      const id = line.id === WITHIN_STATE ? undefined : line.id;
      if (id) this.#advance(paths, id);
      if (line.zxid) noteZxid(line.zxid);
      if (line.type === "reset") {
        hasGap = true;
        this.#forgetPositions();
      }
      if ("path" in line && !line.initial) this.#listener.onEvent(line, line.watch ?? paths[0] ?? "/");
      if (hasGap && id) {
        hasGap = false;
        this.#listener.onGap();
      }
      return true;
    };
    return { query, take };
  }

  /** @param {string[]} paths @param {string} id A position for each path, then the timeline. */
  #advance(paths, id) {
    const [list = "", timeline] = id.split("-");
    const positions = list.split(",");
    paths.forEach((path, at) => this.#positions.set(path, positions[at] ?? list));
    this.#timeline = timeline ? `-${timeline}` : "";
  }
}

const lost = () => new Problem({ code: "UNREACHABLE", detail: "the connection to the server was lost" });
