//! `Run`: runs a sequence on one server, and records everything that its clients observe.

use std::io;
use std::net::SocketAddr;

use bytes::Bytes;
use quorate_jute::request::PING_XID;
use quorate_jute::response::NOTIFICATION_XID;
use quorate_jute::{ConnectRequest, Create, OpCode, Reader, ReplyHeader, Request, Text};
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{WAIT_MAX, wait};
use quorate_types::Zxid;
use tokio::time::timeout;

use super::observation::{Field, Normalizer, Observation, ObservationKind, Value};
use super::step::{Action, BASE, LAST_SEEN, RawRequest, Step, TIMEOUT_MS};

/// Number of clients of a sequence.
pub(super) const CLIENTS: usize = 3;

/// `KeeperException.Code.UNIMPLEMENTED`.
const UNIMPLEMENTED: i32 = -6;

const CLOSE: i32 = OpCode::CloseSession.number();

/// Outcome of a connection attempt that resumes the client's session.
pub(super) const RESUMED: &str = "the same session";

/// Session timeout below the minimum of every server. A server then grants its minimum.
const TIMEOUT_MS_MIN: i32 = 1;

/// Maximum number of connection attempts in a row. For example, the first one fails if the client's session has
/// expired, and the second one opens a new session.
const ATTEMPTS: usize = 3;

#[derive(Default)]
struct Client {
    connection: Option<Connection>,
    /// Session id and password.
    session: Option<(u64, [u8; 16])>,
    /// Greatest zxid in the header of a message from the server.
    last_seen: u64,
    /// Xid of the last request.
    xid: i32,
}

pub(super) struct Run {
    address: SocketAddr,
    /// The path that replaces [`BASE`] in this run.
    base: String,
    clients: Vec<Client>,
    /// Id and client of each session that this run has opened.
    sessions: Vec<(u64, usize)>,
}

impl Normalizer for Run {
    fn normalize_text(&self, text: Text<'_>) -> String {
        format!("{text:?}").replace(&self.base[1..], &BASE[1..])
    }

    fn normalize_session(&self, id: u64) -> String {
        let number = self.sessions.iter().position(|(known, _)| *known == id);
        match number {
            _ if id == 0 => "0".to_owned(),
            Some(number) => format!("session {number}, of client {}", self.sessions[number].1),
            None => format!("unknown session {id:#x}"),
        }
    }
}

impl Run {
    /// Runs `steps` below the path `/number`. Returns the observations in each step.
    pub(super) async fn execute(steps: &[Step], address: SocketAddr, number: u64) -> Vec<Vec<Observation>> {
        let base = format!("/{number:08}");
        assert_eq!(base.len(), BASE.len(), "{base} is longer than its placeholder");
        let clients = (0..CLIENTS).map(|_| Client::default()).collect();
        let mut run = Run { address, base, clients, sessions: Vec::new() };
        let create = |path| Request::Create(create_open(path, create_flags::PERSISTENT));
        let mut observations =
            run.step(&Step { client: 0, action: Action::Send(vec![RawRequest::new(&create(BASE))]) }).await;
        assert_eq!(
            observations[1].fields[0].name, "path",
            "the znode at the run's path was not created: {observations:?}"
        );
        let mut all = Vec::new();
        for step in steps {
            observations = run.step(step).await;
            all.push(observations);
        }
        run.close_sessions().await;
        all
    }

    async fn step(&mut self, step: &Step) -> Vec<Observation> {
        let Step { client, action } = step;
        let mut observations = Vec::new();
        match action {
            Action::Send(requests) => {
                self.connect_client(*client, TIMEOUT_MS, &mut observations).await;
                self.send(*client, requests, &mut observations).await;
            }
            Action::Disconnect => self.clients[*client].connection = None,
            Action::MoveSession(timeout_ms) => {
                let first = self.clients[*client].connection.take();
                self.connect_client(*client, *timeout_ms, &mut observations).await;
                if let Some(first) = first {
                    // The server closes the first connection.
                    let second = self.clients[*client].connection.replace(first);
                    self.receive(*client, &[], None, &mut observations).await;
                    self.clients[*client].connection = second;
                }
            }
            Action::Expire(requests) => self.expire(*client, requests, &mut observations).await,
        }
        // On each connection, the reply to a ping arrives after all events of this step.
        for client in 0..CLIENTS {
            if let Some(connection) = &mut self.clients[client].connection {
                connection.push(PING_XID, &Request::Ping);
                // If the connection is broken, the following read reports it.
                let _ = connection.flush().await;
                self.receive(client, &[], Some(PING_XID), &mut observations).await;
            }
        }
        let ends_session = |request: &RawRequest| request.opcode == CLOSE;
        if matches!(action, Action::Expire(_))
            || matches!(action, Action::Send(requests) if requests.iter().any(ends_session))
        {
            sort_events(&mut observations);
        }
        observations
    }

