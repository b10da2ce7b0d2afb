//! Authentication of a ZooKeeper client, and what a client may send before it.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use quorate_auth::TokenError;
use quorate_jute::{OpCode, Response, Text};
use quorate_tree::check_scope;
use quorate_types::{Caller, Code, LocalOp, Op, Origin, Update, WatchOp};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{AwaitedReply, ClientConnection, Disconnected, Outcome, PendingRequest};
use crate::api::API;
use crate::credentials::{self, Verified};
use crate::identity;
use crate::request::LocalReply;

impl<I: AsyncRead + AsyncWrite + Unpin> ClientConnection<I> {
    /// Handles `addauth`.
    pub(super) fn authenticate(&mut self, scheme: Text<'_>, proof: Option<&[u8]>) -> AwaitedReply {
        if let Some(credentials) = &self.credentials
            && scheme.to_str() == "jwt"
        {
            let token = Text(proof).to_str();
            return AwaitedReply::Verification(credentials.verify(&self.api, token.trim()));
        }
        let mut caller = Caller::clone(&self.caller);
        if let Err(reason) = identity::authenticate(&mut caller, scheme, proof, &self.api.config) {
            self.log_rejection(reason);
            return AwaitedReply::Known(self.reject_authentication());
        }
        self.caller = Arc::new(caller);
        self.accept_authentication(LocalReply::response(&Response::Empty))
    }

    /// Continues an authentication with a token or SASL, which is always the last request.
    pub(super) fn poll_verification(&mut self, cx: &mut Context<'_>) {
        if let Some(PendingRequest { reply: AwaitedReply::Verification(verification), .. }) = self.pending.back_mut()
            && let Poll::Ready(verified) = verification.as_mut().poll(cx)
            && let Some(mut request) = self.pending.pop_back()
            && let Some(reply) = self.on_verified(verified)
        {
            request.reply = reply;
            self.pending.push_back(request);
        }
    }

    /// Returns the reply to an authentication with a token or SASL, or the operation that has to precede the reply.
    /// `None` closes the connection without a reply, so that the client connects again, perhaps to another server.
    /// After an error, the client would not reconnect.
    fn on_verified(&mut self, verified: Result<Verified, TokenError>) -> Option<AwaitedReply> {
        let metrics = &self.api.handles.metrics;
        let peer = self.registration.peer();
        let is_accepted = match verified {
            Ok(Verified::User { identities, reply }) => {
                return match self.accept_user(identities, reply) {
                    Ok(reply) => Some(reply),
                    // A user whose tenant is refused is treated like a token whose tenant is refused.
                    Err(error) => self.on_verified(Err(error)),
                };
            }
            Ok(Verified::Ticket(verified)) => return Some(self.on_ticket(verified)),
            Ok(Verified::Token(token)) => {
                let was_in_tenant = self.caller.tenant.is_some();
                match self.credentials.as_mut().map(|credentials| credentials.add(token, &mut self.caller)) {
                    Some(Ok(())) => {
                        return Some(self.accept_identities(was_in_tenant, LocalReply::response(&Response::Empty)));
                    }
                    Some(Err(reason)) => self.log_rejection(reason),
                    // Without an auth file, no token is verified.
                    None => {}
                }
                false
            }
            // The client may have an older token, which is valid and follows, or was sent before.
            Ok(Verified::Awaited(token)) => {
                if self.allow_log("awaited key") {
                    tracing::info!(%peer, "the issuer's keys for a client's token are not available yet");
                }
                metrics.callers().count_refused("keys_unavailable");
                if let Some(credentials) = &mut self.credentials {
                    credentials.await_key(token);
                }
                true
            }
            // Not an error, because clients send their old tokens on every new connection.
            Err(TokenError::Expired) => true,
            Err(
                error @ (TokenError::Invalid(_)
                | TokenError::Revoked(_)
                | TokenError::UnknownTenant(_)
                | TokenError::UnknownTenants(_)
                | TokenError::TenantIgnored(..)
                | TokenError::TenantNotChosen(_)
                | TokenError::OtherTenant(_)),
            ) => {
                if self.allow_log(&error.to_string()) {
                    tracing::info!(%peer, %error, "token rejected");
                }
                metrics.callers().count_refused(error.reason());
                self.audit_refused(error.code(), error.reason(), error.subject());
                // Java's clients send all their tokens, the newest first, and do not reconnect after an error. So only
                // a client without a valid token gets an error.
                if !self.credentials.as_ref().is_some_and(|credentials| credentials.has_token()) {
                    return Some(AwaitedReply::Known(self.fail_authentication()));
                }
                true
            }
            Err(
                error @ (TokenError::KeysUnavailable(_)
                | TokenError::Throttled
                | TokenError::TenantSuspended(_)
                | TokenError::TenantUncertain(_)),
            ) => {
                if self.api.log_limiter.allow(error.to_string(), Instant::now()) {
                    tracing::warn!(%peer, %error, "connection closed: its token cannot be accepted");
                }
                metrics.callers().count_refused(error.reason());
                self.audit_refused(error.code(), error.reason(), error.subject());
                self.is_closing = true;
                return None;
            }
        };
        Some(match is_accepted {
            true => self.accept_authentication(LocalReply::response(&Response::Empty)),
            false => AwaitedReply::Known(self.reject_authentication()),
        })
    }

