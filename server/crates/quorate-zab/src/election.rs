//! Phase 0, fast leader election: which server should try to lead.
//!
//! Safety does not depend on elections: discovery and synchronization repeat all checks. The server whose durable log
//! ends at the greatest zxid should lead, among those that stand (see `candidacy`). The votes converge on that server,
//! because each server votes for the best one that it hears from, and notifies the others. If a leader is already
//! established, a server follows it at once.
//!
//! Each server's newest notification counts. Rounds tell one election from the next.

mod candidacy;
mod founders;
mod tally;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use quorate_types::{Epoch, Members, Role, ServerId};

use self::founders::Founders;
use crate::local::{LeaderView, Local};
use crate::message::{Notification, Vote};
use crate::output::Output;
use crate::zab::Transition;

/// The number of times that a server sends its vote in quick succession. After that, it does so once in `finalize_ms`.
/// Each vote may change those of the others, which must not end in a storm.
const VOTES_AT_ONCE: u64 = 12;

#[derive(Clone, Debug)]
pub(crate) struct Election {
    /// Waits until all operations that were submitted to the disk before the election are durable. Until then, this
    /// server does not know the end of its durable log, and sends no notifications.
    is_draining: bool,
    /// This server's vote. `None` if this server does not stand, and has received no vote that it may support.
    vote: Option<Vote>,
    /// The newest vote of each server, this server's own included.
    votes: BTreeMap<ServerId, Vote>,
    /// The leaders that other servers have reported: themselves, or the servers that they follow.
    leader_reports: BTreeMap<ServerId, LeaderReport>,
    /// The servers that cannot vote now, by their last notification: they have a leader, or are amnesiac.
    engaged: BTreeSet<ServerId>,
    /// The votes of other servers for themselves. Each stands until it has a worse vote or none, or follows a leader.
    candidates: BTreeMap<ServerId, Vote>,
    /// Begins a new ensemble once all its founding voters are reachable and *blank*: without any promise or record.
    founders: Founders,
    /// When this election began.
    began_ms: u64,
    /// When the election ends unless a better vote arrives; `None` while no quorum agrees with this server's vote.
    decide_at_ms: Option<u64>,
    /// When the vote is sent again.
    resend_at_ms: u64,
    /// The current interval between notifications, which doubles each time.
    resend_ms: u64,
}

/// The leader that a server has reported.
#[derive(Clone, Debug)]
struct LeaderReport {
    leader: ServerId,
    epoch: Option<Epoch>,
    /// The newest configuration that the sender knows.
    members: Members,
}

impl Election {
    pub(crate) fn new(local: &Local) -> Election {
        Election {
            is_draining: true,
            vote: None,
            votes: BTreeMap::new(),
            leader_reports: BTreeMap::new(),
            engaged: BTreeSet::new(),
            candidates: BTreeMap::new(),
            founders: Founders::default(),
            began_ms: local.now_ms,
            decide_at_ms: None,
            resend_at_ms: local.now_ms,
            resend_ms: local.config.timing.resend_ms,
        }
    }

    /// Handles the disk's report that operations are durable. The election begins once all of them are.
    pub(crate) fn on_synced(&mut self, local: &mut Local, out: &mut Vec<Output>) -> Option<Transition> {
        if self.founders.on_synced(local) {
            // This server has just begun to count in quorums, so it may vote.
            return self.begin_round(local, out);
        }
        self.begin_if_drained(local, out)
    }

    pub(crate) fn begin_if_drained(&mut self, local: &mut Local, out: &mut Vec<Output>) -> Option<Transition> {
        if !self.is_draining || !local.disk_queue.is_idle() {
            return None;
        }
        self.is_draining = false;
        self.founders.begin_ensemble_if_all_blank(local, out);
        self.begin_round(local, out)
    }

    fn begin_round(&mut self, local: &mut Local, out: &mut Vec<Output>) -> Option<Transition> {
        local.round += 1;
        self.reconsider(local);
        self.notify_all(local, out);
        self.decide(local)
    }

    pub(crate) fn on_notification(
        &mut self,
        from: ServerId,
        notification: &Notification,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        if self.is_draining {
            return None;
        }
        self.founders.on_notification(from, notification, local);
        self.founders.begin_ensemble_if_all_blank(local, out);
        self.votes.remove(&from);
        self.leader_reports.remove(&from);
        let round = local.round;
        match notification.role {
            Role::Looking => self.record_vote(from, notification, local),
            // A server that observes by its own log may be a voter by this server's.
            Role::Following | Role::Observing | Role::Leading => self.record_leader(from, notification, local),
        }
        self.record_availability(from, notification);
        if self.reconsider(local) || local.round > round {
            self.notify_all(local, out);
        } else if !notification.is_answer {
            local.answer(from, &self.leader_view(), out);
        }
        self.decide(local)
    }

    fn record_availability(&mut self, from: ServerId, notification: &Notification) {
        let Notification { role, vote, may_vote, .. } = *notification;
        match self.votes.contains_key(&from) || role == Role::Looking && may_vote {
            true => self.engaged.remove(&from),
            false => self.engaged.insert(from),
        };
        if vote < self.candidates.get(&from).copied() || matches!(role, Role::Following | Role::Observing) {
            self.candidates.remove(&from);
        }
    }

