//! `Handshake`: the step before HTTP on a new connection, such as TLS.
//!
//! The program that contains the gateway provides the handshake and manages the certificates, in the same way for all
//! APIs of a server.

use std::fmt;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;

use quorate_net::connections::probed::{Probed, Prober};
use quorate_net::tls::{Io, is_bare};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_util::either::Either;

type HandshakeFuture = Pin<Box<dyn Future<Output = io::Result<(Transport, bool)>> + Send>>;

pub(crate) trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// Turns an accepted connection into the transport for HTTP. The provided function has to limit the duration and the
/// number of handshakes, because the gateway does not.
#[derive(Clone)]
pub struct Handshake(Arc<dyn Fn(TcpStream, Prober) -> HandshakeFuture + Send + Sync>);

impl Handshake {
    /// Calls `perform` for each connection, and uses the result as the transport for HTTP.
    pub fn new<F, R, T>(perform: F) -> Handshake
    where
        F: Fn(TcpStream) -> R + Send + Sync + 'static,
        R: Future<Output = io::Result<T>> + Send + 'static,
        T: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        Handshake(Arc::new(move |stream, _| {
            let handshake = perform(stream);
            Box::pin(async move { Ok((Transport::Right(Box::new(handshake.await?)), false)) })
        }))
    }

    /// As [`Handshake::new`], for TLS.
    pub fn tls<F, R>(perform: F) -> Handshake
    where
        F: Fn(TcpStream) -> R + Send + Sync + 'static,
        R: Future<Output = io::Result<Io>> + Send + 'static,
    {
        Handshake(Arc::new(move |stream, prober| {
            let handshake = perform(stream);
            Box::pin(async move {
                let stream = handshake.await?;
                let is_bare = is_bare(&stream);
                Ok((Transport::Left(Probed::new(stream, prober)), is_bare))
            })
        }))
    }

    pub(crate) async fn perform(
        &self,
        stream: TcpStream,
        prober: Prober,
    ) -> io::Result<(Transport, Option<BareHandshake>)> {
        let port = stream.local_addr()?.port();
        let (stream, is_bare) = self.0(stream, prober).await?;
        Ok((stream, is_bare.then_some(BareHandshake { port })))
    }
}

/// Marks the requests of a connection whose handshake was [bare](is_bare), which helps to recognize a proxy.
#[derive(Clone, Copy)]
pub(crate) struct BareHandshake {
    /// The gateway's port.
    pub(crate) port: u16,
}

impl fmt::Debug for Handshake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Handshake")
    }
}

/// The transport of a connection: the socket with or without TLS, or the result of another handshake.
pub(crate) type Transport = Either<Probed, Box<dyn ByteStream>>;
