//! ACLs: validation, the stored form, permission checks, and the form that callers may read.

use std::net::Ipv4Addr;

use quorate_types::{AclEntry, Caller, Code, Identity, Perms, limits};

use super::write::RESERVED;
use super::{Model, ModelZnode, error, parent_of};

/// Schemes of the identities that replace the scheme `auth` in an ACL.
const AUTHENTICATED: &[&str] = &["digest", "x509", "sasl"];

impl Model {
    /// Whether the ACL of the znode at `path` grants the caller any of these permissions.
    pub(super) fn permits(&self, path: &str, caller: &Caller, wanted: Perms) -> bool {
        permits(&self.znodes[path].acl, caller, wanted)
    }

    pub(super) fn check_permission(
        &self,
        path: &str,
        caller: &Caller,
        wanted: Perms,
    ) -> Result<(), quorate_types::Error> {
        if self.permits(path, caller, wanted) { Ok(()) } else { Err(error(Code::NoAuth)) }
    }

    /// Whether the caller may do everything with every znode of a user, and may read the contenders of locks.
    #[must_use]
    pub fn is_unrestricted(&self, caller: &Caller) -> bool {
        self.znodes.iter().filter(|(path, _)| *path != "/zookeeper/config").all(|(_, znode)| {
            let (perms, _) = granted(&znode.acl, caller);
            perms == Perms::ALL || is_contender(znode) && perms.intersects(Perms::READ)
        })
    }
}

fn is_contender(znode: &ModelZnode) -> bool {
    znode.kind.owner().is_some() && znode.acl.iter().all(|entry| entry.perms.union(Perms::READ) == Perms::READ)
}

/// Protected subtrees.
impl Model {
    fn is_top(&self, path: &str) -> bool {
        self.znodes[path].acl.iter().any(|entry| is_subtree_entry(entry, "protected"))
    }

    pub(super) fn check_may_unprotect(&self, path: &str, caller: &Caller) -> Result<(), quorate_types::Error> {
        if self.is_top(path) { self.check_permission(path, caller, Perms::ADMIN) } else { Ok(()) }
    }

    fn is_protected(&self, path: &str) -> bool {
        lineage(path).any(|path| self.is_top(path))
    }

    /// Checks a change of a znode below `/zookeeper/quota`. All callers of the model have the scope `cluster:admin`.
    pub(super) fn check_quota_access(
        &self,
        path: &str,
        change: QuotaChange,
        caller: &Caller,
    ) -> Result<(), quorate_types::Error> {
        let Some(below) = path.strip_prefix("/zookeeper/quota/") else { return Ok(()) };
        let top = match below.rsplit_once('/') {
            Some((top, "zookeeper_limits" | "zookeeper_stats")) => format!("/{top}"),
            _ if change == QuotaChange::Acl && !self.is_protected("/zookeeper/quota") => format!("/{below}"),
            _ => return Ok(()),
        };
        if caller.is_vouched_for() && granted(&self.znodes["/"].acl, caller).0 == Perms::ALL {
            return Ok(());
        }
        let nearest = lineage(&top).find(|path| self.znodes.contains_key(*path)).filter(|path| self.is_protected(path));
        let mut limited = if change == QuotaChange::Deletion { Vec::new() } else { self.subtree(&top) };
        limited.retain(|path| self.is_top(path) && !self.znodes[path].kind.owner().is_some());
        limited.extend(nearest.map(str::to_owned));
        limited.iter().try_for_each(|path| self.check_permission(path, caller, Perms::ADMIN))
    }

    /// The ACL that a child of `parent` inherits, if any. `is_default`: its create names no ACL.
    pub(super) fn inherited(&self, parent: &str, perms: Perms, is_default: bool) -> Option<Vec<AclEntry>> {
        let is_private = !self.permits(parent, &Caller::anonymous(), Perms::READ);
        (self.is_protected(parent) && !self.acl_of(parent).is_open() || is_default && is_private)
            .then(|| passed_on(&self.znodes[parent].acl, perms))
    }

    /// The descendants whose ACL changes when `top` is protected with `acl`, and their new ACLs.
    pub(super) fn acls_of_descendants(
        &self,
        top: &str,
        acl: &[AclEntry],
        caller: &Caller,
    ) -> Result<Vec<(String, Vec<AclEntry>)>, quorate_types::Error> {
        let mut changed = Vec::new();
        for path in self.subtree(top).into_iter().filter(|path| path != top) {
            if lineage(&path).take_while(|at| *at != top).any(|at| self.is_top(at) || RESERVED.contains(&at)) {
                continue;
            }
            let znode = &self.znodes[&path];
            let is_contender = is_contender(znode);
            let new = passed_on(acl, if is_contender { Perms::READ } else { Perms::ALL });
            if new != znode.acl {
                self.check_permission(&path, caller, if is_contender { Perms::READ } else { Perms::ADMIN })?;
                changed.push((path, new));
            }
        }
        Ok(changed)
    }
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum QuotaChange {
    Data,
    Acl,
    Deletion,
}

/// A path and its ancestors.
fn lineage(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| parent_of(path))
}

