//! Ends watches and streams when the whole state is replaced.
//!
//! The changes between the two states are unknown, so no events can be sent for them. Clients have to read the new
//! state and create new watches.

use alloc::vec::Vec;

use quorate_tree::Tree;
use quorate_types::{Code, Error, OutboxId, WatchId, Zxid};

use super::Watches;
use super::event_fanout::EventFanout;
use super::job::JobKind;
use super::live::LiveWatches;
use super::tenant_counts::TenantCounts;
use crate::{Delivery, Effects, WatchItem};

impl Watches {
    /// Handles the replacement of the state by another one at `zxid`. Streaming watches and streamed trees end.
    /// ZooKeeper watches cannot end with a reason, so each gets an event as if its znode had changed. The views of the
    /// old state no longer exist.
    pub(crate) fn on_state_replaced(&mut self, tree: &Tree, zxid: Zxid, out: &mut Effects) {
        let mut outboxes: Vec<OutboxId> = self.streams.keys().copied().collect();
        outboxes.sort_unstable();
        for outbox in outboxes {
            self.end_streams(outbox, zxid, out);
        }
        self.zookeeper.on_state_replaced(tree, zxid, out);
        let seed = self.config.hash_seed;
        (self.live, self.fanout) = (LiveWatches::new(seed), EventFanout::new(seed));
        self.streams.clear();
        self.closed.clear();
        self.runnable.clear();
        self.viewing.clear();
        self.turns.clear();
        self.waiting_for_view.clear();
        self.woken.clear();
        self.abandoned.clear();
        self.streaming_by_tenant = TenantCounts::default();
        self.streaming = 0;
        self.history.push_gap(zxid);
    }

    fn end_streams(&self, outbox: OutboxId, zxid: Zxid, out: &mut Effects) {
        let Some(streams) = self.streams.get(&outbox) else { return };
        for job in streams.jobs.values() {
            if let JobKind::Tree(stream) = &job.kind {
                let detail = "the state was replaced while the tree was streamed; request the tree again";
                let error = Error::new(Code::Unavailable, detail);
                out.outbox.push((outbox, Delivery::Reply { tag: stream.tag, zxid, response: Err(error) }));
            }
        }
        let watches: Vec<WatchId> = streams.watches.keys().copied().collect();
        if !watches.is_empty() {
            let detail = "the whole state was replaced; read the new state and create another watch";
            let error = Some(Error::new(Code::Compacted, detail));
            // No watch can resume from before the replacement.
            let item = WatchItem::Canceled { error, resume: Zxid::ZERO, compacted: Some(zxid) };
            out.outbox.push((outbox, Delivery::Watch { watches: watches.into(), item }));
        }
    }
}
