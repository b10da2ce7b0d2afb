//! The methods of [`Zab`] that return its state.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use quorate_types::{Epoch, Features, Member, Members, Role, ServerId, Zxid};

use crate::history::History;
use crate::message::{ConnectionId, VotingStatus};
use crate::output::Promise;
use crate::support::RememberedFeatures;
use crate::zab::{Phase, State, Zab};

impl Zab {
    #[must_use]
    pub fn role(&self) -> Role {
        self.leader_view().map_or(Role::Looking, |view| view.role)
    }

    #[must_use]
    pub fn phase(&self) -> Phase {
        match &self.state {
            State::Looking(_) | State::Halted => Phase::Election,
            State::Following(follower) => follower.phase(),
            State::Leading(leader) => leader.phase(),
        }
    }

    /// Whether this connection with a learner, or with the leader, is still open.
    #[must_use]
    pub fn is_connected(&self, connection: ConnectionId) -> bool {
        self.local.links.is_open(connection)
    }

    /// The server that this server follows or is about to follow. This server, if it leads or tries to.
    #[must_use]
    pub fn leader(&self) -> Option<ServerId> {
        match &self.state {
            State::Looking(_) | State::Halted => None,
            State::Following(follower) => Some(follower.leader()),
            State::Leading(_) => Some(self.local.me()),
        }
    }

    /// The features that every member is known to support, observers included.
    #[must_use]
    pub fn common_features(&self) -> Features {
        self.other_members().fold(Features::ALL, |common, server| common & self.local.support.of(server))
    }

    /// What to keep for [`crate::Input::Recalled`] at the next start.
    #[must_use]
    pub fn remembered_features(&self) -> Option<&RememberedFeatures> {
        self.local.support.remembered.as_ref()
    }

    fn other_members(&self) -> impl Iterator<Item = ServerId> + '_ {
        self.local.configs.servers().into_keys().filter(|server| *server != self.local.me())
    }

    /// The features that a server has announced; none if it has not been connected yet.
    #[must_use]
    pub fn features_of(&self, server: ServerId) -> Features {
        self.local.links.features(server).unwrap_or(Features::NONE)
    }

    /// The connection with a learner; `None` if there is none, or if this server does not lead.
    #[must_use]
    pub fn connection_with(&self, server: ServerId) -> Option<ConnectionId> {
        match &self.state {
            State::Leading(leader) => leader.connection_with(server),
            State::Looking(_) | State::Following(_) | State::Halted => None,
        }
    }

    /// The epoch of the last record in the log: ZooKeeper's `currentEpoch`, f.a in the paper.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.local.history.last().epoch()
    }

    /// The end of the log, its epochs, and the part that is delivered.
    #[must_use]
    pub fn history(&self) -> &History {
        &self.local.history
    }

    /// The last durable record.
    #[must_use]
    pub fn durable(&self) -> Zxid {
        self.local.durable
    }

    /// How long this server's disk took for its last operations, or has taken for the present ones if that is longer.
    #[must_use]
    pub fn disk_ms(&self) -> u64 {
        self.local.fsync_latency.ms(self.local.now_ms)
    }

    /// For how long the leader has been silent; on a leader, a quorum. Without a leader: how long that had been the
    /// case when the last one was lost.
    #[must_use]
    pub fn silence_ms(&self) -> u64 {
        match &self.state {
            State::Following(follower) if self.local.has_leader => follower.silence_ms(&self.local),
            State::Leading(leader) if self.local.has_leader => leader.silence_ms(&self.local),
            State::Looking(_) | State::Following(_) | State::Leading(_) | State::Halted => self.local.last_silence_ms,
        }
    }

    /// Whether pings, or their answers, are missing in a silence of this length.
    #[must_use]
    pub fn is_unusual_silence(&self, silence_ms: u64) -> bool {
        silence_ms > 2 * self.local.config.timing.ping_ms
    }

    /// The longest present limit of silence for any voter.
    #[must_use]
    pub fn silence_limit_ms(&self) -> u64 {
        self.local.configs.voters().map(|voter| self.local.failure_detector.timeout_ms(voter)).max().unwrap_or(0)
    }

    /// Whether a quorum has agreed on a history since this process started. That history has every record that was
    /// committed before the start.
    #[must_use]
    pub fn has_met_quorum(&self) -> bool {
        self.local.has_met_quorum
    }

    /// The last record known to be committed.
    #[must_use]
    pub fn commit(&self) -> Zxid {
        self.local.commit
    }

    /// The last promise of this server, and whether the server counts in quorums.
    #[must_use]
    pub fn promise_and_voting_status(&self) -> (Promise, VotingStatus) {
        (self.local.promise, self.local.voting_status)
    }

    /// Whether this server is a voter by its log, but does not count, because its disk has lost data or may have.
    #[must_use]
    pub fn is_amnesiac_voter(&self) -> bool {
        self.local.voting_status == VotingStatus::Amnesiac && self.local.configs.is_voter(self.local.me())
    }

    /// The founding voters that a new ensemble still waits for, as far as this server knows. `None` if the ensemble has
    /// begun, or if this server cannot take part in its beginning: see [`crate::DurableState::may_bootstrap`].
    #[must_use]
    pub fn awaited_founders(&self) -> Option<Vec<ServerId>> {
        match &self.state {
            State::Looking(election) => election.awaited_founders(&self.local),
            State::Following(_) | State::Leading(_) | State::Halted => None,
        }
    }

    /// The servers that have tried to connect to this amnesiac server, and that it still does not know.
    #[must_use]
    pub fn unknown_peers(&self) -> Vec<ServerId> {
        let is_unknown = |server: &ServerId| !self.local.reported_members.contains_key(server);
        self.local.unknown_peers.iter().copied().filter(is_unknown).collect()
    }

    /// The configured members, if this server leads and its log names no other member. The replica adds them to the
    /// ensemble once a quorum of them is up to date.
    #[must_use]
    pub fn expansion(&self) -> Option<&Members> {
        if matches!(self.state, State::Leading(_)) { self.local.expansion() } else { None }
    }

    /// The servers to keep a link with, and their addresses.
    #[must_use]
    pub fn members(&self) -> BTreeMap<ServerId, Member> {
        self.local.known_servers()
    }

    /// The number of voters in the configuration in force; 0 if no configuration is active: see [`crate::Configs`].
    #[must_use]
    pub fn voter_count(&self) -> usize {
        self.local.configs.present().map_or(0, |members| members.voters().count())
    }

    /// The oldest zxid after which a learner still needs records of the log.
    #[must_use]
    pub fn oldest_needed(&self) -> Option<Zxid> {
        match &self.state {
            State::Leading(leader) => leader.oldest_needed(),
            State::Looking(_) | State::Following(_) | State::Halted => None,
        }
    }

    /// When the next [`crate::Input::Tick`] is due.
    #[must_use]
    pub fn wake_ms(&self) -> u64 {
        let parked_since_ms = self.local.links.learner_parked_since_ms();
        let refuse_learner_at_ms = parked_since_ms.map(|since_ms| since_ms + self.local.config.timing.learner_wait_ms);
        let role_wake_ms = match &self.state {
            State::Looking(election) => election.wake_ms(&self.local),
            State::Following(follower) => follower.wake_ms(&self.local),
            State::Leading(leader) => leader.wake_ms(&self.local),
            State::Halted => return u64::MAX,
        };
        role_wake_ms.min(refuse_learner_at_ms.unwrap_or(u64::MAX))
    }
}
