//! `PastState`: a state to which the history can roll back, and the oldest such state for a caller.

use core::fmt;

use quorate_tree::Tree;
use quorate_types::{Caller, Txn, TxnBody, Zxid, path};

use super::ChangeHistory;

/// The state after the txn with this zxid and time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PastState {
    pub zxid: Zxid,
    pub time_ms: i64,
}

impl fmt::Display for PastState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = jiff::Timestamp::from_millisecond(self.time_ms).unwrap_or_default();
        write!(f, "zxid {} ({time:.3})", self.zxid)
    }
}

impl ChangeHistory {
    /// Takes note that the txns up to `state` cannot be rolled back.
    pub(crate) fn limit_rollbacks_to(&mut self, state: PastState) {
        if state.zxid >= self.oldest_state.zxid {
            self.oldest_state = state;
        }
    }

    /// Takes note of a txn that replaces znodes of a tenant, because the history gets no changes from such a txn. Call
    /// it before `tree` applies the txn, which may end the restore.
    pub(crate) fn add_tenant_restore(&mut self, zxid: Zxid, txn: &Txn, tree: &Tree) {
        if let TxnBody::RestoreTenant(_) = txn.body
            && let Some(tenant) = tree.tenant_being_replaced()
        {
            self.restored_tenants.retain(|_, restored| restored.zxid > self.start);
            self.restored_tenants.insert(tenant.clone(), PastState { zxid, time_ms: txn.time_ms });
        }
    }

    /// The time of the last txn up to `zxid` that has changed a znode. If that is not known, the time of the next one.
    pub(crate) fn time_at(&self, zxid: Zxid) -> i64 {
        match (self.txns_through(zxid).next(), self.segments.front()) {
            (Some(txn), _) => txn.time_ms,
            (None, Some(oldest)) if zxid < self.oldest_state.zxid => oldest.first_time_ms(),
            (None, _) => self.oldest_state.time_ms,
        }
    }

    pub(crate) fn oldest_state(&self) -> PastState {
        self.oldest_state
    }

    /// The oldest state of the subtree at `top` that the caller can get.
    pub(crate) fn oldest_state_for(&self, top: &str, caller: &Caller, tree: &Tree) -> PastState {
        let mut oldest = self.oldest_state;
        let visible_since = tree.visible_since(top, caller);
        if visible_since > oldest.zxid {
            // That txn has changed the record of a tenant, which is a znode, so its time is known.
            oldest = PastState { zxid: visible_since, time_ms: self.time_at(visible_since) };
        }
        for (tenant, restored) in &self.restored_tenants {
            let is_below_top = path::is_at_or_below(tenant.root(), top) && tree.is_visible(tenant.root(), caller);
            if restored.zxid > oldest.zxid && (tenant.contains(top) || is_below_top) {
                oldest = *restored;
            }
        }
        oldest
    }
}
