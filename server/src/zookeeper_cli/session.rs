//! `Session`: the task that keeps a session alive over several connections.
//!
//! Requests wait while there is no connection. If no server accepts the session, they fail.

use std::io;
use std::iter;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate_cli::{Global, print_message};
use quorate_jute::request::{AUTH_XID, PING_XID, SET_WATCHES_XID};
use quorate_jute::response::NOTIFICATION_XID;
use quorate_jute::{ConnectRequest, ConnectResponse, Notification, OpCode, Reader, ReplyHeader};
use quorate_types::Zxid;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, interval_at, sleep, sleep_until, timeout};

use super::connect_string::{Address, ConnectString};
use super::connection::{Connection, encode};
use super::failure::{AUTH_FAILED, CONNECTION_LOSS, NO_NODE, NO_WATCHER, SESSION_EXPIRED};
use super::login::{Login, Outcome};
use super::output::{Event, EventPrinter};
use super::tls::Tls;
use super::watches::{WatchChange, WatchKind, Watches};

/// Interval between attempts to connect while no request waits.
const RECONNECT_DELAY: Duration = Duration::from_secs(1);

const CREDENTIALS_WITHOUT_TLS: &str = "\
the token or password is not sent to another host without TLS: set zookeeper.client.secure=true in CLIENT_JVMFLAGS or
in the file of -client-configuration, and name the server's port for TLS";

/// Names of the types of events (`Watcher.Event.EventType`).
const CHANGES: [(i32, &str); 4] = [
    (Notification::CREATED, "NodeCreated"),
    (Notification::DELETED, "NodeDeleted"),
    (Notification::DATA_CHANGED, "NodeDataChanged"),
    (Notification::CHILDREN_CHANGED, "NodeChildrenChanged"),
];

/// Settings of all sessions of this process.
pub(super) struct Settings {
    pub(super) timeout_ms: i32,
    /// Whether to accept servers without a quorum.
    pub(super) accepts_read_only: bool,
    pub(super) tls: Option<Tls>,
    pub(super) login: Option<Login>,
    /// Has the user's token or password.
    pub(super) user: Global,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum State {
    Connecting,
    Connected,
    /// Connected to a server without a quorum.
    ConnectedReadOnly,
    Closed,
    Expired,
    AuthFailed,
}

impl State {
    /// Whether the session may still exist.
    pub(super) fn is_alive(self) -> bool {
        matches!(self, State::Connecting | State::Connected | State::ConnectedReadOnly)
    }

    /// Name in the prompt (`ZooKeeper.States`).
    pub(super) fn name(self) -> &'static str {
        match self {
            State::Connecting => "CONNECTING",
            State::Connected => "CONNECTED",
            State::ConnectedReadOnly => "CONNECTEDREADONLY",
            State::Closed | State::Expired => "CLOSED",
            State::AuthFailed => "AUTH_FAILED",
        }
    }

    /// Name in events (`Watcher.Event.KeeperState`).
    fn event_name(self) -> &'static str {
        match self {
            State::Connecting => "Disconnected",
            State::Connected => "SyncConnected",
            State::ConnectedReadOnly => "ConnectedReadOnly",
            State::Closed => "Closed",
            State::Expired => "Expired",
            State::AuthFailed => "AuthFailed",
        }
    }
}

/// A request, and where its result is awaited.
pub(super) struct Call {
    pub(super) opcode: OpCode,
    /// Encoded fields of the request.
    pub(super) body: Bytes,
    pub(super) watch: Option<WatchChange>,
    /// Receives the encoded fields of the reply, or the number of a `KeeperException.Code`.
    pub(super) answer: oneshot::Sender<Result<Bytes, i32>>,
}

/// A connection with a session, unless that has expired.
struct Opened {
    connection: Connection,
    response: ConnectResponse,
    is_logged_in: bool,
}

/// Requests that wait for their replies, with their xids.
type PendingCalls = Vec<(i32, Call)>;

