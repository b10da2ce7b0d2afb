//! `Acceptor`: an exchange at the server, which never talks to the KDC. Only its beginning reads and writes files.

use crate::context::Context;
use crate::values::Name;
use crate::{Credentials, Error, NO_PROTECTION};

/// Waits for the next token of a client whose ticket is valid.
pub struct Acceptor {
    context: Context,
    client: String,
    has_offered: bool,
}

impl Acceptor {
    /// Handles the first token of a client, and returns the answer.
    ///
    /// # Errors
    /// If it is no valid ticket for this server, or was seen before.
    pub fn begin(server: &Credentials, ticket: &[u8]) -> Result<(Acceptor, Vec<u8>), Error> {
        let mut context = Context::new();
        let (client, proof) = match context.accept(server, ticket) {
            Err(error @ Error::WrongKey(_)) => {
                context = Context::new();
                accept_any_version(&mut context, server, ticket).ok_or(error)?
            }
            accepted => accepted?,
        };
        let mut acceptor = Acceptor { context, client, has_offered: false };
        let answer = if proof.is_empty() { acceptor.offer()? } else { proof };
        Ok((acceptor, answer))
    }

    /// The principal in the ticket. The client may have asked to act as another user, which is ignored.
    #[must_use]
    pub fn client(&self) -> &str {
        &self.client
    }

    /// Handles a later token, and returns the answer; `None` once the client has proven its principal.
    ///
    /// # Errors
    /// If the token is not the expected one.
    pub fn handle(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        match (self.has_offered, token) {
            (false, []) => self.offer().map(Some),
            (false, _) => Err(Error::Exchange("the client has not accepted the proof of the server")),
            (true, _) => match self.context.verify(token)?[..] {
                [choice, _, _, _, ..] if choice == NO_PROTECTION[0] => Ok(None),
                _ => Err(Error::Exchange("the client wants SASL to protect later messages: use the qop `auth`")),
            },
        }
    }

    fn offer(&mut self) -> Result<Vec<u8>, Error> {
        self.has_offered = true;
        self.context.wrap(&NO_PROTECTION)
    }
}

/// Accepts a ticket whose key is in the keytab under another version number, as Java does. Keytabs for Active Directory
/// often have such numbers. The library ignores them only if it may try all principals, so the principal is checked here.
fn accept_any_version(context: &mut Context, server: &Credentials, ticket: &[u8]) -> Option<(String, Vec<u8>)> {
    let (principal, keytab) = server.only_for.as_ref()?;
    let accepted = context.accept(&Credentials::of_server(None, keytab.as_deref()).ok()?, ticket).ok()?;
    (context.server().ok()? == Name::new(principal).ok()?.to_text().ok()?).then_some(accepted)
}
