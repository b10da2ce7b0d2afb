//! Compression of responses that the gateway writes itself, for callers that accept it.
//!
//! Raw data of znodes may be compressed already, so it is compressed only if its media type is JSON. Event streams are
//! marked `no-transform`: each open stream would need a compressor of 300 KiB.

use std::io::Write;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::body::Body;
use axum::response::Response;
use bytes::buf::Writer;
use bytes::{BufMut, Bytes, BytesMut};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::StatusCode;
use http::header::{
    ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, ETAG, HeaderMap, HeaderValue, VARY,
};
use http_body::{Body as _, Frame};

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

/// Compresses the response if it is compressible and the caller `accepts_gzip`. Adds `Vary` to every compressible
/// response, so that caches do not send a compressed response to callers that cannot decode it.
pub(crate) fn compress(accepts_gzip: bool, mut response: Response) -> Response {
    if !is_compressible(&response) {
        return response;
    }
    response.headers_mut().append(VARY, VARY_ACCEPT_ENCODING);
    if !accepts_gzip {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    parts.headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    parts.headers.remove(CONTENT_LENGTH);
    // A compressed representation needs an entity tag of its own.
    if let Some(tag) = parts.headers.get(ETAG).and_then(etag::compressed_tag) {
        parts.headers.insert(ETAG, tag);
    }
    // The body of this response is not sent.
    let is_omitted = parts.status == StatusCode::NOT_MODIFIED;
    Response::from_parts(parts, if is_omitted { body } else { Body::new(Gzip::new(body)) })
}

fn is_compressible(response: &Response) -> bool {
    let headers = response.headers();
    let text = |name| headers.get(name).and_then(|value: &HeaderValue| value.to_str().ok()).unwrap_or_default();
    let media_type = text(CONTENT_TYPE).split(';').next().unwrap_or_default().trim();
    let is_small = response.body().size_hint().upper().is_some_and(|bytes| bytes < BODY_BYTES_MIN);
    COMPRESSIBLE_TYPES.contains(&media_type)
        && !is_small
        && !headers.contains_key(CONTENT_ENCODING)
        && !text(CACHE_CONTROL).contains("no-transform")
}

/// A body that is compressed while it is sent.
struct Gzip {
    body: Body,
    /// `None` after the end of the body, or after an error.
    encoder: Option<GzEncoder<Writer<BytesMut>>>,
}

impl Gzip {
    fn new(body: Body) -> Gzip {
        // The fastest level already achieves most of the reduction. Higher levels would delay other requests more.
        Gzip { body, encoder: Some(GzEncoder::new(BytesMut::new().writer(), Compression::fast())) }
    }

    /// Compresses one chunk and flushes it, so that the reader can decode it without the next chunk.
    fn compress_chunk(&mut self, data: &[u8]) -> std::io::Result<Bytes> {
        let Some(mut encoder) = self.encoder.take() else { return Ok(Bytes::new()) };
        encoder.write_all(data)?;
        if self.body.is_end_stream() {
            return Ok(encoder.finish()?.into_inner().freeze());
        }
        encoder.flush()?;
        let written = encoder.get_mut().get_mut().split().freeze();
        self.encoder = Some(encoder);
        Ok(written)
    }
}

impl http_body::Body for Gzip {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        if self.encoder.is_none() {
            return Poll::Ready(None);
        }
        let chunk = match ready!(Pin::new(&mut self.body).poll_frame(context)) {
            Some(Ok(frame)) => match frame.into_data() {
                Ok(data) => self.compress_chunk(&data),
                // No body of the gateway has trailers.
                Err(_) => return Poll::Ready(None),
            },
            // Without the end of the gzip stream, the client notices that the body is truncated.
            Some(Err(error)) => {
                self.encoder = None;
                return Poll::Ready(Some(Err(error)));
            }
            None => match self.encoder.take() {
                Some(encoder) => encoder.finish().map(|written| written.into_inner().freeze()),
                None => return Poll::Ready(None),
            },
        };
        Poll::Ready(Some(chunk.map(Frame::data).map_err(axum::Error::new)))
    }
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
