//! `State`: the calls of one Channel, as a state machine without I/O or timers.
//!
//! A call is first queued, then sent, then done. When the stream breaks, sent calls are queued again in their order if
//! repeating them is harmless, and fail otherwise. Those of a gateway always fail, and are then repeated one by one.

use std::collections::VecDeque;
use std::task::Waker;
use std::time::Duration;

use prost::Message as _;
use quorate_proto::v1;
use slotmap::{DefaultKey, Key, KeyData, SlotMap};
use tokio::time::Instant;

use super::batch::Batch;
use crate::connection::Unrepeatable;
use crate::core::request_ids::RequestIdGuard;
use crate::credentials::token::Token;
use crate::dispatch::operation::{WireOperation, WireReply, is_large, require_min_zxid, state_doubt};
use crate::dispatch::request::{FailedAttempt, Request, after_doubt, no_reply_error};
use crate::{Error, Reason};

/// Only a single operation makes a message longer, because a server that is short of memory lets such a message wait.
/// It also keeps a message below the servers' limit of 4,096 operations.
const BATCH_BYTES_MAX: usize = 16 * 1024;

/// More than what an operation gets when it is sent: its ids, its timeout and a zxid.
const ENVELOPE_BYTES: usize = 256;

/// Number of calls for which an idle Channel keeps its memory.
const IDLE_CAPACITY: usize = 4_096;

/// Minimum time between two searches for expired calls, divided by the number of calls. A search looks at all calls
/// under the state's lock, so searches must be rare while very many calls wait.
const EXPIRY_INTERVAL_PER_CALL: Duration = Duration::from_nanos(500);

/// Key of a call in the slot map, and its id on the wire. Keys are not reused while replies are pending, so a late
/// reply finds no other call.
pub(super) type CallId = DefaultKey;

/// Whether the server may leave this operation unread, and with it the rest of its stream.
pub(crate) fn may_wait_for_room(operation: &WireOperation) -> bool {
    operation.encoded_len() + ENVELOPE_BYTES > BATCH_BYTES_MAX
}

/// Whether this is the request by which the client keeps the attached session alive. At most one is in flight. It
/// overtakes waiting calls and does not count as a call in flight: under load, calls can wait for longer than the
/// session's timeout.
pub(super) fn is_keep_alive(operation: &WireOperation) -> bool {
    matches!(operation, WireOperation::KeepAlive(request) if request.session.is_none())
}

#[derive(Debug)]
struct Call {
    operation: WireOperation,
    is_write: bool,
    is_repeatable: bool,
    deadline: Instant,
    began: Option<Instant>,
    /// Of the last attempt.
    sent_at: Option<Instant>,
    /// Position in the order of the calls, from 1. A keep-alive request has the number of the call before it.
    call_number: u64,
    /// An earlier attempt was sent, and the stream broke before its reply.
    reply_lost: bool,
    progress: Progress,
    waker: Option<Waker>,
    /// Taken when the outcome is final or the deadline has passed.
    request_id: Option<RequestIdGuard>,
}

impl Call {
    /// Whether the call counts towards [`State::in_flight`].
    fn is_in_flight(&self) -> bool {
        matches!(self.progress, Progress::Sent) && !is_keep_alive(&self.operation)
    }
}

#[derive(Debug)]
enum Progress {
    Queued,
    Sent,
    /// The zxid of the reply and the reply, or the error of the call.
    Done(Result<(u64, WireReply), Error>),
}

