//! A leader transfers leadership if its disk is slower than the disks of a quorum without it. The leader would not
//! delay writes at first, but it limits the records that are not durable on its own disk.
//!
//! Disks are compared with each other, not with a limit: if all of them are slow, another leader would be no better.

use super::Leader;
use crate::decision::HandoverCause;
use crate::local::Local;

/// A disk whose fsync latency is below this never counts as slow, however much faster the others are.
const SLOW_MS: u64 = 100;

/// The leader's disk counts as slower than others if it takes this multiple of their time.
const RATIO: u64 = 2;

/// For how long the leader's disk has been slower than others, in milliseconds. Decreases while it is not, so that a
/// single pause of a disk has no consequence.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SlowDisk {
    slower_ms: u64,
    checked_ms: u64,
}

impl Leader {
    /// Begins to transfer leadership if this server's disk has been slower than others for `slow_limit_ms`.
    pub(super) fn hand_over_if_slow(&mut self, local: &Local) {
        // After a pause of this process, the time since the last check says nothing about the disk.
        let elapsed_ms = (local.now_ms - self.slow_disk.checked_ms).min(2 * local.config.timing.ping_ms);
        self.slow_disk.checked_ms = local.now_ms;
        if !self.is_slower_than_others(local) {
            self.slow_disk.slower_ms = self.slow_disk.slower_ms.saturating_sub(elapsed_ms);
        } else if local.fsync_latency.is_busy() {
            // The duration of the last sync says nothing new while the disk is idle.
            self.slow_disk.slower_ms += elapsed_ms;
        }
        if self.slow_disk.slower_ms < local.config.timing.slow_limit_ms {
            return;
        }
        let cause = HandoverCause::SlowDisk { sync_ms: local.fsync_latency.ms(local.now_ms) };
        if self.transfer(|_| true, cause, local).is_ok() {
            self.slow_disk.slower_ms = 0;
        }
    }

    fn is_slower_than_others(&self, local: &Local) -> bool {
        let own_ms = local.fsync_latency.ms(local.now_ms);
        let is_faster = |server| {
            self.intact_learner(server).is_some_and(|learner| {
                learner.is_up_to_date && RATIO * learner.fsync_latency.ms(local.now_ms) <= own_ms
            })
        };
        own_ms >= SLOW_MS && local.configs.is_quorum(is_faster)
    }
}
