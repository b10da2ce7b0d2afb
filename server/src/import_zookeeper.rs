//! `quorate import-zookeeper`: makes a data directory for Quorate from the files of a ZooKeeper server.
//!
//! ```text
//! files ─▶ history: newest snapshot and log ─▶ ZooKeeper's state ─▶ Quorate's tree ─▶ data_dir
//! ```
//! ZooKeeper's files are never changed.

mod data_dir;
mod decompression;
mod files;
mod history;
mod running_server;
mod summary;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{SystemTime, UNIX_EPOCH};

use clap::{Args, Subcommand};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_cli::{Failure, Global, Printer, with_exit_codes};
use quorate_peers::ZooKeeperId;
use quorate_server::config;
use quorate_storage::layout::META;
use quorate_takeover::state::conversion::{self, RefusedZnode};
use quorate_types::{ClusterId, ServerId, Zxid};

use self::data_dir::ServerIdentity;
use self::files::Files;
use self::history::History;
use self::summary::{Contents, Summary};
use crate::random_u64;

const EXAMPLES: &str = "\
Examples:
  quorate import-zookeeper /var/lib/zookeeper --dry-run
  quorate import-zookeeper /var/lib/zookeeper --data-dir /var/lib/quorate
  quorate import-zookeeper /var/lib/zookeeper --server-id 1 --cluster-name production

The new directory has all znodes with their stats and ACLs, and all sessions with
their ephemeral znodes: clients that reconnect in time keep both. Stop all
ZooKeeper servers first. Their files are not changed, so ZooKeeper can be started
again.

For an ensemble, stop all of ZooKeeper, then run the import on every host, with
the host's own ZooKeeper directory and the server_id and cluster_name of its
Quorate server. The servers then agree on the newest state, as ZooKeeper's would.
On a host without a ZooKeeper directory, start Quorate with an empty directory.
If there was only one ZooKeeper server, import copies of its directory on all
hosts.";

/// Maximum number of refused znodes in the error message; `--dry-run --output json` lists all.
const REFUSED_SHOWN_MAX: usize = 10;

#[derive(Subcommand, Debug)]
pub(crate) enum Command {
    /// Make a data directory from the files of a ZooKeeper server
    #[command(after_help = EXAMPLES, after_long_help = with_exit_codes(EXAMPLES))]
    ImportZookeeper(ImportZookeeper),
}

#[derive(Args, Debug)]
pub(crate) struct ImportZookeeper {
    /// `dataDir` of ZooKeeper's zoo.cfg
    #[arg(value_name = "DATA_DIR")]
    from: PathBuf,

    /// `dataLogDir` of zoo.cfg, if set
    #[arg(long, value_name = "DIR")]
    log_dir: Option<PathBuf>,

    /// New data directory, which must be empty or missing
    #[arg(long, env = "QUORATE_DATA_DIR", value_name = "DIR", default_value = "quorate-data")]
    data_dir: PathBuf,

    /// Id of the ensemble server that will use the data (`server_id` or `myid`); without this option, the data is for a
    /// standalone server
    #[arg(long, env = "QUORATE_SERVER_ID", value_name = "ID")]
    server_id: Option<ZooKeeperId>,

    /// Name of the ensemble, as in the configuration of its servers
    #[arg(long, env = "QUORATE_CLUSTER_NAME", value_name = "NAME", requires = "server_id")]
    cluster_name: Option<String>,

    /// Show what would be imported, and write nothing
    #[arg(short = 'n', long)]
    dry_run: bool,

    /// Leave out znodes that exceed Quorate's limits, and everything below them
    #[arg(long)]
    leave_out: bool,

    /// Import even if ZooKeeper's files are incomplete or corrupt
    #[arg(long)]
    force: bool,
}

/// Runs the command and prints its result or error.
pub(crate) async fn run(Command::ImportZookeeper(import): Command, global: Global) -> ExitCode {
    quorate_cli::run_with(global, async |_, printer| import.run(printer)).await
}

