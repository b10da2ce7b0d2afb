//! Restores a backup into a tenant: replaces the tenant's znodes by a subtree of the backup, in txns that take some
//! milliseconds each. Every request to finish the restore yields the next of these txns:
//!
//! 1. Each open session of the tenant is closed, because the locks that it holds may not exist in the backup.
//! 2. The tenant gets another id. Its watches cannot resume from before that.
//! 3. The znodes below the tenant's root are deleted.
//! 4. The znodes of the backup are copied.
//!
//! From the first chunk of the backup on, no other request can write to the tenant. If the restore is aborted, the
//! tenant stays suspended with a part of its znodes, until another restore replaces them.
//!
//! Copied znodes keep their versions, times and numbers of created children. Their zxids are those of the txns that
//! copied them: the zxids of the backup can be later than the present one, or from another history, and a client that
//! knows an older mzxid has to notice the change.

use alloc::format;
use alloc::string::String;

use bytes::Bytes;
use quorate_types::tenant::TENANTS;
use quorate_types::{
    Code, Error, Path, RestoreTarget, TenantId, TenantName, TenantRestore, TenantState, Zxid, limits, path,
};

use super::ActiveRestore;
use crate::apply::Context;
use crate::quotas::Usage;
use crate::tenants::{RecordData, unknown_tenant};
use crate::walk::Visit;
use crate::znode::{NewZnode, Znode};
use crate::{TenantRecord, Tree, Walk, reserved};

/// Maximum number of znodes that one txn copies.
const COPIED_PER_TXN: u32 = 1_000;

/// Length of the copied names and data after which a txn copies no further znode.
const COPIED_BYTES_PER_TXN: usize = 1024 * 1024;

/// The znodes that the next txn copies.
#[derive(Debug, Default)]
pub(crate) struct NextCopy {
    /// See [`TenantRestore::Copy`].
    pub(crate) znodes: u32,
    /// The resulting change of the tenant's usage.
    pub(crate) usage: Usage,
    pub(crate) is_last: bool,
}

impl Tree {
    /// The target, if a backup is being restored into a tenant.
    pub(crate) fn restore_target(&self) -> Option<&RestoreTarget> {
        self.restoring.as_ref()?.target.as_ref()
    }

    /// The tenant whose znodes a restore is replacing.
    #[must_use]
    pub fn tenant_being_replaced(&self) -> Option<&TenantName> {
        let record = self.tenants.get(&self.restore_target()?.tenant)?;
        self.is_id_of_restore(record.id).then_some(&record.name)
    }

    /// Whether the active restore has given the tenant this id.
    pub(crate) fn is_id_of_restore(&self, tenant: TenantId) -> bool {
        self.restoring.as_ref().is_some_and(|restoring| tenant.0 > restoring.first_chunk)
    }

    /// Checks that the znode at `path` does not belong to a tenant into which a backup is restored.
    pub(crate) fn check_not_restoring(&self, path: &str) -> Result<(), Error> {
        match self.restore_target() {
            Some(target) if target.tenant.contains(path) => {
                let detail = "a backup is being restored into this tenant; try again when that is complete";
                Err(Error::at(Code::RestoreInProgress, path, detail))
            }
            _ => Ok(()),
        }
    }

    /// Checks the first chunk of a restore into a tenant.
    pub(super) fn check_target(&self, chunk: &Bytes) -> Result<(), Error> {
        let target = RestoreTarget::decode(chunk.clone()).map_err(|error| {
            Error::new(Code::BadArguments, format!("the first chunk must name a tenant and a znode: {error}"))
        })?;
        if path::is_at_or_below(target.from.as_str(), reserved::ZOOKEEPER) {
            let detail = "the znodes of /zookeeper cannot be restored into a tenant";
            return Err(Error::new(Code::BadArguments, detail));
        }
        self.suspended_tenant(&target.tenant).map(drop)
    }