#[derive(Debug, Default)]
pub(super) struct State {
    calls: SlotMap<CallId, Call>,
    /// Calls to send, in order. Cancelled calls are skipped.
    queue: VecDeque<CallId>,
    /// Number of calls that were sent and are not done, without keep-alive requests.
    in_flight: usize,
    /// Maximum of `in_flight`. Further calls stay in the queue.
    in_flight_max: usize,
    /// Whether the calls come from unrelated callers, any of which may have caused the end of a stream.
    pub(super) has_independent_calls: bool,
    last_call_number: u64,
    /// Number of the present stream; older streams end.
    stream: u64,
    /// Newest zxid that the server sent on the present stream. Its state never becomes older than that.
    stream_zxid: u64,
    /// Token to send on the present stream, which began with an older one.
    newer_token: Option<Token>,
    /// Why the server did not open the last stream, or could not serve on it.
    refusal: Option<Error>,
    /// Number of replies that the server owes on the present stream, including those to cancelled calls.
    pending_replies: usize,
    /// Time of the server's last message, or of the first request after it; `None` while no reply is pending.
    last_activity: Option<Instant>,
    /// Whether the present stream takes no more calls, and ends when it has all replies.
    is_draining: bool,
    /// Present if an unrepeatable write was sent since the server's last message.
    unrepeatable: Option<Unrepeatable>,
    /// Waker of the outgoing stream while it can send nothing. Used when that may have changed or the stream must end.
    sender: Option<Waker>,
    /// Error of all present and future calls; `None` while the Channel is open.
    closed: Option<Error>,
    /// Time at which the timeout task next searches for expired calls.
    next_expiry: Option<Instant>,
}

/// Actions to run after the lock is released.
#[derive(Debug, Default)]
pub(super) struct Deferred {
    pub(super) wakers: Vec<Waker>,
    /// Request ids that no other attempt needs, to be dropped.
    pub(super) finished_ids: Vec<RequestIdGuard>,
}

impl Deferred {
    fn finish(&mut self, call: &mut Call, outcome: Result<(u64, WireReply), Error>) {
        if let Err(error) = &outcome
            && error.reason().allows_another_attempt()
        {
            let unused = call.request_id.as_mut().and_then(|id| id.record_failure(error.maybe_applied()));
            self.finished_ids.extend(unused);
        } else {
            self.finished_ids.extend(call.request_id.take());
        }
        call.progress = Progress::Done(outcome);
        self.wakers.extend(call.waker.take());
    }

    /// Fails a call for which no reply has arrived. The outcome of a write that was sent is then unknown.
    fn fail(&mut self, call: &mut Call, error: Error) {
        let was_sent = call.reply_lost || matches!(call.progress, Progress::Sent);
        let error = if call.is_write && was_sent { error.of_unanswered_write() } else { error };
        self.finish(call, Err(error));
    }
}

impl State {
    pub(super) fn new(in_flight_max: usize) -> State {
        State { in_flight_max, ..State::default() }
    }

    /// Queues a call. The second value is true if the call's deadline is before the next search for expired calls.
    pub(super) fn enqueue(
        &mut self,
        request: Request,
        waker: Waker,
        deferred: &mut Deferred,
    ) -> Result<(CallId, bool), Error> {
        let Request { operation, is_write, is_repeatable, deadline, began, request_id } = request;
        if let Some(error) = &self.closed {
            deferred.finished_ids.extend(request_id);
            return Err(error.clone());
        }
        let is_keep_alive = is_keep_alive(&operation);
        // A write with a request id was sent before. The queued writes may be waiting for it: if the window of request
        // ids is full, they get no id until the oldest write is finished.
        let is_urgent = is_keep_alive || request_id.as_ref().is_some_and(RequestIdGuard::has_id);
        self.last_call_number += u64::from(!is_keep_alive);
        let id = self.calls.insert(Call {
            operation,
            is_write,
            is_repeatable,
            deadline,
            began,
            call_number: self.last_call_number,
            sent_at: None,
            reply_lost: false,
            progress: Progress::Queued,
            waker: Some(waker),
            request_id,
        });
        if is_urgent {
            self.queue.push_front(id);
        } else {
            self.queue.push_back(id);
        }
        deferred.wakers.extend(self.sender.take());
        let deadline_changed = self.next_expiry.is_none_or(|next| deadline < next);
        if deadline_changed {
            self.next_expiry = Some(deadline);
        }
        Ok((id, deadline_changed))
    }

