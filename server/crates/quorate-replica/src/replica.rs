//! `Replica`: the deterministic part of one server, composed of its components.
//!
//! The components work with the shared [`Context`], which also collects the work for other components;
//! `Replica::settle` handles that work until none is left. `requests` passes client requests to the components, and
//! `outputs` the outputs of agreement. `backlog` has the work that takes several turns.

mod backlog;
mod queries;
mod workload;

use quorate_tree::{Flip, Tree};
use quorate_types::{Code, Error, LogHints, Now, OutboxId, Role, Zxid};
use quorate_zab::{Digest, HandoverCause, Zab};

pub use self::workload::Workload;
use crate::agreement::Agreement;
use crate::config::Config;
use crate::context::Context;
use crate::disk_space::DiskSpace;
use crate::effect::{Delivery, Effects};
use crate::expiry::Expiry;
use crate::in_flight::InFlightWrites;
use crate::input::{ClientInput, Control, DiskInput, Input, LoadedState, SpaceLevel};
use crate::installation::Installation;
use crate::keep_alives::KeepAlives;
use crate::learner_requests::LearnerRequests;
use crate::limits;
use crate::membership::Membership;
use crate::membership::config_znode::ConfigZnode;
use crate::memory::MemoryUsage;
use crate::memory_scrubber::MemoryScrubber;
use crate::reads::counts::Counts;
use crate::reads::long_lists::LongLists;
use crate::reservations::Reservations;
use crate::restores::Restores;
use crate::sessions::Sessions;
use crate::snapshot_pressure::SnapshotPressure;
use crate::snapshots::Snapshots;
use crate::staleness::Staleness;
use crate::takeover::{self, TakeoverControl};
use crate::tenants::{RevocationKeeper, TenantCleanup};
use crate::timeline::TimelineNaming;
use crate::watch::Watches;
use crate::work_budget::WorkBudget;

/// The deterministic part of one server.
///
/// In each turn, the driver calls [`Replica::step`] for each input, then [`Replica::flush`] once, then carries out the
/// [effects](Replica::effects_mut). The [`Workload`] tells the driver which inputs have to wait.
#[derive(Debug)]
pub struct Replica {
    pub(crate) cx: Context,
    pub(crate) counts: Counts,
    pub(crate) long_lists: LongLists,
    pub(crate) reservations: Reservations,
    pub(crate) learner_requests: LearnerRequests,
    pub(crate) staleness: Staleness,
    pub(crate) sessions: Sessions,
    pub(crate) keep_alives: KeepAlives,
    pub(crate) watches: Watches,
    pub(crate) membership: Membership,
    config_znode: ConfigZnode,
    pub(crate) snapshots: Snapshots,
    pub(crate) pressure: SnapshotPressure,
    pub(crate) restores: Restores,
    pub(crate) takeover: TakeoverControl,
    timeline: TimelineNaming,
    pub(crate) expiry: Expiry,
    tenant_cleanup: TenantCleanup,
    revocations: RevocationKeeper,
    pub(crate) disk_space: DiskSpace,
    pub(crate) memory: MemoryUsage,
    pub(crate) in_flight: InFlightWrites,
    pub(crate) scrubber: MemoryScrubber,
    /// Set while a snapshot from a leader replaces the state.
    pub(crate) installation: Option<Installation>,
    /// The work for new requests since the last flush. Answers that had to wait have the budget of the pipeline, so
    /// they cannot keep new requests from being served.
    request_budget: WorkBudget,
    /// The work for deciding the writes of this server's clients since the last flush.
    pub(crate) decide_budget: WorkBudget,
    /// The work for committed txns and their events since the last flush.
    pub(crate) apply_budget: WorkBudget,
    /// See [`Workload::has_work`].
    has_work: bool,
}

