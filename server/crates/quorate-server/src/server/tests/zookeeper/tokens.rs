//! Tests of servers with an auth file.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use axum::body::Body;
use axum::{Router, routing};
use http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use quorate_auth::Authenticator;
use quorate_jute::request::SetWatches;
use quorate_net::connections::connection::Connection;
use quorate_zookeeper::{AllowedWords, Api, Config, ServerInfo};
use rcgen::{KeyPair, PKCS_ED25519};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::*;
use crate::admin;

/// Value of `anonymous` in an auth file that gives anonymous callers no scopes.
const NOTHING: &str = "[]";
const NO_NODE: &str = "error -101";
const HOUR_SECONDS: i64 = 3_600;

/// An issuer of tokens, and the directory of the auth file that names it.
struct Issuer {
    key: KeyPair,
    dir: TempDir,
}

impl Issuer {
    fn new() -> Issuer {
        Issuer { key: KeyPair::generate_for(&PKCS_ED25519).unwrap(), dir: tempfile::tempdir().unwrap() }
    }

    /// Loads an auth file that gives these scopes to anonymous callers.
    fn authenticator(&self, anonymous: &str) -> Authenticator {
        self.publish_key_of(self);
        Authenticator::load(&self.write_auth_file(anonymous)).unwrap()
    }

    /// Replaces the accepted public key by that of `signer`.
    fn publish_key_of(&self, signer: &Issuer) {
        std::fs::write(self.dir.path().join("test.pub"), signer.key.public_key_pem()).unwrap();
    }

    /// Replaces the auth file, and returns its path.
    fn write_auth_file(&self, anonymous: &str) -> PathBuf {
        let auth_file = self.dir.path().join("auth.toml");
        let scopes = r#"["znode:read", "znode:write", "cluster:read"]"#;
        let text = format!("anonymous = {anonymous}\n[issuer.test]\nkeys = \"test.pub\"\nscopes = {scopes}\n");
        std::fs::write(&auth_file, text).unwrap();
        auth_file
    }

    /// Returns a token. Must only be called after [`Issuer::authenticator`], which sets up the cryptography.
    fn token(&self, subject: &str, scope: &str, valid_seconds: i64) -> String {
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64;
        let claims = serde_json::json!({
            "iss": "test",
            "sub": subject,
            "aud": "quorate",
            "iat": now - HOUR_SECONDS,
            "exp": now + valid_seconds,
            "scope": scope,
        });
        let key = EncodingKey::from_ed_der(self.key.serialized_der());
        jsonwebtoken::encode(&Header::new(Algorithm::EdDSA), &claims, &key).unwrap()
    }
}

impl TestServer {
    /// Starts a server with a second ZooKeeper API, which has an auth file. `address` is that of the second API.
    async fn with_auth_file(issuer: &Issuer, anonymous: &str) -> (TestServer, Api) {
        TestServer::with_auth_file_and(issuer, anonymous, Config::default()).await
    }

    async fn with_auth_file_and(issuer: &Issuer, anonymous: &str, config: Config) -> (TestServer, Api) {
        let mut server = TestServer::start(ZooKeeperSettings::default()).await;
        // The password is `test`.
        let super_digest = Some("super:D/InIHSb7yEEbrWz8b9l71RjZJU=".to_owned());
        let config = Config { words: AllowedWords::All, super_digest, ..config };
        let server_info = ServerInfo { data_dir: issuer.dir.path().to_owned(), ..ServerInfo::default() };
        let api = Api::new(Arc::clone(server.server.handles()), config, server_info)
            .with_authenticator(issuer.authenticator(anonymous));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        server.address = listener.local_addr().unwrap();
        let accepting = api.clone();
        tokio::spawn(async move {
            loop {
                let (stream, peer) = listener.accept().await.unwrap();
                let api = accepting.clone();
                let stop = CancellationToken::new();
                let connection = Connection::new(Some(peer), &stop);
                tokio::spawn(async move { api.serve(stream, connection, None, stop).await });
            }
        });
        (server, api)
    }
}

