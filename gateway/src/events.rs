//! Encoding of watch events as server-sent events, JSON lines or one JSON document.
//!
//! Streams copy the text of [recent events](recent) from each other; all events that are ready are sent in one chunk.
//!
//! A client that sends the id of an event resumes after that event. On request, and after a reset, a watch begins with
//! its initial state: one event for each existing znode. These events and the reset have the id [`WITHIN_STATE`], so a
//! client that is interrupted there gets a reset, and the whole state again.

pub(crate) mod event_source;
pub(crate) mod event_stream;
mod recent;
pub(crate) mod watch_position;

use std::borrow::Cow;
use std::time::Duration;

use bytes::Bytes;
use quorate_client::{Event, EventKind, Reason, WatchEvent, WatchKind, Watches};
use quorate_json::{Encoding, Hex, PreviousDocument, StatDocument};
use quorate_net::subscribers::{Subscribers, random_part};
use serde::Serialize;
use utoipa::ToSchema;
use utoipa::openapi::schema::{Object, ObjectBuilder, Type};

use self::watch_position::{WITHIN_STATE, WatchPosition};
use crate::config::Config;
use crate::metrics::Metrics;
use crate::problem::Problem;
use crate::representation::data_text;
use crate::response::{Message, Values};

/// Size from which a chunk is sent even if more events are ready, so that one stream does not delay other connections.
const CHUNK_BYTES: usize = 64 * 1024;

const DOCUMENT_HEAD: &[u8] = br#"{"events":["#;

/// The encoding of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EventFormat {
    /// Server-sent events (WHATWG HTML, section 9.2).
    EventStream,
    /// JSON lines.
    Lines,
    /// One JSON document: the response to a long poll.
    Document,
}

impl EventFormat {
    /// The beginning of the stream.
    fn head(self, subscribers: &Subscribers) -> Message {
        match self {
            EventFormat::EventStream => retry(subscribers),
            EventFormat::Lines => Message::default(),
            EventFormat::Document => DOCUMENT_HEAD.into(),
        }
    }

    /// A message without content that keeps the connection open. Valid only between events.
    pub(crate) fn keep_alive(self) -> &'static [u8] {
        match self {
            EventFormat::EventStream => b": keep-alive\n\n",
            EventFormat::Lines => b"{\"type\":\"keep-alive\"}\n",
            EventFormat::Document => b" ",
        }
    }
}

/// A watch on a stream, with the position from which a client can resume it.
#[derive(Clone, Debug)]
pub(crate) struct TrackedWatch {
    pub(crate) path: String,
    pub(crate) kind: WatchKind,
    /// Events include data.
    pub(crate) with_data: bool,
    /// The position after the last delivered event; `None` until the watch is created, and until the end of an initial
    /// state.
    pub(crate) position: Option<WatchPosition>,
    /// The next events belong to an initial state.
    pub(crate) is_in_initial_state: bool,
    /// Why the watch may not show the truth.
    pub(crate) doubt: Option<Reason>,
}

/// A change of a znode: the `data` of a server-sent event, a JSON line, or an entry of `events` in a long poll.
#[derive(Serialize, ToSchema)]
#[schema(as = Event)]
pub(crate) struct EventDocument<'a> {
    /// The type of the change.
    #[serde(rename = "type")]
    #[schema(schema_with = event_types)]
    kind: &'static str,
    /// In JSON lines and long polls: the position after this event, for `from` or `Last-Event-ID`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "0x100000007.0")]
    id: Option<&'a str>,
    /// The changed znode.
    #[schema(example = "/app/config")]
    path: &'a str,
    /// The txn of the change. During the initial state, the zxid of that state.
    #[schema(value_type = String, example = "0x100000007", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// The index of the change within its txn. Missing during the initial state.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = 0)]
    index: Option<u32>,
    /// The event is part of the initial state: the znode exists.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    #[schema(required = false)]
    initial: bool,
    /// The `path` parameter of the watch. Missing if the request has only one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    watch: Option<&'a str>,
    /// The znode's metadata after the change; for a deletion, the last metadata before it.
    stat: StatDocument,
    /// The data, in the given `encoding`; null for null data. Missing unless requested, and for deletions.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, required = false, example = "hello")]
    data: Option<Option<Cow<'a, str>>>,
    /// Encoding of `data`. Missing if `data` is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    encoding: Option<Encoding>,
    /// The data before the change or the deletion. Missing unless requested. Also missing if the data was null, or if
    /// the server has read the change from its log at its start.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    previous: Option<PreviousDocument<'a>>,
}

