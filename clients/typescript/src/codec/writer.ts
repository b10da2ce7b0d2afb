// Writer: encodes protobuf messages one after the other into shared blocks of memory, because an array of its own
// costs more than the encoding of a short message. It does not check values.

/** Size of a block. A longer message gets a block of its own. */
const BLOCK_BYTES = 16 * 1024;

/** A tag and a varint of 64 bits. */
const FIELD_BYTES_MAX = 2 + 10;

export const WireType = { varint: 0, fixed64: 1, delimited: 2, fixed32: 5 } as const;

const encoder = new TextEncoder();

/** Converts between `bigint` and its bytes, which is faster than arithmetic. */
const word = new DataView(new ArrayBuffer(8));

export class Writer {
  #block = new Uint8Array(0);
  /** Where the present message begins and ends in the block. */
  #start = 0;
  #end = 0;

  /** Size of the present message. */
  get length(): number {
    return this.#end - this.#start;
  }

  /** Returns the present message, and begins the next one. */
  finish(): Uint8Array {
    const message = this.#block.subarray(this.#start, this.#end);
    if (this.#block.length > BLOCK_BYTES) {
      this.#block = new Uint8Array(0);
      this.#end = 0;
    }
    this.#start = this.#end;
    return message;
  }

  /** Leaves space at the end, which the caller fills in the finished message. */
  skip(bytes: number): void {
    this.#reserve(bytes);
    this.#end += bytes;
  }

  /** Appends bytes that are encoded already. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length);
    this.#block.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /** Writes an integer of up to 53 bits, with or without a sign. */
  integer(field: number, value: number): void {
    this.#tag(field, WireType.varint);
    this.#varint(value >>> 0, Math.floor(value / 2 ** 32) >>> 0);
  }

  uint64(field: number, value: bigint): void {
    this.#tag(field, WireType.varint);
    word.setBigUint64(0, value, true);
    this.#varint(word.getUint32(0, true), word.getUint32(4, true));
  }

  fixed64(field: number, value: bigint): void {
    this.#tag(field, WireType.fixed64);
    word.setBigUint64(0, value, true);
    for (let index = 0; index < 8; index++) this.#block[this.#end++] = word.getUint8(index);
  }

  bytes(field: number, value: Uint8Array): void {
    this.#tag(field, WireType.delimited);
    this.#varint(value.length, 0);
    this.raw(value);
  }

  string(field: number, value: string): void {
    // The encoder is slow for short texts, most of which are ASCII.
    if (!isAscii(value)) return this.bytes(field, encoder.encode(value));
    this.#tag(field, WireType.delimited);
    this.#varint(value.length, 0);
    this.#reserve(value.length);
    for (let index = 0; index < value.length; index++) this.#block[this.#end++] = value.charCodeAt(index);
  }

  /** Begins a field that is a message. Returns the argument of {@link Writer.endMessage}. */
  beginMessage(field: number): number {
    this.#tag(field, WireType.delimited);
    this.#end++;
    return this.length;
  }

  /** Writes the length before the message. If it needs more than the one byte left for it, moves the message. */
  endMessage(offset: number): void {
    const length = this.length - offset;
    const extraBytes = length < 0x80 ? 0 : Math.floor((31 - Math.clz32(length)) / 7);
    this.#reserve(extraBytes);
    const start = this.#start + offset;
    if (extraBytes > 0) this.#block.copyWithin(start + extraBytes, start, this.#end);
    this.#end = start - 1;
    this.#varint(length, 0);
    this.#end += length;
  }

  /** Writes a tag, and reserves space for a number after it. */
  #tag(field: number, type: number): void {
    this.#reserve(FIELD_BYTES_MAX);
    this.#varint((field << 3) | type, 0);
  }

  #varint(low: number, high: number): void {
    while (high !== 0 || low > 0x7f) {
      this.#block[this.#end++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    this.#block[this.#end++] = low;
  }

  #reserve(bytes: number): void {
    if (this.#end + bytes <= this.#block.length) return;
    const written = this.#block.subarray(this.#start, this.#end);
    // A long message gets spare space, so that it is not copied for each further field.
    const needed = written.length + bytes;
    this.#block = new Uint8Array(needed <= BLOCK_BYTES ? BLOCK_BYTES : needed + written.length + BLOCK_BYTES);
    this.#block.set(written);
    this.#start = 0;
    this.#end = written.length;
  }
}

function isAscii(text: string): boolean {
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) > 0x7f) return false;
  return true;
}
