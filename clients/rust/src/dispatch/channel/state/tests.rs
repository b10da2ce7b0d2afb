//! Tests of the state machine of a Channel.

use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::core::request_ids::RequestIds;

struct Harness {
    state: State,
    ids: Arc<RequestIds>,
    now: Instant,
}

impl Harness {
    fn new() -> Harness {
        Harness::with_limit(usize::MAX)
    }

    /// Returns a harness with this maximum of calls in flight.
    fn with_limit(in_flight_max: usize) -> Harness {
        let ids = RequestIds::for_client().expect("the system has randomness");
        Harness { state: State::new(in_flight_max), ids, now: Instant::now() }
    }

    fn queue_read(&mut self, path: &str, timeout_s: u64) -> CallId {
        let operation = WireOperation::Get(v1::GetRequest { path: path.into(), options: None });
        let deadline = self.now + Duration::from_secs(timeout_s);
        self.queue(Request { operation, is_write: false, is_repeatable: true, deadline, began: None, request_id: None })
    }

    /// Queues a write without a request id, which cannot be repeated.
    fn queue_write(&mut self, path: &str, timeout_s: u64) -> CallId {
        let operation = WireOperation::Delete(v1::DeleteRequest { path: path.into(), ..Default::default() });
        let deadline = self.now + Duration::from_secs(timeout_s);
        self.queue(Request { operation, is_write: true, is_repeatable: false, deadline, began: None, request_id: None })
    }

    fn queue_write_with_request_id(&mut self, path: &str, timeout_s: u64) -> CallId {
        let operation = WireOperation::Delete(v1::DeleteRequest { path: path.into(), ..Default::default() });
        let deadline = self.now + Duration::from_secs(timeout_s);
        let request_id = Some(RequestIdGuard::new(&self.ids));
        self.queue(Request { operation, is_write: true, is_repeatable: true, deadline, began: None, request_id })
    }

    /// Queues a keep-alive request of the attached session.
    fn queue_keep_alive(&mut self, timeout_s: u64) -> CallId {
        let operation = WireOperation::KeepAlive(v1::KeepAliveRequest::default());
        let deadline = self.now + Duration::from_secs(timeout_s);
        self.queue(Request { operation, is_write: false, is_repeatable: true, deadline, began: None, request_id: None })
    }

    fn queue(&mut self, request: Request) -> CallId {
        self.state.enqueue(request, Waker::noop().clone(), &mut Deferred::default()).expect("open").0
    }

    /// Encodes the next message. Returns the paths of its operations.
    fn send(&mut self) -> Vec<String> {
        let mut message = Batch::typed();
        self.state.fill_batch(self.now, None, Waker::noop(), &mut message);
        let path = |operation: v1::ChannelOperation| match operation.operation {
            Some(WireOperation::Get(request)) => request.path,
            Some(WireOperation::Delete(request)) => request.path,
            Some(WireOperation::KeepAlive(_)) => "keep-alive".to_owned(),
            other => panic!("{other:?}"),
        };
        message.request.operations.into_iter().map(path).collect()
    }

    /// Delivers a successful reply. Returns the number of tasks that it woke.
    fn succeed(&mut self, id: CallId) -> usize {
        self.reply(id, WireReply::Sync(v1::SyncResponse { header: None }))
    }

    fn reject(&mut self, id: CallId, reason: v1::ErrorReason) {
        let error = v1::Error { reason: reason.into(), ..Default::default() };
        assert_eq!(self.reply(id, WireReply::Error(error)), 1);
    }

    fn reply(&mut self, id: CallId, result: WireReply) -> usize {
        let result = Some(result);
        let mut deferred = Deferred::default();
        self.state.complete(v1::ChannelReply { id: id.data().as_ffi(), zxid: 9, result }, &mut deferred);
        deferred.wakers.len()
    }

    /// Returns the number of calls that failed.
    fn break_stream(&mut self) -> usize {
        let mut deferred = Deferred::default();
        self.state.end_stream(&Error::new(Reason::ConnectionLost, "broken"), &mut deferred);
        deferred.wakers.len()
    }

    /// Returns the zxid of the reply; or the reason of the failure, and whether a write may have been applied.
    fn outcome(&mut self, id: CallId) -> Option<Result<u64, (Reason, bool)>> {
        let outcome = self.state.poll(id, Waker::noop())?;
        Some(match outcome {
            Ok((zxid, _)) => Ok(zxid),
            Err(failed) => Err((failed.error.reason(), failed.error.maybe_applied())),
        })
    }
}

