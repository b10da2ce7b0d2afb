//! `State`: where `export` and `undo` read the znodes that they copy.

use futures_util::stream::{self, LocalBoxStream};
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use quorate_client::ops::StreamTree;
use quorate_client::{Acl, Client, Error, PointInTime, ReadResult, Reason, TreeNode};
use tokio::task::coop::consume_budget;

use crate::commands::import::source::move_path;
use crate::disk_history;
use crate::document::hex;
use crate::exit::Failure;
use crate::exposure::lineage_of;

#[derive(Clone, Copy)]
pub(crate) enum State<'a> {
    Present,
    /// As the history of a server has it, in memory or on disk.
    Past(PointInTime),
    /// As the history in the memory of one server has it.
    Recent(PointInTime),
    Offline(OfflineState<'a>),
}

/// The znodes of a subtree, parents first.
pub type Znodes<'a> = Box<dyn Iterator<Item = TreeNode> + 'a>;

/// A state that the program has read from a backup or a log.
#[derive(Clone, Copy)]
pub struct OfflineState<'a> {
    /// The last txn in the state.
    pub zxid: u64,
    /// The ensemble whose state it is.
    pub cluster_id: u64,
    /// The tenant whose root the path `/` stands for.
    pub tenant: Option<&'a str>,
    /// Returns what a server would send a super user for a copy of the subtree at a path; `None` if it has no znode.
    pub subtree: &'a dyn Fn(&str) -> Result<Option<Znodes<'a>>, Error>,
}

/// A subtree with its data and ACLs, and with the modes for a copy.
pub(crate) struct Subtree<'a> {
    pub(crate) zxid: u64,
    /// Parents first.
    pub(crate) znodes: LocalBoxStream<'a, Result<TreeNode, Error>>,
}

impl<'a> State<'a> {
    /// Fails with [`Reason::NoNode`] if the state has no znode `top`.
    pub(crate) async fn subtree(self, client: &Client, top: &str) -> Result<Subtree<'a>, Error> {
        self.read(client, top, |request| request).await
    }

    /// `None` if the state has no such znode, or does not let the caller see it.
    pub(crate) async fn znode(self, client: &Client, path: &str) -> Result<Option<TreeNode>, Error> {
        match self.read(client, path, |request| request.depth_max(0)).await {
            // The history of an ancestor can be shorter, because it may include that of tenants.
            Err(error) if matches!(error.reason(), Reason::NoNode | Reason::NoAuth | Reason::Compacted) => Ok(None),
            subtree => subtree?.znodes.try_next().await,
        }
    }

    /// The ACLs of the ancestors of `path`, even above the chroot; `None` for those that the caller may not see.
    pub(crate) async fn acls_above(self, client: &Client, path: &str) -> Result<Vec<Option<Acl>>, Error> {
        let (client, path) = client.outside_chroot(path);
        let ancestors = lineage_of(&path).skip(1);
        if matches!(self, State::Present) && path != "/" {
            let reads = ancestors.fold(client.multi_read(), |reads, path| reads.add(client.acl(path)));
            let acl_of = |read| match read {
                Ok(ReadResult::Acl(found)) => Some(found.acl),
                _ => None,
            };
            return Ok(reads.await?.results.into_iter().map(acl_of).collect());
        }
        let mut acls = Vec::new();
        for ancestor in ancestors {
            acls.push(self.acl(&client, ancestor).await?);
        }
        Ok(acls)
    }

    async fn acl(self, client: &Client, path: &str) -> Result<Option<Acl>, Error> {
        // An ACL that was never changed needs no pass over the log.
        if let State::Past(point) = self
            && let Some(now) = State::Present.znode(client, path).await?
            && now.stat.aversion == 0
            && point.includes(now.stat.czxid, now.stat.ctime_ms)
        {
            return Ok(now.acl);
        }
        match self.znode(client, path).await {
            Err(error) if error.reason() == Reason::TooLarge => Ok(None),
            znode => Ok(znode?.and_then(|znode| znode.acl)),
        }
    }

    /// The tenant whose znodes the state shows.
    pub(crate) async fn tenant(self, client: &Client) -> Result<Option<String>, Failure> {
        match self {
            State::Present | State::Past(_) | State::Recent(_) => {
                Ok(client.caller().await?.tenant().map(str::to_owned))
            }
            State::Offline(state) => Ok(state.tenant.map(str::to_owned)),
        }
    }

    /// The id of the ensemble. For a server's state, `client` must have had a reply.
    pub(crate) fn cluster_id(self, client: &Client) -> u64 {
        match self {
            State::Present | State::Past(_) | State::Recent(_) => {
                client.last_header().map_or(0, |header| header.cluster_id)
            }
            State::Offline(state) => state.cluster_id,
        }
    }

    /// `narrow` can tell a server which znodes are not needed.
    async fn read(
        self,
        client: &Client,
        top: &str,
        narrow: fn(StreamTree) -> StreamTree,
    ) -> Result<Subtree<'a>, Error> {
        let request = |client: &Client| narrow(client.stream_tree(top).with_data().with_acl().for_copy());
        let tree = match self {
            State::Present => request(client).await?,
            State::Past(point) => disk_history::tree(client, |client| request(client).at(point)).await?,
            State::Recent(point) => request(client).at(point).await?,
            State::Offline(state) => return state.read(client, top),
        };
        Ok(Subtree { zxid: tree.zxid(), znodes: tree.boxed_local() })
    }
}

impl<'a> OfflineState<'a> {
    fn read(&self, client: &Client, top: &str) -> Result<Subtree<'a>, Error> {
        let (_, chroot) = client.outside_chroot("/");
        let (_, absolute) = client.outside_chroot(top);
        let Some(znodes) = (self.subtree)(&absolute)? else {
            let place = self.tenant.map(|tenant| format!(" in the tenant {tenant}")).unwrap_or_default();
            let message = format!("{absolute} does not exist{place} in the state at {}", hex(self.zxid));
            return Err(Error::new(Reason::NoNode, message));
        };
        let znodes = znodes.map(move |znode| {
            let path = move_path(&znode.path, &chroot, "/").expect("the subtree is below the chroot");
            TreeNode { path, ..znode }
        });
        // Nothing else in this stream waits, so no signal would be noticed.
        let znodes = stream::iter(znodes).then(|znode| consume_budget().map(|()| Ok(znode)));
        Ok(Subtree { zxid: self.zxid, znodes: znodes.boxed_local() })
    }
}
