//! `FreshConnections`: new connections for single calls, which a balancer may pass to another server than the faulty one.
//!
//! Hundreds of calls may want one at the same time, often on a link that is slow already. So all calls share one
//! attempt for [`SHARED_FOR`]. After that the next attempt begins, also if the last one hangs, unless a call has got a
//! reply on the connection meanwhile. A connection closes when it is no longer shared, and its calls have ended.

use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared, WeakShared};
use quorate_sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

use crate::connection::{Connection, ConnectionManager};

/// Shorter than a call waits for its connection, so that an attempt that hangs does not fail all later calls.
const SHARED_FOR: Duration = Duration::from_secs(1);

type Dial = BoxFuture<'static, Option<Arc<Connection>>>;

#[derive(Debug, Default)]
pub(crate) struct FreshConnections {
    current: Mutex<Option<Attempt>>,
}

#[derive(Debug)]
struct Attempt {
    dial: WeakShared<Dial>,
    shared_until: Instant,
}

impl FreshConnections {
    /// Tries until it has a connection to the same addresses as `like`.
    pub(crate) async fn get(&self, like: &ConnectionManager) -> Arc<Connection> {
        loop {
            if let Some(connection) = self.attempt(like).await {
                return connection;
            }
        }
    }

    /// Shares a connection for longer, because it has had a reply. A new one could meet the faulty server.
    pub(crate) fn keep(&self, connection: Arc<Connection>) {
        *self.current.lock() = Attempt::share(ready(Some(connection)).boxed().shared());
    }

    fn attempt(&self, like: &ConnectionManager) -> Shared<Dial> {
        let mut current = self.current.lock();
        let recent = current.as_ref().filter(|attempt| Instant::now() < attempt.shared_until);
        if let Some(dial) = recent.and_then(|attempt| attempt.dial.upgrade()) {
            return dial;
        }
        let connections = like.sibling();
        let dial = async move {
            let pause = sleep(SHARED_FOR);
            let connection = connections.get().await.ok();
            if connection.is_none() {
                // Otherwise the callers would get this failure again and again.
                pause.await;
            }
            connection
        };
        let dial = dial.boxed().shared();
        *current = Attempt::share(dial.clone());
        dial
    }
}

impl Attempt {
    /// Keeps the `dial` even if its caller leaves. Otherwise the next caller would begin another one.
    fn share(dial: Shared<Dial>) -> Option<Attempt> {
        let shared_until = Instant::now() + SHARED_FOR;
        let attempt = Attempt { dial: dial.downgrade()?, shared_until };
        tokio::spawn(async move {
            sleep_until(shared_until).await;
            drop(dial);
        });
        Some(attempt)
    }
}
