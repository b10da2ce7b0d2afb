//! `Snapshots`: writes the exact state at one zxid to disk, in slices, while later writes continue.
//!
//! If a znode changes before its slice is written, its old version is kept in memory. So a snapshot takes as much
//! memory as the znodes that change meanwhile: [`crate::snapshot_pressure`] limits that.
//!
//! A snapshot begins when enough was logged since the last one, when disk space is short, or when a client requests a
//! snapshot of the current state. If several clients request one while an earlier snapshot is being written, they share
//! the next snapshot. A snapshot also begins when data on the disk turns out to be damaged: see `repair`. And one
//! begins after a restore, because no replay of the log can pass that: see `watch/replay`. That snapshot is *extra*: it
//! replaces no other one, because the operator may need the log before the restore in order to correct it.
//!
//! In two cases, clients get a snapshot that serves only their backups: while another server disputes the state, which
//! must then reach neither the files nor learners; and while the disk cannot take the snapshot for a repair, when the
//! memory may be the last copy of the state.

mod repair;

use alloc::boxed::Box;
use alloc::vec::Vec;

use quorate_tree::{SnapshotEncoder, Tree};
use quorate_types::{Code, Error, LogPosition, OutboxId, Reply, Response, Tag, Zxid};
use quorate_zab::{ConnectionId, Input, LogRead, SnapshotBase};

use self::repair::Repair;
use crate::context::Context;
use crate::disk_space::DiskSpace;
use crate::effect::{DiskOp, SnapshotOp};
use crate::in_flight::InFlightWrites;
use crate::input::{Checked, Damage, SpaceLevel};
use crate::limits::{
    RESERVE_BYTES_MIN, RESERVE_INTERVAL_MS, RESERVE_RETRY_MS, SHORT_SNAPSHOT_DIVISOR, SLICE_BYTES, SNAPSHOT_RETRY_MS,
    SNAPSHOT_SLICE_BYTES, SNAPSHOT_WAITERS_MAX, SNAPSHOT_ZNODE_BYTES,
};
use crate::memory_scrubber::Dispute;

/// How long a snapshot for backups is kept for its clients, whose downloads open it as soon as they have the reply.
const BACKUP_KEPT_MS: u64 = 10_000;

#[derive(Debug)]
pub(crate) struct Snapshots {
    /// Zxid of the newest verified snapshot.
    newest: Zxid,
    state: State,
    /// The last txn that has completed a restore, until a snapshot of it begins.
    restored: Option<Zxid>,
    /// Records submitted before the last snapshot began that was not extra.
    records_before: u64,
    /// Bytes submitted before that snapshot began.
    bytes_before: u64,
    /// The clients that wait for a snapshot, in the order of their requests and of their zxids.
    waiters: Vec<SnapshotWaiter>,
    /// While the disk is full: when the next snapshot may begin.
    retry_at_ms: u64,
    /// Zxid of the oldest snapshot that is kept; `None` once the log before it is purged.
    oldest_kept: Option<Zxid>,
    /// Size of the space that was last requested for the next snapshot.
    requested_bytes: u64,
    /// When to request the space again.
    reserve_again_at_ms: u64,
    /// Size of the space that is reserved for the next snapshot, according to the last report.
    reserved_bytes: u64,
    repair: Repair,
    /// See [`Snapshots::take_corruption`].
    found_corruption: bool,
    /// See [`Snapshots::hold_if`].
    is_held: bool,
    dispute: Dispute,
    /// That of the snapshot that was begun last.
    purpose: Purpose,
    /// Whether that snapshot is extra.
    is_extra: bool,
    /// When the last snapshot that serves only backups is dropped.
    drop_backup_at_ms: Option<u64>,
}

#[derive(Debug)]
struct SnapshotWaiter {
    outbox: OutboxId,
    tag: Tag,
    /// The snapshot has to contain everything up to this txn.
    zxid: Zxid,
}

