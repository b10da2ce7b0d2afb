// Text in files that people save. On Windows, they can begin with a byte order mark, or be in UTF-16.

/** Returns the text without its byte order mark. Without a mark, it is UTF-8. `label` is what errors call the file. */
export function decodeText(bytes: Uint8Array, label = "it"): string {
  const [first, second] = bytes;
  let encoding = "utf-8";
  if (first === 0xff && second === 0xfe) encoding = "utf-16le";
  if (first === 0xfe && second === 0xff) encoding = "utf-16be";
  const text = new TextDecoder(encoding).decode(bytes);
  if (text.includes("\0")) throw new Error(`${label} contains a zero byte: save the file as UTF-8`);
  return text;
}

/** Returns the message of an error without the path of its file: people mistake a secret for the path to one. */
export function problemOf(error: unknown): string {
  const { message, syscall } = error as NodeJS.ErrnoException;
  return syscall ? message.split(`, ${syscall}`)[0]! : message;
}
