// `Watch`: one stream of changes for a set of paths. It resumes without a gap after a lost connection, after a change
// of the set, and when a hidden tab, which closes its stream, is shown again.

import { Latest, sleep } from "../ui/timing.js";
import { isProblem, noteZxid, Problem, requestLines } from "./request.js";

/** The limit of a stream. */
export const WATCHED_PATHS_MAX = 32;

const RETRY_MS = 1000;
/** Servers send a line at least every 15 s. A connection that is silent for longer is lost. */
const SILENCE_MS_MAX = 40_000;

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
    // Several changes of the set cause one request.
    await sleep(0, signal);
    while (!signal.aborted && !document.hidden && this.#positions.size > 0) {
      /** @type {unknown} */
      let problem = new Problem({ code: "UNREACHABLE", detail: "the connection to the server was lost" });
      await this.#read(signal).catch((error) => (problem = error instanceof Problem ? error : problem));
      if (signal.aborted) return;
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

  /** Reads one stream to its end. @param {AbortSignal} outer */
  async #read(outer) {
    const paths = this.paths;
    const positions = [...this.#positions.values()];
    let hasGap = positions.includes(undefined);
    const query = { ...this.#query, path: paths, from: hasGap ? undefined : positions.join(",") + this.#timeline };
    const silence = new AbortController();
    const expectLine = () => setTimeout(() => silence.abort(), SILENCE_MS_MAX);
    let timer = expectLine();
    /** @type {AsyncGenerator<Api.Told[]>} */
    const stream = requestLines("v1/watch", { query, signal: AbortSignal.any([outer, silence.signal]) });
    try {
      for await (const lines of stream) {
        clearTimeout(timer);
        timer = expectLine();
        for (const line of lines) {
          if (outer.aborted || line.type === "end") return;
          this.#listener.onState?.(undefined);
          if (line.id) this.#advance(paths, line.id);
          if (line.zxid) noteZxid(line.zxid);
          hasGap ||= line.type === "reset";
          if ("path" in line && !line.initial) this.#listener.onEvent(line, line.watch ?? paths[0] ?? "/");
          if (hasGap && line.id) {
            hasGap = false;
            this.#listener.onGap();
          }
        }
      }
    } finally {
      clearTimeout(timer);
    }
  }

  /** @param {string[]} paths @param {string} id A position for each path, then the timeline. */
  #advance(paths, id) {
    const [list = "", timeline] = id.split("-");
    const positions = list.split(",");
    paths.forEach((path, at) => this.#positions.set(path, positions[at] ?? list));
    this.#timeline = timeline ? `-${timeline}` : "";
  }
}
