//! Common options of requests: `Quorate-Min-Zxid`, `?consistency=`, `Idempotency-Key`, `Prefer`.

use bytes::Bytes;
use http::header::HeaderMap;
use quorate_client::{CallOptions, RequestId, SessionCredential, ZxidBound};
use quorate_json::Hex;
use serde::Deserialize;
use utoipa::ToSchema;
use xxhash_rust::xxh3::xxh3_128;

use crate::config::Config;
use crate::header;
use crate::problem::Problem;
use crate::request::{session, trace};

/// Maximum length of an idempotency key. The usual key is a UUID of 36 bytes; a much longer key is a mistake.
const IDEMPOTENCY_KEY_BYTES_MAX: usize = 255;

/// Required freshness of the state that a read sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Consistency {
    /// The server's own state, which may be arbitrarily old.
    Local,
    /// A state that includes `Quorate-Min-Zxid` and every state that this gateway has received, and that is at most 5 s
    /// behind the ensemble.
    Session,
    /// A state with every write that was acknowledged to any client before the read was sent.
    Linearizable,
}

impl From<Consistency> for quorate_client::Consistency {
    fn from(consistency: Consistency) -> quorate_client::Consistency {
        match consistency {
            Consistency::Local => quorate_client::Consistency::Local,
            Consistency::Session => quorate_client::Consistency::Session,
            Consistency::Linearizable => quorate_client::Consistency::Linearizable,
        }
    }
}

/// Parses the options of a read.
pub(crate) fn parse_read(
    config: &Config,
    headers: &HeaderMap,
    consistency: Option<Consistency>,
) -> Result<CallOptions, Problem> {
    let min_zxid = parse_min_zxid(headers)?;
    // The newest state that this gateway has seen need not include the caller's last write.
    let default = if min_zxid.is_some() { Consistency::Session } else { Consistency::Linearizable };
    Ok(CallOptions {
        min_zxid,
        consistency: Some(consistency.unwrap_or(default).into()),
        session: session::read_credential(headers)?,
        ..common_options(config, headers)
    })
}

/// Parses the options of a write.
pub(crate) fn parse_write(config: &Config, headers: &HeaderMap) -> Result<CallOptions, Problem> {
    let session = session::read_credential(headers)?;
    Ok(CallOptions {
        min_zxid: parse_min_zxid(headers)?,
        request_id: parse_request_id(headers, session.as_ref())?,
        session,
        ..common_options(config, headers)
    })
}

/// Returns the options that all calls have.
fn common_options(config: &Config, headers: &HeaderMap) -> CallOptions {
    CallOptions { timeout: Some(config.request_timeout), trace: trace::parse(headers), ..CallOptions::default() }
}

fn parse_min_zxid(headers: &HeaderMap) -> Result<Option<ZxidBound>, Problem> {
    let Some(value) = headers.get(header::MIN_ZXID) else { return Ok(None) };
    let bound = value.to_str().ok().and_then(|text| {
        let (cluster_id, zxid) = text.split_once(':')?;
        Some(ZxidBound { cluster_id: Hex::parse(cluster_id)?.0, zxid: Hex::parse(zxid)?.0 })
    });
    let malformed = || Problem::bad_arguments("invalid Quorate-Min-Zxid: send the Quorate-Zxid of an earlier response");
    bound.map(Some).ok_or_else(malformed)
}

/// Parses the request id in `Idempotency-Key`. Without a session the key is any text, such as a UUID. Within a session
/// the key is a number that grows, because the servers identify the session's requests by these numbers.
fn parse_request_id(headers: &HeaderMap, session: Option<&SessionCredential>) -> Result<Option<RequestId>, Problem> {
    let Some(value) = headers.get(header::IDEMPOTENCY_KEY) else { return Ok(None) };
    let key = unquoted(value.as_bytes());
    if key.is_empty() || key.len() > IDEMPOTENCY_KEY_BYTES_MAX {
        let detail = format!("Idempotency-Key must have 1 to {IDEMPOTENCY_KEY_BYTES_MAX} bytes");
        return Err(Problem::bad_arguments(detail));
    }
    if session.is_none() {
        // Each key becomes a client id of its own. Callers with the same identities share these ids, so the key should
        // be random.
        let client_id = Bytes::copy_from_slice(&xxh3_128(key).to_be_bytes());
        return Ok(Some(RequestId { client_id, sequence: 1, acknowledged_through: 0 }));
    }
    let number = std::str::from_utf8(key).ok().filter(|text| text.bytes().all(|digit| digit.is_ascii_digit()));
    match number.and_then(|text| text.parse().ok()) {
        Some(sequence) if sequence > 0 => {
            Ok(Some(RequestId { client_id: Bytes::new(), sequence, acknowledged_through: 0 }))
        }
        _ => Err(Problem::bad_arguments(
            "invalid Idempotency-Key: with a session it is a number, not a UUID. Send 1 with the session's first write, \
             a greater number with each new write, and the same number with a retry",
        )),
    }
}

