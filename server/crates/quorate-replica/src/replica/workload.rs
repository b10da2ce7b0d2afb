//! `Workload`: all that the scheduler and the driver know about a replica when they decide what to run next.

use quorate_types::{OutboxId, TenantName};

use super::Replica;
use crate::agreement::Serving;
use crate::limits;

/// A view of the work that a replica has, and of the work that it can take. It controls the driver:
/// - While [`Workload::is_busy`], the driver reads no requests of callers without a tenant.
/// - While [`Workload::is_busy_for`] a tenant, the driver reads no requests of that tenant's callers.
/// - While a tenant [`Workload::has_full_window`], the driver reads no writes of that tenant's callers.
/// - Once [`Workload::is_flush_due`], the driver reads no further requests in this turn.
/// - While [`Workload::has_work`], the driver starts the next turn immediately.
#[derive(Clone, Copy, Debug)]
pub struct Workload<'a>(pub(super) &'a Replica);

impl Workload<'_> {
    /// Whether the budget for new requests is spent, so that clients have to wait for the next flush.
    #[must_use]
    pub fn is_flush_due(self) -> bool {
        self.0.request_budget.is_spent() || self.0.decide_budget.has_spent(self.0.cx.config.write_budget_bytes)
    }

    /// Whether the callers without a tenant have to wait, because the limit of writes in flight or of waiting bytes is
    /// reached. If there are tenants, these callers together have the share of one tenant. Below this share, they are
    /// served until all clients together have reached twice the limit.
    #[must_use]
    pub fn is_busy(self) -> bool {
        let is_share_used = || self.0.cx.pipeline.load.is_common_share_used(self.0.cx.agreement.zab.voter_count());
        self.has_reached_limits(1)
            && (self.0.cx.tree.tenants().is_empty() || is_share_used() || self.has_reached_limits(2))
    }

    /// Whether the callers of a tenant have to wait, because the tenant has used up its share of the limits. Below its
    /// share, a tenant is served until all clients together have reached twice the limits.
    #[must_use]
    pub fn is_busy_for(self, tenant: &TenantName) -> bool {
        self.0.cx.pipeline.load.has_used_share(tenant, self.0.cx.agreement.zab.voter_count())
            || self.has_reached_limits(2)
    }

    /// Whether the writes of a tenant have to wait, because more of them would delay the writes of others.
    #[must_use]
    pub fn has_full_window(self, tenant: &TenantName) -> bool {
        self.0.cx.pipeline.load.has_full_window(tenant)
    }

    /// Whether the writes in flight or the waiting bytes have reached `factor` times their limit.
    fn has_reached_limits(self, factor: usize) -> bool {
        let waiting_bytes = self.0.cx.pipeline.waiting_bytes() + self.0.cx.unanswered.answer_bytes();
        self.has_reached_write_limits(factor) || waiting_bytes >= factor * limits::WAITING_BYTES_MAX
    }

    pub(crate) fn has_reached_write_limits(self, factor: usize) -> bool {
        let last = self.0.cx.agreement.zab.history().last();
        let applied = self.0.cx.tree.applied();
        // The difference of two zxids is a number of records only within one epoch.
        let records = last.0.saturating_sub(applied.0);
        let bytes = self.0.in_flight.bytes().max(self.0.cx.agreement.unapplied_bytes() as u64);
        bytes >= (factor * limits::IN_FLIGHT_BYTES_MAX) as u64
            || (last.epoch() == applied.epoch() && records >= (factor * limits::IN_FLIGHT_RECORDS_MAX) as u64)
            || self.0.cx.forwarded.bytes() >= factor * limits::FORWARDED_BYTES_MAX
    }

    /// Whether so many requests of an outbox wait for its earlier ones that its client may send no more.
    #[must_use]
    pub fn defers_many(self, outbox: OutboxId) -> bool {
        self.0.cx.pipeline.get(outbox).is_some_and(|lane| lane.deferred_bytes() > limits::DEFERRED_BYTES_MAX)
    }

    /// Whether further requests of an outbox would only pile up behind a read that waits for memory.
    #[must_use]
    pub fn awaits_reservation(self, outbox: OutboxId) -> bool {
        self.0.reservations.has_waiting_read(outbox)
            && self.0.cx.pipeline.get(outbox).is_some_and(|lane| lane.requests() > limits::BEHIND_WAITING_READ_MAX)
    }

    /// Whether the driver has to start the next turn without waiting for input.
    #[must_use]
    pub fn has_work(self) -> bool {
        self.0.has_work
    }

    /// Whether clients of this server wait for replies to writes, and there is a leader that can decide these writes.
    #[must_use]
    pub fn expects_write_replies(self) -> bool {
        self.0.cx.agreement.serving() != Serving::No && self.0.cx.pipeline.has_unanswered_writes()
    }

    /// Whether no request of a client waits here, or still counts towards a limit.
    #[must_use]
    pub fn has_answered_all(self) -> bool {
        self.0.cx.unanswered.is_idle() && self.0.cx.pipeline.load.is_idle() && self.0.cx.forwarded.is_empty()
    }

    /// When the next [`crate::Input::Tick`] is needed, on the monotonic clock. That may be earlier than the regular
    /// tick.
    #[must_use]
    pub fn wake_ms(self) -> u64 {
        self.0.cx.agreement.zab.wake_ms().min(self.0.keep_alives.wake_ms())
    }

    /// Whether the queued reads of an outbox have large replies. They may wait behind a write or a sync.
    #[must_use]
    pub fn has_large_reads(self, outbox: OutboxId) -> bool {
        self.0.cx.pipeline.get(outbox).is_some_and(|lane| lane.pending_reads.is_large())
    }

    /// The outboxes with reads that wait for the budget of the next turn.
    pub fn waiting_readers(self) -> impl Iterator<Item = OutboxId> {
        self.0.cx.pipeline.ready()
    }

    /// Whether this server's disk is full, or nearly so.
    #[must_use]
    pub fn is_disk_low(self) -> bool {
        self.0.disk_space.is_low()
    }

    /// Whether this server holds writes back, because it transfers its leadership.
    #[must_use]
    pub fn is_transferring(self) -> bool {
        self.0.cx.agreement.zab.is_transferring()
    }
}
