//! `Claim`: a connection's wait for room. ZooKeeper's protocol has no error that makes a client retry, so the wait
//! lasts until the client gives up.

use std::pin::Pin;
use std::task::{Context, Poll};

use quorate_net::flow::{Claiming, Room};
use quorate_net::memory::NoMemory;

#[derive(Default)]
pub(super) struct Claim(Option<Claiming>);

impl Claim {
    /// Calls `claim` at first, and whenever the pool ends the wait. Fails only if the pool takes no more waiters.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>, claim: impl Fn() -> Claiming) -> Poll<Result<Room, NoMemory>> {
        loop {
            let has_waited = self.0.is_some();
            let claimed = std::task::ready!(Pin::new(self.0.get_or_insert_with(&claim)).poll(cx));
            self.0 = None;
            if claimed.is_ok() || !has_waited {
                return Poll::Ready(claimed);
            }
        }
    }

    pub(super) fn is_waiting(&self) -> bool {
        self.0.is_some()
    }
}
