//! `ActiveRestore`: the state of a backup, collected until it replaces the present state.
//!
//! A chunk is decoded when it is applied, so that little work is left for the last step. The digest excludes the
//! collected state, and servers write no snapshots during a restore. If a new epoch begins during the restore, every
//! server discards the collected state. A restore into a tenant replaces only the tenant's znodes, see [`tenant`].

mod tenant;
mod wider_access;

use alloc::boxed::Box;
use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::{Caller, Code, Error, Restore, RestoreTarget, Scopes, SessionId, Zxid};

use crate::apply::Context;
use crate::digest::Digest;
use crate::stored_results::StoredResults;
use crate::znode::ZnodeId;
use crate::{SnapshotDecoder, SnapshotError, Tree, Walk, acl, reserved, timeline};

#[derive(Debug)]
pub(crate) struct ActiveRestore {
    /// Zxid of the step that began the restore.
    id: Zxid,
    /// Expected zxid of the backup's state. Not checked in a restore into a tenant.
    backup: Zxid,
    /// Set by the first chunk of a restore into a tenant.
    target: Option<RestoreTarget>,
    /// Zxid of the first chunk.
    first_chunk: Zxid,
    /// Position in the backup after the znodes that were copied into the tenant; `None` before the first one.
    copied: Option<Walk>,
    /// Number of received chunks.
    chunks: u32,
    decoder: SnapshotDecoder,
    /// Set if the backup is invalid. The restore can then only be aborted.
    failed: Option<SnapshotError>,
}

impl Tree {
    /// The id of the active restore.
    #[must_use]
    pub fn restoring(&self) -> Option<Zxid> {
        self.restoring.as_ref().map(|restoring| restoring.id)
    }

    /// Whether there are znodes besides `/` and `/zookeeper`, with all that is below the latter.
    #[must_use]
    pub fn has_user_znodes(&self) -> bool {
        self.slab[ZnodeId::ROOT].num_children() > 1
    }

    /// Checks that the caller may read or replace the whole state.
    ///
    /// # Errors
    /// [`Code::NoAuth`] unless the ACL of the root grants all permissions.
    pub fn check_full_access(&self, caller: &Caller) -> Result<(), Error> {
        acl::check_full_access(self.acl_of(ZnodeId::ROOT), caller)
    }

    /// Checks that the caller may take a backup. No client can stop one with the scope for that by changing an ACL.
    ///
    /// # Errors
    /// As for [`Tree::check_full_access`].
    pub fn check_backup(&self, caller: &Caller) -> Result<(), Error> {
        if caller.scopes.contains(Scopes::CLUSTER_BACKUP) { Ok(()) } else { self.check_full_access(caller) }
    }

    /// Checks whether a step can be applied at `zxid`. No other step may be pending.
    pub(crate) fn check_restore(&self, zxid: Zxid, step: &Restore) -> Result<(), Error> {
        match step {
            Restore::Begin { .. } if self.restoring.is_some() => {
                let detail = "another restore is in progress; wait until it is finished or aborted";
                Err(Error::new(Code::RestoreInProgress, detail))
            }
            Restore::Begin { backup } if *backup >= zxid => {
                let detail =
                    format!("the backup's zxid {backup} must be less than the ensemble's next zxid, which is {zxid}");
                Err(Error::new(Code::BadArguments, detail))
            }
            Restore::Begin { .. } => Ok(()),
            Restore::Chunk { id, index, bytes } => {
                let restoring = self.active_restore(*id)?;
                match (&restoring.failed, restoring.chunks) {
                    (Some(error), _) => Err(invalid_backup(error)),
                    (None, 0) if *index == 0 && RestoreTarget::is_encoded_in(bytes) => self.check_target(bytes),
                    (None, next) if next == *index => Ok(()),
                    (None, next) => Err(Error::new(
                        Code::BadArguments,
                        format!("expected chunk {next} of the backup, found chunk {index}"),
                    )),
                }
            }
            Restore::Finish { id, digest } => self.active_restore(*id)?.check(*digest),
            Restore::Abort { id } => self.active_restore(*id).map(drop),
        }
    }

    fn active_restore(&self, id: Zxid) -> Result<&ActiveRestore, Error> {
        self.restoring.as_deref().filter(|restoring| restoring.id == id).ok_or_else(|| {
            let detail = format!(
                "restore {id} has ended: if the leader changed or no data arrived in time, start a new restore"
            );
            Error::new(Code::Unavailable, detail)
        })
    }