pub(super) fn add_auth<'a>(scheme: &'static str, credentials: &'a str) -> Request<'a> {
    Request::Auth { kind: 0, scheme: scheme.into(), credentials: Some(credentials.as_bytes()) }
}

/// A request that any client with the scope `znode:read` may send. Its reply is [`NO_NODE`].
fn read() -> Request<'static> {
    Request::Exists { path: "/no".into(), watch: false }
}

#[tokio::test]
async fn client_without_proof_may_only_authenticate() {
    let issuer = Issuer::new();
    let (server, _api) = TestServer::with_auth_file(&issuer, NOTHING).await;
    // The server accepts every password as a digest, so a digest proves nothing. Nor does an expired token.
    let expired = issuer.token("alice", "znode:read", -HOUR_SECONDS / 2);
    for request in [read(), Request::WhoAmI, create("/a", 0)] {
        let mut client = server.connect().await;
        assert_eq!(client.call(Request::Ping).await, "Empty");
        assert_eq!(client.call(add_auth("digest", "alice:secret")).await, "Empty");
        assert_eq!(client.call(add_auth("jwt", &expired)).await, "Empty");
        assert_eq!(client.call(request).await, "error -124");
        assert_eq!(client.receive(OpCode::Ping).await, "closed");
        // The session lives on, and its client may close it.
        let mut resumed = Client::open(server.address).await;
        let response = resumed.attach(client.session, &client.password, Zxid::ZERO).await.unwrap();
        assert_eq!(response.session_id, client.session);
        assert_eq!(resumed.call(Request::CloseSession).await, "Empty");
    }
    server.stop().await;
}

#[tokio::test]
async fn token_gives_identities_and_scopes() {
    let issuer = Issuer::new();
    let (server, _api) = TestServer::with_auth_file(&issuer, NOTHING).await;
    let writer = issuer.token("alice", "znode:read znode:write", HOUR_SECONDS);
    let mut client = server.connect().await;
    // Requests that follow at once wait until the token is verified.
    let requests = [Request::Ping, add_auth("jwt", &writer), Request::WhoAmI, create("/a", 0), get("/a", false)];
    client.send(&requests).await;
    let mut replies = Vec::new();
    for request in &requests {
        replies.push(client.receive(request.opcode()).await);
    }
    let who = "Identities([(\"ip\", \"127.0.0.1\"), (\"jwt\", \"test/alice\")])";
    assert_eq!(replies, ["Empty", "Empty", who, "Path(\"/a\")", "Some(\"x\")"]);

    let mut reader = server.connect().await;
    let token = issuer.token("bob", "znode:read", HOUR_SECONDS);
    assert_eq!(reader.call(add_auth("jwt", &format!("{token}\n"))).await, "Empty");
    assert_eq!(reader.call(get("/a", false)).await, "Some(\"x\")");
    assert_eq!(reader.call(create("/b", 0)).await, "error -102");
    server.stop().await;
}

#[tokio::test]
async fn restored_watch_hides_changes_of_unreadable_znode() {
    let issuer = Issuer::new();
    let (server, _api) = TestServer::with_auth_file(&issuer, NOTHING).await;
    let mut alice = server.connect().await;
    let mut bob = server.connect().await;
    for (client, subject) in [(&mut alice, "alice"), (&mut bob, "bob")] {
        let token = issuer.token(subject, "znode:read znode:write", HOUR_SECONDS);
        assert_eq!(client.call(add_auth("jwt", &token)).await, "Empty");
    }
    let acl = Some(vec![Acl { perms: 31, scheme: "jwt".into(), id: "test/alice".into() }]);
    let secret = Create { opcode: OpCode::Create, path: "/s".into(), data: None, acl, flags: 0, ttl_ms: 0 };
    assert_eq!(alice.call(Request::Create(secret)).await, "Path(\"/s\")");
    let restore = || Request::SetWatches(SetWatches { data: vec!["/s".into()], ..SetWatches::default() });
    assert_eq!(alice.call(restore()).await, "event 3 /s");
    assert_eq!(alice.receive(OpCode::SetWatches).await, "Empty");
    assert_eq!(bob.call(restore()).await, "Empty");
    server.stop().await;
}

