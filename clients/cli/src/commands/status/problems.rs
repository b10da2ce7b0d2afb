//! Finds what is wrong in the status of a server. Each text says what to do.

use std::time::Duration;

use quorate_client::ops::StatusDetails;
use quorate_client::proto::ConnectionFailure;
use quorate_client::{Member, MemberState, Membership, Status};

use super::{SLOW_SYNC_MS, format_size};
use crate::text::{count_of, format_duration};

/// Lag from which a follower is reported: a hundred times the usual one under load.
const LAG_MIN: Duration = Duration::from_secs(1);

/// Difference from which clocks are reported. Synchronized clocks differ by milliseconds.
const CLOCK_DIFFERENCE_MS_MIN: u64 = 5_000;

/// Free space that suffices on a volume of any size: for the log between three snapshots, and a large state.
const AMPLE_BYTES: u64 = 10_000_000_000;

/// The most urgent problem comes first, and a cause before its effects.
pub(super) fn find(status: &Status, details: &StatusDetails, clock_ahead_ms: i64) -> Vec<String> {
    let own = status.header.server_id;
    let describe = |failure: &ConnectionFailure| match failure.server_id {
        id if id == own => failure.reason.clone(),
        id => format!("the settings of this server and of server {id} do not fit: {}", failure.reason),
    };
    let is_mistake = |failure: &&ConnectionFailure| {
        let is_cut_off =
            |member: &Member| member.server_id == failure.server_id && member.state == MemberState::Unreachable;
        failure.running && (failure.server_id == own || status.members.iter().any(is_cut_off))
    };
    let mut problems: Vec<String> = details.connection_failures.iter().filter(is_mistake).map(describe).collect();
    // With wrong settings, starting or initializing servers does not help.
    let lacks_servers = problems.is_empty() && !status.serving && !status.disk_full;
    problems.extend(of_disk(status, details));
    if details.damaged_files > 0 {
        problems.push(format!(
            "server {own} has found {} damaged or missing since its start, and replaces such files by a new snapshot: \
             its log names them. Check the disk with `dmesg` and `smartctl`",
            count_of(details.damaged_files, "file")
        ));
    }
    if lacks_servers {
        problems.push(status.missing_servers_with(details).unwrap_or_else(|| why_not_serving(status)));
    }
    problems.extend(status.members.iter().filter_map(|member| of_member(member, status, details)));
    problems.extend(status.members.iter().filter_map(|member| of_cut_links(member, status, details)));
    if let (used, limit @ 1..) = details.memory_bytes
        && used > limit / 10 * 9
    {
        problems.push(format!(
            "the znodes take {} of {}, above which writes fail: delete some with `quorate deleteall`, or raise \
             memory_limit",
            format_size(used),
            format_size(limit)
        ));
    }
    if clock_ahead_ms.unsigned_abs() >= CLOCK_DIFFERENCE_MS_MIN {
        problems.push(format!(
            "the clock of server {own} is {} {} this host's: check `timedatectl` on both",
            format_duration(clock_ahead_ms.unsigned_abs().into()),
            if clock_ahead_ms > 0 { "ahead of" } else { "behind" }
        ));
    }
    problems
}

/// The log of a server may notice a shortage before the next measurement of its volume.
pub(super) fn is_low(status: &Status, details: &StatusDetails) -> bool {
    let (available, capacity) = details.volume_bytes;
    available < AMPLE_BYTES.min(capacity / 10) || details.low_disks.contains(&status.header.server_id)
}