/// Parses `Quorate-In-Doubt-Ms`. A first attempt may send 0.
pub(crate) fn parse_in_doubt_ms(headers: &HeaderMap) -> Result<Option<u32>, Problem> {
    let Some(value) = headers.get(header::IN_DOUBT_MS) else { return Ok(None) };
    let invalid =
        || Problem::bad_arguments("invalid Quorate-In-Doubt-Ms: send the whole milliseconds since the first attempt");
    let elapsed_ms: u32 = value.to_str().ok().and_then(|text| text.parse().ok()).ok_or_else(invalid)?;
    Ok((elapsed_ms > 0).then_some(elapsed_ms))
}

/// Removes the quotes around a key, which RFC 9651 requires for strings. Keys without quotes are valid too.
fn unquoted(key: &[u8]) -> &[u8] {
    key.strip_prefix(b"\"").and_then(|rest| rest.strip_suffix(b"\"")).unwrap_or(key)
}

/// Preferred content of a write's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Preference {
    /// No preference: the path and the stat.
    None,
    /// `return=minimal`: no body.
    Minimal,
    /// `return=representation`: the same as for a read.
    Representation,
}

impl Preference {
    /// Parses `Prefer`. The first supported preference applies.
    pub(crate) fn of(headers: &HeaderMap) -> Preference {
        let lines = headers.get_all(header::PREFER).iter().filter_map(|line| line.to_str().ok());
        let preference = |text: &str| match text.trim().to_ascii_lowercase().as_str() {
            "return=minimal" => Some(Preference::Minimal),
            "return=representation" => Some(Preference::Representation),
            _ => None,
        };
        lines.flat_map(|line| line.split([',', ';'])).find_map(preference).unwrap_or(Preference::None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::HeaderValue;
    use http::header::HeaderName;

    fn headers(lines: &[(HeaderName, &'static str)]) -> HeaderMap {
        lines.iter().map(|(name, value)| (name.clone(), HeaderValue::from_static(value))).collect()
    }

    #[test]
    fn min_zxid_accepts_zxid_header() {
        let bound = |text| parse_min_zxid(&headers(&[(header::MIN_ZXID, text)])).map_err(|_| ());
        assert_eq!(bound("0xab:0x100000002"), Ok(Some(ZxidBound { cluster_id: 0xab, zxid: 0x1_0000_0002 })));
        for text in ["", "0x1", ":", "0xab:", ":0x1", "ab:0x1", "0xab:1", "0xab:0x1:0x2", "0xab:0x1 "] {
            assert_eq!(bound(text), Err(()), "{text:?}");
        }
        assert!(matches!(parse_min_zxid(&HeaderMap::new()), Ok(None)));
    }

    #[test]
    fn idempotency_key_without_session_is_any_text() {
        let id = |key| parse_request_id(&headers(&[(header::IDEMPOTENCY_KEY, key)]), None).map_err(|_| ());
        let uuid = id("0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11").unwrap().unwrap();
        assert_eq!((uuid.client_id.len(), uuid.sequence, uuid.acknowledged_through), (16, 1, 0));
        assert_eq!(id("\"0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11\""), Ok(Some(uuid.clone())));
        assert_ne!(id("0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c12"), Ok(Some(uuid)));
        assert_eq!(id(""), Err(()));
        assert_eq!(id("\"\""), Err(()));
        let long = HeaderValue::try_from("x".repeat(256)).unwrap();
        assert!(parse_request_id(&HeaderMap::from_iter([(header::IDEMPOTENCY_KEY, long)]), None).is_err());
    }

    #[test]
    fn idempotency_key_with_session_is_a_number() {
        let session = SessionCredential { session_id: 1, secret: Bytes::from_static(&[0; 16]) };
        let id = |key| parse_request_id(&headers(&[(header::IDEMPOTENCY_KEY, key)]), Some(&session)).map_err(|_| ());
        assert_eq!(id("7"), Ok(Some(RequestId { client_id: Bytes::new(), sequence: 7, acknowledged_through: 0 })));
        for key in ["0", "-1", "+1", "1.5", "a", "18446744073709551616"] {
            assert_eq!(id(key), Err(()), "{key}");
        }
        let uuid = headers(&[(header::IDEMPOTENCY_KEY, "0b6f1d5e-8a2e-4c39-a3f5-0d3b3f8f3c11")]);
        assert!(format!("{:?}", parse_request_id(&uuid, Some(&session))).contains("not a UUID. Send 1"));
    }

    #[test]
    fn first_supported_preference_applies() {
        let check =
            |text, expected| assert_eq!(Preference::of(&headers(&[(header::PREFER, text)])), expected, "{text}");
        check("return=minimal", Preference::Minimal);
        check("respond-async, Return=Representation", Preference::Representation);
        check("return=minimal, return=representation", Preference::Minimal);
        check("wait=10", Preference::None);
        assert_eq!(Preference::of(&HeaderMap::new()), Preference::None);
    }
}
