//! `AclRewrite`: changes the ACLs of a subtree one by one, as a rule decides.
//!
//! Each change expects the version of the ACL that the rule has seen. Children come before their parents, so after an
//! interruption the top is not newly protected, and the same command finds what is left.

mod subtree;
mod unchanged;

use std::collections::{BTreeSet, HashSet};

use futures_util::{StreamExt as _, stream};
use indicatif::ProgressFinish;
use quorate_client::{Acl, Client, Error, Perms, Reason};

pub(crate) use self::subtree::{Subtree, Znode};
pub(crate) use self::unchanged::{Cause, Unchanged, print_list};
use crate::acl_entries::only_for_top;
use crate::commands::import::progress_bar;
use crate::concurrent_requests::IN_FLIGHT_MAX;
use crate::exposure::lineage_of;
use crate::report::print_message;

/// Maximum number of passes over a subtree. Further passes would only find znodes that clients keep creating with ACLs of
/// their own.
const PASSES_MAX: usize = 4;

/// What a rule decides for a znode.
pub(crate) enum Step {
    /// The znode should have this ACL, and may have it already.
    Set(Acl),
    Skip(Cause),
    SkipSubtree(Cause),
}

impl Step {
    /// Skips a descendant at which the reach of the top ends.
    pub(crate) fn at_border(znode: &Znode, top: &str) -> Option<Step> {
        let cause = if znode.is_reserved { Cause::Reserved } else { Cause::Protected };
        (znode.path != top && (znode.is_reserved || znode.acl.is_for_subtree())).then_some(Step::SkipSubtree(cause))
    }
}

/// Returns the changes that a rule asks for, parents first, and the znodes that it skips or cannot see.
pub(crate) fn plan(subtree: &Subtree, rule: impl Fn(&Znode) -> Step) -> (Vec<(&Znode, Acl)>, Unchanged) {
    let (mut changes, mut unchanged, mut skipped) = (Vec::new(), Unchanged::default(), HashSet::new());
    for znode in &subtree.znodes {
        if lineage_of(&znode.path).any(|path| skipped.contains(path)) {
            continue;
        }
        match rule(znode) {
            Step::Set(acl) => changes.extend((acl != znode.acl).then_some((znode, acl))),
            Step::Skip(cause) => unchanged.add(cause, &znode.path),
            Step::SkipSubtree(cause) => {
                skipped.insert(&*znode.path);
                unchanged.add(cause, &znode.path);
            }
        }
    }
    let unreadable = subtree.unreadable.iter().filter(|path| !lineage_of(path).any(|path| skipped.contains(path)));
    unreadable.for_each(|path| unchanged.add(Cause::Unreadable, path));
    (changes, unchanged)
}

/// Fails if the servers would refuse this ACL, and changes nothing: they compare the version last.
pub(crate) async fn rehearse(client: &Client, path: &str, acl: &Acl) -> Result<(), Error> {
    match client.set_acl(path, only_for_top(acl.clone())).aversion(i32::MAX).await {
        Err(error) if error.reason() != Reason::BadVersion => Err(error),
        _ => Ok(()),
    }
}

/// Locks readers out of the top before they lose its descendants. Their copies then become stale, and not empty. Returns
/// the top with the version of its ACL after that.
async fn close_first(client: &Client, top: &Znode, acl: &Acl) -> Result<Znode, Error> {
    let (mut top, mut acl) = (top.clone(), acl.clone());
    let readers = |acl: &Acl| -> HashSet<(String, String)> {
        let reading = acl.0.iter().filter(|entry| entry.perms.contains(Perms::READ));
        reading.map(|entry| (entry.scheme.clone(), entry.id.clone())).collect()
    };
    // A new reader has to find the descendants when it gets the top.
    let before = readers(&top.acl);
    if before.iter().any(|(scheme, _)| scheme == "world") || readers(&acl).is_subset(&before) {
        acl.0.retain(|entry| entry.scheme != "subtree" || top.acl.is_for_subtree());
        let set = || client.set_acl(&top.path, only_for_top(acl.clone()));
        // Fails as a whole if the caller could not finish its work with this ACL.
        let change = client.multi().add(set().aversion(top.stat.aversion)).add(client.check(&top.path)).add(set());
        if change.await?.into_result().is_ok() {
            top.stat.aversion += 2;
        }
    }
    Ok(top)
}

#[derive(Default)]
pub(crate) struct AclRewrite {
    pub(crate) dry_run: bool,
    /// Whether callers lose access. The top of a protected subtree is then set again after any change below it, because
    /// the servers hide the earlier changes of the subtree at that moment.
    pub(crate) hides_past: bool,
    pub(crate) changed: BTreeSet<String>,
    pub(crate) unchanged: Unchanged,
}

