//! Tests of clients with a chroot.

use std::time::Duration;

use futures_util::StreamExt as _;

use crate::fake::FakeEnsemble;
use crate::{Access, CreateMode, EventKind, Reason, WatchEvent, WatchKind};

#[tokio::test(start_paused = true)]
async fn calls_use_paths_relative_to_the_chroot() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let unrestricted = fake.builder().access(access).build();
        let client = unrestricted.chroot("/app").and_then(|app| app.chroot("/red")).expect("valid");
        client.create("/", "").parents().await.expect("created");
        assert_eq!(client.create("/a", "1").await.expect("created").path, "/a");
        assert_eq!(unrestricted.get("/app/red/a").await.expect("read").data.as_deref(), Some(b"1".as_slice()));
        assert_eq!(client.get("/a").await.expect("read").stat.version, 0);
        let error = client.get("/b").await.expect_err("the znode does not exist");
        // The status of a unary call has no path.
        let expected = if access == Access::Channel { Some("/b") } else { None };
        assert_eq!((error.reason(), error.path()), (Reason::NoNode, expected));
        assert_eq!(client.get("/app/red/a").await.expect_err("no such znode").reason(), Reason::NoNode);
    }
}

#[tokio::test(start_paused = true)]
async fn sessions_and_watches_use_the_chroot() {
    let fake = FakeEnsemble::default();
    fake.state.lock().set_all(&["/app"], "");
    let client = fake.client().chroot("/app").expect("valid");
    let mut watch = client.watch("/").kind(WatchKind::Recursive).start();
    assert!(matches!(watch.next().await, Some(Ok(WatchEvent::Created { .. }))));
    let session = client.open_session(Duration::from_secs(3)).await.expect("opened");
    let created = session.create("/w-", "").mode(CreateMode::EphemeralSequential).await.expect("created");
    assert_eq!(created.path, "/w-0000000000");
    let Some(Ok(WatchEvent::Events(events))) = watch.next().await else { panic!("no event") };
    assert_eq!((events[0].path.as_str(), events[0].kind), ("/w-0000000000", EventKind::Created));
    assert_eq!(fake.state.lock().children("/app"), ["w-0000000000"]);
    let nodes: Vec<_> =
        client.stream_tree("/").await.expect("started").map(|node| node.expect("no error").path).collect().await;
    assert_eq!(nodes, ["/", "/w-0000000000"]);
}