    /// The record of a tenant, which must be suspended.
    pub(crate) fn suspended_tenant(&self, name: &TenantName) -> Result<&TenantRecord, Error> {
        let record = self.tenants.get(name).ok_or_else(|| unknown_tenant(name))?;
        match record.state {
            TenantState::Suspended => Ok(record),
            TenantState::Active => {
                let detail = format!("the tenant {name} is active: suspend it with `quorate tenant suspend {name}`");
                Err(Error::new(Code::BadArguments, detail))
            }
            TenantState::Deleting | TenantState::Deleted => Err(unknown_tenant(name)),
        }
    }

    /// Checks that the znodes of the complete backup can be copied into the tenant, whose paths may have at most
    /// `path_bytes_max` bytes.
    pub(crate) fn check_source(
        &self,
        RestoreTarget { tenant, from }: &RestoreTarget,
        path_bytes_max: usize,
    ) -> Result<(), Error> {
        let decoder = &self.tenant_restore().decoder;
        let refuse = |detail: String| Err(Error::new(Code::BadArguments, detail));
        let Some(id) = decoder.tree().lookup(from.as_str()) else {
            return refuse(format!("the backup has no znode {from}: name the one that becomes the tenant's root"));
        };
        if decoder.tree().slab[id].kind().owner().is_some() {
            return refuse(format!("{from} is ephemeral in the backup, and ephemeral znodes are not restored"));
        }
        // The decoder's maxima include znodes that are not copied, so a restore can be refused although the copied
        // paths would fit.
        let prefix = prefix_of(from);
        let root = tenant.root();
        let bytes = decoder.path_bytes_max() - prefix.len() + root.len();
        if bytes > path_bytes_max {
            let max = path_bytes_max;
            return refuse(format!("the tenant would have paths of up to {bytes} bytes; the maximum is {max}"));
        }
        let depth = |path: &str| path.matches('/').count();
        let names = decoder.depth_max() - depth(prefix) + depth(root);
        if names > limits::PATH_COMPONENTS_MAX {
            let max = limits::PATH_COMPONENTS_MAX;
            return refuse(format!("the tenant would have paths of up to {names} names; the maximum is {max}"));
        }
        Ok(())
    }

    /// Whether znodes of the backup were copied into the tenant.
    pub(crate) fn has_copied(&self) -> bool {
        self.restoring.as_ref().is_some_and(|restoring| restoring.copied.is_some())
    }

    pub(crate) fn next_copy(&self, target: &RestoreTarget) -> NextCopy {
        let restoring = self.tenant_restore();
        let backup = restoring.decoder.tree();
        let mut walk = restoring.position(target);
        let mut next = NextCopy::default();
        let mut bytes = 0;
        while let Some(visit) = backup.visit_next(&mut walk) {
            if next.znodes >= COPIED_PER_TXN || bytes >= COPIED_BYTES_PER_TXN {
                return next;
            }
            next.znodes += 1;
            if is_left_out(backup, &target.from, walk.path(), visit.znode) {
                walk.skip_below();
                continue;
            }
            bytes += visit.znode.body_len();
            next.usage = next.usage + Usage::of(visit.znode);
            if visit.depth == 0
                && let Some(replaced) = self.lookup(target.tenant.root())
            {
                next.usage = next.usage - Usage::of(&self.slab[replaced]);
            }
        }
        NextCopy { is_last: true, ..next }
    }

    pub(crate) fn apply_tenant_restore(&mut self, context: Context, part: &TenantRestore) {
        match part {
            TenantRestore::Delete { id: _, paths } => {
                for path in paths {
                    let id =
                        self.lookup(path).unwrap_or_else(|| panic!("the restore deletes {path}, which does not exist"));
                    self.delete(context, id, path);
                }
            }
            TenantRestore::Copy { id, znodes, is_last } => {
                let zxid = context.zxid;
                let restoring = self.restoring.take().filter(|restoring| restoring.id == *id);
                let mut restoring =
                    restoring.unwrap_or_else(|| panic!("{zxid:?} continues an inactive restore: {id:?}"));
                self.copy_znodes(zxid, &mut restoring, *znodes);
                self.restoring = Some(restoring);
                if *is_last {
                    self.end_restore();
                }
            }
        }
    }

