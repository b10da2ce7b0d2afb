//! Tests of the tenants and revocations of tokens.

use quorate_fixtures::registry::{create, name, registry, revoke, suspend};
use quorate_tree::Tenants;
use quorate_types::TenantChange;

use super::*;

/// Setting of the issuer with the scopes that its tokens may have.
const SCOPES: &str = "scopes = [\"znode:read\", \"znode:write\", \"tenant:admin\", \"cluster:admin\", \"super\"]\n";

/// Returns the tenants and the scopes of a token, or why it is refused. `settings` are those of the issuer.
fn rights(settings: &str, claims: Value) -> Result<(String, String), String> {
    let signers = [Signer::ed25519()];
    let settings = format!("{SCOPES}{settings}");
    let authenticator = AuthDir::with_issuer(&signers, &settings).load().unwrap();
    let verified = verify(&authenticator, &signers[0].token(&json!({}), &claims)).map_err(|error| error.to_string())?;
    let tenants: Vec<&str> = verified.rights.tenants.iter().map(TenantName::as_str).collect();
    Ok((tenants.join(" "), verified.rights.scopes().to_string()))
}

#[test]
fn claim_puts_caller_into_tenant_without_scopes_of_operators() {
    let claim = "tenant_claim = \"/tenant\"";
    let rights = |claims| rights(claim, claims);
    let expect = |tenants: &str, scopes: &str| Ok((tenants.to_owned(), scopes.to_owned()));
    let scope = "znode:read tenant:admin cluster:admin super";
    assert_eq!(rights(json!({"tenant": "shop", "scope": scope})), expect("shop", "znode:read tenant:admin"));
    assert_eq!(rights(json!({"tenant": ["shop", "bank"]})), expect("bank shop", "znode:read znode:write"));
    assert_eq!(rights(json!({"scope": "cluster:admin"})), expect("", "cluster:admin"));
    let refused = rights(json!({})).unwrap_err();
    assert!(refused.contains("/tenant") && refused.contains("tenant_claim"), "{refused}");
    assert!(rights(json!({"tenant": "Big Shop"})).unwrap_err().contains("Big Shop"));
}

#[test]
fn grants_replace_the_tenant_of_a_token() {
    let settings = "tenant_claim = \"/tenant\"\n\
                    [[grant]]\nto = \"role:test/bank\"\ntenant = \"bank\"\n\
                    [[grant]]\nto = \"role:test/operator\"\ntenant = \"\"\nscopes = [\"cluster:admin\"]\n";
    let tenants = |role: &str| rights(settings, json!({"tenant": "shop", "roles": [role]})).unwrap().0;
    assert_eq!([tenants("other"), tenants("bank"), tenants("operator")], ["shop", "bank", ""]);
    assert_eq!(rights(settings, json!({"roles": ["bank"]})).unwrap().0, "bank");
}

#[test]
fn certificate_can_be_in_a_tenant() {
    let grant = "[[grant]]\nto = \"x509:CN=shop\"\nscopes = [\"tenant:admin\"]\ntenant = \"shop\"\n";
    let dir = AuthDir::new(&format!("anonymous = [\"cluster:read\"]\n{grant}"));
    let authenticator = dir.load().unwrap();
    let rights = |subject: &str| {
        let rights =
            authenticator.rights_without_token(&[Identity { scheme: "x509".to_owned(), id: subject.to_owned() }]);
        (rights.scopes(), rights.tenants)
    };
    assert_eq!(rights("CN=shop"), (Scopes::TENANT_ADMIN, vec![name("shop")]));
    assert_eq!(rights("CN=me"), (Scopes::CLUSTER_READ, Vec::new()));
}

#[test]
fn groups_that_cannot_be_tenants_are_left_out() {
    let tenants = |settings: &str, groups: Value, role: &str| {
        let grant = "[[grant]]\nto = \"role:test/operator\"\ntenant = \"\"\n";
        let settings = format!("tenant_claim = \"/groups\"\n{settings}\n{grant}");
        rights(&settings, json!({"groups": groups, "roles": role})).map(|(tenants, _)| tenants)
    };
    let groups = json!(["/shop", "All Staff", "bank", "/bank/vault", "/teams/web", "/teams/web/leads"]);
    assert_eq!(tenants("", groups.clone(), "user").unwrap(), "bank shop");
    assert_eq!(tenants("tenant_prefix = \"/teams/\"", groups, "user").unwrap(), "web");
    // Such a caller must not end up outside of all tenants.
    for settings in ["", "tenant_required = false"] {
        assert!(tenants(settings, json!(["/All Staff"]), "user").unwrap_err().contains("/All Staff"));
        assert_eq!(tenants(settings, json!(["/All Staff"]), "operator").unwrap(), "");
    }
    assert!(tenants("tenant_prefix = \"team-\"", json!(["shop"]), "user").unwrap_err().contains("team-NAME"));
}

