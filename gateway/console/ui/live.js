// Tells whether what the page shows is up to date: for one view that follows changes, and for the whole page.

import { connection, isProblem, onCondition } from "../api/request.js";
import { draw, h } from "./dom.js";
import * as format from "./format.js";
import { describe, manual, note } from "./parts.js";

/** @typedef {{ tone: import("./parts.js").Tone, text: string, title: string }} Sign */

/** What is wrong with the connection or with its server, if anything. @returns {Sign | undefined} */
export function connectionTrouble() {
  const { isReached, unready, lateRequests } = connection;
  if (!isReached) return { tone: "bad", text: "No answer", title: "The server does not answer." };
  if (unready) return { tone: "bad", text: "No writes", title: format.sentence(unready) };
  if (lateRequests > 0) return { tone: "warn", text: "Waiting", title: "An answer of the server is late." };
  return undefined;
}

/** @param {Sign} sign */
export const signView = ({ tone, text, title }) => h.span({ class: `badge dot ${tone}`, title }, text);

/** Returns the element, and the `onState` of a watch. @param {AbortSignal} signal */
export function liveBadge(signal) {
  const element = h.span({ class: "live", role: "status" });
  /** @type {unknown} `null` until the watch has reported. */
  let problem = null;
  function update() {
    const trouble = connectionTrouble();
    const text = isProblem(problem, "NO_AUTH") ? "No access" : "Reconnecting";
    if (problem) draw(element, signView({ tone: "warn", text, title: describe(problem) }));
    else if (trouble) draw(element, signView({ ...trouble, tone: "warn", text: "May be out of date" }));
    else if (problem === null) draw(element);
    else draw(element, signView({ tone: "good", text: "Live", title: "Changes appear as they happen" }));
  }
  /** @param {unknown} next */
  function onState(next) {
    if (next === problem) return;
    problem = next;
    update();
  }
  onCondition(update, signal);
  update();
  return { element, onState };
}

/** The line below the header, while the page shows an old state. @param {AbortSignal} signal */
export function outageBanner(signal) {
  const element = h.div({ id: "outage", role: "status" });
  onCondition(() => {
    const { isReached, unready, originRefusal } = connection;
    const stale = unready && [
      h.strong("This is the last known state, which may be out of date. "),
      `${format.sentence(unready)} `,
      manual("operating/trouble.md", "Read more"),
    ];
    const trouble = stale || (originRefusal && format.sentence(originRefusal));
    const text = isReached ? trouble : "The server does not answer, so this page may be out of date. Trying again…";
    draw(element, text && note("bad", text));
  }, signal);
  return element;
}
