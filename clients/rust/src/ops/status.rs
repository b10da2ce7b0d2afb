//! `Status`: the role, state and resources of one server.

use std::time::Duration;

use bytes::Bytes;
use quorate_proto::v1;

use super::StatusDetails;
use super::lost_data::describe_lost_data;
use crate::{Header, Member, MemberState, Membership, Role};

/// Role, state and resources of one server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// Id, role and state of the server.
    pub header: Header,
    /// Version of the server's program.
    pub version: String,
    /// Whether the server accepts writes and has caught up with its ensemble. For a voter, also whether its vote
    /// counts.
    pub serving: bool,
    /// Id of the server's leader; 0 if it has none.
    pub leader_id: u32,
    /// Time since the server's start.
    pub uptime: Duration,
    /// Number of znodes, including the built-in ones.
    pub znodes: u64,
    /// Total size of the data of all znodes in bytes.
    pub data_bytes: u64,
    /// Number of ephemeral znodes.
    pub ephemerals: u64,
    /// Hash of the replicated state, 16 bytes; equal on all servers at the same zxid.
    pub digest: Bytes,
    /// Last txn in the server's log.
    pub logged_zxid: u64,
    /// Last txn that is known to be on the server's disk.
    pub durable_zxid: u64,
    /// Zxid of the server's newest snapshot; 0 if there is none.
    pub snapshot_zxid: u64,
    /// Whether the server rejects writes because its disk is full.
    pub disk_full: bool,
    /// Number of live sessions.
    pub sessions: u64,
    /// Number of watches of the server's clients.
    pub watches: u64,
    /// Number of open streams of the server's clients, including connections of ZooKeeper's clients.
    pub streams: u64,
    /// Oldest zxid from which a watch can resume on the server.
    pub history_zxid: u64,
    /// Servers of the ensemble.
    pub members: Vec<Member>,
    /// Ids of the founding members that a new ensemble still waits for: each has to start with an empty disk. Empty
    /// once the ensemble has started.
    pub awaited_ids: Vec<u32>,
}

impl Status {
    /// If the server has no leader, names the voters that it cannot reach or that may lack data, and what to do.
    /// `None` if the server has a leader, or if there are no such voters.
    #[must_use]
    pub fn missing_servers(&self) -> Option<String> {
        self.missing_servers_with(&StatusDetails::default())
    }

    /// As [`Status::missing_servers`], and tells stopped servers from those that may run behind a fault of the network.
    #[doc(hidden)]
    #[must_use]
    pub fn missing_servers_with(&self, details: &StatusDetails) -> Option<String> {
        let may_run = |id: &u32| details.is_stopped(*id) == Some(false);
        if !self.awaited_ids.is_empty() {
            let remedy = match self.awaited_ids.iter().any(may_run) {
                true => "Check whether the missing servers run, and the network to them",
                false => {
                    "Start the missing servers; or, only if the ensemble is new and they are lost for good, restart a \
                     majority of the voters once with --initialize"
                }
            };
            let awaited = self.format_servers(&self.awaited_ids);
            return Some(format!(
                "this server has no data yet: it waits for {awaited}, because a missing server may have data. {remedy}"
            ));
        }
        if self.header.role != Role::Looking {
            return None;
        }
        let voters = || self.members.iter().filter(|member| member.membership == Some(Membership::Participant));
        let unreachable = voters().filter(|member| member.state == MemberState::Unreachable);
        let missing: Vec<u32> = unreachable.map(|member| member.server_id).collect();
        let lost = if missing.iter().any(may_run) { None } else { describe_lost_data(&self.members) };
        if lost.is_some() || missing.is_empty() {
            return lost;
        }
        let stopped: Vec<u32> = missing.iter().copied().filter(|id| details.is_stopped(*id) == Some(true)).collect();
        let is_fatal = |lacking: &[u32]| voters().count() - lacking.len() <= voters().count() / 2;
        let remedy = match stopped.len() {
            0 => "check whether the missing servers run, and the network to them".to_owned(),
            _ if stopped != missing => {
                format!("start {}, and check the network to the others", self.format_servers(&stopped))
            }
            _ if is_fatal(&stopped) => {
                "start the missing servers; if they are lost for good, see `quorate recover --help`".to_owned()
            }
            _ => "start the missing servers, and check the network between the others".to_owned(),
        };
        let lacks = if is_fatal(&missing) { "quorum" } else { "leader" };
        Some(format!("there is no {lacks}, and no connection to {}: {remedy}", self.format_servers(&missing)))
    }

