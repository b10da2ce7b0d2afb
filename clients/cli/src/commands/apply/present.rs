//! `Present`: a subtree as it is now, and which parts of it belong to others.

use std::collections::{BTreeMap, HashMap};

use futures_util::TryStreamExt as _;
use quorate_client::{Acl, CallOptions, Client, Consistency, CreateMode, Error, Perms, Reason, Stat, TreeNode};
use serde::Serialize;

use super::plain_znode;
use crate::commands::export_document::ImportedZnode;
use crate::exposure::{grants_all, lineage_of, parent_of};

/// Why a znode is not deleted.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kept {
    Ephemeral,
    Ttl,
    Container,
    Unreadable,
    Protected,
    Reserved,
    Excluded,
    Parent,
    /// For `undo`: the earlier state lacks this old znode, usually because the caller could not read it.
    Unknown,
    /// For `undo`: the znode is not from the chosen txns, and is below one that is.
    Later,
}

impl Kept {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Kept::Ephemeral => "it is ephemeral",
            Kept::Ttl => "it has a time to live",
            Kept::Container => "it is a container",
            Kept::Unreadable => "you may not read it",
            Kept::Protected => "it is a protected subtree",
            Kept::Reserved => "it belongs to the servers",
            Kept::Excluded => "it is excluded",
            Kept::Parent => "a znode below it stays",
            Kept::Later => "another transaction has created it",
            Kept::Unknown => "its earlier state is unknown",
        }
    }
}

#[derive(Default)]
pub(crate) struct Present {
    /// The state that was read.
    pub(crate) zxid: u64,
    /// Those that the caller may read.
    pub(crate) znodes: BTreeMap<String, TreeNode>,
    /// The roots of the subtrees that are not configuration.
    pub(crate) foreign: BTreeMap<String, Kept>,
    pub(crate) missing_ancestors: Vec<ImportedZnode>,
    /// The ancestors of the subtree's root with their stats. They are read before the subtree, so that a check of
    /// these versions notices any run on an ancestor that has committed since the subtree was read.
    pub(crate) ancestors: Vec<(String, Stat)>,
    /// The ACLs of the ancestors that exist; empty if the caller may not read one.
    above: BTreeMap<String, Acl>,
}

impl Present {
    pub(crate) async fn read(client: &Client, root: &str) -> Result<Present, Error> {
        let mut present = Present::default();
        for path in lineage_of(root).skip(1).map(str::to_owned) {
            match client.acl(&path).options(latest()).await {
                Err(error) if error.reason() == Reason::NoNode => present.missing_ancestors.push(plain_znode(path)),
                Err(error) if error.reason() != Reason::NoAuth => return Err(error),
                found => {
                    present.ancestors.extend(found.iter().map(|found| (path.clone(), found.stat)));
                    present.above.insert(path, found.map(|found| found.acl).unwrap_or_default());
                }
            }
        }
        let Present { zxid, znodes, foreign, .. } = Present::read_subtree(client, root).await?;
        Ok(Present { zxid, znodes, foreign, ..present })
    }

    /// Whether the znode from which the subtree was read exists, even if the caller may not read it.
    pub(crate) fn has_root(&self, root: &str) -> bool {
        self.znodes.contains_key(root) || self.foreign.contains_key(root)
    }

    /// The ACLs at and above a path, the nearest first.
    pub(crate) fn acls_at<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a Acl> {
        lineage_of(path).filter_map(|path| self.above.get(path).or_else(|| self.znodes.get(path)?.acl.as_ref()))
    }

    /// `None` if there is no such znode, or the caller may not read it.
    pub(crate) fn acl(&self, path: &str) -> Option<&Acl> {
        self.above.get(path).filter(|acl| !acl.0.is_empty()).or_else(|| self.znodes.get(path)?.acl.as_ref())
    }

