//! `Ensemble`: a state of the model, with the servers, the history variables, and the remaining txns and faults.

use quorate_types::ServerId;

use super::log::{Log, Zxid};
use super::rules::{Rule, Rules};
use super::server::{Connection, Leader, Role, SERVERS, Server, Stage, index};

/// The checker compares states only by their hashes, which do not depend on server ids: see `symmetry`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ensemble {
    pub(crate) servers: [Server; 3],
    pub(crate) history: HistoryVariables,
    pub(crate) budget: Budget,
}

/// History variables: they record past steps, so that invariants can refer to them. Actions use `committed`, too, in
/// place of each server's own commit index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct HistoryVariables {
    /// All committed records, in order.
    pub(crate) committed: Log,
    /// For each committed record, the epoch of the leader that committed it first.
    pub(crate) committed_in: [u8; 8],
    /// Two leaders have committed different records at the same index.
    pub(crate) has_forked: bool,
    /// Number of leaders that have finished discovery, by epoch.
    pub(crate) leaders: [u8; 8],
    /// A notable event of the last step.
    pub(crate) event: Option<Event>,
}

/// Events that the search has to reach. A model that cannot reach them is too weak.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Event {
    /// A follower has truncated records of an epoch from which its leader has no records.
    TruncatedAcrossEpochs,
    /// A snapshot has given a follower records that its log did not have.
    InstalledSnapshot,
    /// A server has removed records to borrow a later log.
    TruncatedForLogRecovery,
}

/// Number of txns and faults that the bounds still allow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Budget {
    pub(crate) txns: u8,
    pub(crate) crashes: u8,
    /// Each breaks one connection, or all connections of one leader.
    pub(crate) cuts: u8,
    pub(crate) wipes: u8,
    pub(crate) log_recoveries: u8,
}

impl Ensemble {
    pub(crate) fn new(budget: Budget) -> Ensemble {
        Ensemble { budget, ..Ensemble::default() }
    }

    pub(crate) fn server(&self, server: ServerId) -> &Server {
        &self.servers[index(server)]
    }

    pub(crate) fn server_mut(&mut self, server: ServerId) -> &mut Server {
        &mut self.servers[index(server)]
    }

    pub(crate) fn leader(&self, server: ServerId) -> Option<&Leader> {
        self.server(server).as_leader()
    }

    pub(crate) fn leader_mut(&mut self, server: ServerId) -> Option<&mut Leader> {
        match &mut self.server_mut(server).role {
            Role::Leading(leader) => Some(leader),
            Role::Looking | Role::Following(_) => None,
        }
    }

    pub(crate) fn followers(&self, leader: ServerId) -> impl Iterator<Item = ServerId> + use<> {
        let servers = self.servers;
        let follows = move |server: &ServerId| {
            servers[index(*server)].connection().is_some_and(|connection| connection.leader == leader)
        };
        SERVERS.into_iter().filter(follows)
    }

    /// A server looks for a leader again, and so do all servers that followed it.
    pub(crate) fn start_looking(&mut self, server: ServerId) {
        for follower in self.followers(server) {
            self.server_mut(follower).start_looking();
        }
        self.server_mut(server).start_looking();
    }

    /// A follower's connection, and the state of its leader.
    pub(crate) fn connection(&self, follower: ServerId) -> Option<(Connection, &Leader)> {
        let connection = self.server(follower).connection()?;
        Some((connection, self.leader(connection.leader)?))
    }

    /// Whether a leader's marker is committed.
    pub(crate) fn is_established(&self, leader: &Leader) -> bool {
        let marker = Zxid { epoch: leader.epoch, counter: 0 };
        leader.discovery.is_none() && self.history.committed.records().contains(&marker)
    }

    /// The leader commits all records that a quorum has acknowledged. The leader itself acknowledges its durable
    /// records.
    ///
    /// Every step that makes a commit possible also commits, because committing early is the worst case.
    pub(crate) fn commit(&mut self, server: ServerId, rules: Rules) {
        let Some(leader) = self.leader(server).filter(|leader| leader.marker_end > 0) else { return };
        let server_state = self.server(server);
        let mut acknowledged = SERVERS.map(|from| {
            if self.counts_acks_of(server, from, rules) { self.server(from).acknowledged_len(rules) } else { 0 }
        });
        acknowledged.sort_unstable();
        let acknowledged_by_quorum = acknowledged[SERVERS.len() / 2];
        if acknowledged_by_quorum < leader.marker_end && rules.enforces(Rule::CommitFromOwnMarker) {
            return;
        }
        let marker_epoch = server_state.log.records()[usize::from(leader.marker_end) - 1].epoch;
        self.history.record_commit(&server_state.log.truncated(usize::from(acknowledged_by_quorum)), marker_epoch);
    }

    fn counts_acks_of(&self, leader: ServerId, from: ServerId, rules: Rules) -> bool {
        let streams = |connection: Connection| connection.leader == leader && connection.stage == Stage::Streaming;
        let server = self.server(from);
        from == leader || server.counts_in_quorums(rules) && server.connection().is_some_and(streams)
    }
}

impl HistoryVariables {
    /// The leader of `epoch` has committed all records of `log`.
    fn record_commit(&mut self, log: &Log, epoch: u8) {
        let known = self.committed.len();
        self.has_forked |= !log.is_prefix_of(&self.committed) && !self.committed.is_prefix_of(log);
        if log.len() > known && !self.has_forked {
            self.committed_in[known..log.len()].fill(epoch);
            self.committed = *log;
        }
    }
}
