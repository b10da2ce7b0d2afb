//! The command `import`.

pub(super) mod counters;
mod deferred_parents;
pub(super) mod destination;
mod leftovers;
pub(super) mod rehearsal;
mod results;
pub(crate) mod source;
pub(super) mod tenant_change;
mod throwaway_password;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::future;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use futures_util::{StreamExt as _, stream};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_client::{Acl, Client, Error, Reason, Stat};

use self::deferred_parents::{Importer, finish_heir, heirs};
use self::destination::Destination;
use self::results::{Attempt, Counts, FailedImportDocument, Outcome, Results, describe, describe_failure};
use self::source::Source;
use crate::commands::export_document::ImportedZnode;
use crate::concurrent_requests::{IN_FLIGHT_MAX, send_until_failure};
use crate::exit::Failure;
use crate::exposure::warn_if_any_open;
use crate::printer::Printer;
use crate::report::print_message;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate import app.ndjson --dry-run
  quorate import app.ndjson
  quorate import app.ndjson --to /restored       /app/x becomes /restored/x
  quorate import app.ndjson --to /old/app        /app/x becomes /old/app/x
  quorate import app.ndjson --existing overwrite
  quorate import app.ndjson --to /prod/app --inherit-acl
  quorate export --server old:7181 | quorate import - --server new:7181

The whole file is checked before any znode is created. Ephemeral znodes are left
out, since their sessions cannot be imported. A parent with an ACL also grants
you everything until all znodes exist. After an interrupted import, rerun the
command as the same caller with --existing skip, or without a change if it has
--existing overwrite. This creates the missing znodes, and sets the final ACLs.";

#[derive(Args, Debug)]
pub struct Import {
    /// File of `quorate export`; `-` is standard input
    file: PathBuf,

    /// New path of the exported znode itself [default: the exported path]
    #[arg(long, value_name = "PATH")]
    to: Option<String>,

    /// Action for znodes that exist
    #[arg(long, value_enum, default_value_t = Existing::Fail)]
    existing: Existing,

    /// Ignore the ACLs in the file: new znodes get the ACL of their place in a protected subtree
    #[arg(long)]
    inherit_acl: bool,

    /// Check the file and count the changes, without making them
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
enum Existing {
    /// Stop with an error
    Fail,
    /// Keep the existing znode
    Skip,
    /// Replace its data
    Overwrite,
}

impl Import {
    pub(crate) fn reads_stdin(&self) -> bool {
        self.file.as_os_str() == "-"
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let Source { top, mut nodes, ephemeral, tenant_change, is_partial: _ } =
            Source::read(client, &self.file, self.to.as_deref(), source::read_export).await?;
        if let Some(change) = tenant_change {
            change.warn();
        }
        if self.existing == Existing::Fail {
            source::check_unique(&self.file, &nodes)?;
        }
        rehearsal::check_znodes(client, &self.file.display().to_string(), nodes.iter()).await?;
        check_parents(client, &nodes).await?;
        let destination = Destination::read(client, &nodes, self.existing == Existing::Fail).await?;
        match self.inherit_acl {
            true => destination.inherit(&mut nodes)?,
            false => destination.warn_of_gains(&nodes),
        }
        let importer = &Importer::new(client, &nodes, self.existing).await?;
        self.check_protection(client, &nodes).await?;
        let mut counts = Counts { ephemeral, dry_run: self.dry_run, ..Counts::default() };
        if self.dry_run {
            counts = self.count_dry_run(importer, &top, &nodes, counts).await?;
        } else {
            let progress = progress_bar(nodes.len());
            let mut results = Results { counts, ..Results::default() };
            let first = nodes.first().map(|node| node.path.clone());
            if let Some(password) = &importer.password {
                password.save();
            }
            self.create_all(importer, nodes, &mut results, &progress).await;
            let has_finished_earlier = results.error.is_none() && !importer.leftovers.unfinished.is_empty();
            if let Some(password) = &importer.password
                && (password.is_new || has_finished_earlier)
                && results.leaves_nothing_unfinished()
            {
                password.discard();
            }
            progress.finish_and_clear();
            warn_if_any_open(client, first.as_deref().into_iter()).await;
            if let Some(error) = results.first_error() {
                if printer.is_json() {
                    // If standard output is closed, the error of the import is still reported.
                    let _ = printer.json(&FailedImportDocument::new(&results));
                } else {
                    print_message(describe_failure(&results, self.existing == Existing::Overwrite));
                    let existing = if error.reason() == Reason::NodeExists { error.path() } else { None };
                    if let Some(advice) = existing.and_then(|path| self.advise_target(&top, path)) {
                        print_message(advice);
                    }
                }
                return Err(error.clone().into());
            }
            counts = results.counts;
        }
        if printer.is_json() {
            return printer.json(&counts);
        }
        print_message(describe(&counts));
        Ok(())
    }

