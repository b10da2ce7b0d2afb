//! Tests of authentications by token and SASL.

use std::task::Waker;
use std::time::SystemTime;

use quorate_auth::{LEEWAY, TokenRequest, generate_key, mint};
use quorate_fixtures::registry::{create, registry};
use quorate_runtime::inbox::ClientItem;
use quorate_runtime::mock_driver::MockDriver;
use quorate_types::{ClusterId, Reply, ServerId, Zxid};

use super::*;
use crate::{Api, Config, ServerInfo};

const HOUR: Duration = Duration::from_secs(3_600);

fn token(identities: &[&str], scopes: Scopes, expires: SystemTime) -> HeldToken {
    let identities = identities.iter().map(|identity| {
        let (scheme, id) = identity.split_once(':').unwrap();
        Identity { scheme: scheme.to_owned(), id: id.to_owned() }
    });
    let identities = identities.collect();
    let verified = VerifiedToken {
        usage: None,
        identities,
        replaced_subject: None,
        rights: Rights::new(scopes, Vec::new()),
        ignored_tenants: Default::default(),
        issued_s: 0,
        expires,
    };
    HeldToken::new("", Arc::new(verified))
}

fn token_in(tenant: &str) -> HeldToken {
    let mut token = token(&["jwt:a/1"], Scopes::ZNODE_READ, SystemTime::now() + HOUR);
    Arc::get_mut(&mut token.verified).unwrap().rights.tenants = vec![TenantName::new(tenant).unwrap()];
    token
}

fn credentials() -> Credentials {
    Credentials::new(&Authenticator::disabled())
}

fn anonymous() -> Arc<Caller> {
    let identities = vec![identity::from_address([127, 0, 0, 1].into())];
    Arc::new(Caller { scopes: Scopes::NONE, ..Caller::new(identities) })
}

#[tokio::test]
async fn identities_and_scopes_add_up() {
    let mut credentials = credentials();
    let mut caller = anonymous();
    let expires = SystemTime::now() + HOUR;
    assert_eq!((credentials.proof(&caller), must_authenticate(&caller)), (Proof::None, true));
    assert!(credentials.add(token(&["jwt:a/1", "role:a/x"], Scopes::ZNODE_READ, expires), &mut caller).is_ok());
    assert!(credentials.add(token(&["jwt:a/2", "role:a/x"], Scopes::ZNODE_WRITE, expires), &mut caller).is_ok());
    assert_eq!((credentials.proof(&caller), must_authenticate(&caller)), (Proof::Token, false));
    assert_eq!(caller.scopes, Scopes::ZNODE_READ.union(Scopes::ZNODE_WRITE));
    let ids: Vec<&str> = caller.identities.iter().map(|identity| identity.id.as_str()).collect();
    assert_eq!(ids, ["127.0.0.1", "a/x", "a/2", "a/1"], "the identities of the writer come first");
}

#[tokio::test]
async fn newer_token_replaces_older_one_in_any_order() {
    let now = SystemTime::now();
    let older = || token(&["jwt:a/1"], Scopes::ZNODE_READ, now + HOUR);
    let newer = || token(&["jwt:a/1", "role:a/x"], Scopes::ZNODE_READ, now + 2 * HOUR);
    for order in [[newer(), older()], [older(), newer()]] {
        let mut credentials = credentials();
        let mut caller = anonymous();
        assert!(order.into_iter().all(|token| credentials.add(token, &mut caller).is_ok()));
        let expiries: Vec<SystemTime> = credentials.tokens.iter().map(|token| token.verified.expires).collect();
        assert_eq!(expiries, [now + 2 * HOUR]);
    }
}

#[tokio::test]
async fn connection_ends_when_expired_token_proves_more_than_newer_one() {
    let mut credentials = credentials();
    let mut caller = anonymous();
    let now = SystemTime::now();
    let expired = token(&["jwt:a/1", "role:a/x"], Scopes::ZNODE_READ, now - LEEWAY);
    assert!(credentials.add(expired, &mut caller).is_ok());
    assert!(credentials.add(token(&["jwt:a/1"], Scopes::ZNODE_READ, now + HOUR), &mut caller).is_ok());
    let published = Published::new(ClusterId(1), ServerId(1));
    let end = std::future::poll_fn(|cx| credentials.poll_end(&published, &mut caller, cx));
    assert_eq!(end.await, "a token has expired");
}

