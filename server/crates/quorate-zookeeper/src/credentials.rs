//! `Credentials`: what the client of a connection has proven, on a server with an auth file.
//!
//! Identities add up, as in ZooKeeper, and a connection keeps them until it ends. So the connection closes when a
//! change of the auth file or of the registry of tenants withdraws what the client has proven, or when a token expires
//! and no newer token proves the same. The client then reconnects, and sends its tokens again.
//!
//! After an error, a client gives up for good. So a token whose key is not known yet is accepted, and gives nothing
//! until the issuer's keys are fetched.
//!
//! A token, a certificate or a user of SASL can put the connection into a tenant. All that name a tenant must name the
//! same one, and only their scopes count there.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use quorate_auth::sasl::VerifiedTicket;
use quorate_auth::{
    Authenticator, HeldToken, Rights, RuleListener, TokenError, VerificationBudget, VerifiedToken, set_scopes,
};
use quorate_runtime::admission;
use quorate_runtime::published::Published;
use quorate_runtime::telemetry::metrics::callers::Proof;
use quorate_types::limits::PROOFS_MAX;
use quorate_types::{Caller, Identity, Scopes, TenantName, TokenEnd};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep};

use super::api::ApiState;
use super::identity;
use super::request::LocalReply;

/// Maximum interval between two checks of a connection's credentials, and the time within which a client must
/// authenticate.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Pause before the next attempt to verify a token that exceeds the budget of its connection.
const THROTTLE_PAUSE: Duration = Duration::from_millis(100);

/// Maximum time that a client waits for the key of its token. During that time it gets no reply, not even to a ping, and
/// its session may be as short as 4 s.
const KEY_WAIT_MAX: Duration = Duration::from_secs(2);

/// Scopes whose loss closes a connection: otherwise its watches, or its identity as the super user, would outlive them.
const CLOSE_IF_WITHDRAWN: [Scopes; 3] = [Scopes::ZNODE_READ, Scopes::TENANT_ADMIN, Scopes::SUPER];

const NO_SINGLE_TENANT: &str = "a token names several tenants now, or none that exists";

/// Credentials that are being verified.
pub(super) type Verification = Pin<Box<dyn Future<Output = Result<Verified, TokenError>> + Send>>;

pub(super) enum Verified {
    Token(HeldToken),
    /// A token whose key is not known yet.
    Awaited(Box<str>),
    /// The first step of a login with Kerberos.
    Ticket(VerifiedTicket),
    /// A user of SASL.
    User {
        identities: Vec<Identity>,
        /// The reply to the client.
        reply: LocalReply,
    },
}

pub(super) struct Credentials {
    authenticator: Authenticator,
    budget: Arc<VerificationBudget>,
    /// Tokens whose identities and scopes the caller has. None of them is covered by another one.
    tokens: Vec<HeldToken>,
    /// The last token whose key is not known yet.
    awaited: Option<Box<str>>,
    /// The users of SASL that the client has proven with Kerberos.
    principals: Vec<String>,
    changes: RuleListener,
    next_check: Pin<Box<Sleep>>,
    /// Held until the client has authenticated, if it must.
    permit: Option<OwnedSemaphorePermit>,
}

impl Credentials {
    pub(super) fn new(authenticator: &Authenticator) -> Credentials {
        Credentials {
            authenticator: authenticator.clone(),
            budget: Arc::default(),
            tokens: Vec::new(),
            awaited: None,
            principals: Vec::new(),
            changes: authenticator.listen_for_changes(),
            next_check: Box::pin(tokio::time::sleep(CHECK_INTERVAL)),
            permit: None,
        }
    }

    /// See [`RuleListener::has_new_registry`].
    pub(super) fn has_new_registry(&self) -> bool {
        self.changes.has_new_registry()
    }

