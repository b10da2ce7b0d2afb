//! The command `protect`.

use clap::Args;
use futures_util::{StreamExt as _, stream};
use indicatif::ProgressBar;
use quorate_client::{Acl, AclEntry, Client, Error, Identity, Perms, Reason, TreeNode};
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

/// Maximum number of other protected subtrees that a message names.
const NAMED_MAX: usize = 5;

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
        self.name_exceptions(client).await?;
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
                self.protect_large(client, &acl).await.map(|()| false)?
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

    /// Names the parts that keep their ACLs. Another caller may have protected them beforehand, to keep access to them.
    async fn name_exceptions(&self, client: &Client) -> Result<(), Error> {
        let Listing { inner_tops, hidden, .. } = match self.list(client, |_| false).await {
            Err(error) if matches!(error.reason(), Reason::NoNode | Reason::NoAuth) => return Ok(()),
            listing => listing?,
        };
        for (path, acl) in inner_tops.iter().take(NAMED_MAX) {
            print_message(format_args!("{path} is protected by itself, and keeps its ACL {}", for_descendants(acl)));
        }
        if let Some(more @ 1..) = inner_tops.len().checked_sub(NAMED_MAX) {
            print_message(format_args!("so do {}", count_of(more as u64, "more protected subtree")));
        }
        if let Some(hidden) = hidden.describe() {
            print_message(format_args!("warning: the subtree has {hidden}; others may keep access to that part"));
        }
        Ok(())
    }

    /// For a subtree that is too large for one txn. A caller whom the ACL leaves out could not look for the znodes that
    /// are created meanwhile, so the ACL includes that caller until no znode is open.
    async fn protect_large(&self, client: &Client, acl: &Acl) -> Result<(), Failure> {
        let mut is_private = false;
        if let Some(with_caller) = including(acl, &client.who_am_i().await?.identities) {
            is_private = self.protect_in_passes(client, &with_caller).await?;
        }
        if !self.protect_in_passes(client, acl).await? {
            let risk = if is_private { "still grant you access" } else { "be open" };
            let remedy = "to be sure, have a caller whom the ACL grants `r` and `a` repeat the command";
            print_message(format_args!("warning: znodes that were created meanwhile may {risk}: {remedy}"));
        }
        Ok(())
    }

    /// Each further pass finds the znodes that were created during the one before it. Each ends with the top, because the
    /// servers hide the earlier changes of the subtree at that moment. Returns whether a last look has found no more.
    async fn protect_in_passes(&self, client: &Client, acl: &Acl) -> Result<bool, Failure> {
        // Until the first pass is complete, this may have an entry `auth`, and then differs from all stored ACLs.
        let mut wanted = for_descendants(acl);
        let (mut kept, mut is_complete) = (0, false);
        for pass in 0..PASSES_MAX {
            let Listing { znodes, .. } = self.list(client, |found| *found != wanted).await?;
            is_complete = pass > 0 && znodes.len() as u64 == kept;
            if is_complete {
                break;
            }
            let progress = progress_bar(znodes.len());
            let result = set_all(client, &znodes, &wanted, &progress).await;
            progress.finish_and_clear();
            kept = result.inspect_err(|_| {
                print_message(format_args!("{} is not protected yet: repeat the command", self.path));
            })?;
            client.set_acl(&self.path, only_for_top(acl.clone())).await?;
            if !client.check_access(&self.path).await?.perms.contains(Perms::READ | Perms::ADMIN) {
                break;
            }
            wanted = for_descendants(&client.acl(&self.path).await?.acl);
        }
        if kept > 0 {
            let kept = count_of(kept, "ephemeral znode");
            print_message(format_args!("not changed: {kept}, such as those of held locks"));
        }
        Ok(is_complete)
    }

    /// Reads the subtree, without the parts that others decide about, and lists the descendants with certain ACLs.
    async fn list(&self, client: &Client, is_listed: impl Fn(&Acl) -> bool) -> Result<Listing, Error> {
        let mut tree = client.stream_tree(&self.path).with_acl().await?;
        let mut listing = Listing { znodes: Vec::new(), inner_tops: Vec::new(), hidden: HiddenZnodes::new() };
        let mut skipped = None::<String>;
        while let Some(node) = tree.next().await {
            let TreeNode { path, stat, acl, .. } = node?;
            if skipped.as_ref().is_some_and(|prefix| path.starts_with(prefix)) {
                continue;
            }
            let (is_top, acl) = (path == self.path, acl.unwrap_or_default());
            let is_reserved = ["/zookeeper", "/tenants"].contains(&&*client.outside_chroot(&path).1);
            if !is_top && (is_reserved || acl.is_for_subtree()) {
                listing.hidden.on_returned(0);
                skipped = Some(format!("{path}/"));
                listing.inner_tops.extend((!is_reserved).then_some((path, acl)));
                continue;
            }
            listing.hidden.on_returned(stat.num_children);
            if !is_top && is_listed(&acl) {
                listing.znodes.push(Listed { is_ephemeral: stat.is_ephemeral(), path });
            }
        }
        Ok(listing)
    }
}

struct Listing {
    /// Parents first.
    znodes: Vec<Listed>,
    /// The tops of other protected subtrees, with their ACLs.
    inner_tops: Vec<(String, Acl)>,
    hidden: HiddenZnodes,
}

struct Listed {
    path: String,
    is_ephemeral: bool,
}

/// The ACL with an entry that lets the caller read and change ACLs. `None` if it has one, or if none can name the caller.
fn including(acl: &Acl, identities: &[Identity]) -> Option<Acl> {
    let perms = Perms::READ | Perms::ADMIN;
    let is_own = |entry: &AclEntry| {
        ["auth", "world"].contains(&&*entry.scheme)
            || identities.iter().any(|own| own.scheme == entry.scheme && own.id == entry.id)
    };
    let is_included = acl.0.iter().any(|entry| is_own(entry) && entry.perms.contains(perms));
    let has_name = identities.iter().any(|own| ["jwt", "x509", "digest"].contains(&&*own.scheme));
    let own = AclEntry { perms, scheme: "auth".into(), id: String::new() };
    (has_name && !is_included).then(|| Acl([&acl.0[..], &[own]].concat()))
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
