//! Tests of callers that belong to tenants.

use std::path::PathBuf;
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use http::{HeaderMap, HeaderValue};
use quorate_auth::{Authenticator, Digests, TokenRequest, generate_key, mint};
use quorate_fixtures::registry::{create, name, registry, revoke, suspend};
use quorate_replica::{Delivery, Order};
use quorate_runtime::inbox::ClientItem;
use quorate_runtime::mock_driver::MockDriver;
use quorate_types::{Caller, Error, Identity, LocalOp, Reply, Response, Scopes, Stat, Tag, TenantChange, Zxid};
use tempfile::TempDir;
use tonic::{Code, Status};

use super::{HOUR, check_status, metadata};
use crate::credentials::{Authentication, CallAuthenticator, CredentialError};
use crate::stream_credentials::StreamCredentials;

/// A token of the issuer `local` names its tenant, or has the role `bank` or `shop` and is in the tenant of the same
/// name. About the tokens of the issuer `plain`, the file says nothing of the kind.
const AUTH_FILE: &str = r#"
[issuer.local]
keys = "local.pub"
tenant_claim = "/tenant"
scopes = ["znode:read", "cluster:read", "super"]
[issuer.plain]
keys = "local.pub"
scopes = ["znode:read", "cluster:read", "super"]
[[grant]]
to = "role:plain/operator"
tenant = ""
[[grant]]
to = "role:local/bank"
tenant = "bank"
[[grant]]
to = "role:local/shop"
tenant = "shop"
[[grant]]
to = "x509:CN=shop"
scopes = ["znode:read", "znode:write"]
tenant = "shop"
"#;

/// The authentication of a client's connection to a server with tenants.
struct Connection {
    driver: MockDriver,
    authenticator: Authenticator,
    calls: Arc<CallAuthenticator>,
    key: PathBuf,
    _dir: TempDir,
}

/// What a token contains, besides its subject.
#[derive(Clone, Copy, Default)]
struct Token<'a> {
    tenant: Option<&'a str>,
    scopes: &'a [&'a str],
    roles: &'a [&'a str],
    /// `None` for `local`.
    issuer: Option<&'a str>,
}

impl Connection {
    /// `tenants` are the changes that create the registry.
    fn new(tenants: &[TenantChange]) -> Connection {
        Connection::with_certificate(tenants, Vec::new())
    }

    fn with_certificate(tenants: &[TenantChange], identities: Vec<Identity>) -> Connection {
        let dir = tempfile::tempdir().unwrap();
        let key = generate_key(&dir.path().join("local")).unwrap().private;
        std::fs::write(dir.path().join("auth.toml"), AUTH_FILE).unwrap();
        let authenticator = Authenticator::load(&dir.path().join("auth.toml")).unwrap();
        let driver = MockDriver::default();
        let authentication =
            Arc::new(Authentication::new(authenticator.clone(), Digests::default(), Arc::clone(&driver.handles)));
        let calls = Arc::new(CallAuthenticator::new(authentication, None, Arc::new(Caller::new(identities))));
        let connection = Connection { driver, authenticator, calls, key, _dir: dir };
        connection.publish(tenants);
        connection
    }

    /// Replaces the registry.
    fn publish(&self, tenants: &[TenantChange]) {
        self.driver.publish_tenants(&registry(tenants));
        self.authenticator.announce_registry();
    }

    fn token(&self, Token { tenant, scopes, roles, issuer }: Token<'_>) -> String {
        let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
        let request = TokenRequest {
            subject: "me".to_owned(),
            scopes: texts(scopes),
            roles: texts(roles),
            tenant: tenant.map(str::to_owned),
            issuer: issuer.map(str::to_owned),
            audience: None,
            lifetime: HOUR,
        };
        mint(&self.key, &request).unwrap()
    }

    /// Returns the headers of a call that chooses a tenant.
    fn headers(&self, token: Token<'_>, chosen: Option<&str>) -> HeaderMap {
        let bearer = format!("Bearer {}", self.token(token));
        let chosen = chosen.map(|tenant| ("quorate-tenant", tenant));
        let headers = [("authorization", bearer.as_str())].into_iter().chain(chosen);
        headers.map(|(name, value)| (name.parse().unwrap(), HeaderValue::from_str(value).unwrap())).collect()
    }

