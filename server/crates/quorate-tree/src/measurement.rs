//! `Measurement`: sums up a subtree and finds its biggest children, a slice at a time, like [`crate::DescendantCount`].
//!
//! Its memory depends on the depth of the subtree and on the limit of the query, not on the number of znodes.
//!
//! A subtree that the caller may not read is left out. For operators it is *opaque*: it counts, but only its top is named.

use alloc::collections::BinaryHeap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;

use quorate_types::limits::PAGE_BYTES_MAX;
use quorate_types::{Caller, ChildSize, Error, Perms, Scopes, Size, SizeQuery, SubtreeSize, Zxid, path};
use smallvec::SmallVec;

use crate::children::ChildCursor;
use crate::tree::ZNODE_EXTRA_BYTES;
use crate::znode::{Znode, ZnodeId};
use crate::{Tree, ViewId, acl};

/// A measurement in progress. It holds a view until it is [ended](Tree::end_measurement).
#[derive(Debug)]
pub struct Measurement {
    query: SizeQuery,
    caller: Arc<Caller>,
    view: ViewId,
    /// The znode `/tenants` if the caller cannot use the znodes of tenants.
    hidden_below: Option<ZnodeId>,
    /// The top of the subtree, and the other ancestors of the next znode.
    stack: Vec<Level>,
    /// The smallest one first.
    biggest: BinaryHeap<Reverse<Part>>,
    unreadable: u64,
}

#[derive(Debug)]
struct Level {
    id: ZnodeId,
    next: ChildCursor,
    /// Of the znode, and the children before `next`.
    size: Size,
    /// The [`Part::bulk`] of the biggest of these children.
    bulk: Bulk,
    is_opaque: bool,
}

/// Znodes with the memory of their subtrees. Each is the parent of the one before it.
type Bulk = SmallVec<[(ZnodeId, u64); 2]>;

/// A child of the top. Among equal sizes, the earlier name counts as bigger, so that all servers answer alike.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Part {
    size: Size,
    /// Increases in the order of the names.
    position: Reverse<u64>,
    /// The child comes last, after its descendants that have more than half of its memory.
    bulk: Bulk,
}

impl Level {
    fn new(id: ZnodeId, znode: &Znode, is_opaque: bool) -> Level {
        let memory_bytes = (size_of::<Znode>() + ZNODE_EXTRA_BYTES + znode.body_bytes()) as u64;
        let size = Size { memory_bytes, data_bytes: znode.bytes().len() as u64, znodes: 1 };
        Level { id, next: ChildCursor::default(), size, bulk: Bulk::new(), is_opaque }
    }
}

impl Measurement {
    /// The state that is measured.
    #[must_use]
    pub fn view(&self) -> ViewId {
        self.view
    }

    /// Visits at most `znodes_max` znodes. Returns the result and the zxid of the measured state once all are visited.
    pub fn advance(&mut self, tree: &Tree, znodes_max: usize) -> Option<(SubtreeSize, Zxid)> {
        for _ in 0..znodes_max {
            let level = self.stack.last_mut().expect("the top stays");
            let parent = level.id;
            let children = tree.in_view(Some(self.view), level.id).0.children();
            match children.and_then(|children| children.next(&mut level.next)) {
                Some(child) => self.enter(tree, parent, child),
                None if self.stack.len() == 1 => return Some((self.result(tree), tree.view_zxid(self.view))),
                None => {
                    let level = self.stack.pop().expect("it has more than the top");
                    self.add(level);
                }
            }
        }
        None
    }

    fn enter(&mut self, tree: &Tree, parent: ZnodeId, child: ZnodeId) {
        let (znode, acl) = tree.in_view(Some(self.view), child);
        let is_hidden = self.hidden_below == Some(parent) && tree.is_tenant_root(znode);
        let is_inside = self.stack.last().is_some_and(|parent| parent.is_opaque);
        let is_opaque = is_inside || is_hidden || !acl::permits(acl, &self.caller, Perms::READ);
        if is_opaque && !is_inside && !shows_total(znode, acl.protects_subtree() && !is_hidden, &self.caller) {
            self.unreadable += 1;
        } else if znode.num_children() == 0 {
            self.add(Level::new(child, znode, is_opaque));
        } else {
            self.stack.push(Level::new(child, znode, is_opaque));
        }
    }

