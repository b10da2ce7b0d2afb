//! `Grants`: the rights that the auth file gives to identities, besides those in their tokens.

use std::collections::HashMap;
use std::sync::Arc;

use quorate_types::{Identity, Scopes, TenantName};

/// One `[[grant]]` of the auth file.
#[derive(Debug, PartialEq, Eq)]
pub struct Grant {
    pub to: Identity,
    pub scopes: Scopes,
    pub placement: Placement,
}

/// Where a grant puts its callers.
#[derive(Debug, PartialEq, Eq)]
pub enum Placement {
    Unchanged,
    /// Outside of all tenants, even if the token or other grants name some.
    Outside,
    /// Into this tenant instead of those in the token.
    In(TenantName),
}

impl Grant {
    pub fn tenant(&self) -> Option<&TenantName> {
        match &self.placement {
            Placement::In(tenant) => Some(tenant),
            Placement::Unchanged | Placement::Outside => None,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Grants(HashMap<Identity, Vec<Arc<Grant>>>);

impl Grants {
    pub(super) fn add(&mut self, grant: Grant) {
        self.0.entry(grant.to.clone()).or_default().push(Arc::new(grant));
    }

    /// Whether a grant puts callers into this tenant.
    pub(super) fn name(&self, tenant: &TenantName) -> bool {
        self.0.values().flatten().any(|grant| grant.tenant() == Some(tenant))
    }

    /// Returns the grants of a caller with these identities.
    pub(super) fn of<'a>(&self, identities: impl IntoIterator<Item = &'a Identity>) -> Vec<Arc<Grant>> {
        identities.into_iter().filter_map(|identity| self.0.get(identity)).flatten().cloned().collect()
    }
}
