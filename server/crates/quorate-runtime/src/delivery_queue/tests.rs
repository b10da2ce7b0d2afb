//! Tests of limits, wake-ups and disconnection.

use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Barrier};
use std::task::Wake;

use bytes::Bytes;
use quorate_net::flow::DEAD_AFTER;
use quorate_net::threads::ApiThreads;
use quorate_replica::{Demand, OutboxReservation, WatchItem};
use quorate_types::{Code, Reply, Stat, Tag, Zxid};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::scheduler::reservations::Reservations;

#[derive(Default)]
struct Wakes(AtomicUsize);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

struct Fixture {
    delivery_queue: Arc<DeliveryQueue>,
    wakes: Arc<Wakes>,
}

impl Fixture {
    fn new() -> Fixture {
        Fixture {
            delivery_queue: DeliveryQueue::new(OutboxId(7), OutboxLimits::default()).into(),
            wakes: Arc::default(),
        }
    }

    fn push(&self, count: u64, data_bytes: usize) -> bool {
        self.delivery_queue.push((0..count).map(|tag| reply(tag, data_bytes)), &mut Vec::new())
    }

    fn take(&self, bytes_max: usize) -> Option<(Vec<Delivery>, Taken)> {
        let waker = Waker::from(Arc::clone(&self.wakes));
        let mut into = Vec::new();
        match self.delivery_queue.poll_take(&mut Context::from_waker(&waker), &mut into, bytes_max) {
            Poll::Ready(taken) => Some((into, taken)),
            Poll::Pending => None,
        }
    }

    fn is_writable(&self) -> bool {
        let waker = Waker::from(Arc::clone(&self.wakes));
        self.delivery_queue.poll_writable(&mut Context::from_waker(&waker)).is_ready()
    }

    fn wakes(&self) -> usize {
        self.wakes.0.swap(0, Ordering::Relaxed)
    }

    /// Returns the connection, and the wakes of the driver.
    fn bind(&self, flow: &Flow) -> (Connection, Arc<Wakes>) {
        let connection = Connection::new(None, &CancellationToken::new());
        let driver = Arc::<Wakes>::default();
        self.delivery_queue.bind(flow, Some(connection.clone()), Arc::clone(&driver).into());
        (connection, driver)
    }

    fn reserve(&self, bytes: usize) -> Reservations {
        let mut reservations = Reservations::default();
        reservations.set(OutboxReservation { outbox: self.delivery_queue.id(), demand: Demand::Reads, bytes });
        reservations
    }

    fn granted(&self, reservations: &mut Reservations) -> Option<usize> {
        reservations.poll(&self.delivery_queue).next().map(|reservation| reservation.bytes)
    }
}

/// Overdraws the pool so far that stalled readers are evicted, but no others.
fn overdraw(flow: &Flow) -> [Reservation; 6] {
    [(); 6].map(|()| flow.open(None, drop).charge(Outbound, flow.size_bytes() / 2))
}

fn reply(tag: u64, data_bytes: usize) -> Delivery {
    let data = Some(Bytes::from(vec![0; data_bytes]));
    Delivery::Reply { tag: Tag(tag), zxid: Zxid(1), response: Ok(Reply::Data { data, stat: Stat::default() }) }
}

#[test]
fn reader_is_woken_once_for_several_deliveries() {
    let fixture = Fixture::new();
    assert!(fixture.take(1_000).is_none());
    fixture.push(3, 0);
    fixture.push(2, 0);
    assert_eq!(fixture.wakes(), 1);
    let (deliveries, _) = fixture.take(usize::MAX).unwrap();
    assert_eq!(deliveries.len(), 5);
    assert!(fixture.take(1_000).is_none());
}

