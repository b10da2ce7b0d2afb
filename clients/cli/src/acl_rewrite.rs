//! `AclRewrite`: changes the ACLs of a subtree, as a rule decides.
//!
//! Each change expects the version of the ACL that the rule has seen. Children come before their parents, so after an
//! interruption the top is not newly protected, and the same command finds what is left.

mod order;
mod subtree;
mod unchanged;

use std::collections::{BTreeSet, HashSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{Acl, Client, Error, Perms, Reason, Stat};

pub use self::order::{INTERIM_NOTE, interim_acl};
pub(crate) use self::order::{is_local, set_in_order};
pub(crate) use self::subtree::{Subtree, Znode, borders_among};
pub(crate) use self::unchanged::{Cause, Unchanged, print_list};
use crate::acl_entries::only_for_top;
use crate::concurrent_requests::IN_FLIGHT_MAX;
use crate::exposure::{lineage_of, lineages_of};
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
    let mut changes = Vec::new();
    let mut unchanged = Unchanged::default();
    let mut skipped = HashSet::new();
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
    for path in unreadable {
        unchanged.add(Cause::Unreadable, path);
    }
    (changes, unchanged)
}

/// Fails if the servers would refuse this ACL, and changes nothing: they compare the version last.
pub(crate) async fn rehearse(client: &Client, path: &str, acl: &Acl) -> Result<(), Error> {
    match client.set_acl(path, only_for_top(acl.clone())).aversion(i32::MAX).await {
        Err(error) if error.reason() != Reason::BadVersion => Err(error),
        _ => Ok(()),
    }
}

#[derive(Default)]
pub(crate) struct AclRewrite {
    pub(crate) dry_run: bool,
    /// Whether callers lose access. The top of a protected subtree is then set again after any change below it, because
    /// the servers hide the earlier changes of the subtree at that moment.
    pub(crate) hides_past: bool,
    /// Whether the rule ignores the entries that a znode has.
    pub(crate) replaces: bool,
    pub(crate) changed: BTreeSet<String>,
    pub(crate) unchanged: Unchanged,
}

impl AclRewrite {
    /// Each further pass finds the znodes that were created or changed during the one before it. Returns whether none
    /// can be left. Once the top is changed, the rule also gets its ACL as the servers have stored it.
    pub(crate) async fn run(
        &mut self,
        client: &Client,
        mut subtree: Subtree,
        rule: impl Fn(&Znode, Option<&Acl>) -> Step,
    ) -> Result<bool, Error> {
        let top = subtree.top().path.clone();
        let passes = async {
            let mut has_grown = false;
            for _ in 0..PASSES_MAX {
                let stored = self.changed.contains(&top).then_some(&subtree.top().acl);
                let (changes, unchanged) = plan(&subtree, |znode| rule(znode, stored));
                self.unchanged = unchanged;
                let has_changed;
                (has_changed, has_grown) = self.pass(client, &subtree, changes).await?;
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
            Ok(!has_grown)
        };
        passes
            .await
            .inspect_err(|_| print_message(format_args!("{top} is not finished: repeat the command; {INTERIM_NOTE}")))
    }

    /// Returns whether an ACL was changed, and whether a znode got a child between the look and its change.
    async fn pass<'a>(
        &mut self,
        client: &Client,
        subtree: &'a Subtree,
        mut changes: Vec<(&'a Znode, Acl)>,
    ) -> Result<(bool, bool), Error> {
        if self.hides_past {
            let mut above = lineages_of(changes.iter().map(|(znode, _)| &*znode.path));
            // An interrupted command may have left only this to do.
            above.extend(self.changed.is_empty().then_some(&*subtree.top().path));
            for (znode, _) in &changes {
                above.remove(&*znode.path);
            }
            let again = subtree.znodes.iter().filter(|top| top.acl.is_for_subtree() && above.contains(&*top.path));
            changes.extend(again.map(|top| (top, top.acl.clone())));
        }
        let checks = changes.iter().map(|(znode, _)| async move {
            let is_permitted = client.check_access(&znode.path).await?.perms.contains(Perms::ADMIN);
            is_permitted.then_some(znode.stat).ok_or_else(|| Error::new(Reason::NoAuth, ""))
        });
        let results = match self.dry_run {
            true => {
                let checks =
                    stream::iter(checks).buffered(IN_FLIGHT_MAX).enumerate().map(|(at, result)| match result {
                        Err(error) if !is_local(&error) => Err(error),
                        result => Ok((at, result)),
                    });
                checks.try_collect().await?
            }
            false => set_in_order(client, &changes, self.replaces).await?,
        };
        let mut changed = Vec::new();
        let mut has_grown = false;
        // Deleting a child leaves this sum as it is.
        let growth = |stat: &Stat| stat.cversion.wrapping_add_unsigned(stat.num_children);
        for (at, result) in results {
            let (znode, acl) = &changes[at];
            let is_change = *acl != znode.acl;
            has_grown |= is_change && result.as_ref().is_ok_and(|stat| growth(stat) != growth(&znode.stat));
            let Err(error) = result else {
                changed.extend(is_change.then_some(&*znode.path));
                continue;
            };
            let cause = match error.reason() {
                Reason::NoNode => continue,
                _ if !is_local(&error) => return Err(error),
                Reason::NoAuth if !is_change => continue,
                Reason::NoAuth if znode.stat.is_ephemeral() => Cause::Ephemeral,
                Reason::NoAuth => Cause::Denied,
                Reason::BadVersion => Cause::Conflict,
                _ => Cause::Invalid,
            };
            self.unchanged.add(cause, &znode.path);
        }
        self.changed.extend(changed.iter().map(|path| (*path).to_owned()));
        Ok((!changed.is_empty(), has_grown))
    }
}
