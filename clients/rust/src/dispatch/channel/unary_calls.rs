//! `UnaryCalls`: takes the place of a Channel's stream behind a proxy that does not pass the stream on.
//!
//! Each operation becomes a unary RPC. To keep the order of a Channel, writes are sent one at a time, and so are all
//! calls of a session except its keep-alive requests.

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{Stream, StreamExt as _};
use quorate_proto::v1;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::batch::Batch;
use super::shared::Shared;
use super::state::is_keep_alive;
use crate::connection::Connection;
use crate::dispatch::operation::{self, WireOperation, WireReply};
use crate::dispatch::request::{after_doubt, no_reply_error, stall_error};
use crate::dispatch::unary;
use crate::session::clock;
use crate::{Error, Header, Reason, SessionState, Timeline};

/// Number of times that a repeatable call is sent at once. A proxy that takes its servers in turn passes some calls to
/// dead ones. To end the stream for each would repeat all other calls, and take so long that sessions expire.
const ATTEMPTS_MAX: usize = 8;

/// The zxid of a reply and the reply, or the error of a call.
type Outcome = Result<(u64, WireReply), Error>;

pub(super) struct UnaryCalls<'a> {
    shared: &'a Shared,
    connection: &'a Arc<Connection>,
    /// Held by the call whose turn it is. Waiting calls get it in the order of their arrival.
    turn: Mutex<()>,
}

