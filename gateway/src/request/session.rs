//! The credentials of sessions in request headers.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::header::{HeaderMap, HeaderName};
use quorate_client::SessionCredential;
use quorate_json::Hex;

use crate::header;
use crate::problem::Problem;

const SECRET_BYTES: usize = 16;

/// Returns the session that the request belongs to, if any.
pub(crate) fn read_credential(headers: &HeaderMap) -> Result<Option<SessionCredential>, Problem> {
    match (read_single(headers, &header::SESSION)?, read_secret(headers)?) {
        (None, None) => Ok(None),
        (Some(id), Some(secret)) => Ok(Some(SessionCredential { session_id: parse_id(id)?, secret })),
        (Some(_), None) => Err(Problem::bad_arguments("Quorate-Session requires Quorate-Session-Secret")),
        (None, Some(_)) => Err(Problem::bad_arguments("Quorate-Session-Secret requires Quorate-Session")),
    }
}

/// Returns the session with the `id` in the URL and the secret in `headers`.
pub(crate) fn read_credential_for(id: &str, headers: &HeaderMap) -> Result<SessionCredential, Problem> {
    let session_id = parse_id(id)?;
    if let Some(named) = read_single(headers, &header::SESSION)?
        && parse_id(named)? != session_id
    {
        return Err(Problem::bad_arguments("Quorate-Session differs from the session in the URL"));
    }
    match read_secret(headers)? {
        Some(secret) => Ok(SessionCredential { session_id, secret }),
        None => Err(Problem::bad_arguments("the header Quorate-Session-Secret is missing")),
    }
}

/// Encodes a secret for JSON and headers.
pub(crate) fn encode_secret(secret: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(secret)
}

pub(crate) fn parse_id(text: &str) -> Result<u64, Problem> {
    match Hex::parse(text) {
        Some(Hex(id)) if id != 0 => Ok(id),
        _ => Err(Problem::bad_arguments(format!("invalid session id {text:?}: send it as 0x.. in hexadecimal"))),
    }
}

fn read_secret(headers: &HeaderMap) -> Result<Option<Bytes>, Problem> {
    let Some(text) = read_single(headers, &header::SESSION_SECRET)? else { return Ok(None) };
    match URL_SAFE_NO_PAD.decode(text) {
        Ok(bytes) if bytes.len() == SECRET_BYTES => Ok(Some(bytes.into())),
        _ => Err(Problem::bad_arguments(
            "invalid Quorate-Session-Secret: send the secret from the response that opened the session",
        )),
    }
}

fn read_single<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Result<Option<&'a str>, Problem> {
    header::read_single(headers, name).map_err(Problem::bad_arguments)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;

    const SECRET: &str = "AAECAwQFBgcICQoLDA0ODw";

    fn headers(lines: &[(HeaderName, &'static str)]) -> HeaderMap {
        let mut headers = HeaderMap::new();
        for (name, value) in lines {
            headers.append(name.clone(), HeaderValue::from_static(value));
        }
        headers
    }

    #[test]
    fn session_requires_id_and_secret() {
        let read = |lines: &[(HeaderName, &'static str)]| read_credential(&headers(lines)).map_err(|_| ());
        let bytes = Bytes::from((0..16).collect::<Vec<u8>>());
        assert_eq!(encode_secret(&bytes), SECRET);
        assert_eq!(read(&[]), Ok(None));
        let credential = SessionCredential { session_id: 0x1f, secret: bytes };
        assert_eq!(read(&[(header::SESSION, "0x1f"), (header::SESSION_SECRET, SECRET)]), Ok(Some(credential)));
        assert_eq!(read(&[(header::SESSION, "0x1f")]), Err(()));
        assert_eq!(read(&[(header::SESSION_SECRET, SECRET)]), Err(()));
        assert_eq!(read(&[(header::SESSION, "31"), (header::SESSION_SECRET, SECRET)]), Err(()));
        assert_eq!(read(&[(header::SESSION, "0x0"), (header::SESSION_SECRET, SECRET)]), Err(()));
        assert_eq!(read(&[(header::SESSION, "0x1f"), (header::SESSION_SECRET, "AAEC")]), Err(()));
        let twice = [(header::SESSION, "0x1f"), (header::SESSION, "0x1f"), (header::SESSION_SECRET, SECRET)];
        assert_eq!(read(&twice), Err(()));
    }

    #[test]
    fn session_in_header_must_match_url() {
        let read_id = |id, lines: &[(HeaderName, &'static str)]| {
            read_credential_for(id, &headers(lines)).map(|credential| credential.session_id).ok()
        };
        assert_eq!(read_id("0x1f", &[(header::SESSION_SECRET, SECRET)]), Some(0x1f));
        assert_eq!(read_id("0x1f", &[(header::SESSION, "0x1F"), (header::SESSION_SECRET, SECRET)]), Some(0x1f));
        assert_eq!(read_id("0x1f", &[(header::SESSION, "0x2f"), (header::SESSION_SECRET, SECRET)]), None);
        assert_eq!(read_id("0x1f", &[]), None);
        assert_eq!(read_id("x", &[(header::SESSION_SECRET, SECRET)]), None);
    }
}
