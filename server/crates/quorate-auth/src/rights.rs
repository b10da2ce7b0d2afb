//! `Rights`: the tenants of a caller, and its scopes in each of them.
//!
//! Invariant: the scopes of a grant that names a tenant count only there. So grants are never added up in advance.

use std::sync::Arc;

use quorate_types::{Caller, Scopes, TenantName};

use crate::grants::{Grant, Placement};
use crate::tenant;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rights {
    /// The scopes of the token, or those that the caller has without one.
    pub own: Scopes,
    pub grants: Vec<Arc<Grant>>,
    /// The tenants of the caller, who uses one at a time. Empty for a caller without a tenant. These may be the names of
    /// the caller's groups, of which only some are registered as tenants.
    pub tenants: Vec<TenantName>,
    /// The tenants that a token with the scope `tenant:admin` names, if grants have replaced them. Unless this is empty,
    /// the token makes its caller the administrator of no other tenant.
    pub(crate) administered: Vec<TenantName>,
}

impl Rights {
    /// The caller is in the tenants of its grants.
    #[must_use]
    pub fn new(own: Scopes, grants: Vec<Arc<Grant>>) -> Rights {
        let mut tenants: Vec<TenantName> = grants.iter().filter_map(|grant| grant.tenant()).cloned().collect();
        if grants.iter().any(|grant| grant.placement == Placement::Outside) {
            tenants.clear();
        }
        tenants.sort_unstable();
        tenants.dedup();
        Rights { own, grants, tenants, administered: Vec::new() }
    }

    /// Whether the grants replace the tenants in the caller's token.
    pub(crate) fn is_placed_by_grant(&self) -> bool {
        self.grants.iter().any(|grant| grant.placement != Placement::Unchanged)
    }

    /// Whether the scopes of one of the caller's grants count while it uses this tenant.
    #[must_use]
    pub fn counts(&self, grant: &Grant, tenant: Option<&str>) -> bool {
        grant.tenant().is_none_or(|only| Some(only.as_str()) == tenant && !self.tenants.is_empty())
    }

    /// The scopes of the caller while it uses this tenant.
    #[must_use]
    pub fn scopes_in(&self, tenant: Option<&str>) -> Scopes {
        let granted = self.grants.iter().filter(|grant| self.counts(grant, tenant));
        let is_own = self.administered.is_empty() || self.administered.iter().any(|name| Some(name.as_str()) == tenant);
        let own = if is_own { self.own } else { self.own.intersection(Scopes::ZNODES) };
        let scopes = granted.fold(own, |scopes, grant| scopes.union(grant.scopes));
        if self.tenants.is_empty() { scopes } else { scopes.intersection(Scopes::OF_TENANTS) }
    }

    /// The scopes of the caller before it has chosen among several tenants.
    #[must_use]
    pub fn scopes(&self) -> Scopes {
        let only_tenant = if self.tenants.len() == 1 { self.tenants.first() } else { None };
        self.scopes_in(only_tenant.map(TenantName::as_str))
    }

    /// Whether a caller that was made from earlier rights may still use its tenant.
    #[must_use]
    pub fn keep_tenant_of(&self, caller: &Caller) -> bool {
        tenant::keeps_choice(&self.tenants, self.scopes(), caller.tenant.as_ref())
    }

    /// Whether such a caller also has the same scopes there.
    #[must_use]
    pub fn are_those_of(&self, caller: &Caller) -> bool {
        self.keep_tenant_of(caller) && self.scopes_in(caller.tenant.as_ref().map(TenantName::as_str)) == caller.scopes
    }
}
