//! Access control: [`permits`] decides every operation on a znode and every event about it.
//!
//! Permissions that no entry grants are denied. Only the znode's own ACL counts: protected subtrees work by copying
//! ACLs, see `pending::protection`. There are no deny entries, so the order of entries has no meaning. [`SCHEMES`] defines the schemes.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use foldhash::fast::FixedState;
use hashbrown::HashSet;
use quorate_types::{
    Acl, AclEntry, Caller, Code, Error, Identity, Perms, Scopes, SubtreeEntry, TenantName, codec, limits,
};
use sha1::{Digest, Sha1};

/// Scheme of identities that pass every check. ACL entries cannot have it.
const SUPER: &str = "super";

/// Scheme of the roles in a caller's token.
const ROLE: &str = "role";

/// Maximum number of comparisons of entries with identities for one check. Beyond it, a hash table is faster.
const COMPARISONS_MAX: usize = 256;

/// For hash tables that exist during one check.
const HASHER: FixedState = FixedState::with_seed(0);

/// Scheme of ACL entries that stand for all authenticated identities of the caller.
const AUTH: &str = "auth";

struct Scheme {
    name: &'static str,
    /// Whether the id is valid in an ACL entry.
    is_valid: fn(&str) -> bool,
    /// The callers that match an entry.
    matches: Matching,
    /// Whether an `auth` entry expands to identities of this scheme.
    authenticates: bool,
    /// The id as shown to callers who may not change the ACL.
    mask: fn(&str) -> String,
}

enum Matching {
    AllCallers,
    /// Callers with an identity of the same scheme and id.
    SameId,
    /// Callers with an identity of the same scheme for which the function returns `true`. Its first argument is the id
    /// of the entry, its second the id of the identity.
    By(fn(&str, &str) -> bool),
}

const SCHEMES: &[Scheme] = &[
    Scheme {
        name: "world",
        is_valid: |id| id == "anyone",
        matches: Matching::AllCallers,
        authenticates: false,
        mask: |id| String::from(id),
    },
    Scheme {
        name: "digest",
        is_valid: |id| id.split(':').count() == 2,
        matches: Matching::SameId,
        authenticates: true,
        mask: |id| format!("{}:x", id.split(':').next().unwrap_or_default()),
    },
    Scheme {
        name: "ip",
        is_valid: |id| parse_network(id).is_some(),
        matches: Matching::By(contains_address),
        authenticates: false,
        mask: |id| String::from(id),
    },
    Scheme {
        name: "x509",
        is_valid: is_distinguished_name,
        matches: Matching::SameId,
        authenticates: true,
        mask: |id| String::from(id),
    },
    Scheme {
        name: "sasl",
        is_valid: is_principal,
        // As in ZooKeeper, the principal `super` matches every entry
        // (`org.apache.zookeeper.server.auth.SASLAuthenticationProvider`).
        matches: Matching::By(|entry, identity| entry == identity || identity == "super"),
        authenticates: true,
        mask: |id| String::from(id),
    },
    Scheme {
        name: "jwt",
        is_valid: is_of_issuer,
        matches: Matching::SameId,
        authenticates: true,
        mask: |id| String::from(id),
    },
    Scheme {
        name: SubtreeEntry::SCHEME,
        // The other entries of this scheme are never stored.
        is_valid: |id| id == "protected",
        matches: Matching::By(|_, _| false),
        authenticates: false,
        mask: |id| String::from(id),
    },
    Scheme {
        name: ROLE,
        is_valid: is_of_issuer,
        matches: Matching::SameId,
        // An `auth` entry means the caller, not other callers with the same role.
        authenticates: false,
        mask: |id| String::from(id),
    },
];

fn scheme(name: &str) -> Option<&'static Scheme> {
    SCHEMES.iter().find(|scheme| scheme.name == name)
}

/// Parses `address` or `address/bits`. IPv4 addresses written as IPv6 are invalid: no caller would match them.
fn parse_network(id: &str) -> Option<(IpAddr, u32)> {
    let (address, bits) = id.split_once('/').map_or((id, None), |(address, bits)| (address, Some(bits)));
    let address: IpAddr = address.parse().ok().filter(|address: &IpAddr| address.to_canonical() == *address)?;
    let bits_max = if address.is_ipv4() { 32 } else { 128 };
    let bits = bits.map_or(Some(bits_max), |bits| bits.parse().ok())?;
    (bits <= bits_max).then_some((address, bits))
}

