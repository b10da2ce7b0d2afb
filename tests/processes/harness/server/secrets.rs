//! Searches texts for secrets: tokens, private keys, passwords, and the secrets of sessions.

use std::sync::LazyLock;

use regex::bytes::{Captures, Regex};

use crate::harness::zookeeper::DIGEST_CREDENTIALS;

/// Number of bytes of a secret that are shown.
const SHOWN_BYTES: usize = 6;

/// Texts that can be secrets. [`is_secret`] decides.
static CANDIDATE: LazyLock<Regex> = LazyLock::new(|| {
    let passwords = DIGEST_CREDENTIALS.map(regex::escape).join("|");
    let kinds = [
        // A JSON Web Token.
        r"eyJ[\w-]+\.[\w-]+\.[\w-]*",
        r"-----BEGIN [A-Z ]*PRIVATE KEY-----",
        // The header `authorization`, also in Rust's `Debug` format. At least 8 characters, because an error message
        // contains `authorization: Bearer TOKEN`.
        r"(?i:authorization)\W{1,5}(?i:basic|bearer) +[^\s`]{8,}",
        // A field or a header with the secret of a session.
        r#"(?i:secret)(?:-bin)?"?[:=] ?(?:b?"[^"\n]{8,}|[\w+/-]{22})"#,
        // Bytes in Rust's `Debug` format. At least 12, because logs contain HTTP/2 pings, which have 8 bytes.
        r"(?:\d{1,3}, ?){11,}\d{1,3}",
        // Base64. As `-` and `_` end a match, one in seven secrets of sessions is missed, but no key and no signature.
        r"[A-Za-z0-9]{12,}",
        &passwords,
    ];
    Regex::new(&format!("(?-u){}", kinds.join("|"))).expect("the expression is valid")
});

/// Returns the number of the first line with a secret, and this line. The secret is shortened.
pub(crate) fn find_secret(text: &[u8]) -> Option<String> {
    let start = CANDIDATE.find_iter(text).find(|found| is_secret(found.as_bytes()))?.start();
    let is_newline = |byte: &u8| *byte == b'\n';
    let number = text[..start].iter().filter(|byte| is_newline(byte)).count() + 1;
    let line = text.split(is_newline).nth(number - 1)?;
    let shortened = CANDIDATE.replace_all(line, |found: &Captures<'_>| {
        let text = &found[0];
        if is_secret(text) { [&text[..SHOWN_BYTES], b".."].concat() } else { text.to_vec() }
    });
    Some(format!("{number}: {}", String::from_utf8_lossy(&shortened)))
}

/// Whether a candidate is a secret. A word is a secret only if it has lower case, upper case and digits: long names
/// have no digits, and hexadecimal numbers have no upper case.
fn is_secret(candidate: &[u8]) -> bool {
    let kinds = [u8::is_ascii_lowercase, u8::is_ascii_uppercase, u8::is_ascii_digit];
    // A class of Java, which messages about JAAS files name.
    if candidate == b"Krb5LoginModule" {
        return false;
    }
    let is_word = candidate.iter().all(u8::is_ascii_alphanumeric);
    !is_word || kinds.iter().all(|kind| candidate.iter().any(kind))
}
