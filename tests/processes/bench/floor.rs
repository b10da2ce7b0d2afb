//! The floor: what a request costs in axum, hyper and the kernel alone. This server has one thread, ignores tokens, and
//! gives constant answers of about the size of Quorate's.
//!
//! It is a mode of the benchmark's program. The file uses no other module, so it also compiles as a program of its own.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, LazyLock};

use axum::Router;
use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, HeaderName, HeaderValue, header};
use axum::response::IntoResponse;
use axum::routing::{get, post, put};
use axum::serve::{Listener, ListenerExt as _};
use http_body_util::{BodyExt as _, Full};
use quorate_tests::harness::tls_server;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::server::TlsStream;

/// The first argument. The address follows, and for TLS the files of a certificate and its key.
pub(crate) const MODE: &str = "serve-floor";

/// The allocator of Quorate.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// With the type, the length and the date, these are as many headers as Quorate sends with a znode.
static HEADERS: LazyLock<HeaderMap> = LazyLock::new(|| {
    let name = |letter| format!("quorate-header-{letter}").parse().unwrap();
    ('a'..='p').map(|letter| (name(letter), HeaderValue::from_static("0x100000002"))).collect()
});

#[tokio::main(flavor = "current_thread")]
pub(crate) async fn main() {
    let arguments: Vec<_> = std::env::args().skip_while(|argument| argument != MODE).skip(1).collect();
    let rest = |length: usize| (HEADERS.clone(), &[b'x'; 300][..length]);
    let grpc = |length: u8| {
        let frame = &*[vec![0, 0, 0, 0, length], vec![0; length.into()]].concat().leak();
        post(move |_: Bytes| async move { grpc_reply(frame) })
    };
    let router = Router::new()
        .route("/v1/znodes/{*path}", get(move || async move { rest(100) }))
        .route("/v1/znodes/{*path}", put(move |_: Bytes| async move { rest(300) }))
        .route("/quorate.v1.ZnodeService/Get", grpc(180))
        .route("/quorate.v1.ZnodeService/SetData", grpc(80));
    let listener = tokio::net::TcpListener::bind(&arguments[0]).await.unwrap();
    let listener = listener.tap_io(|stream| stream.set_nodelay(true).unwrap());
    match &arguments[1..] {
        [cert, key] => axum::serve(TlsListener { listener, acceptor: acceptor(cert, key) }, router).await.unwrap(),
        _ => axum::serve(listener, router).await.unwrap(),
    }
}

fn grpc_reply(frame: &'static [u8]) -> impl IntoResponse {
    let status = HeaderMap::from_iter([(HeaderName::from_static("grpc-status"), HeaderValue::from_static("0"))]);
    let body = Full::<Bytes>::from(frame).with_trailers(std::future::ready(Some(Ok(status))));
    // Hides the length, as gRPC servers do. With a length, curl does not wait for the trailers.
    let body = body.map_frame(|frame| frame);
    ([(header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"))], Body::new(body))
}

fn acceptor(cert: &str, key: &str) -> TlsAcceptor {
    let cert = CertificateDer::from_pem_file(cert).unwrap();
    let key = PrivateKeyDer::from_pem_file(key).unwrap();
    let mut config = tls_server().with_no_client_auth().with_single_cert(vec![cert], key).unwrap();
    config.alpn_protocols = vec![b"h2".into(), b"http/1.1".into()];
    Arc::new(config).into()
}

struct TlsListener<L> {
    listener: L,
    acceptor: TlsAcceptor,
}

impl<L: Listener<Addr = SocketAddr>> Listener for TlsListener<L> {
    type Io = TlsStream<L::Io>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, SocketAddr) {
        loop {
            let (stream, peer) = self.listener.accept().await;
            if let Ok(stream) = self.acceptor.accept(stream).await {
                return (stream, peer);
            }
        }
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}
