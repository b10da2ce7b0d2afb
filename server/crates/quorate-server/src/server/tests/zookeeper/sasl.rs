//! Tests of clients that authenticate with SASL.

use std::sync::Arc;

use quorate_auth::{Logins, SaslClient, SaslLogin, SaslPort, SaslUsers};
use quorate_fixtures::captured_log::CapturedLog;
use quorate_fixtures::registry::create as create_tenant;
use quorate_types::{Caller, Update};

use super::tokens::add_auth;
use super::*;

const AUTH_FAILED: i32 = -115;

fn users() -> SaslUsers {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = "Server { a.B required user_bob=\"bobsecret\" user_bj\u{f8}rn=\"\u{20ac}5\u{e4}\"; };";
    std::fs::write(file.path(), text).unwrap();
    SaslUsers::read(file.path(), SaslUsers::SECTION).unwrap().unwrap()
}

/// Returns the response of a client to a challenge.
async fn respond(challenge: &[u8], user: &str, password: &str) -> Vec<u8> {
    let login = SaslLogin::Password { user: user.to_owned(), password: password.to_owned() };
    let (mut client, _) = SaslClient::begin(login, SaslPort::Clients, String::new()).await.unwrap();
    client.handle(challenge).unwrap().unwrap()
}

impl TestServer {
    /// Starts a server with the users of [`users`]. Each client needs an identity of one of the required schemes.
    async fn with_logins(required_schemes: &[&str]) -> TestServer {
        let required_schemes = required_schemes.iter().map(|scheme| (*scheme).to_owned()).collect();
        let logins = Logins { sasl_users: Some(Arc::new(users())), required_schemes, ..Logins::default() };
        TestServer::start(ZooKeeperSettings { logins: Some(logins), ..ZooKeeperSettings::default() }).await
    }
}

impl Client {
    /// Sends a token. Returns the error and the token in the reply.
    async fn send_token(&mut self, token: &[u8]) -> (i32, Option<Bytes>) {
        self.send(&[Request::Sasl { token: Some(token) }]).await;
        let message = self.message().await.unwrap();
        let mut reader = Reader::new(&message);
        let header = ReplyHeader::decode(&mut reader).unwrap();
        assert_eq!(header.zxid, Zxid::ZERO);
        match Response::decode(OpCode::Sasl, &mut reader).unwrap() {
            Response::Token(token) => (header.error, token.map(Bytes::copy_from_slice)),
            other => panic!("not a token: {other:?}"),
        }
    }

    /// Returns the error of the last reply.
    async fn log_in(&mut self, user: &str, password: &str) -> i32 {
        let (error, challenge) = self.send_token(b"").await;
        assert_eq!(error, 0);
        self.send_token(&respond(&challenge.unwrap(), user, password).await).await.0
    }
}

