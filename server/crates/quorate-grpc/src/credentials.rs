//! Authentication: who makes a call, in which tenant, and what the caller may request.
//!
//! A call with a token has the identities and the rights of the token alone. A call without a token has the identities
//! of its connection, or none if a gateway passes the call on for a client. A call without a token can also have a name
//! and a password, which add an identity of the scheme `digest`. Any client can invent a name and a password, so only
//! those of the super user give rights.

use std::collections::VecDeque;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use http::{HeaderMap, HeaderName};
use quorate_auth::{
    Authenticator, Digests, HeaderError, HeldToken, Rights, RuleListener, TokenError, VerificationBudget,
    VerifiedToken, basic_credentials, bearer_token, requested_tenant, set_scopes,
};
use quorate_net::log_rate_limiter::LogRateLimiter;
use quorate_runtime::admission;
use quorate_runtime::handles::Handles;
use quorate_runtime::telemetry::metrics::Metrics;
use quorate_runtime::telemetry::metrics::callers::Proof;
use quorate_sync::Mutex;
use quorate_tree::describe_grant;
use quorate_types::{Caller, Code, Error, Identity, Origin, Scopes, TenantName, TokenEnd};
use tonic::Status;

use super::api::api_name;
use super::error;

/// Header that marks the calls that a gateway passes on for its clients, if it relies on the servers to verify tokens.
/// A server without an auth file refuses them.
pub(super) const FORWARDED: HeaderName = HeaderName::from_static("quorate-forwarded");

/// Header that marks the calls of a gateway's clients for servers with and without an auth file.
const PROXIED: HeaderName = HeaderName::from_static("quorate-proxied");

/// Header with the address of such a client. The options of a request are not read if its credentials are refused.
const FORWARDED_FOR: HeaderName = HeaderName::from_static("quorate-forwarded-for");

/// Maximum number of [`Caller`]s with a token that a connection stores. A gateway may send the calls of several callers
/// on one connection.
const CALLERS_MAX: usize = 8;

/// The caller of one call.
pub(super) struct Credentials {
    pub(super) caller: Arc<Caller>,
    /// Proves the identities of the caller. `None` for a call without a token.
    pub(super) token: Option<Arc<VerifiedToken>>,
}

impl Credentials {
    pub(super) fn without_token(caller: Arc<Caller>) -> Credentials {
        Credentials { caller, token: None }
    }

    pub(super) fn proof(&self) -> Proof {
        let proves_nothing = |identity: &Identity| matches!(identity.scheme.as_str(), "ip" | "digest");
        match self.token {
            Some(_) => Proof::Token,
            None if self.caller.identities.iter().all(proves_nothing) => Proof::None,
            // The password of the super user counts as a certificate, as in the ZooKeeper API.
            None => Proof::Certificate,
        }
    }
}

/// Why a call is refused, or a stream ends, because of its caller's credentials.
#[derive(Clone, Debug, thiserror::Error)]
pub(super) enum CredentialError {
    #[error("this server requires a token: send it in the header `authorization: Bearer TOKEN`")]
    Missing,
    /// With the description of a grant.
    #[error("your certificate has no scope: send a token, or have an operator add {0}")]
    NotGranted(String),
    #[error(transparent)]
    Header(#[from] HeaderError),
    #[error(transparent)]
    Token(#[from] TokenError),
    #[error("the newer token is for another caller than this stream: open another stream with it")]
    OtherCaller,
    #[error("the rights of the caller have changed since this stream was opened: open it again")]
    OtherRights,
}

impl CredentialError {
    pub(super) fn token_end(&self) -> Option<TokenEnd> {
        match self {
            CredentialError::Token(TokenError::Expired) => Some(TokenEnd::Expired),
            CredentialError::Token(TokenError::Revoked(_)) => Some(TokenEnd::Revoked),
            _ => None,
        }
    }

    pub(super) fn to_error(&self) -> Error {
        let code = match self {
            CredentialError::Token(refused) => refused.code(),
            CredentialError::Missing | CredentialError::Header(_) | CredentialError::OtherCaller => Code::AuthFailed,
            CredentialError::NotGranted(_) => Code::NoAuth,
            CredentialError::OtherRights => Code::Unavailable,
        };
        Error::new(code, self.to_string())
    }

    /// See [`TokenError::name`].
    pub(super) fn name(&self) -> Option<&'static str> {
        match self {
            CredentialError::Token(refused) => refused.name(),
            CredentialError::Missing
            | CredentialError::NotGranted(_)
            | CredentialError::Header(_)
            | CredentialError::OtherCaller
            | CredentialError::OtherRights => None,
        }
    }

    /// Returns the reason in metrics and in the audit log.
    fn reason(&self) -> &'static str {
        match self {
            CredentialError::Missing | CredentialError::NotGranted(_) => "missing",
            CredentialError::Header(_) => "malformed",
            CredentialError::Token(refused) => refused.reason(),
            CredentialError::OtherCaller => "other_caller",
            CredentialError::OtherRights => "other_rights",
        }
    }
}

