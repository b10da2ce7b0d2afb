//! `Restores`: aborts the restore of a backup if the client has stopped sending it. [`epoch_to_exceed`] checks whether
//! a restore can begin. Both run on the leader.
//!
//! Snapshots do not contain the received parts of a backup. So no snapshot is taken during a restore, and the log since
//! the restore began is kept: a server that restarts or synchronizes reaches the same state.

use alloc::format;

use quorate_tree::Tree;
use quorate_types::{Code, Epoch, Error, Proposal, Request, Restore, SessionId, TakeoverStep, Update, Zxid};

use crate::context::Context;
use crate::limits::RESTORE_IDLE_MS;

/// The greatest epoch of a backup that can be restored. The ensemble continues in later epochs, and can elect no leader
/// once all epochs are used. So half of them, about a thousand million, are kept for the elections after the restore.
pub(crate) const BACKUP_EPOCH_MAX: Epoch = Epoch(Epoch::MAX.0 / 2);

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Restores {
    /// When the last step of a restore was proposed or applied.
    last_step_ms: u64,
}

impl Restores {
    pub(crate) fn on_step(&mut self, now_ms: u64) {
        self.last_step_ms = now_ms;
    }

    /// Aborts a restore without a step for [`RESTORE_IDLE_MS`].
    pub(crate) fn abort_idle(&mut self, cx: &mut Context) {
        let Some(id) = cx.tree.restoring() else { return };
        let op = Update::Restore(Restore::Abort { id });
        if cx.now_ms() < self.last_step_ms + RESTORE_IDLE_MS || cx.pending.must_wait(&op) {
            return;
        }
        let wall_ms = cx.now.wall_ms;
        cx.propose_internal(|pending, tree, zxid| pending.prepare_internal(tree, &op, SessionId::NONE, zxid, wall_ms));
    }
}

/// Returns the epoch of the backup if the backup's last zxid is not before `next`, the zxid of the next txn. Then the
/// leader has to begin a later epoch before the restore, so that no restored znode has a future zxid. The same holds
/// for a txn of ZooKeeper.
pub(crate) fn epoch_to_exceed(request: &Request<Proposal>, next: Zxid, tree: &Tree) -> Result<Option<Epoch>, Error> {
    let backup = match &request.op {
        Proposal::Update(Update::Restore(Restore::Begin { backup })) if tree.restoring().is_none() => *backup,
        Proposal::Update(Update::Takeover(TakeoverStep::Follow(txn))) => txn.zxid,
        _ => return Ok(None),
    };
    if backup < next || tree.check_full_access(&request.caller).is_err() {
        return Ok(None);
    }
    if backup.epoch() > BACKUP_EPOCH_MAX {
        let epoch = backup.epoch().0;
        let max = BACKUP_EPOCH_MAX.0;
        let detail = format!(
            "the backup has epoch {epoch}, but the limit is {max}, which leaves enough epochs for later elections; \
             restore another backup"
        );
        return Err(Error::new(Code::BadArguments, detail));
    }
    Ok(Some(backup.epoch()))
}
