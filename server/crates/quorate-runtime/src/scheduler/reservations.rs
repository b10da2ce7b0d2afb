//! `Reservations`: obtains from the pool the memory that the replica requests for the replies to its clients during a
//! shortage.
//!
//! A request that keeps the client within [`UNMETERED_BYTES`] is granted at once. A larger one first waits until the
//! client has read some of its earlier replies, so that a stalled client gets no more memory than it has. Then it waits
//! for the pool.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::task::{Context, Poll};

use futures_util::FutureExt;
use quorate_net::flow::{Direction, PendingReservation, Reservation, UNMETERED_BYTES};
use quorate_replica::{Demand, OutboxReservation, limits};
use quorate_types::OutboxId;

use crate::delivery_queue::DeliveryQueue;

const _: () = assert!(limits::STEP_BYTES < UNMETERED_BYTES, "the steps of a stream must not wait for the pool");

#[derive(Default)]
pub(crate) struct Reservations(BTreeMap<(OutboxId, Demand), Request>);

struct Request {
    bytes: usize,
    stage: Stage,
}

enum Stage {
    /// The client first has to finish reading one more batch of replies. The number is how many batches it had finished
    /// when this wait began, and is `None` before the first poll.
    AwaitingClient(Option<u32>),
    AwaitingPool(PendingReservation),
    /// The memory is held until the replica returns the grant. A small grant needs no reservation.
    Granted {
        _reservation: Option<Reservation>,
    },
}

impl Reservations {
    /// Replaces what a client's connection has requested or holds for this kind of work. A request for 0 bytes frees
    /// the memory.
    pub(crate) fn set(&mut self, OutboxReservation { outbox, demand, bytes }: OutboxReservation) {
        if bytes == 0 {
            self.0.remove(&(outbox, demand));
        } else {
            self.0.insert((outbox, demand), Request { bytes, stage: Stage::AwaitingClient(None) });
        }
    }

    /// Returns the requests for memory of one client that have just been granted. For those that still wait, the
    /// client's queue or the pool wakes the event loop when it is worth polling again.
    pub(crate) fn poll(&mut self, queue: &DeliveryQueue) -> impl Iterator<Item = OutboxReservation> {
        self.0.range_mut(keys_of(queue.id())).filter_map(|(&(outbox, demand), request)| {
            let bytes = request.poll(queue)?;
            Some(OutboxReservation { outbox, demand, bytes })
        })
    }

    /// Whether a read of the outbox waits for memory in the pool. That delay is the server's fault, not the client's.
    pub(crate) fn is_read_delayed(&self, outbox: OutboxId) -> bool {
        matches!(self.0.get(&(outbox, Demand::Reads)), Some(Request { stage: Stage::AwaitingPool(_), .. }))
    }

    pub(crate) fn contains(&self, outbox: OutboxId) -> bool {
        self.0.range(keys_of(outbox)).next().is_some()
    }

    pub(crate) fn remove(&mut self, outbox: OutboxId) {
        self.0.remove(&(outbox, Demand::Reads));
        self.0.remove(&(outbox, Demand::Streams));
    }
}

impl Request {
    /// Advances the request as far as possible. Returns the granted bytes in the one call that grants them.
    fn poll(&mut self, queue: &DeliveryQueue) -> Option<usize> {
        if matches!(self.stage, Stage::Granted { .. }) {
            return None;
        }
        // A queue of replies that has no account in the pool has no flow control, so it is granted everything.
        let Some(binding) = queue.binding() else { return Some(self.grant(usize::MAX, None)) };

        if let Stage::AwaitingClient(earlier_batches) = &mut self.stage {
            let (held_bytes, batches) = queue.observe_reader();
            if held_bytes + self.bytes <= UNMETERED_BYTES {
                return Some(self.grant(UNMETERED_BYTES - held_bytes, None));
            }
            if held_bytes > 0 && *earlier_batches.get_or_insert(batches) == batches {
                return None;
            }
            self.stage = Stage::AwaitingPool(binding.account.reserve(Direction::Outbound, self.bytes, 0));
        }

        let Stage::AwaitingPool(pending) = &mut self.stage else { return None };
        match pending.poll_unpin(&mut Context::from_waker(&binding.driver)) {
            Poll::Ready(Ok(reservation)) => Some(self.grant(self.bytes, Some(reservation))),
            Poll::Ready(Err(_)) => {
                // The replica is not told of a refusal. The scheduler polls again on a later tick, which starts a new
                // wait.
                self.stage = Stage::AwaitingClient(None);
                None
            }
            Poll::Pending => None,
        }
    }

    fn grant(&mut self, bytes: usize, reservation: Option<Reservation>) -> usize {
        self.stage = Stage::Granted { _reservation: reservation };
        bytes
    }
}

fn keys_of(outbox: OutboxId) -> RangeInclusive<(OutboxId, Demand)> {
    (outbox, Demand::Reads)..=(outbox, Demand::Streams)
}
