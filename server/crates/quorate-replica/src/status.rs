//! The status of a replica, for operators and health checks.

use alloc::vec::Vec;

use quorate_types::{Features, OutboxId, ServerId, SessionId, Status, TenantName};

use crate::SampledWatch;
use crate::agreement::Serving;
use crate::replica::Replica;

impl Replica {
    #[must_use]
    pub fn status(&self) -> Status {
        Status {
            role: self.cx.agreement.zab.role(),
            epoch: self.cx.agreement.zab.epoch(),
            leader: self.cx.agreement.leader(),
            // Includes a leader that begins a new epoch without an election: it delays writes, but does not reject
            // them.
            serving: self.cx.agreement.serving() != Serving::No
                && self.staleness.was_current()
                && !self.disk_space.is_full(),
            amnesiac: self.cx.agreement.zab.is_amnesiac_voter(),
            logged: self.cx.agreement.zab.history().last(),
            durable: self.cx.agreement.zab.durable(),
            committed: self.cx.agreement.zab.commit(),
            applied: self.cx.tree.applied(),
            snapshot: self.snapshots.newest(),
            history: self.watches.history().start(),
            history_time_ms: self.watches.history().oldest_state().time_ms,
            disk_full: self.disk_space.is_full(),
            sync_ms: self.cx.agreement.zab.disk_ms(),
            awaits: self.cx.agreement.zab.awaited_founders().unwrap_or_default(),
            cut_links: self.cx.agreement.zab.cut_links(),
            voters: self.cx.agreement.zab.voter_count() as u64,
            enforces_quotas: self.enforces_quotas(),
            memory_bytes: self.memory.used_bytes(),
            memory_limit: self.cx.config.memory_limit,
            znodes: self.cx.tree.znode_count() as u64,
            data_bytes: self.cx.tree.data_bytes() as u64,
            ephemerals: self.cx.tree.ephemeral_count() as u64,
            sessions: self.cx.tree.session_count() as u64,
            watches: self.watches.count() as u64,
            outboxes: self.cx.pipeline.len() as u64,
            digest: self.cx.tree.digest(),
            is_corrupt: self.scrubber.is_corrupt(),
            differs_since: self.scrubber.differs_since(),
            repairs: self.cx.config.repairs,
            foreign_members: self.cx.agreement.zab.foreign_members(),
            unknown_peers: self.cx.agreement.zab.unknown_peers(),
            old_members: self.cx.agreement.zab.old_members(),
            defers_to: self.cx.agreement.zab.defers_to(),
            incarnation_id: self.incarnation_id(),
            last_txn_ms: self.cx.tree.last_time_ms(),
            failed_joins: self.cx.agreement.zab.failed_joins(),
            damaged_record: self.cx.agreement.zab.damaged_record(),
            has_unrepaired_files: self.snapshots.has_unrepaired_files(),
        }
    }

    /// For how long each learner has lacked a committed txn. Empty unless this server leads.
    #[must_use]
    pub fn learner_lags_ms(&self) -> Vec<(ServerId, u64)> {
        self.cx.agreement.zab.learner_lags_ms()
    }

    /// For how long this server would now wait for a silent one.
    #[must_use]
    pub fn silence_limit_ms(&self) -> u64 {
        self.cx.agreement.zab.silence_limit_ms()
    }

    /// Returns the watches of a tenant or of all callers, and whether there are so many that these are only a sample.
    #[must_use]
    pub fn sample_watches(&self, tenant: Option<&TenantName>) -> (Vec<SampledWatch>, bool) {
        self.watches.sample(tenant)
    }

    /// The session to which an outbox is attached, or [`SessionId::NONE`].
    #[must_use]
    pub fn session_of(&self, outbox: OutboxId) -> SessionId {
        self.cx.pipeline.session(outbox)
    }

    /// Whether the leader rejects writes that exceed hard limits of quotas. `None` without a leader.
    fn enforces_quotas(&self) -> Option<bool> {
        match self.cx.agreement.serving() {
            Serving::No => None,
            Serving::Leading(_) => Some(self.cx.config.enforce_quotas),
            Serving::Following(leader) => {
                Some(self.cx.agreement.zab.features_of(leader).contains(Features::QUOTA_ENFORCEMENT))
            }
        }
    }
}
