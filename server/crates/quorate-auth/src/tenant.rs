//! The tenant of a caller: which one the caller uses, and whether it is served.
//!
//! A token that was minted for a tenant never acts outside of it, even if the auth file does not say where tokens name
//! their tenant: see [`IgnoredTenants`].

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_tree::Tenants;
use quorate_types::{Scopes, TenantName, TenantState};

use super::{Rights, TokenError, VerifiedToken};
use crate::tokens::claims;

/// Maximum number of tenants that an error lists. Their names have to fit into the metadata of a gRPC status.
const LISTED_MAX: usize = 32;

/// Tenants in a token whose caller the auth file puts into no tenant. They are read where `quorate token mint` writes
/// them. The token is refused if one of them is registered, also if it is suspended or deleted. Otherwise the claim has
/// another meaning to the issuer.
#[derive(Debug, Default)]
pub struct IgnoredTenants {
    names: Vec<TenantName>,
    /// Whether none of them was in the latest registry. Later ones are announced by
    /// [`Authenticator::announce_registry`](super::Authenticator::announce_registry).
    are_unknown: AtomicBool,
}

impl IgnoredTenants {
    pub(super) fn new(names: Vec<TenantName>) -> IgnoredTenants {
        IgnoredTenants { names, are_unknown: AtomicBool::new(false) }
    }

    pub(super) fn names(&self) -> &[TenantName] {
        &self.names
    }

    fn registered(&self, registry: &Tenants) -> Option<&TenantName> {
        self.names.iter().find(|name| registry.get(name).is_some())
    }
}

impl VerifiedToken {
    /// Returns this token for one of its tenants alone.
    #[must_use]
    pub fn only_in(&self, tenant: &TenantName) -> VerifiedToken {
        self.with(Rights { tenants: vec![tenant.clone()], ..self.rights.clone() })
    }

    /// A grant may map a group or an organization to a tenant of another name. If the token names no real tenant, its
    /// scope `tenant:admin` can only be meant for those of its grants.
    #[must_use]
    pub fn compared_with(self: Arc<Self>, registry: impl FnOnce() -> Option<Arc<Tenants>>) -> Arc<VerifiedToken> {
        let Rights { tenants, administered, .. } = &self.rights;
        let Some(registry) = (!administered.is_empty()).then(registry).flatten() else { return self };
        let has_any = |names: &[TenantName]| names.iter().any(|name| registry.get(name).is_some());
        // A registry without the caller's tenants is not the latest.
        if has_any(administered) || !has_any(tenants) {
            return self;
        }
        Arc::new(self.with(Rights { administered: Vec::new(), ..self.rights.clone() }))
    }

    fn with(&self, rights: Rights) -> VerifiedToken {
        VerifiedToken {
            identities: self.identities.clone(),
            replaced_subject: self.replaced_subject.clone(),
            rights,
            ignored_tenants: IgnoredTenants::default(),
            usage: self.usage.clone(),
            ..*self
        }
    }

    /// Returns an ignored tenant that may be registered, although this server's registry does not have it.
    pub fn uncertain_tenant(&self) -> Option<&TenantName> {
        let IgnoredTenants { names, are_unknown } = &self.ignored_tenants;
        if are_unknown.load(Ordering::Relaxed) { None } else { names.first() }
    }

    /// Notes that the latest registry has none of the ignored tenants.
    pub fn end_uncertainty(&self) {
        self.ignored_tenants.are_unknown.store(true, Ordering::Relaxed);
    }
}

/// Returns the tenant that a caller uses. `tenants` are the caller's own, and `requested` is its choice. With
/// the scope `super` and no tenant of its own, it can choose any tenant. `registry` is called only if the names alone do
/// not decide.
pub fn choose<'a>(
    tenants: &'a [TenantName],
    scopes: Scopes,
    requested: Option<&'a str>,
    registry: impl FnOnce() -> Option<Arc<Tenants>>,
) -> Result<Option<&'a str>, TokenError> {
    match requested {
        None => Ok(find_only(tenants, registry)?.map(TenantName::as_str)),
        Some(name) if may_choose(tenants, scopes, name) => Ok(requested),
        Some(_) => Err(TokenError::OtherTenant(list(existing(tenants, registry().as_deref())))),
    }
}

