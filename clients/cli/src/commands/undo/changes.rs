//! `Changes`: what has happened in a subtree since a point, summed up by txn and by path.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::ops::ControlFlow;

use quorate_client::{Author, Client, Error, EventKind, History, NeededChanges, PointInTime, Reason, Stat, ZnodeKind};

use super::selection::Selection;
use super::transactions::Transactions;
use crate::commands::apply::present::Present;
use crate::disk_history::{self, Extent, Reach};
use crate::document::hex;
use crate::exit::Failure;
use crate::text::escape_line;

#[derive(Default)]
pub(super) struct Changes {
    /// The chosen txns.
    pub(super) transactions: Transactions,
    /// Without the changes of ephemeral and of excluded znodes.
    pub(super) paths: BTreeMap<String, PathChanges>,
    /// The same for the ancestors of the subtree that were deleted, even if they exist again.
    above: BTreeMap<String, PathChanges>,
    /// The txns of `--only` with a change in `paths` or `above`, even one that is not undone. They settle conflicts.
    seen: BTreeSet<u64>,
    /// The excluded paths at or below which something has changed.
    pub(super) exclusions: BTreeSet<String>,
    /// Where the history begins, if that is after the point.
    cut_at: Option<Reach>,
    pub(super) is_complete: bool,
    /// Whether `transactions` is complete. It can end earlier than the deletions.
    pub(super) has_all_txns: bool,
    /// A txn that names no author.
    without_author: Option<u64>,
}

/// The changes at one path.
#[derive(Default)]
pub(super) struct PathChanges {
    /// The last txn that has changed anything at the path.
    pub(super) last_zxid: u64,
    /// The first change of a chosen txn.
    pub(super) first: Option<PastChange>,
    /// A txn after that change which is not chosen.
    pub(super) overwritten_by: Option<OtherTxn>,
    /// The first deletion by a chosen txn.
    pub(super) chosen_deletion: Option<PastChange>,
    /// A txn after that deletion which is not chosen.
    after_deletion: Option<OtherTxn>,
    /// The first txn so far that is not chosen.
    pub(super) other: Option<OtherTxn>,
    /// The deletions, newest first, but only the last one, the last one of a persistent znode, and those of znodes
    /// whose ACLs were changed.
    deletions: Vec<PastChange>,
    has_persistent_deletion: bool,
}

#[derive(Clone, Copy)]
pub(super) struct PastChange {
    pub(super) zxid: u64,
    pub(super) kind: EventKind,
    /// After the change; for a deletion, before it.
    pub(super) stat: Stat,
}

#[derive(Clone)]
pub(super) struct OtherTxn {
    pub(super) zxid: u64,
    pub(super) time_ms: Option<i64>,
    pub(super) author: Option<Author>,
}

impl Changes {
    /// Reads the changes that have led from `since` to the `present`.
    pub(super) async fn read(
        client: &Client,
        top: &str,
        since: PointInTime,
        extent: Extent,
        present: &Present,
        selection: &Selection,
    ) -> Result<Changes, Error> {
        let mut changes = Changes::default();
        let add_page = |page: &History| {
            for at in 0..page.changes.len() {
                changes.add(page, at, present, selection);
            }
            ControlFlow::<Infallible>::Continue(())
        };
        let wanted = disk_history::Changes { top, recursive: true, through: Some(present.zxid), since, extent };
        let ControlFlow::Continue(reach) = wanted.visit(client, add_page).await?;
        changes.is_complete = reach.covers(since);
        changes.cut_at = if changes.is_complete { None } else { Some(reach) };
        let missing = present.missing_ancestors.iter().map(|ancestor| &ancestor.path);
        let new = present.ancestors.iter().filter(|(_, stat)| !since.includes(stat.czxid, stat.ctime_ms));
        for ancestor in missing.chain(new.map(|(path, _)| path)) {
            let at_path = changes.above.entry(ancestor.clone()).or_default();
            let add_page = |page: &History| {
                for (at, change) in page.changes.iter().enumerate() {
                    at_path.add(page, at, present, selection);
                    changes.seen.extend(selection.only.iter().find(|zxid| **zxid == change.zxid));
                }
                ControlFlow::<Infallible>::Continue(())
            };
            let wanted = disk_history::Changes { top: ancestor, recursive: false, ..wanted };
            let ControlFlow::Continue(reach) = match wanted.visit(client, add_page).await {
                // ADMIN is enough to see the stat of an ancestor, but not its history.
                Err(error) if error.reason() == Reason::NoAuth => continue,
                visited => visited?,
            };
            changes.is_complete &= reach.covers(since);
        }
        changes.has_all_txns = changes.is_complete;
        Ok(changes)
    }

