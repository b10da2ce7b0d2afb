//! The command `apply`.

mod archive;
mod directory;
mod exclusions;
mod git_settings;
pub(super) mod output;
mod patterns;
pub(super) mod plan;
pub(super) mod present;
mod shell_paths;
pub(super) mod transaction;
mod version_check;
mod wanted;

use std::path::PathBuf;

use clap::Args;
use quorate_client::{Client, Error, Reason};
use serde_json::json;

use self::plan::{Change, Plan};
use self::present::Present;
use self::transaction::{Outcome, Writer};
use self::version_check::{HotZnodes, VersionCheck};
use self::wanted::Wanted;
use super::export_document::ImportedZnode;
use super::import::destination::Destination;
use super::import::rehearsal;
use crate::acl_rewrite::print_list;
use crate::exit::Failure;
use crate::exposure::warn_if_any_open;
use crate::printer::Printer;
use crate::report::print_message;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate apply config/ --to /app --exclude '.*' --dry-run
  git archive HEAD:config | quorate apply - --to /app --exclude '.*' --prune
  quorate apply staging.ndjson --to /prod/app --inherit-acl

Only what differs is written, in one transaction. It fails if someone changes
one of those znodes meanwhile. Existing znodes keep their ACLs. The file
config/db/host is /app/db/host, and config/db/%data has the data of /app/db.";

/// How often a run starts over after a conflict before it fails. In each round of simultaneous runs, at least one
/// commits, so this many runs can start at once and all finish.
const ATTEMPTS_MAX: usize = 20;

/// Exit code of a dry run that has found a difference. No failure has it.
const EXIT_DRIFT: u8 = 9;

#[derive(Args, Debug)]
pub struct Apply {
    /// Directory, tar archive of one, or file of `quorate export`; `-` is standard input
    source: PathBuf,

    /// Znode that stands for the source; created if missing [default for an export: its own root]
    #[arg(long, value_name = "PATH", value_parser = parse_root)]
    to: Option<String>,

    /// Neither write nor prune what matches this pattern, written as in .gitignore; can be repeated
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<String>,

    /// Exclude what git ignores in the directory's checkout. This is the default for a directory
    #[arg(long, overrides_with = "no_gitignore")]
    gitignore: bool,

    /// Also apply the files that git ignores, such as generated ones
    #[arg(long, overrides_with = "gitignore")]
    no_gitignore: bool,

    /// Delete the configuration that the source lacks. Locks, registrations and the like stay
    #[arg(long)]
    prune: bool,

    /// Show the difference and check that it may be written, without writing it
    #[arg(short = 'n', long)]
    dry_run: bool,

    /// With --dry-run: exit with the code 9 if there is a difference, even one that you may not write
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
        let mut wanted = Wanted::read(client, &self).await?;
        let mut present = Present::read(client, &wanted.root).await?;
        let destination = Destination::read(client, &wanted.nodes, present.znodes.is_empty()).await?;
        match self.inherit_acl {
            true => destination.inherit(&mut wanted.nodes)?,
            false => destination.warn_of_gains(&wanted.nodes),
        }
        let new = wanted.nodes.iter().filter(|node| !present.znodes.contains_key(&node.path));
        rehearsal::check_znodes(client, &self.source.display().to_string(), new).await?;
        if !wanted.has_files {
            output::warn_of_missing_ancestors(&present);
        }

