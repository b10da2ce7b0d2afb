//! The ZooKeeper API of a whole server: a client sends arbitrary data, in pieces. The server answers all requests in
//! order and correctly, or ends the connection. Then the server serves the next client.

use std::cell::RefCell;
use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use quorate_jute::{
    ConnectRequest, ConnectResponse, Notification, OpCode, Reader, ReplyHeader, RequestHeader, Response, frame,
    response::NOTIFICATION_XID,
};
use quorate_server::server::Server;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::runtime::Runtime;

use super::codec::{HANDSHAKES, REQUESTS, messages_in};
use crate::deployment::{TIMEOUT, new_runtime, new_server_dir, settings, start_server};
use crate::hits;

/// Short, because the clients do not close their sessions: with a longer timeout, thousands would be open at a time.
const SESSION_TIMEOUT_MS: u32 = 1_000;

/// Number of connections after which a new, empty server is started. Otherwise, listing all the created znodes would
/// take most of the time.
const CONNECTIONS_MAX: u32 = 50_000;

struct Instance {
    runtime: Runtime,
    server: Server,
    connections: u32,
    dir: tempfile::TempDir,
}

thread_local! {
    static INSTANCE: RefCell<Option<Instance>> = const { RefCell::new(None) };
}

fn start_instance() -> Instance {
    let runtime = new_runtime();
    let dir = new_server_dir();
    let mut settings = settings(&dir);
    settings.zookeeper.zookeeper_words = Some(vec!["*".to_owned()]);
    settings.zookeeper.zookeeper_session_timeout_ms_min = Some(SESSION_TIMEOUT_MS);
    let server = runtime.block_on(start_server(settings));
    Instance { runtime, server, connections: 0, dir }
}

/// Stops the server of this thread, if it has one, and then deletes its data.
pub(crate) fn stop_instance() {
    if let Some(instance) = INSTANCE.take() {
        instance.runtime.block_on(instance.server.stop());
        instance.dir.close().expect("the directory can be deleted");
    }
}

/// Each request, all requests together, each handshake, and some four-letter words.
pub(super) fn seeds() -> Vec<Vec<u8>> {
    let with_length = |message: Vec<u8>| [&(message.len() as u32).to_be_bytes()[..], &message].concat();
    let mut in_session: Vec<Vec<u8>> = messages_in(REQUESTS).map(with_length).collect();
    in_session.push(in_session.concat());
    let words = ["ruok", "mntr", "cons", "wchp", "dump"].map(Vec::from);
    let first_messages = messages_in(HANDSHAKES).map(with_length).chain(words);
    let with_mode = |mode: u8| move |input: Vec<u8>| [vec![mode], input].concat();
    in_session.into_iter().map(with_mode(0)).chain(first_messages.map(with_mode(1))).collect()
}

/// Connects a client, and sends the input.
pub(super) fn run(input: &[u8]) {
    // The lowest bit of the first byte is 0 if the client opens a session first. The other bits determine the number of
    // pieces into which the rest of the input is split.
    let Some((mode, input)) = input.split_first() else { return };
    let opens_session = mode & 1 == 0;
    let expected = if opens_session { expected_replies(input) } else { Some(VecDeque::new()) };
    let Some(expected) = expected else { return };
    let pieces = input.chunks(input.len() / (usize::from(mode >> 1) + 1) + 1);
    if INSTANCE.with_borrow(|instance| instance.as_ref().is_some_and(|it| it.connections == CONNECTIONS_MAX)) {
        stop_instance();
    }
    INSTANCE.with_borrow_mut(|instance| {
        let Instance { runtime, server, connections, .. } = instance.get_or_insert_with(start_instance);
        *connections += 1;
        runtime.block_on(async {
            let mut client = Client { stream: server.local_zookeeper(), received: BytesMut::new() };
            let exchange = async {
                if opens_session {
                    client.open_session().await;
                }
                client.send(pieces).await;
                client.receive_replies(expected).await;
                client.close().await;
            };
            tokio::time::timeout(TIMEOUT, exchange).await.expect("the server neither answers nor ends the connection");
        });
    });
}

struct ExpectedReply {
    xid: i32,
    opcode: Option<OpCode>,
}

/// Returns the replies to the requests in the input. `None` if a reply could not be distinguished from a notification.
fn expected_replies(input: &[u8]) -> Option<VecDeque<ExpectedReply>> {
    let mut sent = BytesMut::from(input);
    let mut expected = VecDeque::new();
    while let Ok(Some(message)) = frame::take(&mut sent, frame::BYTES_MAX)
        && let Ok(RequestHeader { xid, opcode }) = RequestHeader::decode(&mut Reader::new(&message))
    {
        if xid == NOTIFICATION_XID {
            return None;
        }
        expected.push_back(ExpectedReply { xid, opcode: OpCode::from_number(opcode) });
    }
    Some(expected)
}

struct Client {
    stream: DuplexStream,
    received: BytesMut,
}

impl Client {
    /// Opens a session, which has to succeed after any earlier input.
    async fn open_session(&mut self) {
        let request = ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: Default::default(),
            timeout_ms: SESSION_TIMEOUT_MS as i32,
            session_id: 0,
            password: Some(&[0; 16]),
            read_only: Some(false),
        };
        let mut out = BytesMut::new();
        frame::put(&mut out, |out| request.encode(out));
        self.stream.write_all(&out).await.expect("the server accepts data");
        let message = self.next_message().await.expect("the server responds to a new client");
        let ConnectResponse { session_id, .. } = ConnectResponse::decode(&message).expect("the response is valid");
        assert_ne!(session_id, 0, "the server refused a session");
    }

    async fn send(&mut self, pieces: impl Iterator<Item = &[u8]>) {
        for piece in pieces {
            if self.stream.write_all(piece).await.is_err() {
                break;
            }
        }
    }

    /// Receives all expected replies, unless the server ends the connection first.
    async fn receive_replies(&mut self, mut expected: VecDeque<ExpectedReply>) {
        while let Some(ExpectedReply { xid, opcode }) = expected.front() {
            let Some(message) = self.next_message().await else { return };
            let mut reader = Reader::new(&message);
            let header = ReplyHeader::decode(&mut reader).expect("every message has a header");
            if header.xid == NOTIFICATION_XID {
                Notification::decode(&mut reader).expect("the notification is valid");
                continue;
            }
            assert_eq!(header.xid, *xid, "replies arrive in the order of the requests");
            if let Some(opcode) = opcode {
                hits::count(format!("{opcode:?}"), if header.error == 0 { "succeeded" } else { "failed" });
                if header.error == 0 {
                    Response::decode(*opcode, &mut reader).expect("the reply belongs to the operation");
                }
            }
            assert!(reader.rest().is_empty(), "the message has trailing bytes");
            expected.pop_front();
        }
    }

    /// The next message; `None` if the connection has ended.
    async fn next_message(&mut self) -> Option<Bytes> {
        loop {
            if let Some(message) = frame::take(&mut self.received, usize::MAX).expect("the length is valid") {
                return Some(message);
            }
            if self.stream.read_buf(&mut self.received).await.unwrap_or(0) == 0 {
                assert!(self.received.is_empty(), "the connection ended within a message");
                return None;
            }
        }
    }

    /// Closes the sending side, and reads until the server has closed the connection.
    async fn close(mut self) {
        let _ = self.stream.shutdown().await;
        let _ = self.stream.read_to_end(&mut Vec::new()).await;
    }
}