#[derive(Debug)]
enum State {
    Idle,
    /// The snapshot thread reports when it is ready for the next chunk.
    Writing {
        encoder: Box<SnapshotEncoder>,
        /// Zxid of the state.
        zxid: Zxid,
        znodes: u64,
        is_hurried: bool,
    },
    /// The snapshot thread has the complete state. The next start may only find it once the log reaches to `zxid`.
    AwaitingLog {
        zxid: Zxid,
        digest: u128,
        znodes: u64,
    },
    /// The snapshot thread verifies the written file.
    Verifying,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Purpose {
    /// The snapshot replaces the log before it, and serves starts, learners and backups.
    All,
    /// See [`SnapshotOp::BeginBackup`].
    Backups,
}

impl Snapshots {
    pub(crate) fn new(newest: Zxid) -> Snapshots {
        Snapshots {
            newest,
            state: State::Idle,
            restored: None,
            records_before: 0,
            bytes_before: 0,
            waiters: Vec::new(),
            retry_at_ms: 0,
            oldest_kept: None,
            requested_bytes: 0,
            reserve_again_at_ms: 0,
            reserved_bytes: 0,
            repair: Repair::default(),
            found_corruption: false,
            is_held: false,
            dispute: Dispute::None,
            purpose: Purpose::All,
            is_extra: false,
            drop_backup_at_ms: None,
        }
    }

    /// The zxid of the newest verified snapshot.
    pub(crate) fn newest(&self) -> Zxid {
        self.newest
    }

    pub(crate) fn has_unrepaired_files(&self) -> bool {
        self.repair.is_pending()
    }

    /// Whether, since the last call, a snapshot was abandoned because its content did not have the digest of the state.
    pub(crate) fn take_corruption(&mut self) -> bool {
        core::mem::take(&mut self.found_corruption)
    }

    /// Bytes of the old versions of znodes that a snapshot in progress keeps.
    pub(crate) fn pinned_bytes(&self, tree: &Tree) -> usize {
        if let State::Writing { encoder, .. } = &self.state { tree.view_bytes(encoder.view()) } else { 0 }
    }

    /// Drops a snapshot in progress after a leader's snapshot has replaced the state. The leader's snapshot has used
    /// the reserved space, so new space has to be reserved before the log takes the rest of the disk.
    pub(crate) fn on_snapshot_installed(&mut self, newest: Zxid) {
        self.newest = newest;
        self.state = State::Idle;
        self.oldest_kept = None;
        self.repair.on_files_replaced();
        self.reserved_bytes = 0;
        self.reserve_again_at_ms = 0;
    }

    /// Drops a snapshot in progress after the state was replaced, because its remaining znodes are lost. The
    /// snapshot thread discards the incomplete file when the next snapshot begins.
    pub(crate) fn on_state_replaced(&mut self) {
        if matches!(self.state, State::Writing { .. }) {
            self.state = State::Idle;
        }
    }

    pub(crate) fn on_restored(&mut self, zxid: Zxid) {
        self.restored = Some(zxid);
    }

    /// Lets the next snapshot begin immediately, because the disk has become full.
    pub(crate) fn retry_at_once(&mut self) {
        self.retry_at_ms = 0;
    }

    /// Requests a snapshot with everything that is applied now. Returns `None` if the client is answered later.
    pub(crate) fn request(&mut self, outbox: OutboxId, tag: Tag, cx: &Context) -> Option<Response> {
        let zxid = cx.tree.applied();
        if cx.tree.restoring().is_some() {
            return Some(Err(restore_in_progress()));
        }
        if zxid == self.newest && zxid != Zxid::ZERO && self.repair.has_usable_snapshot() {
            return Some(Ok(Reply::SnapshotTaken { zxid }));
        }
        if zxid == Zxid::ZERO {
            return Some(Err(cx.no_leader()));
        }
        if self.waiters.len() >= SNAPSHOT_WAITERS_MAX {
            return Some(Err(Error::new(Code::Throttled, "too many clients wait for a snapshot; try again later")));
        }
        self.waiters.push(SnapshotWaiter { outbox, tag, zxid });
        None
    }

    /// During a dispute, a snapshot for the data directory begins or finishes only if the disk needs it.
    pub(crate) fn hold_if(&mut self, dispute: Dispute, disk_space: &DiskSpace, cx: &mut Context) {
        let is_routine = disk_space.level() == SpaceLevel::Ample && self.repair.due(cx).is_none();
        self.dispute = dispute;
        self.is_held = is_routine && dispute != Dispute::None;
        self.finish_if_logged(cx);
    }

