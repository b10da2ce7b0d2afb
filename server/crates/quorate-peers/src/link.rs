//! Links: connections for the notifications of elections. Each server has a link to each other server. Of the unsent
//! notifications, a link keeps only the newest.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use quorate_proto::peer::v1;
use quorate_types::{Features, ServerId};
use quorate_zab::{Input, Notification};
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::call::{Call, CallError};
use super::codec::{self, DecodeError, PiecesMut};
use super::dial::{self, DialError, Dialed, Purpose};
use super::keepalive::Keepalive;
use super::outbound::{Outbound, Phase};
use super::shared::Shared;
use super::{hello, limits};

/// An outgoing link.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) outbound: Outbound<Notification>,
    /// Notified when the other server connects, so that it is dialed at once after a failed attempt.
    pub(super) peer_seen: Notify,
    /// Cancelled when the other server is removed from the ensemble.
    pub(super) removed: CancellationToken,
    pub(super) is_up: watch::Sender<bool>,
    /// One permit for each query to the other server.
    pub(super) queries: Semaphore,
}

impl Default for Link {
    fn default() -> Link {
        Link {
            outbound: Outbound::default(),
            peer_seen: Notify::new(),
            removed: CancellationToken::new(),
            is_up: watch::Sender::new(false),
            queries: Semaphore::new(limits::QUERIES_MAX),
        }
    }
}

/// An incoming link. A new link from the same server replaces it.
#[derive(Debug, Default)]
pub(super) struct IncomingLink {
    pub(super) outbound: Outbound<Notification>,
}

#[derive(Debug, thiserror::Error)]
enum EndReason {
    #[error("closed by the other server")]
    ByPeer,
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
}

/// Keeps a link up until its peer is removed or the transport stops.
pub(super) async fn maintain(shared: &Shared, peer: ServerId, link: &Link) {
    let stop = async {
        tokio::select! {
            () = link.removed.cancelled() => {}
            () = shared.stop.cancelled() => {}
        }
    };
    tokio::pin!(stop);
    let route = shared.route(peer);
    let mut backoff = Duration::ZERO;
    let mut is_down_reported = false;
    let mut was_refusing = None;
    loop {
        let mut pause_began = Instant::now();
        let found = shared.names.found.notified();
        let dialed = tokio::select! {
            biased;
            () = &mut stop => return,
            dialed = dial::dial(shared, peer, Purpose::Link) => dialed,
        };
        let is_refusing = dialed.as_ref().is_err_and(DialError::is_refused_by_host);
        if was_refusing.replace(is_refusing) != Some(is_refusing) {
            shared.sink.push(Input::Refusing { peer, is_refusing });
        }
        let is_short_lived = match dialed {
            Ok((mut call, Dialed { reply, connect, hello })) => {
                let began = Instant::now();
                route.on_link_up(began);
                // The hello also waits for the other server's work. Behind a proxy, the first ping corrects this.
                if let Some(round_trip) = route.set_round_trip(connect.min(hello)) {
                    shared.sink.push(round_trip);
                }
                // Queued notifications were for the previous connection. The peer may have restarted since.
                link.outbound.clear();
                let features = Features::from_bits_retain(reply.features);
                link.is_up.send_replace(true);
                shared.sink.push(Input::Announced { peer, features });
                shared.sink.push(Input::LinkUp(peer));
                call.set_message_bytes_max(limits::NOTIFICATION_BYTES_MAX);
                let direction = Direction::Outgoing;
                let keepalive = Keepalive::new(shared, &route, direction, call.pings(), Some(hello));
                let mut active = ActiveLink { shared, peer, outbound: &link.outbound, call, keepalive, direction };
                let end = tokio::select! {
                    biased;
                    () = &mut stop => return active.call.finish(route.close_limit()).await,
                    end = poll_fn(|cx| active.poll(cx)) => end,
                };
                is_down_reported = true;
                link.is_up.send_replace(false);
                shared.sink.push(Input::LinkDown(peer));
                match end {
                    Ok(()) => active.call.finish(route.close_limit()).await,
                    Err(error) => tracing::info!(peer = %peer, error = %error, "peer link failed"),
                }
                // The redial is immediate after a long connection. A server that keeps disconnecting is dialed with a
                // delay.
                let is_short_lived = began.elapsed() < limits::REDIAL_MAX;
                backoff = if is_short_lived { increase(backoff) } else { Duration::ZERO };
                pause_began = Instant::now();
                is_short_lived
            }
            Err(_) => {
                if !std::mem::replace(&mut is_down_reported, true) {
                    shared.sink.push(Input::LinkDown(peer));
                }
                backoff = increase(backoff);
                false
            }
        };
        tokio::select! {
            biased;
            () = &mut stop => return,
            // Only the pause ends the wait after a short-lived link. If links fail in both directions, each incoming
            // link would otherwise cause an outgoing one at once, in an endless loop.
            () = link.peer_seen.notified(), if !is_short_lived => {}
            // The server may have moved. Some name servers return other addresses each time.
            () = async { tokio::join!(found, tokio::time::sleep(limits::REDIAL_MIN)).0 }, if !is_short_lived => {}
            // A dial that has timed out was the pause.
            () = tokio::time::sleep_until(pause_began + randomize(backoff)) => {}
        }
    }
}

