//! The command `status`.

use std::collections::BTreeSet;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::Args;
use comfy_table::{Table, presets};
use quorate_client::Client;
use quorate_json::{
    CutLinkDocument, Ensemble, FiguresDocument, MemberDocument, PoolDocument, SLOW_SYNC_MS, ServerDocument, Timestamp,
};
use serde::Serialize;

use super::members;
use crate::document::hex;
use crate::exit::Failure;
use crate::printer::Printer;
use crate::text::{count_of, format_duration, format_size};

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate status
  quorate --server b.example:7181 status    as this server sees it
  quorate --output json status

If something is wrong with any server, the first lines say what, and what to do.
The details of the server that answers follow, then all servers side by side.";

/// Age up to which an election is mentioned: as far back as `quorate events` looks by default.
const RECENT_ELECTION_MS: u64 = 24 * 3_600_000;

#[derive(Args, Debug)]
pub struct Status {}

#[derive(Debug, Serialize)]
struct StatusDocument<'a> {
    server_id: u32,
    role: &'a str,
    serving: bool,
    version: &'a str,
    commit: Option<String>,
    cluster_id: String,
    epoch: u32,
    zxid: String,
    leader_id: Option<u32>,
    /// Time since the last election or handover that a running server has seen.
    last_election_age_ms: Option<u64>,
    uptime_ms: u128,
    znodes: u64,
    data_bytes: u64,
    ephemerals: u64,
    sessions: u64,
    watches: u64,
    streams: u64,
    digest: String,
    logged_zxid: String,
    durable_zxid: String,
    snapshot_zxid: Option<String>,
    history_zxid: String,
    /// The time of the oldest state in the history in memory. Absent if it has all states.
    #[serde(skip_serializing_if = "Option::is_none")]
    history_since: Option<Timestamp>,
    /// The same for the log on disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    disk_history_since: Option<Timestamp>,
    #[serde(skip)]
    reach: Option<String>,
    disk_full: bool,
    #[serde(skip)]
    disk_low: bool,
    disk_sync_ms: u64,
    disk_damaged_files: u64,
    disk_available_bytes: Option<u64>,
    disk_capacity_bytes: Option<u64>,
    awaited_ids: &'a [u32],
    cut_links: Vec<CutLinkDocument>,
    /// Which voters are missing and what to do; absent if the server accepts writes, or if none is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    missing: Option<String>,
    members: Vec<MemberDocument<'a>>,
    /// What is wrong and what to do, the most urgent first.
    problems: Vec<String>,
    servers: Vec<ServerDocument<'a>>,
}

