//! `TimeShared`: a task of a client, which shares its thread with other clients. Without
//! [API threads](crate::threads), it also shares it with the driver and the tasks of peers.
//!
//! Tokio runs tasks in the order in which they become ready, however many there are. After 10,000 connections have been
//! woken, the driver would wait for all of them, and its followers would take the leader for dead. So the tasks of
//! clients run in *rounds*. A round gives them a few milliseconds, and ends when the runtime has polled its sockets and
//! timers, and every other ready task has run.
//!
//! A task whose last poll was short runs at once while the round has time left, which is the usual case. All others
//! wait in the queue of their [`Class`]. Each queue has its own time in a round, so that ordinary requests wait neither
//! for exports nor for connections that close, and no class starves.
//!
//! Nothing interrupts a poll: code whose work a client decides has to yield after a slice, or use another thread.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::future::{poll_fn, ready};
use std::pin::Pin;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use tokio::runtime::{Handle, RuntimeFlavor};

use crate::panics::Contained;

/// Time in a round for tasks that do not wait in a queue.
const UNQUEUED_TIME: Duration = Duration::from_millis(3);

/// Time of such tasks after which the end of the round is requested. The end takes a while, so under ordinary load it
/// comes before the time is used up, and no task has to wait.
const ENDING_TIME: Duration = Duration::from_millis(1);

/// A poll that takes longer than this has done more than to handle some small requests.
const SHORT_POLL_MAX: Duration = Duration::from_micros(250);

/// Maximum number of tasks that a round wakes from a queue. Those for which no time is left keep their places.
const WOKEN_MAX: usize = 256;

/// Maximum number of rounds that a queue misses after a long poll, which may only have waited for the processor.
const MISSED_ROUNDS_MAX: u32 = 10;

thread_local! {
    static ROUND: RefCell<Round> = RefCell::default();
    /// The task that is being polled has called [`give_way`].
    static GIVES_WAY: Cell<bool> = const { Cell::new(false) };
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    /// The task is new, or its last poll was short.
    Short,
    Long,
    /// The task does nothing but close its connection.
    Closing,
}

impl Class {
    const ALL: [Class; 3] = [Class::Short, Class::Long, Class::Closing];

    /// Time in a round for the queue of this class. A write through a leader takes about ten rounds.
    fn time(self) -> Duration {
        match self {
            Class::Short => Duration::from_millis(2),
            Class::Long | Class::Closing => Duration::from_millis(1),
        }
    }
}

/// The whole future of a task. Instances must not be nested, because their time would count twice.
pub(crate) struct TimeShared<F> {
    future: F,
    /// `None` in a runtime with several threads, which has no rounds.
    class: Option<Class>,
    /// The place of the task in the queue of its class, until its next poll.
    place: Option<u64>,
}

/// Spawns a task that serves one client. A panic ends only this task.
pub fn spawn(task: impl Future<Output = ()> + Send + Unpin + 'static) {
    tokio::spawn(TimeShared::new(Contained::new(task)));
}

/// Wakes tasks of this thread only as fast as the rounds serve them. If thousands were woken at once, each other task
/// would have to queue behind all of them.
pub fn wake_gradually(tasks: Vec<Waker>) {
    if !tasks.is_empty() {
        ROUND.with_borrow_mut(|round| round.crowd.extend(tasks));
        request_end();
    }
}

/// Call it before a task closes its connection. If tasks wait for a round, the rest of the task waits in a
/// queue of its own: closing a socket takes as long as several requests, and thousands of clients can die at once.
pub async fn give_way() {
    if ROUND.with_borrow(|round| !round.queues[Class::Short as usize].waiting.is_empty()) {
        GIVES_WAY.set(true);
        tokio::task::yield_now().await;
    }
}

/// Waits behind all tasks that wait for a round of this thread, except those that only close their connections. Has to
/// be the whole future of a task.
pub(crate) async fn catch_up() {
    if !ROUND.with_borrow(|round| round.is_ending) {
        return;
    }
    let waker = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    wake_gradually(vec![waker.clone()]);
    let mut has_waited = false;
    poll_fn(|_| if std::mem::replace(&mut has_waited, true) { Poll::Ready(()) } else { Poll::Pending }).await;
    for class in [Class::Short, Class::Long] {
        let mut last = TimeShared::with_class(class, ready(()));
        ROUND.with_borrow_mut(|round| round.enqueue(class, &mut last.place, &waker));
        last.await;
    }
}

/// Spawns the tasks of HTTP/2 streams.
#[derive(Clone, Copy)]
pub struct Executor;

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        spawn(Box::pin(task));
    }
}

impl<F: Future + Unpin> TimeShared<F> {
    pub(crate) fn new(future: F) -> TimeShared<F> {
        TimeShared::with_class(Class::Short, future)
    }

    fn with_class(class: Class, future: F) -> TimeShared<F> {
        let has_rounds = Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread;
        TimeShared { future, class: has_rounds.then_some(class), place: None }
    }
}

