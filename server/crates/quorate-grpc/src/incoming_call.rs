//! `IncomingCall`: an authenticated call, and the ways in which a handler takes its requests and answers them.

use std::sync::Arc;

use futures_util::future::{Either, ready};
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _};
use http::header::{HeaderMap, HeaderName};
use quorate_proto::rpc::{RequestMessage, ResponseMessage, transport};
use quorate_proto::v1;
use quorate_replica::Order;
use quorate_runtime::inbox::tenant_traffic::Cost;
use quorate_runtime::poll_sender::Outgoing;
use quorate_types::{Code, Consistency, Error, SessionId};
use tonic::Status;
use tonic::metadata::MetadataValue;

use super::convert::{ParsedRequest, Refusal, ReplyContext};
use super::credentials::{Credentials, is_forwarded};
use super::error::{self, Idempotency};
use super::exchange::{Exchange, StreamHandler};
use super::link::{Link, NetworkLink};
use super::network_call::IncomingBody;
use super::options::Call;
use super::requests::{Received, RequestCount, Requests};
use super::response_body::Encoded;
use super::responses::{Answer, Outbound, Responses};
use super::route::{Router, converted, replica_reply};
use super::stream_credentials::StreamCredentials;

const ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");

/// Where the requests of a call come from.
pub(super) enum Inbound {
    Network(NetworkLink, IncomingBody),
    /// From the gateway of this process.
    Local(Box<dyn transport::Requests>),
}

pub(super) struct IncomingCall<'a> {
    pub(super) router: &'a Router,
    deadline_ms: u64,
    credentials: Credentials,
    pub(super) headers: HeaderMap,
    inbound: Inbound,
}

