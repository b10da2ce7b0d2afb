//! Benchmarks: throughput, latency, and above all the server's CPU time per operation.
//!
//! `cargo bench -p quorate-tests --bench bench -- all`, or the names of groups instead of `all`. Every group starts its
//! own servers in the release profile, with their data on the disk below `--dir`. Machines differ and are noisy, so the
//! important figures are the servers' CPU time per operation, their memory, and the latency of writes as a multiple of
//! the latency of `fdatasync`.
//!
//! | file | holds |
//! | --- | --- |
//! | `table` | the report: measured values and their targets |
//! | `load` | workloads, clients that run them, and the servers' CPU time during a workload |
//! | `channel` | pipelined operations over `SessionService.Channel` |
//! | `calls` | one operation per call, over gRPC and over REST, compared with the floor and etcd |
//! | `follower_reads` | default reads at a follower, compared with etcd or with another build |
//! | `h2load` | the load generator of that comparison |
//! | `floor` | a server that gives constant answers |
//! | `latency` | one client, one operation at a time, compared with the disk |
//! | `million` | a million znodes: load, memory, snapshot, restart; the snapshot of ten million |
//! | `undo` | beside a million znodes: a subtree read as it was, and put back from the history and from a backup |
//! | `undo_from_disk` | the same from a GiB of log, and what other clients notice of it |
//! | `authors` | the CPU time of writes with authors, compared with that without |
//! | `checks` | what the checks of memory and files cost an idle server, and a reader |
//! | `watches` | streaming watches: fan-out, resumption from a past zxid, many connections |
//! | `events` | server-sent events of the gateway |
//! | `crowds` | 50,000 subscribers on an observer, and their move to another |
//! | `memory` | the peak memory under the loads that need the most |
//! | `development` | the start of a temporary server, and `quorate apply` |
//! | `sessions` | memory and CPU time of idle sessions |
//! | `serial_channel` | a client that sends one operation at a time over `SessionService.Channel` |
//! | `locks` | a thousand contenders for a lock, compared with etcd |
//! | `churn` | short sessions, compared with ZooKeeper |
//! | `ensemble` | several servers: total CPU time, latency, a server that restarts or joins |
//! | `writes` | sets at three servers, compared with their floor and ZooKeeper, or with another build |
//! | `write_floor` | three processes that only send, write and sync |
//! | `failover` | time without writes when a leader fails |
//! | `bursts` | elections and the waits of another client while clients give the leader much work at once |
//! | `threads` | the CPU time of the main thread, and the gain of a second API thread |
//! | `certificate` | TLS for servers and clients |
//! | `tokens` | the cost of tokens: the CPU time of a server with an auth file, compared with one without |
//! | `tenants` | fairness: the latency of a tenant while another one floods the servers |
//! | `flood` | the requests of a tenant that uses all capacity |
//! | `channel_comparison` | get, set and create over Channels, compared with ZooKeeper |
//! | `zookeeper_api` | the ZooKeeper API, compared with ZooKeeper |
//! | `chart` | the picture of the comparisons with ZooKeeper and etcd |
//! | `builds` | the CPU time and the latency of two builds of Quorate, compared (`--against`) |
//! | `comparison` | measures Quorate and ZooKeeper alternately, A B A B |
//! | `zookeeper` | a real ZooKeeper, and a client of its protocol |
//! | `etcd` | a real etcd, and its calls |
//!
//! Comparisons with ZooKeeper need Java and Maven. Maven downloads ZooKeeper below `target/`. The group `calls` needs
//! curl, and h2load of nghttp2.
#![allow(clippy::unwrap_used, reason = "an error ends the benchmark")]

mod builds;
mod bursts;
mod calls;
mod certificate;
mod channel;
mod channel_comparison;
mod chart;
mod checks;
mod churn;
mod comparison;
mod crowds;
mod development;
mod ensemble;
mod etcd;
mod events;
mod failover;
mod flood;
mod floor;
mod follower_reads;
mod h2load;
mod latency;
mod load;
mod locks;
mod memory;
mod million;
mod serial_channel;
mod sessions;
mod table;
mod tenants;
mod threads;
mod tokens;
mod undo;
mod undo_from_disk;
mod watches;
mod write_floor;
mod writes;
mod zookeeper;
mod zookeeper_api;

