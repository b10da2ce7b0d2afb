//! The checks of ACLs before an undo. It gives a deleted znode its ACL back, but never changes that of an existing one.

use futures_util::TryStreamExt as _;
use quorate_client::{Acl, AclEntry, Client, Error, Perms, PointInTime, Reason, TreeNode};

use super::earlier::Earlier;
use crate::acl_entries::has_masked_digest;
use crate::commands::apply::plan::{Change, Plan};
use crate::commands::apply::present::Present;
use crate::commands::export_document::ImportedZnode;
use crate::document::hex;
use crate::exit::Failure;
use crate::exposure::{grants_all, parent_of};
use crate::text::escape_line;

/// The history does not list changes of ACLs. If one has followed the txn `zxid`, a user who asks to undo the last
/// change probably means that one, and would lose the txn instead.
pub(super) async fn check_none_changed_after(
    zxid: u64,
    client: &Client,
    top: &str,
    present: &Present,
) -> Result<(), Failure> {
    let mut then = match client.stream_tree(top).at(PointInTime::Zxid(zxid)).await {
        Err(error) if error.reason() == Reason::NoNode => return Ok(()),
        then => then?,
    };
    while let Some(TreeNode { path, stat, .. }) = then.try_next().await? {
        let Some(now) = present.znodes.get(&path) else { continue };
        if now.stat.czxid == stat.czxid && now.stat.aversion != stat.aversion {
            return Err(Failure::Other(format!(
                "the last change is that of the ACL of {}, which only `quorate setAcl` can take back; to undo the \
                 transaction before it, add --before {}",
                escape_line(&path),
                hex(zxid)
            )));
        }
    }
    Ok(())
}

/// A server shows the digests in an ACL only to callers with ADMIN. A znode without them would lock its users out.
pub(super) async fn check_digests(created: &[ImportedZnode], client: &Client) -> Result<(), Failure> {
    let Some(masked) = created.iter().find(|znode| znode.acl.as_ref().is_some_and(has_masked_digest)) else {
        return Ok(());
    };
    // Once that parent is back, the znode may be able to inherit the digests.
    check_parent_of_chroot(client).await?;
    let message = format!(
        "the ACL of {} has digests that you may not see: to restore it, you need ADMIN, and also on its parent if that \
         was closed since",
        masked.path
    );
    Err(Error::new(Reason::NoAuth, message).into())
}

async fn check_parent_of_chroot(client: &Client) -> Result<(), Error> {
    let (outside, chroot) = client.outside_chroot("/");
    let Some(parent) = parent_of(&chroot) else { return Ok(()) };
    if outside.exists(parent).await.is_ok_and(|existence| existence.stat.is_none()) {
        let message = format!("nothing was changed: the chroot's parent {} does not exist", escape_line(parent));
        return Err(Error::new(Reason::NoParent, message));
    }
    Ok(())
}

/// Refuses to put a private value, or the content of a protected subtree, where others could read it.
pub(super) fn check_privacy(plan: &Plan<'_>, earlier: &Earlier, present: &Present) -> Result<(), Failure> {
    let refuse = |path: &str, then: &str, remedy: &str| {
        // Without a point, the next run would take the change of the ACL for the last one.
        let point = if earlier.is_partial { String::new() } else { format!(" with --at {}", hex(earlier.zxid)) };
        Err(Failure::Other(format!(
            "{} was {then} at that point or later, and its present ACL would show the earlier content to others; use \
             `quorate {remedy}` on it, and then repeat this command{point}",
            escape_line(path),
        )))
    };
    let is_protected = |acl: &Option<Acl>| acl.as_ref().is_some_and(Acl::is_for_subtree);
    for then in earlier.znodes.iter().filter(|then| is_protected(&then.acl)) {
        if present.znodes.get(&then.path).is_some_and(|now| now.stat.czxid > earlier.zxid && !is_protected(&now.acl)) {
            return refuse(&then.path, "protected", "protect");
        }
    }
    for change in &plan.changes {
        if let Change::Update(now, then) = change
            && exposes(then, now, earlier.zxid)
        {
            return refuse(&then.path, "private", "setAcl");
        }
    }
    Ok(())
}

/// Whether the present znode would show the value of a private one in the state at `zxid` to the wrong callers.
fn exposes(then: &ImportedZnode, now: &TreeNode, zxid: u64) -> bool {
    let (Some(then_acl), Some(now_acl)) = (&then.acl, &now.acl) else { return false };
    if grants_all(then_acl, Perms::READ) {
        return false;
    }
    if now.stat.czxid <= zxid {
        // The administrators of this znode have chosen its further readers.
        return grants_all(now_acl, Perms::READ);
    }
    // The client that has created the znode again has chosen its readers.
    let was_reader = |entry: &AclEntry| readers(then_acl).any(|it| it.scheme == entry.scheme && it.id == entry.id);
    has_masked_digest(now_acl) || !readers(now_acl).all(was_reader)
}

fn readers(acl: &Acl) -> impl Iterator<Item = &AclEntry> {
    acl.0.iter().filter(|entry| entry.perms.contains(Perms::READ))
}
