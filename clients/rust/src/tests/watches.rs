//! Tests of watches: no gaps, no repetitions.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;

use crate::fake::{FakeEnsemble, WatchFault};
use crate::recipes::CachedNode;
use crate::{Error, Event, Reason, ReceiveLimiter, Watch, WatchEvent, WatchKind};

/// Returns the next item of a watch that is not a progress message.
async fn next(watch: &mut Watch) -> Result<WatchEvent, Error> {
    let deadline = tokio::time::Instant::now() + Duration::from_secs(600);
    loop {
        let next = tokio::time::timeout_at(deadline, watch.next()).await.expect("an event is missing");
        match next.expect("a watch ends only after an error") {
            Ok(WatchEvent::Progress { .. }) => {}
            other => return other,
        }
    }
}

async fn next_events(watch: &mut Watch) -> Vec<Event> {
    match next(watch).await.expect("the watch continues") {
        WatchEvent::Events(events) => events,
        other => panic!("{other:?} instead of events"),
    }
}

/// A deterministic pseudo-random generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

#[tokio::test(start_paused = true)]
async fn watch_returns_the_changes_of_a_txn_together() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let mut watch = client.watch("/").kind(WatchKind::Recursive).with_data().start();
    assert!(matches!(next(&mut watch).await, Ok(WatchEvent::Created { .. })));
    fake.state.lock().set_all(&["/a", "/b"], "x");
    fake.state.lock().set_all(&["/a"], "y");
    let received: Vec<_> = next_events(&mut watch).await.into_iter().map(|event| (event.path, event.index)).collect();
    assert_eq!(received, [("/a".to_owned(), 0), ("/b".to_owned(), 1)]);
    let received = next_events(&mut watch).await;
    assert_eq!(received[0].data.as_deref(), Some(b"y".as_slice()));
    assert_eq!(received[0].stat.version, 1);
    let connections = fake.state.lock().connections;
    client.get("/a").await.expect("read");
    assert_eq!(fake.state.lock().connections, connections + 1, "calls do not share the watches' connection");
}

