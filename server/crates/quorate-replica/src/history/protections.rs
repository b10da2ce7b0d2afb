//! The subtrees that were protected within the window of the history.
//!
//! A change is shown to those who could read its znode at that time. So a caller who is locked out of a subtree could
//! still get its present values from the changes that have set them. For such callers, the history of the subtree
//! begins when it was protected.

use alloc::string::String;

use quorate_tree::{Tree, acl};
use quorate_types::{Acl, Caller, Perms, PointInTime, Txn, TxnBody, TxnOp, Zxid, path};

use super::ChangeHistory;

/// Number of protections above which some are merged, because each watch that resumes is compared with all of them.
const PROTECTIONS_MAX: usize = 256;

/// Number of protections that a tenant keeps apart even above that.
const OF_TENANT_MIN: usize = 8;

#[derive(Debug)]
pub(super) struct Protection {
    zxid: Zxid,
    time_ms: i64,
    top: String,
    acl: Acl,
}

impl ChangeHistory {
    /// Takes note of the subtrees that a txn protects, and of a restore into a tenant, which also cuts off the past.
    pub(crate) fn add_protections(&mut self, zxid: Zxid, txn: &Txn) {
        if matches!(txn.body, TxnBody::RestoreTenant(_)) {
            self.last_tenant_restore = zxid;
        }
        let TxnBody::Ops { ops, .. } = &txn.body else { return };
        for op in ops {
            if let TxnOp::SetAcl { path, acl, .. } = op {
                self.add_protection(zxid, txn.time_ms, path, acl);
            }
        }
    }

    /// Takes note of the new ACL of a znode, if it protects a subtree.
    pub(crate) fn add_protection(&mut self, zxid: Zxid, time_ms: i64, top: &str, acl: &Acl) {
        if !acl.protects_subtree() {
            return;
        }
        self.protections.retain(|earlier| earlier.zxid > self.start && earlier.top != top);
        if self.protections.len() >= PROTECTIONS_MAX {
            self.merge_oldest_protections(tenant_of(top));
        }
        self.protections.push_back(Protection { zxid, time_ms, top: top.into(), acl: acl.clone() });
    }

    /// Replaces two protections by one that hides at least as much. Both are of one tenant, so that a tenant cannot hide
    /// the history of others.
    fn merge_oldest_protections(&mut self, tenant: Option<&str>) {
        let mut own = (0..self.protections.len()).filter(|at| tenant_of(&self.protections[*at].top) == tenant);
        let (Some(oldest), Some(next), Some(_)) = (own.next(), own.next(), own.nth(OF_TENANT_MIN - 3)) else { return };
        let oldest = self.protections.remove(oldest).expect("the index was just found");
        let next = &mut self.protections[next - 1];
        let mut ancestors = core::iter::successors(Some(next.top.as_str()), |top| path::parent(top));
        next.top = ancestors.find(|top| path::is_at_or_below(&oldest.top, top)).unwrap_or("/").into();
        next.acl = Acl::new(alloc::vec::Vec::new());
        next.time_ms = next.time_ms.max(oldest.time_ms);
    }

    /// The oldest zxid after which the caller may get the changes at and below `path`.
    pub(crate) fn start_for(&self, path: &str, caller: &Caller, tree: &Tree) -> Zxid {
        let hides = |Protection { top, acl, .. }: &&Protection| {
            let reaches =
                path::is_at_or_below(path, top) || path::is_at_or_below(top, path) && tree.is_visible(top, caller);
            reaches && !acl::permits(acl, caller, Perms::READ)
        };
        let protected = self.protections.iter().rfind(hides).map_or(Zxid::ZERO, |protection| protection.zxid);
        self.start.max(tree.visible_since(path, caller)).max(protected)
    }

    /// The tops of the subtrees that were protected against the caller after `point`.
    pub(crate) fn protected_after(&self, point: PointInTime, caller: &Caller) -> impl Iterator<Item = &str> {
        let later = self.protections.iter().filter(move |it| !point.includes(it.zxid, it.time_ms));
        later.filter(|it| !acl::permits(&it.acl, caller, Perms::READ)).map(|it| it.top.as_str())
    }
}

fn tenant_of(path: &str) -> Option<&str> {
    path.strip_prefix("/tenants/")?.split('/').next()
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use quorate_types::txn::RequestKind;
    use quorate_types::{Route, SessionId, Stat, SubtreeEntry};

    use super::*;

    #[test]
    fn protections_beyond_the_maximum_still_hide_their_past() {
        let mut history = ChangeHistory::new(Zxid::ZERO, 1 << 20);
        let tree = Tree::new(1);
        for number in 1..=2 * PROTECTIONS_MAX as u64 {
            let acl = Acl::new(alloc::vec![SubtreeEntry::Protected.with(Perms(0))]);
            let path = if number == 2 { "/tenants/bank/a".into() } else { format!("/teams/{number}") };
            let op = TxnOp::SetAcl { path, acl, stat: Stat::default() };
            let body = TxnBody::Ops { kind: RequestKind::Single, ops: [op].into() };
            let txn = Txn {
                time_ms: 0,
                session: SessionId::NONE,
                request: None,
                route: Route::default(),
                author: None,
                body,
            };
            history.add_protections(Zxid(number), &txn);
        }
        let start = |path| history.start_for(path, &Caller::anonymous(), &tree).0;
        assert_eq!(history.protections.len(), PROTECTIONS_MAX);
        assert_eq!(["/teams/1/a", "/teams/500/a", "/", "/other"].map(start), [258, 500, 512, 0]);
        assert_eq!(history.protections[0].top, "/tenants/bank/a");
        assert_eq!(history.start_for("/", &Caller::server(), &tree), Zxid::ZERO);
    }
}
