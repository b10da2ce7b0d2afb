//! Extends revocations for long-lived tokens: see [`crate::tenants`] for the mechanism.

use alloc::vec::Vec;

use quorate_types::txn::RequestKind;
use quorate_types::{Acl, Author, CreateMode, Error, Path, Precondition, Zxid, path};

use super::preparation::Preparation;
use super::tenant::record_path;
use super::{Pending, Prepared};
use crate::tenants::{CHECKPOINT, Checkpoint, EXTENDED_TTL_MS, REVOCATION, Revocations, revocation_name, seconds_of};
use crate::{Tree, reserved};

/// Number of operations in one txn after which no further revocation is extended.
const OPS_PER_TXN: usize = 1_000;

impl Preparation<'_> {
    /// Extends as many of these revocations as fit into the txn, and writes their checkpoint.
    fn extend_revocations(&mut self, name: &str, revocations: &Revocations) -> Result<(), Error> {
        let parent = record_path(name);
        let applied = self.tree.lookup(&parent).map(|id| self.tree.slab[id].stat());
        if self.znode(&parent).map(|pending| pending.stat) != applied {
            // A pending txn changes these znodes. The next attempt sees its result.
            return Ok(());
        }
        self.create_if_missing(reserved::TENANT_REGISTRY, &Acl::new(Vec::new()))?;
        self.create_if_missing(&parent, &Acl::new(Vec::new()))?;
        let mut unextended = revocations.unextended();
        while self.ops.len() < OPS_PER_TXN
            && let Some(number) = unextended.next()
        {
            let old = path::join(&parent, &revocation_name(number));
            let data = self.tree.lookup(&old).and_then(|id| self.tree.slab[id].read_data());
            self.delete_any(&old, Precondition::None)?;
            let mode = CreateMode::TtlSequential { ttl_ms: EXTENDED_TTL_MS };
            self.create_internal(&path::join(&parent, REVOCATION), mode, data, Acl::new(Vec::new()))?;
        }

        let now_s = seconds_of(self.time_ms);
        let previous = revocations.current_checkpoint();
        let creations = self.existing(&parent)?.creations;
        let (extended_below, complete_s) = match (unextended.next(), previous) {
            (Some(number), previous) => (number, previous.map_or(0, |checkpoint| checkpoint.complete_s)),
            (None, Some(_)) => (creations, now_s),
            (None, None) => (creations + 1, now_s),
        };
        let number = previous.map_or(creations, |checkpoint| checkpoint.number);
        let data = Checkpoint { number, extended_below, complete_s, valid_from_s: revocations.valid_from_s(now_s) };
        let path = path::join(&parent, CHECKPOINT);
        if previous.is_none() {
            return self.create_internal(&path, CreateMode::Persistent, Some(data.to_bytes()), Acl::new(Vec::new()));
        }
        let path = Path::new(path).expect("names of tenants are valid in paths");
        self.set_data(&path, Some(&data.to_bytes()), Precondition::None, None, RequestKind::Single)
    }
}

impl Pending {
    /// Prepares the next step of extending revocations. `None` if there is nothing to do, or if pending txns must be
    /// applied first.
    pub fn prepare_extension(&mut self, tree: &Tree, zxid: Zxid, wall_ms: i64) -> Option<Prepared> {
        if self.is_cleaning_up() || self.is_blocked() || !tree.needs_checkpoint(wall_ms) {
            return None;
        }
        let prepared = self.prepare_changes(tree, zxid, wall_ms, Author::Server, RequestKind::Single, |preparation| {
            let mut due = tree.due_for_checkpoint(wall_ms);
            while preparation.ops.len() < OPS_PER_TXN
                && let Some((name, revocations)) = due.next()
            {
                preparation.extend_revocations(name, revocations)?;
            }
            Ok(())
        });
        if matches!(prepared, Prepared::Txn(_)) {
            self.tenant_cleanup = Some(zxid);
        }
        Some(prepared)
    }
}

impl Tree {
    /// Whether a leader that accepts long-lived tokens has to extend revocations, or to renew a checkpoint.
    #[must_use]
    pub fn needs_checkpoint(&self, wall_ms: i64) -> bool {
        // An empty tree stays empty: its server may yet join an ensemble, or get the checkpoints of a backup.
        self.znode_count() > reserved::PATHS.len() && self.due_for_checkpoint(wall_ms).next().is_some()
    }

    fn due_for_checkpoint(&self, wall_ms: i64) -> impl Iterator<Item = (&str, &Revocations)> {
        self.tenants().revocations().filter(move |(_, revocations)| revocations.need_checkpoint(seconds_of(wall_ms)))
    }
}
