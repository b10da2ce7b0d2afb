//! Whether a caller is served: its tenant is active, and its token is not revoked.

use std::sync::Arc;
use std::time::Duration;

use quorate_auth::{TokenError, VerifiedToken, tenant};
use quorate_types::{Caller, LocalOp, Request, TenantName};

use crate::inbox::Inbox;
use crate::published::Published;

/// Maximum time until this server has the latest registry of tenants.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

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
    let deadline_ms = inbox.deadline_ms(SYNC_TIMEOUT);
    let sync = Request { deadline_ms, ..Request::new(LocalOp::Sync, Arc::new(Caller::server())) };
    // Boxed, so that the future of each call needs no space for this rare request.
    match Box::pin(inbox.call(sync)).await.response {
        Ok(_) => {
            check(published, tenant, token)?;
            token.into_iter().for_each(VerifiedToken::end_uncertainty);
            Ok(())
        }
        Err(error) => {
            tracing::debug!(tenant = %unknown, %error, "cannot read the latest registry of tenants");
            Err(TokenError::TenantUncertain(unknown))
        }
    }
}
