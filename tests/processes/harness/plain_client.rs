//! `PlainClient`: a client of the HTTP API or of ZooKeeper's protocol for tests with faults. It sends each request
//! once, and accepts only the errors that the manual names for an [outage](super::outage).

mod over_http;
mod over_zookeeper;

use std::collections::VecDeque;
use std::time::Duration;

use quorate_client::Reason;
use quorate_types::{Op, Reply, Zxid};

use self::over_http::Http;
use self::over_zookeeper::ZooKeeper;

/// Uses one address at a time, and moves to the next after each request without a definite result.
pub struct PlainClient {
    protocol: Protocol,
    addresses: VecDeque<String>,
    timeout: Duration,
}

enum Protocol {
    Http(Http),
    ZooKeeper(ZooKeeper),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The request was not sent, because there was no connection.
    Unsent,
    /// The state of the znode, or a full disk, does not allow the request, which had no effect.
    Refused(Reason),
    /// An outage has hit the request. A write may take effect, or may have done so.
    Outage,
}

/// The zxid of the reply, and the reply.
type Outcome = Result<(Zxid, Reply), Failure>;

impl PlainClient {
    #[must_use]
    pub fn http(addresses: Vec<String>, timeout: Duration) -> PlainClient {
        PlainClient { protocol: Protocol::Http(Http::new()), addresses: addresses.into(), timeout }
    }

    #[must_use]
    pub fn zookeeper(addresses: Vec<String>, timeout: Duration) -> PlainClient {
        PlainClient { protocol: Protocol::ZooKeeper(ZooKeeper::default()), addresses: addresses.into(), timeout }
    }

    /// Creates, sets or deletes a persistent znode, or reads one with linearizable consistency.
    ///
    /// # Errors
    /// See [`Failure`].
    ///
    /// # Panics
    /// At any other error, such as `INTERNAL`.
    pub async fn send(&mut self, op: &Op) -> Result<(Zxid, Reply), Failure> {
        let address = &self.addresses[0];
        let outcome = match &mut self.protocol {
            Protocol::Http(http) => http.send(address, op, self.timeout).await,
            Protocol::ZooKeeper(zookeeper) => zookeeper.send(address, op, self.timeout).await,
        };
        if matches!(outcome, Err(Failure::Unsent | Failure::Outage)) {
            self.addresses.rotate_left(1);
        }
        outcome
    }
}
