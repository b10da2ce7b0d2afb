//! Parents that have an ACL. The ACL could deny the creation of children, even to the creator of the parent. So these
//! parents are created with further entries that grant the caller everything. A caller whom no entry can name creates
//! them without their ACL, and also without data, which could be open to all clients. They get ACL and data after all
//! descendants. Until then, they are *unfinished*.

use std::collections::HashSet;
use std::iter::successors;

use quorate_client::{Acl, AclEntry, Client, Consistency, Error, Identity, MultiReply, Perms, ReadResult, Reason};

use crate::acl_entries::{for_descendants, only_for_top};
use crate::commands::export_document::ImportedZnode;
use crate::exposure::parent_of;

/// Maximum number of entries that servers accept in an ACL.
const ACL_ENTRIES_MAX: usize = 128;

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
    /// The entries that grant the caller everything.
    own_entries: Vec<AclEntry>,
}

impl Importer<'_> {
    pub(super) async fn identify<'a>(client: &'a Client, nodes: &[ImportedZnode]) -> Result<Importer<'a>, Error> {
        let identities = match nodes.iter().any(|node| node.acl.is_some()) {
            true => client.who_am_i().await?.identities,
            false => Vec::new(),
        };
        // Other callers can have the same address or role, and the servers do not tell the hash of a password.
        let own = identities.into_iter().filter(|identity| ["jwt", "x509"].contains(&&*identity.scheme));
        let own_entries = own.map(|Identity { scheme, id }| AclEntry { perms: Perms::ALL, scheme, id }).collect();
        Ok(Importer { client, own_entries })
    }

    /// The ACL of an unfinished parent; `None` if it is created without one.
    fn temporary_acl(&self, node: &ImportedZnode) -> Option<Acl> {
        let mut entries = node.acl.clone()?.0;
        let missing: Vec<AclEntry> = self.own_entries.iter().filter(|own| !entries.contains(own)).cloned().collect();
        entries.extend(missing);
        (!self.own_entries.is_empty() && entries.len() <= ACL_ENTRIES_MAX).then_some(Acl(entries))
    }

    /// Creates a znode; if `is_deferred`, as an unfinished parent.
    pub(super) async fn create_znode(&self, node: &ImportedZnode, is_deferred: bool) -> Result<(), Error> {
        let acl = if is_deferred { self.temporary_acl(node) } else { node.acl.clone() };
        let data = node.data.clone().filter(|_| !is_deferred || acl.is_some());
        let mut create = self.client.create(&node.path, data).mode(node.mode);
        if let Some(acl) = acl {
            create = create.acl(acl);
        }
        create.send().await.map(drop)
    }

    /// Repeats the create of a parent whose first create may have taken effect. Returns whether the znode is an
    /// [unfinished parent](Importer::is_unfinished).
    pub(super) async fn repeat_create(&self, node: &ImportedZnode) -> Result<bool, Error> {
        let is_deferred = true;
        let Err(error) = self.create_znode(node, is_deferred).await else { return Ok(true) };
        match error.reason() {
            // The first create took effect, or the znode existed before and must not be changed.
            Reason::NodeExists => self.is_unfinished(node).await,
            // The first create failed for the same reason.
            Reason::NoParent | Reason::NoAuth => Ok(false),
            _ => Err(error),
        }
    }

    /// Whether a znode is in the state in which an import creates parents with an ACL, and was not changed since.
    pub(super) async fn is_unfinished(&self, node: &ImportedZnode) -> Result<bool, Error> {
        let (client, parent) = (self.client, parent_of(&node.path).unwrap_or("/"));
        let reads = client.multi_read().add(client.get(&node.path)).add(client.acl(&node.path)).add(client.acl(parent));
        let results = reads.consistency(Consistency::Linearizable).send().await?.results;
        let [Ok(ReadResult::Znode(znode)), Ok(ReadResult::Acl(found)), of_parent] = &results[..] else {
            // The znode was deleted, or its ACL denies the read.
            return Ok(false);
        };
        let is_as_created = match self.temporary_acl(node) {
            _ if znode.data.is_none() && found.acl == Acl::open() => true,
            Some(temporary) => znode.data == node.data && found.acl == temporary,
            None => {
                let inherits = matches!(of_parent, Ok(ReadResult::Acl(of)) if for_descendants(&of.acl) == found.acl);
                znode.data.is_none() && inherits
            }
        };
        let is_complete = znode.data == node.data && node.acl.as_ref() == Some(&found.acl);
        Ok(is_as_created && !is_complete && znode.stat.version == 0 && znode.stat.aversion == 0)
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
