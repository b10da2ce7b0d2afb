//! `Outbound`: the queue of messages from the driver to the task of a call.
//!
//! The task reports to the driver what it receives, and the end of the call. Both the driver and the task can end the
//! queue, and its lock decides which of them is first. After the driver has closed the queue, the task reports nothing
//! more. After the task has reported the end, further messages of the driver are dropped.

use std::task::{Context, Waker};

use quorate_sync::Mutex;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Open,
    /// Closed by the driver. Queued messages are still sent.
    Closing,
    /// The queue is full.
    Overflowing,
    /// Ended by the task of the call.
    Ended,
}

#[derive(Debug)]
pub(super) struct Outbound<M> {
    state: Mutex<State<M>>,
}

#[derive(Debug)]
struct State<M> {
    phase: Phase,
    messages: Vec<M>,
    /// Bytes of the messages that were queued by [`Outbound::push`].
    bytes: usize,
    task: Option<Waker>,
}

impl<M> Default for Outbound<M> {
    fn default() -> Self {
        Outbound { state: Mutex::new(State { phase: Phase::Open, messages: Vec::new(), bytes: 0, task: None }) }
    }
}

impl<M> Outbound<M> {
    /// Adds a message. If more than `bytes_max` bytes would then be queued or unsent, the queue overflows instead.
    /// `unsent` is the number of bytes that were taken from the queue, but not sent. Returns the task to wake.
    #[must_use]
    pub(super) fn push(&self, message: M, bytes: usize, unsent: usize, bytes_max: usize) -> Option<Waker> {
        let mut state = self.state.lock();
        if state.phase != Phase::Open {
            return None;
        }
        if state.bytes + bytes + unsent > bytes_max {
            state.phase = Phase::Overflowing;
        } else {
            state.messages.push(message);
            state.bytes += bytes;
        }
        state.task.take()
    }

    /// Replaces all queued messages. Returns the task to wake.
    #[must_use]
    pub(super) fn replace(&self, message: M) -> Option<Waker> {
        let mut state = self.state.lock();
        state.messages.clear();
        state.bytes = 0;
        if state.phase == Phase::Open {
            state.messages.push(message);
        }
        state.task.take()
    }

    /// Removes all queued messages.
    pub(super) fn clear(&self) {
        let mut state = self.state.lock();
        state.messages.clear();
        state.bytes = 0;
    }

    /// Closes the queue, after which the task reports nothing more. Returns the task to wake.
    #[must_use]
    pub(super) fn close(&self) -> Option<Waker> {
        let mut state = self.state.lock();
        if matches!(state.phase, Phase::Open | Phase::Overflowing) {
            state.phase = Phase::Closing;
        }
        state.task.take()
    }

    /// Moves all messages to `into`, which must be empty, and registers the task to be woken for further ones.
    pub(super) fn take(&self, cx: &Context<'_>, into: &mut Vec<M>) -> Phase {
        let mut state = self.state.lock();
        std::mem::swap(&mut state.messages, into);
        state.bytes = 0;
        self.register_waker(&mut state, cx);
        state.phase
    }

    /// Returns the phase, and registers the task to be woken when it changes or messages arrive.
    pub(super) fn phase(&self, cx: &Context<'_>) -> Phase {
        let mut state = self.state.lock();
        self.register_waker(&mut state, cx);
        state.phase
    }

    fn register_waker(&self, state: &mut State<M>, cx: &Context<'_>) {
        match &mut state.task {
            Some(task) => task.clone_from(cx.waker()),
            task => *task = Some(cx.waker().clone()),
        }
    }

    /// Runs `report` if the queue is open.
    pub(super) fn report(&self, report: impl FnOnce()) {
        let state = self.state.lock();
        if state.phase == Phase::Open {
            report();
        }
    }

    /// Ends the queue, and runs `report` unless the driver has closed it.
    pub(super) fn end(&self, report: impl FnOnce()) {
        let mut state = self.state.lock();
        if matches!(state.phase, Phase::Open | Phase::Overflowing) {
            report();
        }
        state.phase = Phase::Ended;
        state.messages = Vec::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn take(outbound: &Outbound<u32>) -> (Phase, Vec<u32>) {
        let mut messages = vec![];
        let phase = outbound.take(&Context::from_waker(Waker::noop()), &mut messages);
        (phase, messages)
    }

    #[test]
    fn takes_messages_in_order_and_wakes_task_once() {
        let outbound = Outbound::default();
        assert!(outbound.push(1, 10, 0, 100).is_none(), "no task waits yet");
        assert_eq!(take(&outbound), (Phase::Open, vec![1]));
        assert!(outbound.push(2, 10, 0, 100).is_some());
        assert!(outbound.push(3, 10, 0, 100).is_none());
        assert_eq!(take(&outbound), (Phase::Open, vec![2, 3]));
        let _ = outbound.replace(4);
        let _ = outbound.replace(5);
        assert_eq!(take(&outbound), (Phase::Open, vec![5]));
        let _ = outbound.replace(6);
        outbound.clear();
        assert_eq!(take(&outbound), (Phase::Open, vec![]));
    }

    #[test]
    fn overflows_with_too_many_queued_and_unsent_bytes() {
        let outbound = Outbound::default();
        let _ = outbound.push(1, 60, 0, 100);
        let _ = outbound.push(2, 40, 0, 100);
        assert_eq!(take(&outbound), (Phase::Open, vec![1, 2]));
        let _ = outbound.push(3, 1, 100, 100);
        assert_eq!(take(&outbound), (Phase::Overflowing, vec![]));
        let _ = outbound.push(4, 1, 0, 100);
        assert_eq!(take(&outbound), (Phase::Overflowing, vec![]));
    }

    #[test]
    fn reports_end_once_and_never_after_close() {
        let check = |close: bool, expected: u32| {
            let outbound = Outbound::<u32>::default();
            let mut reports = 0;
            outbound.report(|| reports += 1);
            let _ = outbound.push(1, 1, 0, 100);
            if close {
                let _ = outbound.close();
                assert_eq!(take(&outbound), (Phase::Closing, vec![1]));
            }
            outbound.report(|| reports += 10);
            outbound.end(|| reports += 100);
            outbound.end(|| reports += 1_000);
            outbound.report(|| reports += 10_000);
            assert_eq!(reports, expected);
        };
        check(false, 111);
        check(true, 1);
    }
}
