// The sign in the header that tells every user how the ensemble is.

import { onCondition } from "../api/request.js";
import { h } from "../ui/dom.js";
import { connectionTrouble, signView } from "../ui/live.js";

/** @param {AbortSignal} signal @param {() => void} onChange */
export function healthSign(signal, onChange) {
  onCondition(onChange, signal);
  function view() {
    const sign = connectionTrouble() ?? { tone: "good", text: "Serving", title: "The server accepts writes." };
    return h.span({ class: "health", role: "status", "aria-label": "Health" }, signView(sign));
  }
  return { view, refresh() {} };
}
