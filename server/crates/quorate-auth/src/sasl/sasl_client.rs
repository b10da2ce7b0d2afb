//! `SaslClient`: the other side of an exchange, for `zkCli.sh` and for a server that follows ZooKeeper.

use quorate_kerberos::Initiator;

use super::digest_md5::{DIGEST_URI, DigestResponse};
use crate::SaslLogin;

/// Service and host name of all ZooKeeper servers among themselves, in DIGEST-MD5 (`QuorumAuth`).
const QUORUM_DIGEST_URI: &str = "zookeeper-quorum/zk-quorum-sasl-md5";

/// The port of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SaslPort {
    Clients,
    Quorum,
}

/// Waits for the next token of the server.
pub struct SaslClient(Awaited);

enum Awaited {
    Challenge { user: String, password: String, port: SaslPort },
    Proof(DigestResponse),
    Kerberos(Initiator),
}

impl SaslClient {
    /// Returns the first token. Only Kerberos uses the principal of the server, for which it asks the KDC.
    ///
    /// # Errors
    /// A message for the user.
    pub async fn begin(login: SaslLogin, port: SaslPort, principal: String) -> Result<(SaslClient, Vec<u8>), String> {
        let login = match login {
            SaslLogin::Password { user, password } => {
                return Ok((SaslClient(Awaited::Challenge { user, password, port }), Vec::new()));
            }
            SaslLogin::Kerberos(login) => login,
        };
        let begin = move || {
            let begun = Initiator::begin(login.client_tickets()?, &principal);
            let (initiator, ticket) = begun.map_err(|error| error.to_string())?;
            Ok((SaslClient(Awaited::Kerberos(initiator)), ticket))
        };
        tokio::task::spawn_blocking(begin).await.unwrap_or_else(|error| Err(error.to_string()))
    }

    /// Handles a token of the server, and returns the answer; `None` once the server has proven itself, too.
    ///
    /// # Errors
    /// A message for the user.
    pub fn handle(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>, String> {
        match &mut self.0 {
            Awaited::Challenge { user, password, port } => {
                let uri = if *port == SaslPort::Quorum { QUORUM_DIGEST_URI } else { DIGEST_URI };
                let response = DigestResponse::new(token, uri, user, password).ok_or("it does not use DIGEST-MD5")?;
                let answer = response.token().to_vec();
                self.0 = Awaited::Proof(response);
                Ok(Some(answer))
            }
            Awaited::Proof(response) if response.is_proof_of_server(token) => Ok(None),
            Awaited::Proof(_) => Err("it does not know the password".to_owned()),
            Awaited::Kerberos(initiator) => initiator.handle(token).map_err(|error| error.to_string()),
        }
    }
}
