//! The error for requests that need a leader while there is none. It names the missing servers, and says what to do.
//! `quorate status` gives more detailed advice: see `clients/rust/src/ops/lost_data.rs`.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use quorate_types::{Code, Error, MemberRole, MemberState, MemberStatus, ServerId};
use quorate_zab::Zab;

/// How to begin a new ensemble. `--initialize` is necessary even with an empty directory: without this flag, a server
/// does not count as new if it finds its previous data in a renamed directory.
const START_NEW_ENSEMBLE: &str =
    "stop all servers, run `quorate set-aside DATA_DIR` on each host, start them once with --initialize";

/// The settings may be older than the ensemble.
const LIST_FURTHER_MEMBERS: &str = "if the ensemble has further servers, add them to `member`, and restart. Otherwise";

pub(crate) fn no_leader(zab: &Zab, addresses: &BTreeMap<ServerId, String>) -> Error {
    let members = zab.ensemble().members;
    let founders = zab.awaited_founders().unwrap_or_default();
    let foreign = zab.foreign_members();
    let unknown = zab.unknown_peers();
    let detail = if let Some(recovered) = zab.defers_to() {
        format!(
            "server {} was recovered, and this server has the data from before: it waits until an operator has chosen \
             one of the two, see `quorate status`",
            recovered.server
        )
    } else if !foreign.is_empty() {
        // The other advice compares zxids, which mean nothing between two incarnations.
        let foreign = describe_servers(&foreign, addresses);
        format!(
            "this server has no leader, and its data is from another founding than that of {foreign}: see `quorate status`"
        )
    } else if !unknown.is_empty() {
        let unknown = describe_servers(&unknown, addresses);
        format!("this server has no data, and its settings lack {unknown}, which may have data: see `quorate status`")
    } else if founders.is_empty() {
        describe_lost_data(&members).unwrap_or_else(|| describe_unreachable(&members, addresses))
    } else {
        let missing = describe_servers(&founders, addresses);
        format!(
            "this server has no data yet, and waits for {missing}: start them, or check the network to them; only if the \
             ensemble is new, you can restart a majority of the voters once with --initialize"
        )
    };
    Error::new(Code::Unavailable, detail)
}

fn describe_unreachable(members: &[MemberStatus], addresses: &BTreeMap<ServerId, String>) -> String {
    let is_missing = |member: &&MemberStatus| {
        member.state == MemberState::Unreachable && member.role == Some(MemberRole::Participant)
    };
    let unreachable: Vec<ServerId> = members.iter().filter(is_missing).map(|member| member.server).collect();
    let missing = match unreachable.is_empty() {
        true => String::new(),
        false => format!(" and no connection to {}", describe_servers(&unreachable, addresses)),
    };
    format!(
        "this server has no leader at the moment{missing}; try again, here or at another server, or see `quorate status`"
    )
}

fn describe_servers(servers: &[ServerId], addresses: &BTreeMap<ServerId, String>) -> String {
    let describe = |server: &ServerId| match addresses.get(server) {
        Some(address) => format!("server {server} ({address})"),
        None => format!("server {server}"),
    };
    servers.iter().map(describe).collect::<Vec<_>>().join(", ")
}

/// Describes which voters may lack data, because they are new or have lost it, and how to recover. `None` if a
/// majority of the voters has its data.
fn describe_lost_data(members: &[MemberStatus]) -> Option<String> {
    let voters = members.iter().filter(|member| member.role == Some(MemberRole::Participant));
    let (lost, kept): (Vec<&MemberStatus>, Vec<&MemberStatus>) = voters.partition(|member| member.is_amnesiac);
    if lost.is_empty() || kept.len() > (lost.len() + kept.len()) / 2 {
        return None;
    }
    let noun = if lost.len() == 1 { "server" } else { "servers" };
    let (stopped, survivors): (Vec<&MemberStatus>, Vec<&MemberStatus>) =
        kept.into_iter().partition(|member| member.state == MemberState::Unreachable);
    let recovery = match (&stopped[..], &survivors[..]) {
        // A stopped server may have later txns than the survivors.
        ([one], _) => format!("start server {}", one.server),
        ([_, ..], _) => format!("start servers {}", join_ids(&stopped)),
        ([], []) => format!("{LIST_FURTHER_MEMBERS}, {START_NEW_ENSEMBLE}, and `quorate restore` an earlier backup"),
        ([], [one]) => format!("stop all servers, and `quorate recover` the data directory of server {}", one.server),
        ([], _) => format!(
            "stop all servers, and `quorate recover` the data directory with the right founding and the highest zxid, \
             of servers {}",
            join_ids(&survivors)
        ),
    };
    Some(format!("there is no quorum, because {noun} {} may lack data: {recovery}", join_ids(&lost)))
}

/// Formats the ids of the members: "1", "1 and 2", "1, 2 and 3".
fn join_ids(members: &[&MemberStatus]) -> String {
    let ids: Vec<String> = members.iter().map(|member| member.server.to_string()).collect();
    match ids.split_last() {
        Some((last, first)) if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => ids.concat(),
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use bytes::Bytes;

    use super::*;

    fn voter(server: u8, is_amnesiac: bool) -> MemberStatus {
        MemberStatus {
            server: ServerId(server),
            role: Some(MemberRole::Participant),
            address: Bytes::new(),
            state: MemberState::Looking,
            is_amnesiac,
            is_synchronizing: false,
            zxid: None,
            behind: None,
            lag_ms: None,
            latency_ms: None,
        }
    }

    #[test]
    fn lost_data_and_recovery_are_described_without_a_quorum() {
        let mut members = vec![voter(1, true), voter(2, false), voter(3, false)];
        assert_eq!(describe_lost_data(&members), None);
        members[2].is_amnesiac = true;
        let text = describe_lost_data(&members).unwrap();
        let recovery = "stop all servers, and `quorate recover` the data directory of server 2";
        assert!(text.ends_with(&format!("servers 1 and 3 may lack data: {recovery}")), "{text}");
        members.push(voter(4, false));
        let text = describe_lost_data(&members).unwrap();
        assert!(text.ends_with("the right founding and the highest zxid, of servers 2 and 4"), "{text}");
        members.pop();
        members[1].state = MemberState::Unreachable;
        assert!(describe_lost_data(&members).unwrap().ends_with(": start server 2"));
    }

    #[test]
    fn advice_is_to_start_stopped_voters_before_a_recovery() {
        let mut members = vec![voter(1, true), voter(2, true), voter(3, true), voter(4, false), voter(5, false)];
        members[3].state = MemberState::Unreachable;
        assert!(describe_lost_data(&members).unwrap().ends_with(": start server 4"));
        members.extend([voter(6, true), voter(7, false)]);
        members[6].state = MemberState::Unreachable;
        assert!(describe_lost_data(&members).unwrap().ends_with(": start servers 4 and 7"));
    }

    #[test]
    fn earlier_backup_is_needed_if_all_voters_have_lost_their_data() {
        let text = describe_lost_data(&[voter(1, true), voter(2, true), voter(3, true)]).unwrap();
        assert!(text.contains("servers 1, 2 and 3 may lack data: if the ensemble has further servers"), "{text}");
        assert!(text.contains("Otherwise, stop all servers, run `quorate set-aside"), "{text}");
        let recovery = "with --initialize, and `quorate restore` an earlier backup";
        assert!(text.ends_with(recovery), "{text}");
    }
}
