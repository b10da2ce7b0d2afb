//! `Inbox`: the interface between the APIs and the replica. It queues all inputs of the driver.
//!
//! An API either makes a single [`Inbox::call`], or [opens](Inbox::open) an outbox: an ordered stream of replies and
//! events for one client. The driver drains four queues: reports of disk threads, events of other servers, outboxes
//! that need attention, and client items, which it sorts into [`tenant_queues`]. Each outbox has at most one batch of
//! requests and a few other items in the inbox, so a flood of clients cannot exhaust memory.
//!
//! A message of the RPC `Channel` is one item, regardless of its number of operations. Client items wait in the
//! [`handover`] of their thread. An outbox keeps its handover, so its items keep their order.

mod ends;
pub(crate) mod handover;
pub(crate) mod tenant_queues;
pub mod tenant_traffic;
mod token_bucket;

use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use futures_util::future::BoxFuture;
use quorate_net::flow::Flow;
use quorate_net::threads;
use quorate_peers::{Received, Sink};
use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, DiskInput, Order};
use quorate_sync::Mutex;
use quorate_types::{Caller, Code, Error, LocalOp, Op, OutboxId, Request, ServerId, Tag, TenantName, Zxid};
use quorate_zab::ConnectionId;

pub use self::ends::{DeliveryReceiver, RequestSender};
use self::handover::Handover;
use self::tenant_queues::Arrived;
use crate::audit::AuditLog;
use crate::client_origin::ClientOrigin;
use crate::clock::Clock;
use crate::delivery_queue::DeliveryQueue;
use crate::handles::Options;
use crate::monitor::sampler::Sampler;
pub use crate::pending_calls::Answer;
use crate::pending_calls::thread_of;
use crate::published::Published;
use crate::telemetry::metrics::{Metrics, Queues};
use crate::telemetry::slow::LoggedOp;

/// Clones share their state.
#[derive(Clone)]
pub struct Inbox {
    shared: Arc<Shared>,
}

/// The outbox or the server is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the stream is closed")]
pub struct Closed;

/// The queues, which APIs, disk threads and the driver share.
pub(crate) struct Shared {
    arrivals: Mutex<Arrivals>,
    /// By the number of the thread.
    handovers: Vec<Arc<Handover>>,
    published: Arc<Published>,
    clock: Clock,
    metrics: Arc<Metrics>,
    flow: Flow,
    outbox_limits: OutboxLimits,
    calls_outbox: OutboxId,
    next_outbox: AtomicU64,
    /// Number of operations in the driver's [`tenant_queues`] at its last tick.
    queued: AtomicUsize,
    /// See [`Inbox::mark_progress`].
    pub(crate) is_progress_due: AtomicBool,
    /// Threshold for logging slow requests, in milliseconds.
    slow_ms: u64,
    audit: Option<AuditLog>,
    sampler: Arc<Sampler>,
}

#[derive(Default)]
struct Arrivals {
    disk: Vec<DiskInput>,
    peers: Vec<PeerItem>,
    /// Outboxes that were read down to their low-water mark.
    ready: Vec<OutboxId>,
    woken: Vec<OutboxId>,
    /// The threads that have announced client items, one bit for each.
    announced: u128,
    driver: Option<Waker>,
}

impl Arrivals {
    fn is_empty(&self) -> bool {
        self.disk.is_empty()
            && self.peers.is_empty()
            && self.ready.is_empty()
            && self.woken.is_empty()
            && self.announced == 0
    }
}

/// Requests of one client that are processed in order.
pub type Batch = VecDeque<(Tag, Request)>;

/// What the driver gets from clients.
#[expect(clippy::large_enum_variant, reason = "a call's request in a box would cost each call an allocation")]
pub enum ClientItem {
    Open { delivery_queue: Arc<DeliveryQueue>, order: Order },
    Requests { delivery_queue: Arc<DeliveryQueue>, batch: Batch },
    Call { tag: Tag, request: Request },
    Closed(Arc<DeliveryQueue>),
}

impl ClientItem {
    fn tenant(&self) -> Option<&TenantName> {
        match self {
            ClientItem::Call { request, .. } => request.caller.tenant.as_ref(),
            ClientItem::Open { delivery_queue, .. }
            | ClientItem::Requests { delivery_queue, .. }
            | ClientItem::Closed(delivery_queue) => delivery_queue.tenant(),
        }
    }

    fn operations(&self) -> usize {
        match self {
            ClientItem::Requests { batch, .. } => batch.len(),
            ClientItem::Call { .. } => 1,
            ClientItem::Open { .. } | ClientItem::Closed(_) => 0,
        }
    }
}

