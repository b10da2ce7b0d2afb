//! Tests of what `Flow` adds to the pool, whose rules have a simulation in their own crate.

use std::future::poll_fn;

use bytes::Bytes;
use futures_util::FutureExt;
use prometheus_client::encoding::text;
use prometheus_client::registry::Registry;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::Direction::{Inbound, Outbound};
use super::*;

const SIZE_BYTES: usize = 1 << 20;

fn start() -> Flow {
    let flow = Flow::with_size(SIZE_BYTES, DEAD_AFTER);
    tokio::spawn(flow.clone().run(ApiThreads::start(0).unwrap()));
    flow
}

#[tokio::test(start_paused = true)]
async fn only_small_messages_and_the_transfers_of_holders_pass_a_full_pool() {
    let flow = start();
    let [holder, other] = [(); 2].map(|()| flow.open(None, drop));
    let _outbox = holder.charge(Outbound, SIZE_BYTES);
    assert!(matches!(holder.reserve_transfer(TRANSFER_BYTES).now_or_never(), Some(Ok(_))));
    assert!(other.reserve_transfer(UNMETERED_BYTES + 1).await.is_err());

    let _locked = flow.0.state.lock();
    let mut transfer = Transfer::new(&other);
    transfer.begin(other.reserve_transfer(UNMETERED_BYTES).now_or_never().unwrap().unwrap(), 4);
    assert_eq!(transfer.track(Bytes::from_static(b"ping")), "ping");
}

#[tokio::test(start_paused = true)]
async fn transfer_follows_the_connection_and_frees_its_reservation_with_the_last_chunk() {
    let flow = start();
    let account = flow.open(None, drop);
    let mut transfer = Transfer::new(&account);
    transfer.begin(account.charge(Outbound, SIZE_BYTES), 4 * CHUNK_BYTES);
    let waiter = tokio::spawn(flow.open(None, drop).reserve_transfer(TRANSFER_BYTES));
    for _ in 0..4 {
        let chunk = transfer.track(vec![0; CHUNK_BYTES].into());
        let mut ready = tokio::spawn(async {
            poll_fn(|cx| transfer.poll_ready(cx)).await;
            transfer
        });
        assert!(timeout(Duration::from_secs(3), &mut ready).await.is_err() && !waiter.is_finished());
        drop(chunk);
        transfer = timeout(DEAD_AFTER, ready).await.unwrap().unwrap();
    }
    assert!(waiter.await.unwrap().is_ok());
    sleep(2 * DEAD_AFTER).await;
    assert_eq!((flow.report().evictions.counts, flow.report().tenants.len()), ([0; 3], 0));
}

#[tokio::test(start_paused = true)]
async fn shortage_is_reported() {
    let flow = start();
    let closed = CancellationToken::new();
    let address = "192.0.2.1:5".parse().ok();
    let closing = closed.clone();
    let account = flow.open(address, move |_| closing.cancel());
    let mut transfer = Transfer::new(&account);
    transfer.begin(account.charge(Outbound, SIZE_BYTES), SIZE_BYTES);
    let _waiter = flow.open(None, drop).reserve_transfer(TRANSFER_BYTES);
    sleep(Duration::from_millis(2_100)).await;
    let Report { wait_ms, holders, .. } = flow.report();
    assert_eq!((wait_ms, holders[0].0.address, holders[0].1), (2_000, address, SIZE_BYTES));

    timeout(DEAD_AFTER, closed.cancelled()).await.unwrap();
    assert_eq!(flow.report().evictions.latest[0].0.address, address);
    let mut registry = Registry::default();
    let mut metrics = String::new();
    registry.register_collector(Box::new(flow));
    text::encode(&mut metrics, &registry).unwrap();
    for line in ["pool_waiting 1", "pool_held_bytes 1048576", "pool_closed_total{cause=\"stalled\"} 1"] {
        assert!(metrics.lines().any(|found| found == line), "{metrics}");
    }
}

fn large_backlog(account: &Account, direction: Direction) -> Backlog {
    let mut backlog = account.backlog(direction);
    backlog.set(SIZE_BYTES);
    backlog
}

/// Returns the numbers of evictions after the peer has transferred `rate` bytes per second for a minute.
async fn evictions_at(rate: usize, account: &Account, direction: Direction) -> [u64; 3] {
    let _backlog = large_backlog(account, direction);
    for _ in 0..60 {
        account.record_progress(direction, rate);
        sleep(Duration::from_secs(1)).await;
    }
    account.flow().report().evictions.counts
}

#[tokio::test(start_paused = true)]
async fn paused_reader_gives_up_only_a_place_of_its_own_kind_and_tenant() {
    let flow = start();
    let shop = TenantName::new("shop").unwrap();
    let bank = TenantName::new("bank").unwrap();
    let reader = flow.open(None, drop);
    reader.enter_tenant(&shop);
    reader.hold_place(StreamKind::Subscriber, None);
    let _backlog = large_backlog(&reader, Outbound);
    assert!(!flow.free_place(&shop, StreamKind::Subscriber));
    sleep(2 * flow.read_timeout()).await;
    assert!(!flow.free_place(&shop, StreamKind::Ordinary));
    assert!(!flow.free_place(&bank, StreamKind::Subscriber));
    assert!(flow.free_place(&shop, StreamKind::Subscriber));
}

#[tokio::test(start_paused = true)]
async fn holder_of_a_request_has_to_read() {
    for (rate, stalled) in [(1_000, 1), (10_000, 0)] {
        let holder = start().open(None, drop);
        let _request = holder.charge(Inbound, SIZE_BYTES);
        let _waiter = holder.flow().open(None, drop).reserve(Inbound, SIZE_BYTES, 0);
        assert_eq!(evictions_at(rate, &holder, Outbound).await, [0, stalled, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn time_of_a_late_thread_counts_for_waiters_but_not_against_holders() {
    let flow = Flow::with_size(SIZE_BYTES, DEAD_AFTER);
    let threads = ApiThreads::start(1).unwrap();
    threads.spawn_on_each(|| Box::pin(async { std::thread::sleep(Duration::MAX) }));
    tokio::spawn(flow.clone().run(threads));
    let holder = flow.open(None, drop);
    let _request = holder.charge(Inbound, SIZE_BYTES);
    let waiter = flow.open(None, drop).reserve(Inbound, SIZE_BYTES, 0);
    assert_eq!(evictions_at(0, &holder, Inbound).await, [0; 3]);
    assert!(matches!(waiter.now_or_never(), Some(Err(_))));
}

#[tokio::test(start_paused = true)]
async fn trickle_is_no_sign_of_life() {
    for (rate, dead) in [(10, 1), (100, 0)] {
        assert_eq!(evictions_at(rate, &start().open(None, drop), Inbound).await, [dead, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn connection_with_several_closed_streams_counts_once() {
    let flow = start();
    let [one, other] = [(); 2].map(|()| flow.open("192.0.2.1:5".parse().ok(), drop));
    let _backlog = large_backlog(&other, Inbound);
    assert_eq!(evictions_at(0, &one, Inbound).await, [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn reader_may_pause_while_it_holds_a_request() {
    let holder = start().open(None, drop);
    let _request = holder.charge(Inbound, SIZE_BYTES / 2);
    assert_eq!(evictions_at(0, &holder, Outbound).await, [0; 3]);
}