    /// Begins a snapshot if one is due and possible.
    pub(crate) fn begin_if_due(&mut self, in_flight: &InFlightWrites, disk_space: &DiskSpace, cx: &mut Context) {
        let records = in_flight.submitted_records - self.records_before;
        let bytes = in_flight.submitted_bytes - self.bytes_before;
        let has_logged_enough = records >= cx.config.snapshot_records || bytes >= cx.config.snapshot_bytes;
        let level = disk_space.level();
        let is_urgent = match level {
            SpaceLevel::Ample => false,
            SpaceLevel::Short => bytes >= cx.config.snapshot_bytes / SHORT_SNAPSHOT_DIVISOR,
            SpaceLevel::Low | SpaceLevel::Exhausted => cx.now_ms() >= self.retry_at_ms,
        };
        // A snapshot that does not fit into the reserved space would take the log space that deletes need, and fail.
        let fits = level < SpaceLevel::Low || self.reserved_bytes >= state_bytes(&cx.tree);
        let damage = self.repair.due(cx);
        let is_repair_blocked = self.repair.is_pending() && (!fits || self.repair.is_paused(cx.now_ms()));
        if !self.waiters.is_empty() && (self.dispute == Dispute::Open || is_repair_blocked) {
            return self.begin_backup(cx);
        }
        let is_requested = !self.waiters.is_empty() && self.dispute == Dispute::None;
        let is_restored = self.restored.is_some_and(|zxid| zxid > self.newest);
        let is_regular = fits && (has_logged_enough || is_urgent || damage.is_some()) || is_requested;
        let is_due = is_regular || fits && is_restored;
        let may_begin = matches!(self.state, State::Idle) && !self.is_held;
        if !is_due || !may_begin || cx.tree.applied() == self.newest && damage.is_none() {
            return;
        }
        if cx.tree.restoring().is_some() {
            return self.fail_waiters(&restore_in_progress(), cx);
        }
        self.retry_at_ms = cx.now_ms() + SNAPSHOT_RETRY_MS;
        self.restored = None;
        self.is_extra = !is_regular;
        if is_regular {
            self.records_before = in_flight.submitted_records;
            self.bytes_before = in_flight.submitted_bytes;
        }
        let is_urgent = level != SpaceLevel::Ample || damage == Some(Damage::Log);
        cx.effects.snapshot.push(SnapshotOp::Begin { base: base_of_state(cx), is_urgent });
        self.repair.on_snapshot_begun(damage);
        self.begin_encoding(Purpose::All, cx);
    }

    /// Begins a snapshot that serves only backups, once the snapshot thread is free. It discards a snapshot that waits.
    fn begin_backup(&mut self, cx: &mut Context) {
        match self.state {
            State::Writing { .. } | State::Verifying => return,
            State::Idle | State::AwaitingLog { .. } => {}
        }
        if cx.tree.restoring().is_some() {
            return self.fail_waiters(&restore_in_progress(), cx);
        }
        cx.effects.snapshot.push(SnapshotOp::BeginBackup { base: base_of_state(cx), bytes: state_bytes(&cx.tree) });
        self.is_extra = false;
        self.begin_encoding(Purpose::Backups, cx);
    }

    fn begin_encoding(&mut self, purpose: Purpose, cx: &mut Context) {
        let zxid = cx.tree.applied();
        let znodes = cx.tree.znode_count() as u64;
        let encoder = Box::new(SnapshotEncoder::new(&mut cx.tree));
        self.state = State::Writing { encoder, zxid, znodes, is_hurried: false };
        self.purpose = purpose;
        self.write_next_chunk(cx);
    }

    /// Lets the snapshot in progress go on without pauses, and in larger chunks.
    pub(crate) fn hurry(&mut self, cx: &mut Context) {
        if let State::Writing { is_hurried: is_hurried @ false, .. } = &mut self.state {
            *is_hurried = true;
            cx.effects.snapshot.push(SnapshotOp::Hurry);
        }
    }

    pub(crate) fn write_next_chunk(&mut self, cx: &mut Context) {
        let State::Writing { encoder, is_hurried, .. } = &mut self.state else { return };
        if let Some(chunk) = encoder.next_chunk(&cx.tree, if *is_hurried { SLICE_BYTES } else { SNAPSHOT_SLICE_BYTES })
        {
            cx.effects.snapshot.push(SnapshotOp::Chunk(chunk));
            return;
        }
        let Some(digest) = encoder.verified_digest() else {
            self.found_corruption = true;
            cx.effects.snapshot.push(SnapshotOp::Abandon);
            return self.on_failed(false, cx);
        };
        if let State::Writing { encoder, zxid, znodes, .. } = core::mem::replace(&mut self.state, State::Idle) {
            encoder.close(&mut cx.tree);
            match self.purpose {
                Purpose::All => {
                    self.state = State::AwaitingLog { zxid, digest, znodes };
                    self.finish_if_logged(cx);
                }
                Purpose::Backups => self.finish(digest, znodes, cx),
            }
        }
    }

