//! `DeliveryQueue`: the outbox of one client, with the tasks that wait for it.
//!
//! The driver pushes and the task of an API pops, both under a short lock. The reader is woken once for all deliveries
//! since the queue was empty.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use quorate_net::connections::connection::Connection;
use quorate_net::memory::{Charge, PATIENCE, PROCESS, Place, SMALL_BYTES, Use};
use quorate_replica::outbox::{OutboxLimits, Popped};
use quorate_replica::{Delivery, Outbox};
use quorate_types::{Code, Error, OutboxId, TenantName, WatchId};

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
    /// The outbox has the replies of a session or of other calls, which must not wait behind subscribers.
    is_urgent: bool,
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
    /// Time of the last read, or of the first delivery after the queue was empty.
    unread_since_ms: u64,
    /// Requests that wait until the client has read more.
    unread: Option<Batch>,
    /// The client may not send requests, because the driver has not finished the earlier ones.
    is_held: bool,
    /// Closed if the client reads too slowly.
    connection: Option<Connection>,
    /// Set while the reader waits for memory, and not for its client.
    place: Option<Place>,
    /// The memory of the outbox, and that of the requests that the driver has not finished.
    queued: Charge,
    requests: Charge,
}

impl State {
    /// Rounds down, so that ordinary replies do not touch the counter that all threads share.
    fn count_memory(&mut self) {
        self.queued.set(self.outbox.own_bytes() / SMALL_BYTES * SMALL_BYTES);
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
            unread_since_ms: 0,
            unread: None,
            is_held: false,
            connection: None,
            place: None,
            queued: PROCESS.charge(Use::Queued, 0),
            requests: PROCESS.charge(Use::Requests, 0),
        };
        DeliveryQueue {
            id,
            tenant: OnceLock::new(),
            origin: OnceLock::new(),
            handover: None,
            is_urgent: false,
            state: Mutex::new(state),
            closed: AtomicBool::new(false),
        }
    }

    pub(crate) fn with_handover(self, handover: Arc<Handover>, is_urgent: bool) -> DeliveryQueue {
        DeliveryQueue { handover: Some(handover), is_urgent, ..self }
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
        // Fails if the client is in a tenant already. It cannot enter another one.
        let _ = self.tenant.set(tenant);
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Sets the client's connection, which is closed if the client reads too slowly.
    pub(crate) fn bind(&self, connection: Connection) {
        self.state.lock().connection = Some(connection);
    }

    pub(crate) fn until_sent(&self, bytes: Bytes) -> Bytes {
        match &self.state.lock().connection {
            Some(connection) => PROCESS.until_sent(bytes, connection),
            None => bytes,
        }
    }

    /// Adds all deliveries, and wakes the reader. Appends to `lagged` the watches that the outbox cancels. Returns
    /// whether the outbox has just exceeded its limit, so that the client is disconnected.
    pub fn push(
        &self,
        deliveries: impl Iterator<Item = Delivery>,
        now_ms: u64,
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
        if state.outbox.is_empty() {
            state.unread_since_ms = now_ms;
        }
        let mut has_only_events = true;
        for delivery in deliveries {
            has_only_events &= matches!(delivery, Delivery::Watch { .. } | Delivery::Notify { .. });
            state.outbox.push(delivery);
        }
        // What can wait has stopped at one share. Events cannot wait, but they leave a share to replies.
        let half_shares = if has_only_events { 3 } else { 5 };
        if state.outbox.own_bytes() >= state.queued.bytes() + SMALL_BYTES
            && state.connection.is_some()
            && (PROCESS.used(Use::Queued) - state.queued.bytes()) / half_shares > PROCESS.share() / 2
        {
            state.outbox.disconnect(no_memory());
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

    /// Disconnects the client if it has read nothing for `blocked_ms_max` although deliveries wait. Returns whether the
    /// client was disconnected. Also releases the memory of an empty queue.
    pub(crate) fn disconnect_if_blocked(
        &self,
        now_ms: u64,
        blocked_ms_max: u64,
        error: impl FnOnce() -> Error,
    ) -> bool {
        let mut state = self.state.lock();
        state.outbox.release_memory();
        if state.outbox.is_empty() || state.outbox.is_lost() {
            return false;
        }
        let blocked_ms = now_ms.saturating_sub(state.unread_since_ms);
        let is_in_the_way = state.queued.bytes() > 0 && state.place.is_none() && !PROCESS.has_room(Use::Queued);
        if blocked_ms > blocked_ms_max {
            state.outbox.disconnect(error());
        } else if is_in_the_way && blocked_ms > PATIENCE.as_millis() as u64 {
            state.outbox.disconnect(no_memory());
        } else {
            return false;
        }
        self.finish_push(state)
    }

    /// Wakes the reader. Closes the connection if the outbox is lost, that is, if the client has read too slowly.
    /// Returns whether the outbox is lost.
    fn finish_push(&self, mut state: MutexGuard<'_, State>) -> bool {
        state.count_memory();
        let reader = if state.outbox.is_empty() { None } else { state.reader.take() };
        let connection = if state.outbox.is_lost() { state.connection.take() } else { None };
        let is_lost = state.outbox.is_lost();
        drop(state);
        if is_lost {
            self.close();
        }
        if let Some(reader) = reader {
            self.wake(reader);
        }
        if let Some(connection) = connection {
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
    pub fn hold(&self, batch: &Batch) {
        let bytes: usize = batch.iter().map(|(_, request)| request.memory_bytes()).sum();
        let mut state = self.state.lock();
        state.is_held = true;
        state.requests.set(bytes / SMALL_BYTES * SMALL_BYTES);
    }

    /// Allows the client to send requests again.
    pub fn release(&self) {
        let mut state = self.state.lock();
        state.is_held = false;
        state.requests.set(0);
        let writer = if state.is_writable() { state.writer.take() } else { None };
        drop(state);
        if let Some(writer) = writer {
            self.wake(writer);
        }
    }

    /// Takes deliveries in order, up to about `bytes_max` bytes.
    pub fn poll_take(
        &self,
        cx: &mut Context<'_>,
        into: &mut Vec<Delivery>,
        bytes_max: usize,
        now_ms: u64,
    ) -> Poll<Taken> {
        let mut state = self.state.lock();
        if state.outbox.is_empty() {
            if self.is_closed() {
                return Poll::Ready(Taken { popped: Popped { ready: false, closed: true }, continued: None });
            }
            match &mut state.reader {
                Some(reader) => reader.clone_from(cx.waker()),
                reader => *reader = Some(cx.waker().clone()),
            }
            return Poll::Pending;
        }
        if state.outbox.bytes() > SMALL_BYTES && state.connection.is_some() {
            std::task::ready!(PROCESS.poll_room_to_send(&mut state.place, self.is_urgent, cx));
        }
        let popped = state.outbox.pop(into, bytes_max);
        state.count_memory();
        state.unread_since_ms = now_ms;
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
        wakers.into_iter().flatten().for_each(Waker::wake);
    }
}

fn no_memory() -> Error {
    Error::new(Code::Lagged, "the server has no memory for what the client has not read yet; connect again")
}

#[cfg(test)]
mod tests;
