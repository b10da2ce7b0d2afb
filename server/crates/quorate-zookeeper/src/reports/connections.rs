//! Report of `cons`: the connections with their statistics.

use std::fmt;
use std::net::SocketAddr;

use quorate_jute::OpCode;
use quorate_types::SessionId;
use serde::Serialize;

use crate::connection_registry::{ConnectionRecord, ConnectionState, TlsLevel};
use crate::connection_stats::LastReply;

/// Connections without and with TLS.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Connections {
    connections: Vec<Connection>,
    secure_connections: Vec<Connection>,
}

#[derive(Debug, Serialize)]
pub(super) struct Connection {
    #[serde(flatten)]
    traffic: Traffic,
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    session: Option<Session>,
    #[serde(skip)]
    is_secure: bool,
}

/// Fields of all connections.
#[derive(Clone, Debug, Serialize)]
struct Traffic {
    remote_socket_address: SocketAddr,
    /// Operations for which ZooKeeper's selector waits: 1 (read) if the connection has a session, otherwise 0.
    interest_ops: u8,
    outstanding_requests: usize,
    packets_received: u64,
    packets_sent: u64,
}

/// Fields of connections with a session. Times are in milliseconds.
#[derive(Clone, Debug, Serialize)]
struct Session {
    session_id: i64,
    last_operation: &'static str,
    /// Since the Unix epoch.
    established: i64,
    session_timeout: u32,
    /// Xid of the last request that got a reply; -1 if there is none.
    last_cxid: i32,
    last_zxid: i64,
    /// Time on the server's monotonic clock.
    last_response_time: u64,
    last_latency: u64,
    min_latency: u64,
    avg_latency: u64,
    max_latency: u64,
}

impl Connections {
    pub(super) fn new(all: impl Iterator<Item = Connection>) -> Connections {
        let (secure_connections, connections) = all.partition(|connection| connection.is_secure);
        Connections { connections, secure_connections }
    }

    /// Removes the fields of the sessions.
    pub(super) fn without_sessions(self) -> Connections {
        let remove_sessions = |connections: Vec<Connection>| {
            connections.into_iter().map(|connection| Connection { session: None, ..connection }).collect()
        };
        Connections {
            connections: remove_sessions(self.connections),
            secure_connections: remove_sessions(self.secure_connections),
        }
    }

    pub(super) fn write_lines(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.connections.iter().chain(&self.secure_connections).try_for_each(|connection| writeln!(f, "{connection}"))
    }
}

impl From<&ConnectionRecord> for Connection {
    fn from(record: &ConnectionRecord) -> Connection {
        let ConnectionState { session, timeout_ms, outstanding, stats } = record.state();
        let traffic = Traffic {
            remote_socket_address: SocketAddr::new(record.peer.ip().to_canonical(), record.peer.port()),
            interest_ops: u8::from(session != SessionId::NONE),
            outstanding_requests: outstanding,
            packets_received: stats.received,
            packets_sent: stats.sent,
        };
        let last = stats.last;
        let latency_ms = stats.latency_ms();
        let session = (session != SessionId::NONE).then(|| Session {
            session_id: session.0 as i64,
            last_operation: last.map_or("NA", |last| short_name(last.opcode)),
            established: record.since_ms,
            session_timeout: timeout_ms,
            last_cxid: last.map_or(-1, |last| last.xid),
            last_zxid: last.map_or(-1, |last| last.zxid.0 as i64),
            last_response_time: last.map_or(0, |last| last.at_ms),
            last_latency: last.map_or(0, |last: LastReply| last.latency_ms),
            min_latency: latency_ms.min,
            avg_latency: latency_ms.sum / latency_ms.count.max(1),
            max_latency: latency_ms.max,
        });
        Connection { traffic, session, is_secure: record.tls_level != TlsLevel::Plain }
    }
}

impl fmt::Display for Connections {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_lines(f)?;
        writeln!(f)
    }
}

impl fmt::Display for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Traffic { remote_socket_address, interest_ops, outstanding_requests, packets_received, packets_sent } =
            &self.traffic;
        write!(f, " /{remote_socket_address}[{interest_ops}](queued={outstanding_requests},")?;
        write!(f, "recved={packets_received},sent={packets_sent}")?;
        if let Some(session) = &self.session {
            write!(f, ",{session}")?;
        }
        f.write_str(")")
    }
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sid={:#x},lop={},", self.session_id, self.last_operation)?;
        write!(f, "est={},to={},", self.established, self.session_timeout)?;
        if self.last_cxid >= 0 {
            write!(f, "lcxid={:#x},", self.last_cxid)?;
        }
        write!(f, "lzxid={:#x},lresp={},", self.last_zxid, self.last_response_time)?;
        write!(f, "llat={},minlat={},", self.last_latency, self.min_latency)?;
        write!(f, "avglat={},maxlat={}", self.avg_latency, self.max_latency)
    }
}

