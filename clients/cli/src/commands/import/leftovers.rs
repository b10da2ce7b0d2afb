//! `Leftovers`: what interrupted imports have left at the destination.
//!
//! No import begins to overwrite if a znode locks it out. So if it finds its own mark on any znode, it has itself written
//! and finished those that lock it out now.

use std::collections::{HashMap, HashSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{Acl, AclEntry, Client, Consistency, Error, ReadResult, Reason};

use super::Existing;
use super::deferred_parents::{Importer, heirs, mark_in, parents_with_acl};
use crate::commands::export_document::ImportedZnode;
use crate::concurrent_requests::IN_FLIGHT_MAX;
use crate::exposure::lineage_of;

#[derive(Default)]
pub(super) struct Leftovers {
    /// The unfinished znodes, each with whether it needs its data.
    pub(super) unfinished: HashMap<String, bool>,
    /// The znodes that the caller has finished, and may neither read nor write.
    pub(super) handed_over: HashSet<String>,
}

enum Found {
    /// Missing, or finished.
    Ordinary,
    Unfinished {
        mark: Option<AclEntry>,
        lacks_data: bool,
    },
    /// Unfinished, and the caller may not finish it.
    Foreign,
    /// To be overwritten, but the caller may neither read nor write it.
    Locked,
}

impl Leftovers {
    /// Fails unless the caller can finish the import.
    pub(super) async fn read(importer: &Importer, nodes: &[ImportedZnode], existing: Existing) -> Result<Self, Error> {
        let client = &importer.client;
        let overwrites = existing == Existing::Overwrite;
        let mut leftovers = Leftovers::default();
        let Some(top) = nodes.iter().map(|node| &node.path).min() else { return Ok(leftovers) };
        if client.exists(top).consistency(Consistency::Linearizable).await.is_ok_and(|found| found.stat.is_none()) {
            return Ok(leftovers);
        }
        let parents = &parents_with_acl(nodes);
        let heirs: HashSet<_> =
            if overwrites { heirs(nodes).into_iter().map(|(_, heir)| heir).collect() } else { HashSet::new() };
        let doubtful = nodes.iter().filter(|node| importer.deferred.contains(&node.path) || heirs.contains(&node.path));
        let reads = doubtful.map(|node| async move {
            inspect(client, node, parents.contains(&node.path), overwrites).await.map(|found| (&*node.path, found))
        });
        let all: Vec<_> = stream::iter(reads).buffered(IN_FLIGHT_MAX).try_collect().await?;
        let marked = |overwrote| {
            let own = Some(importer.mark(overwrote));
            all.iter().filter(move |(_, found)| matches!(found, Found::Unfinished { mark, .. } if *mark == own))
        };
        let own: HashSet<&str> = marked(true).chain(marked(false)).map(|(path, _)| *path).collect();
        // An import that did not overwrite has not looked at all znodes that this one has to write.
        let is_continued = marked(true).next().is_some();
        for (path, found) in &all {
            let refuse = |cause: &str| Err(Error::new(Reason::NoAuth, format!("{path} {cause}")));
            match found {
                Found::Foreign => {
                    return refuse("has an unfinished import: only its caller or a super user can continue");
                }
                Found::Unfinished { lacks_data, .. } => {
                    leftovers.unfinished.insert((*path).to_owned(), *lacks_data || overwrites);
                }
                Found::Locked if is_continued || lineage_of(path).any(|above| own.contains(above)) => {
                    leftovers.handed_over.insert((*path).to_owned());
                }
                Found::Locked => return refuse("cannot be overwritten: its ACL grants you neither READ nor WRITE"),
                Found::Ordinary => {}
            }
        }
        Ok(leftovers)
    }
}

async fn inspect(client: &Client, node: &ImportedZnode, is_parent: bool, overwrites: bool) -> Result<Found, Error> {
    let path = &node.path;
    let results = client.multi_read().add(client.get(path)).add(client.acl(path)).send().await?.results;
    if let ([read, Ok(ReadResult::Acl(found))], Some(acl)) = (&results[..], &node.acl) {
        let lacks_data = found.stat.version == 0 && found.stat.data_length == 0;
        let mark = if found.acl == *acl { None } else { mark_in(&found.acl).cloned() };
        // A leftover without a mark. Others may have put znodes there, so it must not come to look protected.
        let is_open = matches!(read, Ok(ReadResult::Znode(znode)) if znode.data.is_none())
            && found.acl == Acl::open()
            && !acl.is_for_subtree()
            && (*acl != found.acl || node.data.is_some());
        if found.stat.aversion == 0 && (mark.is_some() || is_parent && lacks_data && is_open) {
            // The servers mask digests for callers who may not set the ACL.
            let is_foreign = mark.as_ref().is_some_and(|mark| mark.id.ends_with(":x"));
            return Ok(if is_foreign { Found::Foreign } else { Found::Unfinished { mark, lacks_data } });
        }
    }
    match results.first() {
        Some(Err(error)) if error.reason() == Reason::NoAuth => {}
        Some(Err(error)) if error.reason() != Reason::NoNode => return Err(error.clone()),
        _ => return Ok(Found::Ordinary),
    }
    // The check cannot hold, so nothing is written.
    let probe = if overwrites { client.multi().add(client.set(path, "")) } else { client.multi() };
    let reply = probe.add(client.check(path).not_exists()).outcomes().await?;
    let is_locked = overwrites && reply.first_failure() == Some(0);
    Ok(match reply.into_result() {
        Err(error) if node.acl.is_some() && error.message().contains(", and its import is unfinished") => {
            Found::Foreign
        }
        Err(error) if is_locked && error.reason() == Reason::NoAuth => Found::Locked,
        _ => Found::Ordinary,
    })
}
