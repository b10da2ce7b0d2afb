//! Access control lists, and the identities that they are checked against.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use crate::{Scopes, TenantName};

/// A set of permissions, with ZooKeeper's bits (`org.apache.zookeeper.ZooDefs.Perms`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Perms(pub u32);

impl Perms {
    /// Read data, list children.
    pub const READ: Perms = Perms(1);
    pub const WRITE: Perms = Perms(2);
    pub const CREATE: Perms = Perms(4);
    pub const DELETE: Perms = Perms(8);
    pub const ADMIN: Perms = Perms(16);
    pub const ALL: Perms = Perms(31);

    #[must_use]
    pub const fn union(self, other: Perms) -> Perms {
        Perms(self.0 | other.0)
    }

    #[must_use]
    pub const fn intersection(self, other: Perms) -> Perms {
        Perms(self.0 & other.0)
    }

    #[must_use]
    pub const fn intersects(self, other: Perms) -> bool {
        self.0 & other.0 != 0
    }
}

/// Grants `perms` to callers with an identity that matches `scheme:id`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AclEntry {
    pub perms: Perms,
    /// `world`, `auth`, `digest`, `ip`, `x509`, `sasl`, `jwt` or `role`.
    pub scheme: String,
    pub id: String,
}

impl AclEntry {
    /// The only entry of the open ACL.
    #[must_use]
    pub fn open() -> AclEntry {
        AclEntry { perms: Perms::ALL, scheme: String::from("world"), id: String::from("anyone") }
    }

    #[must_use]
    pub fn is_open(&self) -> bool {
        self.perms == Perms::ALL && self.scheme == "world" && self.id == "anyone"
    }
}

/// As users write it: `scheme:id:cdrwa`.
impl fmt::Display for AclEntry {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all =
            [Perms::CREATE, Perms::DELETE, Perms::READ, Perms::WRITE, Perms::ADMIN].into_iter().zip("cdrwa".chars());
        let letters: String = all.filter(|(perm, _)| self.perms.intersects(*perm)).map(|(_, letter)| letter).collect();
        write!(formatter, "{}:{}:{letters}", self.scheme, self.id)
    }
}

/// An entry with the scheme `subtree`. It names no caller, but says how the znode or its ACL relates to others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubtreeEntry {
    /// The znode is the top of a *protected subtree*. This is the only one of these entries that znodes store.
    Protected,
    /// Beside `Protected`: the descendants keep their ACLs.
    Unchanged,
    /// In a create: if the new znode is inside a protected subtree, the request's other ACL entries are ignored. The
    /// znode gets a copy of its parent's ACL instead, in which each entry keeps only the permissions of this entry.
    Inherit,
    /// In a create that names no ACL: as `Inherit`, but also below any znode that not every caller may read.
    Default,
    /// In a create: the parent's later sequence numbers are above the ten digits at the end of the name.
    Numbered,
    /// In a create: the znode counts as one that has had a child, so a container does not wait for its first one.
    Emptied,
}

impl SubtreeEntry {
    pub const SCHEME: &str = "subtree";

    /// The instructions by which a new znode gets the ACL of its parent, the stronger one first.
    pub const INHERITING: [SubtreeEntry; 2] = [SubtreeEntry::Default, SubtreeEntry::Inherit];

    /// The instructions by which a copy continues where its original was.
    pub const FOR_COPIES: [SubtreeEntry; 2] = [SubtreeEntry::Numbered, SubtreeEntry::Emptied];

    /// Whether the entry only tells the leader what to do, and is not stored.
    #[must_use]
    pub fn is_instruction(entry: &AclEntry) -> bool {
        entry.scheme == SubtreeEntry::SCHEME && !SubtreeEntry::Protected.is(entry)
    }

    const fn id(self) -> &'static str {
        match self {
            SubtreeEntry::Protected => "protected",
            SubtreeEntry::Unchanged => "unchanged",
            SubtreeEntry::Inherit => "inherit",
            SubtreeEntry::Default => "default",
            SubtreeEntry::Numbered => "numbered",
            SubtreeEntry::Emptied => "emptied",
        }
    }

    #[must_use]
    pub fn is(self, entry: &AclEntry) -> bool {
        entry.scheme == SubtreeEntry::SCHEME && entry.id == self.id()
    }

    #[must_use]
    pub fn is_in(self, entries: &[AclEntry]) -> bool {
        entries.iter().any(|entry| self.is(entry))
    }

    #[must_use]
    pub fn with(self, perms: Perms) -> AclEntry {
        AclEntry { perms, scheme: String::from(SubtreeEntry::SCHEME), id: String::from(self.id()) }
    }
}

