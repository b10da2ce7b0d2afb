//! Tells whoever copies a znode that it is open to all, although it is below a private one.

use std::collections::HashSet;
use std::iter::successors;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::{Acl, Client, Error, Perms, ReadResult, Reason};

use crate::report::print_message;

/// Maximum number of ancestors that are checked, from the parent up.
const ANCESTORS_MAX: usize = 64;

/// Maximum number of znodes that are checked for one command.
const CHECKED_MAX: usize = 256;

/// The znode exists already, so the command does not wait long for a warning.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Warns if all callers may read or change one of these znodes, but not read one of its ancestors.
/// Siblings are taken to be alike, so only one of them is checked.
pub(crate) async fn warn_if_any_open(client: &Client, paths: impl Iterator<Item = &str>) {
    let mut parents = HashSet::new();
    let paths: Vec<&str> = paths.filter(|path| parents.insert(parent_of(path))).take(CHECKED_MAX).collect();
    let found = join_all(paths.iter().map(|path| private_ancestor(client, path))).await;
    if let Some((path, private)) = paths.iter().zip(found).find_map(|(path, found)| Some((path, found.ok()??))) {
        let remedy = format!("`quorate protect {private}` makes the whole subtree private");
        print_message(format_args!("warning: {path} is open to all callers, although {private} is private; {remedy}"));
    }
}

/// Returns the nearest private ancestor of an open znode.
async fn private_ancestor<'a>(client: &Client, path: &'a str) -> Result<Option<&'a str>, Error> {
    let paths: Vec<&str> = lineage_of(path).take(1 + ANCESTORS_MAX).collect();
    let reads = paths.iter().fold(client.multi_read(), |reads, path| reads.add(client.acl(*path)));
    let results = reads.timeout(TIMEOUT).await?.results;
    let Some(Ok(ReadResult::Acl(own))) = results.first() else { return Ok(None) };
    if !grants_all(&own.acl, Perms::READ) && !grants_all(&own.acl, Perms::WRITE) {
        return Ok(None);
    }
    let is_private = |result: &Result<ReadResult, Error>| match result {
        Ok(ReadResult::Acl(found)) => !grants_all(&found.acl, Perms::READ),
        Ok(_) => false,
        Err(error) => error.reason() == Reason::NoAuth,
    };
    Ok(paths.into_iter().zip(&results).skip(1).find(|(_, result)| is_private(result)).map(|(path, _)| path))
}

pub(crate) fn grants_all(acl: &Acl, perms: Perms) -> bool {
    acl.0.iter().any(|entry| entry.scheme == "world" && entry.perms.contains(perms))
}

/// The path and those of its ancestors, up to the root.
pub(crate) fn lineage_of(path: &str) -> impl Iterator<Item = &str> {
    successors(Some(path), |path| parent_of(path))
}

/// The paths and those of their ancestors. An ancestor that they share is visited once.
pub(crate) fn lineages_of<'a>(paths: impl Iterator<Item = &'a str>) -> HashSet<&'a str> {
    let mut all = HashSet::new();
    for path in paths {
        for path in lineage_of(path) {
            if !all.insert(path) {
                break;
            }
        }
    }
    all
}

pub(crate) fn is_at_or_below(path: &str, top: &str) -> bool {
    path.strip_prefix(top.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

pub(crate) fn parent_of(path: &str) -> Option<&str> {
    match path.rsplit_once('/')? {
        (_, "") => None,
        ("", _) => Some("/"),
        (parent, _) => Some(parent),
    }
}