    /// `None` if there is no such znode, or the caller may not read it.
    pub(crate) fn stat(&self, path: &str) -> Option<&Stat> {
        let above = || self.ancestors.iter().find(|(ancestor, _)| ancestor == path).map(|(_, stat)| stat);
        self.znodes.get(path).map(|znode| &znode.stat).or_else(above)
    }

    /// The ACL of a new znode, if it is in a protected subtree.
    pub(crate) fn inherited<'a>(&'a self, path: &'a str) -> Option<&'a Acl> {
        if self.acls_at(path).any(Acl::is_for_subtree) { self.acls_at(path).next() } else { None }
    }

    /// The ACL of a new znode that names none, unless that is the open one.
    pub(crate) fn default_acl<'a>(&'a self, path: &'a str) -> Option<&'a Acl> {
        let of_private_parent = || self.acls_at(path).next().filter(|acl| !grants_all(acl, Perms::READ));
        self.inherited(path).or_else(of_private_parent)
    }

    pub(crate) fn belongs_to_others(&self, path: &str) -> bool {
        lineage_of(path).any(|path| matches!(self.foreign.get(path), Some(Kept::Protected | Kept::Reserved)))
    }

    pub(crate) fn is_reserved(&self, path: &str) -> bool {
        lineage_of(path).any(|path| self.foreign.get(path) == Some(&Kept::Reserved))
    }

    async fn read_subtree(client: &Client, root: &str) -> Result<Present, Error> {
        let mut tree = match client.stream_tree(root).with_data().with_acl().options(latest()).await {
            Err(error) if error.reason() == Reason::NoNode => {
                let zxid = error.zxid().or(client.last_header().map(|header| header.zxid)).unwrap_or_default();
                return Ok(Present { zxid, ..Present::default() });
            }
            tree => tree?,
        };
        let Present { mut znodes, mut foreign, .. } = Present::default();
        while let Some(znode) = tree.try_next().await? {
            foreign.extend(classify(client, &znode, root).map(|kept| (znode.path.clone(), kept)));
            znodes.insert(znode.path.clone(), znode);
        }
        foreign.extend(znodes.is_empty().then(|| (root.to_owned(), Kept::Unreadable)));

        let mut returned = HashMap::<&str, u32>::new();
        for parent in znodes.keys().filter_map(|path| parent_of(path)) {
            *returned.entry(parent).or_default() += 1;
        }
        for parent in znodes.values().filter(|it| it.stat.num_children > *returned.get(&*it.path).unwrap_or(&0)) {
            let mut after = Some(String::new());
            while let Some(name) = after {
                let page = client.children(&parent.path).after(name).await?;
                let paths = page.children.iter().map(|it| format!("{}/{}", parent.path.trim_end_matches('/'), it.name));
                foreign.extend(paths.filter(|path| !znodes.contains_key(path)).map(|path| (path, Kept::Unreadable)));
                after = if page.more { page.children.last().map(|child| child.name.clone()) } else { None };
            }
        }
        Ok(Present { zxid: tree.zxid(), znodes, foreign, ..Present::default() })
    }
}

/// An older state could be equal to the source although the present one is not.
fn latest() -> CallOptions {
    CallOptions { consistency: Some(Consistency::Linearizable), ..CallOptions::default() }
}

fn classify(client: &Client, znode: &TreeNode, root: &str) -> Option<Kept> {
    let (_, absolute) = client.outside_chroot(&znode.path);
    match znode.mode {
        _ if absolute == "/tenants" || lineage_of(&absolute).any(|path| path == "/zookeeper") => Some(Kept::Reserved),
        CreateMode::Ephemeral | CreateMode::EphemeralSequential => Some(Kept::Ephemeral),
        _ if znode.path != root && znode.acl.as_ref().is_some_and(Acl::is_for_subtree) => Some(Kept::Protected),
        CreateMode::Ttl(_) | CreateMode::TtlSequential(_) => Some(Kept::Ttl),
        CreateMode::Container => Some(Kept::Container),
        CreateMode::Persistent | CreateMode::PersistentSequential => None,
    }
}
