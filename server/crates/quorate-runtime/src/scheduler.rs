//! `Scheduler`: decides what the replica does in a turn, and when the next turn is due. It has no I/O and no clock, so
//! the simulator runs the same decisions as the server.
//!
//! A *turn* steps the replica with what has arrived (reports of the disk, messages of other servers, outboxes that have
//! space again, requests of clients), flushes once, and carries out one batch of effects.
//!
//! Only client requests are ever delayed. Before it is begun, a request waits in [`TenantQueues`] while others are
//! served, or while the replica is busy: it has too many writes in flight, or too many bytes of waiting requests and
//! replies. If there are tenants, a tenant waits first if it has used up its share of these limits, and its writes wait
//! while its window is full. The requests of a client that does not read its replies wait in its [`DeliveryQueue`].
//! While memory is short, reads and streams also wait for a reservation for their outbox: see `reservations`.

pub(crate) mod reservations;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use quorate_replica::{ClientInput, Control, Delivery, Input, Order, Replica, Workload, limits};
use quorate_types::{Error, Now, Origin, OutboxId, Request, Tag, TenantName, WatchId};

use self::reservations::Reservations;
use super::delivery_queue::DeliveryQueue;
pub use super::inbox::tenant_traffic::Cost;
use super::inbox::{Batch, ClientItem, Drained};
pub use crate::inbox::tenant_queues::Arrived;
use crate::inbox::tenant_queues::{TenantQueue, TenantQueues, is_write};

/// Maximum client operations of one turn: some milliseconds of work, so that the APIs are not delayed.
const TURN_OPERATIONS_MAX: usize = 4_096;

/// Maximum client operations of one turn while several tenants use the server. During a flood of one tenant, a request
/// of another tenant waits for three such turns, and for the tasks that send the replies of these turns: once before it
/// is read, once before it is processed, and once before it is answered.
const SHARED_TURN_OPERATIONS_MAX: usize = 32;

/// Ticks between two visits of an outbox.
const TICKS_PER_SWEEP: u64 = 20;

/// Capacity that lists keep after a burst.
const IDLE_CAPACITY: usize = 256;

/// What surrounds a scheduler: a server, or the simulator.
pub trait Host {
    /// An event of the transport between servers.
    type PeerItem;

    fn step_peer(&mut self, item: Self::PeerItem, replica: &mut Replica, now: Now);

    /// A time before which no client item has arrived that is not drained yet. `None` if there is no such item.
    fn oldest_undrained_ms(&self) -> Option<u64>;

    /// Called before the replica gets the request.
    fn on_request(&mut self, outbox: OutboxId, tag: Tag, request: &Request, replica: &Replica, now: Now);

    fn on_served(&mut self, tenant: &TenantName, cost: Cost);

    fn on_closed(&mut self, outbox: OutboxId);

    fn on_delivery(&mut self, outbox: OutboxId, delivery: &Delivery);

    /// Takes replies to unary calls.
    fn answer_calls(&mut self, replies: impl Iterator<Item = Delivery>);
}

/// The regular work that a turn has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Ticked {
    No,
    Tick,
    /// A tick, and the checks that are due about once a second.
    Sweep,
}

pub struct Scheduler {
    /// The outbox that all unary calls share.
    calls: OutboxId,
    delivery_queues: HashMap<OutboxId, Arc<DeliveryQueue>, foldhash::fast::FixedState>,
    /// Watches that their outboxes have canceled. Processed first, so that the replica creates no more events for them.
    lagged: Vec<(OutboxId, WatchId)>,
    /// Outboxes of clients that read too slowly. The next turn closes them.
    lost: Vec<OutboxId>,
    /// Outboxes whose clients may send nothing while the replica [defers many](Workload::defers_many) of their
    /// requests.
    held: Vec<OutboxId>,
    reservations: Reservations,
    /// Outboxes whose reservations the next turn looks at.
    to_poll: Vec<OutboxId>,
    /// The rest of the batch of each outbox that [awaits a reservation](Workload::awaits_reservation).
    postponed: BTreeMap<OutboxId, Batch>,
    /// Outboxes whose connections are not read.
    unheard: BTreeSet<OutboxId>,
    /// The client items that are not begun.
    queues: TenantQueues,
    /// Number of client operations that the current turn may still process.
    operations_left: usize,
    ticks: u64,
    /// Latest monotonic time of the next tick.
    next_tick_ms: u64,
    /// When the last turn began.
    turn_ms: u64,
}