    /// Finishes a complete snapshot once the log on this server's disk has all txns that the snapshot contains.
    pub(crate) fn finish_if_logged(&mut self, cx: &mut Context) {
        if let State::AwaitingLog { zxid, digest, znodes } = self.state
            && zxid <= cx.agreement.zab.durable()
            && !self.is_held
        {
            self.finish(digest, znodes, cx);
        }
    }

    fn finish(&mut self, digest: u128, znodes: u64, cx: &mut Context) {
        cx.effects.snapshot.push(SnapshotOp::Finish { digest, znodes, is_extra: self.is_extra });
        self.state = State::Verifying;
    }

    /// Handles a verified snapshot, and removes the log before the oldest remaining snapshot. Returns `false` if a
    /// leader's snapshot has replaced the state since.
    pub(crate) fn on_written(&mut self, position: LogPosition, oldest_kept: Option<Zxid>, cx: &mut Context) -> bool {
        if !matches!(self.state, State::Verifying) {
            // The snapshot has the state before a leader's snapshot was installed, and was removed with that state.
            return false;
        }
        self.state = State::Idle;
        self.newest = position.zxid;
        self.repair.on_snapshot_written(position.zxid);
        self.answer_waiters(self.newest, cx);
        cx.agreement.step(cx.now.monotonic_ms, Input::SnapshotTaken(position));
        // The snapshot has used the reserved space.
        self.reserved_bytes = 0;
        self.reserve_again_at_ms = 0;
        self.on_thinned(oldest_kept, cx);
        true
    }

    pub(crate) fn on_backup_written(&mut self, zxid: Zxid, cx: &mut Context) {
        self.drop_backup_at_ms = Some(cx.now_ms() + BACKUP_KEPT_MS);
        // Otherwise a leader's snapshot has replaced the state since.
        if matches!(self.state, State::Verifying) {
            self.state = State::Idle;
            self.answer_waiters(zxid, cx);
        }
    }

    /// Drops the last snapshot for backups, unless the snapshot thread may just have replaced it by the next one.
    fn drop_backup_if_due(&mut self, cx: &mut Context) {
        let is_due = self.drop_backup_at_ms.is_some_and(|at_ms| cx.now_ms() >= at_ms);
        if is_due && !matches!(self.state, State::Verifying) {
            self.drop_backup_at_ms = None;
            cx.effects.snapshot.push(SnapshotOp::DropBackup);
        }
    }

    /// Answers the clients for which the snapshot at `zxid` is new enough.
    fn answer_waiters(&mut self, zxid: Zxid, cx: &mut Context) {
        let served = self.waiters.partition_point(|waiter| waiter.zxid <= zxid);
        for SnapshotWaiter { outbox, tag, .. } in self.waiters.drain(..served) {
            cx.answer_at(zxid, outbox, tag, Ok(Reply::SnapshotTaken { zxid }));
        }
    }

    /// Handles a snapshot that could not be read for a backup, or for the learner of this connection.
    pub(crate) fn on_unreadable(&mut self, learner: Option<ConnectionId>, cx: &mut Context) {
        self.repair.suspect(self.newest, cx);
        if let Some(connection) = learner {
            self.repair.hold(Input::SnapshotFailed(connection), cx.now_ms());
        }
    }

    pub(crate) fn on_checked(&mut self, checked: Checked, cx: &mut Context) {
        self.repair.on_checked(checked, cx);
        if self.repair.has_usable_snapshot() {
            self.answer_waiters(self.newest, cx);
        }
    }

    /// Handles records that could not be read for a learner, which gets a snapshot instead.
    pub(crate) fn on_log_damaged(&mut self, token: u64, is_new: bool, cx: &Context) {
        if is_new {
            self.repair.on_damage(Damage::Log, cx);
        }
        self.repair.hold(Input::LogRead { token, read: LogRead::NotInLog }, cx.now_ms());
    }

    pub(crate) fn tick(&mut self, disk_space: &DiskSpace, cx: &mut Context) {
        // First, because learners that wait keep the log from being purged.
        self.repair.release(cx);
        self.purge_log(cx);
        self.repair.check_if_due(cx);
        self.drop_backup_if_due(cx);
        self.reserve_space(disk_space, cx);
    }

    /// Handles the removal of older snapshots: the log before the oldest remaining snapshot can be removed.
    pub(crate) fn on_thinned(&mut self, oldest_kept: Option<Zxid>, cx: &mut Context) {
        self.oldest_kept = self.oldest_kept.max(oldest_kept);
        self.purge_log(cx);
    }

