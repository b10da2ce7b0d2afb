// Checks that XML is well-formed. The page's policy forbids `DOMParser`, which turns text into markup.

const NAME = String.raw`[\p{L}_:][\p{L}\p{M}\p{N}_:.·-]*`;
const QUOTED = `"[^"]*"|'[^']*'`;
const ATTRIBUTE = String.raw`\s+(${NAME})\s*=\s*(?:"[^"<]*"|'[^'<]*')`;
const PARTS = new RegExp(
  [
    String.raw`<!--(?:(?!--)[^])*-->|<\?[^]*?\?>|<!\[CDATA\[[^]*?\]\]>`,
    String.raw`(?<type><!DOCTYPE(?:${QUOTED}|[^"'[>])*(?:\[[^]*?\]\s*)?>)`,
    String.raw`<(?<start>${NAME})(?<attributes>(?:${ATTRIBUTE})*)\s*(?<empty>/)?>`,
    String.raw`</(?<end>${NAME})\s*>`,
    "(?<words>[^<]+)",
    "(?<broken><)",
  ].join("|"),
  "gu",
);
const ATTRIBUTES = new RegExp(ATTRIBUTE, "gu");
const BARE_AMPERSAND = /&(?!(?:amp|lt|gt|quot|apos|#\d+|#x[\da-fA-F]+);)/;

/** Returns the first mistake, and its offset. @param {string} text @returns {[string, number] | undefined} */
export function xmlMistake(text) {
  /** @type {{ name: string, at: number }[]} */
  const open = [];
  let [hasRoot, hasType] = [false, false];
  for (const { groups = {}, index: at } of text.matchAll(PARTS)) {
    const { type, start, attributes = "", empty, end, words = "", broken } = groups;
    if (broken) return ["a tag or a comment is malformed; in text, write < as &lt;", at];
    // A document type can define further entities.
    hasType ||= type !== undefined;
    const ampersand = hasType ? -1 : (words || attributes).search(BARE_AMPERSAND);
    if (ampersand >= 0) return ["write & as &amp;", at + ampersand];
    if (open.length === 0 && words.trim())
      return ["there is text outside of the root element", at + words.search(/\S/)];
    if (start) {
      if (open.length === 0 && hasRoot) return [`<${start}> is a second root element`, at];
      const names = [...attributes.matchAll(ATTRIBUTES)].map(([, name]) => name);
      if (new Set(names).size < names.length) return [`<${start}> has an attribute twice`, at];
      hasRoot = true;
      if (!empty) open.push({ name: start, at });
    } else if (end) {
      const expected = open.pop()?.name;
      if (expected !== end) return [`</${end}> ${expected ? `comes before </${expected}>` : "closes nothing"}`, at];
    }
  }
  const unclosed = open.at(-1);
  if (unclosed) return [`<${unclosed.name}> is not closed`, unclosed.at];
  return hasRoot ? undefined : ["there is no element", 0];
}
