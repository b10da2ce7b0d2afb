//! Tests of calls, with and without faults. On the fake servers, `set` also creates a missing znode.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use quorate_proto::v1;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::sync::oneshot;
use tokio::task::coop::unconstrained;
use v1::channel_operation::Operation;

use crate::fake::{CLUSTER_ID, FakeEnsemble, Fault};
use crate::{Access, CallOptions, Client, Consistency, Error, Reason, RequestId, Role};

/// Returns all operations that the servers have received, in order.
fn operations(fake: &FakeEnsemble) -> Vec<Operation> {
    let messages = fake.state.lock().messages.clone();
    messages.into_iter().flat_map(|(_, message)| message.operations).filter_map(|item| item.operation).collect()
}

/// Returns the request ids of all received SetData operations.
fn request_ids(fake: &FakeEnsemble) -> Vec<v1::RequestId> {
    let id = |operation| match operation {
        Operation::SetData(request) => request.options.and_then(|options| options.request_id),
        _ => None,
    };
    operations(fake).into_iter().filter_map(id).collect()
}

/// Runs a check with each [`Access`], on a new ensemble.
async fn for_each_access(check: impl AsyncFn(FakeEnsemble, Client)) {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().access(access).build();
        check(fake, client).await;
    }
}

#[tokio::test(start_paused = true)]
async fn calls_return_replies() {
    for_each_access(async |_, client| {
        assert_eq!(client.last_header(), None);
        let created = client.create("/a", "").await.expect("created");
        assert_eq!(created.path, "/a");
        assert_eq!(created.zxid, created.stat.czxid);
        client.set("/a", "one").await.expect("set");
        let znode = client.get("/a").await.expect("read");
        assert_eq!(znode.data.as_deref(), Some(b"one".as_slice()));
        assert_eq!(znode.stat.version, 1);
        let error = client.get("/b").await.expect_err("the znode does not exist");
        assert_eq!((error.reason(), error.maybe_applied()), (Reason::NoNode, false));
        assert_eq!(client.create("/a", "").await.expect_err("exists").reason(), Reason::NodeExists);
        let header = client.last_header().expect("replies were received");
        assert_eq!((header.cluster_id, header.server_id, header.role), (CLUSTER_ID, 1, Role::Leading));
        let nodes: Vec<_> =
            client.stream_tree("/").await.expect("started").map(|node| node.expect("no error").path).collect().await;
        assert_eq!(nodes, ["/a"]);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn queued_calls_share_messages() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    client.set("/a", "0").await.expect("connected");
    let replies = join_all((0..100).map(|_| client.get("/a").send())).await;
    assert!(replies.into_iter().all(|reply| reply.is_ok()));
    let state = fake.state.lock();
    // One message for the set, one or two for the reads: the first read may be sent before the others are queued.
    assert!(state.messages.len() <= 3, "{} messages", state.messages.len());
    assert_eq!(state.messages.iter().map(|(_, message)| message.operations.len()).sum::<usize>(), 101);
    assert_eq!(state.connections, 1);
}

#[tokio::test(start_paused = true)]
async fn calls_above_the_limit_wait() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().outstanding_max(4).build();
    let replies = join_all((0..50).map(|n| client.set("/a", n.to_string()).send())).await;
    assert!(replies.into_iter().all(|reply| reply.is_ok()));
    let state = fake.state.lock();
    assert!(state.messages.iter().all(|(_, message)| message.operations.len() <= 4));
    assert_eq!(state.history.len(), 50);
}

#[tokio::test(start_paused = true)]
async fn write_with_lost_reply_is_repeated_and_takes_effect_once() {
    for_each_access(async |fake, client| {
        client.set("/a", "0").await.expect("connected");
        fake.state.lock().faults.push_back(Fault::CutAfter);
        let second = client.set("/a", "1").await.expect("answered after a retry");
        assert_eq!(second.stat.version, 1, "the write took effect once");
        assert_eq!(fake.state.lock().history.len(), 2);
        let ids = request_ids(&fake);
        assert_eq!(ids.iter().map(|id| id.sequence).collect::<Vec<_>>(), [1, 2, 2]);
        assert!(ids.iter().all(|id| id.client_id.len() == 16 && id.client_id == ids[0].client_id));
        assert_eq!(ids[1].acknowledged_through, 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn writes_in_flight_fit_into_the_result_window() {
    for_each_access(async |fake, client| {
        client.set("/a", "0").await.expect("connected");
        fake.state.lock().faults.extend([Fault::CutAfter, Fault::CutBefore]);
        let writes = join_all((0..1_000).map(|n| client.set(format!("/{n}"), "").send())).await;
        assert!(writes.into_iter().all(|write| write.is_ok()));
        let spans = request_ids(&fake).into_iter().map(|id| id.sequence - id.acknowledged_through);
        assert!(spans.max() <= Some(256));
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unpolled_writes_do_not_fill_the_result_window() {
    for fault in [Fault::None, Fault::Refuse(v1::ErrorReason::Throttled)] {
        let fake = FakeEnsemble::default();
        fake.state.lock().faults.push_back(fault);
        let client = fake.client();
        let mut unpolled = std::pin::pin!(join_all((0..300).map(|n| client.set(format!("/{n}"), "").send())));
        // Polls each write once, then not until the last line.
        assert!(unconstrained(unpolled.as_mut()).now_or_never().is_none());
        client.set("/last", "").await.expect("sent after the other writes");
        assert!(unpolled.await.into_iter().all(|write| write.is_ok()));
    }
}

#[tokio::test(start_paused = true)]
async fn write_without_request_id_is_not_repeated() {
    for access in [Access::Channel, Access::Unary] {
        for (fault, applied) in [(Fault::CutBefore, 1), (Fault::CutAfter, 2)] {
            let fake = FakeEnsemble::default();
            let client = fake.builder().access(access).idempotent_writes(false).build();
            client.set("/a", "0").await.expect("connected");
            fake.state.lock().faults.push_back(fault);
            let error = client.set("/a", "1").await.expect_err("the connection broke");
            assert_eq!((error.reason(), error.maybe_applied()), (Reason::ConnectionLost, true));
            assert_eq!(fake.state.lock().history.len(), applied);
            // The client still makes reads.
            assert_eq!(client.get("/a").await.expect("connected again").stat.version, applied as i32 - 1);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn write_with_lost_reply_may_be_applied() {
    for access in [Access::Channel, Access::Unary] {
        for fail_fast in [false, true] {
            let fake = FakeEnsemble::default();
            let client = fake.builder().access(access).fail_fast(fail_fast).build();
            client.set("/a", "0").await.expect("connected");
            {
                let mut state = fake.state.lock();
                state.faults.push_back(Fault::CutAfter);
                state.down.extend([1, 2]);
            }
            let error = client.set("/a", "1").await.expect_err("no server is up");
            assert_eq!((error.reason(), error.maybe_applied()), (Reason::Unreachable, true), "{access:?} {fail_fast}");
            assert_eq!(fake.state.lock().history.len(), 2, "the write took effect");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn request_id_of_the_caller_is_used() {
    for_each_access(async |fake, client| {
        let id = RequestId { client_id: vec![9; 16].into(), sequence: 5, acknowledged_through: 4 };
        let first = client.set("/a", "0").request_id(id.clone()).await.expect("set");
        let repeated = client.set("/a", "0").options(CallOptions { request_id: Some(id), ..Default::default() });
        assert_eq!(repeated.await.expect("the stored result").stat, first.stat);
        assert_eq!(fake.state.lock().history.len(), 1);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn calls_survive_many_broken_connections() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().request_timeout(Duration::from_secs(60)).build();
    let faults = [Fault::CutBefore, Fault::CutAfter, Fault::None, Fault::Refuse(v1::ErrorReason::Unavailable)];
    for index in 0..20 {
        fake.state.lock().faults.push_back(faults[index * 7 % faults.len()]);
    }
    let writes = join_all((0..64).map(|n| {
        let client = &client;
        async move {
            for round in 0..4 {
                client.create(format!("/{n}-{round}"), "").await?;
                client.get(format!("/{n}-{round}")).await?;
            }
            Ok::<(), Error>(())
        }
    }));
    for outcome in writes.await {
        outcome.expect("every create took effect once, and every read found the znode");
    }
    assert_eq!(fake.state.lock().history.len(), 256);
}

#[tokio::test(start_paused = true)]
async fn busy_server_is_retried() {
    for_each_access(async |fake, client| {
        let reasons = [v1::ErrorReason::Throttled, v1::ErrorReason::Unavailable];
        fake.state.lock().faults.extend(reasons.map(Fault::Refuse));
        client.set("/a", "0").await.expect("answered after two retries");
        let ids = request_ids(&fake);
        assert_eq!(ids.len(), 3);
        assert_eq!(ids[1].sequence, ids[2].sequence, "after `UNAVAILABLE`, the write may have been applied");
        fake.state.lock().faults.push_back(Fault::Refuse(v1::ErrorReason::NoAuth));
        assert_eq!(client.set("/a", "1").await.expect_err("rejected").reason(), Reason::NoAuth);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn reads_on_another_stream_require_the_observed_state() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let zxid = client.set("/a", "0").await.expect("set").zxid;
    let Some(Operation::SetData(write)) = operations(&fake).into_iter().next() else { panic!("no write") };
    assert!(write.options.is_some_and(|options| options.min_zxid.is_none()));
    for _ in 0..2 {
        client.get("/a").await.expect("read");
    }
    {
        let mut state = fake.state.lock();
        state.down.insert(1);
        state.faults.push_back(Fault::CutBefore);
    }
    client.get("/a").await.expect("read from server 2");
    client.get("/a").consistency(Consistency::Local).await.expect("read");
    assert_eq!(client.last_header().map(|header| header.server_id), Some(2));
    let bounds: Vec<_> = operations(&fake)
        .into_iter()
        .filter_map(|operation| match operation {
            Operation::Get(request) => Some(request.options.and_then(|options| options.min_zxid)),
            _ => None,
        })
        .collect();
    let bound = v1::ZxidBound { cluster_id: CLUSTER_ID, zxid };
    assert_eq!(
        bounds,
        [Some(bound), None, None, Some(bound), None],
        "only the first read of a stream could return an older state"
    );
}

/// A new ensemble has replaced the data. A client that only reads learns that from errors.
#[tokio::test(start_paused = true)]
async fn errors_show_that_the_observed_state_was_replaced() {
    let fake = FakeEnsemble::default();
    fake.state.lock().timeline_id = 1;
    let client = fake.builder().access(Access::Unary).build();
    let zxid = client.set("/a", "0").await.expect("set").zxid;
    let header = client.last_header();
    {
        let mut state = fake.state.lock();
        state.timeline_id = 2;
        state.zxid = 3;
        state.faults.extend([Fault::Refuse(v1::ErrorReason::ZxidUnknown); 1_000]);
    }
    // The first errors may be from a server that is behind. One that comes more than 6 s later shows that the data was
    // replaced. The read is then made once more.
    let began = tokio::time::Instant::now();
    assert_eq!(client.get("/a").await.expect_err("unknown zxid").reason(), Reason::ZxidUnknown);
    assert!((6..8).contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());
    let [.., Operation::Get(last_but_one), Operation::Get(last)] = &operations(&fake)[..] else { panic!("no reads") };
    let bounds = [last_but_one, last].map(|get| get.options.as_ref()?.min_zxid.map(|bound| bound.zxid));
    assert_eq!(bounds, [Some(zxid), Some(3)]);
    assert_eq!(client.last_header(), header, "errors do not describe the server");
}

#[tokio::test(start_paused = true)]
async fn read_is_repeated_only_if_the_unknown_zxid_is_that_of_the_client() {
    for_each_access(async |fake, client| {
        client.set("/a", "0").await.expect("set");
        let bound = client.last_header().expect("a reply").bound();
        fake.state.lock().faults.push_back(Fault::Refuse(v1::ErrorReason::ZxidUnknown));
        client.get("/a").await.expect("the second attempt succeeds");
        fake.state.lock().faults.push_back(Fault::Refuse(v1::ErrorReason::ZxidUnknown));
        let error = client.get("/a").min_zxid(bound).await.expect_err("the caller's zxid is unknown");
        assert_eq!(error.reason(), Reason::ZxidUnknown);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn call_without_reply_times_out() {
    for_each_access(async |fake, client| {
        client.set("/a", "0").await.expect("connected");
        fake.state.lock().faults.extend([Fault::Silence, Fault::Silence]);
        let began = tokio::time::Instant::now();
        let read = client.get("/a").timeout(Duration::from_millis(300)).await.expect_err("no reply");
        assert!(matches!(read.reason(), Reason::Timeout | Reason::DeadlineExceeded), "{read:?}");
        assert!(!read.maybe_applied());
        let write = client.set("/a", "1").timeout(Duration::from_millis(300)).await.expect_err("no reply");
        assert!(matches!(write.reason(), Reason::Timeout | Reason::DeadlineExceeded), "{write:?}");
        assert!(write.maybe_applied());
        assert!(began.elapsed() < Duration::from_secs(2));
        client.get("/a").await.expect("the connection still works");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn unreachable_error_names_all_addresses() {
    for_each_access(async |fake, client| {
        fake.state.lock().down.extend([1, 2]);
        let error = client.set("/a", "0").timeout(Duration::from_secs(1)).await.expect_err("no server is up");
        assert_eq!((error.reason(), error.maybe_applied()), (Reason::Unreachable, false));
        assert!(error.message().contains("server:1") && error.message().contains("server:2"), "{error}");
        let error = client.restore(stream::empty()).await.expect_err("no server is up");
        assert_eq!((error.reason(), error.maybe_applied()), (Reason::Unreachable, false));
        fake.state.lock().down.clear();
        client.set("/a", "0").await.expect("connected again");
    })
    .await;
    let fake = FakeEnsemble::default();
    fake.state.lock().down.extend([1, 2]);
    let began = tokio::time::Instant::now();
    let client = fake.builder().fail_fast(true).build();
    assert_eq!(client.get("/a").await.expect_err("no server is up").reason(), Reason::Unreachable);
    assert_eq!(client.status().await.expect_err("no server is up").reason(), Reason::Unreachable);
    assert!(began.elapsed() < Duration::from_secs(1), "the call does not wait for its timeout of 10 s");
}

#[tokio::test(start_paused = true)]
async fn address_of_another_api_is_skipped() {
    for_each_access(async |fake, client| {
        fake.state.lock().without_grpc.insert(1);
        assert_eq!(client.get("/a").await.expect_err("server 2 replies").reason(), Reason::NoNode);
    })
    .await;
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        fake.state.lock().without_grpc.extend([1, 2]);
        let began = tokio::time::Instant::now();
        let error = fake.builder().access(access).build().get("/a").await.expect_err("no server has the gRPC API");
        assert!(error.message().contains("7181"), "{error}");
        let error = fake.builder().access(access).fail_fast(true).build().set("/a", "0").await;
        let error = error.expect_err("no server has the gRPC API");
        assert_eq!((error.reason(), error.maybe_applied()), (Reason::Unreachable, false), "{error}");
        assert!(error.message().contains("server:1") && error.message().contains("7181"), "{error}");
        assert!(began.elapsed() < Duration::from_secs(11), "only the first call waits for its deadline");
    }
}

/// Connects to server 1, and adds the number of bytes that the client sends to `sent`.
fn connect_counting(fake: &FakeEnsemble, sent: Arc<AtomicUsize>) -> io::Result<DuplexStream> {
    let (mut replies, mut requests) = tokio::io::split(fake.connect(1)?);
    let (client, near) = tokio::io::duplex(64 * 1024);
    let (mut from_client, mut to_client) = tokio::io::split(near);
    tokio::spawn(async move { tokio::io::copy(&mut replies, &mut to_client).await });
    tokio::spawn(async move {
        let mut buffer = [0; 4_096];
        while let Ok(count @ 1..) = from_client.read(&mut buffer).await {
            sent.fetch_add(count, Ordering::Relaxed);
            requests.write_all(&buffer[..count]).await?;
        }
        io::Result::Ok(())
    });
    Ok(client)
}

/// gRPC servers and proxies may close a connection on which the client sends pings between calls.
#[tokio::test(start_paused = true)]
async fn idle_connection_sends_nothing() {
    let fake = FakeEnsemble::default();
    let sent = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&sent);
    let connect = move |_: &str| std::future::ready(connect_counting(&fake, Arc::clone(&counter)));
    let client = Client::builder().addresses(["server:1"]).connector(connect).access(Access::Unary).build();
    client.create("/a", "").await.expect("created");
    tokio::time::sleep(Duration::from_secs(1)).await;
    let before = sent.load(Ordering::Relaxed);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(sent.load(Ordering::Relaxed), before);
}

#[tokio::test(start_paused = true)]
async fn cancelled_call_does_not_count_as_in_flight() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().outstanding_max(1).build();
    client.set("/a", "0").await.expect("connected");
    fake.state.lock().faults.push_back(Fault::Silence);
    let unanswered = client.set("/a", "1").send();
    assert!(tokio::time::timeout(Duration::from_millis(50), unanswered).await.is_err());
    client.set("/a", "2").await.expect("no other call is in flight");
}

#[tokio::test(start_paused = true)]
async fn client_connects_on_first_use() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let call = client.get("/a");
    tokio::task::yield_now().await;
    assert_eq!(fake.state.lock().connections, 0);
    drop(call);
    assert_eq!(client.get("/a").await.expect_err("the znode does not exist").reason(), Reason::NoNode);
    assert_eq!(fake.state.lock().connections, 1);
}

#[tokio::test(start_paused = true)]
async fn server_without_leader_is_replaced() {
    for_each_access(async |fake, client| {
        client.set("/a", "0").await.expect("connected to server 1");
        fake.state.lock().looking.insert(1);
        let began = tokio::time::Instant::now();
        client.set("/a", "1").await.expect("server 2 replies");
        let waited = began.elapsed();
        assert!((1..5).contains(&waited.as_secs()), "the client waits for an election, but not long: {waited:?}");
        assert_eq!(client.last_header().map(|header| header.server_id), Some(2));
        assert_eq!(fake.state.lock().history.len(), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn second_server_without_leader_is_replaced_at_once() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().addresses(["server:1", "server:2", "server:3"]).access(access).build();
        fake.state.lock().looking.extend([1, 2]);
        client.set("/a", "0").await.expect("server 3 replies");
        let attempts_at = |server| fake.state.lock().messages.iter().filter(|(id, _)| *id == server).count();
        assert!(attempts_at(1) > 1);
        assert_eq!(attempts_at(2), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_large_write_gets_more_time_when_it_is_repeated() {
    for (access, bytes, attempts) in
        [(Access::Channel, 1, 5), (Access::Channel, 300_000, 2), (Access::Unary, 300_000, 2)]
    {
        let fake = FakeEnsemble::default();
        let client = fake.builder().access(access).build();
        fake.state.lock().faults.extend([Fault::Silence; 5]);
        let write = client.set("/a", vec![0_u8; bytes]).timeout(Duration::from_secs(24));
        let error = write.await.expect_err("no server replies");
        assert!(matches!(error.reason(), Reason::Timeout | Reason::DeadlineExceeded), "{error:?}");
        assert_eq!(fake.state.lock().messages.len(), attempts, "{bytes} bytes");
    }
}

#[tokio::test(start_paused = true)]
async fn silent_server_is_replaced() {
    for_each_access(async |fake, client| {
        client.set("/a", "0").await.expect("connected to server 1");
        fake.state.lock().frozen.insert(1);
        let began = tokio::time::Instant::now();
        assert_eq!(client.get("/a").await.expect("server 2 replies").stat.version, 0);
        client.set("/a", "1").await.expect("server 2 replies");
        assert!(began.elapsed() < Duration::from_secs(6), "{:?}", began.elapsed());
        assert_eq!(client.last_header().map(|header| header.server_id), Some(2));
        assert_eq!(fake.state.lock().history.len(), 2);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn silent_server_is_replaced_although_calls_have_no_time_limit() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().access(access).request_timeout(Duration::MAX).build();
        client.set("/a", "0").await.expect("connected to server 1");
        fake.state.lock().frozen.insert(1);
        let began = tokio::time::Instant::now();
        client.get("/a").await.expect("server 2 replies");
        assert!(began.elapsed() < Duration::from_secs(6), "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn short_calls_detect_a_silent_server_together() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    client.set("/a", "0").await.expect("connected to server 1");
    fake.state.lock().frozen.insert(1);
    let mut failures = 0;
    while client.get("/a").timeout(Duration::from_millis(500)).await.is_err() {
        failures += 1;
    }
    assert!((9..=11).contains(&failures), "{failures} calls failed, expected 10 in the stall timeout of 5 s");
}

#[tokio::test(start_paused = true)]
async fn server_that_only_accepts_connections_is_skipped() {
    for_each_access(async |fake, client| {
        fake.state.lock().frozen.insert(1);
        let began = tokio::time::Instant::now();
        client.set("/a", "0").await.expect("server 2 replies");
        assert!(began.elapsed() < Duration::from_secs(3), "{:?}", began.elapsed());
    })
    .await;
    // The first call times out before its connection attempt does. The next call tries server 2.
    let fake = FakeEnsemble::default();
    fake.state.lock().frozen.insert(1);
    let client = fake.builder().access(Access::Unary).build();
    let short_call = || client.set("/a", "0").timeout(Duration::from_millis(500));
    let error = short_call().await.expect_err("the client is still connecting");
    assert_eq!((error.reason(), error.maybe_applied()), (Reason::Timeout, false));
    assert!(error.message().contains("was not sent before the deadline"), "{error}");
    short_call().await.expect("server 2 replies");
}

#[tokio::test(start_paused = true)]
async fn unsent_change_of_the_ensemble_is_not_in_doubt() {
    let fake = FakeEnsemble::default();
    fake.state.lock().frozen.extend([1, 2]);
    let client = fake.client();
    let timeout = Duration::from_millis(500);
    let transfer = client.transfer_leadership().timeout(timeout).await.expect_err("the client is still connecting");
    let restore = client.restore(stream::empty()).timeout(timeout).await.expect_err("the client is still connecting");
    for error in [transfer, restore] {
        assert_eq!((error.reason(), error.maybe_applied()), (Reason::Timeout, false), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn clients_shuffle_addresses_unless_in_order() {
    let fake = FakeEnsemble::default();
    let client = |in_order| {
        let fake = fake.clone();
        let builder = Client::builder().addresses(["server:1", "server:2"]).connector(move |address| {
            let id = if address == "server:1" { 1 } else { 2 };
            let fake = fake.clone();
            async move { fake.connect(id) }
        });
        if in_order { builder.in_order().build() } else { builder.build() }
    };
    for (in_order, expected) in [(true, [1].as_slice()), (false, &[1, 2])] {
        let mut server_ids = std::collections::BTreeSet::new();
        for _ in 0..40 {
            let client = client(in_order);
            client.set("/a", "").await.expect("set");
            server_ids.extend(client.last_header().map(|header| header.server_id));
        }
        assert!(server_ids.iter().eq(expected), "{server_ids:?}");
    }
}

#[test]
fn client_outlives_its_first_runtime() {
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().access(access).build();
        let (end, ended) = oneshot::channel();
        let (connect, connected) = oneshot::channel();
        let first = client.set("/a", "0").send();
        let first = std::thread::spawn(move || {
            runtime().block_on(async {
                first.await.expect("connected");
                connect.send(()).expect("the test waits");
                ended.await.expect("the test ends this runtime");
            });
        });
        runtime().block_on(async {
            connected.await.expect("connected");
            // Without a reply, the call is in flight when the first runtime ends.
            fake.state.lock().faults.push_back(Fault::Silence);
            let ending = async {
                while fake.state.lock().messages.len() < 2 {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
                end.send(()).expect("the first runtime waits");
            };
            // The client's timers may have stopped with the first runtime, so the test has its own.
            let set = tokio::time::timeout(Duration::from_secs(10), client.set("/a", "1").send());
            let (set, ()) = tokio::join!(set, ending);
            assert_eq!(set.expect("answered").expect("sent again").stat.version, 1);
        });
        first.join().expect("the first runtime has ended");
        let read = async { tokio::time::timeout(Duration::from_secs(10), client.get("/a").send()).await };
        runtime().block_on(read).expect("answered").expect("connected again");
    }
}

#[tokio::test(start_paused = true)]
async fn call_accepts_the_maximum_timeout() {
    for_each_access(async |_, client| {
        client.set("/a", "").timeout(Duration::MAX).await.expect("set");
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn client_with_own_connections_reads_the_writes_of_the_other() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let other = client.with_own_connections();
    let zxid = client.set("/a", "0").await.expect("set").zxid;
    other.get("/a").await.expect("read");
    let Some(Operation::Get(read)) = operations(&fake).pop() else { panic!("no read") };
    assert_eq!(read.options.and_then(|options| options.min_zxid), Some(v1::ZxidBound { cluster_id: CLUSTER_ID, zxid }));
    assert!(!std::sync::Arc::ptr_eq(client.core.call_connections(), other.core.call_connections()));
}

#[tokio::test(start_paused = true)]
async fn unrepeatable_write_of_a_gateway_fails_when_its_server_is_left() {
    let fake = FakeEnsemble::default();
    let gateway = fake.builder().independent_calls().build();
    gateway.set("/b", "").await.expect("connected to server 1");
    let session = gateway.open_raw(Duration::from_secs(30)).await.expect("opened");
    fake.state.lock().frozen.insert(1);
    let began = tokio::time::Instant::now();
    let write = gateway.set("/a", "").session(session.credential).send();
    let (write, read) = tokio::join!(write, gateway.get("/b").send());
    read.expect("server 2 replies");
    let error = write.expect_err("the write is not sent again");
    assert_eq!((error.reason(), error.maybe_applied()), (Reason::ConnectionLost, true));
    assert!(began.elapsed() < Duration::from_secs(6), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn unrepeatable_write_of_a_gateway_outlasts_a_pause_of_all_servers() {
    let fake = FakeEnsemble::default();
    let gateway = fake.builder().independent_calls().build();
    gateway.set("/b", "").await.expect("connected to server 1");
    let session = gateway.open_raw(Duration::from_secs(30)).await.expect("opened");
    // The read stalls after 5 s, and is repeated at the next server, which replies first.
    fake.state.lock().faults.extend([5_900, 5_900, 600].map(|ms| Fault::Slow(Duration::from_millis(ms))));
    let write = gateway.set("/a", "").session(session.credential).send();
    let (write, read) = tokio::join!(write, gateway.get("/b").send());
    read.expect("server 2 replies");
    write.expect("server 1 replies");
    assert_eq!(fake.state.lock().connections, 2);
}

#[tokio::test(start_paused = true)]
async fn throttled_tree_is_requested_again() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    client.set("/a", "").await.expect("written");
    fake.state.lock().faults.extend([Fault::Refuse(v1::ErrorReason::Throttled); 3]);
    client.stream_tree("/").await.expect("the fourth attempt succeeds");
    assert!(fake.state.lock().faults.is_empty());
}

#[tokio::test(start_paused = true)]
async fn unrepeatable_write_of_a_gateway_outlasts_a_retirement_without_a_stall() {
    let fake = FakeEnsemble::default();
    let gateway = fake.builder().independent_calls().build();
    let session = gateway.open_raw(Duration::from_secs(30)).await.expect("opened");
    fake.state.lock().faults.push_back(Fault::Slow(Duration::from_secs(5)));
    let write = gateway.set("/a", "").session(session.credential).send();
    // This is what happens when another call meets a proxy's `GOAWAY`.
    let retire = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let connections = gateway.core.call_connections();
        connections.retire(&connections.current().expect("connected"));
    };
    tokio::join!(write, retire).0.expect("the old connection delivers the reply");
}

#[tokio::test(start_paused = true)]
async fn unrepeatable_unary_write_of_another_client_waits_for_a_slow_server() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().access(Access::Unary).idempotent_writes(false).build();
    client.set("/a", "0").await.expect("connected to server 1");
    fake.state.lock().faults.extend([Fault::Slow(Duration::from_secs(7)); 2]);
    let (write, read) = tokio::join!(client.set("/a", "1").send(), client.get("/a").send());
    read.expect("server 2 replies");
    write.expect("server 1 replies");
    assert_eq!(fake.state.lock().connections, 2);
}
