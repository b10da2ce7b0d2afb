//! RestoreTruth: a restore replaces the whole state in one txn, its last step. The earlier steps are in the same epoch,
//! and change no znode. Each response reports the actual outcome of its step.
//!
//! After a restore, the state is the result of only a part of the history: the txns up to the backup, and the txns
//! after the restore.

use std::collections::BTreeMap;
use std::rc::Rc;

use quorate_tree::Tree;
use quorate_types::{Code, OutboxId, Reply, Response, Restore, Route, ServerId, Tag, Zxid};

use crate::sim::backup::Backup;

/// Identifies the request of a step.
pub(crate) type RequestKey = (ServerId, OutboxId, Tag);

/// The outcome that a response reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StepOutcome {
    /// Executed by the txn at this zxid.
    Done(Zxid),
    Refused,
    /// The step may take effect, or not.
    Unknown,
}

/// A restore in progress, according to the history.
struct PartialRestore {
    id: Zxid,
    backup: Zxid,
    chunks: u32,
    content: Vec<u8>,
}

#[derive(Default)]
pub(crate) struct Restores {
    backups: Vec<Rc<Backup>>,
    partial: Option<PartialRestore>,
    /// Finished restores, by the zxid at which they replaced the state.
    done: BTreeMap<Zxid, Rc<Backup>>,
    /// Committed steps.
    steps: BTreeMap<RequestKey, Zxid>,
    refused: Vec<RequestKey>,
    /// Number of restores that were dropped.
    pub(crate) dropped: u64,
}

impl Restores {
    /// A client has a backup, and may restore it.
    pub(crate) fn add_backup(&mut self, backup: &Rc<Backup>) {
        self.backups.push(Rc::clone(backup));
    }

    /// Number of finished restores, and how many of them were from other ensembles.
    pub(crate) fn counts(&self) -> (u64, u64) {
        let foreign = self.done.values().filter(|backup| backup.is_foreign).count();
        (self.done.len() as u64, foreign as u64)
    }

    /// Drops a restore in progress: it was aborted, or the marker of a new epoch is committed.
    pub(crate) fn drop_partial(&mut self) {
        self.dropped += u64::from(self.partial.take().is_some());
    }

    /// A step is committed. Returns the backup if it replaces the state.
    pub(crate) fn on_commit(&mut self, zxid: Zxid, route: Route, step: &Restore) -> Option<Rc<Backup>> {
        self.steps.insert((route.server, route.outbox, route.tag), zxid);
        let current = self.partial.as_ref().map(|partial| partial.id);
        match step {
            Restore::Begin { backup } => {
                assert_eq!(current, None, "RestoreTruth: a second restore begins at {zxid:?}");
                assert!(*backup < zxid, "RestoreTruth: a restore of the later {backup:?} begins at {zxid:?}");
                let chunks = 0;
                let content = Vec::new();
                self.partial = Some(PartialRestore { id: zxid, backup: *backup, chunks, content });
                return None;
            }
            Restore::Chunk { id, .. } | Restore::Finish { id, .. } | Restore::Abort { id } => {
                assert_eq!(current, Some(*id), "RestoreTruth: a step at {zxid:?} belongs to a dropped restore");
            }
        }
        match (step, self.partial.as_mut()) {
            (Restore::Chunk { index, bytes, .. }, Some(partial)) => {
                assert_eq!(partial.chunks, *index, "RestoreTruth: index of the chunk at {zxid:?}");
                partial.chunks += 1;
                partial.content.extend_from_slice(bytes);
            }
            (Restore::Finish { .. }, Some(partial)) => {
                let is_restored =
                    |known: &&Rc<Backup>| known.zxid == partial.backup && known.content == partial.content;
                let backup = self.backups.iter().find(is_restored).cloned();
                let backup = backup.unwrap_or_else(|| panic!("RestoreTruth: {zxid:?} restores an unknown backup"));
                self.partial = None;
                self.done.insert(zxid, Rc::clone(&backup));
                return Some(backup);
            }
            (Restore::Abort { .. }, _) => self.drop_partial(),
            _ => {}
        }
        None
    }

    /// Zxid of the last restore at or before `at`; zero if there is none.
    pub(crate) fn last(&self, at: Zxid) -> Zxid {
        self.done.range(..=at).next_back().map_or(Zxid::ZERO, |(zxid, _)| *zxid)
    }

    /// Whether the state at `at` includes the txn at `zxid`.
    pub(crate) fn is_part_of(&self, zxid: Zxid, mut at: Zxid) -> bool {
        while let Some((restored, backup)) = self.done.range(..=at).next_back()
            && *restored >= zxid
        {
            if backup.is_foreign {
                return false;
            }
            at = backup.zxid;
        }
        zxid <= at
    }

    /// Checks the response to a step. `is_valid`: the client has sent no damaged chunk.
    pub(crate) fn check_response(
        &mut self,
        key: RequestKey,
        step: &Restore,
        is_valid: bool,
        response: &Response,
    ) -> StepOutcome {
        let error = match response {
            Ok(Reply::RestoreStep { zxid }) => {
                let committed_at = self.steps.get(&key);
                assert_eq!(committed_at, Some(zxid), "RestoreTruth: reported zxid of {step:?} of {key:?}");
                return StepOutcome::Done(*zxid);
            }
            Ok(other) => panic!("RestoreTruth: the reply to {step:?} is {other:?}"),
            Err(error) => error,
        };
        match error.code() {
            Code::Unavailable | Code::DeadlineExceeded => return StepOutcome::Unknown,
            Code::RestoreInProgress if matches!(step, Restore::Begin { .. }) => {}
            Code::BadArguments => assert!(!is_valid, "RestoreTruth: a valid step is refused: {step:?}, {error:?}"),
            Code::DiskFull | Code::Throttled => {}
            other => panic!("RestoreTruth: {step:?} is refused with {other:?}"),
        }
        self.refused.push(key);
        StepOutcome::Refused
    }

    /// Checks a state of the history, if a restore has just produced it.
    pub(crate) fn check_state(&self, tree: &mut Tree) {
        if let Some(backup) = self.done.get(&tree.applied()) {
            backup.check(tree);
        }
    }

    /// Checks at the end of a run that refused steps were not committed.
    pub(crate) fn check(&self) {
        for refused in &self.refused {
            let committed_at = self.steps.get(refused);
            assert_eq!(committed_at, None, "RestoreTruth: the step of {refused:?} was refused, but committed");
        }
    }
}
