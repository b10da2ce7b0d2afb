//! The response that streams the znodes of a subtree or of a search, as one JSON document or as JSON lines.
//!
//! The status is sent before the first znode, so a later failure can only show in the body. A complete body has an
//! explicit end; after a failure the body ends without it and the connection is closed.

use std::task::{Context, Poll};

use axum::response::Response;
use futures_util::{Stream, StreamExt as _};
use http::header::VARY;
use http::{HeaderMap, StatusCode};
use quorate_client::{Error, Matches, Reason, Tree};
use quorate_json::Hex;
use serde::Serialize;
use tokio::time;
use utoipa::ToSchema;

use super::ResponseBuilder;
use crate::gateway::{Gateway, StreamPermit};
use crate::header::ACCEPT;
use crate::metrics::ActiveGuard;
use crate::problem::Problem;
use crate::representation::{JSON_TYPE, NDJSON, NDJSON_TYPE, named_quality};
use crate::response::{Content, Message, Source};

/// Size from which a chunk is sent even if more znodes are ready, so that one stream does not delay other connections.
const CHUNK_BYTES: usize = 64 * 1024;

/// The end of a document without znodes.
const DOCUMENT_END: &[u8] = br#"],"truncated":false}"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    /// One JSON document.
    Document,
    /// JSON lines.
    Lines,
}

impl Format {
    pub(super) fn accepted(headers: &HeaderMap) -> Format {
        let lines_quality = named_quality(headers, NDJSON);
        let prefers_lines = lines_quality > 0 && lines_quality >= named_quality(headers, "application/json");
        if prefers_lines { Format::Lines } else { Format::Document }
    }
}

/// The last line, which shows that the response is complete.
#[derive(Serialize, ToSchema)]
#[schema(as = TreeEnd)]
pub(crate) struct EndDocument {
    /// The zxid of the state that all lines show.
    #[schema(value_type = String, example = "0x10000000a", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Hex,
    /// Number of znodes in the preceding lines.
    #[schema(example = 7)]
    znodes: u64,
    /// There are more znodes than `limit`.
    #[schema(example = false)]
    truncated: bool,
    /// For a search: the number of znodes that were not searched, with their descendants, because the client may not
    /// read them. Missing if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = 1)]
    unreadable: Option<u64>,
}

/// A stream of znodes from a server.
pub(super) trait Znodes: Stream + Send + Unpin + 'static {
    /// After the end of the stream: the field `unreadable` of the response.
    fn unreadable_count(&self) -> Option<u64>;
}

impl Znodes for Tree {
    /// The stats of a tree show which children are missing.
    fn unreadable_count(&self) -> Option<u64> {
        None
    }
}

impl Znodes for Matches {
    fn unreadable_count(&self) -> Option<u64> {
        Some(self.unreadable()).filter(|count| *count > 0)
    }
}

/// The last line, with the same tag as in the lines of each route.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "lowercase")]
enum LastLine {
    End(EndDocument),
}

/// Waits until a server has started the stream of the znodes at `path`.
pub(super) async fn start<S>(
    gateway: &Gateway,
    path: &str,
    call: impl Future<Output = Result<S, Error>>,
) -> Result<S, Problem> {
    let Ok(started) = time::timeout(gateway.config.request_timeout, call).await else {
        let time_limit = gateway.config.request_timeout.as_secs_f32();
        let detail = format!("no server started the tree stream within {time_limit} s; retry later");
        return Err(Problem::new(Reason::DeadlineExceeded, detail));
    };
    started.map_err(|error| Problem::from(error).with_path(path))
}

/// Encodes znodes. `W` writes the JSON of one znode: an element of the document, or a line without its end.
pub(super) struct Encoder<W> {
    format: Format,
    zxid: u64,
    /// Maximum number of znodes.
    limit: u64,
    write: W,
    /// Number of encoded znodes.
    znode_count: u64,
    /// There are more znodes than the limit.
    is_truncated: bool,
    buffer: Message,
}

