//! `Destination`: the ACLs at the place of an import, compared with those in the file.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, stream};
use quorate_client::{Acl, Client, Error, Reason};

use crate::acl_entries::{beyond, is_stricter, masked};
use crate::acl_rewrite::print_list;
use crate::commands::export_document::ImportedZnode;
use crate::concurrent_requests::IN_FLIGHT_MAX;
use crate::exit::Failure;
use crate::exposure::{lineage_of, lineages_of};

pub(crate) struct Destination<'a> {
    client: &'a Client,
    /// By absolute path, since a protection can begin above a chroot. An ACL that the caller may not read is empty.
    existing: BTreeMap<String, Acl>,
}

impl<'a> Destination<'a> {
    /// Reads the ACLs at and above the znodes that have one in the file. With `are_new`, only the root may exist already.
    pub(crate) async fn read(client: &'a Client, nodes: &[ImportedZnode], are_new: bool) -> Result<Self, Error> {
        let outside = &client.outside_chroot("/").0;
        let absolute = |node: &ImportedZnode| client.outside_chroot(&node.path).1;
        let with_acl: Vec<String> = nodes.iter().filter(|node| node.acl.is_some()).map(absolute).collect();
        let mut paths = lineages_of(with_acl.iter().map(String::as_str));
        for node in nodes.iter().filter(|node| are_new && node.path != "/") {
            paths.remove(&*absolute(node));
        }
        let reads = paths.into_iter().map(|path| async move { (path, outside.acl(path).await) });
        let mut reads = stream::iter(reads).buffered(IN_FLIGHT_MAX);
        let mut existing = BTreeMap::new();
        while let Some((path, read)) = reads.next().await {
            let acl = match read {
                Err(error) if error.reason() == Reason::NoNode => continue,
                Err(error) if error.reason() == Reason::NoAuth => Acl::default(),
                read => read?.acl,
            };
            existing.insert(path.to_owned(), acl);
        }
        Ok(Destination { client, existing })
    }

    /// The ACL of the nearest znode that exists, if the ACL of that znode or of an ancestor is that of a top.
    fn inherited(&self, path: &str, is_top: impl Fn(&Acl) -> bool) -> Option<&Acl> {
        let path = self.client.outside_chroot(path).1;
        let acls = || lineage_of(&path).filter_map(|path| self.existing.get(path));
        if acls().any(is_top) { acls().next() } else { None }
    }

    /// `None` if that depends on an ACL that the caller may not read.
    pub(crate) fn is_protected(&self, path: &str) -> Option<bool> {
        let is_certain = self.inherited(path, Acl::is_for_subtree).is_some();
        (is_certain || self.inherited(path, may_be_top).is_none()).then_some(is_certain)
    }

    /// Names those whom the file grants more than the protected subtree that it goes into.
    pub(crate) fn warn_of_gains(&self, nodes: &[ImportedZnode]) {
        let warning = "warning: without --inherit-acl, the file's ACLs grant more than their new place does";
        print_list(warning, &self.gains(nodes));
    }

    /// The entries by which new znodes grant more than the protected subtree that they go into, each with a path.
    pub(crate) fn gains(&self, nodes: &[ImportedZnode]) -> BTreeSet<String> {
        let mut gains = BTreeMap::new();
        for node in nodes.iter().filter(|node| !self.existing.contains_key(&self.client.outside_chroot(&node.path).1)) {
            let (Some(own), Some(inherited)) = (&node.acl, self.inherited(&node.path, may_be_top)) else { continue };
            for entry in beyond(own, inherited) {
                gains.entry(masked(entry)).or_insert(&node.path);
            }
        }
        gains.iter().map(|(entry, path)| format!("{entry}, first at {path}")).collect()
    }

    /// Drops the ACLs of the file, unless a znode could become open by that.
    pub(crate) fn inherit(&self, nodes: &mut [ImportedZnode]) -> Result<(), Failure> {
        let top = nodes.first().and_then(|top| top.acl.clone()).unwrap_or_else(Acl::open);
        let mut widened = BTreeSet::new();
        for ImportedZnode { path, acl, .. } in nodes {
            let Some(own) = acl.take() else { continue };
            let Some(inherited) = self.inherited(path, Acl::is_for_subtree).filter(|acl| **acl != Acl::open()) else {
                let cause = "--inherit-acl needs a private place in a protected subtree whose top you may read";
                return Err(Failure::Other(format!("{path} could become open to all callers: {cause}")));
            };
            widened.extend((is_stricter(&own, &top) && is_stricter(&own, inherited)).then(|| path.clone()));
        }
        print_list("warning: --inherit-acl widens ACLs that are stricter than the top of the file", &widened);
        Ok(())
    }
}

/// A znode that exists keeps its ACL, so the private values of a file would go into open znodes.
pub(crate) fn unprotected(path: &str) -> Failure {
    Failure::Other(format!(
        "{path} is protected in the file, but exists without protection: run `quorate protect {path}` first"
    ))
}

fn may_be_top(acl: &Acl) -> bool {
    acl.is_for_subtree() || acl.0.is_empty()
}
