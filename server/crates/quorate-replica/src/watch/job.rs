//! `Job`: an initial state or a tree that is read in slices, and sent to one outbox.

use quorate_tree::Tree;
use quorate_types::{OutboxId, Resume, Zxid};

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
            stream.reset();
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

    /// Memory of the znodes that the job has rolled back.
    pub(super) fn rolled_back_bytes(&self) -> usize {
        match &self.kind {
            JobKind::Initial(_) => 0,
            JobKind::Tree(stream) => stream.rolled_back_bytes(),
        }
    }

    /// Emits the next part of a job that has begun. Returns whether it was the last one.
    pub(super) fn read(
        &mut self,
        outbox: OutboxId,
        tree: &Tree,
        history: &ChangeHistory,
        slice: &mut Slice,
        out: &mut Effects,
    ) -> bool {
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
                let mut emit = |delivery| out.outbox.push((outbox, delivery));
                let Some(response) = stream.advance(traversal, tree, history, slice, &mut emit) else { return false };
                emit(Delivery::Reply { tag: stream.tag, zxid, response });
                true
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
