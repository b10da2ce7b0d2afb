// The data of znodes: as bytes, as text, and as the HTTP API writes it in JSON.

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */
/** The data of a znode, which may be null. @typedef {Bytes | null} Data */
/** @typedef {{ data?: string | null, encoding?: Api.Encoding }} Encoded */

// A byte order mark is a part of the data.
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const NO_BYTES = new Uint8Array();

/** @param {string} text */
export const fromText = (text) => new TextEncoder().encode(text);

/** Returns the text; `undefined` if the bytes are not UTF-8 or contain control characters. @param {Bytes} bytes */
export function toText(bytes) {
  if (bytes.some((byte) => byte < 0x20 && byte !== 0x09 && byte !== 0x0a && byte !== 0x0d)) return undefined;
  try {
    return UTF8.decode(bytes);
  } catch {
    return undefined;
  }
}

/** @param {string} text */
export function fromBase64(text) {
  const characters = atob(text);
  const bytes = new Uint8Array(characters.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = characters.charCodeAt(at);
  return bytes;
}

/** @param {Bytes} bytes */
export function toBase64(bytes) {
  // The number of arguments of a call is limited.
  const STEP = 8192;
  let characters = "";
  for (let at = 0; at < bytes.length; at += STEP) characters += String.fromCharCode(...bytes.subarray(at, at + STEP));
  return btoa(characters);
}

/** @param {Encoded} encoded @returns {Data} */
export function decode({ data, encoding }) {
  if (data == null) return null;
  return encoding === "base64" ? fromBase64(data) : fromText(data);
}

/** @param {Data} bytes @returns {{ data: string | null, encoding: Api.Encoding }} */
export function encode(bytes) {
  const text = bytes && toText(bytes);
  return bytes && text === undefined
    ? { data: toBase64(bytes), encoding: "base64" }
    : { data: text ?? null, encoding: "utf8" };
}

/** @param {Data} one @param {Data} other */
export function areEqual(one, other) {
  if (!one || !other) return one === other;
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}

/** Lines of 16 bytes in hex; with `isDump`, also their offsets and characters. @param {Bytes} bytes */
export function toHex(bytes, isDump = false) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = [...bytes.subarray(at, at + 16)];
    const hex = row.map((byte) => byte.toString(16).padStart(2, "0")).join(" ");
    const characters = String.fromCharCode(...row.map((byte) => (byte >= 0x20 && byte < 0x7f ? byte : 0xb7)));
    lines.push(isDump ? `${at.toString(16).padStart(6, "0")}  ${hex.padEnd(47)}  ${characters}` : hex);
  }
  return lines.join("\n");
}

/** @param {string} text */
export function fromHex(text) {
  const digits = text.replace(/\s/g, "");
  const wrong = /[^0-9a-f]/i.exec(digits)?.[0];
  if (wrong) throw new Error(`“${wrong}” is not a hex digit: write each byte as two of 0 to 9 and a to f`);
  if (digits.length % 2 === 1) throw new Error("one hex digit is missing: each byte has two");
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}
