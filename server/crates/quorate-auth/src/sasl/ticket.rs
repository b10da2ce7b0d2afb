//! `Ticket`: a valid ticket of Kerberos, whose client has yet to finish the exchange.

use quorate_kerberos::{Acceptor, default_realm};
use quorate_net::panics::contain;
use tokio::sync::Semaphore;

use super::{SaslError, Step};
use crate::{KerberosLogin, PrincipalNames};

/// Start of the first token of a client (RFC 2743, section 3.1).
pub(crate) const TAG: u8 = 0x60;

/// Maximum size of a token: the highest `MaxTokenSize` of Active Directory, whose tickets list all groups of a user.
pub(crate) const TOKEN_BYTES_MAX: usize = 65_535;

/// Threads that verify tickets. If the disk with the keytab hangs, the others remain for files and host names.
static THREADS: Semaphore = Semaphore::const_new(2);

pub struct Ticket {
    acceptor: Acceptor,
    /// The name of the principal in ACLs.
    user: String,
}

/// A ticket, and the reply to its client.
pub type VerifiedTicket = Result<(Box<Ticket>, Vec<u8>), SaslError>;

impl Ticket {
    /// Verifies the first token of a client in another thread, because that reads and writes files.
    pub async fn verify(token: Vec<u8>, server: KerberosLogin, names: PrincipalNames) -> VerifiedTicket {
        let permit = THREADS.acquire().await.expect("the semaphore is never closed");
        let verify = move || {
            let _permit = permit;
            let (acceptor, reply) =
                Acceptor::begin(&server.server_keys()?, &token).map_err(|error| error.to_string())?;
            let user = names.name(acceptor.client(), default_realm().as_deref())?;
            Ok((Box::new(Ticket { acceptor, user }), reply))
        };
        let contained = || contain(verify).unwrap_or_else(|panicked| Err(panicked.to_string()));
        let verified = tokio::task::spawn_blocking(contained).await.unwrap_or_else(|error| Err(error.to_string()));
        verified.map_err(SaslError::Kerberos)
    }

    /// Handles a later token.
    pub(crate) fn handle(&mut self, token: &[u8]) -> Result<Step, SaslError> {
        Ok(match self.acceptor.handle(token).map_err(|error| SaslError::Kerberos(error.to_string()))? {
            Some(token) => Step::Continue { token },
            None => Step::Principal { principal: self.acceptor.client().to_owned(), user: self.user.clone() },
        })
    }
}
