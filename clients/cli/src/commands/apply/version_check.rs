//! `VersionCheck`: the operations that make the transaction of `apply` fail if another run has written since this run
//! read the subtree.
//!
//! **The problem.** A run writes only what differs. If two runs with different sources change different znodes, both
//! succeed, and the subtree ends up equal to neither source. Databases call that *write skew*.
//!
//! **The mechanism** is *optimistic concurrency control*. A transaction checks the versions of the znodes that its run
//! has read, and a run whose check fails reads the subtree again and starts over.
//!
//! **The rule.** Each run *bumps* the root of its subtree: it writes the root's own data back, on the condition that
//! the root is unchanged. That is enough between runs that have the same root and may write it. For all other runs, the
//! transaction also checks the versions of the ancestors, and of up to 1,000 unchanged znodes.
//!
//! - These checks miss new znodes, and most of a large tree. In these cases, a run that may not write the root bumps
//!   the first znode that it may write. That znode is the first one with its ACL, and all runs check those znodes
//!   before any others.
//! - A run that may write no data at all uses a *probe*: it creates a sequential child, and deletes it by the name that
//!   it expects. That fails if another run has taken the sequence number.
//!
//! **An example.** Runs A and B both read `/app` at mzxid 0x10. A changes only `/app/host`, and B only `/app/password`.
//! A commits first, which moves `/app` to mzxid 0x11. So B's transaction fails. B reads again, and now writes both
//! znodes from its own source.
//!
//! **The rejected alternative** is a lock. It needs a znode that every run may write, and a run that is killed would
//! block the others until its session expires. Here, nothing is held between two requests.

use std::collections::HashSet;

use quorate_client::ops::Multi;
use quorate_client::{Call, Client, CreateMode, Error, Perms, Reason, TreeNode};

use super::directory::child_of;
use super::plan::{Change, Plan};
use super::present::Present;
use super::wanted::Wanted;
use crate::exposure::{lineage_of, parent_of};

/// The most unchanged znodes whose versions a transaction checks. It keeps the transaction small if one value changes
/// in a large tree.
const CHECKS_MAX: usize = 1_000;

/// The most different ACLs that a run tries in its search for a znode that it may write. Each of them takes one
/// request.
const ACLS_MAX: usize = 64;

/// After this many failed attempts, a run assumes that the conflicts come from an application that keeps writing, and
/// not from other runs. It then relaxes its checks, because it would otherwise never finish.
const STRICT_ATTEMPTS_MAX: usize = 5;

/// The beginning of the name of a sequential child that the transaction creates and deletes again. If another run of
/// `apply` has taken the expected sequence number meanwhile, the delete fails.
pub(super) const PROBE_PREFIX: &str = ".quorate-apply-";

/// The znodes that an application keeps changing, such as one with a heartbeat. Later attempts do not check their
/// versions, because each such check would fail.
#[derive(Default)]
pub(super) struct HotZnodes {
    /// The number of attempts that this run had to repeat.
    attempts: usize,
    paths: HashSet<String>,
}

