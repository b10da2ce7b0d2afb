//! `Excerpt`: a tree with only the znodes of one [`Scope`], which follows the log in memory that fits the scope.
//!
//! Its txns are filtered, and then applied by [`Tree::apply`]. So the znodes of the subtree and their changes are
//! exactly those of the whole tree. The other znodes have only their ACLs right, and the excerpt has no valid digest.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_types::{Change, SessionId, SessionSecret, TenantId, Txn, TxnBody, TxnOp, Zxid, path};

use crate::{Tenants, Tree, reserved, tenants};

/// A subtree down to a depth, and what it takes to decide who may read it.
#[derive(Clone, Debug)]
pub struct Scope {
    top: String,
    /// The number of names in the deepest paths of the subtree.
    names_max: usize,
    /// Of these tenants, the scope has only the roots.
    hidden: Option<Arc<Tenants>>,
}

/// How much an excerpt has of a znode.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Part {
    /// The znode is in the subtree.
    Whole,
    /// The znode is in the registry of tenants, which is always kept current.
    Registry,
    /// No data: the znode is an ancestor, or a child that counts in the stat of its parent.
    Name,
}

impl Scope {
    #[must_use]
    pub fn new(top: &str, depth_max: u32, hidden: Option<Arc<Tenants>>) -> Scope {
        Scope { top: top.into(), names_max: path::components(top).count().saturating_add(depth_max as usize), hidden }
    }

    /// Whether the excerpt has the znode with its data, and knows its changes.
    #[must_use]
    pub fn contains(&self, path: &str) -> bool {
        matches!(self.part_of(path), Some(Part::Whole | Part::Registry))
    }

    /// Whether changes at and below `root` can alter a znode of the subtree.
    #[must_use]
    pub fn overlaps(&self, root: &str) -> bool {
        path::is_at_or_below(&self.top, root) || self.part_of(root) == Some(Part::Whole) && !self.is_hidden(root)
    }

    fn is_hidden(&self, path: &str) -> bool {
        self.hidden.as_ref().is_some_and(|tenants| tenants.owner_of(path).is_some())
    }

    fn is_below_hidden_root(&self, path: &str) -> bool {
        self.hidden.is_some() && path::parent(path).is_some_and(|parent| self.is_hidden(parent))
    }

    /// If this is `None`, so it is for all descendants.
    pub(crate) fn part_of(&self, path: &str) -> Option<Part> {
        if path == reserved::TENANT_REGISTRY || path.starts_with(reserved::ZOOKEEPER) && tenants::is_record(path) {
            return Some(Part::Registry);
        }
        if path::is_at_or_below(path, &self.top) && !self.is_below_hidden_root(path) {
            match path::components(path).count().saturating_sub(self.names_max) {
                0 => return Some(Part::Whole),
                1 => return Some(Part::Name),
                _ => {}
            }
        }
        (path::is_at_or_below(&self.top, path) || path == reserved::ZOOKEEPER).then_some(Part::Name)
    }
}

#[derive(Debug)]
pub struct Excerpt {
    pub(crate) tree: Tree,
    pub(crate) scope: Scope,
    keeps_data: bool,
}

impl Excerpt {
    /// The excerpt of the empty state.
    #[must_use]
    pub fn new(scope: Scope, hash_seed: u64) -> Excerpt {
        Excerpt { tree: Tree::new(hash_seed), scope, keeps_data: true }
    }

    #[must_use]
    pub fn tree(&self) -> &Tree {
        &self.tree
    }

    /// For opening a view.
    pub fn tree_mut(&mut self) -> &mut Tree {
        &mut self.tree
    }

    #[must_use]
    pub fn scope(&self) -> &Scope {
        &self.scope
    }

    /// From now on, follows only which znodes exist and what their ACLs are.
    pub fn ignore_data(&mut self) {
        self.keeps_data = false;
    }

    /// Applies the part of a txn that is in the scope, and returns its changes. The excerpt does not follow a restore
    /// or a txn of ZooKeeper, and is invalid after one that has changed its znodes.
    pub fn apply(&mut self, zxid: Zxid, txn: &Txn) -> Vec<Change> {
        let body = match &txn.body {
            TxnBody::Ops { kind, ops } => {
                TxnBody::Ops { kind: *kind, ops: ops.iter().filter_map(|op| self.select(op)).collect() }
            }
            TxnBody::CloseSession { id, .. } if self.tree.session(*id).is_some() => {
                TxnBody::CloseSession { id: *id, deleted: None }
            }
            _ => {
                self.tree.advance(zxid);
                self.tree.last_time_ms = txn.time_ms;
                return Vec::new();
            }
        };
        self.tree.apply(zxid, &Txn { request: None, author: None, body, ..*txn })
    }

    fn select(&mut self, op: &TxnOp) -> Option<TxnOp> {
        let (TxnOp::Create { path, .. }
        | TxnOp::Delete { path, .. }
        | TxnOp::SetData { path, .. }
        | TxnOp::SetAcl { path, .. }) = op
        else {
            return None;
        };
        let has_data = match self.scope.part_of(path)? {
            Part::Whole => self.keeps_data,
            Part::Registry => true,
            Part::Name => false,
        };
        if matches!(op, TxnOp::SetData { .. }) && !has_data {
            return None;
        }
        let mut op = op.clone();
        if let TxnOp::Create { data, kind, copied_creations, .. } = &mut op {
            self.open_session_once(kind.owner());
            // As for a copy, the parent may have missed some creations.
            copied_creations.get_or_insert(0);
            if !has_data {
                *data = None;
            }
        }
        Some(op)
    }

    /// An excerpt has only the sessions that own one of its znodes.
    pub(crate) fn open_session_once(&mut self, owner: SessionId) {
        if owner.is_some() && self.tree.session(owner).is_none() {
            self.tree.open_session(owner, 0, SessionSecret::default(), TenantId::NONE);
        }
    }
}