    async fn authenticate(&self, headers: &HeaderMap) -> Result<Arc<Caller>, Status> {
        self.calls.authenticate(headers).await.map(|credentials| credentials.caller)
    }

    async fn call(&self, token: Token<'_>, chosen: Option<&str>) -> Result<Arc<Caller>, Status> {
        self.authenticate(&self.headers(token, chosen)).await
    }

    /// Receives the `Sync` request with which the server waits for the latest registry. Then replaces the registry, and
    /// replies.
    async fn sync(&self, tenants: &[TenantChange], response: Response) {
        let ClientItem::Call { tag, request } = self.driver.next().await else { panic!("not a call") };
        assert_eq!(request.op, LocalOp::Sync.into());
        self.publish(tenants);
        self.driver.reply(tag, Zxid(1), response);
    }

    /// Opens a stream with the credentials of a call.
    async fn open(&self, headers: &HeaderMap, ends_with_token: bool) -> StreamCredentials {
        let credentials = self.calls.authenticate(headers).await.unwrap();
        StreamCredentials::new(Arc::clone(&self.calls), &credentials, headers, ends_with_token)
    }
}

fn in_tenant(tenant: &str) -> Token<'_> {
    Token { tenant: Some(tenant), ..Token::default() }
}

/// Waits until the credentials of a stream have ended, and returns the cause.
async fn end_of(stream: &mut StreamCredentials) -> CredentialError {
    let ended = std::future::poll_fn(|cx| if stream.poll_ended(cx) { Poll::Ready(()) } else { Poll::Pending });
    tokio::time::timeout(Duration::from_secs(30), ended).await.unwrap();
    stream.final_cause(true).unwrap().clone()
}

#[tokio::test]
async fn caller_is_in_the_tenant_of_its_token() {
    let connection = Connection::new(&[create("shop")]);
    let token = Token { scopes: &["znode:read", "cluster:read"], ..in_tenant("shop") };
    let headers = connection.headers(token, None);
    let caller = connection.authenticate(&headers).await.unwrap();
    assert_eq!((caller.tenant.clone(), caller.scopes), (Some(name("shop")), Scopes::ZNODE_READ));
    assert!(Arc::ptr_eq(&caller, &connection.authenticate(&headers).await.unwrap()));
    let operator = connection.call(Token { scopes: &["cluster:read"], ..Token::default() }, None).await.unwrap();
    assert_eq!((operator.tenant.clone(), operator.scopes), (None, Scopes::CLUSTER_READ));
}

#[tokio::test]
async fn caller_with_several_tenants_chooses_one() {
    let connection = Connection::new(&[create("shop"), create("bank")]);
    let token = Token { roles: &["bank", "shop"], ..Token::default() };
    for tenant in ["shop", "bank", "shop"] {
        assert_eq!(connection.call(token, Some(tenant)).await.unwrap().tenant, Some(name(tenant)));
    }
    let status = connection.call(token, None).await.unwrap_err();
    check_status(&status, Code::InvalidArgument, "BAD_ARGUMENTS");
    assert!(status.message().contains("`quorate-tenant`"), "{status:?}");
    for (token, tenant) in [(token, "other"), (in_tenant("shop"), "bank")] {
        check_status(&connection.call(token, Some(tenant)).await.unwrap_err(), Code::PermissionDenied, "NO_AUTH");
    }
}

#[tokio::test]
async fn only_super_user_enters_other_tenants() {
    // All tokens of the tenant are revoked. The super user's token is not one of them.
    let connection = Connection::new(&[create("shop"), revoke(Some("shop"), None)]);
    let headers = connection.headers(Token { scopes: &["super"], ..Token::default() }, Some("shop"));
    let caller = connection.authenticate(&headers).await.unwrap();
    assert_eq!((caller.tenant.clone(), caller.scopes), (Some(name("shop")), Scopes::SUPER));
    assert!(quorate_tree::acl::is_super(&caller));
    assert!(Arc::ptr_eq(&caller, &connection.authenticate(&headers).await.unwrap()));
    let operator = Token { scopes: &["cluster:read"], ..Token::default() };
    check_status(&connection.call(operator, Some("shop")).await.unwrap_err(), Code::PermissionDenied, "NO_AUTH");
}

