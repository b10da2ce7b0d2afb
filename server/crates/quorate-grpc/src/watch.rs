//! `WatchService`: streams of watches.

use std::collections::{HashSet, VecDeque};
use std::ops::ControlFlow;

use quorate_proto::rpc::WatchMethod;
use quorate_proto::v1;
use quorate_proto::v1::watch_request::Action;
use quorate_replica::{Delivery, Order, WatchItem};
use quorate_runtime::poll_sender::Outgoing;
use quorate_runtime::published::Published;
use quorate_types::contender::Contender;
use quorate_types::{Code, Request, Tag, TenantName, WatchId};

use super::codec::LIST_ELEMENTS_MAX;
use super::convert::{self, Refusal};
use super::error;
use super::exchange::{Flow, StreamHandler};
use super::incoming_call::IncomingCall;
use super::link::Link;
use super::options::Call;
use super::responses::{Answer, Outbound};
use super::stream_permit::{self, Purpose};
use super::watch_response::{Item, WatchIdEncoder, WatchResponse};
use super::watch_tracker::WatchTracker;

/// Number of unsent items and requests at which a stream reads no more requests. Each rejected watch adds an item, so
/// malformed requests could fill the memory without this limit.
const UNSENT_MAX: usize = 1_024;

pub(super) async fn serve(method: WatchMethod, call: IncomingCall<'_>) -> Answer {
    match method {
        WatchMethod::Watch => call.exchange(Order::None, Watch::new),
        WatchMethod::Subscribe => call.subscribe(begin).await,
    }
}

/// The watches of a stream, and their unsent items.
struct WatchStream {
    call: Call,
    watches: WatchTracker,
    id_encoder: WatchIdEncoder,
    items: Vec<Item>,
    /// The watches whose initial state is not complete. They could not resume.
    unsynced: HashSet<WatchId>,
    /// All watches are being canceled, to learn where they can resume. Then the stream ends.
    is_leaving: bool,
}

impl WatchStream {
    fn new(call: Call) -> WatchStream {
        WatchStream {
            call,
            watches: WatchTracker::default(),
            id_encoder: WatchIdEncoder::default(),
            items: Vec::new(),
            unsynced: HashSet::new(),
            is_leaving: false,
        }
    }

    fn tenant(&self) -> Option<&TenantName> {
        self.call.caller.tenant.as_ref()
    }

    fn create(&mut self, create: v1::WatchCreate, outgoing: &mut Outgoing) -> Result<(), Refusal> {
        let id = WatchId(create.watch_id);
        self.unsynced.extend(create.send_initial.then_some(id));
        let request = self.call.build_request(convert::create_watch(create)?)?;
        self.watches.create(id, request, outgoing);
        Ok(())
    }

    fn refuse(&mut self, id: WatchId, refusal: Refusal, outgoing: &mut Outgoing) {
        if let Some(end) = self.watches.refuse(id, refusal.into(), &self.call, outgoing) {
            self.push_item(&[id], end);
        }
    }

    fn on_delivery(&mut self, delivery: Delivery, outgoing: &mut Outgoing) -> Flow {
        match delivery {
            Delivery::Watch { watches, mut item } => {
                self.watches.on_item(&watches, &mut item);
                match item {
                    WatchItem::Canceled { error: None, resume, .. } if self.is_leaving => {
                        self.push_item(&watches, WatchItem::Progress(resume));
                    }
                    WatchItem::Canceled { error: Some(it), .. } if self.is_leaving && it.code() == Code::NoWatcher => {}
                    item => self.push_item(&watches, item),
                }
            }
            Delivery::Reply { tag, response, .. } => {
                if let Some((id, item)) = self.watches.on_reply(tag, response.err(), &self.call, outgoing) {
                    self.push_item(&[id], item);
                }
            }
            Delivery::Close(failed) => return ControlFlow::Break(Err(error::plain(&failed))),
            Delivery::Notify { .. } | Delivery::Tree { .. } | Delivery::Session { .. } => {
                return ControlFlow::Break(Err(error::plain(&convert::unexpected_reply())));
            }
        }
        if self.is_leaving && self.watches.is_empty() {
            return ControlFlow::Break(Err(error::plain(&stream_permit::left())));
        }
        ControlFlow::Continue(())
    }

    fn leave_if(&mut self, must_leave: impl FnOnce() -> bool, outgoing: &mut Outgoing) {
        if self.unsynced.is_empty() && self.watches.pending() == 0 && !self.watches.is_empty() && must_leave() {
            self.is_leaving = true;
            self.watches.cancel_all(&self.call, outgoing);
        }
    }

