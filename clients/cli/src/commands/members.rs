//! The command `members`, and the table of members for `status`.

use std::time::Duration;

use clap::Args;
use comfy_table::{Table, presets};
use quorate_client::{Client, Member, Members as MemberList};
use quorate_json::{MemberDocument, MembersDocument};

use crate::document::hex;
use crate::exit::Failure;
use crate::global::Global;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate members                   all servers, and how far behind they are
  quorate members --server s2:7181  the view of another server
  quorate --output json members | jq .version";

/// Time limit for each further server that is asked.
const OTHER_SERVER_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Args, Debug)]
pub struct Members {}

/// Describes the servers, with their epochs.
pub(crate) fn describe(members: &[Member]) -> Vec<MemberDocument<'_>> {
    let epoch = |member: &Member| member.zxid.map(|zxid| zxid >> 32);
    members.iter().map(|member| MemberDocument { epoch: Some(epoch(member)), ..MemberDocument::from(member) }).collect()
}

impl Members {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        print(client.members().send_with_low_disks().await?, printer)
    }

    /// Only the leader knows all members. A server that is cut off, or too slow to follow, cannot ask it: then the other
    /// servers in `--server` are asked.
    pub(crate) async fn run_at_any(
        self,
        global: &Global,
        client: &Client,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        let is_of_leader = |(members, _): &(MemberList, _)| members.told_by_id == members.leader_id;
        let mut answer = client.members().send_with_low_disks().await?;
        for address in &global.server {
            if is_of_leader(&answer) || global.server.len() == 1 {
                break;
            }
            let other = Global { server: vec![address.clone()], ..global.clone() }.client()?;
            let asked = other.members().timeout(OTHER_SERVER_TIMEOUT).send_with_low_disks().await;
            answer = asked.ok().filter(is_of_leader).unwrap_or(answer);
        }
        if !is_of_leader(&answer) && global.server.len() == 1 && !printer.is_json() {
            print_message(
                "quorate: this list is not the leader's, and other servers may know more: add them to --server",
            );
        }
        print(answer, printer)
    }
}

fn print((members, low_disks): (MemberList, Vec<u32>), printer: &mut Printer) -> Result<(), Failure> {
    let document = MembersDocument { members: describe(&members.members), ..MembersDocument::from(&members) };
    if printer.is_json() {
        return printer.json(&document);
    }
    print_table(&document.members, &low_disks, printer)?;
    printer.line("")?;
    printer.line(&summary(&members))
}

