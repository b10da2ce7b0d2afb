//! `quorate recover`: gives the data directory of a stopped server the newest state that can be read, as that of a
//! standalone server. The next start assigns such data to any server: see `Ownership`.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_cli::{Failure, Printer, print_message, rfc3339};
use quorate_runtime::durable::Fork;
use quorate_server::config::set_aside_command;
use quorate_storage::{Completeness, ReadOnlyLog, RealDisk, Replacement, Salt, SnapshotHeader, layout};
use quorate_types::{ClusterId, IncarnationId, Zxid};
use serde::Serialize;

use super::SnapshotDocument;
use super::point_in_time::PointInTimeState;
use crate::{logs, random_u64};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorate recover /var/lib/quorate --dry-run    show what would change
  quorate recover /var/lib/quorate

For a server that cannot start with its data, or cannot get a quorum any more:
the log or the meta record is corrupt, the other servers are lost for good, or
the configuration has another server_id or cluster_name.

The directory gets the newest state that can be read, with all sessions, as that
of a standalone server. The next start assigns it to the configured server, alone
or in an ensemble, whose other servers copy the data.

If the server belonged to an ensemble:
  1. Stop all its servers. Those that run could go on without this one.
  2. Run --dry-run on each host. If `founding` differs, some disks are from
     another installation: `written` helps you to tell which. Leave those out.
  3. Compare the zxids of the others. The highest one has every acknowledged
     write, if a majority of the servers is left.
  4. Recover that directory only, and run `quorate set-aside` on the other hosts.

The old data is moved to before-recovery-* in the same directory, and nothing
deletes it. If the command is interrupted, run it again.";

#[derive(Args, Debug)]
pub(crate) struct Recover {
    /// Data directory of a stopped server
    data_dir: PathBuf,

    /// Show what would change, and change nothing
    #[arg(short = 'n', long)]
    dry_run: bool,

    /// Recover without confirmation
    #[arg(short, long)]
    yes: bool,
}

/// What the command finds in the directory, and what it changes.
#[derive(Serialize)]
struct RecoveryDocument<'a> {
    data_dir: &'a str,
    /// Servers of the ensemble, according to the data.
    members: Vec<u8>,
    /// Zxids can be compared only within one incarnation. Null for data without one.
    founding_id: Option<String>,
    /// Tells the histories of disks without an incarnation id apart.
    timeline_id: Option<String>,
    /// The time of the last txn.
    written: String,
    /// The server had lost data, and was copying it from another one.
    incomplete: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    damage: Option<String>,
    /// The last record that is lost because of the damage.
    #[serde(skip_serializing_if = "Option::is_none")]
    lost_to: Option<String>,
    #[serde(flatten)]
    state: SnapshotDocument<'a>,
    /// Where the old data is, or would be.
    old_data: String,
    recovered: bool,
}