pub(super) fn is_subtree_entry(entry: &AclEntry, id: &str) -> bool {
    entry.scheme == "subtree" && entry.id == id
}

pub(super) fn without(acl: &[AclEntry], id: &str) -> Vec<AclEntry> {
    acl.iter().filter(|entry| !is_subtree_entry(entry, id)).cloned().collect()
}

fn passed_on(acl: &[AclEntry], perms: Perms) -> Vec<AclEntry> {
    let limited = |entry: AclEntry| AclEntry { perms: entry.perms.intersection(perms), ..entry };
    without(acl, "protected").into_iter().map(limited).collect()
}

/// Whether an ACL grants the caller any of these permissions.
fn permits(acl: &[AclEntry], caller: &Caller, wanted: Perms) -> bool {
    let is_super = caller.identities.iter().any(|identity| identity.scheme == "super");
    is_super || acl.iter().any(|entry| entry.perms.intersects(wanted) && matches_caller(entry, caller))
}

/// The caller's permissions, and the entries that grant them. Without ADMIN, the entries are masked.
pub(super) fn granted(acl: &[AclEntry], caller: &Caller) -> (Perms, Vec<AclEntry>) {
    if caller.identities.iter().any(|identity| identity.scheme == "super") {
        return (Perms::ALL, Vec::new());
    }
    let granting: Vec<AclEntry> = acl.iter().filter(|entry| matches_caller(entry, caller)).cloned().collect();
    let perms = granting.iter().fold(Perms(0), |sum, entry| sum.union(entry.perms));
    (perms, if perms.intersects(Perms::ADMIN) { granting } else { mask(&granting) })
}

fn matches_caller(entry: &AclEntry, caller: &Caller) -> bool {
    let is_match = |identity: &Identity| match (entry.scheme.as_str(), identity.scheme.as_str()) {
        ("ip", "ip") => bits(&identity.id).starts_with(&bits(&entry.id)),
        (wanted, scheme) => wanted == scheme && identity.id == entry.id,
    };
    (entry.scheme == "world" && entry.id == "anyone") || caller.identities.iter().any(is_match)
}

/// The significant bits of an IPv4 address or network, one character each.
fn bits(address: &str) -> String {
    let (address, count) = address.split_once('/').unwrap_or((address, "32"));
    let address: Ipv4Addr = address.parse().expect("a valid address");
    format!("{:032b}", address.to_bits())[..count.parse().expect("a valid prefix length")].to_owned()
}

/// Converts an ACL from a request into the form that a znode stores.
pub(super) fn resolve(acl: &[AclEntry], caller: &Caller) -> Result<Vec<AclEntry>, quorate_types::Error> {
    if without(acl, "protected").is_empty() {
        return Err(error(Code::InvalidAcl));
    }
    let mut resolved: Vec<AclEntry> = Vec::new();
    let mut add = |entry: AclEntry| {
        if !resolved.contains(&entry) {
            resolved.push(entry);
        }
    };
    for entry in acl {
        if entry.scheme == "auth" {
            let authenticated: Vec<_> =
                caller.identities.iter().filter(|i| AUTHENTICATED.contains(&i.scheme.as_str())).collect();
            if authenticated.is_empty() {
                return Err(error(Code::InvalidAcl));
            }
            for identity in authenticated {
                add(AclEntry { perms: entry.perms, scheme: identity.scheme.clone(), id: identity.id.clone() });
            }
        } else if is_valid(entry) {
            add(entry.clone());
        } else {
            return Err(error(Code::InvalidAcl));
        }
    }
    if resolved.len() > limits::ACL_ENTRIES_MAX { Err(error(Code::TooLarge)) } else { Ok(resolved) }
}

fn is_valid(entry: &AclEntry) -> bool {
    if entry.scheme.len() + entry.id.len() > limits::ACL_ID_BYTES_MAX {
        return false;
    }
    match entry.scheme.as_str() {
        "world" => entry.id == "anyone",
        "digest" => entry.id.split(':').count() == 2,
        "ip" => entry.id.starts_with(|character: char| character.is_ascii_digit()),
        "x509" => entry.id.is_empty() || entry.id.contains('='),
        "sasl" => !entry.id.is_empty(),
        "subtree" => entry.id == "protected",
        _ => false,
    }
}

/// Replaces the digests of passwords by `x`, for callers without ADMIN permission.
pub(super) fn mask(acl: &[AclEntry]) -> Vec<AclEntry> {
    let masked = |entry: &AclEntry| match (entry.scheme.as_str(), entry.id.split_once(':')) {
        ("digest", Some((user, _))) => AclEntry { id: format!("{user}:x"), ..entry.clone() },
        _ => entry.clone(),
    };
    acl.iter().map(masked).collect()
}
