// Reader: decodes the fields of a protobuf message. It throws if the message is malformed.

import { WireType } from "./writer.js";

/** The last number that was read. Converting its bytes to `bigint` is faster than arithmetic. */
const word = new DataView(new ArrayBuffer(8));

/** Memory besides its own that the data of a znode may keep in use: the rest of a reply, but no long batch. */
const RETAINED_BYTES_MAX = 512;

export class Reader {
  #position = 0;
  /** End of the innermost message. */
  #end: number;
  /** Wire type of the present field. */
  #type = 0;

  constructor(private readonly source: Uint8Array) {
    this.#end = source.length;
  }

  /** Returns the number of the next field, whose value has to be read or skipped; 0 at the end of the message. */
  nextField(): number {
    if (this.#position === this.#end) return 0;
    const tag = this.#varint();
    if (tag < 8) throw new Error("the reply has a field without a number");
    this.#type = tag & 7;
    return tag >>> 3;
  }

  uint32(): number {
    this.#expect(WireType.varint);
    return this.#varint();
  }

  int32(): number {
    return this.uint32() | 0;
  }

  /** Reads an `uint64` that is known to have at most 53 bits. */
  uint53(): number {
    return this.uint32() + word.getUint32(4, true) * 2 ** 32;
  }

  uint64(): bigint {
    word.setUint32(0, this.uint32(), true);
    return word.getBigUint64(0, true);
  }

  int64(): bigint {
    word.setUint32(0, this.uint32(), true);
    return word.getBigInt64(0, true);
  }

  fixed64(): bigint {
    this.#expect(WireType.fixed64);
    const start = this.#advance(8);
    for (let index = 0; index < 8; index++) word.setUint8(index, this.source[start + index]!);
    return word.getBigUint64(0, true);
  }

  /** Returns a view if that keeps little else in memory, and otherwise a copy. */
  bytes(): Uint8Array {
    const length = this.#length();
    const { buffer, byteOffset } = this.source;
    const view = new Uint8Array(buffer, byteOffset + this.#advance(length), length);
    return buffer.byteLength - length <= RETAINED_BYTES_MAX ? view : view.slice();
  }

  /** Reads a field that is a message. `read` has to read all its fields. */
  message<T>(read: (reader: Reader) => T): T {
    const outerEnd = this.#end;
    const start = this.#advance(this.#length());
    this.#end = this.#position;
    this.#position = start;
    const message = read(this);
    this.#end = outerEnd;
    return message;
  }

  skip(): void {
    if (this.#type === WireType.varint) this.#varint();
    else if (this.#type === WireType.fixed64) this.#advance(8);
    else if (this.#type === WireType.fixed32) this.#advance(4);
    else this.#advance(this.#length());
  }

  #length(): number {
    this.#expect(WireType.delimited);
    return this.#varint();
  }

  /** Returns the lower 32 bits of a varint, and leaves the upper ones in `word`. */
  #varint(): number {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 64; shift += 7) {
      const byte = this.source[this.#advance(1)]!;
      const bits = byte & 0x7f;
      if (shift < 32) low |= bits << shift;
      if (shift === 28) high = bits >>> 4;
      else if (shift > 28) high |= bits << (shift - 32);
      if (byte < 0x80) {
        word.setInt32(4, high, true);
        return low >>> 0;
      }
    }
    throw new Error("the reply has a number of more than 64 bits");
  }

  /** Passes over some bytes, and returns the position of the first. */
  #advance(bytes: number): number {
    const start = this.#position;
    if (start + bytes > this.#end) throw new Error("the reply ends within a field");
    this.#position = start + bytes;
    return start;
  }

  #expect(type: number): void {
    if (this.#type !== type) throw new Error("the reply has a field of the wrong type");
  }
}