/// The ACL of a znode. It alone decides about the znode. A permission that no entry grants is denied.
///
/// The open ACL (`world:anyone`, all permissions), which most znodes have, takes no memory.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Acl(Option<Arc<[AclEntry]>>);

impl Acl {
    /// Grants every caller all permissions.
    pub const OPEN: Acl = Acl(None);

    /// An ACL without entries denies everything.
    #[must_use]
    pub fn new(entries: Vec<AclEntry>) -> Acl {
        match entries.as_slice() {
            [only] if only.is_open() => Acl::OPEN,
            _ => Acl(Some(entries.into())),
        }
    }

    #[must_use]
    pub fn is_open(&self) -> bool {
        self.0.is_none()
    }

    /// All entries; for [`Acl::OPEN`], the single entry `world:anyone`.
    #[must_use]
    pub fn entries(&self) -> Vec<AclEntry> {
        match &self.0 {
            Some(entries) => entries.to_vec(),
            None => alloc::vec![AclEntry::open()],
        }
    }

    /// What a create without an ACL asks for: the parent's ACL if the parent is private or in a protected subtree, the
    /// open one elsewhere.
    #[must_use]
    pub fn default_entries() -> Vec<AclEntry> {
        alloc::vec![AclEntry::open(), SubtreeEntry::Default.with(Perms::ALL)]
    }

    /// Whether no entry grants more than [`Perms::READ`], as in the ACL of a lock's contender.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        let only_reads = |entry: &AclEntry| entry.perms.union(Perms::READ) == Perms::READ;
        self.restricted().is_some_and(|entries| entries.iter().all(only_reads))
    }

    /// Whether the znode is the top of a protected subtree.
    #[must_use]
    pub fn protects_subtree(&self) -> bool {
        self.restricted().is_some_and(|entries| SubtreeEntry::Protected.is_in(entries))
    }

    /// The entries of an ACL that restricts access; `None` for [`Acl::OPEN`].
    #[must_use]
    pub fn restricted(&self) -> Option<&[AclEntry]> {
        self.0.as_deref()
    }
}

/// One identity of a caller, authenticated by the API that received the request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    /// `digest`, `ip`, `x509`, `sasl`, `jwt` or `role`; or `super`, which passes every check.
    pub scheme: String,
    /// In the same form as the id of an ACL entry with this scheme.
    pub id: String,
}

/// The identities and rights of the sender of a request. Every caller also matches ACL entries for `world:anyone`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Caller {
    /// In the order of authentication.
    pub identities: Vec<Identity>,
    pub scopes: Scopes,
    /// The tenant whose znodes the caller can use. A caller without a tenant can use those that belong to no tenant.
    pub tenant: Option<TenantName>,
}

impl Caller {
    /// A caller with the scopes [`Scopes::WITHOUT_AUTHENTICATION`].
    #[must_use]
    pub fn new(identities: Vec<Identity>) -> Caller {
        Caller { identities, scopes: Scopes::default(), tenant: None }
    }

    /// A caller without any identity.
    #[must_use]
    pub fn anonymous() -> Caller {
        Caller::default()
    }

    /// Whether a token, a certificate or SASL says who the caller is. Any client can invent a password.
    #[must_use]
    pub fn is_vouched_for(&self) -> bool {
        self.identities.iter().any(|identity| matches!(identity.scheme.as_str(), "jwt" | "role" | "x509" | "sasl"))
    }

    /// The server itself, which passes every check: it closes expired sessions and deletes expired znodes.
    #[must_use]
    pub fn server() -> Caller {
        Caller::new(alloc::vec![Identity { scheme: String::from("super"), id: String::new() }])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_single_open_entry_is_the_open_acl() {
        let open = AclEntry { perms: Perms::ALL, scheme: "world".into(), id: "anyone".into() };
        assert!(Acl::new(alloc::vec![open.clone()]).is_open());
        assert!(!Acl::new(alloc::vec![]).is_open());
        assert!(!Acl::new(alloc::vec![open.clone(), open.clone()]).is_open());
        assert!(!Acl::new(alloc::vec![AclEntry { perms: Perms::READ, ..open }]).is_open());
        assert_eq!(Acl::new(Acl::OPEN.entries()), Acl::OPEN);
    }
}
