//! The tasks of a Channel: one keeps a stream open and dispatches its replies, the other fails calls that time out.

use std::pin::pin;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use quorate_proto::rpc::transport::Requests;
use quorate_proto::rpc::{Request, RequestMessage as _};
use quorate_proto::v1;
use tokio::time::{Instant, sleep_until};
use tonic::Code;

use super::batch::Batch;
use super::shared::{Shared, StallTimeout, StreamTaskGuard};
use super::state::{Deferred, State};
use super::unary_calls::UnaryCalls;
use crate::connection::Connection;
use crate::connection::authorized_transport::AuthorizedTransport;
use crate::core::backoff::Backoff;
use crate::dispatch::operation::WireReply;
use crate::dispatch::request::stall_error;
use crate::{Error, Reason, SessionState};

/// Time after which a stream without response headers may be stuck in a proxy. A server sends them at once.
const OPENING_MAX: Duration = Duration::from_millis(500);

/// Number of streams in a row that may fail to open on a balanced connection that has carried a Channel. The proxy has
/// probably passed them to a server that hangs. After that, the client blames the proxy.
const REOPENINGS_MAX: u32 = 3;

/// The outgoing messages of one gRPC stream. The connection polls for the next message whenever it can take bytes.
struct Outgoing {
    shared: Arc<Shared>,
    /// Weak, because the connection owns this.
    connection: Weak<Connection>,
    /// Number of the stream: see [`State::begin_stream`].
    stream: u64,
    is_first_message: bool,
}

impl Requests for Outgoing {
    fn poll_request(&mut self, context: &mut Context<'_>) -> Poll<Option<Request>> {
        self.poll_batch(Batch::typed(), context).map(|batch| batch.map(|batch| batch.request.into_variant()))
    }

    fn poll_encoded(&mut self, context: &mut Context<'_>) -> Poll<Option<Bytes>> {
        self.poll_batch(Batch::encoded(), context).map(|batch| batch.map(Batch::encode))
    }
}

impl Outgoing {
    /// Fills an empty batch with what waits to be sent.
    fn poll_batch(&mut self, mut batch: Batch, context: &mut Context<'_>) -> Poll<Option<Batch>> {
        let mut state = self.shared.state.lock();
        if state.is_stale(self.stream) {
            return Poll::Ready(None);
        }
        if std::mem::take(&mut self.is_first_message)
            && let Some(attachment) = &self.shared.attachment
        {
            batch.request.attach = Some(attachment.credential.clone());
        }
        batch.request.token = state.take_newer_token().map(|token| token.text().to_owned());
        if state.has_queued_calls() {
            let min_zxid = self.shared.observed.newer_than(state.stream_zxid());
            let in_flight = state.in_flight();
            let has_unrepeatable = state.fill_batch(Instant::now(), min_zxid, context.waker(), &mut batch);
            if state.in_flight() > in_flight
                && let Some(connection) = self.connection.upgrade()
            {
                connection.record_call(self.shared.stall_timeout.normal);
                if has_unrepeatable {
                    state.hold(connection.begin_unrepeatable());
                }
            }
        }
        if batch.is_empty() {
            state.park_sender(context.waker());
            return Poll::Pending;
        }
        Poll::Ready(Some(batch))
    }
}

