//! The leader's work on the registry of tenants.

use quorate_types::TenantChange;

use crate::context::Context;

/// Whether a change is accepted while there is too little disk space or memory, because it frees space or protects
/// data.
pub(crate) fn is_accepted_when_full(change: &TenantChange) -> bool {
    match change {
        TenantChange::Delete { .. } | TenantChange::Revoke { .. } => true,
        TenantChange::Update { suspended, .. } => *suspended == Some(true),
        TenantChange::Create { .. } => false,
    }
}

/// The deletion of the data of deleted tenants. Each step follows as soon as the last one is applied.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TenantCleanup {
    /// Whether there may be a further step. Only ticks look for new work, because that visits all tenants.
    is_due: bool,
}

impl TenantCleanup {
    pub(crate) fn find_work(&mut self, cx: &Context) {
        self.is_due = cx.tree.has_tenant_cleanup(cx.now.wall_ms);
    }

    /// On a leader: proposes the next step, unless the last one is pending.
    pub(crate) fn delete_data(&mut self, cx: &mut Context) {
        if self.is_due && !cx.pending.is_cleaning_up() {
            let wall_ms = cx.now.wall_ms;
            self.find_work(cx);
            if self.is_due {
                cx.propose_internal(|pending, tree, zxid| pending.prepare_tenant_cleanup(tree, zxid, wall_ms));
            }
            self.is_due = cx.pending.is_cleaning_up();
        }
    }
}

/// Makes revocations last as long as long-lived tokens. Each step follows as soon as the last one is applied.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct RevocationKeeper {
    /// Whether this server accepts long-lived tokens.
    pub(crate) is_enabled: bool,
    /// Whether there may be a further step. Only ticks look for new work, because that visits all tenants.
    is_due: bool,
}

impl RevocationKeeper {
    /// On a leader.
    pub(crate) fn find_work(&mut self, cx: &Context) {
        self.is_due = self.is_enabled && cx.tree.needs_checkpoint(cx.now.wall_ms);
    }

    /// On a leader: proposes the next step, unless the last one is pending.
    pub(crate) fn extend(&mut self, cx: &mut Context) {
        if !self.is_due || cx.pending.is_cleaning_up() {
            return;
        }
        let wall_ms = cx.now.wall_ms;
        cx.propose_internal(|pending, tree, zxid| pending.prepare_extension(tree, zxid, wall_ms));
        self.is_due = cx.pending.is_cleaning_up();
    }
}
