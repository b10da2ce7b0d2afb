//! `Io`: a byte stream, with or without TLS.

use tokio::net::TcpStream;
use tokio_rustls::TlsStream;
use tokio_util::either::Either;

pub type Io = Either<TcpStream, Box<TlsStream<TcpStream>>>;

/// Whether a client with TLS has named neither a server (SNI) nor a protocol (ALPN) in its handshake.
#[must_use]
pub fn is_bare(io: &Io) -> bool {
    let Either::Right(stream) = io else { return false };
    let TlsStream::Server(stream) = &**stream else { return false };
    let (_, connection) = stream.get_ref();
    connection.server_name().is_none() && connection.alpn_protocol().is_none()
}
