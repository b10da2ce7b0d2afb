//! `MockDriver`: lets the test of an API play the part of the driver and the replica.

use std::collections::VecDeque;
use std::sync::Arc;

use quorate_net::flow::Flow;
use quorate_replica::Delivery;
use quorate_replica::outbox::OutboxLimits;
use quorate_sync::Mutex;
use quorate_tree::Tenants;
use quorate_types::{ClusterId, Epoch, Response, Role, ServerId, Tag, Zxid};

use crate::clock::Clock;
use crate::handles::{Handles, Options};
use crate::inbox::{ClientItem, Drained};

pub struct MockDriver {
    pub handles: Arc<Handles>,
    arrived: Mutex<VecDeque<ClientItem>>,
}

impl Default for MockDriver {
    fn default() -> MockDriver {
        MockDriver::new(ClusterId(1))
    }
}

impl MockDriver {
    pub fn new(cluster: ClusterId) -> MockDriver {
        MockDriver { handles: Handles::new(MockDriver::options(cluster)), arrived: Mutex::default() }
    }

    pub(crate) fn options(cluster: ClusterId) -> Options {
        Options {
            cluster,
            server: ServerId(1),
            boot_id: 1,
            threads: 0,
            clock: Clock::start(),
            flow: Flow::default(),
            outbox_limits: OutboxLimits::default(),
            metrics: Arc::default(),
            audit: None,
            slow_ms: u64::MAX,
        }
    }

    /// Publishes the status of a leader.
    pub fn publish(&self, zxid: Zxid, is_serving: bool) {
        self.handles.published.set(Role::Leading, Epoch(1), zxid, None, is_serving);
    }

    pub fn begin_turn(&self, now_ms: u64) {
        self.handles.published.set_now(now_ms);
    }

    pub fn publish_tenants(&self, tenants: &Arc<Tenants>) {
        self.handles.published.set_tenants(tenants);
    }

    /// Waits for the next item of a client.
    pub async fn next(&self) -> ClientItem {
        loop {
            if let Some(item) = self.arrived.lock().pop_front() {
                return item;
            }
            let mut drained = Drained::default();
            std::future::poll_fn(|cx| self.handles.inbox.shared().poll_drain(cx, &mut drained)).await;
            self.arrived.lock().extend(drained.clients.into_iter().map(|arrived| arrived.item));
        }
    }

    /// Replies to a unary call.
    pub fn reply(&self, tag: Tag, zxid: Zxid, response: Response) {
        self.handles.inbox.shared().answer_calls([Delivery::Reply { tag, zxid, response }].into_iter());
    }
}
