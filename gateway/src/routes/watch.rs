//! `/v1/watch`: changes of znodes as server-sent events, as JSON lines, or by long polls.

use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use futures_util::StreamExt as _;
use futures_util::future::{BoxFuture, join_all};
use http::StatusCode;
use http::header::{AUTHORIZATION, CACHE_CONTROL, HeaderMap, HeaderName, HeaderValue, VARY};
use quorate_client::{Client, Error, Reason, SessionCredential, WatchBuilder, WatchEvent, WatchKind, Watches};
use quorate_json::Hex;
use quorate_net::connections::connection::Connection;
use quorate_net::connections::probed::Probing;
use serde::Deserialize;
use tokio::time;
use utoipa::IntoParams;

use super::{ResponseBuilder, operations};
use crate::events::event_stream::{EventStream, LongPoll};
use crate::events::watch_position::{WITHIN_STATE, WatchPosition};
use crate::events::{EventDocument, EventEncoder, EventFormat, EventsDocument, ItemDocument, TrackedWatch};
use crate::gateway::{ForCaller, Gateway};
use crate::header;
use crate::middleware::lent_permits;
use crate::problem::{Problem, ProblemDocument};
use crate::representation::{EVENT_STREAM, NDJSON, named_quality};
use crate::request::{options, path, query};
use crate::response::Content;

/// Compression by a proxy would delay events.
pub(super) const NO_TRANSFORM: HeaderValue = HeaderValue::from_static("no-store, no-transform");
/// Default time limit of a long poll.
pub(super) const WAIT_DEFAULT: Duration = Duration::from_secs(30);
/// Maximum time limit of a long poll. Many proxies close requests that take longer.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// How often the position of a waiting long poll advances. If others fill the servers' history within this time, the
/// next poll cannot resume. Each step costs one message from the server.
const POLL_PROGRESS: Duration = Duration::from_secs(1);
/// Time without a message after which a long poll moves to another server. As long as for streams, because a large
/// event takes seconds on a thin link.
const POLL_STALL: Duration = Duration::from_secs(30);
/// Time limits of a request for which it waits for the turn of its initial state: by default, less than proxies wait.
const TURN_TIMEOUTS: u32 = 5;
/// Tells nginx and similar proxies not to buffer the response.
pub(super) const ACCEL_BUFFERING: HeaderName = HeaderName::from_static("x-accel-buffering");

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct WatchParameters {
    /// The znode to watch, which need not exist. Repeat the parameter for several watches on one stream.
    // axios, which some generated clients use, writes a list with brackets.
    #[serde(default, alias = "path[]")]
    #[param(required, min_items = 1, example = json!(["/app/config"]))]
    path: Vec<String>,
    /// Watch all descendants of each path too.
    #[serde(default)]
    recursive: bool,
    /// Watch the creation and deletion of the znode at each path and of its children, but not their data.
    #[serde(default)]
    children: bool,
    /// Send the present state first, as `created` events and a `bookmark`, then changes.
    #[serde(default)]
    initial: bool,
    /// Include the znode's data in events.
    #[serde(default)]
    data: bool,
    /// Include the znode's data before each change or deletion.
    #[serde(default)]
    previous: bool,
    /// Start with the first change after this event id, or after this zxid, which may be decimal. Ignored if
    /// `Last-Event-ID` is present.
    #[param(min_length = 1, example = "0x100000007.0")]
    from: Option<String>,
    /// Long poll: return one JSON document as soon as there is an event, or after this time: `500ms`, `30s`, `1m`; at
    /// most one minute.
    #[param(pattern = "^[0-9]+(ms|s|m)$", example = "30s")]
    wait: Option<String>,
    /// Keep the session in `Quorate-Session` alive while a long poll waits. If that fails, the poll returns early.
    #[serde(default)]
    keep_session: bool,
    /// With `local`, the watch also starts without a quorum, from a state that may be old. Bookmarks and long polls then
    /// have `stale`.
    #[param(inline)]
    consistency: Option<options::Consistency>,
}

