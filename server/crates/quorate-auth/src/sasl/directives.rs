//! Parses the messages of DIGEST-MD5 (RFC 2831, section 7.1): `name=value` or `name="value"`, separated by commas.

use std::collections::HashMap;

/// Values by name. The names are in lower case.
pub(crate) type Directives = HashMap<Vec<u8>, Vec<u8>>;

/// Returns `None` if the message is malformed, or has a name twice.
pub(crate) fn parse(message: &[u8]) -> Option<Directives> {
    let mut directives = Directives::new();
    let mut rest = message.trim_ascii();
    while !rest.is_empty() {
        let (name, after) = split_at_first(rest, b'=');
        let after = after?.trim_ascii_start();
        let (value, after) = match after.strip_prefix(b"\"") {
            Some(quoted) => read_quoted(quoted)?,
            None => {
                let (value, after) = split_at_first(after, b',');
                (value.trim_ascii().to_vec(), after)
            }
        };
        if directives.insert(name.trim_ascii().to_ascii_lowercase(), value).is_some() {
            return None;
        }
        rest = after.unwrap_or_default().trim_ascii_start();
    }
    Some(directives)
}

/// Splits at the first separator. The second part is `None` without a separator.
fn split_at_first(text: &[u8], separator: u8) -> (&[u8], Option<&[u8]>) {
    match text.iter().position(|byte| *byte == separator) {
        Some(position) => (&text[..position], Some(&text[position + 1..])),
        None => (text, None),
    }
}

/// Reads a quoted value, from the byte after its opening quote. Also returns what follows the next comma.
fn read_quoted(text: &[u8]) -> Option<(Vec<u8>, Option<&[u8]>)> {
    let mut value = Vec::new();
    let mut bytes = text.iter();
    loop {
        match *bytes.next()? {
            b'"' => break,
            b'\\' => value.push(*bytes.next()?),
            byte => value.push(byte),
        }
    }
    let (between, after) = split_at_first(bytes.as_slice(), b',');
    between.trim_ascii().is_empty().then_some((value, after))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_may_be_quoted() {
        let text = br#"charset=utf-8, UserName="a\"b\\,c" ,realm="",nc = 00000001,response=00ff"#;
        let directives = parse(text).unwrap();
        let expected: [(&str, &[u8]); 5] = [
            ("charset", b"utf-8"),
            ("username", br#"a"b\,c"#),
            ("realm", b""),
            ("nc", b"00000001"),
            ("response", b"00ff"),
        ];
        assert_eq!(directives.len(), expected.len());
        for (name, value) in expected {
            assert_eq!(directives[name.as_bytes()], value, "{name}");
        }
        assert!(parse(b"").unwrap().is_empty());
    }

    #[test]
    fn malformed_messages_are_refused() {
        for text in ["a", "a=\"b", "a=\"b\\", "a=\"b\"c", "a=\"b\" c,d=e", "a=b,a=c", "a=b,A=c", ",", "\0bob\0secret"] {
            assert_eq!(parse(text.as_bytes()), None, "{text}");
        }
    }
}
