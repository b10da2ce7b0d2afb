//! Reads the bodies of requests. A body above the unmetered allowance waits for a reservation, and may take any time
//! while it makes progress.

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::Version;
use http::header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, HeaderMap, HeaderValue, ORIGIN};
use http_body_util::BodyExt;
use quorate_client::Reason;
use quorate_net::flow::Direction::Inbound;
use quorate_net::flow::{Account, Reservation, UNMETERED_BYTES};
use quorate_net::panics::fail_point;
use serde::de::DeserializeOwned;
use tokio::time;
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::gateway::Gateway;
use crate::problem::{Problem, Rejection};
use crate::representation::ENVELOPE;
use crate::serve::STREAM_WINDOW_BYTES;

/// A small body that arrives within this time needs no account, which would take the lock of the pool.
const UNWATCHED_MAX: Duration = Duration::from_millis(250);

pub(crate) struct ReceivedBody {
    pub(crate) bytes: Bytes,
    pub(crate) permit: BodyPermit,
}

/// The reservation of a body, which a route keeps until it has the answer. `None` within the unmetered allowance.
pub(crate) type BodyPermit = Option<Reservation>;

/// Reads the whole body. A body that arrives in one chunk, such as a small body, is not copied.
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
    let declared = declared.map(|length| length as usize);
    let mut upload = Upload { config, body, declared, first: Bytes::new(), whole: Vec::new() };
    let permit = match time::timeout(UNWATCHED_MAX, upload.read_up_to(UNMETERED_BYTES, None)).await {
        Ok(Ok(true)) => None,
        Ok(Err(problem)) => return Err(problem),
        // Boxed, so that it does not enlarge the future of every request.
        Ok(Ok(false)) | Err(_) => Box::pin(upload.read_with_account(gateway)).await?,
    };
    upload.whole.shrink_to_fit();
    let bytes = if upload.whole.is_empty() { upload.first } else { upload.whole.into() };
    fail_point("panic-in-route", &bytes);
    Ok(ReceivedBody { bytes, permit })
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
    let bytes = without_bom(&bytes);
    match serde_json::from_slice(bytes) {
        Ok(parsed) => Ok((parsed, permit)),
        // The parser takes the elements of an array for the fields of the object, and blames the first of them.
        Err(_) if bytes.trim_ascii_start().starts_with(b"[") => {
            Err(Problem::bad_arguments(format!("the body is an array: describe {content} in a JSON object")))
        }
        Err(error) => Err(Problem::bad_arguments(format!("invalid JSON for {content}: {error}"))),
    }
}

/// Editors and shells on Windows begin a file with a byte order mark, which a parser of JSON may ignore (RFC 8259).
pub(crate) fn without_bom(json: &[u8]) -> &[u8] {
    json.strip_prefix("\u{feff}".as_bytes()).unwrap_or(json)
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

/// A body while it arrives. A single chunk stays in `first`. When a second chunk arrives, all data moves to `whole`.
struct Upload<'a> {
    config: &'a Config,
    body: Body,
    declared: Option<usize>,
    first: Bytes,
    whole: Vec<u8>,
}

impl Upload<'_> {
    fn len(&self) -> usize {
        self.first.len() + self.whole.len()
    }

    async fn read_with_account(&mut self, gateway: &Gateway) -> Result<BodyPermit, Problem> {
        let closed = CancellationToken::new();
        let (address, version) = gateway.peer.unzip();
        let close = closed.clone();
        let account = self.config.flow.open(address, move |_| close.cancel());
        let reading = async {
            if self.read_up_to(UNMETERED_BYTES, Some(&account)).await? {
                return Ok(None);
            }
            let bytes = self.declared.unwrap_or(self.config.body_bytes_max);
            let buffered_bytes =
                if version == Some(Version::HTTP_2) { STREAM_WINDOW_BYTES as usize } else { UNMETERED_BYTES };
            gateway.tenant.enter(&account).await;
            let mut reservation = account.reserve(Inbound, bytes, bytes.min(self.len() + buffered_bytes)).await?;
            self.read_up_to(self.config.body_bytes_max, Some(&account)).await?;
            reservation.resize(self.len());
            Ok(Some(reservation))
        };
        let stalled = || Problem::rejection(Rejection::RequestTimeout, "the body has stopped arriving; send it again");
        closed.run_until_cancelled(reading).await.ok_or_else(stalled)?
    }

    /// Returns `true` at the end of the body, and `false` as soon as it is known to exceed `bytes_max`.
    async fn read_up_to(&mut self, bytes_max: usize, account: Option<&Account>) -> Result<bool, Problem> {
        let mut backlog = account.map(|account| account.backlog(Inbound));
        if let Some(backlog) = &mut backlog {
            backlog.set(self.declared.unwrap_or(bytes_max).max(1));
        }
        while self.len().max(self.declared.unwrap_or(0)) <= bytes_max {
            let Some(frame) = self.body.frame().await else { return Ok(true) };
            let frame =
                frame.map_err(|error| Problem::bad_arguments(format!("the body could not be read: {error}")))?;
            // Trailers are ignored.
            let data = frame.into_data().unwrap_or_default();
            if let Some(account) = account {
                account.record_progress(Inbound, data.len());
            }
            self.push(data)?;
        }
        Ok(false)
    }

    fn push(&mut self, data: Bytes) -> Result<(), Problem> {
        let length = self.len() + data.len();
        if length > self.config.body_bytes_max {
            return Err(too_large(self.config));
        }
        if length == data.len() {
            self.first = data;
            return Ok(());
        }
        if length > self.whole.capacity() {
            let capacity = self.declared.unwrap_or(2 * length).clamp(length, self.config.body_bytes_max);
            self.whole.reserve_exact(capacity - self.whole.len());
        }
        self.whole.extend_from_slice(&std::mem::take(&mut self.first));
        self.whole.extend_from_slice(&data);
        Ok(())
    }
}

fn too_large(config: &Config) -> Problem {
    let limit = config.body_bytes_max;
    let detail = format!("the body exceeds the limit of {limit} bytes. A znode holds at most 1048487 bytes by default");
    Problem::new(Reason::TooLarge, detail)
}
