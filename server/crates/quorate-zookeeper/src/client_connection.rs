//! `ClientConnection`: a connection after its handshake. Replies and notifications have ZooKeeper's order: replies
//! follow the order of the requests, and a notification precedes every reply that shows its change.
//!
//! If a reply does not need the replica, it waits in the same queue for the replies to earlier requests.

mod authentication;
mod delay;
mod idle_timeout;
mod replies;
mod sasl;
mod skipped_acls;
mod tenant;

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use quorate_auth::sasl::SaslExchange;
use quorate_jute::{OpCode, Reader, Request, RequestHeader, Response, frame};
use quorate_net::connections::listener;
use quorate_net::flow::Account;
use quorate_net::memory::NoMemory;
use quorate_replica::limits::WAITING_PER_OUTBOX_MAX;
use quorate_runtime::client_origin::ClientOrigin;
use quorate_runtime::inbox::tenant_traffic::OpenStream;
use quorate_runtime::inbox::{Closed, DeliveryReceiver};
use quorate_runtime::poll_sender::{Outgoing, PollSender};
use quorate_runtime::telemetry::slow::LoggedOp;
use quorate_types::{Caller, Code, Consistency, LocalOp, Op, SessionId, SessionSecret, Tag, Update, Zxid};
use tokio::io::{AsyncRead, AsyncWrite};

use self::delay::Delay;
use self::idle_timeout::IdleTimeout;
use super::api::{API, ApiState};
use super::buffers::Buffers;
use super::connection_registry::Registration;
use super::connection_stats::ConnectionStats;
use super::credentials::{self, Credentials, Verification};
use super::identity;
use super::receive_buffer::{BATCH_MAX, ReceiveBuffer};
use super::reconfiguration::Reconfiguration;
use super::request::{LocalReply, ReplyFormat, Rules, error, to_op};
use super::send_buffer::SendBuffer;

/// Number of pending requests at which no others are read. The last batch can still have [`BATCH_MAX`] requests, and
/// the replica closes an outbox with more than [`WAITING_PER_OUTBOX_MAX`].
const OUTSTANDING_MAX: usize = WAITING_PER_OUTBOX_MAX - BATCH_MAX;

/// If a reply does not need the replica and is longer than this, it delays further requests. Shorter replies may wait
/// in the queue.
const KNOWN_REPLY_BYTES_MAX: usize = 256;

/// Number of batches of requests and of replies that are processed before other tasks get the thread.
const SLICE_BATCHES: usize = 4;

/// Capacity that an empty queue keeps.
const IDLE_CAPACITY: usize = 8;

/// Age of the first unanswered request from which a connection notices that its client has gone, in milliseconds.
/// Before, the requests that it has sent are processed.
const READ_AHEAD_MS: u64 = 1_000;

pub(super) struct ClientConnection<I> {
    api: Arc<ApiState>,
    io: I,
    registration: Registration,
    caller: Arc<Caller>,
    /// `None` without an auth file.
    credentials: Option<Box<Credentials>>,
    sasl: SaslExchange,
    /// The client passes every ACL: see [`skipped_acls`].
    skips_acls: bool,
    super_caller: Option<skipped_acls::SuperCaller>,
    /// Counts the connection among the open streams of its tenant. `None` while no limits of a tenant apply.
    open_stream: Option<OpenStream>,
    /// The client may have watches.
    has_watches: bool,
    /// `None` without an audit log.
    origin: ClientOrigin,
    session: Session,
    /// The session was opened on an earlier connection.
    pub(super) is_resumed: bool,
    sender: PollSender,
    receiver: DeliveryReceiver,
    outgoing: Outgoing,
    received: ReceiveBuffer,
    unsent: SendBuffer,
    delay: Option<Box<Delay>>,
    /// Requests without a reply, in order.
    pending: VecDeque<PendingRequest>,
    /// Tag of the first pending request. A request that needs several operations of the replica has a tag for each.
    first_tag: u64,
    /// Highest zxid that the client has received. A server that is behind this zxid rejects the client when it
    /// reconnects.
    zxid: Zxid,
    /// The connection was accepted without a quorum: it serves only reads, from possibly outdated state.
    is_read_only: bool,
    /// `None` unless the connection is read-only.
    idle_timeout: Option<IdleTimeout>,
    /// `None` unless the client has to read before the connection can go on.
    pause_timeout: Option<IdleTimeout>,
    /// No more requests are read. The connection ends after the pending replies.
    is_closing: bool,
    /// The connection has ended because of a malformed message, whose rest may not have arrived yet.
    is_malformed: bool,
    stats: ConnectionStats,
}

