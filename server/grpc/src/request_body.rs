//! `RequestBody`: the body of a call, with a timeout and a memory limit for incomplete messages.
//!
//! A client can start a message on each of its streams, and announce megabytes for each. The server keeps the received
//! part until the rest arrives. So each message has a timeout, and all incomplete messages share a memory limit.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use http::Version;
use http_body::{Body, Frame};
use hyper::body::Incoming;
use parking_lot::Mutex;
use quorate_net::connections::memory_budget::{EXEMPT_BYTES, MemoryBudget};
use quorate_types::{Code, Error};
use tokio::runtime::Handle;
use tokio::time::Sleep;
use tonic::Status;

use super::error::{self, Idempotency};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Counts the received bytes of one call that are not decoded yet. [`RequestBody`] adds received bytes, and the decoder
/// subtracts decoded messages.
pub(super) struct UndecodedBytes {
    budget: Arc<MemoryBudget>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Received and not decoded.
    bytes: usize,
    /// Reserved in the budget: the part of `bytes` above [`EXEMPT_BYTES`].
    reserved_bytes: usize,
    decoded_messages: u64,
}

impl UndecodedBytes {
    pub(super) fn new(budget: Arc<MemoryBudget>) -> Arc<UndecodedBytes> {
        Arc::new(UndecodedBytes { budget, state: Mutex::default() })
    }

    /// Adds received bytes. Returns `false` if the budget is exhausted.
    fn add(&self, bytes: usize) -> bool {
        let mut state = self.state.lock();
        state.bytes += bytes;
        let unreserved_bytes = state.bytes.saturating_sub(EXEMPT_BYTES).saturating_sub(state.reserved_bytes);
        let is_accepted = unreserved_bytes == 0 || self.budget.reserve(unreserved_bytes, state.reserved_bytes);
        if is_accepted {
            state.reserved_bytes += unreserved_bytes;
        }
        is_accepted
    }

    /// Subtracts a decoded message, including its prefix.
    pub(super) fn remove_message(&self, bytes: usize) {
        let mut state = self.state.lock();
        state.decoded_messages += 1;
        state.bytes = state.bytes.saturating_sub(bytes);
        let excess_bytes = state.reserved_bytes.saturating_sub(state.bytes.saturating_sub(EXEMPT_BYTES));
        state.reserved_bytes -= excess_bytes;
        if excess_bytes > 0 {
            self.budget.release(excess_bytes);
        }
    }
}

impl Drop for UndecodedBytes {
    fn drop(&mut self) {
        self.budget.release(self.state.get_mut().reserved_bytes);
    }
}

/// Number of requests in a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestCount {
    /// The request must arrive within the timeout.
    One,
    /// Each request must arrive within the timeout after its first byte. The client may be silent between requests.
    Any,
}

pub(super) struct RequestBody<B> {
    body: B,
    undecoded: Arc<UndecodedBytes>,
    timeout: Duration,
    request_count: RequestCount,
    /// Timeout of the current message, with the number of messages before it.
    sleep: Option<(u64, Pin<Box<Sleep>>)>,
}

impl<B> RequestBody<B> {
    pub(super) fn new(
        body: B,
        undecoded: Arc<UndecodedBytes>,
        timeout: Duration,
        request_count: RequestCount,
    ) -> RequestBody<B> {
        RequestBody { body, undecoded, timeout, request_count, sleep: None }
    }

    /// Ready when the current message has timed out.
    fn poll_timeout(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let (messages, is_partial) = {
            let state = self.undecoded.state.lock();
            (state.decoded_messages, state.bytes > 0)
        };
        if !is_partial && self.request_count == RequestCount::Any {
            self.sleep = None;
            return Poll::Pending;
        }
        let timeout = self.timeout;
        let (messages_before, sleep) =
            self.sleep.get_or_insert_with(|| (messages, Box::pin(tokio::time::sleep(timeout))));
        if *messages_before != messages {
            *messages_before = messages;
            sleep.as_mut().reset(tokio::time::Instant::now() + timeout);
        }
        sleep.as_mut().poll(cx)
    }
}

