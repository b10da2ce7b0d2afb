//! Scopes: what a caller may request at all. The ACL of each znode decides the rest.

use core::fmt;

bitflags::bitflags! {
    /// A set of scopes.
    #[derive(Clone, Copy, PartialEq, Eq, Hash)]
    pub struct Scopes: u8 {
        /// Reads, watches, sessions.
        const ZNODE_READ = 1 << 0;
        /// Changes of znodes.
        const ZNODE_WRITE = 1 << 1;
        /// Status, members, metrics.
        const CLUSTER_READ = 1 << 2;
        /// Members, leadership, backups, tenants.
        const CLUSTER_ADMIN = 1 << 3;
        /// Everything, regardless of ACLs.
        const SUPER = 1 << 4;
        /// Everything within the caller's tenant, regardless of ACLs, and revoking tokens for it. Without a tenant,
        /// nothing.
        const TENANT_ADMIN = 1 << 5;
        /// Taking backups, regardless of ACLs.
        const CLUSTER_BACKUP = 1 << 6;
    }
}

impl Scopes {
    pub const NONE: Scopes = Scopes::empty();

    pub const ALL: Scopes = Scopes::all();

    /// What an ordinary client needs.
    pub const ZNODES: Scopes = Scopes::ZNODE_READ.union(Scopes::ZNODE_WRITE);

    /// The scopes that a caller can have in a tenant. The others concern all tenants.
    pub const OF_TENANTS: Scopes = Scopes::ZNODES.union(Scopes::TENANT_ADMIN);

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
    pub fn parse(name: &str) -> Option<Scopes> {
        Scopes::NAMES.iter().find(|(_, known)| *known == name).map(|(scope, _)| *scope)
    }

    /// The names of the scopes in this set.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        Scopes::NAMES.into_iter().filter(move |(scope, _)| self.contains(*scope)).map(|(_, name)| name)
    }
}

impl Default for Scopes {
    fn default() -> Scopes {
        Scopes::WITHOUT_AUTHENTICATION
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
        let scopes: Scopes = Scopes::NAMES.iter().filter_map(|(_, name)| Scopes::parse(name)).collect();
        assert_eq!(
            scopes.to_string(),
            "znode:read znode:write tenant:admin cluster:read cluster:backup cluster:admin super"
        );
        assert_eq!(scopes, Scopes::ALL);
        assert_eq!(Scopes::parse("znode"), None);
        assert_eq!(Scopes::NONE.to_string(), "");
    }
}
