//! Who holds a lock: `GET /v1/locks/{path}` for one state or a long poll, and `/v1/holders/{path}` for server-sent events.

use std::future::{poll_fn, ready};
use std::task::Poll;

use axum::extract::Request;
use axum::response::Response;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use http::StatusCode;
use http::header::{CACHE_CONTROL, HeaderValue};
use quorate_client::{Error, Holders, Reason};
use quorate_json::HoldersDocument;
use serde::Deserialize;
use tokio::time::timeout;
use utoipa::IntoParams;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use super::ResponseBuilder;
use super::locks::{self, NoParameters};
use super::watch::{ACCEL_BUFFERING, NO_TRANSFORM, WAIT_DEFAULT, parse_wait};
use crate::events::{self, EventFormat};
use crate::gateway::{ForCaller, Gateway};
use crate::metrics::ActiveGuard;
use crate::middleware::lent_permits::wait_as_stream;
use crate::problem::Problem;
use crate::representation::EVENT_STREAM;
use crate::request::{options, path, query};
use crate::response::{Content, Message};

/// Following a lock takes about as much memory as watching this many paths.
const OBSERVER_PATHS: usize = 32;

const PREFIX: &str = "/v1/holders/";

type States = BoxStream<'static, Result<Holders, Error>>;

#[derive(Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct PollParameters {
    /// Long poll: answer when the holders have changed, or after this time: `500ms`, `30s`, `1m`; at most one minute.
    /// Default: `30s` with `from`, otherwise no wait.
    #[param(pattern = "^[0-9]+(ms|s|m)$", example = "1s")]
    wait: Option<String>,
    /// The `next` of the previous response: answer as soon as the holders differ from those in that response.
    #[param(pattern = "^[0-9a-f]{16}$")]
    from: Option<String>,
}

/// Ask who holds a lock.
///
/// The answer is linearizable. A lock whose znode does not exist has no holders. To follow the holders, send the `next`
/// of each response as the `from` of the next request.
#[utoipa::path(
    get, path = "/v1/locks/{*path}", tag = "locks", operation_id = "getLock", params(PollParameters),
    responses((status = 200, description = "The holders", body = HoldersDocument<'_>)),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), locks::PREFIX)?.into_owned();
    let PollParameters { wait, from } = query::parse(&parts.uri)?;
    let wait = wait.as_deref().map(parse_wait).transpose()?.or(from.as_ref().map(|_| WAIT_DEFAULT));
    let from = from.as_deref().map(parse_fingerprint).transpose()?;
    let options = options::parse_read(&gateway.config, &parts.headers, Some(options::Consistency::Linearizable))?;
    let call = || gateway.client.lock_holders(&*path).options(options.clone()).fail_when_stale();
    let mut states = call().follow();
    let mut state = next_state(&mut states).await?;
    if let Some(wait) = wait.filter(|wait| !wait.is_zero())
        && from.is_none_or(|from| from == fingerprint(&state))
    {
        let changed = timeout(wait, async move { next_state(&mut states).await });
        let _subscriber = gateway.admit_subscriber(&parts, OBSERVER_PATHS)?;
        state = match wait_as_stream(&gateway, parts, changed).await? {
            Ok(changed) => changed?,
            // The stream is also silent while it has no server, and when only the number of waiters changes.
            Err(_elapsed) => call().await?,
        };
    }
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, state.zxid).no_store().json(&document(&state)).finish())
}

/// Follow who holds a lock.
///
/// Server-sent events without names: the holders now, and again when they have changed. Each event has the whole state,
/// so after an interruption just send the request again. A holder that keeps the lock for only some milliseconds may be
/// skipped. Requests whose `Accept` begins with `text/event-stream` get an empty stream instead of 429, 503, 504 and 507.
#[utoipa::path(
    get, path = "/v1/holders/{*path}", tag = "locks", operation_id = "observeLock",
    responses((status = 200, description = "The stream", body = HoldersDocument<'_>, content_type = "text/event-stream")),
)]
pub(crate) async fn observe(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?;
    let NoParameters {} = query::parse(&parts.uri)?;
    let options = options::parse_read(&gateway.config, &parts.headers, Some(options::Consistency::Linearizable))?;
    let mut subscriber = gateway.admit_subscriber(&parts, OBSERVER_PATHS)?;
    let mut states = gateway.client.lock_holders(&*path).options(options).fail_when_stale().follow();
    let first = next_state(&mut states).await?;
    let response = ResponseBuilder::new(&gateway, StatusCode::OK, first.zxid);
    let leaves = poll_fn(move |cx| if subscriber.poll_leave(cx) { Poll::Ready(()) } else { Poll::Pending });
    let states = stream::once(ready(Ok(first))).chain(states.take_until(leaves)).boxed();
    let retry = events::retry(&gateway.config.subscribers);
    let active = gateway.config.metrics.start_stream();
    let shutdown = gateway.config.shutdown.clone().cancelled_owned();
    let chunks = stream::unfold(Some((gateway, states, active)), next_chunk).take_until(shutdown);
    let chunks = stream::once(ready(retry)).chain(chunks);
    Ok(response
        .content(HeaderValue::from_static(EVENT_STREAM), Content::Events(Box::new(chunks.map(Ok).boxed())))
        .field((CACHE_CONTROL, NO_TRANSFORM))
        .field((ACCEL_BUFFERING, HeaderValue::from_static("no")))
        .finish())
}

/// `None` after an error.
type Source = Option<(Gateway, States, ActiveGuard)>;

async fn next_chunk(mut source: Source) -> Option<(Message, Source)> {
    let (gateway, states, _) = source.as_mut()?;
    let Ok(state) = timeout(gateway.config.keep_alive, states.next()).await else {
        return Some((EventFormat::EventStream.keep_alive().into(), source));
    };
    match state? {
        Ok(state) => {
            gateway.config.metrics.count_events(1);
            let mut event = Message::from(&b"data: "[..]);
            event.push_json(&document(&state));
            event.push(b"\n\n");
            Some((event, source))
        }
        // The client reconnects, and gets the error as a response.
        Err(error) => Some((events::encode_empty_stream(&error.into(), &gateway.config.subscribers), None)),
    }
}

async fn next_state(states: &mut States) -> Result<Holders, Problem> {
    Ok(states.next().await.ok_or_else(|| Problem::new(Reason::Unavailable, "the stream has ended; retry later"))??)
}

fn document(state: &Holders) -> HoldersDocument<'_> {
    let mut document = HoldersDocument::from(state);
    document.next = Some(format!("{:016x}", fingerprint(state)));
    document
}

/// Identifies the holders. A zxid could not: a lock that has become free leaves no znode that tells since when.
fn fingerprint(state: &Holders) -> u64 {
    state.holders.iter().fold(xxh3_64(&state.more_holders.to_be_bytes()), |hash, holder| {
        let hash = xxh3_64_with_seed(holder.path.as_bytes(), hash ^ holder.token);
        xxh3_64_with_seed(holder.data.as_deref().unwrap_or_default(), hash)
    })
}

/// Refuses a zxid or a token: they differ from every fingerprint, so a loop of polls would never wait.
fn parse_fingerprint(text: &str) -> Result<u64, Problem> {
    let parsed = u64::from_str_radix(text, 16).ok().filter(|number| format!("{number:016x}") == text);
    parsed.ok_or_else(|| Problem::bad_arguments("invalid from: send the `next` of the previous response"))
}