    /// A znode that exists keeps its ACL. If the file protects it, the private values would go into open znodes.
    async fn check_protection(&self, client: &Client, nodes: &[ImportedZnode]) -> Result<(), Failure> {
        let may_exist = |node: &&ImportedZnode| self.existing != Existing::Fail || node.path == "/";
        for top in nodes.iter().filter(may_exist).filter(|node| node.acl.as_ref().is_some_and(Acl::is_for_subtree)) {
            let is_protected = match client.acl(&top.path).await {
                Err(error) if matches!(error.reason(), Reason::NoNode | Reason::NoAuth) => continue,
                found => found?.acl.is_for_subtree(),
            };
            if !is_protected {
                return Err(destination::unprotected(&top.path));
            }
        }
        Ok(())
    }

    /// Returns advice if the import fails because the path of `--to` exists. `--to` is the new path of the top znode,
    /// not that of its parent.
    fn advise_target(&self, top: &str, existing: &str) -> Option<String> {
        let to = self.to.as_deref()?.trim_end_matches('/');
        let name = top.rsplit('/').next().filter(|name| !name.is_empty())?;
        (existing == to).then(|| format!("to import {top} below {to}, use --to {to}/{name}"))
    }

    /// Counts the changes of a dry run.
    async fn count_dry_run(
        &self,
        importer: &Importer,
        top: &str,
        nodes: &[ImportedZnode],
        mut counts: Counts,
    ) -> Result<Counts, Failure> {
        let lookups = nodes.iter().map(|node| importer.client.exists(&node.path).send());
        let mut replies = stream::iter(lookups).buffered(IN_FLIGHT_MAX).zip(stream::iter(nodes));
        while let Some((reply, node)) = replies.next().await {
            if importer.leftovers.handed_over.contains(&node.path) {
                counts.count(Outcome::Skipped);
                continue;
            }
            let existing = reply?.stat;
            let outcome = self.predict(node, existing.as_ref()).inspect_err(|_| {
                if let Some(advice) = self.advise_target(top, &node.path) {
                    print_message(advice);
                }
            })?;
            let is_resumed = importer.leftovers.unfinished.contains_key(&node.path);
            counts.count(if is_resumed { Outcome::Resumed } else { outcome });
        }
        Ok(counts)
    }

    /// Returns the result that [`Import::create`] would have, except [`Outcome::Resumed`].
    fn predict(&self, node: &ImportedZnode, existing: Option<&Stat>) -> Result<Outcome, Error> {
        let Some(stat) = existing else { return Ok(Outcome::Created) };
        let is_root = node.path == "/";
        match self.existing {
            _ if is_root && node.data.is_none() => Ok(Outcome::Skipped),
            // The root always exists, so only its data can be in the way.
            _ if is_root && stat.data_length == 0 => Ok(Outcome::Overwritten),
            Existing::Overwrite => Ok(Outcome::Overwritten),
            Existing::Skip => Ok(Outcome::Skipped),
            // Every export of `/` has the root, usually with empty data, which need not replace anything.
            Existing::Fail if is_root && node.data.as_ref().is_some_and(|data| data.is_empty()) => Ok(Outcome::Skipped),
            Existing::Fail if is_root => Err(Error::new(Reason::NodeExists, "the root already has data")),
            Existing::Fail => Err(Error::new(Reason::NodeExists, format!("{} exists already", node.path))),
        }
    }

