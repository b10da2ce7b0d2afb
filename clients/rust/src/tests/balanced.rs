//! Behind a proxy that passes the streams of a connection to different servers, only a failed stream is replaced.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::StreamExt as _;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::fake::{FakeEnsemble, Fault, WatchFault};
use crate::{Client, ConnectionState, Consistency, Reason, Session, WatchEvent};

/// Returns a client whose Channel for reads has reached server 3, and its session, which has reached server 1.
async fn connect(fake: &FakeEnsemble) -> (Client, Session) {
    let client = fake.client();
    client.set("/a", "").await.expect("written");
    fake.state.lock().routes.push_back(3);
    client.get("/a").await.expect("server 3 replies");
    let session = client.open_session(Duration::from_secs(10)).await.expect("opened");
    sleep(Duration::from_secs(1)).await;
    (client, session)
}

#[tokio::test(start_paused = true)]
async fn only_the_channel_of_a_faulty_server_is_replaced() {
    for is_frozen in [false, true] {
        let fake = FakeEnsemble::default();
        let (client, session) = connect(&fake).await;
        let mut states = session.connection_states();
        assert_eq!(states.next().await, Some(ConnectionState::Connected));
        {
            let mut state = fake.state.lock();
            let servers = if is_frozen { &mut state.frozen } else { &mut state.looking };
            servers.insert(3);
        }
        client.get("/a").await.expect("server 1 replies");
        assert_eq!(fake.state.lock().connections, 1, "{is_frozen}");
        assert!(timeout(Duration::from_secs(10), states.next()).await.is_err(), "{is_frozen}");
    }
}

#[tokio::test(start_paused = true)]
async fn call_leaves_the_server_of_a_session_that_has_stalled() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().request_timeout(Duration::from_secs(60)).build();
    client.set("/a", "").await.expect("written");
    fake.state.lock().routes.extend([3, 3]);
    client.get("/a").await.expect("server 3 replies");
    let _session = client.open_session(Duration::from_secs(10)).await.expect("opened");
    sleep(Duration::from_secs(1)).await;
    fake.state.lock().frozen.insert(3);
    let writing = async {
        loop {
            client.set("/a", "").await.expect("server 1 replies");
            sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        read = client.get("/a").timeout(Duration::from_secs(10)) => drop(read.expect("server 1 replies")),
        () = writing => {}
    }
    assert_eq!(fake.state.lock().connections, 1);
}

#[tokio::test(start_paused = true)]
async fn new_channel_that_reaches_the_frozen_server_again_is_replaced_soon() {
    let fake = FakeEnsemble::default();
    fake.state.lock().has_proxy = true;
    let (client, _session) = connect(&fake).await;
    fake.state.lock().frozen.insert(3);
    fake.state.lock().routes.push_back(3);
    client.get("/a").timeout(Duration::from_secs(6)).await.expect("server 1 replies");
    assert_eq!(fake.state.lock().connections, 1);
    assert!(!client.core.call_connections().current().expect("connected").needs_unary_calls());
}

#[tokio::test(start_paused = true)]
async fn unary_call_that_stalls_brings_channels_back() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let _session = client.open_session(Duration::from_secs(3)).await.expect("opened");
    sleep(Duration::from_secs(1)).await;
    let connection = client.core.call_connections().current().expect("connected");
    fake.state.lock().routes.push_back(3);
    client.get("/a").consistency(Consistency::Local).await.expect_err("server 3 replies");
    connection.use_unary_calls();
    fake.state.lock().faults.push_back(Fault::Slow(Duration::from_secs(60)));
    client.get("/a").await.expect_err("a server replies");
    assert_eq!((fake.state.lock().connections, connection.needs_unary_calls()), (1, false));
}