    /// Takes the outcome of a call, or registers the waker if there is none yet.
    pub(super) fn poll(&mut self, id: CallId, waker: &Waker) -> Option<Result<(u64, WireReply), FailedAttempt>> {
        let call = self.calls.get_mut(id).expect("a call stays until its outcome is taken");
        if !matches!(call.progress, Progress::Done(_)) {
            match &mut call.waker {
                Some(registered) => registered.clone_from(waker),
                unregistered => *unregistered = Some(waker.clone()),
            }
            return None;
        }
        let call = self.calls.remove(id)?;
        self.release_memory();
        let Progress::Done(outcome) = call.progress else { return None };
        let operation = Some(call.operation);
        let call_number = call.call_number;
        let request_id = call.request_id;
        Some(outcome.map_err(|error| FailedAttempt { error, operation, call_number, request_id }))
    }

    /// Removes a call whose caller no longer waits.
    pub(super) fn cancel(&mut self, id: CallId, deferred: &mut Deferred) {
        if let Some(call) = self.calls.remove(id) {
            self.in_flight -= usize::from(call.is_in_flight());
            // Also after the cancellation of a queued write: calls behind it may have waited only because this write
            // needed a request id.
            self.wake_sender(deferred);
            deferred.finished_ids.extend(call.request_id);
        }
        // Cancelled calls leave their ids in the queue. Remove them before they pile up while there is no connection.
        if self.queue.len() > 2 * self.calls.len() + 64 {
            self.queue.retain(|id| self.calls.contains_key(*id));
        }
        self.release_memory();
    }

    /// Releases the memory of an idle Channel that has had many calls. Does nothing while replies are pending: the new
    /// slot map uses the same keys again, so a late reply could find another call.
    fn release_memory(&mut self) {
        if self.calls.is_empty() && self.pending_replies == 0 && self.calls.capacity() > IDLE_CAPACITY {
            self.calls = SlotMap::new();
            self.queue = VecDeque::new();
        }
    }

    pub(super) fn last_call_number(&self) -> u64 {
        self.last_call_number
    }

    /// Whether a call is queued. Removes cancelled calls from the head of the queue.
    pub(super) fn has_queued_calls(&mut self) -> bool {
        while let Some(id) = self.queue.front() {
            if self.calls.get(*id).is_some_and(|call| matches!(call.progress, Progress::Queued)) {
                return true;
            }
            self.queue.pop_front();
        }
        false
    }

    /// Starts a new stream and returns its number; older streams end.
    pub(super) fn begin_stream(&mut self, deferred: &mut Deferred) -> u64 {
        self.stream += 1;
        self.stream_zxid = 0;
        self.newer_token = None;
        self.pending_replies = 0;
        self.last_activity = None;
        self.is_draining = false;
        self.unrepeatable = None;
        deferred.wakers.extend(self.sender.take());
        self.stream
    }

    /// Lets further calls wait for the next stream. Keep-alive requests do not wait.
    pub(super) fn drain(&mut self) {
        self.is_draining = true;
    }

    pub(super) fn is_drained(&self) -> bool {
        self.is_draining && self.pending_replies == 0
    }

    /// Number of calls that were sent and are not done, without keep-alive requests.
    pub(super) fn in_flight(&self) -> usize {
        self.in_flight
    }

    /// Whether a stream has to end.
    pub(super) fn is_stale(&self, stream: u64) -> bool {
        self.closed.is_some() || self.stream != stream
    }

    /// Sends a newer token on the present stream.
    pub(super) fn renew_token(&mut self, token: Token, deferred: &mut Deferred) {
        self.newer_token = Some(token);
        deferred.wakers.extend(self.sender.take());
    }

    pub(super) fn take_newer_token(&mut self) -> Option<Token> {
        self.newer_token.take()
    }

    /// Stores why the server did not open the present stream; `None` if it did.
    pub(super) fn set_refusal(&mut self, refusal: Option<Error>) {
        self.refusal = refusal;
    }

