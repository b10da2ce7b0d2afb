//! `Fence`: the fencing token of a lock, permit or leadership.

use crate::{Check, Client};

/// Fencing token of one holder of a [`super::Guard`]. It lets other systems reject late requests of earlier holders:
/// send [`Fence::token`] with each request, and let the receiver reject tokens that are smaller than the largest so
/// far. For changes of znodes, use [`Fence::check`].
///
/// A fence can be cloned, and can outlive its guard: it does not show whether the guard is still held.
#[derive(Clone, Debug)]
pub struct Fence {
    client: Client,
    path: String,
    czxid: u64,
}

impl Fence {
    pub(super) fn new(client: Client, path: String, czxid: u64) -> Fence {
        Fence { client, path, czxid }
    }

    /// The token: greater than those of all previous holders of the same lock or leadership. It is the `czxid` of the
    /// holder's znode, so it increases even if the directory of the lock is deleted and created again.
    #[must_use]
    pub fn token(&self) -> u64 {
        self.czxid
    }

    /// Path of the holder's znode.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns a precondition for a multi: the multi fails if the guard is no longer held. The client of the multi must
    /// have the same chroot as the session.
    /// ```no_run
    /// # async fn example(session: quorate_client::Session, guard: quorate_client::recipes::Guard)
    /// # -> Result<(), quorate_client::Error> {
    /// session.multi().add(guard.fence().check()).add(session.set("/guarded", "mine")).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn check(&self) -> Check {
        self.client.check(&self.path).mzxid(self.czxid)
    }
}
