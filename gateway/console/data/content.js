// What the data of a znode contains: text or other bytes, perhaps compressed.

import { fromHex, fromText, NO_BYTES, toHex, toText } from "./bytes.js";
import { isSnappyStream, openSnappy } from "./snappy.js";

/** @import { Bytes, Data } from "./bytes.js" */
/**
 * @typedef {object} Content
 * @property {Bytes} bytes After decompression.
 * @property {string | undefined} text The bytes as text, if they are text.
 * @property {"gzip" | "Snappy" | undefined} compression
 */
/** @typedef {{ text: string, isHex: boolean, toData: (text: string) => Promise<Bytes> }} Editable */

/** Larger content is not edited in the page, and only its start is shown: its layout would block the page. */
export const WHOLE_BYTES_MAX = 256 * 1024;
export const START_BYTES = 64 * 1024;

/** Data that expands to more is shown as it is stored. */
const OPENED_BYTES_MAX = 16 * 1024 * 1024;

/** @param {Data} data @returns {Promise<Content>} */
export async function openContent(data) {
  const stored = data ?? NO_BYTES;
  const plain = { bytes: stored, text: toText(stored), compression: undefined };
  if (plain.text !== undefined) return plain;
  try {
    const isGzip = stored[0] === 0x1f && stored[1] === 0x8b;
    const bytes = isGzip ? await pipe(stored, new DecompressionStream("gzip")) : openSnappy(stored, OPENED_BYTES_MAX);
    const text = toText(bytes);
    // Other data can be valid in Snappy's bare format by chance.
    return isGzip || isSnappyStream(stored) || text ? { bytes, text, compression: isGzip ? "gzip" : "Snappy" } : plain;
  } catch {
    return plain;
  }
}

/** @param {Bytes} bytes @param {CompressionStream | DecompressionStream} stream */
async function pipe(bytes, stream) {
  let size = 0;
  /** @type {TransformStream<Bytes, Bytes>} */
  const limit = new TransformStream({
    transform(chunk, controller) {
      size += chunk.length;
      if (size > OPENED_BYTES_MAX) controller.error(new Error("the content is too large"));
      else controller.enqueue(chunk);
    },
  });
  return new Uint8Array(
    await new Response(new Blob([bytes]).stream().pipeThrough(stream).pipeThrough(limit)).arrayBuffer(),
  );
}

/**
 * The content as the text of an editor, and the way back. A text area turns all line ends into `\n`, so text with mixed
 * line ends is edited in hex. `undefined` if the content cannot be edited in the page.
 * @param {Content} content
 * @returns {Editable | undefined}
 */
export function editable({ bytes, text, compression }) {
  const lineEnds = [...new Set(text?.match(/\r\n|\r|\n/g))];
  const isHex = text === undefined || lineEnds.length > 1;
  if (compression === "Snappy" || bytes.length > (isHex ? START_BYTES : WHOLE_BYTES_MAX)) return undefined;
  const lineEnd = lineEnds[0] ?? "\n";
  return {
    text: isHex ? toHex(bytes) : text.replaceAll(lineEnd, "\n"),
    isHex,
    async toData(edited) {
      const plain = isHex ? fromHex(edited) : fromText(edited.replaceAll("\n", lineEnd));
      return compression ? pipe(plain, new CompressionStream("gzip")) : plain;
    },
  };
}
