//! `DeliveryQueue`: the outbox of one client, with the tasks that wait for it.
//!
//! The driver pushes and the task of an API pops, both under a short lock. The reader is woken once for all deliveries
//! since the queue was empty.
//!
//! A *bound* queue has an account in the pool, whose rule decides when a client that does not read has to go.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};

use quorate_net::connections::connection::Connection;
use quorate_net::flow::Direction::Outbound;
use quorate_net::flow::{Account, Backlog, EvictionCause, Flow, Reservation, UNMETERED_BYTES};
use quorate_replica::outbox::{OutboxLimits, Popped};
use quorate_replica::{Delivery, Outbox};
use quorate_sync::{Mutex, MutexGuard};
use quorate_types::{Code, Error, OutboxId, TenantName, TokenEnd, WatchId};

use crate::inbox::Batch;
use crate::inbox::handover::Handover;

/// Unread bytes above which further requests of the client wait. This limits the replies that collect for a client that
/// reads slowly.
pub(crate) const HIGH_WATER_BYTES: usize = 1024 * 1024;

pub struct DeliveryQueue {
    id: OutboxId,
    /// The tenant of the client.
    tenant: OnceLock<TenantName>,
    /// Where the client is, for the list of who watches what.
    pub(crate) origin: OnceLock<Arc<quorate_types::Origin>>,
    /// Of the client's thread. Without it, the driver wakes the client's tasks itself.
    handover: Option<Arc<Handover>>,
    binding: OnceLock<Binding>,
    /// See [`crate::inbox::DeliveryReceiver::set_unheard`].
    is_unheard: AtomicBool,
    /// See [`crate::inbox::DeliveryReceiver::set_token_end`].
    pub(crate) token_end: OnceLock<TokenEnd>,
    state: Mutex<State>,
    /// Requests are rejected, and the reader ends after the queued deliveries.
    closed: AtomicBool,
}

struct State {
    outbox: Outbox,
    /// Task that waits for deliveries.
    reader: Option<Waker>,
    /// Task that waits to send requests.
    writer: Option<Waker>,
    /// Requests that wait until the client has read more.
    unread: Option<Batch>,
    /// The client may not send requests, because the driver has not finished the earlier ones.
    is_held: bool,
    /// The unread deliveries as the pool sees them, once the queue is bound.
    counted: Option<(Backlog, Reservation)>,
    /// The reader is the gateway in this process. It takes nothing while it sends a large value, and has an account of
    /// its own that shows the progress of its client. So only events that pile up count as backlog here.
    is_relayed: bool,
    /// The own bytes of the last batch, which the reader sends until it comes back.
    taken_bytes: usize,
    finished_batches: u32,
    /// The driver has to be woken when the reader has finished a batch.
    is_observed: bool,
    /// The pool has closed the account, and the driver has not heard of it.
    is_dismissed: bool,
}

/// Ties a queue to the pool.
pub(crate) struct Binding {
    pub(crate) account: Account,
    /// Lets the scheduler look at this queue.
    pub(crate) driver: Waker,
    /// `None` for a stream of the gateway in this process.
    connection: Option<Connection>,
}

impl State {
    fn own_bytes(&self) -> usize {
        self.outbox.own_bytes() + self.taken_bytes
    }

    fn count_memory(&mut self) {
        let own_bytes = self.own_bytes();
        if let Some((backlog, reservation)) = &mut self.counted {
            let is_backlog = !self.is_relayed || self.outbox.lag_bytes() > UNMETERED_BYTES;
            backlog.set(if is_backlog { self.outbox.bytes() } else { 0 });
            // Above the unmetered allowance, each change takes the lock of the pool.
            reservation.resize(if own_bytes > UNMETERED_BYTES {
                own_bytes.next_multiple_of(UNMETERED_BYTES)
            } else {
                own_bytes
            });
        }
    }

    fn is_writable(&self) -> bool {
        self.outbox.bytes() <= HIGH_WATER_BYTES && !self.is_held
    }
}

/// Result of [`DeliveryQueue::poll_take`].
pub struct Taken {
    pub popped: Popped,
    /// Requests with which the driver can continue.
    pub continued: Option<Batch>,
}

impl DeliveryQueue {
    pub fn new(id: OutboxId, limits: OutboxLimits) -> DeliveryQueue {
        let state = State {
            outbox: Outbox::new(limits),
            reader: None,
            writer: None,
            unread: None,
            is_held: false,
            counted: None,
            is_relayed: false,
            taken_bytes: 0,
            finished_batches: 0,
            is_observed: false,
            is_dismissed: false,
        };
        DeliveryQueue {
            id,
            tenant: OnceLock::new(),
            origin: OnceLock::new(),
            handover: None,
            binding: OnceLock::new(),
            is_unheard: AtomicBool::new(false),
            token_end: OnceLock::new(),
            state: Mutex::new(state),
            closed: AtomicBool::new(false),
        }
    }

