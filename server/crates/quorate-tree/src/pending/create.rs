//! Preparation of creates.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::Write;

use bytes::Bytes;
use quorate_types::limits::{EPHEMERALS_PER_SESSION_MAX, PATH_BYTES_MAX};
use quorate_types::txn::{self, RequestKind};
use quorate_types::{Acl, AclEntry, Code, CreateMode, Error, NodeKind, Path, Perms, SubtreeEntry, TxnOp, path};

use super::overlay::ZnodeState;
use super::preparation::Preparation;
use super::quota_access::QuotaChange;
use crate::quotas::Usage;
use crate::znode;

/// Length of a sequence number.
const DIGITS: usize = 10;

/// Higher digits in a name do not raise a counter, which could soon need an eleventh digit and break the order.
const COPIED_NUMBER_MAX: u64 = 8_999_999_999;

pub(super) struct Create<'a> {
    pub(super) path: &'a Path,
    pub(super) data: Option<&'a Bytes>,
    pub(super) acl: &'a [AclEntry],
    pub(super) mode: CreateMode,
    pub(super) parents: bool,
    pub(super) kind: RequestKind,
}

impl Preparation<'_> {
    pub(super) fn create(&mut self, create: &Create<'_>) -> Result<(), Error> {
        let path = create.path.as_str();
        if create.mode.is_ephemeral() && !self.session.is_some() {
            return Err(Error::at(Code::SessionRequired, path, "an ephemeral znode needs a session"));
        }
        if !create.mode.is_sequential() {
            check_not_prefix(create.path)?;
        }
        let instructions =
            [SubtreeEntry::Default, SubtreeEntry::Inherit, SubtreeEntry::Numbered, SubtreeEntry::Emptied];
        let acl = self.normalize_without(&instructions, create.acl)?;
        let find = |instruction: SubtreeEntry| {
            Some((instruction, create.acl.iter().find(|entry| instruction.is(entry))?.perms))
        };
        let inheritance = SubtreeEntry::INHERITING.into_iter().find_map(find);
        // `/` and the roots of tenants count as their own parents, so creating one fails with `NODE_EXISTS` or
        // `NO_AUTH`.
        let is_root = !create.mode.is_sequential() && self.tree.tenants().is_root(path);
        let parent = if is_root { path } else { path::parent(path).unwrap_or(path) };
        if self.znode(parent).is_none() {
            match (create.parents, create.kind) {
                (true, RequestKind::Single | RequestKind::DeleteTree) => {
                    let instruction = inheritance.map_or(SubtreeEntry::Inherit, |(instruction, _)| instruction);
                    self.create_ancestors(parent, &acl, instruction)?;
                }
                (true, RequestKind::Multi) => {
                    let detail = "a multi does not create missing parents: add a create for each";
                    return Err(Error::at(Code::BadArguments, path, detail));
                }
                (false, _) => {
                    let detail = format!("its parent {parent} does not exist");
                    return Err(Error::at(Code::NoParent, path, detail));
                }
            }
        }
        let acl =
            inheritance.and_then(|(instruction, perms)| self.inherited(parent, instruction, perms)).unwrap_or(acl);
        self.create_one(parent, path, create.mode, create.data.cloned(), acl)?;
        let [is_numbered, is_emptied] = SubtreeEntry::FOR_COPIES.map(|instruction| instruction.is_in(create.acl));
        if !is_numbered && !is_emptied {
            return Ok(());
        }
        let Some(TxnOp::Create { path, parent_creations, copied_creations, .. }) = self.ops.last_mut() else {
            unreachable!("the create has added its operation");
        };
        let next = if is_numbered { sequence_number(path).map_or(0, |number| number + 1) } else { 0 };
        // Unless a counter is raised, this is an ordinary create.
        *copied_creations = (is_emptied || next > *parent_creations).then_some(is_emptied.into());
        *parent_creations = next.max(*parent_creations);
        let path = path.clone();
        self.raise_creations(parent, next)?;
        self.raise_creations(&path, is_emptied.into())
    }

    fn raise_creations(&mut self, path: &str, creations: u64) -> Result<(), Error> {
        let mut state = self.existing(path)?;
        state.creations = creations.max(state.creations);
        state.stat.cversion = znode::cversion(state.creations, state.stat.num_children);
        self.set(path, Some(state));
        Ok(())
    }

    /// Creates `lowest` after its missing ancestors, each with all checks of a create.
    fn create_ancestors(&mut self, lowest: &str, acl: &Acl, instruction: SubtreeEntry) -> Result<(), Error> {
        let mut missing = Vec::new();
        let mut next = Some(lowest);
        while let Some(path) = next.filter(|path| self.znode(path).is_none()) {
            missing.push(path);
            next = path::parent(path);
        }
        let inherited = next.and_then(|existing| self.inherited(existing, instruction, Perms::ALL));
        let acl = inherited.as_ref().unwrap_or(acl);
        for ancestor in missing.into_iter().rev() {
            let parent = path::parent(ancestor).expect("the root is never missing");
            self.create_one(parent, ancestor, CreateMode::Persistent, None, acl.clone())?;
        }
        Ok(())
    }

    pub(super) fn create_one(
        &mut self,
        parent_path: &str,
        requested_path: &str,
        mode: CreateMode,
        data: Option<Bytes>,
        acl: Acl,
    ) -> Result<(), Error> {
        let mut parent = self.existing(parent_path)?;
        self.check_permission(parent_path, &parent, Perms::CREATE)?;
        let path = full_path(requested_path, mode, parent.creations, self.policy.limits.path_bytes)?;
        // The digits of a sequential create can lead out of the tenant: `/tenants/a` becomes `/tenants/a0000000001`.
        self.tree.check_tenant(&path, self.caller)?;
        self.check_quota_access(&path, if acl.is_open() { QuotaChange::Data } else { QuotaChange::Acl })?;
        if self.znode(&path).is_some() {
            return Err(Error::at(Code::NodeExists, path, "the znode exists already"));
        }
        if parent.kind.owner().is_some() {
            let detail = format!("{parent_path} is ephemeral and cannot have children");
            return Err(Error::at(Code::NoChildrenForEphemerals, path, detail));
        }
        let kind = mode.kind(self.session);
        if kind.owner().is_some() {
            self.check_session_tenant(&path)?;
            self.check_ephemeral_limit(&path)?;
        }
        self.check_quota(&path, Usage { znodes: 1, bytes: data.as_ref().map_or(0, |data| data.len() as i64) })?;

        let stat = txn::initial_stat(self.zxid, self.time_ms, data.as_ref(), kind);
        self.set_within_overhead(&path, ZnodeState { stat, creations: 0, kind, acl: acl.clone() })?;
        if let NodeKind::Ephemeral(session) = kind {
            self.overlay.add_ephemeral(self.zxid, self.tree, session, &path);
        }
        parent.creations += 1;
        parent.stat.num_children += 1;
        parent.stat.pzxid = self.zxid;
        parent.stat.cversion = znode::cversion(parent.creations, parent.stat.num_children);
        let parent_creations = parent.creations;
        let parent_acl = parent.acl.clone();
        self.set(parent_path, Some(parent));
        self.ops.push(TxnOp::Create { path, data, acl, kind, parent_creations, parent_acl, copied_creations: None });
        Ok(())
    }

    fn check_ephemeral_limit(&self, path: &str) -> Result<(), Error> {
        let count = self.overlay.ephemeral_count(self.tree, self.session) as usize;
        // Closing the session needs the paths of all its ephemerals in memory. So the maximum is lower for a path of
        // more than `PATH_BYTES_MAX`, which clients of the ZooKeeper API can create.
        let max = EPHEMERALS_PER_SESSION_MAX as usize * PATH_BYTES_MAX / path.len().max(PATH_BYTES_MAX);
        if count < max {
            return Ok(());
        }
        let detail = format!("the session owns {count} ephemerals; the maximum for a path of this length is {max}");
        Err(Error::at(Code::QuotaExceeded, path, detail))
    }
}

