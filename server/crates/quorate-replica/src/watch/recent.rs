//! `RecentEvents`: a cache of events that were unpacked from the history.
//!
//! Outboxes that catch up read the same part of the history in turns. An outbox reuses most events of the previous one,
//! and each event is in memory only once, even if it is queued for many outboxes.

use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_types::{Event, Zxid};

use crate::history::Changes;
use crate::outbox::event_bytes;

/// Number of cached events: those of 1,024 txns, with and without data and previous data. An outbox catches up in
/// slices of work, each with the events of fewer txns. So the next outbox usually finds these events in the cache.
const SLOTS: usize = 4 * 1_024;

/// Maximum size of a cached event, in bytes. The whole cache takes at most 4 MiB.
const EVENT_BYTES_MAX: usize = 1_024;

/// A cache of events whose txns have a single change. The key of an event determines its slot.
#[derive(Debug, Default)]
pub(super) struct RecentEvents {
    /// Has [`SLOTS`] elements, or none while the cache is not in use.
    slots: Vec<Option<(EventKey, Arc<[Event]>)>>,
    /// Whether the cache was used since the last tick.
    is_used: bool,
}

/// Determines the content of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct EventKey {
    zxid: Zxid,
    with_data: bool,
    with_previous_data: bool,
}

impl EventKey {
    fn slot(self) -> usize {
        let form = usize::from(self.with_data) + 2 * usize::from(self.with_previous_data);
        4 * (self.zxid.0 as usize % (SLOTS / 4)) + form
    }
}

impl RecentEvents {
    /// Returns the cached event of a txn with a single change, or creates the event with `make` and caches it. Large
    /// events, and events of txns with several changes, are created each time.
    pub(super) fn share(
        &mut self,
        changes: Changes<'_>,
        with_data: bool,
        with_previous_data: bool,
        make: impl Fn() -> Arc<[Event]>,
    ) -> Arc<[Event]> {
        let Some(zxid) = changes.single_packed_txn() else { return make() };
        let key = EventKey { zxid, with_data, with_previous_data };
        if self.slots.is_empty() {
            self.slots.resize(SLOTS, None);
        }
        self.is_used = true;
        let slot = &mut self.slots[key.slot()];
        match slot {
            Some((cached, events)) if *cached == key => Arc::clone(events),
            _ => {
                let events = make();
                if events.iter().map(event_bytes).sum::<usize>() <= EVENT_BYTES_MAX {
                    *slot = Some((key, Arc::clone(&events)));
                }
                events
            }
        }
    }

    /// Clears the cache if it was not used since the last call.
    pub(super) fn tick(&mut self) {
        if !core::mem::take(&mut self.is_used) {
            self.slots = Vec::new();
        }
    }
}
