//! `Driver`: the event loop. It runs the turns of the [`Scheduler`], and carries out the replica's effects.
//!
//! Batches of the log grow under load, because the records of several turns collect during a sync. The loop waits only
//! for the inbox and the clock.

mod peering;
mod surroundings;

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;
use std::time::{Duration, Instant};

use quorate_auth::Authenticator;
use quorate_net::memory::{Category, PROCESS};
use quorate_peers::Peers;
use quorate_peers::relocation::Relocation;
use quorate_replica::{Control, Footprint, Halted, Input, Replica, SpareMemory};
use quorate_tree::Tenants;
use quorate_types::{Code, Error, Now, Role, TenantState, TimelineId};
use tokio::task::JoinHandle;
use tokio::time::Sleep;
use tokio_util::sync::{CancellationToken, WaitForCancellationFuture};

use self::peering::Peering;
use self::surroundings::Surroundings;
use crate::audit::RequestTracker;
use crate::clock::JumpDetector;
use crate::disk::Disk;
use crate::events::observation::{DiskObserver, LinkObserver, PauseDetector};
use crate::handles::Handles;
use crate::inbox::{Drained, PeerItem};
use crate::scheduler::{Scheduler, Ticked};
use crate::takeover_view::TakeoverView;
use crate::telemetry::metrics::tenants::TenantSample;
use crate::telemetry::status_reporter::StatusReporter;
use crate::telemetry::trouble_log::TroubleLog;

/// Maximum duration of a normal turn. A longer turn delays all clients, and is counted as a stall.
const STALL: Duration = Duration::from_millis(20);

/// Maximum time for completing pending requests when the server stops.
const STOP_GRACE: Duration = Duration::from_secs(2);

/// Maximum time for which a stopping leader waits for a new leader.
const HAND_OVER_GRACE: Duration = Duration::from_secs(1);

/// The only task that changes the replica's state.
pub struct Driver {
    replica: Replica,
    handles: Arc<Handles>,
    scheduler: Scheduler,
    surroundings: Surroundings,
    peering: Peering,
    status_reporter: StatusReporter,
    trouble_log: TroubleLog,
    /// Notifies open streams and connections when `tenants` changes.
    authenticator: Authenticator,
    /// The published registry of tenants.
    tenants: Arc<Tenants>,
    /// The published state of a takeover.
    takeover: TakeoverView,
    /// What the inbox has delivered.
    drained: Drained<PeerItem>,
    /// Monotonic time for which the timer is set. The timer's own `Instant` cannot be compared with it, because an
    /// `Instant` does not include the time of a suspended machine.
    armed_ms: u64,
    jumps: JumpDetector,
    pauses: PauseDetector,
    full_disk: DiskObserver,
}

impl Driver {
    pub fn new(
        mut replica: Replica,
        handles: Arc<Handles>,
        disk: Disk,
        (peers, relocation): (Option<Peers>, Option<Relocation>),
        authenticator: Authenticator,
        set_aside_command: String,
    ) -> Driver {
        let calls = handles.inbox.calls_outbox();
        let audit = handles.audit.clone().map(RequestTracker::new);
        let scheduler = Scheduler::new(calls, &mut replica, handles.clock.now());
        Driver {
            peering: Peering::new(peers, relocation, &mut replica, handles.clock.now()),
            status_reporter: StatusReporter::new(Arc::clone(&handles.metrics)),
            trouble_log: TroubleLog::new(set_aside_command),
            tenants: Arc::clone(replica.tree().tenants()),
            takeover: TakeoverView::of(&replica, false),
            scheduler,
            replica,
            authenticator,
            surroundings: Surroundings { handles: Arc::clone(&handles), disk, audit, links: LinkObserver::default() },
            handles,
            drained: Drained::default(),
            armed_ms: 0,
            jumps: JumpDetector::default(),
            pauses: PauseDetector::default(),
            full_disk: DiskObserver::default(),
        }
    }

    /// Runs until `stop`, then shuts down: the replica gets the waiting requests, the log becomes durable, streams are
    /// closed, and the disk threads end. Requests that are not answered by then fail. A leader first transfers
    /// leadership. Ends by itself only if the replica must not continue, and returns the reason.
    pub fn spawn(self, stop: CancellationToken) -> JoinHandle<Option<Halted>> {
        tokio::spawn(self.run(stop))
    }

    async fn run(mut self, stop: CancellationToken) -> Option<Halted> {
        self.finish_turn(self.handles.clock.now());
        let mut timer = std::pin::pin!(tokio::time::sleep(Duration::ZERO));
        let mut stopped = std::pin::pin!(stop.cancelled());
        while !stop.is_cancelled() && self.replica.effects().halted.is_none() {
            self.wait(timer.as_mut(), Some(stopped.as_mut())).await;
            self.run_turn();
        }
        self.hand_over(timer.as_mut()).await;
        self.handles.inbox.shared().close();
        let deadline = Instant::now() + STOP_GRACE;
        // A halted replica sends no more replies, so its clients should reconnect to other servers at once.
        while self.replica.effects().halted.is_none() && !self.is_settled() && Instant::now() < deadline {
            self.wait(timer.as_mut(), None).await;
            self.run_turn();
        }
        self.close_streams();
        self.surroundings.disk.stop().await;
        self.peering.stop().await;
        self.replica.effects().halted
    }

