//! The representations of a znode and their selection.
//!
//! The raw representation is the data alone. The envelope is JSON with the data and the stat. It has a media type of
//! its own, [`ENVELOPE`], which selects it in `Accept` or `Content-Type`. A body with any other `Content-Type`, such as
//! a JSON configuration, is raw data. The servers do not store the `Content-Type` of a body: see [`raw_type`].

use std::borrow::Cow;
use std::fmt;

use bytes::Bytes;
use http::header::{ACCEPT, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderValue};
use quorate_client::Acl;
use quorate_json::acl::{self, AclEntryDocument};
use quorate_json::{Encoding, StatDocument};
use serde::de::{self, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use utoipa::ToSchema;

use crate::condition::etag::Representation;
use crate::problem::{Problem, Rejection};

pub(crate) const ENVELOPE: &str = "application/vnd.quorate+json";
pub(crate) const ENVELOPE_TYPE: HeaderValue = HeaderValue::from_static(ENVELOPE);
const RAW: &str = "application/octet-stream";
pub(crate) const RAW_TYPE: HeaderValue = HeaderValue::from_static(RAW);
const TEXT_TYPE: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
pub(crate) const EVENT_STREAM: &str = "text/event-stream";
/// JSON lines.
pub(crate) const NDJSON: &str = "application/x-ndjson";
pub(crate) const NDJSON_TYPE: HeaderValue = HeaderValue::from_static(NDJSON);
const JSON: &str = "application/json";
/// The media type of all other JSON documents.
pub(crate) const JSON_TYPE: HeaderValue = HeaderValue::from_static(JSON);

impl Representation {
    /// Selects the representation for a response: the envelope if `Accept` names and prefers it, otherwise the raw
    /// data.
    pub(crate) fn accepted(headers: &HeaderMap) -> Representation {
        if prefers(headers, ENVELOPE) { Representation::Envelope } else { Representation::Raw }
    }

    /// Selects the representation of a request's body.
    pub(crate) fn sent(headers: &HeaderMap) -> Result<Representation, Problem> {
        if headers.get(CONTENT_ENCODING).is_some_and(|coding| coding != "identity") {
            let detail =
                "Content-Encoding is not supported, because it would be lost: send the data without this header";
            return Err(Problem::rejection(Rejection::UnsupportedMediaType, detail));
        }
        let Some(content_type) = headers.get(CONTENT_TYPE) else { return Ok(Representation::Raw) };
        let mut parts = content_type.to_str().unwrap_or_default().split(';').map(str::trim);
        if !parts.next().unwrap_or_default().eq_ignore_ascii_case(ENVELOPE) {
            return Ok(Representation::Raw);
        }
        if parts.all(|parameter| parameter.eq_ignore_ascii_case("charset=utf-8") || parameter.is_empty()) {
            Ok(Representation::Envelope)
        } else {
            Err(Problem::rejection(
                Rejection::UnsupportedMediaType,
                "unsupported parameter in Content-Type: the envelope is JSON in UTF-8",
            ))
        }
    }
}

/// Whether `Accept` names this media type, with at least the quality of [`RAW`].
fn prefers(headers: &HeaderMap, media_type: &str) -> bool {
    let quality = named_quality(headers, media_type);
    quality > 0 && quality >= named_quality(headers, RAW)
}

/// Whether `Accept` is that of a browser that shows the response as a page.
pub(crate) fn accepts_page(headers: &HeaderMap) -> bool {
    headers.get(ACCEPT).is_some_and(|accept| accept.as_bytes().starts_with(b"text/html"))
}

pub(crate) fn raw_type_depends_on_data(headers: &HeaderMap) -> bool {
    accepts_page(headers) || prefers(headers, JSON)
}

/// Returns the media type of raw data: [`RAW_TYPE`], unless the caller asks for JSON and the data is JSON. Browsers
/// would offer [`RAW_TYPE`] as a download, so they get the type of JSON or text.
pub(crate) fn raw_type(headers: &HeaderMap, data: &[u8]) -> HeaderValue {
    if !raw_type_depends_on_data(headers) {
        RAW_TYPE
    } else if serde_json::from_slice::<IgnoredAny>(data).is_ok() {
        JSON_TYPE
    } else if accepts_page(headers) && std::str::from_utf8(data).is_ok() {
        TEXT_TYPE
    } else {
        RAW_TYPE
    }
}

/// Returns the quality of exactly this media type in `Accept`, in thousandths; 0 if it is not listed.
pub(crate) fn named_quality(headers: &HeaderMap, media_type: &str) -> u32 {
    let lines = headers.get_all(ACCEPT).into_iter().filter_map(|line| line.to_str().ok());
    let mut qualities = lines.flat_map(|line| line.split(',')).filter_map(|range| {
        let mut parts = range.split(';').map(str::trim);
        parts.next()?.eq_ignore_ascii_case(media_type).then(|| quality(parts))
    });
    qualities.next_back().unwrap_or_default()
}

/// Returns the `q` parameter in thousandths. Invalid values count as the default, 1.
fn quality<'a>(parameters: impl Iterator<Item = &'a str>) -> u32 {
    for parameter in parameters {
        if let Some(value) = parameter.strip_prefix("q=").or_else(|| parameter.strip_prefix("Q=")) {
            return value.parse::<f32>().map_or(1_000, |quality| (quality.clamp(0.0, 1.0) * 1_000.0) as u32);
        }
    }
    1_000
}