/// An event of the transport between servers. The agreement protocol (`quorate_zab`) limits the number of these events.
pub(crate) enum PeerItem {
    Input(quorate_zab::Input),
    FasterLinks(Vec<ServerId>),
    /// Result of a [`quorate_replica::AddressCheck`].
    AddressChecked {
        number: u64,
        refusal: Option<String>,
    },
    /// A snapshot was received on this connection.
    Received(ConnectionId, Box<Received>),
}

/// What was drained. The buffers are reused in each turn.
pub struct Drained<P> {
    pub disk: Vec<DiskInput>,
    pub peers: Vec<P>,
    pub ready: Vec<OutboxId>,
    /// Outboxes that may get memory now, that the pool has evicted, or whose connections are not read.
    pub woken: Vec<OutboxId>,
    pub clients: Vec<Arrived>,
}

impl<P> Default for Drained<P> {
    fn default() -> Drained<P> {
        Drained { disk: Vec::new(), peers: Vec::new(), ready: Vec::new(), woken: Vec::new(), clients: Vec::new() }
    }
}

impl Inbox {
    pub(crate) fn new(options: &Options, published: Arc<Published>) -> Inbox {
        let shared = Shared {
            arrivals: Mutex::default(),
            handovers: (0..=options.threads).map(Handover::new).map(Arc::new).collect(),
            published,
            clock: options.clock,
            metrics: Arc::clone(&options.metrics),
            flow: options.flow.clone(),
            outbox_limits: options.outbox_limits,
            calls_outbox: OutboxId(options.boot_id),
            next_outbox: AtomicU64::new(options.boot_id.wrapping_add(1)),
            queued: AtomicUsize::new(0),
            is_progress_due: AtomicBool::new(false),
            slow_ms: options.slow_ms,
            audit: options.audit.clone(),
            sampler: Arc::default(),
        };
        Inbox { shared: Arc::new(shared) }
    }

    /// Returns the [courier](handover), which has to run on each API thread as long as the thread exists.
    pub fn courier(&self) -> BoxFuture<'static, ()> {
        let shared = Arc::clone(&self.shared);
        let mut buffer = Vec::new();
        Box::pin(std::future::poll_fn(move |cx| {
            let handover = shared.own_handover();
            if handover.run_courier(cx, &mut buffer) {
                shared.announce(handover);
            }
            Poll::Pending
        }))
    }

    /// Makes a single request. Concurrent calls have no order. If the future is dropped, the reply is lost, and it is
    /// unknown whether a write takes effect. Without a reply, the call fails with
    /// [`quorate_types::Code::DeadlineExceeded`], at most one tick after the request's deadline.
    pub async fn call(&self, request: Request) -> Answer {
        let began = Instant::now();
        let handover = self.shared.own_handover();
        let ticket = handover.calls.begin(request.deadline_ms);
        let logged_op = LoggedOp::of(&request.op);
        let mut unsent = Some(request);
        let answer = std::future::poll_fn(|cx| {
            if let Poll::Ready(answer) = ticket.poll(cx) {
                return Poll::Ready(answer);
            }
            if let Some(request) = &unsent {
                std::task::ready!(self.shared.poll_audit(cx, [&request.op]));
            }
            if let Some(request) = unsent.take()
                && self.shared.add_client_item(handover, ClientItem::Call { tag: ticket.tag(), request }).is_err()
            {
                return Poll::Ready(Answer::shutting_down());
            }
            Poll::Pending
        });
        let mut answer = answer.await;
        if unsent.is_some() {
            // The request did not reach the driver.
            answer.response = answer.response.map_err(|failed| failed.with_maybe_applied(false));
        }
        let took = began.elapsed();
        self.shared.metrics.observe_call(took);
        if took.as_millis() >= self.shared.slow_ms.into() {
            logged_op.log_slow("call", took, answer.zxid, &answer.response);
        }
        answer
    }

    /// Returns when each watch has a progress marker in its outbox, from which it can resume after this server's end.
    pub async fn mark_progress(&self) {
        self.shared.is_progress_due.store(true, Ordering::Relaxed);
        // The reply ends the turn that has the markers, or a later one.
        let deadline_ms = self.deadline_ms(Duration::from_secs(1));
        self.call(Request { deadline_ms, ..Request::new(LocalOp::Status, Arc::new(Caller::server())) }).await;
    }

    /// Opens an outbox. Its requests are processed in order; `order` determines the order of replies.
    pub fn open(&self, order: Order) -> (RequestSender, DeliveryReceiver) {
        self.open_in(None, order)
    }

    /// As [`Inbox::open`], for a caller in a tenant.
    pub fn open_in(&self, tenant: Option<&TenantName>, order: Order) -> (RequestSender, DeliveryReceiver) {
        let id = OutboxId(self.shared.next_outbox.fetch_add(1, Ordering::Relaxed));
        let handover = self.shared.own_handover();
        let delivery_queue = DeliveryQueue::new(id, self.shared.outbox_limits).with_handover(Arc::clone(handover));
        if let Some(tenant) = tenant {
            delivery_queue.enter_tenant(tenant.clone());
        }
        let delivery_queue = Arc::new(delivery_queue);
        let open = ClientItem::Open { delivery_queue: Arc::clone(&delivery_queue), order };
        if self.shared.add_client_item(handover, open).is_err() {
            delivery_queue.close();
        }
        let shared = Arc::clone(&self.shared);
        let handover = Arc::clone(handover);
        let sender = RequestSender {
            shared: Arc::clone(&shared),
            handover: Arc::clone(&handover),
            delivery_queue: Arc::clone(&delivery_queue),
        };
        (sender, DeliveryReceiver { shared, handover, delivery_queue })
    }

    /// Returns what sets the [`Request::origin`] of a client's requests.
    pub fn origin(&self, api: &'static str, address: Option<SocketAddr>) -> ClientOrigin {
        ClientOrigin::new(api, address, self.shared.audit.is_some(), Arc::clone(&self.shared.sampler))
    }

    pub(crate) fn sampler(&self) -> &Sampler {
        &self.shared.sampler
    }

    /// Returns a [`Request::deadline_ms`] after `timeout`.
    pub fn deadline_ms(&self, timeout: Duration) -> u64 {
        self.shared.clock.deadline_ms(timeout)
    }

    /// The outbox that all unary calls share.
    pub fn calls_outbox(&self) -> OutboxId {
        self.shared.calls_outbox
    }

    /// The lengths of the queues, for the metrics.
    pub fn queues(&self) -> Queues {
        let Shared { handovers, queued, arrivals, .. } = &*self.shared;
        let operations = |items: &[Arrived]| items.iter().map(|arrived| arrived.item.operations()).sum::<usize>();
        let arrived: usize = handovers.iter().map(|handover| handover.inspect(operations)).sum();
        let calls = handovers.iter().map(|handover| handover.calls.len()).sum();
        Queues {
            inbox_operations: arrived + queued.load(Ordering::Relaxed),
            inbox_peers: arrivals.lock().peers.len(),
            calls,
        }
    }

    /// Tells the replica that a backup has found its newest snapshot damaged.
    pub fn report_unreadable_snapshot(&self) {
        self.shared.report(DiskInput::SnapshotUnreadable);
    }

    /// The other end of the queues, for the driver and the disk threads.
    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }
}