    fn record_vote(&mut self, from: ServerId, notification: &Notification, local: &mut Local) {
        // Votes of outsiders, which no known configuration names, are ignored. If this server's log does not name a
        // member as a voter, the member's vote is recorded, but `quorum_agrees` does not count it.
        let Some(vote) = notification.vote else { return };
        if !local.may_vote() || local.is_outsider(from) {
            return;
        }
        // The sender first has to reach this server's round.
        if notification.round >= local.round {
            local.round = notification.round;
            self.votes.insert(from, vote);
        }
        if vote.leader == from {
            self.candidates.insert(from, vote);
        }
    }

    /// Notes that `from` leads or follows a leader. If that leader has no epoch yet, the notification also counts as a
    /// vote for it. Otherwise the sender may not have noticed yet that its leader is gone.
    fn record_leader(&mut self, from: ServerId, notification: &Notification, local: &Local) {
        let Notification { epoch, ref members, .. } = *notification;
        let Some(leader) = notification.vote.map(|vote| vote.leader) else { return };
        self.leader_reports.insert(from, LeaderReport { leader, epoch, members: members.clone() });
        let vote = if leader == local.me() { Some(local.own_vote()) } else { self.candidates.get(&leader).copied() };
        if let Some(vote) = vote
            && epoch.is_none()
            && notification.may_vote
        {
            self.votes.insert(from, vote);
        }
    }

    pub(crate) fn on_link_change(
        &mut self,
        peer: ServerId,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        if self.is_draining {
            return None;
        }
        let is_up = local.links.is_up(peer);
        if !is_up {
            self.votes.remove(&peer);
            self.candidates.remove(&peer);
            self.leader_reports.remove(&peer);
        }
        if self.reconsider(local) {
            self.notify_all(local, out);
        }
        if is_up && local.links.asked_ms(peer).is_none() {
            local.notify(peer, &self.leader_view(), out);
        }
        self.decide(local)
    }

    pub(crate) fn tick(&mut self, local: &mut Local, out: &mut Vec<Output>) -> Option<Transition> {
        if self.is_draining {
            return None;
        }
        let is_resend_due = local.now_ms >= self.resend_at_ms;
        if is_resend_due {
            self.resend_ms = (2 * self.resend_ms).min(local.config.timing.resend_ms_max);
        }
        if self.reconsider(local) || is_resend_due {
            self.notify_all(local, out);
        }
        self.decide(local)
    }

    pub(crate) fn wake_ms(&self, local: &Local) -> u64 {
        if self.is_draining {
            return u64::MAX;
        }
        self.decide_at_ms.unwrap_or(u64::MAX).min(self.resend_at_ms).min(self.candidacy_changes_ms(local))
    }

    /// See [`Founders::awaited_founders`].
    pub(crate) fn awaited_founders(&self, local: &Local) -> Option<Vec<ServerId>> {
        self.founders.awaited_founders(local)
    }

    pub(crate) fn is_draining(&self) -> bool {
        self.is_draining
    }

    pub(crate) fn leader_view(&self) -> LeaderView {
        LeaderView { role: Role::Looking, vote: self.vote, epoch: None }
    }

    /// Votes for the best server that stands, and has not failed recently. Returns whether the vote has changed.
    fn reconsider(&mut self, local: &mut Local) -> bool {
        let may_win = |vote: &Vote| local.reaches(vote.leader) && !local.has_failed(vote.leader);
        let own_vote = self.stands(local).then(|| local.own_vote());
        let candidates = self.candidates.values().copied().filter(may_win).chain(own_vote);
        let best = if local.withholds_vote() { None } else { candidates.max() };
        if best == self.vote {
            return false;
        }
        local.round += u64::from(best < self.vote);
        self.vote = best;
        self.decide_at_ms = None;
        self.votes.remove(&local.me());
        self.votes.extend(best.map(|vote| (local.me(), vote)));
        true
    }

    /// Sends this server's vote to all servers that may vote or know a leader. They answer with their vote or leader.
    fn notify_all(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        let interval_ms = local.config.timing.finalize_ms;
        let allowed_ms = local.next_vote_burst_ms.saturating_sub(VOTES_AT_ONCE * interval_ms);
        if local.now_ms < allowed_ms {
            self.resend_at_ms = allowed_ms;
            return;
        }
        local.next_vote_burst_ms = local.next_vote_burst_ms.max(local.now_ms) + interval_ms;
        // The others may follow a leader that no configuration of this server names.
        let leaders = self.leader_reports.values().map(|report| report.leader);
        let leaders = leaders.filter(|leader| local.links.is_up(*leader));
        for server in leaders.chain(local.servers_to_ask()).collect::<BTreeSet<_>>() {
            local.notify(server, &self.leader_view(), out);
        }
        // Different servers send their notifications at different times.
        let jitter = (u64::from(local.me().0) * 37 + local.round * 11) % (self.resend_ms / 4).max(1);
        self.resend_at_ms = local.now_ms + self.resend_ms + jitter;
    }
}
