//! `ExpectedDigests`: the leader's digests of states that this server has not reached yet.

use alloc::collections::VecDeque;

use quorate_tree::Tree;
use quorate_zab::Digest;

use crate::limits::EXPECTED_DIGESTS_MAX;

/// The digests are ordered by their zxids, the oldest first.
#[derive(Debug, Default)]
pub(super) struct ExpectedDigests(VecDeque<Digest>);

impl ExpectedDigests {
    /// Adds a digest from the leader, or drops it if too many are stored. Dropping hides no difference, because each
    /// later digest covers all earlier changes, too.
    pub(super) fn add(&mut self, digest: Digest) {
        if self.0.back().is_none_or(|last| last.zxid < digest.zxid) && self.0.len() < EXPECTED_DIGESTS_MAX {
            self.0.push_back(digest);
        }
    }

    /// Whether the tree has the same digest as the leader had at the same zxid. Returns `None` if the leader has sent
    /// no digest for that zxid.
    pub(super) fn matches(&mut self, tree: &Tree) -> Option<bool> {
        while self.0.front()?.zxid < tree.applied() {
            self.0.pop_front();
        }
        self.0.front().filter(|first| first.zxid == tree.applied()).map(|first| first.value == tree.digest())
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::Zxid;

    use super::*;

    #[test]
    fn a_digest_is_compared_only_with_the_state_at_its_zxid() {
        let mut digests = ExpectedDigests::default();
        let mut tree = Tree::new(0);
        for (zxid, value) in [(5, tree.digest()), (5, 0), (7, 0), (8, 0)] {
            digests.add(Digest { zxid: Zxid(zxid), value });
        }
        let results = [4, 5, 6, 7, 9].map(|zxid| {
            tree.advance(Zxid(zxid));
            digests.matches(&tree)
        });
        assert_eq!(results, [None, Some(true), None, Some(false), None]);
    }
}
