//! `Socket`: a TCP stream that counts what it receives. TLS and HTTP/2 pass on only whole records and frames, which
//! take seconds on a thin link. Below them, each packet is a sign of life.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_rustls::TlsStream;
use tokio_util::either::Either;

/// A connection with another server, with or without TLS.
pub(super) type Io = Either<Socket, Box<TlsStream<Socket>>>;

pub(super) struct Socket {
    stream: TcpStream,
    arrived: Arrived,
}

/// What was read from a socket.
#[derive(Clone, Debug, Default)]
pub(super) struct Arrived(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    bytes: AtomicU64,
    /// 0 until a byte has arrived.
    first_byte: AtomicU8,
}

/// The first bytes of TLS records with an alert and with a handshake (RFC 8446, section 5.1). HTTP/2 begins with `P`
/// from a client, and with 0 from a server.
const TLS_RECORD_TYPES: [u8; 2] = [21, 22];

impl Arrived {
    pub(super) fn at(io: &Io) -> Arrived {
        match io {
            Either::Left(socket) => socket.arrived(),
            Either::Right(tls) => tls.get_ref().0.arrived(),
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.0.bytes.load(Ordering::Relaxed)
    }

    /// Whether the other end has begun a TLS handshake, or has answered with a TLS alert.
    pub(super) fn is_tls(&self) -> bool {
        TLS_RECORD_TYPES.contains(&self.0.first_byte.load(Ordering::Relaxed))
    }

    fn record(&self, bytes: &[u8]) {
        let earlier_bytes = self.0.bytes.fetch_add(bytes.len() as u64, Ordering::Relaxed);
        if let (0, Some(first)) = (earlier_bytes, bytes.first()) {
            self.0.first_byte.store(*first, Ordering::Relaxed);
        }
    }
}

impl Socket {
    pub(super) fn new(stream: TcpStream) -> io::Result<Socket> {
        stream.set_nodelay(true)?;
        Ok(Socket { stream, arrived: Arrived::default() })
    }

    pub(super) fn arrived(&self) -> Arrived {
        self.arrived.clone()
    }
}

impl AsyncRead for Socket {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let before = into.filled().len();
        let read = Pin::new(&mut self.stream).poll_read(cx, into);
        self.arrived.record(&into.filled()[before..]);
        read
    }
}

impl AsyncWrite for Socket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