#[tokio::test]
async fn invalid_token_fails_like_other_credentials() {
    let issuer = Issuer::new();
    let other = Issuer::new();
    let (server, _api) = TestServer::with_auth_file(&issuer, "[\"znode:read\"]").await;
    for token in ["", "nonsense", &other.token("alice", "znode:read", HOUR_SECONDS)] {
        let mut client = server.connect().await;
        assert_eq!(client.call(read()).await, NO_NODE);
        assert_eq!(client.call(add_auth("jwt", token)).await, "error -115", "{token}");
        assert_eq!(client.receive(OpCode::Ping).await, "closed");
    }
    server.stop().await;
}

#[tokio::test]
async fn refused_token_does_not_end_a_client_with_a_valid_one() {
    let issuer = Issuer::new();
    let withdrawn = Issuer::new();
    let (server, _api) = TestServer::with_auth_file(&issuer, NOTHING).await;
    let mut client = server.connect().await;
    for signer in [&issuer, &withdrawn] {
        let token = signer.token("alice", "znode:read", HOUR_SECONDS);
        assert_eq!(client.call(add_auth("jwt", &token)).await, "Empty");
    }
    assert_eq!(client.call(read()).await, NO_NODE);
    // The refused token has added no scope.
    let writer = withdrawn.token("bob", "znode:write", HOUR_SECONDS);
    assert_eq!(client.call(add_auth("jwt", &writer)).await, "Empty");
    assert_eq!(client.call(create("/a", 0)).await, "error -102");
    server.stop().await;
}

#[tokio::test]
async fn connection_closes_when_its_token_expires() {
    let issuer = Issuer::new();
    let (server, _api) = TestServer::with_auth_file(&issuer, NOTHING).await;
    let mut client = server.connect().await;
    let mut renewed = server.connect().await;
    // Tokens are accepted until 30 s after their expiry.
    let expiring = issuer.token("alice", "znode:read", -25);
    for client in [&mut client, &mut renewed] {
        assert_eq!(client.call(add_auth("jwt", &expiring)).await, "Empty");
    }
    let newer = issuer.token("alice", "znode:read", HOUR_SECONDS);
    assert_eq!(renewed.call(add_auth("jwt", &newer)).await, "Empty");
    assert_eq!(client.call(read()).await, NO_NODE);
    assert_eq!(client.receive(OpCode::Ping).await, "closed");
    assert_eq!(renewed.call(Request::Ping).await, "Empty");
    server.stop().await;
}

#[tokio::test]
async fn connections_follow_a_changed_auth_file() {
    let issuer = Issuer::new();
    let (server, api) = TestServer::with_auth_file(&issuer, "[\"znode:read\"]").await;
    tokio::spawn(api.authenticator().clone().keep_fresh(std::future::pending()));
    let mut unproven = server.connect().await;
    let mut proven = server.connect().await;
    let token = issuer.token("alice", "znode:read", HOUR_SECONDS);
    assert_eq!(proven.call(add_auth("jwt", &token)).await, "Empty");
    assert_eq!(unproven.call(read()).await, NO_NODE);

    issuer.write_auth_file(NOTHING);
    assert_eq!(unproven.receive(OpCode::Ping).await, "closed");
    assert_eq!(proven.call(read()).await, NO_NODE);

    issuer.publish_key_of(&Issuer::new());
    assert_eq!(proven.receive(OpCode::Ping).await, "closed");
    server.stop().await;
}

#[tokio::test]
async fn clients_that_must_authenticate_are_limited() {
    let issuer = Issuer::new();
    let config = Config { unauthenticated_max: 1, ..Config::default() };
    let (server, _api) = TestServer::with_auth_file_and(&issuer, NOTHING, config).await;
    let mut client = server.connect().await;
    let mut excess = Client::open(server.address).await;
    assert_eq!(excess.attach(0, &[0; 16], Zxid::ZERO).await, None);
    let token = issuer.token("alice", "znode:read", HOUR_SECONDS);
    assert_eq!(client.call(add_auth("jwt", &token)).await, "Empty");
    // The first client has released its place.
    server.connect().await;
    server.stop().await;
}

