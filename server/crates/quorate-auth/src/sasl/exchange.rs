//! `SaslExchange`: the login of one client (`org.apache.zookeeper.server.ZooKeeperSaslServer`).
//!
//! The first token tells the mechanism. With DIGEST-MD5 it is empty, and the server replies with a challenge. The
//! client's next token proves its password, and the last token of the server proves that the server knows the password,
//! too. With Kerberos it is a ticket, and [`quorate_kerberos`] describes the rest.

use thiserror::Error;

use super::digest_md5::Challenge;
use super::ticket::{self, Ticket, VerifiedTicket};
use crate::{KerberosLogin, SaslUsers};

/// An authentication in progress.
#[derive(Default)]
pub struct SaslExchange(Option<Begun>);

enum Begun {
    Digest(Challenge),
    Kerberos(Box<Ticket>),
}

/// The reply to a token of the client.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// The client has to send another token.
    Continue { token: Vec<u8> },
    /// The client has proven the password of this user.
    Authenticated { user: String, token: String },
    /// The token is a ticket, which [`Ticket::verify`] has to verify with these keys.
    Ticket { token: Vec<u8>, keys: KerberosLogin },
    /// The client has proven that it is this principal, whose name in ACLs is `user`. The reply has no token.
    Principal { principal: String, user: String },
}

/// Why an authentication has failed. The texts are for the log of the server, and contain no secret.
#[derive(Debug, Error, PartialEq, Eq)]
pub enum SaslError {
    #[error("the client uses Kerberos: add Krb5LoginModule, with a keytab, to the JAAS file of this server")]
    NoKeytab,
    #[error("Kerberos: {0}")]
    Kerberos(String),
    #[error("the client uses neither DIGEST-MD5 nor Kerberos")]
    Syntax,
    #[error("the client's token is longer than its mechanism allows")]
    Length,
    #[error("the value `{0}` in the client's response is missing, or is wrong for this server")]
    Value(&'static str),
    #[error("there is no user {0:?} in the JAAS file of this server")]
    UnknownUser(String),
    #[error("wrong password for user {0:?}")]
    WrongPassword(String),
    #[error("this server cannot generate random numbers")]
    Random,
}

impl SaslExchange {
    /// Handles the next token of the client. After an error, the authentication starts again.
    pub fn handle(&mut self, token: &[u8], users: &SaslUsers) -> Result<Step, SaslError> {
        match (self.0.take(), token.first()) {
            (Some(Begun::Digest(challenge)), _) => challenge.verify(token, users),
            _ if token.len() > ticket::TOKEN_BYTES_MAX => Err(SaslError::Length),
            (Some(Begun::Kerberos(mut ticket)), _) => {
                let step = ticket.handle(token)?;
                self.0 = matches!(step, Step::Continue { .. }).then_some(Begun::Kerberos(ticket));
                Ok(step)
            }
            (None, None) => {
                let challenge = Challenge::new()?;
                let token = challenge.to_string().into_bytes();
                self.0 = Some(Begun::Digest(challenge));
                Ok(Step::Continue { token })
            }
            (None, Some(&ticket::TAG)) => {
                Ok(Step::Ticket { keys: users.kerberos.clone().ok_or(SaslError::NoKeytab)?, token: token.to_vec() })
            }
            (None, Some(_)) => Err(SaslError::Syntax),
        }
    }

    /// Continues after [`Step::Ticket`].
    pub fn handle_ticket(&mut self, verified: VerifiedTicket) -> Result<Step, SaslError> {
        let (ticket, token) = verified?;
        self.0 = Some(Begun::Kerberos(ticket));
        Ok(Step::Continue { token })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sasl::digest_md5::tests::users;

    #[test]
    fn each_exchange_has_another_challenge() {
        let mut exchange = SaslExchange::default();
        let users = users();
        let mut challenge = || {
            let Ok(Step::Continue { token }) = exchange.handle(b"", &users) else { panic!("no challenge") };
            // Ends the exchange.
            assert_eq!(exchange.handle(b"", &users), Err(SaslError::Value("realm")));
            token
        };
        assert_ne!(challenge(), challenge());
    }

    #[test]
    fn other_mechanisms_have_a_clear_error() {
        let mut exchange = SaslExchange::default();
        let users = users();
        assert_eq!(exchange.handle(b"\x60\x82\x02\x6f\x06\x09", &users), Err(SaslError::NoKeytab));
        assert_eq!(exchange.handle(&[ticket::TAG; ticket::TOKEN_BYTES_MAX + 1], &users), Err(SaslError::Length));
        assert_eq!(exchange.handle(b"\0bob\0secret", &users), Err(SaslError::Syntax));
    }
}