impl Scheduler {
    /// Opens the outbox `calls` for unary calls.
    pub fn new(calls: OutboxId, replica: &mut Replica, now: Now) -> Scheduler {
        replica.step(Input::Client(ClientInput::Open { outbox: calls, order: Order::None }), now);
        Scheduler {
            calls,
            delivery_queues: HashMap::default(),
            lagged: Vec::new(),
            lost: Vec::new(),
            held: Vec::new(),
            reservations: Reservations::default(),
            to_poll: Vec::new(),
            postponed: BTreeMap::new(),
            unheard: BTreeSet::new(),
            queues: TenantQueues::default(),
            operations_left: 0,
            ticks: 0,
            next_tick_ms: 0,
            turn_ms: 0,
        }
    }

    /// Whether the next turn has to begin without waiting for input. A busy replica can continue only after another
    /// input, which starts a turn anyway.
    pub fn is_turn_due(&self, replica: &Replica) -> bool {
        let has_work = replica.workload().has_work() || !self.lagged.is_empty() || !self.lost.is_empty();
        has_work || !self.to_poll.is_empty() || self.queues.waiting().any(|queue| can_serve(queue, replica.workload()))
    }

    /// The monotonic time of the next tick. Agreement may have a timeout before the regular one. A timeout in the past
    /// is due 1 ms after the last turn began, so that the loop does not spin.
    pub fn tick_due_ms(&self, replica: &Replica) -> u64 {
        self.next_tick_ms.min(replica.workload().wake_ms().max(self.turn_ms + 1))
    }

    /// The first half of a turn: steps the replica, and leaves `drained` empty. The caller then flushes the replica,
    /// carries out the effects for the disk and for other servers, and calls [`Scheduler::deliver`].
    pub fn step<H: Host>(
        &mut self,
        drained: &mut Drained<H::PeerItem>,
        replica: &mut Replica,
        host: &mut H,
        now: Now,
    ) -> Ticked {
        let is_tick_due = now.monotonic_ms >= self.tick_due_ms(replica);
        self.turn_ms = now.monotonic_ms;
        for (outbox, watch) in self.lagged.drain(..) {
            if self.delivery_queues.get(&outbox).is_some_and(|queue| queue.finish_cancellation(watch)) {
                replica.step(Input::Client(ClientInput::Lagged { outbox, watch }), now);
            }
        }
        for outbox in std::mem::take(&mut self.lost) {
            self.close(outbox, replica, host, now);
        }
        for input in drained.disk.drain(..) {
            replica.step(Input::Disk(input), now);
        }
        for item in drained.peers.drain(..) {
            host.step_peer(item, replica, now);
        }
        for outbox in drained.ready.drain(..) {
            // The outbox may have got further replies since it was read.
            if self.delivery_queues.get(&outbox).is_some_and(|queue| !queue.is_full()) {
                replica.step(Input::Control(Control::ResumeReads(outbox)), now);
            }
            replica.step(Input::Client(ClientInput::Ready { outbox }), now);
        }
        self.attend(&mut drained.woken, replica, now);
        for arrived in drained.clients.drain(..) {
            self.queues.add(arrived);
        }
        // Before the requests are begun: they may have kept later ones of their clients from being read.
        let received_until_ms = is_tick_due.then(|| self.received_until_ms(host, now));
        self.step_clients(replica, host, now);
        let Some(received_until_ms) = received_until_ms else { return Ticked::No };
        self.next_tick_ms = now.monotonic_ms + limits::TICK_MS;
        self.extend_unheard_sessions(replica, now);
        replica.step(Input::Tick { received_until_ms }, now);
        self.ticks += 1;
        self.sweep();
        if !self.ticks.is_multiple_of(TICKS_PER_SWEEP) {
            return Ticked::Tick;
        }
        drained.clients.shrink_to(IDLE_CAPACITY);
        self.queues.shrink_to(IDLE_CAPACITY);
        replica.effects_mut().outbox.shrink_to(IDLE_CAPACITY);
        Ticked::Sweep
    }

