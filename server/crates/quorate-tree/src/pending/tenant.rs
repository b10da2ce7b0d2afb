//! Preparation of changes of tenants, and of the deletion of their znodes.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::limits::TENANTS_MAX;
use quorate_types::tenant::TENANTS;
use quorate_types::txn::RequestKind;
use quorate_types::{
    Acl, Author, Caller, Code, CreateMode, Error, NodeKind, Path, Precondition, TenantChange, TenantId, TenantLimits,
    TenantName, TenantState, TxnOp, Zxid, path,
};

use super::preparation::Preparation;
use super::{Decision, Pending, PrepareRequest, Prepared};
use crate::children::ChildCursor;
use crate::tenants::{
    ALL, CHECKPOINT, REVOCATION, RecordData, TOKENS_EXPIRE_MS, revocation_text, seconds_of, unknown_tenant,
};
use crate::znode::ZnodeId;
use crate::{TenantRecord, Tree, reserved};

/// Maximum number of znodes that one txn deletes for a deleted tenant: applying such a txn takes some milliseconds.
const DELETED_PER_TXN: usize = 1_000;

/// Encoded length of the deletes in one txn, after which no more are added.
const DELETED_BYTES_PER_TXN: usize = 1024 * 1024;

/// Maximum number of revocations below one znode of the registry, which is the record of a tenant or [`ALL`].
const REVOCATIONS_MAX: u32 = 10_000;

/// The part of a subtree that [`Preparation::delete_leaves_first`] deletes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum DeletedPart {
    /// The top znode and its descendants.
    All,
    Descendants,
}

