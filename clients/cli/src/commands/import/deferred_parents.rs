//! Parents that have an ACL. The ACL could deny the creation of children, even to the creator of the parent. So these
//! parents are created without it, and also without data, which would be open to all clients. They get both after all
//! descendants. Until then, they are *unfinished*.

use std::collections::HashSet;

use quorate_client::{Acl, Client, Consistency, Error, MultiReply, ReadResult, Reason};

use crate::commands::export_document::ImportedZnode;

/// Returns the paths of the znodes that have an ACL and children. Their ACL and data are set after all creates.
pub(super) fn parents_with_acl(nodes: &[ImportedZnode]) -> HashSet<String> {
    let parents: HashSet<&str> = nodes.iter().filter_map(|node| Some(node.path.rsplit_once('/')?.0)).collect();
    let with_acl = nodes.iter().filter(|node| node.acl.is_some() && parents.contains(node.path.as_str()));
    with_acl.map(|node| node.path.clone()).collect()
}

/// Creates a znode; if `is_deferred`, without its ACL and data.
pub(super) async fn create_znode(client: &Client, node: &ImportedZnode, is_deferred: bool) -> Result<(), Error> {
    let (data, acl) = if is_deferred { (None, None) } else { (node.data.clone(), node.acl.clone()) };
    let mut create = client.create(&node.path, data).mode(node.mode);
    if let Some(acl) = acl {
        create = create.acl(acl);
    }
    create.send().await.map(drop)
}

/// Repeats the create of a parent whose first create may have taken effect. Returns whether the znode is an
/// [unfinished parent](is_unfinished).
pub(super) async fn repeat_create(client: &Client, node: &ImportedZnode) -> Result<bool, Error> {
    let is_deferred = true;
    let Err(error) = create_znode(client, node, is_deferred).await else { return Ok(true) };
    match error.reason() {
        // The first create took effect, or the znode existed before and must not be changed.
        Reason::NodeExists => is_unfinished(client, &node.path).await,
        // The first create failed for the same reason.
        Reason::NoParent | Reason::NoAuth => Ok(false),
        _ => Err(error),
    }
}

/// Whether a znode is in the state in which an import creates parents with an ACL: without data, open to all clients,
/// and not changed since.
pub(super) async fn is_unfinished(client: &Client, path: &str) -> Result<bool, Error> {
    let reads = client.multi_read().add(client.get(path)).add(client.acl(path));
    let results = reads.consistency(Consistency::Linearizable).send().await?.results;
    Ok(match &results[..] {
        [Ok(ReadResult::Znode(znode)), Ok(ReadResult::Acl(acl))] => {
            let is_unchanged = znode.stat.version == 0 && znode.stat.aversion == 0;
            znode.data.is_none() && is_unchanged && acl.acl == Acl::open()
        }
        // The znode was deleted, or its ACL denies the read.
        _ => false,
    })
}

/// Sets the data and the ACL of an unfinished parent.
pub(super) async fn set_data_and_acl(client: &Client, parent: &ImportedZnode) -> Result<(), Error> {
    let ImportedZnode { path, data, acl, .. } = parent;
    let set_acl = client.set_acl(path, acl.clone().unwrap_or_default());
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
