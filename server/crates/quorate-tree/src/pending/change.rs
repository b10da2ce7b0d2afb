//! Preparation of `SetData`, `SetAcl` and `Check`.

use alloc::format;
use alloc::string::String;

use bytes::Bytes;
use quorate_types::txn::RequestKind;
use quorate_types::{Acl, AclEntry, Code, CreateMode, Error, Path, Perms, Precondition, Scopes, SubtreeEntry, TxnOp};

use super::create::Create;
use super::overlay::ZnodeState;
use super::preparation::{self, Preparation};
use super::quota_access::QuotaChange;
use crate::quotas::Usage;
use crate::{acl, describe_grant, reserved, znode};

impl Preparation<'_> {
    /// Sets the data. If the znode is missing and `create` has an ACL, creates it with that ACL.
    pub(super) fn set_data(
        &mut self,
        path: &Path,
        data: Option<&Bytes>,
        precondition: Precondition,
        create: Option<&[AclEntry]>,
        kind: RequestKind,
    ) -> Result<(), Error> {
        let path_str = path.as_str();
        let mut state = match (self.znode(path_str), create) {
            (Some(state), _) => state,
            (None, Some(acl)) => {
                return self.create(&Create { path, data, acl, mode: CreateMode::Persistent, parents: false, kind });
            }
            (None, None) => return Err(Error::at(Code::NoNode, path_str, "there is no such znode")),
        };
        self.check_permission(path_str, &state, Perms::WRITE)?;
        self.check_quota_access(path_str, QuotaChange::Data)?;
        let data_length = data.map_or(0, |data| data.len() as u32);
        let growth = Usage { znodes: 0, bytes: i64::from(data_length) - i64::from(state.stat.data_length) };
        self.check_quota(path_str, growth)?;
        preparation::check_precondition(path_str, precondition, state.stat.version, state.stat.mzxid)?;
        state.stat.version = reserved::next_data_version(path_str, state.stat.version);
        state.stat.mzxid = self.zxid;
        state.stat.mtime_ms = self.time_ms;
        state.stat.data_length = data_length;
        let stat = state.stat;
        let acl = state.acl.clone();
        self.set(path_str, Some(state));
        self.ops.push(TxnOp::SetData { path: String::from(path_str), data: data.cloned(), stat, acl });
        Ok(())
    }

    pub(super) fn set_acl(
        &mut self,
        path: &str,
        entries: &[AclEntry],
        precondition: Precondition,
        kind: RequestKind,
    ) -> Result<(), Error> {
        let acl = self.normalize_without(&[SubtreeEntry::Unchanged], entries)?;
        let state = self.existing(path)?;
        self.check_permission(path, &state, Perms::ADMIN)?;
        self.check_shared_acl(path)?;
        self.check_quota_access(path, QuotaChange::Acl)?;
        preparation::check_precondition(path, precondition, state.stat.aversion, state.stat.mzxid)?;
        if acl.protects_subtree() && state.stat.num_children > 0 && !SubtreeEntry::Unchanged.is_in(entries) {
            self.protect_descendants(path, &acl, kind)?;
        }
        // The last operation of the txn determines the reply.
        self.replace_acl(path, state, acl)
    }

    /// The ACLs of these znodes decide who may restore a backup or set a quota, so they belong to the operators.
    fn check_shared_acl(&self, path: &str) -> Result<(), Error> {
        let is_shared = ["/", reserved::ZOOKEEPER, reserved::QUOTA].contains(&path);
        if !is_shared || self.caller.scopes.contains(Scopes::CLUSTER_ADMIN) || acl::is_super(self.caller) {
            return Ok(());
        }
        let mut detail = String::from("this ACL concerns all callers, so changing it needs the scope cluster:admin");
        if let Some(grant) = describe_grant(&self.caller.identities, Scopes::CLUSTER_ADMIN) {
            detail = format!("{detail}; an operator can add {grant}");
        }
        Err(Error::at(Code::NoAuth, path, detail))
    }

    pub(super) fn replace_acl(&mut self, path: &str, mut state: ZnodeState, acl: Acl) -> Result<(), Error> {
        state.stat.aversion = znode::next_version(state.stat.aversion);
        state.acl = acl.clone();
        let stat = state.stat;
        self.set_within_overhead(path, state)?;
        self.ops.push(TxnOp::SetAcl { path: String::from(path), acl, stat });
        Ok(())
    }

    pub(super) fn check(&mut self, path: &str, precondition: Precondition) -> Result<(), Error> {
        match (self.znode(path), precondition) {
            (None, Precondition::NotExists) => {}
            (None, _) => return Err(Error::at(Code::NoNode, path, "there is no such znode")),
            (Some(state), _) => {
                self.check_permission(path, &state, Perms::READ)?;
                preparation::check_precondition(path, precondition, state.stat.version, state.stat.mzxid)?;
            }
        }
        self.ops.push(TxnOp::Check);
        Ok(())
    }
}