impl<F: Future + Unpin> Future for TimeShared<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        let TimeShared { future, class, place } = self.get_mut();
        let Some(class) = class else { return Pin::new(future).poll(cx) };
        if !ROUND.with_borrow_mut(|round| round.admit(*class, place, cx.waker())) {
            request_end();
            return Poll::Pending;
        }
        GIVES_WAY.set(false);
        let began = Instant::now();
        let polled = Pin::new(future).poll(cx);
        let took = began.elapsed();
        let queue = place.take().map(|_| *class);
        if ROUND.with_borrow_mut(|round| round.charge(queue, took)) {
            request_end();
        }
        *class = match *class == Class::Closing || GIVES_WAY.get() {
            true => Class::Closing,
            false if took > SHORT_POLL_MAX => Class::Long,
            false => Class::Short,
        };
        polled
    }
}

/// The present round of a thread, and the tasks that wait for a later one.
#[derive(Default)]
struct Round {
    /// Time that tasks have used without waiting in a queue.
    unqueued_time: Duration,
    /// By [`Class`].
    queues: [Queue; 3],
    /// See [`wake_gradually`].
    crowd: VecDeque<Waker>,
    next_place: u64,
    /// An [`Ender`] exists.
    is_ending: bool,
}

#[derive(Default)]
struct Queue {
    /// The tasks by their places, until a round wakes them.
    waiting: BTreeMap<u64, Waker>,
    /// Time that tasks from this queue have used. An excess counts towards the next rounds.
    used_time: Duration,
}

impl Round {
    /// Returns whether a task may run now. Otherwise puts the task into its queue.
    fn admit(&mut self, class: Class, place: &mut Option<u64>, waker: &Waker) -> bool {
        let queue = &self.queues[class as usize];
        let may_run = match place {
            None => class == Class::Short && self.unqueued_time < UNQUEUED_TIME,
            Some(place) => !queue.waiting.contains_key(place) && queue.used_time < class.time(),
        };
        if !may_run {
            self.enqueue(class, place, waker);
        }
        may_run
    }

    /// Puts a task at the place that it had, or at the end of its queue.
    fn enqueue(&mut self, class: Class, place: &mut Option<u64>, waker: &Waker) {
        self.next_place += 1;
        self.queues[class as usize].waiting.insert(*place.get_or_insert(self.next_place), waker.clone());
    }

    /// Counts the time of a task that came from `queue`, or from none. Returns whether the round should end.
    fn charge(&mut self, queue: Option<Class>, time: Duration) -> bool {
        match queue {
            Some(class) => self.queues[class as usize].used_time += time,
            None => self.unqueued_time += time,
        }
        self.unqueued_time >= ENDING_TIME
    }

    /// Begins the next round. Returns the tasks to wake; `None` if no task waits.
    fn begin_next(&mut self) -> Option<Vec<Waker>> {
        if self.crowd.is_empty() && self.queues.iter().all(|queue| queue.waiting.is_empty()) {
            return None;
        }
        self.unqueued_time = Duration::ZERO;
        let mut woken = Vec::new();
        for (class, Queue { waiting, used_time }) in Class::ALL.into_iter().zip(&mut self.queues) {
            *used_time = used_time.saturating_sub(class.time()).min(MISSED_ROUNDS_MAX * class.time());
            // Tasks of the other classes are expected to take long, so that time remains for few of them.
            let count = if class == Class::Short { WOKEN_MAX } else { WOKEN_MAX / 16 };
            if *used_time < class.time() {
                woken.extend(std::iter::from_fn(|| waiting.pop_first()).take(count).map(|(_, waker)| waker));
            }
        }
        // Some in each round, so that busy clients cannot starve the crowd. But few while others wait: one slow poll
        // puts an ordinary client behind the crowd's HTTP/2 connections, and that queue needs many rounds.
        let is_contended = !woken.is_empty() || !self.queues[Class::Long as usize].waiting.is_empty();
        let count = if is_contended { WOKEN_MAX / 8 } else { WOKEN_MAX / 2 };
        woken.extend(self.crowd.drain(..count.min(self.crowd.len())));
        Some(woken)
    }
}

/// Starts the [`Ender`], unless it runs.
fn request_end() {
    if !ROUND.with_borrow_mut(|round| std::mem::replace(&mut round.is_ending, true)) {
        tokio::spawn(Ender.run());
    }
}

/// The task that ends rounds, until no task waits. Dropping it resets the round, also when the runtime shuts down.
struct Ender;

impl Ender {
    async fn run(self) {
        loop {
            // Continues after the runtime has polled its sockets and timers, behind all tasks that are ready then.
            tokio::task::yield_now().await;
            let Some(woken) = ROUND.with_borrow_mut(Round::begin_next) else { return };
            for waker in woken {
                waker.wake();
            }
        }
    }
}

impl Drop for Ender {
    fn drop(&mut self) {
        // Fails if the thread ends.
        let _ = ROUND.try_with(RefCell::take);
    }
}

#[cfg(test)]
mod tests;