/// Returns the tenant of a caller that chooses none. Of several names, those that no tenant has do not count.
pub fn find_only(
    tenants: &[TenantName],
    registry: impl FnOnce() -> Option<Arc<Tenants>>,
) -> Result<Option<&TenantName>, TokenError> {
    if tenants.len() <= 1 {
        return Ok(tenants.first());
    }
    let registry = registry();
    let mut found = existing(tenants, registry.as_deref());
    match (found.next(), found.next()) {
        (None, _) => Err(TokenError::UnknownTenants(list(tenants.iter()))),
        (only, None) => Ok(only),
        (Some(_), Some(_)) => Err(TokenError::TenantNotChosen(list(existing(tenants, registry.as_deref())))),
    }
}

/// Whether a caller with these tenants and scopes may still use the tenant that it has chosen before.
pub(crate) fn keeps_choice(tenants: &[TenantName], scopes: Scopes, chosen: Option<&TenantName>) -> bool {
    chosen.map_or(tenants.is_empty(), |name| may_choose(tenants, scopes, name.as_str()))
}

fn may_choose(tenants: &[TenantName], scopes: Scopes, name: &str) -> bool {
    tenants.iter().any(|tenant| tenant.as_str() == name) || tenants.is_empty() && scopes.contains(Scopes::SUPER)
}

/// Returns those of the names that a tenant has. A suspended tenant counts, or its members would move to another one.
fn existing<'a>(names: &'a [TenantName], registry: Option<&Tenants>) -> impl Iterator<Item = &'a TenantName> {
    names.iter().filter(move |name| {
        let state = registry.and_then(|registry| registry.get(name)).map(|record| record.state);
        matches!(state, Some(TenantState::Active | TenantState::Suspended))
    })
}

fn list<'a>(names: impl Iterator<Item = &'a TenantName>) -> Vec<TenantName> {
    names.take(LISTED_MAX).cloned().collect()
}

/// Checks by this server's registry, if it has one, that the tenant is active, and that the token is not revoked.
pub fn check(
    registry: Option<&Tenants>,
    tenant: Option<&TenantName>,
    token: Option<&VerifiedToken>,
) -> Result<(), TokenError> {
    if let Some(name) = tenant {
        let record = registry.and_then(|registry| registry.get(name));
        match record.map(|record| record.state) {
            Some(TenantState::Active) => {}
            Some(TenantState::Suspended) => return Err(TokenError::TenantSuspended(name.clone())),
            Some(TenantState::Deleting | TenantState::Deleted) | None => {
                return Err(TokenError::UnknownTenant(name.clone()));
            }
        }
    }
    if let Some(token) = token
        && let Some(name) = registry.and_then(|registry| token.ignored_tenants.registered(registry))
    {
        return Err(TokenError::TenantIgnored(name.clone(), token.issuer().to_owned()));
    }
    token.map_or(Ok(()), |token| admit(registry, tenant, token))
}

/// Checks that a token is not revoked, and records its use.
fn admit(registry: Option<&Tenants>, tenant: Option<&TenantName>, token: &VerifiedToken) -> Result<(), TokenError> {
    // Revoking the tokens of a tenant does not affect the super user, whose token names no tenant.
    let tenant = if token.rights.tenants.is_empty() { None } else { tenant };
    let mut subjects = std::iter::once(token.subject()).chain(token.replaced_subject.as_deref());
    if registry.is_some_and(|registry| subjects.any(|subject| registry.is_revoked(tenant, subject, token.issued_s))) {
        if let Some(usage) = &token.usage {
            usage.record_revocation();
        }
        return Err(TokenError::Revoked(token.subject().to_owned()));
    }
    let Some(usage) = &token.usage else { return Ok(()) };
    let now_s = claims::now();
    if registry.is_some_and(|registry| registry.is_too_old(tenant, token.issued_s, now_s)) {
        let reason = "it is valid for more than 7 days, and is older than its tenant, or than a revocation that the \
                      servers may have forgotten: get a new one";
        return Err(TokenError::Invalid(reason.to_owned()));
    }
    usage.record_admission(now_s);
    Ok(())
}
