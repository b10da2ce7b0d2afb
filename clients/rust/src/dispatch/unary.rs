//! Unary calls: one gRPC call for each operation. Proxies can log and route each call, but a call costs more than
//! an operation on a [`crate::dispatch::channel::Channel`].

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryFutureExt as _, stream};
use quorate_proto::rpc::{RequestMessage, ResponseMessage as _};
use quorate_proto::v1;
use tonic::Status;

use crate::connection::authorized_transport::AuthorizedTransport;
use crate::connection::{Connection, ConnectionManager};
use crate::dispatch::operation::{WireOperation, WireReply};

/// Sends an operation on `transport`, which belongs to `connection`, and records the header of the reply. Returns the
/// zxid in the header, and the reply.
pub(crate) async fn call(
    connections: &ConnectionManager,
    connection: &Arc<Connection>,
    transport: AuthorizedTransport,
    operation: WireOperation,
    timeout: Duration,
) -> Result<(u64, WireReply), Status> {
    use {WireOperation as Op, WireReply as Reply};
    let call = Call { transport, timeout };
    let replying = match operation {
        Op::Get(request) => call.send(request, Reply::Get),
        Op::SetData(request) => call.send(request, Reply::SetData),
        Op::Create(request) => call.send(request, Reply::Create),
        Op::Delete(request) => call.send(request, Reply::Delete),
        Op::Exists(request) => call.send(request, Reply::Exists),
        Op::ListChildren(request) => call.send(request, Reply::ListChildren),
        Op::GetAcl(request) => call.send(request, Reply::GetAcl),
        Op::SetAcl(request) => call.send(request, Reply::SetAcl),
        Op::Multi(request) => call.send(request, Reply::Multi),
        Op::MultiRead(request) => call.send(request, Reply::MultiRead),
        Op::Sync(request) => call.send(request, Reply::Sync),
        Op::GetEphemerals(request) => call.send(request, Reply::GetEphemerals),
        Op::CheckAccess(request) => call.send(request, Reply::CheckAccess),
        Op::CountDescendants(request) => call.send(request, Reply::CountDescendants),
        Op::Open(request) => call.send(request, Reply::Open),
        Op::Close(request) => call.send(request, Reply::Close),
        Op::KeepAlive(request) => Box::pin(call.keep_alive(request)),
        Op::Watch(_) | Op::CancelWatch(_) => return Err(Status::unimplemented("watches need a stream")),
    };
    let sent_at = tokio::time::Instant::now();
    let (header, reply) = replying.await?;
    connection.record_answered_call(sent_at);
    connections.record_header(connection, header.as_ref());
    Ok((header.map_or(0, |header| header.zxid), reply))
}

type Replied = Result<(Option<v1::ReplyHeader>, WireReply), Status>;

struct Call {
    transport: AuthorizedTransport,
    timeout: Duration,
}

impl Call {
    fn send<Q: RequestMessage>(self, request: Q, variant: fn(Q::Response) -> WireReply) -> BoxFuture<'static, Replied> {
        let replying = self.transport.unary(self.timeout, request);
        Box::pin(replying.map_ok(move |reply| (reply.reply_header(), variant(reply))))
    }

    async fn keep_alive(self, request: v1::KeepAliveRequest) -> Replied {
        // Keep the request stream open until the reply has arrived: a server may end the call when the requests end.
        let requests = stream::iter([request]).chain(stream::pending());
        let mut replies = self.transport.open(Some(self.timeout), requests).await?;
        let reply = replies.message().await?;
        let reply = reply.ok_or_else(|| Status::unavailable("the server ended the stream without a reply"))?;
        Ok((reply.header, WireReply::KeepAlive(reply)))
    }
}