impl Sink for Inbox {
    fn push(&self, input: quorate_zab::Input) {
        self.shared.with_arrivals(|arrivals| arrivals.peers.push(PeerItem::Input(input)));
    }

    fn dialed(&self, server: ServerId, failure: Option<quorate_proto::v1::ConnectionFailure>) {
        self.shared.published.set_connection_failure(server, failure);
    }

    fn received(&self, connection: ConnectionId, snapshot: Received) {
        self.shared.with_arrivals(|arrivals| arrivals.peers.push(PeerItem::Received(connection, Box::new(snapshot))));
    }

    fn found_faster_links(&self, servers: Vec<ServerId>) {
        self.shared.with_arrivals(|arrivals| arrivals.peers.push(PeerItem::FasterLinks(servers)));
    }

    fn address_checked(&self, number: u64, refusal: Option<String>) {
        self.shared.with_arrivals(|arrivals| arrivals.peers.push(PeerItem::AddressChecked { number, refusal }));
    }
}

impl Shared {
    /// Drains all queues into `into`, whose lists are empty. If there is nothing to do, registers the task of `cx` to
    /// be woken.
    pub(crate) fn poll_drain(&self, cx: &mut Context<'_>, into: &mut Drained<PeerItem>) -> Poll<()> {
        let mut arrivals = self.arrivals.lock();
        if arrivals.is_empty() {
            match &mut arrivals.driver {
                Some(driver) => driver.clone_from(cx.waker()),
                driver => *driver = Some(cx.waker().clone()),
            }
            return Poll::Pending;
        }
        arrivals.driver = None;
        std::mem::swap(&mut arrivals.disk, &mut into.disk);
        std::mem::swap(&mut arrivals.peers, &mut into.peers);
        std::mem::swap(&mut arrivals.ready, &mut into.ready);
        std::mem::swap(&mut arrivals.woken, &mut into.woken);
        let announced = std::mem::take(&mut arrivals.announced);
        drop(arrivals);
        for (_, handover) in self.handovers.iter().enumerate().filter(|(thread, _)| announced >> thread & 1 == 1) {
            handover.take(&mut into.clients);
        }
        Poll::Ready(())
    }

