//! The command `access`.

mod explain;

use std::collections::BTreeSet;

use clap::{Args, Subcommand};
use quorate_client::{Acl, AclEntry, Client, Identity, Perms, Reason};
use serde::Serialize;

use self::explain::Explain;
use super::acl::parse_acl;
use crate::acl_entries::{Issuers, for_descendants, is_stricter, names};
use crate::acl_rewrite::{AclRewrite, Cause, Step, Subtree, Unchanged, Znode, rehearse};
use crate::exit::{Failure, with_exit_codes};
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate access add /billing jwt:corp/web:r
  quorate access remove /billing jwt:corp/web
  quorate access explain /billing";

const ADD_EXAMPLES: &str = "\
Examples:
  quorate access add /billing jwt:corp/web:r --dry-run
  quorate access add /billing role:corp/billing:cdrwa
  quorate access add /billing x509:DNS=web.example:r

Other entries stay, and so do the permissions that the identity has already.
Znodes with a stricter ACL than the top, and other protected subtrees, are left
alone with everything below them. The command names them.";

const REMOVE_EXAMPLES: &str = "\
Examples:
  quorate access remove /billing jwt:corp/web --dry-run
  quorate access remove /billing jwt:corp/bob --successor role:corp/billing
  quorate access remove / x509: --dry-run    find the empty certificate name

Other entries stay, so a caller can still get in by a role or by world:anyone.
If the identity may be left in some ACLs, the command changes all others, names
the rest, and exits with 1.";

#[derive(Subcommand, Debug)]
pub enum AccessCommand {
    /// Give an identity permissions on a znode and its descendants
    #[command(after_help = ADD_EXAMPLES, after_long_help = with_exit_codes(ADD_EXAMPLES))]
    Add(Add),
    /// Take an identity out of the ACLs of a znode and its descendants
    #[command(after_help = REMOVE_EXAMPLES, after_long_help = with_exit_codes(REMOVE_EXAMPLES))]
    Remove(Remove),
    /// Say why a caller may or may not do something at a path
    #[command(after_help = explain::EXAMPLES, after_long_help = with_exit_codes(explain::EXAMPLES))]
    Explain(Explain),
}

#[derive(Args, Debug)]
pub struct Add {
    /// Path of the top of the subtree
    path: String,

    /// One entry scheme:id:perms; perms is one or more of the letters cdrwa
    #[arg(value_parser = parse_entry)]
    entry: AclEntry,

    /// List the znodes that would change, without changing them
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Args, Debug)]
pub struct Remove {
    /// Path of the top of the subtree
    path: String,

    /// scheme:id, without permissions
    #[arg(value_parser = parse_identity)]
    identity: Identity,

    /// Who gets the identity's permissions where it is the only entry or the last administrator
    #[arg(long, value_name = "SCHEME:ID", value_parser = parse_identity)]
    successor: Option<Identity>,

    /// List the znodes that would change, without changing them
    #[arg(short = 'n', long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct RewriteDocument<'a> {
    path: &'a str,
    changed: &'a BTreeSet<String>,
    unchanged: &'a Unchanged,
    dry_run: bool,
}

fn parse_identity(text: &str) -> Result<Identity, String> {
    match text.split_once(':') {
        None | Some(("auth" | "subtree", _)) => {
            Err("name an identity as scheme:id, such as jwt:corp/web; `quorate whoami` shows yours".to_owned())
        }
        Some((scheme, id)) => Ok(Identity { scheme: scheme.to_owned(), id: id.to_owned() }),
    }
}

fn parse_entry(text: &str) -> Result<AclEntry, String> {
    parse_identity(text)?;
    match &parse_acl(text)?.0[..] {
        [entry] if !entry.id.is_empty() => Ok(entry.clone()),
        _ => Err("write one entry with an id, such as jwt:corp/web:r".to_owned()),
    }
}

impl AccessCommand {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        match self {
            AccessCommand::Add(add) => add.run(client, printer).await,
            AccessCommand::Remove(remove) => remove.run(client, printer).await,
            AccessCommand::Explain(explain) => explain.run(client, printer).await,
        }
    }
}

impl Add {
    async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let Add { path, entry, dry_run } = self;
        let subtree = Subtree::read(client, &path).await?;
        let top = subtree.top().acl.clone();
        rehearse(client, &path, &with_entry(top.clone(), entry.clone())).await?;
        Issuers::read(client).await?.warn_of_missing(std::slice::from_ref(&entry));
        let rule = |znode: &Znode, _: Option<&Acl>| {
            Step::at_border(znode, &path).unwrap_or_else(|| match is_stricter(&znode.acl, &znode.limit(&top)) {
                true => Step::SkipSubtree(Cause::Stricter),
                false => Step::Set(znode.limit(&with_entry(znode.acl.clone(), entry.clone()))),
            })
        };
        let mut rewrite = AclRewrite { dry_run, ..AclRewrite::default() };
        let is_settled = rewrite.run(client, subtree, rule).await?;
        print_results(&path, &rewrite, is_settled, printer)?;
        match rewrite.unchanged.has_failure() || !is_settled {
            true => Err(Failure::Other(format!("the entry cannot be added in all of {path}"))),
            false => Ok(()),
        }
    }
}