fn increase(backoff: Duration) -> Duration {
    (backoff * 2).clamp(limits::REDIAL_MIN, limits::REDIAL_MAX)
}

/// Returns a random delay of 50% to 100% of `backoff`, so that two disconnected servers do not dial at the same time.
fn randomize(backoff: Duration) -> Duration {
    // Without random numbers, both may dial at the same time, which only costs network traffic.
    let random = getrandom::u32().unwrap_or(u32::MAX);
    backoff / 2 + (backoff / 2).mul_f64(f64::from(random) / f64::from(u32::MAX))
}

/// Serves an authenticated incoming link until it ends.
pub(super) async fn accept(shared: &Shared, mut call: Call, from: ServerId) -> Result<(), CallError> {
    let reply =
        v1::HelloReply { features: shared.features.bits(), ..hello::reply(shared.identity, hello::NO_SESSION, None) };
    let body = Some(v1::link_response::Body::HelloReply(reply));
    let mut out = PiecesMut::default();
    codec::put(&v1::LinkResponse { body }, &mut out);
    call.send(&mut out)?;
    call.set_message_bytes_max(limits::NOTIFICATION_BYTES_MAX);
    let route = shared.route(from);
    let direction = Direction::Incoming;
    let keepalive = Keepalive::new(shared, &route, direction, call.pings(), None);
    let incoming = Arc::new(IncomingLink::default());
    shared.begin_incoming_link(from, &incoming);
    let mut active = ActiveLink { shared, peer: from, outbound: &incoming.outbound, call, keepalive, direction };
    let end = tokio::select! {
        end = poll_fn(|cx| active.poll(cx)) => end,
        () = shared.stop.cancelled() => Ok(()),
    };
    incoming.outbound.end(|| {});
    shared.end_incoming_link(from, &incoming);
    match end {
        Ok(()) | Err(EndReason::ByPeer) => active.call.finish(route.close_limit()).await,
        Err(error) => tracing::debug!(peer = %from, error = %error, "incoming peer link failed"),
    }
    Ok(())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Outgoing,
    Incoming,
}

/// A connected link.
struct ActiveLink<'a> {
    shared: &'a Shared,
    peer: ServerId,
    outbound: &'a Outbound<Notification>,
    call: Call,
    keepalive: Keepalive<'a>,
    direction: Direction,
}

impl ActiveLink<'_> {
    /// Sends and receives. Ready with `Ok` when this server has closed the link.
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), EndReason>> {
        loop {
            let is_sent = self.send(cx)?;
            loop {
                let bytes = match self.call.poll_next(cx)? {
                    Poll::Ready(Some(bytes)) => bytes,
                    Poll::Ready(None) => return Poll::Ready(Err(EndReason::ByPeer)),
                    Poll::Pending => break,
                };
                let from = self.peer;
                let notification = codec::notification(self.decode(bytes)?)?;
                self.outbound.report(|| self.shared.sink.push(Input::Notified { from, notification }));
            }
            match self.outbound.phase(cx) {
                Phase::Open => {}
                Phase::Closing | Phase::Overflowing | Phase::Ended => return Poll::Ready(Ok(())),
            }
            self.keepalive.poll(cx)?;
            // If the previous notification was sent meanwhile, the newest one can follow.
            if is_sent || self.call.unsent().bytes() > 0 {
                return Poll::Pending;
            }
        }
    }

    /// Sends the newest notification and returns `true`, or returns `false` if the previous one is still unsent.
    fn send(&mut self, cx: &mut Context<'_>) -> Result<bool, CallError> {
        if self.call.unsent().bytes() > 0 {
            return Ok(false);
        }
        let mut newest = Vec::new();
        self.outbound.take(cx, &mut newest);
        if let Some(notification) = newest.pop() {
            let notification = codec::wire_notification(&notification);
            let mut out = PiecesMut::default();
            match self.direction {
                Direction::Outgoing => {
                    let body = Some(v1::link_request::Body::Notification(notification));
                    codec::put(&v1::LinkRequest { body }, &mut out);
                }
                Direction::Incoming => {
                    let body = Some(v1::link_response::Body::Notification(notification));
                    codec::put(&v1::LinkResponse { body }, &mut out);
                }
            }
            self.call.send(&mut out)?;
        }
        Ok(true)
    }

    fn decode(&self, bytes: Bytes) -> Result<v1::Notification, DecodeError> {
        let notification = match self.direction {
            Direction::Outgoing => match v1::LinkResponse::decode(bytes)?.body {
                Some(v1::link_response::Body::Notification(notification)) => Some(notification),
                _ => None,
            },
            Direction::Incoming => match v1::LinkRequest::decode(bytes)?.body {
                Some(v1::link_request::Body::Notification(notification)) => Some(notification),
                _ => None,
            },
        };
        notification.ok_or(DecodeError::Unexpected)
    }
}
