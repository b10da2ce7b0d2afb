//! The kind of a znode, which its stat does not show.

use futures_util::TryStreamExt as _;
use quorate_client::{Client, CreateMode, Error, Reason, TreeNode};

/// Reads a znode with its kind, but without its data.
pub(crate) async fn read(client: &Client, path: &str) -> Result<TreeNode, Error> {
    let top = client.stream_tree(path).depth_max(0).await?.try_next().await?;
    top.ok_or_else(|| Error::new(Reason::Protocol, "the server has sent a tree without its root"))
}

pub(crate) fn describe(mode: CreateMode) -> String {
    match mode {
        CreateMode::Persistent | CreateMode::PersistentSequential => "persistent".to_owned(),
        CreateMode::Ephemeral | CreateMode::EphemeralSequential => "ephemeral".to_owned(),
        CreateMode::Container => "container".to_owned(),
        CreateMode::Ttl(ttl) | CreateMode::TtlSequential(ttl) => format!("ttl {ttl:?}"),
    }
}