impl<'a> UnaryCalls<'a> {
    pub(super) fn new(shared: &'a Shared, connection: &'a Arc<Connection>) -> UnaryCalls<'a> {
        UnaryCalls { shared, connection, turn: Mutex::new(()) }
    }

    /// Makes the calls in `messages`, which must not be encoded. Fails with the first error that would have
    /// ended a stream. Sets `has_received` when a reply arrives.
    pub(super) async fn run(
        &self,
        mut messages: impl Stream<Item = Batch> + Unpin,
        has_received: &mut bool,
    ) -> Result<(), Error> {
        self.confirm_session().await?;
        let mut calls = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(answered) = calls.next() => {
                    let (id, outcome) = answered?;
                    *has_received = true;
                    self.shared.update(|state, deferred| {
                        state.complete_with(id, outcome, deferred);
                        // Without a zxid: the proxy may pass the next call to a server with an older state.
                        state.record_message(Instant::now(), 0);
                    });
                }
                message = messages.next() => {
                    let Some(Batch { request, .. }) = message else { return Ok(()) };
                    calls.extend(request.operations.into_iter().map(|operation| self.call_in_turn(operation)));
                }
            }
        }
    }

    /// Finds out whether the session is alive, as the attachment of a stream would.
    async fn confirm_session(&self) -> Result<(), Error> {
        let Some(attachment) = &self.shared.attachment else { return Ok(()) };
        let request = v1::KeepAliveRequest { session: Some(attachment.credential.clone()), token: None };
        let deadline = Instant::now() + self.shared.stall_timeout.normal;
        let reply =
            self.unless_stalled(self.send_until_passed(WireOperation::KeepAlive(request), None, deadline)).await;
        let (_, WireReply::KeepAlive(kept)) = reply? else { return Err(Error::unexpected_reply()) };
        let state = SessionState::from_wire(kept.state());
        self.shared.set_session_state(state);
        match state.error() {
            Some(error) if state.is_final() => Err(error),
            _ => Ok(()),
        }
    }

    /// Limits the wait for the reply to a keep-alive request. Replies to other calls may come from other servers.
    async fn unless_stalled(&self, sending: impl Future<Output = Outcome>) -> Outcome {
        let stall_timeout = self.shared.stall_timeout.normal;
        let outcome = self.connection.unless_stalled(Instant::now(), stall_timeout, sending).await;
        outcome.unwrap_or_else(|| Err(stall_error()))
    }

    /// Returns the id of the call and its outcome. Fails if later calls must not be sent on this connection, or not
    /// before this one is sent again.
    async fn call_in_turn(&self, call: v1::ChannelOperation) -> Result<(u64, Outcome), Error> {
        let mut operation = call.operation.expect("this client sends no empty operation");
        let deadline = Instant::now() + Duration::from_millis(call.timeout_ms.into());
        let is_write = operation::changes_znodes(&operation);
        let began = operation::in_doubt_ms(&mut operation).map(|ms| clock::now() - Duration::from_millis(*ms));
        let is_keep_alive = is_keep_alive(&operation);
        let is_ordered = is_write && !self.shared.is_unordered || self.shared.attachment.is_some() && !is_keep_alive;
        let _turn = if is_ordered { Some(self.turn.lock().await) } else { None };
        if Instant::now() >= deadline {
            return Ok((call.id, Err(no_reply_error())));
        }
        let is_of_session = self.add_session(&mut operation);
        if !is_write {
            operation::require_min_zxid(&mut operation, self.shared.observed.min_zxid());
        }
        let ends_stream = |error: &Error| match error.reason() {
            Reason::ConnectionLost => true,
            Reason::Unavailable => is_write && !error.states_not_applied(),
            reason => is_of_session && SessionState::from_error(reason).is_some(),
        };
        let sending = self.send_until_passed(operation, began, deadline);
        match if is_keep_alive { self.unless_stalled(sending).await } else { sending.await } {
            // Even if this call was not applied, other calls in flight may have been.
            Err(error) if ends_stream(&error) => Err(Error::new(error.reason(), error.message())),
            outcome => Ok((call.id, outcome)),
        }
    }

    /// Names the Channel's session in an operation that names none. Returns whether it has done so.
    fn add_session(&self, operation: &mut WireOperation) -> bool {
        let Some(attachment) = &self.shared.attachment else { return false };
        let session = match operation {
            WireOperation::KeepAlive(request) => Some(&mut request.session),
            other => operation::options_mut(other).map(|options| &mut options.get_or_insert_default().session),
        };
        let Some(session) = session.filter(|session| session.is_none()) else { return false };
        *session = Some(attachment.credential.clone());
        true
    }

    /// Makes a unary call, and repeats it if that is harmless and the proxy has reached no server.
    async fn send_until_passed(
        &self,
        mut operation: WireOperation,
        began: Option<Instant>,
        deadline: Instant,
    ) -> Outcome {
        let is_write = operation::changes_znodes(&operation);
        let options = operation::options_mut(&mut operation).and_then(|options| options.as_ref());
        let is_repeatable = !is_write || options.is_some_and(|options| options.request_id.is_some());
        let is_lost = |outcome: &Outcome| outcome.as_ref().is_err_and(|error| error.reason() == Reason::ConnectionLost);
        operation::state_doubt(&mut operation, began, false);
        let mut outcome = self.send(&operation, deadline).await;
        for _ in 1..ATTEMPTS_MAX {
            if !is_repeatable || !is_lost(&outcome) {
                break;
            }
            operation::state_doubt(&mut operation, began, true);
            let next = self.send(&operation, deadline).await;
            outcome = if is_write { after_doubt(next) } else { next };
        }
        outcome
    }

    /// Makes a unary call. Makes it once more if the server rejects the token, and there is a newer one.
    async fn send(&self, operation: &WireOperation, deadline: Instant) -> Outcome {
        let Shared { connections, credentials, observed, .. } = self.shared;
        let mut may_replace_token = true;
        loop {
            let transport = self.connection.authorize(credentials).await?;
            let token = transport.token().cloned();
            let remaining = deadline.saturating_duration_since(Instant::now());
            let error = match unary::call(connections, self.connection, transport, operation.clone(), remaining).await {
                Ok(reply) => return Ok(reply),
                Err(status) => Error::from(status),
            };
            if let Some(header) = error.header() {
                observed.record(Header::from(&header), Timeline::of(&header));
            }
            if error.reason() == Reason::Unavailable {
                connections.record_looking(self.connection);
            }
            if !std::mem::take(&mut may_replace_token) || !credentials.try_replace(token.as_ref(), &error).await {
                return Err(error);
            }
        }
    }
}
