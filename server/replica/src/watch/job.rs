//! `Job`: an initial state or a tree that is read in slices, and sent to one outbox.

use quorate_tree::Tree;
use quorate_types::{OutboxId, Reply, Resume, Zxid};

use super::initial::InitialState;
use super::slice::Slice;
use super::traversal::Traversal;
use super::tree_stream::TreeStream;
use crate::history::{ChangeHistory, HistoryCursor};
use crate::{Delivery, Effects, WatchItem};

#[derive(Debug)]
pub(super) struct Job {
    pub(super) kind: JobKind,
    /// `None` before the job has begun.
    open: Option<OpenJob>,
}

#[derive(Debug)]
pub(super) enum JobKind {
    Initial(InitialState),
    Tree(TreeStream),
}

/// The progress of a job that has begun.
#[derive(Debug)]
pub(super) struct OpenJob {
    pub(super) traversal: Traversal,
    /// The position in the history from which a watch continues after the state of the traversal.
    pub(super) cursor: HistoryCursor,
}

impl Job {
    pub(super) fn new(kind: JobKind) -> Job {
        Job { kind, open: None }
    }

    pub(super) fn has_begun(&self) -> bool {
        self.open.is_some()
    }

    /// The zxid of the state that the job sends; `None` before the job has begun.
    pub(super) fn zxid(&self) -> Option<Zxid> {
        self.open.as_ref().map(|open| open.traversal.zxid())
    }

    /// Begins to read the current state. `cursor` is the position in the history just after that state.
    pub(super) fn begin(&mut self, tree: &mut Tree, cursor: HistoryCursor) {
        let path = match &self.kind {
            JobKind::Initial(initial) => &*initial.key.path,
            JobKind::Tree(stream) => stream.request.path.as_str(),
        };
        self.open = Some(OpenJob { traversal: Traversal::open(tree, path), cursor });
    }

    /// Closes the view, so that the job can begin again.
    pub(super) fn reset(&mut self, tree: &mut Tree) {
        if let JobKind::Tree(stream) = &mut self.kind {
            stream.has_top = false;
            stream.unreadable = 0;
        }
        if let Some(open) = self.open.take() {
            open.traversal.close(tree);
        }
    }

    /// Moves the cursor of an initial state to the end of the history if no change so far concerns its watch. So writes
    /// elsewhere cannot make the history move past the watch.
    pub(super) fn skip_other_changes(&mut self, history: &ChangeHistory, tree: &Tree) {
        if let (JobKind::Initial(InitialState { key, .. }), Some(OpenJob { traversal, cursor })) =
            (&self.kind, &mut self.open)
            && traversal.zxid() >= tree.visible_since(&key.path, &key.caller)
            && history.is_quiet(&key.path, key.scope, Resume { zxid: traversal.zxid(), index: u32::MAX }, tree)
        {
            *cursor = history.end_cursor();
        }
    }

    /// Bytes of old znode versions that the job pins.
    pub(super) fn pinned_bytes(&self, tree: &Tree) -> usize {
        self.open.as_ref().map_or(0, |open| open.traversal.pinned_bytes(tree))
    }

    /// Emits the next part of a job that has begun. Returns whether it was the last one.
    pub(super) fn read(&mut self, outbox: OutboxId, tree: &Tree, slice: &mut Slice, out: &mut Effects) -> bool {
        let Some(OpenJob { traversal, .. }) = &mut self.open else { return false };
        let zxid = traversal.zxid();
        match &mut self.kind {
            JobKind::Initial(initial) => {
                let mut emit = |item| out.outbox.push((outbox, Delivery::to_watch(initial.watch, item)));
                if !traversal.has_begun() {
                    emit(WatchItem::Created(zxid, initial.key.access));
                }
                let mut is_done = false;
                while !is_done && slice.has_budget() {
                    let events;
                    (events, is_done) = initial.read(traversal, tree, slice);
                    if !events.is_empty() {
                        emit(WatchItem::Events(events.into()));
                    }
                }
                if is_done {
                    emit(WatchItem::Synced(zxid));
                }
                is_done
            }
            JobKind::Tree(stream) => {
                let is_first = !traversal.has_begun();
                let (nodes, end) = match stream.read(traversal, tree, slice) {
                    Ok((nodes, false)) => (nodes, None),
                    Ok((nodes, true)) => (nodes, Some(Ok(Reply::TreeStreamed { zxid, unreadable: stream.unreadable }))),
                    Err(error) => (alloc::vec::Vec::new(), Some(Err(error))),
                };
                // A search shows at once that it has begun, and at which zxid, even if it has found nothing yet.
                if !nodes.is_empty() || is_first && stream.has_top {
                    out.outbox.push((outbox, Delivery::Tree { tag: stream.tag, zxid, nodes }));
                }
                let is_done = end.is_some();
                out.outbox.extend(end.map(|response| (outbox, Delivery::Reply { tag: stream.tag, zxid, response })));
                is_done
            }
        }
    }

    pub(super) fn into_parts(self) -> (JobKind, Option<OpenJob>) {
        (self.kind, self.open)
    }

    pub(super) fn into_traversal(self) -> Option<Traversal> {
        self.open.map(|open| open.traversal)
    }
}
