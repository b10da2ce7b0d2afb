//! `LongLists`: reads of all names of a znode with very many children. They wait here while the tree collects the
//! names, in one slice per flush. Then they are answered like any other read, from the present state, so that the order
//! of their replies, watches and events is the usual one. Clients that list the same znode share the work.

use alloc::collections::VecDeque;

use quorate_tree::Tree;
use quorate_types::{LocalOp, OutboxId, Path, ReadOp, Request, Tag};

use crate::context::Context;
use crate::limits::SLICE_NAMES;
use crate::pipeline::interleave;
use crate::unanswered::LocalRequest;

/// Writes can change the list faster than its names are collected. So if collecting takes twice as long as it would
/// without writes, the slices double after every so many of them.
const SLICES_PER_DOUBLING: usize = 4;

#[derive(Debug, Default)]
pub(crate) struct LongLists {
    waiting: VecDeque<(Path, LocalRequest)>,
    /// Number of slices for the first request so far.
    slices: usize,
    /// The request that was taken last, which does not wait again.
    taken: Option<(OutboxId, Tag)>,
}

impl LongLists {
    pub(crate) fn has_work(&self) -> bool {
        !self.waiting.is_empty()
    }

    pub(crate) fn contains(&self, outbox: OutboxId) -> bool {
        self.waiting.iter().any(|(_, local)| local.outbox == outbox)
    }

    /// Lets a request wait if it reads a long list. Otherwise returns it.
    pub(crate) fn add_if_long(&mut self, local: LocalRequest, cx: &Context) -> Option<LocalRequest> {
        let Some(path) = long_list(&local.request, &cx.tree) else { return Some(local) };
        if self.taken.take() == Some((local.outbox, local.tag)) {
            return Some(local);
        }
        self.waiting.push_back((path.clone(), local));
        None
    }

    /// Collects one slice of names for the first request. Returns the request if it can be answered now.
    pub(crate) fn next(&mut self, cx: &mut Context) -> Option<LocalRequest> {
        while self.waiting.front().is_some_and(|(_, local)| !cx.pipeline.contains(local.outbox)) {
            self.take_first();
        }
        let Some((path, _)) = self.waiting.front() else {
            cx.tree.forget_child_names();
            return None;
        };
        let children = cx.tree.stat(path.as_str()).map_or(0, |stat| stat.num_children as usize);
        let doublings = self.slices.saturating_sub(2 * children / SLICE_NAMES) / SLICES_PER_DOUBLING;
        self.slices += 1;
        match cx.tree.collect_child_names(path, SLICE_NAMES << doublings.min(15)) {
            true => self.take_first(),
            false => None,
        }
    }

    /// Interleaves the waiting requests of tenants. The first one stays first.
    pub(crate) fn interleave_tenants(&mut self) {
        interleave(&mut self.waiting, |(_, local)| local.request.caller.tenant.clone());
    }

    fn take_first(&mut self) -> Option<LocalRequest> {
        let (_, local) = self.waiting.pop_front()?;
        self.slices = 0;
        self.taken = Some((local.outbox, local.tag));
        Some(local)
    }
}

/// The first znode of which the request reads more names than one slice has.
fn long_list<'a>(request: &'a Request<LocalOp>, tree: &Tree) -> Option<&'a Path> {
    let ops = match &request.op {
        LocalOp::Read { op, .. } => core::slice::from_ref(op),
        LocalOp::MultiRead(read) => &read.ops,
        _ => return None,
    };
    ops.iter().find_map(|op| match op {
        ReadOp::ChildNames { path } if tree.lists_more_than(SLICE_NAMES, path, &request.caller) => Some(path),
        _ => None,
    })
}
