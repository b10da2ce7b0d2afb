//! `ConnectionRegistry`: the connections to the ZooKeeper API, with their statistics.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use quorate_runtime::telemetry::summary::Distribution;
use quorate_sync::Mutex;
use quorate_types::SessionId;

use super::connection_stats::{ConnectionStats, LastReply};

#[derive(Default)]
pub(super) struct ConnectionRegistry {
    state: Mutex<State>,
    latencies: Mutex<Latencies>,
}

/// Latencies of all connections together since the last reset, in milliseconds.
#[derive(Clone, Default)]
pub(super) struct Latencies {
    pub(super) reads_ms: Distribution,
    pub(super) updates_ms: Distribution,
}

#[derive(Default)]
struct State {
    records: BTreeMap<u64, Arc<ConnectionRecord>>,
    /// Number of open connections from each address.
    per_address: HashMap<IpAddr, usize>,
    last_number: u64,
    counts: ConnectionCounts,
    /// Statistics since the last reset that no record has any more: those of closed connections, and those that
    /// [`ConnectionRegistry::reset_records`] has removed from open ones.
    past_stats: ConnectionStats,
}

/// Numbers of connections since the last reset.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ConnectionCounts {
    /// Connections that got a session.
    pub(super) attached: u64,
    /// Closed connections that had a session.
    pub(super) closed: u64,
    /// Connections rejected because of the limit per address.
    pub(super) rejected: u64,
}

pub(super) struct ConnectionRecord {
    number: u64,
    pub(super) peer: SocketAddr,
    pub(super) tls_level: TlsLevel,
    /// Start time, in milliseconds since the Unix epoch.
    pub(super) since_ms: i64,
    state: Mutex<ConnectionState>,
}

/// Security of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TlsLevel {
    /// No TLS.
    Plain,
    /// TLS without a client certificate.
    Encrypted,
    /// TLS with a client certificate.
    Mutual,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct ConnectionState {
    /// [`SessionId::NONE`] before the handshake.
    pub(super) session: SessionId,
    pub(super) timeout_ms: u32,
    /// Requests without a reply.
    pub(super) outstanding: usize,
    pub(super) stats: ConnectionStats,
}

impl ConnectionRegistry {
    /// Registers a connection. Returns `None` if the same address already has `per_address_max` connections; 0: no
    /// limit.
    pub(super) fn register(
        self: &Arc<Self>,
        peer: SocketAddr,
        tls_level: TlsLevel,
        now_ms: i64,
        per_address_max: usize,
    ) -> Option<Registration> {
        let mut state = self.state.lock();
        let from_address = state.per_address.entry(peer.ip()).or_default();
        if per_address_max > 0 && *from_address >= per_address_max {
            state.counts.rejected += 1;
            return None;
        }
        *from_address += 1;
        state.last_number += 1;
        let number = state.last_number;
        let record = Arc::new(ConnectionRecord { number, peer, tls_level, since_ms: now_ms, state: Mutex::default() });
        state.records.insert(number, Arc::clone(&record));
        Some(Registration { registry: Arc::clone(self), record })
    }

    /// Returns the open connections, in the order of their start.
    pub(super) fn records(&self) -> Vec<Arc<ConnectionRecord>> {
        self.state.lock().records.values().cloned().collect()
    }

    /// Returns the statistics of all connections together since the last reset.
    pub(super) fn stats(&self) -> ConnectionStats {
        let state = self.state.lock();
        let mut stats = state.past_stats;
        for record in state.records.values() {
            stats.add(&record.state.lock().stats);
        }
        stats
    }

    pub(super) fn counts(&self) -> ConnectionCounts {
        self.state.lock().counts
    }

    pub(super) fn latencies(&self) -> Latencies {
        self.latencies.lock().clone()
    }

    /// Resets the statistics of each connection, but not their total.
    pub(super) fn reset_records(&self) {
        let mut state = self.state.lock();
        let State { records, past_stats, .. } = &mut *state;
        for record in records.values() {
            past_stats.add(&std::mem::take(&mut record.state.lock().stats));
        }
    }