#[tokio::test(start_paused = true)]
async fn broken_connections_cause_no_gaps_and_no_repetitions() {
    for seed in 0..40 {
        let mut random = Random(seed);
        let fake = FakeEnsemble::default();
        let faults = [WatchFault::Cut, WatchFault::Lag, WatchFault::Unavailable];
        for _ in 0..12 {
            let fault = (random.below(6) as usize, faults[random.below(3) as usize]);
            fake.state.lock().watch_faults.push_back(fault);
        }
        let start_zxid = fake.state.lock().zxid;
        let client = fake.client();
        let mut watch = client.watch("/").kind(WatchKind::Recursive).from(start_zxid, None).start();
        let writer = tokio::spawn({
            let fake = fake.clone();
            async move {
                for _ in 0..60 {
                    let paths = &["/a", "/b", "/c"][..1 + random.below(3) as usize];
                    fake.state.lock().set_all(paths, "x");
                    tokio::time::sleep(Duration::from_millis(random.below(30))).await;
                }
            }
        });
        let mut received = Vec::new();
        let mut txns = 0;
        assert!(matches!(next(&mut watch).await, Ok(WatchEvent::Created { .. })));
        while txns < 60 {
            let events = next_events(&mut watch).await;
            txns += 1;
            assert!(events.iter().all(|event| event.zxid == events[0].zxid), "seed {seed}: events of several txns");
            received.extend(events.into_iter().map(|event| (event.zxid, event.index)));
        }
        writer.await.expect("written");
        let state = fake.state.lock();
        let expected: Vec<_> = state.history.iter().map(|event| (event.zxid, event.index)).collect();
        assert_eq!(received, expected, "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn interrupted_initial_state_restarts() {
    for (after, fault) in (0..8).flat_map(|after| [(after, WatchFault::Cut), (after, WatchFault::Lag)]) {
        let fake = FakeEnsemble::default();
        for path in ["/a", "/b", "/c"] {
            fake.state.lock().set_all(&[path], "x");
        }
        fake.state.lock().watch_faults.push_back((after, fault));
        let client = fake.client();
        let mut watch = client.watch("/").kind(WatchKind::Recursive).send_initial().start();
        let mut paths = Vec::new();
        let mut created = 0;
        loop {
            match next(&mut watch).await.expect("the watch continues") {
                WatchEvent::Created { .. } => created += 1,
                WatchEvent::Events(events) => paths.extend(events.into_iter().map(|event| event.path)),
                WatchEvent::Reset => {
                    assert!(!paths.is_empty(), "a reset follows only after events");
                    paths.clear();
                }
                WatchEvent::Synced { zxid } => {
                    assert_eq!(zxid, fake.state.lock().zxid);
                    break;
                }
                WatchEvent::Progress { .. } => {}
            }
        }
        assert_eq!(created, 1);
        assert_eq!(paths, ["/a", "/b", "/c"], "{fault:?} after {after}");
        fake.state.lock().set_all(&["/d"], "x");
        assert_eq!(next_events(&mut watch).await[0].path, "/d");
    }
}

#[tokio::test(start_paused = true)]
async fn compacted_history_ends_or_restarts_the_watch() {
    let fake = FakeEnsemble::default();
    let start_zxid = fake.state.lock().zxid;
    fake.state.lock().set_all(&["/a"], "x");
    let last_zxid = fake.state.lock().set_all(&["/a"], "y").mzxid;
    fake.state.lock().compacted_zxid = last_zxid;
    let client = fake.client();
    let mut watch = client.watch("/a").from(start_zxid, None).start();
    let error = watch.next().await.expect("the watch reports an error").expect_err("the history is compacted");
    assert_eq!((error.reason(), error.zxid()), (Reason::Compacted, Some(last_zxid)));
    assert!(watch.next().await.is_none());
    assert!(watch.next().await.is_none());

    let mut watch = client.watch("/a").from(start_zxid, None).with_data().restart_when_compacted().start();
    assert_eq!(next(&mut watch).await, Ok(WatchEvent::Reset));
    assert!(matches!(next(&mut watch).await, Ok(WatchEvent::Created { .. })));
    assert_eq!(next_events(&mut watch).await[0].data.as_deref(), Some(b"y".as_slice()));
    assert_eq!(next(&mut watch).await, Ok(WatchEvent::Synced { zxid: last_zxid }));
}

#[tokio::test(start_paused = true)]
async fn watch_resumes_on_an_up_to_date_server() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let mut watch = client.watch("/").kind(WatchKind::Recursive).start();
    assert!(matches!(next(&mut watch).await, Ok(WatchEvent::Created { .. })));
    let last_zxid = fake.state.lock().set_all(&["/a", "/b"], "x").mzxid;
    assert_eq!(next_events(&mut watch).await.len(), 2);
    fake.state.lock().down.insert(1);
    fake.cut_all();
    fake.state.lock().set_all(&["/c"], "x");
    assert_eq!(next_events(&mut watch).await[0].path, "/c");
    let state = fake.state.lock();
    let (server, resumed) = state.watches.last().expect("the watch was resumed");
    assert_eq!(*server, 2);
    assert_eq!((resumed.start_zxid, resumed.start_index), (Some(last_zxid), Some(1)));
    let bound = resumed.options.as_ref().and_then(|options| options.min_zxid).expect("the request has a min_zxid");
    assert_eq!(bound.zxid, last_zxid);
}

#[tokio::test(start_paused = true)]
async fn watch_many_shares_a_stream() {
    let fake = FakeEnsemble::default();
    fake.state.lock().watch_faults.extend([(5, WatchFault::Cut), (3, WatchFault::Lag)]);
    let start_zxid = fake.state.lock().zxid;
    let client = fake.client();
    let watches = (0..3).map(|_| client.watch("/").kind(WatchKind::Recursive).from(start_zxid, None));
    let mut watches = client.watch_many(watches);
    for _ in 0..10 {
        fake.state.lock().set_all(&["/a"], "x");
    }
    let mut received = [const { Vec::new() }; 3];
    while received.iter().any(|zxids| zxids.len() < 10) {
        let (index, event) = watches.next().await.expect("the watches continue");
        if let WatchEvent::Events(events) = event.expect("no error") {
            received[index].extend(events.into_iter().map(|event| event.zxid));
        }
    }
    let expected: Vec<_> = fake.state.lock().history.iter().map(|event| event.zxid).collect();
    assert!(received.iter().all(|zxids| *zxids == expected), "{received:?}");
}

#[tokio::test(start_paused = true)]
async fn unreachable_servers_end_a_watch_only_with_fail_fast() {
    let fake = FakeEnsemble::default();
    fake.state.lock().down.extend([1, 2]);
    let mut fail_fast = fake.builder().fail_fast(true).build().watch("/a").start();
    let error = fail_fast.next().await.expect("the watch reports an error").expect_err("no server is up");
    assert_eq!(error.reason(), Reason::Unreachable);
    let mut waiting = fake.client().watch("/a").start();
    assert!(tokio::time::timeout(Duration::from_secs(60), waiting.next()).await.is_err());
    fake.state.lock().down.clear();
    assert!(matches!(next(&mut waiting).await, Ok(WatchEvent::Created { .. })));
}

#[tokio::test(start_paused = true)]
async fn unread_watch_blocks_no_other_stream() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let mut unread = client.watch("/").kind(WatchKind::Recursive).with_data().start();
    let mut read = client.watch("/").kind(WatchKind::Recursive).with_data().start();
    assert!(matches!(next(&mut unread).await, Ok(WatchEvent::Created { .. })));
    assert!(matches!(next(&mut read).await, Ok(WatchEvent::Created { .. })));
    let large = "x".repeat(1_000_000);
    for n in 0..6 {
        // Six events have more data than all windows and buffers hold.
        fake.state.lock().set_all(&["/a"], &large);
        assert_eq!(next_events(&mut read).await[0].stat.version, n);
        assert_eq!(client.get("/a").await.expect("read").stat.version, n);
    }
    // The unread events are not lost.
    for n in 0..6 {
        assert_eq!(next_events(&mut unread).await[0].stat.version, n);
    }
}

