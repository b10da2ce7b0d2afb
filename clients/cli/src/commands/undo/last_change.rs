//! Finds the txn that a bare `undo` takes back. It looks only into the server's memory: a command without a zxid must
//! not reach a change of days ago.

use std::collections::HashMap;

use bytes::Bytes;
use quorate_client::{Client, Event, EventKind, History};

use super::changes::is_undoable;
use super::selection::Selection;
use crate::commands::apply::present::Present;
use crate::disk_history::{PAGE_CHANGES, Reach};
use crate::document::hex;
use crate::exit::Failure;
use crate::report::print_message;
use crate::text::escape_line;

/// Number of pages after the last txn that are searched for the changes that it has taken back.
const EARLIER_PAGES_MAX: usize = 20;

/// The last txn that has changed a persistent znode of the subtree.
pub(super) struct LastChange {
    pub(super) zxid: u64,
    /// The txn whose changes it has taken back, if it looks like an undo.
    reverts: Option<u64>,
    /// The newest txn of which it has taken back a change.
    newest_reverted: Option<u64>,
    /// Whether it has done more than delete znodes.
    has_written: bool,
    /// What the txn has left at each path, unless an earlier change has replaced just that: `None` for no znode.
    unmatched: HashMap<String, Option<Option<Bytes>>>,
}

impl LastChange {
    pub(super) async fn find(
        client: &Client,
        top: &str,
        present: &Present,
        selection: &Selection,
    ) -> Result<LastChange, Failure> {
        let request =
            |zxid, index| client.history(top).recursive(true).limit(PAGE_CHANGES).before(zxid).before_index(index);
        let mut page = request(present.zxid + 1, 0).await?;
        let mut last: Option<LastChange> = None;
        let mut earlier_pages = 0;
        loop {
            for at in (0..page.changes.len()).filter(|at| is_undoable(&page, *at, present, selection)) {
                let change = &page.changes[at];
                let last = last.get_or_insert_with(|| LastChange::new(change.zxid));
                let is_deletion = change.kind == EventKind::Deleted;
                if change.zxid == last.zxid {
                    last.unmatched.entry(change.path.clone()).or_insert((!is_deletion).then(|| change.data.clone()));
                    last.has_written |= !is_deletion;
                } else {
                    last.compare_with(change);
                    earlier_pages = earlier_pages.max(1);
                }
            }
            let is_enough =
                last.as_ref().is_some_and(|last| last.reverts.is_some()) || earlier_pages > EARLIER_PAGES_MAX;
            match page.next_before {
                Some(zxid) if !is_enough => page = request(zxid, page.next_before_index).await?,
                _ => return last.ok_or_else(|| nothing_to_undo(top, &page)),
            }
            earlier_pages += earlier_pages.min(1);
        }
    }

    fn new(zxid: u64) -> LastChange {
        LastChange { zxid, reverts: None, newest_reverted: None, has_written: false, unmatched: HashMap::new() }
    }

    /// Says if the user may have meant another txn.
    pub(super) fn warn(&self) {
        let Some(reverted) = self.reverts.map(hex) else { return };
        let zxid = hex(self.zxid);
        if self.has_written {
            print_message(format_args!(
                "warning: transaction {zxid} looks like an undo of {reverted}, and undoing it makes that change again; \
                 --only is safe to repeat"
            ));
        } else if self.newest_reverted == self.reverts {
            // An ordinary deletion looks the same, so this is no warning.
            print_message(format_args!("this brings back what transaction {reverted} had created"));
        }
    }

    /// Takes the earlier changes, newest first.
    fn compare_with(&mut self, earlier: &Event) {
        let replaced = (earlier.kind != EventKind::Created).then(|| earlier.previous_data.clone());
        if self.unmatched.get(&earlier.path) == Some(&replaced) {
            self.unmatched.remove(&earlier.path);
            self.newest_reverted.get_or_insert(earlier.zxid);
            self.reverts = self.unmatched.is_empty().then_some(earlier.zxid);
        }
    }
}

fn nothing_to_undo(top: &str, last_page: &History) -> Failure {
    let top = escape_line(top);
    Failure::Other(match last_page.since {
        0 => format!("nothing to undo: no persistent znode that you may read has ever changed at or below {top}"),
        _ => format!(
            "the history in the server's memory begins after {}, and has no change of a persistent znode at or below \
             {top} that you may read; `quorate history -R {top} --since 1d` searches its log, and --only takes a zxid \
             from there; for an earlier change, an operator can add --log or --backup",
            Reach::of(last_page)
        ),
    })
}

/// The error for a txn that the server lists, but can no longer roll back in memory.
pub(super) fn only_on_disk(top: &str, zxid: u64) -> String {
    let zxid = hex(zxid);
    format!(
        "the last change is that of zxid {zxid}, and the state before it is no longer in the server's memory: \
         `quorate undo {} --only {zxid}` reads it from the log",
        escape_line(top)
    )
}