pub(super) struct Session {
    settings: Arc<Settings>,
    target: ConnectString,
    calls: mpsc::Receiver<Call>,
    state: watch::Sender<State>,
    /// Why the last attempt to connect failed.
    connect_error: watch::Sender<String>,
    events: EventPrinter,
    /// Id and password of the session. A server without a quorum grants only temporary sessions, which are not kept.
    identity: Option<(u64, [u8; 16])>,
    last_zxid: Zxid,
    /// Fields of the successful authentication requests, which are repeated on each connection.
    credentials: Vec<Bytes>,
    /// Scheme and credentials that a server has rejected, for example a token that was sent to a server without an auth
    /// file.
    rejected_credentials: Option<(&'static str, String)>,
    watches: Watches,
    next_server: usize,
    last_xid: i32,
}

impl Session {
    pub(super) fn new(
        settings: Arc<Settings>,
        target: ConnectString,
        calls: mpsc::Receiver<Call>,
        state: watch::Sender<State>,
        connect_error: watch::Sender<String>,
        events: EventPrinter,
    ) -> Session {
        // Distributes clients over the servers.
        let next_server = std::process::id() as usize % target.servers.len();
        Session {
            settings,
            target,
            calls,
            state,
            connect_error,
            events,
            identity: None,
            last_zxid: Zxid::ZERO,
            credentials: Vec::new(),
            rejected_credentials: None,
            watches: Watches::default(),
            next_server,
            last_xid: 0,
        }
    }

    /// Runs until the session ends, or until its client is dropped.
    pub(super) async fn run(mut self) {
        let mut first_call = None;
        loop {
            match self.connect(first_call.is_some()).await {
                Some((connection, timeout)) => {
                    if self.serve(connection, timeout, first_call.take()).await.is_break() {
                        return;
                    }
                }
                None => {
                    let waiting: Vec<Call> =
                        first_call.take().into_iter().chain(iter::from_fn(|| self.calls.try_recv().ok())).collect();
                    if self.fail(waiting).is_break() {
                        return;
                    }
                }
            }
            tokio::select! {
                () = sleep(RECONNECT_DELAY) => {}
                call = self.calls.recv() => match call {
                    Some(call) => first_call = Some(call),
                    None => return,
                },
            }
        }
    }

    /// Tries each server once. Returns the connection and the session timeout; `None` if no server accepts the session,
    /// which may have expired.
    async fn connect(&mut self, has_waiting_call: bool) -> Option<(Connection, Duration)> {
        let count = self.target.servers.len();
        let session_timeout = Duration::from_millis(self.settings.timeout_ms.unsigned_abs().into());
        for _ in 0..count {
            let address = self.target.servers[self.next_server].clone();
            self.next_server = (self.next_server + 1) % count;
            let wait_max = session_timeout / count as u32;
            let opened = timeout(wait_max, self.open(&address, wait_max / 2)).await;
            let Opened { connection, response, is_logged_in } = match opened.map_err(io::Error::from).flatten() {
                Ok(opened) => opened,
                Err(error) => {
                    self.connect_error.send_replace(format!("cannot connect to {address}: {error}"));
                    continue;
                }
            };
            let granted = u64::try_from(response.timeout_ms).unwrap_or_default();
            if granted == 0 {
                self.set_state(State::Expired);
                return None;
            }
            if response.read_only == Some(true) {
                self.set_state(State::ConnectedReadOnly);
            } else {
                self.identity = Some((response.session_id, response.password));
                self.set_state(State::Connected);
            }
            if is_logged_in {
                self.events.print(&Event { state: "SaslAuthenticated", kind: "None", path: None, zxid: -1 });
            }
            return Some((connection, Duration::from_millis(granted)));
        }
        if has_waiting_call || !self.calls.is_empty() {
            print_message(self.connect_error.borrow().as_str());
        }
        None
    }