    fn push_item(&mut self, watches: &[WatchId], item: WatchItem) {
        if matches!(item, WatchItem::Synced(_) | WatchItem::Canceled { .. }) {
            for id in watches {
                self.unsynced.remove(id);
            }
        }
        let item = Some(convert::watch_item_content(self.tenant(), item));
        self.items.push(Item { watch_ids: self.id_encoder.encode(watches), item });
    }

    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<WatchResponse> {
        let has_items = !self.items.is_empty();
        has_items.then(|| WatchResponse { header: Some(header()), items: std::mem::take(&mut self.items) })
    }
}

/// `WatchService.Watch`: the client creates and cancels watches at any time.
struct Watch {
    stream: WatchStream,
    /// Watches with a request that was sent and has no reply.
    in_flight: HashSet<WatchId>,
    /// Later requests for these watches, in order. The start of a watch can wait until the replica has applied a txn,
    /// and the replica would meanwhile execute a later request.
    held: VecDeque<(WatchId, (Tag, Request))>,
}

impl Watch {
    fn new(call: Call) -> Watch {
        Watch { stream: WatchStream::new(call), in_flight: HashSet::new(), held: VecDeque::new() }
    }

    /// Sends the next request for a watch after the reply to the previous one.
    fn send_next(&mut self, id: WatchId, outgoing: &mut Outgoing) {
        let next = self.held.iter().position(|(held, _)| *held == id);
        match next.and_then(|index| self.held.remove(index)) {
            Some((_, request)) => outgoing.push(request),
            None => {
                self.in_flight.remove(&id);
            }
        }
    }
}

impl StreamHandler for Watch {
    type In = v1::WatchRequest;
    type Out = WatchResponse;

    fn take_token(message: &mut v1::WatchRequest) -> Option<String> {
        let Some(Action::Token(token)) = &mut message.action else { return None };
        Some(std::mem::take(token))
    }

    /// The recipes of the client libraries wait for a lock by watching the contender before them.
    fn purpose(&self, message: &v1::WatchRequest) -> Purpose {
        match &message.action {
            Some(Action::Create(create)) if Contender::parse(&create.path).is_some() => Purpose::Lock,
            Some(Action::Create(_)) => Purpose::Subscription,
            Some(Action::Cancel(_) | Action::Token(_)) | None => Purpose::Other,
        }
    }

    fn tenant(&self) -> Option<&TenantName> {
        self.stream.tenant()
    }

    fn leave_if(&mut self, must_leave: impl FnOnce() -> bool, outgoing: &mut Outgoing) {
        self.stream.leave_if(must_leave, outgoing);
    }

    fn on_request(&mut self, message: v1::WatchRequest, _: &Published, outgoing: &mut Outgoing) -> Flow {
        let count_before = outgoing.len();
        let id = match message.action {
            Some(Action::Create(create)) => {
                let id = WatchId(create.watch_id);
                // The other watches of the stream continue after a refusal.
                if let Err(refusal) = self.stream.create(create, outgoing) {
                    self.stream.refuse(id, refusal, outgoing);
                }
                id
            }
            Some(Action::Cancel(cancel)) => {
                let id = WatchId(cancel.watch_id);
                self.stream.watches.cancel(id, &self.stream.call, outgoing);
                id
            }
            // Already taken, or ignored on a server without an auth file.
            Some(Action::Token(_)) => return ControlFlow::Continue(()),
            None => {
                let refusal = Refusal::bad("action", "missing, or unknown to this server");
                return ControlFlow::Break(Err(error::refused(&refusal)));
            }
        };
        // Each message adds at most one request.
        if outgoing.len() > count_before && !self.in_flight.insert(id) {
            self.held.extend(outgoing.pop().map(|request| (id, request)));
        }
        ControlFlow::Continue(())
    }

    fn is_ready(&self) -> bool {
        self.stream.items.len() + self.held.len() < UNSENT_MAX && !self.stream.is_leaving
    }

    fn on_delivery(&mut self, delivery: Delivery, _: &Published, outgoing: &mut Outgoing) -> Flow {
        let answered = match &delivery {
            Delivery::Reply { tag, .. } => self.stream.watches.watch_of(*tag),
            _ => None,
        };
        let count_before = outgoing.len();
        let flow = self.stream.on_delivery(delivery, outgoing);
        // After a failed start, the stream may have just canceled the active watch with the same id. The next request
        // then waits for the reply to that cancellation.
        if let Some(id) = answered
            && outgoing.len() == count_before
        {
            self.send_next(id, outgoing);
        }
        flow
    }

    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<WatchResponse> {
        self.stream.next_response(header)
    }