    /// Registers the waker of the outgoing stream.
    pub(super) fn park_sender(&mut self, waker: &Waker) {
        self.sender = Some(waker.clone());
    }

    /// Wakes the outgoing stream if calls are queued. They may have waited for another call to finish.
    fn wake_sender(&mut self, deferred: &mut Deferred) {
        if !self.queue.is_empty() {
            deferred.wakers.extend(self.sender.take());
        }
    }

    /// Appends queued calls to `message`, up to the bounds of a message and the maximum of calls in flight. Reads wait
    /// until the server has applied `min_zxid`. If the window of request ids has no space for the next write, stops
    /// there, and `waker` is woken when the window has space. Returns whether it has appended an unrepeatable write.
    pub(super) fn fill_batch(
        &mut self,
        now: Instant,
        min_zxid: Option<v1::ZxidBound>,
        waker: &Waker,
        message: &mut Batch,
    ) -> bool {
        let mut operations = 0;
        let mut has_unrepeatable = false;
        let bytes_max = BATCH_BYTES_MAX.saturating_sub(message.request.encoded_len() + ENVELOPE_BYTES);
        while let Some(id) = self.queue.pop_front() {
            let Some(call) = self.calls.get_mut(id).filter(|call| matches!(call.progress, Progress::Queued)) else {
                continue;
            };
            state_doubt(&mut call.operation, call.began, call.reply_lost);
            let is_full = !message.is_empty() && message.operation_bytes() + call.operation.encoded_len() > bytes_max;
            let takes_no_call = self.in_flight >= self.in_flight_max || self.is_draining;
            if is_full || takes_no_call && !is_keep_alive(&call.operation) {
                self.queue.push_front(id);
                break;
            }
            if let Some(request_id) = &mut call.request_id
                && !request_id.try_add_to(&mut call.operation, waker)
            {
                self.queue.push_front(id);
                break;
            }
            call.progress = Progress::Sent;
            call.sent_at = Some(now);
            self.in_flight += usize::from(call.is_in_flight());
            operations += 1;
            has_unrepeatable |= !call.is_repeatable;
            if !call.is_write {
                require_min_zxid(&mut call.operation, min_zxid);
            }
            let remaining_ms = call.deadline.saturating_duration_since(now).as_millis();
            // At least 1 ms: 0 means no timeout.
            let timeout_ms = u32::try_from(remaining_ms).unwrap_or(u32::MAX).max(1);
            // The message takes the operation by value, and the call gets it back for another attempt.
            let taken = std::mem::replace(&mut call.operation, PLACEHOLDER);
            let operation = v1::ChannelOperation { id: id.data().as_ffi(), timeout_ms, operation: Some(taken) };
            message.push(&operation);
            call.operation = operation.operation.unwrap_or(PLACEHOLDER);
            // A large message can wait for the server's memory, and the keep-alive must not wait with it.
            if is_keep_alive(&call.operation) {
                break;
            }
        }
        if operations > 0 {
            self.pending_replies += operations;
            self.last_activity.get_or_insert(now);
        }
        has_unrepeatable
    }

    /// Keeps this until the server's next message, or the end of the stream.
    pub(super) fn hold(&mut self, unrepeatable: Unrepeatable) {
        self.unrepeatable = Some(unrepeatable);
    }

    pub(super) fn stream_zxid(&self) -> u64 {
        self.stream_zxid
    }

    /// Records that a message with this zxid in its header was received, after its replies were processed.
    pub(super) fn record_message(&mut self, now: Instant, zxid: u64) {
        self.stream_zxid = self.stream_zxid.max(zxid);
        self.unrepeatable = None;
        self.last_activity = (self.pending_replies > 0).then_some(now);
    }

    /// Returns the time of the last activity (`None` while no reply is pending), and whether an unrepeatable write is
    /// in flight.
    pub(super) fn activity(&self) -> (Option<Instant>, bool) {
        let is_unrepeatable = |call: &Call| !call.is_repeatable && matches!(call.progress, Progress::Sent);
        (self.last_activity, self.calls.values().any(is_unrepeatable))
    }

