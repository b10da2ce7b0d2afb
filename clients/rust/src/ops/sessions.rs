//! `ListSessions` and `EndSession`: the sessions of all clients, for operators.

use std::time::Duration;

use quorate_proto::v1;

use super::rpc::{Rpc, RpcOperation};
use crate::Client;

impl Client {
    /// Lists a page of the open sessions, sorted by id. Needs the scope `cluster:read`; in a tenant, `tenant:admin`.
    pub fn sessions(&self) -> Rpc<ListSessions> {
        Rpc::new(self, ListSessions(v1::ListSessionsRequest::default()))
    }

    /// Closes the session of any client, and deletes its ephemeral znodes. Needs the scope `cluster:admin`; in a tenant,
    /// `tenant:admin`. Fails with [`crate::Reason::SessionExpired`] if the session is not open.
    pub fn end_session(&self, session_id: u64) -> Rpc<EndSession> {
        Rpc::new(self, EndSession(v1::EndSessionRequest { session_id }))
    }
}

/// See [`Client::sessions`].
#[derive(Clone, Debug)]
pub struct ListSessions(v1::ListSessionsRequest);

/// See [`Client::end_session`].
#[derive(Clone, Debug)]
pub struct EndSession(v1::EndSessionRequest);

impl Rpc<ListSessions> {
    /// Lists only the sessions after this one: the last session of the previous page.
    pub fn after(mut self, session_id: u64) -> Rpc<ListSessions> {
        self.operation.0.after = session_id;
        self
    }

    /// Sets the maximum number of sessions: at most 1,000. Default: 100.
    pub fn limit(mut self, limit: u32) -> Rpc<ListSessions> {
        self.operation.0.limit = limit;
        self
    }

    /// Lists only this session, if it is open.
    pub fn only(mut self, session_id: u64) -> Rpc<ListSessions> {
        self.operation.0.session_id = Some(session_id);
        self
    }
}

/// A page of the open sessions.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SessionPage {
    /// Sorted by id.
    pub sessions: Vec<ListedSession>,
    /// Whether there are more sessions after these.
    pub more: bool,
    /// Number of all sessions that the caller may list.
    pub total: u64,
}

/// An open session.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ListedSession {
    /// The `ephemeral_owner` in the stats of its ephemeral znodes.
    pub id: u64,
    /// Granted timeout.
    pub timeout: Duration,
    /// Time until the session expires without further requests. `None` unless the leader has made the list.
    pub remaining: Option<Duration>,
    /// Time since the session was opened.
    pub age: Duration,
    /// If `false`, the session is at least as old as `age`: it was opened before the leader's process started.
    pub is_age_exact: bool,
    /// `None` if the session belongs to no tenant.
    pub tenant: Option<String>,
    /// `None` until the client has kept the session alive, or has created an ephemeral znode.
    pub client: Option<SessionClient>,
    /// Number of ephemeral znodes.
    pub ephemeral_count: u32,
    /// The paths of up to 100 ephemeral znodes. A chroot does not apply to them.
    pub ephemerals: Vec<String>,
}

/// The client that has last kept a session alive.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SessionClient {
    /// The server that the client is connected to.
    pub server_id: u32,
    /// `grpc`, `zookeeper`, or `http` for the server's own HTTP API.
    pub api: String,
    /// `IP:PORT` of the client, or of a proxy or gateway in between. `None` for `http`.
    pub address: Option<String>,
    /// An identity that the client has proven, as `SCHEME:ID`.
    pub caller: Option<String>,
    /// Its connection has ended, and it has not returned. It has probably died.
    pub is_disconnected: bool,
}

impl RpcOperation for ListSessions {
    type Request = v1::ListSessionsRequest;
    type Output = SessionPage;

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(response: v1::ListSessionsResponse, _: &Client) -> SessionPage {
        let sessions = response.sessions.into_iter().map(listed_session).collect();
        SessionPage { sessions, more: response.more, total: response.total }
    }
}

impl RpcOperation for EndSession {
    type Request = v1::EndSessionRequest;
    type Output = ();

    fn into_request(self, _: &Client) -> Self::Request {
        self.0
    }

    fn output(_: v1::EndSessionResponse, _: &Client) {}
}

fn listed_session(session: v1::ListedSession) -> ListedSession {
    let if_set = |text: String| Some(text).filter(|text| !text.is_empty());
    let client = |v1::SessionClient { server_id, api, address, caller, disconnected }| SessionClient {
        is_disconnected: disconnected,
        server_id,
        api,
        address: if_set(address),
        caller: if_set(caller),
    };
    ListedSession {
        id: session.session_id,
        timeout: Duration::from_millis(session.timeout_ms.into()),
        remaining: session.remaining_ms.map(Duration::from_millis),
        age: Duration::from_millis(session.age_ms),
        is_age_exact: session.age_exact,
        tenant: if_set(session.tenant),
        client: session.client.map(client),
        ephemeral_count: session.ephemeral_count,
        ephemerals: session.ephemerals,
    }
}
