//! The changes of a znode or a subtree that the history still has, newest first.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use quorate_tree::{Tree, acl};
use quorate_types::limits::PAGE_BYTES_MAX;
use quorate_types::tenant::TENANTS;
use quorate_types::{Acl, Caller, ChangeKind, Code, Error, HistoryPage, HistoryQuery, ListedChange, Perms, Zxid, path};

use super::segment::{Packed, PackedChange, StoredTxn};
use super::{ChangeHistory, Prefixes};
use crate::outbox::listed_change_bytes;

/// Maximum number of comparisons for one page: some milliseconds of work, and more than a history of the default size
/// has changes.
const COMPARED_MAX: usize = 500_000;

/// Maximum number of comparisons to find the deletions that are newer than a page. The history ends for a caller who
/// needs more, which takes some ten thousand deletions in the subtree that this caller may not see.
const RECALLED_MAX: usize = 4 * COMPARED_MAX;

/// Finding an ACL, or checking one of its entries, counts as this many comparisons of paths.
const COMPARED_PER_CHECK: usize = 8;

impl ChangeHistory {
    /// Returns a page, and the number of comparisons that it took.
    ///
    /// # Errors
    /// [`Code::NoAuth`] if the znode belongs to another tenant, or if its present ACL does not let the caller read it.
    pub(crate) fn changes_of(
        &self,
        query: &HistoryQuery,
        caller: &Caller,
        tree: &Tree,
    ) -> Result<(HistoryPage, usize), Error> {
        let top = query.path.as_str();
        let &HistoryQuery { recursive, before, limit, .. } = query;
        tree.check_tenant(top, caller)?;
        if tree.acl(top).is_some_and(|acl| !acl::permits(&acl, caller, Perms::READ)) {
            return Err(Error::at(Code::NoAuth, top, "reading the changes of a znode requires READ on it"));
        }
        let mut since = self.start_for(top, caller, tree);
        // Only the super user looks into tenants from outside, where the changes of a restore would be missing.
        let reaches_tenants = top == "/" || path::is_at_or_below(top, TENANTS);
        if recursive && reaches_tenants && caller.tenant.is_none() && acl::is_super(caller) {
            since = since.max(self.last_tenant_restore);
        }
        let mut page = HistoryPage {
            changes: Vec::new(),
            recursive,
            since,
            since_time_ms: self.time_at(since),
            is_cut_short: since == self.start && since >= Zxid::FIRST,
            next_before: None,
        };
        let mut filter =
            Filter { top, recursive, caller, tree, hidden: BTreeSet::new(), readable: &Acl::OPEN, compared: 0 };
        if before.0 > since && !acl::is_super(caller) && !self.recall_deletions(before, &mut filter) {
            let since_time_ms = self.time_at(before.0);
            return Ok((HistoryPage { since: before.0, since_time_ms, is_cut_short: false, ..page }, filter.compared));
        }
        let compared_max = filter.compared + COMPARED_MAX;
        let mut bytes = 0;
        let mut last = before;
        for txn in self.txns_through(before.0).take_while(|txn| txn.zxid > since) {
            let StoredTxn { zxid, time_ms, author, changes } = txn;
            let end = if zxid == before.0 { changes.len().min(before.1 as usize) } else { changes.len() };
            let mut is_wider = None;
            for index in (0..end).rev() {
                let change = changes.get(index);
                let is_spent = filter.compared >= compared_max;
                let is_shown = filter.shows(change);
                let is_full = page.changes.len() >= limit as usize || bytes >= PAGE_BYTES_MAX;
                // The page of a single znode has whole txns, because its clients may continue from a zxid alone.
                let last_shown = page.changes.last().map(|change| &change.event);
                let may_end = last != before && (recursive || last_shown.is_none_or(|event| event.zxid != zxid));
                if may_end && (is_spent || is_shown && is_full) {
                    let (zxid, index) = match last_shown {
                        Some(event) if !is_spent => (event.zxid, event.index),
                        _ => last,
                    };
                    page.next_before = Some((zxid, if recursive { index } else { 0 }));
                    return Ok((page, filter.compared));
                }
                if is_shown {
                    let (event, before_image) = change.unpack(true, filter.may_read_previous_data(change));
                    let kind = before_image.map(|image| image.kind);
                    let reaches_outside = *is_wider.get_or_insert_with(|| filter.reaches_outside(changes));
                    let listed = ListedChange { event, time_ms, author: author.cloned(), kind, reaches_outside };
                    bytes += listed_change_bytes(&listed);
                    page.changes.push(listed);
                }
                if recursive || index == 0 {
                    last = (zxid, index as u32);
                }
            }
        }
        Ok((page, filter.compared))
    }