/// Number of bytes by which text in JSON may exceed the same data in base64. Longer text is encoded as base64, so that
/// a client can send the envelope of the largest znode back: in JSON text, a control character takes six bytes.
const ESCAPES_BYTES_MAX: usize = 64 * 1024;

/// Returns the data for JSON and its encoding; `None` for null data.
pub(crate) fn data_text(data: Option<&Bytes>) -> (Option<Cow<'_, str>>, Encoding) {
    quorate_json::data_text(data, |text| text_bytes(text).is_some())
}

/// Returns the size of `text` in JSON, without quotes.
fn escaped_bytes(text: &str) -> usize {
    // Without branches, and with sums that fit into a byte, so that the compiler uses vector instructions.
    let added = |byte: &u8| {
        let has_letter = (byte.wrapping_sub(0x08) < 6) & (*byte != 0x0b);
        u8::from((*byte == b'"') | (*byte == b'\\')) + 5 * u8::from(*byte < 0x20) - 4 * u8::from(has_letter)
    };
    text.len() + text.as_bytes().chunks(48).map(|chunk| usize::from(chunk.iter().map(added).sum::<u8>())).sum::<usize>()
}

/// Returns the size of `text` in JSON, without quotes. `None` if it is to be encoded as base64.
pub(crate) fn text_bytes(text: &str) -> Option<usize> {
    Some(escaped_bytes(text)).filter(|bytes| *bytes <= text.len().div_ceil(3) * 4 + ESCAPES_BYTES_MAX)
}

/// The result of a write. It has `data` and `encoding` only with `Prefer: return=representation`.
#[derive(Serialize, ToSchema)]
#[schema(as = Written)]
pub(crate) struct Written<'a> {
    /// The path of the znode, including the digits that a sequential mode has appended.
    #[schema(example = "/app/config")]
    pub(crate) path: &'a str,
    /// The metadata after the write.
    pub(crate) stat: StatDocument,
}

/// The body of a write, as an envelope. The fields of a read (`path`, `stat`) can be sent back unchanged.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = ZnodeData)]
pub(crate) struct SentEnvelope {
    /// The data: text in the given `encoding`, or null for null data. Any other JSON value is stored as JSON text.
    #[schema(value_type = Value)]
    data: SentData,
    /// Encoding of `data`.
    #[serde(default)]
    encoding: Encoding,
    /// ACL of a new znode. Default: the parent's ACL if the parent is private or in a protected subtree, and otherwise
    /// all permissions for all callers.
    acl: Option<Vec<AclEntryDocument>>,
    /// If present, it must equal the path in the URL.
    #[schema(example = "/app/config")]
    path: Option<String>,
    /// Ignored.
    #[serde(default, rename = "stat")]
    #[schema(value_type = Value)]
    _stat: serde::de::IgnoredAny,
}

/// The field `data` of a JSON object.
#[derive(Debug, Default)]
pub(crate) enum SentData {
    /// Null data.
    #[default]
    Null,
    /// Text in the encoding that the object names.
    Text(String),
    /// Any other JSON value.
    Json,
}

/// Unlike a derived implementation, this one does not store the elements of arrays and objects.
impl<'de> Deserialize<'de> for SentData {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<SentData, D::Error> {
        deserializer.deserialize_any(SentDataVisitor)
    }
}

struct SentDataVisitor;

impl<'de> Visitor<'de> for SentDataVisitor {
    type Value = SentData;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: de::Error>(self) -> Result<SentData, E> {
        Ok(SentData::Null)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<SentData, E> {
        Ok(SentData::Text(text.to_owned()))
    }

    fn visit_string<E: de::Error>(self, text: String) -> Result<SentData, E> {
        Ok(SentData::Text(text))
    }

    fn visit_bool<E: de::Error>(self, _: bool) -> Result<SentData, E> {
        Ok(SentData::Json)
    }

    fn visit_i64<E: de::Error>(self, _: i64) -> Result<SentData, E> {
        Ok(SentData::Json)
    }

    fn visit_u64<E: de::Error>(self, _: u64) -> Result<SentData, E> {
        Ok(SentData::Json)
    }

    fn visit_f64<E: de::Error>(self, _: f64) -> Result<SentData, E> {
        Ok(SentData::Json)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, elements: A) -> Result<SentData, A::Error> {
        IgnoredAny.visit_seq(elements).map(|IgnoredAny| SentData::Json)
    }

    fn visit_map<A: MapAccess<'de>>(self, fields: A) -> Result<SentData, A::Error> {
        IgnoredAny.visit_map(fields).map(|IgnoredAny| SentData::Json)
    }
}

