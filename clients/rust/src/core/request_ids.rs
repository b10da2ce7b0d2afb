//! `RequestIds`: generates the request ids of a client's writes, so that a write that is sent twice takes effect once.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock};
use std::task::Waker;

use bytes::Bytes;
use quorate_proto::v1;
use quorate_sync::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::RequestId;
use crate::dispatch::operation::{self, WireOperation};

/// Maximum span of the sequence numbers in flight. The ensemble stores the results of a client's last 256 writes. So a
/// write in this span can be sent again: its result is still stored.
const WINDOW_MAX: usize = 256;

/// One write that waits fills its window. A gateway then goes on under another client id, up to this many times.
const SPARES_MAX: u8 = 64;

/// A request id has the random id of the client (empty within a session) and a sequence number. It also has the
/// sequence number up to which all writes are finished, so that the servers can delete the results of those writes.
#[derive(Debug)]
pub(crate) struct RequestIds {
    client_id: Bytes,
    window: Mutex<Window>,
    /// Limits the span of the sequence numbers in flight: the permit of a write is returned when this write and all
    /// earlier writes are finished. `None` within a session, whose [`crate::dispatch::channel::Channel`] limits its
    /// calls in flight and keeps their order.
    permits: Option<Semaphore>,
    /// Wakers of Channels whose next write needs a permit.
    waiting_channels: Mutex<Vec<Waker>>,
    spare: OnceLock<Option<Arc<RequestIds>>>,
}

impl RequestIds {
    /// Creates the ids of writes without a session. `None` if the system has no randomness: client ids would not be
    /// unique.
    pub(crate) fn for_client() -> Option<Arc<RequestIds>> {
        let mut client_id = [0; 16];
        getrandom::fill(&mut client_id).ok()?;
        Some(RequestIds::new(Bytes::copy_from_slice(&client_id), Some(Semaphore::new(WINDOW_MAX))))
    }

    /// Creates the ids of a session's writes.
    pub(crate) fn for_session() -> Arc<RequestIds> {
        RequestIds::new(Bytes::new(), None)
    }

    fn new(client_id: Bytes, permits: Option<Semaphore>) -> Arc<RequestIds> {
        Arc::new(RequestIds {
            client_id,
            window: Mutex::default(),
            permits,
            waiting_channels: Mutex::default(),
            spare: OnceLock::new(),
        })
    }

    /// Sequence number of the newest write; 0 before the first.
    pub(crate) fn last_sequence(&self) -> u64 {
        let window = self.window.lock();
        window.acknowledged_through + window.finished.len() as u64
    }

    /// Sequence number up to which all writes are finished. The request ids of later writes contain this number.
    pub(crate) fn finished_through(&self) -> u64 {
        self.window.lock().acknowledged_through
    }

    /// Finishes all writes up to this sequence number, whose outcomes must be final. Their guards may still exist.
    pub(crate) fn finish_through(&self, sequence: u64) {
        for sequence in self.finished_through() + 1..=sequence {
            self.finish(sequence);
        }
    }

    fn finish(&self, sequence: u64) {
        let freed = self.window.lock().finish(sequence);
        if let Some(permits) = &self.permits
            && freed > 0
        {
            permits.add_permits(freed);
            self.wake_channels();
        }
    }

    /// Wakes the Channels that wait for a permit.
    fn wake_channels(&self) {
        let waiting = std::mem::take(&mut *self.waiting_channels.lock());
        for waker in waiting {
            waker.wake();
        }
    }

    /// Takes a permit for a write. If none is left, returns false, and wakes `waker` when a permit is returned.
    fn try_take_permit(&self, waker: &Waker) -> bool {
        let Some(permits) = &self.permits else { return true };
        let try_take = || permits.try_acquire().map(SemaphorePermit::forget).is_ok();
        if try_take() {
            return true;
        }
        let mut waiting = self.waiting_channels.lock();
        if !waiting.iter().any(|known| known.will_wake(waker)) {
            waiting.push(waker.clone());
        }
        drop(waiting);
        // A permit may have been returned before the waker was added.
        try_take()
    }
}

/// The request id of a write, which is generated when the write is first sent. The write counts as finished when this
/// is dropped, unless [`RequestIds::finish_through`] has finished it before.
#[derive(Debug)]
pub(crate) struct RequestIdGuard {
    ids: Arc<RequestIds>,
    /// 0 before the id is generated.
    sequence: u64,
    /// Whether a failed attempt with this id may have been applied.
    maybe_applied: bool,
    spares_left: u8,
}

impl RequestIdGuard {
    /// Returns the guard of a write that was not sent yet.
    pub(crate) fn new(ids: &Arc<RequestIds>) -> RequestIdGuard {
        RequestIdGuard { ids: Arc::clone(ids), sequence: 0, maybe_applied: false, spares_left: 0 }
    }

