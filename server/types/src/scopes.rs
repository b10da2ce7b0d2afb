//! Scopes: what a caller may request at all. The ACL of each znode decides the rest.

use core::fmt;

/// A set of scopes.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Scopes(u8);

impl Scopes {
    pub const NONE: Scopes = Scopes(0);
    /// Reads, watches, sessions.
    pub const ZNODE_READ: Scopes = Scopes(1);
    /// Changes of znodes.
    pub const ZNODE_WRITE: Scopes = Scopes(2);
    /// Status, members, metrics.
    pub const CLUSTER_READ: Scopes = Scopes(4);
    /// Members, leadership, backups, tenants.
    pub const CLUSTER_ADMIN: Scopes = Scopes(8);
    /// Everything, regardless of ACLs.
    pub const SUPER: Scopes = Scopes(16);
    /// Everything within the caller's tenant, regardless of ACLs, and revoking tokens for it. Without a tenant,
    /// nothing.
    pub const TENANT_ADMIN: Scopes = Scopes(32);
    /// Taking backups, regardless of ACLs.
    pub const CLUSTER_BACKUP: Scopes = Scopes(64);

    pub const ALL: Scopes = Scopes(127);

    /// What an ordinary client needs.
    pub const ZNODES: Scopes = Scopes::ZNODE_READ.union(Scopes::ZNODE_WRITE);

    /// The scopes of callers who prove no identity, on a server that requires none.
    pub const WITHOUT_AUTHENTICATION: Scopes =
        Scopes::ZNODE_READ.union(Scopes::ZNODE_WRITE).union(Scopes::CLUSTER_READ).union(Scopes::CLUSTER_ADMIN);

    const NAMES: [(Scopes, &str); 7] = [
        (Scopes::ZNODE_READ, "znode:read"),
        (Scopes::ZNODE_WRITE, "znode:write"),
        (Scopes::TENANT_ADMIN, "tenant:admin"),
        (Scopes::CLUSTER_READ, "cluster:read"),
        (Scopes::CLUSTER_BACKUP, "cluster:backup"),
        (Scopes::CLUSTER_ADMIN, "cluster:admin"),
        (Scopes::SUPER, "super"),
    ];

    /// Parses the name of one scope.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Scopes> {
        Scopes::NAMES.iter().find(|(_, known)| *known == name).map(|(scope, _)| *scope)
    }

    /// The names of the scopes in this set.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        Scopes::NAMES.into_iter().filter(move |(scope, _)| self.contains(*scope)).map(|(_, name)| name)
    }

    #[must_use]
    pub const fn contains(self, other: Scopes) -> bool {
        self.0 & other.0 == other.0
    }

    #[must_use]
    pub const fn union(self, other: Scopes) -> Scopes {
        Scopes(self.0 | other.0)
    }

    #[must_use]
    pub const fn intersection(self, other: Scopes) -> Scopes {
        Scopes(self.0 & other.0)
    }

    #[must_use]
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }
}

impl Default for Scopes {
    fn default() -> Scopes {
        Scopes::WITHOUT_AUTHENTICATION
    }
}

impl FromIterator<Scopes> for Scopes {
    fn from_iter<I: IntoIterator<Item = Scopes>>(scopes: I) -> Scopes {
        scopes.into_iter().fold(Scopes::NONE, Scopes::union)
    }
}

/// The names, separated by spaces, as in the `scope` claim of a token (RFC 8693).
impl fmt::Display for Scopes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, name) in self.names().enumerate() {
            let separator = if index == 0 { "" } else { " " };
            write!(formatter, "{separator}{name}")?;
        }
        Ok(())
    }
}

impl fmt::Debug for Scopes {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Scopes({self})")
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn names_are_parsed_and_shown() {
        let scopes: Scopes = Scopes::NAMES.iter().filter_map(|(_, name)| Scopes::from_name(name)).collect();
        assert_eq!(
            scopes.to_string(),
            "znode:read znode:write tenant:admin cluster:read cluster:backup cluster:admin super"
        );
        assert_eq!(scopes, Scopes::ALL);
        assert_eq!(Scopes::from_name("znode"), None);
        assert_eq!(Scopes::NONE.to_string(), "");
    }

    #[test]
    fn set_contains_only_its_subsets() {
        let scopes = Scopes::ZNODE_READ.union(Scopes::CLUSTER_READ);
        assert!(scopes.contains(Scopes::ZNODE_READ) && scopes.contains(Scopes::NONE));
        assert!(!scopes.contains(Scopes::ZNODE_READ.union(Scopes::ZNODE_WRITE)));
        assert!(scopes.intersection(Scopes::ZNODE_WRITE).is_empty());
    }
}
