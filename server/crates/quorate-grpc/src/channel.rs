//! `SessionService.Channel`: the handler of pipelined operations and watches. The client gets replies and watch events
//! in the order in which the replica sent them.
//!
//! The replica replies in the order of the operations, so a queue is sufficient to match replies with operations. An
//! operation that is rejected here enters the same queue, and gets its error after the replies to earlier operations.
//!
//! An unordered Channel carries the writes of a gateway. Each is answered as soon as a unary call would be. It takes no
//! reads, because only order lets the replica hold back their replies for a slow client.

use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};
use std::sync::Arc;
use std::time::Duration;

use quorate_net::panics::contain;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_replica::limits::WAITING_PER_OUTBOX_MAX;
use quorate_replica::{Delivery, Order};
use quorate_runtime::clock::Clock;
use quorate_runtime::handles::Handles;
use quorate_runtime::poll_sender::Outgoing;
use quorate_runtime::published::Published;
use quorate_runtime::telemetry::slow::LoggedOp;
use quorate_runtime::telemetry::span::Span;
use quorate_runtime::telemetry::stage_times::StageTimes;
use quorate_types::{Code, Consistency, LocalOp, Reply, Response, Tag, TenantName, WatchId, Zxid};

use super::codec::LIST_ELEMENTS_MAX;
use super::convert::{self, ParsedRequest, Refusal, ReplyContext};
use super::error::{self, Idempotency};
use super::exchange::{Flow, StreamHandler};
use super::link::Link;
use super::options::{self, Call};
use super::responses::Outbound;
use super::stream_permit::Purpose;
use super::watch_tracker::WatchTracker;
use super::{keep_alive, session};

/// Tag of the request that attaches the Channel to its session. The tags of operations count from 0.
const ATTACH: Tag = Tag((1 << 63) - 1);

/// Number of pending operations and unsent items at which a Channel reads no more requests. The last message that it
/// reads can still have [`LIST_ELEMENTS_MAX`] operations, and the replica closes an outbox with more than
/// [`WAITING_PER_OUTBOX_MAX`].
const PENDING_MAX: usize = WAITING_PER_OUTBOX_MAX - LIST_ELEMENTS_MAX;

pub(super) struct Channel {
    call: Call,
    order: Order,
    attach_state: AttachState,
    /// Operations without a response, in order.
    pending: VecDeque<(Tag, PendingOperation)>,
    next_tag: u64,
    /// Spans of the pending operations whose traces are sampled, in the same order.
    spans: VecDeque<(Tag, Span)>,
    watches: WatchTracker,
    /// Items of the next response.
    items: Vec<v1::ChannelItem>,
    clock: Clock,
    slow_ms: u64,
    stage_times: Arc<StageTimes>,
}

/// Progress of the Channel's attachment to a session.
enum AttachState {
    /// Before the first message.
    First,
    /// Waiting for the session, with the operations of the first message.
    Attaching(Vec<v1::ChannelOperation>),
    /// Attached, or without a session.
    Open,
}

enum PendingOperation {
    /// Sent to the replica.
    Sent {
        id: u64,
        context: ReplyContext,
        idempotency: Idempotency,
        logged_op: LoggedOp,
        /// Arrival time, as exact as [`Published::now_ms`].
        received_ms: u64,
    },
    /// Rejected here. The error is sent after the replies to earlier operations.
    Refused(v1::ChannelItem),
}

impl Channel {
    pub(super) fn new(call: Call, order: Order, handles: &Handles) -> Channel {
        // The session of a Channel comes from its first message, not from the metadata.
        let call = Call { session: None, consistency: Consistency::Session, ..call };
        Channel {
            call,
            order,
            clock: handles.clock,
            slow_ms: handles.slow_ms,
            stage_times: Arc::clone(&handles.stage_times),
            attach_state: AttachState::First,
            pending: VecDeque::new(),
            next_tag: 0,
            spans: VecDeque::new(),
            watches: WatchTracker::default(),
            items: Vec::new(),
        }
    }

    fn attach(&mut self, message: v1::ChannelRequest, outgoing: &mut Outgoing) -> Result<(), Refusal> {
        let v1::ChannelRequest { attach, operations, token: _ } = message;
        let Some(session) = attach else {
            self.attach_state = AttachState::Open;
            return Ok(());
        };
        if self.order == Order::None {
            return Err(Refusal::bad("attach", "an unordered Channel has no session"));
        }
        let credential = options::credential(&session).map_err(|refusal| refusal.within("attach"))?;
        let parsed = ParsedRequest::new(LocalOp::AttachSession { exclusive: true }, None);
        let request = Call { session: Some(credential), ..self.call.clone() }.build_request(parsed)?;
        outgoing.push((ATTACH, request));
        self.attach_state = AttachState::Attaching(operations);
        Ok(())
    }