    /// For a write that must not wait for unrelated ones.
    pub(crate) fn with_spares(ids: &Arc<RequestIds>) -> RequestIdGuard {
        RequestIdGuard { ids: Arc::clone(ids), sequence: 0, maybe_applied: false, spares_left: SPARES_MAX }
    }

    /// Takes a permit of the first window that has one, unless that is the last window that this write may use.
    fn take_permit_or_move_on(&mut self) -> bool {
        while let Some(permits) = self.ids.permits.as_ref()
            && self.spares_left > 0
        {
            if permits.try_acquire().map(SemaphorePermit::forget).is_ok() {
                return true;
            }
            let Some(spare) = self.ids.spare.get_or_init(RequestIds::for_client).clone() else { break };
            self.ids = spare;
            self.spares_left -= 1;
        }
        false
    }

    /// Generates an id at once, for a session's write that its Channel does not carry.
    pub(crate) fn begin_in_session(ids: &Arc<RequestIds>) -> (RequestIdGuard, RequestId) {
        let (sequence, acknowledged_through) = ids.window.lock().begin();
        let guard = RequestIdGuard { ids: Arc::clone(ids), sequence, maybe_applied: false, spares_left: 0 };
        (guard, RequestId { client_id: Bytes::new(), sequence, acknowledged_through })
    }

    /// Whether the id is generated.
    pub(crate) fn has_id(&self) -> bool {
        self.sequence > 0
    }

    /// Adds the id to the operation, unless an earlier attempt has added it. If the window has no space, returns false,
    /// and wakes `waker` when there is space.
    pub(crate) fn try_add_to(&mut self, operation: &mut WireOperation, waker: &Waker) -> bool {
        if !self.has_id() {
            if !self.take_permit_or_move_on() && !self.ids.try_take_permit(waker) {
                return false;
            }
            self.generate(operation);
        }
        true
    }

    /// Does the same as [`RequestIdGuard::try_add_to`], but waits until the window has space.
    pub(crate) async fn add_to(&mut self, operation: &mut WireOperation) {
        if !self.has_id() {
            if !self.take_permit_or_move_on()
                && let Some(permits) = &self.ids.permits
            {
                permits.acquire().await.expect("the semaphore is never closed").forget();
            }
            self.generate(operation);
        }
    }

    /// Records a failed attempt, after which the caller may send the write again. If no attempt was applied, returns
    /// the id, to be dropped: other writes then do not wait for the caller. The next attempt generates a new id.
    pub(crate) fn record_failure(&mut self, maybe_applied: bool) -> Option<RequestIdGuard> {
        self.maybe_applied |= maybe_applied;
        // Within a session, writes do not wait for the ids of others.
        if self.maybe_applied || !self.has_id() || self.ids.permits.is_none() {
            return None;
        }
        let next = RequestIdGuard { ids: Arc::clone(&self.ids), sequence: 0, ..*self };
        Some(std::mem::replace(self, next))
    }

    fn generate(&mut self, operation: &mut WireOperation) {
        let (sequence, acknowledged_through) = self.ids.window.lock().begin();
        self.sequence = sequence;
        let id = v1::RequestId { client_id: self.ids.client_id.clone(), sequence, acknowledged_through };
        if let Some(options) = operation::options_mut(operation) {
            options.get_or_insert_default().request_id = Some(id);
        }
    }
}

impl Drop for RequestIdGuard {
    fn drop(&mut self) {
        if self.has_id() {
            self.ids.finish(self.sequence);
        } else {
            // The write may have been cancelled in `add_to`, when a permit was already reserved for it. That permit is
            // free again.
            self.ids.wake_channels();
        }
    }
}

/// The writes from the oldest unfinished one on. Sequence numbers begin at 1. `finished[i]` belongs to the sequence
/// number `acknowledged_through + 1 + i`, and `finished[0]` is false.
#[derive(Debug, Default)]
struct Window {
    acknowledged_through: u64,
    finished: VecDeque<bool>,
}

impl Window {
    /// Adds a write. Returns its sequence number, and the one up to which all writes are finished.
    fn begin(&mut self) -> (u64, u64) {
        self.finished.push_back(false);
        (self.acknowledged_through + self.finished.len() as u64, self.acknowledged_through)
    }

