//! Tests of what `Flow` adds to the pool, whose rules have a simulation in their own crate.

use std::future::poll_fn;

use bytes::Bytes;
use futures_util::FutureExt;
use prometheus_client::encoding::text;
use prometheus_client::registry::Registry;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::Direction::{Arriving, Leaving};
use super::*;

const SIZE_BYTES: usize = 1 << 20;

fn start() -> Flow {
    let flow = Flow::with_size(SIZE_BYTES, DEAD_AFTER);
    tokio::spawn(flow.clone().run(ApiThreads::start(0).unwrap()));
    flow
}

#[tokio::test(start_paused = true)]
async fn only_the_floor_and_the_transfers_of_holders_pass_a_full_pool() {
    let flow = start();
    let [holder, other] = [(); 2].map(|()| flow.open(None, drop));
    let _outbox = holder.charge(Leaving, SIZE_BYTES);
    assert!(matches!(holder.claim_transfer(TRANSFER_BYTES).now_or_never(), Some(Ok(_))));
    assert!(other.claim_transfer(FLOOR_BYTES + 1).await.is_err());

    let _locked = flow.0.state.lock();
    let mut transfer = Transfer::new(&other);
    transfer.begin(other.claim_transfer(FLOOR_BYTES).now_or_never().unwrap().unwrap(), 4);
    assert_eq!(transfer.lend(Bytes::from_static(b"ping")), "ping");
}

#[tokio::test(start_paused = true)]
async fn transfer_follows_the_connection_and_frees_its_room_with_the_last_piece() {
    let flow = start();
    let account = flow.open(None, drop);
    let mut transfer = Transfer::new(&account);
    transfer.begin(account.charge(Leaving, SIZE_BYTES), 4 * PIECE_BYTES);
    let waiter = tokio::spawn(flow.open(None, drop).claim_transfer(TRANSFER_BYTES));
    for _ in 0..4 {
        let piece = transfer.lend(vec![0; PIECE_BYTES].into());
        let mut ready = tokio::spawn(async {
            poll_fn(|cx| transfer.poll_ready(cx)).await;
            transfer
        });
        assert!(timeout(Duration::from_secs(3), &mut ready).await.is_err() && !waiter.is_finished());
        drop(piece);
        transfer = timeout(DEAD_AFTER, ready).await.unwrap().unwrap();
    }
    assert!(waiter.await.unwrap().is_ok());
    sleep(2 * DEAD_AFTER).await;
    assert_eq!((flow.report().closings.counts, flow.report().tenants.len()), ([0; 3], 0));
}

#[tokio::test(start_paused = true)]
async fn shortage_is_reported() {
    let (flow, closed, address) = (start(), CancellationToken::new(), "192.0.2.1:5".parse().ok());
    let closing = closed.clone();
    let account = flow.open(address, move |_| closing.cancel());
    let mut transfer = Transfer::new(&account);
    transfer.begin(account.charge(Leaving, SIZE_BYTES), SIZE_BYTES);
    let _waiter = flow.open(None, drop).claim_transfer(TRANSFER_BYTES);
    sleep(Duration::from_millis(2_100)).await;
    let Report { wait_ms, holders, .. } = flow.report();
    assert_eq!((wait_ms, holders[0].0.address, holders[0].1), (2_000, address, SIZE_BYTES));

    timeout(DEAD_AFTER, closed.cancelled()).await.unwrap();
    assert_eq!(flow.report().closings.latest[0].0.address, address);
    let (mut registry, mut metrics) = (Registry::default(), String::new());
    registry.register_collector(Box::new(flow));
    text::encode(&mut metrics, &registry).unwrap();
    for line in ["pool_waiting 1", "pool_held_bytes 1048576", "pool_closed_total{cause=\"stalled\"} 1"] {
        assert!(metrics.lines().any(|found| found == line), "{metrics}");
    }
}

fn owe_much(account: &Account, direction: Direction) -> Owed {
    let mut owed = account.owed(direction);
    owed.set(SIZE_BYTES);
    owed
}

/// Returns the numbers of closings after the peer has moved `rate` bytes per second for a minute.
async fn closings_at(rate: usize, account: &Account, direction: Direction) -> [u64; 3] {
    let _owed = owe_much(account, direction);
    for _ in 0..60 {
        account.moved(direction, rate);
        sleep(Duration::from_secs(1)).await;
    }
    account.flow().report().closings.counts
}

#[tokio::test(start_paused = true)]
async fn holder_of_a_request_has_to_read() {
    for (rate, stalled) in [(1_000, 1), (10_000, 0)] {
        let holder = start().open(None, drop);
        let _request = holder.charge(Arriving, SIZE_BYTES);
        let _waiter = holder.flow().open(None, drop).claim(Arriving, SIZE_BYTES, 0);
        assert_eq!(closings_at(rate, &holder, Leaving).await, [0, stalled, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn time_of_a_late_thread_counts_for_waiters_but_not_against_holders() {
    let (flow, threads) = (Flow::with_size(SIZE_BYTES, DEAD_AFTER), ApiThreads::start(1).unwrap());
    threads.spawn_on_each(|| Box::pin(async { std::thread::sleep(Duration::MAX) }));
    tokio::spawn(flow.clone().run(threads));
    let holder = flow.open(None, drop);
    let _request = holder.charge(Arriving, SIZE_BYTES);
    let waiter = flow.open(None, drop).claim(Arriving, SIZE_BYTES, 0);
    assert_eq!(closings_at(0, &holder, Arriving).await, [0; 3]);
    assert!(matches!(waiter.now_or_never(), Some(Err(_))));
}

#[tokio::test(start_paused = true)]
async fn trickle_is_no_sign_of_life() {
    for (rate, dead) in [(10, 1), (100, 0)] {
        assert_eq!(closings_at(rate, &start().open(None, drop), Arriving).await, [dead, 0, 0]);
    }
}

#[tokio::test(start_paused = true)]
async fn connection_with_several_closed_streams_counts_once() {
    let flow = start();
    let [one, other] = [(); 2].map(|()| flow.open("192.0.2.1:5".parse().ok(), drop));
    let _owed = owe_much(&other, Arriving);
    assert_eq!(closings_at(0, &one, Arriving).await, [1, 0, 0]);
}

#[tokio::test(start_paused = true)]
async fn reader_may_pause_while_it_holds_a_request() {
    let holder = start().open(None, drop);
    let _request = holder.charge(Arriving, SIZE_BYTES / 2);
    assert_eq!(closings_at(0, &holder, Leaving).await, [0; 3]);
}
