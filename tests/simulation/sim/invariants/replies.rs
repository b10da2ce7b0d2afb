//! OneReply: no request is answered twice, whether its outbox is ordered or not. The APIs rely on that: a Channel ends
//! at a reply that it does not await.

use std::collections::BTreeSet;

use quorate_replica::Delivery;
use quorate_types::{OutboxId, Tag};

use crate::sim::server::Id;

#[derive(Default)]
pub(crate) struct Replies {
    /// The ids of outboxes are unique across the restarts of a server.
    answered: BTreeSet<(Id, OutboxId, Tag)>,
}

impl Replies {
    pub(crate) fn on_delivery(&mut self, server: Id, outbox: OutboxId, delivery: &Delivery) {
        if let Delivery::Reply { tag, response, .. } = delivery {
            let is_first = self.answered.insert((server, outbox, *tag));
            assert!(is_first, "OneReply: {server:?} answers {tag:?} of {outbox:?} again, with {response:?}");
        }
    }
}
