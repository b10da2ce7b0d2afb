//! `Driver`: the event loop. It passes inputs to the replica, and carries out the replica's effects.
//!
//! A *turn* drains the inbox (reports of the disk, messages of other servers, outboxes that have space
//! again, requests of clients), steps the replica with each input, flushes once, and carries out one batch of effects.
//! Batches of the log grow under load, because the records of several turns collect during a sync. The loop waits only
//! for the inbox and the clock.
//!
//! Only client requests are ever delayed. Before it is begun, a request waits in [`Turns`] while it is the turn of others,
//! or while the replica is busy: it has too many writes in flight, or too many bytes of waiting requests and replies. If
//! there are tenants, a tenant waits first if it has used up its share of these limits, and its writes wait while its
//! window is full. The requests of a client that does not read its replies wait in its [`DeliveryQueue`].

mod peering;

use std::collections::HashMap;
use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};

use quorate_replica::{ClientInput, Delivery, Halted, Input, Order, Replica, limits};
use quorate_tree::Tenants;
use quorate_types::{Code, Error, Now, OutboxId, Request, Role, Tag, TenantState, TimelineId, WatchId};
use tokio::time::Sleep;
use tokio_util::sync::{CancellationToken, WaitForCancellationFuture};

use self::peering::Peering;
use crate::audit::RequestTracker;
use crate::auth::Authenticator;
use crate::connections::relocation::Relocation;
use crate::peers::Peers;
use crate::runtime::clock::JumpDetector;
use crate::runtime::delivery_queue::DeliveryQueue;
use crate::runtime::disk::Disk;
use crate::runtime::inbox::turns::{Arrived, TurnQueue, Turns, is_write};
use crate::runtime::inbox::{Batch, ClientItem, Drained, Inbox};
use crate::takeover::View;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::metrics::tenants::TenantSample;
use crate::telemetry::status_reporter::StatusReporter;

/// Maximum client operations of one turn: some milliseconds of work, so that the APIs are not delayed.
const TURN_OPERATIONS_MAX: usize = 4_096;

/// Maximum client operations of one turn while several tenants use the server. During a flood of one tenant, a request
/// of another tenant waits for three such turns, and for the tasks that send the replies of these turns: once before it
/// is read, once before it is processed, and once before it is answered.
const SHARED_TURN_OPERATIONS_MAX: usize = 32;

/// Maximum duration of a normal turn. A longer turn delays all clients, and is counted as a stall.
const STALL: Duration = Duration::from_millis(20);

/// Ticks between checks whether clients read their data.
const TICKS_PER_SWEEP: u64 = 20;

/// Capacity that the loop's lists keep after a burst.
const IDLE_CAPACITY: usize = 256;

/// Maximum time for completing pending requests when the server stops.
const STOP_GRACE: Duration = Duration::from_secs(2);

/// Maximum time for which a stopping leader waits for a new leader.
const HAND_OVER_GRACE: Duration = Duration::from_secs(1);

/// The only task that changes the replica's state.
pub(crate) struct Driver {
    replica: Replica,
    inbox: Inbox,
    disk: Disk,
    peering: Peering,
    status_reporter: StatusReporter,
    metrics: Arc<Metrics>,
    /// `None` without an audit log.
    audit: Option<RequestTracker>,
    /// Notifies open streams and connections when `tenants` changes.
    authenticator: Authenticator,
    /// The published registry of tenants.
    tenants: Arc<Tenants>,
    /// The published state of a takeover.
    takeover: View,
    /// The outbox that all unary calls share.
    calls: OutboxId,
    /// Time after which a client that does not read is disconnected.
    blocked_ms_max: u64,
    delivery_queues: HashMap<OutboxId, Arc<DeliveryQueue>, foldhash::fast::FixedState>,
    /// Watches that their outboxes have canceled. Processed first, so that the replica creates no more events for them.
    lagged: Vec<(OutboxId, WatchId)>,
    /// Outboxes of clients that read too slowly. The next turn closes them.
    lost: Vec<OutboxId>,
    /// What the inbox has delivered.
    drained: Drained,
    /// The client items that are not begun.
    turns: Turns,
    /// Number of client operations that the current turn may still process.
    operations_left: usize,
    ticks: u64,
    /// Latest monotonic time of the next tick.
    next_tick_ms: u64,
    /// Monotonic time for which the timer is set. The timer's own `Instant` cannot be compared with it, because an
    /// `Instant` does not include the time of a suspended machine.
    armed_ms: u64,
    jumps: JumpDetector,
}

