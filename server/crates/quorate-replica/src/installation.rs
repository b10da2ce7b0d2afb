//! `Installation`: replaces the state by a snapshot from the leader, so that the two are never in memory together.
//!
//! The snapshot is a verified file when agreement decides to install it. The replica then frees its state in slices,
//! the snapshot thread loads the new one, and only after that the log thread gets [`DiskOp::Install`]. So the data on
//! the disk stays as it was if the snapshot cannot be loaded. To agreement, all this is one operation of the disk,
//! during which it delivers nothing.
//!
//! Invariant: while there is an installation, the tree is only a [stand-in](Tree::discard_content). No request is
//! answered from it, and no snapshot is taken of it.

use alloc::boxed::Box;
use alloc::vec::Vec;

use quorate_tree::Tree;
use quorate_types::Zxid;
use quorate_zab::{ConnectionId, Input};

use crate::context::Context;
use crate::effect::{DiskOp, SnapshotOp};

#[derive(Debug)]
pub(crate) struct Installation {
    /// The last txn in the snapshot.
    pub(crate) zxid: Zxid,
    /// The connection to the leader, which waits as long as there is progress.
    pub(crate) connection: Option<ConnectionId>,
    stage: Stage,
    /// The operations for the log thread, until the state is loaded.
    held: Vec<DiskOp>,
}

#[derive(Debug)]
enum Stage {
    Freeing,
    Loading,
    /// The log thread switches to the snapshot.
    Loaded(Box<Tree>),
}

impl Installation {
    pub(crate) fn new(zxid: Zxid) -> Installation {
        Installation { zxid, connection: None, stage: Stage::Freeing, held: Vec::new() }
    }

    /// Ends a turn. `has_garbage`: [`Tree::sweep`] has not freed all of the old state yet.
    pub(crate) fn flush(&mut self, has_garbage: bool, cx: &mut Context) {
        if !matches!(self.stage, Stage::Loaded(_)) {
            self.held.append(&mut cx.effects.disk);
        }
        if matches!(self.stage, Stage::Freeing) && !has_garbage {
            self.stage = Stage::Loading;
            cx.effects.snapshot.push(SnapshotOp::Load);
        }
    }

    /// Handles the answer to [`SnapshotOp::Load`].
    pub(crate) fn on_loaded(&mut self, tree: Option<Box<Tree>>, cx: &mut Context) {
        if let Some(connection) = self.connection {
            cx.agreement.step(cx.now.monotonic_ms, Input::SnapshotProgress(connection));
        }
        let Some(tree) = tree else { return cx.effects.snapshot.push(SnapshotOp::Load) };
        self.stage = Stage::Loaded(tree);
        cx.effects.disk.splice(..0, self.held.drain(..));
    }

    /// The loaded state.
    pub(crate) fn into_tree(self) -> Option<Tree> {
        match self.stage {
            Stage::Freeing | Stage::Loading => None,
            Stage::Loaded(tree) => Some(*tree),
        }
    }
}
