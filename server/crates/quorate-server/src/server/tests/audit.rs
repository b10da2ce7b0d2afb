//! Tests of the lines in the audit log.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use quorate_proto::v1;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_types::{
    Acl, AclEntry, Caller, Code, CreateMode, Identity, LeaderOp, LocalOp, Op, Path as ZnodePath, Perms, Precondition,
    ReadOp, Request, ServerId, TenantChange, TenantLimits, TenantName, Update, WriteOp,
};
use serde_json::Value;
use tonic::transport::Endpoint;

use super::TIMEOUT;
use crate::config::{Settings, ZooKeeperSettings};
use crate::server::Server;

const TRACE: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

fn user(name: &str) -> Arc<Caller> {
    let identity = |scheme: &str, id: String| Identity { scheme: scheme.to_owned(), id };
    Arc::new(Caller::new(vec![identity("ip", "192.0.2.7".to_owned()), identity("digest", format!("{name}:HASH"))]))
}

fn lines(file: &Path) -> Vec<Value> {
    fs::read_to_string(file).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// A server with an audit log in `dir`.
async fn start(dir: &Path, audit_writes: bool) -> Server {
    let free = || Some("127.0.0.1:0".to_owned());
    let settings = Settings {
        data_dir: Some(dir.join("data")),
        http: free(),
        grpc: free(),
        zookeeper: ZooKeeperSettings { zookeeper: free(), ..ZooKeeperSettings::default() },
        audit_log: Some(dir.join("audit.log")),
        audit_writes: Some(audit_writes),
        ..Settings::default()
    };
    let server = Server::start(&settings.resolve(std::iter::empty()).unwrap()).await.unwrap();
    server.wait_until_serving(TIMEOUT).await;
    server
}

#[tokio::test]
async fn changes_and_denials_have_lines_without_secrets() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path(), false).await;
    let inbox = server.handles().inbox.clone();
    let call = async |op: Op, name: &str| inbox.call(Request::new(op, user(name))).await.response;
    let path = || ZnodePath::new("/a").unwrap();
    let data = None;
    let precondition = Precondition::None;
    let create = WriteOp::Create {
        path: path(),
        data: None,
        acl: Acl::OPEN.entries(),
        mode: CreateMode::Persistent,
        parents: false,
    };
    let only_alice = vec![AclEntry { perms: Perms::ALL, scheme: "digest".to_owned(), id: "alice:HASH".to_owned() }];
    let set_acl = WriteOp::SetAcl { path: path(), acl: only_alice, precondition };
    let set_data = WriteOp::SetData { path: path(), data, precondition, create: None };
    call(Update::Multi(vec![create, set_acl.clone()]).into(), "alice").await.unwrap();
    assert!(call(LeaderOp::TransferLeadership { target: Some(ServerId(9)) }.into(), "alice").await.is_err());
    call(Update::Multi(vec![set_data, set_acl]).into(), "bob").await.unwrap();
    for _ in 0..3 {
        let get = LocalOp::Read { op: ReadOp::Get { path: path() }, watch: false };
        assert_eq!(call(get.into(), "bob").await.unwrap_err().code(), Code::NoAuth);
    }
    server.stop().await;

    let file = dir.path().join("audit.log");
    let lines = lines(&file);
    let text = |line: &Value, field: &str| line[field].as_str().unwrap_or_default().to_owned();
    let summary = |line: &Value| ["caller", "action", "path", "result"].map(|field| text(line, field));
    assert_eq!(summary(&lines[0]), ["digest:alice:x", "set_acl", "/a", "OK"]);
    assert!(text(&lines[0], "zxid").starts_with("0x") && text(&lines[0], "time").ends_with('Z'));
    assert_eq!(text(&lines[1], "action"), "transfer_leadership");
    assert_ne!(text(&lines[1], "result"), "OK");
    assert_eq!(summary(&lines[2]), ["digest:bob:x", "multi", "/a", "NO_AUTH"]);
    assert!(lines[3..].iter().all(|line| summary(line) == ["digest:bob:x", "get", "/a", "NO_AUTH"]));
    let denials: u64 = lines[3..].iter().map(|line| 1 + line["omitted"].as_u64().unwrap_or(0)).sum();
    assert_eq!(denials, 3);
    assert!(!fs::read_to_string(file).unwrap().contains("HASH"));
}