use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use quorate_tests::harness::{Server, ServerOptions};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use self::builds::ApiKind;
use self::bursts::Burst;
use self::table::Table;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Group {
    /// All groups.
    All,
    /// Pipelined operations over gRPC Channels.
    Channel,
    /// Unary gRPC and REST, compared with etcd and with a server that gives constant answers.
    Calls,
    /// Default reads at a follower of three servers, compared with etcd.
    Followers,
    /// Writes of one client, compared with the disk.
    Latency,
    /// A million znodes: load, memory, snapshot, restart.
    Million,
    /// Beside a million znodes: a subtree read as it was, and put back from the history and from a backup.
    Undo,
    /// The CPU time of writes with authors, compared with that without.
    Authors,
    /// A snapshot of ten million znodes. Needs 3 GiB of memory and 15 GiB of disk.
    Snapshot,
    /// The checks of memory and files in an idle server.
    Checks,
    /// Many watches of one znode.
    Fanout,
    /// Watches that resume from a past zxid.
    Resume,
    /// Many connections with one watch each.
    Connections,
    /// Server-sent events.
    Sse,
    /// 50,000 subscribers on an observer, and their move to another.
    Crowds,
    /// Peak memory with many initial states, a full server, and many waits.
    Memory,
    /// The start of a temporary server, and `quorate apply`.
    Development,
    /// Memory of idle sessions.
    Sessions,
    /// Short sessions, compared with ZooKeeper.
    Churn,
    /// Handovers of a lock among a thousand contenders.
    Locks,
    /// gRPC Channels, compared with ZooKeeper.
    #[value(alias = "rivals")]
    Comparisons,
    /// The ZooKeeper API, compared with ZooKeeper.
    Zookeeper,
    /// Several servers: CPU time, latency, a server that restarts or joins.
    Ensemble,
    /// Sets at three servers, compared with their floor and with ZooKeeper.
    Writes,
    /// Time without writes when a leader fails.
    Failover,
    /// Much work at once at the leader of three.
    Bursts,
    /// CPU time of the main thread, which limits a server with many cores.
    Threads,
    /// CPU time with tokens, compared with none.
    Tokens,
    /// Fairness between tenants.
    Tenants,
}

impl Group {
    /// Returns the APIs that a comparison of two programs measures.
    fn apis(self) -> &'static [ApiKind] {
        match self {
            Group::All => &ApiKind::ALL,
            Group::Channel => &[ApiKind::Channel],
            Group::Calls => &[ApiKind::Unary, ApiKind::Rest],
            Group::Zookeeper => &[ApiKind::ZooKeeper],
            _ => &[],
        }
    }
}

/// Measures the performance of Quorate, and compares it with ZooKeeper.
#[derive(Debug, Parser)]
struct Arguments {
    /// Groups of measurements to run.
    #[arg(default_value = "all")]
    groups: Vec<Group>,
    /// Duration of each workload, in seconds.
    #[arg(long, default_value_t = 5)]
    seconds: u64,
    /// Number of rounds in a comparison. Each round measures both servers once.
    #[arg(long, visible_alias = "turns", default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..))]
    rounds: u32,
    /// Directory for the servers' data, on a real disk [default: below target/].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Another Quorate program, such as a release. Compares both programs instead of running groups: the CPU time per
    /// operation for `channel`, `calls` and `zookeeper`, the p50 of a write for `latency`, both with confidence
    /// intervals for `writes`, the CPU time of idle sessions for `sessions`, and the time without writes for
    /// `failover`.
    #[arg(long, value_name = "PROGRAM")]
    against: Option<PathBuf>,
    /// The bursts that the group `bursts` runs; with `--against`, on both programs [default: all but `ten-million`].
    #[arg(long, value_delimiter = ',', value_name = "NAME,..")]
    burst: Vec<Burst>,
    /// The program of etcd, with which the groups `calls`, `followers`, `locks` and `sse` compare.
    #[arg(long, value_name = "PROGRAM")]
    etcd: Option<PathBuf>,
    /// An optimized build of `floor.rs`, in case the benchmark is not optimized [default: the benchmark's program].
    #[arg(long, value_name = "PROGRAM")]
    floor: Option<PathBuf>,
    /// An SVG file, into which the groups `calls` and `zookeeper` draw their rates.
    #[arg(long, value_name = "FILE")]
    chart: Option<PathBuf>,
    /// Set by `cargo bench`.
    #[arg(long, hide = true)]
    bench: bool,
}

/// The options that all groups use.
pub(crate) struct Plan {
    /// Duration of each workload.
    pub(crate) duration: Duration,
    /// Number of rounds in a comparison. Each round measures both servers once.
    pub(crate) rounds: u32,
    /// Directory for the servers' data.
    pub(crate) dir: PathBuf,
}

/// Number of records between two snapshots, for groups that wait for a snapshot.
const SNAPSHOT_RECORDS: u64 = 480_000;

/// Limit of open files that this process and the server each need, for groups with 10,000 connections.
const DESCRIPTOR_LIMIT: u64 = 20_000;

/// Starts a server with its data below the plan's directory.
fn start(plan: &Plan, name: &str, arguments: &[&str]) -> Server {
    Server::start_with(ServerOptions {
        data_dir: Some(plan.dir.join(name)),
        arguments: arguments.iter().map(ToString::to_string).collect(),
        ..ServerOptions::default()
    })
}

