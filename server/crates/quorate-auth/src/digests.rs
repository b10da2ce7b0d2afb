//! `Digests`: the scheme `digest`, in which callers prove an identity with a name and a password.
//!
//! Any client can invent a name and a password. So a digest only gives access to znodes whose ACL contains the digest.
//! The digests of the super user and of the operator are the exceptions: they give access to all znodes.

use quorate_types::{Caller, Identity};

use super::secret::is_same_secret;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Digests {
    /// Whether callers can use the scheme.
    pub are_allowed: bool,
    /// Digest of the super user.
    pub super_digest: Option<String>,
    /// Digest of the [operator's password](crate::operator_password), which counts even if the scheme is not allowed.
    pub operator_digest: Option<String>,
}

impl Default for Digests {
    fn default() -> Digests {
        Digests { are_allowed: true, super_digest: None, operator_digest: None }
    }
}

impl Digests {
    /// Returns the identities that `NAME:PASSWORD` proves.
    pub fn identities(&self, credentials: &str) -> Vec<Identity> {
        let digest = quorate_tree::acl::digest_identity(credentials);
        let matches = |known: &Option<String>| {
            known.as_ref().is_some_and(|known| is_same_secret(known.as_bytes(), digest.id.as_bytes()))
        };
        let is_super = matches(&self.operator_digest) || self.are_allowed && matches(&self.super_digest);
        let mut identities = if is_super { Caller::server().identities } else { Vec::new() };
        if self.are_allowed {
            identities.push(digest);
        }
        identities
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_digest_of_the_super_user_proves_more() {
        let digests =
            Digests { super_digest: Some("super:D/InIHSb7yEEbrWz8b9l71RjZJU=".to_owned()), ..Digests::default() };
        let schemes = |digests: &Digests, credentials| -> Vec<String> {
            digests.identities(credentials).into_iter().map(|identity| identity.scheme).collect()
        };
        assert_eq!(schemes(&digests, "super:test"), ["super", "digest"]);
        assert_eq!(schemes(&digests, "super:other"), ["digest"]);
        assert_eq!(digests.identities("user1:12345")[0].id, "user1:+owfoSBn/am19roBPzR1/MfCblE=");
        assert!(schemes(&Digests { are_allowed: false, ..digests }, "super:test").is_empty());
    }
}