/// Whether a caller's address is within the network `id` of an entry. Sockets that serve both IPv4 and IPv6 report IPv4
/// addresses as IPv6.
fn contains_address(id: &str, address: &str) -> bool {
    let (Some((network, bits)), Ok(address)) = (parse_network(id), address.parse::<IpAddr>()) else { return false };
    let shared_bits = match (network, address.to_canonical()) {
        (IpAddr::V4(network), IpAddr::V4(address)) => (network.to_bits() ^ address.to_bits()).leading_zeros(),
        (IpAddr::V6(network), IpAddr::V6(address)) => (network.to_bits() ^ address.to_bits()).leading_zeros(),
        (IpAddr::V4(_), IpAddr::V6(_)) | (IpAddr::V6(_), IpAddr::V4(_)) => return false,
    };
    shared_bits >= bits
}

/// Whether the id has the form of a distinguished name (RFC 2253): `type=value` pairs, separated by `,`, `;` or `+`
/// outside of quotes and not after a backslash. No caller has the empty name, but ACLs from ZooKeeper may.
fn is_distinguished_name(id: &str) -> bool {
    if id.is_empty() {
        return true;
    }
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut parts = id.split(|character| {
        let separates = matches!(character, ',' | ';' | '+') && !is_quoted && !is_escaped;
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        separates
    });
    let is_type = |name: &str| {
        !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-'))
    };
    let are_pairs = parts.all(|part| part.split_once('=').is_some_and(|(name, _)| is_type(name.trim())));
    are_pairs && !is_quoted && !is_escaped
}

/// Whether the id has the form of a Kerberos principal: `name`, `name@REALM` or `name/host@REALM`.
fn is_principal(id: &str) -> bool {
    match id.split_once('@') {
        None => !id.is_empty(),
        Some((name, realm)) => name.split('/').count() <= 2 && !realm.contains(['/', '@']),
    }
}

/// Whether the id has the form `ISSUER/NAME`, for the subject or a role in a token. ISSUER is the issuer's name in the
/// servers' settings.
fn is_of_issuer(id: &str) -> bool {
    id.split_once('/').is_some_and(|(issuer, name)| !issuer.is_empty() && !name.is_empty())
}

/// Whether `acl` grants `caller` at least one of the permissions `wanted`.
#[must_use]
pub fn permits(acl: &Acl, caller: &Caller, wanted: Perms) -> bool {
    let Some(entries) = acl.restricted() else { return true };
    if passes_acls(caller) {
        return true;
    }
    let mut granting = entries.iter().filter(|entry| entry.perms.intersects(wanted));
    if entries.len() * caller.identities.len() <= COMPARISONS_MAX {
        return granting.any(|entry| matches_caller(entry, caller));
    }
    let mut identities: HashSet<(&str, &str), FixedState> =
        HashSet::with_capacity_and_hasher(caller.identities.len(), HASHER);
    identities.extend(caller.identities.iter().map(|Identity { scheme, id }| (scheme.as_str(), id.as_str())));
    granting.any(|entry| match scheme(&entry.scheme) {
        Some(Scheme { matches: Matching::SameId, .. }) => {
            identities.contains(&(entry.scheme.as_str(), entry.id.as_str()))
        }
        _ => matches_caller(entry, caller),
    })
}

#[must_use]
pub fn is_super(caller: &Caller) -> bool {
    caller.identities.iter().any(|identity| identity.scheme == SUPER)
}

/// Whether the caller passes every ACL. `true` also for the administrators of a tenant, so
/// [`crate::Tree::check_tenant`] must first reject znodes outside of their tenant.
pub(crate) fn passes_acls(caller: &Caller) -> bool {
    is_tenant_admin(caller) || is_super(caller)
}

pub(crate) fn is_tenant_admin(caller: &Caller) -> bool {
    caller.tenant.is_some() && caller.scopes.contains(Scopes::TENANT_ADMIN)
}

fn matches_caller(entry: &AclEntry, caller: &Caller) -> bool {
    let Some(scheme) = scheme(&entry.scheme) else { return false };
    let mut ids = caller.identities.iter().filter(|identity| identity.scheme == entry.scheme).map(|found| &found.id);
    match scheme.matches {
        // Imported entries can have an invalid id.
        Matching::AllCallers => (scheme.is_valid)(&entry.id),
        Matching::SameId => ids.any(|id| *id == entry.id),
        Matching::By(matches) => ids.any(|id| matches(&entry.id, id)),
    }
}

