// Text in files that people save. On Windows, they can begin with a byte order mark, or be in UTF-16.

/** Returns the text without the mark. Without a mark, the zero byte in the first character shows UTF-16. */
export function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  const encoding = first === 0xff || second === 0 ? "utf-16le" : first === 0xfe || first === 0 ? "utf-16be" : "utf-8";
  return new TextDecoder(encoding).decode(bytes);
}

/** Returns the message of an error without the path of its file: people mistake a secret for the path to one. */
export function problemOf(error: unknown): string {
  const { message, syscall } = error as NodeJS.ErrnoException;
  return syscall ? message.split(`, ${syscall}`)[0]! : message;
}
