//! Unary transport: one gRPC call for each operation. Proxies can log and route each call, but a call costs more than
//! an operation on a [`crate::transport::channel::Channel`].

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_proto::v1;
use tonic::client::Grpc;
use tonic::{Request, Status};
use v1::session_service_client::SessionServiceClient;
use v1::znode_service_client::ZnodeServiceClient;

use crate::connection::authorized_channel::AuthorizedChannel;
use crate::connection::{Connection, ConnectionManager, MESSAGE_BYTES_MAX};
use crate::transport::operation::{self, WireOperation, WireReply};
use crate::transport::unary_codec::UnaryCodec;

pub(crate) fn znode_service(channel: AuthorizedChannel) -> ZnodeServiceClient<AuthorizedChannel> {
    ZnodeServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

pub(crate) fn session_service(channel: AuthorizedChannel) -> SessionServiceClient<AuthorizedChannel> {
    SessionServiceClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
}

/// Returns the request for a call with a time limit.
pub(crate) fn request<M>(message: M, timeout: Duration) -> Request<M> {
    let mut request = Request::new(message);
    request.set_timeout(timeout);
    request
}

/// Sends an operation on `channel`, which belongs to `connection`, and records the header of the reply. Returns the
/// zxid in the header, and the reply.
pub(crate) async fn call(
    connections: &ConnectionManager,
    connection: &Arc<Connection>,
    channel: AuthorizedChannel,
    operation: WireOperation,
    timeout: Duration,
) -> Result<(u64, WireReply), Status> {
    let (header, reply) = if let WireOperation::KeepAlive(message) = operation {
        // Keep the request stream open until the reply has arrived: a server may end the call when the requests end.
        let messages = stream::iter([message]).chain(stream::pending());
        let mut replies = session_service(channel).keep_alive(request(messages, timeout)).await?.into_inner();
        let reply = replies.message().await?;
        let reply = reply.ok_or_else(|| Status::unavailable("the server ended the stream without a reply"))?;
        (reply.header, WireReply::KeepAlive(reply))
    } else {
        let path = format!("/{}", operation::rpc(&operation)).try_into().expect("the name of an RPC is a path");
        let (message, codec) =
            UnaryCodec::of(operation).ok_or_else(|| Status::unimplemented("watches need a stream"))?;
        let mut grpc = Grpc::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
        grpc.ready().await.map_err(|error| Status::unknown(format!("Service was not ready: {error}")))?;
        grpc.unary(request(message, timeout), path, codec).await?.into_inner()
    };
    connections.record_header(connection, header.as_ref());
    Ok((header.map_or(0, |header| header.zxid), reply))
}
