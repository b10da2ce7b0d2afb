//! Tests of the tenants and revocations of tokens.

use quorate_fixtures::registry::{create, name, registry, revoke, suspend};
use quorate_tree::Tenants;
use quorate_types::TenantChange;

use super::files::wait_until;
use super::*;

/// Setting of the issuer with the scopes that its tokens may have.
const SCOPES: &str = "scopes = [\"znode:read\", \"znode:write\", \"tenant:admin\", \"cluster:admin\", \"super\"]\n";

/// Returns the tenants and the scopes of a token, or why it is refused. `settings` are those of the issuer.
fn rights(settings: &str, claims: Value) -> Result<(String, String), String> {
    let signers = [Signer::ed25519()];
    let settings = format!("{SCOPES}{settings}");
    let authenticator = AuthDir::with_issuer(&signers, &settings).load().unwrap();
    let verified = verify(&authenticator, &signers[0].token(&json!({}), &claims)).map_err(|error| error.to_string())?;
    let tenants: Vec<&str> = verified.tenants.iter().map(TenantName::as_str).collect();
    Ok((tenants.join(" "), verified.scopes.to_string()))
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

#[tokio::test(start_paused = true)]
async fn new_tenant_claim_locks_no_present_caller_out() {
    let signers = [Signer::ed25519()];
    let auth_file = |lines: &str| format!("[issuer.test]\nkeys = \"keys.json\"\n{lines}");
    let dir = AuthDir::with_issuer(&signers, "");
    let authenticator = dir.load().unwrap();
    tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
    let [present, member] = [json!({}), json!({"tenant": "shop"})].map(|claims| signers[0].token(&json!({}), &claims));
    let tenants =
        |authenticator: &Authenticator, token| verify(authenticator, token).map(|token| token.tenants.clone());
    let change = async |lines: &str| {
        let hash = authenticator.file_hash();
        dir.write("auth.toml", &auth_file(lines));
        wait_until(|| authenticator.file_hash() != hash).await;
    };
    assert_eq!(tenants(&authenticator, &present).unwrap(), []);

    let claim = "tenant_claim = \"/tenant\"\n";
    for lines in
        [claim.to_owned(), format!("{claim}lifetime_max = \"2h\"\n"), format!("{claim}tenant_required = false\n")]
    {
        change(&lines).await;
        assert_eq!(tenants(&authenticator, &present).unwrap(), [], "{lines}");
        assert_eq!(tenants(&authenticator, &member).unwrap(), [name("shop")], "{lines}");
    }
    // After a restart, only what the file says counts.
    assert_eq!(tenants(&dir.load().unwrap(), &present).unwrap(), []);
    change(&format!("{claim}tenant_required = true\n")).await;
    assert!(tenants(&authenticator, &present).is_err());
    dir.write("auth.toml", &auth_file(claim));
    assert!(tenants(&dir.load().unwrap(), &present).is_err());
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
        authenticator.rights_without_token(&[Identity { scheme: "x509".to_owned(), id: subject.to_owned() }])
    };
    let scopes = Scopes::ZNODE_READ.union(Scopes::ZNODE_WRITE);
    assert_eq!(rights("CN=shop"), Rights { scopes: scopes.union(Scopes::TENANT_ADMIN), tenants: vec![name("shop")] });
    assert_eq!(rights("CN=me"), Rights { scopes: scopes.union(Scopes::CLUSTER_READ), tenants: Vec::new() });
}

#[test]
fn caller_chooses_among_its_tenants_and_super_user_among_all() {
    let (one, two) = (vec![name("shop")], vec![name("bank"), name("shop")]);
    let choose = |tenants: &[TenantName], scopes, requested| {
        tenant::choose(tenants, scopes, requested)
            .map(|tenant| tenant.map(str::to_owned))
            .map_err(|error| error.reason())
    };
    let shop = || Ok(Some("shop".to_owned()));
    let znodes = Scopes::ZNODE_READ;
    assert_eq!(choose(&[], znodes, None), Ok(None));
    assert_eq!(choose(&[], znodes, Some("shop")), Err("other_tenant"));
    assert_eq!(choose(&[], Scopes::SUPER, Some("shop")), shop());
    assert_eq!((choose(&one, znodes, None), choose(&one, znodes, Some("shop"))), (shop(), shop()));
    assert_eq!(choose(&one, znodes, Some("bank")), Err("other_tenant"));
    assert_eq!(choose(&two, znodes, None), Err("tenant_not_chosen"));
    assert_eq!(choose(&two, znodes, Some("shop")), shop());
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
    let (old, new) = (token("me", in_shop(now - 10)), token("me", in_shop(now + 20)));
    let (other, operator) = (token("other", in_shop(now - 10)), token("me", json!({"scope": "cluster:read"})));

    let is_revoked = |registry: &Tenants, token: &VerifiedToken| match tenant::check(
        Some(registry),
        token.tenants.first(),
        Some(token),
    ) {
        Ok(()) => false,
        Err(TokenError::Revoked) => true,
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
