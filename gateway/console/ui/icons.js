// Icons: strokes on a grid of 16 by 16.

import { svg } from "./dom.js";

const STROKES = {
  chevron: "m6 3.5 4.5 4.5-4.5 4.5",
  check: "m3 8.5 3.5 3.5 6.5-8",
  close: "m4 4 8 8m0-8-8 8",
  plus: "M8 3v10M3 8h10",
  star: "m8 1.8 1.9 4 4.3.6-3.1 3 .7 4.4L8 11.7l-3.8 2.1.7-4.4-3.1-3 4.3-.6z",
  search: "M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9m3.3 7.8L14 14",
  edit: "m10.5 2.5 3 3L6 13l-3.5.5L3 10z",
  trash: "M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.6 9h6.8l.6-9",
  lock: "M3.5 7.5h9v6h-9zm2 0V5a2.5 2.5 0 0 1 5 0v2.5",
  bolt: "M9 1.5 3.5 9H8l-1 5.5L12.5 7H8z",
  warning: "M8 2 1.5 13.5h13zm0 4.5v3m0 2v.1",
  user: "M8 2.5a2.7 2.7 0 1 0 0 5.4 2.7 2.7 0 0 0 0-5.4M2.8 14c.5-5 9.9-5 10.4 0",
  theme: "M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2v12m0-9 4-1.2M8 8l5.6-1.7M8 11l5.7-1.7",
  keys: "M1.5 4h13v8h-13zm3 2.7h.1m2.2 0h.1m2.2 0h.1m2.2 0h.1M5 9.5h6",
};

/** A decoration beside a text or a label. @param {keyof typeof STROKES} name */
export function icon(name) {
  return svg.svg(
    { class: `icon ${name}`, viewBox: "0 0 16 16", "aria-hidden": "true" },
    svg.path({ d: STROKES[name] }),
  );
}
