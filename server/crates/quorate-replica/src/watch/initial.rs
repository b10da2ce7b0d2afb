//! `InitialState`: the current state of a subtree, for a watch that begins with it.
//!
//! The state is exact at one zxid, and is sent in slices if it is large. Meanwhile later changes are only stored in the
//! history, from which the watch then continues.

use alloc::vec::Vec;

use quorate_tree::{Tree, WalkItem};
use quorate_types::{ChangeKind, Event, WatchId, WatchScope, Zxid};

use super::registry::GroupKey;
use super::slice::Slice;
use super::traversal::Traversal;
use super::visibility::{Visibility, stat_of_hidden_root};
use crate::outbox::event_bytes;

/// Size at which an item is complete. An API encodes whole items, and keeps the result until the client has read it.
const ITEM_BYTES: usize = 32 * 1024;

/// A watch whose initial state has to be sent.
#[derive(Debug)]
pub(super) struct InitialState {
    pub(super) watch: WatchId,
    pub(super) key: GroupKey,
}

impl InitialState {
    /// Returns the next events of the initial state, and whether they are the last ones.
    pub(super) fn read(&self, traversal: &mut Traversal, tree: &Tree, slice: &mut Slice) -> (Vec<Event>, bool) {
        let mut events = Vec::new();
        let bytes_before = slice.bytes;
        while slice.has_budget() && bytes_before - slice.bytes < ITEM_BYTES {
            let Some(mut item) = traversal.next(tree, slice) else { return (events, true) };
            let is_visible = Visibility::new(tree.tenants(), &item.path).includes(&self.key.caller);
            let may_read = is_visible && self.key.may_read(&item.acl);
            let is_top = item.path.len() == self.key.path.len();
            let is_sent = match self.key.scope {
                WatchScope::Node => {
                    traversal.finish();
                    may_read
                }
                // A caller that may not read the watched znode may not receive its children either.
                WatchScope::Children if is_top => {
                    if !may_read {
                        traversal.finish();
                    }
                    may_read
                }
                WatchScope::Children => {
                    traversal.skip_below();
                    if !is_visible {
                        // Only the root of a tenant is invisible here. Its name is listed, but not its contents.
                        item.stat = stat_of_hidden_root(item.stat);
                    }
                    true
                }
                WatchScope::Recursive => {
                    if !is_visible {
                        traversal.skip_below();
                    }
                    may_read
                }
            };
            if is_sent {
                let event = self.event(item, traversal.zxid(), may_read);
                slice.charge(0, event_bytes(&event));
                events.push(event);
            }
        }
        (events, false)
    }

    /// The event for an existing znode. Its index is `u32::MAX`, so that a client that resumes after this event resumes
    /// after the whole txn.
    fn event(&self, item: WalkItem, zxid: Zxid, may_read: bool) -> Event {
        let WalkItem { path, stat, data, .. } = item;
        let data = if self.key.options.with_data && may_read { data } else { None };
        Event { kind: ChangeKind::Created, zxid, index: u32::MAX, path, stat, data, previous_data: None }
    }
}
