//! The list of open sessions, for operators.

use alloc::string::String;
use alloc::vec::Vec;

use crate::{ServerId, SessionId, TenantName};

/// The sessions to list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionQuery {
    One(SessionId),
    Page {
        /// The page begins after this id.
        after: SessionId,
        /// At most [`crate::limits::SESSIONS_PAGE_MAX`].
        limit: u32,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SessionPage {
    /// Sorted by id.
    pub sessions: Vec<ListedSession>,
    /// Whether there are more sessions after these.
    pub more: bool,
    /// Number of all sessions that the caller may list.
    pub total: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedSession {
    pub id: SessionId,
    pub timeout_ms: u32,
    /// Time until the session expires without further requests; `None` unless the leader has made the list.
    pub remaining_ms: Option<u64>,
    pub age_ms: u64,
    /// If `false`, the session is at least `age_ms` old: it was opened before the server that made the list has started.
    pub is_age_exact: bool,
    pub tenant: Option<TenantName>,
    /// `None` until a server has reported the client.
    pub client: Option<SessionClient>,
    pub ephemeral_count: u32,
    /// At most [`crate::limits::LISTED_EPHEMERALS_MAX`] paths, sorted by their bytes.
    pub ephemerals: Vec<String>,
}

/// The client that has last kept a session alive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionClient {
    /// The server that the client is connected to.
    pub server: ServerId,
    /// See [`crate::Origin::api`].
    pub api: String,
    /// `IP:PORT`; empty for a client of the server's own HTTP API.
    pub address: String,
    /// An identity that the client has proven, as `SCHEME:ID` without a secret; empty if there is none.
    pub caller: String,
    pub stream: ClientStream,
}

/// The state of the connection or stream on which a client keeps its session alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientStream {
    Open,
    /// It has closed, and no request of the session has arrived since.
    Closed,
    /// As `Closed`, but the server has closed it because of its token. Only for the cause of an expiry; in a list, such
    /// a stream counts as `Closed`.
    Refused(TokenEnd),
    /// The client sends each keep-alive as a call of its own. Only in a learner's report to its leader;
    /// elsewhere, such a client counts as `Open`.
    Absent,
}

/// Why a token that was valid no longer is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenEnd {
    Expired,
    Revoked,
}
