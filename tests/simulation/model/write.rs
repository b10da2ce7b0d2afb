//! Updates. Each operation makes its checks in the same order as ZooKeeper.

use bytes::Bytes;
use quorate_types::{
    AclEntry, Change, ChangeKind, Code, CreateMode, Error, NodeKind, Path, Perms, Precondition, Reply, Stat, WriteOp,
    Zxid, limits, path,
};

use super::access::{QuotaChange, is_subtree_entry, resolve, without};
use super::{Model, ModelZnode, UpdateRequest, error, parent_of};

/// Znodes that always exist.
pub(super) const RESERVED: &[&str] = &["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

struct CreateArguments<'a> {
    path: &'a str,
    data: Option<&'a Bytes>,
    acl: &'a [AclEntry],
    mode: CreateMode,
    parents: bool,
}

impl Model {
    /// Checks that need no state.
    pub(super) fn check_arguments(op: &WriteOp) -> Result<(), Error> {
        match op {
            WriteOp::Create { data, mode, .. } => {
                if let CreateMode::Ttl { ttl_ms } | CreateMode::TtlSequential { ttl_ms } = mode
                    && !(1..=limits::TTL_MS_MAX).contains(ttl_ms)
                {
                    return Err(error(Code::BadArguments));
                }
                check_data(data.as_ref())
            }
            WriteOp::SetData { data, precondition, create, .. } => {
                if create.is_some() && *precondition != Precondition::None {
                    return Err(error(Code::BadArguments));
                }
                check_data(data.as_ref())
            }
            WriteOp::Delete { .. } | WriteOp::SetAcl { .. } | WriteOp::Check { .. } => Ok(()),
        }
    }

