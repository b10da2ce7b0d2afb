//! `Streams`: the streaming watches and streamed trees of one outbox.
//!
//! A *job* sends the initial state of a watch, or a tree. A large job reads from a *view* of the tree, which shows the
//! state at one zxid while writes continue. Watches that resume at the same position in the history form a *cohort*.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use quorate_tree::Tenants;
use quorate_types::{TenantName, WatchId, Zxid};

use super::catchup::{CatchUp, CohortId};
use super::job::{Job, JobKind};
use super::registry::{Group, GroupMember};

#[derive(Debug)]
pub(super) struct Streams {
    pub(super) watches: BTreeMap<WatchId, WatchProgress>,
    /// The tenant whose limit includes these watches.
    pub(super) tenant: Option<TenantName>,
    /// The sum of the [weights](super::tenant_counts::weight) of these watches.
    pub(super) weight: usize,
    /// The weights that are not 1.
    heavy: BTreeMap<WatchId, usize>,
    /// The cohorts that are behind the end of the history.
    pub(super) catch_up: CatchUp,
    /// No change of an ACL up to this txn affects a watch of the cohorts.
    pub(super) access_checked: Zxid,
    /// Jobs by their id, in the order of their requests. Only the first job may have an open view.
    pub(super) jobs: BTreeMap<u64, Job>,
    last_job: u64,
    /// The last job that was too large to overtake the first one.
    pub(super) last_large_job: u64,
    /// The job that waits until a view is free. While this is set, even if the job was canceled, the outbox is in
    /// [`Watches::waiting_for_view`](super::Watches) exactly once.
    pub(super) waiting_job: Option<u64>,
    /// Bytes that jobs and cohorts may still add to the outbox until its client has read most deliveries.
    pub(super) free_outbox_bytes: usize,
    /// The first tick since then at which a job with a view was found waiting for its client.
    pub(super) blocked_since_ms: Option<u64>,
    /// Whether the outbox is in [`Watches::runnable`](super::Watches).
    pub(super) is_queued: bool,
}

/// The progress of a watch, and where it is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WatchProgress {
    /// The job with this id sends the initial state.
    Initializing(u64),
    /// The watch belongs to this cohort, which reads past changes from the history.
    CatchingUp(CohortId, GroupMember),
    /// The watch gets changes as they are applied.
    Live(GroupMember),
}

impl Streams {
    pub(super) fn new(free_outbox_bytes: usize, hash_seed: u64) -> Streams {
        Streams {
            watches: BTreeMap::new(),
            tenant: None,
            weight: 0,
            heavy: BTreeMap::new(),
            catch_up: CatchUp::new(hash_seed),
            access_checked: Zxid::ZERO,
            jobs: BTreeMap::new(),
            last_job: 0,
            last_large_job: 0,
            waiting_job: None,
            free_outbox_bytes,
            blocked_since_ms: None,
            is_queued: false,
        }
    }

    pub(super) fn add_weight(&mut self, watch: WatchId, weight: usize) {
        self.weight += weight;
        if weight != 1 {
            self.heavy.insert(watch, weight);
        }
    }

    /// Subtracts the weight of removed watches, and returns it.
    pub(super) fn subtract_weight(&mut self, watches: &[WatchId]) -> usize {
        let weight = watches.iter().map(|watch| self.heavy.remove(watch).unwrap_or(1)).sum();
        self.weight -= weight;
        weight
    }

    pub(super) fn has_work(&self) -> bool {
        !self.catch_up.is_empty() || !self.jobs.is_empty()
    }

    /// The tenant whose znodes or changes are read next.
    pub(super) fn served_tenant<'a>(&'a self, tenants: &'a Tenants) -> Option<&'a TenantName> {
        let path = match self.jobs.values().next().map(|job| &job.kind) {
            Some(JobKind::Initial(initial)) => &*initial.key.path,
            Some(JobKind::Tree(stream)) => stream.request.path.as_str(),
            None => return self.tenant.as_ref(),
        };
        tenants.owner_of(path).map(|record| &record.name)
    }

    pub(super) fn add_job(&mut self, kind: JobKind) -> u64 {
        self.last_job += 1;
        self.jobs.insert(self.last_job, Job::new(kind));
        self.last_job
    }

    pub(super) fn take_job(&mut self, id: u64) -> Option<Job> {
        let job = self.jobs.remove(&id);
        if self.jobs.is_empty() {
            // An emptied map keeps a node for eleven jobs.
            self.jobs = BTreeMap::new();
        }
        job
    }

    /// The next initial state that waits behind a large job, and may be small enough to overtake it.
    pub(super) fn overtaking_job(&self) -> Option<u64> {
        let (first, job) = self.jobs.first_key_value()?;
        if !job.has_begun() && self.waiting_job != Some(*first) {
            return None;
        }
        let mut untried = self.jobs.range(self.last_large_job.max(*first) + 1..);
        untried.find(|(_, job)| matches!(job.kind, JobKind::Initial(_))).map(|(id, _)| *id)
    }

    /// The number of trees that wait or are being streamed.
    pub(super) fn tree_count(&self) -> usize {
        self.jobs.values().filter(|job| matches!(job.kind, JobKind::Tree(_))).count()
    }

    /// Updates the progress of a watch that has moved to the slot of a removed one.
    pub(super) fn move_watch(&mut self, moved: Option<WatchId>, new_progress: WatchProgress) {
        if let Some(progress) = moved.and_then(|moved| self.watches.get_mut(&moved)) {
            *progress = new_progress;
        }
    }

    /// Updates the progress of watches that have moved to another cohort, or to the live watches. The first one is in
    /// the slot `first`, and the others are in the slots after it.
    pub(super) fn set_progress(
        &mut self,
        watches: &[WatchId],
        first: GroupMember,
        new_progress: impl Fn(GroupMember) -> WatchProgress,
    ) {
        for (watch, slot) in watches.iter().zip(first.slot..) {
            self.watches.insert(*watch, new_progress(GroupMember { slot, ..first }));
        }
    }

    /// Removes the watches of groups. Returns their ids, in the order of the groups.
    pub(super) fn remove_all(&mut self, groups: &[Group]) -> Vec<WatchId> {
        let watches: Vec<WatchId> = groups.iter().flat_map(|group| group.watches.iter().copied()).collect();
        for watch in &watches {
            self.watches.remove(watch);
        }
        watches
    }
}
