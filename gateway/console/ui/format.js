// Numbers, sizes and times in words.

const NUMBER = new Intl.NumberFormat("en");
const ROUNDED = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

/** `1,204` @param {number} value */
export const number = (value) => NUMBER.format(value);

/** `1.25` @param {number} value */
export const rounded = (value) => (value < 1000 ? ROUNDED.format(value) : number(Math.round(value)));

/** `1 znode`, `3 znodes` @param {number} value @param {string} one @param {string} [many] */
export const count = (value, one, many = `${one}s`) => `${number(value)} ${value === 1 ? one : many}`;

/** `12 bytes`, `1.5 MiB` @param {number} bytes */
export function size(bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), 4);
  return power === 0 ? count(bytes, "byte") : `${rounded(bytes / 1024 ** power)} ${"KMGT"[power - 1]}iB`;
}

/** `0.4 ms`, `12 s`, `3 h` @param {number} ms */
export function duration(ms) {
  if (ms < 1000) return `${rounded(ms)} ms`;
  const seconds = Math.round(ms / 1000);
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 2 * 86_400 ? `${Math.floor(seconds / 3600)} h` : `${number(Math.floor(seconds / 86_400))} days`;
}

/** `3 min ago` @param {number} timeMs */
export function ago(timeMs) {
  const ms = Date.now() - timeMs;
  return ms < 5000 ? "just now" : `${duration(ms)} ago`;
}

/** `2026-03-01 14:08:35`, in the browser's time zone. @param {number} timeMs */
export function time(timeMs) {
  const local = new Date(timeMs - new Date(timeMs).getTimezoneOffset() * 60_000);
  return local.toISOString().slice(0, 19).replace("T", " ");
}

/** The start of a long text. @param {string} text @param {number} lengthMax */
export const clip = (text, lengthMax) => (text.length > lengthMax ? `${text.slice(0, lengthMax)}…` : text);

/** Makes a sentence of a server's message. @param {string} text */
export const sentence = (text) => text.replace(/^[a-z]/, (first) => first.toUpperCase()).replace(/(?<![.?…])$/, ".");
