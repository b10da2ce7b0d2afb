//! `Grants`: the rights that the auth file gives to identities, besides those in their tokens.

use std::collections::HashMap;

use quorate_types::{Identity, Scopes, TenantName};

/// What one identity gets, or all identities of a caller together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Grant {
    pub(super) scopes: Scopes,
    /// Replaces the tenants in a token. Empty for a caller without a tenant; `None` changes nothing.
    pub(super) tenants: Option<Vec<TenantName>>,
}

impl Grant {
    const NONE: Grant = Grant { scopes: Scopes::NONE, tenants: None };

    /// Adds another grant. An empty list of tenants takes precedence over other lists.
    fn add(&mut self, other: &Grant) {
        self.scopes = self.scopes.union(other.scopes);
        let Some(added) = &other.tenants else { return };
        let tenants = self.tenants.get_or_insert_with(|| added.clone());
        if added.is_empty() {
            tenants.clear();
        } else if !tenants.is_empty() {
            tenants.extend_from_slice(added);
            tenants.sort_unstable();
            tenants.dedup();
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Grants(HashMap<Identity, Grant>);

impl Grants {
    pub(super) fn add(&mut self, identity: Identity, grant: &Grant) {
        self.0.entry(identity).or_insert(Grant::NONE).add(grant);
    }

    pub(super) fn has(&self, identity: &Identity) -> bool {
        self.0.contains_key(identity)
    }

    /// Whether a grant puts callers into this tenant.
    pub(super) fn name(&self, tenant: &TenantName) -> bool {
        self.0.values().any(|grant| grant.tenants.as_ref().is_some_and(|tenants| tenants.contains(tenant)))
    }

    /// Returns what a caller with these identities gets.
    pub(super) fn of<'a>(&self, identities: impl IntoIterator<Item = &'a Identity>) -> Grant {
        let mut total = Grant::NONE;
        identities.into_iter().filter_map(|identity| self.0.get(identity)).for_each(|grant| total.add(grant));
        total
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grants_of_all_identities_add_up() {
        let identity = |id: &str| Identity { scheme: "role".to_owned(), id: id.to_owned() };
        let names = |names: &[&str]| names.iter().map(|name| TenantName::new(name).unwrap()).collect::<Vec<_>>();
        let mut grants = Grants::default();
        for (id, scopes, tenants) in [
            ("a/reader", Scopes::CLUSTER_READ, None),
            ("a/shop", Scopes::NONE, Some(names(&["shop"]))),
            ("a/bank", Scopes::NONE, Some(names(&["bank"]))),
            ("a/operator", Scopes::CLUSTER_ADMIN, Some(Vec::new())),
        ] {
            grants.add(identity(id), &Grant { scopes, tenants });
        }
        for (ids, scopes, tenants) in [
            (&["a/other"][..], Scopes::NONE, None),
            (&["a/reader", "a/shop"][..], Scopes::CLUSTER_READ, Some(names(&["shop"]))),
            (&["a/shop", "a/bank", "a/shop"][..], Scopes::NONE, Some(names(&["bank", "shop"]))),
            (&["a/shop", "a/operator", "a/bank"][..], Scopes::CLUSTER_ADMIN, Some(Vec::new())),
            (&["a/operator", "a/shop"][..], Scopes::CLUSTER_ADMIN, Some(Vec::new())),
        ] {
            let identities: Vec<Identity> = ids.iter().map(|id| identity(id)).collect();
            assert_eq!(grants.of(&identities), Grant { scopes, tenants }, "{ids:?}");
        }
    }
}