impl Replica {
    pub(crate) fn new(config: Config, zab: Zab, tree: Tree, newest_snapshot: Zxid, watches: Watches) -> Replica {
        let seed = config.hash_seed;
        let staleness_ms = config.staleness_ms;
        Replica {
            cx: Context::new(config.clone(), Agreement::new(config.server, zab), tree),
            counts: Counts::default(),
            long_lists: LongLists::default(),
            reservations: Reservations::default(),
            learner_requests: LearnerRequests::default(),
            staleness: Staleness::new(staleness_ms),
            sessions: Sessions::new(seed),
            keep_alives: KeepAlives::default(),
            watches,
            membership: Membership::default(),
            config_znode: ConfigZnode::default(),
            snapshots: Snapshots::new(newest_snapshot),
            pressure: SnapshotPressure::default(),
            restores: Restores::default(),
            takeover: TakeoverControl::default(),
            timeline: TimelineNaming::default(),
            expiry: Expiry::default(),
            tenant_cleanup: TenantCleanup::default(),
            revocations: RevocationKeeper::default(),
            disk_space: DiskSpace::default(),
            memory: MemoryUsage::default(),
            in_flight: InFlightWrites::default(),
            scrubber: MemoryScrubber::default(),
            installation: None,
            request_budget: WorkBudget::default(),
            decide_budget: WorkBudget::default(),
            apply_budget: WorkBudget::default(),
            has_work: false,
        }
    }

    /// Starts the replica. The replayed part of the log counts towards the next snapshot.
    pub(crate) fn start(&mut self, replayed_records: u64, replayed_bytes: u64, now: Now) {
        self.run(now, |replica| {
            replica.in_flight.add_replayed(replayed_records, replayed_bytes);
            replica.sessions.on_state_loaded(&replica.cx);
            replica.scrubber.start(&replica.cx.config, now.monotonic_ms);
            replica.disk_space.limit_lead(&mut replica.cx);
            replica.cx.agreement.start(now.monotonic_ms);
        });
    }

    /// Handles one input. Never blocks and never fails: errors are sent as replies.
    pub fn step(&mut self, input: Input, now: Now) {
        match input {
            Input::Control(control) => self.control(control),
            Input::Tick { received_until_ms } => self.run(now, |replica| replica.tick(received_until_ms)),
            Input::Disk(input) => self.run(now, |replica| replica.step_disk(input)),
            // No txn that waits may be applied yet: the driver reports lagged watches one by one, and their outboxes
            // would pass on the events for those that it has not reported.
            Input::Client(input @ ClientInput::Lagged { .. }) => self.step_client(input),
            Input::Client(input) => self.run(now, |replica| replica.step_client(input)),
            Input::Peer(quorate_zab::Input::SnapshotFailed(connection))
                if self.cx.agreement.zab.role() == Role::Leading =>
            {
                self.run(now, |replica| replica.snapshots.on_unreadable(Some(connection), &mut replica.cx));
            }
            Input::Peer(input) => self.run(now, |replica| replica.cx.agreement.step(now.monotonic_ms, input)),
            Input::FasterLinks(servers) => self.run(now, |replica| replica.cx.agreement.report_faster_links(servers)),
            Input::AddressChecked { number, refusal } => self.run(now, |replica| {
                let server = replica.cx.config.server;
                replica.membership.on_address_checked(number, server, refusal, &mut replica.cx);
            }),
            Input::SnapshotReceived { connection, base } => self.run(now, |replica| {
                replica.cx.agreement.step(now.monotonic_ms, quorate_zab::Input::SnapshotReceived { connection, base });
                replica.settle();
                // Agreement ignores the snapshot if the connection to the leader has ended.
                if let Some(installation) = &mut replica.installation {
                    installation.connection = Some(connection);
                }
            }),
            Input::PublishConfig(lines) => self.run(now, |replica| {
                replica.config_znode.publish(lines.as_deref(), replica.disk_space.is_full(), &mut replica.cx);
            }),
            Input::NameTimeline(id) => {
                if self.lacks_timeline_id() {
                    self.run(now, |replica| replica.timeline.propose(id, &mut replica.cx));
                }
            }
        }
    }

