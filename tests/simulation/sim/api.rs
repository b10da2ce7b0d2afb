//! `Api`: what the tasks of a server's APIs do between its clients and its scheduler. Like them, it gives the scheduler
//! one batch of a connection at a time; later requests wait in the socket.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};

use quorate_net::flow::Flow;
use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order};
use quorate_runtime::delivery_queue::{DeliveryQueue, Taken};
use quorate_runtime::inbox::{Batch, ClientItem};
use quorate_runtime::scheduler::Arrived;
use quorate_types::{OutboxId, Request, Tag, TenantName};

#[derive(Default)]
pub(crate) struct Api {
    connections: BTreeMap<OutboxId, ApiConnection>,
    /// What the scheduler has not drained yet.
    pub(crate) items: VecDeque<Arrived>,
    pub(crate) ready: Vec<OutboxId>,
    pub(crate) woken: Arc<Mutex<Vec<OutboxId>>>,
    /// The start of the last turn.
    pub(crate) now_ms: u64,
}

struct ApiConnection {
    queue: Arc<DeliveryQueue>,
    unread: Batch,
}

struct DriverWaker(Arc<Mutex<Vec<OutboxId>>>, OutboxId);

impl Wake for DriverWaker {
    fn wake(self: Arc<Self>) {
        self.0.lock().unwrap().push(self.1);
    }
}

impl Api {
    pub(crate) fn open(&mut self, outbox: OutboxId, tenant: Option<TenantName>, order: Order, limits: OutboxLimits) {
        let queue = Arc::new(DeliveryQueue::new(outbox, limits));
        // The pool has a simulation of its own. Here, reservations only wait for their clients.
        let driver = Arc::new(DriverWaker(Arc::clone(&self.woken), outbox));
        queue.bind(&Flow::default(), None, driver.into());
        tenant.into_iter().for_each(|tenant| queue.enter_tenant(tenant));
        self.add(ClientItem::Open { delivery_queue: Arc::clone(&queue), order });
        self.connections.insert(outbox, ApiConnection { queue, unread: Batch::new() });
    }

    pub(crate) fn close(&mut self, outbox: OutboxId) {
        self.read_sockets();
        if let Some(ApiConnection { queue, .. }) = self.connections.remove(&outbox) {
            queue.close();
            self.add(ClientItem::Closed(queue));
        }
    }

    pub(crate) fn send(&mut self, outbox: OutboxId, tag: Tag, request: Request) {
        if let Some(connection) = self.connections.get_mut(&outbox) {
            connection.unread.push_back((tag, request));
        }
    }

    pub(crate) fn add(&mut self, item: ClientItem) {
        self.items.push_back(Arrived { item, since_ms: self.now_ms });
    }

    /// Takes the requests of each connection whose earlier ones are begun.
    pub(crate) fn read_sockets(&mut self) {
        for ApiConnection { queue, unread } in self.connections.values_mut() {
            if !unread.is_empty() && queue.poll_writable(&mut Context::from_waker(Waker::noop())).is_ready() {
                queue.hold();
                let item = ClientItem::Requests { delivery_queue: Arc::clone(queue), batch: std::mem::take(unread) };
                self.items.push_back(Arrived { item, since_ms: self.now_ms });
            }
        }
    }

    /// Takes about `bytes_max` bytes of deliveries. `None` if the connection is closed.
    pub(crate) fn receive(&mut self, outbox: OutboxId, bytes_max: usize) -> Option<Vec<Delivery>> {
        let delivery_queue = Arc::clone(&self.connections.get(&outbox)?.queue);
        let mut deliveries = Vec::new();
        let taken = delivery_queue.poll_take(&mut Context::from_waker(Waker::noop()), &mut deliveries, bytes_max);
        if let Poll::Ready(Taken { popped, continued }) = taken {
            self.ready.extend(popped.ready.then_some(outbox));
            if let Some(batch) = continued {
                self.add(ClientItem::Requests { delivery_queue, batch });
            }
        }
        Some(deliveries)
    }

    /// Whether the scheduler has something to drain.
    pub(crate) fn has_arrivals(&mut self) -> bool {
        self.read_sockets();
        !self.items.is_empty() || !self.ready.is_empty() || !self.woken.lock().unwrap().is_empty()
    }
}