    fn format_servers(&self, servers: &[u32]) -> String {
        let address = |id| self.members.iter().find(|member| member.server_id == id)?.address.as_ref();
        let format_server = |id: &u32| match address(*id) {
            Some(address) => format!("server {id} ({})", address.peer),
            None => format!("server {id}"),
        };
        servers.iter().map(format_server).collect::<Vec<_>>().join(", ")
    }
}

impl From<v1::StatusResponse> for Status {
    fn from(status: v1::StatusResponse) -> Status {
        let state = status.state.unwrap_or_default();
        let storage = status.storage.unwrap_or_default();
        Status {
            header: status.header.as_ref().map(Header::from).unwrap_or_default(),
            version: status.version,
            serving: status.serving,
            leader_id: status.leader_id,
            uptime: Duration::from_millis(status.uptime_ms),
            znodes: state.znodes,
            data_bytes: state.data_bytes,
            ephemerals: state.ephemerals,
            digest: state.digest,
            logged_zxid: storage.logged_zxid,
            durable_zxid: storage.durable_zxid,
            snapshot_zxid: storage.snapshot_zxid,
            disk_full: storage.full,
            sessions: status.sessions,
            watches: status.watches,
            streams: status.streams,
            history_zxid: status.history_zxid,
            members: status.members.into_iter().map(Member::from).collect(),
            awaited_ids: status.awaited_ids,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemberAddress;

    #[test]
    fn missing_servers_are_named_with_their_addresses() {
        let member = |server_id, state| Member {
            server_id,
            state,
            membership: Some(Membership::Participant),
            address: Some(MemberAddress { peer: format!("host{server_id}:7182"), ..MemberAddress::default() }),
            zxid: None,
            amnesiac: false,
            synchronizing: false,
            behind: None,
            lag: None,
            latency: None,
        };
        let states = [MemberState::Looking, MemberState::Unreachable, MemberState::Unreachable];
        let members = (1..).zip(states).map(|(id, state)| member(id, state)).collect();
        let mut status = Status { members, ..Status::default() };
        status.header.role = Role::Looking;
        let missing = status.missing_servers().unwrap();
        assert!(missing.contains("no connection to server 2 (host2:7182), server 3 (host3:7182)"), "{missing}");
        let advice = |status: &Status, unanswered: [bool; 2]| {
            let failure =
                |(server_id, unanswered)| v1::ConnectionFailure { server_id, unanswered, ..Default::default() };
            let connection_failures = (2..).zip(unanswered).map(failure).collect();
            status.missing_servers_with(&StatusDetails { connection_failures, ..StatusDetails::default() }).unwrap()
        };
        assert!(advice(&status, [false, false]).ends_with("see `quorate recover --help`"));
        assert!(
            advice(&status, [true, true]).ends_with(": check whether the missing servers run, and the network to them")
        );
        assert!(
            advice(&status, [true, false])
                .ends_with(": start server 3 (host3:7182), and check the network to the others")
        );
        status.members[1].state = MemberState::Looking;
        let text = advice(&status, [false, false]);
        assert!(text.starts_with("there is no leader") && !text.contains("recover"), "{text}");
        status.awaited_ids = vec![3];
        assert!(!advice(&status, [true, true]).contains("--initialize"));
        let missing = status.missing_servers().unwrap();
        assert!(missing.contains("waits for server 3 (host3:7182)") && missing.contains("--initialize"), "{missing}");
        status.awaited_ids.clear();
        status.header.role = Role::Following;
        assert_eq!(status.missing_servers(), None);
    }
}
