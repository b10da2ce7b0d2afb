//! What the runtime reads of a replica's state, to publish it or to prepare an input.

use alloc::collections::BTreeMap;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::ServerId;
use quorate_zab::{Member, Members, RememberedFeatures};

use super::Replica;
use crate::membership::config_znode;
use crate::takeover;

impl Replica {
    #[must_use]
    pub fn tree(&self) -> &Tree {
        &self.cx.tree
    }

    /// Whether this ensemble accepts writes and serves sessions. While it follows ZooKeeper, it does not.
    #[must_use]
    pub fn decides(&self) -> bool {
        takeover::decides(&self.cx)
    }

    #[must_use]
    pub fn footprint(&self) -> crate::Footprint {
        let pinned = self.cx.tree.memory().views;
        let old_versions = pinned + self.watches.rolled_back_bytes();
        let history = self.watches.history().bytes();
        let kept = crate::memory::kept_bytes(&self.cx.tree, self.watches.history());
        crate::Footprint { znodes: self.cx.tree.memory_in_use() - pinned, history, old_versions, kept }
    }

    /// The estimated memory of all watches. Unlike [`Replica::footprint`], it is cheap enough for each turn.
    #[must_use]
    pub fn watch_bytes(&self) -> usize {
        self.watches.bytes()
    }

    /// Whether this server keeps anything about a session that has ended.
    #[must_use]
    pub fn has_ended_sessions(&self) -> bool {
        self.sessions.has_ended_sessions(&self.cx.tree)
    }

    /// The newest configuration in the log.
    #[must_use]
    pub fn configured_members(&self) -> Option<&Members> {
        self.cx.agreement.zab.history().configs().and_then(|configs| configs.newest())
    }

    #[must_use]
    pub fn remembered_features(&self) -> Option<&RememberedFeatures> {
        self.cx.agreement.zab.remembered_features()
    }

    #[must_use]
    pub fn incarnation_id(&self) -> Option<quorate_types::IncarnationId> {
        self.cx.agreement.zab.lineage().incarnation_id
    }

    /// Whether this server is empty, and has no sign that its ensemble has begun.
    #[must_use]
    pub fn awaits_founding(&self) -> bool {
        self.cx.agreement.zab.awaited_founders().is_some()
    }

    /// The servers to connect to at start-up. May include this server.
    #[must_use]
    pub fn members(&self) -> BTreeMap<ServerId, Member> {
        self.cx.agreement.zab.members()
    }

    /// The newest configuration if it is final and applied on this server; `None` during a reconfiguration.
    #[must_use]
    pub fn settled_members(&self) -> Option<&Members> {
        config_znode::settled_members(&self.cx)
    }

    /// The configuration for [`crate::Input::PublishConfig`], if this server leads and no reconfiguration is in
    /// progress.
    ///
    /// The driver calls this in every turn before it delivers replies, and gets only new configurations. So the new
    /// content of the znode is proposed before this server tells a client that the reconfiguration is complete. From
    /// time to time the driver sets `includes_published`, in case a configuration could not be written, or was
    /// overwritten.
    #[must_use]
    pub fn config_to_publish(&self, includes_published: bool) -> Option<&Members> {
        self.config_znode.config_to_publish(includes_published, &self.cx)
    }

    /// The content of `/zookeeper/config`; `None` before a leader has written it.
    #[must_use]
    pub fn published_config(&self) -> Option<Bytes> {
        config_znode::content(&self.cx.tree)
    }

    /// Whether the timeline has no id, and this server can propose one.
    #[must_use]
    pub fn lacks_timeline_id(&self) -> bool {
        self.timeline.is_due(self.disk_space.is_full(), &self.cx)
    }
}
