//! `ConnectionState`: Curator's connection states, derived from a session's state and its timeout.
//!
//! Invariant: `Lost` is returned before the session can expire. The client counts the timeout from the time at which it
//! sent the last keep-alive that got a reply; the leader counts from the time at which it heard of that keep-alive.

use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt as _};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::SessionState;
use crate::session::clock::{self, sleep_until};

/// Connection state of a session, with Curator's meaning. See [`crate::Session::connection_states`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectionState {
    /// The session is connected. Returned only as the first state.
    Connected,
    /// The connection broke. The session is still alive; work that depends on it should pause or proceed with care.
    Suspended,
    /// The session is connected again and still alive. Also returned after an interruption that was too short for
    /// `Suspended`.
    Reconnected,
    /// The session has ended, or the ensemble was not reached for the session's timeout. Stop work that depends on the
    /// session: other sessions may have its locks and leadership. In the second case, `Reconnected` follows if the
    /// session turns out to be alive.
    Lost,
}

/// Stream of a session's connection states, from the present state to the end of the session.
///
/// States are not queued: a slow reader gets only the latest state, but always notices an interruption.
pub struct ConnectionStates(BoxStream<'static, ConnectionState>);

impl ConnectionStates {
    pub(super) fn follow(states: watch::Receiver<SessionState>, alive_until: watch::Receiver<Instant>) -> Self {
        let tracker = StateTracker { states, alive_until, last: None };
        let all = stream::unfold(tracker, async |mut tracker| tracker.next().await.map(|state| (state, tracker)));
        ConnectionStates(all.fuse().boxed())
    }
}

impl Stream for ConnectionStates {
    type Item = ConnectionState;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<ConnectionState>> {
        self.0.poll_next_unpin(context)
    }
}

impl fmt::Debug for ConnectionStates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ConnectionStates")
    }
}

/// Derives the connection states.
struct StateTracker {
    states: watch::Receiver<SessionState>,
    /// See [`super::SessionHandle`].
    alive_until: watch::Receiver<Instant>,
    /// The last returned state.
    last: Option<ConnectionState>,
}

impl StateTracker {
    async fn next(&mut self) -> Option<ConnectionState> {
        loop {
            // An error means that the state cannot change any more.
            let is_last = self.states.has_changed().is_err();
            let (state, has_changed) = {
                // Read together: otherwise an interruption between the two reads would be missed.
                let present = self.states.borrow_and_update();
                (*present, present.has_changed())
            };
            let alive_until = *self.alive_until.borrow_and_update();
            let is_alive = clock::now() < alive_until;
            let next = transition(self.last, state, is_alive, has_changed);
            if next.is_some() {
                self.last = next;
                return next;
            }
            if state.is_final() || is_last {
                return None;
            }
            tokio::select! {
                _ = self.states.changed() => {}
                Ok(()) = self.alive_until.changed() => {}
                () = sleep_until(alive_until), if is_alive => {}
            }
        }
    }
}

/// Returns the connection state that follows `last`, if any. `has_changed` tells whether the session's state has
/// changed since `last` was returned. If the session was connected then and is connected now, there was a short
/// interruption in between.
fn transition(
    last: Option<ConnectionState>,
    state: SessionState,
    is_alive: bool,
    has_changed: bool,
) -> Option<ConnectionState> {
    use ConnectionState::{Connected, Lost, Reconnected, Suspended};
    let next = match state {
        SessionState::Connected if is_alive => match last {
            None => Connected,
            Some(Suspended | Lost) => Reconnected,
            Some(Connected | Reconnected) => return has_changed.then_some(Reconnected),
        },
        // As in Curator, only `Reconnected` follows `Lost`.
        SessionState::Suspended if is_alive && last == Some(Lost) => Lost,
        SessionState::Suspended if is_alive => Suspended,
        SessionState::Connected | SessionState::Suspended => Lost,
        SessionState::Expired | SessionState::Closed | SessionState::Moved => Lost,
    };
    (last != Some(next)).then_some(next)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ConnectionState::{Connected, Lost, Reconnected, Suspended};

    #[test]
    fn transitions_follow_session_state_and_timeout() {
        let connected = SessionState::Connected;
        let suspended = SessionState::Suspended;
        let expired = SessionState::Expired;
        for (last, state, is_alive, has_changed, expected) in [
            (None, connected, true, false, Some(Connected)),
            (None, suspended, true, true, Some(Suspended)),
            (None, connected, false, false, Some(Lost)),
            (Some(Connected), connected, true, false, None),
            (Some(Connected), connected, true, true, Some(Reconnected)),
            (Some(Reconnected), connected, true, true, Some(Reconnected)),
            (Some(Connected), suspended, true, true, Some(Suspended)),
            (Some(Suspended), suspended, true, false, None),
            (Some(Suspended), connected, true, true, Some(Reconnected)),
            (Some(Suspended), suspended, false, false, Some(Lost)),
            (Some(Lost), suspended, false, false, None),
            (Some(Lost), suspended, true, true, None),
            (Some(Lost), connected, false, true, None),
            (Some(Lost), connected, true, false, Some(Reconnected)),
            (Some(Connected), expired, true, true, Some(Lost)),
            (Some(Lost), expired, true, true, None),
        ] {
            assert_eq!(transition(last, state, is_alive, has_changed), expected, "{last:?} {state:?} {is_alive}");
        }
    }
}