impl Driver {
    pub(crate) fn new(
        replica: Replica,
        inbox: Inbox,
        disk: Disk,
        (peers, relocation): (Option<Peers>, Option<Relocation>),
        blocked_max: Duration,
        authenticator: Authenticator,
    ) -> Driver {
        Driver {
            peering: Peering::new(peers, relocation, &replica),
            status_reporter: StatusReporter::new(Arc::clone(&inbox.shared().metrics)),
            tenants: Arc::clone(replica.tree().tenants()),
            takeover: View::of(&replica, false),
            replica,
            metrics: Arc::clone(&inbox.shared().metrics),
            audit: inbox.shared().audit.clone().map(RequestTracker::new),
            authenticator,
            calls: inbox.shared().calls_outbox,
            inbox,
            disk,
            blocked_ms_max: blocked_max.as_millis() as u64,
            delivery_queues: HashMap::default(),
            lagged: Vec::new(),
            lost: Vec::new(),
            drained: Drained::default(),
            turns: Turns::default(),
            operations_left: 0,
            ticks: 0,
            next_tick_ms: 0,
            armed_ms: 0,
            jumps: JumpDetector::default(),
        }
    }

    /// Runs until `stop`, then shuts down: the replica gets the waiting requests, the log becomes durable, streams are
    /// closed, and the disk threads end. Requests that are not answered by then fail. A leader first transfers
    /// leadership. Ends by itself only if the replica must not continue, and returns the reason.
    pub(crate) async fn run(mut self, stop: CancellationToken) -> Option<Halted> {
        let now = self.inbox.now();
        let open = ClientInput::Open { outbox: self.calls, order: Order::None };
        self.replica.step(Input::Client(open), now);
        self.finish_turn(now);
        let mut timer = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
        let mut stopped = std::pin::pin!(stop.cancelled());
        while !stop.is_cancelled() && self.replica.effects().halted.is_none() {
            let is_tick_due = self.wait(timer.as_mut(), Some(stopped.as_mut())).await;
            self.run_turn(is_tick_due);
        }
        self.hand_over(timer.as_mut()).await;
        self.inbox.shared().close();
        let deadline = Instant::now() + STOP_GRACE;
        // A halted replica sends no more replies, so its clients should reconnect to other servers at once.
        while self.replica.effects().halted.is_none() && !self.is_settled() && Instant::now() < deadline {
            let is_tick_due = self.wait(timer.as_mut(), None).await;
            self.run_turn(is_tick_due);
        }
        self.close_streams();
        self.disk.stop().await;
        self.peering.stop().await;
        self.replica.effects().halted
    }

    /// Transfers leadership to another server, so that reconnecting clients find a leader at once.
    async fn hand_over(&mut self, mut timer: Pin<&mut Sleep>) {
        let deadline = Instant::now() + HAND_OVER_GRACE;
        let has_others = self.replica.members().len() > 1;
        let (mut has_requested, mut has_led) = (false, false);
        while has_others && self.replica.effects().halted.is_none() && Instant::now() < deadline {
            let status = self.replica.status();
            has_led |= status.role == Role::Leading;
            // This server did not lead, or follows the new leader already.
            if !has_led || (status.role == Role::Following && status.serving) {
                return;
            }
            has_requested = has_requested || self.replica.transfer_leadership();
            let is_tick_due = self.wait(timer.as_mut(), None).await;
            self.run_turn(is_tick_due);
        }
    }