#[tokio::test]
async fn acls_can_name_users_of_sasl() {
    let server = TestServer::with_logins(&[]).await;
    let mut bob = server.connect().await;
    let mut other = server.connect().await;
    assert_eq!(bob.log_in("bob", "bobsecret").await, 0);
    assert_eq!(bob.call(Request::WhoAmI).await, r#"Identities([("ip", "127.0.0.1"), ("sasl", "bob")])"#);
    let acl = Some(vec![Acl { perms: 31, scheme: "sasl".into(), id: "bob".into() }]);
    let private = Create { opcode: OpCode::Create, path: "/bob".into(), data: None, acl, flags: 0, ttl_ms: 0 };
    assert_eq!(bob.call(Request::Create(private)).await, "Path(\"/bob\")");
    assert_eq!(other.call(get("/bob", false)).await, "error -102");
    assert_eq!(other.log_in("bob", "bobsecret").await, 0);
    assert_eq!(other.call(get("/bob", false)).await, "None");
    server.stop().await;
}

#[tokio::test]
async fn failed_login_has_an_error_and_a_null_token() {
    let server = TestServer::with_logins(&[]).await;
    for (user, password) in [("bob", "wrong"), ("eve", "bobsecret")] {
        let mut client = server.connect().await;
        assert_eq!(client.log_in(user, password).await, AUTH_FAILED);
        assert_eq!(client.receive(OpCode::Ping).await, "closed");
    }
    let mut kerberos = server.connect().await;
    assert_eq!(kerberos.send_token(b"\x60\x82").await, (AUTH_FAILED, None));
    server.stop().await;

    // Without SASL, the client decides whether to continue.
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    assert_eq!(client.send_token(b"").await, (0, None));
    assert_eq!(client.call(Request::Ping).await, "Empty");
    server.stop().await;
}

#[tokio::test]
async fn required_login_comes_first() {
    let server = TestServer::with_logins(&["sasl"]).await;
    for request in [Request::Ping, get("/", false), Request::WhoAmI] {
        let mut client = server.connect().await;
        let digest = Request::Auth { kind: 0, scheme: "digest".into(), credentials: Some(b"bob:bobsecret") };
        assert_eq!(client.call(digest).await, "Empty");
        assert_eq!(client.call(request).await, "error -124");
        assert_eq!(client.receive(OpCode::Ping).await, "closed");
    }
    let mut client = server.connect().await;
    assert_eq!(client.log_in("bob", "bobsecret").await, 0);
    assert_eq!(client.call(create("/a", 0)).await, "Path(\"/a\")");
    assert_eq!(server.connect().await.call(Request::CloseSession).await, "Empty");
    server.stop().await;
}

#[tokio::test]
async fn repeated_failures_of_a_client_are_logged_once() {
    let required_schemes = vec!["sasl".to_owned()];
    let logins = Logins { sasl_users: Some(Arc::new(users())), required_schemes, ..Logins::default() };
    let server = TestServer::start(ZooKeeperSettings {
        logins: Some(logins),
        zookeeper_connections_per_address: Some(10),
        ..ZooKeeperSettings::default()
    })
    .await;
    let log = CapturedLog::start();
    for _ in 0..2 {
        assert_eq!(server.connect().await.log_in("bob", "wrong").await, AUTH_FAILED);
        assert_eq!(server.connect().await.call(add_auth("nonsense", "")).await, "error -115");
        assert_eq!(server.connect().await.call(Request::Ping).await, "error -124");
        let mut malformed = server.connect().await;
        malformed.stream.write_all(&[0x7f, 0, 0, 0]).await.unwrap();
        assert_eq!(malformed.receive(OpCode::Ping).await, "closed");
    }
    let mut clients = Vec::new();
    let mut refused = 0;
    while refused < 2 {
        let mut client = Client::open(server.address).await;
        refused += usize::from(client.attach(0, &[0; 16], Zxid::ZERO).await.is_none());
        clients.push(client);
    }
    for cause in ["wrong password", "scheme is unknown", "not authenticated", "malformed message", "per_address"] {
        assert_eq!(log.count(cause), 1, "{cause}");
    }
    server.stop().await;
}

#[tokio::test]
async fn auth_file_replaces_other_users() {
    let auth_file = tempfile::NamedTempFile::new().unwrap();
    let logins = Logins { sasl_users: Some(Arc::new(users())), ..Logins::default() };
    let zookeeper = ZooKeeperSettings { logins: Some(logins), ..ZooKeeperSettings::default() };
    let auth = Some(auth_file.path().to_owned());
    let server = TestServer::start_with(Settings { auth, zookeeper, ..Settings::default() }).await;
    assert_eq!(server.connect().await.send_token(b"").await, (0, None));
    server.stop().await;
}

#[tokio::test]
async fn auth_file_names_users_and_their_rights() {
    const AUTH_FILE: &str = r#"
sasl_users = "jaas.conf"
[[grant]]
to = "sasl:carol"
tenant = "shop"
[[grant]]
to = "sasl:dave"
scopes = ["super"]
"#;
    let dir = tempfile::tempdir().unwrap();
    let auth_file = dir.path().join("auth.toml");
    std::fs::write(&auth_file, AUTH_FILE).unwrap();
    let users = "Server { a.B required user_super=a user_bob=b user_carol=c user_dave=d; };";
    std::fs::write(dir.path().join("jaas.conf"), users).unwrap();
    let server = TestServer::start_with(Settings { auth: Some(auth_file), ..Settings::default() }).await;
    let create_shop = Update::Tenant(create_tenant("shop"));
    let create_shop = quorate_types::Request::new(create_shop, Arc::new(Caller::server()));
    server.server.handles().inbox.call(create_shop).await.response.unwrap();

    let acl = Some(vec![Acl { perms: 31, scheme: "ip".into(), id: "192.0.2.1".into() }]);
    let private = Create { opcode: OpCode::Create, path: "/private".into(), data: None, acl, flags: 0, ttl_ms: 0 };
    let mut super_user = server.connect().await;
    assert_eq!(super_user.log_in("super", "a").await, 0);
    assert_eq!(super_user.call(Request::Create(private)).await, "Path(\"/private\")");
    assert_eq!(super_user.call(get("/private", false)).await, "None");
    let mut dave = server.connect().await;
    assert_eq!(dave.log_in("dave", "d").await, 0);
    assert_eq!(dave.call(get("/private", false)).await, "None");
    for (user, password, private, own, in_tenant) in [
        ("bob", "b", "error -102", "Path(\"/bob\")", "error -102"),
        ("carol", "c", "error -102", "error -102", "Path(\"/tenants/shop/carol\")"),
    ] {
        let mut client = server.connect().await;
        assert_eq!(client.log_in(user, password).await, 0, "{user}");
        assert_eq!(client.call(get("/private", false)).await, private, "{user}");
        assert_eq!(client.call(create(&format!("/{user}"), 0)).await, own);
        assert_eq!(client.call(create(&format!("/tenants/shop/{user}"), 0)).await, in_tenant);
    }
    assert_eq!(server.connect().await.call(get("/", false)).await, "error -124");
    server.stop().await;
}
