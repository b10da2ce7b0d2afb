//! `ResponseBody`: the body of every large, streamed or compressed response, with its account in the pool.
//!
//! Hyper does not poll a body whose client does not read. So the pool itself takes everything out of a body that it
//! closes. The other streams of an HTTP/2 connection continue.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body::{Body, Frame, SizeHint};
use quorate_client::Error;
use quorate_net::connections::connection::Connection;
use quorate_net::flow::Direction::Outbound;
use quorate_net::flow::{
    Account, Backlog, CHUNK_BYTES, Reservation, StreamKind, TRANSFER_BYTES, Transfer, UNMETERED_BYTES,
};
use quorate_net::memory::NoMemory;
use tokio::task::coop;

use super::gzip::Gzip;
use super::{Content, Message, Source, lagged};
use crate::caller::tenant::CallerTenant;
use crate::gateway::Gateway;
use crate::receive_limiter::reserve_until_granted;

/// Chunks up to this size are not tracked by the transfer, which would take an allocation. Hyper buffers few of them.
const UNTRACKED_BYTES_MAX: usize = 1024;

/// Bytes that count as one operation in Tokio's budget of 128, so that a task with a fast client yields after 64 KiB.
const OPERATION_BYTES: usize = 512;

/// `None` once the pool has closed the body.
///
/// Responses are encoded under this lock, so a panic here must not abort the process. It need not: the state belongs to
/// one response, which ends with the panic, and the pool only ever drops it.
#[expect(clippy::disallowed_types, reason = "the state is not used after a panic")]
type Shared = parking_lot::Mutex<Option<Sending>>;

pub(crate) struct ResponseBody(Arc<Shared>);

struct Sending {
    /// `None` if `message` is the last one.
    source: Option<Box<dyn Source>>,
    is_download: bool,
    message: Message,
    /// `None` after the last chunk, too.
    gzip: Option<Gzip>,
    /// A chunk can stay with a closed HTTP/2 stream, so there it must not keep its value or the reservation.
    is_http2: bool,
    account: Account,
    tenant: CallerTenant,
    pending: Option<BoxFuture<'static, Reservation>>,
    reservation: Option<Reservation>,
    transfer: Transfer,
    /// `message` and `untracked_bytes`.
    backlog: Backlog,
    /// The last chunk, unless the transfer tracks it. It counts as progress when hyper asks for more.
    untracked_bytes: usize,
    unbudgeted_bytes: usize,
    waker: Waker,
}

impl ResponseBody {
    pub(crate) fn new(
        gateway: &Gateway,
        connection: Option<Connection>,
        is_http2: bool,
        content: Content,
        is_compressed: bool,
    ) -> ResponseBody {
        let config = &gateway.config;
        let is_download = matches!(content, Content::Download(_));
        let (message, source) = match content {
            Content::Whole(message) => (message, None),
            Content::Events(source) | Content::Download(source) => (Message::default(), Some(source)),
        };
        let shared = Arc::new(Shared::default());
        let body = Arc::downgrade(&shared);
        let account = config.flow.open(connection.as_ref().and_then(Connection::peer), move |_| {
            if let Some(sending) = body.upgrade().and_then(|body| body.lock().take()) {
                sending.waker.wake();
            }
            if !is_http2 && let Some(connection) = &connection {
                connection.abort();
            }
        });
        if source.is_some() {
            account.hold_place(if is_download { StreamKind::Ordinary } else { StreamKind::Subscriber }, None);
        }
        // The client has to take the head of the response first.
        let mut backlog = account.backlog(Outbound);
        let untracked_bytes = 1;
        backlog.set(message.len() + untracked_bytes);
        *shared.lock() = Some(Sending {
            source,
            is_download,
            message,
            gzip: is_compressed.then(Gzip::default),
            is_http2,
            tenant: gateway.tenant.clone(),
            pending: None,
            reservation: None,
            transfer: Transfer::new(&account),
            account,
            backlog,
            untracked_bytes,
            unbudgeted_bytes: 0,
            waker: Waker::noop().clone(),
        });
        ResponseBody(shared)
    }

