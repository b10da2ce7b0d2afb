//! `StreamRegistry`: drops the sources of response streams that clients do not read.
//!
//! The source of a stream is what the gateway receives from a server: a tree, a snapshot, or the events of watches. The
//! sources of many clients share one connection to the server. While a client does not read, its source is not read
//! either. If one source has not been read for too long, the server closes the whole connection, which breaks the
//! streams of all these clients. So the gateway drops an unread source earlier. A write timeout cannot detect a client
//! that does not read: an HTTP/2 client can block one stream while its connection makes progress.

use std::sync::{Arc, OnceLock, Weak};
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use parking_lot::Mutex;
use quorate_client::{Error, Reason};
use tokio::time::{self, Instant, Interval, MissedTickBehavior};
use tokio_util::task::AbortOnDropHandle;

use crate::metrics::ActiveGuard;

/// Number of checks for idle streams within the timeout.
const CHECKS_PER_TIMEOUT: u32 = 8;

/// Streams that are checked before other tasks run: a fraction of a millisecond.
const SLICE_STREAMS: usize = 1_024;

pub(crate) struct StreamRegistry {
    registrations: Arc<Registrations>,
    /// Started with the first stream.
    sweeper: OnceLock<AbortOnDropHandle<()>>,
}

struct Registrations {
    timeout: Duration,
    streams: Mutex<Vec<Weak<dyn DropIfIdle>>>,
}

/// A stream whose source is dropped if the stream is not polled within the timeout.
pub(crate) struct RegisteredStream<S>(Mutex<Option<Source<S>>>);

/// The source of a stream with the resources that it holds.
struct Source<S> {
    stream: S,
    /// Time of the last poll.
    polled_at: Instant,
    _active: Option<ActiveGuard>,
    _permit: Box<dyn Send>,
}

/// A registered stream that is polled regularly while its source is pending, because a timer wakes the task that reads
/// the stream. So only a client that does not read makes the stream idle.
pub(crate) struct SelfPollingStream<S> {
    stream: Arc<RegisteredStream<S>>,
    poll_interval: Interval,
}

/// Type-independent access to registered streams.
trait DropIfIdle: Send + Sync {
    /// Drops the source if it was last polled before `deadline`.
    fn drop_if_idle_since(&self, deadline: Instant);
}

impl StreamRegistry {
    /// Drops sources that are not polled for `timeout`.
    pub(crate) fn new(timeout: Duration) -> StreamRegistry {
        StreamRegistry {
            registrations: Arc::new(Registrations { timeout, streams: Mutex::default() }),
            sweeper: OnceLock::new(),
        }
    }

    /// Registers `stream`. `active` and `permit` are dropped together with `stream`.
    pub(crate) fn register<S>(
        &self,
        stream: S,
        active: Option<ActiveGuard>,
        permit: impl Send + 'static,
    ) -> Arc<RegisteredStream<S>>
    where
        S: Stream + Send + Unpin + 'static,
    {
        let source = Source { stream, polled_at: Instant::now(), _active: active, _permit: Box::new(permit) };
        let stream = Arc::new(RegisteredStream(Mutex::new(Some(source))));
        let weak: Weak<dyn DropIfIdle> = Arc::downgrade(&stream) as Weak<dyn DropIfIdle>;
        self.registrations.streams.lock().push(weak);
        self.sweeper.get_or_init(|| AbortOnDropHandle::new(tokio::spawn(sweep(Arc::clone(&self.registrations)))));
        stream
    }

    /// Like [`StreamRegistry::register`], for a source that may be pending for longer than the timeout.
    pub(crate) fn register_self_polling<S>(
        &self,
        stream: S,
        active: ActiveGuard,
        permit: impl Send + 'static,
    ) -> SelfPollingStream<S>
    where
        S: Stream + Send + Unpin + 'static,
    {
        let mut poll_interval = time::interval(self.registrations.timeout / 2);
        poll_interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        SelfPollingStream { stream: self.register(stream, Some(active), permit), poll_interval }
    }
}

impl<S: Stream + Unpin> SelfPollingStream<S> {
    /// Returns the next item, or an error if the source was dropped.
    pub(crate) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<S::Item, Error>>> {
        let item = self.stream.poll_next(context);
        if item.is_pending() {
            // The last call returns `Pending`, and so wakes the task at the next tick.
            while self.poll_interval.poll_tick(context).is_ready() {}
        }
        item
    }
}

impl<S: Stream + Unpin> RegisteredStream<S> {
    /// Returns `None` if the source was dropped.
    pub(crate) fn with<T>(&self, access: impl FnOnce(&mut S) -> T) -> Option<T> {
        self.0.lock().as_mut().map(|source| access(&mut source.stream))
    }

    /// Returns the next item, or an error if the source was dropped. The caller must poll regularly even while the
    /// source is pending.
    pub(crate) fn poll_next(&self, context: &mut Context<'_>) -> Poll<Option<Result<S::Item, Error>>> {
        let mut source = self.0.lock();
        let Some(source) = source.as_mut() else {
            let dropped =
                Error::new(Reason::Lagged, "the client stopped reading the stream, so its source was dropped");
            return Poll::Ready(Some(Err(dropped)));
        };
        source.polled_at = Instant::now();
        source.stream.poll_next_unpin(context).map(|item| item.map(Ok))
    }
}

impl<S: Send> DropIfIdle for RegisteredStream<S> {
    fn drop_if_idle_since(&self, deadline: Instant) {
        let dropped = self.0.lock().take_if(|source| source.polled_at < deadline);
        if dropped.is_some() {
            tracing::debug!("idle stream dropped");
        }
    }
}

/// Drops idle sources, forever.
async fn sweep(registrations: Arc<Registrations>) {
    let mut ticks = time::interval((registrations.timeout / CHECKS_PER_TIMEOUT).max(Duration::from_millis(1)));
    loop {
        let now = ticks.tick().await;
        let Some(deadline) = now.checked_sub(registrations.timeout) else { continue };
        // The streams are checked without holding the lock, which every new stream needs.
        let mut left = std::mem::take(&mut *registrations.streams.lock()).into_iter();
        while left.len() > 0 {
            let check =
                |stream: &Weak<dyn DropIfIdle>| stream.upgrade().map(|it| it.drop_if_idle_since(deadline)).is_some();
            let open: Vec<_> = left.by_ref().take(SLICE_STREAMS).filter(check).collect();
            registrations.streams.lock().extend(open);
            tokio::task::yield_now().await;
        }
    }
}
