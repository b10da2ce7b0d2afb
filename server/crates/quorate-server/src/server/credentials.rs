//! `Credentials`: the auth file and the certificates of a process.
//!
//! A running server follows the changes of these files, and keeps their last usable content if a change is faulty. A
//! server that repairs its state starts again within its process, and gets the same `Credentials`. If it read the files
//! again instead, a typo that it had put up with would end the process.

use quorate_auth::Authenticator;
use quorate_net::tls::Acceptor;
use quorate_peers::tls::Tls;

use super::{StartError, auth, grpc, peers, zookeeper};
use crate::config::Config;

/// Clones share the content.
#[derive(Clone)]
pub struct Credentials {
    pub(super) authenticator: Authenticator,
    pub(super) grpc: Option<Acceptor>,
    pub(super) zookeeper: Option<Acceptor>,
    pub(super) peers: Option<Tls>,
}

impl Credentials {
    pub fn load(config: &Config) -> Result<Credentials, StartError> {
        Ok(Credentials {
            authenticator: auth::load(config)?,
            grpc: grpc::load_acceptor(config)?,
            zookeeper: zookeeper::load_certificates(config)?,
            peers: peers::load_certificates(config)?,
        })
    }
}