    /// Ends a batch of steps: executes one slice of each long-running task, and updates the hints for the log.
    pub fn flush(&mut self, now: Now) {
        let mut has_watch_work = false;
        let mut has_deletions = false;
        self.run(now, |replica| {
            replica.measure_pressure();
            replica.interleave_tenants();
            replica.work_on_backlog();
            has_deletions = replica.delete_unused();
            has_watch_work =
                replica.watches.work(&mut replica.cx.tree, &mut replica.reservations, &mut replica.cx.effects);
            replica.staleness.flush(replica.cx.tree.applied(), now.monotonic_ms);
            replica.keep_alives.flush(&mut replica.cx);
            if let Some(timeline) = replica.cx.tree.timeline() {
                replica.cx.agreement.zab.note_timeline(timeline.id);
            }
            let digest = Digest { zxid: replica.cx.tree.applied(), value: replica.cx.tree.digest() };
            replica.cx.agreement.flush(digest);
            replica.settle();
            replica.cx.pipeline.turn += 1;
            if replica.cx.effects.halted.is_none() && replica.installation.is_none() {
                replica.snapshots.hold_if(replica.scrubber.dispute(), &replica.disk_space, &mut replica.cx);
                replica.snapshots.begin_if_due(&replica.in_flight, &replica.disk_space, &mut replica.cx);
                replica.check_integrity();
            }
            replica.in_flight.end_flush();
        });
        self.cx.pipeline.budget = WorkBudget::default();
        self.request_budget = WorkBudget::default();
        self.decide_budget = WorkBudget::default();
        self.apply_budget = WorkBudget::default();
        self.learner_requests.budget = WorkBudget::default();
        self.emit_reservations();
        self.memory.measure_if_grown(&self.cx.tree);
        let has_garbage = self.cx.tree.sweep(limits::SLICE_ITEMS);
        self.has_work =
            has_watch_work || has_deletions || has_garbage || self.has_backlog() || self.scrubber.has_work();
        if let Some(installation) = &mut self.installation {
            installation.flush(has_garbage, &mut self.cx);
        }
        let tree = &self.cx.tree;
        self.cx.effects.hints =
            LogHints { commit: self.cx.agreement.zab.commit(), digest: tree.digest(), digest_zxid: tree.applied() };
    }

    /// The effects since the driver has last cleared them. It carries them out after each [`Replica::flush`].
    pub fn effects_mut(&mut self) -> &mut Effects {
        &mut self.cx.effects
    }

    #[must_use]
    pub fn effects(&self) -> &Effects {
        &self.cx.effects
    }

