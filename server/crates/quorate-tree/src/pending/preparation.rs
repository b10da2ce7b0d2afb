//! `Preparation`: turns a request into the operations of a txn, after checks of arguments, permissions, quotas and
//! preconditions.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use quorate_types::limits::{TTL_MS_MAX, WriteLimits};
use quorate_types::txn::RequestKind;
use quorate_types::{
    Caller, Code, CreateMode, Error, Perms, Precondition, Reply, SessionId, TenantId, TxnBody, TxnOp, WriteOp, Zxid,
};
use smallvec::SmallVec;

use super::overlay::{Overlay, ZnodeState};
use super::{Decision, PrepareRequest};
use crate::Tree;
use crate::acl::{self, is_super};
use crate::quotas::{QuotaLimits, Usage};
use crate::tenants::{self, unknown_tenant};

/// The settings of the leader for all requests.
#[derive(Clone, Copy, Debug)]
#[cfg_attr(test, derive(PartialEq))]
pub(super) struct Policy {
    pub(super) enforces_quotas: bool,
    pub(super) limits: WriteLimits,
}

/// The request's context, the state that it reads and changes, and its operations so far.
pub(super) struct Preparation<'a> {
    pub(super) overlay: &'a mut Overlay,
    pub(super) tree: &'a Tree,
    pub(super) caller: &'a Caller,
    pub(super) session: SessionId,
    pub(super) zxid: Zxid,
    pub(super) time_ms: i64,
    pub(super) policy: Policy,
    pub(super) ops: SmallVec<[TxnOp; 1]>,
    /// Number of znodes that the checks of quotas have visited.
    pub(super) quota_visits: usize,
}

impl<'a> Preparation<'a> {
    pub(super) fn new(
        overlay: &'a mut Overlay,
        tree: &'a Tree,
        request: &PrepareRequest<'a>,
        time_ms: i64,
        policy: Policy,
    ) -> Preparation<'a> {
        let PrepareRequest { caller, session, zxid, .. } = *request;
        Preparation { overlay, tree, caller, session, zxid, time_ms, policy, ops: SmallVec::new(), quota_visits: 0 }
    }

    /// Prepares one operation whose arguments were checked.
    pub(super) fn write(&mut self, op: &WriteOp, kind: RequestKind) -> Result<(), Error> {
        self.tree.check_tenant(op.path().as_str(), self.caller)?;
        self.tree.check_not_restoring(op.path().as_str())?;
        check_not_registry(op.path().as_str())?;
        match op {
            WriteOp::Create { path, data, acl, mode, parents } => self.create(&super::create::Create {
                path,
                data: data.as_ref(),
                acl,
                mode: *mode,
                parents: *parents,
                kind,
            }),
            WriteOp::Delete { path, precondition } => self.delete(path.as_str(), *precondition),
            WriteOp::SetData { path, data, precondition, create } => {
                self.set_data(path, data.as_ref(), *precondition, create.as_deref(), kind)
            }
            WriteOp::SetAcl { path, acl, precondition } => self.set_acl(path.as_str(), acl, *precondition, kind),
            WriteOp::Check { path, precondition } => self.check(path.as_str(), *precondition),
        }
    }

    /// The operations as a txn, or as an answer if they change nothing.
    pub(super) fn into_decision(self, kind: RequestKind) -> Decision {
        if !self.ops.iter().all(|op| matches!(op, TxnOp::Check)) {
            return Decision::Body(TxnBody::Ops { kind, ops: self.ops });
        }
        Decision::Answer(Ok(match kind {
            RequestKind::Single => Reply::Checked,
            RequestKind::Multi => Reply::Multi(self.ops.iter().map(|_| Ok(Reply::Checked)).collect::<Vec<_>>()),
            RequestKind::DeleteTree => Reply::TreeDeleted { count: 0 },
        }))
    }

    pub(super) fn znode(&self, path: &str) -> Option<ZnodeState> {
        self.overlay.znode(self.tree, path)
    }

    pub(super) fn existing(&self, path: &str) -> Result<ZnodeState, Error> {
        self.znode(path).ok_or_else(|| Error::at(Code::NoNode, path, "there is no such znode"))
    }

    pub(super) fn set(&mut self, path: &str, state: Option<ZnodeState>) {
        self.overlay.set(self.zxid, self.tree, path, state);
    }

    /// Checks a change of the znode at `path` against the limits of its tenant, and against its quota. If several
    /// quotas cover the znode, only the nearest is checked.
    pub(super) fn check_quota(&self, path: &str, change: Usage) -> Result<(), Error> {
        self.check_tenant_limits(path, change)?;
        if !self.policy.enforces_quotas {
            return Ok(());
        }
        let Some((top, quota)) = self.tree.quotas.covering(path).next() else { return Ok(()) };
        let Some(limit) = quota.hard.exceeded_by(quota.usage + self.overlay.usage(top) + change, change) else {
            return Ok(());
        };
        let is_shared = self.caller.tenant.as_ref().is_some_and(|tenant| !tenant.contains(top));
        let detail = match is_shared {
            // The limits and the usage of a shared quota concern other tenants, too.
            true => String::from("a quota that the tenants share is used up: ask the operators of this service"),
            false => format!("the quota of {top} allows {limit}"),
        };
        Err(Error::at(Code::QuotaExceeded, path, detail))
    }

    pub(super) fn check_permission(&self, path: &str, state: &ZnodeState, wanted: Perms) -> Result<(), Error> {
        if acl::permits(&state.acl, self.caller, wanted) {
            return Ok(());
        }
        // `quorate import` relies on these words, because it may not read the mark that another caller's import has set.
        let mut entries = state.acl.restricted().into_iter().flatten();
        let is_marked = entries.any(|entry| entry.scheme == "digest" && entry.id.starts_with("unfinished-import:"));
        let note = if is_marked && state.stat.aversion == 0 { ", and its import is unfinished" } else { "" };
        Err(Error::at(Code::NoAuth, path, format!("the ACL of {path} does not grant you {}{note}", name_of(wanted))))
    }
}

