//! Tests of settings that change which requests are accepted.

use std::sync::Arc;

use quorate_auth::Logins;
use quorate_fixtures::registry::create as create_tenant;
use quorate_types::{Caller, Update};

use super::*;

/// Like [`create`], but by any of the operations that create znodes.
fn create_by<'a>(opcode: OpCode, path: &'a str, flags: i32) -> Request<'a> {
    let acl = Some(vec![OPEN]);
    Request::Create(Create { opcode, path: path.into(), data: None, acl, flags, ttl_ms: 1_000 })
}

#[tokio::test]
async fn every_create_accepts_the_flag_for_containers() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    assert_eq!(client.call(create("/a", 4)).await, "Path(\"/a\")");
    assert_eq!(client.call(create_by(OpCode::Create2, "/b", 4)).await, "\"/b\"");
    let both = vec![create("/c", 4), create_by(OpCode::Create2, "/d", 4)];
    assert_eq!(client.call(Request::Multi(both)).await, "Path(\"/c\") \"/d\"");
    server.stop().await;
}

#[tokio::test]
async fn disabled_ttl_znodes_are_refused() {
    let server = TestServer::start(ZooKeeperSettings { ttls: Some(false), ..ZooKeeperSettings::default() }).await;
    let mut client = server.connect().await;
    assert_eq!(client.call(create_by(OpCode::CreateTtl, "/t", 5)).await, "error -6");
    let multi = vec![create("/a", 0), create_by(OpCode::CreateTtl, "/t", 6)];
    assert_eq!(client.call(Request::Multi(multi)).await, "Error(0) Error(-6)");
    assert_eq!(client.call(create("/a", 0)).await, "Path(\"/a\")");
    server.stop().await;
}

#[tokio::test]
async fn disabled_digests_are_refused() {
    let server = TestServer::start(ZooKeeperSettings { digests: Some(false), ..ZooKeeperSettings::default() }).await;
    let mut client = server.connect().await;
    let acl = Some(vec![Acl { perms: 31, scheme: "digest".into(), id: "a:x".into() }]);
    let owned = Create { opcode: OpCode::Create, path: "/a".into(), data: None, acl, flags: 0, ttl_ms: 0 };
    assert_eq!(client.call(Request::Create(owned)).await, "error -114");
    let auth = Request::Auth { kind: 0, scheme: "digest".into(), credentials: Some(b"a:b") };
    assert_eq!(client.call(auth).await, "error -115");
    assert_eq!(client.receive(OpCode::Ping).await, "closed");
    server.stop().await;
}

fn skipping_acls() -> ZooKeeperSettings {
    ZooKeeperSettings { skip_acls: Some(true), ..ZooKeeperSettings::default() }
}

#[tokio::test]
async fn acls_are_skipped_until_there_is_a_tenant() {
    let server = TestServer::start(skipping_acls()).await;
    let mut client = server.connect().await;
    let acl = Some(vec![Acl { perms: 31, scheme: "digest".into(), id: "other:x".into() }]);
    let private = Create { opcode: OpCode::Create, path: "/a".into(), data: None, acl, flags: 0, ttl_ms: 0 };
    assert_eq!(client.call(Request::Create(private)).await, "Path(\"/a\")");
    assert_eq!(client.call(get("/a", false)).await, "None");
    assert_eq!(client.call(set("/a", b"x", -1)).await, "version 1 children 0");
    assert!(!client.call(Request::WhoAmI).await.contains("super"));

    let change = quorate_types::Request::new(Update::Tenant(create_tenant("shop")), Arc::new(Caller::server()));
    server.server.handles().inbox.call(change).await.response.unwrap();
    assert_eq!(client.call(get("/tenants/shop", false)).await, "closed");
    let mut client = server.connect().await;
    for path in ["/a", "/tenants/shop"] {
        assert_eq!(client.call(get(path, false)).await, "error -102", "{path}");
    }
    server.stop().await;
}

#[tokio::test]
async fn client_that_skips_acls_can_gain_identities() {
    let server = TestServer::start(skipping_acls()).await;
    let mut client = server.connect().await;
    let own = || {
        let acl = Some(vec![Acl { perms: 31, scheme: "auth".into(), id: "".into() }]);
        Request::Create(Create { opcode: OpCode::Create, path: "/own".into(), data: None, acl, flags: 0, ttl_ms: 0 })
    };
    assert_eq!(client.call(create("/before", 0)).await, "Path(\"/before\")");
    let digest = Request::Auth { kind: 0, scheme: "digest".into(), credentials: Some(b"bob:secret") };
    assert_eq!(client.call(digest).await, "Empty");
    assert_eq!(client.call(own()).await, "Path(\"/own\")");
    assert!(client.call(Request::GetAcl { path: "/own".into() }).await.contains("bob:"));
    server.stop().await;
}

#[tokio::test]
async fn skipped_acls_do_not_replace_required_authentication() {
    let logins = Logins { required_schemes: vec!["sasl".to_owned()], ..Logins::default() };
    let server = TestServer::start(ZooKeeperSettings { logins: Some(logins), ..skipping_acls() }).await;
    assert_eq!(server.connect().await.call(get("/", false)).await, "error -124");
    server.stop().await;
}