impl Preparation<'_> {
    /// Prepares a change of a tenant. `self.caller` is the server, because the scopes of the client were checked, and
    /// the client needs no permissions on the znodes of the registry.
    pub(super) fn change_tenant(&mut self, change: &TenantChange) -> Result<(), Error> {
        match change {
            TenantChange::Create { name, limits, adopt } => self.create_tenant(name, **limits, *adopt),
            TenantChange::Update { name, limits, suspended, if_mzxid } => {
                if *suspended == Some(false) {
                    self.tree.check_not_restoring(name.root())?;
                }
                let RecordData { id, state, limits: present } = self.record_of(name, *if_mzxid)?;
                let is_resumed = state == TenantState::Suspended && *suspended == Some(false);
                let id = if is_resumed && self.tree.tenants().is_shared(id) { TenantId(self.zxid) } else { id };
                let state = match suspended {
                    None => state,
                    Some(true) => TenantState::Suspended,
                    Some(false) => TenantState::Active,
                };
                self.set_record(name, RecordData { id, state, limits: limits.as_deref().copied().unwrap_or(present) })
            }
            TenantChange::Delete { name } => {
                self.tree.check_not_restoring(name.root())?;
                let record = self.record_of(name, None)?;
                self.set_record(name, RecordData { state: TenantState::Deleting, ..record })
            }
            TenantChange::Revoke { tenant: None, subject: None, .. } => {
                Err(Error::new(Code::BadArguments, "name a tenant, a subject, or both"))
            }
            TenantChange::Revoke { tenant, subject, issued_s } => {
                if let Some(name) = tenant {
                    self.record_of(name, None)?;
                }
                self.revoke(tenant.as_ref(), subject.as_deref(), *issued_s)
            }
        }
    }

    fn create_tenant(&mut self, name: &TenantName, limits: TenantLimits, adopt: bool) -> Result<(), Error> {
        if name.as_str().starts_with(REVOCATION) {
            // A restore of the whole state would take the tenant's record for a revocation.
            let detail = format!("the name of a tenant cannot begin with {REVOCATION}: choose another name");
            return Err(Error::new(Code::BadArguments, detail));
        }
        let exists = |detail: &str| Err(Error::new(Code::NodeExists, detail));
        let previous = self.tree.tenants().get(name).map(|record| record.state);
        match previous {
            Some(TenantState::Active | TenantState::Suspended) => return exists("the tenant exists already"),
            Some(TenantState::Deleting) => return exists("a tenant of this name is being deleted: try again later"),
            Some(TenantState::Deleted) => {}
            None if self.tree.tenants().count() >= TENANTS_MAX => {
                let detail = format!("there are {TENANTS_MAX} tenants, the maximum; deleted ones count for 8 days");
                return Err(Error::new(Code::TooMany, detail));
            }
            None => {}
        }
        self.create_if_missing(TENANTS, &Acl::OPEN)?;
        match self.znode(name.root()) {
            Some(_) if !adopt => {
                return exists(
                    "there are znodes at the root of the new tenant: delete them, or let the tenant adopt them",
                );
            }
            Some(root) if root.kind != NodeKind::Persistent => {
                return exists("the znode at the root is not persistent, so the new tenant cannot adopt it");
            }
            Some(_) => {}
            None => self.create_internal(name.root(), CreateMode::Persistent, None, Acl::OPEN)?,
        }
        let record = RecordData { id: TenantId(self.zxid), state: TenantState::Active, limits };
        if previous.is_some() {
            // Tokens for the earlier tenant of this name may still be valid.
            self.revoke(Some(name), None, None)?;
            return self.set_record(name, record);
        }
        self.create_if_missing(reserved::TENANT_REGISTRY, &Acl::new(Vec::new()))?;
        let path = record_path(name.as_str());
        self.create_internal(&path, CreateMode::Persistent, Some(record.to_bytes()), Acl::new(Vec::new()))
    }

    /// The record of a tenant that was not deleted.
    fn record_of(&self, name: &TenantName, if_mzxid: Option<Zxid>) -> Result<RecordData, Error> {
        let is_deleted = |state| matches!(state, TenantState::Deleting | TenantState::Deleted);
        let record = self.tree.tenants().get(name).filter(|record| !is_deleted(record.state));
        let record = record.ok_or_else(|| unknown_tenant(name))?;
        if let Some(expected) = if_mzxid.filter(|expected| *expected != record.mzxid) {
            let detail = format!("expected mzxid {expected}, found {}: read the tenant again", record.mzxid);
            return Err(Error::new(Code::BadVersion, detail));
        }
        Ok(RecordData { id: record.id, state: record.state, limits: record.limits })
    }

    pub(super) fn set_record(&mut self, name: &TenantName, record: RecordData) -> Result<(), Error> {
        let path = Path::new(record_path(name.as_str())).expect("names of tenants are valid in paths");
        self.set_data(&path, Some(&record.to_bytes()), Precondition::None, None, RequestKind::Single)
    }

    /// Adds a revocation of all tokens that were issued until this txn, or only of those of `subject`.
    fn revoke(
        &mut self,
        tenant: Option<&TenantName>,
        subject: Option<&str>,
        issued_s: Option<u64>,
    ) -> Result<(), Error> {
        let mut until_s = seconds_of(self.time_ms).max(issued_s.unwrap_or_default());
        self.create_if_missing(reserved::TENANT_REGISTRY, &Acl::new(Vec::new()))?;
        let record = record_path(tenant.map_or(ALL, TenantName::as_str));
        self.create_if_missing(&record, &Acl::new(Vec::new()))?;
        if subject.is_none() {
            // The new revocation includes the earlier ones. If their deletes do not all fit into this txn, some stay.
            self.delete_leaves_first(&record, DeletedPart::Descendants)?;
            until_s = self.tree.tenants().revoked_in(tenant).map(|revoked| revoked.until_s).fold(until_s, u64::max);
        }
        let checkpoints = u32::from(self.znode(&path::join(&record, CHECKPOINT)).is_some());
        if self.existing(&record)?.stat.num_children - checkpoints >= REVOCATIONS_MAX {
            let detail = format!(
                "there are {REVOCATIONS_MAX} revocations, the maximum: revoke all tokens of the tenant, or wait until \
                 the oldest revocation has expired: after 8 days, or a year if an issuer allows long-lived tokens"
            );
            return Err(Error::new(Code::TooMany, detail));
        }
        let path = path::join(&record, REVOCATION);
        let mode = CreateMode::TtlSequential { ttl_ms: TOKENS_EXPIRE_MS };
        self.create_internal(&path, mode, Some(revocation_text(until_s, subject)), Acl::new(Vec::new()))
    }

    pub(super) fn create_if_missing(&mut self, path: &str, acl: &Acl) -> Result<(), Error> {
        match self.znode(path) {
            Some(_) => Ok(()),
            None => self.create_internal(path, CreateMode::Persistent, None, acl.clone()),
        }
    }

    pub(super) fn create_internal(
        &mut self,
        path: &str,
        mode: CreateMode,
        data: Option<Bytes>,
        acl: Acl,
    ) -> Result<(), Error> {
        let parent = path::parent(path).expect("the server does not create the root");
        self.create_one(parent, path, mode, data, acl)
    }

    /// Deletes as many znodes of a tenant as fit into one txn, children before parents. The txn that deletes the
    /// tenant's root also sets the state [`TenantState::Deleted`].
    fn empty_tenant(&mut self, TenantRecord { name, id, limits, .. }: &TenantRecord) -> Result<(), Error> {
        if !self.delete_leaves_first(name.root(), DeletedPart::All)? {
            return Ok(());
        }
        self.set_record(name, RecordData { id: *id, state: TenantState::Deleted, limits: *limits })
    }

    /// Deletes the record of a deleted tenant, whose tokens have all expired, with its revocations.
    fn forget_tenant(&mut self, name: &TenantName) -> Result<(), Error> {
        if !self.delete_leaves_first(&record_path(name.as_str()), DeletedPart::All)? {
            return Ok(());
        }
        // This write gives the registry the mzxid of the txn that deletes the record. `Tree::visible_since` needs it to
        // find out since when watches may see the znodes that belonged to the tenant.
        let registry = Path::new(reserved::TENANT_REGISTRY).expect("the path of the registry is valid");
        self.set_data(&registry, None, Precondition::None, None, RequestKind::Single)
    }

    /// Deletes as much of this part of the subtree at `top` as fits into one txn, children before parents. Returns
    /// whether the whole part is deleted.
    pub(super) fn delete_leaves_first(&mut self, top: &str, part: DeletedPart) -> Result<bool, Error> {
        let mut bytes = 0;
        let mut open: Vec<(ZnodeId, String, ChildCursor)> = Vec::new();
        open.extend(self.tree.lookup(top).map(|id| (id, String::from(top), ChildCursor::default())));
        while let Some((id, path, position)) = open.last_mut() {
            let tree = self.tree;
            if let Some(child) = tree.slab[*id].children().and_then(|children| children.next(position)) {
                let path = path::join(path, tree.slab[child].name_str());
                open.push((child, path, ChildCursor::default()));
                continue;
            }
            if part == DeletedPart::Descendants && path.as_str() == top {
                break;
            }
            if self.ops.len() >= DELETED_PER_TXN || bytes >= DELETED_BYTES_PER_TXN {
                return Ok(false);
            }
            // A pending txn may delete this znode, for example because it closes the session of an ephemeral.
            if self.znode(path).is_some() {
                self.delete_any(path, Precondition::None)?;
                bytes += self.ops.last().map_or(0, TxnOp::encoded_len);
            }
            open.pop();
        }
        Ok(true)
    }
}