    /// Whether [`Shared::poll_drain`] would find anything.
    pub(crate) fn has_arrivals(&self) -> bool {
        !self.arrivals.lock().is_empty()
    }

    /// Wakes the API threads for which the driver has left something, each once.
    pub(crate) fn end_turn(&self) {
        for handover in &self.handovers {
            handover.end_turn();
        }
    }

    /// Delivers replies to their unary calls.
    pub(crate) fn answer_calls(&self, replies: impl Iterator<Item = Delivery>) {
        for reply in replies {
            let Delivery::Reply { tag, zxid, response } = reply else { continue };
            let handover = &self.handovers[thread_of(tag)];
            if let Some(task) = handover.calls.answer(tag, Answer { zxid, response }) {
                handover.wake(task);
            }
        }
    }

    /// Whether a call still waits for its reply.
    pub(crate) fn is_awaited(&self, tag: Tag) -> bool {
        self.handovers[thread_of(tag)].calls.contains(tag)
    }

    /// Answers the calls whose deadline has passed. Those in `unbegun` have had no effect.
    pub(crate) fn expire_calls(&self, unbegun: &[Tag], now_ms: u64) {
        let error = || Error::new(Code::DeadlineExceeded, "the deadline has passed");
        let refusal = |tag: &Tag| Delivery::Reply { tag: *tag, zxid: Zxid::ZERO, response: Err(error()) };
        self.answer_calls(unbegun.iter().map(refusal));
        self.fail_calls(now_ms, || error().with_maybe_applied(true));
    }

    /// Fails all calls, and ends the outboxes whose items the driver has not taken, because the server stops.
    pub(crate) fn fail_all(&self) {
        let mut left = Vec::new();
        for handover in &self.handovers {
            handover.take(&mut left);
        }
        for Arrived { item, .. } in left {
            if let ClientItem::Open { delivery_queue, .. } = item {
                delivery_queue.close();
            }
        }
        self.fail_calls(u64::MAX, || Error::new(Code::Unavailable, "the server has stopped").with_maybe_applied(true));
    }

    fn fail_calls(&self, due_ms: u64, error: impl Fn() -> Error) {
        for handover in &self.handovers {
            for task in handover.calls.fail(due_ms, &error) {
                handover.wake(task);
            }
        }
    }

    /// Waits until the audit log has capacity, if a line about one of these operations must not be lost.
    fn poll_audit<'a>(&self, cx: &mut Context<'_>, ops: impl IntoIterator<Item = &'a Op>) -> Poll<()> {
        self.audit.as_ref().map_or(Poll::Ready(()), |audit| audit.poll_capacity(cx, ops))
    }

    /// Whether no client items wait here.
    pub(crate) fn is_drained(&self) -> bool {
        self.oldest_client_ms().is_none()
    }

    /// Lower bound of the monotonic time at which the oldest client item arrived. `None` if there are no client items.
    pub(crate) fn oldest_client_ms(&self) -> Option<u64> {
        self.handovers.iter().filter_map(|handover| handover.inspect(|items| Some(items.first()?.since_ms))).min()
    }

    pub(crate) fn set_queued(&self, operations: usize) {
        self.queued.store(operations, Ordering::Relaxed);
    }

    /// Adds a report of a disk thread.
    pub(crate) fn report(&self, input: DiskInput) {
        self.with_arrivals(|arrivals| arrivals.disk.push(input));
    }

    /// Makes the inbox reject further requests.
    pub(crate) fn close(&self) {
        for handover in &self.handovers {
            handover.close();
        }
    }

    fn report_ready(&self, outbox: OutboxId) {
        self.with_arrivals(|arrivals| arrivals.ready.push(outbox));
    }

    /// # Errors
    /// If the server has stopped.
    fn add_client_item(&self, handover: &Handover, item: ClientItem) -> Result<(), Closed> {
        if handover.add(Arrived { item, since_ms: self.published.now_ms() })? {
            self.announce(handover);
        }
        Ok(())
    }

    fn own_handover(&self) -> &Arc<Handover> {
        &self.handovers[threads::current()]
    }

    fn announce(&self, handover: &Handover) {
        self.with_arrivals(|arrivals| arrivals.announced |= 1 << handover.thread);
    }

    /// Adds inputs, and wakes the driver.
    fn with_arrivals(&self, change: impl FnOnce(&mut Arrivals)) {
        let mut arrivals = self.arrivals.lock();
        change(&mut arrivals);
        let driver = arrivals.driver.take();
        drop(arrivals);
        if let Some(driver) = driver {
            driver.wake();
        }
    }
}
