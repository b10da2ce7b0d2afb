//! The first message of a connection: a four-letter word, or a client that opens or resumes a session
//! (`ZooKeeperServer.processConnectRequest`).

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use quorate_jute::{ConnectRequest, ConnectResponse, frame};
use quorate_net::connections::connection::Connection;
use quorate_net::flow::UNMETERED_BYTES;
use quorate_replica::{Delivery, Order};
use quorate_runtime::inbox::{DeliveryReceiver, RequestSender};
use quorate_runtime::poll_sender::PollSender;
use quorate_types::zookeeper::password;
use quorate_types::{
    Caller, Code, Error, LocalOp, Op, Reply, Request, Role, SessionId, SessionSecret, Tag, Update, Zxid,
};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite};

use super::api::{API, ApiState, close_gracefully};
use super::client_connection::{ClientConnection, Session};
use super::connection_registry::Registration;
use super::connection_stats::LastReply;
use super::credentials::{self, Credentials};

/// Maximum wait for a leader, longer than a usual election. Without a quorum, the client has to try the next server
/// before its session expires.
const LEADER_WAIT: Duration = Duration::from_millis(300);

/// Interval between two checks whether there is a leader.
const LEADER_POLL: Duration = Duration::from_millis(10);

pub(super) enum FirstMessage {
    /// A four-letter word.
    Word([u8; 4]),
    /// A client's `ConnectRequest`, and the bytes after it.
    Client(Bytes, BytesMut),
}

/// Reads the first message. Returns `None` if the connection ends, or was closed because the message is malformed.
pub(super) async fn read_first_message(
    io: &mut (impl AsyncRead + AsyncWrite + Unpin),
    api: &ApiState,
) -> Option<FirstMessage> {
    // A `ConnectRequest` has less than 100 bytes. The connection has no account yet, so it gets only the unmetered
    // allowance.
    let bytes_max = api.config.message_bytes_max.min(UNMETERED_BYTES);
    let mut received = BytesMut::new();
    loop {
        // The letters of a word cannot be the length of a message: that would be more than a billion bytes.
        if let Some(word) = received.first_chunk::<4>().filter(|word| word.iter().all(u8::is_ascii_lowercase)) {
            return Some(FirstMessage::Word(*word));
        }
        match frame::take(&mut received, bytes_max) {
            Ok(Some(message)) => return Some(FirstMessage::Client(message, received)),
            Ok(None) => {}
            Err(error) => {
                tracing::debug!(%error, "connection closed: its client does not use ZooKeeper's protocol");
                close_gracefully(io).await;
                return None;
            }
        }
        if io.read_buf(&mut received).await.ok()? == 0 {
            return None;
        }
    }
}

/// A connected client that has no session yet.
pub(super) struct Handshake {
    pub(super) api: Arc<ApiState>,
    pub(super) registration: Registration,
    pub(super) caller: Arc<Caller>,
    /// `None` without an auth file.
    pub(super) credentials: Option<Box<Credentials>>,
    /// Whether a new session needs ZooKeeper's password, because the ensemble may return to ZooKeeper.
    pub(super) may_return: bool,
}

/// Result of the handshake.
enum Attached {
    Session {
        id: SessionId,
        secret: SessionSecret,
        timeout_ms: u32,
        zxid: Zxid,
    },
    /// There is no quorum, and the client accepts a read-only server.
    ReadOnly,
    /// The session has ended.
    Expired,
}