    pub(super) fn write_one(
        &mut self,
        op: &WriteOp,
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<Reply, Error> {
        match op {
            WriteOp::Create { path, data, acl, mode, parents } => {
                let path = path.as_str();
                self.create(
                    &CreateArguments { path, data: data.as_ref(), acl, mode: *mode, parents: *parents },
                    request,
                    changes,
                )
            }
            WriteOp::Delete { path, precondition } => self.delete(path.as_str(), *precondition, request, changes),
            WriteOp::SetData { path, data, precondition, create } => {
                let exists = self.znodes.contains_key(path.as_str());
                match create {
                    Some(acl) if !exists && *precondition == Precondition::None => {
                        let path = path.as_str();
                        let mode = CreateMode::Persistent;
                        self.create(
                            &CreateArguments { path, data: data.as_ref(), acl, mode, parents: false },
                            request,
                            changes,
                        )
                    }
                    _ => self.set_data(path.as_str(), data.as_ref(), *precondition, request, changes),
                }
            }
            WriteOp::SetAcl { path, acl, precondition } => self.set_acl(path.as_str(), acl, *precondition, request),
            WriteOp::Check { path, precondition } => self.check(path.as_str(), *precondition, request),
        }
    }

    /// Executes a multi. On failure, the caller undoes the changes made so far.
    pub(super) fn multi(
        &mut self,
        ops: &[WriteOp],
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<Reply, Error> {
        if ops.len() > limits::MULTI_OPS_MAX {
            return Err(error(Code::TooLarge));
        }
        let mut results = Vec::new();
        for (index, op) in ops.iter().enumerate() {
            match Model::check_arguments(op).and_then(|()| self.write_in_multi(op, request, changes)) {
                Ok(reply) => results.push(Ok(reply)),
                Err(failure) => {
                    let mut results: Vec<_> = ops.iter().map(|_| Err(error(Code::NotApplied))).collect();
                    results[index] = Err(failure);
                    return Ok(Reply::Multi(results));
                }
            }
        }
        Ok(Reply::Multi(results))
    }

    /// Executes one operation of a multi. A multi does not create missing parents.
    fn write_in_multi(
        &mut self,
        op: &WriteOp,
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<Reply, Error> {
        let lacks_parents = matches!(op, WriteOp::Create { path, parents: true, .. }
            if parent_of(path.as_str()).is_some_and(|parent| !self.znodes.contains_key(parent)));
        match self.write_one(op, request, changes) {
            // These errors take precedence over missing parents.
            Err(error) if matches!(error.code(), Code::SessionRequired | Code::InvalidAcl) => Err(error),
            _ if lacks_parents => Err(error(Code::BadArguments)),
            result => result,
        }
    }

    fn create(
        &mut self,
        arguments: &CreateArguments<'_>,
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<Reply, Error> {
        if arguments.mode.is_ephemeral() {
            self.require_session(request.session)?;
        }
        let acl = resolve(&without(&without(arguments.acl, "inherit"), "default"), &request.caller)?;
        let is_default = arguments.acl.iter().any(|entry| is_subtree_entry(entry, "default"));
        // A sequential create of `/` creates a child of the root.
        let parent = parent_of(arguments.path).unwrap_or("/");
        if arguments.parents {
            self.create_missing(parent, &acl, is_default, request, changes)?;
        }
        let mut path = arguments.path.to_owned();
        if !self.znodes.contains_key(parent) {
            return Err(error(Code::NoParent));
        }
        self.check_permission(parent, &request.caller, Perms::CREATE)?;
        if arguments.mode.is_sequential() {
            path = format!("{path}{:010}", self.znodes[parent].creations);
        }
        if Path::new(path.as_str()).is_err() {
            return Err(error(Code::InvalidPath));
        }
        let inherit =
            arguments.acl.iter().find(|entry| is_subtree_entry(entry, "inherit") || is_subtree_entry(entry, "default"));
        let acl = inherit.and_then(|inherit| self.inherited(parent, inherit.perms, is_default)).unwrap_or(acl);
        self.create_at(&path, arguments.data, acl, arguments.mode.kind(request.session), request, changes)?;
        let stat = self.stat(&path);
        Ok(Reply::Created { path, stat })
    }

    /// Creates `path` and its missing ancestors.
    fn create_missing(
        &mut self,
        path: &str,
        acl: &[AclEntry],
        is_default: bool,
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<(), Error> {
        if self.znodes.contains_key(path) {
            return Ok(());
        }
        let parent = parent_of(path).expect("the root is never missing");
        let mut ancestors = std::iter::successors(Some(parent), |path| parent_of(path));
        let existing = ancestors.find(|path| self.znodes.contains_key(*path)).expect("the root exists");
        let acl = self.inherited(existing, Perms::ALL, is_default).unwrap_or_else(|| acl.to_vec());
        self.create_missing(parent, &acl, is_default, request, changes)?;
        self.check_permission(parent, &request.caller, Perms::CREATE)?;
        self.create_at(path, None, acl, NodeKind::Persistent, request, changes)
    }

    fn create_at(
        &mut self,
        path: &str,
        data: Option<&Bytes>,
        acl: Vec<AclEntry>,
        kind: NodeKind,
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<(), Error> {
        let is_open = matches!(&*acl, [only] if only.scheme == "world" && only.perms == Perms::ALL);
        self.check_quota_access(path, if is_open { QuotaChange::Data } else { QuotaChange::Acl }, &request.caller)?;
        if self.znodes.contains_key(path) {
            return Err(error(Code::NodeExists));
        }
        let parent_path = parent_of(path).expect("the root exists");
        if self.znodes[parent_path].kind.owner().is_some() {
            return Err(error(Code::NoChildrenForEphemerals));
        }
        self.check_quota(path, 1, data)?;
        let parent = self.znodes.get_mut(parent_path).expect("checked by the caller");
        parent.creations += 1;
        parent.stat.pzxid = request.zxid;
        self.znodes.insert(path.to_owned(), ModelZnode::new(data.cloned(), acl, kind, request.zxid, self.time_ms));
        let stat = self.stat(path);
        self.push_change(ChangeKind::Created, path, stat, None, request.zxid, changes);
        Ok(())
    }

    fn delete(
        &mut self,
        path: &str,
        precondition: Precondition,
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<Reply, Error> {
        self.check_deletable(path, request)?;
        self.check_may_unprotect(path, &request.caller)?;
        self.check_quota_access(path, QuotaChange::Deletion, &request.caller)?;
        let stat = self.stat(path);
        check_precondition(precondition, stat.version, stat.mzxid)?;
        if stat.num_children > 0 {
            return Err(error(Code::NotEmpty));
        }
        self.remove(path, request.zxid, changes);
        Ok(Reply::Deleted)
    }

    fn check_deletable(&self, path: &str, request: &UpdateRequest) -> Result<(), Error> {
        if RESERVED.contains(&path) {
            return Err(error(Code::BadArguments));
        }
        let parent = parent_of(path).expect("the root is reserved");
        if !self.znodes.contains_key(parent) {
            return Err(error(Code::NoNode));
        }
        self.check_permission(parent, &request.caller, Perms::DELETE)?;
        if self.znodes.contains_key(path) { Ok(()) } else { Err(error(Code::NoNode)) }
    }

    pub(super) fn delete_tree(
        &mut self,
        top: &str,
        max: u32,
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<Reply, Error> {
        self.check_deletable(top, request)?;
        let paths = self.subtree(top);
        if paths.len() > max.min(limits::DELETE_TREE_MAX) as usize {
            return Err(error(Code::TooMany));
        }
        for path in paths.iter().filter(|path| *path != top) {
            self.check_permission(parent_of(path).expect("the path is below `top`"), &request.caller, Perms::DELETE)?;
        }
        paths.iter().try_for_each(|path| self.check_may_unprotect(path, &request.caller))?;
        paths.iter().try_for_each(|path| self.check_quota_access(path, QuotaChange::Deletion, &request.caller))?;
        // Children have to be removed before their parent.
        let mut deepest_first = paths;
        deepest_first.sort_by_key(|path| std::cmp::Reverse(path::components(path).count()));
        for path in &deepest_first {
            self.remove(path, request.zxid, changes);
        }
        Ok(Reply::TreeDeleted { count: deepest_first.len() as u32 })
    }

    /// Paths of a znode and all its descendants.
    pub(super) fn subtree(&self, top: &str) -> Vec<String> {
        self.znodes.keys().filter(|other| path::is_at_or_below(other, top)).cloned().collect()
    }

    fn set_data(
        &mut self,
        path: &str,
        data: Option<&Bytes>,
        precondition: Precondition,
        request: &UpdateRequest,
        changes: &mut Vec<Change>,
    ) -> Result<Reply, Error> {
        let Some(znode) = self.znodes.get(path) else { return Err(error(Code::NoNode)) };
        self.check_permission(path, &request.caller, Perms::WRITE)?;
        self.check_quota_access(path, QuotaChange::Data, &request.caller)?;
        self.check_quota(path, 0, data)?;
        check_precondition(precondition, znode.stat.version, znode.stat.mzxid)?;
        let time_ms = self.time_ms;
        let znode = self.znodes.get_mut(path).expect("found above");
        let previous = std::mem::replace(&mut znode.data, data.cloned());
        // As in ZooKeeper, every change sets the version of `/zookeeper/config` to -1.
        let is_config = path == "/zookeeper/config";
        znode.stat.version = if is_config { -1 } else { znode.stat.version.wrapping_add(1) };
        znode.stat.mzxid = request.zxid;
        znode.stat.mtime_ms = time_ms;
        let stat = self.stat(path);
        self.push_change(ChangeKind::DataChanged, path, stat, previous, request.zxid, changes);
        Ok(Reply::Changed { stat })
    }

    fn set_acl(
        &mut self,
        path: &str,
        acl: &[AclEntry],
        precondition: Precondition,
        request: &UpdateRequest,
    ) -> Result<Reply, Error> {
        let keeps_descendants = acl.iter().any(|entry| is_subtree_entry(entry, "unchanged"));
        let acl = resolve(&without(acl, "unchanged"), &request.caller)?;
        let Some(znode) = self.znodes.get(path) else { return Err(error(Code::NoNode)) };
        self.check_permission(path, &request.caller, Perms::ADMIN)?;
        self.check_quota_access(path, QuotaChange::Acl, &request.caller)?;
        check_precondition(precondition, znode.stat.aversion, znode.stat.mzxid)?;
        let protects = acl.iter().any(|entry| is_subtree_entry(entry, "protected"));
        let mut new_acls = Vec::new();
        if protects && !keeps_descendants && self.stat(path).num_children > 0 {
            if matches!(request.op, quorate_types::Update::Multi(_)) {
                return Err(error(Code::BadArguments));
            }
            new_acls = self.acls_of_descendants(path, &acl, &request.caller)?;
        }
        for (path, acl) in new_acls.into_iter().chain([(path.to_owned(), acl)]) {
            let znode = self.znodes.get_mut(&path).expect("found above");
            znode.acl = acl;
            znode.stat.aversion = znode.stat.aversion.wrapping_add(1);
        }
        Ok(Reply::Changed { stat: self.stat(path) })
    }

    fn check(&self, path: &str, precondition: Precondition, request: &UpdateRequest) -> Result<Reply, Error> {
        match (self.znodes.get(path), precondition) {
            (None, Precondition::NotExists) => Ok(Reply::Checked),
            (None, _) => Err(error(Code::NoNode)),
            (Some(znode), _) => {
                self.check_permission(path, &request.caller, Perms::READ)?;
                check_precondition(precondition, znode.stat.version, znode.stat.mzxid)?;
                Ok(Reply::Checked)
            }
        }
    }

    /// Removes a znode that a request deletes, or that belongs to a closed session.
    pub(super) fn remove(&mut self, path: &str, zxid: Zxid, changes: &mut Vec<Change>) {
        let stat = self.stat(path);
        let previous = self.znodes[path].data.clone();
        self.push_change(ChangeKind::Deleted, path, stat, previous, zxid, changes);
        self.znodes.remove(path);
        let parent = parent_of(path).expect("the root is never removed");
        self.znodes.get_mut(parent).expect("a parent outlives its children").stat.pzxid = zxid;
    }

    fn push_change(
        &self,
        kind: ChangeKind,
        path: &str,
        stat: Stat,
        previous_data: Option<Bytes>,
        zxid: Zxid,
        changes: &mut Vec<Change>,
    ) {
        let data = match kind {
            ChangeKind::Created | ChangeKind::DataChanged => self.znodes[path].data.clone(),
            ChangeKind::Deleted => None,
        };
        let parent_acl = match kind {
            ChangeKind::Created | ChangeKind::Deleted => self.acl_of(parent_of(path).expect("not the root")),
            ChangeKind::DataChanged => self.acl_of(path),
        };
        changes.push(Change {
            kind,
            zxid,
            index: changes.len() as u32,
            path: path.to_owned(),
            stat,
            data,
            previous_data,
            acl: self.acl_of(path),
            parent_acl,
            previous_acl: quorate_types::Acl::OPEN,
            before_image: None,
        });
    }
}

fn check_data(data: Option<&Bytes>) -> Result<(), Error> {
    match data {
        Some(data) if data.len() > limits::DATA_BYTES_MAX => Err(error(Code::TooLarge)),
        _ => Ok(()),
    }
}

fn check_precondition(precondition: Precondition, version: i32, mzxid: Zxid) -> Result<(), Error> {
    let holds = match precondition {
        Precondition::None => true,
        Precondition::Version(expected) => expected == version,
        Precondition::Mzxid(expected) => expected == mzxid,
        Precondition::NotExists => return Err(error(Code::NodeExists)),
    };
    if holds { Ok(()) } else { Err(error(Code::BadVersion)) }
}