    /// Whether a large write is in flight whose earlier attempt had no reply.
    pub(super) fn repeats_large_write(&self) -> bool {
        self.calls.values().any(|call| call.reply_lost && call.is_in_flight() && is_large(&call.operation))
    }

    /// Wakes all callers that wait for a reply.
    pub(super) fn wake_all(&mut self, deferred: &mut Deferred) {
        deferred.wakers.extend(self.calls.iter_mut().filter_map(|(_, call)| call.waker.take()));
    }

    /// Whether the call with this id on the wire is a keep-alive request.
    pub(super) fn is_keep_alive(&self, id: u64) -> bool {
        self.calls.get(KeyData::from_ffi(id).into()).is_some_and(|call| is_keep_alive(&call.operation))
    }

    /// Processes a reply.
    pub(super) fn complete(&mut self, reply: v1::ChannelReply, deferred: &mut Deferred) {
        let outcome = match reply.result {
            Some(WireReply::Error(error)) => Err(Error::from(error).at_zxid(reply.zxid)),
            Some(result) => Ok((reply.zxid, result)),
            None => Err(Error::unexpected_reply()),
        };
        self.complete_with(reply.id, outcome, deferred);
    }

    /// Returns when the call with this id on the wire was sent, unless it was cancelled.
    pub(super) fn sent_at(&self, id: u64) -> Option<Instant> {
        self.calls.get(KeyData::from_ffi(id).into())?.sent_at
    }

    /// Processes the server's answer to the call with this id on the wire.
    pub(super) fn complete_with(&mut self, id: u64, outcome: Result<(u64, WireReply), Error>, deferred: &mut Deferred) {
        self.pending_replies = self.pending_replies.saturating_sub(1);
        let call = self.calls.get_mut(KeyData::from_ffi(id).into());
        let Some(call) = call.filter(|call| matches!(call.progress, Progress::Sent)) else { return };
        self.in_flight -= usize::from(call.is_in_flight());
        let outcome = match (call.is_write, call.reply_lost) {
            (false, _) => outcome,
            (true, false) => outcome.map_err(Error::of_sent_write),
            (true, true) => after_doubt(outcome),
        };
        deferred.finish(call, outcome);
        self.wake_sender(deferred);
    }

    /// Ends the present stream. The calls that were sent on it are queued again, or fail. If the error states that the
    /// server applied none of these calls, they count as never sent.
    pub(super) fn end_stream(&mut self, error: &Error, deferred: &mut Deferred) {
        self.stream += 1;
        self.in_flight = 0;
        deferred.wakers.extend(self.sender.take());
        let mut requeued = Vec::new();
        for (id, call) in self.calls.iter_mut().filter(|(_, call)| matches!(call.progress, Progress::Sent)) {
            if call.is_repeatable && !self.has_independent_calls || error.states_not_applied() {
                call.progress = Progress::Queued;
                call.reply_lost |= !error.states_not_applied();
                // A keep-alive request goes first: it must not wait for the writes again.
                requeued.push((if is_keep_alive(&call.operation) { 0 } else { call.call_number }, id));
            } else {
                deferred.fail(call, Error::new(Reason::ConnectionLost, error.message()));
            }
        }
        requeued.sort_unstable_by_key(|(call_number, _)| std::cmp::Reverse(*call_number));
        for (_, id) in requeued {
            self.queue.push_front(id);
        }
    }