impl WatchParameters {
    /// Returns the format that the caller prefers, and the time limit for a long poll.
    fn format(&self, headers: &HeaderMap) -> Result<(EventFormat, Option<Duration>), Problem> {
        if let Some(text) = &self.wait {
            return Ok((EventFormat::Document, Some(parse_wait(text)?)));
        }
        let quality = |format| named_quality(headers, media_type(format));
        let formats = [EventFormat::Document, EventFormat::Lines, EventFormat::EventStream];
        // `max_by_key` returns the last maximum, so an event stream is the default.
        let format = formats.into_iter().max_by_key(|format| quality(*format)).unwrap_or(EventFormat::EventStream);
        Ok((format, (format == EventFormat::Document).then_some(WAIT_DEFAULT)))
    }

    fn kind(&self) -> Result<WatchKind, Problem> {
        match (self.recursive, self.children) {
            (false, false) => Ok(WatchKind::Node),
            (true, false) => Ok(WatchKind::Recursive),
            (false, true) => Ok(WatchKind::Children),
            (true, true) => Err(Problem::bad_arguments("children and recursive exclude each other")),
        }
    }
}

/// Parses `500ms`, `30s` or `1m`.
pub(super) fn parse_wait(text: &str) -> Result<Duration, Problem> {
    let Some(wait) = quorate_text::duration::parse(text) else {
        return Err(Problem::bad_arguments(format!("invalid wait {text:?}: send a time such as 500ms, 30s or 1m")));
    };
    if wait > WAIT_MAX {
        return Err(Problem::bad_arguments(format!("wait must be at most {} s, not {text}", WAIT_MAX.as_secs())));
    }
    Ok(wait)
}

fn media_type(format: EventFormat) -> &'static str {
    match format {
        EventFormat::EventStream => EVENT_STREAM,
        EventFormat::Lines => NDJSON,
        EventFormat::Document => "application/json",
    }
}

/// Where the watches of a stream start.
#[derive(Clone, Debug, PartialEq, Eq)]
enum StartPoint {
    /// With the next change.
    Now,
    /// With the present state.
    Initial,
    /// With a reset and the present state, because the client has only a part of a state.
    Reset,
    /// At the positions in `from`, with the id of their [timeline](crate::condition::timeline), if known. If the
    /// servers' history no longer includes the positions, the request fails.
    From(Vec<WatchPosition>, Option<u64>),
    /// At the positions in `Last-Event-ID`, with the id of their timeline, if known. If the servers' history no longer
    /// includes the positions, the stream starts with the present state: browsers reconnect automatically and could not
    /// handle an error.
    Resume(Vec<WatchPosition>, Option<u64>),
}

impl StartPoint {
    fn parse(parameters: &WatchParameters, headers: &HeaderMap) -> Result<StartPoint, Problem> {
        let watch_count = parameters.path.len();
        if let Some(id) = headers.get(header::LAST_EVENT_ID).filter(|id| !id.is_empty()) {
            if id == WITHIN_STATE {
                return Ok(StartPoint::Reset);
            }
            let positions = id.to_str().ok().and_then(|id| WatchPosition::parse_list(id, watch_count));
            let invalid =
                || Problem::bad_arguments("invalid Last-Event-ID: send the id of an event of the same watches");
            return positions.map(|(positions, id)| StartPoint::Resume(positions, id)).ok_or_else(invalid);
        }
        match (&parameters.from, parameters.initial) {
            (None, false) => Ok(StartPoint::Now),
            (None, true) => Ok(StartPoint::Initial),
            (Some(_), true) => Err(Problem::bad_arguments("initial and from exclude each other")),
            (Some(from), false) if from == WITHIN_STATE => {
                Err(Problem::new(Reason::Compacted, "`from` is within a state: start again with initial=true"))
            }
            (Some(from), false) => {
                let invalid = || {
                    Problem::bad_arguments("invalid from: send a zxid, 0x.., or the id of an event of the same watches")
                };
                let positions = match Hex::parse_hex_or_decimal(from) {
                    Some(Hex(zxid)) => Some((vec![WatchPosition::after(zxid); watch_count], None)),
                    None => WatchPosition::parse_list(from, watch_count),
                };
                positions.map(|(positions, id)| StartPoint::From(positions, id)).ok_or_else(invalid)
            }
        }
    }

