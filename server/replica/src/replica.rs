//! `Replica`: the deterministic part of one server, composed of its components.
//!
//! A component owns its state and changes no other component. It works with the shared [`Context`], which also collects
//! the work for other components; `Replica::settle` handles that work until none is left. `requests` passes client
//! requests to the components, and `outputs` the outputs of agreement. `backlog` has the work that takes several turns.

mod backlog;

use alloc::collections::BTreeMap;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::{Code, Error, LogHints, Now, OutboxId, Role, ServerId, TenantName, TimelineId};
use quorate_zab::{Digest, Member, Members, Zab};

use crate::agreement::{Agreement, ExpectedDigests, Serving};
use crate::config::Config;
use crate::context::Context;
use crate::disk_space::DiskSpace;
use crate::effect::{Delivery, Effects};
use crate::expiry::Expiry;
use crate::in_flight::InFlightWrites;
use crate::input::{ClientInput, DiskInput, Input, LoadedState, SpaceLevel};
use crate::installation::Installation;
use crate::keep_alives::KeepAlives;
use crate::learner_requests::LearnerRequests;
use crate::membership::Membership;
use crate::membership::config_znode::{self, ConfigZnode, MemberLines};
use crate::memory::MemoryUsage;
use crate::reads::counts::Counts;
use crate::reads::long_lists::LongLists;
use crate::restores::Restores;
use crate::sessions::Sessions;
use crate::snapshots::Snapshots;
use crate::staleness::Staleness;
use crate::takeover::{self, TakeoverControl};
use crate::tenants::TenantCleanup;
use crate::timeline::TimelineNaming;
use crate::watch::Watches;
use crate::work_budget::WorkBudget;
use crate::{limits, writes};

/// The deterministic part of one server.
///
/// In each turn, the driver calls [`Replica::step`] for each input, then [`Replica::flush`] once, then carries out the
/// [effects](Replica::effects_mut). The replica controls the driver:
/// - While [`Replica::is_busy`], the driver reads no requests of callers without a tenant.
/// - While [`Replica::is_busy_for`] a tenant, the driver reads no requests of that tenant's callers.
/// - While a tenant [`Replica::has_full_window`], the driver reads no writes of that tenant's callers.
/// - Once [`Replica::is_flush_due`], the driver reads no further requests in this turn.
/// - While [`Replica::has_work`], the driver starts the next turn immediately.
#[derive(Debug)]
pub struct Replica {
    pub(crate) cx: Context,
    pub(crate) counts: Counts,
    pub(crate) long_lists: LongLists,
    pub(crate) learner_requests: LearnerRequests,
    pub(crate) staleness: Staleness,
    pub(crate) sessions: Sessions,
    pub(crate) keep_alives: KeepAlives,
    pub(crate) watches: Watches,
    pub(crate) membership: Membership,
    config_znode: ConfigZnode,
    pub(crate) snapshots: Snapshots,
    pub(crate) restores: Restores,
    pub(crate) takeover: TakeoverControl,
    timeline: TimelineNaming,
    pub(crate) expiry: Expiry,
    tenant_cleanup: TenantCleanup,
    pub(crate) disk_space: DiskSpace,
    pub(crate) memory: MemoryUsage,
    pub(crate) in_flight: InFlightWrites,
    pub(crate) digests: ExpectedDigests,
    /// Set while a snapshot from a leader replaces the state.
    pub(crate) installation: Option<Installation>,
    /// The work for new requests since the last flush. Answers that had to wait have the budget of the pipeline, so
    /// they cannot keep new requests from being served.
    request_budget: WorkBudget,
    /// The work for deciding the writes of this server's clients since the last flush.
    pub(crate) decide_budget: WorkBudget,
    /// The work for committed txns and their events since the last flush.
    pub(crate) apply_budget: WorkBudget,
    /// See [`Replica::has_work`].
    has_work: bool,
}

