//! `Handover`: what passes between the driver and one thread that serves clients. Each thread has its own, so threads
//! do not wait for each other.
//!
//! To wake another thread is a system call, which costs more than the replica's work for a read. So each API thread has
//! a *courier*, a task that does it once for many requests. The first item wakes the courier, which therefore runs when
//! all tasks that were ready have added their items, and then announces them to the driver. In the other direction, the
//! driver collects the tasks that it has to wake during a turn, and wakes only the courier, which wakes them.
//!
//! The driver's own thread needs no courier.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Waker};

use futures_util::task::AtomicWaker;
use quorate_net::connections::time_shared;
use quorate_net::threads;
use quorate_sync::Mutex;

use super::Closed;
use super::tenant_queues::Arrived;
use crate::pending_calls::PendingCalls;

/// Capacity that the list of items keeps after a burst.
const IDLE_CAPACITY: usize = 256;

/// Number of subscribers in a turn above which they are woken gradually.
const CROWD_MIN: usize = 256;

/// Aligned, so that no two threads share a cache line.
#[repr(align(128))]
pub(crate) struct Handover {
    /// See [`threads::current`].
    pub(super) thread: usize,
    pub(super) calls: PendingCalls,
    items: Mutex<Items>,
    /// The tasks that the courier has to wake.
    woken: Mutex<Vec<Waker>>,
    /// More of them, which have got nothing but events.
    crowd: Mutex<Vec<Waker>>,
    subscribers_in_turn: AtomicUsize,
    /// The driver has added to these lists in this turn.
    has_woken: AtomicBool,
    courier: AtomicWaker,
}

#[derive(Default)]
struct Items {
    arrived: Vec<Arrived>,
    /// The courier has to announce `arrived`.
    are_new: bool,
    is_closed: bool,
}

impl Handover {
    pub(super) fn new(thread: usize) -> Handover {
        Handover {
            thread,
            calls: PendingCalls::new(thread),
            items: Mutex::default(),
            woken: Mutex::default(),
            crowd: Mutex::default(),
            subscribers_in_turn: AtomicUsize::new(0),
            has_woken: AtomicBool::new(false),
            courier: AtomicWaker::new(),
        }
    }

    fn has_courier(&self) -> bool {
        self.thread != threads::MAIN
    }

    /// Adds an item for the driver. Returns whether the caller has to announce it.
    ///
    /// # Errors
    /// If the server has stopped.
    pub(super) fn add(&self, arrived: Arrived) -> Result<bool, Closed> {
        let mut items = self.items.lock();
        if items.is_closed {
            return Err(Closed);
        }
        let is_first = items.arrived.is_empty();
        items.arrived.push(arrived);
        items.are_new |= is_first;
        drop(items);
        if is_first && self.has_courier() {
            self.courier.wake();
        }
        Ok(is_first && !self.has_courier())
    }

    /// Does the courier's work, with `buffer` as an empty list. Returns whether the courier has to announce items.
    pub(super) fn run_courier(&self, cx: &Context<'_>, buffer: &mut Vec<Waker>) -> bool {
        self.courier.register(cx.waker());
        std::mem::swap(&mut *self.woken.lock(), buffer);
        for waker in buffer.drain(..) {
            waker.wake();
        }
        self.wake_crowd();
        std::mem::take(&mut self.items.lock().are_new)
    }

    /// Appends all items to `into`.
    pub(super) fn take(&self, into: &mut Vec<Arrived>) {
        let arrived = &mut self.items.lock().arrived;
        if into.is_empty() {
            std::mem::swap(arrived, into);
        } else {
            into.append(arrived);
            arrived.shrink_to(IDLE_CAPACITY);
        }
    }

    /// Looks at the items that the driver has not taken, whether they are announced or not.
    pub(super) fn inspect<T>(&self, look: impl FnOnce(&[Arrived]) -> T) -> T {
        look(&self.items.lock().arrived)
    }

    /// Rejects further items.
    pub(super) fn close(&self) {
        self.items.lock().is_closed = true;
    }

    /// Wakes a task of this thread, by [`Handover::end_turn`] at the latest. Only the driver may call this.
    pub(crate) fn wake(&self, task: Waker) {
        if !self.has_courier() {
            return task.wake();
        }
        self.woken.lock().push(task);
        self.has_woken.store(true, Ordering::Relaxed);
    }

    /// As [`Handover::wake`], for a task that may be one of thousands.
    pub(crate) fn wake_subscriber(&self, task: Waker) {
        if self.subscribers_in_turn.fetch_add(1, Ordering::Relaxed) < CROWD_MIN {
            return self.wake(task);
        }
        self.crowd.lock().push(task);
        self.has_woken.store(true, Ordering::Relaxed);
    }

    fn wake_crowd(&self) {
        time_shared::wake_gradually(std::mem::take(&mut self.crowd.lock()));
    }

    pub(super) fn end_turn(&self) {
        self.subscribers_in_turn.store(0, Ordering::Relaxed);
        if self.has_woken.load(Ordering::Relaxed) {
            self.has_woken.store(false, Ordering::Relaxed);
            if self.has_courier() { self.courier.wake() } else { self.wake_crowd() }
        }
    }
}
