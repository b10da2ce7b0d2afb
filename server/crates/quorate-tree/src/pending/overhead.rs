//! Refuses requests with which a tenant would exceed the limit of its [`TenantOverhead`].

use alloc::format;
use alloc::string::String;

use quorate_types::{Code, Error, TenantOverhead, Txn, TxnBody, TxnOp};

use super::overlay::{Overlay, ZnodeState};
use super::preparation::Preparation;
use super::{Pending, PrepareRequest};
use crate::stored_results::{self, ClientKey};
use crate::tenants::covered_sessions;
use crate::{TenantRecord, Tree, reply};

/// Bytes of results that the sessions of a tenant may store even above the limit: more than clients need that
/// acknowledge their results. So a tenant with too many long names or ACLs can still write. Deletes have as much again.
const SPARE_RESULT_BYTES: u64 = 2 * 1024 * 1024;

impl Overlay {
    /// The overhead of a tenant after all pending changes of its znodes.
    fn overhead_of(&self, tree: &Tree, tenant: &TenantRecord, sessions: u64) -> TenantOverhead {
        let root = tenant.name.root();
        tree.overhead_after(tenant, self.usage(root).znodes, self.overhead(root), sessions)
    }
}

impl Preparation<'_> {
    /// Sets the state of a znode that is new or has another ACL, unless its tenant would get too much overhead by that.
    pub(super) fn set_within_overhead(&mut self, path: &str, state: ZnodeState) -> Result<(), Error> {
        let Some(tenant) = self.tree.tenants().owner_of(path) else {
            self.set(path, Some(state));
            return Ok(());
        };
        let before = self.overlay.overhead(tenant.name.root());
        self.set(path, Some(state));
        if self.overlay.overhead(tenant.name.root()) <= before {
            return Ok(());
        }
        let overhead = self.overlay.overhead_of(self.tree, tenant, self.tree.session_count_of(tenant.id));
        let remedy = match tenant.limits.znodes {
            Some(_) => "delete znodes, or use shorter names and fewer different ACLs",
            None => {
                "delete znodes, use shorter names and fewer different ACLs, or get a limit `znodes` for many znodes"
            }
        };
        check(overhead, 0, remedy).map_err(|detail| Error::at(Code::QuotaExceeded, path, detail))
    }

    /// Checks that a tenant without a limit of sessions may have one more than `open`.
    pub(super) fn check_session_overhead(&self, tenant: &TenantRecord, open: u64) -> Result<(), Error> {
        if open < covered_sessions(&tenant.limits) {
            return Ok(());
        }
        let remedy = "close sessions, or get a limit `sessions` for many sessions";
        check(self.overlay.overhead_of(self.tree, tenant, open + 1), 0, remedy)
            .map_err(|detail| Error::new(Code::QuotaExceeded, detail))
    }
}

impl Pending {
    /// See [`Overlay::overhead`].
    #[cfg(test)]
    pub(crate) fn overhead(&self, root: &str) -> i64 {
        self.overlay.overhead(root)
    }

    /// Checks that the session of a tenant may store the result of this txn. Results of pending txns do not count,
    /// because the bytes in flight are limited. Results of callers without a session have limits of their own.
    pub(super) fn check_result(&self, tree: &Tree, request: &PrepareRequest<'_>, txn: &Txn) -> Result<(), Error> {
        let (Some(fingerprint), Some(name), TxnBody::Ops { ops, .. }) =
            (&txn.request, &request.caller.tenant, &txn.body)
        else {
            return Ok(());
        };
        if !txn.session.is_some() {
            return Ok(());
        }
        let Some(tenant) = tree.tenants().get(name) else { return Ok(()) };
        let only_deletes = ops.iter().all(|op| matches!(op, TxnOp::Delete { .. } | TxnOp::Check));
        let extra = if only_deletes { SPARE_RESULT_BYTES } else { 0 };
        if tree.sessions.result_bytes_of(tenant.id) <= SPARE_RESULT_BYTES + extra {
            return Ok(());
        }
        let overhead = self.overlay.overhead_of(tree, tenant, tree.session_count_of(tenant.id));
        let remedy = "acknowledge the results of request ids (`acknowledged_through`), or close sessions";
        let Err(detail) = check(overhead, extra, remedy) else { return Ok(()) };
        // Otherwise a session could never acknowledge its results.
        let key = ClientKey::new(txn.session, fingerprint);
        let freed = tree.results.bytes_in(key, self.request_ids.acknowledged(key), fingerprint.id.acknowledged_through);
        if freed >= stored_results::memory_of(&reply::encode(&reply(request.zxid, txn))) {
            return Ok(());
        }
        Err(Error::new(Code::QuotaExceeded, detail))
    }
}

/// Describes the refusal if the overhead exceeds its limit by more than `tolerated` bytes.
fn check(TenantOverhead { bytes, limit }: TenantOverhead, tolerated: u64, remedy: &str) -> Result<(), String> {
    let Some(limit) = limit.filter(|limit| bytes.saturating_sub(tolerated) > *limit) else { return Ok(()) };
    Err(format!(
        "the limits of the tenant allow {limit} bytes of overhead (znodes, names, ACLs, sessions and their stored \
         results), not {bytes}: {remedy}; the operators of this service can also raise the limit `bytes`"
    ))
}
