//! `Writer`: sends the changes of a plan.
//!
//! A rehearsal sends the same multi with a last check that cannot hold. So the servers decide about permissions, quotas
//! and limits, and change nothing.

use std::collections::{BTreeMap, HashSet};

use quorate_client::{Acl, AclEntry, Client, Error, MultiResult, Perms, Reason};

use super::plan::Change;
use super::version_check::{PROBE_PREFIX, VersionCheck};
use crate::acl_entries::{acl_bytes, for_descendants, only_for_top};
use crate::commands::import::destination::Destination;
use crate::commands::import::progress_bar;
use crate::exit::Failure;
use crate::exposure::{lineage_of, parent_of};
use crate::report::print_message;

/// The most changes in one transaction. A multi can have 4,096 operations, and one is kept for the last check of a
/// rehearsal, or for the first operation of the version check.
const CHANGES_MAX: usize = 4_095;

/// Of a txn, unless the servers accept larger values than usual. A rehearsal ends before the servers check this limit.
const BYTES_MAX: usize = 4 << 20;

/// What the servers add to each change in a txn.
const CHANGE_BYTES: usize = 100;

/// A quarter of a txn, because the sizes are estimates.
const STEP_BYTES: usize = 1 << 20;
const STEP_CHANGES: usize = 1_000;

/// The new parents that grant CREATE to all callers until the end of the txn, so that only the txn itself can use that.
type Opened<'a> = BTreeMap<&'a str, FinalAcl<'a>>;

struct FinalAcl<'a> {
    acl: &'a Acl,
    is_inherited: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Outcome {
    /// All changes are in the txn with this zxid.
    Committed(u64),
    /// The version check has failed, because someone has written since the subtree was read. Nothing was written.
    Conflict,
    /// There were no changes, or they were rehearsed, or written in steps.
    Done,
}

#[derive(Clone, Copy)]
pub(crate) struct Writer<'a> {
    pub(crate) client: &'a Client,
    pub(crate) is_rehearsal: bool,
    /// Of the longest ACL that a new znode inherits.
    pub(crate) inherited_bytes: usize,
    pub(crate) version_check: Option<&'a VersionCheck<'a>>,
}

