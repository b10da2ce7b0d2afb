// Modal dialogs. Enter confirms, Escape cancels, and a failure is shown in the dialog, which keeps the input.

import { draw, h } from "./dom.js";
import { failure, notifyFailure } from "./parts.js";

/** @import { Child } from "./dom.js" */
/**
 * @template T
 * @typedef {object} Choice
 * @property {string} label
 * @property {(progress: (text: string) => void) => T | Promise<T>} run Its result is that of the dialog.
 * @property {boolean} [isDangerous] Enter does not choose it, unless the user is in a field.
 */

/**
 * Shows a dialog, and returns the result of the choice, or `undefined` if the user cancels. The last choice is the
 * main one.
 * @template T
 * @param {{ title: string, body: Child, choices?: Choice<T>[], isWide?: boolean }} options
 * @returns {Promise<T | undefined>}
 */
export function ask({ title, body, choices = [], isWide = false }) {
  /** @type {T | undefined} */
  let result;
  let isBusy = false;
  let work = Promise.resolve();
  const status = h.div({ class: "status", "aria-live": "polite" });

  /** @param {Choice<T> | undefined} choice */
  function choose(choice) {
    if (!isBusy) work = run(choice);
  }

  /** @param {Choice<T> | undefined} choice */
  async function run(choice) {
    isBusy = true;
    form.ariaBusy = "true";
    draw(status);
    try {
      result = await choice?.run((text) => draw(status, h.p({ class: "muted" }, text)));
      dialog.close();
    } catch (error) {
      if (dialog.open) draw(status, failure(error));
      else notifyFailure(error);
    }
    isBusy = false;
    form.ariaBusy = null;
  }

  const main = choices.at(-1);
  const others = choices.slice(0, -1).map((one) => h.button({ type: "button", onclick: () => choose(one) }, one.label));
  const cancel = h.button({ type: "button", onclick: () => choose(undefined) }, main ? "Cancel" : "Close");
  const confirm = main && h.button({ class: main.isDangerous ? "danger" : "primary" }, main.label);
  const content = h.div({ class: "body", tabindex: -1 }, body);
  const form = h.form(h.h2(title), content, status, h.footer(cancel, others, confirm));
  form.onsubmit = (event) => {
    event.preventDefault();
    choose(main);
  };
  form.onkeydown = (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey) && event.target instanceof HTMLTextAreaElement) {
      form.requestSubmit();
    }
  };
  const dialog = h.dialog({ class: isWide && "wide", "aria-label": title }, form);
  dialog.oncancel = (event) => {
    if (isBusy) event.preventDefault();
  };
  const opener = document.activeElement;
  document.body.append(dialog);
  dialog.showModal();
  // The keyboard has to reach a part that scrolls.
  new ResizeObserver(() => (content.tabIndex = content.scrollHeight > content.clientHeight ? 0 : -1)).observe(content);
  /** @type {HTMLElement | null} */
  const first = content.querySelector("[autofocus]");
  (first ?? (confirm && !main.isDangerous ? confirm : cancel)).focus();
  if (first instanceof HTMLInputElement && first.type === "text") first.setSelectionRange(first.value.length, 1e9);
  return new Promise((resolve) => {
    dialog.onclose = () => {
      dialog.remove();
      if (!opener?.isConnected) document.querySelector("main")?.focus();
      // A browser lets its user close even a busy dialog.
      resolve(work.then(() => result));
    };
  });
}