/// Rejects a path that is valid only as the prefix of a sequential path.
fn check_not_prefix(path: &Path) -> Result<(), Error> {
    if path.is_root() || !matches!(path.name(), "" | "." | "..") {
        return Ok(());
    }
    let detail = "the last name of the path must not be empty, `.` or `..`, except in a sequential create";
    Err(Error::at(Code::InvalidPath, path.as_str(), detail))
}

fn sequence_number(path: &str) -> Option<u64> {
    let digits = path.as_bytes().last_chunk::<DIGITS>().filter(|digits| digits.iter().all(u8::is_ascii_digit))?;
    let number = digits.iter().fold(0, |number, digit| number * 10 + u64::from(digit - b'0'));
    (number <= COPIED_NUMBER_MAX).then_some(number)
}

/// The path, with the number of earlier creations as its suffix if the mode is sequential.
fn full_path(requested_path: &str, mode: CreateMode, creations: u64, bytes_max: usize) -> Result<String, Error> {
    let mut path = String::with_capacity(requested_path.len() + if mode.is_sequential() { DIGITS } else { 0 });
    path.push_str(requested_path);
    if mode.is_sequential() {
        write!(path, "{creations:010}").expect("writing to a string does not fail");
    }
    if path.len() > bytes_max {
        let detail = format!("the path with its suffix has {} bytes; the maximum is {bytes_max}", path.len());
        return Err(Error::at(Code::InvalidPath, path, detail));
    }
    Ok(path)
}