    fn start_all(&mut self, mut operations: Vec<v1::ChannelOperation>, published: &Published, outgoing: &mut Outgoing) {
        outgoing.reserve(operations.len());
        for operation in &mut operations {
            self.start(operation, published, outgoing);
        }
    }

    /// Sends an operation to the replica, or queues the reason for its rejection.
    fn start(&mut self, operation: &mut v1::ChannelOperation, published: &Published, outgoing: &mut Outgoing) {
        let v1::ChannelOperation { id, timeout_ms, ref mut operation } = *operation;
        let deadline_ms =
            if timeout_ms == 0 { u64::MAX } else { self.clock.deadline_ms(Duration::from_millis(timeout_ms.into())) };
        match operation {
            Some(other) if self.order == Order::None && !is_write(other) => {
                self.refuse_call(id, Refusal::bad("operation", "an unordered Channel takes only writes"));
            }
            Some(Operation::Watch(create)) => self.start_watch(std::mem::take(create), deadline_ms, outgoing),
            Some(Operation::CancelWatch(cancel)) => self.watches.cancel(WatchId(cancel.watch_id), &self.call, outgoing),
            other => {
                // A gateway sends the calls of many clients on one Channel, so a panic must not end it. The closure
                // borrows the operation and returns nothing, because `contain` would copy either several times.
                let contained = contain(|| {
                    if let Err(refusal) = self.start_call(id, other.take(), deadline_ms, published, outgoing) {
                        self.refuse_call(id, refusal);
                    }
                });
                if let Err(panicked) = contained {
                    self.refuse_call(id, Refusal::of_request(panicked.into()));
                }
            }
        }
    }

    fn refuse_call(&mut self, id: u64, refusal: Refusal) {
        // With `Write`, an error with an ambiguous code says `maybe_applied: false`.
        self.refuse(reply_item(id, Zxid::ZERO, Err(refusal.into()), &ReplyContext::Plain, Idempotency::Write));
    }

    /// Changes the Channel only after all that could fail or panic.
    fn start_call(
        &mut self,
        id: u64,
        operation: Option<Operation>,
        deadline_ms: u64,
        published: &Published,
        outgoing: &mut Outgoing,
    ) -> Result<(), Refusal> {
        let parsed = parse(operation)?;
        let span = parsed.span();
        let mut request = self.call.build_request(parsed)?;
        request.deadline_ms = request.deadline_ms.min(deadline_ms);
        let context = ReplyContext::of(&request.op);
        let logged_op = LoggedOp::of(&request.op);
        let idempotency = Idempotency::of(&request);
        let received_ms = published.now_ms();
        let tag = self.queue(PendingOperation::Sent { id, context, idempotency, logged_op, received_ms });
        self.spans.extend(span.map(|span| (tag, span)));
        outgoing.push((tag, request));
        Ok(())
    }

    fn start_watch(&mut self, create: v1::WatchCreate, deadline_ms: u64, outgoing: &mut Outgoing) {
        let id = WatchId(create.watch_id);
        match convert::create_watch(create).and_then(|parsed| self.call.build_request(parsed)) {
            Ok(mut request) => {
                request.deadline_ms = request.deadline_ms.min(deadline_ms);
                self.watches.create(id, request, outgoing);
            }
            Err(refusal) => {
                if let Some(end) = self.watches.refuse(id, refusal.into(), &self.call, outgoing) {
                    let end = convert::watch_item(self.tenant(), &[id], end);
                    self.refuse(item(v1::channel_item::Item::Watch(end)));
                }
            }
        }
    }

    fn queue(&mut self, operation: PendingOperation) -> Tag {
        let tag = Tag(self.next_tag);
        self.next_tag += 1;
        self.pending.push_back((tag, operation));
        tag
    }

    /// Queues the error for an operation that is rejected here.
    fn refuse(&mut self, error: v1::ChannelItem) {
        if self.order == Order::None {
            return self.items.push(error);
        }
        self.queue(PendingOperation::Refused(error));
        self.flush_refused();
    }

    /// Adds errors to the next response, up to the first operation that still waits for its reply.
    fn flush_refused(&mut self) {
        while let Some((_, PendingOperation::Refused(_))) = self.pending.front() {
            if let Some((_, PendingOperation::Refused(error))) = self.pending.pop_front() {
                self.items.push(error);
            }
        }
    }

