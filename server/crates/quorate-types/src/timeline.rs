//! `Timeline`: the history in which a zxid is valid. Zxids of different ensembles are unrelated, and so are the zxids
//! of one ensemble before and after a backup was restored. So each ensemble begins a timeline with a random id, and
//! each restore begins the next.

use core::fmt;

use crate::Zxid;

/// Identifies a timeline. Never 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TimelineId(pub u64);

impl fmt::Display for TimelineId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// The current timeline, as part of the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeline {
    pub id: TimelineId,
    /// Up to this one, zxids are also valid without the id: clients may have received them from servers of the first
    /// release, which do not send it. [`Zxid::ZERO`] if the ensemble had no such servers.
    pub last_zxid_without_id: Zxid,
}

/// The timeline of the zxids in a request, as the client states it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TimelineClaim {
    /// The client states no timeline. Its zxids are taken to be from the current timeline.
    #[default]
    AssumedCurrent,
    /// The client received its zxids without a timeline id, before the timeline had one.
    WithoutId,
    Id(TimelineId),
}

impl TimelineClaim {
    /// Whether `zxid` is valid in a state with the timeline `current`. `current` is `None` if that timeline has no id
    /// yet.
    #[must_use]
    pub fn holds(self, current: Option<Timeline>, zxid: Zxid) -> bool {
        match (self, current) {
            (TimelineClaim::AssumedCurrent, _) | (TimelineClaim::WithoutId, None) => true,
            (TimelineClaim::WithoutId, Some(current)) => zxid <= current.last_zxid_without_id,
            (TimelineClaim::Id(id), current) => current.is_some_and(|current| current.id == id),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zxids_without_timeline_id_are_valid_up_to_the_last_one() {
        let updated = Some(Timeline { id: TimelineId(7), last_zxid_without_id: Zxid(50) });
        let founded = Some(Timeline { id: TimelineId(7), last_zxid_without_id: Zxid::ZERO });
        let holds = |claim: TimelineClaim, current, zxid| claim.holds(current, Zxid(zxid));
        assert!(holds(TimelineClaim::WithoutId, updated, 50) && !holds(TimelineClaim::WithoutId, updated, 51));
        assert!(!holds(TimelineClaim::WithoutId, founded, 1) && holds(TimelineClaim::WithoutId, None, 1));
        let seven = TimelineClaim::Id(TimelineId(7));
        let eight = TimelineClaim::Id(TimelineId(8));
        assert!(holds(seven, updated, 1) && holds(seven, founded, 99));
        assert!(!holds(eight, updated, 1) && !holds(eight, None, 1));
        assert!(holds(TimelineClaim::AssumedCurrent, founded, 99));
    }
}