impl<B> Body for RequestBody<B>
where
    B: Body<Data = Bytes> + Unpin,
    B::Error: Into<BoxError>,
{
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        match Pin::new(&mut self.body).poll_frame(cx) {
            Poll::Pending => self.poll_timeout(cx).map(|()| {
                let detail =
                    format!("the message did not arrive completely within {:?}; it had no effect", self.timeout);
                Some(Err(incomplete_message(Code::DeadlineExceeded, detail).into()))
            }),
            Poll::Ready(Some(Ok(frame))) => {
                // The frame may have arrived long ago: a stream is not read while its earlier requests wait.
                if self.sleep.as_ref().is_some_and(|(_, sleep)| sleep.is_elapsed()) {
                    self.sleep = None;
                }
                if self.undecoded.add(frame.data_ref().map_or(0, Bytes::len)) {
                    Poll::Ready(Some(Ok(frame)))
                } else {
                    let detail = "the server has no memory for further incomplete messages; try again";
                    Poll::Ready(Some(Err(incomplete_message(Code::Throttled, detail).into())))
                }
            }
            Poll::Ready(Some(Err(failed))) => Poll::Ready(Some(Err(failed.into()))),
            Poll::Ready(None) => Poll::Ready(None),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

/// Returns the status for an incomplete message, which has no effect. If earlier requests of the stream have no reply,
/// [`error::with_unanswered`] adds that they may have been applied.
fn incomplete_message(code: Code, detail: impl Into<String>) -> Status {
    error::unanswered(&Error::new(code, detail), Idempotency::Write)
}

/// Maximum time for the arrival of the discarded part. After it, the stream is reset.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum size of the discarded part: about as much as a client can send before it receives the response.
const DRAINED_BYTES_MAX: usize = 256 * 1024;

/// The body as it arrives. The server reads and discards the part that the call has not read.
///
/// Some clients, such as tonic and connect-node, send the end of a request in an HTTP/2 frame of its own, which can
/// arrive after the whole response. If the body is dropped before this frame arrives, h2 resets the stream. h2
/// remembers 50 reset streams, for a second, and closes the connection after 1,024 frames for reset streams that it
/// does not remember (`too_many_internal_resets`). So the stream stays open until the client has ended it: a response
/// may be complete before its request (RFC 9113, section 8.1).
pub(super) struct DrainOnDrop {
    /// `None` only during the drop.
    body: Option<Incoming>,
    /// Whether the drop reads and discards the rest of the request.
    drains_on_drop: bool,
}

impl DrainOnDrop {
    pub(super) fn new(body: Incoming, version: Version) -> DrainOnDrop {
        // An HTTP/1 connection has no streams. hyper decides whether it can be used again.
        DrainOnDrop { body: Some(body), drains_on_drop: version == Version::HTTP_2 }
    }

    /// Lets the drop reset the stream, so that the client sends no more requests on it.
    pub(super) fn reset_on_drop(&mut self) {
        self.drains_on_drop = false;
    }
}

impl Body for DrainOnDrop {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        match &mut self.body {
            Some(body) => Pin::new(body).poll_frame(cx),
            None => Poll::Ready(None),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }
}

impl Drop for DrainOnDrop {
    fn drop(&mut self) {
        let Some(mut body) = self.body.take().filter(|_| self.drains_on_drop) else { return };
        let mut bytes = 0;
        let mut draining = poll_fn(move |cx| {
            while bytes <= DRAINED_BYTES_MAX && !body.is_end_stream() {
                let Some(Ok(frame)) = ready!(Pin::new(&mut body).poll_frame(cx)) else { break };
                bytes += frame.data_ref().map_or(0, Bytes::len);
            }
            Poll::Ready(())
        });
        // Usually, the end of the request has already arrived, so nothing has to wait for it.
        if (&mut draining).now_or_never().is_none()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(async move { tokio::time::timeout(DRAIN_TIMEOUT, draining).await });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;
    use std::task::Waker;

    use tonic_types::StatusExt;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(20);

    /// Has a frame of one byte for each `true`. For each `false`, the next frame has not arrived yet.
    struct Frames(VecDeque<bool>);

    impl Body for Frames {
        type Data = Bytes;
        type Error = BoxError;

        fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
            match self.0.pop_front() {
                Some(true) => Poll::Ready(Some(Ok(Frame::data(Bytes::from_static(b"x"))))),
                Some(false) => Poll::Pending,
                None => Poll::Ready(None),
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn frame_that_arrived_in_time_can_be_read_late() {
        let undecoded = UndecodedBytes::new(Arc::new(MemoryBudget::new(1_000)));
        let frames = Frames([true, false, true, false, false].into());
        let mut body = RequestBody::new(frames, undecoded, TIMEOUT, RequestCount::Any);
        let mut poll = || Pin::new(&mut body).poll_frame(&mut Context::from_waker(Waker::noop()));
        assert!(matches!(poll(), Poll::Ready(Some(Ok(_)))));
        assert!(poll().is_pending());
        // The next frame arrives in time, but is read later.
        tokio::time::sleep(2 * TIMEOUT).await;
        assert!(matches!(poll(), Poll::Ready(Some(Ok(_)))));
        assert!(poll().is_pending());
        tokio::time::sleep(2 * TIMEOUT).await;
        assert!(matches!(poll(), Poll::Ready(Some(Err(_)))));
    }

    #[tokio::test(start_paused = true)]
    async fn incomplete_message_is_not_applied() {
        for request_count in [RequestCount::One, RequestCount::Any] {
            let undecoded = UndecodedBytes::new(Arc::new(MemoryBudget::new(1_000)));
            let mut body = RequestBody::new(Frames([true, false, false].into()), undecoded, TIMEOUT, request_count);
            let mut poll = || Pin::new(&mut body).poll_frame(&mut Context::from_waker(Waker::noop()));
            assert!(matches!(poll(), Poll::Ready(Some(Ok(_)))));
            assert!(poll().is_pending());
            tokio::time::sleep(2 * TIMEOUT).await;
            let Poll::Ready(Some(Err(failed))) = poll() else { panic!("no timeout") };
            let details = failed.downcast::<Status>().unwrap().get_error_details();
            assert_eq!(details.error_info().unwrap().metadata["maybe_applied"], "false", "{request_count:?}");
        }
    }

    #[test]
    fn only_long_incomplete_messages_use_the_budget() {
        let budget = Arc::new(MemoryBudget::new(1_000));
        let reserved = || budget.reserved();
        let undecoded = UndecodedBytes::new(Arc::clone(&budget));
        assert!(undecoded.add(EXEMPT_BYTES));
        assert_eq!(reserved(), 0);
        assert!(undecoded.add(600));
        assert_eq!(reserved(), 600);
        let other = UndecodedBytes::new(Arc::clone(&budget));
        assert!(!other.add(EXEMPT_BYTES + 401), "400 bytes are free");
        assert_eq!(reserved(), 600);
        undecoded.remove_message(EXEMPT_BYTES + 500);
        assert_eq!(reserved(), 0, "100 bytes of the next message are left");
        assert!(undecoded.add(EXEMPT_BYTES));
        assert_eq!(reserved(), 100);
        drop(undecoded);
        assert_eq!(reserved(), 0);
    }
}
