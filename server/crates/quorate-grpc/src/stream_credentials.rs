//! `StreamCredentials`: ends a stream when a new call with the same credentials would be refused, or have other rights.
//! The cause is a change of the auth file, its keys or the registry of tenants, or the expiry of a token that the
//! client has not replaced.

use std::future::Future;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;

use http::HeaderMap;
use quorate_auth::{HeldToken, RuleListener, TokenError, bearer_token};
use quorate_runtime::telemetry::metrics::callers::Proof;
use quorate_types::Caller;
use tokio::time::{Instant, Sleep};

use super::credentials::{CallAuthenticator, CredentialError, Credentials, forwarded_for};

/// Maximum number of batches of deliveries that a stream sends after its credentials have ended. This is enough for all
/// deliveries in an outbox with the default limit, 16 MiB: two successive batches together exceed 64 KiB, so a batch
/// has at least 32 KiB on average.
const LAST_BATCHES_MAX: u32 = 512;

/// The credentials of an open stream. Only exists on servers with an auth file.
pub(super) struct StreamCredentials {
    authenticator: Arc<CallAuthenticator>,
    proof: Proof,
    forwarded_for: Option<IpAddr>,
    /// The caller of all requests on the stream.
    caller: Arc<Caller>,
    /// Whether the stream ends when the caller's token expires or is refused. Otherwise it ends early only if the
    /// caller's tenant is suspended or deleted.
    ends_with_token: bool,
    /// `None` for a stream that does not depend on a token.
    lease: Option<Lease>,
    changes: RuleListener,
    /// Set when the client may send no more requests.
    end: Option<End>,
}

/// The time for which a token allows a stream.
struct Lease {
    token: HeldToken,
    expired: Pin<Box<Sleep>>,
    /// A newer token that was refused: for example, its issuer may have published the key a moment ago. It is tried
    /// again when the keys change, and when `token` expires.
    refused: Option<Box<str>>,
}

struct End {
    cause: CredentialError,
    /// Number of further batches of deliveries, unless the outbox is empty earlier.
    batches_left: u32,
}

impl StreamCredentials {
    /// `headers` are those of the call, to which `credentials` belong.
    pub(super) fn new(
        authenticator: Arc<CallAuthenticator>,
        credentials: &Credentials,
        headers: &HeaderMap,
        ends_with_token: bool,
    ) -> StreamCredentials {
        let proof = credentials.proof();
        let caller = Arc::clone(&credentials.caller);
        authenticator.metrics().callers().stream_opened(proof);
        let text = if ends_with_token { bearer_token(headers).ok().flatten() } else { None };
        let lease = credentials.token.as_ref().zip(text).map(|(verified, text)| Lease {
            token: HeldToken::new(text, Arc::clone(verified)),
            expired: Box::pin(tokio::time::sleep(verified.remaining())),
            refused: None,
        });
        let follows_changes = ends_with_token || caller.tenant.is_some();
        let changes = if follows_changes { authenticator.listen_for_changes() } else { RuleListener::default() };
        let forwarded_for = forwarded_for(headers);
        StreamCredentials { authenticator, proof, forwarded_for, caller, ends_with_token, lease, changes, end: None }
    }

    /// Whether the client may send no more requests, because the credentials have ended. Wakes the task when the
    /// credentials have to be checked.
    pub(super) fn poll_ended(&mut self, cx: &mut Context<'_>) -> bool {
        while self.end.is_none()
            && let Some(lease) = &mut self.lease
            && lease.expired.as_mut().poll(cx).is_ready()
        {
            let refused = lease.refused.take();
            let renewed = refused.map_or(Err(TokenError::Expired.into()), |newer| self.try_renew(&newer));
            // A newer token that expires as early does not reset the timer, so the next pass ends the credentials.
            if let Err(cause) = renewed {
                self.end_with(cause);
            }
        }
        if self.end.is_none()
            && self.changes.poll_changed(cx)
            && let Err(refused) = self.retry_refused().and_then(|()| self.verify_again())
        {
            self.refuse(refused);
        }
        self.end.is_some()
    }

    /// Renews the stream with the token that was refused earlier, if there is one and its key is known now.
    fn retry_refused(&mut self) -> Result<(), CredentialError> {
        let refused = self.lease.as_mut().and_then(|lease| lease.refused.take());
        refused.map_or(Ok(()), |newer| self.renew_or_keep(&newer).map(|_refusal| ()))
    }

