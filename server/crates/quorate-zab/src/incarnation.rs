//! Cluster incarnations: how a server tells its own ensemble from another one with the same name.
//!
//! **The problem.** An operator sets up an ensemble anew, and one server still has a disk of the earlier one. Zxids
//! cannot reveal that, because all histories count from 1:0. If the old disk has the higher zxids, its server wins the
//! election, and replaces the data of all others.
//!
//! **The mechanism** is a *cluster incarnation id*, like the system identifier of PostgreSQL. The first leader chooses
//! a random [`IncarnationId`], which each snapshot and each *marker*, the first record of an epoch, repeats. The id is
//! no part of the replicated state, so restoring a backup keeps it. The command line and the APIs call it `founding`.
//!
//! **The rule.** Two servers are *foreign* to each other if both announce an id, and the ids differ. A foreign server
//! can neither vote nor lead nor follow. A server that sees a quorum of one foreign incarnation halts, and keeps its
//! files.
//!
//! - A server announces only the id of a marker that it knows to be committed, because another first leader could still
//!   replace an uncommitted one. No txn is proposed before its marker is committed, so a server with a txn knows the
//!   id.
//! - The first formats of a disk have no id. Such a disk may be a leftover, or that of a member. Most of them do have
//!   the random id of the state's timeline, which only a restore changes. So if only one of two servers has an
//!   incarnation id, they are foreign if the other has a timeline that they do not share.
//!
//! **An example.** Servers 1 and 2 have the id 0xa, and logs that end at 1:5. Server 3 starts with the id 0xb and a log
//! that ends at 7:900. Servers 1 and 2 ignore its vote, and elect one of themselves. Server 3 sees that two of three
//! members have the id 0xa, and halts.
//!
//! **The rejected alternative** is an id in the configuration file, such as the name of the cluster. The scripts that
//! set an ensemble up again write the same file again, so that id is equal in exactly the case that matters.

use alloc::vec::Vec;
use quorate_types::{IncarnationId, Role, ServerId, Zxid};

use crate::leading::Leader;
use crate::local::Local;
use crate::message::{Notification, VotingStatus};
use crate::provenance::Provenance;
use crate::quorum::Configs;

impl Local {
    /// Recomputes what this server announces about the origin of its history. Returns whether that has changed.
    pub(crate) fn update_provenance(&mut self) -> bool {
        let mut lineage = self.announced_configs().map(Configs::lineage).cloned().unwrap_or_default();
        if lineage.incarnation_id.is_none() {
            // The log lists the forced recoveries that a serving majority has rejected, but only if it has an
            // incarnation id. Without one, this server announces that list from its memory, and a rejection lasts only
            // while some member remembers it.
            lineage.overruled.clone_from(&self.overruled);
        }
        let is_amnesiac = self.voting_status == VotingStatus::Amnesiac;
        let timelines = if is_amnesiac { &[] } else { &self.timelines[..] };
        let has_changed = lineage != self.provenance.lineage || timelines != self.provenance.timelines;
        if has_changed {
            self.provenance = Provenance { lineage, timelines: timelines.to_vec() };
        }
        has_changed
    }

    fn announced_configs(&self) -> Option<&Configs> {
        // A server that has lost its disk announces no id. It may be in the middle of copying the leader's log, at an
        // old record whose id a forced recovery has since replaced.
        if self.voting_status == VotingStatus::Amnesiac {
            return None;
        }
        let committed = self.history.delivered_configs()?;
        // Within the same incarnation, the first record of a later epoch is announced as soon as it is durable, even
        // before its commit. It may say that the majority has rejected a forced recovery, and after a crash of all
        // servers, none of them may know that it was committed.
        match self.history.configs_at(self.durable) {
            Some(durable) if durable.incarnation_id() == committed.incarnation_id() => Some(durable),
            Some(_) | None => Some(committed),
        }
    }

    pub(crate) fn is_foreign(&self, announced: &Provenance) -> bool {
        self.provenance.is_foreign_to(announced)
    }

    /// Whether the last announcement of `server` showed data from another incarnation than this server's.
    pub(crate) fn is_foreign_server(&self, server: ServerId) -> bool {
        self.links.provenance(server).is_some_and(|announced| self.is_foreign(announced))
    }

    pub(crate) fn foreign_members(&self) -> Vec<ServerId> {
        self.reported_members.keys().copied().filter(|server| self.is_foreign_server(*server)).collect()
    }

    /// Strips the notification of a server from another incarnation of everything that could influence an election. The
    /// sender then looks like a server that has lost its disk: it neither leads nor votes, and reports no other
    /// members.
    pub(crate) fn without_influence(&self, foreign: Notification) -> Notification {
        let members = self.configs.newest().unwrap_or(&self.config.founding).clone();
        Notification { role: Role::Looking, vote: None, epoch: None, may_vote: false, members, ..foreign }
    }

    /// The incarnation id of this server's history, according to the announcement of another member. If that member was
    /// recovered by force from this history, it has a new id itself, and announces ours as that of its ancestor.
    fn incarnation_id_known_to(&self, server: ServerId) -> Option<IncarnationId> {
        let announced = self.links.provenance(server)?;
        match announced.recovered_from(&self.provenance) {
            Some(ancestor) => ancestor.incarnation_id,
            None if self.is_foreign(announced) => None,
            None => announced.lineage.incarnation_id,
        }
    }
}

impl Leader {
    /// The incarnation id to write into the first record of the next epoch, for a history that has none. Returns `None`
    /// if the history has one, or if it is not safe to choose one yet.
    ///
    /// Some disks of one history may have an id while others lack it, and a second id would make them foreign to each
    /// other. An existing history therefore gets an id only while all members are connected, and if any of them knows
    /// an id, that one is used. A member that was recovered by force never connects, but its announcement has the id
    /// that it had before.
    pub(crate) fn missing_incarnation_id(&self, local: &Local) -> Option<IncarnationId> {
        if local.configs.incarnation_id().is_some() {
            return None;
        }
        if local.history.last() == Zxid::ZERO {
            return Some(local.config.incarnation_id);
        }

        let others = || local.configs.servers().into_keys().filter(|server| *server != local.me());
        for server in others() {
            let is_connected = self.connection_with(server).is_some();
            let is_recovered = local.recovered_members().any(|(member, _)| member == server);
            let has_reported = is_connected || is_recovered;
            if !has_reported {
                return None;
            }
        }
        let known = others().find_map(|server| local.incarnation_id_known_to(server));
        Some(known.unwrap_or(local.config.incarnation_id))
    }
}
