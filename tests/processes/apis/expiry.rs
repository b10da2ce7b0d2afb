//! Expiry of containers and TTL znodes, also across restarts. Watches get the deletes, and no other znode is deleted.

use std::time::{Duration, Instant};

use quorate_proto::v1::{CreateMode, EventType};
use quorate_tests::harness::{Server, strict};

use super::grpc_client::{GrpcClient, Watcher};

const SHORT_TTL: Duration = Duration::from_millis(400);

/// Long enough to create a child before the znode expires. It has passed when the container expires.
const MIDDLE_TTL: Duration = CONTAINER_GRACE;
const LONG_TTL: Duration = Duration::from_secs(3_600);

/// Time for which an empty container stays after its last child was deleted.
const CONTAINER_GRACE: Duration = Duration::from_secs(10);

/// The server checks once a second. A delete that is later than this has been missed by a check.
const LATE_MAX: Duration = Duration::from_secs(2);

#[tokio::test]
async fn strict_containers_and_ttl_znodes_expire_across_restarts() {
    let mut server = Server::start();
    let mut client = GrpcClient::connect(&server).await;
    client.create("/reap", CreateMode::Persistent).await;
    let mut watcher = Watcher::recursive(&server, "/reap", None).await;
    // Znodes that must stay.
    for kept in ["/reap/kept", "/reap/new"] {
        client.create(kept, CreateMode::Container).await;
    }
    client.create_ttl("/reap/parent", MIDDLE_TTL).await;
    for child in ["/reap/kept/child", "/reap/parent/child"] {
        client.create(child, CreateMode::Persistent).await;
    }
    client.create_ttl("/reap/young", LONG_TTL).await;
    // Znodes that must expire.
    client.create("/reap/container", CreateMode::Container).await;
    client.create("/reap/container/child", CreateMode::Persistent).await;
    let began = Instant::now();
    client.delete("/reap/container/child").await;
    client.create_ttl("/reap/before", SHORT_TTL).await;
    while watcher.events().await != [(EventType::Created, "/reap/before".to_owned())] {}
    assert_eq!(watcher.events().await, [(EventType::Deleted, "/reap/before".to_owned())]);
    assert!(began.elapsed() >= SHORT_TTL, "a TTL znode expired after {:?}", began.elapsed());
    strict::at_most("life of a TTL znode", began.elapsed(), SHORT_TTL + LATE_MAX);

    // The server is killed before this znode expires, so the znode expires after the restart.
    client.create_ttl("/reap/after", SHORT_TTL).await;
    assert_eq!(watcher.events().await, [(EventType::Created, "/reap/after".to_owned())]);
    server.kill();
    tokio::time::sleep(SHORT_TTL).await;
    server.restart();
    let restarted = Instant::now();
    let mut watcher = Watcher::recursive(&server, "/reap", Some(watcher.zxid)).await;
    assert_eq!(watcher.events().await, [(EventType::Deleted, "/reap/after".to_owned())]);
    assert_eq!(watcher.events().await, [(EventType::Deleted, "/reap/container".to_owned())]);
    // The server saves the ages of txns every 30 seconds. It was killed before it saved the age of the last child's
    // delete, so the container's grace period starts again with the restart.
    strict::at_most("life of a container after a restart", restarted.elapsed(), CONTAINER_GRACE + LATE_MAX);
    assert!(began.elapsed() >= CONTAINER_GRACE, "a container expired after {:?}", began.elapsed());

    server.kill();
    server.restart();
    let mut client = GrpcClient::connect(&server).await;
    assert_eq!(client.children("/reap").await, ["kept", "new", "parent", "young"]);
    let gone = server.rest().get("/v1/znodes/reap/container").await.unwrap();
    assert_eq!((gone.status.as_u16(), gone.reason().as_str()), (404, "NO_NODE"));
    // A TTL znode with a child stays, and expires after the child is deleted.
    let mut watcher = Watcher::recursive(&server, "/reap", None).await;
    client.delete("/reap/parent/child").await;
    assert_eq!(watcher.events().await, [(EventType::Deleted, "/reap/parent/child".to_owned())]);
    assert_eq!(watcher.events().await, [(EventType::Deleted, "/reap/parent".to_owned())]);
}
