//! `ConfigZnode`: publishes the ensemble's configuration for clients in `/zookeeper/config`, an ordinary znode that is
//! replicated and can be watched. The leader keeps it up to date. The driver formats the lines, because the replica
//! does not interpret addresses.
//!
//! The last line is `version=` and the znode's own mzxid in hexadecimal, as in ZooKeeper.

use alloc::format;

use bytes::Bytes;
use quorate_tree::{CONFIG, Tree};
use quorate_types::{Members, Path, Precondition, SessionId, Update, WriteOp, Zxid};

use crate::context::Context;

/// The last update of the znode by this server.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ConfigZnode {
    /// The last proposed txn.
    proposed: Zxid,
    /// The version of the last configuration that this server has tried to publish.
    version: Option<Zxid>,
}

impl ConfigZnode {
    /// Returns the configuration to publish if this server leads and no reconfiguration is in progress. Without
    /// `includes_published`, returns `None` if this server has already tried to publish it.
    pub(crate) fn config_to_publish<'a>(&self, includes_published: bool, cx: &'a Context) -> Option<&'a Members> {
        let members = publishable_members(cx)?;
        (includes_published || self.version != Some(members.version)).then_some(members)
    }

    /// Writes these lines, each with its line break, to the znode if they differ from its content. A standalone server
    /// has no lines and leaves the znode empty.
    pub(crate) fn publish(&mut self, lines: Option<&str>, is_disk_full: bool, cx: &mut Context) {
        let Some(version) = publishable_members(cx).map(|members| members.version) else { return };
        self.version = Some(version);
        if cx.tree.applied() < self.proposed || is_disk_full {
            return;
        }
        let present = content(&cx.tree);
        let mzxid = cx.tree.stat(CONFIG).map_or(Zxid::ZERO, |stat| stat.mzxid);
        let text = |zxid: Zxid| lines.map(|lines| format!("{lines}version={:x}", zxid.0)).unwrap_or_default();
        // Equal lines may be those of an earlier configuration with the same servers. Then the znode needs a new mzxid.
        let has_valid_mzxid = mzxid > version || lines.is_none();
        if has_valid_mzxid && present.as_deref() == Some(text(mzxid).as_bytes()) {
            return;
        }
        let mut proposed = Zxid::ZERO;
        let wall_ms = cx.now.wall_ms;
        cx.propose_internal(|pending, tree, zxid| {
            proposed = zxid;
            let data = Some(Bytes::from(text(zxid)));
            let precondition = Precondition::None;
            let op = Update::Write(WriteOp::SetData { path: path(), data, precondition, create: None });
            pending.prepare_internal(tree, &op, SessionId::NONE, zxid, wall_ms)
        });
        self.proposed = proposed;
    }
}

/// The newest configuration if it is final and applied on this server; `None` during a reconfiguration.
pub(crate) fn settled_members(cx: &Context) -> Option<&Members> {
    cx.agreement.zab.history().delivered_configs().filter(|configs| configs.pending().is_none())?.newest()
}

/// The newest configuration if this server leads, and no reconfiguration is in progress.
fn publishable_members(cx: &Context) -> Option<&Members> {
    if cx.agreement.is_established_leader() { settled_members(cx) } else { None }
}

/// The content of the znode; `None` before a leader has written it.
pub(crate) fn content(tree: &Tree) -> Option<Bytes> {
    tree.data(&path()).flatten()
}

fn path() -> Path {
    Path::new(CONFIG).expect("a reserved path is valid")
}