/// A message besides the events. `bookmark`: all events up to a zxid were delivered. `reset`: the client must discard
/// its state, because the present state follows. JSON lines also have `keep-alive` and `end`.
#[derive(Serialize, ToSchema)]
#[schema(as = Mark)]
pub(crate) struct MarkDocument<'a> {
    /// The type of the message. Missing in a server-sent event, which has the type as its name.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    // Generated clients tell events and marks apart by the type. They read JSON lines, which always have it.
    #[schema(required, schema_with = mark_types)]
    kind: Option<&'static str>,
    /// For a bookmark or a reset, except in server-sent events: the position after it, for `from` or `Last-Event-ID`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "0x100000007")]
    id: Option<&'a str>,
    /// For a bookmark: all events up to this zxid were delivered.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, example = "0x100000007", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Option<Hex>,
    /// The `path` parameter of the watch. Missing if the request has only one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    watch: Option<&'a str>,
    /// For `end`: the `code` of the problem that ended the stream, if there was one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "LAGGED")]
    code: Option<&'static str>,
    /// For a bookmark: why what you have received may not be the truth. `UNAVAILABLE`: it may be old. `NO_AUTH`: you may
    /// not read the watched znode.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    stale: Option<&'static str>,
}

/// The types of events. Marks have other types, so clients can tell events and marks apart.
fn event_types() -> Object {
    let description = "The type of the change.";
    ObjectBuilder::new()
        .schema_type(Type::String)
        .enum_values(Some(["created", "changed", "deleted"]))
        .description(Some(description))
        .build()
}

/// The types of marks.
fn mark_types() -> Object {
    let description = "`bookmark` or `reset`. In JSON lines also `keep-alive`, which only keeps the connection open, \
                       and `end`, the last line. Missing in a server-sent event, which has the type as its name.";
    ObjectBuilder::new()
        .schema_type(Type::String)
        .enum_values(Some(["bookmark", "reset", "keep-alive", "end"]))
        .description(Some(description))
        .build()
}

impl<'a> MarkDocument<'a> {
    fn new(kind: &'static str, format: EventFormat) -> MarkDocument<'a> {
        let kind = (format != EventFormat::EventStream).then_some(kind);
        MarkDocument { kind, id: None, zxid: None, watch: None, code: None, stale: None }
    }
}

/// The response to a long poll.
#[derive(Serialize, ToSchema)]
#[schema(as = Events)]
pub(crate) struct EventsDocument<'a> {
    /// Events in order. Empty if nothing happened within the time limit.
    events: Vec<ItemDocument<'a>>,
    /// The position for `from` in the next request. Null if the next request must start without a position.
    #[schema(required, example = "0x100000007.0")]
    next: Option<&'a str>,
    /// The reason if the wait has failed, such as `UNAVAILABLE`. There may be changes that are not among the events yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    code: Option<&'a str>,
    /// Why the events may not be the truth. `UNAVAILABLE`: they may be old. `NO_AUTH`: you may not read a watched znode.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    stale: Option<&'a str>,
}