    pub(crate) fn with_handover(self, handover: Arc<Handover>) -> DeliveryQueue {
        DeliveryQueue { handover: Some(handover), ..self }
    }

    /// Wakes a task of the client for the driver.
    fn wake(&self, task: Waker) {
        match &self.handover {
            Some(handover) => handover.wake(task),
            None => task.wake(),
        }
    }

    pub fn id(&self) -> OutboxId {
        self.id
    }

    /// The tenant of the client, whose requests wait in the queue of this tenant.
    pub(crate) fn tenant(&self) -> Option<&TenantName> {
        self.tenant.get()
    }

    /// Puts the client into a tenant, in which it stays.
    pub fn enter_tenant(&self, tenant: TenantName) {
        if let Some(binding) = self.binding() {
            binding.account.enter_tenant(&tenant);
        }
        // Fails if the client is in a tenant already. It cannot enter another one.
        let _ = self.tenant.set(tenant);
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Opens the account of the queue. If the pool closes it, the outbox is lost, and `connection` is aborted. When
    /// `driver` is woken, the queue has to be among the next [`crate::inbox::Drained::woken`].
    pub fn bind(self: &Arc<Self>, flow: &Flow, connection: Option<Connection>, driver: Waker) -> &Account {
        let binding = self.binding.get_or_init(|| {
            let queue = Arc::downgrade(self);
            let closed = connection.clone();
            let account = flow.open(connection.as_ref().and_then(Connection::peer), move |cause| {
                if let Some(queue) = queue.upgrade() {
                    queue.dismiss(cause);
                }
                if let Some(connection) = &closed {
                    connection.abort();
                }
            });
            if let Some(tenant) = self.tenant() {
                account.enter_tenant(tenant);
            }
            let mut state = self.state.lock();
            state.is_relayed = connection.is_none();
            state.counted = Some((account.backlog(Outbound), account.charge(Outbound, 0)));
            Binding { account, driver, connection }
        });
        &binding.account
    }

    pub(crate) fn binding(&self) -> Option<&Binding> {
        self.binding.get()
    }

    fn wake_driver(&self) {
        if let Some(binding) = self.binding() {
            binding.driver.wake_by_ref();
        }
    }

    /// Frees the memory of a client that the pool has closed.
    fn dismiss(&self, cause: EvictionCause) {
        let detail = match cause {
            EvictionCause::Dead => "the rest of a request did not arrive within read_timeout_ms; connect again",
            EvictionCause::Stalled | EvictionCause::Overrun => {
                "the server has no memory for what the client has not read yet; connect again"
            }
        };
        let mut state = self.state.lock();
        if state.outbox.is_lost() {
            return;
        }
        state.outbox.disconnect(Error::new(Code::Lagged, detail));
        state.is_dismissed = true;
        state.taken_bytes = 0;
        state.count_memory();
        drop(state);
        self.wake_driver();
        self.close();
    }

    /// Returns `true` once if the driver has to close and count an outbox that the pool has given up.
    pub(crate) fn take_dismissal(&self) -> bool {
        std::mem::take(&mut self.state.lock().is_dismissed)
    }

    /// Returns the own bytes of the queue, and the number of batches that the reader has finished. The driver is woken
    /// after the next one.
    pub(crate) fn observe_reader(&self) -> (usize, u32) {
        let mut state = self.state.lock();
        state.is_observed = true;
        (state.own_bytes(), state.finished_batches)
    }

    pub(crate) fn set_unheard(&self, is_unheard: bool) {
        self.is_unheard.store(is_unheard, Ordering::Relaxed);
        if is_unheard {
            self.wake_driver();
        }
    }

    pub(crate) fn is_unheard(&self) -> bool {
        self.is_unheard.load(Ordering::Relaxed)
    }

    /// Adds all deliveries, and wakes the reader. Appends to `lagged` the watches that the outbox cancels. Returns
    /// whether the outbox has just exceeded its limit, so that the client is disconnected.
    pub fn push(&self, deliveries: impl Iterator<Item = Delivery>, lagged: &mut Vec<(OutboxId, WatchId)>) -> bool {
        self.push_marked(deliveries.map(|delivery| (delivery, false)), lagged)
    }

    /// As [`DeliveryQueue::push`], for deliveries that say whether they are [paced](Outbox::push_paced).
    pub(crate) fn push_marked(
        &self,
        deliveries: impl Iterator<Item = (Delivery, bool)>,
        lagged: &mut Vec<(OutboxId, WatchId)>,
    ) -> bool {
        let mut state = self.state.lock();
        if state.outbox.is_lost() {
            // The loss was already reported. The deliveries are still taken from the driver, which would otherwise pass
            // them on again and again.
            drop(state);
            deliveries.for_each(drop);
            return false;
        }
        let mut has_only_events = true;
        for (delivery, is_paced) in deliveries {
            has_only_events &= matches!(delivery, Delivery::Watch { .. } | Delivery::Notify { .. });
            if is_paced { state.outbox.push_paced(delivery) } else { state.outbox.push(delivery) }
        }
        if has_only_events
            && let Some(handover) = &self.handover
            && let Some(reader) = state.reader.take()
        {
            handover.wake_subscriber(reader);
        }
        lagged.extend(state.outbox.take_lagged().into_iter().map(|watch| (self.id, watch)));
        self.finish_push(state)
    }

    /// See [`Outbox::finish_cancellation`].
    pub(crate) fn finish_cancellation(&self, watch: WatchId) -> bool {
        self.state.lock().outbox.finish_cancellation(watch)
    }

    /// See [`Outbox::release_memory`].
    pub(crate) fn release_memory(&self) {
        self.state.lock().outbox.release_memory();
    }

    /// Wakes the reader. Closes the connection if the outbox is lost, that is, if the client has read too slowly.
    /// Returns whether the outbox is lost.
    fn finish_push(&self, mut state: MutexGuard<'_, State>) -> bool {
        state.count_memory();
        let reader = if state.outbox.is_empty() { None } else { state.reader.take() };
        let is_lost = state.outbox.is_lost();
        drop(state);
        if is_lost {
            self.close();
        }
        if let Some(reader) = reader {
            self.wake(reader);
        }
        if is_lost && let Some(Binding { connection: Some(connection), .. }) = self.binding() {
            let peer = connection.peer().map(tracing::field::display);
            tracing::info!(peer, "connection closed: the client reads too slowly");
            connection.abort();
        }
        is_lost
    }

    /// Whether the client has too many unread bytes for further replies.
    pub(crate) fn is_full(&self) -> bool {
        self.state.lock().outbox.bytes() > HIGH_WATER_BYTES
    }

    /// Keeps the requests if the client has too many unread bytes. Once it has read enough, `poll_take` returns them.
    /// Otherwise returns them at once.
    pub fn keep_if_full(&self, batch: Batch) -> Option<Batch> {
        let mut state = self.state.lock();
        if state.outbox.bytes() <= HIGH_WATER_BYTES || self.is_closed() {
            return Some(batch);
        }
        state.unread = Some(batch);
        None
    }

    /// Stops the client from sending requests until the driver has finished the earlier ones.
    pub fn hold(&self) {
        self.state.lock().is_held = true;
    }

    /// Allows the client to send requests again.
    pub fn release(&self) {
        let mut state = self.state.lock();
        state.is_held = false;
        let writer = if state.is_writable() { state.writer.take() } else { None };
        drop(state);
        if let Some(writer) = writer {
            self.wake(writer);
        }
    }

    /// Takes deliveries in order, up to about `bytes_max` bytes. They keep their reservation until the next call.
    pub fn poll_take(&self, cx: &mut Context<'_>, into: &mut Vec<Delivery>, bytes_max: usize) -> Poll<Taken> {
        let mut state = self.state.lock();
        if std::mem::take(&mut state.taken_bytes) > 0 {
            state.finished_batches = state.finished_batches.wrapping_add(1);
            if std::mem::take(&mut state.is_observed) {
                self.wake_driver();
            }
        }
        if state.outbox.is_empty() {
            state.count_memory();
            if self.is_closed() {
                return Poll::Ready(Taken { popped: Popped { ready: false, closed: true }, continued: None });
            }
            match &mut state.reader {
                Some(reader) => reader.clone_from(cx.waker()),
                reader => *reader = Some(cx.waker().clone()),
            }
            return Poll::Pending;
        }
        let bytes = state.outbox.bytes();
        let own_bytes = state.outbox.own_bytes();
        let popped = state.outbox.pop(into, bytes_max);
        state.taken_bytes = own_bytes - state.outbox.own_bytes();
        state.count_memory();
        if let Some(binding) = self.binding() {
            binding.account.record_progress(Outbound, bytes - state.outbox.bytes());
        }
        let is_low = state.outbox.bytes() <= HIGH_WATER_BYTES;
        let continued = if is_low { state.unread.take() } else { None };
        let writer = if state.is_writable() { state.writer.take() } else { None };
        drop(state);
        if popped.closed {
            self.close();
        }
        if let Some(writer) = writer {
            writer.wake();
        }
        Poll::Ready(Taken { popped, continued })
    }

    /// Waits until the client may send requests.
    pub fn poll_writable(&self, cx: &mut Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if state.is_writable() || self.is_closed() {
            return Poll::Ready(());
        }
        state.writer = Some(cx.waker().clone());
        Poll::Pending
    }

    /// Closes the queue. Queued deliveries can still be taken.
    pub fn close(&self) {
        self.closed.store(true, Ordering::Release);
        let mut state = self.state.lock();
        let wakers = [state.reader.take(), state.writer.take()];
        let unread = state.unread.take();
        drop(state);
        drop(unread);
        for waker in wakers.into_iter().flatten() {
            waker.wake();
        }
    }
}

#[cfg(test)]
mod tests;
