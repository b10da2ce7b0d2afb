//! `Transactions`: the txns that an undo takes back, for its preview.

use std::collections::BTreeMap;

use quorate_client::{Author, Client, EventKind, History};
use quorate_json::{AuthorDocument, Timestamp};
use serde_json::{Value, json};

use super::changes::is_undoable;
use super::selection::Selection;
use crate::commands::apply::present::Present;
use crate::commands::history::{note_missing_authors, txn_fields};
use crate::document::hex;
use crate::report::print_message;
use crate::text::{count_of, escape_line};

/// A preview names this many txns, the newest ones.
const LISTED_MAX: usize = 10;

#[derive(Default)]
pub(super) struct Transactions {
    /// Newest first.
    listed: Vec<Transaction>,
    /// All txns, by the text for their author.
    by_author: BTreeMap<String, AuthorSum>,
    /// The zxids of all txns, newest first.
    pub(super) zxids: Vec<u64>,
    /// Those that have also changed znodes outside of the subtree, newest first.
    reaching_outside: Vec<u64>,
    /// The oldest txn that has deleted a znode.
    first_deletion: Option<u64>,
}

struct Transaction {
    zxid: u64,
    time_ms: Option<i64>,
    author: Option<Author>,
    counts: Counts,
}

struct AuthorSum {
    author: Option<Author>,
    transactions: u64,
    counts: Counts,
}

/// The numbers of changes of persistent znodes in the subtree.
#[derive(Clone, Copy, Default)]
struct Counts {
    created: u64,
    changed: u64,
    deleted: u64,
}

impl Counts {
    fn add(&mut self, kind: EventKind) {
        match kind {
            EventKind::Created => self.created += 1,
            EventKind::Changed | EventKind::Unknown => self.changed += 1,
            EventKind::Deleted => self.deleted += 1,
        }
    }

    fn describe(self) -> String {
        let counts = [(self.created, "created"), (self.changed, "changed"), (self.deleted, "deleted")];
        let counts = counts.iter().filter(|(count, _)| *count > 0).map(|(count, kind)| format!("{count} {kind}"));
        Vec::from_iter(counts).join(", ")
    }
}

impl Transactions {
    /// Counts the change at the position `at` of a page. Takes the changes newest first.
    pub(super) fn add(&mut self, page: &History, at: usize) {
        let change = &page.changes[at];
        let author = page.authors.get(at).cloned().flatten();
        let name = author.as_ref().map_or_else(|| "unknown".to_owned(), Author::to_string);
        let new_sum = || AuthorSum { author: author.clone(), transactions: 0, counts: Counts::default() };
        let sum = self.by_author.entry(name).or_insert_with(new_sum);
        sum.counts.add(change.kind);
        if change.kind == EventKind::Deleted {
            self.first_deletion = Some(change.zxid);
        }
        if self.zxids.last() != Some(&change.zxid) {
            sum.transactions += 1;
            self.zxids.push(change.zxid);
            if page.reaches_outside.get(at) == Some(&true) {
                self.reaching_outside.push(change.zxid);
            }
            if self.listed.len() < LISTED_MAX {
                let time_ms = page.times_ms.get(at).copied();
                self.listed.push(Transaction { zxid: change.zxid, time_ms, author, counts: Counts::default() });
            }
        }
        if let Some(txn) = self.listed.last_mut().filter(|txn| txn.zxid == change.zxid) {
            txn.counts.add(change.kind);
        }
    }

    /// Adds the txns that have come before these.
    pub(super) fn append(&mut self, older: Transactions) {
        self.listed.extend(older.listed);
        self.listed.truncate(LISTED_MAX);
        for (name, AuthorSum { author, transactions, counts }) in older.by_author {
            let sum =
                self.by_author.entry(name).or_insert(AuthorSum { author, transactions: 0, counts: Counts::default() });
            sum.transactions += transactions;
            sum.counts.created += counts.created;
            sum.counts.changed += counts.changed;
            sum.counts.deleted += counts.deleted;
        }
        self.zxids.extend(older.zxids);
        self.reaching_outside.extend(older.reaching_outside);
        self.first_deletion = older.first_deletion.or(self.first_deletion);
    }

    /// `is_complete` tells whether the history has had all txns.
    pub(super) fn print(&self, top: &str, is_complete: bool) {
        if self.listed.is_empty() {
            return;
        }
        print_message("to undo:");
        for txn in &self.listed {
            let fields = txn_fields(txn.zxid, txn.time_ms, txn.author.as_ref());
            print_message(format_args!("  {fields}: {}", txn.counts.describe()));
        }
        if self.zxids.len() > LISTED_MAX {
            print_message(format_args!(
                "  and {}",
                count_of((self.zxids.len() - LISTED_MAX) as u64, "earlier transaction")
            ));
        }
        if !is_complete {
            print_message("  and any earlier transactions since that state");
        }
        if self.zxids.len() > 1 {
            print_message("by author:");
            for (name, sum) in &self.by_author {
                let transactions = count_of(sum.transactions, "transaction");
                print_message(format_args!("  {name}: {} in {transactions}", sum.counts.describe()));
            }
        }
        if let Some(first) = self.reaching_outside.last() {
            let others = match self.reaching_outside.len() - 1 {
                0 => String::new(),
                count => format!(" and {}", count_of(count as u64, "later one")),
            };
            print_message(format_args!(
                "warning: transaction {}{others} also changed znodes outside of {}, which stay as they are",
                hex(*first),
                escape_line(top)
            ));
        }
        if self.by_author.values().any(|sum| sum.author.is_none()) {
            note_missing_authors();
        }
    }

    /// A large `deleteall` takes several txns. Says so if the server's memory has a deletion just before the first txn.
    pub(super) async fn point_to_earlier_batch(
        &self,
        client: &Client,
        top: &str,
        present: &Present,
        selection: &Selection,
    ) {
        let Some(first) = self.first_deletion.filter(|zxid| Some(zxid) == self.zxids.last()) else { return };
        let Ok(page) = client.history(top).recursive(true).limit(1).before(first).await else { return };
        let Some(earlier) = page.changes.first() else { return };
        if earlier.kind == EventKind::Deleted && is_undoable(&page, 0, present, selection) {
            let option = if selection.only.is_empty() { "--before" } else { "--only" };
            print_message(format_args!(
                "an earlier transaction has deleted znodes here, too: to undo it, pass its zxid to {option}"
            ));
        }
    }

    /// Adds the fields about the txns to the JSON of a plan.
    pub(super) fn add_to(&self, document: &mut Value) {
        document["transactions"] = Value::from_iter(self.listed.iter().map(|txn| {
            let Counts { created, changed, deleted } = txn.counts;
            json!({
                "zxid": hex(txn.zxid),
                "time": txn.time_ms.map(Timestamp),
                "author": txn.author.as_ref().map(AuthorDocument::from),
                "created": created,
                "changed": changed,
                "deleted": deleted,
            })
        }));
        document["authors"] = Value::from_iter(self.by_author.values().map(|sum| {
            let Counts { created, changed, deleted } = sum.counts;
            json!({
                "author": sum.author.as_ref().map(AuthorDocument::from),
                "transactions": sum.transactions,
                "created": created,
                "changed": changed,
                "deleted": deleted,
            })
        }));
        document["reaches_outside"] = (!self.reaching_outside.is_empty()).into();
    }
}