    /// Creates all znodes. Parents with an ACL get that ACL last: see [`deferred_parents`].
    async fn create_all(
        &self,
        importer: &Importer,
        nodes: Vec<ImportedZnode>,
        results: &mut Results,
        progress: &ProgressBar,
    ) {
        let heirs = heirs(&nodes);
        self.create_in_order(importer, nodes, results, progress).await;
        if results.error.is_some() {
            // The final ACLs could keep a repeated import from creating the rest.
            return;
        }
        let unfinished = std::mem::take(&mut results.unfinished).into_iter();
        let mut unfinished: BTreeMap<_, _> = unfinished.map(|parent| (parent.path.clone(), parent)).collect();
        let heirs = heirs.iter().filter_map(|(ancestor, heir)| Some((unfinished.get(ancestor)?, heir)));
        let sets = heirs.map(|(ancestor, heir)| async move {
            Some((ancestor.path.clone(), finish_heir(&importer.client, ancestor, heir).await.err()?))
        });
        let errors = stream::iter(sets).buffered(IN_FLIGHT_MAX).filter_map(future::ready);
        let errors: BTreeMap<_, _> = errors.collect().await;
        // These stay unfinished, so that a repeated import looks at their heirs again.
        unfinished.retain(|path, _| !errors.contains_key(path));
        results.unprotected.extend(errors);
        let sets = unfinished.into_values().map(|parent| async move {
            let error = importer.finish(&parent).await.err()?;
            Some((parent.path, error))
        });
        let errors: Vec<_> = stream::iter(sets).buffered(IN_FLIGHT_MAX).filter_map(future::ready).collect().await;
        results.unprotected.extend(errors);
    }

    /// Creates many znodes concurrently. A server executes the creates in the order in which they are sent. But after a
    /// broken connection, a create can arrive before that of its parent. Such creates are repeated at the end.
    ///
    /// After an error, no further creates are sent. The results of those in flight are still awaited, and counted.
    async fn create_in_order(
        &self,
        importer: &Importer,
        nodes: Vec<ImportedZnode>,
        results: &mut Results,
        progress: &ProgressBar,
    ) {
        let has_failed = Cell::new(false);
        let creates = nodes.into_iter().map(|node| self.attempt(importer, node, &has_failed));
        let mut attempts = send_until_failure(creates, &has_failed);
        let mut orphans = Vec::new();
        while let Some(attempt) = attempts.next().await {
            if attempt.is_orphan() {
                orphans.push(attempt.node);
            } else {
                results.add(attempt);
                progress.inc(1);
            }
        }
        for node in orphans {
            if has_failed.get() {
                return;
            }
            let attempt = self.attempt(importer, node, &has_failed).await;
            if attempt.is_orphan() {
                // All earlier creates are complete, so another attempt would fail, too.
                has_failed.set(true);
            }
            results.add(attempt);
            progress.inc(1);
        }
    }

    /// Creates a znode. Sets `has_failed` after an error, except if the parent does not exist.
    async fn attempt(&self, importer: &Importer, node: ImportedZnode, has_failed: &Cell<bool>) -> Attempt {
        let outcome = self.create(importer, &node).await;
        let is_unfinished =
            importer.deferred.contains(&node.path) && matches!(outcome, Ok(Outcome::Created | Outcome::Resumed));
        let attempt = Attempt { node, outcome, is_unfinished };
        if attempt.outcome.is_err() && !attempt.is_orphan() {
            has_failed.set(true);
        }
        attempt
    }

