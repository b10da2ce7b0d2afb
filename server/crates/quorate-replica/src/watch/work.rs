//! Work that is done in slices: watches that catch up, and *jobs*, which are initial states and streamed trees.
//! Outboxes take turns, and each gets a limited number of bytes until its client has read them, within its reservation.

use alloc::vec::Vec;

use quorate_tree::{Tenants, Tree};
use quorate_types::{Code, Error, OutboxId, Zxid};

use super::Watches;
use super::catchup::Outcome;
use super::initial::InitialState;
use super::job::{JobKind, OpenJob};
use super::slice::Slice;
use super::streams::WatchProgress;
use super::turns::ViewShares;
use crate::limits::STEP_BYTES;
use crate::pipeline::interleave;
use crate::reservations::{Demand, Reservations};
use crate::{Delivery, Effects, WatchItem};

/// While tenants share the server, each byte of an initial state or a tree uses up this many bytes of a slice, so that
/// the streams of one tenant do not delay the requests of others for long. Watches that catch up get whole slices,
/// because they have to be faster than the writes.
const SHARED_JOB_FACTOR: usize = 16;

/// The budget within which an initial state is small, as that of a lock is, and overtakes a large job of its outbox.
const SMALL_JOB: Slice = Slice { items: 256, bytes: STEP_BYTES, outbox_bytes: STEP_BYTES, available_bytes: STEP_BYTES };

/// Whether the current slice of work continues with the same outbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RunResult {
    Continue,
    /// The outbox is queued again, or will be by a later event.
    Pause,
    /// The outbox has to take at least this many further bytes.
    Needs(usize),
}

impl Watches {
    /// Executes one slice of work. Returns whether there is work for the next slice.
    pub(crate) fn work(&mut self, tree: &mut Tree, reservations: &mut Reservations, out: &mut Effects) -> bool {
        let has_closed = self.remove_closed();
        if self.live.has_unmarked() {
            self.mark_progress(tree, out);
        }
        self.abort_pinning_jobs(tree, out);
        self.abort_largest_rollbacks(out);
        self.wake_waiting(tree.tenants());
        let mut shares = self.view_shares(tree.tenants(), self.turns.iter());
        let first = out.outbox.len();
        let mut slice = Slice {
            items: self.config.slice_items,
            bytes: self.config.slice_bytes,
            outbox_bytes: 0,
            available_bytes: 0,
        };
        while slice.items > 0 && slice.bytes > 0 {
            let Some(outbox) = self.runnable.pop_front() else { break };
            self.woken.remove(&outbox);
            self.check_lagging_access(outbox, tree, out);
            let Some(streams) = self.streams.get_mut(&outbox) else { continue };
            streams.is_queued = false;
            let available_bytes = reservations.free_bytes(outbox, Demand::Streams);
            let outbox_bytes =
                if available_bytes < STEP_BYTES { 0 } else { available_bytes.min(streams.free_outbox_bytes) };
            slice = Slice { outbox_bytes, available_bytes, ..slice };
            let result = self.run_outbox(outbox, tree, &mut shares, &mut slice, out);
            let streams = self.streams_of(outbox);
            let emitted_bytes = outbox_bytes - slice.outbox_bytes;
            streams.free_outbox_bytes -= emitted_bytes;
            reservations.take(outbox, Demand::Streams, emitted_bytes);
            if let RunResult::Needs(bytes) = result
                && streams.free_outbox_bytes > 0
            {
                reservations.request(outbox, Demand::Streams, bytes);
            }
        }
        out.paced = first..out.outbox.len();
        self.close_abandoned_views(tree);
        self.wake_waiting(tree.tenants());
        !self.runnable.is_empty() || has_closed || self.live.has_unmarked()
    }

    /// Interleaves the outboxes of tenants in the queue for the next slices.
    pub(crate) fn interleave_tenants(&mut self, tenants: &Tenants) {
        let streams = &self.streams;
        interleave(&mut self.runnable, |outbox| streams.get(outbox).and_then(|streams| streams.served_tenant(tenants)));
    }

    /// Adds an outbox to the queue of runnable ones, unless it is there already.
    pub(super) fn queue(&mut self, outbox: OutboxId) {
        let streams = self.streams_of(outbox);
        if !streams.is_queued {
            streams.is_queued = true;
            self.runnable.push_back(outbox);
        }
    }

