//! Requests and replies of the sizes that ZooKeeper's users need.

use quorate_types::limits::{CHILD_NAMES_BYTES_MAX, MULTI_OPS_MAX};

use super::tokens::add_auth;
use super::*;
use crate::config::Size;

/// Messages of up to 4 MiB, as for Pinot.
async fn server_with_long_messages() -> TestServer {
    let zookeeper_message_bytes = Some(Size(4 << 20));
    TestServer::start(ZooKeeperSettings { zookeeper_message_bytes, ..ZooKeeperSettings::default() }).await
}

#[tokio::test]
async fn long_paths_acls_and_multis_are_accepted_by_default() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    // Each of these requests exceeds a limit of the gRPC API.
    let path = format!("/{}", "x".repeat(5_000));
    assert_eq!(client.call(create(&path, 0)).await, format!("Path({path:?})"));
    assert_eq!(client.call(get(&path, true)).await, "Some(\"x\")");
    let child = format!("{path}/n-");
    assert_eq!(client.call(create(&child, 3)).await, format!("Path(\"{child}0000000000\")"));

    let ids: Vec<String> = (0..201).map(|number| format!("user{number}:x")).collect();
    let acl = ids.iter().map(|id| Acl { perms: 1, scheme: "digest".into(), id: id.as_str().into() }).collect();
    let owned = Create { opcode: OpCode::Create, path: "/a".into(), data: None, acl: Some(acl), flags: 0, ttl_ms: 0 };
    assert_eq!(client.call(Request::Create(owned)).await, "Path(\"/a\")");

    let checks = vec![Request::Check { path: "/".into(), version: -1 }; MULTI_OPS_MAX + 1];
    assert_eq!(client.call(Request::Multi(checks)).await.matches("Checked").count(), MULTI_OPS_MAX + 1);
    server.stop().await;
}

#[tokio::test]
async fn data_and_multi_reads_may_be_as_long_as_messages() {
    let server = server_with_long_messages().await;
    let mut client = server.connect().await;
    assert_eq!(client.call(create("/large", 0)).await, "Path(\"/large\")");
    let data = vec![b'x'; 2_000_000];
    assert_eq!(client.call(set("/large", &data, 0)).await, "version 1 children 0");
    assert!(client.call(get("/large", false)).await.len() > data.len());

    let results = client.call(Request::MultiRead(vec![get("/large", false); 3])).await;
    assert_eq!(results.matches("Some").count(), 2);
    server.stop().await;
}

#[tokio::test]
async fn multi_read_returns_two_megabytes_by_default() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    assert_eq!(client.call(create("/ledger", 0)).await, "Path(\"/ledger\")");
    assert_eq!(client.call(set("/ledger", &[b'x'; 2_000], 0)).await, "version 1 children 0");
    let results = client.call(Request::MultiRead(vec![get("/ledger", false); 1_100])).await;
    assert_eq!(results.matches("Some").count(), 2 * 1024 * 1024 / 2_000);
    server.stop().await;
}

#[tokio::test]
async fn children_with_many_megabytes_of_names_are_listed() {
    let server = server_with_long_messages().await;
    let mut client = server.connect().await;
    assert_eq!(client.call(create("/c", 0)).await, "Path(\"/c\")");
    let prefix = format!("/c/{}-", "n".repeat(2_000));
    for _ in 0..13 {
        let created = client.call(Request::Multi(vec![create(&prefix, 2); 1_500])).await;
        assert_eq!(created.matches("Path").count(), 1_500);
    }
    let names = client.call(Request::GetChildren { path: "/c".into(), watch: true, with_stat: true }).await;
    assert!(names.ends_with("cversion 19500") && names.len() > 39_000_000 && names.len() < CHILD_NAMES_BYTES_MAX);
    // The long reply does not prevent later ones.
    assert_eq!(client.call(get("/c", false)).await, "Some(\"x\")");
    server.stop().await;
}

#[tokio::test]
async fn first_message_must_be_short() {
    let server = server_with_long_messages().await;
    let mut client = Client::open(server.address).await;
    assert_eq!(client.attach(0, &[0; 100_000], Zxid::ZERO).await, None);
    server.stop().await;
}

#[tokio::test]
async fn unread_replies_do_not_fill_the_memory() {
    const REQUESTS: usize = 5_000;
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    for number in 10..70 {
        let credentials = format!("{}{number}:secret", "x".repeat(450));
        assert_eq!(client.call(add_auth("digest", &credentials)).await, "Empty");
    }
    // Each reply has about 28 kB. The sockets hold a few hundred of them.
    let sent = async || server.command("srvr").await["server_stats"]["packets_sent"].as_u64().unwrap();
    let sent_before = sent().await;
    client.send(&vec![Request::WhoAmI; REQUESTS]).await;
    while sent().await == sent_before {
        tokio::task::yield_now().await;
    }
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert!(sent().await < REQUESTS as u64 / 2, "the server has encoded {} replies", sent().await - sent_before);
    drop(client);
    server.stop().await;
}

#[tokio::test]
async fn session_timeouts_may_exceed_five_minutes() {
    let zookeeper_session_timeout_ms_max = Some(3_600_000);
    let settings = ZooKeeperSettings { zookeeper_session_timeout_ms_max, ..ZooKeeperSettings::default() };
    let server = TestServer::start(settings).await;
    let mut client = Client::open(server.address).await;
    let response = client.attach_with(ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 1_800_000,
        session_id: 0,
        password: Some(&[0; 16]),
        read_only: Some(false),
    });
    assert_eq!(response.await.unwrap().timeout_ms, 1_800_000);
    server.stop().await;
}