impl Handshake {
    /// Opens or resumes the client's session. Returns `None` if the client should connect to another server. The client
    /// then gets no response, because it would treat any response as the end of its session.
    pub(super) async fn attach<I: AsyncRead + AsyncWrite + Unpin>(
        self,
        io: I,
        connection: &Connection,
        message: &Bytes,
        rest: BytesMut,
    ) -> Option<ClientConnection<I>> {
        let mut request = ConnectRequest::decode(message).ok()?;
        // Java's numbers are signed, and a negative zxid precedes all others.
        if request.last_zxid_seen.0 > i64::MAX as u64 {
            request.last_zxid_seen = Zxid::ZERO;
        }
        let received_ms = self.api.handles.published.now_ms();
        let (sender, mut receiver) = self.api.handles.inbox.open(Order::Fifo);
        let account = receiver.bind(connection);
        let attached = self.open_or_resume(&request, &sender, &mut receiver).await?;
        let connect_response = |timeout_ms: u32, session_id, password, is_read_only| ConnectResponse {
            protocol_version: 0,
            timeout_ms: timeout_ms as i32,
            session_id,
            password,
            read_only: request.read_only.map(|_| is_read_only),
        };
        let (response, zxid, secret) = match attached {
            Attached::Session { id, secret, timeout_ms, zxid } => {
                (connect_response(timeout_ms, id.0, secret.0, false), zxid, Some(secret))
            }
            Attached::ReadOnly => {
                // Clients expect a positive session id, although this one is never used again.
                let id = getrandom::u64().ok()? >> 8 | 1;
                let timeout_ms = self.timeout_ms(&request);
                let response = connect_response(timeout_ms, id, [0; 16], true);
                (response, self.api.handles.published.header().zxid, None)
            }
            Attached::Expired => (ConnectResponse::expired(request.read_only), Zxid::ZERO, None),
        };
        let is_expired = response.session_id == 0;
        let mut unsent = BytesMut::new();
        frame::put(&mut unsent, |out| response.encode(out));
        if !is_expired {
            let at_ms = self.api.handles.published.now_ms();
            let bytes = (unsent.len() - frame::LENGTH_BYTES) as u64;
            let latency_ms = at_ms.saturating_sub(received_ms);
            let last = LastReply { opcode: None, xid: 0, zxid, at_ms, latency_ms, bytes };
            self.registration.set_session(SessionId(response.session_id), response.timeout_ms as u32, last);
        }
        let timeout = Duration::from_millis(response.timeout_ms as u64);
        let Handshake { api, registration, caller, credentials, may_return: _ } = self;
        let mut client_connection = ClientConnection::new(
            api,
            io,
            registration,
            (caller, credentials),
            (PollSender::new(sender), receiver, account),
            rest,
            &unsent,
            zxid,
            Session { id: SessionId(response.session_id), secret, timeout },
        );
        client_connection.is_resumed = request.session_id != 0;
        if is_expired {
            client_connection.close();
        }
        Some(client_connection)
    }

    async fn open_or_resume(
        &self,
        request: &ConnectRequest<'_>,
        sender: &RequestSender,
        receiver: &mut DeliveryReceiver,
    ) -> Option<Attached> {
        if !self.wait_for_leader().await {
            return self.allows_read_only(request).then_some(Attached::ReadOnly);
        }
        if self.detect_lost_data(request).await {
            return self.end_session(request).await;
        }
        let (id, secret) = if request.session_id == 0 {
            match self.open_session(request).await? {
                Ok(session) => session,
                Err(failed) if failed.code() == Code::Unavailable && self.allows_read_only(request) => {
                    return Some(Attached::ReadOnly);
                }
                Err(_) => return None,
            }
        } else {
            let Ok(secret) = request.password.unwrap_or_default().try_into() else { return Some(Attached::Expired) };
            let session = (SessionId(request.session_id), SessionSecret(secret));
            match self.bind_session(session, request).await {
                Ok(()) => session,
                Err(failed) if has_ended(&failed) => return Some(Attached::Expired),
                Err(_) => return None,
            }
        };
        let attach = self.build_request(LocalOp::AttachSession { exclusive: true }, request);
        sender.send(vec![(Tag(0), Request { session: Some((id, secret)), ..attach })]).await.ok()?;
        let mut deliveries = Vec::new();
        // With a maximum of 0 bytes, only the reply is taken. Later deliveries are for the connection.
        receiver.next(&mut deliveries, 0).await?;
        let Delivery::Reply { response, zxid, .. } = deliveries.pop()? else { return None };
        match response {
            Ok(Reply::Session { id, timeout_ms }) => Some(Attached::Session { id, secret, timeout_ms, zxid }),
            Err(failed) if has_ended(&failed) => Some(Attached::Expired),
            _ => None,
        }
    }

    /// Returns `false` if the server still has no quorum after [`LEADER_WAIT`].
    async fn wait_for_leader(&self) -> bool {
        let has_leader = || self.api.handles.published.header().role != Role::Looking;
        let found = async {
            while !has_leader() {
                tokio::time::sleep(LEADER_POLL).await;
            }
        };
        has_leader() || tokio::time::timeout(LEADER_WAIT, found).await.is_ok()
    }

