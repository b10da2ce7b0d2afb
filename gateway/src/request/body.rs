//! Reads the bodies of requests. The size of each body, the time for its arrival and the memory of all bodies together
//! are limited.

use axum::body::Body;
use bytes::Bytes;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, HeaderMap, HeaderValue, ORIGIN};
use http_body::Body as _;
use http_body_util::BodyExt;
use quorate_client::Reason;
use quorate_net::connections::memory_budget::EXEMPT_BYTES;
use quorate_net::memory::{Charge, NoMemory, PROCESS, Use};
use serde::de::DeserializeOwned;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time;

use crate::config::Config;
use crate::gateway::Gateway;
use crate::problem::{Limit, Problem, Rejection};
use crate::representation::ENVELOPE;

/// Factor by which the buffer of a body grows. Each step leaves a gap in the memory, but a client must not get much more
/// memory than it has sent.
const GROWTH: usize = 4;

pub(crate) struct ReceivedBody {
    pub(crate) bytes: Bytes,
    pub(crate) permit: BodyPermit,
}

/// The memory that one body uses, counted against the limit for all bodies.
pub(crate) struct BodyPermit {
    /// `None` for a body that arrived in one piece, which is no larger than a connection's read buffer.
    _bytes: Option<(OwnedSemaphorePermit, Charge)>,
}

/// Reads the whole body. A body that arrives in one piece, such as a small body, is not copied.
pub(crate) async fn read(gateway: &Gateway, headers: &HeaderMap, body: Body) -> Result<ReceivedBody, Problem> {
    let config = &gateway.config;
    if headers.contains_key(CONTENT_RANGE) {
        // A partial body would replace the whole data (RFC 9110, section 14.5).
        return Err(Problem::bad_arguments("Content-Range is not supported: send the complete body without it"));
    }
    let declared = headers.get(CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse::<u64>().ok());
    if declared.is_some_and(|length| length > config.body_bytes_max as u64) {
        return Err(too_large(config));
    }
    let length_max = declared.map_or(config.body_bytes_max, |length| length as usize);
    match time::timeout(config.body_timeout, collect(gateway, body, length_max)).await {
        Ok(collected) => collected,
        Err(_elapsed) => {
            let detail = format!("the body did not arrive within {} s", config.body_timeout.as_secs());
            Err(Problem::rejection(Rejection::RequestTimeout, detail))
        }
    }
}

/// Parses a JSON body. `content` names what the body describes, for error messages.
pub(crate) async fn read_json<T: DeserializeOwned>(
    gateway: &Gateway,
    headers: &HeaderMap,
    body: Body,
    content: &str,
) -> Result<(T, BodyPermit), Problem> {
    match read_optional_json(gateway, headers, body, content).await? {
        (Some(parsed), permit) => Ok((parsed, permit)),
        (None, _) => Err(Problem::bad_arguments(format!("the body is missing: describe {content} in JSON"))),
    }
}

/// Like [`read_json`], but returns `None` if the body is empty or `null`.
pub(crate) async fn read_optional_json<T: DeserializeOwned>(
    gateway: &Gateway,
    headers: &HeaderMap,
    body: Body,
    content: &str,
) -> Result<(Option<T>, BodyPermit), Problem> {
    let ReceivedBody { bytes, permit } = read(gateway, headers, body).await?;
    if bytes.is_empty() {
        return Ok((None, permit));
    }
    if !may_be_json(headers) {
        let detail = format!("unsupported media type: describe {content} in JSON, with Content-Type: application/json");
        return Err(Problem::rejection(Rejection::UnsupportedMediaType, detail));
    }
    check_unencoded(headers)?;
    match serde_json::from_slice(&bytes) {
        Ok(parsed) => Ok((parsed, permit)),
        Err(error) => Err(Problem::bad_arguments(format!("invalid JSON for {content}: {error}"))),
    }
}

