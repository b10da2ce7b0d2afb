//! Preparation of the deletion of expired containers and TTL znodes.

use alloc::vec::Vec;

use quorate_types::txn::RequestKind;
use quorate_types::{Author, Code, Error, NodeKind, Precondition, Zxid};

use super::{Pending, Prepared};
use crate::{ExpiredZnode, Tree};

impl Pending {
    /// Prepares one txn that deletes znodes of one tenant which have expired in the applied state, except those that a
    /// pending txn changes. An answer instead of a txn means that all of them stay.
    pub fn prepare_expiry(&mut self, tree: &Tree, expired: &[ExpiredZnode], zxid: Zxid, wall_ms: i64) -> Prepared {
        let unchanged: Vec<_> = expired.iter().filter(|znode| self.may_expire(tree, znode)).collect();
        let kind = match unchanged.len() {
            0 => {
                return Prepared::Answer(Err(Error::new(
                    Code::BadVersion,
                    "the znodes have changed since they expired",
                )));
            }
            1 => RequestKind::Single,
            _ => RequestKind::Multi,
        };
        self.prepare_changes(tree, zxid, wall_ms, Author::Expiry, kind, |preparation| {
            unchanged.into_iter().try_for_each(|znode| {
                tree.check_not_restoring(&znode.path)?;
                preparation.delete(&znode.path, Precondition::Mzxid(znode.mzxid))
            })
        })
    }

    fn may_expire(&self, tree: &Tree, expired: &ExpiredZnode) -> bool {
        // Pending txns may create and delete a child of a container, whose lifetime then begins again.
        if self.overlay.is_pending(&expired.path) {
            return false;
        }
        let Some(state) = self.overlay.znode(tree, &expired.path) else { return false };
        let has_lifetime = match state.kind.effective(state.stat.data_length > 0) {
            NodeKind::Container => state.creations > 0,
            NodeKind::Ttl { .. } => true,
            NodeKind::Persistent | NodeKind::Ephemeral(_) => false,
        };
        let is_same = state.stat.mzxid == expired.mzxid && state.kind == expired.kind;
        is_same && has_lifetime && state.stat.num_children == 0
    }
}
