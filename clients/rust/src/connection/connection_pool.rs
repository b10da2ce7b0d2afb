//! `ConnectionPool`: connections for long-lived streams.
//!
//! Servers and proxies limit the number of streams on a connection, and a stream above the limit never starts. So the
//! pool opens as many connections as the streams need.

use std::sync::{Arc, Weak};

use quorate_sync::Mutex;

use crate::connection::ConnectionManager;
use crate::connection::fresh_connections::FreshConnections;

/// Maximum number of long-lived streams on one connection. Servers and proxies allow at least 100 streams. The rest is
/// for short calls.
const STREAMS_MAX: usize = 64;

#[derive(Debug)]
pub(crate) struct ConnectionPool {
    /// Stays open without streams, for the next stream.
    first: Arc<ConnectionManager>,
    /// Further connections. Each is dropped with the last of its streams.
    more: Mutex<Vec<Weak<ConnectionManager>>>,
    /// See [`ConnectionPool::lease_spare`].
    spare: Mutex<Weak<ConnectionManager>>,
    pub(crate) fresh: FreshConnections,
}

impl ConnectionPool {
    /// Creates a pool that begins with the connection `first`.
    pub(crate) fn new(first: Arc<ConnectionManager>) -> ConnectionPool {
        ConnectionPool { first, more: Mutex::default(), spare: Mutex::default(), fresh: FreshConnections::default() }
    }

    /// Connection that stays open without streams.
    pub(crate) fn first(&self) -> &Arc<ConnectionManager> {
        &self.first
    }

    /// Returns a connection for one stream. The stream has to keep the reference until it ends.
    pub(crate) fn lease(&self) -> Arc<ConnectionManager> {
        // Each stream has one reference. There is one more: that of the pool to `first`, or that of this search to one
        // of `more`. The lock keeps other streams from being added meanwhile.
        let has_capacity = |connections: &Arc<ConnectionManager>| Arc::strong_count(connections) <= STREAMS_MAX;
        let mut more = self.more.lock();
        more.retain(|connections| connections.strong_count() > 0);
        if has_capacity(&self.first) || self.first.dialer.in_process.is_some() {
            return Arc::clone(&self.first);
        }
        if let Some(free) = more.iter().filter_map(Weak::upgrade).find(has_capacity) {
            return free;
        }
        let new = Arc::new(self.first.sibling());
        more.push(Arc::downgrade(&new));
        new
    }

    /// Returns the connection for keep-alives that bypass a slow transfer. It carries nothing else, and closes with its
    /// last reference.
    pub(crate) fn lease_spare(&self) -> Arc<ConnectionManager> {
        let mut spare = self.spare.lock();
        if let Some(in_use) = spare.upgrade() {
            return in_use;
        }
        let new = Arc::new(self.first.sibling());
        *spare = Arc::downgrade(&new);
        new
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::connection::{Connector, Dialer};

    #[test]
    fn streams_fill_one_connection_before_the_next() {
        let dialer = Arc::new(Dialer::new(vec![], Connector::Tcp, None, Duration::ZERO));
        let pool = ConnectionPool::new(Arc::new(ConnectionManager::new(dialer, Arc::default(), Duration::ZERO)));
        let lease_all = || (0..STREAMS_MAX).map(|_| pool.lease()).collect::<Vec<_>>();
        let mut leases = lease_all();
        assert!(leases.iter().all(|lease| Arc::ptr_eq(lease, &leases[0])));
        let next = lease_all();
        assert!(next.iter().all(|lease| Arc::ptr_eq(lease, &next[0]) && !Arc::ptr_eq(lease, &leases[0])));
        let last = pool.lease();
        assert!(!Arc::ptr_eq(&last, &next[0]));
        leases.pop();
        assert!(Arc::ptr_eq(&pool.lease(), &leases[0]));
        let second = Arc::downgrade(&next[0]);
        drop(next);
        assert_eq!(second.strong_count(), 0);
    }
}