#[test]
fn queued_calls_share_a_message() {
    let mut harness = Harness::new();
    let a = harness.queue_read("/a", 1);
    let b = harness.queue_read("/b", 1);
    let c = harness.queue_read("/c", 1);
    assert_eq!(harness.send(), ["/a", "/b", "/c"]);
    assert_eq!(harness.send(), Vec::<String>::new());
    assert_eq!((harness.succeed(c), harness.succeed(a)), (1, 1));
    assert_eq!(harness.succeed(a), 0, "a second reply is ignored");
    assert_eq!((harness.outcome(a), harness.outcome(b), harness.outcome(c)), (Some(Ok(9)), None, Some(Ok(9))));
}

#[test]
fn messages_are_bounded() {
    let mut harness = Harness::new();
    let long = format!("/{}", "x".repeat(8_000));
    for _ in 0..4 {
        harness.queue_read(&long, 1);
    }
    assert_eq!((harness.send().len(), harness.send().len(), harness.send().len()), (2, 2, 0));
    harness.queue_read("/a", 1);
    harness.queue_read(&long.repeat(3), 1);
    for _ in 0..5_000 {
        harness.queue_read("", 1);
    }
    assert_eq!((harness.send().len(), harness.send().len()), (1, 1), "a large operation travels alone");
    assert!((500..=4_096).contains(&harness.send().len()));
}

#[test]
fn calls_above_the_limit_wait_for_others() {
    let mut harness = Harness::with_limit(2);
    let [a, b, c] = ["/a", "/b", "/c"].map(|path| harness.queue_read(path, 1));
    assert_eq!(harness.send(), ["/a", "/b"]);
    let keep_alive = harness.queue_keep_alive(1);
    assert_eq!(harness.send(), ["keep-alive"], "it does not wait");
    assert_eq!(harness.succeed(keep_alive), 1);
    assert_eq!(harness.send(), Vec::<String>::new());
    harness.state.park_sender(Waker::noop());
    assert_eq!(harness.succeed(a), 2, "the outgoing stream is woken, too");
    harness.queue_read("/d", 1);
    harness.queue_read("/e", 1);
    assert_eq!(harness.send(), ["/c"]);
    harness.state.cancel(b, &mut Deferred::default());
    assert_eq!(harness.send(), ["/d"]);
    harness.break_stream();
    assert_eq!(harness.send(), ["/c", "/d"]);
    let late = harness.now + Duration::from_secs(1);
    harness.state.expire(late, &Error::new(Reason::Timeout, "late"), &mut Deferred::default());
    assert_eq!(harness.outcome(c), Some(Err((Reason::Timeout, false))));
    for path in ["/f", "/g", "/h"] {
        harness.queue_read(path, 2);
    }
    assert_eq!(harness.send(), ["/f", "/g"], "expired calls no longer count");
}

#[test]
fn request_ids_in_flight_fit_into_the_result_window() {
    let mut harness = Harness::new();
    let writes: Vec<CallId> = (0..258).map(|n| harness.queue_write_with_request_id(&format!("/{n}"), 1)).collect();
    assert_eq!(harness.send().len(), 256);
    harness.succeed(writes[1]);
    harness.reject(writes[0], v1::ErrorReason::Unavailable);
    assert_eq!(harness.send(), Vec::<String>::new(), "the first write may be sent again");
    let failed = harness.state.poll(writes[0], Waker::noop()).expect("the call has ended").expect_err("rejected");
    let operation = failed.operation.expect("kept");
    let deadline = harness.now + Duration::from_secs(1);
    let request_id = failed.request_id;
    let repeated =
        harness.queue(Request { operation, is_write: true, is_repeatable: true, deadline, began: None, request_id });
    assert_eq!(harness.send(), ["/0"], "it does not wait for the others");
    harness.succeed(repeated);
    assert_eq!(harness.send(), ["/256", "/257"]);
}