    fn on_reply(
        &mut self,
        tag: Tag,
        zxid: Zxid,
        response: Response,
        published: &Published,
        outgoing: &mut Outgoing,
    ) -> Flow {
        if WatchTracker::is_watch_tag(tag) {
            if let Some((id, watch_item)) = self.watches.on_reply(tag, response.err(), &self.call, outgoing) {
                let watch_item = convert::watch_item(self.tenant(), &[id], watch_item);
                self.items.push(item(v1::channel_item::Item::Watch(watch_item)));
            }
            return ControlFlow::Continue(());
        }
        match (self.order == Order::None || tag.0 == self.unanswered().start, take(&mut self.pending, tag)) {
            (true, Some(PendingOperation::Sent { id, context, idempotency, logged_op, received_ms })) => {
                let took_ms = published.now_ms().saturating_sub(received_ms);
                if took_ms >= self.slow_ms {
                    logged_op.log_slow("channel", Duration::from_millis(took_ms), zxid, &response);
                }
                if let Some(span) = take(&mut self.spans, tag) {
                    span.end("channel", logged_op.op(), zxid, &response, &self.stage_times);
                }
                let mut push = |response| self.items.push(reply_item(id, zxid, response, &context, idempotency));
                if let Err(panicked) = contain(|| push(response)) {
                    push(Err(panicked.into()));
                }
                self.flush_refused();
                ControlFlow::Continue(())
            }
            // A bug in the replica, which has to reply to each operation once, in order.
            (_, _) => ControlFlow::Break(Err(error::unanswered(&convert::unexpected_reply(), Idempotency::Write))),
        }
    }

    fn on_attached(&mut self, zxid: Zxid, response: Response, published: &Published, outgoing: &mut Outgoing) -> Flow {
        match response {
            Ok(Reply::Session { id, timeout_ms }) => {
                self.call.attached = id;
                self.items.push(session_item(v1::SessionState::Alive, timeout_ms));
                if let AttachState::Attaching(operations) = std::mem::replace(&mut self.attach_state, AttachState::Open)
                {
                    self.start_all(operations, published, outgoing);
                }
                ControlFlow::Continue(())
            }
            Ok(_) => ControlFlow::Break(Err(error::plain(&convert::unexpected_reply()))),
            Err(failed) => ControlFlow::Break(Err(error::status(&failed, zxid, published.header(), Idempotency::Read))),
        }
    }
}

impl StreamHandler for Channel {
    type In = v1::ChannelRequest;
    type Out = v1::ChannelResponse;

    const CARRIES_CALLS: bool = true;

    fn take_token(message: &mut v1::ChannelRequest) -> Option<String> {
        message.token.take()
    }

    /// Client libraries begin with one empty operation, and make unary calls if it gets no reply.
    fn purpose(&self, message: &v1::ChannelRequest) -> Purpose {
        match (&self.attach_state, &message.attach, &message.operations[..]) {
            (_, Some(_), _) => Purpose::Session,
            (AttachState::First, None, [v1::ChannelOperation { operation: None, .. }]) => Purpose::Optional,
            _ => Purpose::Other,
        }
    }

    fn tenant(&self) -> Option<&TenantName> {
        self.call.caller.tenant.as_ref()
    }

    fn on_request(&mut self, mut message: v1::ChannelRequest, published: &Published, outgoing: &mut Outgoing) -> Flow {
        if message.operations.len() > LIST_ELEMENTS_MAX {
            let detail = format!("{} elements, more than the maximum of {LIST_ELEMENTS_MAX}", message.operations.len());
            return ControlFlow::Break(Err(error::refused(&Refusal::new("operations", Code::TooLarge, detail))));
        }
        let accepted = match self.attach_state {
            AttachState::First => {
                // With a session, `attach` keeps the operations until the session is attached.
                let operations =
                    if message.attach.is_none() { std::mem::take(&mut message.operations) } else { vec![] };
                self.attach(message, outgoing).map(|()| operations)
            }
            AttachState::Attaching(_) | AttachState::Open if message.attach.is_some() => {
                Err(Refusal::bad("attach", "only allowed in the first message of a Channel"))
            }
            AttachState::Attaching(_) | AttachState::Open => Ok(message.operations),
        };
        match accepted {
            Ok(operations) => {
                self.start_all(operations, published, outgoing);
                ControlFlow::Continue(())
            }
            Err(refusal) => ControlFlow::Break(Err(error::refused(&refusal))),
        }
    }

    fn is_ready(&self) -> bool {
        // Further operations wait until the session is attached, and must not run if that fails.
        let is_attaching = matches!(self.attach_state, AttachState::Attaching(_));
        !is_attaching && self.pending.len() + self.watches.pending() + self.items.len() < PENDING_MAX
    }

