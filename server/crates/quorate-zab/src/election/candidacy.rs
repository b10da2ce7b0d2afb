//! Who stands for election. Servers vote only for a server that votes for itself, so a server that could not lead keeps
//! out of the way by not doing that. It still votes for others.
//!
//! A server stands while a quorum could vote for it. The best of the servers that stand then gets the votes of all that
//! reach it, and wins. So a leader is found whenever any server reaches a quorum, however the others are connected. If
//! the winner's log is behind, it first copies a later one: see `leading/log_recovery`.

use quorate_types::ServerId;

use super::Election;
use crate::local::Local;
use crate::message::Vote;

/// For how long a server that has failed as the leader lets others go first, in each election.
const RELUCTANCE_MS: u64 = 60_000;

impl Election {
    pub(super) fn stands(&self, local: &Local) -> bool {
        let has_quorum = local.configs.is_quorum(|voter| voter == local.me() || self.could_vote(voter, local));
        local.may_lead() && has_quorum && !self.has_successor(local) && self.reluctant_until_ms(local).is_none()
    }

    /// Whether this server's log removes its vote, and a voter with that record stands. This server is then not needed,
    /// and could split the votes: a voter that knows the removal as committed ignores it.
    fn has_successor(&self, local: &Local) -> bool {
        let succeeds =
            |vote: &Vote| local.configs.is_voter(vote.leader) && vote.last >= local.history.last_config_zxid();
        !local.configs.is_voter(local.me()) && self.votes.values().any(succeeds)
    }

    /// A server that has not answered yet is expected to vote, so that a usual election does not wait for answers.
    fn could_vote(&self, server: ServerId, local: &Local) -> bool {
        local.reaches(server) && !self.engaged.contains(&server)
    }

    /// A leader that has lost its quorum may be unable to do the work, even if its votes arrive: for example, if its
    /// large packets vanish. It often has the longest log, and would win again. So it stands only after the others have
    /// had the time to elect someone else.
    fn reluctant_until_ms(&self, local: &Local) -> Option<u64> {
        if local.now_ms < local.abstains_until_ms {
            return Some(local.abstains_until_ms);
        }
        let failed_ms = local.failed_as_leader_ms.filter(|failed_ms| self.began_ms < failed_ms + RELUCTANCE_MS)?;
        let answer_ms = local.configs.voters().map(|voter| local.failure_detector.answer_timeout_ms(voter)).max()?;
        // A later leader that has fallen silent is not waited for a second time.
        let is_heard = |voter| local.reaches(voter) && local.links.given_up_ms(voter) <= Some(failed_ms);
        let has_others = local.configs.is_quorum(|voter| voter != local.me() && is_heard(voter));
        Some(self.began_ms + answer_ms).filter(|until_ms| has_others && local.now_ms < *until_ms)
    }

    /// When this server's vote may change without any input.
    pub(super) fn candidacy_changes_ms(&self, local: &Local) -> u64 {
        let answers = local.configs.voters().filter_map(|voter| local.answer_due_ms(voter));
        let start_wait = local.awaits_announcements().then(|| local.started_ms + local.config.timing.start_wait_ms);
        let changes =
            answers.chain(start_wait).chain([local.freeze_grace_until_ms]).chain(self.reluctant_until_ms(local));
        changes.filter(|at_ms| *at_ms > local.now_ms).min().unwrap_or(u64::MAX)
    }
}
