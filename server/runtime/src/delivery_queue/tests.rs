//! Tests of limits, wake-ups and disconnection.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::task::Wake;

use bytes::Bytes;
use quorate_types::{Code, Reply, Stat, Tag, Zxid};
use tokio_util::sync::CancellationToken;

use super::*;

const BLOCKED_MS_MAX: u64 = 1_000;

#[derive(Default)]
struct Wakes(AtomicUsize);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

struct Fixture {
    delivery_queue: DeliveryQueue,
    wakes: Arc<Wakes>,
}

impl Fixture {
    fn new() -> Fixture {
        Fixture { delivery_queue: DeliveryQueue::new(OutboxId(7), OutboxLimits::default()), wakes: Arc::default() }
    }

    fn push(&self, count: u64, data_bytes: usize, now_ms: u64) -> bool {
        self.delivery_queue.push((0..count).map(|tag| reply(tag, data_bytes)), now_ms, &mut Vec::new())
    }

    fn take(&self, bytes_max: usize, now_ms: u64) -> Option<(Vec<Delivery>, Taken)> {
        let waker = Waker::from(Arc::clone(&self.wakes));
        let mut into = Vec::new();
        match self.delivery_queue.poll_take(&mut Context::from_waker(&waker), &mut into, bytes_max, now_ms) {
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

    fn disconnect_if_blocked(&self, now_ms: u64) -> bool {
        self.delivery_queue.disconnect_if_blocked(now_ms, BLOCKED_MS_MAX, || Error::new(Code::Lagged, "too slow"))
    }
}

fn reply(tag: u64, data_bytes: usize) -> Delivery {
    let data = Some(Bytes::from(vec![0; data_bytes]));
    Delivery::Reply { tag: Tag(tag), zxid: Zxid(1), response: Ok(Reply::Data { data, stat: Stat::default() }) }
}

#[test]
fn reader_is_woken_once_for_several_deliveries() {
    let fixture = Fixture::new();
    assert!(fixture.take(1_000, 0).is_none());
    fixture.push(3, 0, 5);
    fixture.push(2, 0, 6);
    assert_eq!(fixture.wakes(), 1);
    let (deliveries, _) = fixture.take(usize::MAX, 7).unwrap();
    assert_eq!(deliveries.len(), 5);
    assert!(fixture.take(1_000, 8).is_none());
}

#[test]
fn client_that_does_not_read_is_disconnected() {
    let fixture = Fixture::new();
    let connection = Connection::new(None, &CancellationToken::new());
    fixture.delivery_queue.bind(connection.clone());
    // Without deliveries, there is nothing to read.
    assert!(!fixture.disconnect_if_blocked(10_000));
    fixture.push(2, 0, 10_000);
    assert!(!fixture.disconnect_if_blocked(10_000 + BLOCKED_MS_MAX));
    // Reading restarts the timeout.
    assert!(fixture.take(1, 10_500).is_some());
    assert!(!fixture.disconnect_if_blocked(10_500 + BLOCKED_MS_MAX));
    assert!(!connection.token().is_cancelled());
    assert!(fixture.disconnect_if_blocked(10_501 + BLOCKED_MS_MAX));
    assert!(connection.token().is_cancelled() && fixture.delivery_queue.is_closed());
    assert!(!fixture.disconnect_if_blocked(20_000), "a client is disconnected once");
    let (deliveries, taken) = fixture.take(usize::MAX, 20_000).unwrap();
    assert!(matches!(deliveries.as_slice(), [Delivery::Close(error)] if error.code() == Code::Lagged));
    assert!(taken.popped.closed);
}

#[test]
fn client_over_limit_is_disconnected() {
    let fixture = Fixture::new();
    let connection = Connection::new(None, &CancellationToken::new());
    fixture.delivery_queue.bind(connection.clone());
    let is_lost = fixture.push(2, OutboxLimits::default().bytes_max, 0);
    assert!(is_lost && connection.token().is_cancelled());
}

#[test]
fn requests_wait_until_replies_are_read() {
    let fixture = Fixture::new();
    assert!(fixture.is_writable() && fixture.delivery_queue.keep_if_full(Batch::new()).is_some());
    fixture.push(4, HIGH_WATER_BYTES / 2, 0);
    assert!(!fixture.is_writable() && fixture.delivery_queue.keep_if_full(Batch::new()).is_none());
    let (_, taken) = fixture.take(1, 0).unwrap();
    assert!(taken.continued.is_none());
    let (_, taken) = fixture.take(HIGH_WATER_BYTES + 1_000, 0).unwrap();
    assert!(taken.continued.is_some(), "the driver has requests");
    assert_eq!(fixture.wakes(), 1, "the waiting writer is woken");
    assert!(fixture.is_writable());
    let (_, taken) = fixture.take(usize::MAX, 0).unwrap();
    assert!(taken.continued.is_none(), "returned once");
}

#[test]
fn closed_queue_returns_remaining_deliveries() {
    let fixture = Fixture::new();
    fixture.push(1, 0, 0);
    fixture.delivery_queue.close();
    let (deliveries, _) = fixture.take(1, 0).unwrap();
    assert_eq!(deliveries.len(), 1);
    let (deliveries, taken) = fixture.take(1, 0).unwrap();
    assert!(deliveries.is_empty() && taken.popped.closed);
}

#[test]
fn loss_is_reported_once() {
    let fixture = Fixture::new();
    let losses = (0..40).filter(|_| fixture.push(1, 1024 * 1024, 0)).count();
    assert_eq!(losses, 1);
    let (deliveries, taken) = fixture.take(usize::MAX, 0).unwrap();
    assert!(matches!(deliveries[..], [Delivery::Close(_)]) && taken.popped.closed);
}

#[test]
fn deliveries_after_loss_are_discarded() {
    let fixture = Fixture::new();
    assert!(fixture.push(2, OutboxLimits::default().bytes_max, 0));
    let mut deliveries = (0..3).map(|tag| reply(tag, 0));
    assert!(!fixture.delivery_queue.push(deliveries.by_ref(), 0, &mut Vec::new()));
    assert!(deliveries.next().is_none(), "the driver would pass on the rest forever");
}

#[test]
fn held_client_cannot_send_requests() {
    let fixture = Fixture::new();
    fixture.delivery_queue.hold(&[].into());
    assert!(!fixture.is_writable());
    // Reading does not release the client.
    fixture.push(1, 10, 0);
    assert_eq!(fixture.wakes(), 0);
    assert!(fixture.take(usize::MAX, 0).is_some());
    assert!(!fixture.is_writable());
    fixture.delivery_queue.release();
    assert_eq!(fixture.wakes(), 1);
    assert!(fixture.is_writable());
    fixture.push(2, HIGH_WATER_BYTES, 0);
    fixture.delivery_queue.hold(&[].into());
    fixture.delivery_queue.release();
    assert!(!fixture.is_writable());
}