/// Opens a stream whenever there is none and the Channel has calls or a session.
pub(super) async fn run_stream_task(guard: StreamTaskGuard) {
    let shared = &guard.0;
    let mut failures = 0;
    let mut is_refused = false;
    loop {
        // The keep-alives of a session set the pace of its attempts after a refusal.
        while !shared.state.lock().has_queued_calls() && (shared.attachment.is_none() || is_refused) {
            shared.work_available.notified().await;
        }
        if shared.state.lock().closed().is_some() {
            return;
        }
        tokio::time::sleep(Backoff::RETRY.random_wait(failures)).await;
        let connection = match shared.connections.get().await {
            Ok(connection) => connection,
            Err(error) => {
                if shared.fail_fast || error.reason() != Reason::Unreachable {
                    shared.update(|state, deferred| state.fail_queued(&error, deferred));
                }
                continue;
            }
        };
        let transport = match connection.authorize(&shared.credentials).await {
            Ok(transport) => transport,
            Err(error) => {
                failures += 1;
                shared.update(|state, deferred| state.fail_queued(&error, deferred));
                continue;
            }
        };
        let mut has_received = false;
        let end = run_stream(shared, &connection, transport, failures, &mut has_received).await;
        failures = if has_received { 0 } else { failures + 1 };
        tracing::debug!(?end, has_received, "channel stream ended");
        if !matches!(end, StreamEnd::Blocked(_) | StreamEnd::Drained) {
            shared.set_session_state(SessionState::Suspended);
        }
        // If a stream has worked, the next one shows whether the connection has broken, before it takes any call.
        let has_worked = has_received && !connection.needs_unary_calls();
        let is_of_server = has_worked || matches!(end, StreamEnd::Stalled);
        let is_replaced_alone = is_of_server && connection.has_other_server(shared.stall_timeout.normal);
        if may_be_broken(&end, has_received)
            && !is_replaced_alone
            && !shared.connections.check_health_for_other_callers(&connection).await
        {
            match &end {
                StreamEnd::Lost(error) => shared.connections.retire_unless_proxy_works(&connection, error),
                StreamEnd::Stalled => shared.connections.abandon(&connection),
                _ => shared.connections.retire(&connection),
            }
        }
        is_refused = failures > 1 && matches!(&end, StreamEnd::Refused(error) if !error.is_retryable());
        handle_stream_end(shared, end);
    }
}

/// Why a stream ended.
#[derive(Debug)]
enum StreamEnd {
    /// The session ended.
    Session(SessionState),
    /// The server rejected the stream, or ended it with an error.
    Refused(Error),
    /// The server rejected the token, and there is a newer one.
    TokenReplaced(Error),
    /// The server ended the stream without an error.
    Finished,
    /// The connection broke, or its server cannot serve.
    Lost(Error),
    /// The server has owed a reply and sent nothing for the stall timeout.
    Stalled,
    /// The server has stalled on another Channel of a balanced connection.
    GivenUp,
    /// The server cannot serve, and has answered all calls. The next stream may reach another server.
    Drained,
    /// A proxy did not pass the stream on.
    Blocked(Error),
}

