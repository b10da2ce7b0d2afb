//! The decision of an election.

use quorate_types::ServerId;

use super::{Election, LeaderReport};
use crate::local::Local;
use crate::quorum::Configs;
use crate::zab::Transition;

/// A single server waits at most this long for notifications of newly configured members before it leads. If one of
/// them has another history, the server halts instead: see `expansion`.
const EXPANSION_WAIT_MS: u64 = 1_000;

impl Election {
    /// Returns the role in which the election ends, once it is decided. An established leader is followed at once.
    /// Without one, the vote of a quorum decides: at once if all reachable voters agree, otherwise after `finalize_ms`,
    /// because a better vote may still arrive.
    pub(super) fn decide(&mut self, local: &Local) -> Option<Transition> {
        // A new leader would have to recover this server's later records, through its low-bandwidth link.
        if local.now_ms < local.abstains_until_ms {
            return None;
        }
        if let Some(leader) = self.established_leader(local).or_else(|| self.elected_leader(local)) {
            return Some(Transition::Follow(leader));
        }
        let has_to_wait =
            |configured| local.now_ms < self.began_ms + EXPANSION_WAIT_MS && !local.have_all_reported(configured);
        if local.expansion().is_some_and(has_to_wait) {
            return None;
        }
        let has_voted = |server| self.votes.contains_key(&server);
        if self.founders.waits_for_founders(local) && !local.config.founding.voters().all(has_voted) {
            return None;
        }
        let vote = match self.vote {
            Some(vote) if self.quorum_agrees(local) => vote,
            _ => {
                self.decide_at_ms = None;
                return None;
            }
        };
        let decide_at_ms = *self.decide_at_ms.get_or_insert(local.now_ms + local.config.timing.finalize_ms);
        if local.now_ms < decide_at_ms && !self.all_agree(local) {
            return None;
        }
        Some(if vote.leader == local.me() { Transition::Lead } else { Transition::Follow(vote.leader) })
    }

    /// A reachable server that leads and is followed by a quorum, according to notifications. A quorum of the leader's
    /// configuration is enough, because this server's log may be behind. Rounds and zxids are not compared: they may
    /// differ between servers that follow the same leader.
    fn established_leader(&self, local: &Local) -> Option<ServerId> {
        let has_quorum = |report: &LeaderReport| {
            let supports = |server| {
                let follows = |other: &LeaderReport| other.leader == report.leader && other.epoch <= report.epoch;
                server == local.me() && !local.withholds_vote()
                    || self.leader_reports.get(&server).is_some_and(follows)
                    || self.votes.get(&server).is_some_and(|vote| vote.leader == report.leader)
            };
            let members = &report.members;
            let by_leaders_members =
                || members.voters().next().is_some() && Configs::of(members.clone()).is_quorum(supports);
            local.configs.is_quorum(supports) || by_leaders_members()
        };
        self.leaders(local).find(|report| has_quorum(report)).map(|report| report.leader)
    }

    /// A reachable server that leads, if this server has no other to vote for. This server may not reach the quorum
    /// that has elected it.
    fn elected_leader(&self, local: &Local) -> Option<ServerId> {
        if local.withholds_vote() {
            return None;
        }
        let is_wanted = |report: &&LeaderReport| {
            self.vote.is_none_or(|vote| vote.leader == report.leader) && !local.has_failed(report.leader)
        };
        self.leaders(local).filter(is_wanted).max_by_key(|report| report.epoch).map(|report| report.leader)
    }

    /// The reports of the servers that lead, and that this server may follow.
    fn leaders<'a>(&'a self, local: &'a Local) -> impl Iterator<Item = &'a LeaderReport> {
        let may_follow = |leader: ServerId| leader != local.me() && local.reaches(leader) && !local.avoids(leader);
        let leads =
            move |(server, report): &(&ServerId, &LeaderReport)| report.leader == **server && may_follow(**server);
        self.leader_reports.iter().filter(leads).map(|(_, report)| report)
    }

    /// Whether a quorum votes for the same server as this server does.
    fn quorum_agrees(&self, local: &Local) -> bool {
        local.configs.is_quorum(|server| self.vote.is_some() && self.votes.get(&server) == self.vote.as_ref())
    }

    /// Whether all reachable voters vote for the same server as this server does.
    fn all_agree(&self, local: &Local) -> bool {
        let is_reachable = |server: &ServerId| *server == local.me() || local.reaches(*server);
        local.configs.voters().filter(is_reachable).all(|server| self.votes.get(&server) == self.vote.as_ref())
    }
}
