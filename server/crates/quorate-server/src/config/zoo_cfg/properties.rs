//! Parses the syntax of `zoo.cfg`: Java properties.

use std::collections::BTreeMap;

/// Trimmed keys and values.
pub(super) type Properties = BTreeMap<String, String>;

/// Decodes each line as UTF-8 if it is valid UTF-8, so that paths are correct, and otherwise as ISO-8859-1, like Java.
pub(in crate::config) fn decode(bytes: &[u8]) -> String {
    let is_end = |byte: &u8| matches!(byte, b'\n' | b'\r');
    let decode_line = |line: &[u8]| match std::str::from_utf8(line) {
        Ok(line) => line.to_owned(),
        Err(_) => line.iter().map(|byte| char::from(*byte)).collect(),
    };
    bytes.split_inclusive(is_end).map(decode_line).collect()
}

/// Parses a file. For a repeated key, the last value applies.
pub(super) fn parse(text: &str) -> Result<Properties, String> {
    let mut properties = Properties::new();
    // Lines end with \n, \r or both.
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut lines = text.lines().enumerate();
    while let Some((number, line)) = lines.next() {
        let mut line = without_indent(line).to_owned();
        if line.is_empty() || line.starts_with(['#', '!']) {
            continue;
        }
        while is_continued(&line) {
            line.pop();
            let Some((_, more)) = lines.next() else { break };
            line.push_str(without_indent(more));
        }
        let (key, value) = split(&line);
        let unescape = |text: &str| unescape(text).map_err(|reason| format!("line {}: {reason}", number + 1));
        let trim = |text: String| text.trim_matches(|letter| letter <= ' ').to_owned();
        properties.insert(trim(unescape(key)?), trim(unescape(value)?));
    }
    Ok(properties)
}

fn without_indent(line: &str) -> &str {
    line.trim_start_matches([' ', '\t', '\x0c'])
}

/// Whether the line ends in an unescaped backslash, so that the next line continues it.
fn is_continued(line: &str) -> bool {
    line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

/// Splits a line into key and value, which `=`, `:` or white space separates.
fn split(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|letter: char| {
        let ends = !is_escaped && matches!(letter, '=' | ':' | ' ' | '\t' | '\x0c');
        is_escaped = !is_escaped && letter == '\\';
        ends
    });
    let (key, rest) = line.split_at(end.unwrap_or(line.len()));
    let rest = without_indent(rest);
    (key, rest.strip_prefix(['=', ':']).unwrap_or(rest))
}

fn unescape(text: &str) -> Result<String, String> {
    let mut plain = String::with_capacity(text.len());
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        if letter != '\\' {
            plain.push(letter);
            continue;
        }
        match letters.next() {
            Some('t') => plain.push('\t'),
            Some('n') => plain.push('\n'),
            Some('r') => plain.push('\r'),
            Some('f') => plain.push('\x0c'),
            Some('u') => {
                let mut units = vec![utf16_unit(&mut letters)?];
                // Characters beyond U+FFFF are two escapes, a surrogate pair.
                while letters.as_str().starts_with("\\u") && (0xd800..0xdc00).contains(&units[units.len() - 1]) {
                    letters.nth(1);
                    units.push(utf16_unit(&mut letters)?);
                }
                plain.push_str(&String::from_utf16(&units).map_err(|_| "unpaired surrogate after \\u".to_owned())?);
            }
            Some(other) => plain.push(other),
            None => {}
        }
    }
    Ok(plain)
}

/// Parses the four digits after `\u`.
fn utf16_unit(letters: &mut std::str::Chars<'_>) -> Result<u16, String> {
    let digits: String = letters.by_ref().take(4).collect();
    let is_whole = digits.len() == 4 && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let unit = if is_whole { u16::from_str_radix(&digits, 16).ok() } else { None };
    unit.ok_or_else(|| format!("\\u{digits} is not a character: use four hexadecimal digits"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_files_like_java() {
        let check = |text: &str, expected: &[(&str, &str)]| {
            let expected = expected.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
            assert_eq!(parse(text), Ok(expected), "{text:?}");
        };
        check("", &[]);
        check("# tickTime=1\n ! no\n\n  tickTime = 2000 \r\n", &[("tickTime", "2000")]);
        check("a=1\na:2\n", &[("a", "2")]);
        check("key value with spaces", &[("key", "value with spaces")]);
        check("server.1=[::1]:2888:3888;2181", &[("server.1", "[::1]:2888:3888;2181")]);
        check("words = ruok, \\\n   mntr\nb=\\\\\nc", &[("words", "ruok, mntr"), ("b", "\\"), ("c", "")]);
        check("a\\=b=c\\u0041\\td\\:", &[("a=b", "cA\td:")]);
        check("last=one\\", &[("last", "one")]);
        check("a=1\rb=2\r\nc=3", &[("a", "1"), ("b", "2"), ("c", "3")]);
        check("path=/srv/caf\\u00e9\\ud83d\\ude00", &[("path", "/srv/caf\u{e9}\u{1f600}")]);
        check("a=\u{a0}b\u{a0} ", &[("a", "\u{a0}b\u{a0}")]);
        for wrong in ["uzzzz", "u+041", "u12", "ud83d", "ude00"] {
            assert!(parse(&format!("a=1\nb=\\{wrong}")).unwrap_err().contains("line 2"), "{wrong}");
        }
    }

    #[test]
    fn decodes_each_line_as_utf_8_or_latin_1() {
        let text = decode(b"# caf\xe9\ndataDir=/srv/caf\xc3\xa9\rdataLogDir=/log/caf\xe9\r\n");
        assert_eq!(text, "# caf\u{e9}\ndataDir=/srv/caf\u{e9}\rdataLogDir=/log/caf\u{e9}\r\n");
    }
}
