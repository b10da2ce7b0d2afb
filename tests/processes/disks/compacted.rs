//! Watches that resume from a zxid before the start of the history. They never miss events silently: a watch fails with
//! `COMPACTED` and the oldest possible zxid, and a browser that reconnects gets a `reset` and the current state.

use quorate_proto::v1::{CreateMode, ErrorReason, EventType};
use quorate_tests::harness::{Server, ServerOptions, SseEvent, SseReader, wait};

use crate::apis::grpc_client::{GrpcClient, Watcher};

/// Size of the history. `WRITES` writes of `DATA_BYTES` bytes exceed it several times.
const HISTORY: &str = "64KiB";
const WRITES: usize = 40;
const DATA_BYTES: usize = 8 * 1024;

/// Starts a server whose history contains only changes of `/busy`. Returns the zxid of a txn before the history, and
/// the last zxid.
async fn start_with_short_history() -> (Server, u64, u64) {
    let arguments = ["--history-bytes", HISTORY].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let mut client = GrpcClient::connect(&server).await;
    let created = client.create("/busy", CreateMode::Persistent).await.czxid;
    let mut last = created;
    for _ in 0..WRITES {
        last = client.set("/busy", vec![7; DATA_BYTES]).await.mzxid;
    }
    (server, created, last)
}

#[tokio::test]
async fn grpc_returns_compacted_with_the_oldest_zxid() {
    let (mut server, compacted, last) = start_with_short_history().await;
    let oldest = check_boundary(&server, compacted, last).await;
    assert!(last - oldest < WRITES as u64 / 2, "{} txns fit into {HISTORY}", last - oldest);
    // The history that is rebuilt after a restart may reach back further, but not to the first txn. Its boundary is
    // exact, too.
    server.kill();
    server.restart();
    check_boundary(&server, compacted, last).await;
}

/// Checks that a watch from the oldest possible zxid gets all events after this zxid, and that a watch from one zxid
/// earlier fails. Returns the oldest possible zxid.
async fn check_boundary(server: &Server, compacted: u64, last: u64) -> u64 {
    let canceled = Watcher::recursive(server, "/busy", Some(compacted)).await.canceled().await;
    let error = canceled.error.expect("a watch that the server cancels has an error");
    assert_eq!(error.reason(), ErrorReason::Compacted, "{error:?}");
    let oldest = canceled.compacted_zxid.expect("COMPACTED has the oldest zxid");
    assert!(compacted < oldest && oldest < last, "{compacted:#x} < {oldest:#x} < {last:#x}");

    let early = Watcher::recursive(server, "/busy", Some(oldest - 1)).await.canceled().await;
    assert_eq!((early.error.unwrap().reason(), early.compacted_zxid), (ErrorReason::Compacted, Some(oldest)));
    let mut resumed = Watcher::recursive(server, "/busy", Some(oldest)).await;
    for zxid in oldest + 1..=last {
        let events = resumed.events().await;
        assert_eq!((events.as_slice(), resumed.zxid), (&[(EventType::Changed, "/busy".to_owned())][..], zxid));
    }
    oldest
}

#[tokio::test]
async fn http_returns_410_for_a_zxid_and_a_reset_for_a_reconnect() {
    let (server, compacted, last) = start_with_short_history().await;
    let rest = server.rest();
    // A client that names a zxid can handle an error.
    let gone = rest.get(&format!("/v1/watch?path=/busy&from={compacted:#x}")).await.unwrap();
    assert_eq!((gone.status.as_u16(), gone.reason().as_str()), (410, "COMPACTED"), "{:?}", gone.body);
    assert_eq!(gone.header("content-type"), "application/problem+json");

    // A reconnecting browser cannot handle an error. It gets a reset, the current state, and then changes.
    let id = format!("{compacted:#x}.0");
    let mut events = rest.events("/v1/watch?path=/busy&recursive=true", Some(&id)).await.unwrap();
    assert_eq!(next(&mut events).await.event, "reset");
    let initial = next(&mut events).await;
    assert_eq!(initial.event, "created");
    let mut again = rest.events("/v1/watch?path=/busy&recursive=true", Some(&initial.id)).await.unwrap();
    assert_eq!(next(&mut again).await.event, "reset", "a reconnect within the state would miss the rest");
    assert_eq!((&initial.json()["initial"], &initial.json()["path"]), (&true.into(), &"/busy".into()));
    let bookmark = next(&mut events).await;
    assert_eq!((bookmark.event.as_str(), &bookmark.json()["zxid"]), ("bookmark", &format!("{last:#x}").into()));
    rest.put("/v1/znodes/busy", "live").await.unwrap();
    let changed = next(&mut events).await;
    // The rest of the id is the random id of the timeline.
    let expected = format!("{:#x}.0-", last + 1);
    assert!(changed.event == "changed" && changed.id.starts_with(&expected), "{changed:?}");

    // From the bookmark, the stream resumes without a reset.
    let mut resumed = rest.events("/v1/watch?path=/busy&recursive=true", Some(&bookmark.id)).await.unwrap();
    let event = next(&mut resumed).await;
    let event = if event.event == "bookmark" { next(&mut resumed).await } else { event };
    assert_eq!(event, changed);
}

async fn next(events: &mut SseReader) -> SseEvent {
    wait::on("an event", events.next()).await.unwrap().expect("the stream is open")
}
