//! A ZooKeeper client whose token has lapsed still has the secret of its session. That must not keep its locks.

use std::time::Duration;

use quorate_client::Client;
use quorate_jute::{ConnectRequest, Create, OpCode, Request};
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{Ensemble, EnsembleOptions, strict, wait};
use serde_json::json;
use tokio::time::Instant;

use super::issuer::{Issuer, SCOPES, now};
use super::zookeeper::{authenticate, call};

const TIMEOUT: Duration = Duration::from_secs(6);

/// Two holders reconnect to all servers in turn, and ping. Only one of them has a new token besides the expired one.
async fn check(anonymous: &[&str], tenant: Option<&str>) {
    let issuer = Issuer::new(anonymous);
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments: issuer.server_arguments(), ..Default::default() });
    let operator =
        Client::builder().addresses([ensemble.server(1).address("grpc")]).token(issuer.token(&SCOPES)).build();
    wait::until("all servers are connected", async || operator.create_tenant("shop").await.is_ok()).await;
    let address = |turn: usize| ensemble.server((turn % 3) as u8 + 1).address("zookeeper").parse().unwrap();
    let valid = tenant.map_or(issuer.token(&SCOPES), |tenant| issuer.token_in(tenant));
    let expired = issuer.token_with(&json!({"exp": now() - 60}));
    let owner = operator.with_token(&valid);
    let exists = async |name: &str| owner.exists(name).await.unwrap().stat.is_some();
    let hold = async |name: &str, tokens: &[&str]| {
        let new = Connection::new_session(TIMEOUT.as_millis() as i32);
        let (mut first, session) = Connection::connect(address(0), &new).await.unwrap();
        let session = session.unwrap();
        let path = tenant.map_or(name.to_owned(), |tenant| format!("/tenants/{tenant}{name}"));
        let opcode = OpCode::Create;
        let acl = Some(vec![OPEN_ACL]);
        let flags = create_flags::EPHEMERAL;
        let create = Request::Create(Create { opcode, path: path.as_str().into(), data: None, acl, flags, ttl_ms: 0 });
        assert_eq!([authenticate(&mut first, &valid).await, call(&mut first, 1, &create).await], [Some(0); 2]);
        let resume = ConnectRequest { session_id: session.session_id, password: Some(&session.password), ..new };
        let start = Instant::now();
        let mut turn = 0;
        let mut pongs = 0;
        wait::until("twice the timeout", async || {
            turn += 1;
            let (mut connection, _) = Connection::connect(address(turn), &resume).await.unwrap();
            for token in tokens {
                authenticate(&mut connection, token).await;
            }
            pongs += usize::from(call(&mut connection, 1, &Request::Ping).await.is_some());
            // On a busy machine the lapsed session may expire late, so its holder goes on until then.
            start.elapsed() > 2 * TIMEOUT && (strict::is_on() || pongs > 0 || !exists(name).await)
        })
        .await;
        (pongs > 0, exists(name).await)
    };
    let tokens = [expired.as_str(), &valid];
    assert_eq!(tokio::join!(hold("/lapsed", &tokens[..1]), hold("/renewed", &tokens)), ((false, false), (true, true)));
}

#[tokio::test]
async fn strict_client_without_rights_loses_its_session() {
    check(&[], None).await;
}

#[tokio::test]
async fn strict_anonymous_reader_keeps_no_lock() {
    check(&["znode:read"], None).await;
}

#[tokio::test]
async fn strict_anonymous_writer_keeps_no_lock_in_a_tenant() {
    check(&["znode:read", "znode:write"], Some("shop")).await;
}

#[tokio::test]
async fn timeout_that_is_granted_before_authentication_holds() {
    let issuer = Issuer::new(&[]);
    let server = issuer.start_server(&[]);
    let token = issuer.token(&SCOPES);
    let address = server.address("zookeeper").parse().unwrap();
    let new = Connection::new_session(TIMEOUT.as_millis() as i32);
    let (mut first, session) = Connection::connect(address, &new).await.unwrap();
    let session = session.unwrap();
    let opcode = OpCode::Create;
    let acl = Some(vec![OPEN_ACL]);
    let flags = create_flags::EPHEMERAL;
    let create = Request::Create(Create { opcode, path: "/held".into(), data: None, acl, flags, ttl_ms: 0 });
    assert_eq!([authenticate(&mut first, &token).await, call(&mut first, 1, &create).await], [Some(0); 2]);
    let resume = ConnectRequest { session_id: session.session_id, password: Some(&session.password), ..new };
    drop(Connection::connect(address, &resume).await.unwrap());
    tokio::time::sleep(TIMEOUT / 3).await;
    let sent = Instant::now();
    let (_, granted) = Connection::connect(address, &resume).await.unwrap();
    assert_eq!(granted.unwrap().session_id, session.session_id);
    let observer = Client::builder().addresses([server.address("grpc")]).token(token).build();
    wait::until("the session expires", async || observer.exists("/held").await.unwrap().stat.is_none()).await;
    assert!(sent.elapsed() > TIMEOUT * 9 / 10, "{:?}", sent.elapsed());
}
