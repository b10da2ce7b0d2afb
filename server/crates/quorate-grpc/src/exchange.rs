//! `Exchange`: the state machine of all streams with an outbox. Each RPC with such a stream has a [`StreamHandler`].
//!
//! A stream runs in one task, which wakes up when requests or deliveries arrive. The task sends all received requests
//! to the inbox as one batch, and combines all waiting deliveries into one message. While a client does not read its
//! responses, HTTP/2 does not poll the stream, so nothing is taken from the outbox, and no further requests are read.

use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use quorate_net::flow::{Reservation, UNMETERED_BYTES};
use quorate_proto::rpc::RequestMessage;
use quorate_proto::v1;
use quorate_replica::{Delivery, Order};
use quorate_runtime::handles::Handles;
use quorate_runtime::inbox::{Closed, DeliveryReceiver};
use quorate_runtime::poll_sender::{Outgoing, PollSender};
use quorate_runtime::published::Published;
use quorate_types::{Code, Error, TenantName};
use tokio_stream::Stream;
use tonic::Status;

use super::error::{self, Idempotency};
use super::link::Link;
use super::requests::Requests;
use super::responses::{Outbound, ResponseStream};
use super::route::{Router, reply_header};
use super::stream_credentials::StreamCredentials;
use super::stream_permit::{Purpose, StreamPermit};
use super::{stream_task, tenant_view};

/// Maximum number of requests sent to the inbox at once: enough for low overhead, few enough not to delay other
/// clients.
const BATCH_REQUESTS_MAX: usize = 1_024;

/// Maximum number of requests that a stream in a tenant sends at once. After each batch, the tasks of other tenants can
/// run.
const TENANT_BATCH_REQUESTS_MAX: usize = 256;

/// Target size of a response message, in bytes. A single delivery may be larger.
const MESSAGE_BYTES: usize = 64 * 1024;

/// The target while memory is short, so that small deliveries do not add up to a message that has to wait. Their sizes
/// are estimates.
const SMALL_MESSAGE_BYTES: usize = UNMETERED_BYTES / 2;

/// Whether the stream continues, or ends, with or without an error.
pub(super) type Flow = ControlFlow<Result<(), Status>>;

/// The part of a stream that differs between RPCs.
pub(super) trait StreamHandler: Send + Unpin + 'static {
    type In: RequestMessage;
    type Out;

    /// Whether the stream ends when the caller's token expires or is refused. Otherwise the stream outlives the token.
    const ENDS_WITH_TOKEN: bool = true;

    /// Whether each request is a call with one reply, so that a gateway can use the stream for many callers.
    const CARRIES_CALLS: bool = false;

    /// Takes the newer token out of a message of the client; `None` for a message without one. The message is handled
    /// afterwards.
    fn take_token(_: &mut Self::In) -> Option<String> {
        None
    }

    /// The purpose of the stream from its beginning.
    const PURPOSE: Purpose = Purpose::Other;

    /// The purpose that this message shows.
    fn purpose(&self, _: &Self::In) -> Purpose {
        Purpose::Other
    }

    /// Begins to end a subscription if `must_leave` says so, which is asked only when the client could resume.
    fn leave_if(&mut self, _must_leave: impl FnOnce() -> bool, _: &mut Outgoing) {}

    /// The caller's tenant. Deliveries are translated into its view before they are handled, except for the events of
    /// watches.
    fn tenant(&self) -> Option<&TenantName>;

    /// Handles a message of the client, and adds the requests for the replica to `outgoing`.
    fn on_request(&mut self, message: Self::In, published: &Published, outgoing: &mut Outgoing) -> Flow;

    /// Whether another request may be read now.
    fn is_ready(&self) -> bool {
        true
    }

    fn on_delivery(&mut self, delivery: Delivery, published: &Published, outgoing: &mut Outgoing) -> Flow;

    /// Handles the next thing that the handler gets from elsewhere than the replica.
    fn poll_own(&mut self, _: &mut Context<'_>, _: &Published, _: &mut Outgoing) -> Poll<Flow> {
        Poll::Pending
    }

    /// Returns the most harmful effect of repeating the requests that have no reply yet.
    fn pending_idempotency(&self) -> Idempotency {
        Idempotency::Read
    }

    /// The numbers of the operations that have no reply yet.
    fn unanswered(&self) -> Range<u64> {
        0..0
    }

    /// Brings a response into the form that the link carries.
    fn prepare(response: Self::Out, link: &mut Link) -> Outbound;

    /// Returns the next message for the client, if there is output for one.
    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<Self::Out>;

    /// Whether the output is complete, provided that the client sends no more requests.
    fn is_finished(&self) -> bool;
}

/// The response stream of one call.
pub(super) struct Exchange<H: StreamHandler> {
    handler: H,
    published: Arc<Published>,
    /// `None` on a server without an auth file.
    credentials: Option<Box<StreamCredentials>>,
    permit: StreamPermit,
    /// `None` after the last request.
    requests: Option<Requests>,
    /// Of large messages, each with the number of the first operation after it.
    reservations: VecDeque<(u64, Reservation)>,
    link: Link,
    outgoing: Outgoing,
    sender: PollSender,
    receiver: DeliveryReceiver,
    deliveries: Vec<Delivery>,
    /// Set when the stream has to end: its result, to be returned after the remaining output.
    end: Option<Result<(), Status>>,
}