/// Whether `Content-Type` allows reading the body as JSON.
fn may_be_json(headers: &HeaderMap) -> bool {
    let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let content_type = content_type.trim_start().to_ascii_lowercase();
    // `curl -d` names the type of a form. Web pages, which send `Origin`, could use that to avoid a preflight.
    let is_default = content_type.is_empty() || content_type.starts_with("application/x-www-form-urlencoded");
    // Some generated clients send one type with all requests, and znodes need that of the envelope.
    let is_json = content_type.starts_with("application/json") || content_type.starts_with(ENVELOPE);
    is_json || is_default && !headers.contains_key(ORIGIN)
}

/// Refuses JSON that is compressed. The data of a znode is stored as it arrives, in any encoding.
pub(crate) fn check_unencoded(headers: &HeaderMap) -> Result<(), Problem> {
    let is_unencoded = |coding: &HeaderValue| coding.is_empty() || coding.as_bytes().eq_ignore_ascii_case(b"identity");
    if headers.get_all(CONTENT_ENCODING).iter().all(is_unencoded) {
        return Ok(());
    }
    let detail = "compressed JSON is not supported: send the body without Content-Encoding";
    Err(Problem::rejection(Rejection::UnsupportedMediaType, detail))
}

async fn collect(gateway: &Gateway, mut body: Body, length_max: usize) -> Result<ReceivedBody, Problem> {
    // A single piece stays in `first`. When a second piece arrives, all data moves to `whole`.
    let mut first = Bytes::new();
    let mut whole = Vec::new();
    let mut permit = None;
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| Problem::bad_arguments(format!("the body could not be read: {error}")))?;
        // Trailers are ignored.
        let Ok(data) = frame.into_data() else { continue };
        let length = first.len() + whole.len() + data.len();
        if length > gateway.config.body_bytes_max {
            return Err(too_large(&gateway.config));
        }
        let is_only_piece = first.is_empty() && whole.is_empty() && body.is_end_stream();
        let capacity = if length <= whole.capacity() { whole.capacity() } else { next_capacity(length, length_max) };
        if !is_only_piece && !data.is_empty() {
            extend_permit(gateway, &mut permit, data.len(), capacity)?;
        }
        if first.is_empty() && whole.is_empty() {
            first = data;
        } else {
            whole.reserve_exact(capacity - whole.len());
            whole.extend_from_slice(&std::mem::take(&mut first));
            whole.extend_from_slice(&data);
        }
    }
    let bytes = if whole.is_empty() { first } else { whole.into() };
    Ok(ReceivedBody { bytes, permit: BodyPermit { _bytes: permit } })
}

/// The size of the next buffer for a body of which `length` bytes have arrived.
fn next_capacity(length: usize, length_max: usize) -> usize {
    let ceiling = if length <= EXEMPT_BYTES { EXEMPT_BYTES.min(length_max) } else { length_max };
    (length * GROWTH).min(ceiling).max(length)
}

/// Adds `bytes` to the permit of a body whose buffer has this `capacity`.
fn extend_permit(
    gateway: &Gateway,
    permit: &mut Option<(OwnedSemaphorePermit, Charge)>,
    bytes: usize,
    capacity: usize,
) -> Result<(), Problem> {
    let permits = &gateway.body_byte_permits;
    let more = u32::try_from(bytes).ok().and_then(|bytes| permits.clone().try_acquire_many_owned(bytes).ok());
    // The request fails instead of waiting for memory, because a wait could be as long as the slowest upload.
    let Some(more) = more else {
        let quota = gateway.config.all_bodies_bytes_max;
        let limit = Limit { name: "bodies", quota, unit: "content-bytes" };
        let detail = format!("all request bodies in progress would exceed the limit of {quota} bytes; retry later");
        return Err(Problem::at_limit(limit, detail));
    };
    match permit {
        Some((permit, memory)) => {
            // A body that has its memory may finish.
            if capacity > memory.bytes().max(EXEMPT_BYTES) && !PROCESS.may_grow_request(memory.bytes()) {
                return Err(NoMemory.into());
            }
            permit.merge(more);
            memory.set(capacity);
        }
        None => *permit = Some((more, PROCESS.charge(Use::Requests, bytes))),
    }
    Ok(())
}

fn too_large(config: &Config) -> Problem {
    Problem::new(Reason::TooLarge, format!("the body exceeds the limit of {} bytes", config.body_bytes_max))
}
