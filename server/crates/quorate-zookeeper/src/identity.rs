//! Authentication with ZooKeeper's schemes (`org.apache.zookeeper.server.auth`).

use std::net::IpAddr;

use quorate_jute::{Response, Text};
use quorate_types::limits::{ACL_ID_BYTES_MAX, PROOFS_MAX, ROLES_MAX};
use quorate_types::{Caller, Identity};

use super::Config;
use super::request::LocalReply;

/// Why a client with [`PROOFS_MAX`] identities, or [`ROLES_MAX`] roles, gets no others.
pub(super) const TOO_MANY_IDENTITIES: &str = "the client has the maximum number of identities";

/// Returns the `ip` identity, which every client has.
pub(super) fn from_address(address: IpAddr) -> Identity {
    Identity { scheme: "ip".to_owned(), id: address.to_canonical().to_string() }
}

/// Adds the identities that `credentials` prove in a scheme.
///
/// # Errors
/// The reason if the client cannot use the scheme, or has too many identities.
pub(super) fn authenticate(
    caller: &mut Caller,
    scheme: Text<'_>,
    credentials: Option<&[u8]>,
    config: &Config,
) -> Result<(), &'static str> {
    match scheme.to_str().as_ref() {
        // Every client already has its `ip` identity.
        "ip" => Ok(()),
        "x509" if caller.identities.iter().any(|identity| identity.scheme == "x509") => Ok(()),
        "x509" => Err("the client has no certificate"),
        "digest" if config.allows_digests => {
            let mut identities = config.digests().identities(&Text(credentials).to_str());
            // A longer identity would be part of each write of the client, but has no effect: no ACL entry can name it.
            identities.retain(|Identity { scheme, id }| scheme.len() + id.len() <= ACL_ID_BYTES_MAX);
            identities.into_iter().try_for_each(|identity| add(caller, identity))
        }
        _ => Err("the scheme is unknown or disabled"),
    }
}

/// Adds an identity unless the client already has it.
///
/// # Errors
/// [`TOO_MANY_IDENTITIES`].
pub(super) fn add(caller: &mut Caller, identity: Identity) -> Result<(), &'static str> {
    if caller.identities.contains(&identity) {
        return Ok(());
    }
    let is_role = identity.scheme == "role";
    let of_its_kind = caller.identities.iter().filter(|known| (known.scheme == "role") == is_role);
    if of_its_kind.count() >= if is_role { ROLES_MAX } else { PROOFS_MAX } {
        return Err(TOO_MANY_IDENTITIES);
    }
    caller.identities.push(identity);
    Ok(())
}

/// Returns the reply to `WhoAmI`: all identities of the client, those of the scheme `digest` without the hash.
pub(super) fn who_am_i(caller: &Caller) -> LocalReply {
    let name_bytes = |identity: &Identity| match identity.scheme.as_str() {
        "digest" => identity.id.split(':').next().unwrap_or_default().len(),
        _ => identity.id.len(),
    };
    let pair = |identity| {
        let Identity { scheme, id }: &Identity = identity;
        (scheme.as_str().into(), id[..name_bytes(identity)].into())
    };
    LocalReply::response(&Response::Identities(caller.identities.iter().map(pair).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digest_authenticates_user_and_super_user() {
        let config =
            Config { super_digest: Some("super:D/InIHSb7yEEbrWz8b9l71RjZJU=".to_owned()), ..Config::default() };
        let mut caller = Caller::default();
        assert!(authenticate(&mut caller, "digest".into(), Some(b"user1:12345"), &config).is_ok());
        assert!(authenticate(&mut caller, "digest".into(), Some(b"user1:12345"), &config).is_ok());
        assert_eq!(caller.identities.len(), 1);
        assert_eq!(caller.identities[0].id, "user1:+owfoSBn/am19roBPzR1/MfCblE=");
        assert!(authenticate(&mut caller, "digest".into(), Some(b"super:test"), &config).is_ok());
        assert!(quorate_tree::acl::is_super(&caller));
        assert!(authenticate(&mut caller, "sasl".into(), None, &config).is_err());
        assert!(authenticate(&mut caller, "x509".into(), None, &config).is_err());
    }

    #[test]
    fn names_too_long_for_an_acl_add_no_identity() {
        // SHA-1 in Base64.
        let hash_bytes = 28;
        let name_bytes_max = ACL_ID_BYTES_MAX - "digest".len() - ":".len() - hash_bytes;
        for (name_bytes, identities) in [(name_bytes_max, 1), (name_bytes_max + 1, 0)] {
            let mut caller = Caller::default();
            let credentials = format!("{}:secret", "x".repeat(name_bytes));
            let proof = Some(credentials.as_bytes());
            assert!(authenticate(&mut caller, "digest".into(), proof, &Config::default()).is_ok());
            assert_eq!(caller.identities.len(), identities, "{name_bytes}");
        }
    }

    #[test]
    fn identities_are_limited() {
        let mut caller = Caller::default();
        let config = Config::default();
        let mut add = |number: usize| {
            let credentials = format!("user{number}:secret");
            authenticate(&mut caller, "digest".into(), Some(credentials.as_bytes()), &config).is_ok()
        };
        assert!((0..PROOFS_MAX).all(&mut add));
        assert!(!add(PROOFS_MAX));
        assert!(add(0), "an identity that the client already has is not added again");
    }
}
