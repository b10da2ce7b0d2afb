//! The order in which the ACLs of a subtree change, if one txn cannot change them all.
//!
//! Invariant: a reader loses a parent before its descendants, and gains it after them. So a copy of the parent's subtree
//! is whole or stale, wherever the command stops. On the way down, parents get an [`interim_acl`]. On the way up, all
//! znodes get their new ACL.

use std::cell::Cell;

use futures_util::StreamExt as _;
use indicatif::ProgressFinish;
use quorate_client::{Acl, AclEntry, Client, Error, Identity, MultiReply, MultiResult, Perms, Reason, Stat};

use super::Znode;
use crate::acl_entries::{ACL_ENTRIES_MAX, acl_bytes, is_personal, names, only_for_top};
use crate::commands::import::progress_bar;
use crate::concurrent_requests::send_until_failure;
use crate::exposure::{lineage_of, lineages_of, parent_of};
use crate::input::MULTI_CHANGES_MAX;
use crate::precondition::ANY_VERSION;

/// Size of a multi that all servers accept.
const MULTI_BYTES_MAX: usize = 1 << 20;

/// What a user has to know when a command has stopped.
pub const INTERIM_NOTE: &str =
    "until then, parents may have interim ACLs, which lock out former readers but not writers";

/// The ACL of a parent while its descendants change: `old`, with only those readers that `new` has, too. `None` if no
/// reader is lost. A lost reader leaves an entry without permissions, which tells a repeated command about it.
///
/// A repeated command has to list the children, so the caller with the identities `own` stays a reader, unless only
/// `world` can say so. It gets an entry of its own only if the command `replaces` whole ACLs, which removes that again.
pub fn interim_acl(old: &Acl, new: &Acl, own: &[Identity], replaces: bool) -> Option<Acl> {
    let reads = |entry: &&AclEntry| entry.perms.contains(Perms::READ);
    let admits = |acl: &Acl, reader: &AclEntry| {
        acl.0.iter().filter(reads).any(|it| it.scheme == "world" || it.scheme == reader.scheme && it.id == reader.id)
    };
    let may_be_own = |entry: &AclEntry| {
        let is_network = entry.scheme == "ip" && entry.id.contains('/');
        own.iter().any(|own| names(entry, &own.scheme, &own.id) || is_network && own.scheme == "ip")
    };
    let names_caller = replaces && own.iter().any(is_personal);
    let may_lose_own = names_caller || old.0.iter().filter(reads).any(|it| may_be_own(it) && admits(new, it));
    let is_only_own =
        |it: &AclEntry| own.iter().any(|own| is_personal(own) && own.scheme == it.scheme && own.id == it.id);
    let mut acl = old.clone();
    let mut lost = Vec::new();
    for entry in &mut acl.0 {
        if reads(&&*entry) && !admits(new, entry) && !is_only_own(entry) && (may_lose_own || !may_be_own(entry)) {
            entry.perms.0 &= !Perms::READ.0;
            lost.push(AclEntry { perms: Perms::default(), ..entry.clone() });
        }
    }
    if lost.is_empty() {
        return None;
    }
    if names_caller && lost.iter().any(|entry| entry.scheme == "world" || may_be_own(entry)) {
        acl.0.push(AclEntry { perms: Perms::READ, scheme: "auth".into(), id: String::new() });
    }
    let staying = new.0.iter().filter(reads).filter(|entry| admits(old, entry) && !admits(&acl, entry));
    let staying: Vec<_> = staying.map(|entry| AclEntry { perms: Perms::READ, ..entry.clone() }).collect();
    acl.0.extend(staying.into_iter().chain(lost));
    acl.0.truncate(old.0.len().max(ACL_ENTRIES_MAX - 1));
    Some(acl)
}

/// Whether an error concerns only one znode, so that the others can still be changed.
pub(crate) fn is_local(error: &Error) -> bool {
    match error.reason() {
        Reason::NoAuth => !error.message().contains("this needs the scope "),
        reason => matches!(reason, Reason::NoNode | Reason::InvalidAcl | Reason::TooLarge | Reason::BadVersion),
    }
}

/// Makes the changes, each if its znode still has the same version of the ACL. Returns the results, with the indexes of
/// their changes. After an error that is not [local](is_local), no more changes are sent.
pub(crate) async fn set_in_order(
    client: &Client,
    changes: &[(&Znode, Acl)],
    replaces: bool,
) -> Result<Vec<(usize, Result<Stat, Error>)>, Error> {
    let set = |at: usize, acl: &Acl, version: i32| {
        let znode = changes[at].0;
        let call = client.set_acl(&changes[at].0.path, only_for_top(acl.clone()));
        if znode.stat.aversion == ANY_VERSION { call } else { call.aversion(version) }
    };
    let mut versions: Vec<i32> = changes.iter().map(|(znode, _)| znode.stat.aversion).collect();
    let depth = |at: &usize| lineage_of(&changes[*at].0.path).count();
    let mut order: Vec<usize> = (0..changes.len()).collect();
    order.sort_by_cached_key(depth);
    let bytes: usize = changes.iter().map(|(znode, acl)| znode.path.len() + acl_bytes(acl)).sum();
    if (2..=MULTI_CHANGES_MAX).contains(&changes.len()) && bytes <= MULTI_BYTES_MAX {
        let sets = order.iter().rev().map(|&at| set(at, &changes[at].1, versions[at]));
        let reply = sets.fold(client.multi(), |multi, set| multi.add(set)).await;
        match reply.and_then(MultiReply::into_result) {
            // One znode may be refused, or the znodes may be in several tenants.
            Err(error) if !error.maybe_applied() && !error.is_retryable() => {}
            Err(error) => return Ok(order.into_iter().map(|at| (at, Err(error.clone()))).collect()),
            Ok(results) => {
                let stats = results.into_iter().filter_map(|result| match result {
                    MultiResult::AclSet(updated) => Some(Ok(updated.stat)),
                    _ => None,
                });
                return Ok(order.into_iter().rev().zip(stats).collect());
            }
        }
    }

    let own = client.who_am_i().await?.identities;
    let parents = lineages_of(changes.iter().filter_map(|(znode, _)| parent_of(&znode.path)));
    let progress = progress_bar(changes.len()).with_finish(ProgressFinish::AndClear);
    let has_failed = Cell::new(false);
    let mut results = Vec::new();
    // Each level waits for the one before it, because a broken connection can reorder concurrent requests.
    let levels = || order.chunk_by(|one, other| depth(one) == depth(other));
    for (level, is_interim) in levels().map(|level| (level, true)).chain(levels().rev().map(|level| (level, false))) {
        let expected: Vec<i32> = level.iter().map(|at| versions[*at]).collect();
        let sets = level.iter().zip(expected).filter_map(|(&at, version)| {
            let (znode, acl) = &changes[at];
            let call = match is_interim {
                true if !parents.contains(&*znode.path) => return None,
                true => set(at, &interim_acl(&znode.acl, acl, &own, replaces)?, version),
                false => set(at, acl, version),
            };
            Some(async move { (at, call.await) })
        });
        let mut replies = send_until_failure(sets, &has_failed);
        while let Some((at, reply)) = replies.next().await {
            has_failed.set(has_failed.get() || reply.as_ref().is_err_and(|error| !is_local(error)));
            match reply {
                Ok(updated) if is_interim => versions[at] = updated.stat.aversion,
                // The way up meets this error again.
                Err(error) if is_interim && is_local(&error) => {}
                reply => results.push((at, reply.map(|updated| updated.stat))),
            }
            progress.set_position(results.len() as u64);
        }
    }
    Ok(results)
}
