//! Tests of each scheme, and of the normalization and masking of ACLs.

use super::*;
use alloc::vec;
use core::slice::from_ref;

fn entry(perms: Perms, scheme: &str, id: &str) -> AclEntry {
    AclEntry { perms, scheme: scheme.into(), id: id.into() }
}

fn caller(identities: &[(&str, &str)]) -> Caller {
    let identity = |(scheme, id): &(&str, &str)| Identity { scheme: (*scheme).into(), id: (*id).into() };
    Caller::new(identities.iter().map(identity).collect())
}

#[test]
fn digest_hashes_user_and_password() {
    let check = |credentials: &str, id: &str| assert_eq!(digest_identity(credentials).id, id);
    check("user1:12345", "user1:+owfoSBn/am19roBPzR1/MfCblE=");
    check("zookeeper:admin", "zookeeper:qW/HnTfCSoQpB5G8LgkwT3IbiFc=");
}

#[test]
fn ids_are_validated_by_scheme() {
    let check = |scheme: &str, valid: &[&str], invalid: &[&str]| {
        let is_valid = |id: &&str| normalize(&[entry(Perms::READ, scheme, id)], &Caller::anonymous()).is_ok();
        assert_eq!(valid.iter().find(|id| !is_valid(id)), None, "rejected as an id of scheme {scheme}");
        assert_eq!(invalid.iter().find(|id| is_valid(id)), None, "accepted as an id of scheme {scheme}");
    };
    check("world", &["anyone"], &["", "me"]);
    check("digest", &["u:h", ":"], &["", "u", "u:h:x"]);
    check(
        "ip",
        &["10.0.0.1", "10.0.0.0/8", "10.0.0.0/0", "10.0.0.0/32", "::1", "2001:db8::/32", "2001:db8::/128"],
        &["", "/8", "10.0.0", "10.0.0.256", "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0.0/8/8"],
    );
    check("ip", &[], &["2001:db8::/129", "::ffff:10.0.0.1", "::ffff:10.0.0.0/104", "fe80::1%eth0", "localhost"]);
    check(
        "x509",
        &["", "CN=a", "CN=a,O=b", "cn=a, o=b", "CN=", "1.2.3=a", "CN=a+OU=b;O=c", r#"CN="a,b""#, r"CN=a\,b", "CN=a=b"],
        &[" ", "a", "=a", "CN=a,", "CN=a,b", ",CN=a", "C N=a", r#"CN="a"#, r"CN=a\"],
    );
    check("sasl", &["bob", "bob/host", "bob@R", "bob/host@R", "@R", "a b"], &["", "a/b/c@R", "a@b@c", "a@b/c"]);
    check("jwt", &["corp/bob", "k8s/system:serviceaccount:a:b", "a/b/c"], &["", "bob", "/bob", "corp/"]);
    check("role", &["corp/admins"], &["", "admins", "corp/"]);
    check("super", &[], &["", "bob"]);
}

#[test]
fn entries_match_identities_by_scheme() {
    let check = |scheme: &str, id: &str, matching: &[&str], other: &[&str]| {
        let acl = Acl::new(vec![entry(Perms::READ, scheme, id)]);
        let matches = |identity: &&str| permits(&acl, &caller(&[(scheme, identity)]), Perms::READ);
        assert_eq!(matching.iter().find(|identity| !matches(identity)), None, "does not match {scheme}:{id}");
        assert_eq!(other.iter().find(|identity| matches(identity)), None, "matches {scheme}:{id}");
    };
    check("ip", "10.1.2.3", &["10.1.2.3", "::ffff:10.1.2.3"], &["10.1.2.4", "::1", "", "10.1.2.3/32"]);
    check("ip", "10.1.2.255/24", &["10.1.2.0", "10.1.2.3"], &["10.1.3.3", "::a01:203"]);
    check("ip", "0.0.0.0/0", &["10.1.2.3", "255.255.255.255"], &["::1"]);
    check("ip", "::/0", &["::1", "2001:db8::5"], &["10.1.2.3", "::ffff:10.1.2.3"]);
    check("ip", "2001:db8::/33", &["2001:db8:0:0:0:0:0:5", "2001:db8:7fff::"], &["2001:db8:8000::", "2001:db9::"]);
    check("x509", "CN=a,O=b", &["CN=a,O=b"], &["CN=a", "CN=b,O=b"]);
    check("sasl", "bob@R", &["bob@R", "super"], &["bob", "eve@R", "super@R"]);
}

#[test]
fn long_acls_match_many_identities() {
    let users: Vec<String> = (0..60).map(|number| format!("u{number}:h")).collect();
    let mut identities: Vec<(&str, &str)> = users.iter().map(|user| ("digest", user.as_str())).collect();
    identities.extend([("ip", "10.1.2.3"), ("sasl", "bob@R")]);
    let caller = caller(&identities);
    let others: Vec<_> = (0..200).map(|number| entry(Perms::READ, "digest", &format!("v{number}:h"))).collect();
    assert!(others.len() * caller.identities.len() > COMPARISONS_MAX);
    let check = |scheme: &str, id: &str, wanted, expected| {
        let entries = others.iter().cloned().chain([entry(Perms::READ, scheme, id)]);
        assert_eq!(permits(&Acl::new(entries.collect()), &caller, wanted), expected, "{scheme}:{id}");
    };
    check("digest", "u59:h", Perms::READ, true);
    check("digest", "u59:h", Perms::WRITE, false);
    check("digest", "u60:h", Perms::READ, false);
    check("x509", "u59:h", Perms::READ, false);
    check("ip", "10.0.0.0/8", Perms::READ, true);
    check("sasl", "bob@R", Perms::READ, true);
    check("world", "anyone", Perms::READ, true);
}

#[test]
fn acls_are_limited_by_entries_and_bytes() {
    let acl = |count: usize, bytes: usize| -> Vec<AclEntry> {
        (0..count).map(|number| entry(Perms::READ, "digest", &format!("{number:0>bytes$}:h"))).collect()
    };
    let check = |entries: &[AclEntry], max, expected: Option<Code>| {
        let result = normalize_within(entries.iter(), &Caller::anonymous(), max);
        assert_eq!(result.err().map(|error| error.code()), expected, "{} entries", entries.len());
    };
    check(&acl(201, 4), 1_024, None);
    check(&acl(201, 4), 200, Some(Code::TooLarge));
    check(&acl(128, 500), 1_024, None);
    check(&acl(201, 500), 1_024, Some(Code::TooLarge));
}

#[test]
fn only_granted_permissions_are_permitted() {
    let check = |entries: &[AclEntry], identities: &[(&str, &str)], wanted, expected| {
        let acl = Acl::new(entries.to_vec());
        assert_eq!(permits(&acl, &caller(identities), wanted), expected, "{entries:?} {identities:?} {wanted:?}");
    };
    let world = entry(Perms::READ, "world", "anyone");
    let bob = entry(Perms::ALL, "digest", "bob:h");
    check(from_ref(&world), &[], Perms::READ, true);
    check(from_ref(&world), &[], Perms::WRITE, false);
    check(from_ref(&world), &[], Perms::READ.union(Perms::ADMIN), true);
    check(from_ref(&bob), &[], Perms::READ, false);
    check(from_ref(&bob), &[("digest", "bob:h")], Perms::ADMIN, true);
    check(from_ref(&bob), &[("digest", "eve:h"), ("digest", "bob:h")], Perms::ADMIN, true);
    check(from_ref(&bob), &[("digest", "bob:other")], Perms::READ, false);
    check(from_ref(&bob), &[("x509", "bob:h")], Perms::READ, false);
    check(&[bob.clone(), world.clone()], &[], Perms::READ, true);
    check(&[], &[("digest", "bob:h")], Perms::READ, false);
    check(&[], &[("super", "")], Perms::ALL, true);
    check(&[entry(Perms::ALL, "super", "")], &[], Perms::READ, false);
    check(&[entry(Perms::ALL, "unknown", "x")], &[("unknown", "x")], Perms::READ, false);
    check(&[entry(Perms::ALL, "auth", "")], &[("digest", "bob:h")], Perms::READ, false);
}

#[test]
fn entries_are_normalized_or_rejected() {
    let bob = caller(&[("ip", "10.0.0.1"), ("digest", "bob:h"), ("digest", "bob2:h")]);
    let check = |entries: &[AclEntry], caller: &Caller, expected: Result<Vec<AclEntry>, Code>| {
        let result = normalize(entries, caller).map(|acl| acl.entries()).map_err(|error| error.code());
        assert_eq!(result, expected, "{entries:?}");
    };
    let open = entry(Perms::ALL, "world", "anyone");
    let read = entry(Perms::READ, "world", "anyone");
    check(from_ref(&open), &Caller::anonymous(), Ok(vec![open.clone()]));
    check(&[], &bob, Err(Code::InvalidAcl));
    check(&[read.clone(), read.clone()], &bob, Ok(vec![read.clone()]));
    check(&[read.clone(), open.clone()], &bob, Ok(vec![read.clone(), open.clone()]));
    check(&[entry(Perms::READ, "world", "me")], &bob, Err(Code::InvalidAcl));
    check(&[entry(Perms::READ, "digest", "no-colon")], &bob, Err(Code::InvalidAcl));
    check(&[entry(Perms::READ, "digest", "a:b:c")], &bob, Err(Code::InvalidAcl));
    check(&[entry(Perms::READ, "super", "")], &bob, Err(Code::InvalidAcl));
    check(&[entry(Perms::READ, "unknown", "x")], &bob, Err(Code::InvalidAcl));
    check(&[entry(Perms::READ, "digest", &format!("u:{}", "x".repeat(600)))], &bob, Err(Code::InvalidAcl));
    let entries_of_bob = vec![entry(Perms::READ, "digest", "bob:h"), entry(Perms::READ, "digest", "bob2:h")];
    check(&[entry(Perms::READ, "auth", "ignored")], &bob, Ok(entries_of_bob));
    check(&[entry(Perms::READ, "auth", "")], &caller(&[("ip", "10.0.0.1")]), Err(Code::InvalidAcl));
    let bob_by_several_schemes = caller(&[("x509", "CN=bob"), ("ip", "10.0.0.1"), ("sasl", "bob@R"), ("super", "")]);
    let authenticated = vec![entry(Perms::READ, "x509", "CN=bob"), entry(Perms::READ, "sasl", "bob@R")];
    check(&[entry(Perms::READ, "auth", "")], &bob_by_several_schemes, Ok(authenticated));
    let unknown_permission = entry(Perms(1 << 20), "world", "anyone");
    check(from_ref(&unknown_permission), &bob, Ok(vec![unknown_permission.clone()]));
    let many: Vec<_> = (0..200).map(|i| entry(Perms::READ, "digest", &format!("u{i}:h"))).collect();
    check(&many, &bob, Err(Code::TooLarge));
}

#[test]
fn digests_are_masked_without_admin_permission() {
    let acl = Acl::new(vec![entry(Perms::ALL, "digest", "bob:secret"), entry(Perms::READ, "world", "anyone")]);
    assert_eq!(masked_entries(&acl, &Caller::anonymous())[0].id, "bob:x");
    assert_eq!(masked_entries(&acl, &Caller::anonymous())[1].id, "anyone");
    assert_eq!(masked_entries(&acl, &caller(&[("digest", "bob:secret")]))[0].id, "bob:secret");
    assert_eq!(masked_entries(&acl, &Caller::server())[0].id, "bob:secret");
    let names = [("ip", "10.0.0.0/8"), ("x509", "CN=a:b"), ("sasl", "a:b")];
    let acl = Acl::new(names.map(|(scheme, id)| entry(Perms::READ, scheme, id)).into());
    assert_eq!(masked_entries(&acl, &caller(&[("ip", "10.0.0.1")])), acl.entries(), "only secrets are masked");
}

#[test]
fn identities_are_shown_without_digests() {
    let caller = caller(&[("digest", "bob:secret"), ("jwt", "corp/alice"), ("super", "")]);
    let shown: Vec<_> = caller.identities.iter().map(masked_identity).collect();
    assert_eq!(shown, ["digest:bob:x", "jwt:corp/alice", "super"]);
}

#[test]
fn caller_hash_ignores_address_and_order() {
    let a = caller(&[("ip", "10.0.0.1"), ("digest", "a:x"), ("digest", "b:x")]);
    let b = caller(&[("digest", "b:x"), ("digest", "a:x"), ("ip", "10.0.0.2")]);
    assert_eq!(caller_hash(&a), caller_hash(&b));
    assert_ne!(caller_hash(&a), caller_hash(&caller(&[("digest", "a:x")])));
}
