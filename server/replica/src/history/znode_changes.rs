//! The changes of one znode that the history still has, newest first.

use alloc::vec::Vec;

use quorate_tree::{Tree, acl};
use quorate_types::limits::PAGE_BYTES_MAX;
use quorate_types::{Caller, Code, Error, HistoryPage, HistoryQuery, Perms, Zxid};

use super::{ChangeHistory, Changes};

/// Maximum number of changes that are compared for one page: some milliseconds of work, and more than a history of the
/// default size has.
const COMPARED_MAX: usize = 500_000;

impl ChangeHistory {
    /// Returns a page, and the number of changes that were compared for it. As for a watch, the caller gets the changes
    /// that the ACL at their time allowed it to read.
    ///
    /// # Errors
    /// [`Code::NoAuth`] if the znode belongs to another tenant, or if its present ACL does not let the caller read it.
    pub(crate) fn changes_of(
        &self,
        HistoryQuery { path, before, limit }: &HistoryQuery,
        caller: &Caller,
        tree: &Tree,
    ) -> Result<(HistoryPage, usize), Error> {
        let path = path.as_str();
        tree.check_tenant(path, caller)?;
        if tree.acl(path).is_some_and(|acl| !acl::permits(&acl, caller, Perms::READ)) {
            return Err(Error::at(Code::NoAuth, path, "reading the changes of a znode requires READ on it"));
        }
        let since = self.start_for(path, caller, tree);
        let mut page = HistoryPage { changes: Vec::new(), since, next_before: None };
        let (mut compared, mut bytes, mut last) = (0, 0, *before);
        for (zxid, changes) in self.txns_before(*before).take_while(|(zxid, _)| *zxid > since) {
            if compared >= COMPARED_MAX {
                page.next_before = Some(last);
                break;
            }
            compared += changes.len();
            let found = (0..changes.len()).rev().map(|at| changes.get(at));
            let mut found = found
                .filter(|change| change.path == path && acl::permits(change.acl(), caller, Perms::READ))
                .peekable();
            // A page has all changes of its txns.
            if found.peek().is_some() && (page.changes.len() >= *limit as usize || bytes >= PAGE_BYTES_MAX) {
                page.next_before = page.changes.last().map(|change| change.zxid).or(Some(last));
                break;
            }
            for event in found.map(|change| change.event(true, true)) {
                bytes += event.data.iter().chain(&event.previous_data).map(|data| data.len()).sum::<usize>();
                page.changes.push(event);
            }
            last = zxid;
        }
        Ok((page, compared))
    }

    /// The txns before `before`, newest first.
    fn txns_before(&self, before: Zxid) -> impl Iterator<Item = (Zxid, Changes<'_>)> {
        let older = self.segments.partition_point(|segment| segment.last_zxid() < before);
        let segments = self.segments.iter().take(older + 1).rev();
        let txns = segments.flat_map(|segment| segment.sequences().rev().filter_map(|txn| segment.changes(txn, 0)));
        txns.skip_while(move |(zxid, _)| *zxid >= before).map(|(zxid, changes)| (zxid, Changes::Packed(changes)))
    }
}