    /// Opens or resumes the session on a connection to this server, with the user's login, and token or password, if
    /// there are any.
    async fn open(&mut self, address: &Address, ticket_wait_max: Duration) -> io::Result<Opened> {
        let settings = Arc::clone(&self.settings);
        let mut login = settings.login.as_ref();
        loop {
            let mut connection = Connection::open(address, self.settings.tls.as_ref()).await?;
            let (session_id, password) = self.identity.unwrap_or_default();
            let request = ConnectRequest {
                protocol_version: 0,
                last_zxid_seen: self.last_zxid,
                timeout_ms: self.settings.timeout_ms,
                session_id,
                password: Some(&password),
                read_only: Some(self.settings.accepts_read_only),
            };
            let response = connection.open_session(&request).await?;
            let mut is_logged_in = false;
            if let Some(tried) = login
                && response.timeout_ms > 0
            {
                // Meanwhile, nothing keeps the session alive.
                let wait_max =
                    ticket_wait_max.min(Duration::from_millis(response.timeout_ms.unsigned_abs().into()) / 2);
                match tried.run(&mut connection, &address.host, wait_max).await? {
                    Outcome::Accepted => is_logged_in = true,
                    Outcome::Skipped(reason) => print_message(format_args!("continuing without a login: {reason}")),
                    Outcome::Refused => {
                        print_message("continuing without a login: the server refused it, and its log says why");
                        login = None;
                        continue;
                    }
                }
            }
            let mut opened = Opened { connection, response, is_logged_in };
            let credentials = if opened.response.timeout_ms > 0 { self.read_credentials() } else { None };
            let Some((scheme, text)) = credentials else { return Ok(opened) };
            if !opened.connection.is_private() {
                print_message(CREDENTIALS_WITHOUT_TLS);
                return Ok(opened);
            }
            if opened.connection.try_authenticate(scheme, &text).await? {
                return Ok(opened);
            }
            // The server closes this connection.
            print_message("the server rejected the token or password: continuing without it");
            self.rejected_credentials = Some((scheme, text));
        }
    }

    /// Returns the scheme and the text of the user's credentials, unless a server has rejected them.
    fn read_credentials(&self) -> Option<(&'static str, String)> {
        match self.settings.user.read_credentials() {
            Ok(read) => read.filter(|credentials| self.rejected_credentials.as_ref() != Some(credentials)),
            Err(failure) => {
                print_message(format_args!("continuing without credentials: {failure}"));
                None
            }
        }
    }

    /// Exchanges messages until the connection is lost. Breaks if the session has ended.
    async fn serve(
        &mut self,
        mut connection: Connection,
        timeout: Duration,
        first_call: Option<Call>,
    ) -> ControlFlow<()> {
        let mut pending = PendingCalls::new();
        if self.exchange(&mut connection, timeout, first_call, &mut pending).await.is_err() {
            self.set_state(State::Connecting);
        }
        self.fail(pending.into_iter().map(|(_, call)| call).collect())
    }

    /// Ends with an error when the connection is lost, and without one when the session has ended or its client is
    /// dropped.
    async fn exchange(
        &mut self,
        connection: &mut Connection,
        timeout: Duration,
        first_call: Option<Call>,
        pending: &mut PendingCalls,
    ) -> io::Result<()> {
        self.restore(connection).await?;
        if let Some(call) = first_call {
            self.send(connection, call, pending).await?;
        }
        let mut pings = interval_at(Instant::now() + timeout / 3, timeout / 3);
        let silence_max = timeout * 2 / 3;
        let mut last_message = Instant::now();
        loop {
            tokio::select! {
                call = self.calls.recv() => match call {
                    Some(call) => self.send(connection, call, pending).await?,
                    None => return Ok(()),
                },
                message = connection.receive() => {
                    last_message = Instant::now();
                    if self.handle(&message?, pending)?.is_break() {
                        return Ok(());
                    }
                }
                _ = pings.tick() => connection.send(PING_XID, OpCode::Ping, &[]).await?,
                () = sleep_until(last_message + silence_max) => return Err(io::ErrorKind::TimedOut.into()),
            }
        }
    }

    /// Repeats the authentication and the watches on a new connection.
    async fn restore(&self, connection: &mut Connection) -> io::Result<()> {
        for body in &self.credentials {
            connection.send(AUTH_XID, OpCode::Auth, body).await?;
        }
        for request in self.watches.requests(self.last_zxid) {
            connection.send(SET_WATCHES_XID, request.opcode(), &encode(&request)).await?;
        }
        Ok(())
    }

    async fn send(&mut self, connection: &mut Connection, call: Call, pending: &mut PendingCalls) -> io::Result<()> {
        self.last_xid = self.last_xid.checked_add(1).unwrap_or(1);
        let opcode = call.opcode;
        let body = call.body.clone();
        pending.push((self.last_xid, call));
        connection.send(self.last_xid, opcode, &body).await
    }