    /// Acquires one of the `permits` if the client has to authenticate. Returns `false` if all are in use.
    pub(super) fn acquire_permit(&mut self, caller: &Caller, permits: &Arc<Semaphore>) -> bool {
        if !must_authenticate(caller) {
            return true;
        }
        self.permit = Arc::clone(permits).try_acquire_owned().ok();
        self.permit.is_some()
    }

    /// Releases the permit if the client has authenticated.
    pub(super) fn release_permit(&mut self, caller: &Caller) {
        if !must_authenticate(caller) {
            self.permit = None;
        }
    }

    /// Verifies a token, and checks its tenant. A client that reconnects sends all its earlier tokens, and after an
    /// error it does not reconnect. So a client that sends too many new tokens has to wait, but gets no error.
    pub(super) fn verify(&self, api: &ApiState, token: &str) -> Verification {
        let authenticator = api.authenticator.clone();
        let handles = Arc::clone(&api.handles);
        let budget = Arc::clone(&self.budget);
        let token = token.to_owned();
        Box::pin(async move {
            let verified = loop {
                match authenticator.verify_within(KEY_WAIT_MAX, &token, &budget).await {
                    Err(TokenError::Throttled) => tokio::time::sleep(THROTTLE_PAUSE).await,
                    Err(TokenError::KeysUnavailable(_)) => return Ok(Verified::Awaited(token.into())),
                    verified => break verified?,
                }
            };
            admission::await_tenants(&handles.inbox, &handles.published, &verified.rights.tenants).await?;
            let verified = admission::narrow(&handles.published, verified)?;
            admission::check_latest(
                &handles.inbox,
                &handles.published,
                verified.rights.tenants.first(),
                Some(&verified),
            )
            .await?;
            // During the wait, the auth file, a key or the registry of tenants may have changed.
            let mut token = HeldToken::new(&token, verified);
            token.verified = admission::narrow(&handles.published, token.verify_again(&authenticator)?)?;
            admission::check(&handles.published, token.verified.rights.tenants.first(), Some(&token.verified))?;
            Ok::<_, TokenError>(Verified::Token(token))
        })
    }

    /// Checks the tenant of a user of SASL, who has these identities.
    pub(super) fn verify_user(&self, api: &ApiState, identities: Vec<Identity>, reply: LocalReply) -> Verification {
        let authenticator = api.authenticator.clone();
        let handles = Arc::clone(&api.handles);
        Box::pin(async move {
            let Rights { tenants, .. } = authenticator.rights_without_token(&identities);
            admission::check_latest(&handles.inbox, &handles.published, single_tenant(&tenants)?, None).await?;
            Ok::<_, TokenError>(Verified::User { identities, reply })
        })
    }

