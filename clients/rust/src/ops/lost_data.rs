//! Advice for an ensemble without a leader in which voters may lack data. An empty disk does not show whether a
//! voter is new or has lost its data.

use crate::{Member, MemberState, Membership};

/// How to begin a new ensemble. `--initialize` is necessary even with an empty directory: without this flag, a server
/// does not count as new if it finds its previous data in a renamed directory.
const START_NEW_ENSEMBLE: &str =
    "stop all servers, run `quorate set-aside DATA_DIR` on each host, start them once with --initialize";

/// Describes which voters may lack data, and what to do. `None` if no voter did.
pub(super) fn describe_lost_data(members: &[Member]) -> Option<String> {
    let voters = members.iter().filter(|member| member.membership == Some(Membership::Participant));
    let (lost, kept): (Vec<&Member>, Vec<&Member>) = voters.partition(|member| member.amnesiac);
    let cause = match &lost[..] {
        [] => return None,
        [one] => format!("server {} may lack data, and its vote does not count", one.server_id),
        _ => format!("servers {} may lack data, and their votes do not count", join_ids(&lost)),
    };
    if kept.is_empty() {
        return Some(format!(
            "{cause}, so there is no quorum: if the ensemble has further servers, add them to `member`, and restart. \
             Otherwise, {START_NEW_ENSEMBLE}, and restore a backup with `quorate restore FILE`. The writes after that \
             backup are lost"
        ));
    }
    let quorum = (lost.len() + kept.len()) / 2 + 1;
    let (stopped, survivors): (Vec<&Member>, Vec<&Member>) =
        kept.iter().partition(|member| member.state == MemberState::Unreachable);
    // A stopped server may have later txns than the survivors, so it has to start before one is chosen.
    if kept.len() >= quorum || !stopped.is_empty() {
        let start = match stopped.len() {
            0 => String::new(),
            1 => format!(": start server {}", join_ids(&stopped)),
            _ => format!(": start servers {}", join_ids(&stopped)),
        };
        return Some(format!("{cause} until the data is copied from a leader{start}"));
    }
    let choice =
        if survivors.len() > 1 { "the one with the right founding and the highest zxid of servers" } else { "server" };
    Some(format!(
        "{cause}, so there is no quorum. Bring a lost disk back; or stop all servers, run `quorate recover DATA_DIR` on \
         the host of {choice} {}, run `quorate set-aside DATA_DIR` on the other hosts, and start all servers. Writes \
         that only the lost disks had are lost",
        join_ids(&survivors)
    ))
}

/// Formats ids as "1", "1 and 2", "1, 2 and 3".
fn join_ids(members: &[&Member]) -> String {
    let ids: Vec<String> = members.iter().map(|member| member.server_id.to_string()).collect();
    match ids.split_last() {
        Some((last, first)) if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => ids.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemberAddress;

    #[derive(Clone, Copy)]
    struct Voter {
        has_lost_data: bool,
        is_running: bool,
    }

    const KEPT: Voter = Voter { has_lost_data: false, is_running: true };
    const LOST: Voter = Voter { has_lost_data: true, is_running: true };
    const STOPPED: Voter = Voter { has_lost_data: false, is_running: false };
    const LOST_AND_STOPPED: Voter = Voter { has_lost_data: true, is_running: false };

    fn describe(voters: &[Voter]) -> Option<String> {
        let member = |(server_id, voter): (u32, &Voter)| Member {
            server_id,
            state: if voter.is_running { MemberState::Looking } else { MemberState::Unreachable },
            membership: Some(Membership::Participant),
            address: Some(MemberAddress { grpc: Some(format!("host{server_id}:7181")), ..MemberAddress::default() }),
            zxid: None,
            amnesiac: voter.has_lost_data,
            synchronizing: false,
            behind: None,
            lag: None,
            latency: None,
        };
        describe_lost_data(&(1..).zip(voters).map(member).collect::<Vec<_>>())
    }

    #[test]
    fn lost_majority_needs_the_data_of_a_survivor() {
        assert_eq!(describe(&[KEPT, STOPPED, KEPT]), None);
        let text = describe(&[LOST, LOST, KEPT]).unwrap();
        assert!(text.starts_with("servers 1 and 2 may lack data"), "{text}");
        assert!(text.contains("run `quorate recover DATA_DIR` on the host of server 3,"), "{text}");
    }

    #[test]
    fn latest_of_several_survivors_is_recovered() {
        let text = describe(&[LOST, LOST, KEPT, KEPT]).unwrap();
        assert!(text.contains("the right founding and the highest zxid of servers 3 and 4,"), "{text}");
    }

    #[test]
    fn stopped_servers_with_data_have_to_start() {
        for voters in [[LOST, STOPPED, KEPT], [LOST, STOPPED, LOST]] {
            let text = describe(&voters).unwrap();
            assert!(text.ends_with("start server 2") && !text.contains("recover"), "{text}");
        }
        let text = describe(&[LOST, STOPPED, STOPPED]).unwrap();
        assert!(text.ends_with("start servers 2 and 3"), "{text}");
    }

    #[test]
    fn stopped_server_with_data_starts_before_a_recovery() {
        let text = describe(&[LOST, LOST, KEPT, STOPPED]).unwrap();
        assert!(text.ends_with("start server 4") && !text.contains("recover"), "{text}");
    }

    #[test]
    fn ensemble_without_any_data_needs_a_backup() {
        let text = describe(&[LOST, LOST, LOST_AND_STOPPED]).unwrap();
        assert!(text.starts_with("servers 1, 2 and 3 may lack data") && text.contains("restore FILE"), "{text}");
    }
}
