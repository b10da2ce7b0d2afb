//! `GetSize`: how much space a subtree takes, and which of its parts take the most.

use quorate_proto::v1;

use super::rpc::{Rpc, RpcOperation};
use crate::{CallOptions, Client};

/// How many times the usual time limit a measurement gets. Ten million znodes take seconds on an idle server, and a
/// busy one serves other requests first.
const TIMEOUT_FACTOR: u32 = 12;

impl Client {
    /// Measures a subtree, and lists the children whose subtrees are the biggest. The server visits every descendant,
    /// so the call's default time limit is twelve times that of other requests.
    pub fn size(&self, path: impl Into<String>) -> Rpc<GetSize> {
        let path = self.root.to_server(path.into());
        let timeout = self.core.request_timeout.saturating_mul(TIMEOUT_FACTOR);
        let options = self.wire_options(&CallOptions::default());
        Rpc::new(self, GetSize(v1::GetSizeRequest { path, options, ..Default::default() })).timeout(timeout)
    }
}

/// See [`Client::size`].
#[derive(Clone, Debug)]
pub struct GetSize(v1::GetSizeRequest);

impl Rpc<GetSize> {
    /// Sets the maximum number of listed children: at most 1,000. Default: 20.
    pub fn limit(mut self, limit: u32) -> Rpc<GetSize> {
        self.operation.0.limit = limit;
        self
    }

    /// Sets all options.
    pub fn options(mut self, options: CallOptions) -> Rpc<GetSize> {
        self.operation.0.options = self.client.wire_options(&options);
        self.timeout = options.timeout.or(self.timeout);
        self
    }
}

/// Result of [`Client::size`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SubtreeSize {
    /// Zxid of the measured state.
    pub zxid: u64,
    /// The size of the whole subtree.
    pub total: Size,
    /// Number of znodes that are left out with their descendants, because the caller may not read them.
    pub unreadable: u64,
    /// The children whose subtrees take the most memory, in descending order.
    pub biggest: Vec<ChildSize>,
}

/// The subtree of a child.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ChildSize {
    /// The full path of the child.
    pub path: String,
    /// The size of its subtree.
    pub size: Size,
    /// The deepest descendant whose subtree has more than half of the child's memory.
    pub mostly_in: Option<String>,
}

/// Sums over a znode and its descendants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Size {
    /// Number of znodes.
    pub znodes: u64,
    /// Size of their data.
    pub data_bytes: u64,
    /// Approximate size in a server's memory: names, data, and about 100 bytes for each znode.
    pub memory_bytes: u64,
}

impl Size {
    fn from_wire(size: Option<v1::Size>) -> Size {
        let v1::Size { znodes, data_bytes, memory_bytes } = size.unwrap_or_default();
        Size { znodes, data_bytes, memory_bytes }
    }
}

impl RpcOperation for GetSize {
    type Request = v1::GetSizeRequest;
    type Output = SubtreeSize;

    fn into_request(mut self, client: &Client) -> Self::Request {
        client.core.observed.require(&mut self.0.options);
        self.0
    }

    fn output(response: v1::GetSizeResponse, client: &Client) -> SubtreeSize {
        let v1::GetSizeResponse { header, total, unreadable, biggest } = response;
        let child = |v1::ChildSize { path, size, mostly_in }| ChildSize {
            path: client.root.to_client(path),
            size: Size::from_wire(size),
            mostly_in: mostly_in.map(|path| client.root.to_client(path)),
        };
        let zxid = header.map_or(0, |header| header.zxid);
        let biggest = biggest.into_iter().map(child).collect();
        SubtreeSize { zxid, total: Size::from_wire(total), unreadable, biggest }
    }
}
