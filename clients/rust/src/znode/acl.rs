//! `Acl`: the permissions of a znode, in ZooKeeper's notation.

use std::fmt;
use std::ops::BitOr;
use std::str::FromStr;

use quorate_proto::v1;

use crate::{Error, Reason};

/// A set of permissions. CREATE and DELETE apply to children.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Perms(pub u32);

/// The letters of ZooKeeper's notation, in the order in which ZooKeeper writes them.
const LETTERS: [(char, Perms); 5] =
    [('c', Perms::CREATE), ('d', Perms::DELETE), ('r', Perms::READ), ('w', Perms::WRITE), ('a', Perms::ADMIN)];

/// The schemes that servers accept in ACLs.
const SCHEMES: [&str; 9] = ["world", "digest", "ip", "x509", "sasl", "jwt", "role", "auth", "subtree"];

impl Perms {
    /// Read the data and list the children.
    pub const READ: Perms = Perms(1);
    /// Set the data.
    pub const WRITE: Perms = Perms(2);
    /// Create children.
    pub const CREATE: Perms = Perms(4);
    /// Delete children.
    pub const DELETE: Perms = Perms(8);
    /// Set the ACL.
    pub const ADMIN: Perms = Perms(16);
    /// All permissions.
    pub const ALL: Perms = Perms(31);

    /// Whether the set contains all permissions of `other`.
    #[must_use]
    pub const fn contains(self, other: Perms) -> bool {
        self.0 & other.0 == other.0
    }
}

impl BitOr for Perms {
    type Output = Perms;

    fn bitor(self, other: Perms) -> Perms {
        Perms(self.0 | other.0)
    }
}

/// ZooKeeper's notation: letters of `cdrwa`.
impl fmt::Display for Perms {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        LETTERS.iter().filter(|(_, perm)| self.contains(*perm)).try_for_each(|(letter, _)| write!(f, "{letter}"))
    }
}

impl FromStr for Perms {
    type Err = Error;

    fn from_str(text: &str) -> Result<Perms, Error> {
        let perm = |letter| LETTERS.iter().find(|(known, _)| *known == letter).map(|(_, perm)| *perm);
        text.chars().try_fold(Perms(0), |perms, letter| match perm(letter) {
            Some(perm) => Ok(perms | perm),
            None => Err(Error::new(
                Reason::InvalidAcl,
                format!("`{letter}` is not a permission: use the letters c(reate) d(elete) r(ead) w(rite) a(dmin)"),
            )),
        })
    }
}

/// An entry of an ACL: permissions for one identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclEntry {
    /// Permissions that the entry grants.
    pub perms: Perms,
    /// Authentication scheme, which gives `id` its meaning: `world`, `digest`, `auth`, ...
    pub scheme: String,
    /// Identity: `anyone` for `world`, `user:base64(sha1(user:password))` for `digest`, ignored for `auth`.
    pub id: String,
}

/// Writes `scheme:id:perms`.
impl fmt::Display for AclEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.scheme, self.id, self.perms)
    }
}

/// Parses `scheme:id:perms`, split at the first and the last colon: the id of `digest` contains one.
impl FromStr for AclEntry {
    type Err = Error;

    fn from_str(text: &str) -> Result<AclEntry, Error> {
        let parts = text.split_once(':').and_then(|(scheme, rest)| Some((scheme, rest.rsplit_once(':')?)));
        let Some((scheme, (id, perms))) = parts else {
            return Err(Error::new(
                Reason::InvalidAcl,
                format!("`{text}` is not an ACL entry: write scheme:id:perms, for example world:anyone:cdrwa"),
            ));
        };
        Ok(AclEntry { perms: perms.parse()?, scheme: scheme.to_owned(), id: id.to_owned() })
    }
}

/// Access control list of a znode. Permissions that no entry grants are denied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Acl(pub Vec<AclEntry>);

impl Acl {
    /// All permissions for all clients.
    #[must_use]
    pub fn open() -> Acl {
        Acl::world(Perms::ALL)
    }

    /// The permissions `perms` for all clients.
    #[must_use]
    pub fn world(perms: Perms) -> Acl {
        Acl(vec![AclEntry { perms, scheme: "world".into(), id: "anyone".into() }])
    }

    /// All permissions for each identity that the caller has authenticated, none for other clients.
    #[must_use]
    pub fn creator_all() -> Acl {
        Acl(vec![AclEntry { perms: Perms::ALL, scheme: "auth".into(), id: String::new() }])
    }