    /// Creates a znode, or treats the existing one as requested.
    async fn create(&self, importer: &Importer, node: &ImportedZnode) -> Result<Outcome, Error> {
        let client = &importer.client;
        if node.path == "/" {
            let outcome = self.predict(node, client.exists("/").await?.stat.as_ref())?;
            if outcome == Outcome::Overwritten {
                client.set("/", node.data.clone()).await?;
            }
            return Ok(outcome);
        }
        let Err(error) = importer.create_znode(node).await else { return Ok(Outcome::Created) };
        if self.existing == Existing::Fail {
            return Err(error);
        }
        let exists = match error.reason() {
            Reason::NodeExists => true,
            // A server checks the parent's ACL first, even if the znode exists.
            Reason::NoAuth => match client.exists(&node.path).await {
                Ok(found) => found.stat.is_some(),
                // Only a znode that exists can deny a read.
                Err(denied) => denied.reason() == Reason::NoAuth && denied.message().ends_with(" READ"),
            },
            _ => false,
        };
        if !exists {
            return Err(error);
        }
        if importer.leftovers.unfinished.contains_key(&node.path) {
            return Ok(Outcome::Resumed);
        }
        if self.existing == Existing::Skip || importer.leftovers.handed_over.contains(&node.path) {
            return Ok(Outcome::Skipped);
        }
        let Err(error) = client.set(&node.path, node.data.clone()).await else { return Ok(Outcome::Overwritten) };
        // An interrupted import may have created a read-only znode.
        let is_done =
            error.reason() == Reason::NoAuth && client.get(&node.path).await.is_ok_and(|it| it.data == node.data);
        if is_done { Ok(Outcome::Skipped) } else { Err(error) }
    }
}

/// Checks that all parents exist, except those that the import creates.
async fn check_parents(client: &Client, nodes: &[ImportedZnode]) -> Result<(), Error> {
    let mut parents: BTreeSet<&str> = nodes.iter().filter_map(|node| Some(node.path.rsplit_once('/')?.0)).collect();
    for node in nodes {
        parents.remove(node.path.as_str());
    }
    for parent in parents {
        let parent = if parent.is_empty() { "/" } else { parent };
        match client.exists(parent).await {
            Ok(existence) if existence.stat.is_none() => {
                return Err(Error::new(Reason::NoParent, format!("the parent {parent} does not exist")));
            }
            // A parent exists if its ACL denies the read.
            Err(error) if error.reason() != Reason::NoAuth => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Creates a progress bar on standard error. It is hidden if standard error is not a terminal.
pub(crate) fn progress_bar(znodes: usize) -> ProgressBar {
    let bar = ProgressBar::with_draw_target(Some(znodes as u64), ProgressDrawTarget::stderr());
    if let Ok(style) = ProgressStyle::with_template("{bar:40} {pos}/{len} znodes, {per_sec}, {eta} left") {
        bar.set_style(style);
    }
    bar
}

#[cfg(test)]
mod tests {
    use super::source::move_path;
    use super::*;

    #[test]
    fn paths_are_moved() {
        let check = |path, from, to, expected: Option<&str>| {
            assert_eq!(move_path(path, from, to).as_deref(), expected, "{path} from {from} to {to}");
        };
        check("/app/x", "/app", "/b/c", Some("/b/c/x"));
        check("/app", "/app", "/b", Some("/b"));
        check("/", "/", "/b", Some("/b"));
        check("/x", "/", "/b/", Some("/b/x"));
        check("/app/x", "/app", "/", Some("/x"));
        check("/app", "/app", "/", Some("/"));
        check("/apple", "/app", "/b", None);
    }

    #[test]
    fn root_counts_as_an_existing_znode_if_it_has_data() {
        let predict = |existing, data: Option<&'static str>, data_length| {
            let path = "/".to_owned();
            let data = data.map(Into::into);
            let root = ImportedZnode { path, data, ..ImportedZnode::default() };
            let stat = Stat { data_length, ..Stat::default() };
            Import { file: PathBuf::new(), to: None, existing, inherit_acl: false, dry_run: true }
                .predict(&root, Some(&stat))
                .ok()
        };
        let with_data = [None, Some(Outcome::Skipped), Some(Outcome::Overwritten)];
        for (existing, outcome) in [Existing::Fail, Existing::Skip, Existing::Overwrite].into_iter().zip(with_data) {
            assert_eq!(predict(existing, Some("x"), 1), outcome);
            assert_eq!(predict(existing, Some("x"), 0), Some(Outcome::Overwritten));
            assert_eq!(predict(existing, None, 1), Some(Outcome::Skipped));
        }
        assert_eq!(predict(Existing::Fail, Some(""), 1), Some(Outcome::Skipped));
        assert_eq!(predict(Existing::Overwrite, Some(""), 1), Some(Outcome::Overwritten));
    }

    #[test]
    fn advice_puts_the_import_below_an_existing_znode() {
        let advise = |to: Option<&str>, top, existing| {
            let to = to.map(str::to_owned);
            Import { file: PathBuf::new(), to, existing: Existing::Fail, inherit_acl: false, dry_run: false }
                .advise_target(top, existing)
        };
        let advice = "to import /a/app below /old, use --to /old/app";
        assert_eq!(advise(Some("/old/"), "/a/app", "/old").as_deref(), Some(advice));
        assert_eq!(advise(Some("/old"), "/a/app", "/old/x"), None);
        assert_eq!(advise(Some("/old"), "/", "/old"), None);
        assert_eq!(advise(None, "/a/app", "/a/app"), None);
    }
}