/// What the connections of an API share for authentication. Only exists on servers with an auth file.
pub(super) struct Authentication {
    authenticator: Authenticator,
    digests: Digests,
    handles: Arc<Handles>,
    log_limiter: LogRateLimiter,
}

impl Authentication {
    pub(super) fn new(authenticator: Authenticator, digests: Digests, handles: Arc<Handles>) -> Authentication {
        // Registers the metrics, so that they exist before the first call.
        handles.metrics.callers();
        Authentication { authenticator, digests, handles, log_limiter: LogRateLimiter::about_clients() }
    }
}

/// Authenticates the calls of one connection.
pub(super) struct CallAuthenticator {
    shared: Arc<Authentication>,
    /// Address of the client; `None` within the process.
    peer: Option<SocketAddr>,
    /// Identities of the client: its address, and those in its certificate.
    identities: Vec<Identity>,
    budget: VerificationBudget,
    /// For the calls that a gateway passes on for its clients.
    gateway_budget: VerificationBudget,
    known: Mutex<KnownCallers>,
}

/// Callers of earlier calls, so that a call rarely allocates one.
struct KnownCallers {
    /// The client of the connection.
    client: Arc<Caller>,
    /// The caller of a forwarded call without a token: the client of the connection is a gateway.
    forwarded: Arc<Caller>,
    /// In the order of their first calls. A token can have several callers, in different tenants.
    by_token: VecDeque<(Arc<VerifiedToken>, Arc<Caller>)>,
    /// Whether a call without any proof was logged.
    is_unproven_logged: bool,
}

impl CallAuthenticator {
    pub(super) fn new(shared: Arc<Authentication>, peer: Option<SocketAddr>, client: Arc<Caller>) -> CallAuthenticator {
        let identities = client.identities.clone();
        let known = KnownCallers {
            client,
            forwarded: Arc::new(Caller::anonymous()),
            by_token: VecDeque::new(),
            is_unproven_logged: false,
        };
        CallAuthenticator {
            shared,
            peer,
            identities,
            budget: VerificationBudget::default(),
            gateway_budget: VerificationBudget::for_gateway(),
            known: Mutex::new(known),
        }
    }

    /// Returns the caller of a call with these headers.
    pub(super) async fn authenticate(&self, headers: &HeaderMap) -> Result<Credentials, Status> {
        match self.try_authenticate(headers).await {
            Ok(credentials) => {
                self.metrics().callers().count_call(credentials.proof());
                Ok(credentials)
            }
            Err(refused) => {
                self.report_refused(&refused, forwarded_for(headers));
                Err(error::unauthenticated(&refused))
            }
        }
    }

