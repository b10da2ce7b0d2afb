//! Which servers have to support tenants, and the leader's work on their registry.

use quorate_types::{Code, Error, Features, Proposal, Request, Restore, TenantChange, Update};

use crate::context::Context;

/// On a learner: rejects a write that concerns tenants if the leader does not support them. Such a leader would ignore
/// the tenant of the caller, and would drop, without an answer, an operation that it cannot decode.
pub(crate) fn check_leader(request: &Request<Proposal>, cx: &Context) -> Result<(), Error> {
    let features = cx.agreement.zab.features_of(cx.agreement.leader());
    if matches!(request.op, Proposal::Update(Update::Tenant(TenantChange::Revoke { issued_s: Some(_), .. })))
        && !features.contains(Features::DATED_REVOCATIONS)
    {
        let detail = "the leader has an older release, which cannot revoke a given token: name its subject instead";
        return Err(Error::new(Code::Unimplemented, detail));
    }
    let concerns_tenants = request.caller.tenant.is_some()
        || matches!(request.op, Proposal::Update(Update::BindSession | Update::Tenant(_)));
    if !concerns_tenants || features.contains(Features::TENANTS) {
        return Ok(());
    }
    Err(unsupported())
}

/// On a leader: rejects changes of tenants, and backups with tenants, until all members support tenants.
pub(crate) fn check_members(op: &Update, cx: &Context) -> Result<(), Error> {
    let concerns_tenants = match op {
        Update::Tenant(_) => true,
        Update::Restore(Restore::Finish { .. }) => cx.tree.restores_tenants(),
        _ => false,
    };
    if !concerns_tenants {
        return Ok(());
    }
    if is_registry_supported(cx) { Ok(()) } else { Err(unsupported()) }
}

fn is_registry_supported(cx: &Context) -> bool {
    cx.agreement.zab.all_members_support(Features::TENANTS, !cx.tree.tenants().is_empty())
}

fn unsupported() -> Error {
    let detail = "not all servers support tenants: update them first, and start those that are stopped";
    Error::new(Code::Unimplemented, detail)
}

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
        self.is_due = self.is_enabled && cx.tree.needs_checkpoint(cx.now.wall_ms) && is_registry_supported(cx);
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