#[test]
fn rejected_write_keeps_its_request_id_while_it_may_have_been_applied() {
    let mut harness = Harness::new();
    let unapplied = harness.queue_write_with_request_id("/unapplied", 1);
    harness.send();
    harness.reject(unapplied, v1::ErrorReason::Throttled);
    assert_eq!(harness.ids.finished_through(), 1);
    let in_doubt = harness.queue_write_with_request_id("/in-doubt", 1);
    harness.send();
    harness.reject(in_doubt, v1::ErrorReason::Unavailable);
    let failed = harness.state.poll(in_doubt, Waker::noop()).expect("the call has ended").expect_err("rejected");
    let operation = failed.operation.expect("kept");
    let deadline = harness.now + Duration::from_secs(1);
    let request_id = failed.request_id;
    let repeated =
        harness.queue(Request { operation, is_write: true, is_repeatable: true, deadline, began: None, request_id });
    harness.send();
    harness.reject(repeated, v1::ErrorReason::Throttled);
    assert_eq!(harness.ids.finished_through(), 1, "the first attempt may have been applied");
    harness.state.expire(deadline, &Error::new(Reason::Timeout, "late"), &mut Deferred::default());
    assert_eq!(harness.ids.finished_through(), 2, "there is no time for another attempt");
}

#[test]
fn cancelled_write_that_waits_for_a_request_id_no_longer_blocks_others() {
    let mut harness = Harness::new();
    for n in 0..256 {
        harness.queue_write_with_request_id(&format!("/{n}"), 1);
    }
    assert_eq!(harness.send().len(), 256);
    let blocked = harness.queue_write_with_request_id("/blocked", 1);
    harness.queue_write("/needs-no-id", 1);
    assert_eq!(harness.send(), Vec::<String>::new());
    harness.state.park_sender(Waker::noop());
    let mut deferred = Deferred::default();
    harness.state.cancel(blocked, &mut deferred);
    assert_eq!(deferred.wakers.len(), 1, "the outgoing stream is woken");
    assert_eq!(harness.send(), ["/needs-no-id"]);
}

#[test]
fn broken_stream_requeues_repeatable_calls_in_order() {
    let mut harness = Harness::new();
    let a = harness.queue_read("/a", 1);
    let b = harness.queue_write("/b", 1);
    let c = harness.queue_read("/c", 1);
    let done = harness.queue_read("/done", 1);
    assert_eq!(harness.send().len(), 4);
    harness.succeed(done);
    let d = harness.queue_write("/d", 1);
    assert_eq!(harness.break_stream(), 1);
    assert_eq!(harness.outcome(b), Some(Err((Reason::ConnectionLost, true))));
    assert_eq!(harness.send(), ["/a", "/c", "/d"], "unsent calls stay queued");
    assert_eq!(harness.outcome(done), Some(Ok(9)));
    for id in [a, c, d] {
        assert_eq!(harness.succeed(id), 1);
    }
}

#[test]
fn expired_calls_tell_whether_they_were_sent() {
    let mut harness = Harness::new();
    let sent = harness.queue_write("/sent", 2);
    let late = harness.queue_read("/late", 3);
    harness.send();
    let unsent = harness.queue_write("/unsent", 1);
    assert_eq!(harness.state.next_expiry(), Some(harness.now + Duration::from_secs(1)));
    let error = Error::new(Reason::Unreachable, "no server is up");
    let mut deferred = Deferred::default();
    harness.state.expire(harness.now + Duration::from_secs(2), &error, &mut deferred);
    assert_eq!(deferred.wakers.len(), 2);
    assert_eq!(harness.outcome(sent), Some(Err((Reason::Timeout, true))));
    assert_eq!(harness.outcome(unsent), Some(Err((Reason::Unreachable, false))));
    assert_eq!(harness.outcome(late), None);
    assert_eq!(harness.state.next_expiry(), Some(harness.now + Duration::from_secs(3)));
    assert!(!harness.state.has_queued_calls(), "the call has expired");
    assert_eq!(harness.send(), Vec::<String>::new());
    assert_eq!(harness.succeed(sent), 0);
}

#[test]
fn very_many_calls_expire_in_groups() {
    let mut harness = Harness::new();
    let first = harness.queue_read("/first", 1);
    harness.now += Duration::from_millis(1);
    for _ in 0..10_000 {
        harness.queue_read("/a", 1);
    }
    let expiry = harness.state.next_expiry().expect("calls are queued");
    harness.state.expire(expiry, &Error::new(Reason::Timeout, "late"), &mut Deferred::default());
    assert_eq!(harness.outcome(first), Some(Err((Reason::Timeout, false))));
    // The other calls time out 1 ms later.
    assert!(harness.state.next_expiry() >= Some(expiry + Duration::from_millis(5)));
}

