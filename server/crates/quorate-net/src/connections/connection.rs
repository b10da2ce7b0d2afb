//! `Connection`: the address of a client connection, and the two ways to close it.
//!
//! While a client does not read, the HTTP/2 implementation does not poll the response stream, so the stream cannot end
//! with an error. If such a client leaves too much data unread, or the server needs its memory, the whole connection is
//! closed.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::probed::Prober;

/// Estimated memory of a connection with HTTP/1 or ZooKeeper's protocol, and what HTTP/2 and TLS add to it.
pub const PLAIN_BYTES: usize = 11 * 1024;
pub const HTTP2_BYTES: usize = 24 * 1024;
pub const TLS_BYTES: usize = 12 * 1024;

/// Clones share their state.
#[derive(Clone, Debug)]
pub struct Connection(Arc<State>);

#[derive(Debug, Default)]
struct State {
    peer: Option<SocketAddr>,
    abort: CancellationToken,
    retired: Notify,
    prober: Prober,
    is_spare: AtomicBool,
    ends_alone: AtomicBool,
    pins: AtomicUsize,
}

/// See [`Connection::pin`].
#[derive(Debug)]
pub struct Pinned(Connection);

impl Connection {
    /// `peer` is the client's address, `None` for a client in the same process. Cancelling `abort_all` closes this
    /// connection, too.
    pub fn new(peer: Option<SocketAddr>, abort_all: &CancellationToken) -> Connection {
        Connection(Arc::new(State { peer, abort: abort_all.child_token(), ..State::default() }))
    }

    pub fn prober(&self) -> &Prober {
        &self.0.prober
    }

    /// Returns the client's address, `None` for a client in the same process.
    pub fn peer(&self) -> Option<SocketAddr> {
        self.0.peer
    }

    /// Tells how many further connections a limit of `max` allows.
    pub fn note_limit(&self, free: usize, max: usize) {
        self.0.is_spare.fetch_or(free < (max / 3).min(8 + max / 40), Ordering::Relaxed);
    }

    /// Whether this is one of the last connections that a limit allows. They are for short calls.
    pub fn is_spare(&self) -> bool {
        self.0.is_spare.load(Ordering::Relaxed)
    }

    /// Says that a session or a wait for a lock uses the connection. Its client would move them with its watches.
    pub fn pin(&self) -> Pinned {
        self.0.pins.fetch_add(1, Ordering::Relaxed);
        Pinned(self.clone())
    }

    pub(crate) fn is_pinned(&self) -> bool {
        self.0.pins.load(Ordering::Relaxed) > 0
    }

    /// Lets the client use another connection for new calls, unless this one is pinned. Pending calls continue.
    pub fn retire(&self) {
        if !self.is_pinned() {
            self.0.retired.notify_one();
        }
    }

    /// Waits for [`Connection::retire`]. Only the task of the connection may call this.
    pub async fn retired(&self) {
        self.0.retired.notified().await;
    }

    /// Closes the connection at once, with all its pending calls.
    pub fn abort(&self) {
        self.0.abort.cancel();
    }

    /// If this stands for one stream of an HTTP/2 connection, makes [`Connection::abort`] reset only that stream.
    pub fn end_alone(&self) {
        self.0.ends_alone.store(true, Ordering::Release);
    }

    pub fn ends_alone(&self) -> bool {
        self.0.ends_alone.load(Ordering::Acquire)
    }

    /// Returns the token that [`Connection::abort`] cancels. The task of the connection then has to end.
    pub fn token(&self) -> &CancellationToken {
        &self.0.abort
    }
}

impl Drop for Pinned {
    fn drop(&mut self) {
        self.0.0.pins.fetch_sub(1, Ordering::Relaxed);
    }
}
