//! The commands `getAcl` and `setAcl`.

use std::collections::BTreeSet;

use clap::Args;
use quorate_client::{Acl, Call, Client, Error, Perms, Reason, ops};
use quorate_json::StatDocument;
use quorate_json::acl::{self, AclEntryDocument};
use serde::Serialize;

use crate::acl_entries::is_stored_as;
use crate::acl_rewrite::{INTERIM_NOTE, Subtree, Znode, borders_among, is_local, print_list, rehearse, set_in_order};
use crate::document::ZnodeStatDocument;
use crate::exit::Failure;
use crate::exposure::lineage_of;
use crate::likely_mistakes::LikelyMistakes;
use crate::precondition::ANY_VERSION;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate getAcl /app
  quorate setAcl /app world:anyone:crwa        children cannot be deleted
  quorate setAcl /app world:anyone:cdrwa -v 0  only if the ACL was never changed
  quorate setAcl -R /app world:anyone:cra      for all descendants, too
  quorate setAcl /app world:anyone:cdrwa --unprotect

A znode that is created without an ACL gets that of its parent, unless all
callers may read the parent.
An ACL without ADMIN (a) can be changed only by a super user.";

/// Top of the znodes of the servers.
const SERVERS: &str = "/zookeeper";

/// Znode that shows the configuration of the ensemble.
const ENSEMBLE_CONFIG: &str = "/zookeeper/config";

#[derive(Args, Debug)]
pub struct GetAcl {
    /// Path of the znode
    path: String,

    /// Print the metadata, too
    #[arg(short, long)]
    stat: bool,
}

#[derive(Serialize)]
struct AclDocument<'a> {
    path: &'a str,
    acl: Vec<AclEntryDocument>,
    stat: StatDocument,
}

impl GetAcl {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let znode = client.acl(&self.path).await?;
        if printer.is_json() {
            let stat = StatDocument::from(&znode.stat);
            return printer.json(&AclDocument { path: &self.path, acl: acl::to_documents(&znode.acl), stat });
        }
        // In the notation of `setAcl` and `create`.
        znode.acl.0.iter().try_for_each(|entry| printer.line(&entry.to_string()))?;
        if self.stat {
            printer.bytes(text::stat_block(&znode.stat).as_bytes())?;
        }
        Ok(())
    }
}

/// Parses an ACL. Entries without permissions are rejected, since they are usually mistakes, such as an empty shell
/// variable.
pub(crate) fn parse_acl(text: &str) -> Result<Acl, String> {
    let acl: Acl = text.parse().map_err(|error: Error| error.message().to_owned())?;
    match acl.0.iter().find(|entry| entry.perms == Perms::default() && entry.scheme != "subtree") {
        Some(entry) => {
            let advice = "append one or more of the letters cdrwa, or remove the entry";
            Err(format!("`{entry}` grants no permission: {advice}"))
        }
        None => Ok(acl),
    }
}

#[derive(Args, Debug)]
pub struct SetAcl {
    /// Path of the znode
    pub(crate) path: String,

    /// Entries scheme:id:perms, separated by commas; perms is one or more of the letters cdrwa
    #[arg(value_parser = parse_acl)]
    pub(crate) acl: Acl,

    /// Expected version of the ACL; -1 accepts any, as in zkCli
    #[arg(short = 'v', long = "if-version", value_name = "VERSION", allow_negative_numbers = true,
        value_parser = clap::value_parser!(i32).range(-1..))]
    version: Option<i32>,

    /// Print the metadata after the change
    #[arg(short, long)]
    pub(crate) stat: bool,

    /// Set the ACL of all descendants, too
    #[arg(short = 'R', long, conflicts_with_all = ["version", "stat"])]
    recursive: bool,

    /// End the protection of a subtree whose root gets this ACL
    #[arg(long)]
    unprotect: bool,
}

/// Result of `setAcl -R`.
#[derive(Serialize)]
struct RecursiveSetDocument<'a> {
    path: &'a str,
    changed: u64,
}

/// JSON output of `setAcl -R` after an error.
#[derive(Serialize)]
struct StoppedSetDocument<'a> {
    path: &'a str,
    #[serde(flatten)]
    counts: SetCounts,
    /// Path of the first ACL that could not be set.
    first_failed: &'a str,
}

