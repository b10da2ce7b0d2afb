//! Parents that have an ACL. The ACL could deny the creation of children, even to the creator of the parent. So these
//! parents are created with a further entry for the caller. If that entry can name only an address, which others may
//! share, they are also created without data. They get ACL and data after all descendants. Until then, they are
//! *unfinished*.

use std::collections::HashSet;
use std::iter::successors;

use quorate_client::{Acl, AclEntry, Client, Consistency, Error, Identity, MultiReply, Perms, ReadResult, Reason};

use crate::acl_entries::{ACL_ENTRIES_MAX, for_descendants, is_personal, names, only_for_top};
use crate::commands::export_document::ImportedZnode;
use crate::exposure::parent_of;

/// Returns the paths of the znodes that have an ACL and children. Their ACL and data are set after all creates.
pub(super) fn parents_with_acl(nodes: &[ImportedZnode]) -> HashSet<String> {
    let parents: HashSet<&str> = nodes.iter().filter_map(|node| Some(node.path.rsplit_once('/')?.0)).collect();
    let with_acl = nodes.iter().filter(|node| node.acl.is_some() && parents.contains(node.path.as_str()));
    with_acl.map(|node| node.path.clone()).collect()
}

/// Returns the znodes without an ACL that have an ancestor with one, each after the nearest such ancestor. In a protected
/// subtree, these *heirs* get the ACL that the ancestor has while it is unfinished.
pub(super) fn heirs(nodes: &[ImportedZnode]) -> Vec<(String, String)> {
    let with_acl = parents_with_acl(nodes);
    let heirs = nodes.iter().filter(|node| node.acl.is_none() && !with_acl.is_empty()).filter_map(|node| {
        let mut ancestors = successors(parent_of(&node.path), |path| parent_of(path));
        Some((ancestors.find(|path| with_acl.contains(*path))?.to_owned(), node.path.clone()))
    });
    heirs.collect()
}

/// The caller who imports.
pub(super) struct Importer<'a> {
    pub(super) client: &'a Client,
    /// The identities that no other caller has.
    personal: Vec<Identity>,
    /// What lets the caller finish a parent.
    own_entry: AclEntry,
}

impl Importer<'_> {
    pub(super) async fn identify<'a>(client: &'a Client, nodes: &[ImportedZnode]) -> Result<Importer<'a>, Error> {
        let identities = match nodes.iter().any(|node| node.acl.is_some()) {
            true => client.who_am_i().await?.identities,
            false => Vec::new(),
        };
        let (personal, shared): (Vec<_>, Vec<_>) = identities.into_iter().partition(is_personal);
        let perms = Perms::CREATE | Perms::WRITE | Perms::ADMIN;
        let own_entry = match shared.into_iter().find(|identity| identity.scheme == "ip") {
            _ if !personal.is_empty() => AclEntry { perms: Perms::ALL, scheme: "auth".into(), id: String::new() },
            Some(Identity { scheme, id }) => AclEntry { perms, scheme, id },
            None => AclEntry { perms, scheme: "world".into(), id: "anyone".into() },
        };
        Ok(Importer { client, personal, own_entry })
    }

    /// The ACL of an unfinished parent. It has as many entries of the file as leave room for the caller.
    fn temporary_acl(&self, node: &ImportedZnode) -> Acl {
        let room = ACL_ENTRIES_MAX - self.personal.len().max(1) - 1;
        let entries = node.acl.iter().flat_map(|acl| &acl.0).enumerate();
        let kept = entries.filter(|(at, entry)| *at < room || entry.scheme == "subtree").map(|(_, entry)| entry);
        Acl(kept.chain([&self.own_entry]).cloned().collect())
    }

    /// Creates a znode; if `is_deferred`, as an unfinished parent.
    pub(super) async fn create_znode(&self, node: &ImportedZnode, is_deferred: bool) -> Result<(), Error> {
        let acl = if is_deferred { Some(self.temporary_acl(node)) } else { node.acl.clone() };
        let is_shared = self.personal.is_empty() && node.acl.iter().any(|acl| !acl.0.contains(&self.own_entry));
        let data = node.data.clone().filter(|_| !is_deferred || !is_shared);
        let mut create = self.client.create(&node.path, data).mode(node.mode);
        if let Some(acl) = acl {
            create = create.acl(acl);
        }
        create.send().await.map(drop)
    }

    /// Whether a znode is in the state in which an import creates parents with an ACL, and was not changed since.
    pub(super) async fn is_unfinished(&self, node: &ImportedZnode) -> Result<bool, Error> {
        let reads = self.client.multi_read().add(self.client.get(&node.path)).add(self.client.acl(&node.path));
        let results = reads.consistency(Consistency::Linearizable).send().await?.results;
        // Otherwise the znode was deleted, or its ACL denies the read.
        let [read, Ok(ReadResult::Acl(found))] = &results[..] else { return Ok(false) };
        let has_data = |data| matches!(read, Ok(ReadResult::Znode(znode)) if znode.data == data);
        let is_stored_as = |sent: &AclEntry, stored: &AclEntry| {
            let is_own = || self.personal.iter().any(|own| names(stored, &own.scheme, &own.id));
            sent == stored || sent.scheme == "auth" && sent.perms == stored.perms && is_own()
        };
        let sent = self.temporary_acl(node).0;
        let is_temporary = sent.iter().all(|sent| found.acl.0.iter().any(|stored| is_stored_as(sent, stored)))
            && found.acl.0.iter().all(|stored| sent.iter().any(|sent| is_stored_as(sent, stored)))
            && node.acl.as_ref() != Some(&found.acl)
            && if self.personal.is_empty() { found.stat.data_length == 0 } else { has_data(node.data.clone()) };
        // As releases up to 0.1.4 leave it. Others may have put znodes there, so it must not come to look protected.
        let is_open = has_data(None)
            && found.acl == Acl::open()
            && node.acl.as_ref().is_some_and(|acl| !acl.is_for_subtree() && (*acl != found.acl || node.data.is_some()));
        Ok((is_temporary || is_open) && found.stat.version == 0 && found.stat.aversion == 0)
    }
}

