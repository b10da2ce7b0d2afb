//! `OfflineExport`: `quorate export` from a backup or a data directory. Nothing is written until the whole source is
//! verified. The znodes take the conversions of a server's reply, so the result is what a super user would have got.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use quorate_cli::{Export, Failure, Global, Printer, escape_line, print_message, report, with_exit_codes};
use quorate_client::{Client, Error, Reason};
use quorate_tree::{Tree, WalkItem};
use quorate_types::{Path, TenantName, TreeNode};

use super::inspect;
use super::point_in_time::{PointInTimeState, ReplayLimit};
use super::snapshot_verifier::VerifiedSnapshot;

const EXAMPLES: &str = "\
Without a server, for example to undo a mistake:
  quorate export /app --backup all.snapshot | quorate apply - --to /app -n
  quorate export /app --log ./quorate-data --before 0x100000010 > then.ndjson";

/// Enough to recognize a txn, which can have thousands of changes.
const LINE_CHARACTERS_MAX: usize = 200;

/// The options that this program adds to `export`.
#[derive(Args, Debug)]
#[command(next_help_heading = "Without a server")]
pub(crate) struct OfflineExport {
    /// Backup to read; `-` for standard input
    #[arg(long, value_name = "FILE")]
    backup: Option<PathBuf>,

    /// Data directory of a server, or a copy, whose log is replayed on top of the backup or of its own snapshots
    #[arg(long, value_name = "DIR")]
    log: Option<PathBuf>,

    #[command(flatten)]
    until: ReplayLimit,
}

impl OfflineExport {
    /// Adds the options to the definition of `export`, which keeps its description.
    pub(crate) fn add_to(export: clap::Command) -> clap::Command {
        let about = export.get_about().cloned().unwrap_or_default();
        let examples = format!("{}\n\n{EXAMPLES}", export.get_after_help().cloned().unwrap_or_default());
        OfflineExport::augment_args(export)
            .about(about)
            .after_long_help(with_exit_codes(&examples))
            .after_help(examples)
    }

    pub(crate) fn is_requested(&self) -> bool {
        self.backup.is_some() || self.log.is_some()
    }

    pub(crate) async fn run(self, export: Export, global: Global) -> ExitCode {
        if global.consistency.is_some() {
            return report(&Failure::Usage("--consistency is not for --backup or --log".to_owned()), global.output);
        }
        let tenant = global.tenant();
        let global = Global { password_file: None, ..global };
        quorate_cli::run_with(global, async |client, printer| self.write(&export, tenant, client, printer).await).await
    }

    async fn write(
        &self,
        export: &Export,
        tenant: Option<String>,
        client: &Client,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        let tenant = tenant.as_deref().map(TenantName::new).transpose();
        let tenant = tenant.map_err(|error| Failure::Usage(error.to_string()))?;
        let in_state = |path: &str| {
            let full = Path::new_long(client.outside_chroot(path).1);
            let full = full.and_then(|full| tenant.iter().try_fold(full, |full, tenant| full.within(tenant.root())));
            full.map_err(|error| Failure::Usage(format!("`{path}` is not a path: {error}")))
        };
        let (root, top) = (in_state("/")?, in_state(export.path())?);

        let (VerifiedSnapshot { header, .. }, mut tree) = self.read()?;
        let zxid = header.position.zxid;
        let view = tree.open_view();
        let Some(mut walk) = tree.walk(view, top.as_str()) else {
            return Err(Error::new(Reason::NoNode, format!("{top} does not exist in the state at {zxid}")).into());
        };
        let nodes = std::iter::from_fn(|| tree.walk_next(&mut walk)).map(|item| {
            let WalkItem { path, stat, data, acl, kind, creations: _ } = item;
            let path = format!("/{}", path[root.as_str().len()..].trim_start_matches('/'));
            quorate_grpc::tree_node(TreeNode { path, stat, data, acl, kind }, true, true).into()
        });
        export.run_offline(zxid.0, header.cluster_id.0, nodes, client, printer).await
    }

    fn read(&self) -> Result<(VerifiedSnapshot, Tree), Failure> {
        let Some(dir) = &self.log else { return inspect::read(self.backup.as_ref().expect("a source is requested")) };
        let state = PointInTimeState::rebuild(self.backup.as_deref(), dir, &self.until)?;
        for line in state.summary.lines() {
            let rest = if line.chars().count() > LINE_CHARACTERS_MAX { "..." } else { "" };
            print_message(format_args!("{}{rest}", escape_line(&format!("{line:.LINE_CHARACTERS_MAX$}"))));
        }
        if self.until.is_after_log(&state) {
            let advice = "for its newest state, omit --to-time";
            return Err(Failure::Other(format!("{}: the log ends before that time; {advice}", dir.display())));
        }
        Ok(state.into_parts())
    }
}