    /// Tells the filter of the deletions on earlier pages. Returns `false` if that is too much work.
    fn recall_deletions<'a>(&'a self, before: (Zxid, u32), filter: &mut Filter<'a>) -> bool {
        let top = Prefixes::of(filter.top);
        let newer = self.segments.iter().rev().take_while(|segment| segment.last_zxid() >= before.0);
        newer.filter(|segment| segment.subtrees.may_contain(top)).all(|segment| {
            let mut txns = segment.newest_txns().take_while(|txn| txn.zxid >= before.0);
            segment.acls.iter().all(|acl| filter.compared < RECALLED_MAX && filter.may_read(acl))
                || txns.all(|StoredTxn { zxid, changes, .. }| {
                    let start = if zxid == before.0 { before.1 as usize } else { 0 };
                    (start..changes.len()).rev().all(|index| {
                        filter.note_deletion(changes.get(index));
                        filter.compared < RECALLED_MAX
                    })
                })
        })
    }
}

/// Selects the changes for a caller who may read `top`, and counts the work. It has to get them newest first.
struct Filter<'a> {
    top: &'a str,
    recursive: bool,
    caller: &'a Caller,
    tree: &'a Tree,
    /// The deleted znodes at or below `top` that the caller could not read in the end.
    hidden: BTreeSet<&'a str>,
    /// The ACL of the last deleted znode that the caller could read. The next one mostly shares it.
    readable: &'a Acl,
    compared: usize,
}

impl<'a> Filter<'a> {
    /// As for a watch, the ACL at the time of the change decides. The caller has not named the descendants, so it must
    /// also be allowed now to read the znodes that lead to them. Only creations and deletions keep the parent's ACL.
    fn shows(&mut self, change: PackedChange<'a>) -> bool {
        let Filter { top, tree, .. } = *self;
        self.note_deletion(change);
        if !self.covers(change.path) {
            return false;
        }
        if change.path == top {
            return self.may_read(change.acl());
        }
        self.compared += change.path.len();
        tree.is_visible(change.path, self.caller)
            && self.may_read(change.acl())
            && self.may_read(change.parent_acl())
            && tree.acls_along(change.path).skip(path::components(top).count() + 1).all(|acl| self.may_read(acl))
    }

    fn reaches_outside(&mut self, txn: Packed<'a>) -> bool {
        self.compared += txn.len();
        (0..txn.len()).any(|index| !path::is_at_or_below(txn.get(index).path, self.top))
    }

    fn may_read_previous_data(&mut self, change: PackedChange<'a>) -> bool {
        change.previous_acl().is_open() || self.may_read(change.previous_acl())
    }

    /// A znode that hid its past and its descendants still does so after its deletion.
    fn note_deletion(&mut self, change: PackedChange<'a>) {
        self.compared += 1;
        if change.kind != ChangeKind::Deleted || change.acl().is_open() || core::ptr::eq(change.acl(), self.readable) {
            return;
        }
        if !self.covers(change.path) || !self.tree.is_visible(change.path, self.caller) {
            return;
        }
        if self.may_read(change.acl()) {
            self.readable = change.acl();
        } else {
            self.hidden.insert(change.path);
        }
    }

    /// Whether the caller has asked for this path, and no deleted znode hides it.
    fn covers(&mut self, path: &str) -> bool {
        let is_asked = path == self.top || self.recursive && path::is_at_or_below(path, self.top);
        if !is_asked || self.hidden.is_empty() {
            return is_asked;
        }
        let lineage = core::iter::successors(Some(path), |path| path::parent(path));
        lineage.take_while(|path| path.len() >= self.top.len()).all(|path| {
            self.compared += COMPARED_PER_CHECK + path.len();
            !self.hidden.contains(path)
        })
    }

    fn may_read(&mut self, acl: &Acl) -> bool {
        let checks = acl.restricted().map_or(1, |entries| entries.len() + self.caller.identities.len());
        self.compared += checks * COMPARED_PER_CHECK;
        acl::permits(acl, self.caller, Perms::READ)
    }
}