    /// Continues a successful authentication that may have put the client into a tenant. The session then has to belong
    /// to the tenant.
    pub(super) fn accept_identities(&mut self, was_in_tenant: bool, reply: LocalReply) -> AwaitedReply {
        // A read-only connection has no session.
        if self.caller.tenant.is_some() && !was_in_tenant && !self.is_read_only {
            return self.send_to_replica(Update::BindSession.into(), |_| AwaitedReply::Binding(reply));
        }
        self.accept_authentication(reply)
    }

    /// Continues an authentication after the replica has bound the session to the client's tenant, or has refused to.
    /// `reply` is for the client if the session is bound.
    pub(super) fn on_bound(
        &mut self,
        response: &quorate_types::Response,
        reply: LocalReply,
    ) -> Result<AwaitedReply, Disconnected> {
        let Err(error) = response else { return Ok(self.accept_authentication(reply)) };
        if self.allow_log(&error.to_string()) {
            tracing::info!(peer = %self.registration.peer(), %error, "session not bound to the tenant of its client");
        }
        match error.code() {
            // The session belongs to another tenant.
            Code::AuthFailed => Ok(AwaitedReply::Known(self.reject_authentication())),
            // The error may be temporary, so the client has to connect again.
            _ => Err(Disconnected),
        }
    }

    /// Returns the reply to a successful authentication in any scheme, after which `self.caller` has the new
    /// identities. If the client has watches, the replica gets the new identities before the client gets the reply,
    /// because the identities at the time of an event decide whether the client gets the event.
    fn accept_authentication(&mut self, reply: LocalReply) -> AwaitedReply {
        if let Some(credentials) = &mut self.credentials {
            credentials.release_permit(&self.caller);
        }
        let may_read = check_scope(&LocalOp::Sync.into(), &self.caller).is_ok();
        // A token replaces the scopes in `anonymous`, and watches must not outlive those.
        self.is_closing |= self.has_watches && !may_read;
        // The handshake may not have extended a resumed session.
        let extends_session = self.is_resumed && self.credentials.is_some();
        if !may_read || !self.has_watches && !extends_session {
            return AwaitedReply::Known(reply);
        }
        self.send_to_replica(LocalOp::Watch(WatchOp::UpdateCaller).into(), |_| AwaitedReply::Authenticated(reply))
    }

    /// Logs which scope a request lacks, because the client receives only an error code.
    pub(super) fn log_missing_scope(&self, op: &Op) {
        let is_of_session = matches!(op, Op::Local(LocalOp::Touch) | Op::Update(Update::CloseSession));
        if !is_of_session
            && let Err(error) = check_scope(op, &self.caller)
            && self.allow_log(error.detail())
        {
            tracing::info!(peer = %self.registration.peer(), reason = error.detail(), "request denied");
        }
    }

