//! `ReservationWait`: a connection's wait for memory in the pool. ZooKeeper's protocol has no error that makes a client
//! retry, so a wait that the pool times out is begun again, until the client gives up.

use std::pin::Pin;
use std::task::{Context, Poll};

use quorate_net::flow::{PendingReservation, Reservation};
use quorate_net::memory::NoMemory;

#[derive(Default)]
pub(super) struct ReservationWait(Option<PendingReservation>);

impl ReservationWait {
    /// Calls `reserve` at the first poll, and again whenever the pool has timed the request out. Fails only if the pool
    /// refuses a new request at once, because its queue is full.
    pub(super) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        reserve: impl Fn() -> PendingReservation,
    ) -> Poll<Result<Reservation, NoMemory>> {
        loop {
            let has_waited = self.0.is_some();
            let pending = self.0.get_or_insert_with(&reserve);
            let reserved = std::task::ready!(Pin::new(pending).poll(cx));
            self.0 = None;
            if reserved.is_ok() || !has_waited {
                return Poll::Ready(reserved);
            }
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.0.is_some()
    }
}