    /// Reserves the memory for a whole response, before its status is sent. Without `may_wait` it never fails.
    pub(crate) async fn reserve(&self, may_wait: bool) -> Result<(), NoMemory> {
        let (account, tenant, bytes, own_bytes) = match &*self.0.lock() {
            Some(it) if it.message.len() > UNMETERED_BYTES => {
                (it.account.clone(), it.tenant.clone(), it.reservation_bytes(), it.message.own_bytes())
            }
            _ => return Ok(()),
        };
        tenant.enter(&account).await;
        let reservation = match may_wait {
            true => account.reserve(Outbound, bytes, own_bytes).await?,
            false => account.charge(Outbound, bytes),
        };
        if let Some(sending) = &mut *self.0.lock() {
            sending.reservation = Some(reservation);
        }
        Ok(())
    }
}

impl Sending {
    fn poll_chunk(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Bytes, Error>>> {
        self.account.record_progress(Outbound, std::mem::take(&mut self.untracked_bytes));
        while self.unbudgeted_bytes >= OPERATION_BYTES {
            ready!(coop::poll_proceed(context)).made_progress();
            self.unbudgeted_bytes -= OPERATION_BYTES;
        }
        ready!(self.transfer.poll_ready(context));
        while self.message.is_empty()
            && let Some(source) = &mut self.source
        {
            self.reservation = None;
            match ready!(source.poll_message(context)) {
                Some(Ok(message)) => self.begin(message),
                None => self.source = None,
                Some(Err(error)) => {
                    // Without the end of the gzip stream, the client notices that the body is truncated.
                    self.source = None;
                    self.gzip = None;
                    return Poll::Ready(Some(Err(error)));
                }
            }
        }
        if let Some(pending) = &mut self.pending {
            self.reservation = Some(ready!(pending.as_mut().poll(context)));
            self.pending = None;
        }
        Poll::Ready((!self.has_ended()).then(|| Ok(self.next_chunk())))
    }

    fn begin(&mut self, message: Message) {
        self.message = message;
        // Small events need no more memory together than one by one.
        if self.message.len() > UNMETERED_BYTES && self.message.has_large_part() {
            let account = self.account.clone();
            let tenant = self.tenant.clone();
            // A long text is made of deliveries for which a server holds memory until it is sent, so it must not wait.
            let may_wait = !self.is_download && self.message.own_bytes() <= UNMETERED_BYTES;
            let bytes = self.reservation_bytes();
            self.pending = Some(Box::pin(async move {
                tenant.enter(&account).await;
                if may_wait {
                    reserve_until_granted(&account, Outbound, bytes).await
                } else {
                    account.charge(Outbound, bytes)
                }
            }));
        }
    }

    fn next_chunk(&mut self) -> Bytes {
        let mut chunk = self.message.next_chunk(!self.is_http2 || self.gzip.is_some());
        self.unbudgeted_bytes += chunk.len();
        if let Some(mut gzip) = self.gzip.take() {
            let is_last = self.has_ended();
            chunk = gzip.compress(&chunk, is_last);
            self.gzip = (!is_last).then_some(gzip);
        }
        if chunk.len() <= UNTRACKED_BYTES_MAX {
            self.untracked_bytes = chunk.len();
            return chunk;
        }
        let unmetered_bytes = if self.reservation.is_some() { 0 } else { chunk.len() };
        // Each chunk is a transfer of its own, so that the reservation of the message stays here.
        self.transfer.begin(self.account.charge(Outbound, unmetered_bytes), TRANSFER_BYTES);
        let tracked = self.transfer.track(chunk);
        self.transfer.finish();
        tracked
    }

    /// Compressed chunks are not full, so a connection can have two.
    fn reservation_bytes(&self) -> usize {
        self.message.own_bytes() + TRANSFER_BYTES + self.gzip.as_ref().map_or(0, |_| CHUNK_BYTES)
    }

    fn has_ended(&self) -> bool {
        self.message.is_empty() && self.source.is_none() && self.gzip.is_none()
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = Error;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Error>>> {
        let Some(sending) = &mut *self.0.lock() else { return Poll::Ready(Some(Err(lagged()))) };
        sending.waker.clone_from(context.waker());
        let chunk = sending.poll_chunk(context);
        sending.backlog.set(sending.message.len() + sending.untracked_bytes);
        chunk.map_ok(Frame::data)
    }

    fn is_end_stream(&self) -> bool {
        self.0.lock().as_ref().is_some_and(Sending::has_ended)
    }

    fn size_hint(&self) -> SizeHint {
        match &*self.0.lock() {
            Some(Sending { source: None, gzip: None, message, .. }) => SizeHint::with_exact(message.len() as u64),
            _ => SizeHint::default(),
        }
    }
}
