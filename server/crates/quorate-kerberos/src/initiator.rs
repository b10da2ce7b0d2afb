//! `Initiator`: an exchange at the client. Only its beginning talks to the KDC.

use crate::context::Context;
use crate::host::Host;
use crate::{Credentials, Error, NO_PROTECTION};

pub struct Initiator {
    context: Context,
    client: Credentials,
    server: String,
    awaited: Awaited,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Awaited {
    Proof,
    Offer,
    Nothing,
}

impl Initiator {
    /// Gets a ticket for the principal `server`, and returns the first token. As in Java, its host is in lower case,
    /// and without a realm it is in that of its host, or else in the default realm.
    ///
    /// # Errors
    /// If the KDC gives no ticket.
    pub fn begin(client: Credentials, server: &str) -> Result<(Initiator, Vec<u8>), Error> {
        let server = complete(server);
        let mut context = Context::new();
        let ticket = context.initiate(&client, &server, &[])?;
        Ok((Initiator { context, client, server, awaited: Awaited::Proof }, ticket))
    }

    /// Handles a token of the server, and returns the answer; `None` once the server has accepted the last one.
    ///
    /// # Errors
    /// If the server does not prove its principal, or insists on protecting later messages.
    pub fn handle(&mut self, token: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        match self.awaited {
            Awaited::Proof if token.is_empty() => Err(Error::Exchange("the server has not proven its principal")),
            Awaited::Proof => {
                let answer = self.context.initiate(&self.client, &self.server, token)?;
                self.awaited = Awaited::Offer;
                Ok(Some(answer))
            }
            Awaited::Offer => match self.context.verify(token)?[..] {
                [offer, _, _, _] if offer & NO_PROTECTION[0] != 0 => {
                    self.awaited = Awaited::Nothing;
                    self.context.wrap(&NO_PROTECTION).map(Some)
                }
                _ => Err(Error::Exchange("the server wants SASL to protect later messages")),
            },
            Awaited::Nothing => Ok(None),
        }
    }
}

fn complete(principal: &str) -> String {
    let Some((service, rest)) = principal.split_once('/') else { return principal.to_owned() };
    let (host, realm) = rest.split_once('@').map_or((rest, None), |(host, realm)| (host, Some(realm.to_owned())));
    let host = host.to_lowercase();
    match realm.or_else(|| Host::open()?.realm_of(&host)) {
        Some(realm) => format!("{service}/{host}@{realm}"),
        None => format!("{service}/{host}"),
    }
}
