//! `OfflineSource`: the backup or the data directory from which `quorate export` and `quorate undo` read, instead of a
//! server. Nothing is written until the whole source is verified. The znodes take the conversions of a server's reply,
//! so they are what a super user would have got.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use quorate_cli::{
    Export, Failure, Global, OfflineState, Past, Undo, Znodes, escape_line, print_message, report, with_exit_codes,
};
use quorate_client::{Error, Reason};
use quorate_tree::{Tree, ViewId, WalkItem};
use quorate_types::{Path, TenantName, TreeNode};

use super::inspect;
use super::point_in_time::{PointInTimeState, ReplayLimit};
use super::snapshot_verifier::VerifiedSnapshot;

const EXPORT_EXAMPLES: &str = "\
Without a server:
  quorate export /app --backup all.snapshot > saved.ndjson
  quorate export /app --log ./quorate-data --before 0x100000010 > then.ndjson";

const UNDO_EXAMPLES: &str = "\
For a state that the servers no longer have:
  quorate undo /app --log ./quorate-data --before 0x100000010 --tenant shop
  quorate undo /app --backup monday.snapshot";

/// Enough to recognize a txn, which can have thousands of changes.
const LINE_CHARACTERS_MAX: usize = 200;

/// The options that this program adds to `export` and `undo`.
#[derive(Args, Debug)]
#[command(next_help_heading = "From files instead of a server")]
pub(crate) struct OfflineSource {
    /// Backup to read; `-` for standard input
    #[arg(long, value_name = "FILE")]
    backup: Option<PathBuf>,

    /// Data directory of a server, or a copy, whose log is replayed on top of the backup or of its own snapshots
    #[arg(long, value_name = "DIR")]
    log: Option<PathBuf>,
}

impl OfflineSource {
    pub(crate) fn add_to_export(export: clap::Command) -> clap::Command {
        OfflineSource::add_to(export, EXPORT_EXAMPLES)
    }

    pub(crate) fn add_to_undo(undo: clap::Command) -> clap::Command {
        OfflineSource::add_to(undo, UNDO_EXAMPLES)
    }

    /// Adds the options to the definition of a command, which keeps its description.
    fn add_to(command: clap::Command, examples: &str) -> clap::Command {
        let about = command.get_about().cloned().unwrap_or_default();
        let examples = format!("{}\n\n{examples}", command.get_after_help().cloned().unwrap_or_default());
        OfflineSource::augment_args(command)
            .about(about)
            .after_long_help(with_exit_codes(&examples))
            .after_help(examples)
    }

    pub(crate) fn is_requested(&self) -> bool {
        self.backup.is_some() || self.log.is_some()
    }

    pub(crate) async fn export(self, export: Export, global: Global) -> ExitCode {
        if global.consistency.is_some() {
            return report(&Failure::Usage("--consistency is not for --backup or --log".to_owned()), global.output);
        }
        let tenant = global.tenant();
        let global = Global { password_file: None, ..global };
        quorate_cli::run_with(global, async |client, printer| {
            self.with_state(export.past(), tenant.as_deref(), async |state| {
                export.run_offline(state, client, printer).await
            })
            .await
        })
        .await
    }

    pub(crate) async fn undo(self, undo: Undo, global: Global) -> ExitCode {
        quorate_cli::run_with(global, async |client, printer| {
            if undo.chooses_transactions() {
                let advice = "run them without --log and --backup, and the servers read their own logs";
                return Err(Failure::Usage(format!("--only and --author need the history of the servers: {advice}")));
            }
            if self.log.is_some() && undo.past().point().is_none() {
                let advice = "`quorate log dump DIR --path PATH` shows the zxids";
                return Err(Failure::Usage(format!("--log needs --before or --at: {advice}")));
            }
            // The znodes have to come from the tenant that they go to, also if only the token names it.
            let caller = client.caller().await?;
            self.with_state(undo.past(), caller.tenant(), async |state| undo.run_offline(state, client, printer).await)
                .await
        })
        .await
    }

    /// Reads the state, and runs a command with the znodes of `tenant`, or with the whole tree.
    async fn with_state(
        &self,
        past: Past,
        tenant: Option<&str>,
        command: impl AsyncFnOnce(OfflineState<'_>) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let name = tenant.map(TenantName::new).transpose();
        let name = name.map_err(|error| Failure::Usage(error.to_string()))?;
        let (VerifiedSnapshot { header, .. }, mut tree) = self.read(past)?;
        let view = tree.open_view();
        let subtree = |top: &str| subtree(&tree, view, name.as_ref(), top);
        let zxid = header.position.zxid.0;
        command(OfflineState { zxid, cluster_id: header.cluster_id.0, tenant, subtree: &subtree }).await
    }

    fn read(&self, past: Past) -> Result<(VerifiedSnapshot, Tree), Failure> {
        let Some(dir) = &self.log else {
            if past.point().is_some() {
                return Err(Failure::Usage(
                    "a backup has only one state: --before and --at also need --log".to_owned(),
                ));
            }
            return inspect::read(self.backup.as_ref().expect("a source is requested"));
        };
        let until = ReplayLimit::from(past);
        let state = PointInTimeState::rebuild(self.backup.as_deref(), dir, &until)?;
        for line in state.summary.lines() {
            let rest = if line.chars().count() > LINE_CHARACTERS_MAX { "..." } else { "" };
            print_message(format_args!("{}{rest}", escape_line(&format!("{line:.LINE_CHARACTERS_MAX$}"))));
        }
        if until.is_after_log(&state) {
            let advice = "name an earlier time, or a zxid that `quorate log dump` shows";
            return Err(Failure::Other(format!("{}: the log ends before that time; {advice}", dir.display())));
        }
        Ok(state.into_parts())
    }
}

/// The znodes at and below `top`, with the paths that they have for the callers of `tenant`.
fn subtree<'a>(
    tree: &'a Tree,
    view: ViewId,
    tenant: Option<&'a TenantName>,
    top: &str,
) -> Result<Option<Znodes<'a>>, Error> {
    let in_tree =
        Path::new_long(top).and_then(|top| tenant.iter().try_fold(top, |top, tenant| top.within(tenant.root())));
    let in_tree =
        in_tree.map_err(|error| Error::new(Reason::InvalidPath, format!("`{top}` is not a path: {error}")))?;
    let Some(mut walk) = tree.walk(view, in_tree.as_str()) else { return Ok(None) };
    let znodes = std::iter::from_fn(move || tree.walk_next(&mut walk)).map(move |item| {
        let WalkItem { path, stat, data, acl, kind, creations: _ } = item;
        let path = tenant.map_or(path.as_str(), |tenant| tenant.leave(&path)).to_owned();
        quorate_grpc::tree_node(TreeNode { path, stat, data, acl, kind }, true, true).into()
    });
    Ok(Some(Box::new(znodes)))
}
