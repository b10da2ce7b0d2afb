//! The timeline of the replicated state: the history in which its zxids are valid, see [`Timeline`].

use quorate_types::{Epoch, Timeline, TimelineId, Zxid};
use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128_with_seed};

use crate::Tree;

/// The first epoch of every ensemble.
const FIRST_EPOCH: Epoch = Epoch(1);

impl Tree {
    /// `None` until a txn has set the id.
    #[must_use]
    pub fn timeline(&self) -> Option<Timeline> {
        self.timeline
    }

    pub(crate) fn set_timeline_id(&mut self, zxid: Zxid, id: TimelineId) {
        assert!(self.timeline.is_none(), "the timeline gets a second id at {zxid:?}");
        // A history in the first format has no timeline, and gets one in a new epoch. So if the id is set in the first
        // epoch, no client has received a zxid without an id.
        let last_zxid_without_id = if zxid.epoch() == FIRST_EPOCH { Zxid::ZERO } else { zxid };
        self.timeline = Some(Timeline { id, last_zxid_without_id });
    }
}

/// The timeline after a restore at `zxid`, which ends the timeline `replaced`. All servers compute the same id.
pub(crate) fn after_restore(replaced: Timeline, zxid: Zxid) -> Timeline {
    let id = xxh3_64_with_seed(&zxid.0.to_le_bytes(), replaced.id.0);
    Timeline { id: TimelineId(id.max(1)), last_zxid_without_id: Zxid::ZERO }
}

/// The term of the timeline in the digest.
pub(crate) fn digest_term(timeline: Timeline) -> u128 {
    xxh3_128_with_seed(&timeline.last_zxid_without_id.0.to_le_bytes(), timeline.id.0)
}