    /// Ends the present stream, which the server has refused with this error. The queued calls fail if the error is
    /// permanent.
    pub(super) fn end_refused_stream(&mut self, error: &Error, deferred: &mut Deferred) {
        // Unless the server has refused the caller, independent calls find out one by one whom the error concerns.
        if self.has_independent_calls && !error.is_retryable() && !error.states_not_applied() {
            self.end_stream(error, deferred);
            return self.fail_queued(&Error::new(Reason::ConnectionLost, error.message()), deferred);
        }
        // If a message was too large, the other calls succeed without the longest one.
        let is_resolved = error.reason() == Reason::TooLarge && self.fail_longest(error, deferred);
        self.end_stream(error, deferred);
        if error.reason() == Reason::Unavailable {
            // It says why the calls fail if their deadlines pass before the next stream.
            self.refusal = Some(Error::new(Reason::Unavailable, error.message()));
        }
        if !is_resolved && !error.is_retryable() {
            self.fail_queued(error, deferred);
        }
    }

    /// Fails the longest call that was sent; returns false if there is none. The caller has to end the stream next.
    fn fail_longest(&mut self, error: &Error, deferred: &mut Deferred) -> bool {
        let sent = self.calls.values_mut().filter(|call| matches!(call.progress, Progress::Sent));
        let Some(longest) = sent.max_by_key(|call| call.operation.encoded_len()) else { return false };
        if error.is_foreign() || longest.reply_lost {
            deferred.fail(longest, error.clone());
        } else {
            // The server itself has refused a message, so it would refuse the longest call, too.
            deferred.finish(longest, Err(error.clone()));
        }
        true
    }

    /// Fails all queued calls.
    pub(super) fn fail_queued(&mut self, error: &Error, deferred: &mut Deferred) {
        while let Some(id) = self.queue.pop_front() {
            if let Some(call) = self.calls.get_mut(id).filter(|call| matches!(call.progress, Progress::Queued)) {
                deferred.fail(call, error.clone());
            }
        }
    }

    /// Fails all present and future calls.
    pub(super) fn close(&mut self, error: Error, deferred: &mut Deferred) {
        self.queue.clear();
        for (_, call) in self.calls.iter_mut().filter(|(_, call)| !matches!(call.progress, Progress::Done(_))) {
            deferred.fail(call, error.clone());
        }
        deferred.wakers.extend(self.sender.take());
        self.closed.get_or_insert(error);
    }

    /// Returns the error of all calls; `None` while the Channel is open.
    pub(super) fn closed(&self) -> Option<&Error> {
        self.closed.as_ref()
    }

    /// Returns when [`State::expire`] has to run: at the earliest deadline of a call, or shortly after it.
    pub(super) fn next_expiry(&self) -> Option<Instant> {
        self.next_expiry
    }

    /// Fails calls that timed out, and releases their request ids. `unsent` is the error of calls that were not sent.
    /// If the server has refused the stream, the refusal is the error of all calls.
    pub(super) fn expire(&mut self, now: Instant, unsent: &Error, deferred: &mut Deferred) {
        self.next_expiry = None;
        for (_, call) in self.calls.iter_mut() {
            let error = match call.progress {
                Progress::Done(_) if call.request_id.is_none() => continue,
                _ if call.deadline > now => {
                    self.next_expiry = Some(self.next_expiry.map_or(call.deadline, |next| next.min(call.deadline)));
                    continue;
                }
                Progress::Done(_) => None,
                Progress::Queued => Some(self.refusal.clone().unwrap_or_else(|| unsent.clone())),
                Progress::Sent => Some(self.refusal.clone().unwrap_or_else(no_reply_error)),
            };
            self.in_flight -= usize::from(call.is_in_flight());
            if let Some(error) = error {
                deferred.fail(call, error);
            }
            // The caller has no time for another attempt.
            deferred.finished_ids.extend(call.request_id.take());
        }
        let interval = EXPIRY_INTERVAL_PER_CALL * u32::try_from(self.calls.len()).unwrap_or(u32::MAX);
        self.next_expiry = self.next_expiry.map(|next| next.max(now + interval));
        self.wake_sender(deferred);
    }
}

/// Takes the place of an operation during encoding; never sent.
const PLACEHOLDER: WireOperation = WireOperation::CancelWatch(v1::WatchCancel { watch_id: 0 });

#[cfg(test)]
mod tests;