    /// Waits for work or `stopped`. Returns whether a tick is due.
    async fn wait(
        &mut self,
        mut timer: Pin<&mut Sleep>,
        mut stopped: Option<Pin<&mut WaitForCancellationFuture<'_>>>,
    ) -> bool {
        let has_work = self.replica.has_work() || !self.lagged.is_empty() || !self.lost.is_empty();
        // A busy replica can continue only after another input, which starts a turn anyway.
        let is_turn_due = has_work || self.turns.waiting().any(|queue| self.can_serve(queue));
        let has_commits = !self.replica.effects().peers.is_empty();
        if is_turn_due || has_commits {
            // Lets the tasks of APIs and sockets run between two turns.
            tokio::task::yield_now().await;
        }
        if has_commits {
            self.peering.dispatch(self.replica.effects_mut());
        }
        // Agreement may have a timeout before the next tick. A timeout in the past is due 1 ms after the last turn
        // began (`Inbox::now_ms`), so that the loop does not spin.
        let due_ms = self.next_tick_ms.min(self.replica.wake_ms().max(self.inbox.now_ms() + 1));
        if timer.is_elapsed() || self.armed_ms != due_ms {
            self.armed_ms = due_ms;
            timer.as_mut().reset(self.inbox.shared().clock.instant(due_ms).into());
        }
        poll_fn(|cx| {
            let is_tick_due = timer.as_mut().poll(cx).is_ready();
            let has_input = self.inbox.shared().poll_drain(cx, &mut self.drained).is_ready();
            let is_stopped = stopped.as_mut().is_some_and(|stopped| stopped.as_mut().poll(cx).is_ready());
            if is_tick_due || has_input || is_turn_due || is_stopped { Poll::Ready(is_tick_due) } else { Poll::Pending }
        })
        .await
    }

    fn run_turn(&mut self, is_tick_due: bool) {
        let began = Instant::now();
        let now = self.inbox.now();
        self.inbox.shared().published.set_now(now.monotonic_ms);
        for (outbox, watch) in self.lagged.drain(..) {
            let delivery_queue = self.delivery_queues.get(&outbox);
            if delivery_queue.is_some_and(|delivery_queue| delivery_queue.finish_cancellation(watch)) {
                let input = ClientInput::Lagged { outbox, watch };
                self.replica.step(Input::Client(input), now);
            }
        }
        for outbox in std::mem::take(&mut self.lost) {
            self.close(outbox, now);
        }
        for input in self.drained.disk.drain(..) {
            self.replica.step(Input::Disk(input), now);
        }
        for item in self.drained.peers.drain(..) {
            peering::step(item, &mut self.replica, &self.disk, now);
        }
        for outbox in self.drained.ready.drain(..) {
            // The outbox may have got further replies since it was read.
            if self.delivery_queues.get(&outbox).is_some_and(|delivery_queue| !delivery_queue.is_full()) {
                self.replica.resume_reads(outbox);
            }
            self.replica.step(Input::Client(ClientInput::Ready { outbox }), now);
        }
        // Before the requests are begun: they may have kept later ones of their clients from being read.
        let received_until_ms = if is_tick_due { self.received_until_ms(now) } else { 0 };
        self.step_clients(now);
        if is_tick_due {
            self.tick(received_until_ms, now);
        }
        // The published list of members is checked only at ticks, because a check formats the whole list.
        self.peering.publish_members(is_tick_due, &mut self.replica, now);
        self.peering.relocate(&self.replica);
        self.choose_timeline_id(now);
        self.finish_turn(now);
        if is_tick_due {
            // Last, so that a call whose reply arrives in the same turn does not expire.
            let calls = &self.inbox.shared().calls;
            let expired = self.turns.take_expired_calls(now.monotonic_ms, |tag| calls.contains(tag));
            calls.expire(&expired, now.monotonic_ms);
            let refusal = Err(Error::new(Code::DeadlineExceeded, "expired before it was begun"));
            expired.iter().for_each(|_| self.metrics.count_reply(&refusal));
        }
        self.metrics.count_turn(began.elapsed() > STALL);
    }

