// Tells whether a view follows the changes at this moment.

import { draw, h } from "./dom.js";
import { describe } from "./parts.js";

/** Returns the element, and the `onState` of a watch. */
export function liveBadge() {
  const element = h.span({ class: "live", role: "status" });
  /** @type {unknown} */
  let shown = null;
  /** @param {unknown} problem */
  function onState(problem) {
    if (problem === shown) return;
    shown = problem;
    const title = problem ? describe(problem) : "Changes appear as they happen";
    draw(
      element,
      h.span({ class: `badge dot ${problem ? "warn" : "good"}`, title }, problem ? "Reconnecting" : "Live"),
    );
  }
  return { element, onState };
}
