// Recognizes JSON, YAML and XML, and finds their tokens and mistakes. Values are never parsed into numbers, which would
// lose digits.

import { xmlMistake } from "./xml.js";
import { yamlMistake } from "./yaml.js";

/** @typedef {{ kind?: string, text: string }} Token */

const JSON_TOKENS = /(?<key>"(?:[^"\\]|\\.)*"(?=\s*:))|(?<string>"(?:[^"\\]|\\.)*")|(?<literal>[\w.+-]+)/g;
const YAML_TOKENS =
  /(?<comment>(?<=^|\s)#.*)|(?<key>(?<=^[ \t-]{0,80})[\w"'./][^:#\n]{0,200}(?=:(?:\s|$)))|(?<string>(?<=[:-] )["'].*["'])|(?<literal>(?<=[:-] )(?:-?\d[\d.]*|true|false|null)$)/gm;

/** Returns why the text is not JSON; `undefined` if it is JSON. @param {string} text */
export function jsonError(text) {
  try {
    JSON.parse(text);
    return undefined;
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}

/** @param {string} text @returns {"json" | "yaml" | "text"} */
export function syntaxOf(text) {
  if (/^\s*[[{]/.test(text) && !jsonError(text)) return "json";
  // A licence can come before the first key.
  const lines = text.split("\n", 200).filter((line) => /^[^\s#]/.test(line));
  const isYaml =
    lines.length > 0 &&
    text.trim().includes("\n") &&
    lines.every((line) => /^(---|-\s|-$|![\w!]|[\w"'./-]+:(\s|$))/.test(line));
  return isYaml ? "yaml" : "text";
}

/**
 * Warns of a change that breaks a value. Only a value that was valid counts, so plain text and templates never do.
 * @param {string} before @param {string} after
 */
export function breakage(before, after) {
  const warning = (/** @type {string} */ name, /** @type {string | undefined} */ reason) => {
    return reason && `The value was ${name}, but the new one is not: ${reason}`;
  };
  if (syntaxOf(before) === "json") return warning("JSON", jsonError(after));
  const isXml = /^\s*</.test(before);
  const mistakeIn = isXml ? xmlMistake : yamlMistake;
  const mistake = (isXml || syntaxOf(before) === "yaml") && !mistakeIn(before) && mistakeIn(after);
  if (!mistake) return undefined;
  const [reason, offset] = mistake;
  return warning(isXml ? "XML" : "YAML", `in line ${after.slice(0, offset).split("\n").length}, ${reason}`);
}

/** Puts each value of valid JSON on its own line. @param {string} text */
export function indentJson(text) {
  // Deeper levels are not indented further, so that the result cannot be much larger than the text.
  const DEPTH_MAX = 20;
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, DEPTH_MAX))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return (depth++, token + newLine());
    if (token === "}" || token === "]") return (depth--, newLine() + token);
    if (token === ",") return token + newLine();
    if (token === ":") return ": ";
    return token.startsWith('"') ? token : token.replace(/\s/g, "");
  });
}

/** Splits the whole text into tokens. @param {string} text @param {"json" | "yaml"} syntax @returns {Token[]} */
export function tokensOf(text, syntax) {
  /** @type {Token[]} */
  const tokens = [];
  let end = 0;
  for (const match of text.matchAll(syntax === "json" ? JSON_TOKENS : YAML_TOKENS)) {
    const kind = Object.entries(match.groups ?? {}).find(([, found]) => found !== undefined)?.[0];
    tokens.push({ text: text.slice(end, match.index) }, { kind, text: match[0] });
    end = match.index + match[0].length;
  }
  return [...tokens, { text: text.slice(end) }];
}
