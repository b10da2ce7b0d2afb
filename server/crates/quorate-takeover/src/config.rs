//! `TakeoverConfig`: where ZooKeeper runs, and how this server logs in there.

use std::net::SocketAddr;

use quorate_auth::SaslLogin;
use quorate_peers::PeerTlsFiles;

use crate::RuleCheck;

/// Complete settings of a takeover. Host names are resolved for each connection.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TakeoverConfig {
    /// The addresses between ZooKeeper's servers; empty if this server follows none.
    pub follow: Vec<String>,
    pub tls: Option<PeerTlsFiles>,
    pub login: Option<SaslLogin>,
    /// Of ZooKeeper's servers, if they use Kerberos. `_HOST` stands for the host of each.
    pub principal: Option<String>,
    /// ZooKeeper's addresses for clients without TLS.
    pub relay: Vec<String>,
    pub relay_tls: Vec<String>,
    /// This server's own addresses for the clients of `relay` and of `relay_tls`.
    pub listener: Option<SocketAddr>,
    pub tls_listener: Option<SocketAddr>,
    pub rules: RuleCheck,
}

impl TakeoverConfig {
    /// Returns the principal of the server at one of the addresses in `follow`.
    pub fn principal_at(&self, address: &str) -> String {
        let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
        self.principal.as_deref().unwrap_or("zkquorum/localhost").replacen("/_HOST", &format!("/{host}"), 1)
    }
}
