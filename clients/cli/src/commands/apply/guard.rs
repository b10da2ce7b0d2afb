//! `Guard`: the operations that make a transaction fail if another run has written since the plan was made.
//!
//! A run writes the top's own data back, on the condition that the top is unchanged. That is enough between runs that
//! have the same top and may write it. For all others, a run also checks ancestors and unchanged znodes.
//!
//! The checks miss new znodes, and most of a large tree. In these cases, a run that may not write the top takes the
//! first znode that it may write. That znode is the first with its ACL, and all runs check those before the rest.
//!
//! Nothing is held between two requests, so a run that is killed blocks no other.

use std::collections::HashSet;

use quorate_client::{Client, Error, Perms, Reason, TreeNode};

use super::plan::{Change, Plan};
use super::present::Present;
use crate::exposure::{lineage_of, parent_of};

/// Keeps the transaction of a small change small.
const CHECKS_MAX: usize = 1_000;

/// The search for a writable znode takes a request for each different ACL.
const ACLS_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Guard<'a> {
    /// Gets a new version with the same data.
    pub(super) marker: Option<&'a TreeNode>,
    /// Paths with their mzxids, the most telling first.
    pub(super) checks: Vec<(&'a str, u64)>,
}

impl<'a> Guard<'a> {
    pub(super) async fn new(
        client: &Client,
        plan: &Plan<'a>,
        present: &'a Present,
        checks_ancestors: bool,
    ) -> Result<Guard<'a>, Error> {
        let mut guard = Guard::default();
        let Some(first) = plan.changes.first() else { return Ok(guard) };
        let realm = realm_of(client, first.path());
        let is_usable = |path: &str| realm_of(client, path) == realm;
        for (path, mzxid) in present.ancestors.iter().filter(|(path, _)| checks_ancestors && is_usable(path)) {
            guard.checks.extend(may(client, Perms::READ, path).await?.then_some((path.as_str(), *mzxid)));
        }

        let updated =
            plan.changes.iter().filter_map(|it| if let Change::Update(old, _) = it { Some(old) } else { None });
        let mut znodes: Vec<&TreeNode> = updated.chain(&plan.unchanged).copied().collect();
        znodes.retain(|znode| is_usable(&znode.path));
        // Directories can be the tops of other runs.
        znodes.sort_by_cached_key(|it| (it.stat.num_children == 0, lineage_of(&it.path).count(), it.path.as_str()));
        let (mut firsts, mut rest) = (Vec::<&TreeNode>::new(), Vec::new());
        for znode in znodes {
            let is_first = firsts.len() < ACLS_MAX && firsts.iter().all(|first| first.acl != znode.acl);
            if is_first { firsts.push(znode) } else { rest.push(znode) }
        }

        let mut written: HashSet<&str> = plan.changes.iter().map(Change::path).collect();
        let escapes_checks =
            present.znodes.len() > CHECKS_MAX || plan.changes.iter().all(|it| matches!(it, Change::Create(_)));
        for znode in firsts.iter().take(if escapes_checks { ACLS_MAX } else { 1 }) {
            if may(client, Perms::WRITE, &znode.path).await? {
                guard.marker = written.insert(&znode.path).then_some(*znode);
                break;
            }
        }
        let unwritten = firsts.into_iter().chain(rest).filter(|znode| !written.contains(&*znode.path));
        guard.checks.extend(unwritten.take(CHECKS_MAX).map(|znode| (&*znode.path, znode.stat.mzxid)));
        Ok(guard)
    }
}

/// A multi stays within one tenant, and the znodes of the servers have rules of their own.
fn realm_of(client: &Client, path: &str) -> Option<String> {
    let (_, absolute) = client.outside_chroot(path);
    lineage_of(&absolute).find(|path| *path == "/zookeeper" || parent_of(path) == Some("/tenants")).map(str::to_owned)
}

async fn may(client: &Client, perms: Perms, path: &str) -> Result<bool, Error> {
    match client.check_access(path).await {
        Err(error) if matches!(error.reason(), Reason::NoNode | Reason::NoAuth) => Ok(false),
        granted => Ok(granted?.perms.contains(perms)),
    }
}
