//! `TreeStream`: streams a znode, which is the *top*, and everything below it, as of one zxid; or only those of these
//! znodes that contain a text. For a tree of the past, a [`Rollback`] comes first.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_tree::{Tree, acl};
use quorate_types::{Acl, Caller, Code, Error, Perms, PointInTime, Reply, Response, StreamTree, Tag, TreeNode, Zxid};

use super::past_znodes::{LaterAcls, PastZnodes, Visit};
use super::rollback::{Rollback, Subtree};
use super::slice::Slice;
use super::traversal::Traversal;
use super::visibility::Visibility;
use crate::Delivery;
use crate::history::ChangeHistory;
use crate::outbox::node_bytes;

#[derive(Debug)]
pub(super) struct TreeStream {
    pub(super) tag: Tag,
    pub(super) request: StreamTree,
    caller: Arc<Caller>,
    /// On the heap, because an initial state takes as much memory as the largest kind of job.
    progress: Box<Progress>,
}

#[derive(Debug, Default)]
struct Progress {
    phase: Phase,
    /// Empty for a tree of the present.
    past: PastZnodes,
    /// Only if the view itself is the earlier state: the last ACLs of its znodes that were deleted since.
    deleted_with: Option<BTreeMap<String, Acl>>,
    /// Set once the top was found and may be read.
    has_top: bool,
    /// Number of znodes that were left out so far, because the caller may not read them.
    unreadable: u64,
}

#[derive(Clone, Copy, Debug, Default)]
enum Phase {
    #[default]
    New,
    RollingBack(Rollback),
    /// The znodes of the state at this zxid are being read.
    Reading(Zxid),
}

impl TreeStream {
    pub(super) fn new(tag: Tag, caller: Arc<Caller>, request: &StreamTree) -> TreeStream {
        TreeStream { tag, request: request.clone(), caller, progress: Box::default() }
    }

    /// Lets the stream begin again, with another traversal.
    pub(super) fn reset(&mut self) {
        *self.progress = Progress::default();
    }

    pub(super) fn rolled_back_bytes(&self) -> usize {
        self.progress.past.bytes()
    }

    /// Skips the rollback, because a replay has opened the view of `traversal` at the earlier state. `deleted_with` has
    /// the last ACLs of the znodes that were deleted since, and `ancestors` those of the top's deleted ancestors.
    ///
    /// # Errors
    /// As for a [`Rollback`].
    pub(super) fn begin_in_the_past(
        &mut self,
        traversal: &Traversal,
        tree: &Tree,
        history: &ChangeHistory,
        deleted_with: BTreeMap<String, Acl>,
        ancestors: &[Acl],
    ) -> Result<(), Error> {
        let znodes = &mut self.progress.past;
        let mut subtree = Subtree { request: &self.request, caller: &self.caller, tree, traversal, znodes };
        Rollback::begin(PointInTime::Zxid(traversal.zxid()), &mut subtree, history)?;
        for acl in ancestors {
            subtree.check_readable(acl)?;
        }
        self.progress.phase = Phase::Reading(traversal.zxid());
        self.progress.deleted_with = Some(deleted_with);
        Ok(())
    }

    /// Emits the next znodes. Returns the response that ends the stream, or `None` if there is more to do.
    pub(super) fn advance(
        &mut self,
        traversal: &mut Traversal,
        tree: &Tree,
        history: &ChangeHistory,
        slice: &mut Slice,
        mut emit: impl FnMut(Delivery),
    ) -> Option<Response> {
        let zxid = match self.roll_back(traversal, tree, history, slice) {
            Ok(reached) => reached?,
            Err(error) => return Some(Err(error)),
        };
        let had_top = self.progress.has_top;
        let mut nodes = Vec::new();
        let is_complete = self.read(traversal, tree, slice, &mut nodes);
        // A search shows at once that it has begun, and at which zxid, even if it has found nothing yet.
        let has_found_top = self.progress.has_top && !had_top;
        // Each delivery confirms the point in the past. The previous release's libraries accept `NoNode` only after
        // such a confirmation.
        let was_missing =
            self.request.at.is_some() && matches!(&is_complete, Err(error) if error.code() == Code::NoNode);
        if !nodes.is_empty() || has_found_top || was_missing {
            emit(Delivery::Tree { tag: self.tag, zxid, nodes });
        }
        match is_complete {
            Ok(false) => None,
            Ok(true) => Some(Ok(Reply::TreeStreamed { zxid, unreadable: self.progress.unreadable })),
            Err(error) => Some(Err(error)),
        }
    }