impl<'a> StatusDocument<'a> {
    fn new(ensemble: &'a Ensemble, clock_ahead_ms: i64) -> StatusDocument<'a> {
        let Ensemble { status, details, .. } = ensemble;
        let (available, capacity) = Some(details.volume_bytes).filter(|(_, capacity)| *capacity > 0).unzip();
        let own = ensemble.servers.iter().find(|server| server.server_id == status.header.server_id);
        let figures = own.and_then(|server| server.figures.as_ref());
        let memory_ms = figures.and_then(|figures| figures.history_since_ms);
        let disk_ms = figures.and_then(|figures| figures.disk_history_since_ms);
        StatusDocument {
            server_id: status.header.server_id,
            role: status.header.role.as_str(),
            serving: status.serving,
            version: &status.version,
            commit: Some(details.commit.clone()).filter(|commit| !commit.is_empty()),
            cluster_id: hex(status.header.cluster_id),
            epoch: status.header.epoch,
            zxid: hex(status.header.zxid),
            leader_id: (status.leader_id != 0).then_some(status.leader_id),
            last_election_age_ms: last_election_age_ms(ensemble),
            uptime_ms: status.uptime.as_millis(),
            znodes: status.znodes,
            data_bytes: status.data_bytes,
            ephemerals: status.ephemerals,
            sessions: status.sessions,
            watches: status.watches,
            streams: status.streams,
            digest: status.digest.iter().map(|byte| format!("{byte:02x}")).collect(),
            logged_zxid: hex(status.logged_zxid),
            durable_zxid: hex(status.durable_zxid),
            snapshot_zxid: (status.snapshot_zxid != 0).then(|| hex(status.snapshot_zxid)),
            history_zxid: hex(status.history_zxid),
            history_since: memory_ms.filter(|time_ms| *time_ms > 0).map(Timestamp),
            disk_history_since: disk_ms.filter(|time_ms| *time_ms > 0).map(Timestamp),
            reach: memory_ms.map(|memory_ms| describe_reach(memory_ms, disk_ms)),
            disk_full: status.disk_full,
            disk_low: ensemble.is_low_on_disk(status.header.server_id),
            disk_sync_ms: details.sync_ms,
            disk_damaged_files: details.damaged_files,
            disk_available_bytes: available,
            disk_capacity_bytes: capacity,
            awaited_ids: &status.awaited_ids,
            cut_links: details.cut_links.iter().map(CutLinkDocument::from).collect(),
            missing: if status.serving { None } else { ensemble.missing_servers() },
            members: members::describe(&status.members),
            problems: ensemble.problems(clock_ahead_ms).into_iter().map(|problem| problem.text).collect(),
            servers: ServerDocument::of_all(ensemble),
        }
    }
}

impl Status {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let began = Instant::now();
        let ensemble = Ensemble::from(client.servers(Duration::ZERO).await?);
        let document = StatusDocument::new(&ensemble, clock_ahead_ms(ensemble.details.time_ms, began));
        if printer.is_json() {
            return printer.json(&document);
        }
        // The table pads its last column.
        table(&document).lines().try_for_each(|line| printer.line(line.trim_end()))?;
        if document.servers.iter().any(|server| server.figures.is_some()) {
            printer.line("")?;
            side_by_side(&document.servers).lines().try_for_each(|line| printer.line(line.trim_end()))?;
        }
        if document.members.len() > 1 {
            printer.line("")?;
            members::print_table(&document.members, &ensemble.details.low_disks, printer)?;
        }
        Ok(())
    }
}

/// A time of 0 is that of the empty state.
fn describe_reach(memory_ms: i64, disk_ms: Option<i64>) -> String {
    let since = |time_ms| if time_ms == 0 { "the beginning".to_owned() } else { Timestamp(time_ms).to_string() };
    match disk_ms.filter(|disk_ms| *disk_ms < memory_ms) {
        Some(disk_ms) => format!("reaches back to {} on disk, and to {} in memory", since(disk_ms), since(memory_ms)),
        None => format!("reaches back to {}", since(memory_ms)),
    }
}

/// Of the servers that have seen the last election, the first to have the new leader says when it ended.
fn last_election_age_ms(ensemble: &Ensemble) -> Option<u64> {
    let elections = ensemble.servers.iter().filter_map(|server| server.figures.as_ref()?.last_election);
    elections.max_by_key(|election| (election.epoch, election.age_ms)).map(|election| election.age_ms)
}

/// By how much the server's clock is at least ahead of this host's. It was read at some time since `began`.
fn clock_ahead_ms(server_ms: u64, began: Instant) -> i64 {
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as i64;
    match server_ms as i64 {
        0 => 0,
        server_ms => server_ms - server_ms.clamp(now_ms - began.elapsed().as_millis() as i64, now_ms),
    }
}