/// Raises the limit of open files for this process, which servers inherit.
fn raise_descriptor_limit() {
    let limit = getrlimit(Resource::Nofile);
    if limit.current.is_none_or(|current| current >= DESCRIPTOR_LIMIT) {
        return;
    }
    // If the hard limit is too low, only root can raise it.
    let maximum = limit.maximum.map(|maximum| maximum.max(DESCRIPTOR_LIMIT));
    setrlimit(Resource::Nofile, Rlimit { current: Some(DESCRIPTOR_LIMIT), maximum })
        .expect("the limit of open files can be raised");
}

fn main() {
    match std::env::args().nth(1).as_deref() {
        Some(floor::MODE) => return floor::main(),
        Some(write_floor::MODE) => return write_floor::main(),
        _ => {}
    }
    let arguments = Arguments::parse();
    let dir = tempfile::Builder::new()
        .prefix("quorate-bench-")
        .tempdir_in(arguments.dir.clone().unwrap_or_else(|| env!("CARGO_TARGET_TMPDIR").into()))
        .unwrap();
    let plan =
        Plan { duration: Duration::from_secs(arguments.seconds), rounds: arguments.rounds, dir: dir.path().to_owned() };
    let is_selected = |group| arguments.groups.iter().any(|selected| *selected == group || *selected == Group::All);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut table = Table::default();
    let mut panels = Vec::new();
    runtime.block_on(async {
        if is_selected(Group::Bursts) {
            bursts::measure(&plan, &arguments.burst, arguments.against.as_deref(), &mut table).await;
        }
        if is_selected(Group::Threads) {
            threads::measure(&plan, arguments.against.as_deref(), &mut table).await;
        }
        if is_selected(Group::Followers) {
            follower_reads::measure(&plan, arguments.etcd.as_deref(), arguments.against.as_deref(), &mut table).await;
        }
        if arguments.groups.iter().all(|group| matches!(group, Group::Bursts | Group::Threads | Group::Followers)) {
            return;
        }
        if let Some(against) = &arguments.against {
            let apis: Vec<_> = arguments.groups.iter().flat_map(|group| group.apis()).copied().collect();
            let others = [Group::Latency, Group::Writes, Group::Sessions, Group::Failover];
            assert!(
                !apis.is_empty() || others.into_iter().any(is_selected),
                "--against compares only channel, calls, zookeeper, latency, writes, sessions and failover"
            );
            if is_selected(Group::Latency) {
                builds::measure_latency(&plan, against, &mut table).await;
            }
            if is_selected(Group::Writes) {
                writes::compare(&plan, against, &mut table).await;
            }
            if is_selected(Group::Sessions) {
                sessions::compare_cpu(&plan, against, &mut table).await;
            }
            if is_selected(Group::Failover) {
                failover::compare(&plan, against, &mut table).await;
            }
            if !apis.is_empty() {
                builds::measure_cpu(&plan, against, &apis, &mut table).await;
            }
            return;
        }
        if is_selected(Group::Channel) {
            channel::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Calls) {
            panels.extend(calls::measure(&plan, arguments.floor.as_deref(), arguments.etcd.as_deref(), &mut table));
        }
        if is_selected(Group::Latency) {
            latency::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Million) {
            million::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Undo) {
            undo::measure(&plan, &mut table).await;
            undo_from_disk::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Authors) {
            tokens::measure_authors(&plan, &mut table).await;
        }
        if is_selected(Group::Snapshot) {
            million::measure_large_snapshot(&plan, &mut table).await;
        }
        if is_selected(Group::Checks) {
            checks::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Fanout) {
            watches::measure_fan_out(&plan, &mut table).await;
        }
        if is_selected(Group::Resume) {
            watches::measure_resumption(&plan, &mut table).await;
        }
        if is_selected(Group::Connections) {
            watches::measure_connections(&plan, &mut table).await;
        }
        if is_selected(Group::Sse) {
            events::measure(&plan, arguments.etcd.as_deref(), &mut table).await;
        }
        if is_selected(Group::Crowds) {
            crowds::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Memory) {
            memory::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Sessions) {
            sessions::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Development) {
            development::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Churn) {
            churn::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Locks) {
            locks::measure(&plan, arguments.etcd.as_deref(), &mut table).await;
        }
        if is_selected(Group::Ensemble) {
            ensemble::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Writes) {
            writes::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Comparisons) {
            channel_comparison::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Zookeeper) {
            zookeeper_api::measure_idle(&plan, &mut table).await;
            panels.extend(zookeeper_api::measure(&plan, &mut table).await);
        }
        if is_selected(Group::Failover) {
            failover::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Tokens) {
            tokens::measure(&plan, &mut table).await;
        }
        if is_selected(Group::Tenants) {
            tenants::measure(&plan, &mut table).await;
        }
    });
    println!("\n{}", table.markdown());
    if let Some(file) = arguments.chart.filter(|_| !panels.is_empty()) {
        std::fs::write(file, chart::draw(&panels)).unwrap();
    }
}