impl<'a> IncomingCall<'a> {
    pub(super) fn new(
        router: &'a Router,
        credentials: Credentials,
        headers: HeaderMap,
        deadline_ms: u64,
        mut inbound: Inbound,
    ) -> IncomingCall<'a> {
        if let Inbound::Network(link, _) = &mut inbound {
            link.tenant.clone_from(&credentials.caller.tenant);
        }
        IncomingCall { router, deadline_ms, credentials, headers, inbound }
    }

    /// The way back to the caller.
    pub(super) fn link(&self) -> Link {
        match &self.inbound {
            Inbound::Network(link, _) => Link::Network(link.clone()),
            Inbound::Local(_) => Link::Local,
        }
    }

    /// Receives the only request of a call that stays open, and so must not keep the reservation of its request.
    pub(super) async fn receive<Q: RequestMessage>(self) -> Result<(Call, Q), Status> {
        let (call, mut requests) = self.into_parts(RequestCount::One)?;
        let message = requests.single().await?;
        Ok((call, requests.decode(message)?))
    }

    /// Handles one request with one response.
    pub(super) async fn unary<Q, F>(self, handler: impl FnOnce(Call, Q) -> F) -> Answer
    where
        Q: RequestMessage,
        F: Future<Output = Result<Q::Response, Status>>,
    {
        let response = async {
            let (call, mut requests) = self.into_parts(RequestCount::One)?;
            let message = requests.single().await?;
            let request = requests.decode(message)?;
            handler(call, request).await.map(|response| requests.prepare(response))
        };
        response.await.map(Responses::one)
    }

    /// Handles a stream of requests with one response.
    pub(super) async fn collect<R, F>(self, handler: impl FnOnce(Call, Requests) -> F) -> Answer
    where
        R: ResponseMessage,
        F: Future<Output = Result<R, Status>>,
    {
        let mut link = self.link();
        let (call, requests) = self.into_parts(RequestCount::Any)?;
        let response = handler(call, requests).await?;
        Ok(Responses::one(link.prepare(response)))
    }

    /// Handles one request with a stream of responses.
    pub(super) async fn stream<Q, S, F>(self, handler: impl FnOnce(Call, Q) -> F) -> Answer
    where
        Q: RequestMessage,
        S: tokio_stream::Stream<Item = Result<Q::Response, Status>> + Send + 'static,
        F: Future<Output = Result<S, Status>>,
    {
        let mut link = self.link();
        let (call, request) = self.receive().await?;
        let responses = handler(call, request).await?;
        Ok(Responses::stream(responses.map_ok(move |response| link.prepare(response)).boxed()))
    }

    /// Sends one request to the replica, and converts the reply. A read whose reply gets no memory at once drops that
    /// reply, waits, and reads again.
    pub(super) async fn request<Q: RequestMessage>(
        self,
        convert: fn(Q) -> Result<ParsedRequest, Refusal>,
        convert_reply: fn(quorate_types::Reply, &ReplyContext, Option<v1::ReplyHeader>) -> Option<Q::Response>,
    ) -> Answer {
        // Not through `unary`: each level of async functions keeps, and copies, its arguments once more.
        let handles = &self.router.handles;
        let (mut call, mut requests) = self.into_parts(RequestCount::One)?;
        let mut message = requests.single().await?;
        let mut reservation = None;
        loop {
            let repetition = message.encoded();
            let parsed = convert(requests.decode(message)?);
            let (reply, context, zxid, idempotency) = replica_reply(handles, &call, parsed).await?;
            let response = converted(handles, (reply, context, zxid, idempotency), convert_reply)?;
            let (mut large, repetition) = match (requests.prepare(response), repetition) {
                (Outbound::Network(Encoded::Large(large)), Some(repetition)) if idempotency == Idempotency::Read => {
                    (large, repetition)
                }
                (other, _) => return Ok(Responses::one(other)),
            };
            let mut pending =
                reservation.take().map_or_else(|| Either::Left(large.reserve()), |it| Either::Right(ready(it)));
            if let Some(reserved) = (&mut pending).now_or_never() {
                large.set_reservation(reserved.map_err(|refused| error::plain(&refused.into()))?);
                return Ok(Responses::one(Outbound::Network(Encoded::Large(large))));
            }
            drop(large);
            // The rates of its tenant have admitted the read.
            call.traffic = None;
            reservation = Some(pending.await);
            message = Received::Encoded(repetition);
        }
    }

    /// Handles a stream of requests with a stream of responses.
    pub(super) fn exchange<H: StreamHandler>(self, order: Order, new_handler: impl FnOnce(Call) -> H) -> Answer {
        let router = self.router;
        let credentials = self.stream_credentials(H::ENDS_WITH_TOKEN);
        // Requests above the rates of a tenant are refused or delayed. The operations that a gateway passes on do not
        // depend on each other, so they are refused one by one. Other operations are delayed, because later ones may
        // depend on them. Watches are delayed, too: after a refusal, the client would only repeat them at another
        // server.
        let refuses_excess = H::CARRIES_CALLS && is_forwarded(&self.headers);
        // The server's own gateway has Channels on each thread, and limits them itself. If they counted, the number of
        // cores would decide how many streams are left for a tenant.
        let link = self.link();
        let is_counted = !refuses_excess || matches!(link, Link::Network(_));
        let (mut call, requests) = self.into_parts(RequestCount::Any)?;
        if !refuses_excess {
            call.traffic = None;
        }
        let exchange = Exchange::new(router, link, order, is_counted, credentials, new_handler(call), Vec::new())?;
        let exchange = exchange.reading(requests);
        Ok(Responses::stream(if refuses_excess { exchange } else { exchange.with_limited_rates() }))
    }

    /// Handles one request with a stream of deliveries. `begin` adds the requests for the replica to [`Outgoing`], and
    /// returns the handler of the stream.
    pub(super) async fn subscribe<Q: RequestMessage, H: StreamHandler>(
        self,
        begin: impl FnOnce(Call, Q, &mut Outgoing) -> Result<H, Refusal>,
    ) -> Answer {
        let router = self.router;
        let credentials = self.stream_credentials(H::ENDS_WITH_TOKEN);
        let link = self.link();
        let (mut call, message) = self.receive().await?;
        let traffic = call.traffic.take();
        let mut outgoing = Outgoing::new();
        let handler = begin(call, message, &mut outgoing)
            .map_err(|refusal| error::refused_with_options(&refusal, router.handles.published.header()))?;
        if let Some(traffic) = traffic {
            // The tenant's rates admit all requests or none, because the stream begins with all of them.
            let mut cost = Cost::default();
            for (_, request) in &outgoing {
                cost += Cost::of(&request.op);
            }
            traffic.admit(cost).map_err(|refused| error::refused(&Refusal::of_request(refused)))?;
        }
        let is_counted = true;
        Exchange::new(router, link, Order::None, is_counted, credentials, handler, outgoing).map(Responses::stream)
    }

    /// Returns the credentials on which a stream depends. `None` on a server without an auth file.
    pub(super) fn stream_credentials(&self, ends_with_token: bool) -> Option<Box<StreamCredentials>> {
        let authenticator = Arc::clone(self.router.authenticator.as_ref()?);
        Some(Box::new(StreamCredentials::new(authenticator, &self.credentials, &self.headers, ends_with_token)))
    }

    /// Returns the context of the call, and its requests.
    fn into_parts(self, request_count: RequestCount) -> Result<(Call, Requests), Status> {
        if self.headers.get(ENCODING).is_some_and(|encoding| encoding != "identity") {
            let detail = "compressed messages are not supported; use the encoding `identity`";
            let mut status = error::plain(&Error::new(Code::Unimplemented, detail));
            status.metadata_mut().insert("grpc-accept-encoding", MetadataValue::from_static("identity"));
            return Err(status);
        }
        let tenant = self.credentials.caller.tenant.as_ref();
        let traffic = tenant.map(|tenant| self.router.handles.traffic.of(tenant));
        let mut call = Call {
            caller: self.credentials.caller,
            token: self.credentials.token,
            traffic,
            origin: self.router.origin.clone(),
            cluster: self.router.handles.published.header().cluster,
            session: None,
            attached: SessionId::NONE,
            forwarded_for: None,
            consistency: Consistency::Linearizable,
            deadline_ms: self.deadline_ms,
        };
        call.read_session(self.headers).map_err(|refusal| error::refused(&refusal))?;
        Ok((call, Requests::new(self.inbound, self.router.config.message_bytes_max, request_count)))
    }
}
