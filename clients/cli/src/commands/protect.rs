//! The command `protect`.

use clap::Args;
use futures_util::{StreamExt as _, stream};
use indicatif::ProgressBar;
use quorate_client::{Acl, AclEntry, Client, Error, Perms, Reason, TreeNode};
use serde::Serialize;

use super::acl::parse_acl;
use super::import::progress_bar;
use crate::concurrent_requests::IN_FLIGHT_MAX;
use crate::exit::Failure;
use crate::hidden_znodes::HiddenZnodes;
use crate::printer::Printer;
use crate::report::print_message;
use crate::text::count_of;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate protect /billing                              only for you
  quorate protect /billing role:corp/billing:cdrwa      for a team
  quorate protect /billing auth::cdrwa,jwt:corp/web:r   for you, and one reader

The znode is created if it is missing. All its descendants get the ACL, except
for other protected subtrees. So do znodes that are created later without an ACL
of their own; ZooKeeper's clients always send one. Repeat the command to change
the ACL. To end the protection, use `quorate setAcl`.";

/// Maximum number of passes over a large subtree. Further passes would only find znodes that clients keep creating with
/// ACLs of their own.
const PASSES_MAX: usize = 4;

#[derive(Args, Debug)]
pub struct Protect {
    /// Path of the top of the subtree
    path: String,

    /// Entries scheme:id:perms, separated by commas; `auth` stands for your own identities
    #[arg(value_parser = parse_acl, default_value = "auth::cdrwa")]
    acl: Acl,
}

#[derive(Serialize)]
struct ProtectedDocument<'a> {
    path: &'a str,
    created: bool,
}

/// The ACL for the top of a protected subtree, such that setting it leaves the descendants as they are.
pub(super) fn only_for_top(mut acl: Acl) -> Acl {
    if acl.is_for_subtree() {
        acl.0.push(AclEntry { perms: Perms::default(), scheme: "subtree".into(), id: "unchanged".into() });
    }
    acl
}

/// The ACL that the descendants of a protected znode get.
pub(super) fn for_descendants(acl: &Acl) -> Acl {
    Acl(acl.0.iter().filter(|entry| entry.scheme != "subtree").cloned().collect())
}

impl Protect {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let (path, acl) = (&self.path, self.acl.clone().for_subtree());
        let created = match client.set_acl(path, acl.clone()).await {
            Ok(_) => false,
            Err(error) if error.reason() == Reason::NoNode => {
                client.create(path, None::<bytes::Bytes>).acl(acl.clone()).await?;
                // Only setting the ACL hides the past of deleted znodes, and needs a permission that the ACL may deny.
                match client.set_acl(path, acl).await {
                    Err(error) if error.reason() != Reason::NoAuth => return Err(error.into()),
                    _ => true,
                }
            }
            Err(error) if matches!(error.reason(), Reason::TooMany | Reason::TooLarge) => {
                self.protect_in_passes(client, &acl).await.map(|()| false)?
            }
            Err(error) if error.reason() == Reason::InvalidAcl && error.message().contains("auth entry") => {
                let advice = "use a token, a certificate or a password, or name the users of the subtree in an ACL";
                return Err(Error::new(error.reason(), format!("the servers do not know who you are: {advice}")).into());
            }
            Err(error) => return Err(error.into()),
        };
        if printer.is_json() {
            return printer.json(&ProtectedDocument { path, created });
        }
        printer.line(&format!("{path} is protected"))
    }

    /// For a subtree that is too large for one txn. Each further pass finds the znodes that were created during the one
    /// before it. Each ends with the top, because the servers hide the earlier changes of the subtree at that moment.
    async fn protect_in_passes(&self, client: &Client, acl: &Acl) -> Result<(), Failure> {
        // Until the first pass is complete, this may have an entry `auth`, and then differs from all stored ACLs.
        let mut wanted = for_descendants(acl);
        let mut kept = 0;
        for pass in 0..PASSES_MAX {
            let (znodes, hidden) = self.list_others(client, &wanted).await?;
            if let Some(hidden) = hidden.describe().filter(|_| pass == 0) {
                print_message(format_args!("not changed, with all descendants: {hidden}"));
            }
            if pass > 0 && znodes.len() as u64 == kept {
                break;
            }
            let progress = progress_bar(znodes.len());
            let result = set_all(client, &znodes, &wanted, &progress).await;
            progress.finish_and_clear();
            kept = result.inspect_err(|_| {
                print_message(format_args!("{} is not protected yet: repeat the command", self.path));
            })?;
            client.set_acl(&self.path, only_for_top(acl.clone())).await?;
            // A caller who has given the subtree to others cannot look again.
            if !client.check_access(&self.path).await?.perms.contains(Perms::READ | Perms::ADMIN) {
                let remedy = "a caller whom the ACL grants `r` and `a` has to repeat the command";
                print_message(format_args!("warning: znodes that were created meanwhile may be open: {remedy}"));
                break;
            }
            wanted = for_descendants(&client.acl(&self.path).await?.acl);
        }
        if kept > 0 {
            print_message(format_args!(
                "not changed: {}, such as those of held locks",
                count_of(kept, "ephemeral znode")
            ));
        }
        Ok(())
    }

    /// Lists the descendants that have another ACL, parents first.
    async fn list_others(&self, client: &Client, wanted: &Acl) -> Result<(Vec<Listed>, HiddenZnodes), Error> {
        let mut tree = client.stream_tree(&self.path).with_acl().await?;
        let (mut znodes, mut skipped, mut hidden) = (Vec::new(), None::<String>, HiddenZnodes::new());
        while let Some(node) = tree.next().await {
            let node = node?;
            if skipped.as_ref().is_some_and(|prefix| node.path.starts_with(prefix)) {
                continue;
            }
            let is_top = node.path == self.path;
            if !is_top && stays_as_it_is(&node, client) {
                hidden.on_returned(0);
                skipped = Some(node.path + "/");
                continue;
            }
            hidden.on_returned(node.stat.num_children);
            if !is_top && node.acl.as_ref() != Some(wanted) {
                znodes.push(Listed { is_ephemeral: node.stat.is_ephemeral(), path: node.path });
            }
        }
        Ok((znodes, hidden))
    }
}

struct Listed {
    path: String,
    is_ephemeral: bool,
}

/// Whether a descendant is left out with its subtree, because others decide about it.
fn stays_as_it_is(node: &TreeNode, client: &Client) -> bool {
    let (_, path) = client.outside_chroot(&node.path);
    node.acl.as_ref().is_some_and(Acl::is_for_subtree) || path == "/zookeeper" || path == "/tenants"
}

/// Sets the ACLs, children first: then a repeated command can still read the znodes that are left. Returns the number of
/// ephemeral znodes whose ACL the caller may not change.
async fn set_all(client: &Client, znodes: &[Listed], acl: &Acl, progress: &ProgressBar) -> Result<u64, Error> {
    let sets = znodes.iter().rev().map(|znode| async move { (znode, client.set_acl(&znode.path, acl.clone()).await) });
    let (mut results, mut kept) = (stream::iter(sets).buffered(IN_FLIGHT_MAX), 0);
    while let Some((znode, result)) = results.next().await {
        match result {
            Err(error) if error.reason() == Reason::NoAuth && znode.is_ephemeral => kept += 1,
            Err(error) if error.reason() != Reason::NoNode => return Err(error),
            _ => {}
        }
        progress.inc(1);
    }
    Ok(kept)
}