fn name_of(wanted: Perms) -> &'static str {
    match wanted {
        Perms::READ => "READ",
        Perms::WRITE => "WRITE",
        Perms::CREATE => "CREATE",
        Perms::DELETE => "DELETE",
        Perms::ADMIN => "ADMIN",
        _ => "the needed permission",
    }
}

/// Rejects changes of the registry of tenants.
pub(super) fn check_not_registry(path: &str) -> Result<(), Error> {
    if !tenants::is_registry(path) {
        return Ok(());
    }
    Err(Error::at(
        Code::BadArguments,
        path,
        "this znode belongs to the registry of tenants: change it with `quorate tenant` or the API for tenants",
    ))
}

/// Checks that do not depend on the state.
pub(super) fn check_arguments(op: &WriteOp, limits: &WriteLimits) -> Result<(), Error> {
    let path = op.path().as_str();
    let refuse = |code, detail: String| Err(Error::at(code, path, detail));
    match op {
        WriteOp::Create { data, mode, .. } => {
            if let CreateMode::Ttl { ttl_ms } | CreateMode::TtlSequential { ttl_ms } = mode
                && !(1..=TTL_MS_MAX).contains(ttl_ms)
            {
                let detail = format!("the time to live must be 1 to {TTL_MS_MAX} ms, not {ttl_ms}");
                return refuse(Code::BadArguments, detail);
            }
            check_data(path, data.as_ref().map_or(0, |data| data.len()), limits.data_bytes)
        }
        WriteOp::SetData { data, precondition, create, .. } => {
            if create.is_some() && *precondition != Precondition::None {
                let detail = "upsert cannot have a precondition: send only one of them".to_string();
                return refuse(Code::BadArguments, detail);
            }
            check_precondition_kind(path, *precondition)?;
            check_data(path, data.as_ref().map_or(0, |data| data.len()), limits.data_bytes)
        }
        WriteOp::Delete { precondition, .. } | WriteOp::SetAcl { precondition, .. } => {
            check_precondition_kind(path, *precondition)
        }
        WriteOp::Check { .. } => Ok(()),
    }
}

fn check_data(path: &str, bytes: usize, max: usize) -> Result<(), Error> {
    if bytes <= max {
        return Ok(());
    }
    let detail = format!("the data has {bytes} bytes; the maximum is {max}");
    Err(Error::at(Code::TooLarge, path, detail))
}

fn check_precondition_kind(path: &str, precondition: Precondition) -> Result<(), Error> {
    match precondition {
        Precondition::None | Precondition::Version(_) | Precondition::Mzxid(_) => Ok(()),
        Precondition::NotExists => {
            Err(Error::at(Code::BadArguments, path, "only a check can require that the znode does not exist"))
        }
    }
}

