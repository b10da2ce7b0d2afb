//! `EventStream`: the source of a response that streams the events of watches.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use quorate_client::{Error, Watches};
use quorate_net::connections::poll_when_woken::PollWhenWoken;
use quorate_net::subscribers::Subscriber;
use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tokio_util::sync::WaitForCancellationFutureOwned;

use crate::events::EventEncoder;
use crate::gateway::Gateway;
use crate::metrics::ActiveGuard;
use crate::problem::Problem;
use crate::response::{Message, Source};

pub(crate) struct EventStream {
    /// hyper polls a body several times for each chunk, and each poll of the watches reaches down to their outbox.
    watches: PollWhenWoken<Watches>,
    subscriber: Subscriber,
    _active: ActiveGuard,
    encoder: EventEncoder,
    /// `None` for a stream that continues until the client or the gateway ends it.
    long_poll: Option<LongPoll>,
    keep_alive: Duration,
    /// When the last chunk was sent.
    last_sent: Instant,
    keep_alive_timer: Pin<Box<Sleep>>,
    shutdown: Pin<Box<WaitForCancellationFutureOwned>>,
    has_ended: bool,
}

/// When the response to a long poll is complete.
pub(crate) struct LongPoll {
    /// Time limit, after which the response is complete even without an event, but not within an initial state.
    timeout: Pin<Box<Sleep>>,
    /// The response is complete after the initial state, even if that state is empty.
    has_initial_state: bool,
    /// Keeps the caller's session alive. If it completes, the time is up, and the caller's next poll gets the error.
    keeping: Option<BoxFuture<'static, ()>>,
}

impl LongPoll {
    pub(crate) fn new(timeout: Duration, has_initial_state: bool, keeping: Option<BoxFuture<'static, ()>>) -> LongPoll {
        LongPoll { timeout: Box::pin(sleep(timeout)), has_initial_state, keeping }
    }
}

impl EventStream {
    /// Streams the events of `watches`. `encoder` holds the events that have already arrived.
    pub(crate) fn new(
        gateway: &Gateway,
        watches: Watches,
        encoder: EventEncoder,
        long_poll: Option<LongPoll>,
        subscriber: Subscriber,
    ) -> EventStream {
        let now = Instant::now();
        let keep_alive = gateway.config.keep_alive;
        EventStream {
            watches: PollWhenWoken::new(watches),
            subscriber,
            _active: gateway.config.metrics.start_stream(),
            encoder,
            long_poll,
            keep_alive,
            last_sent: now,
            keep_alive_timer: Box::pin(sleep_until(now + keep_alive)),
            shutdown: Box::pin(gateway.config.shutdown.clone().cancelled_owned()),
            has_ended: false,
        }
    }

    /// Encodes the events that are ready, up to the size of a chunk.
    fn fill(&mut self, context: &mut Context<'_>) {
        while !self.has_ended && !self.encoder.is_full() {
            match self.watches.poll_next_unpin(context) {
                Poll::Ready(Some((index, Ok(event)))) => self.encoder.push_from(self.watches.get_ref(), index, event),
                Poll::Ready(Some((_, Err(error)))) => {
                    // An error of one watch ends the stream. The client reconnects and gets the error as a response.
                    self.end(Some(&Problem::from(error)));
                }
                Poll::Ready(None) => self.end(None),
                Poll::Pending => return,
            }
        }
    }

    /// Whether the response to a long poll is complete.
    fn poll_long_poll_end(&mut self, context: &mut Context<'_>) -> bool {
        let Some(LongPoll { timeout, has_initial_state, keeping }) = &mut self.long_poll else { return false };
        if keeping.take_if(|keeping| keeping.as_mut().poll(context).is_ready()).is_some() {
            timeout.as_mut().reset(Instant::now());
        }
        let is_timed_out = timeout.is_elapsed() || timeout.as_mut().poll(context).is_ready();
        self.encoder.is_resumable() && (is_timed_out || *has_initial_state || self.encoder.item_count() > 0)
    }

    fn end(&mut self, problem: Option<&Problem>) {
        self.encoder.end(problem);
        self.has_ended = true;
    }
}

impl Source for EventStream {
    fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Message, Error>>> {
        self.fill(context);
        if !self.has_ended && (self.poll_long_poll_end(context) || self.shutdown.as_mut().poll(context).is_ready()) {
            self.end(None);
        }
        if !self.has_ended
            && self.long_poll.is_none()
            && self.encoder.is_resumable()
            && self.subscriber.poll_leave(context)
        {
            self.encoder.push_last_bookmark();
            self.end(None);
        }
        if let Some(chunk) = self.encoder.take() {
            self.last_sent = Instant::now();
            return Poll::Ready(Some(Ok(chunk)));
        }
        if self.has_ended {
            return Poll::Ready(None);
        }
        loop {
            ready!(self.keep_alive_timer.as_mut().poll(context));
            // The timer is not reset with every chunk, so it may fire early.
            let due = self.last_sent + self.keep_alive;
            let now = Instant::now();
            if due <= now {
                self.last_sent = now;
                let next = now + self.keep_alive;
                self.keep_alive_timer.as_mut().reset(next);
                return Poll::Ready(Some(Ok(self.encoder.format().keep_alive().into())));
            }
            self.keep_alive_timer.as_mut().reset(due);
        }
    }
}
