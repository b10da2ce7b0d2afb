//! `Restores`: aborts the restore of a backup if the client has stopped sending it. [`epoch_to_exceed`] checks whether
//! a restore can begin. Both run on the leader. [`check_origin`] tells the backups of other ensembles.
//!
//! Snapshots do not contain the received parts of a backup. So no snapshot is taken during a restore, and the log since
//! the restore began is kept: a server that restarts or synchronizes reaches the same state.

use alloc::format;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::codec::Reader;
use quorate_types::{Code, Epoch, Error, Proposal, Request, Restore, SessionId, TakeoverStep, Update, Zxid};
use quorate_zab::Configs;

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

/// Refuses a backup of another incarnation, unless this one was recovered from it, or has no data to lose. `config` is
/// from the header of the backup.
pub(crate) fn check_origin(config: Bytes, cx: &Context) -> Result<(), Error> {
    let lineage = cx.agreement.zab.lineage();
    let of_backup = Configs::decode(&mut Reader::new(config)).ok().and_then(|configs| configs.incarnation_id());
    let (Some(of_backup), Some(own)) = (of_backup, lineage.incarnation_id) else { return Ok(()) };
    let is_ancestor = lineage.ancestors.iter().any(|ancestor| ancestor.incarnation_id == Some(of_backup));
    if of_backup == own || is_ancestor || !cx.tree.has_user_znodes() {
        return Ok(());
    }
    let detail = format!(
        "the backup is from another ensemble: its founding id is {of_backup}, but this one has {own}, and has data; set \
         `force_cluster` (--force-cluster) to restore it anyway"
    );
    Err(Error::new(Code::BadArguments, detail))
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
