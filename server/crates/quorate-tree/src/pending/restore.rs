//! Preparation of the steps of a restore.

use quorate_types::txn::RequestKind;
use quorate_types::{Caller, Error, Restore, RestoreTarget, SessionId, TenantId, TenantRestore, TxnBody, TxnOp, Zxid};

use super::preparation::Preparation;
use super::tenant::DeletedPart;
use super::{Decision, Pending, PrepareRequest};
use crate::tenants::RecordData;
use crate::{Session, Tree, acl};

impl Pending {
    pub(super) fn decide_restore(
        &mut self,
        tree: &Tree,
        request: &PrepareRequest<'_>,
        time_ms: i64,
        step: &Restore,
    ) -> Result<Decision, Error> {
        // A restore into a tenant replaces znodes regardless of their ACLs.
        let internal = PrepareRequest { caller: &Caller::server(), ..*request };
        let preparation = Preparation::new(&mut self.overlay, tree, &internal, time_ms, self.policy);
        if matches!(step, Restore::Begin { .. }) {
            // Clients cannot choose the steps. The gRPC API sends the other steps only after this one has succeeded.
            acl::check_full_access(&preparation.existing("/")?.acl, request.caller)?;
        }
        tree.check_restore(request.zxid, step)?;
        match (step, tree.restore_target()) {
            (Restore::Finish { id, .. }, Some(target)) => preparation.restore_tenant(*id, target),
            _ => Ok(Decision::Body(TxnBody::Restore(step.clone()))),
        }
    }
}

impl Preparation<'_> {
    /// Prepares the next txn of a restore into a tenant. `crate::restore::tenant` lists these txns in their order.
    fn restore_tenant(mut self, id: Zxid, target: &RestoreTarget) -> Result<Decision, Error> {
        let tree = self.tree;
        let root = target.tenant.root();
        let record = tree.suspended_tenant(&target.tenant)?;
        if !tree.is_id_of_restore(record.id) {
            tree.check_source(target, self.policy.limits.path_bytes)?;
            // Of two tenants with the same id, one came from a backup, and has had no sessions since. The leader takes
            // this tenant for that one, so the sessions stay open.
            let session = if tree.tenants().is_shared(record.id) { None } else { self.open_session_of(record.id) };
            if let Some(session) = session {
                self.session = session;
                return Ok(Decision::Body(self.close_session()));
            }
            let data = RecordData { id: TenantId(self.zxid), state: record.state, limits: record.limits };
            self.set_record(&target.tenant, data)?;
            return Ok(self.into_decision(RequestKind::Single));
        }
        if !tree.has_copied() && self.existing(root)?.stat.num_children > 0 {
            self.delete_leaves_first(root, DeletedPart::Descendants)?;
            let deleted = |op: TxnOp| if let TxnOp::Delete { path, .. } = op { Some(path) } else { None };
            let paths = self.ops.into_iter().filter_map(deleted).collect();
            return Ok(Decision::Body(TxnBody::RestoreTenant(TenantRestore::Delete { id, paths })));
        }
        let next = tree.next_copy(target);
        self.overlay.add_usage(self.zxid, tree, root, next.usage);
        let znodes = next.znodes;
        let is_last = next.is_last;
        Ok(Decision::Body(TxnBody::RestoreTenant(TenantRestore::Copy { id, znodes, is_last })))
    }

    fn open_session_of(&self, tenant: TenantId) -> Option<SessionId> {
        if self.tree.sessions.count_of(tenant) == 0 {
            return None;
        }
        let is_open =
            |session: &Session| session.tenant == tenant && self.overlay.is_session_open(self.tree, session.id);
        self.tree.sessions().find(is_open).map(|session| session.id)
    }
}