    /// The time until which all requests have been begun.
    fn received_until_ms(&self, host: &impl Host, now: Now) -> u64 {
        [self.queues.oldest_ms(), host.oldest_undrained_ms()].into_iter().flatten().fold(now.monotonic_ms, u64::min)
    }

    /// Releases unused memory, and repeats refused reservations. Each tick visits a part of the outboxes.
    fn sweep(&mut self) {
        for (outbox, queue) in &self.delivery_queues {
            if outbox.0 % TICKS_PER_SWEEP == self.ticks % TICKS_PER_SWEEP {
                queue.release_memory();
                self.to_poll.extend(self.reservations.contains(*outbox).then_some(*outbox));
            }
        }
    }

    /// Looks at the outboxes that have woken the driver, or have new reservations.
    fn attend(&mut self, woken: &mut Vec<OutboxId>, replica: &mut Replica, now: Now) {
        for outbox in woken.drain(..).chain(self.to_poll.drain(..)) {
            let Some(queue) = self.delivery_queues.get(&outbox) else { continue };
            self.lost.extend(queue.take_dismissal().then_some(outbox));
            self.unheard.extend(queue.is_unheard().then_some(outbox));
            for grant in self.reservations.poll(queue) {
                replica.step(Input::Control(Control::Grant(grant)), now);
            }
        }
    }

    /// Keeps the sessions alive whose keep-alives may be stuck behind a request that waits for the pool.
    fn extend_unheard_sessions(&mut self, replica: &mut Replica, now: Now) {
        self.unheard.retain(|outbox| self.delivery_queues.get(outbox).is_some_and(|queue| queue.is_unheard()));
        let delayed = self.postponed.keys().filter(|outbox| self.reservations.is_read_delayed(**outbox));
        for &outbox in self.unheard.iter().chain(delayed) {
            replica.step(Input::Client(ClientInput::Unheard { outbox }), now);
        }
    }

    /// Passes on the reservations of a turn. It comes after the deliveries, so that their memory counts without a gap.
    fn update_reservations(&mut self, replica: &mut Replica, now: Now) {
        for request in std::mem::take(&mut replica.effects_mut().reservations) {
            let outbox = request.outbox;
            let Some(queue) = self.delivery_queues.get(&outbox) else { continue };
            self.reservations.set(request);
            self.to_poll.extend((request.bytes > 0).then_some(outbox));
            if !replica.workload().awaits_reservation(outbox)
                && let Some(batch) = self.postponed.remove(&outbox)
            {
                let item = ClientItem::Requests { delivery_queue: Arc::clone(queue), batch };
                self.queues.add(Arrived { item, since_ms: now.monotonic_ms });
            }
        }
    }

    /// Processes client items until the turn is full, from the queue of each tenant.
    fn step_clients(&mut self, replica: &mut Replica, host: &mut impl Host, now: Now) {
        let is_shared = self.queues.are_shared(now.monotonic_ms);
        replica.step(Input::Control(Control::Shared(is_shared)), now);
        self.operations_left = if is_shared { SHARED_TURN_OPERATIONS_MAX } else { TURN_OPERATIONS_MAX };
        let mut skipped = Vec::new();
        while self.has_turn_capacity(replica)
            && let Some(mut queue) = self.queues.begin()
        {
            if !can_serve(&queue, replica.workload()) {
                skipped.push(queue);
                continue;
            }
            // Callers without a tenant wait for a busy replica only between items, never in the middle of a batch.
            while self.can_process_more(&queue, replica)
                && (queue.tenant.is_some() || !replica.workload().is_busy())
                && let Some(Arrived { item, since_ms }) = queue.pop(may_write(&queue, replica.workload()))
            {
                if let Some(item) = self.step_item(item, &mut queue, replica, host, now) {
                    queue.push(Arrived { item, since_ms });
                }
            }
            if let Some(tenant) = &queue.tenant {
                host.on_served(tenant, std::mem::take(&mut queue.served));
            }
            self.queues.end(queue);
        }
        self.queues.put_back(skipped);
    }

