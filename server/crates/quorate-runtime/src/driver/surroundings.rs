//! `Surroundings`: the parts of a server that the scheduler reaches during a turn.

use std::sync::Arc;

use quorate_net::panics::fail_point;
use quorate_replica::{Delivery, Replica};
use quorate_types::{Now, OutboxId, Reply, Request, Tag, TenantName};

use super::peering;
use crate::audit::RequestTracker;
use crate::disk::Disk;
use crate::events::observation::LinkObserver;
use crate::handles::Handles;
use crate::inbox::PeerItem;
use crate::scheduler::{Cost, Host};

pub(super) struct Surroundings {
    pub(super) handles: Arc<Handles>,
    pub(super) disk: Disk,
    /// `None` without an audit log.
    pub(super) audit: Option<RequestTracker>,
    pub(super) links: LinkObserver,
}

impl Host for Surroundings {
    type PeerItem = PeerItem;

    fn step_peer(&mut self, item: PeerItem, replica: &mut Replica, now: Now) {
        if let PeerItem::Input(input) = &item
            && let Some(observation) = self.links.on_input(input, now.monotonic_ms)
        {
            self.handles.events.observe(&observation, now);
        }
        peering::step(item, replica, &self.disk, now);
    }

    fn oldest_undrained_ms(&self) -> Option<u64> {
        self.handles.inbox.shared().oldest_client_ms()
    }

    fn on_request(&mut self, outbox: OutboxId, tag: Tag, request: &Request, _: &Replica, _: Now) {
        self.handles.metrics.count_request(&request.op);
        if let Some(audit) = &mut self.audit {
            audit.on_request(outbox, tag, request);
        }
    }

    fn on_served(&mut self, tenant: &TenantName, cost: Cost) {
        self.handles.traffic.of(tenant).count_served(cost);
    }

    fn on_closed(&mut self, outbox: OutboxId) {
        if let Some(audit) = &mut self.audit {
            audit.on_closed(outbox);
        }
    }

    fn on_delivery(&mut self, outbox: OutboxId, delivery: &Delivery) {
        if let Delivery::Reply { response, .. } = delivery {
            self.handles.metrics.count_reply(response);
            if let Ok(Reply::Created { path, .. }) = response {
                fail_point("/panic-in-driver", path);
            }
        }
        if let Some(audit) = &mut self.audit {
            audit.on_delivery(outbox, delivery);
        }
    }

    fn answer_calls(&mut self, replies: impl Iterator<Item = Delivery>) {
        self.handles.inbox.shared().answer_calls(replies);
    }
}