    fn on_delivery(&mut self, delivery: Delivery, published: &Published, outgoing: &mut Outgoing) -> Flow {
        match delivery {
            Delivery::Reply { tag: ATTACH, zxid, response } => self.on_attached(zxid, response, published, outgoing),
            Delivery::Reply { tag, zxid, response } => self.on_reply(tag, zxid, response, published, outgoing),
            Delivery::Watch { watches, item: mut watch_item } => {
                self.watches.on_item(&watches, &mut watch_item);
                let watch_item = convert::watch_item(self.tenant(), &watches, watch_item);
                self.items.push(item(v1::channel_item::Item::Watch(watch_item)));
                ControlFlow::Continue(())
            }
            Delivery::Session { id: _, end } => {
                self.items.push(session_item(keep_alive::final_state(end), 0));
                ControlFlow::Break(Ok(()))
            }
            Delivery::Close(failed) => ControlFlow::Break(Err(error::unanswered(&failed, self.pending_idempotency()))),
            Delivery::Notify { .. } | Delivery::Tree { .. } => {
                ControlFlow::Break(Err(error::unanswered(&convert::unexpected_reply(), self.pending_idempotency())))
            }
        }
    }

    fn pending_idempotency(&self) -> Idempotency {
        let pending = self.pending.iter().filter_map(|(_, pending)| match pending {
            PendingOperation::Sent { idempotency, .. } => Some(*idempotency),
            PendingOperation::Refused(_) => None,
        });
        pending.max().unwrap_or(Idempotency::Read)
    }

    fn unanswered(&self) -> Range<u64> {
        let kept = if let AttachState::Attaching(operations) = &self.attach_state { operations.len() } else { 0 };
        self.pending.front().map_or(self.next_tag, |(tag, _)| tag.0)..self.next_tag + kept as u64
    }

    fn prepare(response: v1::ChannelResponse, link: &mut Link) -> Outbound {
        link.prepare(response)
    }

    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<v1::ChannelResponse> {
        if self.items.is_empty() {
            return None;
        }
        let items = std::mem::take(&mut self.items);
        Some(v1::ChannelResponse { header: Some(header()), items })
    }

    fn is_finished(&self) -> bool {
        !matches!(self.attach_state, AttachState::Attaching(_)) && self.pending.is_empty() && self.watches.is_empty()
    }
}

/// Parses an operation that gets one reply.
fn parse(operation: Option<Operation>) -> Result<ParsedRequest, Refusal> {
    match operation {
        Some(Operation::Get(get)) => convert::get(get),
        Some(Operation::SetData(set)) => convert::set_data(set),
        Some(Operation::Create(create)) => convert::create(create),
        Some(Operation::Delete(delete)) => convert::delete(delete),
        Some(Operation::Exists(exists)) => convert::exists(exists),
        Some(Operation::ListChildren(list)) => convert::list_children(list),
        Some(Operation::GetAcl(get)) => convert::get_acl(get),
        Some(Operation::SetAcl(set)) => convert::set_acl(set),
        Some(Operation::Multi(multi)) => convert::multi(multi),
        Some(Operation::MultiRead(read)) => convert::multi_read(read),
        Some(Operation::Sync(sync)) => convert::sync(sync),
        Some(Operation::GetEphemerals(get)) => convert::get_ephemerals(get),
        Some(Operation::CheckAccess(check)) => convert::check_access(check),
        Some(Operation::CountDescendants(count)) => convert::count_descendants(count),
        Some(Operation::Open(open)) => session::open(open),
        Some(Operation::Close(close)) => session::close(close),
        Some(Operation::KeepAlive(keep_alive)) => session::touch(keep_alive),
        Some(Operation::Watch(_) | Operation::CancelWatch(_)) | None => {
            Err(Refusal::bad("operation", "missing, or unknown to this server"))
        }
    }
}

fn is_write(operation: &Operation) -> bool {
    use Operation::{Close, Create, Delete, Multi, Open, SetAcl, SetData};
    matches!(operation, Close(_) | Create(_) | Delete(_) | Multi(_) | Open(_) | SetAcl(_) | SetData(_))
}

/// Removes an entry from a queue that is sorted by tag. It is nearly always the first.
fn take<T>(queue: &mut VecDeque<(Tag, T)>, tag: Tag) -> Option<T> {
    let is_first = queue.front()?.0 == tag;
    let at = if is_first { 0 } else { queue.binary_search_by_key(&tag, |(tag, _)| *tag).ok()? };
    queue.remove(at).map(|(_, entry)| entry)
}

fn item(item: v1::channel_item::Item) -> v1::ChannelItem {
    v1::ChannelItem { item: Some(item) }
}

fn reply_item(
    id: u64,
    zxid: Zxid,
    response: Response,
    context: &ReplyContext,
    idempotency: Idempotency,
) -> v1::ChannelItem {
    let result = convert::channel_result(response, context, idempotency);
    item(v1::channel_item::Item::Reply(v1::ChannelReply { id, zxid: zxid.0, result: Some(result) }))
}

fn session_item(state: v1::SessionState, timeout_ms: u32) -> v1::ChannelItem {
    item(v1::channel_item::Item::Session(v1::KeepAliveResponse { header: None, state: state.into(), timeout_ms }))
}
