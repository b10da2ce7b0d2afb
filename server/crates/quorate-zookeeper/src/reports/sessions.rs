//! Report of `dump`: sessions with their expiry and ephemerals, and connections.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;

use quorate_types::{SessionId, SessionSummary};
use serde::{Serialize, Serializer};

use super::{Mode, Reports, dates};
use crate::api::HANDSHAKE_TIMEOUT;

#[derive(Debug, Serialize)]
pub(crate) struct Sessions {
    /// Sessions by expiry time, which only a leader knows.
    #[serde(rename = "expiry_time_to_session_ids")]
    expiring: ByTime<i64>,
    /// All sessions, ordered by id.
    #[serde(rename = "session_id_to_ephemeral_paths", serialize_with = "ephemerals")]
    all: Vec<SessionSummary>,
    #[serde(skip)]
    knows_expiry: bool,
    /// Connections by the time at which they end without further requests.
    #[serde(skip)]
    connections: ByTime<(SocketAddr, SessionId)>,
}

/// Items by time, in milliseconds since the Unix epoch.
type ByTime<T> = BTreeMap<i64, Vec<T>>;

impl Sessions {
    pub(super) fn of(reports: &Reports<'_>, all: Vec<SessionSummary>) -> Sessions {
        let Reports { api, mode, .. } = reports;
        let now_ms = api.handles.clock.now().wall_ms;
        // Times are rounded up to a tick, so that sessions with similar expiry times are listed together.
        let tick_ms = i64::from(api.config.tick_ms.max(1));
        let round_up = |ms: i64| (ms / tick_ms + 1) * tick_ms;
        let mut expiring = ByTime::new();
        let mut connections = ByTime::new();
        let knows_expiry = matches!(mode, Mode::Standalone | Mode::Leader);
        if knows_expiry {
            for session in &all {
                expiring.entry(round_up(now_ms + session.remaining_ms as i64)).or_default().push(session.id.0 as i64);
            }
        }
        for record in api.connections.records() {
            let session = record.state().session;
            let end_ms = match all.binary_search_by_key(&session, |session| session.id) {
                Ok(at) => now_ms + all[at].remaining_ms as i64,
                Err(_) => record.since_ms + HANDSHAKE_TIMEOUT.as_millis() as i64,
            };
            connections.entry(round_up(end_ms)).or_default().push((record.peer, session));
        }
        Sessions { expiring, all, knows_expiry, connections }
    }
}

/// Serializes the paths by session id, which is a signed number in ZooKeeper's JSON.
fn ephemerals<S: Serializer>(sessions: &[SessionSummary], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(with_ephemerals(sessions).map(|session| (session.id.0 as i64, &session.ephemerals)))
}

fn with_ephemerals(sessions: &[SessionSummary]) -> impl Iterator<Item = &SessionSummary> {
    sessions.iter().filter(|session| !session.ephemerals.is_empty())
}

impl fmt::Display for Sessions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "SessionTracker dump:")?;
        if self.knows_expiry {
            writeln!(f, "Session Sets ({})/({}):", self.expiring.len(), self.all.len())?;
            for (ms, sessions) in &self.expiring {
                writeln!(f, "{} expire at {}:", sessions.len(), dates::java_date(*ms))?;
                sessions.iter().try_for_each(|session| writeln!(f, "\t{session:#x}"))?;
            }
        } else {
            writeln!(f, "Global Sessions({}):", self.all.len())?;
            self.all.iter().try_for_each(|session| writeln!(f, "{:#x}\t{}ms", session.id.0, session.timeout_ms))?;
        }
        writeln!(f, "ephemeral nodes dump:")?;
        writeln!(f, "Sessions with Ephemerals ({}):", with_ephemerals(&self.all).count())?;
        for session in with_ephemerals(&self.all) {
            writeln!(f, "{:#x}:", session.id.0)?;
            session.ephemerals.iter().try_for_each(|path| writeln!(f, "\t{path}"))?;
        }
        writeln!(f, "Connections dump:")?;
        let count: usize = self.connections.values().map(Vec::len).sum();
        writeln!(f, "Connections Sets ({})/({count}):", self.connections.len())?;
        for (ms, connections) in &self.connections {
            writeln!(f, "{} expire at {}:", connections.len(), dates::java_date(*ms))?;
            for (peer, session) in connections {
                writeln!(f, "\tip: /{peer} sessionId: {:#x}", session.0)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSIONS: [u64; 2] = [0x100001020b00000, 0x100001020b00001];

    /// A report that was recorded from a leader of ZooKeeper 3.9.5.
    fn recorded() -> Sessions {
        let ephemerals = [["/app/f0-0000000001", "/app/e0-0000000000"], ["/app/e1-0000000002", "/app/f1-0000000003"]];
        let summary = |(id, paths): (u64, [&str; 2])| SessionSummary {
            id: SessionId(id),
            timeout_ms: 10_000,
            remaining_ms: 9_000,
            ephemerals: paths.map(str::to_owned).into(),
        };
        let connection = |(port, session)| (SocketAddr::from(([127, 0, 0, 1], port)), SessionId(session));
        let connections = [(57556, SESSIONS[1]), (57554, SESSIONS[0]), (57580, 0)].map(connection);
        Sessions {
            expiring: [(1_797_606_743_000, SESSIONS.map(|id| id as i64).into())].into(),
            all: SESSIONS.into_iter().zip(ephemerals).map(summary).collect(),
            knows_expiry: true,
            connections: [(1_797_606_749_000, connections.into())].into(),
        }
    }

    const TAIL: &str = "ephemeral nodes dump:
Sessions with Ephemerals (2):
0x100001020b00000:
	/app/f0-0000000001
	/app/e0-0000000000
0x100001020b00001:
	/app/e1-0000000002
	/app/f1-0000000003
Connections dump:
Connections Sets (1)/(3):
3 expire at Fri Dec 18 15:12:29 UTC 2026:
	ip: /127.0.0.1:57556 sessionId: 0x100001020b00001
	ip: /127.0.0.1:57554 sessionId: 0x100001020b00000
	ip: /127.0.0.1:57580 sessionId: 0x0
";

    #[test]
    fn formats_sessions_like_a_zookeeper_leader() {
        let head = "SessionTracker dump:\nSession Sets (1)/(2):\n2 expire at Fri Dec 18 15:12:23 UTC 2026:\n\
                    \t0x100001020b00000\n\t0x100001020b00001\n";
        assert_eq!(recorded().to_string(), format!("{head}{TAIL}"));
        let expected = serde_json::json!({
            "expiry_time_to_session_ids": { "1797606743000": SESSIONS },
            "session_id_to_ephemeral_paths": {
                "72057663305809920": ["/app/f0-0000000001", "/app/e0-0000000000"],
                "72057663305809921": ["/app/e1-0000000002", "/app/f1-0000000003"]
            }
        });
        assert_eq!(serde_json::to_value(recorded()).unwrap(), expected);
    }

    #[test]
    fn formats_sessions_like_a_zookeeper_follower() {
        let sessions = Sessions { knows_expiry: false, expiring: ByTime::new(), ..recorded() };
        let head =
            "SessionTracker dump:\nGlobal Sessions(2):\n0x100001020b00000\t10000ms\n0x100001020b00001\t10000ms\n";
        assert_eq!(sessions.to_string(), format!("{head}{TAIL}"));
    }
}
