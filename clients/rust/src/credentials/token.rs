//! `Token`: a bearer token (RFC 6750), or a name and a password (RFC 7617), which authenticate the caller. Its text is
//! never shown.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tonic::codegen::http::HeaderValue;

use crate::{Error, Reason};

/// Start of the header `authorization`, before the token.
const SCHEME: &str = "Bearer ";

/// The servers' limit.
const TOKEN_BYTES_MAX: usize = 24 * 1024;

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Token {
    /// Value of the header `authorization`.
    authorization: HeaderValue,
}

impl Token {
    /// Parses a token. Ignores white space around the token, and a byte order mark, which editors on Windows put before
    /// the text.
    ///
    /// # Errors
    /// [`Reason::AuthFailed`] if the text cannot be a token.
    pub(crate) fn parse(text: &str) -> Result<Token, Error> {
        let text = text.trim_start_matches('\u{feff}').trim();
        // The servers give the same name to the error of an invalid token.
        let invalid = |detail: &str| Error::new(Reason::AuthFailed, detail).with_name("TOKEN_REFUSED");
        if text.is_empty() {
            return Err(invalid("the token is empty"));
        }
        if text.len() > TOKEN_BYTES_MAX {
            return Err(invalid("the token is longer than 24 KiB, which servers do not accept"));
        }
        let has_valid_characters = text.bytes().all(|byte| byte.is_ascii_graphic());
        let header = if has_valid_characters { HeaderValue::try_from(format!("{SCHEME}{text}")).ok() } else { None };
        let Some(mut authorization) = header else {
            let detail = "the token contains a space, or another character that no token has: give only the token, \
                          without `Bearer`";
            return Err(invalid(detail));
        };
        // Excludes the value from debug output, and from the compression state of the connection.
        authorization.set_sensitive(true);
        Ok(Token { authorization })
    }

    /// Returns the credentials for a name and a password.
    pub(crate) fn from_password(name: &str, password: &str) -> Token {
        let encoded = STANDARD.encode(format!("{name}:{password}"));
        let mut authorization =
            HeaderValue::try_from(format!("Basic {encoded}")).expect("Base64 has only visible characters");
        authorization.set_sensitive(true);
        Token { authorization }
    }

    pub(crate) fn authorization(&self) -> HeaderValue {
        self.authorization.clone()
    }

    /// Returns the text of a bearer token.
    pub(crate) fn text(&self) -> &str {
        self.authorization.to_str().map_or("", |value| &value[SCHEME.len()..])
    }
}

/// Omits the token.
impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_becomes_a_bearer_header() {
        let token = Token::parse(" eyJh.eyJp-_~+/.c2ln=\n").expect("valid");
        assert_eq!(token.text(), "eyJh.eyJp-_~+/.c2ln=");
        assert_eq!(token.authorization(), "Bearer eyJh.eyJp-_~+/.c2ln=");
        assert!(!format!("{token:?} {:?}", token.authorization()).contains("eyJ"));
        assert_eq!(Token::parse("\u{feff}abc\r\n").expect("valid").text(), "abc");
    }

    #[test]
    fn password_becomes_a_basic_header() {
        let token = Token::from_password("Aladdin", "open sesame");
        assert_eq!(token.authorization(), "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==");
        assert!(!format!("{token:?} {:?}", token.authorization()).contains("QWxh"));
    }

    #[test]
    fn invalid_token_is_not_shown() {
        let too_long = "secret".repeat(5_000);
        for (text, part) in [
            ("", "empty"),
            (" \n", "empty"),
            ("Bearer secret", "without `Bearer`"),
            ("secret\nsecret", "without `Bearer`"),
            ("secrét", "without `Bearer`"),
            (&too_long, "24 KiB"),
        ] {
            let error = Token::parse(text).expect_err("invalid");
            assert_eq!((error.reason(), error.reason_name()), (Reason::AuthFailed, "TOKEN_REFUSED"));
            assert!(error.message().contains(part) && !error.message().contains("secr"), "{error}");
        }
    }
}
