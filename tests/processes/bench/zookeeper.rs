//! A client of ZooKeeper's protocol: one session on one TCP connection, with any number of outstanding requests. Also
//! starts ZooKeeper servers.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::Instant;

use bytes::Bytes;
use quorate_jute::{Acl, Create, OpCode, Reader, ReplyHeader, Text};
use quorate_tests::harness::zookeeper::{Connection as RawConnection, Installation, ZooKeeper, ZooKeeperOptions};

use crate::load::{LoadResult, Operation};
use crate::table::histogram;

/// Requested session timeout: longer than any pause of a measurement.
const TIMEOUT_MS: i32 = 30_000;

/// All permissions: read, write, create, delete and admin.
const PERMISSIONS_ALL: i32 = 31;

/// Version in requests that are valid for every version of the znode.
const ANY_VERSION: i32 = -1;

/// The JVM's heap, allocated at the start: several times what the workloads need, so that garbage collection costs
/// little. The JVM chooses the collector.
const HEAP: [&str; 2] = ["-Xms2g", "-Xmx2g"];

/// Downloads ZooKeeper, unless that was done before. The error says what is missing, and how to install it.
pub(crate) fn install() -> Result<Installation, String> {
    Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR")))
}

/// Starts a server with its data below `dir`, and waits until it serves.
pub(crate) async fn start(installation: &Installation, dir: &Path) -> ZooKeeper {
    ZooKeeper::start(installation, dir, &options()).await
}

/// Starts an ensemble of three servers, and waits until all of them serve.
pub(crate) async fn start_three(installation: &Installation, dir: &Path) -> Vec<ZooKeeper> {
    ZooKeeper::start_ensemble(installation, dir, 3, &options()).await
}

fn options() -> ZooKeeperOptions {
    ZooKeeperOptions { java_arguments: HEAP.map(ToOwned::to_owned).to_vec(), settings: Vec::new() }
}

#[derive(Clone, Debug)]
pub(crate) enum Request {
    Create {
        path: String,
        data: Bytes,
        is_ephemeral: bool,
    },
    Get {
        path: String,
    },
    Set {
        path: String,
        data: Bytes,
    },
    Delete {
        path: String,
    },
    /// Closes the session.
    Close,
}

impl Request {
    pub(crate) fn new(operation: Operation, data: &Bytes) -> Request {
        match operation {
            // ZooKeeper has no linearizable read, so comparisons do not use `GetLinearizable`.
            Operation::Get(path) | Operation::GetLinearizable(path) => Request::Get { path },
            Operation::Set(path) => Request::Set { path, data: data.clone() },
            Operation::Create(path) => Request::Create { path, data: data.clone(), is_ephemeral: false },
            Operation::Delete(path) => Request::Delete { path },
        }
    }

    fn to_jute(&self) -> quorate_jute::Request<'_> {
        match self {
            Request::Create { path, data, is_ephemeral } => quorate_jute::Request::Create(Create {
                opcode: OpCode::Create,
                path: Text::from(path.as_str()),
                data: Some(data),
                acl: Some(vec![Acl { perms: PERMISSIONS_ALL, scheme: Text::from("world"), id: Text::from("anyone") }]),
                flags: (*is_ephemeral).into(),
                ttl_ms: 0,
            }),
            Request::Get { path } => quorate_jute::Request::GetData { path: Text::from(path.as_str()), watch: false },
            Request::Set { path, data } => quorate_jute::Request::SetData {
                path: Text::from(path.as_str()),
                data: Some(data),
                version: ANY_VERSION,
            },
            Request::Delete { path } => {
                quorate_jute::Request::Delete { path: Text::from(path.as_str()), version: ANY_VERSION }
            }
            Request::Close => quorate_jute::Request::CloseSession,
        }
    }
}

pub(crate) struct Connection {
    raw: RawConnection,
    /// Xids of outstanding requests. Replies arrive in the same order.
    expected: VecDeque<i32>,
    next_xid: i32,
}

impl Connection {
    /// Connects and opens a session.
    pub(crate) async fn open(address: SocketAddr) -> io::Result<Connection> {
        let request = RawConnection::new_session(TIMEOUT_MS);
        let (raw, response) = RawConnection::connect(address, &request).await?;
        if response.is_none_or(|response| response.session_id == 0) {
            return Err(io::Error::other("the server did not open a session"));
        }
        Ok(Connection { raw, expected: VecDeque::new(), next_xid: 1 })
    }

    /// Encodes a request. [`Connection::flush`] sends it.
    pub(crate) fn push(&mut self, request: &Request) {
        let xid = self.next_xid;
        self.next_xid = self.next_xid.checked_add(1).unwrap_or(1);
        self.raw.push(xid, &request.to_jute());
        self.expected.push_back(xid);
    }

    pub(crate) async fn flush(&mut self) -> io::Result<()> {
        self.raw.flush().await
    }

    /// Waits for at least one reply, and returns the number of replies that arrived together. Fails if a reply is an
    /// error or out of order.
    pub(crate) async fn receive_replies(&mut self) -> io::Result<u64> {
        let first = self.raw.message().await?;
        let mut message = Some(first.ok_or(io::ErrorKind::UnexpectedEof)?);
        let mut count = 0;
        while let Some(reply) = message {
            let header = ReplyHeader::decode(&mut Reader::new(&reply));
            let expected = self.expected.pop_front();
            if !header.is_ok_and(|header| expected == Some(header.xid) && header.error == 0) {
                return Err(io::Error::other(format!("unexpected reply to request {expected:?}: {header:?}")));
            }
            count += 1;
            message = self.raw.buffered_message()?;
        }
        Ok(count)
    }

    /// Sends one request and waits for its reply.
    pub(crate) async fn call(&mut self, request: &Request) -> io::Result<()> {
        self.push(request);
        self.flush().await?;
        let count = self.receive_replies().await?;
        assert_eq!(count, 1, "replies to one request");
        Ok(())
    }
}

/// Runs requests, `outstanding` at a time. `next` returns the request with the given number, from 0. Ends at `until`,
/// or when `next` returns `None`. Then closes the session.
pub(crate) async fn run_requests(
    mut connection: Connection,
    outstanding: u64,
    until: Instant,
    mut next: impl FnMut(u64) -> Option<Request>,
) -> LoadResult {
    let began = Instant::now();
    let mut result = LoadResult { operations: 0, seconds: 0.0, latencies: histogram() };
    // When each outstanding request was sent.
    let mut sent: VecDeque<Instant> = VecDeque::new();
    // `free` is the number of requests that can be sent before the next reply.
    let mut id = 0;
    let mut free = outstanding;
    loop {
        let now = Instant::now();
        while free > 0 && now < until {
            let Some(request) = next(id) else { break };
            connection.push(&request);
            sent.push_back(now);
            id += 1;
            free -= 1;
        }
        connection.flush().await.unwrap();
        if sent.is_empty() {
            break;
        }
        // Lets other clients run. With a fast server, a reply is always ready, so this task would never yield.
        tokio::task::yield_now().await;
        free = connection.receive_replies().await.unwrap();
        let now = Instant::now();
        for sent_at in sent.drain(..free as usize) {
            result.latencies.saturating_record((now - sent_at).as_micros() as u64);
        }
        result.operations += free;
    }
    result.seconds = began.elapsed().as_secs_f64();
    connection.call(&Request::Close).await.unwrap();
    result
}
