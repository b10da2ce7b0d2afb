//! `QueueBypass`: keeps a session alive while its keep-alives are queued behind a slow transfer.
//!
//! At 640 kbit/s, the reply to a keep-alive waits for 13 s behind 1 MiB, which is longer than many sessions last. So
//! while a keep-alive is unanswered during a slow transfer, the client also calls `Touch` on a second connection.
//! `Touch` does not attach the session, so the session's Channel and the transfer are not disturbed.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use quorate_proto::v1;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

use super::{clock, confirm};
use crate::connection::authorized_transport::AuthorizedTransport;
use crate::connection::{Connection, ConnectionManager};
use crate::core::Core;
use crate::dispatch::SessionChannel;
use crate::dispatch::request::no_reply_error;
use crate::{Error, Reason, SessionCredential, SessionState};

#[derive(Clone)]
pub(super) struct QueueBypass {
    pub(super) core: Arc<Core>,
    pub(super) session: Arc<SessionChannel>,
    /// Of the session.
    pub(super) timeout: Duration,
    pub(super) alive_until: watch::Sender<Instant>,
}

impl QueueBypass {
    /// Runs while a keep-alive is unanswered. `interval` is the time between the session's keep-alives. The calls run
    /// in `touches`, because they can outlast this wait.
    pub(super) async fn run(&self, interval: Duration, touches: &mut JoinSet<()>) -> Infallible {
        let period = interval.min(self.timeout / 6);
        loop {
            self.session.silence.sleep_with_checks(clock::now() + period, interval / 4).await;
            while touches.try_join_next().is_some() {}
            if self.is_behind_transfer() {
                touches.spawn(self.clone().keep_alive());
            }
        }
    }

    fn third(&self) -> Duration {
        self.timeout / 3
    }

    fn is_behind_transfer(&self) -> bool {
        self.session.channel.connection().is_some_and(|it| it.transfers.has_moved_within(self.third()))
    }

    async fn keep_alive(self) {
        let deadline = Instant::now() + self.third();
        let spare = self.core.channel_connections.lease_spare();
        match self.touch_on(&spare, deadline).await {
            Ok(sent_at) => {
                confirm(&self.session, &self.alive_until, sent_at, self.timeout);
                // Otherwise the Channel may have lost its connection meanwhile, and reports its own recovery.
                if self.is_behind_transfer() {
                    self.session.channel.set_session_state(SessionState::Connected);
                }
            }
            Err(error) if error.reason() == Reason::SessionExpired => self.session.on_state(SessionState::Expired),
            Err(error) => {
                tracing::debug!(%error, "keep-alive on a second connection failed");
                if *self.alive_until.borrow() <= clock::now() + self.third() {
                    self.session.channel.set_session_state(SessionState::Suspended);
                }
            }
        }
        // The connection stays open for the next keep-alive.
        sleep_until(deadline).await;
    }

    /// Returns when the confirmed call was sent, by the clock of sessions. Leaves a server that does not confirm it.
    async fn touch_on(&self, spare: &ConnectionManager, deadline: Instant) -> Result<Instant, Error> {
        let connection = self.core.connection_of(spare, deadline).await?;
        match touch(&self.core, &connection, &self.session.credential, deadline).await {
            Ok((sent_at, reply)) => {
                spare.record_header(&connection, reply.header.as_ref());
                Ok(sent_at)
            }
            Err(error) => {
                if error.is_retryable() {
                    spare.retire(&connection);
                }
                Err(error)
            }
        }
    }
}

/// Returns when the confirmed call was sent, by the clock of sessions, and its reply.
pub(super) async fn touch(
    core: &Core,
    connection: &Connection,
    session: &SessionCredential,
    deadline: Instant,
) -> Result<(Instant, v1::TouchResponse), Error> {
    let call = |transport: AuthorizedTransport| async move {
        let request = v1::TouchRequest { session: Some(session.to_wire()) };
        let sent_at = clock::now();
        let replying = transport.unary(deadline.saturating_duration_since(Instant::now()), request);
        let reply = timeout_at(deadline, replying).await.map_err(|_| no_reply_error())??;
        Ok((sent_at, reply))
    };
    core.call_with_token(deadline, connection, call).await
}
