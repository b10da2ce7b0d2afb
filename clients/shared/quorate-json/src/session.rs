//! Open sessions, as operators see them.

use std::time::Duration;

use quorate_client::{ListedSession, SessionClient};
use serde::Serialize;
use utoipa::ToSchema;

use crate::Hex;

/// An open session.
#[derive(Serialize, ToSchema)]
#[schema(as = ListedSession)]
pub struct SessionDocument<'a> {
    /// Id of the session: the `ephemeral_owner` of its ephemeral znodes.
    #[schema(value_type = String, example = "0x1f00000001", pattern = "^0x[0-9a-f]{1,16}$")]
    session_id: Hex,
    /// Granted time without requests after which the session expires.
    #[schema(example = 30_000)]
    timeout_ms: u64,
    /// Time until the session expires without further requests; null unless the leader has made the list.
    #[schema(required, example = 27_500)]
    remaining_ms: Option<u64>,
    /// Time since the session was opened.
    #[schema(example = 3_600_000)]
    age_ms: u64,
    /// If false, the session is at least `age_ms` old: it was opened before the leader's process started.
    age_exact: bool,
    /// The session's tenant; null if it has none.
    #[schema(required, example = "shop")]
    tenant: Option<&'a str>,
    /// Null until the client has kept the session alive, or has created an ephemeral znode.
    #[schema(required)]
    client: Option<ClientDocument<'a>>,
    /// Number of ephemeral znodes.
    #[schema(example = 1)]
    ephemeral_count: u32,
    /// The paths of up to 100 ephemeral znodes, without those in tenants that the caller cannot use.
    #[schema(example = json!(["/workers/w-0000000007"]))]
    ephemerals: &'a [String],
}

/// The client that has last kept a session alive.
#[derive(Serialize, ToSchema)]
#[schema(as = SessionClient)]
pub(crate) struct ClientDocument<'a> {
    /// The server that the client is connected to.
    #[schema(example = 2)]
    pub(crate) server_id: u32,
    /// `grpc`, `zookeeper`, or `http` for the server's own HTTP API.
    #[schema(example = "grpc")]
    pub(crate) api: &'a str,
    /// `IP:PORT` of the client, or of a proxy or gateway in between; null for `http`.
    #[schema(required, example = "10.0.0.7:51234")]
    pub(crate) address: Option<&'a str>,
    /// An identity that the client has proven; null if there is none.
    #[schema(required, example = "jwt:corp/alice")]
    pub(crate) caller: Option<&'a str>,
    /// Its connection has ended, and it has not returned. Always false for clients that keep no stream open.
    pub(crate) disconnected: bool,
}

impl<'a> From<&'a ListedSession> for SessionDocument<'a> {
    fn from(session: &'a ListedSession) -> SessionDocument<'a> {
        let milliseconds = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        SessionDocument {
            session_id: Hex(session.id),
            timeout_ms: milliseconds(session.timeout),
            remaining_ms: session.remaining.map(milliseconds),
            age_ms: milliseconds(session.age),
            age_exact: session.is_age_exact,
            tenant: session.tenant.as_deref(),
            client: session.client.as_ref().map(ClientDocument::from),
            ephemeral_count: session.ephemeral_count,
            ephemerals: &session.ephemerals,
        }
    }
}

impl<'a> From<&'a SessionClient> for ClientDocument<'a> {
    fn from(client: &'a SessionClient) -> ClientDocument<'a> {
        let address = client.address.as_deref();
        let caller = client.caller.as_deref();
        let disconnected = client.is_disconnected;
        ClientDocument { server_id: client.server_id, api: &client.api, address, caller, disconnected }
    }
}
