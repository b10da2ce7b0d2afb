//! `Room`: memory of an account that counts until it is dropped, and `Claiming`, the wait for it.

use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};

use quorate_flow::{Claim, Direction, FLOOR_BYTES, RoomId, Verdict};

use super::Account;
use crate::memory::NoMemory;

#[derive(Debug)]
pub struct Room {
    account: Account,
    direction: Direction,
    bytes: usize,
    /// `None` within the floor.
    id: Option<RoomId>,
}

/// Has its place in the queue from its creation until it is dropped.
#[derive(Debug)]
pub struct Claiming(Option<Room>);

impl Account {
    /// Counts memory that cannot wait.
    pub fn charge(&self, direction: Direction, bytes: usize) -> Room {
        let mut room = Room { account: self.clone(), direction, bytes: 0, id: None };
        room.resize(bytes);
        room
    }

    /// Waits for the room of a whole message, which takes `parked_bytes` even while it waits. Fails if too many wait,
    /// or after [`quorate_flow::WAIT_MS_MAX`]. Room that only this message can free must not be held meanwhile.
    pub fn claim(&self, direction: Direction, bytes: usize, parked_bytes: usize) -> Claiming {
        self.claim_with(direction, bytes, || self.claim_of(direction, bytes, parked_bytes))
    }

    /// As [`Account::claim`], to send a message from an outbox. It does not wait while the account holds room for
    /// leaving bytes, because only sending frees that room.
    pub fn claim_transfer(&self, bytes: usize) -> Claiming {
        let direction = Direction::Leaving;
        self.claim_with(direction, bytes, || Claim { drains_account: true, ..self.claim_of(direction, bytes, 0) })
    }

    fn claim_with(&self, direction: Direction, bytes: usize, claim: impl FnOnce() -> Claim) -> Claiming {
        if bytes <= FLOOR_BYTES {
            return Claiming(Some(self.charge(direction, bytes)));
        }
        let (id, _) = self.flow().change(|state| state.pool.claim(claim()));
        Claiming(Some(Room { account: self.clone(), direction, bytes, id: Some(id) }))
    }
}

impl Room {
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Never waits.
    pub fn resize(&mut self, bytes: usize) {
        let Room { account, direction, id, .. } = self;
        let before = std::mem::replace(&mut self.bytes, bytes);
        if bytes == before {
            return;
        }
        let [new, old] = [bytes, before].map(|bytes| if bytes <= FLOOR_BYTES { bytes } else { 0 });
        account.counters(*direction).floor.fetch_add(new.wrapping_sub(old), Relaxed);
        let flow = account.flow();
        match (*id, bytes > FLOOR_BYTES) {
            (None, false) => {}
            (None, true) => *id = Some(flow.change(|state| state.pool.charge(account.claim_of(*direction, bytes, 0)))),
            (Some(id), true) => flow.change(|state| state.pool.resize(id, bytes)),
            (Some(released), false) => {
                *id = None;
                flow.change(|state| {
                    state.pool.release(released);
                    state.wakers.remove(&released)
                });
            }
        }
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        self.resize(0);
    }
}

impl Future for Claiming {
    type Output = Result<Room, NoMemory>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let room = self.0.take().expect("a future is not polled after its end");
        let Some(id) = room.id else { return Poll::Ready(Ok(room)) };
        let (verdict, _replaced) = room.account.flow().change(|state| match state.pool.verdict(id) {
            Verdict::Waiting => (Verdict::Waiting, state.wakers.insert(id, cx.waker().clone())),
            decided => (decided, None),
        });
        match verdict {
            Verdict::Granted => Poll::Ready(Ok(room)),
            Verdict::Refused => Poll::Ready(Err(NoMemory)),
            Verdict::Waiting => {
                self.0 = Some(room);
                Poll::Pending
            }
        }
    }
}
