//! `Expiry`: the leader deletes empty containers and znodes whose time to live is over
//! (`org.apache.zookeeper.server.ContainerManager`).
//!
//! The age of a znode is that of the txn that last changed it. Every server measures the ages of txns with its own
//! monotonic clock, from when it has applied them. So any server can become the leader and delete expired znodes. The
//! wall clock does not decide what expires: it is only the time in the txn that deletes the znode.
//!
//! At each interval the leader looks for expired znodes, and deletes them in the following turns, tenant by tenant.
//! A [`DeletionBudget`] sets the pace.

use quorate_tree::{CONTAINER_GRACE_MS, ExpirySweep};

use crate::context::Context;
use crate::deletion_budget::DeletionBudget;
use crate::effect::SnapshotOp;
use crate::limits::{EXPIRY_INTERVAL_MS, EXPIRY_TXN_BYTES, SAVE_AGES_MS};

/// Minimum charge of a batch, for the work that does not depend on its size.
const BATCH_BYTES_MIN: usize = 512;

#[derive(Clone, Debug, Default)]
pub(crate) struct Expiry {
    sweep: ExpirySweep,
    budget: DeletionBudget,
    next_check_ms: u64,
    next_save_ms: u64,
    /// Monotonic time of the last [`Expiry::advance_clock`].
    last_advance_ms: Option<u64>,
}

impl Expiry {
    /// Advances the clock of znode ages. Call it before anything else in a step.
    pub(crate) fn advance_clock(&mut self, cx: &mut Context) {
        let now_ms = cx.now_ms();
        let before_ms = self.last_advance_ms.replace(now_ms).unwrap_or(now_ms);
        cx.tree.advance_clock(now_ms.saturating_sub(before_ms));
    }

    /// On a leader: looks for expired znodes, if the interval has passed.
    pub(crate) fn find_expired(&mut self, cx: &Context) {
        if cx.now_ms() < self.next_check_ms {
            return;
        }
        let configured_ms = cx.config.expiry_interval_ms;
        // The interval is a setting of ZooKeeper, which deletes every container that it finds empty.
        let grace_ms = if configured_ms.is_some() { 0 } else { CONTAINER_GRACE_MS };
        self.sweep.add_expired(&cx.tree, grace_ms);
        self.next_check_ms = cx.now_ms().saturating_add(configured_ms.unwrap_or(EXPIRY_INTERVAL_MS));
    }

    /// Proposes to delete some of the znodes that were found. Call it once in each turn; `may_delete` is whether this
    /// server leads and can write. Returns whether the next turn can delete more without waiting for anything.
    pub(crate) fn delete_expired(&mut self, may_delete: bool, cx: &mut Context) -> bool {
        let created_bytes = cx.tree.take_expiring_bytes();
        if !may_delete {
            // A leader may send another state, with another clock.
            self.sweep = ExpirySweep::default();
            self.budget = DeletionBudget::default();
        }
        if self.sweep.is_complete() {
            return false;
        }
        self.budget.begin_turn(created_bytes, cx);
        let wall_ms = cx.now.wall_ms;
        while !self.sweep.is_complete() {
            if !self.budget.has_room() {
                return self.budget.has_room_in_next_turn();
            }
            let bytes_max = self.budget.paid_bytes().map_or(EXPIRY_TXN_BYTES, |paid| paid.min(EXPIRY_TXN_BYTES));
            let mut bytes = 0;
            let last = cx.agreement.zab.history().last();
            let can_propose = cx.propose_internal(|pending, tree, zxid| {
                let batch = self.sweep.next_batch(tree, bytes_max)?;
                bytes = batch.bytes.max(BATCH_BYTES_MIN);
                Some(pending.prepare_expiry(tree, &batch.znodes, zxid, wall_ms))
            });
            if !can_propose {
                return false;
            }
            self.budget.charge(bytes, last, cx);
        }
        false
    }

    /// Saves the ages of txns every [`SAVE_AGES_MS`], so that they survive a restart.
    pub(crate) fn save_ages(&mut self, cx: &mut Context) {
        if cx.now_ms() < self.next_save_ms {
            return;
        }
        self.next_save_ms = cx.now_ms() + SAVE_AGES_MS;
        if let Some(ages) = cx.tree.mark_ages() {
            cx.effects.snapshot.push(SnapshotOp::SaveAges(ages.encode()));
        }
    }

    /// Saves the ages in the next tick, because a new snapshot was written or installed. A restarted server uses only
    /// ages that were saved after its newest snapshot.
    pub(crate) fn save_ages_soon(&mut self) {
        self.next_save_ms = 0;
    }
}
