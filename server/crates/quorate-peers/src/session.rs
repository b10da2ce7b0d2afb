//! `PeerSession`: the connection between a learner and its leader, started by the learner.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use quorate_proto::peer::v1;
use quorate_sync::Mutex;
use quorate_types::{Features, ServerId, Zxid};
use quorate_zab::{ConnectionId, Input, Message, Origin};
use tokio_util::sync::CancellationToken;

use super::call::{Call, CallError};
use super::codec::{self, DecodeError, PiecesMut, Unsent};
use super::comparison::Comparison;
use super::dial::{self, Dialed, Purpose};
use super::outbound::{Outbound, Phase};
use super::route::Route;
use super::shared::Shared;
use super::{hello, limits};

/// State that the driver and the task of a session share.
#[derive(Debug)]
pub(super) struct PeerSession {
    pub(super) id: ConnectionId,
    pub(super) peer: ServerId,
    pub(super) origin: Origin,
    /// Id of the session at the leader.
    pub(super) token: u64,
    /// Snapshot that the leader offers to the learner. Unused by the learner.
    pub(super) offered: Mutex<Option<Zxid>>,
    /// Cancelled at the end of the session, which also ends its snapshot transfer.
    pub(super) ended: CancellationToken,
    outbound: Outbound<Message>,
    /// Bytes that the call has not sent.
    unsent: Unsent,
}

/// Reason for the end of a session, if this server has not closed it.
#[derive(Debug, thiserror::Error)]
enum EndReason {
    #[error("closed by the other server")]
    ByPeer,
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("more than {} unsent bytes: the other server does not read", limits::SEND_BYTES_MAX)]
    NotRead,
}

impl PeerSession {
    fn new(id: ConnectionId, peer: ServerId, origin: Origin, token: u64) -> PeerSession {
        let offered = Mutex::default();
        let ended = CancellationToken::new();
        let outbound = Outbound::default();
        PeerSession { id, peer, origin, token, offered, ended, outbound, unsent: Unsent::default() }
    }

    /// Queues a message. Returns the task to wake.
    #[must_use]
    pub(super) fn send(&self, message: Message) -> Option<Waker> {
        let bytes = codec::message_bytes(&message);
        self.outbound.push(message, bytes, self.unsent.bytes(), limits::SEND_BYTES_MAX)
    }

    /// Closes the session after its queued messages are sent. Its task reports nothing more. Returns the task to wake.
    #[must_use]
    pub(super) fn close(&self) -> Option<Waker> {
        self.ended.cancel();
        self.outbound.close()
    }

    /// Runs `report`, unless the session has ended.
    pub(super) fn report(&self, report: impl FnOnce()) {
        self.outbound.report(report);
    }
}

/// Starts a session with the elected leader, and serves it until it ends.
pub(super) async fn dial(shared: &Shared, to: ServerId) {
    let dialed = tokio::select! {
        dialed = dial::dial(shared, to, Purpose::Session) => dialed,
        () = shared.stop.cancelled() => return,
    };
    match dialed {
        Ok((call, Dialed { reply, .. })) => {
            let id = shared.next_connection();
            let token = reply.session_token;
            run(
                shared,
                call,
                PeerSession::new(id, to, Origin::Dialed, token),
                Features::from_bits_retain(reply.features),
            )
            .await;
        }
        Err(_) => shared.sink.push(Input::DialFailed { peer: to }),
    }
}

/// Accepts the session of an authenticated learner, and serves it until it ends.
pub(super) async fn accept(
    shared: &Shared,
    mut call: Call,
    from: ServerId,
    features: Features,
) -> Result<(), CallError> {
    let id = shared.next_connection();
    // The token need not be secret: a call that uses it is authenticated, too.
    let token = id.0;
    let reply = v1::HelloReply { features: shared.features.bits(), ..hello::reply(shared.identity, token, None) };
    let body = Some(v1::session_response::Body::HelloReply(reply));
    let mut out = PiecesMut::default();
    codec::put(&v1::SessionResponse { body }, &mut out);
    call.send(&mut out)?;
    run(shared, call, PeerSession::new(id, from, Origin::Accepted, token), features).await;
    Ok(())
}

