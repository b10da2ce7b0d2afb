// Fields for whole numbers and for sizes. They are text fields: a browser's number field drops the letters that are
// typed into it, which would make 2 bytes of `2GiB`.

import { h } from "./dom.js";

/** The units of the command line. */
const UNITS = Object.entries({ GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, B: 1 });

/**
 * The number in a field. Throws if the text is anything else.
 * @param {HTMLInputElement} input @param {string} advice What the user may write.
 */
export function numberOf(input, advice) {
  const text = input.value.trim();
  const isSize = "size" in input.dataset;
  const [name, unit] = (isSize && UNITS.find(([name]) => text.endsWith(name))) || ["", 1];
  const digits = text.slice(0, text.length - name.length);
  if (!/^\+?\d+$/.test(digits)) throw new Error(`“${text}” is not a ${isSize ? "size" : "whole number"}: ${advice}`);
  if (!Number.isSafeInteger(Number(digits) * unit)) throw new Error(`“${text}” is too large: ${advice}`);
  return Number(digits) * unit;
}

/** @param {number | null | undefined} value @param {import("./dom.js").Properties} [properties] */
export function numberInput(value, properties) {
  return h.input({ inputmode: "numeric", autocomplete: "off", spellcheck: "false", value, ...properties });
}

/** A field for a limit, which is empty for no limit. @param {number | null | undefined} value */
export function limitInput(value, isSize = false) {
  if (!isSize) return numberInput(value, { placeholder: "no limit" });
  const [name, unit] = (value && UNITS.find(([, unit]) => unit > 1 && value % unit === 0)) || ["", 1];
  const text = value == null ? null : `${value / unit}${name}`;
  return numberInput(null, { value: text, inputmode: "text", "data-size": true, placeholder: "no limit, or as 64MiB" });
}

/** `null` for no limit. Throws like `numberOf`. @param {HTMLInputElement} input */
export function limitOf(input) {
  if (["", "none"].includes(input.value.trim())) return null;
  const examples = "size" in input.dataset ? "5000, 64KiB, 100MiB or 2GiB" : "1000";
  return numberOf(input, `write ${examples}, or nothing for no limit`);
}