#[tokio::test(start_paused = true)]
async fn watch_leaves_an_unavailable_server() {
    let fake = FakeEnsemble::default();
    fake.state.lock().watch_faults.push_back((0, WatchFault::Unavailable));
    let mut watch = fake.client().watch("/a").start();
    assert!(matches!(next(&mut watch).await, Ok(WatchEvent::Created { .. })));
    let server_ids: Vec<_> = fake.state.lock().watches.iter().map(|(server, _)| *server).collect();
    assert_eq!(server_ids, [1, 2]);
}

/// Admits a message after a time in which a silent server would be left. Has one value.
struct SlowLimiter(Bytes);

const ADMISSION: Duration = Duration::from_secs(200);

impl ReceiveLimiter for SlowLimiter {
    fn admit(&self, _: usize) -> BoxFuture<'static, Box<dyn Send + Sync>> {
        Box::pin(async {
            tokio::time::sleep(ADMISSION).await;
            Box::new(()) as _
        })
    }

    fn share(&self, value: &[u8]) -> Bytes {
        assert!(self.0 == value);
        self.0.clone()
    }
}

#[tokio::test(start_paused = true)]
async fn receive_limiter_delays_events_but_not_replies_and_shares_their_values() {
    let fake = FakeEnsemble::default();
    let text: &str = "x".repeat(200_000).leak();
    let value = Bytes::copy_from_slice(text.as_bytes());
    let client = fake.builder().independent_calls().receive_limiter(Arc::new(SlowLimiter(value.clone()))).build();
    let mut watch = client.watch("/a").with_data().fail_when_stale().start();
    next(&mut watch).await.expect("created");
    fake.state.lock().set_all(&["/a"], text);
    let started = tokio::time::Instant::now();
    let read = client.get("/a").await.expect("within its time limit").data;
    let event = next_events(&mut watch).await.remove(0).data;
    assert!(started.elapsed() >= ADMISSION);
    assert_eq!([read, event].map(|data| data.expect("set").as_ptr()), [value.as_ptr(); 2]);
}

#[tokio::test(start_paused = true)]
async fn stale_cache_is_current_only_when_it_has_what_it_missed() {
    let fake = FakeEnsemble::default();
    let cache = CachedNode::start(&fake.client(), "/a");
    cache.ready().await.expect("loaded");
    let mut states = cache.health().states();
    fake.state.lock().down.extend([1, 2, 3]);
    fake.cut_all();
    states.wait_for(Option::is_some).await.expect("stale");

    fake.state.lock().set_all(&["/a"], "missed");
    // These streams end after `Created`.
    fake.state.lock().watch_faults.extend([(1, WatchFault::Unavailable); 3]);
    fake.state.lock().down.clear();
    states.wait_for(Option::is_none).await.expect("current");
    assert_eq!(cache.get().expect("the znode").data.as_deref(), Some(&b"missed"[..]));
}
