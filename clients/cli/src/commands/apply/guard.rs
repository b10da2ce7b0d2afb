//! `Guard`: the operations that make a transaction fail if another run has written since the plan was made.
//!
//! A run writes the top's own data back, on the condition that the top is unchanged. That is enough between runs that
//! have the same top and may write it. For all others, a run also checks ancestors and unchanged znodes.
//!
//! The checks miss new znodes, and most of a large tree. In these cases, a run that may not write the top takes the
//! first znode that it may write. That znode is the first with its ACL, and all runs check those before the rest.
//!
//! A run that may write no data creates a sequential child, and deletes it by the name that it expects. That fails if
//! another run has taken the number.
//!
//! Nothing is held between two requests, so a run that is killed blocks no other.

use std::collections::HashSet;

use quorate_client::ops::Multi;
use quorate_client::{Call, Client, CreateMode, Error, Perms, Reason, TreeNode};

use super::directory::child_of;
use super::plan::{Change, Plan};
use super::present::Present;
use super::wanted::Wanted;
use crate::exposure::{lineage_of, parent_of};

/// Keeps the transaction of a small change small.
const CHECKS_MAX: usize = 1_000;

/// The search for a writable znode takes a request for each different ACL.
const ACLS_MAX: usize = 64;

/// After so many attempts, what keeps changing is taken for the work of a program, and not of another run.
const STRICT_ATTEMPTS_MAX: usize = 5;

/// Begins the name of the child that exists only within the transaction.
pub(super) const TICKET: &str = ".quorate-apply-";

/// The writes of programs, which must not fail every attempt.
#[derive(Default)]
pub(super) struct Noise {
    attempts: usize,
    paths: HashSet<String>,
}

impl Noise {
    /// Compares an attempt with the next one. A run with another source would have changed the plan.
    pub(super) fn record(&mut self, wanted: &Wanted, [plan, next]: [&Plan<'_>; 2], [before, now]: [&Present; 2]) {
        self.attempts += 1;
        let is_same_plan = plan.changes.iter().map(Change::path).eq(next.changes.iter().map(Change::path));
        for node in wanted.nodes.iter().filter(|_| self.attempts > STRICT_ATTEMPTS_MAX && is_same_plan) {
            let Some((old, new)) = before.znodes.get(&node.path).zip(now.znodes.get(&node.path)) else { continue };
            // A program may write many directories in turn.
            let is_foreign = node.data.is_none() && new.data.is_some() && node.path != wanted.top;
            if is_foreign || old.stat.mzxid != new.stat.mzxid {
                self.paths.insert(node.path.clone());
            }
        }
    }
}

#[derive(Default)]
pub(crate) struct Guard<'a> {
    /// Gets a new version with the same data.
    marker: Option<&'a TreeNode>,
    /// Gives its next sequence number to the ticket.
    counter: Option<&'a TreeNode>,
    /// Paths with their mzxids, the most telling first.
    checks: Vec<(&'a str, u64)>,
}

impl<'a> Guard<'a> {
    pub(super) async fn new(
        client: &Client,
        plan: &Plan<'a>,
        present: &'a Present,
        noise: &Noise,
    ) -> Result<Guard<'a>, Error> {
        let mut guard = Guard::default();
        let Some(first) = plan.changes.first() else { return Ok(guard) };
        let is_strict = noise.attempts < STRICT_ATTEMPTS_MAX;
        let realm = realm_of(client, first.path());
        let is_usable = |path: &str| realm_of(client, path) == realm;
        for (path, mzxid) in present.ancestors.iter().filter(|(path, _)| is_strict && is_usable(path)) {
            guard.checks.extend(perms_at(client, path).await?.contains(Perms::READ).then_some((path.as_str(), *mzxid)));
        }

        let updated =
            plan.changes.iter().filter_map(|it| if let Change::Update(old, _) = it { Some(old) } else { None });
        let quiet = plan.unchanged.iter().filter(|znode| !noise.paths.contains(&znode.path));
        let mut znodes: Vec<&TreeNode> = updated.chain(quiet).copied().collect();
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
        for (rank, znode) in firsts.iter().enumerate() {
            let perms = perms_at(client, &znode.path).await?;
            if perms.contains(Perms::WRITE) {
                guard.marker = ((rank == 0 || escapes_checks) && written.insert(&znode.path)).then_some(*znode);
                guard.counter = None;
                break;
            }
            let may_count = perms.contains(Perms::CREATE) && perms.contains(Perms::DELETE);
            if is_strict && may_count && !present.foreign.contains_key(&znode.path) {
                guard.counter.get_or_insert(*znode);
            }
        }
        let unwritten = firsts.into_iter().chain(rest).filter(|znode| !written.contains(&*znode.path));
        guard.checks.extend(unwritten.take(CHECKS_MAX).map(|znode| (&*znode.path, znode.stat.mzxid)));
        Ok(guard)
    }

    /// What to try if the servers have no room for this guard. The marker stays, at last only as a check.
    pub(super) fn reduced(&self) -> Option<Guard<'a>> {
        let (marker, checks) = match self.marker {
            _ if self.counter.is_some() => (None, self.checks.clone()),
            Some(marker) if self.checks.is_empty() => (None, vec![(marker.path.as_str(), marker.stat.mzxid)]),
            None if self.checks.is_empty() => return None,
            marker => (marker, Vec::new()),
        };
        Some(Guard { marker, counter: None, checks })
    }

    pub(super) fn add_to(&self, client: &Client, mut multi: Call<Multi>, operations_max: usize) -> Call<Multi> {
        if let Some(TreeNode { path, data, stat, .. }) = self.marker {
            multi = multi.add(client.set(path, data.clone()).mzxid(stat.mzxid));
        }
        if let Some(TreeNode { path, stat, .. }) = self.counter {
            // `cversion` counts creates and deletes, and the sequence number only creates.
            let (prefix, number) = (child_of(path, TICKET), stat.num_children.wrapping_add_signed(stat.cversion) / 2);
            multi = multi.add(client.create(&prefix, "").mode(CreateMode::PersistentSequential));
            multi = multi.add(client.delete(format!("{prefix}{number:010}")));
        }
        let fitting = self.checks.iter().take(operations_max.saturating_sub(multi.len()));
        fitting.fold(multi, |multi, (path, mzxid)| multi.add(client.check(*path).mzxid(*mzxid)))
    }
}

/// A multi stays within one tenant, and the znodes of the servers have rules of their own.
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
