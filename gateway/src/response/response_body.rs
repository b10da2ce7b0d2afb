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
use parking_lot::Mutex;
use quorate_client::Error;
use quorate_net::connections::connection::Connection;
use quorate_net::flow::Direction::Leaving;
use quorate_net::flow::{Account, FLOOR_BYTES, Owed, PIECE_BYTES, Room, TRANSFER_BYTES, Transfer};
use quorate_net::memory::NoMemory;
use tokio::task::coop;

use super::gzip::Gzip;
use super::{Content, Message, Source, lagged};
use crate::caller::tenant::CallerTenant;
use crate::gateway::Gateway;
use crate::intake::claim_until_granted;

/// Pieces up to this size are not lent, which would take an allocation. Hyper buffers few of them.
const UNLENT_BYTES_MAX: usize = 1024;

/// Bytes that count as one operation in Tokio's budget of 128, so that a task with a fast client yields after 64 KiB.
const OPERATION_BYTES: usize = 512;

/// `None` once the pool has closed the body.
type Shared = Mutex<Option<Sending>>;

pub(crate) struct ResponseBody(Arc<Shared>);

struct Sending {
    /// `None` if `message` is the last one.
    source: Option<Box<dyn Source>>,
    is_download: bool,
    message: Message,
    /// `None` after the last piece, too.
    gzip: Option<Gzip>,
    /// A piece can stay with a closed HTTP/2 stream, so there it must not keep its value or the room.
    is_http2: bool,
    account: Account,
    tenant: CallerTenant,
    claim: Option<BoxFuture<'static, Room>>,
    room: Option<Room>,
    transfer: Transfer,
    /// `message` and `unlent_bytes`.
    owed: Owed,
    /// The last piece, unless it was lent. It has moved when hyper asks for more.
    unlent_bytes: usize,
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
        let (config, is_download) = (&gateway.config, matches!(content, Content::Download(_)));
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
            connection.iter().filter(|_| !is_http2).for_each(Connection::abort);
        });
        // The client has to take the head of the response first.
        let (mut owed, unlent_bytes) = (account.owed(Leaving), 1);
        owed.set(message.len() + unlent_bytes);
        *shared.lock() = Some(Sending {
            source,
            is_download,
            message,
            gzip: is_compressed.then(Gzip::default),
            is_http2,
            tenant: gateway.tenant.clone(),
            claim: None,
            room: None,
            transfer: Transfer::new(&account),
            account,
            owed,
            unlent_bytes,
            unbudgeted_bytes: 0,
            waker: Waker::noop().clone(),
        });
        ResponseBody(shared)
    }

    /// Takes the room for a whole response, before its status is sent. Without `may_wait` it never fails.
    pub(crate) async fn take_room(&self, may_wait: bool) -> Result<(), NoMemory> {
        let (account, tenant, bytes, own_bytes) = match &*self.0.lock() {
            Some(it) if it.message.len() > FLOOR_BYTES => {
                (it.account.clone(), it.tenant.clone(), it.room_bytes(), it.message.own_bytes())
            }
            _ => return Ok(()),
        };
        tenant.enter(&account).await;
        let room = match may_wait {
            true => account.claim(Leaving, bytes, own_bytes).await?,
            false => account.charge(Leaving, bytes),
        };
        if let Some(sending) = &mut *self.0.lock() {
            sending.room = Some(room);
        }
        Ok(())
    }
}

impl Sending {
    fn poll_piece(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Bytes, Error>>> {
        self.account.moved(Leaving, std::mem::take(&mut self.unlent_bytes));
        while self.unbudgeted_bytes >= OPERATION_BYTES {
            ready!(coop::poll_proceed(context)).made_progress();
            self.unbudgeted_bytes -= OPERATION_BYTES;
        }
        ready!(self.transfer.poll_ready(context));
        while self.message.is_empty()
            && let Some(source) = &mut self.source
        {
            self.room = None;
            match ready!(source.poll_message(context)) {
                Some(Ok(message)) => self.begin(message),
                None => self.source = None,
                Some(Err(error)) => {
                    // Without the end of the gzip stream, the client notices that the body is truncated.
                    (self.source, self.gzip) = (None, None);
                    return Poll::Ready(Some(Err(error)));
                }
            }
        }
        if let Some(claim) = &mut self.claim {
            (self.room, self.claim) = (Some(ready!(claim.as_mut().poll(context))), None);
        }
        Poll::Ready((!self.has_ended()).then(|| Ok(self.next_piece())))
    }

    fn begin(&mut self, message: Message) {
        self.message = message;
        // Small events need no more room together than one by one.
        if self.message.len() > FLOOR_BYTES && self.message.has_large_part() {
            let (account, tenant) = (self.account.clone(), self.tenant.clone());
            // A long text is made of deliveries for which a server holds room until it is sent, so it must not wait.
            let may_wait = !self.is_download && self.message.own_bytes() <= FLOOR_BYTES;
            let bytes = self.room_bytes();
            self.claim = Some(Box::pin(async move {
                tenant.enter(&account).await;
                if may_wait {
                    claim_until_granted(&account, Leaving, bytes).await
                } else {
                    account.charge(Leaving, bytes)
                }
            }));
        }
    }

    fn next_piece(&mut self) -> Bytes {
        let mut piece = self.message.next_piece(!self.is_http2 || self.gzip.is_some());
        self.unbudgeted_bytes += piece.len();
        if let Some(mut gzip) = self.gzip.take() {
            let is_last = self.has_ended();
            piece = gzip.compress(&piece, is_last);
            self.gzip = (!is_last).then_some(gzip);
        }
        if piece.len() <= UNLENT_BYTES_MAX {
            self.unlent_bytes = piece.len();
            return piece;
        }
        let floor_bytes = if self.room.is_some() { 0 } else { piece.len() };
        // Each piece is a transfer of its own, so that the room of the message stays here.
        self.transfer.begin(self.account.charge(Leaving, floor_bytes), TRANSFER_BYTES);
        let lent = self.transfer.lend(piece);
        self.transfer.finish();
        lent
    }

    /// Compressed pieces are not full, so a connection can have two.
    fn room_bytes(&self) -> usize {
        self.message.own_bytes() + TRANSFER_BYTES + self.gzip.as_ref().map_or(0, |_| PIECE_BYTES)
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
        let piece = sending.poll_piece(context);
        sending.owed.set(sending.message.len() + sending.unlent_bytes);
        piece.map_ok(Frame::data)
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
