//! The commands `getAcl` and `setAcl`.

use std::cell::Cell;

use clap::Args;
use futures_util::StreamExt as _;
use quorate_client::{Acl, Call, Client, Error, Perms, Reason, TreeNode, ops};
use quorate_json::StatDocument;
use quorate_json::acl::{self, AclEntryDocument};
use serde::Serialize;

use crate::acl_entries::{Issuers, issuer_of};
use crate::concurrent_requests::send_until_failure;
use crate::document::ZnodeStatDocument;
use crate::exit::Failure;
use crate::hidden_znodes::HiddenZnodes;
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

New znodes do not get the ACL of their parent, except after `quorate protect`.
An ACL without ADMIN (a) can be changed only by a super user.";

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

    /// Set the ACL of all descendants, too, each in a txn of its own
    #[arg(short = 'R', long, conflicts_with_all = ["version", "stat"])]
    recursive: bool,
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

/// A znode of the tree that `setAcl -R` changes.
struct ListedZnode {
    path: String,
    /// Whether the znode had the requested ACL already.
    has_acl: bool,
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
        let was_protected = match client.acl(&self.path).await {
            Ok(present) => present.acl.is_for_subtree(),
            // Otherwise the user would wait twice for servers that do not answer.
            Err(error) if error.is_retryable() => return Err(error.into()),
            Err(_) => false,
        };
        if self.acl.0.iter().any(|entry| issuer_of(&entry.scheme, &entry.id).is_some()) {
            Issuers::read(client).await?.warn_of_missing(&self.acl.0);
        }
        let warning = (was_protected && !self.acl.is_for_subtree()).then(|| {
            let remedy = "to change the ACL and keep the protection, use `quorate protect`";
            format!("warning: {} is no longer protected, so new znodes do not get its ACL; {remedy}", self.path)
        });
        match self.recursive {
            true => self.set_recursively(client, printer).await?,
            false => self.set_one(client, printer).await?,
        }
        warning.into_iter().for_each(print_message);
        Ok(())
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

    /// Sets the ACL of all znodes of the tree. After an error, no further changes are sent, but the results of those in
    /// flight are awaited and counted.
    async fn set_recursively(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let znodes = self.list_tree(client).await?;
        let has_failed = Cell::new(false);
        // Children come before their parents: if the new ACL denies READ to this client, a repeated command still finds
        // the znodes that are left.
        let sets = znodes.iter().rev().map(|znode| self.set_listed(client, znode, &has_failed));
        let mut results = send_until_failure(sets, &has_failed);
        let mut counts = SetCounts::default();
        let mut first_failure = None;
        while let Some(result) = results.next().await {
            match result {
                Ok(is_changed) => counts.changed += u64::from(is_changed),
                Err((path, error)) => {
                    let is_unknown = error.maybe_applied();
                    counts.unknown += u64::from(is_unknown);
                    counts.failed += u64::from(!is_unknown);
                    first_failure.get_or_insert((path, error));
                }
            }
        }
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
            return printer.json(&RecursiveSetDocument { path, changed: counts.changed });
        }
        print_message(format_args!("{} changed", text::count_of(counts.changed, "znode")));
        Ok(())
    }

    /// Lists the znodes to change, parents first. Reports those that the client may not read.
    async fn list_tree(&self, client: &Client) -> Result<Vec<ListedZnode>, Error> {
        let mut tree = client.stream_tree(&self.path).with_acl().await?;
        let mut znodes = Vec::new();
        let mut hidden = HiddenZnodes::new();
        while let Some(node) = tree.next().await {
            let node = node?;
            hidden.on_returned(node.stat.num_children);
            if node.path == self.path || !belongs_to_servers(&node) {
                let has_acl = node.acl.as_ref() == Some(&self.acl);
                znodes.push(ListedZnode { path: node.path, has_acl });
            }
        }
        if let Some(hidden) = hidden.describe() {
            print_message(format_args!("not changed, with all descendants: {hidden}"));
        }
        Ok(znodes)
    }

    /// Sets the ACL of a znode. Returns whether the znode was changed. After an error, sets `has_failed`, and returns
    /// the path and the error.
    async fn set_listed<'a>(
        &self,
        client: &Client,
        znode: &'a ListedZnode,
        has_failed: &Cell<bool>,
    ) -> Result<bool, (&'a str, Error)> {
        let Err(error) = client.set_acl(&znode.path, self.acl.clone()).send().await else { return Ok(true) };
        match error.reason() {
            // Another client has deleted the znode.
            Reason::NoNode => Ok(false),
            // The requested ACL does not grant ADMIN to this client, and an earlier command has set it already.
            Reason::NoAuth if znode.has_acl => Ok(false),
            _ => {
                has_failed.set(true);
                Err((znode.path.as_str(), error))
            }
        }
    }
}

/// Whether the znode belongs to the servers. `setAcl -R` for a parent leaves out such znodes, because an error would
/// stop the command.
fn belongs_to_servers(node: &TreeNode) -> bool {
    // Only super users can change the ACL of this znode. With `--chroot`, another znode can have the path, but not the
    // ACL version -1.
    let is_config = node.path == ENSEMBLE_CONFIG && node.stat.aversion == -1;
    // Only the registry of tenants has ACLs without entries. Super users can read it, but cannot change its ACLs.
    is_config || node.acl.as_ref().is_some_and(|acl| acl.0.is_empty())
}

/// Describes the results of `setAcl -R` after an error, and how to continue. `znodes` is the size of the tree.
fn describe_stop(counts: SetCounts, znodes: usize, first_failed: &str) -> String {
    let SetCounts { changed, failed, unknown } = counts;
    let unknown = if unknown > 0 { format!(", {unknown} with unknown result") } else { String::new() };
    let acls = text::count_of(znodes as u64, "ACL");
    let advice = "to continue, resolve the error and repeat the command";
    format!("stopped: {changed} of {acls} set, {failed} failed{unknown}, first error at {first_failed}; {advice}")
}

#[cfg(test)]
mod tests {
    use quorate_client::{CreateMode, Stat};

    use super::*;

    #[test]
    fn config_and_tenant_registry_belong_to_the_servers() {
        let belongs = |path: &str, aversion, acl| {
            let stat = Stat { aversion, ..Stat::default() };
            let (path, mode) = (path.to_owned(), CreateMode::Persistent);
            belongs_to_servers(&TreeNode { path, stat, data: None, acl: Some(acl), mode })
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
        assert_eq!(describe_stop(counts, 300, "/a"), expected);
        let counts = SetCounts { changed: 0, failed: 0, unknown: 1 };
        let expected = "stopped: 0 of 1 ACL set, 0 failed, 1 with unknown result, first error at /a; \
                        to continue, resolve the error and repeat the command";
        assert_eq!(describe_stop(counts, 1, "/a"), expected);
    }
}
