//! `UnreadEvents`: received events that the case has not read yet.

use std::collections::{BTreeMap, VecDeque};

use quorate_proto::v1;
use serde_json::{Value, json};

use super::messages;

/// The events of all watches on one stream.
#[derive(Default)]
pub(super) struct UnreadEvents {
    /// A queue for each watch id.
    queues: BTreeMap<u64, VecDeque<Value>>,
}

impl UnreadEvents {
    /// Adds the items of a response.
    pub(super) fn push(&mut self, items: Vec<v1::WatchItem>) {
        for item in items {
            let events = match item.item.as_ref().expect("an item is not empty") {
                v1::watch_item::Item::Created(created) => vec![json!({"type": "started", "zxid": created.zxid})],
                item => messages::events(item),
            };
            assert!(!item.watch_ids.is_empty(), "an item without a watch id: {item:?}");
            for id in &item.watch_ids {
                self.queues.entry(*id).or_default().extend(events.iter().cloned());
            }
        }
    }

    /// Removes and returns the next event of a watch.
    pub(super) fn pop(&mut self, id: u64) -> Option<Value> {
        self.queues.entry(id).or_default().pop_front()
    }
}