#[tokio::test(start_paused = true)]
async fn client_that_does_not_read_is_disconnected_only_in_a_shortage() {
    let fixture = Fixture::new();
    let flow = Flow::default();
    let (connection, driver) = fixture.bind(&flow);
    tokio::spawn(flow.clone().run(ApiThreads::start(0).unwrap()));
    fixture.push(4, 1_024);
    sleep(10 * DEAD_AFTER).await;
    assert!(!connection.token().is_cancelled());
    let _shortage = overdraw(&flow);
    sleep(DEAD_AFTER).await;
    assert!(connection.token().is_cancelled() && fixture.delivery_queue.is_closed());
    assert_eq!(driver.0.load(Ordering::Relaxed), 1);
    assert_eq!([(); 2].map(|()| fixture.delivery_queue.take_dismissal()), [true, false]);
    let (deliveries, taken) = fixture.take(usize::MAX).unwrap();
    assert!(matches!(deliveries.as_slice(), [Delivery::Close(error)] if error.code() == Code::Lagged));
    assert!(taken.popped.closed);
}

#[tokio::test(start_paused = true)]
async fn client_is_not_blamed_for_replies_that_wait_for_its_thread() {
    for count in [4, 400] {
        let fixture = Fixture::new();
        let flow = Flow::default();
        let threads = ApiThreads::start(1).unwrap();
        let (connection, _) = fixture.bind(&flow);
        let work_ends = Arc::new(Barrier::new(2));
        threads.spawn_on_each(|| {
            let work_ends = Arc::clone(&work_ends);
            Box::pin(async move { _ = work_ends.wait() })
        });
        let _shortage = overdraw(&flow);
        tokio::spawn(flow.run(threads));
        fixture.push(count, 1_024);
        sleep(2 * DEAD_AFTER).await;
        assert!(!connection.token().is_cancelled(), "{count}");
        work_ends.wait();
        // The thread does not follow the paused clock.
        let began = std::time::Instant::now();
        while !connection.token().is_cancelled() {
            assert!(began.elapsed() < 4 * DEAD_AFTER, "the client is never closed");
            sleep(DEAD_AFTER).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn stream_of_the_own_gateway_ends_only_if_events_pile_up_in_a_shortage() {
    let Fixture { delivery_queue: queue, .. } = Fixture::new();
    let flow = Flow::default();
    queue.bind(&flow, None, Waker::noop().clone());
    tokio::spawn(flow.clone().run(ApiThreads::start(0).unwrap()));
    let other = flow.open(None, drop);
    let _all = other.charge(Outbound, flow.size_bytes());
    let item = Delivery::Watch { watches: WatchId(1).into(), item: WatchItem::Progress(Zxid(1)) };
    for (count, is_paced, is_closed) in [(1_000, true, false), (10, false, false), (1_000, false, true)] {
        queue.push_marked(std::iter::repeat_n((item.clone(), is_paced), count), &mut Vec::new());
        sleep(2 * DEAD_AFTER).await;
        assert!(!queue.is_closed());
        other.reserve(Outbound, 2 * UNMETERED_BYTES, 0).await.unwrap_err();
        assert_eq!(queue.is_closed(), is_closed, "{count} {is_paced}");
    }
}

#[test]
fn reservation_waits_until_its_client_has_read() {
    let fixture = Fixture::new();
    let (_, driver) = fixture.bind(&Flow::default());
    fixture.push(20, 1_000);
    let mut reservations = fixture.reserve(100_000);
    assert_eq!(fixture.granted(&mut reservations), None);
    fixture.take(1);
    assert_eq!(
        (driver.0.load(Ordering::Relaxed), fixture.granted(&mut reservations)),
        (0, None),
        "taken, but not sent"
    );
    fixture.take(1);
    assert_eq!((driver.0.load(Ordering::Relaxed), fixture.granted(&mut reservations)), (1, Some(100_000)));
    assert_eq!(fixture.granted(&mut reservations), None);
}

#[tokio::test(start_paused = true)]
async fn full_pool_delays_only_large_reservations_until_the_stalled_holder_is_evicted() {
    let stalled = Fixture::new();
    let healthy = Fixture::new();
    let flow = Flow::with_size(100_000, DEAD_AFTER);
    let [(closed, _), (open, _)] = [stalled.bind(&flow), healthy.bind(&flow)];
    stalled.push(100, 1_000);
    assert_eq!(flow.spare_bytes(), 0);
    tokio::spawn(flow.run(ApiThreads::start(0).unwrap()));
    assert_eq!(healthy.granted(&mut healthy.reserve(8_000)), Some(UNMETERED_BYTES));
    let mut reservations = healthy.reserve(50_000);
    assert!(healthy.granted(&mut reservations).is_none() && reservations.is_read_delayed(healthy.delivery_queue.id()));
    sleep(DEAD_AFTER / 4).await;
    assert_eq!(healthy.granted(&mut reservations), Some(50_000));
    assert!(closed.token().is_cancelled() && !open.token().is_cancelled());
}

#[test]
fn client_over_limit_is_disconnected() {
    let fixture = Fixture::new();
    let (connection, _) = fixture.bind(&Flow::default());
    let is_lost = fixture.push(2, OutboxLimits::default().bytes_max);
    assert!(is_lost && connection.token().is_cancelled());
}

#[test]
fn requests_wait_until_replies_are_read() {
    let fixture = Fixture::new();
    assert!(fixture.is_writable() && fixture.delivery_queue.keep_if_full(Batch::new()).is_some());
    fixture.push(4, HIGH_WATER_BYTES / 2);
    assert!(!fixture.is_writable() && fixture.delivery_queue.keep_if_full(Batch::new()).is_none());
    let (_, taken) = fixture.take(1).unwrap();
    assert!(taken.continued.is_none());
    let (_, taken) = fixture.take(HIGH_WATER_BYTES + 1_000).unwrap();
    assert!(taken.continued.is_some(), "the driver has requests");
    assert_eq!(fixture.wakes(), 1, "the waiting writer is woken");
    assert!(fixture.is_writable());
    let (_, taken) = fixture.take(usize::MAX).unwrap();
    assert!(taken.continued.is_none(), "returned once");
}

#[test]
fn closed_queue_returns_remaining_deliveries() {
    let fixture = Fixture::new();
    fixture.push(1, 0);
    fixture.delivery_queue.close();
    let (deliveries, _) = fixture.take(1).unwrap();
    assert_eq!(deliveries.len(), 1);
    let (deliveries, taken) = fixture.take(1).unwrap();
    assert!(deliveries.is_empty() && taken.popped.closed);
}

#[test]
fn loss_is_reported_once() {
    let fixture = Fixture::new();
    let losses = (0..40).filter(|_| fixture.push(1, 1024 * 1024)).count();
    assert_eq!(losses, 1);
    let (deliveries, taken) = fixture.take(usize::MAX).unwrap();
    assert!(matches!(deliveries[..], [Delivery::Close(_)]) && taken.popped.closed);
}

#[test]
fn deliveries_after_loss_are_discarded() {
    let fixture = Fixture::new();
    assert!(fixture.push(2, OutboxLimits::default().bytes_max));
    let mut deliveries = (0..3).map(|tag| reply(tag, 0));
    assert!(!fixture.delivery_queue.push(deliveries.by_ref(), &mut Vec::new()));
    assert!(deliveries.next().is_none(), "the driver would pass on the rest forever");
}

#[test]
fn held_client_cannot_send_requests() {
    let fixture = Fixture::new();
    fixture.delivery_queue.hold();
    assert!(!fixture.is_writable());
    // Reading does not release the client.
    fixture.push(1, 10);
    assert_eq!(fixture.wakes(), 0);
    assert!(fixture.take(usize::MAX).is_some());
    assert!(!fixture.is_writable());
    fixture.delivery_queue.release();
    assert_eq!(fixture.wakes(), 1);
    assert!(fixture.is_writable());
    fixture.push(2, HIGH_WATER_BYTES);
    fixture.delivery_queue.hold();
    fixture.delivery_queue.release();
    assert!(!fixture.is_writable());
}