/// What the handshake has told the client.
pub(super) struct Session {
    pub(super) id: SessionId,
    /// `None` if the replica has no such session.
    pub(super) secret: Option<SessionSecret>,
    pub(super) timeout: Duration,
}

struct PendingRequest {
    xid: i32,
    /// `None` for an unknown operation.
    opcode: Option<OpCode>,
    /// Arrival of the request, by `Published::now_ms`.
    received_ms: u64,
    reply: AwaitedReply,
}

enum AwaitedReply {
    /// The reply of the replica.
    Replica(ReplyFormat, LoggedOp),
    /// A reply that needs several operations of the replica. Until they are complete, no further requests are
    /// processed.
    Reconfiguration(Box<Reconfiguration>),
    /// The result of an authentication with a token or SASL. Until it is known, no further requests are processed.
    Verification(Verification),
    /// The reply to a successful authentication that has put the client into a tenant. First, the session has to belong
    /// to the tenant.
    Binding(LocalReply),
    /// The reply to a successful authentication, after the replica has the new identities. Until then, no further
    /// requests are processed.
    Authenticated(LocalReply),
    /// A known reply, which is sent after the replies to earlier requests.
    Known(LocalReply),
}

/// Continues the connection, or ends it.
type Outcome = Result<(), Disconnected>;

/// The end of the connection.
pub(super) struct Disconnected;

impl From<io::Error> for Disconnected {
    fn from(_: io::Error) -> Disconnected {
        Disconnected
    }
}

impl<I: AsyncRead + AsyncWrite + Unpin> ClientConnection<I> {
    /// Starts with the `response` to the handshake, and the bytes after the handshake in `partial`.
    #[expect(clippy::too_many_arguments, reason = "the results of the handshake")]
    pub(super) fn new(
        api: Arc<ApiState>,
        io: I,
        registration: Registration,
        (caller, credentials): (Arc<Caller>, Option<Box<Credentials>>),
        (sender, receiver, account): (PollSender, DeliveryReceiver, Account),
        partial: BytesMut,
        response: &[u8],
        zxid: Zxid,
        session: Session,
    ) -> ClientConnection<I> {
        let is_read_only = session.id.is_some() && session.secret.is_none();
        let idle_timeout = is_read_only.then(|| IdleTimeout::new(session.timeout));
        let origin = api.handles.inbox.origin(API, Some(registration.peer()));
        receiver.set_origin(&origin);
        let received = ReceiveBuffer::new(partial, api.config.message_bytes_max, account.clone());
        let mut unsent = SendBuffer::new(account, registration.is_encrypted());
        unsent.keep(response, []);
        ClientConnection {
            skips_acls: skipped_acls::applies(&api),
            super_caller: None,
            api,
            io,
            registration,
            caller,
            credentials,
            sasl: SaslExchange::default(),
            open_stream: None,
            has_watches: false,
            origin,
            session,
            is_resumed: false,
            sender,
            receiver,
            outgoing: Outgoing::new(),
            received,
            unsent,
            delay: None,
            pending: VecDeque::new(),
            first_tag: 0,
            zxid,
            is_read_only,
            idle_timeout,
            pause_timeout: None,
            is_closing: false,
            is_malformed: false,
            stats: ConnectionStats::default(),
        }
    }

    /// Ends the connection after the unsent replies.
    pub(super) fn close(&mut self) {
        self.is_closing = true;
    }

    /// Whether the connection has ended because of a malformed message.
    pub(super) fn is_malformed(&self) -> bool {
        self.is_malformed
    }

    pub(super) fn io(&self) -> &I {
        &self.io
    }

    pub(super) fn session_timeout(&self) -> Duration {
        self.session.timeout
    }

    /// Drops everything but the client's socket.
    pub(super) fn into_io(self) -> I {
        self.io
    }

