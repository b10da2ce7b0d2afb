// OptionChecker: warns of options that a call does not have. Such a mistake is otherwise silent, and can be grave:
// `{ ephemeral: true }` creates a persistent znode, and `{ ifMzxid }` writes without a condition.
//
// It is no error, because programs that pass further properties have to keep working.

import { OPERATIONS, type OptionNames } from "./option-names.js";
import type { Logger } from "./options.js";
import type { Operation } from "./transaction.js";

/** A client gives each warning once, and no more than these, because the names may come from data. */
const WARNINGS_MAX = 100;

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

/** @internal */
export class OptionChecker {
  readonly #logger: Logger;
  readonly #warnings = new Set<string>();

  constructor(logger: Logger = console) {
    this.#logger = logger;
  }

  /** `call` names the method for the warning. */
  check(call: string, options: unknown, known: OptionNames): void {
    if (options === undefined || options === null) return;
    if (typeof options !== "object") {
      this.#warn(`${call} ignores its last argument, which has to be an object; ${listOf(known)}`);
      return;
    }
    for (const name of Object.keys(options)) {
      if (known.has(name) || Reflect.get(options, name) === undefined) continue;
      this.#warn(`${call} ignores the unknown option \`${name}\`; ${adviceFor(name, known)}`);
    }
  }

  checkOperation(operation: Operation): void {
    const found = Object.entries(OPERATIONS).find(([kind]) => kind in operation);
    if (found) this.check(`${found[0]} in a transaction`, operation, found[1]);
  }

  #warn(message: string): void {
    if (this.#warnings.has(message) || this.#warnings.size >= WARNINGS_MAX) return;
    this.#warnings.add(message);
    this.#logger.warn(message);
  }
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