    /// Chooses a random id for the timeline, if it has none and this server has to choose one.
    fn choose_timeline_id(&mut self, now: Now) {
        // Without a random number, the next turn tries again.
        if self.replica.lacks_timeline_id()
            && let Ok(id @ 1..) = getrandom::u64()
        {
            self.replica.propose_timeline_id(TimelineId(id), now);
        }
    }

    /// The time until which all requests have been begun.
    fn received_until_ms(&self, now: Now) -> u64 {
        let drained_ms = self.drained.clients.first().map(|arrived| arrived.since_ms);
        let arrived_ms = [self.turns.oldest_ms(), drained_ms, self.inbox.shared().oldest_client_ms()];
        arrived_ms.into_iter().flatten().min().unwrap_or(u64::MAX).min(now.monotonic_ms)
    }

    fn tick(&mut self, received_until_ms: u64, now: Now) {
        self.inbox.shared().set_turns(self.turns.operations());
        self.next_tick_ms = now.monotonic_ms + limits::TICK_MS;
        if let Some(jump) = self.jumps.check(now) {
            jump.log();
        }
        self.replica.step(Input::Tick { received_until_ms }, now);
        self.ticks += 1;
        if self.ticks.is_multiple_of(TICKS_PER_SWEEP) {
            self.sweep(now);
        }
    }

    /// Disconnects clients that do not read, releases unused memory, checks quotas, and measures tenants.
    fn sweep(&mut self, now: Now) {
        self.turns.shrink_to(IDLE_CAPACITY);
        self.drained.clients.shrink_to(IDLE_CAPACITY);
        self.replica.effects_mut().outbox.shrink_to(IDLE_CAPACITY);
        self.status_reporter.update_quotas(self.replica.tree().quotas());
        self.metrics.tenants.set(self.measure_tenants());
        let blocked_ms_max = self.blocked_ms_max;
        let error = || {
            let detail = format!("the client has not read its data for {blocked_ms_max} ms; connect again");
            Error::new(Code::Lagged, detail)
        };
        for (outbox, delivery_queue) in &self.delivery_queues {
            if delivery_queue.disconnect_if_blocked(now.monotonic_ms, blocked_ms_max, error) {
                self.lost.push(*outbox);
                self.metrics.outbox_lost();
            }
        }
    }

    /// Returns the metrics of all tenants, sorted by name.
    fn measure_tenants(&self) -> Vec<TenantSample> {
        let (tree, traffic) = (self.replica.tree(), &self.inbox.shared().traffic);
        let existing = tree.tenants().iter().filter(|record| record.state != TenantState::Deleted);
        let samples = existing.map(|record| TenantSample {
            name: record.name.clone(),
            usage: tree.tenant_usage(&record.name),
            overhead: tree.tenant_overhead(record),
            limits: record.limits,
            traffic: traffic.counts_of(&record.name),
        });
        samples.collect()
    }

    /// Processes client items until the turn is full. Tenants take turns.
    fn step_clients(&mut self, now: Now) {
        self.drained.clients.drain(..).for_each(|arrived| self.turns.add(arrived));
        let is_shared = self.turns.are_shared(now.monotonic_ms);
        self.replica.set_shared(is_shared);
        self.operations_left = if is_shared { SHARED_TURN_OPERATIONS_MAX } else { TURN_OPERATIONS_MAX };
        let mut skipped = Vec::new();
        while self.has_turn_capacity()
            && let Some(mut queue) = self.turns.begin()
        {
            if !self.can_serve(&queue) {
                skipped.push(queue);
                continue;
            }
            while self.can_begin_item(&queue)
                && let Some(Arrived { item, since_ms }) = queue.pop(self.may_write(&queue))
            {
                if let Some(item) = self.step_item(item, &mut queue, now) {
                    queue.push(Arrived { item, since_ms });
                }
            }
            if let Some(tenant) = &queue.tenant {
                self.inbox.shared().traffic.of(tenant).count_served(std::mem::take(&mut queue.served));
            }
            self.turns.end(queue);
        }
        self.turns.put_back(skipped);
    }

