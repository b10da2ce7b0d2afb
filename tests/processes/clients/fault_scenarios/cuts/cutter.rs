//! `Cutter`: passes on the first N messages of each watch of a path `DIRECTORY/NAME-N`, and then nothing more.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::{Buf as _, Bytes, BytesMut};
use futures_util::{StreamExt as _, stream};
use http::{Request, Response};
use http_body_util::{BodyExt as _, BodyStream, Either, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use prost::Message as _;
use quorate_proto::v1::{self, watch_item::Item};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio_stream::wrappers::UnboundedReceiverStream;

/// The flag and the length before each message of gRPC.
const PREFIX_BYTES: usize = 5;

#[derive(Debug, Default)]
pub(crate) struct Cutter {
    pub(super) server: String,
    pub(super) directory: String,
    /// Numbers of streams.
    pub(super) started: AtomicUsize,
    pub(super) cut: AtomicUsize,
}

impl Cutter {
    pub(crate) async fn serve(self: Arc<Self>, client: impl AsyncRead + AsyncWrite + Unpin) -> Option<()> {
        let server = TokioIo::new(TcpStream::connect(&self.server).await.ok()?);
        let (calls, connection) = hyper::client::conn::http2::handshake(TokioExecutor::new(), server).await.ok()?;
        tokio::spawn(connection);
        let route = service_fn(move |call: Request<Incoming>| {
            let this = Arc::clone(&self);
            let mut calls = calls.clone();
            let (head, mut body) = call.into_parts();
            async move {
                let mut read = BytesMut::new();
                let mut count = None;
                if head.uri.path().ends_with("/Watch") {
                    count = fill(&mut body, &mut read).await.and_then(|end| this.count_for(&read[PREFIX_BYTES..end]));
                }
                let read = stream::iter((!read.is_empty()).then(|| Ok(Frame::data(read.freeze()))));
                let body = StreamBody::new(read.chain(BodyStream::new(body)));
                let (head, body) = calls.send_request(Request::from_parts(head, body)).await?.into_parts();
                let Some(count) = count else {
                    return hyper::Result::Ok(Response::from_parts(head, Either::Left(body)));
                };
                let (out, frames) = unbounded_channel();
                tokio::spawn(this.pass(body, count, out));
                Ok(Response::from_parts(head, Either::Right(StreamBody::new(UnboundedReceiverStream::new(frames)))))
            }
        });
        let proxy = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
        proxy.serve_connection(TokioIo::new(client), route).await.ok()
    }

    fn count_for(&self, request: &[u8]) -> Option<usize> {
        let v1::watch_request::Action::Create(create) = v1::WatchRequest::decode(request).ok()?.action? else {
            return None;
        };
        create.path.strip_prefix(&self.directory)?.rsplit_once('-')?.1.parse().ok()
    }

    async fn pass(
        self: Arc<Self>,
        mut body: Incoming,
        mut count: usize,
        out: UnboundedSender<hyper::Result<Frame<Bytes>>>,
    ) -> Option<()> {
        let mut read = BytesMut::new();
        while count > 0 {
            let end = fill(&mut body, &mut read).await?;
            let v1::WatchResponse { header, items } =
                v1::WatchResponse::decode(&read.split_to(end)[PREFIX_BYTES..]).unwrap();
            for item in items.into_iter().flat_map(split).take(count) {
                self.started.fetch_add(matches!(item.item, Some(Item::Created(_))).into(), Ordering::Relaxed);
                let message = v1::WatchResponse { header, items: vec![item] }.encode_to_vec();
                let framed = [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat();
                out.send(Ok(Frame::data(framed.into()))).ok()?;
                count -= 1;
            }
        }
        self.cut.fetch_add(1, Ordering::Relaxed);
        pending().await
    }
}

/// Reads until `read` begins with a whole message. Returns its end.
async fn fill(body: &mut Incoming, read: &mut BytesMut) -> Option<usize> {
    loop {
        let end = read.get(1..PREFIX_BYTES).map(|mut length| PREFIX_BYTES + length.get_u32() as usize);
        if end.is_some_and(|end| end <= read.len()) {
            return end;
        }
        read.extend_from_slice(body.frame().await?.ok()?.data_ref()?);
    }
}

/// Gives each znode of a state an item of its own, as if it were large. Leaves out what depends on time.
fn split(whole: v1::WatchItem) -> Vec<v1::WatchItem> {
    match &whole.item {
        Some(Item::Events(v1::WatchEvents { events })) if events[0].index == u32::MAX => (events.chunks(1))
            .map(|one| v1::WatchItem {
                item: Some(Item::Events(v1::WatchEvents { events: one.to_vec() })),
                ..whole.clone()
            })
            .collect(),
        Some(Item::Progress(_)) => Vec::new(),
        _ => vec![whole],
    }
}
