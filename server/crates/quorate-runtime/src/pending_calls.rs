//! `PendingCalls`: the unary calls of one thread that wait for their [`Answer`]. All calls share one outbox.
//!
//! A call uses a slot in a table instead of its own channel. The tag of the call's request has the slot's key, which
//! is never reused, and the number of the thread. So the reply to a dropped call is discarded.

use std::task::{Context, Poll, Waker};

use quorate_net::threads::THREADS_MAX;
use quorate_sync::Mutex;
use quorate_types::{Code, Error, Response, Tag, Zxid};
use slotmap::{DefaultKey, Key, KeyData, SlotMap};

/// The lower half of a key is the index of its slot. Its upper bits are free for the number of the thread, which leaves
/// 33 million slots: more calls than fit into memory.
const THREAD_SHIFT: u32 = (THREADS_MAX as u32).leading_zeros();
const THREAD_MASK: u64 = (u32::MAX << THREAD_SHIFT) as u64;

pub(crate) struct PendingCalls {
    thread: usize,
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

/// Returns the number of the thread that has made a call.
pub(crate) fn thread_of(tag: Tag) -> usize {
    ((tag.0 & THREAD_MASK) >> THREAD_SHIFT) as usize
}

fn key_of(tag: Tag) -> DefaultKey {
    KeyData::from_ffi(tag.0 & !THREAD_MASK).into()
}

impl PendingCalls {
    pub(crate) fn new(thread: usize) -> PendingCalls {
        PendingCalls { thread, calls: Mutex::default() }
    }

    /// Registers a call, whose answer is due at `deadline_ms`.
    pub(crate) fn begin(&self, deadline_ms: u64) -> Ticket<'_> {
        let key = self.calls.lock().insert(Call { deadline_ms, state: State::Waiting(None) });
        Ticket { calls: self, key }
    }

    /// Stores the answer to a call. Returns the task to wake.
    pub(crate) fn answer(&self, tag: Tag, answer: Answer) -> Option<Waker> {
        self.calls.lock().get_mut(key_of(tag))?.answer(answer)
    }

    /// Fails the waiting calls whose deadline is not after `due_ms`. Returns the tasks to wake.
    pub(crate) fn fail(&self, due_ms: u64, error: impl Fn() -> Error) -> Vec<Waker> {
        let mut calls = self.calls.lock();
        let failed = calls.values_mut().filter(|call| call.deadline_ms <= due_ms);
        failed.filter_map(|call| call.answer(Answer { zxid: Zxid::ZERO, response: Err(error()) })).collect()
    }

    /// Whether a call still waits for its reply.
    pub(crate) fn contains(&self, tag: Tag) -> bool {
        self.calls.lock().contains_key(key_of(tag))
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
        let key = self.key.data().as_ffi();
        assert!(key & THREAD_MASK == 0, "the key {key:#x} of a call overlaps with {THREAD_MASK:#x}");
        Tag(key | (self.calls.thread as u64) << THREAD_SHIFT)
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