    fn has_turn_capacity(&self, replica: &Replica) -> bool {
        self.operations_left > 0 && !replica.workload().is_flush_due()
    }

    /// Whether the next request of a batch can be processed.
    fn can_process_more(&self, queue: &TenantQueue, replica: &Replica) -> bool {
        self.has_turn_capacity(replica)
            && queue.has_credit()
            && !queue.tenant.as_ref().is_some_and(|tenant| replica.workload().is_busy_for(tenant))
    }

    /// Returns the rest of the item if it needs another turn.
    fn step_item(
        &mut self,
        item: ClientItem,
        queue: &mut TenantQueue,
        replica: &mut Replica,
        host: &mut impl Host,
        now: Now,
    ) -> Option<ClientItem> {
        match item {
            ClientItem::Call { tag, request } => {
                self.step_request((self.calls, tag, request), queue, replica, host, now);
            }
            ClientItem::Requests { delivery_queue, batch } => {
                let batch = self.step_batch(&delivery_queue, batch, queue, replica, host, now)?;
                return Some(ClientItem::Requests { delivery_queue, batch });
            }
            ClientItem::Open { delivery_queue, order } => {
                self.operations_left -= 1;
                let outbox = delivery_queue.id();
                self.delivery_queues.insert(outbox, delivery_queue);
                replica.step(Input::Client(ClientInput::Open { outbox, order }), now);
            }
            ClientItem::Closed(delivery_queue) => {
                self.operations_left -= 1;
                self.close(delivery_queue.id(), replica, host, now);
            }
        }
        None
    }

    /// Returns the requests that need another turn.
    fn step_batch(
        &mut self,
        delivery_queue: &DeliveryQueue,
        batch: Batch,
        queue: &mut TenantQueue,
        replica: &mut Replica,
        host: &mut impl Host,
        now: Now,
    ) -> Option<Batch> {
        let outbox = delivery_queue.id();
        if !self.delivery_queues.contains_key(&outbox) {
            return None;
        }
        let mut batch = delivery_queue.keep_if_full(batch)?;
        while self.can_process_more(queue, replica)
            && !replica.workload().awaits_reservation(outbox)
            && batch.front().is_some_and(|(_, request)| !is_write(request) || may_write(queue, replica.workload()))
            && let Some((tag, request)) = batch.pop_front()
        {
            self.step_request((outbox, tag, request), queue, replica, host, now);
        }
        if replica.workload().awaits_reservation(outbox) && !batch.is_empty() {
            self.postponed.insert(outbox, batch);
            return None;
        }
        if !batch.is_empty() {
            return Some(batch);
        }
        match replica.workload().defers_many(outbox) {
            true => self.held.push(outbox),
            false => delivery_queue.release(),
        }
        None
    }

    fn step_request(
        &mut self,
        (outbox, tag, request): (OutboxId, Tag, Request),
        queue: &mut TenantQueue,
        replica: &mut Replica,
        host: &mut impl Host,
        now: Now,
    ) {
        self.operations_left -= 1;
        queue.charge(&request);
        host.on_request(outbox, tag, &request, replica, now);
        replica.step(Input::Client(ClientInput::Request { outbox, tag, request }), now);
    }