impl AclRewrite {
    /// Each further pass finds the znodes that were created or changed during the one before it. Returns whether a last
    /// look has found no more. Once the top is changed, the rule also gets its ACL as the servers have stored it.
    pub(crate) async fn run(
        &mut self,
        client: &Client,
        mut subtree: Subtree,
        rule: impl Fn(&Znode, Option<&Acl>) -> Step,
    ) -> Result<bool, Error> {
        let top = subtree.top().path.clone();
        let passes = async {
            for _ in 0..PASSES_MAX {
                let stored = self.changed.contains(&top).then_some(&subtree.top().acl);
                let (changes, unchanged) = plan(&subtree, |znode| rule(znode, stored));
                self.unchanged = unchanged;
                let has_changed = self.pass(client, &subtree, changes).await?;
                if self.dry_run || !has_changed && !self.unchanged.has_any(&[Cause::Conflict]) {
                    return Ok(true);
                }
                let unreadable: HashSet<String> = subtree.unreadable.drain(..).collect();
                subtree = match Subtree::read(client, &top).await {
                    Err(error) if error.reason() == Reason::NoAuth => break,
                    read => read?,
                };
                // The caller has given up its own access.
                if subtree.unreadable.iter().any(|path| self.changed.contains(path) && !unreadable.contains(path)) {
                    break;
                }
            }
            Ok(false)
        };
        passes.await.inspect_err(|_| print_message(format_args!("{top} is not finished: repeat the command")))
    }

    /// Returns whether an ACL was changed.
    async fn pass(&mut self, client: &Client, subtree: &Subtree, changes: Vec<(&Znode, Acl)>) -> Result<bool, Error> {
        let is_top = |(znode, acl): &(&Znode, Acl)| acl.is_for_subtree() || znode.path == subtree.top().path;
        let (mut tops, others): (Vec<_>, Vec<_>) = changes.into_iter().partition(is_top);
        let closed;
        if self.hides_past
            && !self.dry_run
            && !others.is_empty()
            && let Some((top, acl)) = tops.iter_mut().find(|(top, _)| top.path == subtree.top().path)
        {
            closed = close_first(client, top, acl).await?;
            *top = &closed;
        }
        let changed = self.set_all(client, &others).await?;
        if self.hides_past {
            let mut above: HashSet<&str> = changed.iter().flat_map(|path| lineage_of(path)).collect();
            tops.iter().for_each(|(top, _)| _ = above.remove(&*top.path));
            let again = subtree.znodes.iter().filter(|top| top.acl.is_for_subtree() && above.contains(&*top.path));
            tops.extend(again.map(|top| (top, top.acl.clone())));
        }
        Ok(self.set_all(client, &tops).await?.len() + changed.len() > 0)
    }

    /// Returns the paths of the changed znodes.
    async fn set_all<'a>(&mut self, client: &Client, changes: &[(&'a Znode, Acl)]) -> Result<Vec<&'a str>, Error> {
        let (dry_run, progress) = (self.dry_run, progress_bar(changes.len()).with_finish(ProgressFinish::AndClear));
        let sets = changes.iter().rev().map(|(Znode { path, stat, .. }, acl)| async move {
            if dry_run {
                let is_permitted = client.check_access(path).await?.perms.contains(Perms::ADMIN);
                return is_permitted.then_some(()).ok_or_else(|| Error::new(Reason::NoAuth, ""));
            }
            client.set_acl(path, only_for_top(acl.clone())).aversion(stat.aversion).await.map(drop)
        });
        let mut results = stream::iter(sets).buffered(IN_FLIGHT_MAX).zip(stream::iter(changes.iter().rev()));
        let mut changed = Vec::new();
        while let Some((result, (znode, acl))) = results.next().await {
            progress.inc(1);
            let is_change = *acl != znode.acl;
            let Err(error) = result else {
                changed.extend(is_change.then_some(&*znode.path));
                continue;
            };
            let cause = match error.reason() {
                Reason::NoNode => continue,
                Reason::NoAuth if error.message().contains("the scope ") => return Err(error),
                Reason::NoAuth if !is_change => continue,
                Reason::NoAuth if znode.stat.is_ephemeral() => Cause::Ephemeral,
                Reason::NoAuth => Cause::Denied,
                Reason::InvalidAcl | Reason::TooLarge => Cause::Invalid,
                Reason::BadVersion => Cause::Conflict,
                _ => return Err(error),
            };
            self.unchanged.add(cause, &znode.path);
        }
        self.changed.extend(changed.iter().map(|path| (*path).to_owned()));
        Ok(changed)
    }
}
