// Names that are URL-encoded, as those of Dubbo's providers are: a name cannot contain a slash.

/** The name as people read it. Characters that cannot be seen keep it encoded. @param {string} name */
export function readable(name) {
  if (!name.includes("%")) return name;
  try {
    // Java writes a space as a plus. Such a name has no other characters than these.
    const decoded = decodeURIComponent(/^[\w.*%+-]+$/.test(name) ? name.replaceAll("+", " ") : name);
    return /\p{C}/u.test(decoded) || !decoded.trim() ? name : decoded;
  } catch {
    return name;
  }
}

/** The other ways in which names can contain a text. @param {string} text */
export function encodingsOf(text) {
  const usual = encodeURIComponent(text.toWellFormed());
  const strict = usual.replace(/[!'()~]/g, (character) => `%${character.charCodeAt(0).toString(16)}`);
  return [...new Set([usual, strict, strict.replaceAll("%20", "+")])].filter((encoded) => encoded !== text);
}