    /// Resets all statistics.
    pub(super) fn reset(&self) {
        self.reset_records();
        let mut state = self.state.lock();
        state.past_stats = ConnectionStats::default();
        state.counts = ConnectionCounts::default();
        *self.latencies.lock() = Latencies::default();
    }
}

impl ConnectionRecord {
    pub(super) fn state(&self) -> ConnectionState {
        *self.state.lock()
    }
}

/// A registered connection, removed from the registry when dropped.
pub(super) struct Registration {
    registry: Arc<ConnectionRegistry>,
    record: Arc<ConnectionRecord>,
}

impl Registration {
    /// Returns the client's address.
    pub(super) fn peer(&self) -> SocketAddr {
        self.record.peer
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.record.tls_level != TlsLevel::Plain
    }

    /// Records the session, and the reply to the handshake.
    pub(super) fn set_session(&self, session: SessionId, timeout_ms: u32, last: LastReply) {
        self.registry.state.lock().counts.attached += 1;
        let mut stats = ConnectionStats::default();
        stats.record_reply(last);
        self.add_stats(&stats);
        let mut state = self.record.state.lock();
        state.session = session;
        state.timeout_ms = timeout_ms;
    }

    /// Adds statistics of a connection whose requests all have a reply.
    pub(super) fn add_stats(&self, stats: &ConnectionStats) {
        self.update(stats, 0);
    }

    /// Adds statistics, and sets the number of requests without a reply.
    pub(super) fn update(&self, stats: &ConnectionStats, outstanding: usize) {
        if stats.reads_ms.count + stats.updates_ms.count > 0 {
            let mut latencies = self.registry.latencies.lock();
            latencies.reads_ms.merge(&stats.reads_ms);
            latencies.updates_ms.merge(&stats.updates_ms);
        }
        let mut state = self.record.state.lock();
        state.stats.add(stats);
        state.outstanding = outstanding;
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut state = self.registry.state.lock();
        let ConnectionState { session, stats, .. } = self.record.state();
        state.past_stats.add(&stats);
        state.counts.closed += u64::from(session != SessionId::NONE);
        state.records.remove(&self.record.number);
        let address = self.record.peer.ip();
        if let Some(count) = state.per_address.get_mut(&address) {
            *count -= 1;
            if *count == 0 {
                state.per_address.remove(&address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::Zxid;

    use super::*;

    #[test]
    fn limits_connections_per_address_and_keeps_statistics() {
        let registry = Arc::new(ConnectionRegistry::default());
        let register =
            |host, max| registry.register(SocketAddr::from(([127, 0, 0, host], 1000)), TlsLevel::Plain, 0, max);
        let first = register(1, 2).unwrap();
        let _second = register(1, 2).unwrap();
        assert!(register(1, 2).is_none());
        assert!(register(1, 0).is_some());
        assert!(register(2, 2).is_some());
        let last = LastReply { opcode: None, xid: 0, zxid: Zxid(7), at_ms: 9, latency_ms: 4, bytes: 37 };
        first.set_session(SessionId(5), 1_000, last);
        first.update(&ConnectionStats { received: 2, sent: 3, ..ConnectionStats::default() }, 1);
        let first_stats = first.record.state().stats;
        assert_eq!((first_stats.received, first_stats.sent, first_stats.last), (2, 4, Some(last)));
        assert_eq!(registry.latencies().updates_ms.summary, first_stats.updates_ms);
        registry.reset_records();
        assert_eq!(
            (first.record.state().stats, first.record.state().session),
            (ConnectionStats::default(), SessionId(5))
        );
        drop(first);
        assert_eq!(registry.records().len(), 1);
        assert_eq!(registry.stats(), first_stats);
        assert_eq!(registry.counts(), ConnectionCounts { attached: 1, closed: 1, rejected: 1 });
        registry.reset();
        assert_eq!((registry.stats(), registry.counts()), Default::default());
    }
}