    /// Closes the views of abandoned traversals.
    pub(super) fn close_abandoned_views(&mut self, tree: &mut Tree) {
        for traversal in self.abandoned.drain(..) {
            traversal.close(tree);
        }
    }

    fn run_outbox(
        &mut self,
        outbox: OutboxId,
        tree: &mut Tree,
        shares: &mut ViewShares,
        slice: &mut Slice,
        out: &mut Effects,
    ) -> RunResult {
        while let Some(streams) = self.streams.get(&outbox).filter(|streams| streams.has_work()) {
            if slice.outbox_bytes == 0 {
                return RunResult::Needs(STEP_BYTES);
            }
            if !slice.has_budget() {
                self.queue(outbox);
                break;
            }
            let result = match streams.catch_up.is_empty() {
                true => self.run_job(outbox, tree, shares, slice, out),
                false => self.catch_up(outbox, tree, slice, out),
            };
            if result != RunResult::Continue {
                return result;
            }
        }
        RunResult::Pause
    }

    fn catch_up(&mut self, outbox: OutboxId, tree: &Tree, slice: &mut Slice, out: &mut Effects) -> RunResult {
        let Some(streams) = self.streams.get_mut(&outbox) else { return RunResult::Pause };
        match streams.catch_up.work(tree.tenants(), &self.history, &mut self.fanout, slice, out) {
            Outcome::Paused => {}
            Outcome::LacksRoom(bytes) => return RunResult::Needs(bytes),
            Outcome::Merged(cohort, moved) => {
                for (first_member, watches) in moved {
                    slice.charge(watches.len(), 0);
                    streams.set_progress(&watches, first_member, |member| WatchProgress::CatchingUp(cohort, member));
                }
            }
            Outcome::CaughtUp(groups) => {
                let mut caught_up = Vec::new();
                for group in &groups {
                    slice.charge(group.watches.len(), 0);
                    let first_member = self.live.add(&group.key, &group.watches);
                    streams.set_progress(&group.watches, first_member, WatchProgress::Live);
                    caught_up.extend_from_slice(&group.watches);
                }
                // Without this marker, a client that reconnects repeatedly and receives no event would resume from the
                // same zxid each time, until the history has moved past that zxid.
                let item = WatchItem::Progress(self.history.end());
                out.outbox.push((outbox, Delivery::Watch { watches: caught_up.into(), item }));
                for group in groups.into_iter().filter(|group| group.key.has_other_top(tree)) {
                    self.end_for_access(&group.key, group.watches, tree, out);
                }
            }
            Outcome::Lost { groups, sent_zxid } => {
                let watches = streams.remove_all(&groups);
                self.streaming -= watches.len();
                let weight = streams.subtract_weight(&watches);
                self.streaming_by_tenant.subtract(streams.tenant.as_ref(), weight);
                let item = WatchItem::Canceled { error: Some(history_lost()), resume: sent_zxid, compacted: None };
                out.outbox.push((outbox, Delivery::Watch { watches: watches.into(), item }));
            }
        }
        RunResult::Continue
    }

