//! Finds the request of each watched deletion.
//!
//! A delete has no unique data, and its answer gives only an upper bound for its zxid, so several requests may explain
//! one deletion. Taking the first of them is wrong: a delete without a precondition may be needed for a later deletion
//! that no other request explains. So this is a maximum bipartite matching, found by augmenting paths.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use quorate_client::{Event, EventKind};
use quorate_types::{Op, Precondition, Update, WriteOp, Zxid};

use super::journal::{Answer, Entry};
use super::watchers::Txn;

struct Matching<'a> {
    /// The txns that delete a single znode, by its path.
    deletions: HashMap<&'a str, Vec<&'a Event>>,
    requests: BTreeMap<Zxid, &'a Entry>,
}

/// Returns the delete for as many txns as possible.
///
/// # Panics
/// If there is no txn for an acknowledged delete.
pub(super) fn match_to_txns<'a>(entries: &'a [Entry], txns: &'a BTreeMap<u64, Txn>) -> BTreeMap<Zxid, &'a Entry> {
    let mut matching = Matching { deletions: HashMap::new(), requests: BTreeMap::new() };
    for txn in txns.values() {
        if let [event] = txn.as_slice()
            && event.kind == EventKind::Deleted
        {
            matching.deletions.entry(&event.path).or_default().push(event);
        }
    }
    let deletes = entries.iter().filter(|entry| entry.deleted_path().is_some());
    // A request that has a txn may get another one, but never loses it. So the acknowledged deletes go first.
    for entry in deletes.clone().filter(|entry| entry.txn_zxid().is_some()) {
        assert!(matching.augment(entry, &mut BTreeSet::new()), "acknowledged, but not watched: {entry:?}");
    }
    for entry in deletes.filter(|entry| matches!(entry.answer, Answer::Unknown)) {
        matching.augment(entry, &mut BTreeSet::new());
    }
    matching.requests
}

impl<'a> Matching<'a> {
    /// Gives the delete a txn that is not among the `visited` ones, if necessary by moving other deletes to other txns.
    fn augment(&mut self, delete: &'a Entry, visited: &mut BTreeSet<Zxid>) -> bool {
        let deletions = delete.deleted_path().and_then(|path| self.deletions.get(path)).cloned().unwrap_or_default();
        for deletion in deletions.into_iter().filter(|deletion| explains(delete, deletion)) {
            let zxid = Zxid(deletion.zxid);
            if !visited.insert(zxid) {
                continue;
            }
            let rival = self.requests.get(&zxid).copied();
            if rival.is_none_or(|rival| self.augment(rival, visited)) {
                self.requests.insert(zxid, delete);
                return true;
            }
        }
        false
    }
}

/// Whether the precondition holds for the deleted znode, and the answer is not older than the deletion.
fn explains(delete: &Entry, deletion: &Event) -> bool {
    let Op::Update(Update::Write(WriteOp::Delete { precondition, .. })) = &delete.op else { return false };
    let holds = match precondition {
        Precondition::Version(version) => *version == deletion.stat.version,
        Precondition::Mzxid(mzxid) => mzxid.0 == deletion.stat.mzxid,
        Precondition::None | Precondition::NotExists => true,
    };
    holds && delete.txn_zxid().is_none_or(|answered| answered.0 >= deletion.zxid)
}