impl SentData {
    /// Decodes the field of `object`; `None` for null data.
    pub(crate) fn decode(self, encoding: Encoding, object: &[u8]) -> Result<Option<Bytes>, Problem> {
        /// The field with its exact text: parsed numbers could lose digits.
        #[derive(Deserialize)]
        struct DataField<'a> {
            #[serde(borrow)]
            data: &'a RawValue,
        }
        match (self, encoding) {
            (SentData::Null, _) => Ok(None),
            (SentData::Text(text), encoding) => match encoding.decode(text) {
                Ok(bytes) => Ok(Some(bytes)),
                Err(error) => Err(Problem::bad_arguments(format!("invalid base64 in data: {error}"))),
            },
            (SentData::Json, Encoding::Utf8) => match serde_json::from_slice::<DataField<'_>>(object) {
                Ok(field) => Ok(Some(Bytes::copy_from_slice(field.data.get().as_bytes()))),
                Err(error) => Err(Problem::bad_arguments(format!("invalid data: {error}"))),
            },
            (SentData::Json, Encoding::Base64) => {
                Err(Problem::bad_arguments("data in base64 must be a string: send JSON without this encoding"))
            }
        }
    }
}

impl SentEnvelope {
    /// Parses the body of a write to the znode at `path`.
    pub(crate) fn parse(body: &[u8], path: &str) -> Result<SentZnode, Problem> {
        let body = crate::request::body::without_bom(body);
        let envelope: SentEnvelope = serde_json::from_slice(body)
            .map_err(|error| Problem::bad_arguments(format!("the body is not a valid envelope: {error}")))?;
        if envelope.path.as_deref().is_some_and(|named| named != path) {
            return Err(Problem::bad_arguments("the path in the body differs from the URL"));
        }
        let data = envelope.data.decode(envelope.encoding, body)?;
        Ok(SentZnode { data, acl: envelope.acl.map(acl::parse).transpose()? })
    }
}

/// The content of a write.
#[derive(Debug)]
pub(crate) struct SentZnode {
    /// `None` for null data.
    pub(crate) data: Option<Bytes>,
    /// ACL of a new znode.
    pub(crate) acl: Option<Acl>,
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::header::HeaderName;
    use quorate_client::Stat;
    use quorate_json::ZnodeDocument;

