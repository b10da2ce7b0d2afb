//! `Connector`: opens byte streams to servers.

use std::fmt;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures_util::future::{BoxFuture, Either};
use hyper_util::client::proxy::matcher::Matcher;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::address::is_loopback;
use super::proxy::Proxy;
use super::race::{self, Race};

/// Time after which the proxy is tried, too.
const PROXY_DELAY: Duration = Duration::from_millis(500);

/// A byte stream to a server, over TCP, TLS or memory.
pub(crate) trait Io: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for T {}

type ConnectFuture = Pin<Box<dyn Future<Output = io::Result<Box<dyn Io>>> + Send>>;

/// Makes a connection of a byte stream, if a server replies on it.
type Handshake<'a, T> = dyn Fn(Box<dyn Io>) -> BoxFuture<'a, io::Result<T>> + Sync + 'a;

/// Opens a byte stream to an address.
#[derive(Clone)]
pub(crate) enum Connector {
    /// Over TCP. Connections that are to use TLS go through a proxy if necessary.
    Tcp,
    /// By a function of the program: see [`crate::Builder::connector`].
    Custom(Arc<dyn Fn(&str) -> ConnectFuture + Send + Sync>),
}

impl Connector {
    pub(crate) fn new<F, R, T>(connect: F) -> Connector
    where
        F: Fn(&str) -> R + Send + Sync + 'static,
        R: Future<Output = io::Result<T>> + Send + 'static,
        T: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        Connector::Custom(Arc::new(move |address| {
            let connecting = connect(address);
            Box::pin(async move { Ok(Box::new(connecting.await?) as Box<dyn Io>) })
        }))
    }

    /// Connects to `host:port`, and returns the result of the first handshake that succeeds.
    pub(super) async fn connect<T: Send>(
        &self,
        host_and_port: &str,
        is_encrypted: bool,
        race: &Race,
        handshake: &Handshake<'_, T>,
    ) -> io::Result<T> {
        match self {
            Connector::Tcp => {
                let may_use_proxy = is_encrypted && !is_loopback(host_and_port);
                let proxy = if may_use_proxy { Proxy::find(&Matcher::from_env(), host_and_port) } else { None };
                connect_with(proxy, host_and_port, race, handshake).await
            }
            Connector::Custom(connect) => race.limit(async { handshake(connect(host_and_port).await?).await }).await,
        }
    }
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Connector")
    }
}

/// Connects directly. If TCP fails or takes long, also connects through the proxy, if there is one.
async fn connect_with<T: Send>(
    proxy: Option<Proxy>,
    host_and_port: &str,
    race: &Race,
    handshake: &Handshake<'_, T>,
) -> io::Result<T> {
    let is_reached = AtomicBool::new(false);
    let direct = race.connect(host_and_port, |stream: TcpStream| {
        is_reached.store(true, Ordering::Relaxed);
        handshake(Box::new(stream))
    });
    let through_proxy = async {
        let Some(proxy) = proxy else { return Err(None) };
        if is_reached.load(Ordering::Relaxed) {
            return Err(None);
        }
        let attempt = async { handshake(Box::new(proxy.connect(race.timeout).await?)).await };
        Ok(race.limit(attempt).await?)
    };
    let attempts = [Either::Left(async { direct.await.map_err(Some) }), Either::Right(through_proxy)];
    race::first_success(attempts, PROXY_DELAY).await.map_err(|errors| {
        let texts: Vec<String> = errors.iter().flatten().map(io::Error::to_string).collect();
        io::Error::other(texts.join("; "))
    })
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// Returns an address that refuses connections, and a connection that keeps its port from other tests.
    async fn closed_address() -> (String, impl Sized) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("an address");
        let ends = tokio::try_join!(tokio::net::TcpStream::connect(address), listener.accept()).expect("connected");
        (address.to_string(), ends)
    }

    fn proxy(url: &str, server: &str) -> Option<Proxy> {
        Proxy::find(&Matcher::builder().https(url).build(), server)
    }

    #[tokio::test]
    async fn proxy_connects_to_a_server_that_is_unreachable_directly() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let proxy_address = listener.local_addr().expect("an address");
        let serving = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.expect("a connection");
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n") {
                request.push(stream.read_u8().await.expect("a request"));
            }
            stream.write_all(b"HTTP/1.1 200 Connection established\r\n\r\n").await.expect("open");
            let byte = stream.read_u8().await.expect("a byte for the server");
            (String::from_utf8(request).expect("text"), byte)
        });
        let (server, _port) = closed_address().await;
        let proxy = proxy(&format!("http://user:secret@{proxy_address}"), &server);
        let mut stream = connect_with(proxy, &server, &Race::new(Duration::MAX), &|io| Box::pin(async { Ok(io) }))
            .await
            .expect("connected through the proxy");
        stream.write_all(b"x").await.expect("open");
        let (request, byte) = serving.await.expect("served");
        assert!(request.starts_with(&format!("CONNECT {server} HTTP/1.1\r\n")), "{request}");
        assert!(request.contains("Basic dXNlcjpzZWNyZXQ="), "{request}");
        assert_eq!(byte, b'x');
    }

    #[tokio::test]
    async fn error_names_an_unreachable_proxy() {
        let (server, _port) = closed_address().await;
        let (proxy_address, _proxy_port) = closed_address().await;
        let proxy = proxy(&format!("http://{proxy_address}"), &server);
        let error = connect_with(proxy, &server, &Race::new(Duration::MAX), &|_| Box::pin(async { Ok(()) }))
            .await
            .expect_err("nothing listens")
            .to_string();
        assert!(error.starts_with("Connection refused"), "{error}");
        assert!(error.contains(&format!("the proxy http://{proxy_address}/")), "{error}");
    }
}
