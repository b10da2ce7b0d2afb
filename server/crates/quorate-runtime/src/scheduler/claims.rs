//! `Claims`: gets the room that the replica claims for its outboxes while memory is short.
//!
//! What fits an outbox's floor is granted at once. Anything else first waits until the client has read, so that a
//! stalled client gets no more than it has, and then for the pool.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::task::{Context, Poll};

use futures_util::FutureExt;
use quorate_net::flow::{Claiming, Direction, FLOOR_BYTES, Room};
use quorate_replica::{Demand, OutboxRoom, limits};
use quorate_types::OutboxId;

use crate::delivery_queue::DeliveryQueue;

const _: () = assert!(limits::STEP_BYTES < FLOOR_BYTES, "the steps of a stream must not wait for the pool");

#[derive(Default)]
pub(crate) struct Claims(BTreeMap<(OutboxId, Demand), Claim>);

struct Claim {
    bytes: usize,
    stage: Stage,
}

enum Stage {
    /// Waits until the reader has finished more than this number of batches.
    Client(Option<u32>),
    Pool(Claiming),
    Granted {
        _room: Option<Room>,
    },
}

impl Claims {
    /// See [`quorate_replica::Effects::claims`].
    pub(crate) fn set(&mut self, OutboxRoom { outbox, demand, bytes }: OutboxRoom) {
        match bytes {
            0 => self.0.remove(&(outbox, demand)),
            _ => self.0.insert((outbox, demand), Claim { bytes, stage: Stage::Client(None) }),
        };
    }

    /// Returns the new grants of an outbox. The queue wakes the driver when there may be more.
    pub(crate) fn poll(&mut self, queue: &DeliveryQueue) -> impl Iterator<Item = OutboxRoom> {
        let claims = self.0.range_mut(keys_of(queue.id()));
        claims.filter_map(|(&(outbox, demand), claim)| Some(OutboxRoom { outbox, demand, bytes: claim.poll(queue)? }))
    }

    /// Whether a read of the outbox waits for the pool, which is not its client's fault.
    pub(crate) fn is_read_delayed(&self, outbox: OutboxId) -> bool {
        matches!(self.0.get(&(outbox, Demand::Reads)), Some(Claim { stage: Stage::Pool(_), .. }))
    }

    pub(crate) fn contains(&self, outbox: OutboxId) -> bool {
        self.0.range(keys_of(outbox)).next().is_some()
    }

    pub(crate) fn remove(&mut self, outbox: OutboxId) {
        self.0.extract_if(keys_of(outbox), |_, _| true).for_each(drop);
    }
}

impl Claim {
    /// Returns the bytes of the grant, once.
    fn poll(&mut self, queue: &DeliveryQueue) -> Option<usize> {
        let (bytes, room) = loop {
            let binding = match (&mut self.stage, queue.binding()) {
                (Stage::Granted { .. }, _) => return None,
                (_, None) => break (usize::MAX, None),
                (Stage::Client(earlier_batches), Some(binding)) => {
                    let (own_bytes, batches) = queue.observe_reader();
                    if own_bytes + self.bytes <= FLOOR_BYTES {
                        break (FLOOR_BYTES - own_bytes, None);
                    }
                    if own_bytes > 0 && *earlier_batches.get_or_insert(batches) == batches {
                        return None;
                    }
                    binding
                }
                (Stage::Pool(claiming), Some(binding)) => {
                    match claiming.poll_unpin(&mut Context::from_waker(&binding.driver)) {
                        Poll::Ready(Ok(room)) => break (self.bytes, Some(room)),
                        // The scheduler's next sweep claims again.
                        Poll::Ready(Err(_)) => self.stage = Stage::Client(None),
                        Poll::Pending => {}
                    }
                    return None;
                }
            };
            self.stage = Stage::Pool(binding.account.claim(Direction::Leaving, self.bytes, 0));
        };
        self.stage = Stage::Granted { _room: room };
        Some(bytes)
    }
}

fn keys_of(outbox: OutboxId) -> RangeInclusive<(OutboxId, Demand)> {
    (outbox, Demand::Reads)..=(outbox, Demand::Streams)
}