    /// Adds the identities and rights of a token to the caller.
    ///
    /// # Errors
    /// The reason if the client has too many identities, or is in another tenant.
    pub(super) fn add(&mut self, token: HeldToken, caller: &mut Arc<Caller>) -> Result<(), &'static str> {
        let verified = &token.verified;
        // Java's clients send their newest token first.
        if self.tokens.iter().any(|known| covers(&known.verified, verified)) {
            return Ok(());
        }
        let tenant = verified.rights.tenants.first();
        if tenant.is_some() && caller.tenant.is_some() && caller.tenant.as_ref() != tenant {
            return Err("the client has already proven that it is in another tenant");
        }
        self.tokens.retain(|known| !covers(verified, &known.verified));
        let caller = Arc::make_mut(caller);
        if self.tokens.len() >= PROOFS_MAX {
            return Err(identity::TOO_MANY_IDENTITIES);
        }
        verified.identities.iter().try_for_each(|identity| identity::add(caller, identity.clone()))?;
        caller.tenant = caller.tenant.take().or_else(|| tenant.cloned());
        self.tokens.push(token);
        self.put_writers_first(caller);
        self.apply_new_proof(caller);
        self.schedule_check();
        Ok(())
    }

    /// Adds the rights that the caller's identities have without a token.
    pub(super) fn add_rights(&self, api: &ApiState, caller: &mut Arc<Caller>) -> Result<(), TokenError> {
        // The file of users may have changed since the login began.
        if self.has_removed_user(caller) {
            return Err(TokenError::Invalid("its user was removed".to_owned()));
        }
        let Rights { tenants, .. } = api.authenticator.rights_without_token(&caller.identities);
        let tenant = single_tenant(&tenants)?;
        if tenant.is_some() && caller.tenant.is_some() && caller.tenant.as_ref() != tenant {
            return Err(TokenError::TenantNotChosen(caller.tenant.iter().chain(tenant).cloned().collect()));
        }
        admission::check(&api.handles.published, tenant, None)?;
        let caller = Arc::make_mut(caller);
        caller.tenant = caller.tenant.take().or_else(|| tenant.cloned());
        self.apply_new_proof(caller);
        Ok(())
    }

    /// The history and the audit log name a caller by its first token, which must not be a shared one for reading.
    fn put_writers_first(&self, caller: &mut Caller) {
        let may_write = |token: &&HeldToken| {
            let rights = &token.verified.rights;
            rights.scopes().contains(Scopes::SUPER)
                || rights.scopes().contains(Scopes::ZNODE_WRITE) && rights.tenants.first() == caller.tenant.as_ref()
        };
        let (writers, readers): (Vec<&HeldToken>, Vec<&HeldToken>) = self.tokens.iter().partition(may_write);
        if !writers.is_empty() {
            let is_in = |tokens: &[&HeldToken], identity: &Identity| {
                tokens.iter().any(|token| token.verified.identities.contains(identity))
            };
            caller.identities.sort_by_key(|identity| is_in(&readers, identity) && !is_in(&writers, identity));
        }
    }

    fn apply_new_proof(&self, caller: &mut Caller) {
        // If the auth file has just withdrawn this scope, `verify_again` still has to notice that.
        let kept = caller.scopes.intersection(Scopes::SUPER);
        set_scopes(caller, self.scopes_of(caller).union(kept));
    }

    /// Adds up the scopes of the proofs that are for the caller's tenant. Those of a super user count everywhere, and
    /// those in `anonymous` only for a caller without a token.
    fn scopes_of(&self, caller: &Caller) -> Scopes {
        let has_other_proof =
            caller.identities.iter().any(|identity| matches!(identity.scheme.as_str(), "x509" | "sasl"));
        let without_token =
            (has_other_proof || !self.has_token()).then(|| self.authenticator.rights_without_token(&caller.identities));
        let counts = |rights: &&Rights| {
            rights.tenants.first() == caller.tenant.as_ref() || rights.scopes().contains(Scopes::SUPER)
        };
        self.tokens
            .iter()
            .map(|token| &token.verified.rights)
            .chain(&without_token)
            .filter(counts)
            .map(Rights::scopes)
            .collect()
    }

    /// Remembers that a user has no password, because Kerberos has proven it.
    pub(super) fn add_principal(&mut self, user: &str) {
        if !self.principals.iter().any(|known| known == user) {
            self.principals.push(user.to_owned());
        }
    }

    /// Remembers a token whose key is not known yet.
    pub(super) fn await_key(&mut self, token: Box<str>) {
        self.awaited = Some(token);
    }

    /// Whether the client has only a token whose key is not known yet. Its requests must not fail for lack of rights.
    pub(super) fn needs_awaited_token(&self) -> bool {
        self.awaited.is_some() && self.tokens.is_empty()
    }

    /// Whether the client has sent a valid token.
    pub(super) fn has_token(&self) -> bool {
        !self.tokens.is_empty()
    }

    pub(super) fn proof(&self, caller: &Caller) -> Proof {
        if self.has_token() {
            Proof::Token
        } else if proves_nothing(caller) {
            Proof::None
        } else {
            // Users of SASL, and the digest of the super user, count as certificates, too.
            Proof::Certificate
        }
    }

    /// Waits until the connection must close, and returns the reason. When the auth file, a key or the registry of
    /// tenants has changed, verifies the credentials again and updates the scopes of the caller.
    pub(super) fn poll_end(
        &mut self,
        published: &Published,
        caller: &mut Arc<Caller>,
        cx: &mut Context<'_>,
    ) -> Poll<&'static str> {
        if self.changes.poll_changed(cx)
            && let Err(reason) = self.use_awaited(published).and_then(|()| self.verify_again(published, caller))
        {
            return Poll::Ready(reason);
        }
        loop {
            ready!(self.next_check.as_mut().poll(cx));
            if let Err(reason) = self.use_awaited(published) {
                return Poll::Ready(reason);
            }
            if self.tokens.iter().any(|token| token.verified.remaining().is_zero()) {
                return Poll::Ready("a token has expired");
            }
            if must_authenticate(caller) {
                return Poll::Ready("the client has not authenticated in time");
            }
            self.schedule_check();
        }
    }

    /// Whether one of the tokens has expired, or was revoked.
    pub(super) fn token_end(&self, published: &Published, caller: &Caller) -> Option<TokenEnd> {
        self.tokens.iter().find_map(|token| {
            match admission::check(published, caller.tenant.as_ref(), Some(&token.verified)) {
                Err(TokenError::Revoked(_)) => Some(TokenEnd::Revoked),
                _ => token.verified.remaining().is_zero().then_some(TokenEnd::Expired),
            }
        })
    }

    /// Replaces an older token by the awaited one if its key is known now. Returns the reason if the connection must
    /// close, because the client has to prove other identities or rights from the start.
    fn use_awaited(&mut self, published: &Published) -> Result<(), &'static str> {
        let Some(text) = self.awaited.take() else { return Ok(()) };
        let verified = match self.authenticator.verify_now(&text, &self.budget) {
            Ok(verified) => admission::narrow(published, verified).map_err(|_error| NO_SINGLE_TENANT)?,
            Err(TokenError::KeysUnavailable(_) | TokenError::Throttled) => {
                self.awaited = Some(text);
                return Ok(());
            }
            // The client goes on with its other tokens.
            Err(_refused) => return Ok(()),
        };
        let is_renewal = |known: &&mut HeldToken| {
            let known = &known.verified;
            known.has_same_identities(&verified)
                && known.rights.scopes() == verified.rights.scopes()
                && known.rights.tenants == verified.rights.tenants
        };
        let Some(renewed) = self.tokens.iter_mut().find(is_renewal) else {
            return Err("the key of a token is known now: the client has to send the token again");
        };
        if verified.expires > renewed.verified.expires {
            *renewed = HeldToken::new(&text, verified);
            self.schedule_check();
        }
        Ok(())
    }

    /// Verifies the tokens with the rules in use, and updates the scopes of the caller. Returns the reason if the
    /// connection must close.
    fn verify_again(&mut self, published: &Published, caller: &mut Arc<Caller>) -> Result<(), &'static str> {
        for token in &mut self.tokens {
            let verified =
                token.verify_again(&self.authenticator).map_err(|_error| "a token is refused by the new rules")?;
            if !verified.has_same_identities(&token.verified) {
                return Err("a token proves other identities than before");
            }
            token.verified = admission::narrow(published, verified).map_err(|_error| NO_SINGLE_TENANT)?;
        }
        if self.has_removed_user(caller) {
            return Err("the user of the client was removed");
        }
        let of_connection = self.authenticator.rights_without_token(&caller.identities);
        let of_tokens = self.tokens.iter().flat_map(|token| &token.verified.rights.tenants);
        let mut tenants = of_tokens.chain(&of_connection.tenants);
        let tenant = caller.tenant.as_ref();
        if tenants.next() != tenant || tenants.any(|other| Some(other) != tenant) {
            return Err("the auth file puts the client into another tenant than before");
        }
        admission::check(published, tenant, None).map_err(|_error| "the tenant was suspended or deleted")?;
        for token in &self.tokens {
            admission::check(published, tenant, Some(&token.verified))
                .map_err(|_error| "a token was revoked, or is for a tenant that the auth file ignores")?;
        }
        let scopes = self.scopes_of(caller);
        if CLOSE_IF_WITHDRAWN.into_iter().any(|scope| caller.scopes.contains(scope) && !scopes.contains(scope)) {
            return Err("the auth file has withdrawn scopes");
        }
        if scopes != caller.scopes {
            set_scopes(Arc::make_mut(caller), scopes);
            self.release_permit(caller);
        }
        Ok(())
    }

    fn schedule_check(&mut self) {
        let remaining = self.tokens.iter().map(|token| token.verified.remaining()).min();
        let delay = remaining.map_or(CHECK_INTERVAL, |remaining| remaining.min(CHECK_INTERVAL));
        self.next_check.as_mut().reset(Instant::now() + delay);
    }

    /// Whether the caller has logged in as a user of SASL that could not log in that way any more.
    fn has_removed_user(&self, caller: &Caller) -> bool {
        let users = self.authenticator.sasl_users();
        let is_user = |name: &String| match &users {
            Some(users) if self.principals.contains(name) => users.kerberos.is_some(),
            Some(users) => users.password(name).is_some(),
            None => false,
        };
        caller.identities.iter().any(|Identity { scheme, id }| scheme == "sasl" && !is_user(id))
    }
}

