//! Reports of the AdminServer about the ensemble.

use std::collections::BTreeMap;
use std::fmt;

use quorate_peers::{ConfiguredMember, ZooKeeperId};
use quorate_proto::peer::v1::MemberAddress;
use quorate_types::{Code, Ensemble, Error, MemberRole, MemberState, MemberStatus, ServerId};
use serde::Serialize;

use super::{Mode, Reports, ServerInfo};
use crate::TickLimits;

/// ZooKeeper's number for its election algorithm, the only one since 3.6.
const ELECTION_ALGORITHM: u32 = 3;

#[derive(Debug, Serialize)]
pub(crate) struct Leadership {
    is_leader: bool,
    leader_id: ZooKeeperId,
    #[serde(skip_serializing_if = "Option::is_none")]
    leader_ip: Option<String>,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct ZabState {
    #[serde(flatten, skip_serializing_if = "Option::is_none")]
    position: Option<ZabPosition>,
    voting: bool,
    zabstate: &'static str,
}

/// Fields that only members of an ensemble have.
#[derive(Debug, Serialize)]
struct ZabPosition {
    myid: ZooKeeperId,
    is_leader: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    quorum_address: Option<String>,
    last_zxid: String,
    zab_epoch: u32,
    zab_counter: u32,
}

/// Voters by id.
#[derive(Debug, Serialize)]
pub(crate) struct VotingView {
    current_config: BTreeMap<ZooKeeperId, Voter>,
}

#[derive(Debug, Serialize)]
struct Voter {
    /// The address for other servers, if it is known. It is also the address for elections.
    server_addresses: Vec<String>,
    election_addresses: Vec<String>,
    /// Address for ZooKeeper's clients; empty if unknown.
    client_address: String,
    learner_type: &'static str,
}

/// Observers that follow this server, so only a leader has any.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Observers {
    synced_observers: usize,
    observers: Vec<Observer>,
}

#[derive(Debug, Serialize)]
struct Observer {
    sid: ZooKeeperId,
    #[serde(skip_serializing_if = "Option::is_none")]
    remote_socket_address: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_zxid: Option<u64>,
}

/// Membership in the report of `conf`.
#[derive(Debug, Default)]
pub(super) struct Membership {
    tick_limits: TickLimits,
    /// Port of this server for elections.
    election_port: Option<String>,
    /// Port of this server for other servers.
    port: Option<String>,
    is_observer: bool,
    /// Content of `/zookeeper/config`.
    text: String,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct LearnerCounts {
    pub(super) all: usize,
    pub(super) synced_followers: usize,
    /// Learners that are not members yet.
    pub(super) synced_nonmembers: usize,
    pub(super) synced_observers: usize,
}

impl Leadership {
    /// `ensemble` is `None` for a standalone server.
    pub(super) fn of(reports: &Reports<'_>, ensemble: Option<&Ensemble>) -> Result<Leadership, Error> {
        let Some(ensemble) = ensemble else {
            return Err(Error::new(Code::Unavailable, "server is not initialized"));
        };
        let (leader_id, address) = find_leader(reports.status.leader, ensemble, &reports.api.server_info);
        let host = |address: MemberAddress| address.peer.rsplit_once(':').map(|(host, _)| host.to_owned());
        Ok(Leadership { is_leader: reports.mode == Mode::Leader, leader_id, leader_ip: address.and_then(host) })
    }
}

impl ZabState {
    pub(super) fn of(reports: &Reports<'_>) -> ZabState {
        let Some(members) = &reports.api.server_info.ensemble else { return ZabState::default() };
        let server = reports.api.handles.published.header().server;
        let zxid = reports.status.applied;
        let position = ZabPosition {
            myid: reports.api.server_info.zookeeper_id(server),
            is_leader: reports.mode == Mode::Leader,
            quorum_address: members.get(&server).map(|member| member.address.peer.clone()),
            last_zxid: format!("{:#x}", zxid.0),
            zab_epoch: zxid.epoch().0,
            zab_counter: zxid.counter(),
        };
        let voting = matches!(reports.mode, Mode::Leader | Mode::Follower);
        ZabState {
            position: Some(position),
            voting,
            zabstate: if reports.is_read_only() { "election" } else { "broadcast" },
        }
    }
}

impl VotingView {
    pub(super) fn of(reports: &Reports<'_>, ensemble: &Ensemble) -> VotingView {
        let voter = |member: &MemberStatus| {
            let address = reports.api.server_info.member_address(member);
            let id = ZooKeeperId::of(member.server, address.as_ref());
            let addresses: Vec<String> = address.iter().map(|address| address.peer.clone()).collect();
            let voter = Voter {
                server_addresses: addresses.clone(),
                election_addresses: addresses,
                client_address: address.map(|address| address.zookeeper).unwrap_or_default(),
                learner_type: "participant",
            };
            (id, voter)
        };
        let voters = ensemble.members.iter().filter(|member| member.role == Some(MemberRole::Participant));
        VotingView { current_config: voters.map(voter).collect() }
    }
}

impl Observers {
    pub(super) fn of(mode: Mode, ensemble: &Ensemble, server_info: &ServerInfo) -> Observers {
        if mode != Mode::Leader {
            return Observers::default();
        }
        let observer = |member: &MemberStatus| {
            let address = server_info.member_address(member);
            Observer {
                sid: ZooKeeperId::of(member.server, address.as_ref()),
                remote_socket_address: address.map(|address| address.peer),
                last_zxid: member.zxid.map(|zxid| zxid.0),
            }
        };
        let observing = ensemble.members.iter().filter(|member| member.state == MemberState::Observing);
        Observers {
            synced_observers: LearnerCounts::of(ensemble).synced_observers,
            observers: observing.map(observer).collect(),
        }
    }
}

impl Membership {
    pub(super) fn of(reports: &Reports<'_>, text: String) -> Membership {
        let member = configured_member(reports, reports.api.handles.published.header().server);
        let port = member.and_then(|member| member.address.peer.rsplit_once(':')).map(|(_, port)| port.to_owned());
        let election_port = member.map(|member| member.address.zookeeper_election_port).filter(|port| *port != 0);
        Membership {
            tick_limits: reports.api.server_info.tick_limits,
            // A configured election port is only reported. Elections use the port for other servers.
            election_port: election_port.map(|port| port.to_string()).or_else(|| port.clone()),
            port,
            is_observer: reports.mode == Mode::Observer,
            text,
        }
    }
}

impl fmt::Display for Membership {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TickLimits { init, sync } = self.tick_limits;
        writeln!(f, "initLimit={init}\nsyncLimit={sync}\nelectionAlg={ELECTION_ALGORITHM}")?;
        if let Some(port) = &self.election_port {
            writeln!(f, "electionPort={port}")?;
        }
        if let Some(port) = &self.port {
            writeln!(f, "quorumPort={port}")?;
        }
        write!(f, "peerType={}\nmembership: \n{}", u8::from(self.is_observer), self.text)
    }
}