/// Checks a precondition on an existing znode. `version` is the version of the data or, for `SetAcl`, of the ACL.
pub(super) fn check_precondition(path: &str, wanted: Precondition, version: i32, mzxid: Zxid) -> Result<(), Error> {
    let (wanted, found) = match wanted {
        Precondition::Version(wanted) if wanted != version => (format!("version {wanted}"), format!("{version}")),
        Precondition::Mzxid(wanted) if wanted != mzxid => (format!("mzxid {wanted}"), format!("{mzxid}")),
        Precondition::NotExists => return Err(Error::at(Code::NodeExists, path, "the znode exists")),
        Precondition::None | Precondition::Version(_) | Precondition::Mzxid(_) => return Ok(()),
    };
    Err(Error::at(Code::BadVersion, path, format!("expected {wanted}, found {found}")))
}

/// Requests in tenants: the tenant of a session, the limits of a tenant, and the boundary between tenants.
impl Preparation<'_> {
    /// The tenant of a session that the caller opens or binds.
    pub(super) fn tenant_for_session(&self) -> Result<TenantId, Error> {
        let Some(name) = &self.caller.tenant else { return Ok(TenantId::NONE) };
        let record = self.tree.tenants().get(name).ok_or_else(|| unknown_tenant(name))?;
        let open = self.overlay.sessions_of(self.tree, record.id);
        let Some(max) = record.limits.sessions else {
            return self.check_session_overhead(record, open).map(|()| record.id);
        };
        if open < max {
            return Ok(record.id);
        }
        let detail = format!("the tenant has {open} open sessions; its limit is {max}; close a session first");
        Err(Error::new(Code::QuotaExceeded, detail))
    }

    /// Binds the session to the caller's tenant.
    pub(super) fn bind_session(&mut self) -> Result<Decision, Error> {
        let id = self.session;
        let tenant = self.tree.tenant_of(self.caller).unwrap_or_default();
        let session = if tenant.is_some() { self.tree.session(id) } else { None };
        let Some(session) = session else {
            return Err(Error::new(Code::BadArguments, "only a caller with a tenant can bind an open session"));
        };
        let timeout_ms = session.timeout_ms;
        let bound_to = self.overlay.session_tenant(self.tree, id);
        if bound_to == tenant {
            return Ok(Decision::Answer(Ok(Reply::Session { id, timeout_ms })));
        }
        if bound_to.is_some() || self.overlay.ephemeral_count(self.tree, id) > 0 {
            return Err(Error::new(Code::AuthFailed, "the session is used outside of this tenant: open another one"));
        }
        self.tenant_for_session()?;
        self.overlay.bind_session(self.zxid, self.tree, id, tenant);
        Ok(Decision::Body(TxnBody::BindSession { id, timeout_ms, tenant }))
    }

    /// Checks that an ephemeral belongs to the same tenant as the session that creates it. Otherwise the end of the
    /// session would show in another tenant.
    pub(super) fn check_session_tenant(&self, path: &str) -> Result<(), Error> {
        let owner = self.tree.tenants().owner_of(path).map_or(TenantId::NONE, |record| record.id);
        if self.overlay.session_tenant(self.tree, self.session) == owner {
            return Ok(());
        }
        let detail = "an ephemeral znode needs a session of its own tenant: open the session there";
        Err(Error::at(Code::BadArguments, path, detail))
    }

    pub(super) fn check_tenant_limits(&self, path: &str, change: Usage) -> Result<(), Error> {
        let Some((root, record)) = self.tree.tenants().owner_with_root(path) else { return Ok(()) };
        let limit = |limit: Option<u64>| limit.map(|limit| i64::try_from(limit).unwrap_or(i64::MAX));
        let limits = QuotaLimits { znodes: limit(record.limits.znodes), bytes: limit(record.limits.bytes) };
        let usage = self.tree.tenant_usages.of(root) + self.overlay.usage(root) + change;
        match limits.exceeded_by(usage, change) {
            None => Ok(()),
            Some(limit) => Err(Error::at(Code::QuotaExceeded, path, format!("the limits of the tenant allow {limit}"))),
        }
    }

    /// Checks that the operations of a multi are in one tenant, or in none. Otherwise gaps between the indexes of a
    /// tenant's events would reveal operations in another tenant. Only super users are checked: others cannot cross the
    /// boundary anyway, and this error could tell them which tenants exist.
    pub(super) fn check_single_tenant(&self, ops: &[WriteOp]) -> Result<(), Error> {
        let owner = |op: &WriteOp| self.tree.tenants().owner_of(op.path().as_str()).map(|record| record.id);
        let Some((first, others)) = ops.split_first() else { return Ok(()) };
        if self.tree.tenants().is_empty() || !is_super(self.caller) || others.iter().all(|op| owner(op) == owner(first))
        {
            return Ok(());
        }
        Err(Error::new(Code::BadArguments, "the operations of a multi must be in one tenant"))
    }
}
