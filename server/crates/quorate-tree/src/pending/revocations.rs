//! Extends revocations for long-lived tokens: see [`crate::tenants`] for the mechanism.

use alloc::vec::Vec;

use quorate_types::txn::RequestKind;
use quorate_types::{Acl, Author, CreateMode, Error, Path, Precondition, Zxid, path};

use super::preparation::Preparation;
use super::tenant::record_path;
use super::{Pending, Prepared};
use crate::tenants::{CHECKPOINT, Checkpoint, EXTENDED_TTL_MS, REVOCATION, Revocations, revocation_name};
use crate::{Tree, reserved};

/// Maximum number of revocations that one txn extends, each with a delete and a create.
const EXTENDED_PER_TXN: usize = 500;

/// Which release has made the last restore, if there was one since the revocations were last extended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Restorer {
    /// This leader, which had extended all revocations before.
    ThisLeader,
    /// Perhaps one that had forgotten a revocation.
    Unknown,
}

impl Preparation<'_> {
    fn extend_revocations(&mut self, name: &str, revocations: &Revocations, restorer: Restorer) -> Result<(), Error> {
        let parent = record_path(name);
        let Some(applied) = self.tree.lookup(&parent) else {
            // The checkpoint follows in the next txn, or it would look restored.
            return self.create_if_missing(&parent, &Acl::new(Vec::new()));
        };
        if self.existing(&parent)?.stat != self.tree.slab[applied].stat() {
            // A pending txn changes these znodes. The next attempt sees its result.
            return Ok(());
        }
        let mut unextended = revocations.unextended();
        for number in unextended.by_ref().take(EXTENDED_PER_TXN) {
            let old = path::join(&parent, &revocation_name(number));
            let data = self.tree.lookup(&old).and_then(|id| self.tree.slab[id].read_data());
            self.delete_any(&old, Precondition::None)?;
            let mode = CreateMode::TtlSequential { ttl_ms: EXTENDED_TTL_MS };
            self.create_internal(&path::join(&parent, REVOCATION), mode, data, Acl::new(Vec::new()))?;
        }

        let now_s = u64::try_from(self.time_ms / 1_000).unwrap_or_default();
        let valid_from_s = match restorer {
            Restorer::ThisLeader => revocations.valid_from_s(now_s),
            Restorer::Unknown => revocations.valid_from_s_after_any_restore(now_s),
        };
        let path = path::join(&parent, CHECKPOINT);
        let is_new = self.znode(&path).is_none();
        let creations = self.existing(&parent)?.creations;
        let checkpoint = Checkpoint {
            number: revocations.current_checkpoint().map_or(creations, |checkpoint| checkpoint.number),
            extended_below: unextended.next().unwrap_or(creations + u64::from(is_new)),
            valid_from_s,
        };
        if is_new {
            return self.create_internal(
                &path,
                CreateMode::Persistent,
                Some(checkpoint.to_bytes()),
                Acl::new(Vec::new()),
            );
        }
        let path = Path::new(path).expect("names of tenants are valid in paths");
        self.set_data(&path, Some(&checkpoint.to_bytes()), Precondition::None, None, RequestKind::Single)
    }
}

impl Pending {
    /// Prepares the next step of extending revocations. `None` if there is nothing to do, or if pending txns must be
    /// applied first.
    pub fn prepare_extension(&mut self, tree: &Tree, zxid: Zxid, wall_ms: i64, restorer: Restorer) -> Option<Prepared> {
        if self.is_cleaning_up() || self.is_blocked() {
            return None;
        }
        let (name, revocations) = tree.unextended_revocations()?;
        let prepared = self.prepare_changes(tree, zxid, wall_ms, Author::Server, RequestKind::Single, |preparation| {
            preparation.extend_revocations(name, revocations, restorer)
        });
        if matches!(prepared, Prepared::Txn(_)) {
            self.tenant_cleanup = Some(zxid);
        }
        Some(prepared)
    }
}

impl Tree {
    /// Whether a leader that accepts long-lived tokens has to extend revocations, or to write a checkpoint.
    #[must_use]
    pub fn has_unextended_revocations(&self) -> bool {
        self.unextended_revocations().is_some()
    }

    fn unextended_revocations(&self) -> Option<(&str, &Revocations)> {
        // Some members may not support a registry yet.
        self.lookup(reserved::TENANT_REGISTRY)?;
        self.tenants().revocations().find(|(_, revocations)| !revocations.are_extended())
    }
}