fn table(status: &StatusDocument<'_>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    let leader = match status.leader_id {
        Some(id) if id == status.server_id => "this server".to_owned(),
        Some(id) => format!("server {id}"),
        None => "none known".to_owned(),
    };
    let serving = match &status.missing {
        _ if status.serving => "yes".to_owned(),
        None => "no: the server cannot accept writes now".to_owned(),
        Some(missing) => format!("no: {missing}"),
    };
    let clients = [(status.sessions, "session"), (status.watches, "watch"), (status.streams, "stream")];
    let disk = match status.disk_sync_ms {
        _ if status.disk_full => "full: writes fail".to_owned(),
        sync_ms @ SLOW_SYNC_MS.. => format!("slow: a sync takes {:.1} s", sync_ms as f64 / 1000.0),
        _ if status.disk_damaged_files > 0 => format!("has damaged {}", count_of(status.disk_damaged_files, "file")),
        _ if !status.disk_low => "ok".to_owned(),
        _ => status.disk_available_bytes.map_or("low".to_owned(), |free| format!("low: {} free", format_size(free))),
    };
    let rows = [
        ("server", format!("{} ({}), version {}", status.server_id, status.role, status.version)),
        ("commit", status.commit.clone().unwrap_or_else(|| "unknown".to_owned())),
        ("serving", serving),
        ("leader", leader),
        ("up", format_duration(status.uptime_ms)),
        ("cluster", status.cluster_id.clone()),
        ("epoch", status.epoch.to_string()),
        ("zxid", status.zxid.clone()),
        ("znodes", format!("{} ({} ephemeral)", status.znodes, status.ephemerals)),
        ("data", format_size(status.data_bytes)),
        ("clients", clients.map(|(count, noun)| count_of(count, noun)).join(", ")),
        ("log", format!("logged to {}, durable to {}", status.logged_zxid, status.durable_zxid)),
        ("snapshot", status.snapshot_zxid.clone().unwrap_or_else(|| "none".to_owned())),
        ("history", format!("watches resume from {}", status.history_zxid)),
        ("disk", disk),
        ("digest", status.digest.clone()),
    ];
    let election = status
        .last_election_age_ms
        .filter(|age_ms| *age_ms < RECENT_ELECTION_MS)
        .map(|age_ms| ("election", format!("{} ago: `quorate events` says why", format_duration(age_ms.into()))));
    let problems = status.problems.iter().map(|problem| ("problem", problem.clone()));
    let reach = status.reach.clone().map(|reach| ("undo", reach));
    for (name, value) in problems.chain(rows).chain(reach).chain(election) {
        table.add_row([name.to_owned(), value]);
    }
    table
}