    /// Adds a complete subtree to its parent.
    fn add(&mut self, Level { id, size, mut bulk, .. }: Level) {
        bulk.retain(|(_, bytes)| *bytes > size.memory_bytes / 2);
        bulk.push((id, size.memory_bytes));
        let is_child_of_top = self.stack.len() == 1;
        let parent = self.stack.last_mut().expect("the top stays");
        parent.size += size;
        if parent.is_opaque {
            return;
        }
        if !is_child_of_top {
            if parent.bulk.last().is_none_or(|(_, biggest)| *biggest < size.memory_bytes) {
                parent.bulk = bulk;
            }
            return;
        }
        let part = Reverse(Part { size, position: Reverse(parent.size.znodes), bulk });
        if self.biggest.len() < self.query.limit as usize {
            self.biggest.push(part);
        } else if let Some(mut smallest) = self.biggest.peek_mut().filter(|smallest| part < **smallest) {
            *smallest = part;
        }
    }

    fn result(&mut self, tree: &Tree) -> SubtreeSize {
        let parts = core::mem::take(&mut self.biggest).into_sorted_vec();
        let child = |Reverse(Part { size, bulk, .. })| {
            let mut names = bulk.iter().rev().map(|(id, _)| tree.in_view(Some(self.view), *id).0.name_str());
            let path = path::join(self.query.path.as_str(), names.next().expect("the bulk ends with the child"));
            let below: String = names.flat_map(|name| ["/", name]).collect();
            ChildSize { size, mostly_in: (!below.is_empty()).then(|| path.clone() + &below), path }
        };
        let mut bytes = 0;
        let fits = |child: &ChildSize| {
            bytes += child.path_bytes();
            bytes <= PAGE_BYTES_MAX
        };
        let biggest = parts.into_iter().map(child).take_while(fits).collect();
        SubtreeSize { total: self.stack[0].size, unreadable: self.unreadable, biggest }
    }
}

/// Whether a caller gets the total of a subtree that it may not read. Without an auth file every client has the scope.
/// The total of a single private znode would be the length of its value.
fn shows_total(top: &Znode, is_protected: bool, caller: &Caller) -> bool {
    caller.scopes.contains(Scopes::CLUSTER_READ) && (is_protected || caller.is_vouched_for() && top.num_children() > 0)
}

impl Tree {
    /// # Errors
    /// [`quorate_types::Code::NoNode`] or [`quorate_types::Code::NoAuth`].
    pub fn begin_measurement(&mut self, query: &SizeQuery, caller: &Arc<Caller>) -> Result<Measurement, Error> {
        self.check_tenant(query.path.as_str(), caller)?;
        let readable = self.readable(&query.path, caller, Perms::READ);
        let is_opaque = readable.is_err();
        let top = readable.or_else(|denied| self.opaque_top(query.path.as_str(), caller).ok_or(denied))?;
        Ok(Measurement {
            query: query.clone(),
            caller: Arc::clone(caller),
            view: self.open_view(),
            hidden_below: self.parent_of_hidden_tenants(caller),
            stack: alloc::vec![Level::new(top, &self.slab[top], is_opaque)],
            biggest: BinaryHeap::new(),
            unreadable: 0,
        })
    }

    /// The znode at `path`, if the caller would also see its total by measuring its parent.
    fn opaque_top(&self, path: &str, caller: &Caller) -> Option<ZnodeId> {
        let id = self.lookup(path)?;
        let is_listed = id == ZnodeId::ROOT || acl::permits(self.acl_of(self.slab[id].parent), caller, Perms::READ);
        (is_listed && shows_total(&self.slab[id], self.acl_of(id).protects_subtree(), caller)).then_some(id)
    }

    pub fn end_measurement(&mut self, measurement: Measurement) {
        self.close_view(measurement.view);
    }
}
