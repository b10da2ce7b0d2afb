//! `Provenance`: what a server announces about the origin of its history, and what follows from two announcements.

use alloc::vec::Vec;
use quorate_types::{TimelineId, Zxid};

use crate::lineage::{Ancestor, Lineage};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provenance {
    pub lineage: Lineage,
    /// The timelines that the server's state has had since the snapshot from which the process started, oldest first.
    pub timelines: Vec<TimelineId>,
}

/// How the history of another server relates to that of this one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Relation {
    /// They are not known to differ.
    Same,
    /// An operator has recovered it by force from this history, up to the record `at`.
    Recovered { at: Zxid },
    /// An operator has recovered this history by force from it, up to the record `at`.
    Old { at: Zxid },
    /// It was founded separately.
    Unrelated,
}

impl Provenance {
    pub(crate) fn relation_of(&self, other: &Provenance) -> Relation {
        match (other.recovered_from(self), self.recovered_from(other)) {
            (Some(fork), _) => Relation::Recovered { at: fork.zxid },
            (None, Some(fork)) => Relation::Old { at: fork.zxid },
            (None, None) if self.is_foreign_to(other) => Relation::Unrelated,
            (None, None) => Relation::Same,
        }
    }

    /// Whether the two servers are known to have different histories. The relation is symmetric.
    pub(crate) fn is_foreign_to(&self, other: &Provenance) -> bool {
        match (self.lineage.incarnation_id, other.lineage.incarnation_id) {
            (Some(own), Some(other)) => own != other,
            (None, None) => false,
            (Some(_), None) => self.is_foreign_to_disk_without_id(other),
            (None, Some(_)) => other.is_foreign_to_disk_without_id(self),
        }
    }

    /// Compares this history, which has an incarnation id, with one whose format has none. It uses the ids of their
    /// *timelines*: a random id in the state, which only a restore changes. If this history has no such id yet, any id
    /// of the other one counts as foreign: a member would have got its id from this history.
    fn is_foreign_to_disk_without_id(&self, other: &Provenance) -> bool {
        let are_known = !other.timelines.is_empty();
        let is_unrelated = are_known && !self.timelines.iter().any(|timeline| other.timelines.contains(timeline));
        is_unrelated || self.recovered_from(other).is_some()
    }

    /// If an operator has recovered this history by force from the history of `old`, returns the point of that fork.
    pub(crate) fn recovered_from(&self, old: &Provenance) -> Option<&Ancestor> {
        self.lineage.ancestors.iter().find(|ancestor| match (ancestor.incarnation_id, old.lineage.incarnation_id) {
            (Some(ancestor), Some(old)) => ancestor == old,
            _ => ancestor.timeline.is_some_and(|timeline| old.timelines.contains(&timeline)),
        })
    }

    pub(crate) fn has_overruled(&self, recovered: &Provenance) -> bool {
        recovered.lineage.incarnation_id.is_some_and(|id| self.lineage.overruled.contains(&id))
    }
}