async fn run(shared: &Shared, mut call: Call, mut session: PeerSession, features: Features) {
    call.set_message_bytes_max(limits::MESSAGE_BYTES_MAX);
    session.unsent = call.unsent().clone();
    let PeerSession { id, peer, origin, .. } = session;
    let session = Arc::new(session);
    let route = shared.route(peer);
    if !shared.begin_session(&session) {
        return call.finish(route.close_limit()).await;
    }
    session.report(|| shared.sink.push(Input::Connected { connection: id, peer, origin, features }));

    let sending = Vec::new();
    let out = PiecesMut::default();
    let contact = (Instant::now(), call.arrived_bytes());
    let comparison = Comparison::new(shared, peer, contact);
    let mut active =
        ActiveSession { shared, session: &session, route: &route, call, sending, out, contact, comparison };
    let end = poll_fn(|cx| active.poll(cx)).await;
    session.ended.cancel();
    session.outbound.end(|| shared.sink.push(Input::Disconnected(id)));
    shared.end_session(id);
    match end {
        Ok(()) => active.call.finish(route.close_limit()).await,
        Err(EndReason::ByPeer) => {
            tracing::debug!(peer = %peer, connection = id.0, "peer session closed by peer");
            active.call.finish(route.close_limit()).await;
        }
        Err(error) => tracing::info!(peer = %peer, connection = id.0, error = %error, "peer session failed"),
    }
}

/// A connected session.
struct ActiveSession<'a> {
    shared: &'a Shared,
    session: &'a PeerSession,
    route: &'a Route,
    call: Call,
    /// Messages that are being sent. Empty between polls.
    sending: Vec<Message>,
    out: PiecesMut,
    /// When a message or arriving bytes were last reported, and how many bytes had arrived by then.
    contact: (Instant, u64),
    comparison: Comparison<'a>,
}

impl ActiveSession<'_> {
    /// Sends and receives. Ready with `Ok` when this server has closed the session, and all queued messages are passed
    /// to the call.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), EndReason>> {
        match self.session.outbound.take(cx, &mut self.sending) {
            Phase::Open => self.send()?,
            Phase::Overflowing => return Poll::Ready(Err(EndReason::NotRead)),
            Phase::Closing => return Poll::Ready(Ok(self.send()?)),
            Phase::Ended => unreachable!("`run` ends the queue only after the last poll"),
        }
        let mut has_message = false;
        let arrived_bytes = self.call.arrived_bytes();
        loop {
            let bytes = match self.call.poll_next(cx)? {
                Poll::Ready(Some(bytes)) => bytes,
                Poll::Ready(None) => return Poll::Ready(Err(EndReason::ByPeer)),
                Poll::Pending => break,
            };
            let message = match self.session.origin {
                Origin::Dialed => codec::message_from_leader(bytes)?,
                Origin::Accepted => codec::message_from_learner(bytes)?,
            };
            let connection = self.session.id;
            self.session.report(|| self.shared.sink.push(Input::Message { connection, message }));
            has_message = true;
        }
        // Bytes that have arrived long ago are no sign of life.
        if has_message || self.call.arrived_bytes() > arrived_bytes {
            self.note_contact(has_message);
        }
        self.comparison.poll(cx);
        Poll::Pending
    }

    /// Reports the bytes of a message that takes long to arrive.
    fn note_contact(&mut self, has_message: bool) {
        let (reported, reported_bytes) = self.contact;
        let bytes = self.call.arrived_bytes();
        if !has_message {
            if bytes - reported_bytes < limits::ARRIVING_BYTES_MIN
                || reported.elapsed() < Duration::from_millis(Input::ARRIVING_MS)
            {
                return;
            }
            self.session.report(|| self.shared.sink.push(Input::Arriving(self.session.id)));
        }
        self.contact = (Instant::now(), bytes);
        self.route.note_arrival();
        if has_message {
            self.comparison.last_message = self.contact;
        } else if self.session.origin == Origin::Dialed {
            self.comparison.on_arriving(self.contact);
        }
    }

    /// Passes messages to the call: small ones together, large ones alone.
    fn send(&mut self) -> Result<(), CallError> {
        for message in self.sending.drain(..) {
            let bytes = codec::message_bytes(&message);
            if self.out.len() + bytes > limits::COMBINED_BYTES && !self.out.is_empty() {
                self.call.send(&mut self.out)?;
            }
            codec::put_message(&message, &mut self.out);
        }
        if !self.out.is_empty() {
            self.call.send(&mut self.out)?;
        }
        Ok(())
    }
}