    async fn try_authenticate(&self, headers: &HeaderMap) -> Result<Credentials, CredentialError> {
        let is_forwarded = is_forwarded(headers);
        let requested = requested_tenant(headers)?;
        let credentials = if let Some(password) = basic_credentials(headers) {
            self.with_password(&password, is_forwarded, requested)?
        } else if let Some(token) = bearer_token(headers)? {
            let budget = if is_forwarded { &self.gateway_budget } else { &self.budget };
            let token = self.shared.authenticator.verify(token, budget).await?;
            if requested.is_none() {
                let Handles { inbox, published, .. } = &*self.shared.handles;
                admission::await_tenants(inbox, published, &token.rights.tenants).await?;
            }
            self.credentials_of(self.compare(token), requested)?
        } else {
            self.without_token(is_forwarded, requested)?
        };
        let Credentials { caller, token } = &credentials;
        admission::check_latest(
            &self.shared.handles.inbox,
            &self.shared.handles.published,
            caller.tenant.as_ref(),
            token.as_deref(),
        )
        .await?;
        Ok(credentials)
    }

    /// Verifies a newer token that a client has sent on a stream.
    pub(super) fn verify_newer(&self, token: &str) -> Result<Arc<VerifiedToken>, TokenError> {
        self.shared.authenticator.verify_now(token, &self.budget).map(|token| self.compare(token))
    }

    /// Verifies the token of an open stream again.
    pub(super) fn verify_again(&self, token: &HeldToken) -> Result<Arc<VerifiedToken>, TokenError> {
        token.verify_again(&self.shared.authenticator).map(|token| self.compare(token))
    }

    fn compare(&self, token: Arc<VerifiedToken>) -> Arc<VerifiedToken> {
        token.compared_with(|| self.shared.handles.published.tenants())
    }

    /// Returns a listener for changes of the rules. After each one, an open stream verifies its credentials again.
    pub(super) fn listen_for_changes(&self) -> RuleListener {
        self.shared.authenticator.listen_for_changes()
    }

    /// Checks that the tenant of an open stream is active, and its token not revoked.
    pub(super) fn check_registry(&self, caller: &Caller, token: Option<&VerifiedToken>) -> Result<(), TokenError> {
        admission::check(&self.shared.handles.published, caller.tenant.as_ref(), token)
    }

    /// Returns the rights that these identities give to a caller without a token.
    ///
    /// # Errors
    /// If they give no scope. The super user needs none.
    pub(super) fn rights_without_token(&self, identities: &[Identity]) -> Result<Rights, CredentialError> {
        let rights = self.shared.authenticator.rights_without_token(identities);
        let is_super = identities.iter().any(|identity| identity.scheme == "super");
        // A caller in several tenants has its scopes once it has chosen one.
        let has_scope = !rights.scopes().is_empty() || rights.grants.iter().any(|grant| !grant.scopes.is_empty());
        if has_scope || is_super {
            return Ok(rights);
        }
        Err(describe_grant(identities, Scopes::ZNODES).map_or(CredentialError::Missing, CredentialError::NotGranted))
    }

    pub(super) fn auth_file(&self) -> &Authenticator {
        &self.shared.authenticator
    }

    pub(super) fn metrics(&self) -> &Metrics {
        &self.shared.handles.metrics
    }

    /// Counts and logs refused credentials.
    pub(super) fn report_refused(&self, refused: &CredentialError, forwarded_for: Option<IpAddr>) {
        let reason = refused.reason();
        self.metrics().callers().count_refused(reason);
        if let Some(audit) = &self.shared.handles.audit {
            let origin = Origin { forwarded_for, ..Origin::new(api_name(self.peer), self.peer) };
            let subject = if let CredentialError::Token(error) = refused { error.subject() } else { None };
            audit.record_refused(origin, refused.to_error().code(), reason, subject);
        }
        if self.allow_log(reason) {
            tracing::info!(client = ?self.peer, ?forwarded_for, error = %refused, "credentials refused");
        }
    }

    /// Returns whether to log this message about the client now. Repeated messages are suppressed.
    fn allow_log(&self, message: &str) -> bool {
        let client = self.peer.map(|peer| peer.ip());
        self.shared.log_limiter.allow(format!("{client:?} {message}"), Instant::now())
    }

