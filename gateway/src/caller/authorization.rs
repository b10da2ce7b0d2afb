//! `Authorization`: the credentials in the header of this name. The servers verify them. No error contains their text.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{AUTHORIZATION, HeaderMap, HeaderValue};
use quorate_client::{Client, Reason};

use crate::problem::Problem;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Authorization<'a> {
    /// A bearer token (RFC 6750).
    Token(&'a str),
    /// A name and a password (RFC 7617), in Base64.
    Password(&'a str),
}

impl<'a> Authorization<'a> {
    /// Returns the credentials in the headers; `None` if there are none. Two lines with credentials are an error.
    /// Unless `allows_passwords` is set, a password is an error, too.
    pub(crate) fn read(headers: &'a HeaderMap, allows_passwords: bool) -> Result<Option<Authorization<'a>>, Problem> {
        let mut lines = headers.get_all(AUTHORIZATION).iter();
        let Some(first) = lines.next() else { return Ok(None) };
        let is_only_line = lines.next().is_none();
        let parsed = if is_only_line { Authorization::parse(first) } else { None };
        let is_allowed = |parsed: &Authorization<'a>| allows_passwords || matches!(parsed, Authorization::Token(_));
        let unsupported = "unsupported credentials: send one header `Authorization: Bearer TOKEN`";
        parsed.filter(is_allowed).map(Some).ok_or_else(|| Problem::new(Reason::AuthFailed, unsupported))
    }

    /// Returns a password in the headers; `None` if there is none, or if there are other credentials.
    pub(crate) fn read_password(headers: &'a HeaderMap) -> Option<Authorization<'a>> {
        let allows_passwords = true;
        let read = Authorization::read(headers, allows_passwords).ok().flatten();
        read.filter(|authorization| matches!(authorization, Authorization::Password(_)))
    }

    /// Parses the value of the header.
    pub(crate) fn parse(value: &'a HeaderValue) -> Option<Authorization<'a>> {
        let (scheme, text) = str::from_utf8(value.as_bytes()).ok()?.trim_ascii().split_once(' ')?;
        let text = text.trim_ascii_start();
        // A token has hundreds of bytes. Without an early exit, the processor checks many at a time.
        let is_one_word = text.bytes().fold(true, |so_far, byte| so_far & byte.is_ascii_graphic());
        if scheme.eq_ignore_ascii_case("bearer") && is_one_word {
            return Some(Authorization::Token(text));
        }
        (scheme.eq_ignore_ascii_case("basic") && decode(text).is_some()).then_some(Authorization::Password(text))
    }

    /// Returns a client that sends these credentials.
    pub(crate) fn client(self, base: &Client) -> Client {
        match self {
            Authorization::Token(token) => base.with_token(token),
            Authorization::Password(encoded) => {
                let (name, password) = decode(encoded).expect("`parse` has checked the text");
                base.with_password(&name, &password)
            }
        }
    }

    /// Returns a text that identifies the credentials: the token, or a space and the encoded password. There is no
    /// other space, so the name of a tenant can follow after one.
    pub(crate) fn key(self) -> Cow<'a, str> {
        match self {
            Authorization::Token(token) => Cow::Borrowed(token),
            Authorization::Password(encoded) => Cow::Owned(format!(" {encoded}")),
        }
    }
}

/// Returns the name and the password.
fn decode(encoded: &str) -> Option<(String, String)> {
    let text = String::from_utf8(STANDARD.decode(encoded).ok()?).ok()?;
    text.split_once(':').map(|(name, password)| (name.to_owned(), password.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_lines(lines: &[&'static str], allows_passwords: bool) -> Result<Option<String>, String> {
        let mut headers = HeaderMap::new();
        for line in lines {
            headers.append(AUTHORIZATION, HeaderValue::from_static(line));
        }
        let read = Authorization::read(&headers, allows_passwords);
        read.map(|found| found.map(|found| found.key().into_owned())).map_err(|problem| problem.detail().to_owned())
    }

    #[test]
    fn bearer_token_is_read() {
        assert_eq!(read_lines(&[], false), Ok(None));
        for line in ["Bearer ab.cd-_", "bearer ab.cd-_", "BEARER   ab.cd-_ "] {
            assert_eq!(read_lines(&[line], false), Ok(Some("ab.cd-_".to_owned())), "{line}");
        }
    }

    #[test]
    fn password_is_read_if_it_is_allowed() {
        for line in ["Basic YTpi", "basic  YTpi "] {
            assert_eq!(read_lines(&[line], true), Ok(Some(" YTpi".to_owned())), "{line}");
            assert!(read_lines(&[line], false).is_err(), "{line}");
        }
    }

    #[test]
    fn other_credentials_are_rejected_without_their_value() {
        let two_lines = ["Bearer secret", "Bearer secret"];
        for lines in [&["Basic secret"][..], &["secret"], &["Bearer"], &["Bearer secret secret"], &[""], &two_lines] {
            let detail = read_lines(lines, true).unwrap_err();
            assert!(
                detail.contains("Authorization: Bearer TOKEN") && !detail.contains("secret"),
                "{lines:?}: {detail}"
            );
        }
    }
}