impl<W> Encoder<W> {
    /// `empty` is the document without znodes. Its last fields are the list of znodes and `truncated`.
    pub(super) fn new(format: Format, empty: &impl Serialize, zxid: u64, limit: u64, write: W) -> Encoder<W> {
        let mut buffer = Message::default();
        if format == Format::Document {
            buffer.push_json(empty);
            let head_bytes = buffer.len() - DOCUMENT_END.len();
            buffer.tail().truncate(head_bytes);
        }
        Encoder { format, zxid, limit, write, znode_count: 0, is_truncated: false, buffer }
    }

    /// Returns the response with all `znodes`.
    pub(super) fn respond<S, T>(self, gateway: &Gateway, znodes: S, permit: StreamPermit) -> Response
    where
        S: Znodes<Item = Result<T, Error>>,
        W: Fn(&mut Message, &T, Format) + Send + Unpin + 'static,
    {
        let zxid = self.zxid;
        let content_type = if self.format == Format::Lines { NDJSON_TYPE } else { JSON_TYPE };
        let _counted = (gateway.config.metrics.start_stream(), permit);
        let content = Content::Download(Box::new(ZnodeStream { znodes, encoder: self, has_ended: false, _counted }));
        let response = ResponseBuilder::new(gateway, StatusCode::OK, zxid).content(content_type, content);
        response.no_store().field((VARY, ACCEPT)).finish()
    }

    /// Adds a znode. If the limit is reached, sets `is_truncated` instead.
    fn push<T>(&mut self, znode: &T)
    where
        W: Fn(&mut Message, &T, Format),
    {
        if self.znode_count == self.limit {
            self.is_truncated = true;
            return;
        }
        if self.format == Format::Document && self.znode_count > 0 {
            self.buffer.push(b",");
        }
        (self.write)(&mut self.buffer, znode, self.format);
        if self.format == Format::Lines {
            self.buffer.push(b"\n");
        }
        self.znode_count += 1;
    }

    fn finish(&mut self, unreadable: Option<u64>) {
        let truncated = self.is_truncated;
        match self.format {
            Format::Document => {
                let unreadable = unreadable.map(|count| format!(r#","unreadable":{count}"#)).unwrap_or_default();
                self.buffer.push(format!(r#"],"truncated":{truncated}{unreadable}}}"#).as_bytes());
            }
            Format::Lines => {
                let end = EndDocument { zxid: Hex(self.zxid), znodes: self.znode_count, truncated, unreadable };
                self.buffer.push_json(&LastLine::End(end));
                self.buffer.push(b"\n");
            }
        }
    }
}

/// The source of the response.
struct ZnodeStream<S, W> {
    znodes: S,
    encoder: Encoder<W>,
    has_ended: bool,
    _counted: (ActiveGuard, StreamPermit),
}

impl<S: Znodes, W> ZnodeStream<S, W> {
    fn end(&mut self) {
        self.encoder.finish(self.znodes.unreadable_count());
        self.has_ended = true;
    }
}

impl<S, W, T> Source for ZnodeStream<S, W>
where
    S: Znodes<Item = Result<T, Error>>,
    W: Fn(&mut Message, &T, Format) + Send,
{
    fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Message, Error>>> {
        while !self.has_ended && self.encoder.buffer.len() < CHUNK_BYTES {
            match self.znodes.poll_next_unpin(context) {
                Poll::Ready(Some(Ok(node))) => {
                    self.encoder.push(&node);
                    if self.encoder.is_truncated {
                        self.end();
                    }
                }
                Poll::Ready(None) => self.end(),
                Poll::Ready(Some(Err(error))) => {
                    tracing::debug!(%error, "tree stream failed");
                    self.has_ended = true;
                    return Poll::Ready(Some(Err(error)));
                }
                Poll::Pending if self.encoder.buffer.is_empty() => return Poll::Pending,
                Poll::Pending => break,
            }
        }
        // An empty buffer is the end of the body.
        Poll::Ready((!self.encoder.buffer.is_empty()).then(|| Ok(std::mem::take(&mut self.encoder.buffer))))
    }
}