#[tokio::test]
async fn connection_ends_when_its_user_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let auth_file = dir.path().join("auth.toml");
    std::fs::write(dir.path().join("jaas.conf"), "Server { a.B required user_bob=b; };").unwrap();
    let published = Published::new(ClusterId(1), ServerId(1));
    let poll_end = |rules: &str| {
        std::fs::write(&auth_file, rules).unwrap();
        let authenticator = Authenticator::load(&auth_file).unwrap();
        let bob = Identity { scheme: "sasl".to_owned(), id: "bob".to_owned() };
        let mut caller = Arc::new(connection_caller(&authenticator, vec![bob]).unwrap());
        let mut credentials = Credentials::new(&authenticator);
        let mut cx = Context::from_waker(Waker::noop());
        credentials.poll_end(&published, &mut caller, &mut cx)
    };
    assert_eq!(poll_end("sasl_users = \"jaas.conf\""), Poll::Pending);
    assert_eq!(poll_end(""), Poll::Ready("the user of the client was removed"));
}

#[tokio::test]
async fn user_removed_during_its_login_gets_no_rights() {
    let auth_file = tempfile::NamedTempFile::new().unwrap();
    let authenticator = Authenticator::load(auth_file.path()).unwrap();
    let api = Api::new(MockDriver::default().handles, Config::default(), ServerInfo::default())
        .with_authenticator(authenticator.clone());
    let mut caller = anonymous();
    Arc::make_mut(&mut caller).identities.push(Identity { scheme: "sasl".to_owned(), id: "bob".to_owned() });
    assert!(Credentials::new(&authenticator).add_rights(api.state(), &mut caller).is_err());
}

/// Answers a waiting request for the latest registry, which has the tenant `shop`.
async fn publish_shop(driver: &MockDriver) {
    let ClientItem::Call { tag, .. } = driver.next().await else { panic!("not a call") };
    driver.publish_tenants(&registry(&[create("shop")]));
    driver.reply(tag, Zxid(1), Ok(Reply::Synced));
}

#[tokio::test(start_paused = true)]
async fn token_whose_issuer_is_removed_during_its_verification_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let key = generate_key(&dir.path().join("local")).unwrap().private;
    let request = TokenRequest {
        subject: "me".to_owned(),
        scopes: Vec::new(),
        roles: Vec::new(),
        tenant: Some("shop".to_owned()),
        issuer: None,
        audience: None,
        lifetime: HOUR,
    };
    let token = mint(&key, &request).unwrap();
    let auth_file = dir.path().join("auth.toml");
    for is_removed in [false, true] {
        std::fs::write(&auth_file, "[issuer.local]\nkeys = \"local.pub\"\ntenant_claim = \"/tenant\"").unwrap();
        let authenticator = Authenticator::load(&auth_file).unwrap();
        tokio::spawn(authenticator.clone().keep_fresh(std::future::pending()));
        let driver = MockDriver::default();
        let api = Api::new(Arc::clone(&driver.handles), Config::default(), ServerInfo::default());
        let api = api.with_authenticator(authenticator.clone());
        let verification = Credentials::new(&authenticator).verify(api.state(), &token);
        let (verified, ()) = tokio::join!(verification, async {
            let hash = authenticator.file_hash();
            if is_removed {
                std::fs::write(&auth_file, "").unwrap();
            }
            while is_removed && authenticator.file_hash() == hash {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            publish_shop(&driver).await;
        });
        assert_eq!(verified.is_err(), is_removed);
    }
}