/// Validates the entries of a client, replaces `auth` with the caller's identities, and removes duplicates.
///
/// # Errors
/// [`Code::InvalidAcl`] if there is no entry, an entry is invalid, or `auth` matches no identity; [`Code::TooLarge`] if
/// there are more than [`limits::ACL_ENTRIES_MAX`] entries or [`limits::ACL_BYTES_MAX`] bytes.
pub fn normalize(entries: &[AclEntry], caller: &Caller) -> Result<Acl, Error> {
    normalize_within(entries.iter(), caller, limits::ACL_ENTRIES_MAX)
}

/// As [`normalize`], with another maximum number of entries.
pub fn normalize_within<'a>(
    entries: impl Iterator<Item = &'a AclEntry> + Clone,
    caller: &'a Caller,
    entries_max: usize,
) -> Result<Acl, Error> {
    let mut first = entries.clone();
    if let (Some(only), None) = (first.next(), first.next())
        && only.is_open()
    {
        return Ok(Acl::OPEN);
    }
    if entries.clone().next().is_none() {
        return Err(Error::new(Code::InvalidAcl, "the ACL has no entry; use world:anyone for an open znode"));
    }
    if entries.clone().all(|entry| SubtreeEntry::Protected.is(entry)) {
        return Err(Error::new(Code::InvalidAcl, "the ACL names no caller: add entries for the users of the subtree"));
    }
    let mut resolved = DistinctEntries { entries: Vec::new(), known: HashSet::with_hasher(HASHER) };
    for AclEntry { perms, scheme, id } in entries {
        if scheme == AUTH {
            expand_auth(*perms, caller, &mut resolved)?;
        } else {
            resolved.add(*perms, scheme, id)?;
        }
        if resolved.entries.len() > entries_max {
            let detail = format!("the ACL has more than {entries_max} entries, the maximum");
            return Err(Error::new(Code::TooLarge, detail));
        }
    }
    let acl = Acl::new(resolved.entries);
    let bytes = codec::acl_len(&acl);
    if bytes > limits::ACL_BYTES_MAX {
        let detail = format!("the ACL has {bytes} bytes; the maximum is {}", limits::ACL_BYTES_MAX);
        return Err(Error::new(Code::TooLarge, detail));
    }
    Ok(acl)
}

struct DistinctEntries<'a> {
    entries: Vec<AclEntry>,
    known: HashSet<(u32, &'a str, &'a str), FixedState>,
}

impl<'a> DistinctEntries<'a> {
    fn add(&mut self, perms: Perms, scheme: &'a str, id: &'a str) -> Result<(), Error> {
        check_entry(scheme, id)?;
        if self.known.insert((perms.0, scheme, id)) {
            self.entries.push(AclEntry { perms, scheme: String::from(scheme), id: String::from(id) });
        }
        Ok(())
    }
}

fn expand_auth<'a>(perms: Perms, caller: &'a Caller, resolved: &mut DistinctEntries<'a>) -> Result<(), Error> {
    let authenticates = |identity: &&Identity| scheme(&identity.scheme).is_some_and(|scheme| scheme.authenticates);
    let mut identities = caller.identities.iter().filter(authenticates).peekable();
    if identities.peek().is_none() {
        return Err(Error::new(Code::InvalidAcl, "an auth entry needs an authenticated caller"));
    }
    identities.try_for_each(|Identity { scheme, id }| resolved.add(perms, scheme, id))
}

fn check_entry(name: &str, id: &str) -> Result<(), Error> {
    let detail = match scheme(name) {
        None => format!("unknown ACL scheme {name:?}: use world, digest, ip, x509, sasl, jwt, role or auth"),
        Some(_) if name.len() + id.len() > limits::ACL_ID_BYTES_MAX => {
            let bytes = name.len() + id.len();
            format!("scheme and id of an ACL entry have {bytes} bytes; the maximum is {}", limits::ACL_ID_BYTES_MAX)
        }
        Some(scheme) if !(scheme.is_valid)(id) => format!("{id:?} is not a valid id of scheme {}", scheme.name),
        Some(_) => return Ok(()),
    };
    Err(Error::new(Code::InvalidAcl, detail))
}

