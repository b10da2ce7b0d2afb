//! The two ends of an outbox: [`RequestSender`] and [`DeliveryReceiver`].

use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Wake};

use quorate_net::connections::connection::Connection;
use quorate_net::flow::Account;
use quorate_replica::Delivery;
use quorate_types::{Op, OutboxId, Request, Tag, TenantName, TokenEnd};

use super::{ClientItem, Closed, Handover, Shared};
use crate::client_origin::ClientOrigin;
use crate::delivery_queue::DeliveryQueue;

/// Sends the requests of one outbox.
pub struct RequestSender {
    pub(super) shared: Arc<Shared>,
    pub(super) handover: Arc<Handover>,
    pub(super) delivery_queue: Arc<DeliveryQueue>,
}

impl RequestSender {
    /// Waits until the driver has finished the earlier requests, and the client has read enough replies. Then
    /// [`RequestSender::push`] can send these operations.
    ///
    /// # Errors
    /// [`Closed`] if the requests would not be answered.
    pub(crate) fn poll_ready<'a>(
        &self,
        cx: &mut Context<'_>,
        ops: impl IntoIterator<Item = &'a Op>,
    ) -> Poll<Result<(), Closed>> {
        std::task::ready!(self.delivery_queue.poll_writable(cx));
        if self.delivery_queue.is_closed() {
            return Poll::Ready(Err(Closed));
        }
        self.shared.poll_audit(cx, ops).map(Ok)
    }

    /// Sends requests in order. Call [`RequestSender::poll_ready`] first.
    ///
    /// # Errors
    /// [`Closed`] if the requests will not be answered.
    pub(crate) fn push(&self, batch: Vec<(Tag, Request)>) -> Result<(), Closed> {
        let batch = batch.into();
        self.delivery_queue.hold();
        let delivery_queue = Arc::clone(&self.delivery_queue);
        self.shared.add_client_item(&self.handover, ClientItem::Requests { delivery_queue, batch })
    }

    /// Sends requests in order, once that is possible.
    ///
    /// # Errors
    /// [`Closed`] if the requests would not be answered.
    pub async fn send(&self, batch: Vec<(Tag, Request)>) -> Result<(), Closed> {
        std::future::poll_fn(|cx| self.poll_ready(cx, batch.iter().map(|(_, request)| &request.op))).await?;
        self.push(batch)
    }
}

/// Receives the replies and events of one outbox. Dropping it closes the outbox, and ends its watches.
pub struct DeliveryReceiver {
    pub(super) shared: Arc<Shared>,
    pub(super) handover: Arc<Handover>,
    pub(super) delivery_queue: Arc<DeliveryQueue>,
}

impl DeliveryReceiver {
    /// Says where the client is, so that operators see its watches.
    pub fn set_origin(&self, origin: &ClientOrigin) {
        self.delivery_queue.origin.get_or_init(|| origin.get());
    }

    /// Appends the next deliveries to `into`, in order: at least one, and about `bytes_max` bytes at most. Returns
    /// `None` after [`Delivery::Close`], or when the server has stopped. The deliveries keep their reservation until
    /// the next call.
    pub async fn next(&mut self, into: &mut Vec<Delivery>, bytes_max: usize) -> Option<()> {
        std::future::poll_fn(|cx| self.poll_next(cx, into, bytes_max)).await
    }

    pub fn poll_next(&mut self, cx: &mut Context<'_>, into: &mut Vec<Delivery>, bytes_max: usize) -> Poll<Option<()>> {
        let before = into.len();
        loop {
            let taken = std::task::ready!(self.delivery_queue.poll_take(cx, into, bytes_max));
            if taken.popped.ready {
                self.shared.report_ready(self.delivery_queue.id());
            }
            if let Some(batch) = taken.continued {
                let delivery_queue = Arc::clone(&self.delivery_queue);
                // Fails if the server stops.
                let _ = self.shared.add_client_item(&self.handover, ClientItem::Requests { delivery_queue, batch });
            }
            match (into.len() > before, taken.popped.closed) {
                (true, _) => return Poll::Ready(Some(())),
                (false, true) => return Poll::Ready(None),
                (false, false) => {}
            }
        }
    }

    /// Opens the account of the outbox. If its client has to go, the outbox ends with `LAGGED`, and a connection with a
    /// peer is aborted. An outbox that is not bound never waits for the pool.
    pub fn bind(&self, connection: &Connection) -> Account {
        let driver = Arc::new(DriverWaker { shared: Arc::downgrade(&self.shared), outbox: self.delivery_queue.id() });
        let connection = connection.peer().map(|_| connection.clone());
        self.delivery_queue.bind(&self.shared.flow, connection, driver.into()).clone()
    }

    /// `None` before [`DeliveryReceiver::bind`].
    pub fn account(&self) -> Option<&Account> {
        self.delivery_queue.binding().map(|binding| &binding.account)
    }

    /// Says whether the server has stopped reading the connection of a bound outbox. That time does not count against
    /// the attached session, up to one timeout between two of its requests.
    pub fn set_unheard(&self, is_unheard: bool) {
        if is_unheard != self.delivery_queue.is_unheard() {
            self.delivery_queue.set_unheard(is_unheard);
        }
    }

    /// Says that the connection is about to be closed because of its token. If the attached session then expires, its
    /// event has that cause.
    pub fn set_token_end(&self, end: TokenEnd) {
        self.delivery_queue.token_end.get_or_init(|| end);
    }

    /// Moves the outbox to the queue of a tenant. Must be called at most once, when the outbox has had at least one
    /// reply and all its requests are answered: then the driver has processed all its items, which keep their order.
    pub fn enter_tenant(&self, tenant: TenantName) {
        self.delivery_queue.enter_tenant(tenant);
    }
}

impl Drop for DeliveryReceiver {
    fn drop(&mut self) {
        self.delivery_queue.close();
        // Fails if the server stops.
        let _ = self.shared.add_client_item(&self.handover, ClientItem::Closed(Arc::clone(&self.delivery_queue)));
    }
}

/// Lets the driver look at one outbox.
struct DriverWaker {
    shared: Weak<Shared>,
    outbox: OutboxId,
}

impl Wake for DriverWaker {
    fn wake(self: Arc<Self>) {
        if let Some(shared) = self.shared.upgrade() {
            shared.with_arrivals(|arrivals| arrivals.woken.push(self.outbox));
        }
    }
}