#[test]
fn expired_calls_have_the_error_of_an_unopened_stream() {
    let mut harness = Harness::new();
    let unsent = Error::new(Reason::Unreachable, "no server is up");
    for (refusal, expected) in [
        (Some(Error::new(Reason::Throttled, "too many new tokens")), [Reason::Throttled; 2]),
        (None, [Reason::Timeout, Reason::Unreachable]),
    ] {
        harness.state.set_refusal(refusal);
        let sent = harness.queue_read("/sent", 1);
        harness.send();
        let calls = [sent, harness.queue_read("/unsent", 1)];
        harness.state.expire(harness.now + Duration::from_secs(1), &unsent, &mut Deferred::default());
        for (id, reason) in calls.into_iter().zip(expected) {
            assert_eq!(harness.outcome(id), Some(Err((reason, false))));
        }
    }
}

#[test]
fn requeued_write_stays_in_doubt() {
    let check = |fail: fn(&mut Harness), expected: Reason| {
        let mut harness = Harness::new();
        let sent = harness.queue_write_with_request_id("/sent", 1);
        assert_eq!(harness.send(), ["/sent"]);
        assert_eq!(harness.break_stream(), 0, "the write is queued again");
        let unsent = harness.queue_write_with_request_id("/unsent", 1);
        let read = harness.queue_read("/read", 1);
        fail(&mut harness);
        assert_eq!(harness.outcome(sent), Some(Err((expected, true))));
        assert_eq!(harness.outcome(unsent), Some(Err((expected, false))));
        assert_eq!(harness.outcome(read), Some(Err((expected, false))));
    };
    check(
        |harness| harness.state.fail_queued(&Error::new(Reason::Unreachable, ""), &mut Deferred::default()),
        Reason::Unreachable,
    );
    check(
        |harness| harness.state.close(Error::new(Reason::SessionExpired, ""), &mut Deferred::default()),
        Reason::SessionExpired,
    );
    check(
        |harness| {
            let late = harness.now + Duration::from_secs(1);
            harness.state.expire(late, &Error::new(Reason::Unreachable, ""), &mut Deferred::default());
        },
        Reason::Unreachable,
    );
}

#[test]
fn unapplied_write_is_repeated_without_a_request_id() {
    let mut harness = Harness::new();
    let write = harness.queue_write("/write", 1);
    assert_eq!(harness.send(), ["/write"]);
    let unavailable = v1::ErrorReason::Unavailable as i32;
    let not_applied = v1::Error { reason: unavailable, maybe_applied: Some(false), ..Default::default() };
    harness.state.end_stream(&Error::from(not_applied), &mut Deferred::default());
    assert_eq!(harness.send(), ["/write"]);
    let unknown = v1::Error { reason: unavailable, maybe_applied: Some(true), ..Default::default() };
    harness.state.end_stream(&Error::from(unknown), &mut Deferred::default());
    assert_eq!(harness.outcome(write), Some(Err((Reason::ConnectionLost, true))));
}

#[test]
fn too_large_message_fails_only_the_longest_call() {
    let mut harness = Harness::new();
    harness.queue_write_with_request_id("/short", 1);
    let long = harness.queue_write_with_request_id("/longer", 1);
    harness.queue_read("/read", 1);
    harness.send();
    harness.queue_read("/unsent", 1);
    let too_large = Error::new(Reason::TooLarge, "the message is too large");
    harness.state.end_refused_stream(&too_large, &mut Deferred::default());
    assert_eq!(harness.outcome(long), Some(Err((Reason::TooLarge, false))));
    assert_eq!(harness.send(), ["/short", "/read", "/unsent"]);
    let malformed = Error::new(Reason::BadArguments, "the message is malformed");
    harness.state.end_refused_stream(&malformed, &mut Deferred::default());
    assert_eq!(harness.send(), Vec::<String>::new(), "all calls have failed");
}

#[test]
fn rejection_of_a_repeated_write_leaves_it_in_doubt() {
    let check = |reason| {
        let mut harness = Harness::new();
        let repeated = harness.queue_write_with_request_id("/repeated", 1);
        harness.send();
        harness.break_stream();
        let once = harness.queue_write_with_request_id("/once", 1);
        assert_eq!(harness.send(), ["/repeated", "/once"]);
        harness.reject(repeated, reason);
        harness.reject(once, reason);
        assert!(matches!(harness.outcome(repeated), Some(Err((_, true)))), "{reason:?}");
        assert!(matches!(harness.outcome(once), Some(Err((_, false)))), "{reason:?}");
    };
    check(v1::ErrorReason::Throttled);
    check(v1::ErrorReason::NoAuth);
    check(v1::ErrorReason::NodeExists);
    check(v1::ErrorReason::BadVersion);
}