#[tokio::test(start_paused = true)]
async fn channel_gets_all_replies_before_it_is_replaced() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().idempotent_writes(false).build();
    fake.state.lock().routes.push_back(3);
    client.set("/a", "").await.expect("server 3 replies");
    client.get("/a").await.expect("server 1 replies");
    let second = Duration::from_secs(1);
    let unavailable = Fault::Refuse(quorate_proto::v1::ErrorReason::Unavailable);
    fake.state.lock().faults.extend([Fault::Slow(second), unavailable, Fault::Slow(second)]);
    let write_after = async |delay_ms| {
        sleep(Duration::from_millis(delay_ms)).await;
        client.set("/a", "").await.map_err(|error| error.reason()).err()
    };
    let errors = tokio::join!(write_after(0), write_after(100), write_after(200));
    assert_eq!(errors, (None, Some(Reason::Unavailable), None));
    client.set("/a", "").await.expect("written");
    assert_eq!(client.last_header().map(|header| header.server_id), Some(1));
}

#[tokio::test(start_paused = true)]
async fn connection_is_left_if_it_breaks_or_no_server_replies() {
    for is_cut in [false, true] {
        let fake = FakeEnsemble::default();
        let (client, _session) = connect(&fake).await;
        if is_cut {
            fake.cut_all();
        } else {
            fake.state.lock().frozen.extend([1, 3]);
        }
        let limit = Duration::from_secs(if is_cut { 1 } else { 6 });
        client.get("/a").timeout(limit).await.expect("server 2 replies");
        assert_eq!(fake.state.lock().connections, 2, "{is_cut}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_watch_of_a_faulty_server_is_replaced() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let mut healthy = client.watch("/a").start();
    assert!(matches!(healthy.next().await, Some(Ok(WatchEvent::Created { .. }))));
    fake.state.lock().routes.push_back(3);
    fake.state.lock().watch_faults.push_back((0, WatchFault::Unavailable));
    let mut moved = client.watch("/b").start();
    assert!(matches!(moved.next().await, Some(Ok(WatchEvent::Created { .. }))));
    let state = fake.state.lock();
    let server_ids: Vec<u32> = state.watches.iter().map(|(server, _)| *server).collect();
    assert_eq!((server_ids, state.connections), (vec![1, 3, 1], 1));
}

#[tokio::test(start_paused = true)]
async fn single_keep_alive_gets_past_the_faulty_server_behind_one_address() {
    for (balances_streams, is_frozen) in [(false, false), (false, true), (true, true)] {
        let fake = FakeEnsemble::default();
        let ensemble = fake.clone();
        let next_id = AtomicU32::new(1);
        let connect = move |_: &str| std::future::ready(ensemble.connect(next_id.fetch_add(1, Ordering::Relaxed)));
        let client = Client::builder().addresses(["balancer:1"]).connector(connect).independent_calls().build();
        let session = client.open_raw(Duration::from_secs(10)).await.expect("opened").credential;
        let faulty = if balances_streams { 3 } else { 1 };
        fake.state.lock().routes.extend(balances_streams.then_some(faulty));
        client.keep_alive_once(&session).await.expect("confirmed");
        {
            let mut state = fake.state.lock();
            let servers = if is_frozen { &mut state.frozen } else { &mut state.looking };
            servers.insert(faulty);
        }
        let kept = timeout(Duration::from_secs(4), client.keep_alive_once(&session)).await;
        kept.expect("in time").expect("confirmed");
        let written = timeout(Duration::from_secs(1), client.set("/a", "")).await;
        written.expect("another server has the calls").expect("written");
    }
}

#[tokio::test(start_paused = true)]
async fn single_keep_alive_leaves_no_connection_to_the_only_server() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().addresses(["server:1"]).independent_calls().build();
    let session = client.open_raw(Duration::from_secs(10)).await.expect("opened").credential;
    let connection = client.core.call_connections().current().expect("connected");
    fake.state.lock().frozen.insert(1);
    assert!(timeout(Duration::from_secs(8), client.keep_alive_once(&session)).await.is_err());
    assert!(timeout(Duration::ZERO, connection.retired()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn copies_of_many_keep_alives_share_their_connection_attempts() {
    for is_frozen in [true, false] {
        let fake = FakeEnsemble::default();
        let dials = Arc::new(AtomicU32::new(0));
        let ensemble = fake.clone();
        let counter = Arc::clone(&dials);
        let connect = move |_: &str| {
            counter.fetch_add(1, Ordering::Relaxed);
            std::future::ready(ensemble.connect(1))
        };
        let client = Client::builder().addresses(["balancer:1"]).connector(connect).independent_calls().build();
        let session = client.open_raw(Duration::from_secs(10)).await.expect("opened").credential;
        {
            let mut state = fake.state.lock();
            let servers = if is_frozen { &mut state.frozen } else { &mut state.looking };
            servers.insert(1);
        }
        let mut keep_alives = JoinSet::new();
        for _ in 0..200 {
            let client = client.clone();
            let session = session.clone();
            keep_alives.spawn(async move { client.keep_alive_once(&session).await });
            sleep(Duration::from_millis(45)).await;
        }
        let dials = dials.load(Ordering::Relaxed);
        assert!((2..=9).contains(&dials), "{dials} attempts in 9 s");
    }
}

#[tokio::test(start_paused = true)]
async fn connection_attempts_that_hang_cost_no_session() {
    let fake = FakeEnsemble::default();
    let ensemble = fake.clone();
    let dials = AtomicU32::new(0);
    // The balancer passes the first connection and two further ones to server 1.
    let connect = move |_: &str| {
        let server_id = if dials.fetch_add(1, Ordering::Relaxed) < 3 { 1 } else { 2 };
        std::future::ready(ensemble.connect(server_id))
    };
    let client = Client::builder().addresses(["balancer:1"]).connector(connect).independent_calls().build();
    let session = client.open_raw(Duration::from_secs(10)).await.expect("opened").credential;
    fake.state.lock().frozen.insert(1);
    let mut keep_alives = JoinSet::new();
    for _ in 0..20 {
        let client = client.clone();
        let session = session.clone();
        keep_alives.spawn(async move { timeout(Duration::from_secs(6), client.keep_alive_once(&session)).await });
        sleep(Duration::from_millis(165)).await;
    }
    for kept in keep_alives.join_all().await {
        kept.expect("in time").expect("confirmed");
    }
}

#[tokio::test(start_paused = true)]
async fn copies_of_keep_alives_stay_on_a_second_connection_that_replies() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().addresses(["proxy:1"]).independent_calls().build();
    let session = client.open_raw(Duration::from_secs(10)).await.expect("opened").credential;
    fake.state.lock().routes.push_back(3);
    client.keep_alive_once(&session).await.expect("confirmed");
    fake.state.lock().frozen.insert(3);
    let mut keep_alives = JoinSet::new();
    for _ in 0..20 {
        let client = client.clone();
        let session = session.clone();
        keep_alives.spawn(async move { client.keep_alive_once(&session).await });
        sleep(Duration::from_millis(250)).await;
    }
    for kept in keep_alives.join_all().await {
        kept.expect("confirmed");
    }
    assert_eq!(fake.state.lock().connections, 2);
}

#[tokio::test(start_paused = true)]
async fn ensemble_that_is_known_to_be_slow_gets_no_copies_of_keep_alives() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().addresses(["proxy:1"]).independent_calls().build();
    let session = client.open_raw(Duration::from_secs(30)).await.expect("opened").credential;
    fake.state.lock().routes.push_back(3);
    fake.state.lock().faults.extend([Fault::Slow(Duration::from_secs(5)); 20]);
    client.keep_alive_once(&session).await.expect("confirmed");
    fake.state.lock().touches.clear();
    let connections = fake.state.lock().connections;
    for _ in 0..3 {
        client.keep_alive_once(&session).await.expect("confirmed");
    }
    assert_eq!(fake.state.lock().touches.len(), 0);
    assert_eq!(fake.state.lock().connections, connections);

    // The first keep-alive that gets past a frozen server shows the others that the ensemble is fast again.
    fake.state.lock().faults.clear();
    fake.state.lock().frozen.insert(3);
    let first = timeout(Duration::from_millis(6_500), client.keep_alive_once(&session));
    let second = async {
        sleep(Duration::from_secs(4)).await;
        timeout(Duration::from_millis(2_500), client.keep_alive_once(&session)).await
    };
    for kept in <[_; 2]>::from(tokio::join!(first, second)) {
        kept.expect("in time").expect("confirmed");
    }
}