impl ImportZookeeper {
    fn run(self, printer: &mut Printer) -> Result<(), Failure> {
        if !self.dry_run && self.data_dir.join(META).exists() {
            return Err(Failure::Other(format!(
                "{} has the data of a server already, and an import starts a new history: use another --data-dir, or \
                 remove this directory",
                self.data_dir.display()
            )));
        }
        let files = Files::find(&self.from, self.log_dir.as_deref())?;
        if !self.dry_run
            && let Some(process) = running_server::find_process(&files)
        {
            return Err(Failure::Other(format!(
                "ZooKeeper still uses {}, as process {process}. Stop ZooKeeper on all hosts first: writes after the \
                 import would be lost. --dry-run works while ZooKeeper runs",
                files.dir.display()
            )));
        }
        let reading = progress_bar("reading {bar:40} {bytes} of {total_bytes}, {eta} left");
        let history = History::read(&files, &reading);
        reading.finish_and_clear();
        let History { mut state, last, read, notes, doubts, .. } = history?;
        if !self.dry_run && !files.logs.last().is_none_or(running_server::is_unchanged) {
            let text = "ZooKeeper has written to its log during the import: stop ZooKeeper first";
            return Err(Failure::Other(text.to_owned()));
        }
        // An established epoch may have no txns. The state still belongs to that epoch, so that a server with the state
        // of an earlier epoch cannot win an election against this one.
        let zxid = last.max(Zxid::new(files.current_epoch, 0));
        if zxid == Zxid::ZERO {
            let text = "this ZooKeeper has no data: start Quorate with an empty directory";
            return Err(Failure::Other(text.to_owned()));
        }

        let lost_ephemerals = state.delete_lost_ephemerals(zxid);
        let refused = conversion::find_refused(&state);
        for path in refused.keys() {
            state.delete(path, zxid);
        }
        let refused: Vec<RefusedZnode> = refused.into_values().collect();
        let bug = |refused: RefusedZnode| Failure::Other(format!("{refused}. This is a bug: please report it"));
        let (tree, orphans) = conversion::build_tree(state, random_u64()?, zxid, now_ms()).map_err(bug)?;
        let summary = Summary {
            read,
            zookeeper_zxid: last,
            notes,
            doubts,
            lost_ephemerals,
            below_refused: orphans.len(),
            refused,
            contents: Contents::of(&tree),
        };
        if self.dry_run {
            summary.print(None, printer)?;
            return self.check(&summary);
        }
        self.check(&summary)?;
        let identity = self.identity()?;
        let promised = zxid.epoch().max(files.accepted_epoch);
        let writing = progress_bar("writing {bytes}, {bytes_per_sec}");
        let written = data_dir::write(&self.data_dir, identity, promised, tree, &writing);
        writing.finish_and_clear();
        written?;
        summary.print(Some((&self.data_dir, identity)), printer)
    }

    /// Fails if data is missing or znodes are refused, unless the options allow that.
    fn check(&self, summary: &Summary) -> Result<(), Failure> {
        if !self.force && !summary.doubts.is_empty() {
            let doubts = summary.doubts.join("; ");
            return Err(Failure::Other(format!(
                "{doubts}. The directory of another server may be complete; --force imports this one"
            )));
        }
        let refused = &summary.refused;
        if self.leave_out || refused.is_empty() {
            return Ok(());
        }
        let shown: Vec<String> =
            refused.iter().take(REFUSED_SHOWN_MAX).map(|refused| format!("\n  {refused}")).collect();
        let more = match refused.len() - shown.len() {
            0 => String::new(),
            more => format!("\n  and {more} more, see --dry-run --output json"),
        };
        Err(Failure::Other(format!(
            "these znodes exceed Quorate's limits; --leave-out imports the others:{}{more}",
            shown.concat()
        )))
    }

    fn identity(&self) -> Result<ServerIdentity, Failure> {
        Ok(match self.server_id {
            Some(server) => {
                ServerIdentity { cluster: config::cluster_id(self.cluster_name.as_deref()), server: server.server() }
            }
            None => ServerIdentity { cluster: ClusterId(random_u64()?), server: ServerId::MIN },
        })
    }
}

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64)
}

/// Shows the progress on standard error, if that is a terminal.
fn progress_bar(template: &str) -> ProgressBar {
    let bar = ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::stderr());
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style);
    }
    bar
}