    /// Returns whether the client has seen later changes than the ensemble has, after a sync if necessary. The data was
    /// then lost or replaced, and the client would search forever for a server that knows these changes.
    async fn detect_lost_data(&self, request: &ConnectRequest<'_>) -> bool {
        let seen = request.last_zxid_seen;
        if seen <= self.api.handles.published.header().zxid {
            return false;
        }
        // Perhaps only this server is behind. After a sync, it has all changes that any client has seen.
        let sync = Request { min_zxid: Zxid::ZERO, ..self.build_request(LocalOp::Sync, request) };
        let synced = self.api.handles.inbox.call(sync).await;
        let is_ahead = synced.response.is_ok() && synced.zxid < seen;
        if is_ahead && self.api.log_limiter.allow("client ahead of the ensemble".to_owned(), Instant::now()) {
            tracing::warn!(
                peer = %self.registration.peer(),
                %seen,
                last = %synced.zxid,
                "session expired: its client has seen later changes than this ensemble has, so data was lost or \
                 replaced"
            );
        }
        is_ahead
    }

    /// Closes the session of a client that is ahead of the ensemble. Otherwise the session's ephemerals would exist
    /// until its timeout, and the client's next session would find them. Returns `None` if the session may be open.
    async fn end_session(&self, request: &ConnectRequest<'_>) -> Option<Attached> {
        let Ok(secret) = request.password.unwrap_or_default().try_into() else { return Some(Attached::Expired) };
        if request.session_id == 0 {
            return Some(Attached::Expired);
        }
        let session = Some((SessionId(request.session_id), SessionSecret(secret)));
        let close = Request { session, min_zxid: Zxid::ZERO, ..self.build_request(Update::CloseSession, request) };
        match self.api.handles.inbox.call(close).await.response {
            Err(failed) if !has_ended(&failed) => None,
            _ => Some(Attached::Expired),
        }
    }

    /// If the client is in a tenant by its certificate, binds a session to that tenant.
    async fn bind_session(
        &self,
        session: (SessionId, SessionSecret),
        request: &ConnectRequest<'_>,
    ) -> Result<(), Error> {
        if self.caller.tenant.is_none() {
            return Ok(());
        }
        let bind = Request { session: Some(session), ..self.build_request(Update::BindSession, request) };
        self.api.handles.inbox.call(bind).await.response.map(drop)
    }

    /// Opens a session with a unary call, and not through the outbox: without a quorum, a call returns an error, but
    /// the outbox would be closed.
    async fn open_session(&self, request: &ConnectRequest<'_>) -> Option<Result<(SessionId, SessionSecret), Error>> {
        let mut secret = SessionSecret::AS_IN_ZOOKEEPER;
        if !self.may_return {
            getrandom::fill(&mut secret.0).ok()?;
        }
        let open = Update::OpenSession { timeout_ms: self.timeout_ms(request), secret };
        match self.api.handles.inbox.call(self.build_request(open, request)).await.response {
            Ok(Reply::Session { id, .. }) => Some(Ok((id, if self.may_return { password(id) } else { secret }))),
            Ok(_) => None,
            Err(failed) => Some(Err(failed)),
        }
    }

    /// Returns a request whose reply has at least the state that the client has seen.
    fn build_request(&self, op: impl Into<Op>, request: &ConnectRequest<'_>) -> Request {
        let op = op.into();
        let origin = self.api.handles.inbox.origin(API, Some(self.registration.peer())).of(&op);
        let is_resumed = request.session_id != 0 && matches!(op, Op::Local(LocalOp::AttachSession { .. }));
        let caller = credentials::keep_alive_caller(&self.caller, is_resumed);
        Request { min_zxid: request.last_zxid_seen, origin, ..Request::new(op, caller) }
    }

    /// Clamps the requested timeout, in milliseconds.
    fn timeout_ms(&self, request: &ConnectRequest<'_>) -> u32 {
        let range = &self.api.config.session_timeout_ms;
        (request.timeout_ms.max(0) as u32).clamp(*range.start(), *range.end())
    }

    /// Whether the client gets a read-only connection if there is no quorum. As in ZooKeeper, a session that was opened
    /// with a quorum cannot be resumed on a read-only connection.
    fn allows_read_only(&self, request: &ConnectRequest<'_>) -> bool {
        let can_serve = self.api.config.serves_read_only && self.api.handles.published.has_data();
        request.session_id == 0 && request.read_only == Some(true) && can_serve
    }
}

/// Whether the client has to open another session. A wrong password has the same response as a missing session, so that
/// clients cannot search for sessions.
fn has_ended(failed: &Error) -> bool {
    matches!(failed.code(), Code::SessionExpired | Code::AuthFailed)
}