#[tokio::test]
async fn certificate_puts_caller_into_tenant() {
    let certificate = vec![Identity { scheme: "x509".to_owned(), id: "CN=shop".to_owned() }];
    let connection = Connection::with_certificate(&[create("shop"), create("bank")], certificate);
    let caller = connection.authenticate(&HeaderMap::new()).await.unwrap();
    assert_eq!(caller.tenant, Some(name("shop")));
    // The token replaces the rights of the certificate.
    assert_eq!(connection.call(in_tenant("bank"), None).await.unwrap().tenant, Some(name("bank")));
}

#[tokio::test]
async fn callers_of_suspended_tenants_and_revoked_tokens_are_refused() {
    let connection = Connection::new(&[create("shop"), create("bank")]);
    let headers = ["shop", "bank"].map(|tenant| connection.headers(in_tenant(tenant), None));
    connection.publish(&[create("shop"), suspend("shop"), create("bank"), revoke(Some("bank"), None)]);
    let suspended = connection.authenticate(&headers[0]).await.unwrap_err();
    check_status(&suspended, Code::PermissionDenied, "NO_AUTH");
    assert_eq!(metadata(&suspended, "name").as_deref(), Some("TENANT_SUSPENDED"));
    let revoked = connection.authenticate(&headers[1]).await.unwrap_err();
    check_status(&revoked, Code::Unauthenticated, "AUTH_FAILED");
    assert_eq!(metadata(&revoked, "name").as_deref(), Some("TOKEN_REFUSED"));
}

#[tokio::test]
async fn unknown_tenant_is_looked_up_in_the_latest_registry() {
    let connection = Connection::new(&[]);
    let tenants = [create("shop")];
    let synced = connection.sync(&tenants, Ok(Reply::Synced));
    let (caller, ()) = tokio::join!(connection.call(in_tenant("shop"), None), synced);
    assert_eq!(caller.unwrap().tenant, Some(name("shop")));

    let unavailable = Err(Error::new(quorate_types::Code::Unavailable, "no quorum"));
    for (response, code, reason, part) in [
        (Ok(Reply::Synced), Code::PermissionDenied, "NO_AUTH", "`quorate tenant create bank`"),
        (unavailable, Code::Unavailable, "UNAVAILABLE", "retry later"),
    ] {
        let synced = connection.sync(&tenants, response);
        let (refused, ()) = tokio::join!(connection.call(in_tenant("bank"), None), synced);
        let status = refused.unwrap_err();
        check_status(&status, code, reason);
        assert!(status.message().contains(part), "{status:?}");
    }
}

#[tokio::test]
async fn several_unknown_tenants_are_looked_up_in_the_latest_registry() {
    let connection = Connection::new(&[]);
    let tenants = [create("shop")];
    let token = Token { roles: &["bank", "shop"], ..Token::default() };
    let (caller, ()) = tokio::join!(connection.call(token, None), connection.sync(&tenants, Ok(Reply::Synced)));
    assert_eq!(caller.unwrap().tenant, Some(name("shop")));
}

/// A token for a tenant, under an auth file that does not say where tokens name their tenant.
fn ignored(tenant: &str) -> Token<'_> {
    Token { issuer: Some("plain"), ..in_tenant(tenant) }
}

#[tokio::test]
async fn token_for_a_tenant_is_refused_if_the_auth_file_ignores_its_claim() {
    let deleted = TenantChange::Delete { name: name("old") };
    let tenants = [create("shop"), create("bank"), suspend("bank"), create("old"), deleted];
    let connection = Connection::new(&tenants);
    for tenant in ["shop", "bank", "old"] {
        for scopes in [&[][..], &["cluster:read"], &["super"]] {
            let status = connection.call(Token { scopes, ..ignored(tenant) }, None).await.unwrap_err();
            check_status(&status, Code::PermissionDenied, "NO_AUTH");
            assert!(status.message().contains("`tenant_claim = \"/tenant\"` for issuer plain"), "{status:?}");
        }
    }
    // A grant is explicit.
    let operator = connection.call(Token { roles: &["operator"], ..ignored("shop") }, None).await.unwrap();
    assert_eq!(operator.tenant, None);
}