#[test]
fn caller_chooses_among_its_tenants_and_super_user_among_all() {
    let deletion = TenantChange::Delete { name: name("old") };
    let registry = registry(&[create("shop"), create("bank"), suspend("bank"), create("old"), deletion]);
    let znodes = Scopes::ZNODE_READ;
    let shop = Ok(Some("shop"));
    for (names, scopes, requested, expected) in [
        ("", znodes, None, Ok(None)),
        ("", znodes, Some("shop"), Err(("other_tenant", None))),
        ("", Scopes::SUPER, Some("shop"), shop),
        ("shop", znodes, None, shop),
        ("shop", znodes, Some("shop"), shop),
        ("shop staff", znodes, Some("bank"), Err(("other_tenant", Some("shop")))),
        ("bank shop staff", znodes, None, Err(("tenant_not_chosen", Some("bank, shop")))),
        ("bank shop", znodes, Some("shop"), shop),
        ("old shop staff", znodes, None, shop),
        ("old staff", znodes, None, Err(("unknown_tenant", None))),
    ] {
        let tenants: Vec<TenantName> = names.split_whitespace().map(name).collect();
        let chosen = tenant::choose(&tenants, scopes, requested, || Some(Arc::clone(&registry)));
        let expected = expected.map_err(|(reason, choices)| (reason, choices.map(str::to_owned)));
        assert_eq!(chosen.map_err(|error| (error.reason(), error.choices())), expected, "{names}");
    }
}

#[test]
fn another_claim_names_the_caller_and_revocations_of_both_names_apply() {
    let signers = [Signer::ed25519()];
    let authenticator = AuthDir::with_issuer(&signers, "subject_claim = [\"/email\", \"/azp\"]").load().unwrap();
    let token = |claims: Value| verify(&authenticator, &signers[0].token(&json!({}), &claims));
    let alice = token(json!({"email": "alice@corp.example", "azp": "console"})).unwrap();
    assert_eq!(names(&alice.identities), ["jwt:test/alice@corp.example"]);
    assert_eq!(names(&token(json!({"azp": "billing"})).unwrap().identities), ["jwt:test/billing"]);
    for (claims, reason) in [
        (json!({}), "subject_claim"),
        (json!({"email": "alice@corp.example", "email_verified": false, "azp": "console"}), "not verified"),
        (json!({"email": "", "azp": "console"}), "0 bytes"),
        (json!({"email": ["a"]}), "not a string"),
    ] {
        assert!(token(claims).unwrap_err().to_string().contains(reason), "{reason}");
    }
    for (subject, is_revoked) in [("test/alice@corp.example", true), ("test/me", true), ("test/console", false)] {
        let checked = tenant::check(Some(&registry(&[revoke(None, Some(subject))])), None, Some(&alice));
        assert_eq!(checked.is_err(), is_revoked, "{subject}");
    }
}

#[test]
fn revocation_applies_only_to_earlier_tokens() {
    let signers = [Signer::ed25519()];
    let dir = AuthDir::with_issuer(&signers, "tenant_claim = \"/tenant\"\nscopes = [\"znode:read\", \"cluster:read\"]");
    let authenticator = dir.load().unwrap();
    let now = claims::now();
    let token = |subject: &str, mut claims: Value| {
        claims["sub"] = subject.into();
        verify(&authenticator, &signers[0].token(&json!({}), &claims)).unwrap()
    };
    let in_shop = |issued: u64| json!({"tenant": "shop", "iat": issued});
    let old = token("me", in_shop(now - 10));
    let new = token("me", in_shop(now + 20));
    let other = token("other", in_shop(now - 10));
    let operator = token("me", json!({"scope": "cluster:read"}));

    let is_revoked = |registry: &Tenants, token: &VerifiedToken| match tenant::check(
        Some(registry),
        token.rights.tenants.first(),
        Some(token),
    ) {
        Ok(()) => false,
        Err(TokenError::Revoked(_)) => true,
        Err(other) => panic!("{other}"),
    };
    let tokens = [("old", &old), ("new", &new), ("other", &other), ("operator", &operator)];
    for (tenant, subject, expected) in [
        (Some("shop"), None, &["old", "other"][..]),
        (Some("shop"), Some("test/me"), &["old"]),
        (None, Some("test/me"), &["old", "operator"]),
    ] {
        let registry = registry(&[create("shop"), revoke(tenant, subject)]);
        let revoked = tokens.iter().filter(|(_, token)| is_revoked(&registry, token)).map(|(name, _)| *name);
        assert_eq!(revoked.collect::<Vec<_>>(), expected, "{tenant:?} {subject:?}");
    }
}

#[test]
fn only_active_tenants_are_served() {
    let check = |changes: &[TenantChange], tenant: &str| {
        tenant::check(Some(&registry(changes)), Some(&name(tenant)), None).map_err(|error| error.to_string())
    };
    assert!(check(&[], "shop").unwrap_err().contains("`quorate tenant create shop`"));
    let changes = [create("shop"), create("bank"), suspend("bank")];
    assert_eq!(check(&changes, "shop"), Ok(()));
    assert!(check(&changes, "bank").unwrap_err().contains("`quorate tenant resume bank`"));
    let deleted = TenantChange::Delete { name: name("shop") };
    let changes = [create("shop"), deleted];
    assert!(check(&changes, "shop").unwrap_err().contains("there is no tenant shop"));
}
