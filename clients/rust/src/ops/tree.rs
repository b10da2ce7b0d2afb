//! `StreamTree`: streams a znode and its descendants, as of one zxid.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::Stream;
use futures_util::future::BoxFuture;
use quorate_proto::v1;

use crate::connection::Connection;
use crate::core::Core;
use crate::reply::{self, TreeNode};
use crate::transport::operation::raise_min_zxid;
use crate::transport::unary::znode_service;
use crate::{CallOptions, Client, Error, Reason};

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
        self.request.options = self.options.to_wire();
        self.request.path = self.client.root.to_server(self.request.path);
        let opened = open(&self.client.core, self.request, self.options.timeout).await;
        let (connection, first, stream) = opened.map_err(|error| self.client.root.remove_from_error(error))?;
        self.client.core.call_connections().record_header(&connection, first.header.as_ref());
        let (zxid, nodes) = (first.zxid, first.nodes.into());
        Ok(Tree { client: self.client, connection, zxid, stream, nodes, has_ended: false })
    }
}

impl IntoFuture for StreamTree {
    type Output = Result<Tree, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

/// Starts the stream. Returns the first message and the rest of the stream.
async fn open(
    core: &Core,
    mut request: v1::StreamTreeRequest,
    timeout: Option<Duration>,
) -> Result<(Arc<Connection>, v1::StreamTreeResponse, tonic::Streaming<v1::StreamTreeResponse>), Error> {
    let deadline = core.deadline(timeout);
    let connection = core.connection(deadline).await?;
    raise_min_zxid(&mut request.options, core.observed.min_zxid());
    let start = |channel| {
        let request = request.clone();
        let start = async move {
            let mut stream = znode_service(channel).stream_tree(request).await?.into_inner();
            Ok((stream.message().await?, stream))
        };
        core.await_reply(deadline, &connection, start)
    };
    match core.call_with_token(deadline, &connection, start).await? {
        (Some(first), stream) => Ok((connection, first, stream)),
        (None, _) => Err(Error::new(Reason::Protocol, "the server ended the stream before its first znode")),
    }
}

/// Stream of a znode and its descendants: parents first, siblings sorted by the bytes of their names.
///
/// All items belong to one state. Znodes that the caller may not read are left out, with their descendants. If the
/// connection breaks, the stream ends with an error, and cannot be resumed.
#[derive(Debug)]
pub struct Tree {
    client: Client,
    connection: Arc<Connection>,
    zxid: u64,
    stream: tonic::Streaming<v1::StreamTreeResponse>,
    /// Received znodes that were not returned yet.
    nodes: VecDeque<v1::TreeNode>,
    has_ended: bool,
}

impl Tree {
    /// Zxid of the state that the stream shows.
    #[must_use]
    pub fn zxid(&self) -> u64 {
        self.zxid
    }
}

impl Stream for Tree {
    type Item = Result<TreeNode, Error>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(node) = self.nodes.pop_front() {
                let path = self.client.root.to_client(node.path);
                return Poll::Ready(Some(Ok(reply::tree_node(v1::TreeNode { path, ..node }))));
            }
            if self.has_ended {
                return Poll::Ready(None);
            }
            match std::task::ready!(Pin::new(&mut self.stream).poll_next(context)) {
                Some(Ok(message)) => {
                    self.client.core.call_connections().record_header(&self.connection, message.header.as_ref());
                    self.nodes = message.nodes.into();
                }
                Some(Err(status)) => {
                    self.has_ended = true;
                    return Poll::Ready(Some(Err(self.client.root.remove_from_error(status.into()))));
                }
                None => self.has_ended = true,
            }
        }
    }
}