    /// Reads, processes and writes until all of these are pending, or for one slice.
    fn run(&mut self, buffers: &mut Buffers, cx: &mut Context<'_>) -> Outcome {
        let mut batches = 0;
        loop {
            self.check_registry(cx)?;
            let written = self.unsent.poll_write(&mut self.io, &mut buffers.output, cx);
            if written.map_err(|error| self.on_error(&error))?.is_pending() {
                // On a thin link, a reply can take longer than the timeout of the session. So pings are still read.
                self.poll_requests(&mut buffers.read, cx)?;
                self.settle(buffers, cx);
                return Ok(());
            }
            if self.is_finished() {
                return self.poll_end(cx);
            }
            if batches == SLICE_BATCHES {
                cx.waker().wake_by_ref();
                return Ok(());
            }
            batches += 1;
            self.poll_requests(&mut buffers.read, cx)?;
            self.send_known_replies(&mut buffers.output);
            let delivered = self.poll_deliveries(buffers, cx);
            self.settle(buffers, cx);
            if delivered.is_pending() && buffers.output.is_empty() && !self.is_finished() {
                return Ok(());
            }
        }
    }

    /// Whether all requests have a reply, and no further ones are read.
    fn is_finished(&self) -> bool {
        self.is_closing && self.pending.is_empty()
    }

    /// Waits until the client has read nothing for as long as TCP allows other clients, and for its session's timeout.
    fn poll_pause_elapsed(&mut self, has_read: bool, cx: &mut Context<'_>) -> Poll<()> {
        if self.unsent.backlog_bytes() == 0 && !self.is_finished() {
            self.pause_timeout = None;
            return Poll::Pending;
        }
        let timeout = listener::silence_max(self.api.handles.flow.read_timeout()).max(self.session.timeout);
        self.pause_timeout.get_or_insert_with(|| IdleTimeout::new(timeout)).poll_elapsed(has_read, cx)
    }

    /// Notes who waits for whom.
    fn settle(&mut self, buffers: &mut Buffers, cx: &mut Context<'_>) {
        self.received.settle(Tag(self.first_tag), self.unsent.backlog_bytes());
        self.poll_delay(&mut buffers.output, cx);
    }

    /// Logs a failed read or write if the server is its cause.
    fn on_error(&self, error: &io::Error) -> Disconnected {
        if error.get_ref().is_some_and(|cause| cause.is::<NoMemory>()) {
            self.log_disconnection(&NoMemory.into());
        }
        Disconnected
    }

    /// Shuts the connection down after the last reply, so that the client receives it.
    fn poll_end(&mut self, cx: &mut Context<'_>) -> Outcome {
        match Pin::new(&mut self.io).poll_shutdown(cx) {
            Poll::Pending => Ok(()),
            Poll::Ready(_) => Err(Disconnected),
        }
    }

    /// Reads requests and sends them to the inbox, until there are none or the inbox is full.
    fn poll_requests(&mut self, read: &mut [u8], cx: &mut Context<'_>) -> Outcome {
        loop {
            self.poll_verification(cx);
            self.enter_tenant()?;
            match self.sender.poll_send(&mut self.outgoing, cx) {
                Poll::Pending => return self.read_ahead(read, cx),
                // The outbox is closed. Its last delivery has the reason.
                Poll::Ready(Err(Closed)) => {
                    self.is_closing = true;
                    return Ok(());
                }
                Poll::Ready(Ok(())) => {}
            }
            if self.is_closing || self.is_blocked() || self.pending.len() >= OUTSTANDING_MAX {
                return Ok(());
            }
            self.check_registry(cx)?;
            if self.handle_messages()? {
                continue;
            }
            if self.received.poll_read(&mut self.io, read, cx).map_err(|error| self.on_error(&error))?.is_pending() {
                return Ok(());
            }
        }
    }

    /// Notices when a client disconnects while its requests wait for long, because of the rate limits of a tenant, or
    /// of a disk that hangs. Without this check, the waiting requests would keep the session of the disconnected client
    /// alive, and its connection would count among those of its address. While the client has replies to read, its
    /// further bytes also show that it runs: see [`delay`].
    fn read_ahead(&mut self, read: &mut [u8], cx: &mut Context<'_>) -> Outcome {
        let now_ms = self.api.handles.published.now_ms();
        let is_old = |first: &PendingRequest| now_ms >= first.received_ms + READ_AHEAD_MS;
        let has_backlog = self.unsent.backlog_bytes() > 0;
        let is_delayed = has_backlog || !self.sender.is_idle() || self.pending.front().is_some_and(is_old);
        while is_delayed && !self.is_closing {
            if self.received.poll_read_small(&mut self.io, read, cx)?.is_pending() {
                break;
            }
        }
        Ok(())
    }