/// Prints a table with a row for each member.
pub(crate) fn print_table(
    members: &[MemberDocument<'_>],
    low_disks: &[u32],
    printer: &mut Printer,
) -> Result<(), Failure> {
    // The table pads its last column.
    table(members, low_disks).lines().try_for_each(|line| printer.line(line.trim_end()))
}

fn table(members: &[MemberDocument<'_>], low_disks: &[u32]) -> Table {
    let mut table = Table::new();
    let header = ["server", "role", "votes", "epoch", "zxid", "behind", "lag", "latency", "address"];
    table.load_style(presets::NOTHING).set_header(header);
    let number = |number: Option<u64>| number.map_or_else(|| "-".to_owned(), |number| number.to_string());
    for member in members {
        table.add_row([
            member.server_id.to_string(),
            role(member, low_disks.contains(&member.server_id)),
            votes(member).to_owned(),
            number(member.epoch.flatten()),
            member.zxid.map_or_else(|| "-".to_owned(), |zxid| zxid.to_string()),
            number(member.behind),
            format_time(member.lag_ms, "0 ms"),
            format_time(member.latency_ms, "< 1 ms"),
            member.addresses.as_ref().map_or("-", |addresses| addresses.peer).to_owned(),
        ]);
    }
    table
}

fn role(member: &MemberDocument<'_>, has_low_disk: bool) -> String {
    let notes = [(member.synchronizing, "synchronizing"), (member.amnesiac, "amnesiac"), (has_low_disk, "disk low")];
    let noted = notes.into_iter().filter(|(is_set, _)| *is_set).map(|(_, note)| note);
    std::iter::once(member.role).chain(noted).collect::<Vec<_>>().join(", ")
}

fn votes(member: &MemberDocument<'_>) -> &'static str {
    match member.membership {
        Some("participant") => "yes",
        Some(_) => "no",
        None => "no member",
    }
}

/// Formats a time. `zero` is the text for 0 ms.
fn format_time(milliseconds: Option<u64>, zero: &str) -> String {
    match milliseconds {
        None => "-".to_owned(),
        Some(0) => zero.to_owned(),
        Some(milliseconds @ 1..10_000) => format!("{milliseconds} ms"),
        Some(milliseconds) => format!("{} s", milliseconds / 1000),
    }
}

/// Returns the last line of the output: leader, quorum and configuration.
fn summary(members: &MemberList) -> String {
    let leader = match members.leader_id {
        0 => "no leader".to_owned(),
        leader => format!("server {leader} leads"),
    };
    let source = match members.told_by_id {
        reported_by if reported_by == members.leader_id => String::new(),
        reported_by => format!(", as seen by server {reported_by}"),
    };
    let change = match members.pending_version {
        Some(version) => format!("; {} is pending", hex(version)),
        None => String::new(),
    };
    let quorum = match members.quorum {
        // The server has no configuration yet.
        0 => "the quorum is not known yet".to_owned(),
        quorum => format!("a quorum is {}", count_of(quorum.into(), "voter")),
    };
    format!("{leader}{source}; {quorum}; configuration {}{change}", hex(members.version))
}

#[cfg(test)]
mod tests {
    use quorate_client::{MemberAddress, MemberState, Membership};

    use super::*;

    fn member(server_id: u32, state: MemberState) -> Member {
        Member {
            server_id,
            state,
            membership: Some(Membership::Participant),
            address: None,
            zxid: None,
            amnesiac: false,
            synchronizing: false,
            behind: None,
            lag: None,
            latency: None,
        }
    }

    #[test]
    fn rows_have_dashes_for_unknown_values() {
        let address = MemberAddress { peer: "s2:7182".to_owned(), ..MemberAddress::default() };
        let slow = Member {
            membership: None,
            address: Some(address),
            zxid: Some(0x3_0000_0004),
            amnesiac: true,
            synchronizing: true,
            behind: Some(12),
            lag: Some(Duration::from_millis(12_345)),
            latency: Some(Duration::ZERO),
            ..member(2, MemberState::Observing)
        };
        let shown = table(&describe(&[member(1, MemberState::Unreachable), slow]), &[]).to_string();
        let cells: Vec<Vec<&str>> = shown.lines().map(|line| line.split_whitespace().collect()).collect();
        assert_eq!(cells[1], ["1", "unreachable", "yes", "-", "-", "-", "-", "-", "-"]);
        let expected = "2 observing, synchronizing, amnesiac no member 3 0x300000004 12 12 s < 1 ms s2:7182";
        assert_eq!(cells[2].join(" "), expected);
    }

    #[test]
    fn summary_names_the_reporting_server() {
        let mut members = MemberList { told_by_id: 1, leader_id: 1, quorum: 2, version: 7, ..MemberList::default() };
        assert_eq!(summary(&members), "server 1 leads; a quorum is 2 voters; configuration 0x7");
        members.leader_id = 0;
        members.pending_version = Some(9);
        let expected = "no leader, as seen by server 1; a quorum is 2 voters; configuration 0x7; 0x9 is pending";
        assert_eq!(summary(&members), expected);
    }

    #[test]
    fn summary_has_the_size_of_a_quorum_if_known() {
        let summary = |quorum| summary(&MemberList { told_by_id: 1, leader_id: 1, quorum, ..MemberList::default() });
        assert_eq!(summary(0), "server 1 leads; the quorum is not known yet; configuration 0x0");
        assert_eq!(summary(1), "server 1 leads; a quorum is 1 voter; configuration 0x0");
    }
}