impl Pending {
    /// Decides a change of a tenant with the permissions of the server.
    pub(super) fn decide_tenant(
        &mut self,
        tree: &Tree,
        request: &PrepareRequest<'_>,
        time_ms: i64,
        change: &TenantChange,
    ) -> Result<Decision, Error> {
        let request = PrepareRequest { caller: &Caller::server(), ..*request };
        let mut preparation = Preparation::new(&mut self.overlay, tree, &request, time_ms, self.policy);
        preparation.change_tenant(change)?;
        Ok(preparation.into_decision(RequestKind::Single))
    }

    /// Prepares the next step of deleting tenants. `None` if there is nothing to do, or if pending txns must be applied
    /// first.
    pub fn prepare_tenant_cleanup(&mut self, tree: &Tree, zxid: Zxid, wall_ms: i64) -> Option<Prepared> {
        if self.is_cleaning_up() || self.is_blocked() {
            return None;
        }
        let later = tree.cleanups(wall_ms).find(|record| Some(&record.name) > self.last_cleaned.as_ref());
        let record = later.or_else(|| tree.cleanups(wall_ms).next())?;
        self.last_cleaned = Some(record.name.clone());
        let prepared =
            self.prepare_changes(tree, zxid, wall_ms, Author::Server, RequestKind::DeleteTree, |preparation| {
                match record.state {
                    TenantState::Deleting => preparation.empty_tenant(record),
                    _ => preparation.forget_tenant(&record.name),
                }
            });
        if matches!(prepared, Prepared::Txn(_)) {
            self.tenant_cleanup = Some(zxid);
        }
        Some(prepared)
    }

    /// Whether a step of deleting tenants, or of extending revocations, is pending.
    #[must_use]
    pub fn is_cleaning_up(&self) -> bool {
        self.tenant_cleanup.is_some()
    }
}

impl Tree {
    /// Whether the leader has to delete znodes of deleted tenants.
    #[must_use]
    pub fn has_tenant_cleanup(&self, wall_ms: i64) -> bool {
        self.cleanups(wall_ms).next().is_some()
    }

    fn cleanups(&self, wall_ms: i64) -> impl Iterator<Item = &TenantRecord> {
        self.tenants().iter().filter(move |record| match record.state {
            TenantState::Active | TenantState::Suspended => false,
            TenantState::Deleting => true,
            TenantState::Deleted => wall_ms.saturating_sub(record.mtime_ms) > TOKENS_EXPIRE_MS as i64,
        })
    }
}

pub(super) fn record_path(name: &str) -> String {
    path::join(reserved::TENANT_REGISTRY, name)
}