/// Runs one stream until it ends, after `failures` streams without a message. Sets `has_received` when one arrives.
async fn run_stream(
    shared: &Arc<Shared>,
    connection: &Arc<Connection>,
    mut transport: AuthorizedTransport,
    failures: u32,
    has_received: &mut bool,
) -> StreamEnd {
    transport.is_unordered = shared.is_unordered;
    let first_token = transport.token().cloned();
    let mut newest_token = first_token.clone();
    let stream = shared.update(State::begin_stream);
    let needs_unary_calls = connection.needs_unary_calls();
    let mut outgoing =
        Outgoing { shared: Arc::clone(shared), connection: Arc::downgrade(connection), stream, is_first_message: true };
    // Of the last message.
    let server_id = AtomicU32::new(0);
    let exchange = async {
        if needs_unary_calls {
            shared.state.lock().set_refusal(None);
            let batches = stream::poll_fn(|context| outgoing.poll_batch(Batch::typed(), context));
            return UnaryCalls::new(shared, connection).run(batches, has_received).await.map(|()| StreamEnd::Finished);
        }
        let opened = tokio::select! {
            biased;
            opened = transport.open_with::<v1::ChannelRequest>(None, Box::new(outgoing)) => opened,
            () = detect_buffering_proxy(connection) => {
                let has_opened = connection.has_opened_channel.load(Ordering::Relaxed);
                if !has_opened || !connection.is_balanced() || failures >= REOPENINGS_MAX {
                    connection.use_unary_calls();
                }
                return Ok(StreamEnd::Blocked(Error::new(Reason::ConnectionLost, "a proxy holds the Channel back")));
            }
        };
        let lacks_route = opened.as_ref().is_err_and(|status| {
            status.details().is_empty() && matches!(status.code(), Code::Unimplemented | Code::PermissionDenied)
        });
        // Marks the error if it shows that no write of this stream was applied.
        let opened = opened.map_err(|status| connection.mark_if_unapplied(Error::from(status).of_unopened_stream()));
        if let Err(error) = &opened
            && (lacks_route || connection.is_error_of_other_api(error))
            && connection.is_behind_proxy().await
        {
            connection.use_unary_calls();
            return Ok(StreamEnd::Blocked(error.clone().of_unapplied_write()));
        }
        // A broken connection is no refusal by the server.
        let refusal = opened.as_ref().err().filter(|error| error.reason() != Reason::ConnectionLost);
        shared.state.lock().set_refusal(refusal.cloned());
        let mut incoming = opened?;
        connection.has_opened_channel.store(true, Ordering::Relaxed);
        let mut deferred = Deferred::default();
        while let Some(message) = incoming.message().await? {
            *has_received = true;
            if let Some(header) = &message.header {
                server_id.store(header.server_id, Ordering::Relaxed);
            }
            if let Some(end) = dispatch(shared, connection, message, &mut deferred) {
                return Ok(end);
            }
        }
        Ok::<_, Error>(StreamEnd::Finished)
    };
    let mut exchange = pin!(exchange);
    let mut given_up = pin!(connection.given_up(|id| id == server_id.load(Ordering::Relaxed)));
    let error = loop {
        tokio::select! {
            // Messages that have arrived are processed first, even if the other branches are ready, too.
            biased;
            end = &mut exchange => match end {
                Ok(end) => return end,
                Err(error) => break error,
            },
            () = connection.retired() => {
                return StreamEnd::Lost(Error::new(Reason::ConnectionLost, "the connection broke"));
            }
            () = detect_stall(shared, connection) => {
                if connection.has_other_server(shared.stall_timeout.normal) {
                    shared.connections.give_up_server(connection, server_id.load(Ordering::Relaxed));
                    connection.try_channels_again();
                }
                return StreamEnd::Stalled;
            }
            () = &mut given_up => return StreamEnd::GivenUp,
            token = shared.credentials.next_token(newest_token.as_ref()) => {
                shared.update(|state, deferred| state.renew_token(token.clone(), deferred));
                newest_token = Some(token);
            }
        }
    };
    if shared.attachment.is_some()
        && let Some(state) = SessionState::from_error(error.reason())
    {
        return StreamEnd::Session(state);
    }
    if error.reason() == Reason::ConnectionLost {
        return StreamEnd::Lost(error);
    }
    let is_replaced = shared.credentials.try_replace(first_token.as_ref(), &error).await;
    if is_replaced { StreamEnd::TokenReplaced(error) } else { StreamEnd::Refused(error) }
}

/// Returns if a stream has not opened in time, while a proxy passes a unary call on.
async fn detect_buffering_proxy(connection: &Connection) {
    loop {
        tokio::time::sleep(OPENING_MAX).await;
        if connection.is_behind_proxy().await {
            return;
        }
    }
}

/// Returns when the server has owed a reply and sent nothing for the stall timeout. Its host or disk may have stalled.
async fn detect_stall(shared: &Shared, connection: &Connection) {
    loop {
        let (since, has_unrepeatable_writes) = shared.state.lock().activity();
        let StallTimeout { mut normal, with_unrepeatable_writes, with_repeated_large_write } = shared.stall_timeout;
        if shared.state.lock().repeats_large_write() {
            normal = with_repeated_large_write;
        }
        // Without a pending reply, the next check is due after a full timeout. A request that is sent in the meantime
        // cannot have timed out by then.
        let since = since.unwrap_or_else(Instant::now);
        let stall_timeout = if has_unrepeatable_writes { with_unrepeatable_writes.max(normal) } else { normal };
        let Some(until) = connection.next_stall_check(since, stall_timeout) else { return };
        // The writes that get more time may have their replies by then.
        sleep_until(until.min(Instant::now() + shared.stall_timeout.normal)).await;
    }
}