impl Writer<'_> {
    pub(crate) async fn write(
        self,
        changes: &[Change<'_>],
        destination: &Destination<'_>,
        allows_steps: bool,
    ) -> Result<Outcome, Failure> {
        let mut sent = self.send_whole(changes, &Opened::new()).await;
        if sent.as_ref().is_err_and(|error| error.reason() == Reason::NoAuth && !error.maybe_applied())
            && let opened = parents_to_open(changes, destination)
            && !opened.is_empty()
        {
            sent = self.send_whole(changes, &opened).await;
        }
        match sent {
            Err(error) if error.reason() == Reason::TooLarge && allows_steps => {
                Writer { version_check: None, ..self }.write_in_steps(changes).await.map(|()| Outcome::Done)
            }
            Err(error) if error.reason() == Reason::TooLarge => {
                let advice = "with --allow-steps it takes several, between which others see a part of it";
                let text = format!("the change is too large for one transaction ({}); {advice}", error.message());
                Err(Error::new(Reason::TooLarge, text).into())
            }
            sent => sent.map_err(|error| Failure::Apply { made: 0, error }),
        }
    }

    async fn send_whole(self, changes: &[Change<'_>], opened: &Opened<'_>) -> Result<Outcome, Error> {
        // The changes alone may be just within a limit or a quota. If the transaction fails for such a reason, it is
        // repeated with less and less of the version check.
        let may_be_caused_by_check = |error: &Error| {
            let is_limit = matches!(error.reason(), Reason::TooLarge | Reason::QuotaExceeded);
            (is_limit || error.path().is_some_and(|path| path.contains(PROBE_PREFIX))) && !error.maybe_applied()
        };
        let mut sent = self.send(changes, opened).await;
        let mut reduced = self.version_check.and_then(VersionCheck::reduced);
        while sent.as_ref().is_err_and(may_be_caused_by_check)
            && let Some(version_check) = reduced
        {
            sent = Writer { version_check: Some(&version_check), ..self }.send(changes, opened).await;
            if matches!(sent, Ok(Outcome::Committed(_))) {
                print_message("warning: a limit of the servers left no room for all checks against a simultaneous run");
            }
            reduced = version_check.reduced();
        }
        sent
    }

    async fn write_in_steps(self, changes: &[Change<'_>]) -> Result<(), Failure> {
        Writer { is_rehearsal: true, ..self }
            .rehearse_steps(changes)
            .await
            .map_err(|error| Failure::Apply { made: 0, error })?;
        if self.is_rehearsal {
            return Ok(());
        }
        let progress = progress_bar(changes.len());
        for step in self.steps(changes) {
            self.send(step, &Opened::new())
                .await
                .map_err(|error| Failure::Apply { made: progress.position(), error })?;
            progress.inc(step.len() as u64);
        }
        Ok(())
    }

    /// Tries all that can be tried without the steps before it.
    async fn rehearse_steps(self, changes: &[Change<'_>]) -> Result<(), Error> {
        let mut new = BTreeMap::new();
        let mut tried = HashSet::new();
        let mut independent = Vec::new();
        for change in changes {
            let parent = parent_of(change.path()).unwrap_or_default();
            match change {
                Change::Create(node) => {
                    new.insert(node.path.as_str(), *node);
                    let Some(new_parent) = new.get(parent) else {
                        independent.push(*change);
                        continue;
                    };
                    // Its ACL may deny children, and it cannot stay open between two steps.
                    if new_parent.acl.is_some() && tried.insert(parent) {
                        let lineage = lineage_of(&node.path).map_while(|path| new.get(path).copied());
                        let mut chain: Vec<_> = lineage.map(Change::Create).collect();
                        chain.reverse();
                        self.send(&chain, &Opened::new()).await?;
                    }
                }
                // The parent's ACL decides, before the servers look for children.
                Change::Delete(_) if !tried.insert(parent) => {}
                Change::Delete(old) if old.stat.num_children > 0 => match self.send(&[*change], &Opened::new()).await {
                    Err(error) if error.reason() == Reason::NotEmpty => {}
                    sent => sent.map(drop)?,
                },
                Change::Delete(_) | Change::Update(..) => independent.push(*change),
            }
        }
        for step in self.steps(&independent) {
            self.send(step, &Opened::new()).await?;
        }
        Ok(())
    }

    fn steps<'a, 'b>(self, mut rest: &'a [Change<'b>]) -> impl Iterator<Item = &'a [Change<'b>]> {
        std::iter::from_fn(move || {
            let mut bytes = 0;
            let fitting = rest.iter().take(STEP_CHANGES).take_while(|change| {
                bytes += self.bytes_of(change);
                bytes <= STEP_BYTES
            });
            rest.split_off(..fitting.count().max(1))
        })
    }

    fn bytes_of(self, change: &Change<'_>) -> usize {
        let acl =
            if let Change::Create(new) = change { new.acl.as_ref().map_or(self.inherited_bytes, acl_bytes) } else { 0 };
        CHANGE_BYTES + change.path().len() + change.data()[1].map_or(0, |data| data.len()) + acl
    }

    async fn send(self, changes: &[Change<'_>], opened: &Opened<'_>) -> Result<Outcome, Error> {
        let Some(first) = changes.first() else { return Ok(Outcome::Done) };
        let client = self.client;
        let count = changes.len() + opened.len();
        let bytes: usize = changes.iter().map(|change| self.bytes_of(change)).sum();
        let largest = changes.iter().filter_map(|change| Some(change.data()[1]?.len())).max().unwrap_or(0);
        if count > CHANGES_MAX || count > 1 && bytes > (4 * largest).clamp(BYTES_MAX, 4 * BYTES_MAX) {
            return Err(Error::new(Reason::TooLarge, format!("{count} writes with about {bytes} bytes")));
        }
        // Deletes come first, so that a renamed file fits a quota.
        let (writes, deletes) = changes.split_at(changes.partition_point(|it| !matches!(it, Change::Delete(_))));
        let mut multi = deletes.iter().chain(writes).fold(client.multi(), |multi, change| match change {
            Change::Create(new) => {
                let parent = parent_of(&new.path).and_then(|parent| opened.get(parent));
                let inherited = parent.filter(|it| it.is_inherited).map(|it| for_descendants(it.acl));
                let Some(mut acl) = new.acl.clone().or(inherited) else { return multi.add(new.create(client, None)) };
                if opened.contains_key(change.path()) {
                    let perms = Perms::CREATE | Perms::ADMIN;
                    acl.0.push(AclEntry { perms, scheme: "world".into(), id: "anyone".into() });
                }
                multi.add(new.create(client, Some(acl)))
            }
            Change::Update(old, new) => multi.add(client.set(&old.path, new.data.clone()).mzxid(old.stat.mzxid)),
            Change::Delete(old) => multi.add(client.delete(&old.path).mzxid(old.stat.mzxid)),
        });
        for (path, FinalAcl { acl, .. }) in opened {
            multi = multi.add(client.set_acl(*path, only_for_top((*acl).clone())));
        }
        if self.is_rehearsal {
            let exists = client.check(first.path());
            multi = multi.add(if matches!(first, Change::Delete(_)) { exists } else { exists.not_exists() });
        }
        // The version check comes last, so that the first failure tells two cases apart. If one of the changes fails,
        // someone has edited that very znode, and the run ends instead of overwriting it. If only the version check
        // fails, the run starts over.
        if let Some(version_check) = self.version_check {
            multi = version_check.add_to(client, multi, CHANGES_MAX + 1);
        }
        let reply = multi.outcomes().await?;
        // The reply itself may have the zxid of a later state.
        let zxid = reply.results.iter().flatten().find_map(|result| match result {
            MultiResult::Created(created) => Some(created.stat.mzxid),
            MultiResult::Updated(updated) => Some(updated.stat.mzxid),
            MultiResult::Deleted(_) | MultiResult::AclSet(_) | MultiResult::Checked => None,
        });
        let zxid = zxid.unwrap_or(reply.zxid);
        let are_changes_valid = reply.first_failure() >= Some(count);
        let is_conflict = |error: &Error| matches!(error.reason(), Reason::BadVersion | Reason::NoNode);
        match reply.into_result() {
            Err(_) if are_changes_valid && self.is_rehearsal => Ok(Outcome::Done),
            Err(error) if are_changes_valid && is_conflict(&error) => Ok(Outcome::Conflict),
            result => result.map(|_| Outcome::Committed(zxid)),
        }
    }
}

/// The ACL of a new znode may keep its creator from creating the children.
fn parents_to_open<'a>(changes: &[Change<'a>], destination: &Destination<'_>) -> Opened<'a> {
    let new = || changes.iter().filter_map(|change| if let Change::Create(node) = change { Some(*node) } else { None });
    let acls: BTreeMap<&str, &Acl> = new().filter_map(|node| Some((&*node.path, node.acl.as_ref()?))).collect();
    let open = |path: &'a str| {
        let acl = *acls.get(path)?;
        let has_new_top = lineage_of(path).filter_map(|it| acls.get(it)).any(|it| it.is_for_subtree());
        Some((path, FinalAcl { acl, is_inherited: has_new_top || destination.is_protected(path)? }))
    };
    new().filter_map(|node| open(parent_of(&node.path)?)).collect()
}
