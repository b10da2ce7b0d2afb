//! `Config`: limits and timeouts of the gRPC API.

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_auth::{Digests, Logins};
use quorate_proto::peer::v1::MemberAddress;
use quorate_types::ServerId;

/// What the window of a connection has beyond those of its streams. h2 announces freed bytes late, when they have added
/// up.
const SPARE_STREAM_WINDOWS: u32 = 24;

/// A new or lower limit would break existing clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// Rules for calls with a name and a password.
    pub digests: Digests,
    /// The authentication that callers need on a server without an auth file.
    pub logins: Logins,
    /// Origins whose pages may use gRPC-Web, `https://host` or `https://host:port`.
    pub web_origins: Vec<String>,
    /// Addresses from this server's settings, for members that have none in the replicated configuration.
    pub member_addresses: BTreeMap<ServerId, MemberAddress>,
    /// Identifies the backups of this ensemble among those with the same cluster id; 0 for none.
    pub backup_label: u64,
    /// Maximum size of a request message, beyond which the call fails with TOO_LARGE. It must be greater than the
    /// largest txn, to hold the largest multi.
    pub message_bytes_max: usize,
    /// Maximum concurrent calls on one connection; clients queue further ones (`SETTINGS_MAX_CONCURRENT_STREAMS`).
    pub concurrent_streams_max: u32,
    /// Maximum size of the headers of a call.
    pub header_list_bytes_max: u32,
    /// Maximum time until the HTTP version of a new connection is known.
    pub handshake_timeout: Duration,
    /// Maximum time until the next request over HTTP/1. Proxies keep idle connections for up to 15 minutes.
    pub http1_idle_timeout: Duration,
    /// Idle time after which a connection is pinged.
    pub keepalive_interval: Duration,
    /// Time after which a connection with an unanswered ping is closed.
    pub keepalive_timeout: Duration,
    /// Time for pending calls when the server stops.
    pub shutdown_grace: Duration,
    /// Flow-control window of a stream.
    pub stream_window_bytes: u32,
    /// Polling interval of health watches.
    pub health_interval: Duration,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            digests: Digests::default(),
            logins: Logins::default(),
            web_origins: Vec::new(),
            member_addresses: BTreeMap::new(),
            backup_label: 0,
            message_bytes_max: 8 * 1024 * 1024,
            concurrent_streams_max: 1_000,
            header_list_bytes_max: 32 * 1024,
            handshake_timeout: Duration::from_secs(10),
            http1_idle_timeout: Duration::from_secs(920),
            keepalive_interval: Duration::from_secs(30),
            keepalive_timeout: Duration::from_secs(10),
            shutdown_grace: Duration::from_secs(10),
            stream_window_bytes: 256 * 1024,
            health_interval: Duration::from_secs(1),
        }
    }
}

impl Config {
    /// Returns the defaults, but with a message limit of at least 3/2 of `txn_bytes`. A request can be longer than the
    /// longest txn: the HTTP API accepts bodies of 10/7 of a znode's maximum data, as space for base64, and also
    /// forwards plain data of this length. A message above the limit would end the stream that all callers of the HTTP
    /// API share.
    #[must_use]
    pub fn for_txns(txn_bytes: usize) -> Config {
        let defaults = Config::default();
        Config { message_bytes_max: defaults.message_bytes_max.max(txn_bytes + txn_bytes / 2), ..defaults }
    }

    /// Flow-control window of a connection: more than the windows of all its streams. A message that waits for memory
    /// leaves the window of its stream unread, and such streams must not keep the others from sending.
    ///
    /// hyper derives another limit from this window: h2 closes a connection whose unread small frames, at 256 bytes
    /// each, take half of it. Clients such as grpc-go send each message in a frame of its own, and 50,000 of them fit
    /// into the window of one stream.
    pub(crate) fn connection_window_bytes(&self) -> u32 {
        (self.concurrent_streams_max + SPARE_STREAM_WINDOWS) * self.stream_window_bytes
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::limits::{HIGHEST_MESSAGE_BYTES, TXN_BYTES_MAX, WriteLimits};

    use super::*;

    #[test]
    fn message_limit_allows_largest_multi() {
        assert_eq!(Config::for_txns(TXN_BYTES_MAX), Config::default());
        let WriteLimits { txn_bytes, data_bytes, .. } = WriteLimits::for_messages(HIGHEST_MESSAGE_BYTES);
        let message_bytes_max = Config::for_txns(txn_bytes).message_bytes_max;
        // The longest body of the HTTP API, and space for earlier operations in the same message.
        let longest_bytes = data_bytes / 7 * 10 + 512 * 1024;
        assert!(message_bytes_max > txn_bytes && message_bytes_max > longest_bytes);
    }
}
