//! HTTP/2 without a gRPC or HTTP library above it, for tests that decide when a frame is sent, and how a stream ends.

use bytes::Bytes;
use h2::client::{Builder, SendRequest};
use http::Request;
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

/// Opens a connection. Aborting the returned task closes it without a word.
///
/// # Panics
/// If the connection fails.
pub async fn connect(address: &str, settings: &Builder) -> (SendRequest<Bytes>, JoinHandle<()>) {
    let socket = TcpStream::connect(address).await.expect("the server accepts a connection");
    socket.set_nodelay(true).expect("the socket is open");
    let (requests, connection) = settings.handshake(socket).await.expect("the server speaks HTTP/2");
    (requests, tokio::spawn(async move { drop(connection.await) }))
}

/// The head of a call. `method` is such as `ZnodeService/Get`.
#[must_use]
pub fn grpc_head(method: &str) -> http::request::Builder {
    Request::post(format!("http://localhost/quorate.v1.{method}")).header("content-type", "application/grpc")
}

/// Returns the same bytes, and a receiver that ends when the connection has taken them. A reset before that would
/// discard them.
#[must_use]
pub fn tracked(bytes: Bytes) -> (Bytes, oneshot::Receiver<()>) {
    struct Tracked {
        bytes: Bytes,
        _taken: oneshot::Sender<()>,
    }
    impl AsRef<[u8]> for Tracked {
        fn as_ref(&self) -> &[u8] {
            &self.bytes
        }
    }
    let (_taken, taken) = oneshot::channel();
    (Bytes::from_owner(Tracked { bytes, _taken }), taken)
}
