// The framing of gRPC: each message has a prefix with a flag for compression, and with its length.

import { Code, ConnectError } from "@connectrpc/connect";

export const PREFIX_BYTES = 5;

const MESSAGE_BYTES_MAX = 64 * 1024 * 1024;

/** Returns a message with its prefix. */
export function frame(message: Uint8Array): Uint8Array {
  const framed = Buffer.allocUnsafe(PREFIX_BYTES + message.length);
  framed.set(message, PREFIX_BYTES);
  framed[0] = 0;
  framed.writeUInt32BE(message.length, 1);
  return framed;
}

/** Splits the data of a reply into messages. */
export class MessageReader {
  /** The start of a prefix that continues in the next chunk. */
  #prefix?: Buffer;
  /** A message that continues in the next chunk. */
  #message?: Buffer;
  #receivedBytes = 0;

  /** Whether the data so far ends within a message or its prefix. */
  get isWithinMessage(): boolean {
    return this.#prefix !== undefined || this.#message !== undefined;
  }

  /** Returns the messages that end in this chunk. They can be views of the chunk. */
  read(received: Buffer): Buffer[] {
    const chunk = this.#prefix ? Buffer.concat([this.#prefix, received]) : received;
    const messages: Buffer[] = [];
    let position = this.#message ? this.#continue(this.#message, chunk, 0, messages) : 0;
    while (chunk.length - position >= PREFIX_BYTES) {
      const length = messageBytes(chunk, position);
      position += PREFIX_BYTES;
      if (position + length <= chunk.length) messages.push(chunk.subarray(position, (position += length)));
      else position = this.#continue(Buffer.allocUnsafe(length), chunk, position, messages);
    }
    this.#prefix = position < chunk.length ? chunk.subarray(position) : undefined;
    return messages;
  }

  /** Copies the next part of a message from the chunk. Returns the position after this part. */
  #continue(message: Buffer, chunk: Buffer, position: number, messages: Buffer[]): number {
    const copied = chunk.copy(message, this.#receivedBytes, position);
    const isComplete = this.#receivedBytes + copied === message.length;
    if (isComplete) messages.push(message);
    this.#message = isComplete ? undefined : message;
    this.#receivedBytes = isComplete ? 0 : this.#receivedBytes + copied;
    return position + copied;
  }
}

/** Returns the length of the message after the prefix at this position. */
function messageBytes(chunk: Buffer, position: number): number {
  const length = chunk.readUInt32BE(position + 1);
  if (chunk[position] !== 0) throw new ConnectError("the reply is compressed", Code.Internal);
  if (length > MESSAGE_BYTES_MAX) throw new ConnectError(`the reply has ${length} bytes`, Code.ResourceExhausted);
  return length;
}