    /// Removes the log before the oldest snapshot that is kept, unless a learner still needs it.
    fn purge_log(&mut self, cx: &mut Context) {
        let Some(oldest_kept) = self.oldest_kept else { return };
        if cx.agreement.zab.oldest_needed().is_none_or(|needed| needed >= oldest_kept) {
            self.oldest_kept = None;
            cx.agreement.step(cx.now.monotonic_ms, Input::Purged(oldest_kept));
            cx.effects.disk.push(DiskOp::Purge { oldest_kept });
        }
    }

    /// Reserves space for the next snapshot when the state has outgrown the last reservation, and at regular intervals.
    fn reserve_space(&mut self, disk_space: &DiskSpace, cx: &mut Context) {
        let state_bytes = state_bytes(&cx.tree);
        // The margin is a quarter of the state and `RESERVE_BYTES_MIN`. It is renewed once half of it is used up.
        let is_due = state_bytes + state_bytes / 8 + RESERVE_BYTES_MIN / 2 > self.requested_bytes
            || cx.now_ms() >= self.reserve_again_at_ms
            || disk_space.lacks_snapshot_space();
        if !matches!(self.state, State::Idle) || !is_due {
            return;
        }
        self.reserve_again_at_ms = cx.now_ms() + RESERVE_INTERVAL_MS;
        self.requested_bytes = state_bytes + state_bytes / 4 + RESERVE_BYTES_MIN;
        let keeps_log_space = !disk_space.has_spare_segment();
        // Not whether there is a leader now: a server with a full disk cannot promise the next epoch.
        let has_leader = cx.agreement.zab.has_met_quorum();
        cx.effects.snapshot.push(SnapshotOp::Reserve { bytes: self.requested_bytes, keeps_log_space, has_leader });
    }

    /// Stores the reserved space. Returns `true` if it is too small for a snapshot.
    pub(crate) fn on_space_reserved(&mut self, bytes: u64, cx: &Context) -> bool {
        self.reserved_bytes = bytes;
        if bytes < self.requested_bytes {
            // The log may soon release space.
            self.reserve_again_at_ms = cx.now_ms() + RESERVE_RETRY_MS;
        }
        bytes < state_bytes(&cx.tree)
    }

    /// Gives reserved space to the log: on a full disk without space for a snapshot, only deletes can free space, and
    /// they need log space.
    pub(crate) fn yield_reserve(&mut self, cx: &mut Context) {
        if cx.now_ms() >= self.retry_at_ms {
            self.retry_at_ms = cx.now_ms() + SNAPSHOT_RETRY_MS;
            cx.effects.snapshot.push(SnapshotOp::YieldReserve);
        }
    }

    /// Handles a failed snapshot. The log still has everything. The next snapshot is due as if this one had succeeded,
    /// or when a client requests a snapshot.
    pub(crate) fn on_failed(&mut self, is_disk_full: bool, cx: &mut Context) {
        if let State::Writing { encoder, .. } = core::mem::replace(&mut self.state, State::Idle) {
            encoder.close(&mut cx.tree);
        }
        if self.purpose == Purpose::All {
            self.repair.on_snapshot_failed(cx.now_ms());
            if self.repair.is_pending() {
                // The clients that wait get a snapshot that serves only their backups.
                return;
            }
        }
        let (code, detail) = match is_disk_full {
            true => (
                Code::DiskFull,
                "the disk is full, or the server has too many open files (see its log messages); use another server",
            ),
            false => (Code::Unavailable, "the server could not write a snapshot: see its log messages"),
        };
        self.fail_waiters(&Error::new(code, detail), cx);
    }

    /// Answers all clients that wait for a snapshot with an error.
    pub(crate) fn fail_waiters(&mut self, error: &Error, cx: &mut Context) {
        for SnapshotWaiter { outbox, tag, .. } in core::mem::take(&mut self.waiters) {
            cx.answer(outbox, tag, Err(error.clone()));
        }
    }
}

/// A snapshot contains what is applied, and only committed records are applied.
fn base_of_state(cx: &Context) -> SnapshotBase {
    let base = cx.agreement.snapshot_base();
    assert_eq!(base.position.zxid, cx.tree.applied(), "the base of a snapshot is not that of the state");
    base
}

/// Estimated size of a snapshot, in bytes.
fn state_bytes(tree: &Tree) -> u64 {
    (tree.data_bytes() + tree.path_bytes() + tree.znode_count() * SNAPSHOT_ZNODE_BYTES) as u64
}

fn restore_in_progress() -> Error {
    Error::new(Code::RestoreInProgress, "a backup is being restored; try again when the restore is complete")
}
