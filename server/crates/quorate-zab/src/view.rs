//! The status of the ensemble, as far as this server knows it. A leader knows the progress of its learners. Any other
//! server knows its own progress, its leader, and which servers it cannot reach.

use alloc::vec::Vec;
use bytes::Bytes;
use quorate_types::{
    Ensemble, FailedJoins, MemberRole, MemberState, MemberStatus, OldMember, RecoveredMember, Role, ServerId, Zxid,
};

use crate::lineage::Lineage;
use crate::local::Local;
use crate::message::{Notification, VotingStatus};
use crate::zab::{State, Zab};

impl Zab {
    #[must_use]
    pub fn ensemble(&self) -> Ensemble {
        let Local { configs, history, .. } = &self.local;
        let mut servers: Vec<ServerId> = self.local.known_servers().into_keys().collect();
        if let State::Leading(leader) = &self.state {
            servers.extend(leader.learner_ids());
        }
        servers.push(self.local.me());
        servers.sort_unstable();
        servers.dedup();
        let newest = configs.newest();
        let pending = configs.pending().map(|members| members.version);
        Ensemble {
            reported_by: self.local.me(),
            leader: if self.local.has_leader { self.leader().unwrap_or_default() } else { ServerId::default() },
            epoch: history.last().epoch(),
            version: configs.present().map_or(Zxid::ZERO, |members| members.version),
            pending,
            quorum: newest.map_or(0, |members| (members.voters().count() / 2 + 1) as u8),
            members: servers.into_iter().map(|server| self.member_status(server)).collect(),
            low_disks: Vec::new(),
        }
    }

    /// Each server with a server that it cannot reach: this server's own links that are down, and those that the
    /// reachable servers have reported.
    #[must_use]
    pub fn cut_links(&self) -> Vec<(ServerId, ServerId)> {
        let Local { links, reported_members, .. } = &self.local;
        let unreachable_from = |from: ServerId| match from == self.local.me() {
            true => self.local.unreachable(),
            false => links.unreachable_from(from),
        };
        let links_of = |from: &ServerId| core::iter::repeat(*from).zip(unreachable_from(*from));
        reported_members.keys().flat_map(links_of).collect()
    }

    /// The members whose histories were last seen to be from another incarnation.
    #[must_use]
    pub fn foreign_members(&self) -> Vec<ServerId> {
        self.local.foreign_members()
    }

    /// The foreign members with the history from which this server was recovered.
    #[must_use]
    pub fn old_members(&self) -> Vec<OldMember> {
        self.local.old_members().collect()
    }

    /// The recovered member because of which this server takes no part in elections.
    #[must_use]
    pub fn defers_to(&self) -> Option<RecoveredMember> {
        self.local.defers_to()
    }

    /// The lineage that this server announces.
    #[must_use]
    pub fn lineage(&self) -> &Lineage {
        &self.local.provenance.lineage
    }

    #[must_use]
    pub fn failed_joins(&self) -> Option<FailedJoins> {
        self.local.join_attempts.reported()
    }

    /// The newest record that this server, as a leader, had to read from its log because the copy in memory was
    /// damaged.
    #[must_use]
    pub fn damaged_record(&self) -> Option<Zxid> {
        self.local.damaged_record
    }

    /// Returns the servers among `servers` that would delay commits if they were voters now, because they do not keep
    /// up with this leader. Empty if this server does not lead.
    #[must_use]
    pub fn unready_voters(&self, servers: impl Iterator<Item = ServerId>) -> Vec<ServerId> {
        match &self.state {
            State::Leading(leader) => leader.unready_voters(servers, &self.local),
            State::Looking(_) | State::Following(_) | State::Halted => Vec::new(),
        }
    }

    /// For how long each learner has lacked a committed record. Empty if this server does not lead.
    #[must_use]
    pub fn learner_lags_ms(&self) -> Vec<(ServerId, u64)> {
        let State::Leading(leader) = &self.state else { return Vec::new() };
        let lag_of = |server| Some((server, leader.member_status(server, &self.local)?.lag_ms?));
        leader.learner_ids().filter_map(lag_of).collect()
    }

    /// Whether this server leads and is transferring its leadership.
    #[must_use]
    pub fn is_transferring(&self) -> bool {
        matches!(&self.state, State::Leading(leader) if leader.is_transferring())
    }

    fn member_status(&self, server: ServerId) -> MemberStatus {
        if server == self.local.me() {
            return self.own_status();
        }
        match &self.state {
            State::Leading(leader) => {
                leader.member_status(server, &self.local).unwrap_or_else(|| self.local.member_status(server))
            }
            State::Following(follower) if follower.leader() == server && self.local.has_leader => {
                MemberStatus { state: MemberState::Leading, ..self.local.member_status(server) }
            }
            State::Looking(_) | State::Following(_) | State::Halted => self.local.member_status(server),
        }
    }

    fn own_status(&self) -> MemberStatus {
        let Local { durable, commit, history, voting_status, has_leader, .. } = &self.local;
        let role = self.role();
        let behind = history.records_between(*durable, *commit);
        MemberStatus {
            state: match role {
                // This server tries to lead, and is not established.
                Role::Leading if !has_leader => MemberState::Looking,
                role => state(role),
            },
            is_amnesiac: *voting_status == VotingStatus::Amnesiac,
            is_synchronizing: matches!(role, Role::Following | Role::Observing) && !has_leader,
            zxid: Some(*durable),
            // Only a leader knows which record was committed last.
            behind: (role == Role::Leading).then_some(behind),
            lag_ms: (role == Role::Leading && behind == 0).then_some(0),
            ..self.local.member_status(self.local.me())
        }
    }
}

impl Local {
    /// The status of a server as its notifications show it, without the progress that only the leader knows.
    pub(crate) fn member_status(&self, server: ServerId) -> MemberStatus {
        // A configuration that a peer has reported may be obsolete. It is used only if the log has no configuration.
        let configured = self.configs.servers();
        let known = if configured.is_empty() { self.known_servers() } else { configured };
        let notification = if self.links.is_up(server) { self.links.notification(server) } else { None };
        let reported_role = notification.map(|notification| notification.role);
        let member = known.get(&server);
        let votes = member.is_some_and(|member| member.role == MemberRole::Participant);
        let is_foreign = self.is_foreign_server(server);
        let has_no_vote = |last: &Notification| last.role == Role::Looking && !last.may_vote;
        MemberStatus {
            server,
            role: member.map(|member| member.role),
            address: member.map_or_else(Bytes::new, |member| member.address.clone()),
            state: match reported_role {
                _ if !self.links.is_up(server) => MemberState::Unreachable,
                Some(role) => state(role),
                None => MemberState::Unknown,
            },
            is_amnesiac: votes && !is_foreign && !self.has_leader && notification.is_some_and(has_no_vote),
            is_synchronizing: false,
            zxid: None,
            behind: None,
            lag_ms: None,
            latency_ms: None,
        }
    }
}

fn state(role: Role) -> MemberState {
    match role {
        Role::Looking => MemberState::Looking,
        Role::Following => MemberState::Following,
        Role::Leading => MemberState::Leading,
        Role::Observing => MemberState::Observing,
    }
}
