// Refuses options that a call does not have. Ignoring them can be grave: `{ ephemeral: true }` would create a
// persistent znode, and `{ ifMzxid }` would write without a condition.

import { QuorateError } from "./errors.js";
import { OPERATIONS, type OptionNames } from "./option-names.js";
import type { Operation } from "./transaction.js";

/** Guesses that do not resemble the right option: the guess in lowercase, that option, and what to write. */
const GUESSES: readonly (readonly [guess: string, option: string, written: string])[] = [
  ["ephemeral", "mode", 'mode: "ephemeral"'],
  ["sequential", "mode", 'mode: "persistent_sequential"'],
  ["sequence", "mode", 'mode: "persistent_sequential"'],
  ["container", "mode", 'mode: "container"'],
  ["ttl", "ttlMs", 'mode: "ttl", ttlMs'],
  ["ttl", "sessionTimeoutMs", "sessionTimeoutMs"],
  ["ttl", "mzxid", 'create(path, data, { mode: "ttl", ttlMs })'],
  ["recursive", "parents", "parents"],
  ["makepath", "parents", "parents"],
  ["create", "upsert", "upsert"],
  ["prefix", "recursive", "recursive"],
  ["from", "after", "after"],
  ["wait", "timeoutMs", "timeoutMs"],
];

/** @internal `call` names the method for the error. */
export function checkOptions(call: string, options: unknown, known: OptionNames): void {
  if (options === undefined || options === null) return;
  if (typeof options !== "object") {
    throw new QuorateError("BAD_ARGUMENTS", `the last argument of ${call} has to be an object; ${listOf(known)}`);
  }
  for (const name of Object.keys(options)) {
    if (known.has(name) || Reflect.get(options, name) === undefined) continue;
    throw new QuorateError("BAD_ARGUMENTS", `${call} has no option \`${name}\`; ${adviceFor(name, known)}`);
  }
}

/** @internal */
export function checkOperation(operation: Operation): void {
  const found = Object.entries(OPERATIONS).find(([kind]) => kind in operation);
  if (found) checkOptions(`${found[0]} in a transaction`, operation, found[1]);
}

function adviceFor(name: string, known: OptionNames): string {
  const typed = name.toLowerCase().replace(/[-_]/g, "");
  const guess = GUESSES.find(([guess, option]) => guess === typed && known.has(option));
  const written = guess?.[2] ?? similarOption(typed, known);
  return written === undefined ? listOf(known) : `write \`${written}\``;
}

/** Finds `mzxid` for `ifMzxid`, and `timeoutMs` for `timeout`. Of several, the longest is the most specific. */
function similarOption(typed: string, known: OptionNames): string | undefined {
  const isSimilar = (option: string) => typed.includes(option.toLowerCase()) || option.toLowerCase().includes(typed);
  return [...known].filter(isSimilar).sort((one, other) => other.length - one.length)[0];
}

function listOf(known: OptionNames): string {
  return `it has ${[...known].join(", ")}`;
}