impl<H: StreamHandler> Exchange<H> {
    /// Opens an outbox, and sends the requests in `outgoing` first. `is_counted` says whether the stream counts in
    /// the limit of the caller's tenant.
    ///
    /// # Errors
    /// If the caller's tenant or the process has too many open streams.
    pub(super) fn new(
        router: &Router,
        mut link: Link,
        order: Order,
        is_counted: bool,
        credentials: Option<Box<StreamCredentials>>,
        handler: H,
        outgoing: Outgoing,
    ) -> Result<Exchange<H>, Status> {
        let Handles { inbox, traffic, published, .. } = &*router.handles;
        let tenant = handler.tenant();
        let traffic = if is_counted { tenant.map(|tenant| traffic.of(tenant)) } else { None };
        let permit =
            StreamPermit::acquire(router, traffic.as_ref(), H::PURPOSE).map_err(|refused| error::plain(&refused))?;
        let (sender, receiver) = inbox.open_in(tenant, order);
        match &mut link {
            Link::Network(link) => {
                let account = receiver.bind(&stream_task::stream_of(&router.connection));
                account.set_reads_ahead(link.reads_ahead);
                link.account = Some(account);
            }
            Link::Local if !H::CARRIES_CALLS => _ = receiver.bind(&router.connection),
            // Many callers share a Channel of this process's gateway, so it must neither wait for memory nor be closed.
            Link::Local => {}
        }
        link.hold_place(permit.place());
        receiver.set_origin(&router.origin);
        Ok(Exchange {
            handler,
            published: Arc::clone(published),
            credentials,
            permit,
            requests: None,
            reservations: VecDeque::new(),
            link,
            outgoing,
            sender: PollSender::new(sender),
            receiver,
            deliveries: Vec::new(),
            end: None,
        })
    }

    pub(super) fn reading(self, mut requests: Requests) -> Exchange<H> {
        if let (Some(requests), Link::Network(link)) = (requests.of_network(), &self.link) {
            requests.link = link.clone();
        }
        Exchange { requests: Some(requests), ..self }
    }

    /// Reads requests only as fast as the rates of the caller's tenant allow.
    pub(super) fn with_limited_rates(mut self) -> Exchange<H> {
        if let Some(traffic) = self.permit.traffic() {
            self.sender.limit_rates(Arc::clone(traffic));
        }
        self
    }

    fn poll_client(&mut self, may_reserve: bool, cx: &mut Context<'_>) {
        if let Some(requests) = self.requests.as_mut().and_then(Requests::of_network) {
            requests.may_reserve = may_reserve;
            requests.pause();
        }
        if self.end.is_none() && !self.poll_credentials_ended(cx) {
            self.handler.leave_if(|| self.permit.poll_leave(cx), &mut self.outgoing);
            self.poll_requests(cx);
        }
        let requests = self.requests.as_mut().and_then(Requests::of_network);
        self.receiver.set_unheard(requests.is_some_and(|requests| requests.awaits_reservation()));
    }

    fn release_answered_reservations(&mut self) {
        let unanswered = self.handler.unanswered();
        while self.reservations.front().is_some_and(|(end, _)| unanswered.is_empty() || *end <= unanswered.start) {
            self.reservations.pop_front();
        }
    }

    /// Reads requests and sends them to the inbox, until no more have arrived or the inbox is full.
    fn poll_requests(&mut self, cx: &mut Context<'_>) {
        loop {
            // While earlier requests wait, no others are read: waiting requests could fill the memory.
            let is_waiting = !self.outgoing.is_empty() || !self.sender.is_idle();
            let has_more = is_waiting || self.read_requests(cx);
            match self.sender.poll_send(&mut self.outgoing, cx) {
                Poll::Pending => return,
                // The replica has closed the outbox. The last deliveries have the reason.
                Poll::Ready(Err(Closed)) => {
                    self.requests = None;
                    return;
                }
                Poll::Ready(Ok(())) if has_more && self.handler.tenant().is_none() => {}
                // The stream of a tenant yields after each batch, see `TENANT_BATCH_REQUESTS_MAX`.
                Poll::Ready(Ok(())) => {
                    if has_more {
                        cx.waker().wake_by_ref();
                    }
                    return;
                }
            }
        }
    }