    #[must_use]
    pub fn workload(&self) -> Workload<'_> {
        Workload(self)
    }

    /// For the simulator: see [`Tree::flip`].
    pub fn flip(&mut self, flip: Flip<'_>) -> bool {
        self.cx.tree.flip(flip)
    }

    /// For the simulator: see [`Zab::flip_cached_record`].
    pub fn flip_cached_record(&mut self, age: usize, bit: usize) -> Option<Zxid> {
        self.cx.agreement.zab.flip_cached_record(age, bit)
    }

    fn check_integrity(&mut self) {
        if self.snapshots.take_corruption() {
            self.scrubber.on_corrupt_snapshot(&mut self.cx);
        }
        self.scrubber.work(self.memory.spare.share_bytes, &mut self.cx);
        if let Some(checksums) = self.scrubber.finish_vote(&mut self.cx) {
            self.scrubber.judge(&checksums, &mut self.cx);
        }
    }

    /// Runs `step` at the given time, then handles the work that results from it.
    fn run(&mut self, now: Now, step: impl FnOnce(&mut Replica)) {
        self.cx.now = now;
        self.sessions.advance(now.monotonic_ms);
        self.cx.pipeline.load.now_ms = now.monotonic_ms;
        self.expiry.advance_clock(&mut self.cx);
        step(self);
        self.settle();
    }

    /// Handles queued work until none is left. Outputs of agreement come last, because they can change the state that
    /// the queued local requests have to read.
    fn settle(&mut self) {
        loop {
            if let Some((outbox, error)) = self.cx.closing.pop() {
                self.close_with_error(outbox, error);
            } else if let Some((outbox, tag, request, arrival)) = self.cx.pipeline.next_local() {
                self.handle_local(outbox, tag, request, arrival);
            } else if let Some(output) = self.cx.agreement.next_output(self.may_apply()) {
                self.handle_output(output);
            } else if let Some(answer) = self.cx.unanswered.next_confirmed_answer(self.cx.agreement.zab.commit()) {
                self.resume(answer);
            } else {
                return;
            }
        }
    }

    // ---- Inputs ----------------------------------------------------------------------------------------------------

    fn control(&mut self, control: Control) {
        match control {
            Control::Shared(is_shared) => self.cx.pipeline.load.is_shared = is_shared,
            Control::SpareMemory(spare) => {
                self.memory.spare = spare;
                self.watches.spare_memory = spare;
            }
            Control::KeepRevocations(is_enabled) => self.revocations.is_enabled = is_enabled,
            Control::SpareBytes(bytes) => self.reservations.spare_bytes = bytes,
            Control::Grant(grant) => self.on_granted(grant),
            Control::MarkProgress => self.watches.mark_all(),
            Control::SuspendReads(outboxes) => self.cx.pipeline.suspend(outboxes),
            Control::ResumeReads(outbox) => self.cx.pipeline.resume(outbox),
            Control::TransferLeadership => _ = self.cx.agreement.zab.transfer(None, HandoverCause::Shutdown),
            Control::MemberList(list) => self.membership.announce_member_list(list),
        }
    }

    fn tick(&mut self, received_until_ms: u64) {
        let now_ms = self.cx.now_ms();
        self.report_sync();
        self.cx.agreement.step(now_ms, quorate_zab::Input::Tick);
        self.settle();
        self.cx.pipeline.load.tick();
        self.sessions.report_touched(&mut self.cx);
        self.staleness.refresh(&mut self.cx);
        if self.staleness.take_due_disconnect(now_ms) {
            self.disconnect_stale();
        }
        if let Some(isolated_ms) = self.staleness.isolated_ms(&self.cx) {
            self.sessions.disconnect_endangered(isolated_ms, &mut self.cx);
        }
        self.expiry.save_ages(&mut self.cx);
        if self.cx.agreement.is_established_leader() {
            self.run_leader_tasks(now_ms.saturating_sub(received_until_ms));
        }
        self.memory.measure(&self.cx.tree);
        if self.installation.is_none() {
            self.snapshots.tick(&self.disk_space, &mut self.cx);
        }
        self.pressure.tick(&mut self.cx);
        self.time_out();
        self.reservations.time_out(now_ms);
        self.membership.answer_timed_out(&mut self.cx);
        if self.cx.agreement.is_established_leader() && !self.cx.agreement.zab.is_transferring() {
            // Agreement has no output for an aborted transfer of leadership, after which held writes can continue.
            self.resume_writes();
        }
        self.watches.tick(&self.cx.tree, self.cx.now, &mut self.cx.effects);
    }

    /// Executes the periodic tasks of a leader. Client requests of the last `backlog_ms` may still wait in the driver.
    fn run_leader_tasks(&mut self, backlog_ms: u64) {
        self.takeover.advance(&mut self.cx);
        if takeover::decides(&self.cx) {
            self.sessions.find_expired(backlog_ms, &self.cx);
        }
        if self.may_delete() {
            self.expiry.find_expired(&self.cx);
            self.tenant_cleanup.find_work(&self.cx);
            self.revocations.find_work(&self.cx);
        }
        self.disk_space.transfer_if_full(&mut self.cx);
        self.restores.abort_idle(&mut self.cx);
        self.membership.run_leader_tasks(&mut self.cx);
    }

    fn step_disk(&mut self, input: DiskInput) {
        let now_ms = self.cx.now_ms();
        match input {
            DiskInput::Synced { boot_id, token } => {
                if boot_id == self.cx.config.boot_id {
                    self.in_flight.on_synced(token);
                    self.memory.withheld_sync = Some(token);
                    self.report_sync();
                }
            }
            DiskInput::LogRead { token, read } => {
                self.cx.agreement.step(now_ms, quorate_zab::Input::LogRead { token, read });
            }
            DiskInput::Space(level) => {
                if self.disk_space.set_log_space(level, &mut self.cx) {
                    self.snapshots.retry_at_once();
                }
            }
            DiskInput::Room { bytes } => self.disk_space.set_room(bytes, &mut self.cx),
            DiskInput::SnapshotSpace { bytes } => {
                let is_too_small = self.snapshots.on_space_reserved(bytes, &self.cx);
                // While the log has no spare segment, it may still need the reserved space.
                let lacks_space = is_too_small || !self.disk_space.has_spare_segment();
                if self.disk_space.set_snapshot_space(lacks_space, &mut self.cx) {
                    self.snapshots.retry_at_once();
                }
                if is_too_small && self.disk_space.level() == SpaceLevel::Exhausted {
                    self.snapshots.yield_reserve(&mut self.cx);
                }
            }
            DiskInput::SnapshotReady => self.snapshots.write_next_chunk(&mut self.cx),
            DiskInput::SnapshotWritten { position, oldest_kept } => {
                if self.snapshots.on_written(position, oldest_kept, &mut self.cx) {
                    self.expiry.save_ages_soon();
                }
            }
            DiskInput::BackupWritten(zxid) => self.snapshots.on_backup_written(zxid, &mut self.cx),
            DiskInput::SnapshotsThinned { oldest_kept } => self.snapshots.on_thinned(oldest_kept, &mut self.cx),
            DiskInput::SnapshotFailed => self.snapshots.on_failed(self.disk_space.is_full(), &mut self.cx),
            DiskInput::LogDamaged { token, is_new } => self.snapshots.on_log_damaged(token, is_new, &self.cx),
            DiskInput::SnapshotUnreadable => self.snapshots.on_unreadable(None, &mut self.cx),
            DiskInput::Checked(checked) => self.snapshots.on_checked(checked, &mut self.cx),
            DiskInput::CouldStart => self.scrubber.on_intact_source(&mut self.cx),
            DiskInput::SnapshotLoading => self.on_loaded(None),
            DiskInput::SnapshotLoaded(LoadedState(tree)) => self.on_loaded(Some(tree)),
        }
    }

    fn measure_pressure(&mut self) {
        self.pressure.measure(self.snapshots.pinned_bytes(&self.cx.tree), self.memory.spare.share_bytes, &mut self.cx);
        if self.pressure.is_own() {
            self.snapshots.hurry(&mut self.cx);
        }
    }

    /// Passes the last report of the disk on, unless the pressure of a snapshot withholds it.
    fn report_sync(&mut self) {
        let must_wait = self.installation.is_none() && self.pressure.withholds_acks(&self.cx);
        if !must_wait && let Some(token) = self.memory.withheld_sync.take() {
            self.cx.agreement.step(self.cx.now_ms(), quorate_zab::Input::Synced(token));
            self.snapshots.finish_if_logged(&mut self.cx);
        }
    }

    fn on_loaded(&mut self, tree: Option<alloc::boxed::Box<Tree>>) {
        self.installation.as_mut().expect("only an installation loads a snapshot").on_loaded(tree, &mut self.cx);
    }

    fn step_client(&mut self, input: ClientInput) {
        match input {
            ClientInput::Open { outbox, order } => self.cx.pipeline.open(outbox, order),
            ClientInput::Request { outbox, tag, request } => {
                core::mem::swap(&mut self.cx.pipeline.budget, &mut self.request_budget);
                self.handle_request(outbox, tag, request);
                core::mem::swap(&mut self.cx.pipeline.budget, &mut self.request_budget);
            }
            ClientInput::Ready { outbox } => {
                self.watches.on_ready(outbox);
                self.has_work = true;
            }
            ClientInput::Lagged { outbox, watch } => self.watches.on_lagged(outbox, watch),
            ClientInput::Unheard { outbox } => self.sessions.excuse(self.cx.pipeline.session(outbox), &self.cx),
            ClientInput::TokenEnded { outbox, end } => {
                self.sessions.on_token_ended(self.cx.pipeline.session(outbox), end)
            }
            ClientInput::Closed { outbox } => self.close_outbox(outbox),
        }
    }

    // ---- Outboxes --------------------------------------------------------------------------------------------------

    fn close_outbox(&mut self, outbox: OutboxId) {
        if let Some(session) = self.cx.pipeline.close(outbox) {
            self.sessions.detach(session, outbox, &self.cx);
        }
        self.reservations.on_closed(outbox);
        self.watches.on_closed(&mut self.cx.tree, outbox);
    }

    /// Closes an outbox if it is open. The last delivery is `error`, which then also states whether unanswered writes
    /// may have been applied.
    pub(crate) fn close_with_error(&mut self, outbox: OutboxId, error: Error) {
        if self.cx.pipeline.contains(outbox) {
            let error = error.with_maybe_applied(self.cx.pipeline.has_undecided_writes(outbox));
            self.close_outbox(outbox);
            self.cx.effects.outbox.push((outbox, Delivery::Close(error)));
        }
    }

    /// Closes the ordered outboxes of clients that expect a fresh state, and all outboxes with streaming watches,
    /// because other servers may have later changes. Clients that only use `LOCAL` reads stay connected.
    fn disconnect_stale(&mut self) {
        let mut outboxes = self.cx.pipeline.expecting_fresh_state();
        outboxes.extend(self.watches.outboxes());
        outboxes.sort_unstable();
        outboxes.dedup();
        let detail = "this server's state may be out of date; connect to another server";
        for outbox in outboxes {
            self.close_with_error(outbox, Error::new(Code::Unavailable, detail));
        }
    }
}

#[cfg(test)]
mod tests;