    /// Returns the position at which the watch at `index` resumes, if it resumes.
    fn position(&self, index: usize) -> Option<WatchPosition> {
        match self {
            StartPoint::Now | StartPoint::Initial | StartPoint::Reset => None,
            StartPoint::From(positions, _) | StartPoint::Resume(positions, _) => Some(positions[index]),
        }
    }

    /// Returns the id of the timeline of the positions. `None` accepts any timeline, because `from` may be a zxid
    /// alone. A `Last-Event-ID` without a timeline is from before the ensemble has named its timeline:
    /// [`quorate_client::Client::of_timeline`] expects 0 for such zxids.
    fn timeline(&self) -> Option<u64> {
        match self {
            StartPoint::Now | StartPoint::Initial | StartPoint::Reset => None,
            StartPoint::From(_, timeline) => *timeline,
            StartPoint::Resume(_, timeline) => Some(timeline.unwrap_or(0)),
        }
    }

    /// Converts the error of a watch that did not start. If the ensemble's data was replaced since `from`, the client
    /// has to react as after a compaction.
    fn map_error(&self, error: Error) -> Problem {
        let was_replaced = matches!(self, StartPoint::From(_, Some(_))) && error.reason() == Reason::ZxidUnknown;
        let detail = "the ensemble's data was replaced since `from`: start with the present state (initial=true)";
        if was_replaced { Problem::new(Reason::Compacted, detail) } else { Problem::from(error) }
    }

    /// Configures the watch at `index`.
    fn apply(&self, index: usize, watch: WatchBuilder) -> WatchBuilder {
        let watch = match self.position(index) {
            Some(WatchPosition { zxid, index: Some(WatchPosition::DENIED), .. }) => {
                watch.from(zxid, None).after_denial()
            }
            Some(position) => watch.from(position.zxid, position.index),
            None => watch,
        };
        match self {
            StartPoint::From(..) => watch,
            StartPoint::Initial | StartPoint::Reset => watch.send_initial().restart_when_compacted(),
            StartPoint::Now | StartPoint::Resume(..) => watch.restart_when_compacted(),
        }
    }
}

