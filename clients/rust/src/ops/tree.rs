//! `StreamTree`: streams a znode and its descendants, as of one zxid.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::Stream;
use futures_util::future::BoxFuture;
use quorate_proto::v1;

use super::streamed::{Batch, Streamed};
use crate::reply::TreeNode;
use crate::{CallOptions, Client, Error};

impl Client {
    /// Streams a znode and its descendants, parents first, as of one zxid. Writes continue meanwhile.
    pub fn stream_tree(&self, path: impl Into<String>) -> StreamTree {
        StreamTree::new(self, path.into())
    }
}

/// Builder of a [`Tree`]. Awaiting the builder starts the stream. See [`Client::stream_tree`].
#[must_use = "a tree is streamed when this is awaited"]
#[derive(Clone, Debug)]
pub struct StreamTree {
    client: Client,
    request: v1::StreamTreeRequest,
    options: CallOptions,
}

impl StreamTree {
    fn new(client: &Client, path: String) -> StreamTree {
        let request = v1::StreamTreeRequest { path, ..Default::default() };
        StreamTree { client: client.clone(), request, options: CallOptions::default() }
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
        let request = |options| v1::StreamTreeRequest { options, ..self.request.clone() };
        Streamed::open(self.client, &self.options, "/quorate.v1.ZnodeService/StreamTree", request).await.map(Tree)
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
}
