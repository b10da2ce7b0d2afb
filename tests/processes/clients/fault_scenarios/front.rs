//! `Front`: the proxy through which all consumers reach a server.

use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use http_body_util::{Either, Empty};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_tests::harness::{CertificateAuthority, tls_server};
use regex::bytes::Regex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, copy, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::{Accept, TlsAcceptor};
use tokio_util::io::{InspectReader, InspectWriter};

use super::cuts::cutter::Cutter;

#[derive(Clone, Debug)]
pub(super) enum Mode {
    PassTo(String),
    /// Does the same, but a connection stands still before the first request that matches. Collects the first group
    /// of each match.
    PassUntil(String, Regex, Arc<Mutex<BTreeSet<String>>>),
    /// Holds watches back after some messages. The next mode cuts them.
    Cut(Arc<Cutter>),
    /// Closes each connection.
    Down,
    /// Shows a certificate of another authority.
    Untrusted,
    /// Answers each call with `UNIMPLEMENTED`, as Envoy does, and counts the calls of each method.
    NoRoute(Arc<Mutex<BTreeMap<String, usize>>>),
    /// Does so only for watches, and passes the other calls on to this server.
    NoRouteForWatches(String),
    /// Connections stay open, and never pass anything on again.
    Silent,
}

pub(super) struct Front {
    pub(super) address: String,
    pub(super) mode: watch::Sender<Mode>,
    pub(super) authority: CertificateAuthority,
    pub(super) traffic: Arc<Traffic>,
}

/// What was passed on.
#[derive(Default)]
pub(super) struct Traffic {
    pub(super) connections: AtomicUsize,
    /// In both directions, without TLS.
    pub(super) bytes: AtomicUsize,
}

impl Front {
    pub(super) async fn start() -> Front {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (mode, modes) = watch::channel(Mode::Down);
        let authority = CertificateAuthority::new();
        let trusted = acceptor(&authority);
        let untrusted = acceptor(&CertificateAuthority::new());
        let front = Front { address, mode, authority, traffic: Arc::default() };
        let traffic = Arc::clone(&front.traffic);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                let acceptor = if matches!(*modes.borrow(), Mode::Untrusted) { &untrusted } else { &trusted };
                client.set_nodelay(true).unwrap();
                tokio::spawn(serve(client, acceptor.clone(), modes.clone(), Arc::clone(&traffic)));
            }
        });
        front
    }
}

fn acceptor(authority: &CertificateAuthority) -> TlsAcceptor {
    let files = authority.issue("127.0.0.1");
    let cert = PemObject::from_pem_file(files.cert).unwrap();
    let key = PemObject::from_pem_file(files.key).unwrap();
    let mut config = tls_server().with_no_client_auth().with_single_cert(vec![cert], key).unwrap();
    config.alpn_protocols = vec![b"h2".to_vec()];
    TlsAcceptor::from(Arc::new(config))
}

async fn serve(mut client: TcpStream, acceptor: TlsAcceptor, mut modes: watch::Receiver<Mode>, traffic: Arc<Traffic>) {
    let mode = modes.borrow_and_update().clone();
    let mut serving = std::pin::pin!(serve_in(&mode, acceptor.accept(&mut client), &traffic));
    tokio::select! {
        _ = &mut serving => {}
        _ = modes.changed() => {}
    }
    if matches!(mode, Mode::Silent) || matches!(*modes.borrow(), Mode::Silent) {
        pending::<()>().await;
    }
}

async fn serve_in(mode: &Mode, client: Accept<&mut TcpStream>, traffic: &Traffic) -> Option<()> {
    match mode {
        Mode::PassTo(server) => {
            let server = TcpStream::connect(server).await.ok()?;
            server.set_nodelay(true).ok()?;
            traffic.connections.fetch_add(1, Ordering::Relaxed);
            let count = |bytes: &[u8]| _ = traffic.bytes.fetch_add(bytes.len(), Ordering::Relaxed);
            let mut server = InspectReader::new(InspectWriter::new(server, count), count);
            copy_bidirectional(&mut client.await.ok()?, &mut server).await.ok().map(drop)
        }
        Mode::PassUntil(server, pattern, matches) => {
            let (mut from_server, mut to_server) = TcpStream::connect(server).await.ok()?.into_split();
            let (mut from_client, mut to_client) = tokio::io::split(client.await.ok()?);
            let requests = async {
                let mut sent = Vec::new();
                loop {
                    let length = from_client.read_buf(&mut sent).await.ok().filter(|length| *length > 0)?;
                    if let Some(found) = pattern.captures(&sent) {
                        matches.lock().unwrap().insert(String::from_utf8_lossy(&found[1]).into_owned());
                        return pending::<Option<()>>().await;
                    }
                    to_server.write_all(&sent[sent.len() - length..]).await.ok()?;
                }
            };
            tokio::select! {
                ended = requests => ended,
                _ = copy(&mut from_server, &mut to_client) => None,
            }
        }
        Mode::Cut(cutter) => Arc::clone(cutter).serve(client.await.ok()?).await,
        Mode::Untrusted => client.await.ok().map(drop),
        Mode::Down | Mode::Silent => None,
        Mode::NoRoute(calls) => {
            let mut connection = h2::server::handshake(client.await.ok()?).await.ok()?;
            loop {
                let (call, mut reply) = connection.accept().await?.ok()?;
                *calls.lock().unwrap().entry(call.uri().path().to_owned()).or_default() += 1;
                // Fails if the client has cancelled the call.
                let _ = reply.send_response(no_route(()), true);
            }
        }
        Mode::NoRouteForWatches(server) => {
            let server = TokioIo::new(TcpStream::connect(server).await.ok()?);
            let (calls, connection) = hyper::client::conn::http2::handshake(TokioExecutor::new(), server).await.ok()?;
            tokio::spawn(connection);
            let route = service_fn(move |call: http::Request<Incoming>| {
                let mut calls = calls.clone();
                async move {
                    if call.uri().path().contains("WatchService") {
                        return Ok(no_route(Either::Left(Empty::<Bytes>::new())));
                    }
                    calls.send_request(call).await.map(|reply| reply.map(Either::Right))
                }
            });
            let proxy = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
            proxy.serve_connection(TokioIo::new(client.await.ok()?), route).await.ok()
        }
    }
}

fn no_route<B>(body: B) -> http::Response<B> {
    let response = http::Response::builder().header("content-type", "application/grpc");
    response.header("server", "proxy").header("grpc-status", "12").body(body).unwrap()
}
