// `Charts`: the last hour of the servers, with a line for each. The servers keep the samples, so every visit has them.

import { draw, h, svg } from "../ui/dom.js";
import * as format from "../ui/format.js";
import { oncePerFrame } from "../ui/timing.js";

/**
 * @typedef {object} Measure
 * @property {Exclude<keyof Api.ServerSample, "time_ms">} key
 * @property {string} title
 * @property {(value: number) => string} show
 */

const MINUTE_MS = 60_000;
const KEPT_MS = 60 * MINUTE_MS;
const SAMPLE_MS = 10_000;
/** The time axis is the shortest of these that has all samples: its minutes, and those between two labels. */
const SPANS = /** @type {const} */ ([
  [5, 1],
  [10, 2],
  [20, 5],
  [40, 10],
  [60, 15],
]);
/** The styles have this many kinds of lines. */
const LINE_KINDS = 7;

/** @type {Measure[]} */
const MEASURES = [
  { key: "reads_per_second", title: "Reads per second", show: format.rounded },
  { key: "writes_per_second", title: "Writes per second", show: format.rounded },
  { key: "commit_ms", title: "Time of a commit", show: format.duration },
  { key: "memory_bytes", title: "Memory of znodes", show: format.size },
  { key: "disk_available_bytes", title: "Free disk space", show: format.size },
  { key: "cpu_percent", title: "Processor, 100 % is one core", show: (value) => `${format.rounded(value)} %` },
  { key: "znodes", title: "Znodes", show: format.rounded },
  { key: "streams", title: "Streams of clients", show: format.rounded },
  { key: "watches", title: "Watches", show: format.rounded },
];

/** @param {number} place */
const lineClass = (place) => `line kind-${place % LINE_KINDS}`;

/** A piece of a server's line. @param {number} place The server's, among all. */
export function swatch(place) {
  const line = svg.path({ class: lineClass(place), d: "M1 4H19" });
  return svg.svg({ class: "swatch", viewBox: "0 0 20 8", "aria-hidden": "true" }, line);
}

export class Charts {
  element = h.div({ class: "charts", "data-key": "charts" });
  /** @type {{ id: number, isAbsent: boolean, aheadMs: number, samples: Api.ServerSample[] }[]} */
  #lines = [];
  #addedAt = -Infinity;
  /** @type {number | undefined} The time that the user points at, in all charts. */
  #pointedMs;
  #drawSoon = oncePerFrame(() => this.#draw());