/// Returns a table with a column for each server.
fn side_by_side(servers: &[ServerDocument<'_>]) -> Table {
    type Cell = fn(&FiguresDocument<'_>) -> Option<String>;
    let rows: [(&str, Cell); 14] = [
        ("version", |server| Some(server.version.to_owned())),
        ("founding", |server| server.founding_id.clone()),
        ("uptime", |server| Some(format_duration(server.uptime_ms.into()))),
        ("reads/s", |server| Some(format!("{:.1}", server.reads_per_second))),
        ("writes/s", |server| Some(format!("{:.1}", server.writes_per_second))),
        ("commit time", |server| server.commit_ms.map(|ms| format!("{ms:.1} ms"))),
        ("sync time", |server| Some(format!("{} ms", server.sync_ms))),
        ("free disk space", |server| server.disk_available_bytes.map(format_size)),
        ("memory of znodes", |server| {
            let share = |limit| format!(" ({} % of limit)", server.memory_bytes.saturating_mul(100) / limit);
            Some(format_size(server.memory_bytes) + &server.memory_limit_bytes.map(share).unwrap_or_default())
        }),
        ("CPU", |server| server.cpu_percent.map(|percent| format!("{percent:.0} %"))),
        ("number of znodes", |server| Some(server.znodes.to_string())),
        ("streams", |server| Some(server.streams.to_string())),
        ("watches", |server| Some(server.watches.to_string())),
        ("memory of process", |server| {
            let bytes = server.process_memory_bytes?;
            let share = |limit| format!(" ({} % of limit)", bytes.saturating_mul(100) / limit);
            Some(format_size(bytes) + &server.process_memory_limit_bytes.map(share).unwrap_or_default())
        }),
    ];
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    let mut add = |name: &str, cell: &dyn Fn(&ServerDocument<'_>) -> String| {
        table.add_row(std::iter::once(name.to_owned()).chain(servers.iter().map(cell)));
    };
    add("", &|server| format!("server {}", server.server_id));
    add("state", &|server| server.absence.as_ref().map_or(server.role, |absence| absence.reason).replace('_', " "));
    for (name, cell) in rows {
        add(name, &|server| server.figures.as_ref().and_then(cell).unwrap_or_else(|| "-".to_owned()));
    }
    let uses = servers.iter().flat_map(|server| &server.figures).flat_map(|figures| &figures.memory_uses);
    for name in uses.filter(|(_, bytes)| **bytes >= 1 << 20).map(|(name, _)| *name).collect::<BTreeSet<_>>() {
        add(&format!("  for {}", name.replace('_', " ")), &|server| {
            let bytes = server.figures.as_ref().and_then(|figures| figures.memory_uses.get(name));
            bytes.copied().map_or_else(|| "-".to_owned(), format_size)
        });
    }
    for (row, name) in ["waiting for memory", "largest holders", "closed for memory"].into_iter().enumerate() {
        let cell = |server: &ServerDocument<'_>| {
            let lines = &pool_lines(server.figures.as_ref()?.pool.as_ref()?)[row];
            (!lines.is_empty()).then(|| lines.join("\n"))
        };
        if servers.iter().any(|server| cell(server).is_some()) {
            add(name, &|server| cell(server).unwrap_or_else(|| "-".to_owned()));
        }
    }
    table
}

/// Returns who waits, who holds, and who was closed.
fn pool_lines(pool: &PoolDocument<'_>) -> [Vec<String>; 3] {
    let of = |tenant: Option<&str>| tenant.map(|name| format!(" of {name}")).unwrap_or_default();
    let who = |address: Option<&str>, tenant| format!("{}{}", address.unwrap_or("a client"), of(tenant));
    let waiting = pool.tenants.iter().filter(|part| part.waiting > 0);
    let holders =
        pool.holders.iter().map(|it| format!("{}: {}", who(it.address, it.tenant), format_size(it.held_bytes)));
    let closings = pool.closings.iter().map(|closing| {
        let age = format_duration(closing.age_ms.into());
        format!("{}: {}, {age} ago", who(closing.address, closing.tenant), closing.cause)
    });
    let waiting = waiting.map(|part| count_of(part.waiting, "message") + &of(part.tenant));
    [waiting.collect(), holders.collect(), closings.collect()]
}

#[cfg(test)]
mod tests {
    use quorate_client::proto;

    use super::*;

    #[test]
    fn times_and_sizes_are_short() {
        let times = [(5_000, "5 s"), (65_000, "1 min 5 s"), (3_700_000, "1 h 1 min"), (90_000_000, "1 d 1 h")];
        for (milliseconds, text) in times {
            assert_eq!(format_duration(milliseconds), text);
        }
        for (size, text) in [(0, "0 bytes"), (9_999, "9999 bytes"), (12_345, "12 KiB"), (12_345_678, "11 MiB")] {
            assert_eq!(format_size(size), text);
        }
    }

    #[test]
    fn pool_names_its_clients() {
        let part = |name: &str, waiting| proto::PoolTenant { tenant: name.into(), held_bytes: 1, waiting };
        let pool = proto::PoolFigures {
            tenants: vec![part("shop", 3), part("bank", 0)],
            holders: vec![proto::PoolHolder { address: "[::1]:5".into(), tenant: "bank".into(), held_bytes: 20_480 }],
            closings: vec![proto::PoolClosing { cause: "stalled".into(), age_ms: 2_000, ..Default::default() }],
            ..Default::default()
        };
        let expected = ["3 messages of shop", "[::1]:5 of bank: 20 KiB", "a client: stalled, 2 s ago"];
        assert_eq!(pool_lines(&(&pool).into()).concat(), expected);
    }

    #[test]
    fn status_table_explains_problems() {
        let header = Some(proto::ReplyHeader { server_id: 1, ..Default::default() });
        let state = Some(proto::StateSummary { znodes: 5, ..Default::default() });
        let mut status = proto::StatusResponse { header, state, ..Default::default() };
        let show = |status: &proto::StatusResponse| {
            let figures = Some(proto::ServerFigures { storage: status.storage, ..Default::default() });
            let servers = vec![proto::Server { server_id: 1, figures, absence: None }];
            let response = proto::ListServersResponse { status: Some(status.clone()), servers, reconfiguring: false };
            table(&StatusDocument::new(&response.into(), 0)).to_string()
        };
        let shown = show(&status);
        assert!(shown.contains("no: the server cannot accept writes now") && shown.contains("none known"), "{shown}");
        status.serving = true;
        status.leader_id = 1;
        let shown = show(&status);
        assert!(shown.contains("this server") && shown.contains("5 (0 ephemeral)"), "{shown}");
        let disk = status.storage.get_or_insert_default();
        disk.available_bytes = 60_000_000;
        disk.capacity_bytes = 67_000_000;
        status.members = vec![proto::Member { server_id: 1, disk_low: true, ..Default::default() }];
        let shown = show(&status);
        assert!(shown.contains("is low on disk space") && shown.contains("low: 57 MiB free"), "{shown}");
        status.storage.get_or_insert_default().sync_ms = 1_540;
        assert!(show(&status).contains("slow: a sync takes 1.5 s"));
    }
}
