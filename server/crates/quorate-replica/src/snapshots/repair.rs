//! `Repair`: paces the scrubbing of the server's files, and replaces damaged files by a new snapshot.
//!
//! Damage is found by the disk scrubber (`quorate_runtime::durable`), or when a learner or a backup reads a file. The
//! state in memory is intact, so a new snapshot replaces a damaged snapshot, and also all of the log before it.
//!
//! If a read for a learner fails, agreement is not told until the data has proved intact or is repaired, or 30 s have
//! passed. Otherwise it would disconnect the learner at once, and offer the same damaged data when the learner returns.

use alloc::vec::Vec;

use quorate_types::Zxid;
use quorate_zab::Input;

use crate::context::Context;
use crate::effect::SnapshotOp;
use crate::input::{Checked, Damage};
use crate::limits::CHECKED_BYTES_PER_MS;

/// After a failed read, a learner waits at least this long before it is told to try again. A read can fail although the
/// data is intact, for example for lack of file descriptors, and must then not be repeated in a tight loop.
const HELD_MS_MIN: u64 = 500;

/// After a failed read, a learner waits at most this long for the snapshot that repairs the damage. Then it tries again
/// anyway.
const HELD_MS_MAX: u64 = 30_000;

/// The pause before the next attempt, if the snapshot for a repair could not be written. The disk is then probably
/// broken, and each attempt writes the whole state.
const RETRY_MS: u64 = 10_000;

#[derive(Debug, Default)]
pub(super) struct Repair {
    /// The number of requests to verify files that the disk scrubber has not answered yet.
    unanswered_checks: u32,
    /// A read of a snapshot has failed, and the disk scrubber is now verifying the newest snapshot.
    has_suspect: bool,
    /// When the disk scrubber is asked for its next step. `None` before the first tick.
    next_check_ms: Option<u64>,
    /// The kind of damage that the next snapshot has to repair.
    damage: Option<Damage>,
    /// The end of the log at the time when damage was found in it. The log is repaired once a snapshot includes this
    /// record.
    ///
    /// If the record is not applied yet, the repair takes two snapshots: one now, and one after it is applied. The
    /// first cannot be skipped. The record's commit may need the acknowledgement of a learner, which first needs an
    /// intact snapshot.
    damaged_to: Option<Zxid>,
    /// The snapshot in progress began after the latest damage to the log was found, so it will replace the damaged
    /// segments.
    is_replacing_log: bool,
    retry_at_ms: u64,
    /// The failed attempts to read the log or a snapshot from disk for a learner that is catching up, each with its
    /// time. The consensus layer has not been told of them yet, so these learners keep waiting.
    held: Vec<(Input, u64)>,
}

impl Repair {
    /// Whether the newest snapshot is as good as it will get. Otherwise it is suspect, or a repair will replace it, and
    /// learners and backups had better wait.
    pub(super) fn has_usable_snapshot(&self) -> bool {
        !self.has_suspect && self.damage.is_none()
    }

    /// Whether there is damage that no new snapshot has replaced yet.
    pub(super) fn is_pending(&self) -> bool {
        self.damage.is_some() || self.damaged_to.is_some()
    }

    /// Whether the last snapshot has failed, and the next attempt at a repair has to wait.
    pub(super) fn is_paused(&self, now_ms: u64) -> bool {
        now_ms < self.retry_at_ms
    }

    /// Returns which kind of file is damaged, if a new snapshot has to be written from memory now to replace that file.
    pub(super) fn due(&mut self, cx: &Context) -> Option<Damage> {
        // A new leader may have truncated the log since the damage was found. The repair must not wait for a removed
        // record.
        self.damaged_to = self.damaged_to.map(|zxid| zxid.min(cx.agreement.zab.history().last()));
        if self.damaged_to.is_some_and(|zxid| zxid <= cx.tree.applied()) {
            self.damage = Some(Damage::Log);
        }
        if self.is_paused(cx.now_ms()) || cx.tree.applied() == Zxid::ZERO {
            return None;
        }
        self.damage
    }

    pub(super) fn check_if_due(&mut self, cx: &mut Context) {
        let due_ms = *self.next_check_ms.get_or_insert(cx.now_ms() + cx.config.check_pause_ms);
        if self.unanswered_checks == 0 && cx.now_ms() >= due_ms {
            self.check(None, cx);
        }
    }

    /// Has the newest snapshot verified after a read of a snapshot has failed. The failure alone proves no damage,
    /// because the reader may have wanted an older snapshot, which was purged meanwhile.
    pub(super) fn suspect(&mut self, newest: Zxid, cx: &mut Context) {
        if self.has_usable_snapshot() && newest != Zxid::ZERO {
            self.has_suspect = true;
            self.check(Some(newest), cx);
        }
    }

    fn check(&mut self, suspect: Option<Zxid>, cx: &mut Context) {
        self.unanswered_checks += 1;
        cx.effects.snapshot.push(SnapshotOp::Check { suspect });
    }

    pub(super) fn on_checked(&mut self, Checked { bytes, ends_pass, damage }: Checked, cx: &Context) {
        self.unanswered_checks -= 1;
        if self.unanswered_checks == 0 {
            self.has_suspect = false;
        }
        let mut pause_ms = bytes / CHECKED_BYTES_PER_MS;
        if ends_pass {
            pause_ms = pause_ms.max(cx.config.check_pause_ms);
        }
        self.next_check_ms = self.next_check_ms.max(Some(cx.now_ms() + pause_ms));
        if let Some(damage) = damage {
            self.on_damage(damage, cx);
        }
    }

    pub(super) fn on_damage(&mut self, damage: Damage, cx: &Context) {
        match damage {
            // The disk scrubber has already written that small file again.
            Damage::Meta => return,
            Damage::Snapshot => {}
            Damage::Log => {
                self.damaged_to = Some(cx.agreement.zab.history().last());
                self.is_replacing_log = false;
            }
        }
        self.damage = self.damage.max(Some(damage));
    }

    pub(super) fn on_snapshot_begun(&mut self, damage: Option<Damage>) {
        self.is_replacing_log = damage == Some(Damage::Log);
    }

    pub(super) fn on_snapshot_written(&mut self, zxid: Zxid) {
        if self.is_replacing_log || self.damage != Some(Damage::Log) {
            self.damage = None;
        }
        if self.is_replacing_log && self.damaged_to.is_some_and(|damaged_to| damaged_to <= zxid) {
            self.damaged_to = None;
        }
        self.retry_at_ms = 0;
    }

    pub(super) fn on_files_replaced(&mut self) {
        self.damage = None;
        self.damaged_to = None;
        self.retry_at_ms = 0;
    }

    pub(super) fn on_snapshot_failed(&mut self, now_ms: u64) {
        self.retry_at_ms = now_ms + RETRY_MS;
    }

    pub(super) fn hold(&mut self, report: Input, now_ms: u64) {
        self.held.push((report, now_ms));
    }

    /// Tells the consensus layer that it could not get the log or a snapshot from disk, for each learner that has
    /// waited long enough for a repair. These learners then connect anew, and try again.
    pub(super) fn release(&mut self, cx: &mut Context) {
        let now_ms = cx.now_ms();
        let held_ms = if self.has_usable_snapshot() { HELD_MS_MIN } else { HELD_MS_MAX };
        for (report, _) in self.held.extract_if(.., |(_, since_ms)| now_ms >= *since_ms + held_ms) {
            cx.agreement.step(now_ms, report);
        }
    }
}
