//! The status of a leader's learners.

use alloc::vec::Vec;
use quorate_types::{MemberState, MemberStatus, ServerId, Zxid};

use super::Leader;
use crate::local::Local;
use crate::message::{ConnectionId, VotingStatus};

impl Leader {
    pub(crate) fn learner_ids(&self) -> impl Iterator<Item = ServerId> + '_ {
        self.learners.values().map(|learner| learner.server)
    }

    pub(crate) fn connection_with(&self, server: ServerId) -> Option<ConnectionId> {
        self.learners.iter().find(|(_, learner)| learner.server == server).map(|(connection, _)| *connection)
    }

    pub(crate) fn member_status(&self, server: ServerId, local: &Local) -> Option<MemberStatus> {
        let learner = self.learners.values().find(|learner| learner.server == server)?;
        let matched = Some(learner.matched).filter(|matched| *matched != Zxid::ZERO);
        let votes = local.configs.is_voter(server);
        Some(MemberStatus {
            state: if votes { MemberState::Following } else { MemberState::Observing },
            is_amnesiac: learner.voting_status == VotingStatus::Amnesiac,
            is_synchronizing: !learner.is_up_to_date,
            zxid: matched,
            behind: matched.map(|matched| local.history.records_between(matched, local.commit)),
            lag_ms: matched.map(|matched| self.lag_tracker.lag_ms(matched, local.now_ms)),
            latency_ms: learner.latency_ms,
            ..local.member_status(server)
        })
    }

    /// Returns the servers among `servers` that would delay commits if they were voters now.
    pub(crate) fn unready_voters(&self, servers: impl Iterator<Item = ServerId>, local: &Local) -> Vec<ServerId> {
        servers.filter(|server| !self.is_ready(*server, local)).collect()
    }

    pub(crate) fn is_transferring(&self) -> bool {
        self.transfer.is_some()
    }
}
