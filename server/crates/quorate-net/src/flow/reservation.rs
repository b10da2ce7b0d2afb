//! `Reservation`: memory that counts against a budget of the pool until it is dropped, and the future that waits for
//! it.

use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};

use quorate_flow::{Direction, ReservationId, ReservationRequest, ReservationState, UNMETERED_BYTES};

use super::Account;
use crate::memory::NoMemory;

#[derive(Debug)]
pub struct Reservation {
    account: Account,
    direction: Direction,
    bytes: usize,
    /// The reservation's entry in the pool. A small reservation, of up to [`UNMETERED_BYTES`], has none, which spares
    /// it the pool's lock.
    id: Option<ReservationId>,
}

/// A future that resolves when the pool grants or refuses a reservation. The request enters the queue when this value
/// is created, not at its first poll, and leaves the queue if this value is dropped.
#[derive(Debug)]
pub struct PendingReservation(Option<Reservation>);

impl Account {
    /// Reserves memory at once, even if that exceeds the budget. It is for data that cannot wait, such as events.
    pub fn charge(&self, direction: Direction, bytes: usize) -> Reservation {
        let mut reservation = Reservation { account: self.clone(), direction, bytes: 0, id: None };
        reservation.resize(bytes);
        reservation
    }

    /// Waits for the memory of a whole message, of which `buffered_bytes` are in use already during the wait. Fails if
    /// the queue is full, or after [`quorate_flow::WAIT_MS_MAX`].
    ///
    /// While it waits, the caller must not hold a reservation that only this message can free. That could deadlock.
    pub fn reserve(&self, direction: Direction, bytes: usize, buffered_bytes: usize) -> PendingReservation {
        self.reserve_with(direction, bytes, || self.request(direction, bytes, buffered_bytes))
    }

    /// Waits for the memory that it takes to send a message from the client's outbox. If the account holds outbound
    /// memory already, this is granted at once, because only sending can free that memory.
    pub fn reserve_transfer(&self, bytes: usize) -> PendingReservation {
        let direction = Direction::Outbound;
        let request = || ReservationRequest { drains_account: true, ..self.request(direction, bytes, 0) };
        self.reserve_with(direction, bytes, request)
    }

    fn reserve_with(
        &self,
        direction: Direction,
        bytes: usize,
        request: impl FnOnce() -> ReservationRequest,
    ) -> PendingReservation {
        if bytes <= UNMETERED_BYTES {
            return PendingReservation(Some(self.charge(direction, bytes)));
        }
        let (id, _) = self.flow().change(|state| state.pool.reserve(request()));
        PendingReservation(Some(Reservation { account: self.clone(), direction, bytes, id: Some(id) }))
    }
}

impl Reservation {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Changes the size at once. Growth never waits, even if it exceeds the budget.
    pub fn resize(&mut self, bytes: usize) {
        let old_bytes = std::mem::replace(&mut self.bytes, bytes);
        if bytes == old_bytes {
            return;
        }
        let unmetered = |bytes| if bytes <= UNMETERED_BYTES { bytes } else { 0 };
        let difference = unmetered(bytes).wrapping_sub(unmetered(old_bytes));
        self.account.counters(self.direction).unmetered_bytes.fetch_add(difference, Relaxed);

        let flow = self.account.flow();
        let is_metered = bytes > UNMETERED_BYTES;
        match self.id {
            None if is_metered => {
                let request = self.account.request(self.direction, bytes, 0);
                self.id = Some(flow.change(|state| state.pool.charge(request)));
            }
            None => {}
            Some(id) if is_metered => flow.change(|state| state.pool.resize(id, bytes)),
            Some(id) => {
                self.id = None;
                flow.change(|state| {
                    state.pool.release(id);
                    state.wakers.remove(&id)
                });
            }
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

impl Future for PendingReservation {
    type Output = Result<Reservation, NoMemory>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let reservation = self.0.take().expect("a future is not polled after its end");
        let Some(id) = reservation.id else { return Poll::Ready(Ok(reservation)) };
        let (outcome, _replaced_waker) = reservation.account.flow().change(|state| match state.pool.state_of(id) {
            ReservationState::Waiting => (ReservationState::Waiting, state.wakers.insert(id, cx.waker().clone())),
            decided => (decided, None),
        });
        match outcome {
            ReservationState::Granted => Poll::Ready(Ok(reservation)),
            ReservationState::Refused => Poll::Ready(Err(NoMemory)),
            ReservationState::Waiting => {
                self.0 = Some(reservation);
                Poll::Pending
            }
        }
    }
}