impl HotZnodes {
    /// Learns from an attempt that has to be repeated. `plan` was made from the state `before`, and `next` from the
    /// state `now`.
    pub(super) fn record(&mut self, wanted: &Wanted, [plan, next]: [&Plan<'_>; 2], [before, now]: [&Present; 2]) {
        self.attempts += 1;
        // Another run of `apply`, with different files, would have changed which znodes still differ from ours. If
        // those are the same as before, the conflict was probably with an application.
        let is_same_plan = plan.changes.iter().map(Change::path).eq(next.changes.iter().map(Change::path));
        if self.attempts <= STRICT_ATTEMPTS_MAX || !is_same_plan {
            return;
        }
        for node in &wanted.nodes {
            let Some((old, new)) = before.znodes.get(&node.path).zip(now.znodes.get(&node.path)) else { continue };
            // An application may write the data of many directories, one after the other. So if a directory has data
            // that our files lack, its version is no longer checked, even if it has not changed this time.
            let has_foreign_data = node.data.is_none() && new.data.is_some() && node.path != wanted.root;
            if has_foreign_data || old.stat.mzxid != new.stat.mzxid {
                self.paths.insert(node.path.clone());
            }
        }
    }
}

#[derive(Default)]
pub(crate) struct VersionCheck<'a> {
    /// The znode whose data the transaction writes back unchanged. Its new version makes the transaction of a
    /// simultaneous run of `apply` fail.
    bumped: Option<&'a TreeNode>,
    /// If the caller may write the data of no znode, the transaction instead creates and deletes a sequential child
    /// below this one. Two simultaneous runs of `apply` then compete for the same sequence number.
    probed: Option<&'a TreeNode>,
    /// The paths that must still have these mzxids. The most important come first, because the last ones are dropped if
    /// the transaction gets too long.
    checks: Vec<(&'a str, u64)>,
}

impl<'a> VersionCheck<'a> {
    pub(super) async fn new(
        client: &Client,
        plan: &Plan<'a>,
        present: &'a Present,
        hot_znodes: &HotZnodes,
    ) -> Result<VersionCheck<'a>, Error> {
        let mut check = VersionCheck::default();
        let Some(first) = plan.changes.first() else { return Ok(check) };
        let is_strict = hot_znodes.attempts < STRICT_ATTEMPTS_MAX;
        let realm = realm_of(client, first.path());
        let is_in_realm = |path: &str| realm_of(client, path) == realm;

        // Another run of `apply` may work on a larger subtree. It then raises the version of that subtree's root, which
        // is one of our ancestors.
        for (path, stat) in &present.ancestors {
            if is_strict && is_in_realm(path) && perms_at(client, path).await?.contains(Perms::READ) {
                check.checks.push((path, stat.mzxid));
            }
        }

        let mut znodes = remaining_znodes(plan, hot_znodes);
        znodes.retain(|znode| is_in_realm(&znode.path));
        let (representatives, others) = split_by_acl(znodes);

        let mut written: HashSet<&str> = plan.changes.iter().map(Change::path).collect();
        let only_creates = plan.changes.iter().all(|change| matches!(change, Change::Create(_)));
        let could_go_unnoticed = only_creates || present.znodes.len() > CHECKS_MAX;
        for (rank, &znode) in representatives.iter().enumerate() {
            let perms = perms_at(client, &znode.path).await?;
            if perms.contains(Perms::WRITE) {
                // The first znode is normally the root of the subtree, whose version is always raised. That of any
                // other znode is raised only if a simultaneous run of `apply` could otherwise miss our changes. A znode
                // that the plan updates gets a new version anyway.
                let needs_bump = rank == 0 || could_go_unnoticed;
                if needs_bump && !written.contains(znode.path.as_str()) {
                    written.insert(&znode.path);
                    check.bumped = Some(znode);
                }
                check.probed = None;
                break;
            }
            let may_probe = perms.contains(Perms::CREATE) && perms.contains(Perms::DELETE);
            if is_strict && may_probe && !present.foreign.contains_key(&znode.path) {
                check.probed.get_or_insert(znode);
            }
        }

        let unwritten = representatives.into_iter().chain(others).filter(|znode| !written.contains(&*znode.path));
        check.checks.extend(unwritten.take(CHECKS_MAX).map(|znode| (&*znode.path, znode.stat.mzxid)));
        Ok(check)
    }

