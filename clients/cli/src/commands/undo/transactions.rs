//! `Transactions`: the txns that an undo reverts, as far as the history of the server lists them.

use std::ops::ControlFlow;

use quorate_client::{Author, Client, Error, EventKind, History, Reason, ZnodeKind};
use quorate_json::{AuthorDocument, Timestamp};
use serde_json::{Value, json};

use crate::commands::apply::present::Present;
use crate::commands::history::{note_missing_authors, txn_fields};
use crate::document::hex;
use crate::exit::Failure;
use crate::report::print_message;
use crate::text::escape_line;

/// A preview names this many txns, the newest ones.
const LISTED_MAX: usize = 10;

/// The largest page of the history.
const PAGE_CHANGES: u32 = 1_000;

#[derive(Default)]
pub(super) struct Transactions {
    /// Newest first.
    listed: Vec<Transaction>,
    /// Whether older txns may be reverted, too.
    may_have_more: bool,
    /// Whether the last change before the listed txns is a deletion.
    follows_deletion: bool,
}

/// A txn, with the numbers of the persistent znodes in the subtree that it has changed.
struct Transaction {
    zxid: u64,
    time_ms: Option<i64>,
    author: Option<Author>,
    created: u64,
    changed: u64,
    deleted: u64,
}

/// Returns the zxid of the last txn that has changed a persistent znode of the subtree.
pub(super) async fn last_zxid(client: &Client, top: &str, present: &Present) -> Result<u64, Failure> {
    let visit = |page: &History, at: usize| match is_undoable(page, at, present) {
        true => ControlFlow::Break(page.changes[at].zxid),
        false => ControlFlow::Continue(()),
    };
    match visit_changes(client, top, present, visit).await? {
        ControlFlow::Break(zxid) => Ok(zxid),
        ControlFlow::Continue(0) => Err(Failure::Other(format!(
            "nothing to undo: no persistent znode that you may read has ever changed at or below {}",
            escape_line(top)
        ))),
        ControlFlow::Continue(since) => Err(Failure::Other(format!(
            "the server's history begins after zxid {}, and has no change of a persistent znode at or below {} that \
             you may read; for an earlier change, an operator can add --log or --backup",
            hex(since),
            escape_line(top)
        ))),
    }
}

impl Transactions {
    pub(super) async fn after(zxid: u64, client: &Client, top: &str, present: &Present) -> Result<Transactions, Error> {
        let mut transactions = Transactions::default();
        let visit = |page: &History, at: usize| {
            if page.changes[at].zxid <= zxid {
                transactions.follows_deletion =
                    page.changes[at].kind == EventKind::Deleted && is_undoable(page, at, present);
                return ControlFlow::Break(());
            }
            if is_undoable(page, at, present) { transactions.add(page, at) } else { ControlFlow::Continue(()) }
        };
        match visit_changes(client, top, present, visit).await {
            Ok(ControlFlow::Break(())) => {}
            Ok(ControlFlow::Continue(since)) => transactions.may_have_more = since > zxid,
            // An undo from a log or a backup also works with servers that list no changes of subtrees.
            Err(error) if error.reason() == Reason::Unimplemented => transactions.may_have_more = true,
            Err(error) => return Err(error),
        }
        Ok(transactions)
    }

    /// Counts the change at the position `at` of a page. Breaks if its txn is one too many.
    fn add(&mut self, page: &History, at: usize) -> ControlFlow<()> {
        let change = &page.changes[at];
        if self.listed.last().is_none_or(|last| last.zxid != change.zxid) {
            if self.listed.len() == LISTED_MAX {
                self.may_have_more = true;
                return ControlFlow::Break(());
            }
            let time_ms = page.times_ms.get(at).copied();
            let author = page.authors.get(at).cloned().flatten();
            self.listed.push(Transaction { zxid: change.zxid, time_ms, author, created: 0, changed: 0, deleted: 0 });
        }
        let txn = self.listed.last_mut().expect("the txn of the change is listed");
        match change.kind {
            EventKind::Created => txn.created += 1,
            EventKind::Changed | EventKind::Unknown => txn.changed += 1,
            EventKind::Deleted => txn.deleted += 1,
        }
        ControlFlow::Continue(())
    }

    pub(super) fn print(&self) {
        if self.listed.is_empty() {
            return;
        }
        print_message("to undo:");
        for txn in &self.listed {
            let counts = [(txn.created, "created"), (txn.changed, "changed"), (txn.deleted, "deleted")];
            let counts = counts.iter().filter(|(count, _)| *count > 0).map(|(count, kind)| format!("{count} {kind}"));
            let fields = txn_fields(txn.zxid, txn.time_ms, txn.author.as_ref());
            print_message(format_args!("  {fields}: {}", Vec::from_iter(counts).join(", ")));
        }
        if self.may_have_more {
            print_message("  and any earlier transactions since that state");
        }
        // A large `deleteall` takes several txns.
        if self.follows_deletion && self.listed.last().is_some_and(|oldest| oldest.deleted > 0) {
            print_message("an earlier transaction has deleted znodes here, too: to undo it, pass its zxid to --before");
        }
        if self.listed.iter().any(|txn| txn.author.is_none()) {
            note_missing_authors();
        }
    }

    pub(super) fn to_document(&self) -> Value {
        Value::from_iter(self.listed.iter().map(|txn| {
            json!({
                "zxid": hex(txn.zxid),
                "time": txn.time_ms.map(Timestamp),
                "author": txn.author.as_ref().map(AuthorDocument::from),
                "created": txn.created,
                "changed": txn.changed,
                "deleted": txn.deleted,
            })
        }))
    }
}

/// Visits the changes that have led to the `present` subtree, newest first, each as a position in its page. Unless
/// `visit` breaks, returns the zxid after which the history begins.
async fn visit_changes<T>(
    client: &Client,
    top: &str,
    present: &Present,
    mut visit: impl FnMut(&History, usize) -> ControlFlow<T>,
) -> Result<ControlFlow<T, u64>, Error> {
    let mut request = client.history(top).before(present.zxid + 1);
    loop {
        let page = request.recursive(true).limit(PAGE_CHANGES).await?;
        if let ControlFlow::Break(found) = (0..page.changes.len()).try_for_each(|at| visit(&page, at)) {
            return Ok(ControlFlow::Break(found));
        }
        let Some(zxid) = page.next_before else { return Ok(ControlFlow::Continue(page.since)) };
        request = client.history(top).before(zxid).before_index(page.next_before_index);
    }
}

/// Whether the change at the position `at` of a page has altered a persistent znode of the users.
fn is_undoable(page: &History, at: usize, present: &Present) -> bool {
    let change = &page.changes[at];
    if present.is_reserved(&change.path) {
        return false;
    }
    match page.kinds.get(at).copied().flatten() {
        Some(ZnodeKind::Persistent) => change.kind != EventKind::Changed || change.data != change.previous_data,
        Some(_) => false,
        // The server knows too little about such a change to undo it, and will say so.
        None => !change.stat.is_ephemeral(),
    }
}
