//! `SessionHandle`: a reference to a session for recipes. It does not keep the session open.

use std::future::Future;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::dispatch::SessionChannel;
use crate::session::clock::{self, sleep_until};
use crate::session::held_locks::HeldLocks;
use crate::session::roll_call::RollCall;
use crate::session::silence::Silence;
use crate::{Client, Error, Reason, SessionState};

#[derive(Clone, Debug)]
pub(crate) struct SessionHandle {
    /// Client of the session.
    pub(crate) client: Client,
    pub(crate) session_id: u64,
    pub(crate) roll_call: Arc<RollCall>,
    pub(crate) held_locks: Arc<HeldLocks>,
    pub(super) state: watch::Receiver<SessionState>,
    /// The session is alive at least until this time, unless its owner closes it.
    pub(super) alive_until: watch::Receiver<Instant>,
    pub(super) silence: Arc<Silence>,
}

impl SessionHandle {
    /// `session_channel` is that of the client.
    pub(crate) fn new(client: Client, session_channel: &SessionChannel) -> SessionHandle {
        let state = session_channel.state.clone();
        let alive_until = session_channel.alive_until.clone();
        SessionHandle {
            client,
            session_id: session_channel.credential.session_id,
            roll_call: Arc::default(),
            held_locks: Arc::default(),
            state,
            alive_until,
            silence: Arc::clone(&session_channel.silence),
        }
    }

    /// Returns an error if the session has ended, or may have expired.
    ///
    /// # Errors
    /// The reason of the end; [`Reason::SessionExpired`] also when the ensemble was not reached for the session's
    /// timeout.
    pub(crate) fn ensure_alive(&self) -> Result<(), Error> {
        let state = *self.state.borrow();
        let is_overdue = *self.alive_until.borrow() <= clock::now();
        let text = match state {
            SessionState::Connected | SessionState::Suspended if is_overdue => "the session may have expired",
            // If the timeout passes only after the server's word, the silence since then is no cause.
            SessionState::Expired if is_overdue && !self.silence.has_ended_in_time() => "the session has expired",
            state => return state.error().map_or(Ok(()), Err),
        };
        Err(Error::new(Reason::SessionExpired, format!("{text}: {}", self.silence.verdict())))
    }

    /// Makes sure that each loss of the session is logged, also if nobody waits for it. Returns when the session has
    /// ended.
    pub(super) async fn log_losses(&self) {
        let mut state = self.state.clone();
        let mut alive_until = self.alive_until.clone();
        loop {
            let until = *alive_until.borrow_and_update();
            let has_ended = state.borrow_and_update().is_final();
            let is_overdue = until <= clock::now();
            if is_overdue {
                self.silence.verdict();
            } else if has_ended {
                self.silence.on_ended_in_time();
            }
            if has_ended {
                return;
            }
            tokio::select! {
                Ok(()) = state.changed() => {}
                Ok(()) = alive_until.changed() => {}
                () = tokio::time::sleep(until.saturating_duration_since(clock::now())), if !is_overdue => {}
                else => return,
            }
        }
    }

    /// Whether the session has certainly ended, or was taken over by another connection.
    pub(crate) fn has_ended(&self) -> bool {
        self.state.borrow().is_final()
    }

    /// Returns when the session has ended or may have expired, with the reason.
    pub(crate) async fn lost(&self) -> Error {
        let mut state = self.state.clone();
        let mut alive_until = self.alive_until.clone();
        loop {
            let until = *alive_until.borrow_and_update();
            state.mark_unchanged();
            if let Err(error) = self.ensure_alive() {
                return error;
            }
            tokio::select! {
                changed = state.changed() => {
                    if changed.is_err() {
                        return Error::new(Reason::Closed, "the client was dropped");
                    }
                }
                Ok(()) = alive_until.changed() => {}
                () = sleep_until(until) => {}
            }
        }
    }

    /// Returns when the session is known to be alive.
    ///
    /// # Errors
    /// The reason why the session has ended.
    pub(crate) async fn recovered(&self) -> Result<(), Error> {
        let mut state = self.state.clone();
        let mut alive_until = self.alive_until.clone();
        loop {
            alive_until.mark_unchanged();
            state.mark_unchanged();
            let error = match self.ensure_alive() {
                Ok(()) => return Ok(()),
                Err(error) => error,
            };
            if self.has_ended() {
                return Err(error);
            }
            tokio::select! {
                changed = state.changed() => changed.map_err(|_| error)?,
                Ok(()) = alive_until.changed() => {}
            }
        }
    }

    /// Runs `work` while the session is alive.
    ///
    /// # Errors
    /// See [`SessionHandle::ensure_alive`], and the errors of `work`.
    pub(crate) async fn while_alive<T>(&self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        tokio::select! {
            biased;
            error = self.lost() => Err(error),
            result = work => result,
        }
    }
}
