//! Forced recovery: what happens when a server that an operator has recovered meets the *old members*, which have the
//! history from which it was recovered.
//!
//! **The problem.** After the loss of a quorum, `quorate recover` forks the history: the recovered server begins a new
//! incarnation, and serves alone. Then the old members may turn up. If they were down, only the recovered server has
//! the newest writes, and an old majority would roll them back. If the operator was mistaken and the old members have
//! been serving all the time, they must not stop.
//!
//! **The mechanism** is the *fencing* of one side after a forced recovery, which other systems call unsafe recovery or
//! recovery from the loss of quorum.
//!
//! **The rule** asks only whether the old members serve when they hear of the recovery.
//!
//! - An old majority that serves *overrules* the recovery. Its leader begins a new epoch, whose marker names the
//!   recovery, so that the decision outlasts restarts. The recovered server then halts.
//! - An old member that does not serve *defers* to a recovery that is not overruled: it takes no part in elections
//!   until an operator has set the data of one side aside. It goes on deferring while the recovered server restarts.
//! - So that old members hear of a recovery in time, a server that starts first waits a moment for all other members.
//!   A server whose process was frozen does not count as serving for that moment, although it may believe that it still
//!   has a leader. It votes again once a `roll_call` has shown that no member was recovered.
//!
//! `Provenance::relation_of` says how another server relates to this one, and `Standing::of` what follows from that.
//!
//! **An example.** Server 1 is recovered at zxid 3:70, and accepts writes in epoch 4. Servers 2 and 3 return with logs
//! that end at 3:72. Each side has writes that the other lacks, so server 1 goes on, and 2 and 3 wait for the operator.
//!
//! **The rejected alternative** is to let the side with the later zxid or the later write win. Zxids cannot tell the
//! two cases apart, because the recovered server may have lagged before the outage. And wall clocks may be wrong.

mod standing;

use alloc::vec::Vec;
use quorate_types::{IncarnationId, OldMember, RecoveredMember, ServerId, Zxid};

use self::standing::Facts;
pub(crate) use self::standing::Standing;
use crate::lineage::{Lineage, remember};
use crate::local::Local;
use crate::message::Notification;
use crate::provenance::{Provenance, Relation};
use crate::quorum::Configs;

/// An election, or a pause of the process, that is shorter than this is no outage, and the server still counts as
/// serving. No operator can notice an outage and recover a server in so short a time.
const OUTAGE_MS_MIN: u64 = 3_000;

// ---- The standing --------------------------------------------------------------------------------------------------

impl Local {
    /// The standing of this server after a notification from a server of another incarnation.
    pub(crate) fn standing_after(&self, from: ServerId, foreign: &Notification, is_looking: bool) -> Standing {
        let other = &foreign.provenance;
        let relation = self.provenance.relation_of(other);
        let mut facts = self.facts_about(from, other, relation);
        facts.is_outnumbered = self.is_outnumbered_by(other);
        // Ignoring the vote of a server that can lead without any would not stop it.
        facts.has_rival = is_looking && self.has_other_history(foreign) || self.yields_to(from, foreign);
        if let Relation::Old { .. } = relation {
            // A history without an incarnation id cannot record that in its log, and may forget it.
            facts.is_overruled = other.lineage.incarnation_id.is_some() && other.has_overruled(&self.provenance);
        }
        Standing::of(self.history.last(), from, relation, facts)
    }

    /// The standings towards all members, by their last announcements. Only a new notification can make it halt.
    fn standings(&self) -> impl Iterator<Item = Standing> + '_ {
        self.relations().map(|(server, other, relation)| {
            Standing::of(self.history.last(), server, relation, self.facts_about(server, other, relation))
        })
    }

    /// Whether a forced recovery keeps this server out of elections.
    pub(crate) fn waits_for_recovery(&self) -> bool {
        self.standings().any(|standing| standing != Standing::Votes)
    }

    pub(crate) fn defers_to(&self) -> Option<RecoveredMember> {
        self.standings().find_map(|standing| if let Standing::Defers(member) = standing { Some(member) } else { None })
    }

    /// The members with another history, with their last announcements.
    fn relations(&self) -> impl Iterator<Item = (ServerId, &Provenance, Relation)> {
        self.reported_members.keys().filter_map(|&server| {
            let other = self.links.provenance(server)?;
            let relation = self.provenance.relation_of(other);
            (relation != Relation::Same).then_some((server, other, relation))
        })
    }

    fn facts_about(&self, server: ServerId, other: &Provenance, relation: Relation) -> Facts {
        let is_electing = self.lost_leader_ms.is_some_and(|lost_ms| self.now_ms < lost_ms + OUTAGE_MS_MIN);
        let is_recovered = matches!(relation, Relation::Recovered { .. });
        Facts {
            is_out_of_service: !self.is_serving() && !is_electing,
            is_alone: self.expansion().is_some(),
            is_overruled: is_recovered && other.lineage.incarnation_id.is_none_or(|id| self.is_overruled(id)),
            other_has_leader: self.links.has_leader(server),
            ..Facts::default()
        }
    }

    /// Whether a quorum of the members is reachable and belongs to this `foreign` incarnation. One foreign server is
    /// not enough, because it could be the one with the wrong disk. If this server is the only voter of its own log,
    /// the quorum is counted among the members in its settings.
    fn is_outnumbered_by(&self, foreign: &Provenance) -> bool {
        // An old member that waits for the operator takes no part in elections.
        let defers = |other: &Provenance| {
            matches!(self.provenance.relation_of(other), Relation::Old { .. }) && !other.has_overruled(&self.provenance)
        };
        let is_witness = |other: &Provenance| self.is_foreign(other) && !other.is_foreign_to(foreign) && !defers(other);
        let has_history = |server| self.links.is_up(server) && self.links.provenance(server).is_some_and(is_witness);
        let is_sole_voter = self.configs.is_quorum(|server| server == self.me());
        if is_sole_voter {
            return Configs::of(self.config.founding.clone()).is_quorum(has_history);
        }
        self.configs.is_quorum(has_history)
    }

    /// The members that still have the history from which an operator has recovered this server.
    pub(crate) fn old_members(&self) -> impl Iterator<Item = OldMember> + '_ {
        self.relations().filter_map(|(server, _, relation)| match relation {
            Relation::Old { at } => Some(OldMember { server, zxid: at }),
            Relation::Same | Relation::Recovered { .. } | Relation::Unrelated => None,
        })
    }
}