    /// Verifies the credentials with the rules in use. The identities and rights must be the same as before.
    fn verify_again(&mut self) -> Result<(), CredentialError> {
        if !self.ends_with_token {
            self.authenticator.check_registry(&self.caller, None)?;
            return Ok(());
        }
        let is_unchanged = match &mut self.lease {
            Some(lease) => {
                let verified = self.authenticator.verify_again(&lease.token)?;
                let earlier = std::mem::replace(&mut lease.token.verified, verified);
                let verified = &lease.token.verified;
                verified.has_same_identities(&earlier) && verified.rights.are_those_of(&self.caller)
            }
            None => self.authenticator.rights_without_token(&self.caller.identities)?.are_those_of(&self.caller),
        };
        if !is_unchanged {
            return Err(CredentialError::OtherRights);
        }
        let token = self.lease.as_ref().map(|lease| &*lease.token.verified);
        self.authenticator.check_registry(&self.caller, token)?;
        Ok(())
    }

    /// Replaces the token by a newer one, which must prove the same identities and rights. Otherwise the credentials
    /// end. Returns whether they continue.
    pub(super) fn renew(&mut self, token: &str) -> bool {
        match self.renew_or_keep(token) {
            Ok(None) => true,
            Ok(Some(refusal)) => {
                self.authenticator.report_refused(&refusal, self.forwarded_for);
                true
            }
            Err(refused) => {
                self.refuse(refused);
                false
            }
        }
    }

    /// Replaces the token by a newer one. If that cannot be used, or not yet, the stream goes on with its valid token:
    /// returns why.
    fn renew_or_keep(&mut self, token: &str) -> Result<Option<CredentialError>, CredentialError> {
        let Err(refused) = self.try_renew(token) else { return Ok(None) };
        match (&mut self.lease, &refused) {
            (
                Some(lease),
                CredentialError::Token(
                    TokenError::KeysUnavailable(_)
                    | TokenError::Throttled
                    | TokenError::Invalid(_)
                    | TokenError::Expired,
                ),
            ) => {
                lease.refused = Some(token.into());
                Ok(Some(refused))
            }
            _ => Err(refused),
        }
    }

    fn try_renew(&mut self, token: &str) -> Result<(), CredentialError> {
        let newer = self.authenticator.verify_newer(token)?;
        let Some(lease) = &mut self.lease else { return Err(CredentialError::OtherCaller) };
        let older = &lease.token.verified;
        if newer.identities.first() != older.identities.first() || !newer.rights.keep_tenant_of(&self.caller) {
            return Err(CredentialError::OtherCaller);
        }
        if !newer.has_same_identities(older) || !newer.rights.are_those_of(&self.caller) {
            return Err(CredentialError::OtherRights);
        }
        self.authenticator.check_registry(&self.caller, Some(&newer))?;
        if newer.expires > older.expires {
            lease.expired.as_mut().reset(Instant::now() + newer.remaining());
            lease.token = HeldToken::new(token, newer);
            lease.refused = None;
        }
        Ok(())
    }

    /// Ends the credentials, because they were refused or have other rights.
    fn refuse(&mut self, cause: CredentialError) {
        if !matches!(cause, CredentialError::OtherRights) {
            self.authenticator.report_refused(&cause, self.forwarded_for);
        }
        self.end_with(cause);
    }

    fn end_with(&mut self, cause: CredentialError) {
        // Only the stream of a tree does not end with the token. If such a stream has to end early, the tree is
        // incomplete anyway, so no further znodes are sent.
        let batches_left = if self.ends_with_token { LAST_BATCHES_MAX } else { 0 };
        self.end = Some(End { cause, batches_left });
    }

    /// Returns why the stream has to end now: the credentials have ended, and the output that was ready is sent.
    /// `is_idle` is set if no delivery is ready.
    pub(super) fn final_cause(&mut self, is_idle: bool) -> Option<&CredentialError> {
        let end = self.end.as_mut()?;
        if !is_idle && end.batches_left > 0 {
            end.batches_left -= 1;
            return None;
        }
        Some(&end.cause)
    }
}

impl Drop for StreamCredentials {
    fn drop(&mut self) {
        self.authenticator.metrics().callers().stream_closed(self.proof);
    }
}