    /// Whether the replica accepts any request that may be in the queue.
    fn can_serve(&self, queue: &TurnQueue) -> bool {
        let is_busy = queue.tenant.as_ref().map_or_else(|| self.replica.is_busy(), |own| self.replica.is_busy_for(own));
        !is_busy && queue.has_next(self.may_write(queue))
    }

    fn may_write(&self, queue: &TurnQueue) -> bool {
        !queue.tenant.as_ref().is_some_and(|tenant| self.replica.has_full_window(tenant))
    }

    fn has_turn_capacity(&self) -> bool {
        self.operations_left > 0 && !self.replica.is_flush_due()
    }

    /// Whether the next item of the queue can be processed. Callers without a tenant wait for a busy replica only
    /// between items, never in the middle of a batch.
    fn can_begin_item(&self, queue: &TurnQueue) -> bool {
        self.can_process_more(queue) && (queue.tenant.is_some() || !self.replica.is_busy())
    }

    /// Whether the next request of a batch can be processed.
    fn can_process_more(&self, queue: &TurnQueue) -> bool {
        self.has_turn_capacity()
            && queue.has_credit()
            && !queue.tenant.as_ref().is_some_and(|tenant| self.replica.is_busy_for(tenant))
    }

    /// Returns the rest of the item if it needs another turn.
    fn step_item(&mut self, item: ClientItem, queue: &mut TurnQueue, now: Now) -> Option<ClientItem> {
        match item {
            ClientItem::Call { tag, request } => self.step_request(self.calls, tag, request, queue, now),
            ClientItem::Requests { delivery_queue, batch } => {
                if let Some(batch) = self.step_batch(&delivery_queue, batch, queue, now) {
                    return Some(ClientItem::Requests { delivery_queue, batch });
                }
            }
            ClientItem::Open { delivery_queue, order } => {
                let outbox = delivery_queue.id();
                self.delivery_queues.insert(outbox, delivery_queue);
                self.replica.step(Input::Client(ClientInput::Open { outbox, order }), now);
            }
            ClientItem::Closed(delivery_queue) => self.close(delivery_queue.id(), now),
        }
        None
    }

    /// Returns the requests that need another turn.
    fn step_batch(
        &mut self,
        delivery_queue: &DeliveryQueue,
        batch: Batch,
        queue: &mut TurnQueue,
        now: Now,
    ) -> Option<Batch> {
        let outbox = delivery_queue.id();
        if !self.delivery_queues.contains_key(&outbox) {
            return None;
        }
        let mut batch = delivery_queue.keep_if_full(batch)?;
        while self.can_process_more(queue)
            && batch.front().is_some_and(|(_, request)| !is_write(request) || self.may_write(queue))
            && let Some((tag, request)) = batch.pop_front()
        {
            self.step_request(outbox, tag, request, queue, now);
        }
        if !batch.is_empty() {
            return Some(batch);
        }
        delivery_queue.release();
        None
    }

    fn step_request(&mut self, outbox: OutboxId, tag: Tag, request: Request, queue: &mut TurnQueue, now: Now) {
        self.operations_left = self.operations_left.saturating_sub(1);
        queue.charge(&request);
        self.metrics.count_request(&request.op);
        if let Some(audit) = &mut self.audit {
            audit.on_request(outbox, tag, &request);
        }
        self.replica.step(Input::Client(ClientInput::Request { outbox, tag, request }), now);
    }

    fn close(&mut self, outbox: OutboxId, now: Now) {
        if let Some(audit) = &mut self.audit {
            audit.on_closed(outbox);
        }
        if let Some(delivery_queue) = self.delivery_queues.remove(&outbox) {
            delivery_queue.close();
            self.replica.step(Input::Client(ClientInput::Closed { outbox }), now);
        }
    }