    /// Marks a write as finished. Returns the number of writes that left the window.
    fn finish(&mut self, sequence: u64) -> usize {
        let Some(index) = sequence.checked_sub(self.acknowledged_through + 1) else { return 0 };
        let index = usize::try_from(index).expect("a window fits into memory");
        self.finished[index] = true;
        let before = self.finished.len();
        while self.finished.front() == Some(&true) {
            self.finished.pop_front();
            self.acknowledged_through += 1;
        }
        before - self.finished.len()
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;

    /// Generates the id of a new write; `None` if the window has no space.
    fn begin(ids: &Arc<RequestIds>) -> Option<(RequestIdGuard, v1::RequestId)> {
        let mut guard = RequestIdGuard::new(ids);
        let mut operation = WireOperation::Delete(v1::DeleteRequest::default());
        if !guard.try_add_to(&mut operation, Waker::noop()) {
            return None;
        }
        let options = operation::options_mut(&mut operation).and_then(Option::take);
        Some((guard, options.and_then(|options| options.request_id).expect("the operation has the id")))
    }

    #[test]
    fn acknowledges_up_to_the_oldest_unfinished_write() {
        let mut window = Window::default();
        assert_eq!(window.begin(), (1, 0));
        assert_eq!(window.begin(), (2, 0));
        assert_eq!(window.begin(), (3, 0));
        window.finish(2);
        assert_eq!(window.begin(), (4, 0), "write 1 is in flight");
        window.finish(1);
        assert_eq!(window.begin(), (5, 2));
        window.finish(5);
        window.finish(4);
        window.finish(3);
        assert_eq!(window.begin(), (6, 5));
    }

    #[test]
    fn write_is_finished_when_its_guard_is_dropped() {
        let ids = RequestIds::for_session();
        let first = begin(&ids);
        let second = begin(&ids);
        drop(first);
        let (third, id) = begin(&ids).expect("the window of a session has no limit");
        assert_eq!((id.sequence, id.acknowledged_through), (3, 1));
        drop((second, third));
        assert_eq!((ids.last_sequence(), ids.finished_through()), (3, 3));
    }

    #[test]
    fn write_can_be_finished_before_its_guard_is_dropped() {
        let ids = RequestIds::for_session();
        let first = begin(&ids);
        let second = begin(&ids);
        let third = begin(&ids);
        drop(second);
        ids.finish_through(2);
        assert_eq!(ids.finished_through(), 2);
        drop(first);
        assert_eq!(ids.finished_through(), 2);
        drop(third);
        assert_eq!(ids.finished_through(), 3);
    }

    #[tokio::test]
    async fn window_blocks_while_the_oldest_write_is_unfinished() {
        let ids = RequestIds::for_client().expect("the system has randomness");
        let oldest = begin(&ids);
        // These writes are finished at once, because their guards are dropped. But they stay in the window until the
        // oldest write is finished.
        for _ in 1..WINDOW_MAX {
            assert!(begin(&ids).is_some());
        }
        assert!(begin(&ids).is_none());
        let mut operation = WireOperation::Delete(v1::DeleteRequest::default());
        let mut unary = RequestIdGuard::new(&ids);
        let mut waiting = Box::pin(unary.add_to(&mut operation));
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(oldest);
        waiting.await;
        let (_, next) = begin(&ids).expect("the window has space");
        assert_eq!((next.sequence, next.acknowledged_through), (258, 256));
    }

    #[test]
    fn write_with_spares_passes_a_full_window_and_keeps_its_id() {
        let ids = RequestIds::for_client().unwrap();
        let full: Vec<_> = (0..WINDOW_MAX).map(|_| begin(&ids)).collect();
        let mut guard = RequestIdGuard::with_spares(&ids);
        let mut operation = WireOperation::Delete(v1::DeleteRequest::default());
        assert!(guard.try_add_to(&mut operation, Waker::noop()) && guard.ids.client_id != ids.client_id);
        let first = operation.clone();
        drop((full, guard.record_failure(true)));
        assert!(guard.try_add_to(&mut operation, Waker::noop()) && operation == first);
    }

    #[test]
    fn permit_of_a_cancelled_unary_write_wakes_channels() {
        let ids = RequestIds::for_client().expect("the system has randomness");
        let oldest = begin(&ids);
        let _others: Vec<_> = (1..WINDOW_MAX).map(|_| begin(&ids)).collect();
        let mut of_unary = WireOperation::Delete(v1::DeleteRequest::default());
        let mut of_channel = of_unary.clone();
        let mut unary = RequestIdGuard::new(&ids);
        let mut waiting = Box::pin(unary.add_to(&mut of_unary));
        assert!(waiting.as_mut().now_or_never().is_none());
        drop(oldest);
        let mut channel = RequestIdGuard::new(&ids);
        assert!(!channel.try_add_to(&mut of_channel, Waker::noop()), "the permit is reserved for the unary write");
        drop(waiting);
        drop(unary);
        assert!(ids.waiting_channels.lock().is_empty(), "the Channel was woken");
        assert!(channel.try_add_to(&mut of_channel, Waker::noop()));
    }
}