    /// Logs why an authentication failed, because the client receives only an error code.
    pub(super) fn log_rejection(&self, reason: &str) {
        if self.allow_log(reason) {
            tracing::info!(peer = %self.registration.peer(), reason, "authentication rejected");
        }
    }

    /// Records a failed authentication in the audit log, and returns the reply, which ends the connection.
    pub(super) fn reject_authentication(&mut self) -> LocalReply {
        self.audit_refused(Code::AuthFailed, "invalid", None);
        self.fail_authentication()
    }

    /// Returns the reply to a failed authentication in any scheme, which ends the connection.
    fn fail_authentication(&mut self) -> LocalReply {
        self.is_closing = true;
        self.stats.failed_auths += 1;
        Code::AuthFailed.into()
    }

    /// Records refused credentials in the audit log.
    fn audit_refused(&self, code: Code, reason: &'static str, subject: Option<&str>) {
        if let Some(audit) = &self.api.handles.audit {
            audit.record_refused(Origin::new(API, Some(self.registration.peer())), code, reason, subject);
        }
    }

    /// Returns whether the client may send a request of this type; `None` stands for unknown types. If not, reports the
    /// missing authentication. If the auth file permits nothing to anonymous callers, a client that has proven nothing
    /// may only authenticate, ping and close its session. As in ZooKeeper, a client without an identity of a required
    /// scheme may not even ping.
    pub(super) fn admit(&self, opcode: Option<OpCode>) -> bool {
        if matches!(opcode, Some(OpCode::Auth | OpCode::Sasl)) {
            return true;
        }
        if !self.api.config.logins.admit(&self.caller.identities) && opcode != Some(OpCode::CloseSession) {
            self.report_missing_authentication();
            return false;
        }
        let Some(credentials) = &self.credentials else { return true };
        let callers = self.api.handles.metrics.callers();
        if !credentials::must_authenticate(&self.caller) {
            callers.count_call(credentials.proof(&self.caller));
            return true;
        }
        if matches!(opcode, Some(OpCode::Ping | OpCode::CloseSession)) {
            return true;
        }
        callers.count_refused("missing");
        self.report_missing_authentication();
        false
    }

    /// Whether a request of this type needs a token whose key is not known yet. Then the connection closes without a
    /// reply, so that the client connects again, perhaps to another server.
    pub(super) fn needs_awaited_token(&self, opcode: Option<OpCode>) -> bool {
        let needs_token = !matches!(opcode, Some(OpCode::Auth | OpCode::Sasl | OpCode::Ping | OpCode::CloseSession));
        needs_token && self.credentials.as_ref().is_some_and(|credentials| credentials.needs_awaited_token())
    }

    fn report_missing_authentication(&self) {
        if self.allow_log("unauthenticated") {
            tracing::info!(peer = %self.registration.peer(), "connection closed: the client has not authenticated");
        }
        self.audit_refused(Code::AuthFailed, "missing", None);
    }

    /// Ends the connection if the registry of tenants no longer admits it. The driver's thread can change the registry at
    /// any moment, so this follows each read from the socket, and precedes each write.
    pub(super) fn check_registry(&mut self, cx: &mut Context<'_>) -> Outcome {
        if self.must_stop_skipping_acls() {
            return Err(Disconnected);
        }
        let is_new = self.credentials.as_ref().is_some_and(|credentials| credentials.has_new_registry());
        if is_new { self.check_credentials(cx) } else { Ok(()) }
    }

    /// Ends the connection when the client's credentials end.
    pub(super) fn check_credentials(&mut self, cx: &mut Context<'_>) -> Outcome {
        let Some(credentials) = &mut self.credentials else { return Ok(()) };
        let published = &self.api.handles.published;
        let Poll::Ready(reason) = credentials.poll_end(published, &mut self.caller, cx) else {
            return Ok(());
        };
        if let Some(end) = credentials.token_end(published, &self.caller) {
            self.receiver.set_token_end(end);
        }
        if self.allow_log(reason) {
            tracing::info!(peer = %self.registration.peer(), reason, "connection closed: its credentials have ended");
        }
        Err(Disconnected)
    }
}