#[tokio::test]
async fn claim_that_names_no_tenant_means_nothing_until_there_is_one() {
    let connection = Connection::new(&[]);
    tokio::spawn(connection.authenticator.clone().keep_fresh(std::future::pending()));
    // Another server may have created the tenant, so the first call waits for the latest registry.
    let headers = connection.headers(ignored("europe"), None);
    let unavailable = Err(Error::new(quorate_types::Code::Unavailable, "no quorum"));
    let (refused, ()) = tokio::join!(connection.authenticate(&headers), connection.sync(&[], unavailable));
    check_status(&refused.unwrap_err(), Code::Unavailable, "UNAVAILABLE");
    let tenants = [create("shop")];
    let synced = connection.sync(&tenants, Ok(Reply::Synced));
    let (caller, ()) = tokio::join!(connection.authenticate(&headers), synced);
    assert_eq!(caller.unwrap().tenant, None);
    let mut stream = connection.open(&headers, true).await;

    // An open stream ends when the tenant is created.
    connection.publish(&[create("shop"), create("europe")]);
    assert!(end_of(&mut stream).await.to_string().contains("tenant europe"));
    check_status(&connection.authenticate(&headers).await.unwrap_err(), Code::PermissionDenied, "NO_AUTH");
}

#[tokio::test]
async fn streams_follow_the_registry() {
    let connection = Connection::new(&[create("shop"), create("bank")]);
    tokio::spawn(connection.authenticator.clone().keep_fresh(std::future::pending()));
    let headers = ["shop", "bank"].map(|tenant| connection.headers(in_tenant(tenant), None));
    let mut shop = connection.open(&headers[0], true).await;
    let mut bank = connection.open(&headers[1], true).await;
    let mut tree_of_shop = connection.open(&headers[0], false).await;
    let mut tree_of_bank = connection.open(&headers[1], false).await;
    connection.publish(&[create("shop"), suspend("shop"), create("bank")]);
    for stream in [&mut shop, &mut tree_of_shop] {
        assert_eq!(end_of(stream).await.name(), Some("TENANT_SUSPENDED"));
    }
    let is_ended = std::future::poll_fn(|cx| Poll::Ready(bank.poll_ended(cx)));
    assert!(!is_ended.await);
    connection.publish(&[create("bank"), revoke(None, Some("local/me"))]);
    assert_eq!(end_of(&mut bank).await.name(), Some("TOKEN_REFUSED"));
    // A streamed tree finishes, as after the expiry of its token.
    let is_ended = std::future::poll_fn(|cx| Poll::Ready(tree_of_bank.poll_ended(cx)));
    assert!(!is_ended.await);
}

#[tokio::test]
async fn newer_token_must_be_for_the_tenant_of_the_stream() {
    let connection = Connection::new(&[create("shop"), create("bank")]);
    let mut stream = connection.open(&connection.headers(in_tenant("shop"), None), true).await;
    assert!(stream.renew(&connection.token(in_tenant("shop"))));
    assert!(!stream.renew(&connection.token(in_tenant("bank"))));
    assert!(matches!(end_of(&mut stream).await, CredentialError::OtherCaller));
}

#[tokio::test]
async fn stream_sends_a_full_outbox_after_its_credentials_have_ended() {
    const REPLIES: u64 = 490;
    let connection = Connection::new(&[create("shop")]);
    let mut stream = connection.open(&connection.headers(in_tenant("shop"), None), true).await;
    let (_sender, mut receiver) = connection.driver.handles.inbox.open_in(Some(&name("shop")), Order::Fifo);
    let ClientItem::Open { delivery_queue, .. } = connection.driver.next().await else { panic!("no new outbox") };
    // Two of these replies exceed the size of a batch, 64 KiB, so each of them is a batch.
    let reply = |tag| {
        let response = Ok(Reply::Data { data: Some(vec![0; 33_000].into()), stat: Stat::default() });
        Delivery::Reply { tag: Tag(tag), zxid: Zxid(1), response }
    };
    assert!(!delivery_queue.push((0..REPLIES).map(reply), &mut Vec::new()), "the outbox is too small for this test");

    assert!(!stream.renew(&connection.token(in_tenant("bank"))));
    let mut sent = Vec::new();
    let mut cx = Context::from_waker(Waker::noop());
    while receiver.poll_next(&mut cx, &mut sent, 64 * 1024).is_ready() {
        assert!(stream.final_cause(false).is_none(), "the stream ends after {} replies", sent.len());
    }
    assert_eq!(sent.len() as u64, REPLIES);
    assert!(stream.final_cause(true).is_some());
}
