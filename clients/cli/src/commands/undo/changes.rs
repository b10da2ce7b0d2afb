//! `Changes`: what has happened in a subtree since a point, summed up by txn and by path.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ops::ControlFlow;

use quorate_client::{Author, Client, Error, EventKind, History, PointInTime, Reason, Stat, ZnodeKind};

use super::selection::Selection;
use super::transactions::Transactions;
use crate::commands::apply::present::Present;
use crate::disk_history::{self, Reach};
use crate::document::hex;
use crate::exit::Failure;
use crate::text::escape_line;

#[derive(Default)]
pub(super) struct Changes {
    /// The chosen txns.
    pub(super) transactions: Transactions,
    /// Without the changes of ephemeral and of excluded znodes.
    pub(super) paths: BTreeMap<String, PathChanges>,
    /// Where the history begins, if that is after the point.
    cut_at: Option<Reach>,
    pub(super) is_complete: bool,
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
    /// The first txn so far that is not chosen.
    pub(super) other: Option<OtherTxn>,
    /// The deletions, newest first, but only the last one with a changed ACL and the first one.
    pub(super) deletions: Vec<PastChange>,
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
        let wanted = disk_history::Changes { top, recursive: true, through: Some(present.zxid), since };
        let ControlFlow::Continue(reach) = wanted.visit(client, add_page).await?;
        changes.is_complete = reach.covers(since);
        changes.cut_at = Some(reach).filter(|_| !changes.is_complete);
        Ok(changes)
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
        let zxids = &self.transactions.zxids;
        let missing = selection.only.iter().find(|zxid| !zxids.contains(zxid));
        let chosen = match (missing, zxids.last()) {
            (None, Some(first)) => return Ok(*first),
            (Some(zxid), _) => hex(*zxid),
            (None, None) => format!("of {}", escape_line(selection.author.as_deref().unwrap_or_default())),
        };
        Err(Failure::Other(format!(
            "nothing was changed: no transaction {chosen} has changed a persistent znode at or below {top} that you \
             may read; `quorate history -R {top} --since 1d` shows the transactions and their authors"
        )))
    }

    /// Takes the changes newest first.
    fn add(&mut self, page: &History, at: usize, present: &Present, selection: &Selection) {
        let event = &page.changes[at];
        if event.stat.is_ephemeral() || selection.excludes(&event.path) {
            return;
        }
        let change = PastChange { zxid: event.zxid, kind: event.kind, stat: event.stat };
        let path = self.paths.entry(event.path.clone()).or_default();
        path.last_zxid = path.last_zxid.max(event.zxid);
        if event.kind == EventKind::Deleted {
            path.deletions.truncate(usize::from(path.deletions.first().is_some_and(|last| last.stat.aversion != 0)));
            path.deletions.push(change);
        }
        if !is_undoable(page, at, present, selection) {
            return;
        }
        let author = page.authors.get(at).and_then(Option::as_ref);
        if author.is_none() {
            self.without_author = Some(event.zxid);
        }
        if selection.has_txn(event.zxid, author) {
            path.first = Some(change);
            path.overwritten_by.clone_from(&path.other);
            self.transactions.add(page, at);
        } else {
            path.other =
                Some(OtherTxn { zxid: event.zxid, time_ms: page.times_ms.get(at).copied(), author: author.cloned() });
        }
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
