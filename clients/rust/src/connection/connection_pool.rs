//! `ConnectionPool`: connections for long-lived streams.
//!
//! Servers and proxies limit the number of streams on a connection, and a stream above the limit never starts. So the
//! pool opens as many connections as the streams need.

use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use quorate_sync::Mutex;
use tokio::time::{Instant, sleep_until};

use crate::connection::{Connection, ConnectionManager};

/// Maximum number of long-lived streams on one connection. Servers and proxies allow at least 100 streams. The rest is
/// for short calls.
const STREAMS_MAX: usize = 64;

/// The least time between two [fresh connections](ConnectionPool::dial_fresh), however many calls ask for one.
const FRESH_INTERVAL: Duration = Duration::from_secs(1);

type Dial = BoxFuture<'static, Option<Arc<Connection>>>;

#[derive(Debug)]
pub(crate) struct ConnectionPool {
    /// Stays open without streams, for the next stream.
    first: Arc<ConnectionManager>,
    /// Further connections. Each is dropped with the last of its streams.
    more: Mutex<Vec<Weak<ConnectionManager>>>,
    /// See [`ConnectionPool::lease_spare`].
    spare: Mutex<Weak<ConnectionManager>>,
    /// The last attempt of [`ConnectionPool::dial_fresh`], and until when it is shared.
    fresh: Mutex<Option<(Instant, WeakShared<Dial>)>>,
}

impl ConnectionPool {
    /// Creates a pool that begins with the connection `first`.
    pub(crate) fn new(first: Arc<ConnectionManager>) -> ConnectionPool {
        ConnectionPool { first, more: Mutex::default(), spare: Mutex::default(), fresh: Mutex::default() }
    }

    /// Returns a pool that has connections only to servers that read tokens: this one, or a new one.
    pub(crate) fn with_token_support(self: &Arc<Self>) -> Arc<ConnectionPool> {
        let first = self.first.with_token_support();
        first.map_or_else(|| Arc::clone(self), |first| Arc::new(ConnectionPool::new(Arc::new(first))))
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

    /// Dials a connection for a single call, which a balancer may pass to another server. Tries until it has one. The
    /// connection closes after the last call that has got it.
    pub(crate) async fn dial_fresh(&self) -> Arc<Connection> {
        loop {
            if let Some(connection) = self.fresh_attempt().await {
                return connection;
            }
        }
    }

    /// All calls share an attempt for [`FRESH_INTERVAL`]. Then the next one begins, also if that one hangs.
    fn fresh_attempt(&self) -> Shared<Dial> {
        let mut fresh = self.fresh.lock();
        if let Some((until, attempt)) = &*fresh
            && Instant::now() < *until
            && let Some(attempt) = attempt.upgrade()
        {
            return attempt;
        }
        let until = Instant::now() + FRESH_INTERVAL;
        let connections = self.first.sibling();
        let dial = async move {
            let connection = connections.get().await.ok();
            if connection.is_none() {
                sleep_until(until).await;
            }
            connection
        };
        let attempt = dial.boxed().shared();
        *fresh = attempt.downgrade().map(|attempt| (until, attempt));
        // The attempt stays if its caller leaves. Otherwise the next caller would begin another one.
        let kept = attempt.clone();
        tokio::spawn(async move {
            sleep_until(until).await;
            drop(kept);
        });
        attempt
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