/// Watch znodes.
///
/// The stream has these events: `created`, `changed` and `deleted`; `children` for a child of a path that is watched
/// with `children=true`; `bookmark`, which only advances the id, so that less is repeated after an interruption; and
/// `reset` if the servers' history no longer includes the next change, or you have gained or lost access to znodes. After a
/// `reset`, discard your state: the present state follows, and a `bookmark` marks its end.
///
/// An event id has an opaque position for each path, separated by commas, then `-` and the id of the timeline,
/// which changes when a restore replaces the ensemble's data. An interrupted stream resumes with the first change after
/// its last id. Browsers send this id as `Last-Event-ID` automatically; other clients may use `from`. If the timeline
/// or the caller's names or roles have changed, or the id is from within a state, a stream with `Last-Event-ID` starts
/// with a `reset`. Browsers do not reconnect after an error. So
/// requests whose `Accept` begins with `text/event-stream` get an empty stream instead of 429, 503, 504 and 507.
///
/// The stream also ends when the caller's token expires. With a newer token it can be resumed; with the same token the
/// response is 401.
///
/// With `Accept: application/x-ndjson` the same events are lines of JSON, each with its `type` and `id`. With `wait`,
/// or `Accept: application/json`, the request is a long poll: it returns one document as soon as there is an event.
/// `next` in the document is the `from` of the next request. No event between the two requests is lost.
#[utoipa::path(
    get, path = "/v1/watch", tag = "watch", operation_id = "watch",
    params(WatchParameters, ("Last-Event-ID" = Option<String>, Header, description = "The id of the last received event", example = "0x100000007.0")),
    responses(
        (status = 200, description = "The stream, or the events of a long poll", content(
            (EventDocument<'_> = "text/event-stream"),
            (ItemDocument<'_> = "application/x-ndjson"),
            (EventsDocument<'_> = "application/json"),
        )),
        (status = 410, description = "The servers' history no longer includes the changes since `from`", body = ProblemDocument<'_>, content_type = "application/problem+json"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, _) = request.into_parts();
    let parameters: WatchParameters = query::parse(&parts.uri)?;
    let config = &gateway.config;
    if !(1..=config.stream_watches_max).contains(&parameters.path.len()) {
        let detail = format!("send the parameter path 1 to {} times", config.stream_watches_max);
        return Err(Problem::bad_arguments(detail));
    }
    for path in &parameters.path {
        path::check(path).map_err(|error| Problem::from(error).with_path(path))?;
    }
    let kind = parameters.kind()?;
    let (format, wait) = parameters.format(&parts.headers)?;
    let start_point = StartPoint::parse(&parameters, &parts.headers)?;
    let is_local = parameters.consistency == Some(options::Consistency::Local);
    let consistency = if is_local { Some(options::Consistency::Session) } else { parameters.consistency };
    let options = options::parse_read(config, &parts.headers, consistency)?;
    let subscriber = gateway.admit_subscriber(&parts, parameters.path.len())?;
    lent_permits::give_back(&parts);
    let keeping = match (parameters.keep_session, &options.session, wait) {
        (false, _, _) => None,
        (true, Some(session), Some(_)) => {
            let probing = parts.extensions.get().map(|connection: &Connection| connection.prober().begin());
            Some(keep_alive(gateway.client.clone(), session.clone(), probing).await?)
        }
        (true, _, _) => {
            let detail = "keep_session is for a long poll in a session: send wait, Quorate-Session and its secret";
            return Err(Problem::bad_arguments(detail));
        }
    };
    let client = gateway.client_for_timeline(start_point.timeline());
    // The gateway's own certificate is no reason for a reset at another gateway.
    let names_caller = config.uses_tokens() || config.passes_passwords && parts.headers.contains_key(AUTHORIZATION);
    let mut checks_caller = true;
    let mut earlier_caller = None;
    let (watches, encoder, zxid) = loop {
        let builders = parameters.path.iter().enumerate().map(|(index, path)| {
            let watch = client.watch(path).kind(kind).options(options.clone());
            let watch = watch.fail_when_stale().same_caller(earlier_caller);
            let watch = if is_local { watch.allow_stale_start() } else { watch };
            let watch =
                if wait.is_some() { watch.progress_interval(POLL_PROGRESS).stall_timeout(POLL_STALL) } else { watch };
            let watch = if parameters.data { watch.with_data() } else { watch };
            let watch = if parameters.previous { watch.with_previous_data() } else { watch };
            start_point.apply(index, watch)
        });
        let mut watches = gateway.client.watch_many(builders);
        let tracked = parameters.path.iter().enumerate().map(|(index, path)| TrackedWatch {
            path: path.clone(),
            kind,
            with_data: parameters.data,
            position: start_point.position(index),
            is_in_initial_state: start_point == StartPoint::Initial,
            doubt: None,
        });
        let mut encoder = EventEncoder::new(tracked.collect(), format, config).naming_caller(names_caller);
        if start_point == StartPoint::Reset {
            for index in 0..encoder.watch_count() {
                encoder.push(index, WatchEvent::Reset);
            }
        }
        let may_need_turn = matches!(start_point, StartPoint::Initial | StartPoint::Reset | StartPoint::Resume(..));
        let started = tokio::select! {
            biased;
            started = await_start(&start_point, checks_caller, &mut watches, &mut encoder) => started?,
            problem = give_up_start(&gateway, may_need_turn) => return Err(problem),
        };
        checks_caller = false;
        match started {
            Some(zxid) => break (watches, encoder, zxid),
            None if matches!(start_point, StartPoint::From(..))
                && Box::pin(denial_decides(&gateway, &parameters)).await => {}
            // An event id has too little of the hash for the server to compare. But the server decides what follows
            // from a difference, so the second attempt names a caller that differs.
            None => earlier_caller = watches.caller_id().map(|id| !id),
        }
    };
    let long_poll = wait.map(|timeout| LongPoll::new(timeout, start_point == StartPoint::Initial, keeping));
    let events = EventStream::new(&gateway, watches, encoder, long_poll, subscriber);
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, zxid)
        .content(HeaderValue::from_static(media_type(format)), Content::Events(Box::new(events)))
        .field((CACHE_CONTROL, NO_TRANSFORM))
        .field((VARY, header::ACCEPT))
        .field((ACCEL_BUFFERING, HeaderValue::from_static("no")))
        .finish())
}

/// Whether the ACLs of the watched znodes alone decide about all events, so that a position's mark of denial says enough
/// about its caller. A missing znode does not show whether the caller may learn of its deletion.
async fn denial_decides(gateway: &Gateway, parameters: &WatchParameters) -> bool {
    if parameters.recursive || parameters.children && (parameters.data || parameters.previous) {
        return false;
    }
    let found = join_all(parameters.path.iter().map(|path| gateway.client.exists(path).into_future())).await;
    found.into_iter().all(|found| found.map_or_else(|error| error.reason() == Reason::NoAuth, |it| it.stat.is_some()))
}

/// Returns when a watch has taken too long to start. At a server that works, an initial state may wait for its turn.
async fn give_up_start(gateway: &Gateway, may_need_turn: bool) -> Problem {
    let mut waited = Duration::ZERO;
    let step = gateway.config.request_timeout;
    loop {
        time::sleep(step).await;
        waited += step;
        if !may_need_turn || waited >= step * TURN_TIMEOUTS || Box::pin(operations::check_ready(gateway)).await.is_err()
        {
            let detail = format!("no server started the watch within {} s; retry later", waited.as_secs_f32());
            return Problem::new(Reason::Unavailable, detail);
        }
    }
}

/// Sends a keep-alive. Returns a future that sends more of them, and completes when one fails.
async fn keep_alive(
    client: Client,
    session: SessionCredential,
    probing: Option<Probing>,
) -> Result<BoxFuture<'static, ()>, Error> {
    let interval = client.keep_alive_once(&session).await?.timeout / 3;
    Ok(Box::pin(async move {
        let _probing = probing;
        time::sleep(interval).await;
        while client.keep_alive_once(&session).await.is_ok() {
            time::sleep(interval).await;
        }
    }))
}

/// Waits until every watch has started, so that a failure becomes the status of the response. Returns the highest zxid
/// at which a watch started; with `checks_caller`, `None` if the start point is that of another caller.
///
/// Returns earlier if the events that have arrived fill a chunk: the server starts a watch with an initial state only
/// after it has sent the initial states of the previous watches, and these must not collect in memory.
async fn await_start(
    start_point: &StartPoint,
    checks_caller: bool,
    watches: &mut Watches,
    encoder: &mut EventEncoder,
) -> Result<Option<u64>, Problem> {
    let mut zxid = 0;
    let mut unstarted = encoder.watch_count();
    while unstarted > 0 && !encoder.is_full() {
        let Some((index, event)) = watches.next().await else {
            return Err(Problem::new(Reason::Unavailable, "the watch ended before it started; retry later"));
        };
        let event = event.map_err(|error| start_point.map_error(error).with_path(encoder.path(index)))?;
        if let WatchEvent::Created { zxid: started } = event {
            let mut positions = (0..encoder.watch_count()).filter_map(|index| start_point.position(index));
            if checks_caller && watches.caller_id().is_some_and(|id| positions.any(|it| it.is_of_other_than(id))) {
                return Ok(None);
            }
            zxid = zxid.max(started);
            unstarted -= 1;
        }
        encoder.push_from(watches, index, event);
    }
    Ok(Some(zxid))
}