/// Returns ZooKeeper's short name of an operation.
fn short_name(opcode: Option<OpCode>) -> &'static str {
    match opcode {
        None => "SESS",
        Some(OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl) => "CREA",
        Some(OpCode::Delete) => "DELE",
        Some(OpCode::Exists) => "EXIS",
        Some(OpCode::GetData) => "GETD",
        Some(OpCode::SetData) => "SETD",
        Some(OpCode::GetAcl) => "GETA",
        Some(OpCode::SetAcl) => "SETA",
        Some(OpCode::GetChildren | OpCode::GetChildren2) => "GETC",
        Some(OpCode::Sync) => "SYNC",
        Some(OpCode::Ping) => "PING",
        Some(OpCode::Check) => "CHEC",
        Some(OpCode::Multi) => "MULT",
        Some(OpCode::MultiRead) => "MLTR",
        Some(OpCode::Reconfig) => "RECO",
        Some(OpCode::CheckWatches) => "CHKW",
        Some(OpCode::RemoveWatches) => "REMW",
        Some(OpCode::Auth) => "AUTH",
        Some(OpCode::Sasl) => "SASL",
        Some(OpCode::SetWatches) => "SETW",
        Some(OpCode::SetWatches2) => "STW2",
        Some(OpCode::AddWatch) => "ADDW",
        Some(OpCode::GetEphemerals) => "GETE",
        Some(OpCode::GetAllChildrenNumber) => "GETACN",
        Some(OpCode::WhoAmI) => "HOMI",
        Some(OpCode::CloseSession) => "CLOS",
    }
}

/// The connections in a report that was recorded from ZooKeeper 3.9.5.
#[cfg(test)]
pub(super) fn recorded() -> Connections {
    let traffic = |port, interest_ops, packets_received, packets_sent| Traffic {
        remote_socket_address: SocketAddr::from(([127, 0, 0, 1], port)),
        interest_ops,
        outstanding_requests: 0,
        packets_received,
        packets_sent,
    };
    let session = Session {
        session_id: 0x100001020b00001,
        last_operation: "EXIS",
        established: 1797606733031,
        session_timeout: 10000,
        last_cxid: 6,
        last_zxid: 7,
        last_response_time: 1063599,
        last_latency: 0,
        min_latency: 0,
        avg_latency: 4,
        max_latency: 17,
    };
    let new_session = Session {
        session_id: 0x100001020b00003,
        last_operation: "NA",
        established: 1797606880599,
        last_cxid: -1,
        last_zxid: -1,
        last_response_time: 0,
        avg_latency: 0,
        max_latency: 0,
        ..session.clone()
    };
    let connection = |traffic, session| Connection { traffic, session, is_secure: false };
    Connections::new(
        [
            connection(traffic(57556, 1, 7, 7), Some(session)),
            connection(traffic(50904, 1, 0, 0), Some(new_session)),
            connection(traffic(57566, 0, 1, 0), None),
        ]
        .into_iter(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_connections_like_zookeeper() {
        let expected = " /127.0.0.1:57556[1](queued=0,recved=7,sent=7,sid=0x100001020b00001,lop=EXIS,est=1797606733031,\
                        to=10000,lcxid=0x6,lzxid=0x7,lresp=1063599,llat=0,minlat=0,avglat=4,maxlat=17)\n \
                        /127.0.0.1:50904[1](queued=0,recved=0,sent=0,sid=0x100001020b00003,lop=NA,est=1797606880599,\
                        to=10000,lzxid=0xffffffffffffffff,lresp=0,llat=0,minlat=0,avglat=0,maxlat=0)\n \
                        /127.0.0.1:57566[0](queued=0,recved=1,sent=0)\n\n";
        assert_eq!(recorded().to_string(), expected);
        let json = serde_json::to_value(recorded()).unwrap();
        let expected = serde_json::json!({
            "remote_socket_address": "127.0.0.1:57556",
            "interest_ops": 1,
            "outstanding_requests": 0,
            "packets_received": 7,
            "packets_sent": 7,
            "session_id": 0x100001020b00001_i64,
            "last_operation": "EXIS",
            "established": 1797606733031_i64,
            "session_timeout": 10000,
            "last_cxid": 6,
            "last_zxid": 7,
            "last_response_time": 1063599,
            "last_latency": 0,
            "min_latency": 0,
            "avg_latency": 4,
            "max_latency": 17
        });
        assert_eq!((&json["connections"][0], &json["secure_connections"]), (&expected, &serde_json::json!([])));
    }
}