impl LearnerCounts {
    /// Counts the learners that the leader reports.
    pub(super) fn of(ensemble: &Ensemble) -> LearnerCounts {
        let mut learners = LearnerCounts::default();
        for member in &ensemble.members {
            if !matches!(member.state, MemberState::Following | MemberState::Observing) {
                continue;
            }
            learners.all += 1;
            let count = match member.role {
                Some(MemberRole::Participant) => &mut learners.synced_followers,
                Some(MemberRole::Observer) => &mut learners.synced_observers,
                None => &mut learners.synced_nonmembers,
            };
            *count += usize::from(!member.is_synchronizing);
        }
        learners
    }
}

/// Returns the leader's id in ZooKeeper's protocol, and its address if it is known.
pub(super) fn find_leader(
    leader: ServerId,
    ensemble: &Ensemble,
    server_info: &ServerInfo,
) -> (ZooKeeperId, Option<MemberAddress>) {
    let member = ensemble.members.iter().find(|member| member.server == leader);
    let address = member.and_then(|member| server_info.member_address(member));
    (ZooKeeperId::of(leader, address.as_ref()), address)
}

fn configured_member<'a>(reports: &Reports<'a>, server: ServerId) -> Option<&'a ConfiguredMember> {
    reports.api.server_info.ensemble.as_ref()?.get(&server)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use prost::Message;

    use super::*;

    fn member(id: u8, role: Option<MemberRole>, state: MemberState, is_synchronizing: bool) -> MemberStatus {
        MemberStatus {
            server: ServerId(id),
            role,
            address: Bytes::new(),
            state,
            is_amnesiac: false,
            is_synchronizing,
            zxid: None,
            behind: None,
            lag_ms: None,
            latency_ms: None,
        }
    }

    #[test]
    fn formats_membership_like_zookeeper() {
        let text = "server.1=127.0.0.1:32281:0:participant\nversion=1f".to_owned();
        let expected = format!(
            "initLimit=10\nsyncLimit=5\nelectionAlg=3\nelectionPort=32381\nquorumPort=32281\npeerType=0\n\
             membership: \n{text}"
        );
        let [election_port, port] = ["32381", "32281"].map(|port| Some(port.to_owned()));
        let tick_limits = TickLimits { init: 10, sync: 5 };
        let membership = Membership { tick_limits, election_port, port, is_observer: false, text };
        assert_eq!(membership.to_string(), expected);
    }

    #[test]
    fn counts_learners_by_role() {
        let voter = Some(MemberRole::Participant);
        let observer = Some(MemberRole::Observer);
        let members = vec![
            member(1, voter, MemberState::Leading, false),
            member(2, voter, MemberState::Following, false),
            member(3, voter, MemberState::Following, true),
            member(4, voter, MemberState::Unreachable, false),
            member(5, observer, MemberState::Observing, false),
            member(6, None, MemberState::Observing, false),
        ];
        let learners = LearnerCounts::of(&Ensemble { members, ..Ensemble::default() });
        assert_eq!(learners, LearnerCounts { all: 4, synced_followers: 1, synced_nonmembers: 1, synced_observers: 1 });
    }

    #[test]
    fn only_a_leader_has_observers() {
        let observer = member(5, Some(MemberRole::Observer), MemberState::Observing, false);
        let ensemble = Ensemble { members: vec![observer], ..Ensemble::default() };
        let report = |mode| serde_json::to_value(Observers::of(mode, &ensemble, &ServerInfo::default())).unwrap();
        let expected = serde_json::json!({ "synced_observers": 1, "observers": [{ "sid": 5 }] });
        assert_eq!(report(Mode::Leader), expected);
        assert_eq!(report(Mode::Follower), serde_json::json!({ "synced_observers": 0, "observers": [] }));
    }

    #[test]
    fn leader_has_the_id_and_address_in_the_ensembles_configuration() {
        let address = MemberAddress { peer: "new:1".to_owned(), is_zookeeper_zero: true, ..MemberAddress::default() };
        let mut leader = member(254, Some(MemberRole::Participant), MemberState::Leading, false);
        leader.address = Bytes::from(address.encode_to_vec());
        let ensemble = Ensemble { members: vec![leader], ..Ensemble::default() };
        let server_info =
            ServerInfo { ensemble: Some([(ServerId(254), "old:1".parse().unwrap())].into()), ..ServerInfo::default() };
        assert_eq!(find_leader(ServerId(254), &ensemble, &server_info), (ZooKeeperId(0), Some(address)));
    }
}
