//! How a server tells its own ensemble from another one with the same name.
//!
//! Zxids cannot do that, because all histories count from 1:0. So the first leader chooses a random [`FoundingId`],
//! which each marker and each snapshot repeats. It is no part of the replicated state, so a restore keeps it.
//!
//! A server announces only the id of a marker that it knows to be committed: an uncommitted one may still be replaced by
//! that of another first leader. No txn is proposed before its marker is committed, so a server that has logged a txn
//! knows the id. Two servers are *foreign* to each other if both announce an id, and the ids differ.
//!
//! A disk from an earlier release has no id. It may be a leftover, or the disk of a member that went back to that release
//! for a while. Those releases do keep the random id of the state's timeline, which only a restore changes. So if only
//! one of two servers has a founding id, they are foreign if the other has a timeline that they do not share.

use alloc::vec::Vec;
use quorate_types::{Features, FoundingId, Role, ServerId, Zxid};

use crate::leading::Leader;
use crate::local::Local;
use crate::message::{Notification, VotingStatus};
use crate::output::Halt;
use crate::provenance::Provenance;
use crate::quorum::Configs;

impl Local {
    /// Brings what this server announces up to date. Returns whether it has changed.
    pub(crate) fn update_provenance(&mut self) -> bool {
        let mut lineage = self.announced_configs().map(Configs::lineage).cloned().unwrap_or_default();
        if lineage.founding_id.is_none() {
            // No marker can record the decision yet, so it lasts only while one of the members remembers it.
            lineage.overruled.clone_from(&self.overruled);
        }
        let is_amnesiac = self.voting_status == VotingStatus::Amnesiac;
        let timelines = if is_amnesiac { &[] } else { &self.timelines[..] };
        let has_changed = lineage != self.provenance.lineage || timelines != self.provenance.timelines;
        if has_changed {
            self.provenance = Provenance { lineage, timelines: timelines.to_vec(), ..self.provenance };
        }
        has_changed
    }

    fn announced_configs(&self) -> Option<&Configs> {
        // An amnesiac server may be replaying a marker whose id was superseded.
        if self.voting_status == VotingStatus::Amnesiac {
            return None;
        }
        let committed = self.history.delivered_configs()?;
        // A marker that overrules a recovery counts once it is durable: after a crash, no server may know of its commit.
        let durable = self.history.configs_at(self.durable);
        Some(durable.filter(|durable| durable.founding_id() == committed.founding_id()).unwrap_or(committed))
    }

    pub(crate) fn is_foreign(&self, announced: &Provenance) -> bool {
        self.provenance.is_foreign_to(announced)
    }

    /// Whether the last announcement of `server` was that of a foreign server.
    pub(crate) fn is_foreign_server(&self, server: ServerId) -> bool {
        self.links.provenance(server).is_some_and(|announced| self.is_foreign(announced))
    }

    pub(crate) fn foreign_members(&self) -> Vec<ServerId> {
        self.reported_members.keys().copied().filter(|server| self.is_foreign_server(*server)).collect()
    }

    /// Why this server has to halt after the notification of a foreign server, if it has to.
    pub(crate) fn halt_among_foreign(&self, from: ServerId, foreign: &Notification, is_looking: bool) -> Option<Halt> {
        let is_stray = self.is_stray_among(&foreign.provenance);
        if let Some(ancestor) = foreign.provenance.recovered_from(&self.provenance) {
            return is_stray.then_some(Halt::Superseded { recovered_at: ancestor.zxid, last: self.history.last() });
        }
        if let Some(ancestor) = self.provenance.recovered_from(&foreign.provenance) {
            let is_overruled = is_stray || self.is_overruled_by(from, foreign);
            return is_overruled.then_some(Halt::Overruled { recovered_at: ancestor.zxid });
        }
        // A server that is alone in its log needs no vote, so the others cannot keep it from leading.
        if is_looking && self.has_other_history(foreign) || self.yields_to(from, foreign) {
            return Some(Halt::OtherHistory { server: from });
        }
        is_stray.then_some(Halt::OtherFounding)
    }

    /// Whether a quorum has this foreign history. Of two foreign servers alone, either could be the stray one.
    /// A server that is a quorum by itself goes by the members in its settings.
    fn is_stray_among(&self, foreign: &Provenance) -> bool {
        let is_witness = |other: &Provenance| {
            self.is_foreign(other) && !other.is_foreign_to(foreign) && !self.is_deferred_to_by(other)
        };
        let has_history = |server| self.links.is_up(server) && self.links.provenance(server).is_some_and(is_witness);
        match self.configs.is_quorum(|server| server == self.me()) {
            true => Configs::of(self.config.founding.clone()).is_quorum(has_history),
            false => self.configs.is_quorum(has_history),
        }
    }

    /// What the notification of a foreign server means here: like a server that has lost its disk, the sender neither
    /// leads nor votes, and knows no other members.
    pub(crate) fn without_standing(&self, foreign: Notification) -> Notification {
        let members = self.configs.newest().unwrap_or(&self.config.founding).clone();
        Notification { role: Role::Looking, vote: None, epoch: None, may_vote: Some(false), members, ..foreign }
    }

    /// The id of this server's history, as another member knows it. A recovered member knows it as that of an ancestor.
    fn founding_id_known_to(&self, server: ServerId) -> Option<FoundingId> {
        let announced = self.links.provenance(server)?;
        match announced.recovered_from(&self.provenance) {
            Some(ancestor) => ancestor.founding_id,
            None if self.is_foreign(announced) => None,
            None => announced.lineage.founding_id,
        }
    }
}

impl Leader {
    /// The id that the next marker gives to a history that has none.
    ///
    /// Earlier releases keep no id in their snapshots, so after a return to one of them, some members may still have an
    /// id while others have lost it. A second id would make them foreign. So an existing history gets an id only while
    /// all members are connected and updated, and the id of any of them comes first. A recovered member does not
    /// connect, but its announcement has the id that it had.
    pub(crate) fn missing_founding_id(&self, local: &Local) -> Option<FoundingId> {
        if local.configs.founding_id().is_some() {
            return None;
        }
        if local.history.last() == Zxid::ZERO {
            return Some(local.config.founding_id);
        }
        let is_recovered = |server| local.recovered_members().any(|(member, _)| member.server == server);
        let others = || local.configs.servers().into_keys().filter(|server| *server != local.me());
        let keeps_ids = |server| local.links.features(server).is_some_and(|known| known.contains(Features::FOUNDINGS));
        let is_heard = |server| self.connection_with(server).is_some() && keeps_ids(server);
        let are_all_heard = others().all(|server| is_heard(server) || is_recovered(server));
        let known = || others().find_map(|server| local.founding_id_known_to(server));
        are_all_heard.then(|| known().unwrap_or(local.config.founding_id))
    }
}