    /// Connects the client unless it is connected. Resumes its session, or opens a new one.
    async fn connect_client(&mut self, client: usize, timeout_ms: i32, observations: &mut Vec<Observation>) {
        for _ in 0..ATTEMPTS {
            let Client { connection: None, session, last_seen, .. } = &self.clients[client] else { return };
            let session = *session;
            let last_seen = *last_seen;
            let (session_id, password) = session.unwrap_or_default();
            let request = ConnectRequest {
                last_zxid_seen: Zxid(last_seen),
                session_id,
                password: Some(&password),
                ..Connection::new_session(timeout_ms)
            };
            let response = timeout(WAIT_MAX, Connection::connect(self.address, &request)).await;
            let is_new = session.is_none();
            let (outcome, response) = match response {
                Err(_) => ("no response", None),
                Ok(Err(_) | Ok((_, None))) => ("the connection is closed", None),
                Ok(Ok((_, Some(response)))) if response.session_id == 0 || response.timeout_ms <= 0 => {
                    self.clients[client].session = None;
                    ("the session has ended", Some(response))
                }
                Ok(Ok((connection, Some(response)))) => {
                    if is_new {
                        self.sessions.push((response.session_id, client));
                    }
                    self.clients[client].connection = Some(connection);
                    self.clients[client].session = Some((response.session_id, response.password));
                    let is_same = session.is_none_or(|(id, _)| id == response.session_id);
                    let outcome = match is_same {
                        _ if is_new => "a new session",
                        true => RESUMED,
                        false => "another session",
                    };
                    (outcome, Some(response))
                }
            };
            let mut fields = vec![Field::text("outcome", outcome)];
            if let Some(response) = response {
                fields.push(Field::text("timeout", response.timeout_ms));
                fields.push(Field::text("read only", format!("{:?}", response.read_only)));
            }
            observations.push(Observation { client, kind: ObservationKind::Connected, fields });
        }
    }

    async fn send(&mut self, client: usize, requests: &[RawRequest], observations: &mut Vec<Observation>) {
        if requests.is_empty() {
            return;
        }
        let base = self.base.clone();
        let Client { connection: Some(connection), xid, last_seen, .. } = &mut self.clients[client] else { return };
        for request in requests {
            *xid += 1;
            let body = replace(&request.body, &BASE.as_bytes()[1..], &base.as_bytes()[1..]);
            let body = replace(&body, &LAST_SEEN.to_be_bytes(), &last_seen.to_be_bytes());
            connection.push_raw(*xid, request.opcode, &body);
        }
        // If the connection is broken, the following read reports it.
        let _ = connection.flush().await;
        self.receive(client, requests, None, observations).await;
        // After an unknown operation, a failed authentication or the close of a session, the server closes the
        // connection, but not always at once.
        let ends_connection = |observation: &Observation| match &observation.kind {
            ObservationKind::Reply(request) => {
                matches!(observation.text_of("error"), Some("-6" | "-115")) || request.opcode == CLOSE
            }
            _ => false,
        };
        if observations.last().is_some_and(ends_connection) {
            self.receive(client, &[], None, observations).await;
        }
    }

    /// Records the messages that a client receives until all of `requests` are answered, or until the reply with the
    /// xid `barrier` arrives. Callers set at most one of both. Without either, the server must close the connection.
    /// The end of the connection or a timeout is always the last observation.
    async fn receive(
        &mut self,
        client: usize,
        requests: &[RawRequest],
        barrier: Option<i32>,
        observations: &mut Vec<Observation>,
    ) {
        let mut unanswered = requests.iter();
        let first_xid = self.clients[client].xid - requests.len() as i32 + 1;
        loop {
            if !requests.is_empty() && unanswered.len() == 0 {
                return;
            }
            let Some(connection) = &mut self.clients[client].connection else { return };
            let message: Result<io::Result<Option<Bytes>>, _> = timeout(WAIT_MAX, connection.message()).await;
            let Ok(Ok(Some(message))) = message else {
                let kind = if message.is_err() { ObservationKind::Timeout } else { ObservationKind::End };
                observations.push(Observation { client, kind, fields: Vec::new() });
                self.clients[client].connection = None;
                return;
            };
            let header = ReplyHeader::decode(&mut Reader::new(&message)).expect("a message has a header");
            if Some(header.xid) == barrier {
                return;
            }
            let request = if header.xid == NOTIFICATION_XID { None } else { unanswered.next() };
            let mut observation = Observation::read(client, &message, request, self);
            let expected = first_xid + (requests.len() - unanswered.len()) as i32 - 1;
            if request.is_some() && header.xid != expected {
                observation.fields.push(Field::text("xid", format!("{} instead of {expected}", header.xid)));
            }
            let last_seen = &mut self.clients[client].last_seen;
            // Missed events and replies to unknown operations do not have the server's zxid.
            if header.zxid.0 != u64::MAX && header.error != UNIMPLEMENTED {
                if header.zxid.0 != 0 && header.zxid.0 < *last_seen {
                    observation.fields.push(Field::text("header zxid", "older than before"));
                }
                *last_seen = header.zxid.0.max(*last_seen);
            }
            observations.push(observation);
        }
    }