// ---- On an old member ----------------------------------------------------------------------------------------------

impl Local {
    /// The members that an operator has recovered from this server's history, each with the id of its new incarnation.
    pub(crate) fn recovered_members(&self) -> impl Iterator<Item = (ServerId, IncarnationId)> + '_ {
        let recovered = self.relations().filter(|(_, _, relation)| matches!(relation, Relation::Recovered { .. }));
        recovered.filter_map(|(server, other, _)| Some((server, other.lineage.incarnation_id?)))
    }

    /// Sets the clock. Ticks come many times a second, so a long gap shows that the process was frozen, for example in
    /// a suspended virtual machine. The server then waits for fresh announcements, as after a start. Returns whether
    /// such a wait begins.
    pub(crate) fn advance_clock(&mut self, now_ms: u64) -> bool {
        let was_frozen = now_ms >= self.now_ms + OUTAGE_MS_MIN;
        if was_frozen {
            self.freeze_grace_until_ms = now_ms + self.config.timing.start_wait_ms;
        }
        self.now_ms = self.now_ms.max(now_ms);
        was_frozen
    }

    /// Whether the process has just resumed after it was frozen. The messages that it reads now may be from before the
    /// freeze, so they do not prove that it still has a leader.
    pub(crate) fn was_just_frozen(&self) -> bool {
        self.now_ms < self.freeze_grace_until_ms
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.has_leader && !self.was_just_frozen()
    }

    /// If this server serves, each forced recovery of which it has heard was a mistake. Records them as overruled.
    pub(crate) fn overrule_recoveries_if_serving(&mut self) {
        if !self.is_serving() {
            return;
        }
        let recoveries: Vec<IncarnationId> = self.recovered_members().map(|(_, recovery)| recovery).collect();
        for recovery in recoveries {
            remember(&mut self.overruled, recovery);
        }
    }

    /// Whether this server has overruled a forced recovery that its log does not record yet. As a leader, it then
    /// begins a new epoch, whose marker records that. Only a marker with an incarnation id has a field for it.
    pub(crate) fn has_recovery_to_overrule(&self) -> bool {
        let Lineage { incarnation_id, overruled, .. } = self.configs.lineage();
        incarnation_id.is_some() && self.overruled.iter().any(|recovery| !overruled.contains(recovery))
    }

    /// Adopts the forced recoveries that another member announces as overruled. A server without a leader needs that,
    /// because it may have been down when the majority decided, and would otherwise defer to these recoveries for good.
    pub(crate) fn adopt_overruled(&mut self, announced: &Provenance) {
        if self.is_serving() {
            return;
        }
        for recovery in &announced.lineage.overruled {
            remember(&mut self.overruled, *recovery);
        }
    }

    /// Whether this server has heard of a forced recovery that is not overruled.
    pub(crate) fn knows_of_recovery(&self) -> bool {
        self.recovered_members().any(|(_, recovery)| !self.is_overruled(recovery))
    }

    fn is_overruled(&self, recovery: IncarnationId) -> bool {
        self.overruled.contains(&recovery) || self.configs.lineage().overruled.contains(&recovery)
    }

    /// Whether this server has just started or was frozen, and still waits to hear whether another member was
    /// recovered.
    pub(crate) fn awaits_announcements(&self) -> bool {
        let is_own_quorum = || self.configs.is_quorum(|server| server == self.me());
        if self.was_just_frozen() && !is_own_quorum() && !self.has_completed_roll_call() {
            return true;
        }
        let timing = self.config.timing;
        let waited_ms = self.now_ms - self.started_ms;
        let has_history = self.may_vote() && self.history.delivered() != Zxid::ZERO;
        if self.has_met_quorum || !has_history || waited_ms >= timing.init_limit_ms {
            return false;
        }
        let others = || self.configs.servers().into_keys().filter(|server| *server != self.me());
        // A member that refuses connections may be about to start, so it is worth waiting for. But if another server
        // votes already, that server has waited for the member in vain, and we need not wait again.
        let votes = |server| self.links.notification(server).is_some_and(|last| last.vote.is_some());
        let is_absent = |server| self.links.is_known_down(server) && others().any(votes);
        let is_expected = |server| self.reaches(server) || waited_ms < timing.start_wait_ms && !is_absent(server);
        others().any(|server| self.links.provenance(server).is_none() && is_expected(server))
    }
}
