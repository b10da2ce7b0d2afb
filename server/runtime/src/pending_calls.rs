//! `PendingCalls`: unary calls that wait for their [`Answer`]. All of them share one outbox.
//!
//! A call uses a slot in a table instead of its own channel. The slot's key, which is never reused, is the tag of the
//! call's request. So the reply to a dropped call is discarded.

use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;
use quorate_replica::Delivery;
use quorate_types::{Code, Error, Response, Tag, Zxid};
use slotmap::{DefaultKey, Key, KeyData, SlotMap};

#[derive(Default)]
pub(crate) struct PendingCalls {
    calls: Mutex<SlotMap<DefaultKey, Call>>,
}

struct Call {
    deadline_ms: u64,
    state: State,
}

enum State {
    Waiting(Option<Waker>),
    Answered(Answer),
    /// The answer was taken.
    Taken,
}

/// A pending call. Dropping the ticket removes the call.
pub(crate) struct Ticket<'a> {
    calls: &'a PendingCalls,
    key: DefaultKey,
}

impl PendingCalls {
    /// Registers a call, whose answer is due at `deadline_ms`.
    pub(crate) fn begin(&self, deadline_ms: u64) -> Ticket<'_> {
        let key = self.calls.lock().insert(Call { deadline_ms, state: State::Waiting(None) });
        Ticket { calls: self, key }
    }

    /// Delivers replies to their calls.
    pub(crate) fn deliver(&self, deliveries: impl Iterator<Item = Delivery>) {
        for delivery in deliveries {
            // Unary calls receive only replies.
            let Delivery::Reply { tag, zxid, response } = delivery else { continue };
            let key = DefaultKey::from(KeyData::from_ffi(tag.0));
            let mut calls = self.calls.lock();
            let waker = calls.get_mut(key).and_then(|call| call.answer(Answer { zxid, response }));
            drop(calls);
            if let Some(waker) = waker {
                waker.wake();
            }
        }
    }

    /// Answers the calls whose deadline has passed. Those in `unbegun` have had no effect.
    pub(crate) fn expire(&self, unbegun: &[Tag], now_ms: u64) {
        let error = || Error::new(Code::DeadlineExceeded, "the deadline has passed");
        let refusal = |tag: &Tag| Delivery::Reply { tag: *tag, zxid: Zxid::ZERO, response: Err(error()) };
        self.deliver(unbegun.iter().map(refusal));
        self.fail(|call| call.deadline_ms <= now_ms, || error().with_maybe_applied(true));
    }

    /// Fails all calls, because the server stops.
    pub(crate) fn fail_all(&self) {
        let detail = "the server has stopped";
        self.fail(|_| true, || Error::new(Code::Unavailable, detail).with_maybe_applied(true));
    }

    /// Fails the waiting calls that match `matches`.
    fn fail(&self, matches: impl Fn(&Call) -> bool, error: impl Fn() -> Error) {
        let mut calls = self.calls.lock();
        let failed = calls.values_mut().filter(|call| matches(call));
        let answer = || Answer { zxid: Zxid::ZERO, response: Err(error()) };
        let wakers: Vec<Waker> = failed.filter_map(|call| call.answer(answer())).collect();
        drop(calls);
        wakers.into_iter().for_each(Waker::wake);
    }

    /// Whether a call still waits for its reply.
    pub(crate) fn contains(&self, tag: Tag) -> bool {
        self.calls.lock().contains_key(DefaultKey::from(KeyData::from_ffi(tag.0)))
    }

    pub(crate) fn len(&self) -> usize {
        self.calls.lock().len()
    }
}

impl Call {
    /// Stores the first answer. Returns the task to wake.
    fn answer(&mut self, answer: Answer) -> Option<Waker> {
        let State::Waiting(waker) = &mut self.state else { return None };
        let waker = waker.take();
        self.state = State::Answered(answer);
        waker
    }
}

impl Ticket<'_> {
    /// Tag that the reply must have.
    pub(crate) fn tag(&self) -> Tag {
        Tag(self.key.data().as_ffi())
    }

    /// Returns the answer. Must not be polled again afterwards.
    pub(crate) fn poll(&self, cx: &mut Context<'_>) -> Poll<Answer> {
        let mut calls = self.calls.calls.lock();
        let state = &mut calls[self.key].state;
        match state {
            State::Waiting(Some(waker)) => waker.clone_from(cx.waker()),
            State::Waiting(waker) => *waker = Some(cx.waker().clone()),
            state => match std::mem::replace(state, State::Taken) {
                State::Answered(answer) => return Poll::Ready(answer),
                State::Taken | State::Waiting(_) => panic!("call {:?} polled after its answer", self.key),
            },
        }
        Poll::Pending
    }
}

impl Drop for Ticket<'_> {
    fn drop(&mut self) {
        let call = self.calls.calls.lock().remove(self.key);
        // Dropped outside of the lock, because a waker may run arbitrary code.
        drop(call);
    }
}

/// The reply to a unary call.
#[derive(Clone, Debug, PartialEq)]
pub struct Answer {
    /// Zxid of the txn of a write, or of the state that a read saw. Zero if the request did not reach the replica.
    pub zxid: Zxid,
    pub response: Response,
}

impl Answer {
    pub(super) fn shutting_down() -> Answer {
        Answer { zxid: Zxid::ZERO, response: Err(Error::new(Code::Unavailable, "the server is shutting down")) }
    }
}
