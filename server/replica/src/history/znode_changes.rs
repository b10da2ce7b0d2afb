//! The changes of a znode or a subtree that the history still has, newest first.

use alloc::vec::Vec;

use quorate_tree::{Tree, acl};
use quorate_types::limits::PAGE_BYTES_MAX;
use quorate_types::tenant::TENANTS;
use quorate_types::{Acl, Caller, Code, Error, HistoryPage, HistoryQuery, Perms, Zxid, path};

use super::ChangeHistory;
use super::segment::{Packed, PackedChange};
use crate::outbox::event_bytes;

/// Maximum number of comparisons for one page: some milliseconds of work, and more than a history of the default size
/// has changes.
const COMPARED_MAX: usize = 500_000;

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
        let (top, &HistoryQuery { recursive, before, limit, .. }) = (query.path.as_str(), query);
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
        let mut page = HistoryPage { changes: Vec::new(), times_ms: Vec::new(), recursive, since, next_before: None };
        let mut filter = Filter { top, recursive, caller, tree, compared: 0 };
        let (mut bytes, mut last) = (0, before);
        for (zxid, time_ms, changes) in self.txns_through(before.0).take_while(|(zxid, ..)| *zxid > since) {
            let end = if zxid == before.0 { changes.len().min(before.1 as usize) } else { changes.len() };
            for index in (0..end).rev() {
                let change = changes.get(index);
                let (is_spent, is_shown) = (filter.compared >= COMPARED_MAX, filter.shows(change));
                let is_full = page.changes.len() >= limit as usize || bytes >= PAGE_BYTES_MAX;
                // The page of a single znode has whole txns, because its clients may continue from a zxid alone.
                let may_end = last != before && (recursive || page.changes.last().is_none_or(|last| last.zxid != zxid));
                if may_end && (is_spent || is_shown && is_full) {
                    let last_shown = page.changes.last().filter(|_| !is_spent);
                    let (zxid, index) = last_shown.map_or(last, |change| (change.zxid, change.index));
                    page.next_before = Some((zxid, if recursive { index } else { 0 }));
                    return Ok((page, filter.compared));
                }
                if is_shown {
                    let event = change.event(true, true);
                    bytes += event_bytes(&event);
                    page.changes.push(event);
                    page.times_ms.push(time_ms);
                }
                if recursive || index == 0 {
                    last = (zxid, index as u32);
                }
            }
        }
        Ok((page, filter.compared))
    }

    /// The txns up to `last`, newest first.
    fn txns_through(&self, last: Zxid) -> impl Iterator<Item = (Zxid, i64, Packed<'_>)> {
        let older = self.segments.partition_point(|segment| segment.last_zxid() < last);
        let txns = self.segments.iter().take(older + 1).rev().flat_map(|segment| segment.newest_txns());
        txns.skip_while(move |(zxid, ..)| *zxid > last)
    }
}

/// Selects the changes for a caller who may read `top`, and counts the work.
struct Filter<'a> {
    top: &'a str,
    recursive: bool,
    caller: &'a Caller,
    tree: &'a Tree,
    compared: usize,
}

impl Filter<'_> {
    /// As for a watch, the ACL at the time of the change decides. The caller has not named the descendants, so it must
    /// also be allowed now to read the znodes that lead to them. Only creations and deletions keep the parent's ACL.
    fn shows(&mut self, change: PackedChange<'_>) -> bool {
        let Filter { top, tree, .. } = *self;
        self.compared += 1;
        if change.path == top {
            return self.may_read(change.acl());
        }
        if !self.recursive || !path::is_at_or_below(change.path, top) {
            return false;
        }
        self.compared += change.path.len();
        tree.is_visible(change.path, self.caller)
            && self.may_read(change.acl())
            && self.may_read(change.parent_acl())
            && tree.acls_along(change.path).skip(path::components(top).count() + 1).all(|acl| self.may_read(acl))
    }

    fn may_read(&mut self, acl: &Acl) -> bool {
        let checks = acl.restricted().map_or(1, |entries| entries.len() + self.caller.identities.len());
        self.compared += checks * COMPARED_PER_CHECK;
        acl::permits(acl, self.caller, Perms::READ)
    }
}
