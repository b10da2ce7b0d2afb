//! Whether a caller is served: its tenant is active, and its token is not revoked.

use std::sync::Arc;
use std::time::Duration;

use quorate_auth::{Rights, TokenError, VerifiedToken, tenant};
use quorate_types::{Caller, LocalOp, Request, TenantName};

use crate::inbox::Inbox;
use crate::published::Published;

/// Maximum time until this server has the latest registry of tenants.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the tenant that a caller uses: see [`tenant::choose`].
pub fn choose<'a>(
    published: &Published,
    rights: &'a Rights,
    requested: Option<&'a str>,
) -> Result<Option<&'a str>, TokenError> {
    tenant::choose(&rights.tenants, rights.scopes(), requested, || published.tenants())
}

/// Returns a token for a caller that cannot choose a tenant: it has at most one. See [`tenant::find_only`].
pub fn narrow(published: &Published, token: Arc<VerifiedToken>) -> Result<Arc<VerifiedToken>, TokenError> {
    let token = token.compared_with(|| published.tenants());
    match tenant::find_only(&token.rights.tenants, || published.tenants())? {
        Some(only) if token.rights.tenants.len() > 1 => Ok(Arc::new(token.only_in(only))),
        Some(_) | None => Ok(token),
    }
}

/// Waits for the latest registry if a caller has several names, of which this server knows none as a tenant: another
/// server may have just created one.
pub async fn await_tenants(inbox: &Inbox, published: &Published, tenants: &[TenantName]) -> Result<(), TokenError> {
    match tenant::find_only(tenants, || published.tenants()) {
        Err(TokenError::UnknownTenants(_)) => await_registry(inbox, tenants[0].clone()).await,
        Ok(_) | Err(_) => Ok(()),
    }
}

/// Decides by this server's copy of the registry.
pub fn check(
    published: &Published,
    tenant: Option<&TenantName>,
    token: Option<&VerifiedToken>,
) -> Result<(), TokenError> {
    tenant::check(published.tenants().as_deref(), tenant, token)
}

/// As [`check`]. If the tenant is unknown, waits for the latest registry and checks again, because another server may
/// have just created the tenant. For the same reason, waits once for each token with an
/// [uncertain tenant](VerifiedToken::uncertain_tenant).
pub async fn check_latest(
    inbox: &Inbox,
    published: &Published,
    tenant: Option<&TenantName>,
    token: Option<&VerifiedToken>,
) -> Result<(), TokenError> {
    let unknown = match (check(published, tenant, token), token.and_then(VerifiedToken::uncertain_tenant)) {
        (Err(TokenError::UnknownTenant(name)), _) => name,
        (Ok(()), Some(name)) => name.clone(),
        (checked, _) => return checked,
    };
    await_registry(inbox, unknown).await?;
    check(published, tenant, token)?;
    if let Some(token) = token {
        token.end_uncertainty();
    }
    Ok(())
}

/// Waits until this server has the latest registry, which may have the tenant `unknown`.
async fn await_registry(inbox: &Inbox, unknown: TenantName) -> Result<(), TokenError> {
    let deadline_ms = inbox.deadline_ms(SYNC_TIMEOUT);
    let sync = Request { deadline_ms, ..Request::new(LocalOp::Sync, Arc::new(Caller::server())) };
    // Boxed, so that the future of each call needs no space for this rare request.
    Box::pin(inbox.call(sync)).await.response.map(drop).map_err(|error| {
        tracing::debug!(tenant = %unknown, %error, "cannot read the latest registry of tenants");
        TokenError::TenantUncertain(unknown)
    })
}
