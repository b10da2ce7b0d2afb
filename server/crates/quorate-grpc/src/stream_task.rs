//! The task of an HTTP/2 stream, and how it is closed.
//!
//! hyper does not poll a response that its client does not read, so such a response cannot end with a status. Its
//! connection is closed, which gRPC reports as `UNAVAILABLE`. Programs do not retry after the reset of a stream, except
//! after `REFUSED_STREAM`, which would claim that no write was processed.
//!
//! Two kinds of stream are reset alone, by dropping their task, because their connection can carry other clients: one
//! that a gateway *relays*, and one that has to give up its place in the limit of its tenant. That frees the chunks that
//! HTTP/2 has queued only if the socket still takes bytes. Otherwise no stream is healthy, and the connection is closed.

use std::cell::RefCell;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use quorate_net::connections::connection::Connection;
use quorate_net::connections::time_shared;
use tokio_util::sync::WaitForCancellationFutureOwned;

/// Time in which a socket that is read takes the frame before a reset.
const RESET_TIME: Duration = Duration::from_secs(1);

tokio::task_local! {
    /// `None` until a call needs it, which small unary calls never do.
    static CLOSER: RefCell<Option<Closer>>;
}

struct Closer {
    connection: Connection,
    stream: Connection,
    closed: Pin<Box<WaitForCancellationFutureOwned>>,
    /// Each chunk has a reference.
    chunks: Arc<()>,
}

#[derive(Clone, Copy)]
pub(super) struct Executor;

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, call: F) {
        let mut call = Box::pin(call);
        let mut closer = None::<Closer>;
        time_shared::spawn(poll_fn(move |cx| {
            // A closed call has one more turn, to tell the reason to a client that still reads.
            let is_last_turn = closer.as_ref().is_some_and(|closer| closer.stream.token().is_cancelled());
            let polled;
            (polled, closer) =
                CLOSER.sync_scope(RefCell::new(closer.take()), || (call.as_mut().poll(cx), CLOSER.with(RefCell::take)));
            if polled.is_ready() || is_last_turn && closer.as_ref().is_some_and(|closer| closer.stream.ends_alone()) {
                if let Some(closer) = closer.take() {
                    closer.finish();
                }
                return Poll::Ready(());
            }
            if is_last_turn {
                // The call ends with its connection. If it were dropped now, the client could get a reset first.
                if let Some(closer) = &closer {
                    closer.connection.abort();
                }
            } else if closer.as_mut().is_some_and(|closer| closer.closed.as_mut().poll(cx).is_ready()) {
                cx.waker().wake_by_ref();
            }
            Poll::Pending
        }));
    }
}

impl Closer {
    fn new(connection: &Connection) -> Closer {
        let stream = Connection::new(connection.peer(), connection.token());
        let closed = Box::pin(stream.token().clone().cancelled_owned());
        Closer { connection: connection.clone(), stream, closed, chunks: Arc::default() }
    }

    /// Looks after the chunks that outlive the task.
    fn finish(self) {
        let Closer { connection, stream, chunks, .. } = self;
        if Arc::weak_count(&chunks) == 0 {
            return;
        }
        tokio::spawn(async move {
            let mut was_closed = false;
            while Arc::weak_count(&chunks) > 0 {
                if was_closed {
                    return connection.abort();
                }
                was_closed = stream.token().is_cancelled();
                tokio::time::sleep(RESET_TIME).await;
            }
        });
    }
}

/// Notes that a gateway relays the present call, which has just begun. Returns false for HTTP/1, which has no streams.
pub(super) fn relay(connection: &Connection) -> bool {
    let relayed = Closer::new(connection);
    relayed.stream.end_alone();
    CLOSER.try_with(|closer| closer.replace(Some(relayed))).is_ok()
}

/// Returns the part of `connection` that the present call has to itself: its stream, or all of it with HTTP/1.
pub(super) fn stream_of(connection: &Connection) -> Connection {
    let stream = CLOSER.try_with(|it| it.borrow_mut().get_or_insert_with(|| Closer::new(connection)).stream.clone());
    stream.unwrap_or_else(|_| connection.clone())
}

/// Returns the same bytes, which the closing of the present stream is certain to free.
pub(super) fn track(bytes: Bytes) -> Bytes {
    match CLOSER.try_with(|closer| closer.borrow().as_ref().map(|closer| Arc::downgrade(&closer.chunks))) {
        Ok(Some(_reference)) => Bytes::from_owner(Chunk { bytes, _reference }),
        Ok(None) | Err(_) => bytes,
    }
}

struct Chunk {
    bytes: Bytes,
    _reference: Weak<()>,
}

impl AsRef<[u8]> for Chunk {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
