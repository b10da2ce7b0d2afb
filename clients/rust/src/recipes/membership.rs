//! `Membership`: membership in a group.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;

use super::cache::{CacheState, CachedChildren, CachedZnode};
use super::paths::join_path;
use super::persistent_ephemeral::PersistentEphemeral;
use crate::{Client, Data, Error, Health};

/// Membership in a group, and the list of its members (Curator's `GroupMember`, kazoo's `Party`). Each member is an
/// ephemeral znode below the group's path, with a name that the member chooses.
///
/// Its guarantees are those of [`PersistentEphemeral`] and [`CachedChildren`]. A failed member is listed until its
/// session expires. All members see the same list eventually, but not at the same time, so the list does not replace
/// consensus.
/// ```no_run
/// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
/// use std::time::Duration;
/// use quorate_client::recipes::Membership;
///
/// let me = Membership::join(&client, "/groups/indexers", "host-7", "idle", Duration::from_secs(10));
/// me.joined().await?;
/// for member in me.members() {
///     println!("{}", member.path);
/// }
/// me.leave().await;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Membership {
    own: PersistentEphemeral,
    all: CachedChildren,
}

impl Membership {
    /// Joins a group under a name. `timeout` is the timeout of the session that owns the member's znode.
    ///
    /// # Panics
    /// Outside of a Tokio runtime.
    #[must_use = "the member leaves when this is dropped"]
    pub fn join(client: &Client, group: &str, name: &str, data: impl Into<Data>, timeout: Duration) -> Membership {
        let own = PersistentEphemeral::start(client, join_path(group, name), data, timeout);
        Membership { own, all: CachedChildren::start(client, group) }
    }

    /// Waits until this member has joined, and [`Membership::members`] includes it.
    ///
    /// # Errors
    /// The error that ended the membership.
    pub async fn joined(&self) -> Result<(), Error> {
        let czxid = self.own.present().await?;
        self.all.up_to(czxid).await
    }

    /// Returns all members, sorted by name.
    #[must_use]
    pub fn members(&self) -> Vec<Arc<CachedZnode>> {
        self.all.all()
    }

    /// Whether the list is current.
    #[must_use]
    pub fn health(&self) -> Health {
        self.all.health()
    }

    /// Progress of the list, as a watch channel. Every change of the members notifies the receiver.
    #[must_use]
    pub fn states(&self) -> watch::Receiver<CacheState> {
        self.all.states()
    }

    /// Replaces the data of this member, shortly after the call.
    pub fn set(&self, data: impl Into<Data>) {
        self.own.set(data);
    }

    /// Leaves the group. When this returns, the member's znode is deleted, or will be deleted when its session expires.
    /// Dropping the membership does the same in the background.
    pub async fn leave(self) {
        self.own.close().await;
    }
}
