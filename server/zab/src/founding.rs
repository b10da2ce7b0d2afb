//! How a server tells its own ensemble from another one with the same name.
//!
//! Zxids cannot do that, because all histories count from 1:0. So the first leader chooses a random [`FoundingId`],
//! which each marker and each snapshot repeats. It is no part of the replicated state, so a restore keeps it.
//!
//! A server announces only the id of a marker that it knows to be committed: an uncommitted one may still be replaced by
//! that of another first leader. No txn is proposed before its marker is committed, so a server that has logged a txn
//! knows the id. Two servers are *foreign* to each other if both announce an id, and the ids differ.

use alloc::vec::Vec;
use quorate_types::{Features, FoundingId, Role, ServerId, Zxid};

use crate::leading::Leader;
use crate::local::Local;
use crate::message::{Notification, VotingStatus};
use crate::quorum::Configs;

impl Local {
    /// The id that this server announces. An amnesiac server may be replaying a marker whose id was superseded.
    pub(crate) fn founding_id(&self) -> Option<FoundingId> {
        self.history.delivered_configs()?.founding_id().filter(|_| self.voting_status == VotingStatus::Voter)
    }

    pub(crate) fn is_foreign(&self, announced: Option<FoundingId>) -> bool {
        self.founding_id().zip(announced).is_some_and(|(own, other)| own != other)
    }

    /// The members whose last announcement was that of a foreign server.
    pub(crate) fn foreign_members(&self) -> Vec<ServerId> {
        self.reported_members
            .keys()
            .copied()
            .filter(|server| self.is_foreign(self.links.founding_id(*server)))
            .collect()
    }

    /// Whether a quorum has this foreign id. Of two foreign servers alone, either could be the stray one.
    /// A server that is a quorum by itself goes by the members in its settings.
    pub(crate) fn is_stray_among(&self, foreign: Option<FoundingId>) -> bool {
        let has_id = |server| self.links.is_up(server) && self.links.founding_id(server) == foreign;
        match self.configs.is_quorum(|server| server == self.me()) {
            true => Configs::of(self.config.founding.clone()).is_quorum(has_id),
            false => self.configs.is_quorum(has_id),
        }
    }

    /// What the notification of a foreign server means here: like a server that has lost its disk, the sender neither
    /// leads nor votes, and knows no other members.
    pub(crate) fn without_standing(&self, foreign: Notification) -> Notification {
        let members = self.configs.newest().unwrap_or(&self.config.founding).clone();
        Notification { role: Role::Looking, vote: None, epoch: None, may_vote: Some(false), members, ..foreign }
    }
}

impl Leader {
    /// The id that the next marker gives to a history that has none.
    ///
    /// Earlier releases keep no id in their snapshots, so after a return to one of them, some members may still have an
    /// id while others have lost it. A second id would make them foreign. So an existing history gets an id only while
    /// all members are connected and updated, and the id of any of them comes first.
    pub(crate) fn missing_founding_id(&self, local: &Local) -> Option<FoundingId> {
        if local.configs.founding_id().is_some() {
            return None;
        }
        if local.history.last() == Zxid::ZERO {
            return Some(local.config.founding_id);
        }
        let others = || local.configs.servers().into_keys().filter(|server| *server != local.me());
        let keeps_ids = |server| local.links.features(server).is_some_and(|known| known.contains(Features::FOUNDINGS));
        let are_all_heard = others().all(|server| self.connection_with(server).is_some() && keeps_ids(server));
        let known = || others().find_map(|server| local.links.founding_id(server));
        are_all_heard.then(|| known().unwrap_or(local.config.founding_id))
    }
}
