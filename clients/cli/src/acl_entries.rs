//! What the entries of an ACL mean, as far as a client can tell: it does not know who has a role or an address.

use quorate_client::{Acl, AclEntry, Client, Error, Identity, Perms};

use crate::password::is_own_hash;
use crate::report::print_message;

/// Maximum number of entries that servers accept in an ACL.
pub(crate) const ACL_ENTRIES_MAX: usize = 128;

/// What the servers add to each entry of an ACL in a txn.
const ACL_ENTRY_BYTES: usize = 12;

pub(crate) fn acl_bytes(acl: &Acl) -> usize {
    acl.0.iter().map(|entry| ACL_ENTRY_BYTES + entry.scheme.len() + entry.id.len()).sum()
}

/// Whether an entry `auth` stands for this identity. Other callers can have the same address or role.
pub(crate) fn is_personal(identity: &Identity) -> bool {
    ["jwt", "x509", "digest", "sasl"].contains(&&*identity.scheme)
}

/// The ACL for the top of a protected subtree, such that setting it leaves the descendants as they are.
pub(crate) fn only_for_top(mut acl: Acl) -> Acl {
    if acl.is_for_subtree() {
        acl.0.push(AclEntry { perms: Perms::default(), scheme: "subtree".into(), id: "unchanged".into() });
    }
    acl
}

/// The ACL that the descendants of a protected znode get.
pub(crate) fn for_descendants(acl: &Acl) -> Acl {
    Acl(acl.0.iter().filter(|entry| entry.scheme != "subtree").cloned().collect())
}

/// Whether an entry may be for this identity. Servers often tell only the name of a digest, as `NAME` or `NAME:x`.
pub(crate) fn names(entry: &AclEntry, scheme: &str, id: &str) -> bool {
    let lacks_hash = |id: &str| id.split_once(':').is_none_or(|(_, hash)| hash == "x");
    let is_by_name = scheme == "digest" && (lacks_hash(id) || lacks_hash(&entry.id));
    entry.scheme == scheme && (entry.id == id || is_by_name && entry.id.split(':').next() == id.split(':').next())
}

/// The ACL with the caller's identities in place of `auth`. Only for comparisons, since a digest lacks its hash.
pub(crate) fn resolved(acl: &Acl, own: &[Identity]) -> Acl {
    let (auth, mut entries): (Vec<_>, Vec<_>) = acl.0.iter().cloned().partition(|entry| entry.scheme == "auth");
    for Identity { scheme, id } in own.iter().filter(|own| is_personal(own)) {
        entries.extend(auth.iter().map(|auth| AclEntry { perms: auth.perms, scheme: scheme.clone(), id: id.clone() }));
    }
    Acl(entries)
}

/// Whether `wanted` is certainly the ACL that the caller with the identities `own` has read as `found`. Without the
/// permission `a`, it gets no hashes. But if only one entry lets it read, that entry has the hash of its password.
#[must_use]
pub fn is_stored_as(wanted: &Acl, found: &Acl, own: &[Identity]) -> bool {
    let readers = Vec::from_iter(found.0.iter().filter(|entry| entry.perms.contains(Perms::READ)));
    let is_same = |wanted: &AclEntry, found: &AclEntry| {
        let is_own = || wanted.id.split_once(':').is_none_or(|(name, hash)| is_own_hash(name, hash));
        let is_alike = wanted.perms == found.perms && names(found, &wanted.scheme, &wanted.id);
        wanted == found || is_alike && readers == [found] && is_own()
    };
    let wanted = resolved(wanted, own);
    wanted.0.iter().all(|wanted| found.0.iter().any(|found| is_same(wanted, found)))
        && found.0.iter().all(|found| wanted.0.iter().any(|wanted| is_same(wanted, found)))
}

/// What `acl` grants, but `other` does not.
pub(crate) fn beyond<'a>(acl: &'a Acl, other: &'a Acl) -> impl Iterator<Item = AclEntry> + 'a {
    acl.0.iter().filter(move |entry| entry.scheme != "subtree" && acl != other).filter_map(|entry| {
        let same = other.0.iter().filter(|found| found.scheme == "world" || names(found, &entry.scheme, &entry.id));
        let perms = same.fold(entry.perms.0, |perms, found| perms & !found.perms.0);
        (perms != 0).then(|| AclEntry { perms: Perms(perms), ..entry.clone() })
    })
}

/// Whether `acl` denies something that `other` grants.
pub(crate) fn is_stricter(acl: &Acl, other: &Acl) -> bool {
    beyond(other, acl).next().is_some()
}

/// The entry for a message, which may end up in a log: without the hash of a password.
pub(crate) fn masked(entry: AclEntry) -> String {
    match entry.id.split_once(':') {
        Some((name, _)) if entry.scheme == "digest" => format!("digest:{name}:x:{}", entry.perms),
        _ => entry.to_string(),
    }
}

/// Whether the entry is a masked digest: servers show `x` to clients without the permission ADMIN.
pub(crate) fn is_masked(entry: &AclEntry) -> bool {
    entry.scheme == "digest" && entry.id.ends_with(":x")
}

pub(crate) fn has_masked_digest(acl: &Acl) -> bool {
    acl.0.iter().any(is_masked)
}

pub(crate) fn issuer_of<'a>(scheme: &str, id: &'a str) -> Option<&'a str> {
    let (issuer, _) = id.split_once('/')?;
    ["jwt", "role"].contains(&scheme).then_some(issuer)
}

/// The names of the issuers in the servers' auth file; `None` if the servers do not tell them.
pub(crate) struct Issuers(pub(crate) Option<Vec<String>>);

impl Issuers {
    pub(crate) async fn read(client: &Client) -> Result<Issuers, Error> {
        client.caller().await.map(|caller| Issuers(caller.issuers().map(<[String]>::to_vec)))
    }

    fn missing<'a>(&self, entry: &'a AclEntry) -> Option<&'a str> {
        let known = self.0.as_ref()?;
        issuer_of(&entry.scheme, &entry.id).filter(|issuer| !known.iter().any(|name| name == issuer))
    }

    /// Whether any caller could have the permission to change this ACL.
    pub(crate) fn can_administer(&self, acl: &Acl) -> bool {
        let is_void = |entry: &AclEntry| entry.scheme == "subtree" || names(entry, "x509", "");
        acl.0.iter().any(|entry| entry.perms.contains(Perms::ADMIN) && !is_void(entry) && self.missing(entry).is_none())
    }

    /// Warns of the entries that match no caller.
    pub(crate) fn warn_of_missing(&self, entries: &[AclEntry]) {
        for entry in entries {
            // `whoami` prints a space after the scheme, and people paste its line.
            let cause = if entry.id.starts_with(' ') {
                format!("remove the space after `{}:`", entry.scheme)
            } else if let Some(issuer) = self.missing(entry) {
                format!("the servers have no issuer `{issuer}`")
            } else {
                continue;
            };
            print_message(format_args!("warning: {} matches no caller: {cause}", masked(entry.clone())));
        }
    }
}