    /// Runs [`Action::Expire`]. The session has expired when its ephemeral znode `marker` no longer exists. `marker` is
    /// not below the run's path, so that the clients do not observe it.
    async fn expire(&mut self, client: usize, requests: &[RawRequest], observations: &mut Vec<Observation>) {
        self.connect_client(client, TIMEOUT_MS, observations).await;
        self.send(client, &[RawRequest::new(&Request::CloseSession)], observations).await;
        self.clients[client].session = None;
        self.connect_client(client, TIMEOUT_MS_MIN, observations).await;
        self.send(client, requests, observations).await;
        let Some(mut connection) = self.clients[client].connection.take() else { return };
        let marker = format!("/of-{}", &self.base[1..]);
        connection.push(1, &Request::Create(create_open(&marker, create_flags::EPHEMERAL)));
        connection.flush().await.expect("the connection is open");
        while is_notification(&next_message(&mut connection).await) {}
        drop(connection);
        let request = Connection::new_session(TIMEOUT_MS);
        let (mut probe, _) =
            Connection::connect(self.address, &request).await.expect("the server accepts a connection");
        wait::until(&format!("the expiry of {marker} at {}", self.address), async || {
            probe.push(1, &Request::Exists { path: Text::from(marker.as_str()), watch: false });
            probe.flush().await.expect("the connection is open");
            let reply = next_message(&mut probe).await;
            ReplyHeader::decode(&mut Reader::new(&reply)).expect("a reply has a header").error != 0
        })
        .await;
        close_session(&mut probe).await;
    }

    /// Closes all sessions.
    async fn close_sessions(mut self) {
        for client in 0..CLIENTS {
            if self.clients[client].session.is_some() {
                self.connect_client(client, TIMEOUT_MS, &mut Vec::new()).await;
            }
            if let Some(connection) = &mut self.clients[client].connection {
                close_session(connection).await;
            }
        }
    }
}

impl Field {
    fn text(name: &str, value: impl ToString) -> Field {
        Field { name: name.to_owned(), value: Value::Text(value.to_string()) }
    }
}

/// Returns a create with the open ACL.
fn create_open(path: &str, flags: i32) -> Create<'_> {
    Create { opcode: OpCode::Create, path: Text::from(path), data: None, acl: Some(vec![OPEN_ACL]), flags, ttl_ms: 0 }
}

/// Waits for the next message on a connection that the server must not close.
async fn next_message(connection: &mut Connection) -> Bytes {
    connection.message().await.expect("the connection is open").expect("the connection is open")
}

/// Closes a session whose messages are not compared any more, so errors are ignored.
async fn close_session(connection: &mut Connection) {
    connection.push(i32::MAX, &Request::CloseSession);
    let _ = connection.flush().await;
    let _ = timeout(WAIT_MAX, async { while let Ok(Some(_)) = connection.message().await {} }).await;
}

fn is_notification(message: &[u8]) -> bool {
    ReplyHeader::decode(&mut Reader::new(message)).is_ok_and(|header| header.xid == NOTIFICATION_XID)
}

/// Returns `text` with all occurrences of `from` replaced by `to`, which has the same length.
fn replace(text: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut replaced = text.to_vec();
    let mut start = 0;
    while let Some(found) = text[start..].windows(from.len()).position(|window| window == from) {
        start += found;
        replaced[start..start + to.len()].copy_from_slice(to);
        start += to.len();
    }
    replaced
}

/// Sorts the events of each txn: the order in which the ephemeral znodes of a session are deleted is not specified.
fn sort_events(observations: &mut [Observation]) {
    let is_event = |observation: &Observation| matches!(observation.kind, ObservationKind::Event);
    for events in observations.chunk_by_mut(|a, b| a.client == b.client && is_event(a) && is_event(b)) {
        events.sort_by_key(|event| {
            let zxid = event.fields.iter().find_map(|field| match field.value {
                Value::Zxid(zxid) => Some(zxid),
                Value::Text(_) => None,
            });
            (zxid, event.text_of("path").map(ToOwned::to_owned), event.text_of("type").map(ToOwned::to_owned))
        });
    }
}
