//! The work that a [`Replica`] spreads over several turns. Each flush does one slice of every kind.

use super::Replica;
use crate::input::SpaceLevel;
use crate::reservations::{Demand, OutboxReservation};
use crate::takeover;
use crate::unanswered::Waiting;
use crate::work_budget::WorkBudget;

impl Replica {
    pub(super) fn may_apply(&self) -> bool {
        !self.apply_budget.has_spent(self.cx.config.write_budget_bytes)
    }

    /// Continues with the requests and txns that were postponed when a budget of an earlier turn was spent. Local
    /// requests have a budget of their own, which does not depend on the new requests of this turn.
    pub(super) fn work_on_backlog(&mut self) {
        self.cx.pipeline.budget = WorkBudget::default();
        self.resume_learner_requests();
        if self.installation.is_none() {
            self.counts.work(&mut self.cx);
        }
        self.resume_applied();
        while !self.cx.pipeline.budget.is_spent()
            && let Some(read) = self.reservations.next_due_read()
        {
            self.resume(Waiting::Local(read));
        }
        self.begin_deferred();
        self.settle();
        // Last, because a long list spends the budget, which the other answers would have to wait for.
        if let Some(local) = self.long_lists.next(&mut self.cx) {
            self.try_answer(local);
        }
    }

    pub(super) fn on_granted(&mut self, grant: OutboxReservation) {
        self.reservations.on_granted(grant);
        if grant.demand == Demand::Streams {
            self.watches.on_granted(grant.outbox);
        }
    }

    pub(super) fn emit_reservations(&mut self) {
        let is_queued = |outbox, demand| match demand {
            Demand::Reads => self.long_lists.contains(outbox),
            Demand::Streams => self.watches.is_queued(outbox),
        };
        self.reservations.end_turn(is_queued, &mut self.cx.effects.reservations);
    }

    /// Proposes to delete some expired sessions and znodes, and data of deleted tenants. Returns whether the next turn
    /// can go on.
    pub(super) fn delete_unused(&mut self) -> bool {
        let may_delete = self.may_delete();
        if may_delete {
            self.revocations.extend(&mut self.cx);
            self.tenant_cleanup.delete_data(&mut self.cx);
        }
        let decides = self.cx.agreement.is_established_leader() && takeover::decides(&self.cx);
        self.sessions.end_expired(decides, &mut self.cx) | self.expiry.delete_expired(may_delete, &mut self.cx)
    }

    pub(super) fn may_delete(&self) -> bool {
        self.cx.agreement.is_established_leader()
            && takeover::decides(&self.cx)
            && self.disk_space.level() < SpaceLevel::Exhausted
    }

    /// Interleaves the work that earlier flushes have left, so that tenants take turns.
    pub(super) fn interleave_tenants(&mut self) {
        if self.has_work && !self.cx.tree.tenants().is_empty() {
            self.cx.pipeline.interleave_tenants();
            self.counts.interleave_tenants();
            self.long_lists.interleave_tenants();
            self.watches.interleave_tenants(self.cx.tree.tenants());
        }
    }

    pub(super) fn has_backlog(&self) -> bool {
        self.cx.pipeline.has_ready()
            || self.cx.pipeline.has_continuing() && self.has_budget_for_deferred()
            || self.counts.has_work() && self.installation.is_none()
            || self.long_lists.has_work()
            || self.reservations.has_due_reads()
            || !self.learner_requests.is_empty()
            || self.cx.agreement.unapplied_bytes() > 0
            || self.cx.unanswered.has_applied(self.cx.tree.applied())
    }
}