    fn prepare(response: WatchResponse, link: &mut Link) -> Outbound {
        response.prepare(link, |header, items| v1::WatchResponse { header, items })
    }

    fn is_finished(&self) -> bool {
        self.stream.watches.is_empty()
    }
}

/// `WatchService.Subscribe`: the request names all watches.
struct Subscription {
    stream: WatchStream,
}

fn begin(call: Call, request: v1::SubscribeRequest, outgoing: &mut Outgoing) -> Result<Subscription, Refusal> {
    if request.watches.is_empty() {
        return Err(Refusal::bad("watches", "must have at least one element"));
    }
    if request.watches.len() > LIST_ELEMENTS_MAX {
        let detail = format!("{} elements, more than the maximum of {LIST_ELEMENTS_MAX}", request.watches.len());
        return Err(Refusal::new("watches", Code::TooLarge, detail));
    }
    let mut stream = WatchStream::new(call);
    for (index, watch) in request.watches.into_iter().enumerate() {
        stream.create(watch, outgoing).map_err(|refusal| refusal.within(format_args!("watches[{index}]")))?;
    }
    Ok(Subscription { stream })
}

impl StreamHandler for Subscription {
    type In = v1::SubscribeRequest;
    type Out = WatchResponse;

    const PURPOSE: Purpose = Purpose::Subscription;

    fn tenant(&self) -> Option<&TenantName> {
        self.stream.tenant()
    }

    fn leave_if(&mut self, must_leave: impl FnOnce() -> bool, outgoing: &mut Outgoing) {
        self.stream.leave_if(must_leave, outgoing);
    }

    fn on_request(&mut self, _: v1::SubscribeRequest, _: &Published, _: &mut Outgoing) -> Flow {
        ControlFlow::Continue(())
    }

    fn on_delivery(&mut self, delivery: Delivery, _: &Published, outgoing: &mut Outgoing) -> Flow {
        self.stream.on_delivery(delivery, outgoing)
    }

    fn next_response(&mut self, header: impl FnOnce() -> v1::ReplyHeader) -> Option<WatchResponse> {
        self.stream.next_response(header)
    }

    fn prepare(response: WatchResponse, link: &mut Link) -> Outbound {
        response.prepare(link, |header, items| v1::SubscribeResponse { header, items })
    }

    fn is_finished(&self) -> bool {
        self.stream.watches.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::{ClusterId, Error, Reply, ServerId, Zxid};

    use super::*;

    fn published() -> Published {
        Published::new(ClusterId(1), ServerId(1))
    }

    #[test]
    fn request_after_a_failed_start_waits_for_the_end_of_the_active_watch() {
        let published = published();
        let mut watch = Watch::new(Call::anonymous());
        let mut outgoing = Outgoing::new();
        let create = v1::WatchCreate { path: "/a".into(), ..Default::default() };
        let create = v1::WatchRequest { action: Some(Action::Create(create)) };
        // The second start fails, so the API cancels the first watch. The third start waits for the reply to the
        // cancellation.
        let responses = [Ok(Reply::WatchDone), Err(Error::new(Code::Throttled, "")), Ok(Reply::WatchDone)];
        for (response, sent) in responses.into_iter().zip([1, 3, 4]) {
            assert!(watch.on_request(create.clone(), &published, &mut outgoing).is_continue());
            let tag = outgoing[outgoing.len() - 1].0;
            let reply = Delivery::Reply { tag, zxid: Zxid(1), response };
            assert!(watch.on_delivery(reply, &published, &mut outgoing).is_continue());
            assert_eq!(outgoing.len(), sent);
        }
        let cancel = v1::WatchRequest { action: Some(Action::Cancel(v1::WatchCancel { watch_id: 0 })) };
        assert!(watch.on_request(cancel, &published, &mut outgoing).is_continue());
        assert_eq!(outgoing.len(), 4, "the third start has no reply");
    }

    #[test]
    fn unsent_items_and_requests_do_not_fill_the_memory() {
        let published = published();
        // Each malformed watch adds an item. The requests for a watch wait until its start has a reply.
        for path in ["relative", "/a"] {
            let mut watch = Watch::new(Call::anonymous());
            let mut requests = 0;
            let mut outgoing = Outgoing::new();
            while watch.is_ready() {
                assert!(requests <= UNSENT_MAX, "the stream still reads after {requests} requests");
                let create = v1::WatchCreate { path: path.into(), ..Default::default() };
                let message = v1::WatchRequest { action: Some(Action::Create(create)) };
                assert!(watch.on_request(message, &published, &mut outgoing).is_continue());
                requests += 1;
            }
            assert!(outgoing.len() <= 1);
        }
    }
}