    /// Whether no further requests are processed until the last one has its reply.
    fn is_blocked(&self) -> bool {
        match self.pending.back().map(|last| &last.reply) {
            None | Some(AwaitedReply::Replica(..)) => false,
            // Otherwise short requests with long replies could fill the memory before the client reads any reply.
            Some(AwaitedReply::Known(reply)) => reply.body.len() > KNOWN_REPLY_BYTES_MAX,
            Some(
                AwaitedReply::Reconfiguration(_)
                | AwaitedReply::Verification(_)
                | AwaitedReply::Binding(_)
                | AwaitedReply::Authenticated(_),
            ) => true,
        }
    }

    /// Processes the complete messages, at most one batch. Returns whether there were any.
    fn handle_messages(&mut self) -> Result<bool, Disconnected> {
        let bytes_max = self.api.config.message_bytes_max;
        let messages = match self.received.take_complete(self.next_tag()) {
            Ok(Some(messages)) => messages,
            Ok(None) => return Ok(false),
            Err(error) => {
                self.is_malformed = true;
                if self.allow_log("malformed") {
                    tracing::warn!(
                        peer = %self.registration.peer(),
                        %error,
                        bytes_max,
                        "connection closed: malformed message, or longer than zookeeper_message_bytes"
                    );
                }
                return Err(Disconnected);
            }
        };
        let mut rest = &messages[..];
        while let Ok(Some(length)) = frame::length(rest, bytes_max)
            && !self.is_closing
            && !self.is_blocked()
        {
            let (message, following) = rest[frame::LENGTH_BYTES..].split_at(length);
            self.handle_message(message, &messages)?;
            rest = following;
        }
        // The loop stops early at a request that closes the connection, or whose reply has to come first.
        self.received.put_back(rest);
        Ok(true)
    }

    fn handle_message(&mut self, message: &[u8], received: &Bytes) -> Outcome {
        let mut reader = Reader::new(message);
        let Ok(RequestHeader { xid, opcode }) = RequestHeader::decode(&mut reader) else {
            self.is_malformed = true;
            return Err(Disconnected);
        };
        self.stats.received += 1;
        self.stats.received_bytes += (frame::LENGTH_BYTES + message.len()) as u64;
        // A check is valid only within a multi.
        let opcode = OpCode::from_number(opcode).filter(|opcode| *opcode != OpCode::Check);
        if self.needs_awaited_token(opcode) {
            self.is_closing = true;
            return Ok(());
        }
        let reply = match opcode {
            // As in ZooKeeper, this check precedes the parsing of the request.
            _ if !self.admit(opcode) => {
                self.is_closing = true;
                AwaitedReply::Known(LocalReply::error(error::AUTHENTICATION_REQUIRED))
            }
            Some(opcode) => match Request::decode(opcode, &mut reader) {
                Ok(request) => self.handle_request(request, received),
                // As in ZooKeeper, no request is executed after credentials that cannot be read.
                Err(_) if matches!(opcode, OpCode::Auth | OpCode::Sasl) => {
                    self.is_malformed = true;
                    return Err(Disconnected);
                }
                Err(_) => AwaitedReply::Known(LocalReply::error(error::MARSHALLING)),
            },
            None => {
                self.is_closing = true;
                AwaitedReply::Known(LocalReply::error(error::UNIMPLEMENTED))
            }
        };
        let received_ms = self.api.handles.published.now_ms();
        self.pending.push_back(PendingRequest { xid, opcode, received_ms, reply });
        Ok(())
    }

