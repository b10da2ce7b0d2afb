//! `Repair`: has the server's files read at a slow pace, and asks for a new snapshot when that check, a learner or a
//! backup meets data that the disk has damaged or lost.
//!
//! The state in memory is intact, so a new snapshot replaces a damaged one, and also the log before it. Agreement hears
//! of a failed read only then. Otherwise it would send the learner away at once, and offer it the same data again.

use alloc::vec::Vec;

use quorate_types::Zxid;
use quorate_zab::Input;

use crate::context::Context;
use crate::effect::SnapshotOp;
use crate::input::{Checked, Damage};
use crate::limits::CHECKED_BYTES_PER_MS;

/// Minimum time for which a learner waits after a failed read, which may fail again although the data is intact.
const HELD_MS_MIN: u64 = 500;

/// Maximum time for which a learner waits for a new snapshot, before it tries again.
const HELD_MS_MAX: u64 = 30_000;

/// Pause after a new snapshot has failed, too. The disk is probably broken, and each attempt writes the whole state.
const RETRY_MS: u64 = 10_000;

#[derive(Debug, Default)]
pub(super) struct Repair {
    unanswered_checks: u32,
    /// One of them is for the newest snapshot, after a failed read.
    has_suspect: bool,
    /// `None` before the first tick.
    next_check_ms: Option<u64>,
    /// The damage for which a snapshot is wanted now.
    damage: Option<Damage>,
    /// The last record that may share a segment with damage. If it is not applied yet, the repair takes two snapshots.
    /// The first cannot wait, because the record may need the vote of a learner that needs a snapshot.
    damaged_to: Option<Zxid>,
    /// The snapshot in progress was begun for the latest damage to the log.
    is_replacing_log: bool,
    retry_at_ms: u64,
    /// The reports of failed reads, each with its time.
    held: Vec<(Input, u64)>,
}

impl Repair {
    /// Whether learners and backups have no better snapshot to wait for.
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

    /// The damage for which a snapshot has to begin now.
    pub(super) fn due(&mut self, cx: &Context) -> Option<Damage> {
        // The record may have been truncated.
        self.damaged_to = self.damaged_to.map(|zxid| zxid.min(cx.agreement.zab.history().last()));
        if self.damaged_to.is_some_and(|zxid| zxid <= cx.tree.applied()) {
            self.damage = Some(Damage::Log);
        }
        self.damage.filter(|_| cx.now_ms() >= self.retry_at_ms && cx.tree.applied() != Zxid::ZERO)
    }

    pub(super) fn check_if_due(&mut self, cx: &mut Context) {
        let due_ms = *self.next_check_ms.get_or_insert(cx.now_ms() + cx.config.check_pause_ms);
        if self.unanswered_checks == 0 && cx.now_ms() >= due_ms {
            self.check(None, cx);
        }
    }

    /// Checks the newest snapshot after a failed read: the reader may have wanted an older one, which was purged.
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
        self.has_suspect &= self.unanswered_checks > 0;
        let pause_ms = (bytes / CHECKED_BYTES_PER_MS).max(if ends_pass { cx.config.check_pause_ms } else { 0 });
        self.next_check_ms = self.next_check_ms.max(Some(cx.now_ms() + pause_ms));
        if let Some(damage) = damage {
            self.on_damage(damage, cx);
        }
    }

    pub(super) fn on_damage(&mut self, damage: Damage, cx: &Context) {
        match damage {
            Damage::Meta => return,
            Damage::Snapshot => {}
            Damage::Log => (self.damaged_to, self.is_replacing_log) = (Some(cx.agreement.zab.history().last()), false),
        }
        self.damage = self.damage.max(Some(damage));
    }

    pub(super) fn on_snapshot_begun(&mut self, damage: Option<Damage>) {
        self.is_replacing_log = damage == Some(Damage::Log);
    }

    pub(super) fn on_snapshot_written(&mut self, zxid: Zxid) {
        self.damage.take_if(|damage| self.is_replacing_log || *damage != Damage::Log);
        self.damaged_to.take_if(|damaged_to| self.is_replacing_log && *damaged_to <= zxid);
        self.retry_at_ms = 0;
    }

    pub(super) fn on_files_replaced(&mut self) {
        (self.damage, self.damaged_to, self.retry_at_ms) = (None, None, 0);
    }

    pub(super) fn on_snapshot_failed(&mut self, now_ms: u64) {
        self.retry_at_ms = now_ms + RETRY_MS;
    }

    pub(super) fn hold(&mut self, report: Input, now_ms: u64) {
        self.held.push((report, now_ms));
    }

    /// Passes the reports to agreement whose learners may try again.
    pub(super) fn release(&mut self, cx: &mut Context) {
        let (now_ms, held_ms) = (cx.now_ms(), if self.has_usable_snapshot() { HELD_MS_MIN } else { HELD_MS_MAX });
        for (report, _) in self.held.extract_if(.., |(_, since_ms)| now_ms >= *since_ms + held_ms) {
            cx.agreement.step(now_ms, report);
        }
    }
}