    /// Fills `outgoing`. Returns whether the client may have sent more.
    fn read_requests(&mut self, cx: &mut Context<'_>) -> bool {
        let batch_max = if self.handler.tenant().is_some() { TENANT_BATCH_REQUESTS_MAX } else { BATCH_REQUESTS_MAX };
        while self.outgoing.len() < batch_max && self.end.is_none() && self.handler.is_ready() {
            let Some(requests) = &mut self.requests else { return false };
            let flow = match requests.poll_next::<H::In>(cx).map(Result::transpose) {
                Poll::Pending => return false,
                Poll::Ready(None) => {
                    self.requests = None;
                    return false;
                }
                Poll::Ready(Some(Err(failed))) => Flow::Break(Err(failed)),
                Poll::Ready(Some(Ok(mut message))) => {
                    if let Some(credentials) = &mut self.credentials
                        && let Some(token) = H::take_token(&mut message)
                        && !credentials.renew(&token)
                    {
                        return false;
                    }
                    let place = self.permit.place();
                    if let Err(refused) = self.permit.use_for(self.handler.purpose(&message)) {
                        Flow::Break(Err(error::plain(&refused)))
                    } else {
                        if self.permit.place() != place {
                            self.link.hold_place(self.permit.place());
                        }
                        self.handler.on_request(message, &self.published, &mut self.outgoing)
                    }
                }
            };
            if let Some(reservation) = requests.of_network().and_then(|requests| requests.reservation.take()) {
                self.reservations.push_back((self.handler.unanswered().end, reservation));
            }
            let pending = || self.handler.pending_idempotency();
            let flow = flow.map_break(|end| end.map_err(|status| error::with_unanswered(status, pending())));
            self.apply(flow);
        }
        self.outgoing.len() >= batch_max
    }

    /// Handles one batch of deliveries.
    fn poll_deliveries(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let is_short = matches!(&self.link, Link::Network(link) if link.network.flow.spare_bytes() == 0);
        let bytes_max = if is_short { SMALL_MESSAGE_BYTES } else { MESSAGE_BYTES };
        let received = ready!(self.receiver.poll_next(cx, &mut self.deliveries, bytes_max));
        let mut deliveries = std::mem::take(&mut self.deliveries);
        for mut delivery in deliveries.drain(..) {
            if let Some(tenant) = self.handler.tenant() {
                tenant_view::translate(tenant, &mut delivery);
            }
            let flow = self.handler.on_delivery(delivery, &self.published, &mut self.outgoing);
            self.apply(flow);
            if self.end.is_some() {
                break;
            }
        }
        self.deliveries = deliveries;
        if received.is_none() {
            let detail = "the server has closed this stream; open a new one";
            let closed = Delivery::Close(Error::new(Code::Unavailable, detail).with_maybe_applied(true));
            let flow = self.handler.on_delivery(closed, &self.published, &mut self.outgoing);
            self.apply(flow);
        }
        Poll::Ready(())
    }

    fn poll_handler(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.handler.poll_own(cx, &self.published, &mut self.outgoing).map(|flow| self.apply(flow))
    }

    fn apply(&mut self, flow: Flow) {
        if let Flow::Break(end) = flow {
            self.end.get_or_insert(end);
        }
    }

    /// Whether the client may send no more requests, because its credentials have ended.
    fn poll_credentials_ended(&mut self, cx: &mut Context<'_>) -> bool {
        self.credentials.as_mut().is_some_and(|credentials| credentials.poll_ended(cx))
    }

    /// Ends the stream once its credentials have ended and the output that was ready then is sent.
    fn end_with_credentials(&mut self, is_idle: bool) {
        if self.end.is_none()
            && let Some(credentials) = &mut self.credentials
            && let Some(cause) = credentials.final_cause(is_idle)
        {
            if let Some(end) = cause.token_end() {
                self.receiver.set_token_end(end);
            }
            self.end = Some(Err(error::credentials_ended(cause, self.handler.pending_idempotency())));
        }
    }

    /// Whether the client has sent its last request and has all responses.
    fn is_finished(&self) -> bool {
        self.requests.is_none() && self.outgoing.is_empty() && self.sender.is_idle() && self.handler.is_finished()
    }
}

impl<H: StreamHandler> ResponseStream for Exchange<H> {
    fn poll_meanwhile(&mut self, cx: &mut Context<'_>) {
        // Keep-alives are read while a large response goes out. A large request is not: it would hold its reservation
        // for as long as the client takes to read.
        self.poll_client(false, cx);
    }
}

impl<H: StreamHandler> Stream for Exchange<H> {
    type Item = Result<Outbound, Status>;

    fn poll_next(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        loop {
            this.poll_client(true, cx);
            let is_idle =
                this.end.is_none() && this.poll_deliveries(cx).is_pending() && this.poll_handler(cx).is_pending();
            this.release_answered_reservations();
            this.end_with_credentials(is_idle);
            if let Some(message) = this.handler.next_response(|| reply_header(&this.published.header())) {
                return Poll::Ready(Some(Ok(H::prepare(message, &mut this.link))));
            }
            if is_idle && this.is_finished() {
                this.end = Some(Ok(()));
            }
            match this.end.take() {
                Some(end) => {
                    // The error is returned once. Later polls see the end of the stream.
                    this.end = Some(Ok(()));
                    return Poll::Ready(end.err().map(Err));
                }
                None if is_idle => {
                    // An idle stream releases its memory.
                    this.deliveries = Vec::new();
                    return Poll::Pending;
                }
                None => {}
            }
        }
    }
}
