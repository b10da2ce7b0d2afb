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
//! **An example.** Server 1 is recovered at zxid 3:70, and accepts writes in epoch 4. Servers 2 and 3 return with logs
//! that end at 3:72. Each side has writes that the other lacks, so server 1 goes on, and 2 and 3 wait for the operator.
//!
//! **The rejected alternative** is to let the side with the later zxid or the later write win. Zxids cannot tell the
//! two cases apart, because the recovered server may have lagged before the outage. And wall clocks may be wrong.

use alloc::vec::Vec;
use quorate_types::{IncarnationId, OldMember, RecoveredMember, Zxid};

use crate::lineage::{Lineage, remember};
use crate::local::Local;
use crate::message::Notification;
use crate::provenance::Provenance;

/// An election, or a pause of the process, that is shorter than this is no outage, and the server still counts as
/// serving. No operator can notice an outage and recover a server in so short a time.
const OUTAGE_MS_MIN: u64 = 3_000;

// ---- On an old member ----------------------------------------------------------------------------------------------

impl Local {
    /// The members that an operator has recovered from this server's history, according to their last announcements.
    /// Each comes with the id of its new incarnation.
    pub(crate) fn recovered_members(&self) -> impl Iterator<Item = (RecoveredMember, IncarnationId)> + '_ {
        self.reported_members.keys().filter_map(|&server| {
            let announced = self.links.provenance(server)?;
            let ancestor = announced.recovered_from(&self.provenance)?;
            Some((RecoveredMember { server, zxid: ancestor.zxid }, announced.lineage.incarnation_id?))
        })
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

    /// The member that was recovered by force while this server was out of service, if there is one. This server must
    /// then take no part in elections, because a leader of the old history would roll back that member's writes.
    pub(crate) fn defers_to(&self) -> Option<RecoveredMember> {
        let is_electing = self.lost_leader_ms.is_some_and(|lost_ms| self.now_ms < lost_ms + OUTAGE_MS_MIN);
        if self.is_serving() || is_electing {
            return None;
        }
        let (member, _) = self.recovered_members().find(|(_, recovery)| !self.is_overruled(*recovery))?;
        Some(member)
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

// ---- On a recovered server -----------------------------------------------------------------------------------------

impl Local {
    /// The members that still have the history from which an operator has recovered this server, according to their
    /// last announcements.
    pub(crate) fn old_members(&self) -> impl Iterator<Item = OldMember> + '_ {
        self.reported_members.keys().filter_map(|&server| {
            let announced = self.links.provenance(server)?;
            let ancestor = self.provenance.recovered_from(announced)?;
            Some(OldMember { server, zxid: ancestor.zxid })
        })
    }

    /// Whether the server that announces `other` waits for the operator because of this server's forced recovery. It
    /// does so if it still has the history from before the recovery, and has not overruled the recovery. While it
    /// waits, it takes no part in elections, so it cannot form a quorum against this server.
    pub(crate) fn is_deferred_to_by(&self, other: &Provenance) -> bool {
        self.provenance.recovered_from(other).is_some() && !other.has_overruled(self.provenance.lineage.incarnation_id)
    }

    /// An operator has recovered this server by force, believing that the other members were lost. Returns whether the
    /// message of one of them proves that their majority is in fact still serving, so that this server has to halt.
    /// That counts only until other servers have joined this one.
    pub(crate) fn is_overruled_by(&self, old: &Notification) -> bool {
        // The old members announce that they have kept serving despite our forced recovery. If their history has no
        // incarnation id, they cannot record that in their log, and may forget it. One member's word is then not
        // enough, and this server keeps running until a whole quorum says so.
        let is_recorded = old.provenance.lineage.incarnation_id.is_some()
            && old.provenance.has_overruled(self.provenance.lineage.incarnation_id);
        self.expansion().is_some() && is_recorded
    }

    /// Whether this server was recovered by force and is still alone, while a member with the old history has a leader.
    /// This server must then accept no writes, which would be lost. But it keeps running, so that the leader hears of
    /// the recovery and overrules it.
    pub(crate) fn awaits_overruling(&self) -> bool {
        self.expansion().is_some() && self.old_members().any(|old| self.links.has_leader(old.server))
    }
}