    /// Returns a version check with fewer operations, to try if this one makes the transaction exceed a limit or a
    /// quota. The sequential child is dropped first, then the checks of unchanged znodes. At last, the write that
    /// raises a version becomes a mere check of that version. Returns `None` if nothing is left to drop.
    pub(super) fn reduced(&self) -> Option<VersionCheck<'a>> {
        if self.probed.is_some() {
            return Some(VersionCheck { bumped: None, probed: None, checks: self.checks.clone() });
        }
        if !self.checks.is_empty() {
            return Some(VersionCheck { bumped: self.bumped, probed: None, checks: Vec::new() });
        }
        let bumped = self.bumped?;
        Some(VersionCheck { bumped: None, probed: None, checks: vec![(bumped.path.as_str(), bumped.stat.mzxid)] })
    }

    pub(super) fn add_to(&self, client: &Client, mut multi: Call<Multi>, operations_max: usize) -> Call<Multi> {
        if let Some(TreeNode { path, data, stat, .. }) = self.bumped {
            multi = multi.add(client.set(path, data.clone()).mzxid(stat.mzxid));
        }
        if let Some(TreeNode { path, stat, .. }) = self.probed {
            // The next sequence number is the number of children ever created. `cversion` is creates plus deletes, and
            // `num_children` is creates minus deletes, so their sum is twice that number.
            let number = stat.num_children.wrapping_add_signed(stat.cversion) / 2;
            let prefix = child_of(path, PROBE_PREFIX);
            multi = multi.add(client.create(&prefix, "").mode(CreateMode::PersistentSequential));
            multi = multi.add(client.delete(format!("{prefix}{number:010}")));
        }
        let free_operations = operations_max.saturating_sub(multi.len());
        for (path, mzxid) in self.checks.iter().take(free_operations) {
            multi = multi.add(client.check(*path).mzxid(*mzxid));
        }
        multi
    }
}

/// The znodes whose versions the transaction can check or raise: those that the plan updates or leaves as they are. Of
/// the latter, the ones that an application keeps writing are left out, because their checks would always fail.
fn remaining_znodes<'a>(plan: &Plan<'a>, hot_znodes: &HotZnodes) -> Vec<&'a TreeNode> {
    let mut znodes = Vec::new();
    for change in &plan.changes {
        if let Change::Update(old, _) = change {
            znodes.push(*old);
        }
    }
    znodes.extend(plan.unchanged.iter().filter(|znode| !hot_znodes.paths.contains(&znode.path)));
    znodes
}

/// Sorts the znodes from the root downwards, and returns the first znode with each distinct ACL, and then all others. A
/// run of `apply` raises the version of the first znode that it may write. Whatever its permissions are, that znode is
/// in the first list, which all runs check.
fn split_by_acl(mut znodes: Vec<&TreeNode>) -> (Vec<&TreeNode>, Vec<&TreeNode>) {
    // Znodes with children come first, the highest first. Another run of `apply` may have one of them as the root of
    // its subtree, and then raises that znode's version.
    znodes.sort_by_cached_key(|znode| {
        let is_leaf = znode.stat.num_children == 0;
        (is_leaf, lineage_of(&znode.path).count(), znode.path.as_str())
    });
    let mut representatives: Vec<&TreeNode> = Vec::new();
    let mut others = Vec::new();
    for znode in znodes {
        if representatives.len() < ACLS_MAX && representatives.iter().all(|earlier| earlier.acl != znode.acl) {
            representatives.push(znode);
        } else {
            others.push(znode);
        }
    }
    (representatives, others)
}

/// The root of the tenant that contains `path`, or `/zookeeper`, or `None` for the ordinary tree. A transaction checks
/// only znodes with the same result: it cannot span two tenants, and the znodes of the servers have rules of their own.
fn realm_of(client: &Client, path: &str) -> Option<String> {
    let (_, absolute) = client.outside_chroot(path);
    lineage_of(&absolute).find(|path| *path == "/zookeeper" || parent_of(path) == Some("/tenants")).map(str::to_owned)
}

async fn perms_at(client: &Client, path: &str) -> Result<Perms, Error> {
    match client.check_access(path).await {
        Err(error) if matches!(error.reason(), Reason::NoNode | Reason::NoAuth) => Ok(Perms::default()),
        granted => Ok(granted?.perms),
    }
}
