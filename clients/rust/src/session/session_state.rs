//! `SessionState`: the state of a session.

use quorate_proto::v1;

use crate::{Error, Reason};

/// State of a session, as last known to this client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionState {
    /// The session is alive and has a connection.
    Connected,
    /// The connection is broken. Whether the session is still alive will be known on the next connection.
    Suspended,
    /// The session has expired: the ensemble received no request from it for its timeout, and deleted its ephemeral
    /// znodes. Final.
    Expired,
    /// The session was closed, by a client with its secret or by an operator. Final.
    Closed,
    /// Another connection took over the session. Final.
    Moved,
}

impl SessionState {
    /// Whether the state is final.
    #[must_use]
    pub fn is_final(self) -> bool {
        self.error().is_some()
    }

    pub(crate) fn from_wire(state: v1::SessionState) -> SessionState {
        match state {
            v1::SessionState::Unspecified | v1::SessionState::Alive => SessionState::Connected,
            v1::SessionState::Expired => SessionState::Expired,
            v1::SessionState::Closed => SessionState::Closed,
            v1::SessionState::Moved => SessionState::Moved,
        }
    }

    /// Returns the final state of a session whose calls fail for this reason; `None` if the session may continue.
    pub(crate) fn from_error(reason: Reason) -> Option<SessionState> {
        match reason {
            Reason::SessionExpired => Some(SessionState::Expired),
            Reason::SessionMoved => Some(SessionState::Moved),
            Reason::Closed => Some(SessionState::Closed),
            _ => None,
        }
    }

    /// Returns the error of calls on a session in this state; `None` unless the state is final.
    pub(crate) fn error(self) -> Option<Error> {
        let (reason, text) = match self {
            SessionState::Connected | SessionState::Suspended => return None,
            SessionState::Expired => (Reason::SessionExpired, "the session has expired; open a new one"),
            SessionState::Closed => (Reason::Closed, "the session was closed"),
            SessionState::Moved => (Reason::SessionMoved, "another connection took over the session"),
        };
        Some(Error::new(reason, text))
    }
}