/// Returns the caller of a new connection, whose identities are its address and those in its certificate.
///
/// # Errors
/// If the auth file puts the certificate into several tenants.
pub(super) fn connection_caller(
    authenticator: &Authenticator,
    identities: Vec<Identity>,
) -> Result<Caller, TokenError> {
    let rights = authenticator.rights_without_token(&identities);
    let tenant = single_tenant(&rights.tenants)?.cloned();
    let mut caller = Caller { tenant, ..Caller::new(identities) };
    set_scopes(&mut caller, rights.scopes());
    Ok(caller)
}

/// Returns the only tenant; `None` without one. Several are an error, because ZooKeeper's clients cannot choose one.
fn single_tenant(tenants: &[TenantName]) -> Result<Option<&TenantName>, TokenError> {
    if tenants.len() > 1 { Err(TokenError::TenantNotChosen(tenants.to_vec())) } else { Ok(tenants.first()) }
}

/// Whether the client has proven nothing, on a server that permits nothing to anonymous callers.
pub(super) fn must_authenticate(caller: &Caller) -> bool {
    caller.scopes.is_empty() && proves_nothing(caller)
}

fn proves_nothing(caller: &Caller) -> bool {
    caller.identities.iter().all(|identity| matches!(identity.scheme.as_str(), "ip" | "digest"))
}

/// Returns the caller for requests about the client's session, always with the scope that these requests need: the
/// protocol opens a session before the client can authenticate.
pub(super) fn session_caller(caller: &Arc<Caller>) -> Arc<Caller> {
    if caller.scopes.contains(Scopes::ZNODE_READ) {
        return Arc::clone(caller);
    }
    let scopes = caller.scopes.union(Scopes::ZNODE_READ);
    Arc::new(Caller { scopes, ..Caller::clone(caller) })
}

/// As [`session_caller`], for the handshake and the pings. A client gets time to authenticate only for a new session.
pub(super) fn keep_alive_caller(caller: &Arc<Caller>, is_resumed: bool) -> Arc<Caller> {
    if is_resumed && caller.scopes.is_empty() { Arc::clone(caller) } else { session_caller(caller) }
}

/// Whether `known` proves all that `token` proves, for at least as long.
fn covers(known: &VerifiedToken, token: &VerifiedToken) -> bool {
    known.expires >= token.expires
        && known.rights.tenants == token.rights.tenants
        && known.rights.scopes().contains(token.rights.scopes())
        && token.identities.iter().all(|identity| known.identities.contains(identity))
}

#[cfg(test)]
mod tests;