#[tokio::test]
async fn changes_of_tenants_and_revocations_always_have_lines() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path(), false).await;
    let shop = TenantName::new("shop").unwrap();
    let subject = Some("local/me".to_owned());
    for change in [
        TenantChange::Create { name: shop.clone(), limits: TenantLimits::default().into(), adopt: false },
        TenantChange::Revoke { tenant: None, subject, issued_s: None },
    ] {
        let request = Request::new(Update::Tenant(change), user("alice"));
        server.handles().inbox.call(request).await.response.unwrap();
    }
    let get = LocalOp::Read { op: ReadOp::Get { path: ZnodePath::root() }, watch: false };
    let in_shop = Caller { tenant: Some(shop), ..Caller::clone(&user("bob")) };
    assert!(server.handles().inbox.call(Request::new(get, Arc::new(in_shop))).await.response.is_err());
    server.stop().await;

    let lines = lines(&dir.path().join("audit.log"));
    let field = |line: &Value, name: &str| line[name].as_str().unwrap_or_default().to_owned();
    let names = ["caller", "tenant", "action", "path", "subject", "result"];
    let summaries: Vec<_> = lines.iter().map(|line| names.map(|name| field(line, name))).collect();
    let expected = [
        ["digest:alice:x", "", "create_tenant", "/tenants/shop", "", "OK"],
        ["digest:alice:x", "", "revoke_tokens", "", "local/me", "OK"],
        ["digest:bob:x", "shop", "get", "/", "", "NO_AUTH"],
    ];
    assert_eq!(summaries, expected);
}

#[tokio::test]
async fn denied_streaming_watch_has_a_line() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path(), false).await;
    let name = TenantName::new("shop").unwrap();
    let create = TenantChange::Create { name, limits: TenantLimits::default().into(), adopt: false };
    server.handles().inbox.call(Request::new(Update::Tenant(create), user("alice"))).await.response.unwrap();
    let endpoint = Endpoint::from_shared(format!("http://{}", server.grpc_address())).unwrap();
    let mut client = WatchServiceClient::new(endpoint.connect().await.unwrap());
    let watch = v1::WatchCreate { path: "/tenants/shop".to_owned(), ..v1::WatchCreate::default() };
    let subscribed = client.subscribe(v1::SubscribeRequest { watches: vec![watch] }).await;
    let mut responses = subscribed.unwrap().into_inner();
    // The stream ends with its only watch.
    while responses.message().await.unwrap().is_some() {}
    drop((client, responses));
    server.stop().await;

    let lines = lines(&dir.path().join("audit.log"));
    assert_eq!(lines.len(), 2, "{lines:?}");
    let fields = ["caller", "action", "path", "result"].map(|name| lines[1][name].as_str().unwrap_or_default());
    assert_eq!(fields, ["ip:127.0.0.1", "watch", "/tenants/shop", "NO_AUTH"]);
}

#[tokio::test]
async fn writes_have_client_request_id_and_trace() {
    let dir = tempfile::tempdir().unwrap();
    let server = start(dir.path(), true).await;
    let endpoint = Endpoint::from_shared(format!("http://{}", server.grpc_address())).unwrap();
    let mut client = ZnodeServiceClient::new(endpoint.connect().await.unwrap());
    let request_id = v1::RequestId { client_id: vec![0x11; 16].into(), sequence: 3, acknowledged_through: 0 };
    let create = v1::CreateRequest {
        path: "/job-".to_owned(),
        mode: v1::CreateMode::PersistentSequential.into(),
        options: Some(v1::RequestOptions {
            request_id: Some(request_id),
            traceparent: TRACE.to_owned(),
            ..v1::RequestOptions::default()
        }),
        ..v1::CreateRequest::default()
    };
    let created = client.create(create).await.unwrap().into_inner().path;
    drop(client);
    server.stop().await;

    let lines = lines(&dir.path().join("audit.log"));
    assert_eq!(lines.len(), 1);
    let request_id = format!("{}/3", "1".repeat(32));
    let expected = [
        ("api", "grpc"),
        ("request_id", request_id.as_str()),
        ("trace", TRACE),
        ("caller", "ip:127.0.0.1"),
        ("action", "create"),
        ("path", created.as_str()),
        ("result", "OK"),
    ];
    for (field, value) in expected {
        assert_eq!(lines[0][field], value, "{field}");
    }
    assert!(lines[0]["client"].as_str().unwrap().starts_with("127.0.0.1:"));
}
