//! `quorate backup`, `restore`, `recover`, `set-aside`, `snapshot`, `export-zookeeper`, and `export` without a server.
//! These commands handle files with the server's own code, so they are here and not in `quorate-cli`.

mod backup;
mod export_zookeeper;
mod inspect;
mod offline_source;
mod partial_file;
mod point_in_time;
mod progress;
mod recover;
mod replay;
mod restore;
mod series;
mod set_aside;
mod snapshot_verifier;

use std::process::ExitCode;

use clap::Subcommand;
use quorate_cli::{Failure, Freshness, Global, Printer, with_exit_codes};
use serde::Serialize;

pub(crate) use self::offline_source::OfflineSource;
use self::snapshot_verifier::VerifiedSnapshot;

#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Write a backup of the whole state, as of one zxid, to a file
    #[command(after_help = backup::EXAMPLES, after_long_help = with_exit_codes(backup::EXAMPLES))]
    Backup(backup::Backup),
    /// Restore the whole state, or the znodes of one tenant, from a backup
    #[command(after_help = restore::EXAMPLES, after_long_help = with_exit_codes(restore::EXAMPLES))]
    Restore(restore::Restore),
    /// Make a corrupt or foreign data directory usable again, or continue without the other servers
    #[command(after_help = recover::EXAMPLES, after_long_help = with_exit_codes(recover::EXAMPLES))]
    Recover(recover::Recover),
    /// Move the data of a stopped server aside, so that it copies that of the others
    #[command(after_help = set_aside::EXAMPLES, after_long_help = with_exit_codes(set_aside::EXAMPLES))]
    SetAside(set_aside::SetAside),
    /// Inspect backups and server snapshots, or make a backup of an earlier state
    #[command(subcommand, after_help = inspect::EXAMPLES, after_long_help = with_exit_codes(inspect::EXAMPLES))]
    Snapshot(Snapshot),
    /// Write the whole state as a data directory for ZooKeeper
    #[command(after_help = export_zookeeper::EXAMPLES, after_long_help = with_exit_codes(export_zookeeper::EXAMPLES))]
    ExportZookeeper(export_zookeeper::ExportZookeeper),
}

#[derive(Subcommand, Debug)]
pub(crate) enum Snapshot {
    /// Verify a file and show what it contains
    #[command(after_help = inspect::EXAMPLES, after_long_help = with_exit_codes(inspect::EXAMPLES))]
    Inspect(inspect::Inspect),
    /// Make a backup of an earlier state, from a snapshot and a server's log
    #[command(after_help = replay::EXAMPLES, after_long_help = with_exit_codes(replay::EXAMPLES))]
    Replay(replay::Replay),
}

/// Runs the command and prints its result or error.
pub(crate) async fn run(command: Command, global: Global) -> ExitCode {
    // `restore` reads --tenant and QUORATE_TENANT itself: they name the tenant to restore. They must not limit the
    // client to the znodes of this tenant.
    let mut global = Global { tenant: None, ignores_tenant_variable: true, ..global };
    let is_local = global.consistency == Some(Freshness::Local);
    // The client of each other command refuses the option.
    if matches!(command, Command::Backup(_)) {
        global.consistency = None;
    }
    quorate_cli::run_with(global, async |client, printer| match command {
        Command::Backup(backup) => backup.run(client, is_local, printer).await,
        Command::Restore(restore) => restore.run(client, printer).await,
        Command::ExportZookeeper(export) => export.run(client, printer).await,
        Command::Recover(recover) => recover.run(printer),
        Command::SetAside(set_aside) => set_aside.run(printer),
        Command::Snapshot(Snapshot::Inspect(inspect)) => inspect.run(printer),
        Command::Snapshot(Snapshot::Replay(replay)) => replay.run(printer).await,
    })
    .await
}

/// The description of a verified snapshot, as text or JSON.
#[derive(Debug, Serialize)]
struct SnapshotDocument<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<&'a str>,
    cluster_id: String,
    zxid: String,
    znodes: u64,
    data_bytes: u64,
    sessions: u64,
    ephemerals: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    bytes: Option<u64>,
    digest: String,
}

impl SnapshotDocument<'_> {
    fn new<'a>(file: &'a str, verified: &VerifiedSnapshot) -> SnapshotDocument<'a> {
        SnapshotDocument { file: Some(file), ..SnapshotDocument::without_file(verified) }
    }

    fn without_file<'a>(verified: &VerifiedSnapshot) -> SnapshotDocument<'a> {
        SnapshotDocument {
            file: None,
            cluster_id: hex(verified.header.cluster_id.0),
            zxid: hex(verified.header.position.zxid.0),
            znodes: verified.znodes,
            data_bytes: verified.data_bytes,
            sessions: verified.sessions,
            ephemerals: verified.ephemerals,
            bytes: verified.bytes,
            digest: format!("{:032x}", verified.digest),
        }
    }

    fn print(&self, printer: &mut Printer) -> Result<(), Failure> {
        if printer.is_json() {
            return printer.json(self);
        }
        self.lines().iter().try_for_each(|line| printer.line(line))
    }

    fn lines(&self) -> Vec<String> {
        let SnapshotDocument { file, cluster_id, zxid, znodes, data_bytes, sessions, ephemerals, bytes, digest } = self;
        let file = file.zip(*bytes).map(|(file, bytes)| format!("file     {file} ({bytes} bytes, verified)"));
        let state = [
            format!("cluster  {cluster_id}"),
            format!("zxid     {zxid}"),
            format!("znodes   {znodes} ({data_bytes} bytes of data)"),
            format!("clients  {sessions} sessions, {ephemerals} ephemeral znodes"),
            format!("digest   {digest}"),
        ];
        file.into_iter().chain(state).collect()
    }
}

fn hex(id: u64) -> String {
    format!("{id:#x}")
}
