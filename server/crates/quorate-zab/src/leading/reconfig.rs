//! Changes of the ensemble. A first record begins a joint phase, in which every decision needs a quorum of the old and
//! a quorum of the new configuration. A second record ends this phase. Each record takes effect as soon as it is in the
//! log.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use quorate_types::{FrameKind, Member, Members, ServerId, Zxid};

use super::{Leader, Stage};
use crate::decision::HandoverCause;
use crate::local::Local;
use crate::output::Output;
use crate::quorum::Configs;

/// Why a reconfiguration was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotReconfigured {
    /// This server does not lead.
    NotLeading,
    /// This server leads, but is between two epochs, not yet established, or transferring leadership.
    Later,
    /// Another reconfiguration is not finished.
    InProgress,
    /// The present configuration is not the expected one.
    BadVersion { current: Zxid },
    /// The new configuration has no voter.
    NoVoters,
    /// No quorum of the new voters is connected and up to date. Servers whose disk has lost data do not count.
    NewQuorumNotReady,
}

impl Leader {
    /// Begins a reconfiguration. Returns the version of the new configuration.
    pub(crate) fn reconfigure(
        &mut self,
        servers: BTreeMap<ServerId, Member>,
        if_version: Option<Zxid>,
        requester: &[u8],
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Result<Zxid, NotReconfigured> {
        if !self.can_propose() {
            return Err(NotReconfigured::Later);
        }
        let current = local.configs.newest().map_or(Zxid::ZERO, |members| members.version);
        if local.configs.pending().is_some() {
            return Err(NotReconfigured::InProgress);
        }
        if if_version.is_some_and(|version| version != current) {
            return Err(NotReconfigured::BadVersion { current });
        }
        let members = Members { version: local.history.last().next(), servers };
        if members.voters().next().is_none() {
            return Err(NotReconfigured::NoVoters);
        }
        if !Configs::of(members.clone()).is_quorum(|server| self.is_ready(server, local)) {
            return Err(NotReconfigured::NewQuorumNotReady);
        }
        let mut payload = Vec::new();
        members.encode(&mut payload);
        payload.extend_from_slice(requester);
        self.propose(FrameKind::Reconfig, members.version, &payload, local, out);
        Ok(members.version)
    }

    /// Whether `server` keeps up with this leader, so that it would not delay commits as a voter.
    pub(super) fn is_ready(&self, server: ServerId, local: &Local) -> bool {
        let lag_max = local.config.limits.joiner_lag_max;
        let has_small_lag = |matched: Zxid| {
            matched.epoch() == local.commit.epoch()
                && local.commit.counter() <= matched.counter().saturating_add(lag_max)
        };
        let is_learner_ready = |learner: &super::Learner| learner.is_up_to_date && has_small_lag(learner.matched);
        server == local.me() || self.intact_learner(server).is_some_and(is_learner_ready)
    }

    /// Ends the joint phase once the record that began it is committed, which needs a quorum of both configurations.
    pub(super) fn finish_reconfig(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        if self.stage != Stage::Broadcast {
            return;
        }
        if let Some(new) = local.configs.pending().filter(|new| local.commit >= new.version).cloned() {
            let mut payload = Vec::new();
            new.encode(&mut payload);
            let zxid = local.history.last().next();
            self.propose(FrameKind::ConfigFinal, zxid, &payload, local, out);
        }
    }

    /// Begins to transfer leadership if a committed configuration has removed this leader's vote.
    pub(super) fn transfer_if_removed(&mut self, local: &Local) {
        let is_final = local.configs.pending().is_none() && local.commit >= local.history.last_config_zxid();
        if is_final && !local.configs.is_voter(local.me()) && self.can_propose() {
            // If no learner can take over, this server continues to lead, and tries again at the next flush.
            let _ = self.transfer(|_| true, HandoverCause::VoteRemoved, local);
        }
    }
}
