//! Authentication of a ZooKeeper client with SASL.

use std::sync::Arc;

use quorate_auth::sasl::{SaslError, Step, Ticket, VerifiedTicket};
use quorate_auth::{SaslUsers, TokenError};
use quorate_jute::Response;
use quorate_types::{Caller, Identity};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{AwaitedReply, ClientConnection};
use crate::credentials::Verified;
use crate::identity;
use crate::request::LocalReply;

impl<I: AsyncRead + AsyncWrite + Unpin> ClientConnection<I> {
    /// Handles one token of the client.
    pub(super) fn authenticate_with_sasl(&mut self, token: Option<&[u8]>) -> AwaitedReply {
        let Some(users) = self.sasl_users() else {
            self.log_rejection(
                "this server has no users for SASL: name a JAAS file with them in sasl_users of the auth file or, \
                 without an auth file, in java.security.auth.login.config",
            );
            // The reply of a ZooKeeper server without SASL. The client decides whether to continue.
            return AwaitedReply::Known(token_reply(None));
        };
        let step = self.sasl.handle(token.unwrap_or_default(), &users);
        self.continue_sasl(step)
    }

    /// Returns the reply to a ticket.
    pub(super) fn on_ticket(&mut self, verified: VerifiedTicket) -> AwaitedReply {
        let step = self.sasl.handle_ticket(verified);
        self.continue_sasl(step)
    }

    fn continue_sasl(&mut self, step: Result<Step, SaslError>) -> AwaitedReply {
        match step {
            Ok(Step::Continue { token }) => AwaitedReply::Known(token_reply(Some(&token))),
            Ok(Step::Ticket { token, keys }) => {
                let verified = Ticket::verify(token, keys, self.api.config.logins.principal_names.clone());
                AwaitedReply::Verification(Box::pin(async { Ok(Verified::Ticket(verified.await)) }))
            }
            Ok(Step::Authenticated { user, token }) => {
                self.verify_user(user, SaslUsers::is_super, Some(token.as_bytes()))
            }
            Ok(Step::Principal { principal, mut user }) => {
                tracing::debug!(peer = %self.registration.peer(), principal, user, "logged in with Kerberos");
                if let Some(credentials) = &mut self.credentials {
                    // This name matches all entries of the scheme `sasl`. With an auth file, that needs a grant.
                    if user == SaslUsers::SUPER {
                        user = principal;
                    }
                    credentials.add_principal(&user);
                }
                self.verify_user(user, SaslUsers::is_named_super, None)
            }
            Err(error) => {
                self.log_rejection(&error.to_string());
                AwaitedReply::Known(self.reject_authentication())
            }
        }
    }

    fn sasl_users(&self) -> Option<Arc<SaslUsers>> {
        match self.api.authenticator.is_enabled() {
            true => self.api.authenticator.sasl_users(),
            false => self.api.config.logins.sasl_users.clone(),
        }
    }

    /// Checks the tenant of a user, before the client gets the last token.
    fn verify_user(&self, user: String, is_super: fn(&SaslUsers, &str) -> bool, token: Option<&[u8]>) -> AwaitedReply {
        let is_super = self.sasl_users().is_some_and(|users| is_super(&users, &user));
        let mut identities = if is_super { Caller::server().identities } else { Vec::new() };
        identities.push(Identity { scheme: "sasl".to_owned(), id: user });
        let reply = token_reply(token);
        AwaitedReply::Verification(match &self.credentials {
            Some(credentials) => credentials.verify_user(&self.api, identities, reply),
            None => Box::pin(std::future::ready(Ok(Verified::User { identities, reply }))),
        })
    }

    /// Adds the identities of a user, and its rights.
    ///
    /// # Errors
    /// If the tenant of the user is not served, or differs from that of the client.
    pub(super) fn accept_user(
        &mut self,
        identities: Vec<Identity>,
        reply: LocalReply,
    ) -> Result<AwaitedReply, TokenError> {
        let user = identities.last().map(|identity| identity.id.clone()).unwrap_or_default();
        let mut caller = Caller::clone(&self.caller);
        if let Err(reason) = identities.into_iter().try_for_each(|identity| identity::add(&mut caller, identity)) {
            self.log_rejection(reason);
            return Ok(AwaitedReply::Known(self.reject_authentication()));
        }
        let mut caller = Arc::new(caller);
        if let Some(credentials) = &self.credentials {
            credentials.add_rights(&self.api, &mut caller)?;
            if caller.scopes.is_empty() {
                self.log_rejection(&format!("no grant: add a [[grant]] with to = \"sasl:{user}\" to the auth file"));
                return Ok(AwaitedReply::Known(self.reject_authentication()));
            }
        }
        let was_in_tenant = self.caller.tenant.is_some();
        self.caller = caller;
        Ok(self.accept_identities(was_in_tenant, reply))
    }
}

fn token_reply(token: Option<&[u8]>) -> LocalReply {
    LocalReply::response(&Response::Token(token))
}
