//! The results of calls.
//!
//! Each result has the `zxid` of its reply: for a write the zxid of its txn, for a read the zxid of the state that was
//! read. (A repeated write may have the zxid of a later state.)

pub(crate) mod header;

use bytes::Bytes;
use quorate_proto::v1;

use crate::{Acl, CreateMode, Error, Perms, Stat};

/// Result of [`crate::Client::get`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Znode {
    /// Data; `None` is null, which differs from empty data.
    pub data: Option<Bytes>,
    /// Metadata.
    pub stat: Stat,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::exists`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Existence {
    /// `None` if the znode does not exist.
    pub stat: Option<Stat>,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::create`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Created {
    /// Path of the new znode, with the digits of a sequential mode.
    pub path: String,
    /// Metadata of the new znode.
    pub stat: Stat,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::set`] and [`crate::Client::set_acl`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Updated {
    /// Metadata after the change.
    pub stat: Stat,
    /// Whether `upsert` created the znode.
    pub created: bool,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::delete`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deleted {
    /// Number of deleted znodes: more than 1 only for a recursive delete.
    pub count: u32,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::children`]: a page of children.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Children {
    /// Children, sorted by the bytes of their names.
    pub children: Vec<Child>,
    /// Metadata of the parent.
    pub stat: Stat,
    /// Whether there are more children. Get the next page with `after` set to the last name.
    pub more: bool,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// A child in a page.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Child {
    /// Name, without the parent's path.
    pub name: String,
    /// Metadata, if requested and if the caller may read the child.
    pub stat: Option<Stat>,
    /// Data, if requested, if the caller may read the child, and if it is not null.
    pub data: Option<Bytes>,
}

/// Result of [`crate::Client::acl`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ZnodeAcl {
    /// The ACL. Digests are masked for callers who may not change the ACL.
    pub acl: Acl,
    /// Metadata of the znode.
    pub stat: Stat,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::check_access`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Granted {
    /// All permissions of the caller for the znode.
    pub perms: Perms,
    /// ACL entries that grant these permissions; none for a superuser, whom no ACL restricts. Digests are masked for
    /// callers who may not change the ACL.
    pub entries: Acl,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::ephemerals`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ephemerals {
    /// Paths, sorted by their bytes.
    pub paths: Vec<String>,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::count_descendants`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Count {
    /// Number of descendants, without the znode itself.
    pub count: u64,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

/// Result of [`crate::Client::sync`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Synced {
    /// The server has applied all txns up to this zxid, including all that were committed before the call.
    pub zxid: u64,
}

/// Result of [`crate::Client::multi`].
#[derive(Clone, Debug, PartialEq)]
pub struct MultiReply {
    /// Whether all operations were applied; otherwise none was. It can be false only with [`crate::Call::outcomes`].
    pub committed: bool,
    /// Results of the operations, in order. If the multi failed, the failed operation has its own error, and the others
    /// have [`crate::Reason::NotApplied`].
    pub results: Vec<Result<MultiResult, Error>>,
    /// Zxid of the reply: see the [module](self).
    pub zxid: u64,
}

impl MultiReply {
    /// Returns the results if all operations were applied, otherwise the error of the failed operation.
    ///
    /// # Errors
    /// The error of the failed operation.
    pub fn into_result(self) -> Result<Vec<MultiResult>, Error> {
        if let Some(index) = self.first_failure() {
            let mut results = self.results;
            return results.swap_remove(index).map(|result| vec![result]);
        }
        self.results.into_iter().collect()
    }

    /// Index of the failed operation, if the multi failed.
    #[must_use]
    pub fn first_failure(&self) -> Option<usize> {
        let has_own_error = |result: &Result<MultiResult, Error>| {
            result.as_ref().is_err_and(|error| error.reason() != crate::Reason::NotApplied)
        };
        self.results.iter().position(has_own_error).or_else(|| self.results.iter().position(Result::is_err))
    }
}

/// Result of an operation of a multi.
#[derive(Clone, Debug, PartialEq)]
pub enum MultiResult {
    /// Result of a create.
    Created(Created),
    /// Result of a change of data.
    Updated(Updated),
    /// Result of a delete.
    Deleted(Deleted),
    /// Result of a change of the ACL.
    AclSet(Updated),
    /// The check succeeded.
    Checked,
}

/// Result of [`crate::Client::multi_read`].
#[derive(Clone, Debug, PartialEq)]
pub struct MultiReadReply {
    /// Results of the reads, in order. Each read succeeds or fails on its own.
    pub results: Vec<Result<ReadResult, Error>>,
    /// Zxid of the state that all reads saw.
    pub zxid: u64,
}

/// Result of an operation of a multi-read.
#[derive(Clone, Debug, PartialEq)]
pub enum ReadResult {
    /// Result of a get.
    Znode(Znode),
    /// Result of a check whether a znode exists.
    Existence(Existence),
    /// A page of children.
    Children(Children),
    /// Result of a read of an ACL.
    Acl(ZnodeAcl),
}

/// A znode of [`crate::Client::stream_tree`].
#[derive(Clone, Debug, PartialEq)]
pub struct TreeNode {
    /// Full path.
    pub path: String,
    /// Metadata as of the stream's zxid.
    pub stat: Stat,
    /// Data, if requested and not null.
    pub data: Option<Bytes>,
    /// ACL, if requested. Digests are masked for callers who may not change the ACL.
    pub acl: Option<Acl>,
    /// Kind of the znode; never a sequential one. [`CreateMode::Persistent`] for a kind that is newer than this client.
    pub mode: CreateMode,
}

/// Converts the stat of a successful reply. The protocol requires the stat. If it is missing, returns the default.
pub(crate) fn stat(stat: Option<v1::Stat>) -> Stat {
    stat.map(Stat::from).unwrap_or_default()
}

pub(crate) fn znode(reply: v1::GetResponse, zxid: u64) -> Znode {
    Znode { data: reply.data, stat: stat(reply.stat), zxid }
}

pub(crate) fn existence(reply: v1::ExistsResponse, zxid: u64) -> Existence {
    Existence { stat: reply.stat.map(Stat::from), zxid }
}

pub(crate) fn created(reply: v1::CreateResponse, zxid: u64) -> Created {
    Created { path: reply.path, stat: stat(reply.stat), zxid }
}

pub(crate) fn updated(reply: v1::SetDataResponse, zxid: u64) -> Updated {
    Updated { stat: stat(reply.stat), created: reply.created, zxid }
}

pub(crate) fn acl_set(reply: v1::SetAclResponse, zxid: u64) -> Updated {
    Updated { stat: stat(reply.stat), created: false, zxid }
}

pub(crate) fn deleted(reply: v1::DeleteResponse, zxid: u64) -> Deleted {
    Deleted { count: reply.deleted, zxid }
}

pub(crate) fn znode_acl(reply: v1::GetAclResponse, zxid: u64) -> ZnodeAcl {
    ZnodeAcl { acl: reply.acl.unwrap_or_default().into(), stat: stat(reply.stat), zxid }
}

pub(crate) fn granted(reply: v1::CheckAccessResponse, zxid: u64) -> Granted {
    let entries = v1::Acl { entries: reply.entries };
    Granted { perms: Perms(reply.perms), entries: entries.into(), zxid }
}

pub(crate) fn children(reply: v1::ListChildrenResponse, zxid: u64) -> Children {
    let child = |child: v1::Child| Child { name: child.name, stat: child.stat.map(Stat::from), data: child.data };
    Children {
        children: reply.children.into_iter().map(child).collect(),
        stat: stat(reply.stat),
        more: reply.more,
        zxid,
    }
}

pub(crate) fn multi(reply: v1::MultiResponse, zxid: u64) -> MultiReply {
    let results = reply.results.into_iter().map(|result| multi_result(result, zxid)).collect();
    MultiReply { committed: reply.committed, results, zxid }
}

fn multi_result(result: v1::MultiResult, zxid: u64) -> Result<MultiResult, Error> {
    use v1::multi_result::Result as Outcome;
    match result.result {
        Some(Outcome::Create(reply)) => Ok(MultiResult::Created(created(reply, zxid))),
        Some(Outcome::Delete(reply)) => Ok(MultiResult::Deleted(deleted(reply, zxid))),
        Some(Outcome::SetData(reply)) => Ok(MultiResult::Updated(updated(reply, zxid))),
        Some(Outcome::SetAcl(reply)) => Ok(MultiResult::AclSet(acl_set(reply, zxid))),
        Some(Outcome::Check(v1::CheckResponse {})) => Ok(MultiResult::Checked),
        Some(Outcome::Error(error)) if error.maybe_applied() => Err(Error::from(error).at_zxid(zxid).in_doubt()),
        Some(Outcome::Error(error)) => Err(Error::from(error).at_zxid(zxid)),
        Some(Outcome::Get(_) | Outcome::Exists(_) | Outcome::ListChildren(_) | Outcome::GetAcl(_)) | None => {
            Err(Error::unexpected_reply())
        }
    }
}

pub(crate) fn multi_read(reply: v1::MultiReadResponse, zxid: u64) -> MultiReadReply {
    let results = reply.results.into_iter().map(|result| read_result(result, zxid)).collect();
    MultiReadReply { results, zxid }
}

fn read_result(result: v1::MultiResult, zxid: u64) -> Result<ReadResult, Error> {
    use v1::multi_result::Result as Outcome;
    match result.result {
        Some(Outcome::Get(reply)) => Ok(ReadResult::Znode(znode(reply, zxid))),
        Some(Outcome::Exists(reply)) => Ok(ReadResult::Existence(existence(reply, zxid))),
        Some(Outcome::ListChildren(reply)) => Ok(ReadResult::Children(children(reply, zxid))),
        Some(Outcome::GetAcl(reply)) => Ok(ReadResult::Acl(znode_acl(reply, zxid))),
        Some(Outcome::Error(error)) => Err(Error::from(error).at_zxid(zxid)),
        Some(
            Outcome::Create(_) | Outcome::Delete(_) | Outcome::SetData(_) | Outcome::SetAcl(_) | Outcome::Check(_),
        )
        | None => Err(Error::unexpected_reply()),
    }
}

impl From<v1::TreeNode> for TreeNode {
    fn from(node: v1::TreeNode) -> TreeNode {
        let mode = CreateMode::from_wire(node.mode(), node.ttl_ms);
        TreeNode { path: node.path, stat: stat(node.stat), data: node.data, acl: node.acl.map(Acl::from), mode }
    }
}