fn of_disk(status: &Status, details: &StatusDetails) -> Option<String> {
    let (own, (available, capacity)) = (status.header.server_id, details.volume_bytes);
    let space = match capacity {
        0 => String::new(),
        _ => format!(" ({} of {} free)", format_size(available), format_size(capacity)),
    };
    let remedy = "remove other files, enlarge the volume, or delete znodes with `quorate deleteall`";
    if status.disk_full {
        Some(format!("the disk of server {own} is full{space}: {remedy}. If there is space, raise its `ulimit -n`"))
    } else if is_low(status, details) {
        Some(format!("server {own} is low on disk space{space}: {remedy}"))
    } else {
        let seconds = details.sync_ms as f64 / 1000.0;
        (details.sync_ms >= SLOW_SYNC_MS).then(|| {
            format!("the disk of server {own} takes {seconds:.1} s for a sync: `iostat -x 1` shows what else uses it")
        })
    }
}

/// For a server that lacks no voters.
fn why_not_serving(status: &Status) -> String {
    let own = status.header.server_id;
    match status.leader_id {
        0 => format!("server {own} has no leader: if that lasts, run `quorate status` at each of the other servers"),
        _ => format!("server {own} is catching up with the leader: `quorate members` shows its progress"),
    }
}

fn of_member(member: &Member, status: &Status, details: &StatusDetails) -> Option<String> {
    let id = member.server_id;
    let is_other = id != status.header.server_id;
    let there = "run `quorate status` there";
    if member.state == MemberState::Unreachable {
        let failure = match details.failure(id) {
            Some(failure) if failure.running => return None,
            Some(failure) => format!(" ({})", failure.reason),
            None => String::new(),
        };
        let is_last_spare = status.serving && member.membership == Some(Membership::Participant) && !has_spare(status);
        let risk = if is_last_spare { ", and one more failure stops all writes" } else { "" };
        let remedy = match (details.is_stopped(id), who_cannot_reach(id, details)) {
            (Some(true), _) => "start it".to_owned(),
            (_, Some(others)) => format!("{others} cannot reach it. Check its host, and the network"),
            (_, None) => "check its host, and the network".to_owned(),
        };
        Some(format!("server {id} is not connected{failure}{risk}: {remedy}; if it runs, {there}"))
    } else if is_other && details.low_disks.contains(&id) {
        Some(format!("server {id} is low on disk space: {there}"))
    } else if is_other && status.serving && (member.synchronizing || member.amnesiac) {
        Some(format!("server {id} is catching up: stop no other server until `quorate members` shows it up to date"))
    } else {
        let lag = member.lag.filter(|lag| *lag >= LAG_MIN)?;
        let (txns, lag) = (count_of(member.behind.unwrap_or(0), "txn"), format_duration(lag.as_millis()));
        let remedy = if is_other { there } else { "check its disk, and the network to the leader" };
        Some(format!("server {id} lags by {txns} and {lag}: {remedy}"))
    }
}

/// For a member that runs, but that not all others reach.
fn of_cut_links(member: &Member, status: &Status, details: &StatusDetails) -> Option<String> {
    let id = member.server_id;
    let others = who_cannot_reach(id, details).filter(|_| member.state != MemberState::Unreachable)?;
    let failure = details.failure(id).filter(|_| id != status.header.server_id);
    let failure = failure.map(|failure| format!(" ({})", failure.reason)).unwrap_or_default();
    Some(format!("server {id} runs, but {others} cannot reach it{failure}: check the network between them"))
}

/// Returns "server 1", or "servers 1, 2".
fn who_cannot_reach(id: u32, details: &StatusDetails) -> Option<String> {
    let ids: Vec<String> =
        details.cut_links.iter().filter(|(_, to)| *to == id).map(|(from, _)| from.to_string()).collect();
    (!ids.is_empty()).then(|| format!("server{} {}", if ids.len() > 1 { "s" } else { "" }, ids.join(", ")))
}

/// Whether a quorum remains if another voter fails.
fn has_spare(status: &Status) -> bool {
    let voters = || status.members.iter().filter(|member| member.membership == Some(Membership::Participant));
    let counting = voters().filter(|member| member.state != MemberState::Unreachable && !member.amnesiac);
    counting.count() > voters().count() / 2 + 1
}