/// Dispatches the items of a message. Returns why the stream has to end, if it has to.
fn dispatch(
    shared: &Shared,
    connection: &Arc<Connection>,
    message: v1::ChannelResponse,
    deferred: &mut Deferred,
) -> Option<StreamEnd> {
    // Before the replies are delivered: a caller's next read must not return an older state than these replies.
    shared.connections.record_header(connection, message.header.as_ref());
    let mut session_change = None;
    let mut lacks_leader = false;
    let now = Instant::now();
    let mut latest_sent_at = None;
    let mut state = shared.state.lock();
    for item in message.items {
        match item.item {
            Some(v1::channel_item::Item::Reply(reply)) => {
                lacks_leader |= is_unavailable(&reply) && state.is_keep_alive(reply.id);
                if is_unavailable(&reply) && connection.is_balanced() {
                    state.drain();
                }
                latest_sent_at = latest_sent_at.max(state.sent_at(reply.id));
                state.complete(reply, deferred);
            }
            Some(v1::channel_item::Item::Session(change)) => session_change = Some(change),
            // This client starts watches on other streams; unknown items come from newer servers.
            Some(v1::channel_item::Item::Watch(_)) | None => {}
        }
    }
    state.record_message(now, message.header.map_or(0, |header| header.zxid));
    let is_drained = state.is_drained();
    drop(state);
    if let Some(sent_at) = latest_sent_at {
        connection.record_answered_call(sent_at);
    }
    shared.run_deferred(deferred);
    let session = session_change.map_or(SessionState::Connected, |change| SessionState::from_wire(change.state()));
    shared.set_session_state(session);
    if session.is_final() {
        return Some(StreamEnd::Session(session));
    }
    // The server has already waited for a leader, and the session has no time to wait again.
    if lacks_leader {
        return Some(StreamEnd::Lost(Error::new(Reason::ConnectionLost, "the server cannot reach a leader")));
    }
    is_drained.then_some(StreamEnd::Drained)
}

fn is_unavailable(reply: &v1::ChannelReply) -> bool {
    matches!(&reply.result, Some(WireReply::Error(error)) if error.reason() == v1::ErrorReason::Unavailable)
}

/// Whether a stream may have ended because its connection is broken, or because the server cannot serve.
fn may_be_broken(end: &StreamEnd, has_received: bool) -> bool {
    match end {
        StreamEnd::Lost(_) | StreamEnd::Stalled => true,
        // A connection that has transferred messages may still work: the next stream will show that.
        StreamEnd::Finished => !has_received,
        StreamEnd::Refused(error) => !has_received && error.is_retryable(),
        StreamEnd::TokenReplaced(_)
        | StreamEnd::Session(_)
        | StreamEnd::Blocked(_)
        | StreamEnd::Drained
        | StreamEnd::GivenUp => false,
    }
}

/// Requeues or fails the calls of a stream that ended.
fn handle_stream_end(shared: &Shared, end: StreamEnd) {
    shared.update(|state, deferred| match end {
        StreamEnd::Session(session) => {
            shared.set_session_state(session);
            if let Some(error) = session.error() {
                state.close(error, deferred);
            }
        }
        StreamEnd::Refused(error) => state.end_refused_stream(&error, deferred),
        StreamEnd::Stalled | StreamEnd::GivenUp => state.end_stream(&stall_error(), deferred),
        StreamEnd::Finished | StreamEnd::Drained => {
            state.end_stream(&Error::new(Reason::ConnectionLost, "the server ended the stream"), deferred);
        }
        StreamEnd::TokenReplaced(error) | StreamEnd::Lost(error) | StreamEnd::Blocked(error) => {
            state.end_stream(&error, deferred);
        }
    });
}

/// Fails calls that time out. One timer serves all calls.
pub(super) async fn expire_calls(shared: Arc<Shared>) {
    loop {
        let next = shared.state.lock().next_expiry();
        match next {
            None => shared.deadline_changed.notified().await,
            Some(next) if next > Instant::now() => {
                tokio::select! {
                    () = sleep_until(next) => {}
                    () = shared.deadline_changed.notified() => {}
                }
            }
            Some(_) => {
                let unsent = shared.unsent_error();
                shared.update(|state, deferred| state.expire(Instant::now(), &unsent, deferred));
            }
        }
    }
}
