//! Chooses the one identity of a caller by which a txn names its author.

use alloc::string::String;

use quorate_types::limits::ACL_ID_BYTES_MAX;
use quorate_types::{Author, Caller, Identity};

use crate::acl;

/// The schemes whose identities a caller has to prove, the most personal first: a person with a token may well use the
/// certificate of a shared host or gateway.
const VERIFIED_SCHEMES: [&str; 3] = ["jwt", "sasl", "x509"];

const DIGEST: &str = "digest";

/// The identity `super` does not count, because the servers also give it to callers whose ACL checks they skip.
pub(crate) fn author_of(caller: &Caller) -> Author {
    let find = |scheme: &str| caller.identities.iter().find(|identity| identity.scheme == scheme);
    if let Some(Identity { scheme, id }) = VERIFIED_SCHEMES.into_iter().find_map(find) {
        return Author::Verified(identity_text(scheme, id));
    }
    if let Some(password) = find(DIGEST) {
        return Author::Unverified(identity_text(DIGEST, user_of(password)));
    }
    if acl::is_super(caller) && *caller == Caller::server() { Author::Server } else { Author::Anonymous }
}

/// The name in `name:password`; empty if the credentials had no colon. ZooKeeper's protocol then takes all of them for
/// the name, which may thus be a password or a token.
fn user_of(password: &Identity) -> &str {
    let user = password.id.split(':').next().unwrap_or_default();
    if acl::digest_identity(user) == *password { "" } else { user }
}

/// An id that is too long for an ACL is cut off, so that a caller cannot enlarge each of its txns without limit.
fn identity_text(scheme: &str, id: &str) -> String {
    let end = id.floor_char_boundary(ACL_ID_BYTES_MAX);
    let omission = if end < id.len() { "..." } else { "" };
    [scheme, ":", &id[..end], omission].concat()
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    fn author(identities: &[Identity]) -> Author {
        author_of(&Caller::new(identities.to_vec()))
    }

    fn identity(scheme: &str, id: &str) -> Identity {
        Identity { scheme: scheme.into(), id: id.into() }
    }

    #[test]
    fn proved_identity_comes_before_a_password() {
        let mut identities = alloc::vec![identity("ip", "10.0.0.1"), identity("role", "corp/ops")];
        assert_eq!(author(&identities), Author::Anonymous);
        identities.push(acl::digest_identity("bob:secret"));
        assert_eq!(author(&identities), Author::Unverified("digest:bob".into()));
        identities.push(identity("x509", "CN=gateway"));
        assert_eq!(author(&identities), Author::Verified("x509:CN=gateway".into()));
        identities.push(identity("jwt", "corp/alice"));
        assert_eq!(author(&identities), Author::Verified("jwt:corp/alice".into()));
    }

    #[test]
    fn password_without_a_name_is_not_recorded() {
        assert_eq!(author(&[acl::digest_identity("secret")]), Author::Unverified("digest:".into()));
    }

    #[test]
    fn client_whose_acl_checks_are_skipped_is_not_the_server() {
        assert_eq!(author_of(&Caller::server()), Author::Server);
        assert_eq!(author(&[identity("ip", "10.0.0.1"), identity("super", "")]), Author::Anonymous);
    }

    #[test]
    fn long_name_is_cut_off_between_characters() {
        let name = "漢".repeat(1_000);
        let expected = format!("digest:{}...", "漢".repeat(ACL_ID_BYTES_MAX / 3));
        assert_eq!(author(&[acl::digest_identity(&format!("{name}:secret"))]), Author::Unverified(expected));
    }
}