    /// Transfers leadership to another server, so that reconnecting clients find a leader at once.
    async fn hand_over(&mut self, mut timer: Pin<&mut Sleep>) {
        let deadline = Instant::now() + HAND_OVER_GRACE;
        let has_others = self.replica.members().len() > 1;
        let mut has_requested = false;
        let mut has_led = false;
        while has_others && self.replica.effects().halted.is_none() && Instant::now() < deadline {
            let status = self.replica.status();
            has_led |= status.role == Role::Leading;
            // This server did not lead, or follows the new leader already.
            if !has_led || (status.role == Role::Following && status.serving) {
                return;
            }
            if !has_requested && !self.replica.workload().is_transferring() {
                self.replica.step(Input::Control(Control::TransferLeadership), self.handles.clock.now());
                has_requested = self.replica.workload().is_transferring();
            }
            self.wait(timer.as_mut(), None).await;
            self.run_turn();
        }
    }

    /// Waits for work or `stopped`.
    async fn wait(&mut self, mut timer: Pin<&mut Sleep>, mut stopped: Option<Pin<&mut WaitForCancellationFuture<'_>>>) {
        let is_turn_due = self.scheduler.is_turn_due(&self.replica);
        let has_commits = !self.replica.effects().peers.is_empty();
        if is_turn_due || has_commits || self.handles.inbox.shared().has_arrivals() {
            // Lets the other tasks of this thread run between two turns, even if API threads never stop sending.
            tokio::task::yield_now().await;
        }
        if has_commits {
            self.peering.dispatch(self.replica.effects_mut());
        }
        let due_ms = self.scheduler.tick_due_ms(&self.replica);
        if timer.is_elapsed() || self.armed_ms != due_ms {
            self.armed_ms = due_ms;
            timer.as_mut().reset(self.handles.clock.instant(due_ms).into());
        }
        poll_fn(|cx| {
            let is_tick_due = timer.as_mut().poll(cx).is_ready();
            let has_input = self.handles.inbox.shared().poll_drain(cx, &mut self.drained).is_ready();
            let is_stopped = stopped.as_mut().is_some_and(|stopped| stopped.as_mut().poll(cx).is_ready());
            if is_tick_due || has_input || is_turn_due || is_stopped { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }

    fn run_turn(&mut self) {
        let began = Instant::now();
        let now = self.handles.clock.now();
        self.handles.published.set_now(now.monotonic_ms);
        if let Some(pause) = self.pauses.on_turn(now.monotonic_ms) {
            self.handles.events.observe(&pause, now);
        }
        self.replica.step(Input::Control(Control::SpareBytes(self.handles.flow.spare_bytes())), now);
        // Between two ticks, a client could add so many watches that no memory is left for connections.
        PROCESS.set(Category::Watches, self.replica.watch_bytes());
        let spare = SpareMemory { share_bytes: PROCESS.share(), may_add_watches: PROCESS.can_admit(Category::Watches) };
        self.replica.step(Input::Control(Control::SpareMemory(spare)), now);
        if self.handles.inbox.shared().is_progress_due.swap(false, Ordering::Relaxed) {
            self.replica.step(Input::Control(Control::MarkProgress), now);
        }
        let ticked = self.scheduler.step(&mut self.drained, &mut self.replica, &mut self.surroundings, now);
        // The published list of members is checked only at ticks, because a check formats the whole list.
        self.peering.publish_members(ticked > Ticked::No, &mut self.replica, now);
        self.peering.relocate(&self.replica);
        self.peering.remember_features(&self.replica);
        self.choose_timeline_id(now);
        self.finish_turn(now);
        if ticked > Ticked::No {
            self.finish_tick(now);
        }
        self.handles.inbox.shared().end_turn();
        if ticked == Ticked::Sweep {
            self.status_reporter.update_quotas(self.replica.tree().quotas());
            self.handles.metrics.tenants.set(self.measure_tenants());
            self.handles.metrics.agreement.set_lags(&self.replica.learner_lags_ms());
        }
        self.handles.metrics.count_turn(began.elapsed() > STALL);
    }

    /// Chooses a random id for the timeline, if it has none and this server has to choose one.
    fn choose_timeline_id(&mut self, now: Now) {
        // Without a random number, the next turn tries again.
        if self.replica.lacks_timeline_id()
            && let Ok(id @ 1..) = getrandom::u64()
        {
            self.replica.step(Input::NameTimeline(TimelineId(id)), now);
        }
    }

    /// Comes after the deliveries, so that a call whose reply arrives in the same turn does not expire.
    fn finish_tick(&mut self, now: Now) {
        let inbox = self.handles.inbox.shared();
        let expired = self.scheduler.take_expired_calls(now, |tag| inbox.is_awaited(tag));
        inbox.expire_calls(&expired, now.monotonic_ms);
        let refusal = Err(Error::new(Code::DeadlineExceeded, "expired before it was begun"));
        for _ in &expired {
            self.handles.metrics.count_reply(&refusal);
        }
        inbox.set_queued(self.scheduler.queues().operations());
        self.handles.metrics.agreement.silence_limit_seconds.set(self.replica.silence_limit_ms() as f64 / 1000.0);
        let Footprint { znodes, history, old_versions, kept } = self.replica.footprint();
        PROCESS.set(Category::Znodes, znodes);
        PROCESS.set(Category::History, history);
        PROCESS.set(Category::OldVersions, old_versions);
        PROCESS.set(Category::UnsentReplies, kept);
        self.peering.announce_data(&self.replica);
        let keeps_revocations = self.authenticator.allows_long_lived_tokens();
        self.replica.step(Input::Control(Control::KeepRevocations(keeps_revocations)), now);
        self.handles.monitor.on_tick(&self.replica, &self.scheduler);
        if let Some(jump) = self.jumps.check(now) {
            jump.log();
        }
    }

    /// Returns the metrics of all tenants, sorted by name.
    fn measure_tenants(&self) -> Vec<TenantSample> {
        let tree = self.replica.tree();
        let traffic = &self.handles.traffic;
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

    /// Flushes the replica and carries out the effects of the turn.
    fn finish_turn(&mut self, now: Now) {
        self.replica.flush(now);
        // Before the status, so that the log has a cause before its consequence.
        for decision in self.replica.effects_mut().decisions.drain(..) {
            self.handles.events.record(decision, now);
        }
        self.publish();
        let effects = self.replica.effects_mut();
        self.surroundings.disk.submit(effects);
        self.handles.metrics.count_synchronizations(&effects.peers);
        // A client that waits for its reply comes before the servers that only learn of the commit: sending to them
        // would delay the reply, and wake processes that may share its processor. `wait` sends to them afterwards.
        let commits = if effects.has_urgent_replies() { std::mem::take(&mut effects.peers) } else { Vec::new() };
        self.peering.dispatch(effects);
        self.scheduler.deliver(&mut self.replica, &mut self.surroundings, now);
        self.replica.effects_mut().clear();
        self.replica.effects_mut().peers = commits;
        let (lagged, lost) = self.scheduler.lagged_and_lost();
        if lagged + lost > 0 {
            self.handles.metrics.watches_lagged(lagged);
            for _ in 0..lost {
                self.handles.metrics.outbox_lost();
            }
        }
    }

    /// Publishes the status of the replica. Called before its deliveries, so that no delivery is ahead of the status.
    fn publish(&mut self) {
        let status = self.replica.status();
        self.status_reporter.update(&status, Instant::now());
        self.handles.stage_times.update(&status);
        if let Some(change) = self.full_disk.on_status(status.disk_full, self.handles.published.now_ms()) {
            self.handles.events.observe(&change, self.handles.clock.now());
        }
        let is_ready = status.serving && !status.amnesiac;
        let tenants = self.replica.tree().tenants();
        if !Arc::ptr_eq(tenants, &self.tenants) {
            self.tenants = Arc::clone(tenants);
            self.handles.published.set_tenants(tenants);
            self.authenticator.announce_registry();
        }
        let leads = status.role == Role::Leading;
        if !self.takeover.is_of(&self.replica, leads) {
            self.takeover = TakeoverView::of(&self.replica, leads);
            self.handles.published.set_takeover(self.takeover.clone());
        }
        self.handles.published.set_disk_low(self.replica.workload().is_disk_low());
        self.handles.published.set(status.role, status.epoch, status.applied, self.replica.tree().timeline(), is_ready);
        self.trouble_log.update(status);
    }

    /// Whether no requests wait in the inbox or in its queues, the log is durable, and all writes that a leader can
    /// decide are answered.
    fn is_settled(&self) -> bool {
        let status = self.replica.status();
        self.handles.inbox.shared().is_drained()
            && self.scheduler.queues().is_empty()
            && status.durable == status.logged
            && !self.replica.workload().expects_write_replies()
    }

    /// Closes all streams, and fails all calls.
    fn close_streams(&mut self) {
        let error = Error::new(Code::Unavailable, "the server is shutting down").with_maybe_applied(true);
        self.scheduler.close_all(&error);
        self.handles.inbox.shared().fail_all();
        self.handles.inbox.shared().end_turn();
        if let Some(audit) = &mut self.surroundings.audit {
            audit.on_stopped();
        }
    }
}
