// A file with a token, which another program replaces before the token expires. Only for Node.js.

import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { buffer } from "node:stream/consumers";

import { parseToken } from "./credentials.js";
import { QuorateError } from "./errors.js";
import type { TokenSource } from "./options.js";
import { decodeText, problemOf } from "./text.js";

/** No token is as long, even in UTF-16, so a large file is rejected without filling the memory. */
const READ_BYTES_MAX = 64 * 1024;

/**
 * Returns a value for the option `token`. The client reads the file each minute, and when a server rejects the token.
 * While the file is missing or empty, it keeps the last token. `label` is what errors call the file.
 */
export function tokenFile(path: string, label = `the token file ${path}`): TokenSource {
  let wasRead = false;
  return async () => {
    try {
      // Opening a pipe again, such as that of `<(command)` in a shell, would block for ever.
      if (wasRead && !(await stat(path)).isFile()) throw new Error("a pipe can be read only once");
      const bytes = await buffer(createReadStream(path, { end: READ_BYTES_MAX - 1 }));
      wasRead = true;
      return parseToken(decodeText(bytes));
    } catch (error) {
      throw new QuorateError("AUTH_FAILED", `cannot use ${label}: ${problemOf(error)}`);
    }
  };
}
