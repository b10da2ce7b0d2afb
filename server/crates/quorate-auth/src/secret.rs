//! Comparison of secrets.

/// Whether two secrets are equal. The time does not depend on their content, only on their lengths.
pub(crate) fn is_same_secret(a: &[u8], b: &[u8]) -> bool {
    a.len() == b.len() && a.iter().zip(b).fold(0u8, |difference, (a, b)| difference | (a ^ b)) == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_secrets_are_the_same() {
        assert!(is_same_secret(b"secret", b"secret") && is_same_secret(b"", b""));
        for other in [&b"secreT"[..], b"Secret", b"secre", b"secrets", b""] {
            assert!(!is_same_secret(b"secret", other));
        }
    }
}
