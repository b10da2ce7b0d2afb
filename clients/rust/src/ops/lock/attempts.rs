//! `Attempts`: sends a call of `LockService` until a server has answered it.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::v1;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;

use crate::connection::authorized_transport::AuthorizedTransport;
use crate::connection::{Connection, ConnectionManager};
use crate::core::TIMEOUT_MAX;
use crate::core::execute::wait_before_retry;
use crate::credentials::token::Token;
use crate::dispatch::request::{no_reply_error, stall_error};
use crate::{Client, Error, Reason};

/// The header and the content of a reply.
type Reply<T> = Result<(Option<v1::ReplyHeader>, T), Status>;

/// What the copies of a call change.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    None,
    /// All together change as much as one.
    Once,
    /// Each makes a change of its own, so the call is repeated only if it was certainly not applied.
    EachTime,
}

pub(super) struct Attempts<'a> {
    client: &'a Client,
    connections: &'a ConnectionManager,
    effect: Effect,
    /// Until then, a server that does not reply is only waiting for the lock. HTTP/2 pings show whether it hangs.
    wait_until: Instant,
    deadline: Instant,
}

/// The attempt that has succeeded.
pub(super) struct Answered<T> {
    pub(super) content: T,
    pub(super) zxid: u64,
    pub(super) connection: Arc<Connection>,
    pub(super) token: Option<Token>,
}

impl<'a> Attempts<'a> {
    pub(super) fn new(client: &'a Client, effect: Effect, timeout: Option<Duration>) -> Attempts<'a> {
        let connections = client.core.call_connections();
        let deadline = client.core.deadline(timeout);
        Attempts { client, connections, effect, wait_until: Instant::now(), deadline }
    }

    /// For a call that stays open. It needs a lease from the pool of the watches, so that it takes no stream away from
    /// ordinary calls.
    pub(super) fn lasting(self, lease: &'a ConnectionManager, wait: Duration) -> Attempts<'a> {
        Attempts { connections: lease, wait_until: self.wait_until + wait, deadline: self.deadline + wait, ..self }
    }

    /// `call` gets the time until the deadline.
    pub(super) async fn send<T, C: Future<Output = Reply<T>>>(
        self,
        call: impl Fn(AuthorizedTransport, Duration) -> C,
    ) -> Result<Answered<T>, Error> {
        let Attempts { client: Client { core, root, .. }, effect, deadline, .. } = self;
        let mut failures = 0;
        let mut in_doubt = false;
        loop {
            let mut token = None;
            let error = match self.attempt(&call, &mut token).await {
                Ok(answered) => return Ok(answered),
                Err(error) => root.remove_from_error(error),
            };
            // These two state the outcome of all copies.
            let is_settled = matches!(error.reason_name(), Error::LOCK_HELD | Error::LOCK_LOST);
            let error = if in_doubt && !is_settled { error.in_doubt() } else { error };
            failures += 1;
            in_doubt = error.maybe_applied();
            if in_doubt && effect == Effect::EachTime {
                return Err(error.without_unsafe_retry_delay());
            }
            let can_retry = matches!(error.reason(), Reason::Throttled | Reason::Unavailable | Reason::ConnectionLost)
                || (token.is_some()
                    && timeout_at(deadline, core.credentials.try_replace(token.as_ref(), &error)).await == Ok(true));
            match wait_before_retry(core, &error, failures, effect != Effect::None, deadline) {
                Some(wait) if can_retry => sleep(wait).await,
                Some(_) | None => return Err(error),
            }
        }
    }

    /// Sets `token` to the one that it has sent.
    async fn attempt<T, C: Future<Output = Reply<T>>>(
        &self,
        call: &impl Fn(AuthorizedTransport, Duration) -> C,
        token: &mut Option<Token>,
    ) -> Result<Answered<T>, Error> {
        let Attempts { client: Client { core, .. }, connections, effect, wait_until, deadline } = *self;
        let connection = core.connection_of(connections, deadline).await?;
        let transport = core.authorize(deadline, &connection).await?;
        *token = transport.token().cloned();
        let now = Instant::now();
        let due = wait_until.max(now);
        // A call that waits for a lock expects no early reply.
        if due == now {
            connection.record_call(core.stall_timeout);
        }
        let _unrepeatable = (effect == Effect::EachTime).then(|| connection.begin_unrepeatable());
        let stall_timeout = if effect == Effect::EachTime { TIMEOUT_MAX } else { core.stall_timeout };
        let reply = connection.unless_stalled(due, stall_timeout, call(transport, deadline - Instant::now()));
        let error = match timeout_at(deadline, reply).await {
            Ok(Some(Ok((header, content)))) => {
                connections.record_header(&connection, header.as_ref());
                let zxid = header.map_or(0, |header| header.zxid);
                return Ok(Answered { content, zxid, connection, token: token.take() });
            }
            Ok(Some(Err(status))) => connection.mark_if_unapplied(status.into()),
            Ok(None) if Instant::now() < deadline => stall_error(),
            Ok(None) | Err(_) => no_reply_error(),
        };
        core.on_failure_of(connections, &connection, due, &error).await;
        Err(if effect == Effect::None { error } else { error.of_sent_write() })
    }
}
