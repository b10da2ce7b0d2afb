//! Phase 2 (synchronization): the log of each follower becomes a prefix of the leader's.

use quorate_types::ServerId;

use super::ensemble::{Ensemble, Event};
use super::rules::{Rule, Rules};
use super::server::{Connection, Role, Stage};

impl Ensemble {
    /// DIFF, TRUNC: the follower truncates the records that the leader does not have. The leader then sends the records
    /// after the common prefix.
    ///
    /// The truncation and its sync are one step: a crash that undoes the truncation equals a crash before it.
    pub(crate) fn plan_records(mut self, server: ServerId, rules: Rules) -> Option<Ensemble> {
        let connection = self.connection_to_synchronize(server)?;
        let leader_log = self.server(connection.leader).log;
        let follower_log = self.server(server).log;
        let common = leader_log.common_prefix(&follower_log);
        let truncated = &follower_log.records()[common..];
        let is_unknown = |epoch| leader_log.records().iter().all(|record| record.epoch != epoch);
        if truncated.iter().any(|record| is_unknown(record.epoch)) {
            self.history.event = Some(Event::TruncatedAcrossEpochs);
        }
        if rules.enforces(Rule::TruncateDivergentSuffix) {
            self.server_mut(server).log = follower_log.truncated(common);
        }
        self.start_streaming(server, connection, rules);
        Some(self)
    }

    /// SNAP: a snapshot of the leader's state after `len` records replaces the follower's log. The snapshot contains
    /// only committed records. Purges are not modelled: a leader may send a snapshot to any follower, as if the older
    /// records were purged.
    ///
    /// This is one step: after a crash, the server has either the old log or the snapshot.
    pub(crate) fn plan_snapshot(mut self, server: ServerId, len: usize, rules: Rules) -> Option<Ensemble> {
        let connection = self.connection_to_synchronize(server)?;
        let snapshot = self.history.committed.truncated(len);
        if snapshot.len() < len || !snapshot.is_prefix_of(&self.server(connection.leader).durable_log()) {
            return None;
        }
        let common = self.server(connection.leader).log.common_prefix(&self.server(server).log);
        // If `len == common`, the snapshot would only truncate the follower's log, as `plan_records` does.
        if len == common || len < common && rules.enforces(Rule::SnapshotIncludesCommonPrefix) {
            return None;
        }
        self.server_mut(server).log = snapshot;
        self.history.event = Some(Event::InstalledSnapshot);
        self.start_streaming(server, connection, rules);
        Some(self)
    }

    /// Log recovery: without a quorum, a server makes its log a prefix of a later one, with `len` records. It has
    /// promised the source an epoch before, which is at least the source's own promise.
    ///
    /// This is one step: a recovery that is interrupted equals one of fewer records.
    pub(crate) fn recover_log(
        mut self,
        server: ServerId,
        source: ServerId,
        len: usize,
        rules: Rules,
    ) -> Option<Ensemble> {
        let own = *self.server(server);
        let later = *self.server(source);
        let is_later = later.durable_log().last() > own.log.last() || !rules.enforces(Rule::BorrowOnlyLaterLog);
        let log = later.durable_log().truncated(len);
        let are_intact = own.counts_in_quorums(rules) && later.counts_in_quorums(rules);
        if !is_later || !are_intact || log == own.log || log.len() != len || len < later.log.common_prefix(&own.log) {
            return None;
        }
        self.budget.log_recoveries = self.budget.log_recoveries.checked_sub(1)?;
        if !own.log.is_prefix_of(&log) {
            self.history.event = Some(Event::TruncatedForLogRecovery);
        }
        let target = self.server_mut(server);
        target.log = log;
        if later.promise.epoch > own.promise.epoch {
            target.promise = later.promise;
        }
        target.sync();
        Some(self)
    }

    /// The connection of a follower, if discovery has finished and the follower has not been synchronized.
    fn connection_to_synchronize(&self, server: ServerId) -> Option<Connection> {
        let (connection, leader) = self.connection(server)?;
        (connection.stage == Stage::EpochAcked && leader.discovery.is_none()).then_some(connection)
    }

    fn start_streaming(&mut self, server: ServerId, connection: Connection, rules: Rules) {
        let server_state = self.server_mut(server);
        server_state.durable = server_state.log.len() as u8;
        server_state.role = Role::Following(Connection { stage: Stage::Streaming, ..connection });
        self.commit(connection.leader, rules);
    }
}