impl Remove {
    async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let Remove { path, identity, dry_run, .. } = &self;
        let subtree = Subtree::read(client, path).await?;
        let issuers = Issuers::read(client).await?;
        let is_named =
            |id| subtree.znodes.iter().flat_map(|znode| &znode.acl.0).any(|entry| names(entry, &identity.scheme, id));
        if let Some((id, perms)) = identity.id.rsplit_once(':')
            && perms.parse::<Perms>().is_ok()
            && is_named(id)
            && !is_named(&identity.id)
        {
            return Err(Failure::Usage(format!("name the identity without permissions: {}:{id}", identity.scheme)));
        }
        if let Some(Identity { scheme, id }) = self.successor.clone() {
            let acl = Acl(vec![AclEntry { perms: Perms::ADMIN, scheme, id }]);
            match rehearse(client, path, &acl).await {
                Err(error) if error.reason() != Reason::NoAuth => return Err(error.into()),
                _ => issuers.warn_of_missing(&acl.0),
            }
        }
        let is_protected = subtree.top().acl.is_for_subtree();
        let admits_all = |entry: &AclEntry| entry.scheme == "world" && entry.perms.0 != 0 && identity.scheme != "world";
        let mut open = subtree.znodes.iter().filter(|znode| znode.acl.0.iter().any(admits_all));
        if let Some(Znode { path, .. }) = open.next() {
            let znodes = count_of(1 + open.count() as u64, "znode");
            print_message(format_args!("warning: world:anyone still lets every caller into {znodes}, such as {path}"));
        }
        let mut rewrite = AclRewrite { dry_run: *dry_run, hides_past: true, ..AclRewrite::default() };
        let is_settled = rewrite.run(client, subtree, |znode, _| self.decide(znode, &issuers)).await?;
        if rewrite.changed.is_empty() && rewrite.unchanged.is_empty() {
            print_message(format_args!("warning: no ACL in {path} has the scheme and id `{identity}`"));
        } else if !is_protected && !rewrite.changed.is_empty() {
            let risk = "a former reader may still get its earlier changes from the history";
            print_message(format_args!("warning: {path} is not the top of a protected subtree, so {risk}"));
        }
        print_results(path, &rewrite, is_settled, printer)?;
        match rewrite.unchanged.is_empty() && is_settled {
            true => Ok(()),
            false => Err(Failure::Other(format!("the identity may keep access to parts of {path}"))),
        }
    }

    fn decide(&self, znode: &Znode, issuers: &Issuers) -> Step {
        let is_removed = |entry: &AclEntry| names(entry, &self.identity.scheme, &self.identity.id);
        let (removed, rest): (Vec<_>, Vec<_>) = znode.acl.0.iter().cloned().partition(is_removed);
        // An entry without permissions is that of a reader whom an interrupted command has locked out.
        let had =
            |entry: &AclEntry| if entry.perms.0 == 0 && !znode.stat.is_ephemeral() { Perms::READ } else { entry.perms };
        let rest = Acl(rest);
        let perms = removed.iter().fold(Perms::default(), |perms, entry| perms | had(entry));
        let is_orphan = |acl: &Acl| {
            for_descendants(acl).0.is_empty() || perms.contains(Perms::ADMIN) && !issuers.can_administer(acl)
        };
        if removed.is_empty() || !is_orphan(&rest) {
            return Step::Set(rest);
        }
        let successor = self.successor.clone().map(|Identity { scheme, id }| AclEntry { perms, scheme, id });
        let acl = successor.filter(|entry| !is_removed(entry)).map(|entry| with_entry(rest, entry));
        acl.filter(|acl| !is_orphan(acl)).map_or(Step::Skip(Cause::LastAdministrator), Step::Set)
    }
}

/// Adds the permissions of `entry` to those that its identity has.
fn with_entry(mut acl: Acl, entry: AclEntry) -> Acl {
    match acl.0.iter_mut().find(|found| found.scheme == entry.scheme && found.id == entry.id) {
        Some(found) => found.perms = found.perms | entry.perms,
        None => acl.0.insert(acl.0.iter().take_while(|found| found.scheme != "subtree").count(), entry),
    }
    acl
}

fn print_results(path: &str, rewrite: &AclRewrite, is_settled: bool, printer: &mut Printer) -> Result<(), Failure> {
    let AclRewrite { changed, unchanged, dry_run, .. } = rewrite;
    if !is_settled {
        print_message("warning: znodes that were created meanwhile may lack the change");
    }
    if printer.is_json() {
        return printer.json(&RewriteDocument { path, changed, unchanged, dry_run: *dry_run });
    }
    if *dry_run {
        for path in changed {
            printer.line(path)?;
        }
    }
    printer.flush()?;
    unchanged.print();
    let znodes = count_of(changed.len() as u64, "znode");
    print_message(format_args!("{znodes} {}", if *dry_run { "would be changed" } else { "changed" }));
    Ok(())
}
