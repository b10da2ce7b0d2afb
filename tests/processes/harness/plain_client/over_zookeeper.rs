//! The requests of a `PlainClient` over ZooKeeper's protocol. Each connection has a session of its own.

use std::time::Duration;

use bytes::Bytes;
use quorate_client::Reason;
use quorate_jute::{ConnectRequest, Create, OpCode, Reader, ReplyHeader, Request, Response};
use quorate_types::{Code, LocalOp, Op, Precondition, ReadOp, Reply, Update, WriteOp, Zxid};
use tokio::time;

use super::{Failure, Outcome};
use crate::harness::zookeeper::{Connection, OPEN_ACL, create_flags};

/// The longest that servers grant by default. No session expires while its connection is in use.
const SESSION_TIMEOUT_MS: i32 = 40_000;

#[derive(Default)]
pub(super) struct ZooKeeper {
    connection: Option<Connection>,
    last_zxid_seen: Zxid,
}

impl ZooKeeper {
    pub(super) async fn send(&mut self, address: &str, op: &Op, timeout: Duration) -> Outcome {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => time::timeout(timeout, self.connect(address)).await.ok().flatten().ok_or(Failure::Unsent)?,
        };
        let outcome = time::timeout(timeout, exchange(&mut connection, op)).await.unwrap_or(Err(Failure::Outage));
        if let Ok((zxid, _)) = outcome {
            self.last_zxid_seen = zxid;
        }
        if outcome != Err(Failure::Outage) {
            self.connection = Some(connection);
        }
        outcome
    }

    async fn connect(&self, address: &str) -> Option<Connection> {
        let request =
            ConnectRequest { last_zxid_seen: self.last_zxid_seen, ..Connection::new_session(SESSION_TIMEOUT_MS) };
        let (connection, granted) =
            Connection::connect(address.parse().expect("an IP address"), &request).await.ok()?;
        granted.map(|_| connection)
    }
}

async fn exchange(connection: &mut Connection, op: &Op) -> Outcome {
    let version = |precondition: &Precondition| match precondition {
        Precondition::None => -1,
        Precondition::Version(version) => *version,
        other => panic!("ZooKeeper has no {other:?}"),
    };
    let request = match op {
        Op::Update(Update::Write(WriteOp::Create { path, data, .. })) => Request::Create(Create {
            opcode: OpCode::Create2,
            path: path.as_str().into(),
            data: data.as_deref(),
            acl: Some(vec![OPEN_ACL]),
            flags: create_flags::PERSISTENT,
            ttl_ms: 0,
        }),
        Op::Update(Update::Write(WriteOp::SetData { path, data, precondition, .. })) => {
            Request::SetData { path: path.as_str().into(), data: data.as_deref(), version: version(precondition) }
        }
        Op::Update(Update::Write(WriteOp::Delete { path, precondition })) => {
            Request::Delete { path: path.as_str().into(), version: version(precondition) }
        }
        Op::Local(LocalOp::Read { op: ReadOp::Get { path }, .. }) => {
            call(connection, &Request::Sync { path: path.as_str().into() }).await?;
            Request::GetData { path: path.as_str().into(), watch: false }
        }
        other => panic!("no test uses {other:?}"),
    };
    call(connection, &request).await
}

async fn call(connection: &mut Connection, request: &Request<'_>) -> Outcome {
    connection.push(1, request);
    connection.flush().await.map_err(|_| Failure::Outage)?;
    let message = connection.message().await.ok().flatten().ok_or(Failure::Outage)?;
    let mut reader = Reader::new(&message);
    let header = ReplyHeader::decode(&mut reader).expect("a reply has a header");
    if header.error != 0 {
        return Err(failure(header.error).unwrap_or_else(|| panic!("no fault explains {header:?} for {request:?}")));
    }
    let reply = match Response::decode(request.opcode(), &mut reader).expect("the reply is well-formed") {
        Response::Created(path, stat) => {
            Reply::Created { path: String::from_utf8_lossy(path.0.unwrap_or_default()).into_owned(), stat }
        }
        Response::Stat(stat) => Reply::Changed { stat },
        Response::Data(data, stat) => Reply::Data { data: data.map(Bytes::copy_from_slice), stat },
        Response::Empty => Reply::Deleted,
        Response::Path(_) => Reply::Synced,
        other => panic!("{other:?} answers {request:?}"),
    };
    Ok((header.zxid, reply))
}

/// Returns `None` for an error that is no [`Failure`].
fn failure(error: i32) -> Option<Failure> {
    let known = [
        (Code::Unavailable, Failure::Outage),
        (Code::DeadlineExceeded, Failure::Outage),
        (Code::NoNode, Failure::Refused(Reason::NoNode)),
        (Code::NodeExists, Failure::Refused(Reason::NodeExists)),
        (Code::BadVersion, Failure::Refused(Reason::BadVersion)),
        (Code::DiskFull, Failure::Refused(Reason::DiskFull)),
    ];
    known.into_iter().find(|(code, _)| code.zookeeper() == error).map(|(_, failure)| failure)
}
