//! Which responses are compressed: those that the gateway writes itself, for callers that accept it.
//!
//! Raw data of znodes may be compressed already, so it is compressed only if its media type is JSON. Event streams are
//! marked `no-transform`: each of them would compress the same event again.

use axum::response::Response;
use http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG, HeaderMap, HeaderValue, VARY,
};
use http_body::Body as _;

use crate::condition::etag;

/// Smaller bodies are not compressed, because compression would hardly shrink them.
const BODY_BYTES_MIN: u64 = 1024;

/// The media types that the gateway compresses.
const COMPRESSIBLE_TYPES: [&str; 8] = [
    "application/json",
    "application/vnd.quorate+json",
    "application/x-ndjson",
    "application/openmetrics-text",
    "application/problem+json",
    "text/css",
    "text/html",
    "text/javascript",
];

const VARY_ACCEPT_ENCODING: HeaderValue = HeaderValue::from_static("accept-encoding");

/// Whether `Accept-Encoding` permits gzip. Without this header the response is not compressed.
pub(crate) fn accepts_gzip(headers: &HeaderMap) -> bool {
    let lines = headers.get_all(ACCEPT_ENCODING).into_iter().filter_map(|line| line.to_str().ok());
    let mut accepts_any = false;
    for coding in lines.flat_map(|line| line.split(',')) {
        let mut parts = coding.split(';').map(str::trim);
        let name = parts.next().unwrap_or_default();
        let is_accepted = !parts.any(|parameter| {
            let quality = parameter.strip_prefix("q=").or_else(|| parameter.strip_prefix("Q="));
            quality.and_then(|quality| quality.parse::<f32>().ok()).is_some_and(|quality| quality <= 0.0)
        });
        if name.eq_ignore_ascii_case("gzip") {
            return is_accepted;
        }
        accepts_any |= name == "*" && is_accepted;
    }
    accepts_any
}

/// Decides whether the body is compressed, and sets its headers. Adds `Vary` to every compressible response, so
/// that caches do not send a compressed response to callers that cannot decode it.
pub(crate) fn negotiate(accepts_gzip: bool, response: &mut Response) -> bool {
    if !is_compressible(response) {
        return false;
    }
    let headers = response.headers_mut();
    headers.append(VARY, VARY_ACCEPT_ENCODING);
    if accepts_gzip {
        headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        headers.remove(CONTENT_LENGTH);
        // A compressed representation needs an entity tag of its own.
        if let Some(tag) = headers.get(ETAG).and_then(etag::compressed_tag) {
            headers.insert(ETAG, tag);
        }
    }
    accepts_gzip
}

fn is_compressible(response: &Response) -> bool {
    if response.body().size_hint().upper().is_some_and(|bytes| bytes < BODY_BYTES_MIN) {
        return false;
    }
    let headers = response.headers();
    let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok()).unwrap_or_default();
    let media_type = text(CONTENT_TYPE).split(';').next().unwrap_or_default().trim();
    COMPRESSIBLE_TYPES.contains(&media_type)
        && !headers.contains_key(CONTENT_ENCODING)
        && !text(CACHE_CONTROL).contains("no-transform")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_requires_accept_encoding() {
        let check = |text: &str, expected| {
            let headers = HeaderMap::from_iter([(ACCEPT_ENCODING, HeaderValue::from_str(text).unwrap())]);
            assert_eq!(accepts_gzip(&headers), expected, "{text}");
        };
        assert!(!accepts_gzip(&HeaderMap::new()));
        check("gzip", true);
        check("GZip;q=0.5, br", true);
        check("br, deflate", false);
        check("gzip;q=0", false);
        check("*", true);
        check("*;q=0", false);
        check("gzip;q=0, *", false);
        check("identity, *;q=0.1", true);
    }
}