    /// `requested` is the tenant that the caller has chosen.
    fn credentials_of(
        &self,
        token: Arc<VerifiedToken>,
        requested: Option<&str>,
    ) -> Result<Credentials, CredentialError> {
        let tenant = admission::choose(&self.shared.handles.published, &token.rights, requested)?;
        let mut known = self.known.lock();
        let found =
            known.by_token.iter().find(|(earlier, caller)| Arc::ptr_eq(earlier, &token) && is_in(caller, tenant));
        let caller = match found {
            Some((_, caller)) => Arc::clone(caller),
            None => {
                let identities = token.identities.clone();
                let scopes = token.rights.scopes_in(tenant);
                let caller = Arc::new(Caller { identities, scopes, tenant: parse_tenant(tenant)? });
                if known.by_token.len() == CALLERS_MAX {
                    known.by_token.pop_front();
                }
                known.by_token.push_back((Arc::clone(&token), Arc::clone(&caller)));
                caller
            }
        };
        Ok(Credentials { caller, token: Some(token) })
    }

    /// `password` is `NAME:PASSWORD`.
    fn with_password(
        &self,
        password: &str,
        is_forwarded: bool,
        requested: Option<&str>,
    ) -> Result<Credentials, CredentialError> {
        let mut identities = if is_forwarded { Vec::new() } else { self.identities.clone() };
        identities.extend(self.shared.digests.identities(password));
        let rights = self.rights_without_token(&identities)?;
        let tenant = admission::choose(&self.shared.handles.published, &rights, requested)?;
        let mut caller = Caller { tenant: parse_tenant(tenant)?, ..Caller::new(identities) };
        set_scopes(&mut caller, rights.scopes_in(tenant));
        Ok(Credentials::without_token(Arc::new(caller)))
    }

    fn without_token(&self, is_forwarded: bool, requested: Option<&str>) -> Result<Credentials, CredentialError> {
        let identities: &[Identity] = if is_forwarded { &[] } else { &self.identities };
        let rights = self.rights_without_token(identities)?;
        let tenant = admission::choose(&self.shared.handles.published, &rights, requested)?;
        let scopes = rights.scopes_in(tenant);
        let mut known = self.known.lock();
        let caller = if is_forwarded { &mut known.forwarded } else { &mut known.client };
        // The rights change with the auth file.
        if caller.scopes != scopes || !is_in(caller, tenant) {
            let mut changed = Caller { tenant: parse_tenant(tenant)?, ..Caller::new(identities.to_vec()) };
            set_scopes(&mut changed, scopes);
            *caller = Arc::new(changed);
        }
        let credentials = Credentials::without_token(Arc::clone(caller));
        let is_first_unproven =
            credentials.proof() == Proof::None && !std::mem::replace(&mut known.is_unproven_logged, true);
        drop(known);
        if is_first_unproven && self.allow_log("unproven") {
            tracing::info!(client = ?self.peer, is_forwarded, "caller without a token or a certificate");
        }
        Ok(credentials)
    }
}

/// Whether a gateway makes the call for a client, who then has none of the identities of the connection.
pub(super) fn is_forwarded(headers: &HeaderMap) -> bool {
    headers.contains_key(FORWARDED) || headers.contains_key(PROXIED)
}

/// Returns the address of a gateway's client. It proves nothing.
pub(super) fn forwarded_for(headers: &HeaderMap) -> Option<IpAddr> {
    headers.get(FORWARDED_FOR)?.to_str().ok()?.parse().ok()
}

/// Whether this is the caller's tenant; `None` for no tenant.
fn is_in(caller: &Caller, tenant: Option<&str>) -> bool {
    caller.tenant.as_ref().map(TenantName::as_str) == tenant
}

fn parse_tenant(name: Option<&str>) -> Result<Option<TenantName>, HeaderError> {
    name.map(TenantName::new).transpose().map_err(|_| HeaderError::InvalidTenant)
}