    fn copy_znodes(&mut self, zxid: Zxid, restoring: &mut ActiveRestore, znodes: u32) {
        let target = restoring.target.as_ref().expect("the first chunk has set the target");
        let backup = restoring.decoder.tree();
        let mut walk = restoring.position(target);
        for _ in 0..znodes {
            let visit = backup.visit_next(&mut walk);
            let visit = visit.unwrap_or_else(|| panic!("{zxid:?} copies more znodes than the backup has"));
            if is_left_out(backup, &target.from, walk.path(), visit.znode) {
                walk.skip_below();
                continue;
            }
            let below = &walk.path()[prefix_of(&target.from).len()..];
            let below = if visit.depth == 0 { "" } else { below };
            self.copy_znode(zxid, &format!("{}{below}", target.tenant.root()), visit);
        }
        restoring.copied = Some(walk);
    }

    fn copy_znode(&mut self, zxid: Zxid, path: &str, Visit { znode: saved, acl, depth }: Visit<'_>) {
        let set_stat = |znode: &mut Znode| {
            znode.czxid = zxid;
            znode.mzxid = zxid;
            znode.ctime_ms = saved.ctime_ms;
            znode.mtime_ms = saved.mtime_ms;
            znode.version = saved.version;
            znode.aversion = saved.aversion;
            znode.set_creations_and_pzxid(saved.creations(), zxid);
        };
        if depth == 0 {
            let root = self.lookup(path).unwrap_or_else(|| panic!("the tenant's root {path} does not exist"));
            return self.replace_znode(root, path, saved.data(), acl, set_stat);
        }
        let parent_path = path::parent(path).unwrap_or("/");
        let name = path::name(path);
        let parent = self.lookup(parent_path);
        let parent = parent.unwrap_or_else(|| panic!("the parent of the restored {path} does not exist"));
        if self.slab[parent].pzxid() != zxid {
            self.update_stat(parent, parent_path, |tree| {
                let creations = tree.slab[parent].creations();
                tree.slab[parent].set_creations_and_pzxid(creations, zxid);
            });
        }
        let data = saved.data();
        let kind = saved.kind();
        let time_ms = saved.ctime_ms;
        let acl = self.acls.acquire(acl);
        let last_view = self.views.last_view();
        let mut znode = Znode::new(&NewZnode { parent, name, data, kind, acl, zxid, time_ms, last_view }, &self.values);
        set_stat(&mut znode);
        self.insert_znode(path, znode);
    }

    fn tenant_restore(&self) -> &ActiveRestore {
        self.restoring.as_ref().expect("the restore with this target is active")
    }
}

impl ActiveRestore {
    /// The position in the backup before the next znode.
    fn position(&self, target: &RestoreTarget) -> Walk {
        let begin = || self.decoder.tree().walk_unchanged(target.from.as_str());
        self.copied.clone().or_else(begin).expect("the leader has checked that the backup has the znode")
    }
}

/// The beginning of each path in the backup. The copy has the path of the tenant's root instead.
fn prefix_of(from: &Path) -> &str {
    if from.is_root() { "" } else { from.as_str() }
}

/// Whether the copy leaves out the znode at `path` of the backup and its descendants. It leaves out ephemerals,
/// `/zookeeper`, and the roots of tenants below `from`.
fn is_left_out(backup: &Tree, from: &Path, path: &str, znode: &Znode) -> bool {
    let is_tenant_root = || {
        // `backup.tenants` is empty until the decoder finishes, so this reads the record in the registry.
        let record = backup.lookup(&path::join(reserved::TENANT_REGISTRY, path::name(path)));
        record.is_some_and(|id| RecordData::parse(backup.slab[id].bytes()).is_some())
    };
    znode.kind().owner().is_some()
        || path == reserved::ZOOKEEPER
        || path != from.as_str() && path::parent(path) == Some(TENANTS) && is_tenant_root()
}