impl Replica {
    pub(crate) fn new(
        config: Config,
        zab: Zab,
        tree: Tree,
        newest_snapshot: quorate_types::Zxid,
        watches: Watches,
    ) -> Replica {
        let (seed, staleness_ms) = (config.hash_seed, config.staleness_ms);
        Replica {
            cx: Context::new(config.clone(), Agreement::new(config.server, zab), tree),
            counts: Counts::default(),
            long_lists: LongLists::default(),
            learner_requests: LearnerRequests::default(),
            staleness: Staleness::new(staleness_ms),
            sessions: Sessions::new(seed),
            keep_alives: KeepAlives::default(),
            watches,
            membership: Membership::default(),
            config_znode: ConfigZnode::default(),
            snapshots: Snapshots::new(newest_snapshot),
            restores: Restores::default(),
            takeover: TakeoverControl::default(),
            timeline: TimelineNaming::default(),
            expiry: Expiry::default(),
            tenant_cleanup: TenantCleanup::default(),
            disk_space: DiskSpace::default(),
            memory: MemoryUsage::default(),
            in_flight: InFlightWrites::default(),
            digests: ExpectedDigests::default(),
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
            replica.disk_space.limit_lead(&mut replica.cx);
            replica.cx.agreement.start(now.monotonic_ms);
        });
    }

    /// Handles one input. Never blocks and never fails: errors are sent as replies.
    pub fn step(&mut self, input: Input, now: Now) {
        if let Input::Client(input @ ClientInput::Lagged { .. }) = input {
            // No txn that waits may be applied yet: the driver reports lagged watches one by one, and their outboxes
            // would pass on the events for those that it has not reported.
            return self.step_client(input);
        }
        self.run(now, |replica| match input {
            Input::Tick { received_until_ms } => replica.tick(received_until_ms),
            Input::Disk(input) => replica.step_disk(input),
            Input::Client(input) => replica.step_client(input),
            Input::Peer(quorate_zab::Input::SnapshotFailed(connection))
                if replica.cx.agreement.zab.role() == Role::Leading =>
            {
                replica.snapshots.on_unreadable(Some(connection), &mut replica.cx);
            }
            Input::Peer(input) => replica.cx.agreement.step(now.monotonic_ms, input),
            Input::AddressChecked { number, server, refusal } => {
                replica.membership.on_address_checked(number, server, refusal, &mut replica.cx);
            }
            Input::SnapshotReceived { connection, base } => {
                replica.cx.agreement.step(now.monotonic_ms, quorate_zab::Input::SnapshotReceived { connection, base });
                replica.settle();
                // Agreement ignores the snapshot if the connection to the leader has ended.
                if let Some(installation) = &mut replica.installation {
                    installation.connection = Some(connection);
                }
            }
        });
    }

    /// Ends a batch of steps: executes one slice of each long-running task, and updates the hints for the log.
    pub fn flush(&mut self, now: Now) {
        let (mut has_watch_work, mut has_deletions) = (false, false);
        self.run(now, |replica| {
            replica.interleave_tenants();
            replica.work_on_backlog();
            has_deletions = replica.delete_unused();
            has_watch_work = replica.watches.work(&mut replica.cx.tree, &mut replica.cx.effects);
            replica.staleness.flush(replica.cx.tree.applied(), now.monotonic_ms);
            replica.keep_alives.flush(&mut replica.cx);
            let digest = Digest { zxid: replica.cx.tree.applied(), value: replica.cx.tree.digest() };
            replica.cx.agreement.flush(digest);
            replica.settle();
            replica.cx.pipeline.turn += 1;
            if replica.cx.effects.halted.is_none() && replica.installation.is_none() {
                replica.snapshots.begin_if_due(&replica.in_flight, &replica.disk_space, &mut replica.cx);
            }
            replica.in_flight.end_flush();
        });
        self.cx.pipeline.budget = WorkBudget::default();
        (self.request_budget, self.decide_budget, self.apply_budget, self.learner_requests.budget) = Default::default();
        let has_garbage = self.cx.tree.sweep(limits::SLICE_ITEMS);
        self.has_work = has_watch_work || has_deletions || has_garbage || self.has_backlog();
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
            } else {
                return;
            }
        }
    }

    // ---- Inputs ----------------------------------------------------------------------------------------------------

    fn tick(&mut self, received_until_ms: u64) {
        let now_ms = self.cx.now_ms();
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
        self.time_out();
        self.membership.answer_timed_out(&mut self.cx);
        if self.cx.agreement.is_established_leader() && !self.cx.agreement.zab.is_transferring() {
            // Agreement has no output for an aborted transfer of leadership, after which held writes can continue.
            self.resume_writes();
        }
        self.watches.tick(&self.cx.tree, self.cx.now, &mut self.cx.effects);
    }

    /// Executes the periodic tasks of a leader. Client requests of the last `backlog_ms` may still wait in the driver.
    fn run_leader_tasks(&mut self, backlog_ms: u64) {
        self.allow_decreasing_times_if_supported();
        writes::update_limits(&mut self.cx);
        self.takeover.advance(&mut self.cx);
        if takeover::decides(&self.cx) {
            self.sessions.find_expired(backlog_ms);
        }
        if self.may_delete() {
            self.expiry.find_expired(&self.cx);
            self.tenant_cleanup.find_work(&self.cx);
        }
        self.disk_space.transfer_if_full(&mut self.cx);
        self.restores.abort_idle(&mut self.cx);
        self.membership.run_leader_tasks(&mut self.cx);
    }

    fn step_disk(&mut self, input: DiskInput) {
        let now_ms = self.cx.now_ms();
        match input {
            DiskInput::Synced { incarnation, token } => {
                if incarnation == self.cx.config.incarnation {
                    self.in_flight.on_synced(token);
                    self.cx.agreement.step(now_ms, quorate_zab::Input::Synced(token));
                    self.snapshots.finish_if_logged(&mut self.cx);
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
            DiskInput::SnapshotsThinned { oldest_kept } => self.snapshots.on_thinned(oldest_kept, &mut self.cx),
            DiskInput::SnapshotFailed => self.snapshots.on_failed(self.disk_space.is_full(), &mut self.cx),
            DiskInput::LogDamaged { token } => self.snapshots.on_log_damaged(token, &self.cx),
            DiskInput::SnapshotUnreadable => self.snapshots.on_unreadable(None, &mut self.cx),
            DiskInput::SnapshotChecked { zxid, is_damaged } => {
                self.snapshots.on_checked(zxid, is_damaged, &mut self.cx);
            }
            DiskInput::SnapshotLoading => self.on_loaded(None),
            DiskInput::SnapshotLoaded(LoadedState(tree)) => self.on_loaded(Some(tree)),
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
            ClientInput::Closed { outbox } => self.close_outbox(outbox),
        }
    }

    // ---- Outboxes --------------------------------------------------------------------------------------------------

    fn close_outbox(&mut self, outbox: OutboxId) {
        if let Some(session) = self.cx.pipeline.close(outbox) {
            self.sessions.detach(session, outbox, &self.cx);
        }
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

    // ---- State for the driver --------------------------------------------------------------------------------------

    /// Whether the budget for new requests is spent, so that clients have to wait for the next flush.
    #[must_use]
    pub fn is_flush_due(&self) -> bool {
        self.request_budget.is_spent() || self.decide_budget.has_spent(self.cx.config.write_budget_bytes)
    }

    /// Whether the callers without a tenant have to wait, because the limit of writes in flight or of waiting bytes is
    /// reached. If there are tenants, these callers together have the share of one tenant. Below this share, they are
    /// served until all clients together have reached twice the limit.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        let is_share_used = || self.cx.pipeline.load.is_common_share_used(self.cx.agreement.zab.voter_count());
        self.has_reached_limits(1)
            && (self.cx.tree.tenants().is_empty() || is_share_used() || self.has_reached_limits(2))
    }

    /// Whether the callers of a tenant have to wait, because the tenant has used up its share of the limits. Below its
    /// share, a tenant is served until all clients together have reached twice the limits.
    #[must_use]
    pub fn is_busy_for(&self, tenant: &TenantName) -> bool {
        self.cx.pipeline.load.has_used_share(tenant, self.cx.agreement.zab.voter_count()) || self.has_reached_limits(2)
    }

    /// Whether the writes of a tenant have to wait, because more of them would delay the writes of others.
    #[must_use]
    pub fn has_full_window(&self, tenant: &TenantName) -> bool {
        self.cx.pipeline.load.has_full_window(tenant)
    }

    /// Sets whether several tenants use this server at the moment. Then each of them may have fewer writes in flight,
    /// so that the writes of the others wait less.
    pub fn set_shared(&mut self, is_shared: bool) {
        self.cx.pipeline.load.is_shared = is_shared;
    }

    /// Whether the writes in flight or the waiting bytes have reached `factor` times their limit.
    fn has_reached_limits(&self, factor: usize) -> bool {
        let (last, applied) = (self.cx.agreement.zab.history().last(), self.cx.tree.applied());
        // The difference of two zxids is a number of records only within one epoch.
        let records = last.0.saturating_sub(applied.0);
        let bytes = self.in_flight.bytes().max(self.cx.agreement.unapplied_bytes() as u64);
        bytes >= (factor * limits::IN_FLIGHT_BYTES_MAX) as u64
            || (last.epoch() == applied.epoch() && records >= (factor * limits::IN_FLIGHT_RECORDS_MAX) as u64)
            || self.cx.forwarded.bytes() >= factor * limits::FORWARDED_BYTES_MAX
            || self.cx.pipeline.waiting_bytes() + self.cx.unanswered.answer_bytes()
                >= factor * limits::WAITING_BYTES_MAX
    }

    /// Postpones the waiting reads of all outboxes for which `must_read` returns true, until [`Replica::resume_reads`].
    /// The clients of these outboxes first have to read earlier replies. Otherwise the outboxes could exceed their
    /// limit.
    pub fn suspend_reads(&mut self, must_read: impl FnMut(OutboxId) -> bool) {
        self.cx.pipeline.suspend(must_read);
    }

    /// Allows the postponed reads of an outbox again. They are answered from the next step on.
    pub fn resume_reads(&mut self, outbox: OutboxId) {
        self.cx.pipeline.resume(outbox);
    }

    /// Whether this ensemble accepts writes and serves sessions. While it follows ZooKeeper, it does not.
    #[must_use]
    pub fn decides(&self) -> bool {
        takeover::decides(&self.cx)
    }

    /// Whether the driver has to start the next turn without waiting for input.
    #[must_use]
    pub fn has_work(&self) -> bool {
        self.has_work
    }

    /// Whether clients of this server wait for replies to writes, and there is a leader that can decide these writes.
    #[must_use]
    pub fn expects_write_replies(&self) -> bool {
        self.cx.agreement.serving() != Serving::No && self.cx.pipeline.has_unanswered_writes()
    }

    /// Whether no request of a client waits here, or still counts towards a limit.
    #[must_use]
    pub fn has_answered_all(&self) -> bool {
        self.cx.unanswered.is_idle() && self.cx.pipeline.load.is_idle() && self.cx.forwarded.is_empty()
    }

    /// Whether this server keeps anything about a session that has ended.
    #[must_use]
    pub fn has_ended_sessions(&self) -> bool {
        self.sessions.has_ended_sessions(&self.cx.tree)
    }

    /// When the next [`Input::Tick`] is needed, on the monotonic clock. That may be earlier than the regular tick.
    #[must_use]
    pub fn wake_ms(&self) -> u64 {
        self.cx.agreement.zab.wake_ms().min(self.keep_alives.wake_ms())
    }

    #[must_use]
    pub fn tree(&self) -> &Tree {
        &self.cx.tree
    }

    // ---- Membership and configuration ------------------------------------------------------------------------------

    /// Begins to transfer leadership to the most up-to-date voter, because this server is about to stop. Returns
    /// `false` if this server does not lead now, or no voter can take over yet: the driver retries.
    pub fn transfer_leadership(&mut self) -> bool {
        self.cx.agreement.zab.transfer(None).is_ok()
    }

    /// The newest configuration in the log.
    #[must_use]
    pub fn configured_members(&self) -> Option<&Members> {
        self.cx.agreement.zab.history().configs().and_then(|configs| configs.newest())
    }

    /// The servers to connect to at start-up. May include this server.
    #[must_use]
    pub fn members(&self) -> BTreeMap<ServerId, Member> {
        self.cx.agreement.zab.members()
    }

    /// The newest configuration if it is final and applied on this server; `None` during a reconfiguration.
    #[must_use]
    pub fn settled_members(&self) -> Option<&Members> {
        config_znode::settled_members(&self.cx)
    }

    /// Sets the changed member list of this server's configuration file, which is announced to every new leader. The
    /// list has the version of the configuration to replace, and empty addresses.
    pub fn announce_member_list(&mut self, list: Members) {
        self.membership.announce_member_list(list);
    }

    /// The configuration to publish with [`Replica::publish_config`], if this server leads and no reconfiguration is in
    /// progress.
    ///
    /// The driver calls this in every turn before it delivers replies, and gets only new configurations. So the new
    /// content of the znode is proposed before this server tells a client that the reconfiguration is complete. From
    /// time to time the driver sets `includes_published`, in case a configuration could not be written, or was
    /// overwritten.
    #[must_use]
    pub fn config_to_publish(&self, includes_published: bool) -> Option<&Members> {
        self.config_znode.config_to_publish(includes_published, &self.cx)
    }

    /// Writes these lines to `/zookeeper/config` if they differ from its content. A standalone server has no lines and
    /// leaves the znode empty.
    pub fn publish_config(&mut self, lines: Option<&MemberLines>, now: Now) {
        self.run(now, |replica| {
            replica.config_znode.publish(lines, replica.disk_space.is_full(), &mut replica.cx);
        });
    }

    /// The content of `/zookeeper/config`; `None` before a leader has written it.
    #[must_use]
    pub fn published_config(&self) -> Option<Bytes> {
        config_znode::content(&self.cx.tree)
    }

    /// Whether the timeline has no id, and this server can propose one.
    #[must_use]
    pub fn lacks_timeline_id(&self) -> bool {
        self.timeline.is_due(self.disk_space.is_full(), &self.cx)
    }

    /// Proposes `id`, a random number, as the id of the timeline, if the timeline [has
    /// none](Replica::lacks_timeline_id).
    pub fn propose_timeline_id(&mut self, id: TimelineId, now: Now) {
        if self.lacks_timeline_id() {
            self.run(now, |replica| replica.timeline.propose(id, &mut replica.cx));
        }
    }
}

#[cfg(test)]
mod tests;