#[tokio::test]
async fn unknown_tenant_of_a_user_is_looked_up_in_the_latest_registry() {
    let auth_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(auth_file.path(), "[[grant]]\nto = \"sasl:bob\"\ntenant = \"shop\"").unwrap();
    let authenticator = Authenticator::load(auth_file.path()).unwrap();
    let driver = MockDriver::default();
    let api = Api::new(Arc::clone(&driver.handles), Config::default(), ServerInfo::default());
    let api = api.with_authenticator(authenticator.clone());
    let bob = Identity { scheme: "sasl".to_owned(), id: "bob".to_owned() };
    let verification = Credentials::new(&authenticator).verify_user(api.state(), vec![bob], LocalReply::error(0));
    let (verified, ()) = tokio::join!(verification, publish_shop(&driver));
    assert!(matches!(verified, Ok(Verified::User { .. })));
}

#[tokio::test]
async fn all_tokens_must_name_the_same_tenant() {
    let mut credentials = credentials();
    let mut caller = anonymous();
    let operator = || token(&["jwt:a/2"], Scopes::CLUSTER_READ, SystemTime::now() + HOUR);
    assert!(credentials.add(operator(), &mut caller).is_ok());
    assert_eq!(caller.scopes, Scopes::CLUSTER_READ);
    assert!(credentials.add(token_in("shop"), &mut caller).is_ok());
    assert!(credentials.add(token_in("shop"), &mut caller).is_ok());
    assert!(credentials.add(token_in("bank"), &mut caller).is_err());
    assert_eq!((caller.tenant.clone(), caller.scopes), (TenantName::new("shop").ok(), Scopes::ZNODE_READ));
}

#[tokio::test]
async fn super_user_keeps_its_scope_in_a_tenant() {
    let mut caller = Arc::new(Caller { scopes: Scopes::SUPER, ..Caller::server() });
    assert!(credentials().add(token_in("shop"), &mut caller).is_ok());
    assert!(caller.tenant.is_some() && caller.scopes.contains(Scopes::SUPER));
}

#[tokio::test]
async fn only_clients_that_must_authenticate_hold_a_permit() {
    let permits = Arc::new(Semaphore::new(1));
    let mut first = credentials();
    let mut second = credentials();
    let mut caller = anonymous();
    assert!(first.acquire_permit(&caller, &permits));
    assert!(!second.acquire_permit(&caller, &permits));
    assert!(second.acquire_permit(&Caller::anonymous(), &permits), "the server requires no proof");
    first.release_permit(&caller);
    assert_eq!(permits.available_permits(), 0);
    assert!(first.add(token(&["jwt:a/1"], Scopes::ZNODE_READ, SystemTime::now() + HOUR), &mut caller).is_ok());
    first.release_permit(&caller);
    assert!(second.acquire_permit(&anonymous(), &permits));
    drop(second);
    assert_eq!(permits.available_permits(), 1);
}

#[test]
fn only_the_digest_of_the_super_user_counts_as_proof() {
    let mut caller = Caller::clone(&anonymous());
    caller.identities.push(Identity { scheme: "digest".to_owned(), id: "a:b".to_owned() });
    assert!(must_authenticate(&caller));
    caller.identities.extend(Caller::server().identities);
    assert!(!must_authenticate(&caller));
    assert!(!must_authenticate(&Caller::anonymous()), "a server without an auth file requires no proof");
}

#[tokio::test(start_paused = true)]
async fn client_has_a_minute_to_authenticate() {
    let auth_file = tempfile::NamedTempFile::new().unwrap();
    let authenticator = Authenticator::load(auth_file.path()).unwrap();
    let identities = vec![crate::identity::from_address([127, 0, 0, 1].into())];
    let mut caller = Arc::new(connection_caller(&authenticator, identities).unwrap());
    let mut credentials = Credentials::new(&authenticator);
    let start = tokio::time::Instant::now();
    let published = &MockDriver::default().handles.published;
    let end = std::future::poll_fn(|cx| credentials.poll_end(published, &mut caller, cx));
    assert_eq!(end.await, "the client has not authenticated in time");
    assert_eq!(start.elapsed().as_secs(), 60);
}