/// A change of a znode (`Event`), or another message (`Mark`).
#[derive(Serialize, ToSchema)]
#[serde(untagged)]
// The name `Told` stays, because users generate clients from the published OpenAPI document.
#[schema(as = Told)]
pub(crate) enum ItemDocument<'a> {
    /// A change.
    Event(EventDocument<'a>),
    /// Another message.
    Mark(MarkDocument<'a>),
}

/// Encodes the events of watches.
#[derive(Debug)]
pub(crate) struct EventEncoder {
    watches: Vec<TrackedWatch>,
    format: EventFormat,
    /// Number of encoded events and marks.
    item_count: u64,
    /// The id of the current event. A field, so that its buffer is reused.
    id: Vec<u8>,
    /// The id of the [timeline](crate::condition::timeline) of all zxids, if known.
    timeline: Option<u64>,
    /// Whether ids say for which caller they hold.
    names_caller: bool,
    caller_id: Option<u64>,
    /// Whether a reset or a part of an initial state was encoded.
    has_begun_state: bool,
    buffer: Message,
    metrics: Metrics,
}

impl EventEncoder {
    pub(crate) fn new(watches: Vec<TrackedWatch>, format: EventFormat, config: &Config) -> EventEncoder {
        let buffer = format.head(&config.subscribers);
        let metrics = config.metrics.clone();
        EventEncoder {
            watches,
            format,
            item_count: 0,
            id: Vec::new(),
            timeline: None,
            names_caller: false,
            caller_id: None,
            has_begun_state: false,
            buffer,
            metrics,
        }
    }

    pub(crate) fn naming_caller(self, names_caller: bool) -> EventEncoder {
        EventEncoder { names_caller, ..self }
    }

    pub(crate) fn format(&self) -> EventFormat {
        self.format
    }

    /// Number of encoded events and marks. Bookmarks do not count in a document, which omits them.
    pub(crate) fn item_count(&self) -> u64 {
        self.item_count
    }

    /// Whether a client can resume after the last encoded event: every watch has a position.
    pub(crate) fn is_resumable(&self) -> bool {
        self.watches.iter().all(|watch| watch.position.is_some())
    }

    pub(crate) fn watch_count(&self) -> usize {
        self.watches.len()
    }

    /// Returns the path of the watch at `index`.
    pub(crate) fn path(&self, index: usize) -> &str {
        &self.watches[index].path
    }

    /// Encodes the event that `watches` has just returned.
    pub(crate) fn push_from(&mut self, watches: &Watches, index: usize, event: WatchEvent) {
        self.timeline = watches.timeline().map(|timeline| timeline.id);
        self.caller_id = if self.names_caller { watches.caller_id() } else { None };
        self.watches[index].doubt = watches.doubt();
        self.push(index, event);
    }

    /// Encodes an event of the watch at `index`.
    pub(crate) fn push(&mut self, index: usize, event: WatchEvent) {
        match event {
            WatchEvent::Created { zxid } => {
                let watch = &mut self.watches[index];
                if !watch.is_in_initial_state {
                    watch.position = Some(watch.position.unwrap_or(WatchPosition::after(zxid)).of(self.caller_id));
                }
                // An early bookmark lets a client resume a stream that ends before the first event.
                if watch.doubt.is_some() && !watch.is_in_initial_state || self.is_resumable() {
                    self.push_bookmark(index, zxid);
                }
            }
            WatchEvent::Events(events) => {
                self.metrics.count_events(events.len() as u64);
                for (at, event) in events.iter().enumerate() {
                    self.push_event(index, event, at + 1 == events.len());
                }
            }
            WatchEvent::Synced { zxid } | WatchEvent::Progress { zxid } => {
                self.watches[index].position = Some(WatchPosition::after(zxid).of(self.caller_id));
                self.watches[index].is_in_initial_state = false;
                self.push_bookmark(index, zxid);
            }
            WatchEvent::Reset => {
                self.metrics.count_reset();
                self.watches[index].position = None;
                self.watches[index].is_in_initial_state = true;
                self.has_begun_state = true;
                let mark = MarkDocument::new("reset", self.format);
                let id = (self.format != EventFormat::EventStream).then_some(WITHIN_STATE);
                let document = MarkDocument { id, watch: watch_name(&self.watches, index), ..mark };
                write_item(
                    &mut self.buffer,
                    self.format,
                    &mut self.item_count,
                    ("reset", Some(WITHIN_STATE)),
                    &ItemDocument::Mark(document),
                    &Values::default(),
                );
            }
        }
    }

    /// Encodes the end of the stream. The problem is stated for information only: a client that reconnects gets it as
    /// the response.
    pub(crate) fn end(&mut self, problem: Option<&Problem>) {
        match self.format {
            EventFormat::EventStream => {
                if let Some(problem) = problem {
                    write_reason(&mut self.buffer, problem);
                }
            }
            EventFormat::Lines => {
                let mark = MarkDocument::new("end", self.format);
                let document = MarkDocument { code: problem.map(Problem::code), ..mark };
                self.buffer.push_json(&document);
                self.buffer.push(b"\n");
            }
            EventFormat::Document => {
                self.write_id();
                let next = id_text(&self.id);
                // The head and the events are already encoded, so only the part after them is appended.
                let mut whole = Message::default();
                let stale = self.watches.iter().find_map(|watch| watch.doubt).map(Reason::as_str);
                whole.push_json(&EventsDocument { events: Vec::new(), next, code: problem.map(Problem::code), stale });
                self.buffer.push(&whole.tail()[DOCUMENT_HEAD.len()..]);
            }
        }
    }

    /// Returns the encoded bytes. The buffer is released, because most streams are idle most of the time.
    pub(crate) fn take(&mut self) -> Option<Message> {
        (!self.buffer.is_empty()).then(|| std::mem::take(&mut self.buffer))
    }

    pub(crate) fn is_full(&self) -> bool {
        self.buffer.len() >= CHUNK_BYTES
    }

    fn push_event(&mut self, index: usize, event: &Event, ends_txn: bool) {
        let watch = &mut self.watches[index];
        let is_child = watch.kind == WatchKind::Children && event.path != watch.path;
        let initial = watch.is_in_initial_state;
        let with_data = watch.with_data;
        self.has_begun_state |= initial;
        if !initial {
            // A position after a txn has more room for the caller.
            let index = (!ends_txn || self.caller_id.is_none()).then_some(event.index);
            watch.position = Some(WatchPosition { zxid: event.zxid, index, caller: None }.of(self.caller_id));
        }
        let event_name = match event.kind {
            // This gateway is too old to know the type of the event.
            EventKind::Unknown => return,
            EventKind::Created | EventKind::Deleted | EventKind::Changed if is_child => "children",
            kind => kind.as_str(),
        };
        let data_bytes: usize = [&event.data, &event.previous_data].into_iter().flatten().map(Bytes::len).sum();
        let is_short = data_bytes <= recent::TEXT_BYTES_MAX / 2;
        self.write_id();
        // With several watches the field `watch` differs between streams, and in a document the comma does.
        let has_common_form = self.watches.len() == 1 && self.format != EventFormat::Document && !self.id.is_empty();
        let is_common = is_short && !initial && has_common_form;
        let form = recent::Form { format: self.format, is_child, with_data };
        if is_common && recent::copy(event, form, &self.id, self.buffer.tail()) {
            self.item_count += 1;
            return;
        }
        let start = self.buffer.tail().len();
        // Deletions have no data, not even null.
        let has_data = with_data && event.kind != EventKind::Deleted;
        let values = Values::default();
        let text_of = |data| if is_common { data_text(data) } else { values.text(data) };
        let (text, encoding) = has_data.then(|| text_of(event.data.as_ref())).unzip();
        let previous = event.previous_data.as_ref().map(|previous| PreviousDocument::new(text_of(Some(previous))));
        let id = id_text(&self.id);
        let document = EventDocument {
            kind: event.kind.as_str(),
            id: if self.format != EventFormat::EventStream { id } else { None },
            path: &event.path,
            zxid: Hex(event.zxid),
            index: (!initial).then_some(event.index),
            initial,
            watch: watch_name(&self.watches, index),
            stat: StatDocument::from(&event.stat),
            data: text,
            encoding,
            previous,
        };
        write_item(
            &mut self.buffer,
            self.format,
            &mut self.item_count,
            (event_name, id),
            &ItemDocument::Event(document),
            &values,
        );
        if is_common {
            let id_start = id_offset(self.format, event_name, event.kind);
            recent::keep(event, form, id_start..id_start + self.id.len(), &self.buffer.tail()[start..]);
        }
    }

    /// Repeats the present position, before the stream ends although its watches work.
    pub(crate) fn push_last_bookmark(&mut self) {
        if let Some(WatchPosition { zxid, .. }) = self.watches[0].position {
            self.push_bookmark(0, zxid);
        }
    }

    fn push_bookmark(&mut self, index: usize, zxid: u64) {
        if self.format == EventFormat::Document {
            // `next` at the end of the document has the same content as a bookmark.
            return;
        }
        self.write_id();
        let id = id_text(&self.id);
        let mark = MarkDocument::new("bookmark", self.format);
        let id_in_document = if self.format != EventFormat::EventStream { id } else { None };
        let watch = watch_name(&self.watches, index);
        let stale = self.watches[index].doubt.map(Reason::as_str);
        let document = MarkDocument { id: id_in_document, zxid: Some(Hex(zxid)), watch, stale, ..mark };
        write_item(
            &mut self.buffer,
            self.format,
            &mut self.item_count,
            ("bookmark", id),
            &ItemDocument::Mark(document),
            &Values::default(),
        );
    }

    /// Writes the positions of all watches to `id`. The id stays empty until the watches have started.
    fn write_id(&mut self) {
        self.id.clear();
        if self.is_resumable() {
            let positions = self.watches.iter().filter_map(|watch| {
                let denied = (watch.doubt == Some(Reason::NoAuth)).then_some(WatchPosition::DENIED);
                watch.position.map(|position| WatchPosition { index: position.index.or(denied), ..position })
            });
            WatchPosition::write_list(positions, self.timeline, &mut self.id);
        } else if self.has_begun_state {
            self.id.extend_from_slice(WITHIN_STATE.as_bytes());
        }
    }
}

/// Tells a browser to wait a second before it reconnects, and a random time that grows with the crowd that would come
/// back with it.
pub(crate) fn retry(subscribers: &Subscribers) -> Message {
    let others = subscribers.count().saturating_sub(1) as u64;
    let spread = Duration::from_millis((10 * others).min(1_000) + others / 10);
    format!("retry: {}\n\n", 1_000 + random_part(spread).as_millis()).as_bytes().into()
}

/// Encodes an empty event stream that states `problem` as the reason for its end.
pub(crate) fn encode_empty_stream(problem: &Problem, subscribers: &Subscribers) -> Message {
    let mut stream = retry(subscribers);
    write_reason(&mut stream, problem);
    stream
}

/// Writes the code of the problem that ended an event stream as a comment.
fn write_reason(out: &mut Message, problem: &Problem) {
    out.push(b": ");
    out.push(problem.code().as_bytes());
    out.push(b"\n\n");
}

/// Returns `None` for an empty id.
fn id_text(id: &[u8]) -> Option<&str> {
    (!id.is_empty()).then(|| std::str::from_utf8(id).expect("an id is ASCII"))
}

/// Returns the path of the watch at `index` if the stream has several watches.
fn watch_name(watches: &[TrackedWatch], index: usize) -> Option<&str> {
    (watches.len() > 1).then(|| watches[index].path.as_str())
}

/// Appends an event or a mark to `out`. `event` and `id` are fields of a server-sent event, which the other formats do
/// not have. JSON contains no line breaks, so `document` is one line.
fn write_item(
    out: &mut Message,
    format: EventFormat,
    item_count: &mut u64,
    (event, id): (&str, Option<&str>),
    document: &ItemDocument<'_>,
    values: &Values,
) {
    match format {
        EventFormat::EventStream => {
            out.push(b"event: ");
            out.push(event.as_bytes());
            if let Some(id) = id {
                out.push(b"\nid: ");
                out.push(id.as_bytes());
            }
            out.push(b"\ndata: ");
            out.push_json_with(document, values);
            out.push(b"\n\n");
        }
        EventFormat::Lines => {
            out.push_json_with(document, values);
            out.push(b"\n");
        }
        EventFormat::Document => {
            if *item_count > 0 {
                out.push(b",");
            }
            out.push_json_with(document, values);
        }
    }
    *item_count += 1;
}

/// The number of bytes that [`write_item`] writes before the id of an event.
fn id_offset(format: EventFormat, event_name: &str, kind: EventKind) -> usize {
    let before_id = match format {
        EventFormat::EventStream => ["event: ", event_name, "\nid: "],
        EventFormat::Lines | EventFormat::Document => [r#"{"type":""#, kind.as_str(), r#"","id":""#],
    };
    before_id.iter().map(|part| part.len()).sum()
}

#[cfg(test)]
mod tests;
