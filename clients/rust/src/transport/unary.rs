//! Unary transport: one gRPC call for each operation. Proxies can log and route each call, but a call costs more than
//! an operation on a [`crate::transport::channel::Channel`].

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use quorate_proto::v1;
use tonic::{Request, Status};
use v1::session_service_client::SessionServiceClient;
use v1::znode_service_client::ZnodeServiceClient;

use crate::connection::authorized_channel::AuthorizedChannel;
use crate::connection::{Connection, ConnectionManager, MESSAGE_BYTES_MAX};
use crate::transport::operation::{WireOperation, WireReply};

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

/// The header and the reply of a call.
type HeaderAndReply = (Option<v1::ReplyHeader>, WireReply);

/// Sends an operation on `channel`, which belongs to `connection`, and records the header of the reply. Returns the
/// zxid in the header, and the reply.
pub(crate) async fn call(
    connections: &ConnectionManager,
    connection: &Arc<Connection>,
    channel: AuthorizedChannel,
    operation: WireOperation,
    timeout: Duration,
) -> Result<(u64, WireReply), Status> {
    let (header, reply) = match operation {
        WireOperation::Open(_) | WireOperation::Close(_) | WireOperation::KeepAlive(_) => {
            session_call(channel, operation, timeout).await?
        }
        WireOperation::Watch(_) | WireOperation::CancelWatch(_) => {
            return Err(Status::unimplemented("watches need a stream"));
        }
        _ => znode_call(channel, operation, timeout).await?,
    };
    connections.record_header(connection, header.as_ref());
    Ok((header.map_or(0, |header| header.zxid), reply))
}

async fn znode_call(
    channel: AuthorizedChannel,
    operation: WireOperation,
    timeout: Duration,
) -> Result<HeaderAndReply, Status> {
    let mut client = znode_service(channel);
    Ok(match operation {
        WireOperation::Get(message) => {
            let reply = client.get(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::Get(reply))
        }
        WireOperation::SetData(message) => {
            let reply = client.set_data(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::SetData(reply))
        }
        WireOperation::Create(message) => {
            let reply = client.create(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::Create(reply))
        }
        WireOperation::Delete(message) => {
            let reply = client.delete(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::Delete(reply))
        }
        WireOperation::Exists(message) => {
            let reply = client.exists(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::Exists(reply))
        }
        WireOperation::ListChildren(message) => {
            let reply = client.list_children(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::ListChildren(reply))
        }
        WireOperation::GetAcl(message) => {
            let reply = client.get_acl(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::GetAcl(reply))
        }
        WireOperation::SetAcl(message) => {
            let reply = client.set_acl(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::SetAcl(reply))
        }
        WireOperation::Multi(message) => {
            let reply = client.multi(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::Multi(reply))
        }
        WireOperation::MultiRead(message) => {
            let reply = client.multi_read(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::MultiRead(reply))
        }
        WireOperation::Sync(message) => {
            let reply = client.sync(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::Sync(reply))
        }
        WireOperation::GetEphemerals(message) => {
            let reply = client.get_ephemerals(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::GetEphemerals(reply))
        }
        WireOperation::CheckAccess(message) => {
            let reply = client.check_access(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::CheckAccess(reply))
        }
        WireOperation::CountDescendants(message) => {
            let reply = client.count_descendants(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::CountDescendants(reply))
        }
        WireOperation::Open(_)
        | WireOperation::Close(_)
        | WireOperation::KeepAlive(_)
        | WireOperation::Watch(_)
        | WireOperation::CancelWatch(_) => return Err(Status::unimplemented("not a znode operation")),
    })
}

async fn session_call(
    channel: AuthorizedChannel,
    operation: WireOperation,
    timeout: Duration,
) -> Result<HeaderAndReply, Status> {
    let mut client = session_service(channel);
    Ok(match operation {
        WireOperation::Open(message) => {
            let reply = client.open(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::Open(reply))
        }
        WireOperation::Close(message) => {
            let reply = client.close(request(message, timeout)).await?.into_inner();
            (reply.header, WireReply::Close(reply))
        }
        WireOperation::KeepAlive(message) => {
            // Keep the request stream open until the reply has arrived: a server may end the call when the requests
            // end.
            let messages = stream::iter([message]).chain(stream::pending());
            let mut replies = client.keep_alive(request(messages, timeout)).await?.into_inner();
            let reply = replies.message().await?;
            let reply = reply.ok_or_else(|| Status::unavailable("the server ended the stream without a reply"))?;
            (reply.header, WireReply::KeepAlive(reply))
        }
        _ => return Err(Status::unimplemented("not a session operation")),
    })
}
