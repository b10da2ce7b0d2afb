//! What the watches of a super user show when a backup is restored into a tenant.

use futures_util::TryStreamExt as _;
use quorate_client::recipes::{CachedNode, CachedTree};
use quorate_client::{Reason, WatchEvent};
use quorate_jute::Request;
use quorate_tests::harness::wait;

use super::site::Site;
use super::zookeeper::call;

const PATH: &str = "/tenants/shop/limit";
const OF_NEIGHBOUR: &str = "/tenants/bank/limit";

#[tokio::test]
async fn copies_of_a_super_user_load_a_restored_tenant_again() {
    let mut site = Site::start("").await;
    let root = site.root();
    let claims = Site::root_claims();
    root.create(PATH, "saved").await.unwrap();
    site.run(&claims, "quorate backup file", 0);
    let before = root.set(PATH, "later").await.unwrap().zxid;
    let node = CachedNode::start(&root, PATH);
    let tree = CachedTree::start(&root, "/");
    tokio::try_join!(node.ready(), tree.ready()).unwrap();
    let mut neighbour = root.watch(OF_NEIGHBOUR).start();
    neighbour.try_next().await.unwrap();
    let rest = site.server.rest().with_token(&site.issuer.token_with(&claims));
    let mut stream = rest.events(&format!("/v1/watch?path={PATH}&data=true"), None).await.unwrap();
    let mut zookeeper = site.zookeeper(&[Site::root_claims()]).await;
    assert_eq!(call(&mut zookeeper, 1, &Request::GetData { path: PATH.into(), watch: true }).await, Some(0));
    let mut recursive = Vec::new();
    for path in ["/", "/tenants/shop", "/tenants/bank"] {
        let mut connection = site.zookeeper(&[Site::root_claims()]).await;
        assert_eq!(call(&mut connection, 1, &Request::AddWatch { path: path.into(), mode: 1 }).await, Some(0));
        recursive.push((path, connection));
    }

    site.run(&claims, "quorate tenant suspend shop && quorate restore file --tenant shop --yes", 0);

    let is_restored =
        || [node.get(), tree.get(PATH)].iter().all(|it| it.as_ref().unwrap().data == Some("saved".into()));
    wait::until("the restored value in both caches", async || is_restored()).await;
    while stream.next().await.unwrap().unwrap().event != "reset" {}
    // No state lies between, in which the znode is missing.
    assert_eq!(stream.next().await.unwrap().unwrap().json()["data"], "saved");
    let notification = wait::on("a notification", zookeeper.message()).await.unwrap().unwrap();
    assert!(notification.ends_with(PATH.as_bytes()), "{notification:?}");
    for (path, mut connection) in recursive {
        // A connection that is open answers after its notifications.
        let read = Request::GetData { path: PATH.into(), watch: false };
        assert_eq!(call(&mut connection, 2, &read).await, (path == "/tenants/bank").then_some(0), "{path}");
    }
    root.create(OF_NEIGHBOUR, "").await.unwrap();
    while !matches!(neighbour.try_next().await.unwrap().unwrap(), WatchEvent::Events(_)) {}

    site.server.kill();
    site.server.restart();
    let resume = async |path| site.root().watch(path).from(before, None).start().try_next().await;
    assert_eq!(resume(PATH).await.unwrap_err().reason(), Reason::Compacted);
    resume(OF_NEIGHBOUR).await.unwrap();
}
