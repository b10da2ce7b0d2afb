//! `Queue`: the events that wait for the writer.
//!
//! Most requests do not wait for the disk: if the queue is full, their events are dropped. If the events of a request
//! must not be lost, the request waits for capacity before it begins, and its events are then added even to a full
//! queue.

use std::collections::HashMap;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use prometheus_client::metrics::counter::Counter;
use quorate_sync::{Condvar, Mutex};
use tokio::sync::Notify;

use super::event::Event;

/// Maximum number of events that wait, or are being written.
pub(super) const EVENTS_MAX: usize = 10_000;

/// Number of waiting tasks above which all of them are woken, so that those that have ended release their memory.
const WAITING_MAX: usize = 10_000;

/// Minimum time between two lines about denials of the same caller and action.
pub(super) const DENIAL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct Queue {
    state: Mutex<State>,
    filled: Condvar,
    /// Notified whenever the writer has finished a batch.
    written: Notify,
}

struct State {
    events: Vec<Event>,
    /// Number of events that are being written.
    in_progress: usize,
    /// Number of events that were dropped since the last gap. A gap is the line that tells how many were dropped.
    dropped: u64,
    /// Counts all dropped events.
    lost: Counter,
    /// Recent denials, by caller and action.
    denials: HashMap<(String, &'static str), Denials>,
    /// Time of the last search for denials that are due.
    searched: Option<Instant>,
    /// Tasks that wait for capacity.
    waiting: Vec<Waker>,
    is_closed: bool,
}

struct Denials {
    /// Time of the last line.
    recorded: Instant,
    /// The latest denial since then.
    latest: Option<Event>,
    /// Number of denials between the last line and `latest`.
    omitted: u64,
}

impl Queue {
    pub(super) fn new(lost: Counter) -> Queue {
        let state = State {
            events: Vec::new(),
            in_progress: 0,
            dropped: 0,
            lost,
            denials: HashMap::new(),
            searched: None,
            waiting: Vec::new(),
            is_closed: false,
        };
        Queue { state: Mutex::new(state), filled: Condvar::new(), written: Notify::new() }
    }

    /// Adds an event. Drops it if the queue is full, unless it must not be lost.
    pub(super) fn push(&self, event: Event, must_be_kept: bool) {
        self.state.lock().push(event, must_be_kept);
        self.filled.notify_one();
    }

    /// Adds a denial. For [`DENIAL_INTERVAL`] after a line about the same caller and action, denials wait. Then the
    /// line of the latest one stands for all of them.
    pub(super) fn push_denial(&self, event: Event, now: Instant) {
        self.state.lock().push_denial(event, now);
        self.filled.notify_one();
    }

    /// Moves all events to `into`, which must be empty. Waits until there are any. Returns `false` if the queue is
    /// closed and empty.
    pub(super) fn take(&self, into: &mut Vec<Event>) -> bool {
        let mut state = self.state.lock();
        loop {
            state.push_due_denials(Instant::now());
            state.push_gap();
            if !state.events.is_empty() {
                break;
            }
            if state.is_closed {
                return false;
            }
            if state.denials.is_empty() {
                self.filled.wait(state.for_condvar());
            } else {
                self.filled.wait_for(state.for_condvar(), DENIAL_INTERVAL);
            }
        }
        std::mem::swap(&mut state.events, into);
        state.in_progress = into.len();
        true
    }

    /// Must be called when the events that were taken are written.
    pub(super) fn finish(&self) {
        let mut state = self.state.lock();
        state.in_progress = 0;
        let waiting = std::mem::take(&mut state.waiting);
        drop(state);
        for waker in waiting {
            waker.wake();
        }
        self.written.notify_waiters();
    }

    /// Adds the denials that wait, and the line for dropped events, and closes the queue.
    pub(super) fn close(&self) {
        let mut state = self.state.lock();
        state.push_due_denials(Instant::now() + DENIAL_INTERVAL);
        state.push_gap();
        state.is_closed = true;
        drop(state);
        self.filled.notify_one();
    }

    pub(super) fn poll_capacity(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if !state.is_full() {
            return Poll::Ready(());
        }
        if state.waiting.iter().any(|waker| waker.will_wake(cx.waker())) {
            return Poll::Pending;
        }
        // Some of the tasks may have ended. The others register again when they are woken.
        let is_long = state.waiting.len() >= WAITING_MAX;
        let woken = if is_long { std::mem::take(&mut state.waiting) } else { Vec::new() };
        state.waiting.push(cx.waker().clone());
        drop(state);
        for waker in woken {
            waker.wake();
        }
        Poll::Pending
    }

    pub(super) async fn wait_until_written(&self) {
        loop {
            // Created before the check, so that it notices every batch that is finished afterwards.
            let written = self.written.notified();
            if self.state.lock().is_written() {
                return;
            }
            written.await;
        }
    }
}

impl State {
    fn is_written(&self) -> bool {
        self.events.is_empty() && self.in_progress == 0
    }

    fn is_full(&self) -> bool {
        self.events.len() + self.in_progress >= EVENTS_MAX
    }

    fn push(&mut self, event: Event, must_be_kept: bool) {
        if self.is_full() && !must_be_kept {
            return self.count_dropped(1 + event.omitted);
        }
        self.push_gap();
        self.events.push(event);
    }

    fn count_dropped(&mut self, count: u64) {
        self.dropped += count;
        self.lost.inc_by(count);
    }

    /// Adds the line for the events that were dropped since the last event.
    fn push_gap(&mut self) {
        if self.dropped > 0 {
            self.events.push(Event::gap(std::mem::take(&mut self.dropped)));
        }
    }

    fn push_denial(&mut self, mut event: Event, now: Instant) {
        let address = || {
            let origin = event.origin.as_ref()?;
            let ip = origin.address.map(|address| address.ip()).or(origin.forwarded_for);
            Some(format!("{ip:?} {:?}", event.subject))
        };
        let caller = event.caller_name().or_else(address).unwrap_or_default();
        let key = (caller, event.action);
        if let Some(denials) = self.denials.get_mut(&key) {
            if now < denials.recorded + DENIAL_INTERVAL {
                denials.omitted += u64::from(denials.latest.replace(event).is_some());
                return;
            }
            event.omitted = std::mem::take(&mut denials.omitted) + u64::from(denials.latest.take().is_some());
            denials.recorded = now;
        } else if self.denials.len() < EVENTS_MAX {
            self.denials.insert(key, Denials { recorded: now, latest: None, omitted: 0 });
        } else {
            return self.count_dropped(1);
        }
        self.push(event, false);
    }

    /// Adds the denials whose interval has passed, and forgets callers without further denials. Searches once in
    /// an interval, because there may be many callers.
    fn push_due_denials(&mut self, now: Instant) {
        if self.searched.is_some_and(|searched| now < searched + DENIAL_INTERVAL) {
            return;
        }
        self.searched = Some(now);
        let mut due = Vec::new();
        self.denials.retain(|_, denials| {
            if now < denials.recorded + DENIAL_INTERVAL {
                return true;
            }
            let Some(latest) = denials.latest.take() else { return false };
            due.push(Event { omitted: std::mem::take(&mut denials.omitted), ..latest });
            denials.recorded = now;
            true
        });
        for event in due {
            self.push(event, false);
        }
    }
}