    /// Flushes the replica and carries out the effects of the turn.
    fn finish_turn(&mut self, now: Now) {
        self.replica.flush(now);
        self.publish();
        let effects = self.replica.effects_mut();
        self.disk.submit(effects);
        self.metrics.count_synchronizations(&effects.peers);
        // A client that waits for its reply comes before the servers that only learn of the commit: sending to them
        // would delay the reply, and wake processes that may share its processor. `wait` sends to them afterwards.
        let commits = if effects.has_urgent_replies() { std::mem::take(&mut effects.peers) } else { Vec::new() };
        self.peering.dispatch(effects);
        self.deliver(now);
        self.replica.effects_mut().clear();
        self.replica.effects_mut().peers = commits;
        let delivery_queues = &self.delivery_queues;
        let is_full =
            |outbox: OutboxId| delivery_queues.get(&outbox).is_some_and(|delivery_queue| delivery_queue.is_full());
        self.replica.suspend_reads(is_full);
    }

    /// Publishes the status of the replica. Called before its deliveries, so that no delivery is ahead of the status.
    fn publish(&mut self) {
        let status = self.replica.status();
        self.status_reporter.update(&status, Instant::now());
        self.inbox.shared().stage_times.update(&status);
        let is_ready = status.serving && !status.amnesiac;
        self.inbox.shared().published.set_timeline(self.replica.tree().timeline());
        let tenants = self.replica.tree().tenants();
        if !Arc::ptr_eq(tenants, &self.tenants) {
            self.tenants = Arc::clone(tenants);
            self.inbox.shared().published.set_tenants(tenants);
            self.authenticator.announce_registry();
        }
        let leads = status.role == Role::Leading;
        if !self.takeover.is_of(&self.replica, leads) {
            self.takeover = View::of(&self.replica, leads);
            self.inbox.shared().published.set_takeover(self.takeover.clone());
        }
        self.inbox.shared().published.set(status.role, status.epoch, status.applied, is_ready);
    }

    fn deliver(&mut self, now: Now) {
        let mut deliveries = self.replica.effects_mut().outbox.drain(..);
        while let Some((outbox, _)) = deliveries.as_slice().first() {
            let outbox = *outbox;
            let mut count = 0;
            for (_, delivery) in deliveries.as_slice().iter().take_while(|(next, _)| *next == outbox) {
                count += 1;
                if let Delivery::Reply { response, .. } = delivery {
                    self.metrics.count_reply(response);
                }
                if let Some(audit) = &mut self.audit {
                    audit.on_delivery(outbox, delivery);
                }
            }
            // Consecutive deliveries to one outbox are pushed together.
            let run = deliveries.by_ref().take(count).map(|(_, delivery)| delivery);
            if outbox == self.calls {
                self.inbox.shared().calls.deliver(run);
            } else if let Some(delivery_queue) = self.delivery_queues.get(&outbox) {
                let lagged_before = self.lagged.len();
                let is_lost = delivery_queue.push(run, now.monotonic_ms, &mut self.lagged);
                self.metrics.watches_lagged(self.lagged.len() - lagged_before);
                if is_lost {
                    self.lost.push(outbox);
                    self.metrics.outbox_lost();
                }
            } else {
                // The client has disconnected.
                run.for_each(drop);
            }
        }
    }

    /// Whether no requests wait in the inbox or in its queues, the log is durable, and all writes that a leader can
    /// decide are answered.
    fn is_settled(&self) -> bool {
        let status = self.replica.status();
        self.inbox.shared().is_drained()
            && self.turns.is_empty()
            && status.durable == status.logged
            && !self.replica.expects_write_replies()
    }

    /// Closes all streams, and fails all calls.
    fn close_streams(&mut self) {
        let now_ms = self.inbox.now_ms();
        let error = Error::new(Code::Unavailable, "the server is shutting down").with_maybe_applied(true);
        for delivery_queue in self.delivery_queues.values() {
            delivery_queue.push(std::iter::once(Delivery::Close(error.clone())), now_ms, &mut self.lagged);
        }
        self.delivery_queues.clear();
        self.inbox.shared().calls.fail_all();
        if let Some(audit) = &mut self.audit {
            audit.on_stopped();
        }
    }
}
