//! `EventFanout`: emits the events of one txn to the watches of a registry. Equal items are built once and shared by
//! all watches that get them.

use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_tree::Tenants;
use quorate_types::{Event, OutboxId};

use super::recent::RecentEvents;
use super::registry::{GroupId, Match, Matches, Options, Registry};
use super::visibility::stat_of_hidden_root;
use crate::history::{ChangeRef, Changes};
use crate::{Delivery, Effects, Map, WatchItem};

#[derive(Debug)]
pub(super) struct EventFanout {
    /// The groups that match the current txn.
    found: Vec<GroupId>,
    /// The items for the current txn.
    built: Vec<BuiltItem>,
    /// The index in `built` of each item.
    by_content: Map<Content, usize>,
    recent: RecentEvents,
}

/// Determines the events of an item, within the current txn.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Content {
    with_data: bool,
    with_previous_data: bool,
    matches: Matches,
}

#[derive(Debug)]
struct BuiltItem {
    events: Arc<[Event]>,
    /// Outbox and index of the last delivery with this item. The watches of further groups of that outbox are added to
    /// this delivery.
    last: Option<(OutboxId, usize)>,
}

impl EventFanout {
    pub(super) fn new(hash_seed: u64) -> EventFanout {
        let hasher = foldhash::fast::FixedState::with_seed(hash_seed);
        EventFanout {
            found: Vec::new(),
            built: Vec::new(),
            by_content: Map::with_hasher(hasher),
            recent: RecentEvents::default(),
        }
    }

    /// Emits the changes of one txn to all matching watches of `registry`, sorted by outbox.
    pub(super) fn emit(
        &mut self,
        tenants: &Tenants,
        registry: &mut Registry,
        changes: Changes<'_>,
        now_ms: u64,
        out: &mut Effects,
    ) {
        registry.find(tenants, changes, &mut self.found);
        for at in 0..self.found.len() {
            let group_id = self.found[at];
            let matches = registry.take_matches(group_id);
            let group = registry.group(group_id);
            group.last_sent_ms = now_ms;
            let built = self.build(changes, group.key.options, matches);
            match built.last {
                Some((outbox, at)) if outbox == group.key.outbox => {
                    if let (_, Delivery::Watch { watches, .. }) = &mut out.outbox[at] {
                        watches.extend_from_slice(&group.watches);
                    }
                }
                _ => {
                    built.last = Some((group.key.outbox, out.outbox.len()));
                    let item = WatchItem::Events(Arc::clone(&built.events));
                    out.outbox.push((group.key.outbox, Delivery::Watch { watches: group.recipients(), item }));
                }
            }
        }
        self.built.clear();
        self.by_content.clear();
    }

    pub(super) fn tick(&mut self) {
        self.recent.tick();
    }

    fn build(&mut self, changes: Changes<'_>, options: Options, matches: Matches) -> &mut BuiltItem {
        let Options { with_data, with_previous_data, exclude: _, progress_ms: _ } = options;
        let content = Content { with_data, with_previous_data, matches };
        let at = match self.by_content.get(&content) {
            Some(at) => *at,
            None => {
                let make = || {
                    content
                        .matches
                        .iter()
                        .map(|matched| content.event(changes.get(matched.change as usize), *matched))
                        .collect()
                };
                let events = match content.matches[..] {
                    [Match { shows_data, hides_previous_data: false, is_hidden: false, .. }] => {
                        self.recent.share(changes, with_data && shows_data, with_previous_data && shows_data, make)
                    }
                    _ => make(),
                };
                self.built.push(BuiltItem { events, last: None });
                self.by_content.insert(content, self.built.len() - 1);
                self.built.len() - 1
            }
        };
        &mut self.built[at]
    }
}

impl Content {
    fn event(&self, change: ChangeRef<'_>, matched: Match) -> Event {
        let with_previous_data = self.with_previous_data && matched.shows_data && !matched.hides_previous_data;
        let event = change.event(self.with_data && matched.shows_data, with_previous_data);
        let stat = if matched.is_hidden { stat_of_hidden_root(event.stat) } else { event.stat };
        Event { stat, ..event }
    }
}