#[tokio::test]
async fn words_need_scope_of_anonymous_callers() {
    let issuer = Issuer::new();
    let (server, _api) = TestServer::with_auth_file(&issuer, NOTHING).await;
    assert_eq!(server.word("ruok").await, "imok");
    assert_eq!(server.word("isro").await, "rw");
    let summary = server.word("srvr").await;
    assert!(summary.starts_with("Zookeeper version: ") && summary.ends_with("\nMode: standalone\n"), "{summary}");
    assert_eq!(summary.lines().count(), 2);
    for word in ["mntr", "envi", "srst", "dump"] {
        let refused = server.word(word).await;
        assert!(refused.contains("cluster:read") && refused.lines().count() == 1, "{refused}");
    }
    server.stop().await;

    let (server, _api) = TestServer::with_auth_file(&issuer, "[\"cluster:read\"]").await;
    assert!(server.word("srvr").await.contains("\nNode count: "));
    assert!(server.word("mntr").await.contains("zk_znode_count"));
    server.stop().await;
}

#[tokio::test]
async fn commands_and_metrics_need_scope() {
    let issuer = Issuer::new();
    let (server, api) = TestServer::with_auth_file(&issuer, NOTHING).await;
    let router = admin_router(api);
    // Base64 of `a:b`, and of the super user's name and password.
    let password = "Basic YTpi";
    let super_password = "Basic c3VwZXI6dGVzdA==";
    let operator = format!("bearer {}", issuer.token("alice", "cluster:read", HOUR_SECONDS));
    let client = format!("Bearer {}", issuer.token("bob", "znode:read", HOUR_SECONDS));
    let expired = format!("Bearer {}", issuer.token("alice", "cluster:read", -HOUR_SECONDS / 2));
    for path in ["/metrics", "/commands", "/commands/dump"] {
        for (credentials, status, challenge) in [
            (None, 401, r#"Bearer realm="quorate""#),
            (Some(password), 401, r#"Bearer realm="quorate""#),
            (Some("Bearer nonsense"), 401, r#"Bearer realm="quorate", error="invalid_token""#),
            (Some(expired.as_str()), 401, r#"Bearer realm="quorate", error="invalid_token""#),
            (Some(client.as_str()), 403, r#"Bearer realm="quorate", error="insufficient_scope""#),
            (Some(operator.as_str()), 200, ""),
            (Some(super_password), 200, ""),
        ] {
            assert_eq!(request(&router, path, credentials).await, (status, challenge.to_owned()), "{path}");
        }
    }
    assert_eq!(request(&router, "/livez", None).await.0, 200);
    server.stop().await;

    let (server, api) = TestServer::with_auth_file(&issuer, "[\"znode:read\"]").await;
    let router = admin_router(api);
    for path in ["/metrics", "/commands"] {
        for credentials in [None, Some(password)] {
            assert_eq!(
                request(&router, path, credentials).await,
                (403, r#"Bearer realm="quorate""#.to_owned()),
                "{path}"
            );
        }
    }
    server.stop().await;

    let (server, api) = TestServer::with_auth_file(&issuer, "[\"cluster:read\"]").await;
    let router = admin_router(api);
    for credentials in [None, Some(password)] {
        assert_eq!(request(&router, "/metrics", credentials).await.0, 200, "{credentials:?}");
    }
    server.stop().await;
}

fn admin_router(api: Api) -> Router {
    let metrics = Router::new().route("/metrics", routing::get(|| async { "" }));
    admin::routes(api, metrics).route("/livez", routing::get(|| async { "" }))
}

/// Returns the status, and the header `WWW-Authenticate`.
async fn request(router: &Router, path: &str, credentials: Option<&str>) -> (u16, String) {
    let mut request = http::Request::get(path);
    if let Some(credentials) = credentials {
        request = request.header(AUTHORIZATION, credentials);
    }
    let response = router.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap();
    let challenge = response.headers().get(WWW_AUTHENTICATE).map_or("", |challenge| challenge.to_str().unwrap());
    (response.status().as_u16(), challenge.to_owned())
}
