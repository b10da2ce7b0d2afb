//! TLS of the APIs and of connections between servers. Certificates come from files, and are reloaded when the files
//! change.
//!
//! | module | holds |
//! | --- | --- |
//! | [`files`] | certificate files of a listener, and their errors |
//! | [`store`] | a file with certificates and keys, in PEM or a Java format |
//! | [`trusted`] | the certificates of a CA file, and the verification of others with them |
//! | [`client_verifier`] | the check of the certificates of clients |
//! | [`server_verifier`] | the check of the certificates of servers, with their host names |
//! | [`x509_v1`] | X.509 v1 certificates, which rustls rejects and some ZooKeeper clients have |
//! | [`rotating`] | a value that is reloaded when its files change |
//! | [`acceptor`] | the server side of handshakes, with a timeout and a limit of concurrent ones |
//! | [`refusal`] | why a handshake was refused, in words |
//! | [`io`] | a byte stream with or without TLS |
//! | [`subject`] | the identity in a client's certificate |
//! | [`defect`] | why other servers would refuse the certificate of this one |
//! | [`file_status`] | expiry of the certificates in use, and files that cannot be used |
//!
//! Servers use TLS 1.3 among themselves. The APIs also accept TLS 1.2, with forward secrecy and authenticated encryption.

pub mod acceptor;
mod client_verifier;
pub mod defect;
pub mod file_status;
pub mod files;
pub mod io;
pub mod refusal;
pub mod rotating;
pub mod server_verifier;
pub(crate) mod store;
pub mod subject;
pub mod trusted;
mod x509_v1;

use std::sync::Arc;

use rustls::crypto::CryptoProvider;

pub use acceptor::{Acceptor, accept_if_required};
pub use file_status::{FileStatus, FileStatuses};
pub use files::{ClientVerification, TlsError, TlsFiles};
pub use io::{Io, is_bare};
pub use store::{Password, Store};

/// TLS versions of connections between servers.
pub const VERSIONS: &[&rustls::SupportedProtocolVersion] = &[&rustls::version::TLS13];

/// TLS versions of the APIs. Many proxies and load balancers offer only TLS 1.2 to their servers.
const API_VERSIONS: &[&rustls::SupportedProtocolVersion] = &[&rustls::version::TLS13, &rustls::version::TLS12];

/// TLS parameters of an API.
pub struct TlsProfile {
    pub(crate) versions: &'static [&'static rustls::SupportedProtocolVersion],
    /// ALPN protocols; empty if the API does not use ALPN.
    pub(crate) protocols: &'static [&'static [u8]],
    /// Whether to accept X.509 v1 certificates.
    pub(crate) accepts_x509_v1: bool,
}

/// Between servers.
pub const PEERS: TlsProfile = TlsProfile { versions: VERSIONS, protocols: &[H2], accepts_x509_v1: false };

/// For the gRPC API.
const GRPC: TlsProfile = TlsProfile { versions: API_VERSIONS, ..PEERS };

/// For the HTTP API.
const HTTP: TlsProfile = TlsProfile { protocols: &[H2, b"http/1.1"], ..GRPC };

/// For the ZooKeeper API, which has old clients.
const ZOOKEEPER: TlsProfile = TlsProfile { versions: API_VERSIONS, protocols: &[], accepts_x509_v1: true };

/// For the ZooKeeper API, if the settings exclude TLS 1.2.
const ZOOKEEPER_TLS13: TlsProfile = TlsProfile { versions: VERSIONS, ..ZOOKEEPER };

/// ALPN id of HTTP/2.
pub const H2: &[u8] = b"h2";

#[allow(deprecated, reason = "rustls prefers AWS-LC for its post-quantum key exchange, but tokens need ring anyway")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}