    /// Like [`Changes::read`], for the state of a backup or a data directory, which may be days old. The txns come only
    /// from memory: a longer preview is not worth the servers' logs. With `needs_deletions`, these are read there, too.
    ///
    /// A backup has to work whatever has become of the servers' history, so an error only leaves the result incomplete.
    pub(super) async fn read_beside_backup(
        client: &Client,
        top: &str,
        since: PointInTime,
        needs_deletions: bool,
        present: &Present,
        selection: &Selection,
    ) -> Changes {
        let recent = Changes::read(client, top, since, Extent::Memory, present, selection).await.unwrap_or_default();
        if recent.is_complete || !needs_deletions {
            return recent;
        }
        let extent = selection.extent(NeededChanges::Deletions, present);
        match Changes::read(client, top, since, extent, present, selection).await {
            Ok(all) => Changes { transactions: recent.transactions, has_all_txns: false, ..all },
            Err(_) => recent,
        }
    }

    /// Adds the changes that have come before these. All txns of both have to be chosen.
    pub(super) fn append(&mut self, older: Changes) {
        self.transactions.append(older.transactions);
        for (path, at_path) in older.paths {
            self.paths.entry(path).or_default().append(at_path);
        }
        for (path, at_path) in older.above {
            self.above.entry(path).or_default().append(at_path);
        }
        self.exclusions.extend(older.exclusions);
        self.cut_at = self.cut_at.or(older.cut_at);
        self.is_complete &= older.is_complete;
        self.has_all_txns &= older.has_all_txns;
    }

    /// The changes at a path in the subtree or above it.
    pub(super) fn at(&self, path: &str) -> Option<&PathChanges> {
        self.paths.get(path).or_else(|| self.above.get(path))
    }

    /// See [`PathChanges::deletions`].
    pub(super) fn deletions_at(&self, path: &str) -> &[PastChange] {
        self.at(path).map_or(&[], |at_path| &at_path.deletions)
    }

    /// Returns the zxid of the first chosen txn, after checking that the history has all of them.
    pub(super) fn first_chosen(&self, top: &str, selection: &Selection) -> Result<u64, Failure> {
        let top = escape_line(top);
        if let Some(reach) = self.cut_at {
            let message = format!(
                "the history of {top} reaches back to {reach} only: name a later point; for an earlier one, an \
                 operator can use --before with --log or --backup"
            );
            return Err(Error::new(Reason::Compacted, message).into());
        }
        if let (Some(zxid), Some(_)) = (self.without_author, &selection.author) {
            let remedy = "name the transactions with --only, or begin later";
            return Err(Failure::Other(format!("transaction {} names no author: {remedy}", hex(zxid))));
        }
        let missing = selection.only.iter().find(|zxid| !self.seen.contains(zxid));
        if let (None, Some(first)) = (missing, self.transactions.zxids.last()) {
            return Ok(*first);
        }
        let chosen = match missing.or(selection.only.first()) {
            Some(zxid) => hex(*zxid),
            None => format!("of {}", escape_line(selection.author.as_deref().unwrap_or_default())),
        };
        let apart = if selection.exclude.is_empty() { "" } else { " and have not excluded" };
        Err(Failure::Other(format!(
            "nothing was changed: no transaction {chosen} has changed a persistent znode at or below {top} that you \
             may read{apart}; `quorate history -R {top} --since 1d` shows the transactions and their authors"
        )))
    }

