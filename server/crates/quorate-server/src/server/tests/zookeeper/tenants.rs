//! Tests of the clients of tenants.

use std::path::PathBuf;
use std::sync::Arc;

use quorate_auth::{TokenRequest, generate_key, mint};
use quorate_fixtures::registry::{create as create_tenant, name, revoke, suspend};
use quorate_jute::request::SetWatches;
use quorate_net::connections::connection::Connection;
use quorate_types::{Caller, Identity, TenantChange, TenantLimits, Update};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::tokens::add_auth;
use super::*;

const AUTH_FILE: &str = r#"
[issuer.local]
keys = "local.pub"
tenant_claim = "/tenant"
[[grant]]
to = "x509:CN=shop"
scopes = ["znode:read", "znode:write"]
tenant = "shop"
"#;

const NO_AUTH: &str = "error -102";
const AUTH_FAILED: &str = "error -115";

/// A server with the tenants `shop` and `bank`, and the key of its issuer.
struct Tenants {
    server: TestServer,
    key: PathBuf,
    audit_log: PathBuf,
    _dir: TempDir,
}

impl Tenants {
    async fn start() -> Tenants {
        let dir = tempfile::tempdir().unwrap();
        let key = generate_key(&dir.path().join("local")).unwrap().private;
        let auth_file = dir.path().join("auth.toml");
        std::fs::write(&auth_file, AUTH_FILE).unwrap();
        let audit_log = dir.path().join("audit.log");
        let settings = Settings { auth: Some(auth_file), audit_log: Some(audit_log.clone()), ..Settings::default() };
        let server = TestServer::start_with(settings).await;
        let tenants = Tenants { server, key, audit_log, _dir: dir };
        for tenant in ["shop", "bank"] {
            tenants.change(create_tenant(tenant)).await;
        }
        tenants
    }

    async fn change(&self, change: TenantChange) {
        let request = quorate_types::Request::new(Update::Tenant(change), Arc::new(Caller::server()));
        self.server.server.handles().inbox.call(request).await.response.unwrap();
    }

    fn token(&self, tenant: &str) -> String {
        let request = TokenRequest {
            subject: "me".to_owned(),
            scopes: Vec::new(),
            roles: Vec::new(),
            tenant: Some(tenant.to_owned()),
            issuer: None,
            audience: None,
            lifetime: Duration::from_secs(3_600),
        };
        mint(&self.key, &request).unwrap()
    }

    /// Connects a client, which sends this token.
    async fn connect(&self, token: &str) -> Client {
        let mut client = self.server.connect().await;
        assert_eq!(client.call(add_auth("jwt", token)).await, "Empty");
        client
    }

    /// Connects a client with a certificate for this subject. It has no session yet.
    async fn open_with_certificate(&self, subject: &str) -> Client {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = Client::open(listener.local_addr().unwrap()).await;
        let (stream, peer) = listener.accept().await.unwrap();
        let api = self.server.server.zookeeper().clone();
        let stop = CancellationToken::new();
        let identities = vec![Identity { scheme: "x509".to_owned(), id: subject.to_owned() }];
        let connection = Connection::new(Some(peer), &stop);
        tokio::spawn(async move { api.serve(stream, connection, Some(identities), stop).await });
        client
    }
}

#[tokio::test]
async fn token_puts_connection_and_session_into_tenant() {
    let tenants = Tenants::start().await;
    let mut client = tenants.server.connect().await;
    // Requests that follow at once wait until the session is bound.
    let token = tenants.token("shop");
    client.send(&[add_auth("jwt", &token), create("/tenants/shop/e", 1)]).await;
    assert_eq!(client.receive(OpCode::Auth).await, "Empty");
    assert_eq!(client.receive(OpCode::Create).await, "Path(\"/tenants/shop/e\")");
    for request in [get("/tenants/bank", false), get("/tenants/missing", false), create("/a", 0)] {
        assert_eq!(client.call(request).await, NO_AUTH);
    }
    let who = "Identities([(\"ip\", \"127.0.0.1\"), (\"jwt\", \"local/me\")])";
    assert_eq!(client.call(Request::WhoAmI).await, who);
    assert_eq!(client.call(add_auth("jwt", &tenants.token("bank"))).await, AUTH_FAILED);
    assert_eq!(client.receive(OpCode::Ping).await, "closed");

    // After the client has connected again, the session is still in the tenant.
    for (tenant, reply) in [("shop", "Empty"), ("bank", AUTH_FAILED)] {
        let mut resumed = Client::open(tenants.server.address).await;
        let response = resumed.attach(client.session, &client.password, Zxid::ZERO).await.unwrap();
        assert_eq!(response.session_id, client.session);
        assert_eq!(resumed.call(add_auth("jwt", &tenants.token(tenant))).await, reply, "{tenant}");
    }
    tenants.server.stop().await;
}

