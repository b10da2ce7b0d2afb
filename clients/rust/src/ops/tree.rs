//! `StreamTree`: streams a znode and its descendants, as of one zxid.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use futures_util::{Stream, TryStreamExt as _};
use quorate_proto::v1;

use super::streamed::{Batch, LogProgress, OnProgress, Streamed};
use crate::reply::TreeNode;
use crate::{CallOptions, Client, Error, Reason};

impl Client {
    /// Streams a znode and its descendants, parents first, as of one zxid. Writes continue meanwhile.
    pub fn stream_tree(&self, path: impl Into<String>) -> StreamTree {
        StreamTree::new(self, path.into())
    }
}

/// A state of the past. See [`StreamTree::at`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PointInTime {
    /// The state with all txns up to and including this zxid.
    Zxid(u64),
    /// The state after the last txn whose time on the leader's clock is not later than this, in milliseconds since the
    /// Unix epoch.
    TimeMs(i64),
}

impl PointInTime {
    /// Whether the state includes a txn with this zxid and time.
    #[must_use]
    pub fn includes(self, zxid: u64, time_ms: i64) -> bool {
        match self {
            PointInTime::Zxid(last) => zxid <= last,
            PointInTime::TimeMs(last_ms) => time_ms <= last_ms,
        }
    }
}

/// Builder of a [`Tree`]. Awaiting the builder starts the stream. See [`Client::stream_tree`].
#[must_use = "a tree is streamed when this is awaited"]
#[derive(Clone, Debug)]
pub struct StreamTree {
    client: Client,
    request: v1::StreamTreeRequest,
    at: Option<PointInTime>,
    on_progress: Option<OnProgress>,
    options: CallOptions,
}

impl StreamTree {
    fn new(client: &Client, path: String) -> StreamTree {
        let request = v1::StreamTreeRequest { path, ..Default::default() };
        StreamTree { client: client.clone(), request, at: None, on_progress: None, options: CallOptions::default() }
    }

    /// Includes the data of each znode.
    pub fn with_data(mut self) -> Self {
        self.request.with_data = true;
        self
    }

    /// Includes the ACL of each znode.
    pub fn with_acl(mut self) -> Self {
        self.request.with_acl = true;
        self
    }

    /// Reports the modes with which to create copies: the directory of a lock then has a reserved time to live.
    pub fn for_copy(mut self) -> Self {
        self.request.for_copy = true;
        self
    }

    /// Sets the maximum depth: 0 for the znode only, 1 for the znode and its children. Default: no limit.
    pub fn depth_max(mut self, levels: u32) -> Self {
        self.request.depth_max = Some(levels);
        self
    }

    /// Streams the tree as it was, with the znodes that the caller could read then and may read now. The call fails
    /// with [`Reason::Compacted`] if the server's history does not reach back that far.
    /// ```no_run
    /// # use quorate_client::PointInTime;
    /// # async fn example(client: quorate_client::Client, mistake: u64) -> Result<(), quorate_client::Error> {
    /// let before = client.stream_tree("/config").with_data().at(PointInTime::Zxid(mistake - 1)).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn at(mut self, point: PointInTime) -> Self {
        self.at = Some(point);
        self
    }

    /// Lets the server read the state of [`Self::at`] from its log on disk, if its memory does not reach back that far.
    /// That takes seconds, during which `on_progress` is called. The time limit then applies to each of these reports.
    pub fn or_from_disk(mut self, on_progress: impl Fn(LogProgress) + Send + Sync + 'static) -> Self {
        self.request.from_disk = true;
        self.on_progress = Some(OnProgress(Arc::new(on_progress)));
        self
    }

    /// Sets all options. The time limit applies until the first znode arrives.
    pub fn options(mut self, options: CallOptions) -> Self {
        self.options = options;
        self
    }

    /// Starts the stream. Returns when the first znode has arrived.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send(mut self) -> Result<Tree, Error> {
        self.request.path = self.client.root.to_server(self.request.path);
        let at = self.at.map(|point| match point {
            PointInTime::Zxid(zxid) => v1::stream_tree_request::At::AtZxid(zxid),
            PointInTime::TimeMs(time_ms) => v1::stream_tree_request::At::AtTimeMs(time_ms),
        });
        let request = |options| v1::StreamTreeRequest { at, options, ..self.request.clone() };
        let mut tree = Tree(Streamed::open(self.client, &self.options, request).await?);
        if let Some(on_progress) = &self.on_progress {
            tree.0.wait_for_log(on_progress, self.options.timeout).await?;
        }
        if self.at.is_none() || tree.0.has_items() {
            return Ok(tree);
        }
        // The root did not exist then. The error that says so follows the first response.
        tree.try_next().await?;
        Err(Error::new(Reason::Protocol, "the server has sent a tree without its root"))
    }
}

impl IntoFuture for StreamTree {
    type Output = Result<Tree, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

/// Stream of a znode and its descendants: parents first, siblings sorted by the bytes of their names.
///
/// All items belong to one state. Znodes that the caller may not read are left out, with their descendants. If the
/// connection breaks, the stream ends with an error, and cannot be resumed.
#[derive(Debug)]
pub struct Tree(Streamed<v1::StreamTreeResponse>);

impl Tree {
    /// Zxid of the state that the stream shows.
    #[must_use]
    pub fn zxid(&self) -> u64 {
        self.0.last.zxid
    }
}

impl Stream for Tree {
    type Item = Result<TreeNode, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let polled = self.0.poll_next(context);
        polled.map_ok(|node| TreeNode::from(v1::TreeNode { path: self.0.client.root.to_client(node.path), ..node }))
    }
}

impl Batch for v1::StreamTreeResponse {
    type Item = v1::TreeNode;

    fn header(&self) -> Option<&v1::ReplyHeader> {
        self.header.as_ref()
    }

    fn take_items(&mut self) -> Vec<v1::TreeNode> {
        std::mem::take(&mut self.nodes)
    }

    fn progress(&self) -> Option<v1::LogProgress> {
        self.progress
    }
}
