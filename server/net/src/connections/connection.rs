//! `Connection`: the address of a client connection, and a token that closes it.
//!
//! While a client does not read, the HTTP/2 implementation does not poll the response stream, so the stream cannot end
//! with an error. If such a client leaves too much data unread, or leaves it unread for too long, the whole connection
//! is closed.

use std::net::SocketAddr;
use std::sync::Arc;

use tokio_util::sync::CancellationToken;

use super::probed::Prober;

/// Clones share the token.
#[derive(Clone, Debug)]
pub struct Connection {
    peer: Option<SocketAddr>,
    abort: Arc<CancellationToken>,
    prober: Prober,
}

impl Connection {
    /// `peer` is the client's address, `None` for a client in the same process. Cancelling `abort_all` closes this
    /// connection, too.
    pub fn new(peer: Option<SocketAddr>, abort_all: &CancellationToken) -> Connection {
        Connection { peer, abort: Arc::new(abort_all.child_token()), prober: Prober::default() }
    }

    pub fn prober(&self) -> &Prober {
        &self.prober
    }

    /// Returns the client's address, `None` for a client in the same process.
    pub fn peer(&self) -> Option<SocketAddr> {
        self.peer
    }

    /// Closes the connection at once, with all its pending calls.
    pub fn abort(&self) {
        self.abort.cancel();
    }

    /// Returns the token that [`Connection::abort`] cancels. The task of the connection then has to end.
    pub fn token(&self) -> &CancellationToken {
        &self.abort
    }
}
