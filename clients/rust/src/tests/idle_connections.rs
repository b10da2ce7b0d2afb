//! A client with one address replaces an idle connection early, but only if it was dropped.

use std::future::{pending, ready};
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{DuplexStream, copy_bidirectional, duplex};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use crate::fake::{FakeEnsemble, Fault};
use crate::session::clock::SIMULATED_SUSPENSION;
use crate::{Access, Builder, Client};

const PAUSE_AFTER: Duration = Duration::from_secs(70);

/// `forget` lets the NAT discard all further bytes of the open connections.
fn client_behind_nat(fake: &FakeEnsemble, access: Access, forget: &Arc<Notify>) -> Client {
    let server = fake.clone();
    let forget = Arc::clone(forget);
    let connect = move |_: &str| {
        let forget = Arc::clone(&forget);
        ready(server.connect(1).map(|mut far| {
            let (client, mut near) = duplex(64 * 1024);
            tokio::spawn(async move {
                tokio::select! {
                    _ = copy_bidirectional(&mut near, &mut far) => return,
                    () = forget.notified() => {}
                }
                pending::<()>().await;
            });
            client
        }))
    };
    Client::builder().addresses(["server:1"]).access(access).connector(connect).build()
}

#[tokio::test(start_paused = true)]
async fn dropped_connection_is_replaced_after_three_seconds() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let forget = Arc::default();
        let client = client_behind_nat(&fake, access, &forget);
        client.set("/a", "").await.expect("connected");
        forget.notify_waiters();
        // The machine sleeps, so no ping notices the loss.
        sleep(Duration::from_millis(1)).await;
        SIMULATED_SUSPENSION.set(SIMULATED_SUSPENSION.get() + Duration::from_secs(70));
        let began = Instant::now();
        timeout(Duration::from_millis(100), client.get("/a").into_future()).await.expect_err("a short call");
        client.set("/a", "").await.expect("a new connection");
        assert!(began.elapsed() < Duration::from_millis(3_550), "{access:?}: {:?}", began.elapsed());
        assert_eq!(fake.state.lock().connections, 3, "{access:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn connection_survives_a_pause_of_the_server() {
    // In the second case, the server serves the new connection first.
    for old_pause_ms in [4_000, 4_200] {
        let fake = FakeEnsemble::default();
        let client = builder_with_pauses(&fake, old_pause_ms, 4_000).build();
        write_during_pause(&fake, &client).await;
    }
}

#[tokio::test(start_paused = true)]
async fn unrepeatable_write_survives_a_pause_although_a_balancer_has_other_servers() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = builder_with_pauses(&fake, 4_000, 0).access(access).idempotent_writes(false).build();
        write_during_pause(&fake, &client).await;
    }
}

#[tokio::test(start_paused = true)]
async fn administrative_write_survives_a_pause_although_a_balancer_has_other_servers() {
    let fake = FakeEnsemble::default();
    let client = builder_with_pauses(&fake, 4_000, 0).build();
    client.set("/a", "").await.expect("connected");
    sleep(PAUSE_AFTER + Duration::from_millis(1)).await;
    client.create_tenant("shop").await.expect("the first connection delivers the reply");
}

#[tokio::test(start_paused = true)]
async fn download_survives_a_pause_although_a_balancer_has_other_servers() {
    let fake = FakeEnsemble::default();
    let client = builder_with_pauses(&fake, 4_000, 0).build();
    client.set("/a", "").await.expect("written");
    let _tree = client.stream_tree("/").await.expect("started");
    write_during_pause(&fake, &client).await;
}

async fn write_during_pause(fake: &FakeEnsemble, client: &Client) {
    client.set("/a", "").await.expect("connected");
    sleep(PAUSE_AFTER + Duration::from_millis(1)).await;
    client.set("/a", "").await.expect("the first connection delivers the reply");
    sleep(Duration::from_secs(5)).await;
    let state = fake.state.lock();
    assert_eq!((state.connections, state.open_connections), (2, 1));
}

/// The first connection pauses for `old_pause_ms`, and later ones for `new_pause_ms`.
fn builder_with_pauses(fake: &FakeEnsemble, old_pause_ms: u64, new_pause_ms: u64) -> Builder {
    let paused_at = Instant::now() + PAUSE_AFTER;
    let server = fake.clone();
    Client::builder().addresses(["server:1"]).connector(move |_: &str| {
        let pause_ms = if server.state.lock().connections == 0 { old_pause_ms } else { new_pause_ms };
        let pause = paused_at..paused_at + Duration::from_millis(pause_ms);
        ready(server.connect(1).map(|far| with_pause(far, pause)))
    })
}

/// Passes no bytes during `pause`.
fn with_pause(mut far: DuplexStream, pause: Range<Instant>) -> DuplexStream {
    let (client, mut near) = duplex(64 * 1024);
    tokio::spawn(async move {
        let mut copying = pin!(copy_bidirectional(&mut near, &mut far));
        if Instant::now() >= pause.start || timeout_at(pause.start, &mut copying).await.is_err() {
            sleep_until(pause.end).await;
            let _ = copying.await;
        }
    });
    client
}

#[tokio::test(start_paused = true)]
async fn only_a_slow_first_call_causes_a_check_and_the_connection_stays() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = client_behind_nat(&fake, access, &Arc::default());
        client.set("/a", "").await.expect("connected");
        sleep(Duration::from_secs(11)).await;
        client.get("/missing").await.expect_err("an error is a reply");
        sleep(Duration::from_secs(11)).await;
        assert_eq!(fake.state.lock().health_checks, 0, "{access:?}");
        fake.state.lock().faults.extend([Fault::Slow(Duration::from_secs(5)); 3]);
        for _ in 0..3 {
            client.get("/a").await.expect("read");
        }
        let state = fake.state.lock();
        assert_eq!(state.connections, 1, "{access:?}");
        // Without a Channel, the connection has had no stream. So the call begins with a ping, whose answer will do.
        assert_eq!(state.health_checks, usize::from(access == Access::Channel), "{access:?}");
    }
}
