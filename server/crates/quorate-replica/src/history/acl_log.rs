//! The changes of ACLs within the window of the history, for watches that resume. The segments have each of them,
//! but are too many to search for each watch.
//!
//! Invariant: no change is forgotten. To stay small, the log becomes less exact instead, so that a watch may start
//! again although its caller was not affected.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use quorate_tree::acl;
use quorate_types::{Acl, AclChange, Caller, Perms, Resume, Txn, TxnBody, TxnOp, Zxid, codec, path};

use super::{ChangeHistory, Prefixes};

/// Maximum number of entries. Each watch that resumes is compared with those that it has missed.
const ENTRIES_MAX: usize = 512;

/// Maximum size of the two ACLs of an entry, so that those of all entries take a few MiB.
const ACL_BYTES_MAX: usize = 4096;

/// Depth of the smallest subtrees that stand for the changes in them. Each level takes one pass over the entries.
const DEPTH_MAX: usize = 8;

#[derive(Debug)]
pub(crate) struct LoggedAcl {
    zxid: Zxid,
    pub(crate) change: AclChange,
    /// Whether the entry also stands for the descendants of its znode.
    pub(crate) is_subtree: bool,
}

impl ChangeHistory {
    pub(super) fn add_acl_changes(&mut self, zxid: Zxid, changes: &[AclChange]) {
        let is_public = |acl| acl::permits(acl, &Caller::anonymous(), Perms::READ);
        for change @ AclChange { path, before, after, .. } in changes {
            if before == after || is_public(before) && is_public(after) {
                continue;
            }
            self.last_without_stat.add(Prefixes::of(path), Resume { zxid, index: u32::MAX });
            if self.acl_log.len() >= ENTRIES_MAX {
                self.shorten_acl_log();
            }
            let is_small = codec::acl_len(before) + codec::acl_len(after) <= ACL_BYTES_MAX;
            let change = if is_small { change.clone() } else { unknown_change(path) };
            self.acl_log.push(LoggedAcl { zxid, change, is_subtree: false });
        }
    }

    /// For a txn that the state already contains: its record lacks the ACLs that it has replaced.
    pub(crate) fn add_unknown_acl_changes(&mut self, zxid: Zxid, txn: &Txn) {
        let TxnBody::Ops { ops, .. } = &txn.body else { return };
        for op in ops {
            if let TxnOp::SetAcl { path, .. } = op {
                self.add_acl_changes(zxid, &[unknown_change(path)]);
            }
        }
    }

    pub(crate) fn acl_changes_after(&self, zxid: Zxid) -> &[LoggedAcl] {
        &self.acl_log[self.acl_log.partition_point(|entry| entry.zxid <= zxid)..]
    }

    /// Merges the older entries of the smallest subtree that has many of them. So a flood blurs only its own subtree.
    fn shorten_acl_log(&mut self) {
        self.acl_log.retain(|entry| entry.zxid > self.start);
        let older = &self.acl_log[..self.acl_log.len().saturating_sub(ENTRIES_MAX / 2)];
        let crowded = (0..=DEPTH_MAX).rev().find_map(|depth| {
            let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
            older.iter().find_map(|LoggedAcl { zxid, change: AclChange { path, .. }, .. }| {
                let top = path.match_indices('/').nth(depth).map_or(&**path, |(at, _)| &path[..at.max(1)]);
                let count = counts.entry(top).and_modify(|count| *count += 1).or_insert(1);
                (*count == ENTRIES_MAX / 8).then(|| (*zxid, unknown_change(top)))
            })
        });
        let Some((zxid, change)) = crowded else { return };
        self.acl_log.retain(|entry| entry.zxid > zxid || !path::is_at_or_below(&entry.change.path, &change.path));
        let at = self.acl_log.partition_point(|entry| entry.zxid <= zxid);
        self.acl_log.insert(at, LoggedAcl { zxid, change, is_subtree: true });
    }
}

/// A change that affects each caller to whom ACLs apply.
fn unknown_change(path: &str) -> AclChange {
    AclChange { path: path.into(), before: Acl::OPEN, after: Acl::new(Vec::new()), aversion_before: 0, index: 0 }
}