    /// Handles a message of the server. Breaks if the session has ended.
    fn handle(&mut self, message: &Bytes, pending: &mut PendingCalls) -> io::Result<ControlFlow<()>> {
        let mut reader = Reader::new(message);
        let ReplyHeader { xid, zxid, error } = ReplyHeader::decode(&mut reader).map_err(io::Error::other)?;
        if xid == NOTIFICATION_XID {
            let event = Notification::decode(&mut reader).map_err(io::Error::other)?;
            self.report_change(&event, zxid);
            return Ok(ControlFlow::Continue(()));
        }
        // Replies without a zxid have 0 or -1 here.
        if zxid.0.cast_signed() > 0 {
            self.last_zxid = zxid;
        }
        let result = match error {
            0 => Ok(message.slice(message.len() - reader.rest().len()..)),
            error => Err(error),
        };
        let Some(index) = pending.iter().position(|(other, _)| *other == xid) else {
            if xid == AUTH_XID && result.is_err() {
                self.set_state(State::AuthFailed);
                return Ok(ControlFlow::Break(()));
            }
            return Ok(ControlFlow::Continue(()));
        };
        let (_, call) = pending.remove(index);
        let end = match call.opcode {
            OpCode::CloseSession => Some(State::Closed),
            OpCode::Auth if result.is_err() => Some(State::AuthFailed),
            OpCode::Auth => {
                self.credentials.push(call.body.clone());
                None
            }
            _ => None,
        };
        if let Some(state) = end {
            self.set_state(state);
        }
        self.finish(call, result);
        Ok(if end.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    }

    fn report_change(&mut self, event: &Notification<'_>, zxid: Zxid) {
        let path = event.path.to_str();
        self.watches.end(event.kind, &path);
        let kind = CHANGES.iter().find(|(number, _)| *number == event.kind).map_or("None", |(_, name)| name);
        self.report(kind, &path, zxid.0.cast_signed());
    }

    fn report(&self, kind: &'static str, path: &str, zxid: i64) {
        let path = Some(self.target.path_below_root(path));
        self.events.print(&Event { state: State::Connected.event_name(), kind, path, zxid });
    }

    /// Fails calls that get no reply. Breaks if the session has ended. A call that closes the session ends it, too:
    /// without a connection, the session expires.
    fn fail(&mut self, calls: Vec<Call>) -> ControlFlow<()> {
        let mut state = *self.state.borrow();
        if state.is_alive() && calls.iter().any(|call| call.opcode == OpCode::CloseSession) {
            state = State::Closed;
            self.set_state(state);
        }
        let error = match state {
            State::Connecting | State::Connected | State::ConnectedReadOnly => CONNECTION_LOSS,
            State::Closed | State::Expired => SESSION_EXPIRED,
            State::AuthFailed => AUTH_FAILED,
        };
        for call in calls {
            self.finish(call, Err(error));
        }
        if state.is_alive() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    /// Applies a call's change of the watches, and sends the result to the caller.
    fn finish(&mut self, call: Call, result: Result<Bytes, i32>) {
        let result = match (call.watch, result) {
            (Some(WatchChange::Add(kind, path)), Ok(body)) => {
                self.watches.add(kind, path);
                Ok(body)
            }
            (Some(WatchChange::AddExists(path)), result) => {
                match &result {
                    Ok(_) => self.watches.add(WatchKind::Data, path),
                    Err(NO_NODE) => self.watches.add(WatchKind::Exist, path),
                    Err(_) => {}
                }
                result
            }
            (Some(WatchChange::Remove { path, selection, is_local }), result) => match result {
                Err(error) if !(is_local && error == CONNECTION_LOSS) => Err(error),
                _ => {
                    let events = self.watches.remove(&path, selection);
                    let result = if events.is_empty() { Err(NO_WATCHER) } else { Ok(Bytes::new()) };
                    for event in events {
                        self.report(event, &path, -1);
                    }
                    result
                }
            },
            (_, result) => result,
        };
        // The caller may have been interrupted.
        let _ = call.answer.send(result);
    }

    fn set_state(&self, state: State) {
        if self.state.send_replace(state) != state {
            self.events.print(&Event { state: state.event_name(), kind: "None", path: None, zxid: -1 });
        }
    }
}