/// Numbers of ACLs by the result of setting them.
#[derive(Clone, Copy, Debug, Default, Serialize)]
struct SetCounts {
    changed: u64,
    failed: u64,
    /// Changes that failed, but may have taken effect. `failed` does not include them.
    unknown: u64,
}

impl SetAcl {
    /// Builds the call for the servers.
    pub(crate) fn build_call(&self, client: &Client) -> Call<ops::SetAcl> {
        let call = client.set_acl(&self.path, self.acl.clone());
        match self.version.filter(|version| *version != ANY_VERSION) {
            Some(version) => call.aversion(version),
            None => call,
        }
    }

    /// Whether the command makes more than one change.
    pub(crate) fn is_recursive(&self) -> bool {
        self.recursive
    }

    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if self.recursive && self.acl.is_for_subtree() {
            return Err(Failure::Usage("to protect a subtree of any size, use `quorate protect`".to_owned()));
        }
        self.check_protection(client).await?;
        let mut mistakes = LikelyMistakes::default();
        mistakes.add_acl(&self.acl);
        mistakes.warn(client).await;
        match self.recursive {
            true => self.set_recursively(client, printer).await,
            false => self.set_one(client, printer).await,
        }
    }

    /// Refuses to end the protection of the znode, unless the user has asked for that.
    pub(crate) async fn check_protection(&self, client: &Client) -> Result<(), Failure> {
        match client.acl(&self.path).await {
            Ok(present) => self.check_kept(&self.path, &present.acl),
            // The change fails for the same reason, or a multi creates the znode first.
            Err(error) if matches!(error.reason(), Reason::NoNode | Reason::NoAuth) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn check_kept(&self, path: &str, present: &Acl) -> Result<(), Failure> {
        if !present.is_for_subtree() || self.acl.is_for_subtree() || self.unprotect {
            return Ok(());
        }
        Err(Failure::Other(format!(
            "{path} is the root of a protected subtree, so nothing was changed. To let a caller in, use `quorate access \
             add`; to replace the ACL of the subtree, `quorate protect`; to end the protection, add --unprotect"
        )))
    }

    async fn set_one(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let updated = self.build_call(client).await?;
        if printer.is_json() {
            let stat = StatDocument::from(&updated.stat);
            return printer.json(&ZnodeStatDocument { path: &self.path, created: None, stat });
        }
        if self.stat {
            printer.bytes(text::stat_block(&updated.stat).as_bytes())?;
        }
        Ok(())
    }

    async fn set_recursively(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let Subtree { mut znodes, unreadable } = Subtree::read(client, &self.path).await?;
        let unreadable = BTreeSet::from_iter(unreadable);
        if unreadable.contains(&self.path) {
            let error = Error::new(Reason::NoAuth, format!("the ACL of {} does not grant you READ", self.path));
            return Err(Failure::Apply { made: 0, error });
        }
        znodes.iter().try_for_each(|znode| self.check_kept(&znode.path, &znode.acl))?;
        let own = client.who_am_i().await?.identities;
        let is_denial = |error: &Error| error.reason() == Reason::NoAuth && is_local(error);
        // An earlier command may have set the requested ACL, which need not grant ADMIN to this client.
        let is_done = |znode: &Znode| is_stored_as(&self.acl, &znode.acl, &own);
        match rehearse(client, &self.path, &self.acl).await {
            Err(error) if is_denial(&error) && is_done(&znodes[0]) => {}
            Err(error) if error.reason() == Reason::NoAuth => return Err(Failure::Apply { made: 0, error }),
            rehearsed => rehearsed?,
        }
        print_list("not changed, with all descendants, because you may not read them", &unreadable);
        let mut borders = borders_among(client, &unreadable).await;
        borders.extend(znodes.iter().filter(|it| it.acl.is_for_subtree()).map(|it| it.path.clone()));
        let spans_servers = znodes[1..].iter().any(|it| it.is_reserved && it.path == SERVERS);
        let is_of_servers = |path: &str| spans_servers && lineage_of(path).any(|above| above == SERVERS);
        let mut skipped = BTreeSet::new();
        znodes.retain(|it| !unreadable.contains(&it.path) && (it.path == self.path || !belongs_to_servers(it)));
        for znode in &mut znodes {
            znode.stat.aversion = ANY_VERSION;
        }
        let changes: Vec<_> = znodes.iter().map(|znode| (znode, self.acl.clone())).collect();
        let mut counts = SetCounts::default();
        let mut first_failure = None;
        let replaces = true;
        for (at, result) in set_in_order(client, &changes, replaces).await? {
            let path = &znodes[at].path;
            match result {
                Ok(_) => counts.changed += 1,
                // Another client has deleted the znode.
                Err(error) if error.reason() == Reason::NoNode => {}
                Err(error) if is_denial(&error) && is_done(&znodes[at]) => {}
                Err(error) if is_denial(&error) && is_of_servers(path) => _ = skipped.insert(path.clone()),
                Err(error) => {
                    let is_unknown = error.maybe_applied();
                    counts.unknown += u64::from(is_unknown);
                    counts.failed += u64::from(!is_unknown);
                    first_failure.get_or_insert((path, error));
                }
            }
        }
        print_list("not changed, because they belong to the servers and their operators", &skipped);
        let path = &self.path;
        if let Some((first_failed, error)) = first_failure {
            if printer.is_json() {
                // A closed standard output must not hide the error of the change.
                let _ = printer.json(&StoppedSetDocument { path, counts, first_failed });
            } else {
                print_message(describe_stop(counts, znodes.len(), first_failed));
            }
            return Err(error.into());
        }
        if printer.is_json() {
            printer.json(&RecursiveSetDocument { path, changed: counts.changed })?;
        } else {
            print_message(format_args!("{} changed", text::count_of(counts.changed, "znode")));
        }
        match unreadable.difference(&borders).all(|path| is_of_servers(path)) {
            true => Ok(()),
            false => {
                Err(Failure::Other(format!("{path} may not be finished: repeat this as a caller who may read it all")))
            }
        }
    }
}

/// Whether the znode belongs to the servers. `setAcl -R` for a parent leaves out such znodes, because an error would
/// fail the command.
fn belongs_to_servers(node: &Znode) -> bool {
    // Only super users can change the ACL of this znode. With `--chroot`, another znode can have the path, but not the
    // ACL version -1.
    let is_config = node.path == ENSEMBLE_CONFIG && node.stat.aversion == -1;
    // Only the registry of tenants has ACLs without entries. Super users can read it, but cannot change its ACLs.
    is_config || node.acl.0.is_empty()
}

/// Describes the results of `setAcl -R` after an error, and how to continue. `znodes` is the size of the tree.
fn describe_stop(counts: SetCounts, znodes: usize, first_failed: &str) -> String {
    let SetCounts { changed, failed, unknown } = counts;
    let unknown = if unknown > 0 { format!(", {unknown} with unknown result") } else { String::new() };
    let acls = text::count_of(znodes as u64, "ACL");
    let advice = format!("to continue, resolve the error and repeat the command; {INTERIM_NOTE}");
    format!("stopped: {changed} of {acls} set, {failed} failed{unknown}, first error at {first_failed}; {advice}")
}

#[cfg(test)]
mod tests {
    use quorate_client::Stat;

    use super::*;

    #[test]
    fn config_and_tenant_registry_belong_to_the_servers() {
        let belongs = |path: &str, aversion, acl| {
            let stat = Stat { aversion, ..Stat::default() };
            belongs_to_servers(&Znode { path: path.to_owned(), stat, acl, is_reserved: false })
        };
        assert!(belongs("/zookeeper/config", -1, Acl::open()));
        assert!(belongs("/zookeeper/tenants/shop", 0, Acl(Vec::new())));
        assert!(!belongs("/zookeeper/config", 0, Acl::open()) && !belongs("/zookeeper/quota", 0, Acl::open()));
    }

    #[test]
    fn stop_is_described_with_all_counts() {
        let counts = SetCounts { changed: 7, failed: 1, unknown: 0 };
        let expected = "stopped: 7 of 300 ACLs set, 1 failed, first error at /a; \
                        to continue, resolve the error and repeat the command";
        assert_eq!(describe_stop(counts, 300, "/a"), format!("{expected}; {INTERIM_NOTE}"));
        let counts = SetCounts { changed: 0, failed: 0, unknown: 1 };
        let expected = "stopped: 0 of 1 ACL set, 0 failed, 1 with unknown result, first error at /a; \
                        to continue, resolve the error and repeat the command";
        assert_eq!(describe_stop(counts, 1, "/a"), format!("{expected}; {INTERIM_NOTE}"));
    }
}