    /// Returns the zxid of the requested state, once its znodes can be read.
    fn roll_back(
        &mut self,
        traversal: &Traversal,
        tree: &Tree,
        history: &ChangeHistory,
        slice: &mut Slice,
    ) -> Result<Option<Zxid>, Error> {
        let Progress { phase, past, .. } = &mut *self.progress;
        let mut subtree = Subtree { request: &self.request, caller: &self.caller, tree, traversal, znodes: past };
        let mut rollback = match (*phase, self.request.at) {
            (Phase::New, None) => return Ok(Some(traversal.zxid())),
            (Phase::New, Some(point)) => Rollback::begin(point, &mut subtree, history)?,
            (Phase::RollingBack(rollback), _) => rollback,
            (Phase::Reading(zxid), _) => return Ok(Some(zxid)),
        };
        let reached = rollback.advance(&mut subtree, history, slice)?;
        *phase = reached.map_or(Phase::RollingBack(rollback), Phase::Reading);
        Ok(reached)
    }

    /// Adds the next znodes to `nodes`. Returns whether they are the last ones.
    ///
    /// # Errors
    /// [`Code::NoNode`] if the top does not exist, and [`Code::NoAuth`] if the caller may not read it. Other znodes
    /// that the caller may not read are left out, with their descendants.
    fn read(
        &mut self,
        traversal: &mut Traversal,
        tree: &Tree,
        slice: &mut Slice,
        nodes: &mut Vec<TreeNode>,
    ) -> Result<bool, Error> {
        while slice.has_budget() {
            let (node, later_acls) = match self.progress.past.next(traversal, tree, slice) {
                Visit::Znode { node, later_acls } => (node, later_acls),
                Visit::Nothing => continue,
                Visit::End if self.progress.has_top => return Ok(true),
                Visit::End => return Err(self.missing_top()),
            };
            let later_acls = match &self.progress.deleted_with {
                Some(deleted) => {
                    LaterAcls { deleted_with: deleted.get(&node.path).cloned(), present: tree.acl(&node.path) }
                }
                None => later_acls,
            };
            let is_visible = Visibility::new(tree.tenants(), &node.path).includes(&self.caller);
            let is_hidden = self.progress.past.is_hidden(&node.path);
            if is_visible && !is_hidden && self.is_permitted(&node, &later_acls, Perms::READ) {
                if self.request.levels_left(&node.path) == Some(0) {
                    self.progress.past.skip_below(&node.path, traversal);
                }
                if let Some(node) = self.select(node, slice) {
                    let node = self.shown(node, &later_acls);
                    slice.charge(0, node_bytes(&node));
                    nodes.push(node);
                }
            } else if self.progress.has_top {
                // Nobody misses the znodes of other tenants, or the servers' own.
                self.progress.unreadable += u64::from(is_visible && !quorate_tree::is_registry(&node.path));
                self.progress.past.skip_below(&node.path, traversal);
            } else {
                let detail = "streaming a tree requires READ on its top znode";
                return Err(Error::at(Code::NoAuth, self.request.path.as_str(), detail));
            }
            self.progress.has_top = true;
        }
        Ok(false)
    }

    /// Whether the caller has the permission by the znode's own ACL, and by all that have followed it.
    fn is_permitted(&self, node: &TreeNode, later_acls: &LaterAcls, wanted: Perms) -> bool {
        later_acls.iter().chain([&node.acl]).all(|acl| acl::permits(acl, &self.caller, wanted))
    }

    /// Returns the znode unless a search leaves it out.
    fn select(&self, node: TreeNode, slice: &mut Slice) -> Option<TreeNode> {
        let Some(search) = &self.request.search else { return Some(node) };
        let data = if search.reads_data() { node.data.as_deref().unwrap_or_default() } else { &[] };
        slice.charge_reading(data.len());
        if search.find_in_data(data).is_some() {
            return Some(node);
        }
        (self.progress.has_top && search.is_in_name(&node.path)).then_some(TreeNode { data: None, ..node })
    }

    /// Removes the data unless it is requested, and the secrets in the ACL unless the caller may change the ACL.
    fn shown(&self, mut node: TreeNode, later_acls: &LaterAcls) -> TreeNode {
        if !self.request.with_data {
            node.data = None;
        }
        if !node.acl.is_open() && !self.is_permitted(&node, later_acls, Perms::ADMIN) {
            node.acl = Acl::new(node.acl.entries().into_iter().map(acl::masked_entry).collect());
        }
        node
    }

    fn missing_top(&self) -> Error {
        let detail =
            if self.request.at.is_some() { "there was no such znode at that point" } else { "there is no such znode" };
        Error::at(Code::NoNode, self.request.path.as_str(), detail)
    }
}