impl Recover {
    pub(super) fn run(self, printer: &mut Printer) -> Result<(), Failure> {
        let dir = &self.data_dir;
        let failed = |error: &dyn std::fmt::Display| Failure::Other(format!("{}: {error}", dir.display()));
        // Read before the lock, which creates a file: the path may be wrong.
        let mut parts = logs::open_newest(dir)?;
        let locked = match self.dry_run {
            true => None,
            false => {
                let disk = RealDisk::open_offline(dir).map_err(|error| failed(&error))?;
                let locked = Replacement::lock(disk).map_err(|error| failed(&error))?;
                // A server may have written until now.
                parts = logs::open_newest(dir)?;
                Some(locked)
            }
        };
        let damage = parts.iter().find_map(ReadOnlyLog::damage).cloned();
        let log = parts.pop().ok_or_else(|| failed(&"there is no log"))?;
        let greatest = log.greatest_zxid().map_err(|error| failed(&error))?;
        let Some(newest) = PointInTimeState::newest(dir, &log)? else {
            return Err(failed(&format_args!(
                "no snapshot can be read from which the log continues. Run {}, and start the server. Unless other \
                 servers have the data, restore a backup with `quorate restore FILE --force-cluster`: the writes \
                 after that backup are lost",
                set_aside_command(dir)
            )));
        };
        let (verified, tree) = newest.into_parts();
        let zxid = verified.header.position.zxid;
        if zxid == Zxid::ZERO {
            return Err(failed(&format_args!(
                "this server has no data that can be read: start it after {}",
                set_aside_command(dir)
            )));
        }
        let configs = logs::configs_of(&verified.header)?;
        let name = dir.display().to_string();
        let mut document = RecoveryDocument {
            data_dir: &name,
            members: configs.servers().keys().map(|server| server.0).collect(),
            founding_id: configs.incarnation_id().map(|id| id.to_string()),
            timeline_id: tree.timeline().map(|timeline| timeline.id.to_string()),
            written: rfc3339(tree.last_time_ms()),
            incomplete: log.meta().completeness != Completeness::Complete,
            damage: damage.map(|damage| damage.to_string()),
            lost_to: (log.damage().is_some() && greatest > zxid).then(|| greatest.to_string()),
            state: SnapshotDocument::without_file(&verified),
            old_data: dir.join(layout::replaced_dir(log.meta().generation)).display().to_string(),
            recovered: false,
        };
        let Some(locked) = locked else { return document.print(printer) };
        if !self.yes {
            print_message(format_args!("{}", document.lines().join("\n")));
        }
        quorate_cli::confirm(
            "replacing the data of this server with the state above, for a standalone server",
            self.yes,
        )?;
        let promised = log.meta().accepted_epoch.max(greatest.epoch());
        drop(log);
        let SnapshotHeader { position, epochs, .. } = verified.header;
        let fork = Fork { tree, position, epochs, lineage: configs.lineage().clone(), promised };
        write(fork, locked, dir)?;
        document.recovered = true;
        document.print(printer)
    }
}

impl RecoveryDocument<'_> {
    fn print(&self, printer: &mut Printer) -> Result<(), Failure> {
        if printer.is_json() {
            return printer.json(self);
        }
        self.lines().iter().try_for_each(|line| printer.line(line))
    }

    fn lines(&self) -> Vec<String> {
        let members: Vec<String> = self.members.iter().map(u8::to_string).collect();
        let mut lines = vec![format!("data     {}", self.data_dir), format!("members  {}", members.join(", "))];
        let founding = self.founding_id.as_deref().unwrap_or("unknown");
        let timeline = self.timeline_id.as_deref().unwrap_or("unknown");
        lines.push(format!("founding {founding}, timeline {timeline}"));
        lines.push(format!("written  {}", self.written));
        if self.incomplete {
            lines.push("warning  this server had lost data before: it may lack acknowledged writes".to_owned());
        }
        if let Some(damage) = &self.damage {
            let mut line = format!("damage   {damage}");
            if let Some(lost_to) = &self.lost_to {
                let _ = write!(line, "; lost: the records after {} up to {lost_to}", self.state.zxid);
            }
            lines.push(line);
        }
        lines.extend(self.state.lines());
        lines.push(match self.recovered {
            true => format!("old data moved to {}", self.old_data),
            false => format!("old data would move to {}", self.old_data),
        });
        if self.members.len() > 1 {
            lines.push(format!("writes after {} that only other servers have are not in this state", self.state.zxid));
            let advice = match self.recovered {
                true => {
                    "run `quorate set-aside DATA_DIR` on the other hosts, and start all servers: they copy this state"
                }
                false => {
                    "stop all members first, and recover only the directory with the highest zxid of the right founding"
                }
            };
            lines.push(advice.to_owned());
        }
        lines
    }
}

fn write(fork: Fork, locked: Replacement<RealDisk>, dir: &Path) -> Result<(), Failure> {
    let cluster_id = ClusterId(random_u64()?);
    let incarnation_id = IncarnationId(random_u64()?);
    let salt = Salt(random_u64()?);
    let progress = ProgressBar::with_draw_target(Some(0), ProgressDrawTarget::stderr());
    progress
        .set_style(ProgressStyle::with_template("writing {bytes}, {bytes_per_sec}").expect("the template is valid"));
    let written = fork.write(locked, cluster_id, incarnation_id, salt, |bytes| progress.inc(bytes as u64));
    progress.finish_and_clear();
    written.map_err(|error| Failure::Other(format!("{}: {error}", dir.display())))
}