  /** How much history the next answer needs. */
  get missingMs() {
    return Math.round(Math.min(KEPT_MS, Date.now() - this.#addedAt + 2 * SAMPLE_MS));
  }

  /** A server that is gone keeps its line. @param {Api.Server[]} servers */
  add(servers) {
    const before = this.#lines;
    this.#lines = servers.map(({ server_id: id, figures, history }) => {
      const known = before.find((line) => line.id === id);
      const start = history[0]?.time_ms ?? Infinity;
      const samples = [...(known?.samples.filter(({ time_ms: time }) => time < start) ?? []), ...history];
      const aheadMs = figures?.clock_ahead_ms ?? known?.aheadMs ?? 0;
      return { id, isAbsent: !figures, aheadMs, samples: samples.slice(-KEPT_MS / SAMPLE_MS) };
    });
    // A server that answers again has samples of the time between.
    const isBack = before.some((old) => old.isAbsent && this.#lines.some((now) => now.id === old.id && !now.isAbsent));
    this.#addedAt = isBack ? -Infinity : Date.now();
    this.#draw();
  }

  #draw() {
    const times = this.#lines.flatMap(({ samples, aheadMs }) => samples.map(({ time_ms: time }) => time - aheadMs));
    if (times.length === 0) {
      return draw(this.element, h.p({ class: "muted" }, "The first samples follow within ten seconds."));
    }
    const end = Math.max(...times);
    const first = Math.min(...times);
    const [minutes, step] = SPANS.find(([minutes]) => end - first <= minutes * MINUTE_MS) ?? SPANS[4];
    const axis = { start: end - minutes * MINUTE_MS, end, stepMs: step * MINUTE_MS };
    return draw(
      this.element,
      MEASURES.map((measure) => this.#chart(measure, axis)),
    );
  }

  /** @param {Measure} measure @param {{ start: number, end: number, stepMs: number }} axis */
  #chart({ key, title, show }, { start, end, stepMs }) {
    const lines = this.#lines.map(({ id, aheadMs, samples }) => {
      const points = samples.flatMap(({ time_ms: time, [key]: value }) =>
        value === null || time - aheadMs < start ? [] : [{ time: time - aheadMs, value }],
      );
      return { id, points };
    });
    const top = roundUp(Math.max(0, ...lines.flatMap(({ points }) => points.map(({ value }) => value))), show);
    const x = (/** @type {number} */ time) => ((100 * (time - start)) / (end - start)).toFixed(2);
    const y = (/** @type {number} */ value) => (100 - (100 * value) / top).toFixed(1);
    const paths = lines.map(({ points }, place) => {
      const steps = points.map(({ time, value }, at) => {
        const follows = time - (points[at - 1]?.time ?? 0) < 2.5 * SAMPLE_MS;
        return follows ? `L${x(time)} ${y(value)}` : `M${x(time)} ${y(value)}h0`;
      });
      return svg.path({ class: lineClass(place), d: steps.join("") });
    });
    const levels = [0, top / 2, top].flatMap((value) => [
      svg.line({ x2: "100%", y1: `${y(value)}%`, y2: `${y(value)}%` }),
      svg.text({ class: "level", x: -6, y: `${y(value)}%` }, value === 0 ? "0" : show(value)),
    ]);
    const labels = [];
    for (let time = Math.ceil(start / stepMs) * stepMs; time <= end; time += stepMs) {
      labels.push(svg.text({ x: `${x(time)}%`, y: "100%", dy: 16 }, format.time(time).slice(11, 16)));
    }
    const pointed = this.#pointedMs && Math.max(start, this.#pointedMs);
    const legend = lines.map(({ id, points }, place) => {
      // Each server takes its samples at its own moments.
      const [time, reach] = pointed ? [pointed, SAMPLE_MS / 2] : [end, 1.5 * SAMPLE_MS];
      const point = points.findLast((one) => Math.abs(one.time - time) <= reach);
      return h.li(h.span(swatch(place), `Server ${id}`), " ", h.strong(point ? show(point.value) : "–"));
    });
    const point = (/** @type {number | undefined} */ time) => {
      this.#pointedMs = time && Math.min(end, Math.max(start, time));
      this.#drawSoon();
    };
    const plot = svg.svg(
      {
        class: "plot",
        role: "img",
        "aria-label": `${title}: the arrow keys choose a time`,
        tabindex: 0,
        onpointermove: (/** @type {PointerEvent & { currentTarget: SVGSVGElement }} */ event) => {
          const { left, width } = event.currentTarget.getBoundingClientRect();
          point(start + ((end - start) * (event.clientX - left)) / width);
        },
        onkeydown: (/** @type {KeyboardEvent} */ { key }) => {
          const steps = { ArrowLeft: -1, ArrowRight: 1 }[key];
          if (steps) point((this.#pointedMs ?? end) + (steps * (end - start)) / 30);
        },
        onpointerleave: () => point(undefined),
        onblur: () => point(undefined),
      },
      svg.g(levels, labels),
      svg.svg({ viewBox: "0 0 100 100", preserveAspectRatio: "none" }, paths),
      !!pointed && svg.line({ class: "pointed", x1: `${x(pointed)}%`, x2: `${x(pointed)}%`, y2: "100%" }),
    );
    return h.div(
      { class: "card chart", role: "group", "aria-label": title },
      h.div(
        { class: "row" },
        h.h3({ class: "grow" }, title),
        h.small(pointed ? format.time(pointed).slice(11) : "now"),
      ),
      plot,
      h.ul(legend),
    );
  }
}

/** The top of an axis: a round number whose half is round, too. @param {number} value @param {Measure["show"]} show */
function roundUp(value, show) {
  if (value === 0) return 2;
  const unit = show === format.size ? 1024 ** Math.floor(Math.log2(value) / 10) : 1;
  const power = unit * 10 ** Math.floor(Math.log10(value / unit));
  return power * ([2, 4, 6, 8].find((factor) => factor * power >= value) ?? 10);
}