    fn close(&mut self, outbox: OutboxId, replica: &mut Replica, host: &mut impl Host, now: Now) {
        host.on_closed(outbox);
        self.reservations.remove(outbox);
        self.postponed.remove(&outbox);
        if let Some(delivery_queue) = self.delivery_queues.remove(&outbox) {
            delivery_queue.close();
            if let Some(&end) = delivery_queue.token_end.get() {
                replica.step(Input::Client(ClientInput::TokenEnded { outbox, end }), now);
            }
            replica.step(Input::Client(ClientInput::Closed { outbox }), now);
        }
    }

    /// The end of a turn: passes the replica's replies and events to their outboxes.
    pub fn deliver(&mut self, replica: &mut Replica, host: &mut impl Host, now: Now) {
        let mut full = BTreeSet::new();
        let paced = replica.effects().paced.clone();
        let total = replica.effects().outbox.len();
        let mut deliveries = replica.effects_mut().outbox.drain(..);
        while let Some(&(outbox, _)) = deliveries.as_slice().first() {
            // Consecutive deliveries to one outbox are pushed together.
            let count = deliveries.as_slice().iter().take_while(|(next, _)| *next == outbox).count();
            for (_, delivery) in &deliveries.as_slice()[..count] {
                host.on_delivery(outbox, delivery);
            }
            let are_paced = (total - deliveries.len()..).map(|index| paced.contains(&index));
            let run = deliveries.by_ref().take(count).map(|(_, delivery)| delivery);
            if outbox == self.calls {
                host.answer_calls(run);
            } else if let Some(queue) = self.delivery_queues.get(&outbox) {
                if queue.push_marked(run.zip(are_paced), &mut self.lagged) {
                    self.lost.push(outbox);
                } else if queue.is_full() {
                    full.insert(outbox);
                }
            } else {
                // The client has disconnected.
                run.for_each(drop);
            }
        }
        drop(deliveries);
        self.update_reservations(replica, now);
        let released = self.held.extract_if(.., |outbox| !replica.workload().defers_many(*outbox));
        for queue in released.filter_map(|outbox| self.delivery_queues.get(&outbox)) {
            queue.release();
        }
        let is_full = |outbox: &OutboxId| self.delivery_queues.get(outbox).is_some_and(|queue| queue.is_full());
        full.retain(|outbox| replica.workload().has_large_reads(*outbox));
        full.extend(replica.workload().waiting_readers().filter(is_full));
        replica.step(Input::Control(Control::SuspendReads(full)), now);
    }

    /// See [`TenantQueues::take_expired_calls`]. Call it after the deliveries of a tick.
    pub fn take_expired_calls(&mut self, now: Now, is_awaited: impl Fn(Tag) -> bool) -> Vec<Tag> {
        self.queues.take_expired_calls(now.monotonic_ms, is_awaited)
    }

    /// The numbers of watches and of outboxes that the last turn has given up, because their clients read too slowly.
    pub(crate) fn lagged_and_lost(&self) -> (usize, usize) {
        (self.lagged.len(), self.lost.len())
    }

    pub(crate) fn origin_of(&self, outbox: OutboxId) -> Option<Arc<Origin>> {
        self.delivery_queues.get(&outbox)?.origin.get().cloned()
    }

    pub(crate) fn queues(&self) -> &TenantQueues {
        &self.queues
    }

    /// Ends all outboxes with this error.
    pub(crate) fn close_all(&mut self, error: &Error) {
        for (_, queue) in self.delivery_queues.drain() {
            queue.push(std::iter::once(Delivery::Close(error.clone())), &mut self.lagged);
        }
    }
}

/// Whether the replica accepts any request that may be in the queue.
fn can_serve(queue: &TenantQueue, workload: Workload<'_>) -> bool {
    let is_busy = queue.tenant.as_ref().map_or_else(|| workload.is_busy(), |own| workload.is_busy_for(own));
    !is_busy && queue.has_next(may_write(queue, workload))
}

fn may_write(queue: &TenantQueue, workload: Workload<'_>) -> bool {
    !queue.tenant.as_ref().is_some_and(|tenant| workload.has_full_window(tenant))
}