    /// Begins or continues the first job of an outbox. A large job needs a view that stays open until the job is
    /// complete, and waits if too many views are open. Meanwhile, small initial states overtake it.
    fn run_job(
        &mut self,
        outbox: OutboxId,
        tree: &mut Tree,
        shares: &mut ViewShares,
        slice: &mut Slice,
        out: &mut Effects,
    ) -> RunResult {
        let Some(streams) = self.streams.get_mut(&outbox) else { return RunResult::Pause };
        let tenant = if shares.has_tenants() { streams.served_tenant(tree.tenants()).cloned() } else { None };
        let overtaking = streams.overtaking_job();
        let Some((&id, job)) = streams.jobs.range_mut(overtaking.unwrap_or(0)..).next() else {
            return RunResult::Pause;
        };
        let is_new = !job.has_begun();
        let has_free_view = shares.allows(self.turns.len(), tenant.as_ref());
        if is_new {
            if let JobKind::Initial(InitialState { watch, key }) = &mut job.kind
                && key.has_other_top(tree)
            {
                if key.is_denied(tree) {
                    let key = key.clone();
                    let watches = [*watch].into();
                    self.end_for_access(&key, watches, tree, out);
                    return RunResult::Continue;
                }
                key.access = Some(key.find_access(tree));
            }
            if overtaking.is_some() {
                let emitted = out.outbox.len();
                let mut rest = SMALL_JOB;
                job.begin(tree, self.history.end_cursor());
                if job.read(outbox, tree, &self.history, &mut rest, out) {
                    slice.charge(0, SMALL_JOB.outbox_bytes - rest.outbox_bytes);
                    self.finish_job(outbox, id, tree, out);
                } else {
                    out.outbox.truncate(emitted);
                    job.reset(tree);
                    streams.last_large_job = id;
                }
                slice.charge(SMALL_JOB.items - rest.items, 0);
                return RunResult::Continue;
            }
            if !has_free_view && streams.waiting_job == Some(id) {
                // The outbox was queued for another reason, and is queued again when a view is free.
                return RunResult::Pause;
            }
            if !has_free_view && slice.items < self.config.slice_items {
                // A job that fits in one slice needs no view afterwards. Only a whole slice shows whether the job fits,
                // so the job begins in the next slice.
                slice.items = 0;
                streams.is_queued = true;
                self.runnable.push_front(outbox);
                return RunResult::Pause;
            }
            job.begin(tree, self.history.end_cursor());
        } else {
            job.skip_other_changes(&self.history, tree);
        }
        let emitted = out.outbox.len();
        let outbox_bytes = slice.outbox_bytes;
        let factor = if shares.has_tenants() { SHARED_JOB_FACTOR } else { 1 };
        let mut part = Slice { bytes: slice.bytes.div_ceil(factor), ..*slice };
        let is_complete = job.read(outbox, tree, &self.history, &mut part, out);
        *slice = Slice { bytes: slice.bytes.min(part.bytes * factor), ..part };
        if is_complete {
            self.end_viewing(outbox);
            self.finish_job(outbox, id, tree, out);
            return RunResult::Continue;
        }
        if is_new && !has_free_view {
            // The job has not fitted in the slice: it begins again when a view is free.
            out.outbox.truncate(emitted);
            slice.outbox_bytes = outbox_bytes;
            job.reset(tree);
            // The outbox may still be waiting, for an earlier job that was canceled.
            if streams.waiting_job.replace(id).is_none() {
                self.waiting_for_view.push_back(outbox);
            }
            return if streams.overtaking_job().is_some() { RunResult::Continue } else { RunResult::Pause };
        }
        if self.viewing.insert(outbox) {
            self.turns.insert(outbox);
            shares.add(tenant.as_ref());
        }
        RunResult::Continue
    }

    /// Removes a completed job. After an initial state, its watch continues with the later changes.
    fn finish_job(&mut self, outbox: OutboxId, id: u64, tree: &mut Tree, out: &mut Effects) {
        let Some(job) = self.streams_of(outbox).take_job(id) else { return };
        let (kind, open) = job.into_parts();
        let Some(OpenJob { traversal, cursor }) = open else { return };
        if let JobKind::Initial(InitialState { watch, key }) = kind {
            if key.has_other_access_since(traversal.zxid(), &self.history, tree) {
                self.end_for_access(&key, [watch].into(), tree, out);
            } else {
                let progress = self.add_at_cursor(&key, watch, traversal.zxid(), cursor);
                self.streams_of(outbox).watches.insert(watch, progress);
            }
        }
        traversal.close(tree);
    }

    /// Aborts the first job of an outbox.
    pub(super) fn abort_job(&mut self, outbox: OutboxId, error: Error, out: &mut Effects) {
        let Some((id, job)) = self.streams_of(outbox).jobs.first_key_value() else { return };
        let id = *id;
        let zxid = job.zxid().unwrap_or_default();
        let delivery = match &job.kind {
            JobKind::Tree(stream) => Delivery::Reply { tag: stream.tag, zxid, response: Err(error) },
            JobKind::Initial(initial) => {
                let item = WatchItem::Canceled { error: Some(error), resume: Zxid::ZERO, compacted: None };
                Delivery::to_watch(initial.watch, item)
            }
        };
        out.outbox.push((outbox, delivery));
        match &job.kind {
            JobKind::Tree(_) => self.remove_job(outbox, id),
            JobKind::Initial(initial) => {
                let watch = initial.watch;
                self.remove(outbox, watch);
            }
        }
    }
}

fn history_lost() -> Error {
    let detail = "the client read the watch too slowly, and the history has moved past it; create another watch";
    Error::new(Code::Lagged, detail)
}
