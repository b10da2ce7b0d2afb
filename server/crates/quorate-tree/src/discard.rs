//! Frees the memory of a state before a snapshot that replaces it is loaded.

use core::mem::take;

use crate::Tree;

impl Tree {
    /// Returns a stand-in for this state, without its znodes and sessions. It still has what a server publishes: the
    /// zxid, the digest, the timeline, the takeover and the tenants. Nothing may be applied to it, or read from it for
    /// a client. [`Tree::sweep`] frees the old znodes.
    #[must_use]
    pub fn discard_content(&mut self) -> Tree {
        self.end_restore();
        let mut replaced_znodes = take(&mut self.replaced_znodes);
        replaced_znodes.add_unused(take(&mut self.slab));
        Tree {
            digest: self.digest,
            applied: self.applied,
            last_time_ms: self.last_time_ms,
            timeline: self.timeline,
            takeover: self.takeover.take(),
            tenants: take(&mut self.tenants),
            replaced_znodes,
            ..Tree::new(self.hash_seed)
        }
    }
}
