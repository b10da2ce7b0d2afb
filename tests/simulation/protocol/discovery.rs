//! Phase 1 (discovery): a prospective leader proposes an epoch, and a quorum promises it. No server of that quorum has
//! a later last zxid than the leader.

use quorate_types::ServerId;

use super::ensemble::Ensemble;
use super::log::Zxid;
use super::rules::{Rule, Rules};
use super::server::{Connection, Leader, Promise, Role, Servers, Stage, VotingStatus};

impl Ensemble {
    /// A server proposes a new epoch. The epoch is later than the server's promised epoch, and directly follows an
    /// epoch that some server has promised. Elections are not modelled, so any voter without a leader may do this at
    /// any time. An established leader may, too: it keeps its followers, and its uncommitted records become part of the
    /// new epoch's initial history.
    pub(crate) fn propose_epoch(mut self, server: ServerId, epoch: u8, rules: Rules) -> Option<Ensemble> {
        let server_state = self.server(server);
        let is_next = self.servers.iter().any(|other| other.promise.epoch + 1 == epoch);
        if !server_state.counts_in_quorums(rules) || epoch <= server_state.promise.epoch || !is_next {
            return None;
        }
        let marker_end = match server_state.role {
            Role::Looking => 0,
            Role::Leading(leader) if self.is_established(&leader) => leader.marker_end,
            Role::Leading(_) | Role::Following(_) => return None,
        };
        self.server_mut(server).promise(Promise { epoch, leader: server }, rules);
        self.commit(server, rules);
        let discovery = Some(Servers::default().with(server));
        self.server_mut(server).role = Role::Leading(Leader { epoch, discovery, marker_end });
        for follower in self.followers(server) {
            self.connect(follower, server);
        }
        Some(self)
    }

    /// A looking server joins an established or prospective leader (FOLLOWERINFO; CEPOCH in the paper on Zab), and
    /// promises the leader's epoch. This is one step, because joining has no effect before the promise.
    pub(crate) fn join(
        mut self,
        server: ServerId,
        leader: ServerId,
        is_received: bool,
        rules: Rules,
    ) -> Option<Ensemble> {
        self.leader(leader).filter(|_| self.server(server).role == Role::Looking)?;
        self.connect(server, leader);
        self.promise(server, is_received, rules)
    }

    /// Puts the follower's connection into its first stage: the follower joins the leader, or has to promise again
    /// because its leader proposes a new epoch.
    fn connect(&mut self, server: ServerId, leader: ServerId) {
        let is_discovering = self.leader(leader).is_some_and(|leader| leader.discovery.is_some());
        let server_state = self.server_mut(server);
        let readmits = is_discovering && server_state.voting_status == VotingStatus::Amnesiac;
        server_state.role = Role::Following(Connection { leader, stage: Stage::Joined, readmits });
    }

    /// The leader proposes its epoch to a follower (LEADERINFO; NEWEPOCH in the paper). The follower promises the
    /// epoch, unless it has promised the same epoch to another leader. This step is impossible if the follower has
    /// promised a later epoch.
    ///
    /// If `is_received`, the leader receives the response, which includes the follower's last zxid (ACKEPOCH; ACK-E in
    /// the paper). Otherwise the connection breaks.
    pub(crate) fn promise(mut self, server: ServerId, is_received: bool, rules: Rules) -> Option<Ensemble> {
        let (connection, leader) =
            self.connection(server).filter(|(connection, _)| connection.stage == Stage::Joined)?;
        let proposed = Promise { epoch: leader.epoch, leader: connection.leader };
        let previous = self.server(server).promise;
        if proposed.epoch < previous.epoch {
            return None;
        }
        let is_promised = proposed.epoch > previous.epoch || proposed == previous;
        self.server_mut(server).promise(if is_promised { proposed } else { previous }, rules);
        if !is_received {
            return self.cut(server);
        }
        let is_valid = is_promised || !rules.enforces(Rule::PromiseEpochToOneLeader);
        let is_counted = is_valid && self.server(server).counts_in_quorums(rules);
        self.receive_ack(server, connection, is_counted, rules);
        Some(self)
    }

    /// The leader receives a follower's ACKEPOCH. `is_counted`: the ACKEPOCH contains a promise that counts for the
    /// quorum.
    fn receive_ack(&mut self, server: ServerId, connection: Connection, is_counted: bool, rules: Rules) {
        let follower_last = self.server(server).log.last();
        let leader_last = self.server(connection.leader).log.last();
        self.server_mut(server).role = Role::Following(Connection { stage: Stage::EpochAcked, ..connection });
        let Some(leader) = self.leader_mut(connection.leader) else { return };
        let Some(promised) = leader.discovery.filter(|_| is_counted) else { return };
        if follower_last > leader_last && rules.enforces(Rule::CountNoLaterLog) {
            return;
        }
        leader.discovery = Some(promised.with(server));
        if promised.with(server).is_quorum() {
            self.finish_discovery(connection.leader);
        }
    }

    /// A quorum has promised the epoch, so the initial history is final. The leader appends the marker of its epoch.
    fn finish_discovery(&mut self, server: ServerId) {
        let log = &mut self.server_mut(server).log;
        let marker_end = log.len() as u8 + 1;
        let Some(leader) = self.leader_mut(server) else { return };
        *leader = Leader { discovery: None, marker_end, ..*leader };
        let epoch = leader.epoch;
        self.server_mut(server).log.push(Zxid { epoch, counter: 0 });
        self.history.leaders[usize::from(epoch)] += 1;
    }
}