        // A closed output must not hide a failure or a difference, so its error comes last.
        let mut printed = Ok(());
        let mut made = 0;
        let mut hot_znodes = HotZnodes::default();
        for _ in 0..ATTEMPTS_MAX {
            let checked = wanted.nodes.iter().try_for_each(|node| plan::check_place(node, &present));
            checked.map_err(|failure| after(made, failure))?;
            let plan = Plan::new(&wanted, &present, self.prune);
            let written = self.write(client, &plan, &present, &destination, &hot_znodes).await;
            if self.dry_run {
                output::warn_of_exposure(&plan, &present, true);
                printed = self.print(&plan, &wanted, written.is_ok(), printer);
                match written {
                    // A monitor that only compares needs no right to write.
                    Err(Failure::Apply { error, .. }) if self.exit_code && error.reason() == Reason::NoAuth => {
                        print_message(format_args!("warning: you may not write the difference: {}", error.message()));
                    }
                    Err(failure) => return Err(failure),
                    Ok(_) => {}
                }
                let message = Some(format!("{} differs from {}", wanted.root, self.source.display()));
                let is_drift = self.exit_code && !plan.changes.is_empty();
                return if is_drift { Err(Failure::Ended { code: EXIT_DRIFT, message }) } else { printed };
            }
            let outcome = written.map_err(|failure| after(made, failure))?;
            if outcome != Outcome::Conflict {
                printed = printed.and(self.report(client, &plan, &wanted, &present, made > 0, printer).await);
                made += plan.changes.len() as u64;
            }
            // A run that has created the root of the subtree cannot have missed another one, whose create would have
            // failed.
            let has_created_root = present.znodes.is_empty() && outcome != Outcome::Conflict;
            if outcome == Outcome::Done || has_created_root {
                return printed;
            }
            // The version check cannot see every write. So each run reads its result, and writes again if the subtree
            // differed from the source even at its own commit. Later changes by others are left alone.
            let now = Present::read(client, &wanted.root).await.map_err(|error| Failure::Apply { made, error })?;
            let next = Plan::new(&wanted, &now, self.prune);
            if let Outcome::Committed(zxid) = outcome
                && !next.changes.iter().any(|it| it.was_due_at(zxid, &present, &now))
            {
                return printed;
            }
            hot_znodes.record(&wanted, [&plan, &next], [&present, &now]);
            present = now;
        }
        Err(Failure::Apply { made, error: Error::new(Reason::BadVersion, "others keep changing the subtree") })
    }

    async fn write(
        &self,
        client: &Client,
        plan: &Plan<'_>,
        present: &Present,
        destination: &Destination<'_>,
        hot_znodes: &HotZnodes,
    ) -> Result<Outcome, Failure> {
        let version_check = if self.dry_run {
            VersionCheck::default()
        } else {
            VersionCheck::new(client, plan, present, hot_znodes).await?
        };
        let inherited_bytes = plan.inherited_bytes(present);
        let writer =
            Writer { client, is_rehearsal: self.dry_run, inherited_bytes, version_check: Some(&version_check) };
        writer.write(&plan.changes, destination, self.allow_steps).await
    }

    /// Shows what was written. Standard output has only one plan, since it may be a JSON document.
    async fn report(
        &self,
        client: &Client,
        plan: &Plan<'_>,
        wanted: &Wanted,
        present: &Present,
        is_repeated: bool,
        printer: &mut Printer,
    ) -> Result<(), Failure> {
        output::warn_of_exposure(plan, present, false);
        let created = plan.changes.iter().filter(|change| matches!(change, Change::Create(_)));
        warn_if_any_open(client, created.map(Change::path)).await;
        if !is_repeated {
            return self.print(plan, wanted, true, printer);
        }
        let paths = plan.changes.iter().map(|change| change.path().to_owned()).collect();
        print_list("these had changed meanwhile, so a further transaction has made them equal to the source", &paths);
        Ok(())
    }

    fn print(&self, plan: &Plan<'_>, wanted: &Wanted, is_accepted: bool, printer: &mut Printer) -> Result<(), Failure> {
        let printed = if printer.is_json() {
            let mut document = output::to_document(plan, self.show_values, self.dry_run);
            if let Some(change) = &wanted.tenant_change {
                document["tenant_change"] = json!(change);
            }
            printer.json(&document)
        } else {
            output::print_lines(plan, self.show_values, printer)
        };
        // This comes after the lines, so that a long plan does not push it off the screen.
        if let Some(change) = &wanted.tenant_change {
            change.warn();
        }
        if is_accepted && printed.is_ok() && !printer.is_json() {
            output::print_summary(plan, self.dry_run);
        }
        printed
    }
}

/// Counts the changes of earlier attempts in a failure.
fn after(earlier: u64, failure: Failure) -> Failure {
    match failure {
        Failure::Apply { made, error } => Failure::Apply { made: earlier + made, error },
        Failure::Client(error) if earlier > 0 => Failure::Apply { made: earlier, error },
        other => other,
    }
}

/// An empty path is usually an unset variable, and must not stand for `/`.
pub(super) fn parse_root(text: &str) -> Result<String, &'static str> {
    let root = text.strip_suffix('/').filter(|root| root.len() > 1).unwrap_or(text);
    root.starts_with('/').then(|| root.to_owned()).ok_or("a path begins with `/`")
}

fn plain_znode(path: String) -> ImportedZnode {
    ImportedZnode { path, has_default_acl: true, ..ImportedZnode::default() }
}