    fn headers(lines: &[(HeaderName, &'static str)]) -> HeaderMap {
        lines.iter().map(|(name, value)| (name.clone(), HeaderValue::from_static(value))).collect()
    }

    #[test]
    fn envelope_requires_accept() {
        let check = |accept, expected| {
            assert_eq!(Representation::accepted(&headers(&[(ACCEPT, accept)])), expected, "{accept}")
        };
        assert_eq!(Representation::accepted(&HeaderMap::new()), Representation::Raw);
        check("*/*", Representation::Raw);
        check("", Representation::Raw);
        check("application/json", Representation::Raw);
        check("text/html,application/xhtml+xml,*/*;q=0.8", Representation::Raw);
        check("application/vnd.quorate+json", Representation::Envelope);
        check("Application/Vnd.Quorate+JSON", Representation::Envelope);
        check("text/html, application/vnd.quorate+json ;q=0.5, */*", Representation::Envelope);
        check("application/vnd.quorate+json;q=0", Representation::Raw);
        check("application/vnd.quorate+json; q=0.0, */*", Representation::Raw);
        check("application/vnd.quorate+json;q=0.5, application/octet-stream", Representation::Raw);
        check("application/vnd.quorate+json, application/octet-stream;q=0.9", Representation::Envelope);
        check("application/vnd.quorate+jsonx", Representation::Raw);
        let lines = headers(&[(ACCEPT, "text/plain"), (ACCEPT, ENVELOPE)]);
        assert_eq!(Representation::accepted(&lines), Representation::Envelope);
    }

    #[test]
    fn raw_data_has_the_type_that_callers_can_show() {
        let check = |accept: &'static str, data: &str, expected: HeaderValue| {
            assert_eq!(raw_type(&headers(&[(ACCEPT, accept)]), data.as_bytes()), expected, "{accept}: {data}");
        };
        let page = "text/html,application/xhtml+xml,*/*;q=0.8";
        check(page, r#"{"a":1}"#, JSON_TYPE);
        check(page, "a=1", TEXT_TYPE);
        check("application/json, text/plain, */*", "[]", JSON_TYPE);
        check("application/json", "a=1", RAW_TYPE);
        check("*/*", "[]", RAW_TYPE);
        check("application/octet-stream, application/json;q=0.5", "[]", RAW_TYPE);
        assert_eq!(raw_type(&headers(&[(ACCEPT, page)]), b"\xff"), RAW_TYPE);
        assert_eq!(raw_type(&HeaderMap::new(), b"[]"), RAW_TYPE);
    }

    #[test]
    fn only_envelope_content_type_is_parsed() {
        let sent = |lines: &[(HeaderName, &'static str)]| Representation::sent(&headers(lines)).ok();
        assert_eq!(sent(&[]), Some(Representation::Raw));
        assert_eq!(sent(&[(CONTENT_TYPE, "application/json")]), Some(Representation::Raw));
        assert_eq!(sent(&[(CONTENT_TYPE, "application/x-www-form-urlencoded")]), Some(Representation::Raw));
        assert_eq!(sent(&[(CONTENT_TYPE, ENVELOPE)]), Some(Representation::Envelope));
        assert_eq!(
            sent(&[(CONTENT_TYPE, "application/vnd.quorate+json; charset=UTF-8")]),
            Some(Representation::Envelope)
        );
        assert_eq!(sent(&[(CONTENT_TYPE, "application/vnd.quorate+json; charset=latin1")]), None);
        assert_eq!(sent(&[(CONTENT_ENCODING, "gzip")]), None);
        assert_eq!(sent(&[(CONTENT_ENCODING, "identity")]), Some(Representation::Raw));
    }

    #[test]
    fn envelope_body_is_decoded() {
        let parse =
            |body: &str| SentEnvelope::parse(body.as_bytes(), "/a").map_err(|problem| problem.detail().to_owned());
        let read = |body: &str| parse(body).map(|znode| znode.data);
        let data = |bytes: &'static [u8]| Ok(Some(Bytes::from_static(bytes)));
        assert_eq!(read(r#"{"data":"h\u00fc"}"#), data("hü".as_bytes()));
        assert_eq!(read(r#"{"data":"h","encoding":"utf8"}"#), data(b"h"));
        assert_eq!(read(r#"{"data":"/wA=","encoding":"base64"}"#), data(b"\xff\x00"));
        assert_eq!(read(r#"{"data":""}"#), data(b""));
        assert_eq!(read(r#"{"data":null}"#), Ok(None));
        assert_eq!(read(r#"{"path":"/a","data":"x","encoding":"utf8","stat":{"version":3}}"#), data(b"x"));
        assert_eq!(read(r#"{"data": {"b":1, "a":[1.10]}}"#), data(br#"{"b":1, "a":[1.10]}"#));
        assert_eq!(read(r#"{"data":36893488147419103232}"#), data(b"36893488147419103232"));
        for body in [
            "",
            "null",
            "[]",
            "{}",
            r#"{"data":"x""#,
            r#"{"data":{},"encoding":"base64"}"#,
            r#"{"data":"x","encoding":"hex"}"#,
            r#"{"data":"!","encoding":"base64"}"#,
            r#"{"data":"/wA","encoding":"base64"}"#,
            r#"{"data":"x","dta":"y"}"#,
            r#"{"data":"x","data":"y"}"#,
            r#"{"data":"x","path":"/b"}"#,
            r#"{"data":"\ud800"}"#,
            r#"{"data":"x"} x"#,
        ] {
            assert!(read(body).is_err(), "{body}");
        }
        let acl = parse(r#"{"data":"x","acl":[{"scheme":"world","id":"anyone","perms":"r"}]}"#).unwrap().acl;
        assert_eq!(acl.unwrap().to_string(), "world:anyone:r");
        assert!(SentEnvelope::parse(b"{\"data\":\"\xff\"}", "/a").is_err());
    }

    #[test]
    fn largest_znode_fits_into_request() {
        const DATA_BYTES_MAX: usize = 1_048_487;
        for (byte, expected) in
            [(b'x', Encoding::Utf8), (b'"', Encoding::Base64), (1, Encoding::Base64), (0xff, Encoding::Base64)]
        {
            let data = Bytes::from(vec![byte; DATA_BYTES_MAX]);
            let (data, encoding) = data_text(Some(&data));
            assert_eq!(encoding, expected, "{byte}");
            let envelope = ZnodeDocument { path: "/a", data, encoding, stat: StatDocument::from(&Stat::default()) };
            let bytes = serde_json::to_vec(&envelope).unwrap().len();
            // A path has at most 4,096 bytes, each of which may take two in JSON.
            assert!(bytes + 8_192 <= crate::Config::default().body_bytes_max, "{byte}: {bytes}");
        }
        let text = "{\"name\":\"value\"}\n".repeat(5_000);
        assert_eq!(data_text(Some(&Bytes::from(text))).1, Encoding::Utf8);
    }
}