/// Gives an [heir](heirs) the final ACL of its unfinished ancestor, if it has inherited the present one.
pub(super) async fn finish_heir(client: &Client, ancestor: &ImportedZnode, heir: &str) -> Result<(), Error> {
    let reads = client.multi_read().add(client.acl(&ancestor.path)).add(client.acl(heir));
    let results = reads.consistency(Consistency::Linearizable).send().await?.results;
    let [Ok(ReadResult::Acl(present)), Ok(ReadResult::Acl(found))] = &results[..] else { return Ok(()) };
    let acl = ancestor.acl.as_ref().map(for_descendants).unwrap_or_default();
    if found.acl != for_descendants(&present.acl) || found.acl == Acl::open() || found.acl == acl {
        return Ok(());
    }
    match client.set_acl(heir, acl).await {
        Err(error) if error.reason() != Reason::NoNode => Err(error),
        _ => Ok(()),
    }
}

/// Sets the data and the ACL of an unfinished parent.
pub(super) async fn set_data_and_acl(client: &Client, parent: &ImportedZnode) -> Result<(), Error> {
    let ImportedZnode { path, data, acl, .. } = parent;
    let set_acl = client.set_acl(path, only_for_top(acl.clone().unwrap_or_default()));
    let reply = client.multi().add(client.set(path, data.clone())).add(set_acl).send().await;
    match reply.and_then(MultiReply::into_result) {
        // Another client has deleted the znode.
        Err(error) if error.reason() == Reason::NoNode => Ok(()),
        result => result.map(drop),
    }
}

#[cfg(test)]
mod tests {
    use quorate_client::CreateMode;

    use super::*;

    #[test]
    fn parents_with_an_acl_are_deferred() {
        let node = |path: &str, acl: Option<&str>| {
            let acl = acl.map(|acl| acl.parse().expect("an ACL"));
            ImportedZnode {
                path: path.to_owned(),
                data: Some("x".into()),
                mode: CreateMode::Persistent,
                acl,
                line: None,
            }
        };
        let read = Some("world:anyone:r");
        let nodes = [node("/a", read), node("/a/b", read), node("/a/b/c", read), node("/d", None), node("/d/e", None)];
        assert_eq!(parents_with_acl(&nodes), HashSet::from(["/a".to_owned(), "/a/b".to_owned()]));
    }
}