/// The entries, with secrets masked unless the caller may change the ACL.
#[must_use]
pub fn masked_entries(acl: &Acl, caller: &Caller) -> Vec<AclEntry> {
    let entries = acl.entries();
    if permits(acl, caller, Perms::ADMIN) { entries } else { entries.into_iter().map(masked_entry).collect() }
}

/// The entry without its secret.
#[must_use]
pub fn masked_entry(mut entry: AclEntry) -> AclEntry {
    if let Some(scheme) = scheme(&entry.scheme) {
        entry.id = (scheme.mask)(&entry.id);
    }
    entry
}

/// The identity as `scheme:id`, with its secret masked as in [`masked_entries`].
#[must_use]
pub fn masked_identity(identity: &Identity) -> String {
    match scheme(&identity.scheme) {
        Some(scheme) => format!("{}:{}", scheme.name, (scheme.mask)(&identity.id)),
        // The super user, who has no id.
        None => identity.scheme.clone(),
    }
}

/// The permissions of `caller`, and the entries that grant them, masked as in [`masked_entries`]. No entries if the
/// caller passes every check.
#[must_use]
pub fn granted_permissions(acl: &Acl, caller: &Caller) -> (Perms, Vec<AclEntry>) {
    if passes_acls(caller) {
        return (Perms::ALL, Vec::new());
    }
    let shown = acl.entries().into_iter().zip(masked_entries(acl, caller));
    let granting: Vec<AclEntry> =
        shown.filter(|(entry, _)| matches_caller(entry, caller)).map(|(_, shown)| shown).collect();
    (granting.iter().fold(Perms(0), |perms, entry| perms.union(entry.perms)), granting)
}

/// Checks that the caller may read or replace the whole state regardless of the ACLs in it. This needs all permissions
/// on the root, whose ACL is `root`, as in ZooKeeper (`org.apache.zookeeper.server.admin.Commands.SnapshotCommand`).
pub(crate) fn check_full_access(root: &Acl, caller: &Caller) -> Result<(), Error> {
    if root.is_open() || granted_permissions(root, caller).0 == Perms::ALL {
        return Ok(());
    }
    let detail = "access to the whole state needs all permissions on /, which the ACL of / does not grant you";
    Err(Error::at(Code::NoAuth, "/", detail))
}

/// The identity for the credentials `user:password`: `user:base64(sha1(user:password))`.
#[must_use]
pub fn digest_identity(credentials: &str) -> Identity {
    let user = credentials.split(':').next().unwrap_or_default();
    let hash = STANDARD.encode(Sha1::digest(credentials.as_bytes()));
    Identity { scheme: String::from("digest"), id: format!("{user}:{hash}") }
}

/// Hash that identifies a caller in the stored results of requests without a session. Excludes the address and the
/// roles, which may change between two attempts of a request.
#[must_use]
pub fn caller_hash(caller: &Caller) -> u64 {
    hash_without(&["ip", ROLE], caller)
}

/// Hash of all that ACLs compare, except for the address, which differs between the proxies of one caller. Never 0.
#[must_use]
pub fn rights_hash(caller: &Caller) -> u64 {
    hash_without(&["ip"], caller) << 2 | u64::from(passes_acls(caller)) << 1 | 1
}

fn hash_without(schemes: &[&str], caller: &Caller) -> u64 {
    let identities = caller.identities.iter().filter(|identity| !schemes.contains(&identity.scheme.as_str()));
    let terms = identities.map(|Identity { scheme, id }| (scheme.as_str(), id.as_str()));
    let tenant = caller.tenant.iter().map(|tenant| ("tenant", tenant.as_str()));
    terms.chain(tenant).fold(0, |sum, (scheme, id)| {
        let seed = xxhash_rust::xxh3::xxh3_64(scheme.as_bytes());
        sum.wrapping_add(xxhash_rust::xxh3::xxh3_64_with_seed(id.as_bytes(), seed))
    })
}

/// Hash that identifies all callers of a tenant in the stored results of requests without a session.
pub(crate) fn tenant_hash(tenant: &TenantName) -> u64 {
    caller_hash(&Caller { tenant: Some(tenant.clone()), ..Caller::anonymous() })
}

#[cfg(test)]
mod tests;
