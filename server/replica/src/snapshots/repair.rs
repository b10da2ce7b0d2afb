//! `Repair`: asks for a new snapshot when a learner or a backup needs data that the disk has damaged or lost.
//!
//! The state in memory is intact, so a new snapshot replaces a damaged one, and also the log before it. Agreement hears
//! of a failed read only then. Otherwise it would send the learner away at once, and offer it the same data again.

use alloc::vec::Vec;

use quorate_types::Zxid;
use quorate_zab::Input;

use crate::context::Context;
use crate::effect::SnapshotOp;

/// Minimum time for which a learner waits after a failed read, which may fail again although the data is intact.
const HELD_MS_MIN: u64 = 500;

/// Maximum time for which a learner waits for a new snapshot, before it tries again.
const HELD_MS_MAX: u64 = 30_000;

/// Pause after a new snapshot has failed, too. The disk is probably broken, and each attempt writes the whole state.
const RETRY_MS: u64 = 10_000;

#[derive(Debug, Default)]
pub(super) struct Repair {
    /// The snapshot thread checks the newest snapshot.
    is_checking: bool,
    damage: Option<Damage>,
    retry_at_ms: u64,
    /// The reports of failed reads, each with its time.
    held: Vec<(Input, u64)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Damage {
    Snapshot,
    /// The new snapshot has to be the only one, so that the log before it is removed.
    Log,
}

impl Repair {
    /// Whether nothing speaks against the data on the disk.
    pub(super) fn is_intact(&self) -> bool {
        !self.is_checking && self.damage.is_none()
    }

    /// The damage for which a snapshot has to begin now.
    pub(super) fn due(&self, now_ms: u64) -> Option<Damage> {
        self.damage.filter(|_| now_ms >= self.retry_at_ms)
    }

    /// Checks the newest snapshot after a failed read: the reader may have wanted an older one, which was purged.
    pub(super) fn check(&mut self, newest: Zxid, cx: &mut Context) {
        if self.is_intact() && newest != Zxid::ZERO {
            self.is_checking = true;
            cx.effects.snapshot.push(SnapshotOp::Check { zxid: newest });
        }
    }

    pub(super) fn on_checked(&mut self, is_damaged: bool) {
        self.is_checking = false;
        self.damage = self.damage.max(is_damaged.then_some(Damage::Snapshot));
    }

    pub(super) fn on_log_damaged(&mut self) {
        self.damage = Some(Damage::Log);
    }

    pub(super) fn on_new_snapshot(&mut self) {
        (self.damage, self.retry_at_ms) = (None, 0);
    }

    pub(super) fn on_snapshot_failed(&mut self, now_ms: u64) {
        self.retry_at_ms = now_ms + RETRY_MS;
    }

    pub(super) fn hold(&mut self, report: Input, now_ms: u64) {
        self.held.push((report, now_ms));
    }

    /// Passes the reports to agreement whose learners may try again.
    pub(super) fn release(&mut self, cx: &mut Context) {
        let (now_ms, held_ms) = (cx.now_ms(), if self.is_intact() { HELD_MS_MIN } else { HELD_MS_MAX });
        for (report, _) in self.held.extract_if(.., |(_, since_ms)| now_ms >= *since_ms + held_ms) {
            cx.agreement.step(now_ms, report);
        }
    }
}
