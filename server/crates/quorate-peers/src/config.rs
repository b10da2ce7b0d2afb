//! `Config`: settings of the transport.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_proto::peer::v1::MemberAddress;
use quorate_types::{Features, ServerId};
use quorate_zab::RememberedFeatures;
use tokio::sync::watch;

use super::limits::CONNECTIONS_MAX;
use super::names::{self, LastAddresses, LookUp};
use super::tls::Tls;

/// What this server remembers of the features of the others. A receiver records it for the next start.
pub type LastFeatures = watch::Sender<Option<RememberedFeatures>>;

/// The peer addresses of the current members. A receiver records them for the next start.
pub type LastMembers = watch::Sender<BTreeMap<ServerId, String>>;

#[derive(Clone)]
pub struct Config {
    /// Addresses of the members: from this server's settings, or else from `/zookeeper/config`.
    pub addresses: BTreeMap<ServerId, MemberAddress>,
    /// Peer addresses of members that are missing in `addresses`, as the last start knew them.
    pub recorded_addresses: BTreeMap<ServerId, String>,
    /// The transport keeps them up to date.
    pub last_members: LastMembers,
    /// The addresses that host names had before the start. The transport keeps them up to date.
    pub last_addresses: LastAddresses,
    /// As of the last run. The driver keeps them up to date.
    pub last_features: LastFeatures,
    pub look_up: LookUp,
    /// `None` to use no TLS. Any host on the network can then pose as a server.
    pub tls: Option<Tls>,
    /// Maximum rate of a snapshot transfer. Leaves disk and network bandwidth to the log.
    pub snapshot_bytes_per_second: u64,
    pub timing: Timing,
    /// Maximum number of incoming connections at each listening socket.
    pub connections_max: usize,
    /// Announced to the other servers.
    pub features: Features,
}

/// Timeouts on a LAN. `Route` adapts them to each server's distance, and to failed attempts.
#[derive(Clone, Copy, Debug)]
pub struct Timing {
    /// Time for which one step of connecting to a server may bring no answer.
    pub dial: Duration,
    /// Maximum time until an incoming connection has sent its hello. The caller's distance is unknown until then, and
    /// nothing waits for this limit, so it is longer than any caller waits.
    pub hello: Duration,
    /// Time to send the queued messages of a connection that is being closed.
    pub close: Duration,
    /// Ping interval of links. A link fails after three intervals without an answer.
    pub keepalive: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Timing {
            dial: Duration::from_millis(500),
            hello: Duration::from_secs(10),
            close: Duration::from_secs(1),
            keepalive: Duration::from_millis(250),
        }
    }
}

impl Config {
    /// Settings without TLS, and with 100 MiB/s for snapshots.
    #[must_use]
    pub fn new(addresses: BTreeMap<ServerId, MemberAddress>) -> Config {
        Config {
            addresses,
            recorded_addresses: BTreeMap::new(),
            last_members: LastMembers::default(),
            last_addresses: LastAddresses::default(),
            last_features: LastFeatures::default(),
            look_up: names::ask_system,
            tls: None,
            snapshot_bytes_per_second: 100 * 1024 * 1024,
            timing: Timing::default(),
            connections_max: CONNECTIONS_MAX,
            features: Features::ALL,
        }
    }
}