    /// Makes this the ACL of a protected subtree. All descendants get it: those that exist when it is set, and those
    /// that are created later without an ACL.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// client.set_acl("/billing", quorate_client::Acl::creator_all().for_subtree()).await?;
    /// # Ok(())
    /// # }
    /// ```
    #[must_use]
    pub fn for_subtree(mut self) -> Acl {
        if !self.is_for_subtree() {
            self.0.push(AclEntry { perms: Perms(0), scheme: "subtree".into(), id: "protected".into() });
        }
        self
    }

    /// Whether this is the ACL of the top of a protected subtree.
    #[must_use]
    pub fn is_for_subtree(&self) -> bool {
        self.0.iter().any(|entry| entry.scheme == "subtree" && entry.id == "protected")
    }

    pub(crate) fn into_wire(self) -> v1::Acl {
        let entries = self.0.into_iter();
        v1::Acl {
            entries: entries
                .map(|entry| v1::AclEntry { perms: entry.perms.0, scheme: entry.scheme, id: entry.id })
                .collect(),
        }
    }
}

impl From<v1::Acl> for Acl {
    fn from(acl: v1::Acl) -> Acl {
        let entries = acl.entries.into_iter();
        Acl(entries.map(|entry| AclEntry { perms: Perms(entry.perms), scheme: entry.scheme, id: entry.id }).collect())
    }
}

/// Writes the entries, separated by commas.
impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, entry) in self.0.iter().enumerate() {
            write!(f, "{}{entry}", if index == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

/// Parses entries separated by commas. Ids can contain commas, too, as in the subject of a certificate. So a comma ends
/// an entry only after permissions (`scheme:id:` grants none), or before a known scheme.
impl FromStr for Acl {
    type Err = Error;

    fn from_str(text: &str) -> Result<Acl, Error> {
        let mut entries = Vec::new();
        let mut start = 0;
        for end in text.match_indices(',').map(|(index, _)| index).chain([text.len()]) {
            let entry = &text[start..end];
            let has_perms = entry.rsplit_once(':').is_some_and(|(_, perms)| perms.parse::<Perms>().is_ok());
            // Without this check, the id of an entry with wrong permissions would include the next entry.
            let next_scheme = text.get(end + 1..).and_then(|next| next.split_once(':')).map(|(scheme, _)| scheme);
            let precedes_entry = next_scheme.is_some_and(|scheme| SCHEMES.contains(&scheme));
            if has_perms || precedes_entry || end == text.len() {
                entries.push(entry.parse()?);
                start = end + 1;
            }
        }
        Ok(Acl(entries))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acl_is_parsed_and_formatted_like_zookeepers() {
        for text in ["world:anyone:cdrwa", "digest:bob:XY=z:rw,ip:10.0.0.0/8:r", "auth::cdrwa"] {
            assert_eq!(text.parse::<Acl>().expect("valid").to_string(), text);
        }
        let with_commas = r"x509:CN=bob,O=Example\, Inc.:r,x509:CN=c,C=DE:cdrwa";
        let ids: Vec<String> = with_commas.parse::<Acl>().expect("valid").0.into_iter().map(|entry| entry.id).collect();
        assert_eq!(ids, [r"CN=bob,O=Example\, Inc.", "CN=c,C=DE"]);
        assert_eq!("world:anyone:wr".parse::<AclEntry>().expect("valid").perms, Perms::READ | Perms::WRITE);
        for invalid in ["", "world", "world:anyone", "world:anyone:x", "world:anyone:r,"] {
            assert_eq!(invalid.parse::<Acl>().expect_err("invalid").reason(), Reason::InvalidAcl, "{invalid}");
        }
    }

    #[test]
    fn id_never_includes_the_next_entry() {
        let acl: Acl = "jwt:corp/bob:,world:anyone:r".parse().expect("valid");
        let ids: Vec<&str> = acl.0.iter().map(|entry| entry.id.as_str()).collect();
        assert_eq!(ids, ["corp/bob", "anyone"]);
        for invalid in ["jwt:corp/bob:rwx,world:anyone:r", "jwt:corp/bob,world:anyone:r"] {
            assert_eq!(invalid.parse::<Acl>().expect_err("invalid").reason(), Reason::InvalidAcl, "{invalid}");
        }
    }
}