    pub(crate) fn apply_restore(&mut self, zxid: Zxid, step: &Restore) {
        match step {
            Restore::Begin { backup } => {
                assert!(self.restoring.is_none(), "a second restore begins at {zxid:?}");
                self.restoring = Some(Box::new(ActiveRestore {
                    id: zxid,
                    backup: *backup,
                    target: None,
                    first_chunk: Zxid::ZERO,
                    copied: None,
                    chunks: 0,
                    decoder: SnapshotDecoder::new(self.hash_seed),
                    failed: None,
                }));
            }
            Restore::Chunk { id, index, bytes } => {
                let restoring = self.restoring.as_mut().filter(|restoring| restoring.id == *id);
                let restoring = restoring.unwrap_or_else(|| panic!("{zxid:?} continues an inactive restore: {id:?}"));
                assert_eq!(restoring.chunks, *index, "index of the backup's chunk at {zxid:?}");
                if *index == 0 {
                    restoring.first_chunk = zxid;
                }
                restoring.decode_chunk(bytes);
            }
            Restore::Finish { id, digest } => {
                let restoring = self.restoring.take().filter(|restoring| restoring.id == *id);
                let restoring = restoring.unwrap_or_else(|| panic!("{zxid:?} finishes an inactive restore: {id:?}"));
                if let Err(error) = restoring.check(*digest) {
                    panic!("the txn at {zxid:?} finishes a restore that cannot be completed: {error}");
                }
                self.replace_with(restoring.decoder);
            }
            Restore::Abort { .. } => self.end_restore(),
        }
    }

    /// Ends the active restore, if there is one, and discards the collected state.
    pub(crate) fn end_restore(&mut self) {
        if let Some(restoring) = self.restoring.take() {
            // Freeing a million znodes at once would take too long.
            self.replaced_znodes.add_unused(restoring.decoder.into_znodes());
        }
    }

    /// Replaces the state with the state of the backup, whose sessions are closed, or with ZooKeeper's state. Keeps the
    /// present zxid, and the later of the last timestamps of both states.
    fn replace_with(&mut self, decoder: SnapshotDecoder) {
        let mut tree = decoder.finish().expect("the backup was checked");
        let zxid = self.applied;
        let time_ms = self.last_time_ms.max(tree.last_time_ms);
        tree.applied = zxid;
        tree.last_time_ms = time_ms;
        tree.timeline = self.timeline.map(|replaced| timeline::after_restore(replaced, zxid));
        tree.results.clear(&mut tree.digest);
        let context = Context { zxid, time_ms, index: 0 };
        match self.takeover.clone() {
            Some(takeover) if takeover.phase.follows() => tree.begin_copy(takeover, self, context),
            takeover => {
                tree.set_takeover(takeover);
                let sessions: Vec<SessionId> = tree.sessions().map(|session| session.id).collect();
                for session in sessions {
                    tree.close_restored_session(zxid, time_ms, session);
                }
                tree.keep_registry(self, context);
            }
        }
        // The zxids of the restored znodes belong to another history, so all lifetimes begin now.
        let mut ages = core::mem::take(&mut self.deadlines.ages);
        ages.clear();
        tree.deadlines.resume(ages, &tree.slab);
        let replaced = core::mem::replace(self, tree);
        self.free_gradually(replaced);
    }
}

impl ActiveRestore {
    pub(crate) fn memory_in_use(&self) -> usize {
        self.decoder.memory_in_use()
    }

    fn decode_chunk(&mut self, bytes: &Bytes) {
        self.chunks += 1;
        if self.chunks == 1 && RestoreTarget::is_encoded_in(bytes) {
            self.target = Some(RestoreTarget::decode(bytes.clone()).expect("the leader has checked the first chunk"));
            return;
        }
        if self.failed.is_none() {
            self.failed = self.decoder.push(bytes).err();
        }
        let has_other_zxid = |zxid: Zxid| zxid != self.backup && self.target.is_none();
        if self.failed.is_none() && self.decoder.zxid().is_some_and(has_other_zxid) {
            self.failed = Some(SnapshotError::Invalid("its zxid differs from the one that the client announced"));
        }
    }

    /// Checks whether the restore can be completed.
    fn check(&self, digest: u128) -> Result<(), Error> {
        let checked = match &self.failed {
            Some(error) => Err(*error),
            None => self.decoder.check(),
        };
        checked.map_err(|error| invalid_backup(&error))?;
        let found = self.decoder.digest();
        if found != digest {
            let detail = format!("the backup cannot be restored: expected digest {digest:032x}, found {found:032x}");
            return Err(Error::new(Code::BadArguments, detail));
        }
        if let Some(missing) = reserved::PATHS.iter().find(|path| !self.decoder.contains(path)) {
            return Err(Error::new(Code::BadArguments, format!("the backup has no znode {missing}, which must exist")));
        }
        Ok(())
    }
}

impl StoredResults {
    fn clear(&mut self, digest: &mut Digest) {
        self.subtract_all(digest);
        *self = StoredResults::default();
    }
}

fn invalid_backup(error: &SnapshotError) -> Error {
    Error::new(Code::BadArguments, format!("the backup cannot be restored: {error}"))
}