    fn handle_request(&mut self, request: Request<'_>, received: &Bytes) -> AwaitedReply {
        let config = &self.api.config;
        let known = match request {
            Request::Auth { scheme, credentials, .. } => return self.authenticate(scheme, credentials),
            Request::WhoAmI => identity::who_am_i(&self.caller),
            // The clients of a tenant do not see the ensemble.
            Request::Reconfig { .. } if self.caller.tenant.is_some() => LocalReply::from(Code::NoAuth),
            Request::Sasl { token } => return self.authenticate_with_sasl(token),
            Request::Reconfig { .. } if !config.allows_reconfig => LocalReply::error(error::RECONFIG_DISABLED),
            // A standalone server has no member list.
            Request::Reconfig { .. } if self.api.server_info.ensemble.is_none() => {
                LocalReply::error(error::UNIMPLEMENTED)
            }
            Request::Reconfig { joining, leaving, new_members, current } => {
                let ids = self.api.server_info.zookeeper_ids();
                let (change, first) = Reconfiguration::begin(joining, leaving, new_members, current, ids);
                return self.send_to_replica(first, |_| AwaitedReply::Reconfiguration(Box::new(change)));
            }
            Request::Ping if self.is_read_only => {
                // Once there is a quorum again, the connection ends, so that the client reconnects without the
                // restriction.
                self.is_closing = self.api.handles.published.is_serving();
                LocalReply::response(&Response::Empty)
            }
            request => {
                self.is_closing = matches!(request, Request::CloseSession);
                let rules = Rules {
                    message_bytes_max: config.message_bytes_max,
                    allows_digests: config.allows_digests,
                    allows_ttls: config.allows_ttls,
                };
                match to_op(request, received, rules) {
                    Ok((op, format)) => {
                        self.log_missing_scope(&op);
                        return self.send_to_replica(op, |op| AwaitedReply::Replica(format, LoggedOp::of(op)));
                    }
                    Err(reply) => reply,
                }
            }
        };
        AwaitedReply::Known(known)
    }

    /// Sends an operation to the replica. A read-only connection allows only reads and watches.
    fn send_to_replica(&mut self, op: Op, awaited: impl FnOnce(&Op) -> AwaitedReply) -> AwaitedReply {
        if self.is_read_only
            && !matches!(op, Op::Local(LocalOp::Read { .. } | LocalOp::MultiRead(_) | LocalOp::Watch(_)))
        {
            return AwaitedReply::Known(LocalReply::error(error::NOT_READ_ONLY));
        }
        self.has_watches |= matches!(op, Op::Local(LocalOp::Read { watch: true, .. } | LocalOp::Watch(_)));
        let awaited = awaited(&op);
        let caller = match op {
            Op::Local(LocalOp::Touch) => credentials::keep_alive_caller(&self.caller, self.is_resumed),
            Op::Update(Update::BindSession | Update::CloseSession) => credentials::session_caller(&self.caller),
            _ => self.acl_caller(),
        };
        self.send_for(caller, op);
        awaited
    }

    /// Sends an operation with the rights of `caller`.
    fn send_for(&mut self, caller: Arc<Caller>, op: Op) {
        let tag = self.next_tag();
        let consistency = if self.is_read_only { Consistency::Local } else { Consistency::Session };
        let origin = self.origin.of(&op);
        let request = quorate_types::Request { consistency, origin, ..quorate_types::Request::new(op, caller) };
        self.origin.count(&request, self.session.id, None);
        self.outgoing.push((tag, request));
    }

    fn next_tag(&self) -> Tag {
        Tag(self.first_tag + self.pending.len() as u64)
    }

    /// Returns whether to log this message about the client now.
    fn allow_log(&self, message: &str) -> bool {
        self.api.allow_log(self.registration.peer(), message)
    }
}

impl<I: AsyncRead + AsyncWrite + Unpin> Future for ClientConnection<I> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        let was_unheard = this.is_unheard();
        let backlog_before = this.unsent.backlog_bytes();
        let outcome = Buffers::with(|buffers| {
            let outcome = this.run(buffers, cx);
            buffers.output.clear();
            outcome
        });
        let has_received = this.stats.received > 0 || was_unheard || this.is_unheard();
        let has_read = this.stats.sent > 0 || this.unsent.backlog_bytes() != backlog_before;
        if this.stats != ConnectionStats::default() {
            this.registration.update(&std::mem::take(&mut this.stats), this.pending.len());
        }
        if this.pending.is_empty() && this.pending.capacity() > IDLE_CAPACITY {
            this.pending = VecDeque::new();
        }
        if let Some(idle_timeout) = &mut this.idle_timeout
            && idle_timeout.poll_elapsed(has_received, cx).is_ready()
        {
            return Poll::Ready(());
        }
        if outcome.is_ok() && this.poll_pause_elapsed(has_read, cx).is_ready() {
            return Poll::Ready(());
        }
        if outcome.and_then(|()| this.check_credentials(cx)).is_ok() { Poll::Pending } else { Poll::Ready(()) }
    }
}
