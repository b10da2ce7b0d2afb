//! `Session`: a client of ZooKeeper's protocol that never reconnects by itself.

use std::net::SocketAddr;

use quorate_jute::{Acl, ConnectRequest, ConnectResponse, Create, OpCode, Reader, ReplyHeader, Request};
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_types::Zxid;

/// ZooKeeper's usual maximum.
const TIMEOUT_MS: i32 = 40_000;

pub(super) struct Session {
    connection: Connection,
    granted: ConnectResponse,
    /// The last zxid in a reply.
    seen: Zxid,
}

impl Session {
    pub(super) async fn open(address: SocketAddr) -> Session {
        let (connection, granted) = Connection::connect(address, &Connection::new_session(TIMEOUT_MS)).await.unwrap();
        Session { connection, granted: granted.expect("the server grants a session"), seen: Zxid::ZERO }
    }

    pub(super) fn id(&self) -> u64 {
        self.granted.session_id
    }

    /// Waits until the server closes the connection, and continues the session with another one.
    pub(super) async fn resume_when_closed(&mut self, address: SocketAddr) {
        while let Ok(Some(_)) = self.connection.message().await {}
        let request = ConnectRequest {
            session_id: self.id(),
            password: Some(&self.granted.password),
            last_zxid_seen: self.seen,
            ..Connection::new_session(TIMEOUT_MS)
        };
        let (connection, granted) = Connection::connect(address, &request).await.unwrap();
        assert_eq!(granted.map(|granted| granted.session_id), Some(self.id()), "the session was not kept");
        self.connection = connection;
    }

    /// Sends the requests, and returns the error code of each.
    pub(super) async fn call_all(&mut self, requests: &[Request<'_>]) -> Vec<i32> {
        (1..).zip(requests).for_each(|(xid, request)| self.connection.push(xid, request));
        self.connection.flush().await.unwrap();
        let mut errors = Vec::new();
        while errors.len() < requests.len() {
            let message = self.connection.message().await.unwrap().expect("the connection stays open");
            let header = ReplyHeader::decode(&mut Reader::new(&message)).unwrap();
            self.seen = self.seen.max(header.zxid);
            errors.push(header.error);
        }
        errors
    }

    /// Sends a request that has to succeed.
    pub(super) async fn call(&mut self, request: Request<'_>) {
        assert_eq!(self.call_all(std::slice::from_ref(&request)).await, [0], "{request:?}");
    }
}

pub(super) fn create<'a>(path: &'a str, data: Option<&'a [u8]>, flags: i32) -> Request<'a> {
    create_with(path, data, flags, OPEN_ACL)
}

pub(super) fn create_with<'a>(path: &'a str, data: Option<&'a [u8]>, flags: i32, acl: Acl<'a>) -> Request<'a> {
    let (opcode, ttl_ms) = match flags {
        create_flags::CONTAINER => (OpCode::CreateContainer, 0),
        create_flags::TTL => (OpCode::CreateTtl, 3_600_000),
        _ => (OpCode::Create, 0),
    };
    Request::Create(Create { opcode, path: path.into(), data, acl: Some(vec![acl]), flags, ttl_ms })
}

pub(super) fn set<'a>(path: &'a str, data: &'a [u8]) -> Request<'a> {
    Request::SetData { path: path.into(), data: Some(data), version: -1 }
}

pub(super) fn delete(path: &str) -> Request<'_> {
    Request::Delete { path: path.into(), version: -1 }
}
