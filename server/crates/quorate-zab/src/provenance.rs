//! `Provenance`: what a server announces about the origin of its history, and what follows from two announcements.

use alloc::vec::Vec;
use quorate_types::{FoundingId, TimelineId};

use crate::lineage::{Ancestor, Lineage};

/// The default is the announcement of a release without founding ids.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provenance {
    pub lineage: Lineage,
    /// The timelines that the server's state has had since the snapshot from which the process started, oldest first.
    pub timelines: Vec<TimelineId>,
    /// The server follows the rules in `recovery`, and announces all of this. Earlier releases announce at most their
    /// founding id.
    pub knows_recoveries: bool,
}

impl Provenance {
    /// Whether the two servers are known to have different histories. The relation is symmetric.
    pub(crate) fn is_foreign_to(&self, other: &Provenance) -> bool {
        match (self.lineage.founding_id, other.lineage.founding_id) {
            (Some(own), Some(other)) => own != other,
            (None, None) => false,
            (Some(_), None) => self.is_foreign_to_disk_without_id(other),
            (None, Some(_)) => other.is_foreign_to_disk_without_id(self),
        }
    }

    /// This history may have no timeline at all, because it gets one only after all members have connected, which a
    /// stray member never does.
    fn is_foreign_to_disk_without_id(&self, other: &Provenance) -> bool {
        let are_known = self.knows_recoveries && !other.timelines.is_empty();
        let is_unrelated = are_known && !self.timelines.iter().any(|timeline| other.timelines.contains(timeline));
        is_unrelated || self.recovered_from(other).is_some()
    }

    /// The point at which this history was recovered from the history of `old`, if it was.
    pub(crate) fn recovered_from(&self, old: &Provenance) -> Option<&Ancestor> {
        self.lineage.ancestors.iter().find(|ancestor| match (ancestor.founding_id, old.lineage.founding_id) {
            (Some(ancestor), Some(old)) => ancestor == old,
            _ => ancestor.timeline.is_some_and(|timeline| old.timelines.contains(&timeline)),
        })
    }

    pub(crate) fn has_overruled(&self, recovery: Option<FoundingId>) -> bool {
        recovery.is_some_and(|id| self.lineage.overruled.contains(&id))
    }
}
