// The frame of a screen that reads its content again and again.

import { isOutage } from "../api/request.js";
import { draw, h } from "../ui/dom.js";
import { failure, loading } from "../ui/parts.js";
import { poll } from "../ui/timing.js";

/** @import { Child } from "../ui/dom.js" */

const INTERVAL_MS = 2000;

/**
 * Shows the results of `read`. After a failure, the last result stays below the message. Returns a function that reads
 * again at once.
 * @param {HTMLElement} root @param {Child} head @param {() => Promise<Child>} read @param {AbortSignal} signal
 */
export function page(root, head, read, signal, intervalMs = INTERVAL_MS) {
  const [status, content] = [h.div(), h.div({ class: "stack" }, loading())];
  root.append(h.div({ class: "page" }, h.div({ class: "row toolbar" }, head), status, content));
  let hasContent = false;
  async function update() {
    try {
      draw(content, await read());
      draw(status);
      hasContent = true;
    } catch (error) {
      if (!hasContent) draw(content);
      // The console's frame tells about an outage.
      draw(status, !isOutage(error) && failure(error));
    }
  }
  return poll(update, intervalMs, signal);
}
