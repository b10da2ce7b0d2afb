//! What happens when a server that an operator has recovered meets the *old members*, which have the history from which
//! it was recovered.
//!
//! `quorate recover` forks the history: the recovered server is a new founding, and serves alone. If the old members
//! were down, only the recovered server has the newest writes, and an old majority would roll them back. If the operator
//! was mistaken and the old members serve, they must not stop. Zxids cannot tell these cases apart, because the
//! recovered server may have lagged before the outage. Nor can wall clocks, which may be wrong. So only this counts:
//!
//! - An old majority that serves while it hears of the recovery *overrules* it. Its leader begins a new epoch, whose
//!   marker names the recovery, so that the decision outlasts restarts. The recovered server then halts.
//! - An old member that does not serve *defers* to a recovery that is not overruled: it takes no part in elections until
//!   an operator has set the data of one side aside. It goes on deferring while the recovered server restarts.
//! - So that old members hear of a recovery in time, a server that starts first waits a moment for all other members.
//!   So does a server whose process was frozen, although it may believe that it still has a leader.
//!
//! For example, server 1 is recovered at zxid 3:70, and accepts writes in epoch 4. Servers 2 and 3 return with logs that
//! end at 3:72. Each side has writes that the other lacks, so server 1 goes on, and 2 and 3 wait for the operator.

use alloc::vec::Vec;
use quorate_types::{FoundingId, OldMember, RecoveredMember, ServerId, Zxid};

use crate::lineage::{Lineage, remember};
use crate::local::Local;
use crate::message::Notification;
use crate::provenance::Provenance;

/// An election, or a pause of the process, is no outage if it is shorter: the server still counts as serving. It is much
/// less than an operator needs to notice an outage, and to recover a server.
const OUTAGE_MS_MIN: u64 = 3_000;

// ---- On an old member ----------------------------------------------------------------------------------------------

impl Local {
    /// The members whose last announcement shows a recovery from this server's history, each with its new founding.
    pub(crate) fn recovered_members(&self) -> impl Iterator<Item = (RecoveredMember, FoundingId)> + '_ {
        self.reported_members.keys().filter_map(|&server| {
            let announced = self.links.provenance(server)?;
            let ancestor = announced.recovered_from(&self.provenance)?;
            Some((RecoveredMember { server, zxid: ancestor.zxid }, announced.lineage.founding_id?))
        })
    }

    /// Sets the clock. Ticks come many times a second, so a long gap shows that the process was frozen.
    pub(crate) fn advance_clock(&mut self, now_ms: u64) {
        if now_ms >= self.now_ms + OUTAGE_MS_MIN {
            self.thaws_at_ms = now_ms + self.config.timing.start_wait_ms;
        }
        self.now_ms = self.now_ms.max(now_ms);
    }

    /// Whether the process was frozen a moment ago. The messages that it reads now may be from before that.
    fn is_thawing(&self) -> bool {
        self.now_ms < self.thaws_at_ms
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.has_leader && !self.is_thawing()
    }

    /// Notes the recoveries of which this server has heard, if it serves.
    pub(crate) fn overrule_recoveries_if_serving(&mut self) {
        if !self.is_serving() {
            return;
        }
        let recoveries: Vec<FoundingId> = self.recovered_members().map(|(_, recovery)| recovery).collect();
        for recovery in recoveries {
            remember(&mut self.overruled, recovery);
        }
    }

    /// Whether this server, as a leader, needs a new marker to overrule a recovery. A marker without a founding id has
    /// no place for that.
    pub(crate) fn has_recovery_to_overrule(&self) -> bool {
        let Lineage { founding_id, overruled, .. } = self.configs.lineage();
        founding_id.is_some() && self.overruled.iter().any(|recovery| !overruled.contains(recovery))
    }

    /// The recovered member because of which this server takes no part in elections.
    pub(crate) fn defers_to(&self) -> Option<RecoveredMember> {
        let is_electing = self.lost_leader_ms.is_some_and(|lost_ms| self.now_ms < lost_ms + OUTAGE_MS_MIN);
        if self.is_serving() || is_electing {
            return None;
        }
        let (member, _) = self.recovered_members().find(|(_, recovery)| !self.is_overruled(*recovery))?;
        Some(member)
    }

    /// A server without a leader may have been down when the others overruled a recovery, so it adopts their decisions.
    pub(crate) fn adopt_overruled(&mut self, announced: &Provenance) {
        if self.is_serving() {
            return;
        }
        for recovery in &announced.lineage.overruled {
            remember(&mut self.overruled, *recovery);
        }
    }

    fn is_overruled(&self, recovery: FoundingId) -> bool {
        self.overruled.contains(&recovery) || self.configs.lineage().overruled.contains(&recovery)
    }

    /// Whether this server has just started or was frozen, and still waits to hear whether another member was recovered.
    pub(crate) fn awaits_announcements(&self) -> bool {
        if self.is_thawing() && !self.configs.is_quorum(|server| server == self.me()) {
            return true;
        }
        let timing = self.config.timing;
        let waited_ms = self.now_ms - self.started_ms;
        let has_history = self.may_vote() && self.history.delivered() != Zxid::ZERO;
        if self.has_met_quorum || !has_history || waited_ms >= timing.init_limit_ms {
            return false;
        }
        let others = || self.configs.servers().into_keys().filter(|server| *server != self.me());
        // A member that refuses connections may be starting, too. But a server that votes has waited for it already.
        let votes = |server| self.links.notification(server).is_some_and(|last| last.vote.is_some());
        let is_absent = |server| self.links.is_known_down(server) && others().any(votes);
        let is_expected = |server| self.reaches(server) || waited_ms < timing.start_wait_ms && !is_absent(server);
        others().any(|server| self.links.provenance(server).is_none() && is_expected(server))
    }
}

// ---- On a recovered server -----------------------------------------------------------------------------------------

impl Local {
    /// The members whose last announcement shows the history from which this server was recovered.
    pub(crate) fn old_members(&self) -> impl Iterator<Item = OldMember> + '_ {
        self.reported_members.keys().filter_map(|&server| {
            let announced = self.links.provenance(server)?;
            let ancestor = self.provenance.recovered_from(announced)?;
            Some(OldMember { server, zxid: ancestor.zxid, can_wait: announced.knows_recoveries })
        })
    }

    /// Whether the announcement is that of an old member that has not decided against this server.
    pub(crate) fn is_deferred_to_by(&self, other: &Provenance) -> bool {
        other.knows_recoveries
            && self.provenance.recovered_from(other).is_some()
            && !other.has_overruled(self.provenance.lineage.founding_id)
    }

    /// Whether this server is still alone, and the notification of an old member shows that the old majority goes on.
    /// A leader of an earlier release overrules nothing by a marker, so its leadership is enough. Without a founding id,
    /// the decision is in no marker either, and this server runs until a quorum has heard of it.
    pub(crate) fn is_overruled_by(&self, from: ServerId, old: &Notification) -> bool {
        let is_recorded = old.provenance.lineage.founding_id.is_some()
            && old.provenance.has_overruled(self.provenance.lineage.founding_id);
        match old.provenance.knows_recoveries {
            true => self.expansion().is_some() && is_recorded,
            false => self.yields_to(from, old),
        }
    }

    /// Whether this server is still alone, and an old member has a leader. This server must then accept no writes, but
    /// must not halt either before that leader has heard of it.
    pub(crate) fn awaits_overruling(&self) -> bool {
        self.expansion().is_some() && self.old_members().any(|old| self.links.has_leader(old.server))
    }
}
