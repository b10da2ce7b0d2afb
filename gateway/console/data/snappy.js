// Opens Snappy: the bare format, its framing format, and the stream of snappy-java.

/** @import { Bytes } from "./bytes.js" */

const FRAMED = [0xff, 0x06, 0x00, 0x00, ...new TextEncoder().encode("sNaPpY")];
const JAVA = [0x82, ...new TextEncoder().encode("SNAPPY"), 0x00];

/** Whether the bytes begin with the mark of a stream. The bare format has none. @param {Bytes} bytes */
export const isSnappyStream = (bytes) => startsWith(bytes, FRAMED) || startsWith(bytes, JAVA);

/**
 * Throws if the bytes are not Snappy, or expand to more than `sizeMax`.
 * @param {Bytes} bytes @param {number} sizeMax
 */
export function openSnappy(bytes, sizeMax) {
  const input = new Input(bytes);
  /** @type {Bytes[]} */
  const blocks = [];
  let size = 0;
  const add = (/** @type {Bytes} */ block) => {
    size += block.length;
    blocks.push(block);
  };
  if (startsWith(bytes, FRAMED)) {
    while (!input.isAtEnd) {
      const type = input.number(1);
      // Chunks with data begin with a checksum.
      const content = input.take(input.number(3)).subarray(4);
      if (type <= 1) add(type === 0 ? openBlock(content, sizeMax - size) : content);
    }
  } else if (startsWith(bytes, JAVA)) {
    input.take(16);
    while (!input.isAtEnd) {
      const length = input.take(4).reduce((sum, byte) => sum * 256 + byte);
      add(openBlock(input.take(length), sizeMax - size));
    }
  } else {
    add(openBlock(bytes, sizeMax));
  }
  const whole = new Uint8Array(size);
  for (const block of blocks.reverse()) whole.set(block, (size -= block.length));
  return whole;
}

/** @param {Bytes} block @param {number} sizeMax */
function openBlock(block, sizeMax) {
  const input = new Input(block);
  let size = 0;
  for (let weight = 1, byte = 0x80; byte >= 0x80; weight *= 128) {
    byte = input.number(1);
    size += (byte & 0x7f) * weight;
  }
  if (!(size <= sizeMax)) throw new Error("the content is too large");
  const output = new Uint8Array(size);
  let end = 0;
  while (!input.isAtEnd) {
    const tag = input.number(1);
    const [kind, high] = [tag & 3, tag >> 2];
    if (kind === 0) {
      const literal = input.take(1 + (high < 60 ? high : input.number(high - 59)));
      output.set(literal, end);
      end += literal.length;
      continue;
    }
    const length = kind === 1 ? 4 + (high & 7) : 1 + high;
    const distance = kind === 1 ? (high >> 3) * 256 + input.number(1) : input.number(kind === 2 ? 2 : 4);
    if (distance === 0 || distance > end || end + length > size) throw new Error("a copy is outside of the content");
    // A copy may overlap its own result.
    for (const stop = end + length; end < stop; end++) output[end] = output[end - distance] ?? 0;
  }
  if (end !== size) throw new Error("the content is cut off");
  return output;
}

/** @param {Bytes} bytes @param {number[]} start */
const startsWith = (bytes, start) => start.every((byte, at) => bytes[at] === byte);

class Input {
  #bytes;
  #at = 0;

  /** @param {Bytes} bytes */
  constructor(bytes) {
    this.#bytes = bytes;
  }

  get isAtEnd() {
    return this.#at === this.#bytes.length;
  }

  /** @param {number} length */
  take(length) {
    if (length > this.#bytes.length - this.#at) throw new Error("the data is cut off");
    return this.#bytes.subarray(this.#at, (this.#at += length));
  }

  /** A number in little endian. @param {number} length */
  number(length) {
    return this.take(length).reduceRight((sum, byte) => sum * 256 + byte);
  }
}
