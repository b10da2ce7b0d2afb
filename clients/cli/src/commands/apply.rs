//! The command `apply`.

mod directory;
mod output;
mod plan;
mod present;
mod transaction;

use std::path::PathBuf;

use clap::Args;
use quorate_client::{Client, CreateMode};

use self::plan::{Change, Plan};
use self::present::Present;
use self::transaction::Writer;
use super::export_document::ImportedZnode;
use super::import::destination::Destination;
use super::import::rehearsal;
use super::import::source::{self, Source};
use crate::acl_entries::acl_bytes;
use crate::exit::Failure;
use crate::exposure::warn_if_any_open;
use crate::printer::Printer;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate apply config/ --to /app --dry-run    config/db/host is /app/db/host
  quorate apply config/ --to /app --prune
  quorate apply config/ --to /app --prune --dry-run --exit-code
  quorate apply staging.ndjson --to /prod/app --inherit-acl

Only what differs is written, in one transaction. It fails if someone changes
one of those znodes meanwhile. Existing znodes keep their ACLs. In a directory,
the file %data has the data of the directory's own znode, and .git is skipped.";

/// Exit code of a dry run that has found a difference. No failure has it.
const EXIT_DRIFT: u8 = 9;

#[derive(Args, Debug)]
pub struct Apply {
    /// Directory, or file of `quorate export`; `-` is standard input
    source: PathBuf,

    /// Znode that stands for the directory, or for the top of the export; created if missing
    #[arg(long, value_name = "PATH", value_parser = parse_top)]
    to: String,

    /// Delete the configuration that the source lacks. Locks, registrations and the like stay
    #[arg(long)]
    prune: bool,

    /// Show the difference and check that it may be written, without writing it
    #[arg(short = 'n', long)]
    dry_run: bool,

    /// With --dry-run: exit with the code 9 if there is a difference
    #[arg(long, requires = "dry_run")]
    exit_code: bool,

    /// Show the old and new values, which may be secrets
    #[arg(long)]
    show_values: bool,

    /// Use several transactions if one is too small. Others can then see a part of the change
    #[arg(long)]
    allow_steps: bool,

    /// Ignore the ACLs in an export: new znodes get the ACL of their place in a protected subtree
    #[arg(long)]
    inherit_acl: bool,
}

impl Apply {
    pub(crate) fn reads_stdin(&self) -> bool {
        self.source.as_os_str() == "-"
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let is_directory = !self.reads_stdin() && self.source.is_dir();
        let mut wanted = self.read_source(client, is_directory).await?;
        let present = Present::read(client, &self.to).await?;
        let destination = Destination::read(client, &wanted, present.znodes.is_empty()).await?;
        match self.inherit_acl {
            true => destination.inherit(&mut wanted)?,
            false => destination.warn_of_gains(&wanted),
        }
        let new = wanted.iter().filter(|node| !present.znodes.contains_key(&node.path));
        rehearsal::check_znodes(client, &self.source.display().to_string(), new).await?;
        wanted.extend(present.missing_ancestors.iter().cloned().map(plain_znode));
        // A directory without a file for its data lacks that data, as it may lack a znode.
        for node in wanted.iter_mut().filter(|node| is_directory && node.data.is_none()) {
            let data = present.znodes.get(&node.path).and_then(|znode| znode.data.clone());
            node.data = data.filter(|data| data.is_empty() || !self.prune || present.belongs_to_others(&node.path));
        }

        let plan = Plan::new(&wanted, &present, self.prune)?;
        output::warn_of_exposure(&plan, &present, self.dry_run);
        let inherited = plan.changes.iter().filter_map(|change| present.inherited(change.path()));
        let inherited_bytes = inherited.map(acl_bytes).max().unwrap_or(0);
        let writer = Writer { client, is_rehearsal: self.dry_run, inherited_bytes };
        let written = writer.write(&plan.changes, &destination, self.allow_steps).await;
        if !self.dry_run && written.is_ok() {
            let created = plan.changes.iter().filter(|change| matches!(change, Change::Create(_)));
            warn_if_any_open(client, created.map(Change::path)).await;
        }
        let is_shown = self.dry_run || written.is_ok();
        let printed = if is_shown { output::print(&plan, &self, written.is_ok(), printer) } else { Ok(()) };
        // A closed output must not hide a failure or a difference.
        written?;
        if self.exit_code && !plan.changes.is_empty() {
            let message = format!("{} differs from {}", self.to, self.source.display());
            return Err(Failure::Ended { code: EXIT_DRIFT, message: Some(message) });
        }
        printed
    }

    async fn read_source(&self, client: &Client, is_directory: bool) -> Result<Vec<ImportedZnode>, Failure> {
        let reader = if is_directory { directory::read } else { source::read_export };
        let Source { nodes, .. } =
            Source::read(client, &self.source, Some(&self.to), reader).await.map_err(without_value)?;
        source::check_unique(&self.source, &nodes)?;
        let is_content = |node: &ImportedZnode| match is_directory {
            true => node.data.is_some() && !node.path[self.to.trim_end_matches('/').len()..].contains("/.git"),
            false => node.path != self.to || node.data.as_ref().is_some_and(|data| !data.is_empty()),
        };
        if self.prune && !nodes.iter().any(is_content) {
            let (source, advice) = (self.source.display(), "if you want that, use `quorate deleteall`");
            return Err(Failure::Other(format!("{source} is empty, so --prune would delete everything: {advice}")));
        }
        Ok(nodes)
    }
}

/// An empty path is usually an unset variable, and must not stand for the root.
fn parse_top(text: &str) -> Result<String, &'static str> {
    let top = text.strip_suffix('/').filter(|top| top.len() > 1).unwrap_or(text);
    top.starts_with('/').then(|| top.to_owned()).ok_or("a path begins with `/`")
}

/// The parser of JSON quotes a value of the wrong type.
fn without_value(failure: Failure) -> Failure {
    let Failure::Other(text) = &failure else { return failure };
    let parts = text.split_once("invalid type").zip(text.rsplit_once(", expected"));
    parts.map(|((place, _), (_, wanted))| format!("{place}expected{wanted}")).map_or(failure, Failure::Other)
}

fn plain_znode(path: String) -> ImportedZnode {
    ImportedZnode { path, data: None, mode: CreateMode::Persistent, acl: None, line: None }
}