#[tokio::test]
async fn certificate_puts_connection_and_session_into_tenant() {
    let tenants = Tenants::start().await;
    let mut client = tenants.open_with_certificate("CN=shop").await;
    client.attach(0, &[0; 16], Zxid::ZERO).await.unwrap();
    assert_eq!(client.call(create("/tenants/shop/e", 1)).await, "Path(\"/tenants/shop/e\")");
    assert_eq!(client.call(create("/a", 0)).await, NO_AUTH);

    // If a session was opened without a certificate, it enters the tenant when it is resumed with a certificate.
    let earlier = tenants.server.connect().await;
    let mut resumed = tenants.open_with_certificate("CN=shop").await;
    resumed.attach(earlier.session, &earlier.password, Zxid::ZERO).await.unwrap();
    assert_eq!(resumed.call(create("/tenants/shop/f", 1)).await, "Path(\"/tenants/shop/f\")");
    tenants.server.stop().await;
}

#[tokio::test]
async fn suspension_and_revocation_close_connections() {
    let tenants = Tenants::start().await;
    let [shop, bank] = ["shop", "bank"].map(|tenant| tenants.token(tenant));
    let mut in_shop = tenants.connect(&shop).await;
    let mut in_bank = tenants.connect(&bank).await;
    tenants.change(suspend("shop")).await;
    assert_eq!(in_shop.receive(OpCode::Ping).await, "closed");
    assert_eq!(in_bank.call(Request::Ping).await, "Empty");
    tenants.change(revoke(Some("bank"), None)).await;
    assert_eq!(in_bank.receive(OpCode::Ping).await, "closed");

    // A client gives up after an error, so only a token that is refused forever gets one. A suspended tenant may be
    // resumed, so its clients are only disconnected.
    for (token, reply) in [(shop, "closed"), (bank, AUTH_FAILED), (tenants.token("missing"), AUTH_FAILED)] {
        let mut client = tenants.server.connect().await;
        assert_eq!(client.call(add_auth("jwt", &token)).await, reply);
    }
    tenants.server.stop().await;
}

#[tokio::test]
async fn audit_log_tells_why_a_token_is_refused() {
    let tenants = Tenants::start().await;
    let revoked = tenants.token("bank");
    tenants.change(revoke(Some("bank"), None)).await;
    for token in [revoked, tenants.token("missing")] {
        let mut client = tenants.server.connect().await;
        assert_eq!(client.call(add_auth("jwt", &token)).await, AUTH_FAILED);
    }
    tenants.server.stop().await;
    let text = std::fs::read_to_string(&tenants.audit_log).unwrap();
    let lines = text.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let refused = lines.filter(|line| line["action"] == "authenticate");
    let reasons: Vec<[Value; 2]> = refused.map(|line| ["result", "reason"].map(|name| line[name].clone())).collect();
    assert_eq!(reasons, [["AUTH_FAILED", "revoked"], ["NO_AUTH", "unknown_tenant"]]);
}

#[tokio::test]
async fn delayed_requests_end_with_their_connection() {
    let tenants = Tenants::start().await;
    let limits = TenantLimits { streams: Some(1), request_rate: Some(1), ..TenantLimits::default() };
    let limits = Some(limits.into());
    tenants.change(TenantChange::Update { name: name("shop"), limits, suspended: None, if_mzxid: None }).await;
    let token = tenants.token("shop");
    let mut client = tenants.connect(&token).await;
    // At this rate, the requests take more than a minute.
    client.send(&[(); 100].map(|()| get("/tenants/shop", false))).await;
    assert_ne!(client.receive(OpCode::GetData).await, "closed");
    drop(client);
    // The tenant may have one connection: other clients are disconnected until the first connection has ended.
    let is_served = async || tenants.connect(&token).await.call(Request::Ping).await == "Empty";
    let served = async { while !is_served().await {} };
    tokio::time::timeout(TIMEOUT, served).await.unwrap();
    tenants.server.stop().await;
}

#[tokio::test]
async fn connection_closes_if_its_watches_cannot_be_restored() {
    let tenants = Tenants::start().await;
    let limits = TenantLimits { watches: Some(1), ..TenantLimits::default() };
    let limits = Some(limits.into());
    tenants.change(TenantChange::Update { name: name("shop"), limits, suspended: None, if_mzxid: None }).await;
    let token = tenants.token("shop");
    // `SetWatches`, and `SetWatches2`.
    for persistent in [None, Some([vec![], vec![]])] {
        let exist = vec!["/tenants/shop/a".into(), "/tenants/shop/b".into()];
        let mut client = tenants.connect(&token).await;
        let restore = Request::SetWatches(SetWatches { exist, persistent, ..SetWatches::default() });
        assert_eq!(client.call(restore).await, "closed");
    }
    let mut client = tenants.connect(&token).await;
    let restore = SetWatches { exist: vec!["/tenants/shop/a".into()], ..SetWatches::default() };
    assert_eq!(client.call(Request::SetWatches(restore)).await, "Empty");
    // If a read cannot add its watch, the connection stays open, because clients report the error.
    assert_eq!(client.call(get("/tenants/shop", true)).await, "error -125");
    tenants.server.stop().await;
}