#[test]
fn keep_alive_is_the_first_call_on_the_next_stream() {
    let mut harness = Harness::new();
    harness.queue_write_with_request_id("/write", 1);
    harness.send();
    harness.queue_keep_alive(1);
    harness.send();
    harness.break_stream();
    assert_eq!(harness.send(), ["keep-alive"], "it has a message of its own");
    assert_eq!(harness.send(), ["/write"]);
}

#[test]
fn keep_alive_does_not_change_the_last_call_number() {
    let mut harness = Harness::new();
    let write = harness.queue_write_with_request_id("/write", 1);
    assert_eq!(harness.send(), ["/write"]);
    harness.queue_keep_alive(1);
    harness.reject(write, v1::ErrorReason::Unavailable);
    let failed = harness.state.poll(write, Waker::noop()).expect("the call has ended").expect_err("rejected");
    assert_eq!(failed.call_number, harness.state.last_call_number(), "the write can be sent again");
    harness.queue_read("/read", 1);
    assert!(failed.call_number < harness.state.last_call_number());
}

#[test]
fn cancelled_calls_are_removed() {
    let mut harness = Harness::new();
    for n in 0..10_000 {
        let id = harness.queue_read(&format!("/{n}"), 1);
        harness.state.cancel(id, &mut Deferred::default());
    }
    assert!(harness.state.queue.len() <= 65, "{} left in the queue", harness.state.queue.len());
    assert_eq!(harness.send(), Vec::<String>::new());
    let sent = harness.queue_read("/sent", 1);
    harness.send();
    harness.state.cancel(sent, &mut Deferred::default());
    assert_eq!(harness.succeed(sent), 0);
    assert_eq!(harness.break_stream(), 0);
}

#[test]
fn idle_channel_releases_memory() {
    let mut harness = Harness::new();
    let calls: Vec<CallId> = (0..2 * IDLE_CAPACITY).map(|_| harness.queue_read("/a", 1)).collect();
    while !harness.send().is_empty() {}
    for id in calls {
        assert_eq!(harness.succeed(id), 1);
        assert_eq!(harness.outcome(id), Some(Ok(9)));
    }
    assert!(harness.state.calls.capacity() <= IDLE_CAPACITY);
}

#[test]
fn closed_channel_fails_all_calls() {
    let mut harness = Harness::new();
    let read = harness.queue_read("/read", 1);
    let write = harness.queue_write("/write", 1);
    harness.send();
    let unsent = harness.queue_write("/unsent", 1);
    let mut deferred = Deferred::default();
    harness.state.close(Error::new(Reason::Closed, "closed"), &mut deferred);
    assert_eq!(deferred.wakers.len(), 3);
    assert_eq!(harness.outcome(read), Some(Err((Reason::Closed, false))));
    assert_eq!(harness.outcome(write), Some(Err((Reason::Closed, true))));
    assert_eq!(harness.outcome(unsent), Some(Err((Reason::Closed, false))));
    let operation = WireOperation::Sync(v1::SyncRequest { options: None });
    let deadline = harness.now;
    let request_id = None;
    let request = Request { operation, is_write: false, is_repeatable: true, deadline, began: None, request_id };
    let rejected = harness.state.enqueue(request, Waker::noop().clone(), &mut deferred);
    assert_eq!(rejected.expect_err("closed").reason(), Reason::Closed);
}

#[test]
fn activity_is_tracked_while_replies_are_pending() {
    let mut harness = Harness::new();
    let began = harness.now;
    let write = harness.queue_write("/write", 10);
    let read = harness.queue_read("/read", 10);
    assert_eq!(harness.state.activity(), (None, false), "nothing was sent");
    harness.send();
    harness.now += Duration::from_secs(1);
    let late = harness.queue_read("/late", 10);
    harness.send();
    assert_eq!(harness.state.activity(), (Some(began), true));
    harness.succeed(write);
    harness.state.record_message(harness.now, 0);
    assert_eq!(harness.state.activity(), (Some(harness.now), false), "reads can be repeated");
    // The server also replies to cancelled calls.
    harness.state.cancel(late, &mut Deferred::default());
    harness.succeed(read);
    harness.state.record_message(harness.now, 0);
    assert_eq!(harness.state.activity(), (Some(harness.now), false));
    harness.succeed(late);
    harness.state.record_message(harness.now, 0);
    assert_eq!(harness.state.activity(), (None, false));
}
