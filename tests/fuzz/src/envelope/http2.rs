//! Sends an envelope with HTTP/2. What h2 does not send, the h2 of a server would not pass on either.

use bytes::Bytes;
use h2::client::SendRequest;
use http::{HeaderMap, HeaderName, HeaderValue, Request, Uri};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{Ending, Envelope, Fields, HEAD_PATIENCE, Response, drain};

pub(super) async fn exchange(envelope: &Envelope, socket: TcpStream) -> Option<Response> {
    let (requests, connection) = h2::client::handshake(socket).await.ok()?;
    tokio::select! {
        response = call(envelope, requests) => response,
        _ = connection => None,
    }
}

async fn call(envelope: &Envelope, mut requests: SendRequest<Bytes>) -> Option<Response> {
    let Envelope { method, scheme, authority, target, headers, trailers, ending, .. } = envelope;
    let uri = Uri::builder().scheme(&scheme[..]).authority(&authority[..]).path_and_query(&target[..]).build().ok()?;
    let mut head = Request::builder().method(&**method).uri(uri).body(()).ok()?;
    *head.headers_mut() = valid_fields(headers);
    let (response, mut upload) = requests.send_request(head, false).ok()?;
    for piece in envelope.body_pieces() {
        upload.send_data(Bytes::copy_from_slice(piece), false).ok()?;
    }
    match ending {
        Ending::Complete if trailers.is_empty() => upload.send_data(Bytes::new(), true).ok()?,
        Ending::Complete => upload.send_trailers(valid_fields(trailers)).ok()?,
        Ending::Missing => {}
        Ending::Reset => {
            // A reset discards the frames that have not been sent.
            tokio::task::yield_now().await;
            upload.send_reset(h2::Reason::NO_ERROR);
            tokio::task::yield_now().await;
        }
    }
    let (head, mut body) = timeout(HEAD_PATIENCE, response).await.ok()?.ok()?.into_parts();
    let mut fields = head.headers;
    drain(async || match body.data().await {
        Some(Ok(data)) => body.flow_control().release_capacity(data.len()).is_ok(),
        Some(Err(_)) => false,
        None => {
            fields.extend(body.trailers().await.ok().flatten().unwrap_or_default());
            false
        }
    })
    .await;
    let grpc_status = fields.get("grpc-status").map(|status| String::from_utf8_lossy(status.as_bytes()).into_owned());
    Some(Response { status: head.status.as_u16(), grpc_status })
}

fn valid_fields(fields: &Fields) -> HeaderMap {
    let parse = |name: &str, value| HeaderName::try_from(name).ok().zip(HeaderValue::from_bytes(value).ok());
    fields.iter().filter_map(|(name, value)| parse(name, value)).collect()
}
