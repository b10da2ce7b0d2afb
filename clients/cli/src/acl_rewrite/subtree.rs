//! `Subtree`: the ACLs of a subtree, and the places where the caller cannot see them.

use std::collections::{BTreeSet, HashMap};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use quorate_client::{Acl, Client, Error, Perms, Reason, Stat, TreeNode};

use crate::concurrent_requests::IN_FLIGHT_MAX;
use crate::exposure::parent_of;

#[derive(Clone)]
pub(crate) struct Znode {
    pub(crate) path: String,
    pub(crate) acl: Acl,
    pub(crate) stat: Stat,
    /// Whether the servers or tenants decide about this part of the tree.
    pub(crate) is_reserved: bool,
}

impl Znode {
    /// What an ACL means for this znode: a contender for a lock is ephemeral and read-only, and has to stay so.
    pub(crate) fn limit(&self, acl: &Acl) -> Acl {
        let mut acl = acl.clone();
        if self.stat.is_ephemeral() && self.acl.0.iter().all(|entry| Perms::READ.contains(entry.perms)) {
            for entry in &mut acl.0 {
                entry.perms.0 &= Perms::READ.0;
            }
        }
        acl
    }
}

pub(crate) struct Subtree {
    /// Parents first. Never empty.
    pub(crate) znodes: Vec<Znode>,
    /// The znodes whose ACL or children the caller may not read.
    pub(crate) unreadable: Vec<String>,
}

impl Subtree {
    pub(crate) async fn read(client: &Client, top: &str) -> Result<Subtree, Error> {
        let caller = client.caller().await?;
        let is_at = |path: &str, places: &[&str]| {
            caller.tenant().is_none() && places.contains(&&*client.outside_chroot(path).1)
        };
        let sees_tenants = caller.scopes().iter().any(|scope| scope == "super") && is_at(top, &["/tenants"]);
        let znode = |path: String, acl, stat| {
            let is_reserved = sees_tenants || is_at(&path, &["/zookeeper", "/tenants"]);
            Znode { path, acl, stat, is_reserved }
        };
        let (nodes, hidden) = match async { client.stream_tree(top).with_acl().await?.try_collect().await }.await {
            Err(error) if error.reason() == Reason::NoAuth => (Vec::new(), vec![top.to_owned()]),
            nodes => {
                let nodes: Vec<TreeNode> = nodes?;
                let hidden =
                    if nodes.is_empty() { vec![top.to_owned()] } else { hidden_children(client, &nodes).await? };
                (nodes, hidden)
            }
        };
        let znodes = nodes.into_iter().map(|node| znode(node.path, node.acl.unwrap_or_default(), node.stat)).collect();
        let mut subtree = Subtree { znodes, unreadable: Vec::new() };
        // The permission `a` is enough to read an ACL. The registry of tenants has none that could be changed.
        let hidden = hidden.into_iter().filter(|path| path == top || !is_at(path, &["/zookeeper/tenants"]));
        let reads = hidden.map(|path| async move { (client.acl(&path).await, path) });
        let mut reads = stream::iter(reads).buffered(IN_FLIGHT_MAX);
        while let Some((read, path)) = reads.next().await {
            match read {
                Ok(found) => {
                    subtree.unreadable.extend((found.stat.num_children > 0).then(|| path.clone()));
                    subtree.znodes.push(znode(path, found.acl, found.stat));
                }
                Err(error) if path != top && error.reason() == Reason::NoAuth => subtree.unreadable.push(path),
                Err(error) if path != top && error.reason() == Reason::NoNode => {}
                Err(error) => return Err(error),
            }
        }
        Ok(subtree)
    }

    pub(crate) fn top(&self) -> &Znode {
        &self.znodes[0]
    }
}

/// The unreadable znodes at which the reach of an ACL ends: the tops of protected subtrees and of tenants, and znodes
/// of the servers. Deleting them is refused in ways of their own, so a multi that cannot succeed tells them apart.
pub(crate) async fn borders_among(client: &Client, unreadable: &BTreeSet<String>) -> BTreeSet<String> {
    let probes = unreadable.iter().map(|path| async move {
        let reply = client.multi().add(client.delete(path)).add(client.check(path)).await;
        let error = reply.err()?;
        let is_top = error.reason() == Reason::NoAuth
            && [" ADMIN", "a token for the tenant"].iter().any(|end| error.message().ends_with(end));
        (is_top || error.reason() == Reason::BadArguments).then(|| path.clone())
    });
    stream::iter(probes).buffered(IN_FLIGHT_MAX).filter_map(std::future::ready).collect().await
}

/// The paths of the children that a stream of a tree has left out.
async fn hidden_children(client: &Client, nodes: &[TreeNode]) -> Result<Vec<String>, Error> {
    let mut returned = HashMap::<&str, u32>::new();
    let mut hidden = Vec::new();
    for parent in nodes.iter().filter_map(|node| parent_of(&node.path)) {
        *returned.entry(parent).or_default() += 1;
    }
    for parent in nodes.iter().filter(|node| node.stat.num_children > *returned.get(&*node.path).unwrap_or(&0)) {
        let mut after = Some(String::new());
        while let Some(name) = after {
            let page = match client.children(&parent.path).with_stat().after(name).await {
                Err(error) if error.reason() == Reason::NoNode => break,
                page => page?,
            };
            let children = page.children.iter().filter(|child| child.stat.is_none());
            hidden.extend(children.map(|child| format!("{}/{}", parent.path.trim_end_matches('/'), child.name)));
            after = if page.more { page.children.last().map(|child| child.name.clone()) } else { None };
        }
    }
    Ok(hidden)
}