    /// Takes the changes newest first.
    fn add(&mut self, page: &History, at: usize, present: &Present, selection: &Selection) {
        let event = &page.changes[at];
        self.exclusions.extend(selection.exclusions_of(&event.path).cloned());
        if event.stat.is_ephemeral() || selection.excludes(&event.path) {
            return;
        }
        if page.authors.get(at).is_none_or(Option::is_none) && is_undoable(page, at, present, selection) {
            self.without_author = Some(event.zxid);
        }
        self.seen.extend(selection.only.iter().find(|zxid| **zxid == event.zxid));
        if self.paths.entry(event.path.clone()).or_default().add(page, at, present, selection) {
            self.transactions.add(page, at);
        }
    }
}

impl PathChanges {
    /// For an ancestor of the subtree: the txn before which it was as it should come back. What others have written to
    /// it before its deletion stays.
    pub(super) fn first_to_undo(&self) -> Option<u64> {
        match self.first {
            Some(first) if first.kind != EventKind::Created && self.overwritten_by.is_none() => Some(first.zxid),
            _ => self.chosen_deletion.map(|deletion| deletion.zxid),
        }
    }

    /// For a missing parent: the txn that is not chosen, but would be taken back if the parent came back.
    pub(super) fn conflict_as_parent(&self) -> Option<&OtherTxn> {
        self.chosen_deletion.map_or(&self.other, |_| &self.after_deletion).as_ref()
    }

    fn append(&mut self, older: PathChanges) {
        self.last_zxid = self.last_zxid.max(older.last_zxid);
        self.first = older.first.or(self.first);
        self.chosen_deletion = older.chosen_deletion.or(self.chosen_deletion);
        self.deletions.extend(older.deletions);
    }

    /// Takes the changes newest first. Returns whether this one is chosen.
    fn add(&mut self, page: &History, at: usize, present: &Present, selection: &Selection) -> bool {
        let event = &page.changes[at];
        let change = PastChange { zxid: event.zxid, kind: event.kind, stat: event.stat };
        self.last_zxid = self.last_zxid.max(event.zxid);
        let is_deletion = event.kind == EventKind::Deleted && !event.stat.is_ephemeral();
        let is_undoable = is_undoable(page, at, present, selection);
        let is_last = self.deletions.is_empty() || is_undoable && !self.has_persistent_deletion;
        if is_deletion && (is_last || event.stat.aversion != 0) {
            self.deletions.push(change);
            self.has_persistent_deletion |= is_undoable;
        }
        let author = page.authors.get(at).and_then(Option::as_ref);
        // Libraries create empty containers as parents, but a value in one is somebody's work.
        let has_written =
            event.kind != EventKind::Deleted && event.stat.data_length > 0 && event.data != event.previous_data;
        if !selection.has_txn(event.zxid, author) {
            if is_undoable || has_written {
                let time_ms = page.times_ms.get(at).copied();
                self.other = Some(OtherTxn { zxid: event.zxid, time_ms, author: author.cloned() });
            }
            return false;
        }
        if is_deletion {
            self.chosen_deletion = Some(change);
            self.after_deletion.clone_from(&self.other);
        }
        if is_undoable {
            self.first = Some(change);
            self.overwritten_by.clone_from(&self.other);
        }
        is_undoable
    }
}

/// Whether the change at the position `at` of a page has altered a persistent znode of the users that is not excluded.
pub(super) fn is_undoable(page: &History, at: usize, present: &Present, selection: &Selection) -> bool {
    let change = &page.changes[at];
    if present.is_reserved(&change.path) || selection.excludes(&change.path) {
        return false;
    }
    match page.kinds.get(at).copied().flatten() {
        Some(ZnodeKind::Persistent) => change.kind != EventKind::Changed || change.data != change.previous_data,
        Some(_) => false,
        // The server knows too little about such a change to undo it, and will say so.
        None => !change.stat.is_ephemeral(),
    }
}
