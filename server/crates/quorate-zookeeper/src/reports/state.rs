//! The state of the server in one line, for service managers.

use quorate_types::{
    Ensemble, LeaderOp, LocalOp, MemberRole, MemberState, MemberStatus, Reply, Role, ServerId, Status,
};

use super::{ServerInfo, query};
use crate::api::Api;

impl Api {
    /// Describes the state of the server in one line, which also names the servers that are missing.
    pub async fn describe_state(&self) -> String {
        let api = self.state();
        let Ok(Reply::Status(status)) = query(api, LocalOp::Status).await else {
            return "overloaded: the server does not report its state in time".to_owned();
        };
        let ensemble = match query(api, LeaderOp::Members).await {
            Ok(Reply::Ensemble(ensemble)) => *ensemble,
            _ => Ensemble::default(),
        };
        describe(&status, &ensemble, &api.server_info)
    }
}

fn describe(status: &Status, ensemble: &Ensemble, server_info: &ServerInfo) -> String {
    let name = |server: &ServerId| {
        let member = ensemble.members.iter().find(|member| member.server == *server);
        match member.and_then(|member| server_info.member_address(member)) {
            Some(address) => format!("server {server} ({})", address.peer),
            None => format!("server {server}"),
        }
    };
    let names = |servers: &[ServerId]| servers.iter().map(name).collect::<Vec<_>>().join(", ");
    if !status.awaits.is_empty() {
        return format!("this server has no data yet: waiting for {}", names(&status.awaits));
    }
    let has_leader = status.leader != ServerId::default();
    let state = match status.role {
        Role::Looking => "no leader".to_owned(),
        _ if status.disk_full && has_leader => {
            "serving only reads: the disk is full, or too many files are open".to_owned()
        }
        Role::Leading if !status.serving => "leading without a quorum".to_owned(),
        Role::Leading if server_info.ensemble.is_none() => "serving".to_owned(),
        Role::Leading => "serving as leader".to_owned(),
        Role::Following | Role::Observing if !has_leader => "synchronizing with the leader".to_owned(),
        Role::Following | Role::Observing if !status.serving => format!("synchronizing with {}", name(&status.leader)),
        Role::Following => format!("serving, following {}", name(&status.leader)),
        Role::Observing => format!("serving, observing {}", name(&status.leader)),
    };
    let is_missing = |member: &&MemberStatus| {
        member.state == MemberState::Unreachable && member.role == Some(MemberRole::Participant)
    };
    let missing: Vec<ServerId> = ensemble.members.iter().filter(is_missing).map(|member| member.server).collect();
    if missing.is_empty() { state } else { format!("{state}; no connection to {}", names(&missing)) }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use prost::Message;
    use quorate_proto::peer::v1::MemberAddress;

    use super::*;

    #[test]
    fn state_names_missing_servers() {
        let member = |id, state| {
            let address = MemberAddress { peer: format!("host{id}:7182"), ..MemberAddress::default() };
            MemberStatus {
                server: ServerId(id),
                role: Some(MemberRole::Participant),
                address: Bytes::from(address.encode_to_vec()),
                state,
                is_amnesiac: false,
                is_synchronizing: false,
                zxid: None,
                behind: None,
                lag_ms: None,
                latency_ms: None,
            }
        };
        let members = vec![member(1, MemberState::Looking), member(2, MemberState::Unreachable)];
        let ensemble = Ensemble { members, ..Ensemble::default() };
        let check = |status: Status, ensemble: &Ensemble, expected: &str| {
            assert_eq!(describe(&status, ensemble, &ServerInfo::default()), expected);
        };
        let status = |role, serving| Status { role, serving, leader: ServerId(1), ..Status::default() };
        check(status(Role::Looking, false), &ensemble, "no leader; no connection to server 2 (host2:7182)");
        let awaits = vec![ServerId(2), ServerId(3)];
        let expected = "this server has no data yet: waiting for server 2 (host2:7182), server 3";
        check(Status { awaits, ..status(Role::Looking, false) }, &ensemble, expected);
        let unknown = Ensemble::default();
        check(status(Role::Leading, true), &unknown, "serving");
        check(status(Role::Following, true), &unknown, "serving, following server 1");
        check(status(Role::Observing, false), &unknown, "synchronizing with server 1");
        let synchronizing = Status { leader: ServerId::default(), ..status(Role::Following, false) };
        check(synchronizing, &unknown, "synchronizing with the leader");
        let disk_full = |leader| Status { leader, disk_full: true, ..status(Role::Leading, false) };
        check(disk_full(ServerId(1)), &unknown, "serving only reads: the disk is full, or too many files are open");
        check(disk_full(ServerId::default()), &unknown, "leading without a quorum");
    }
}
