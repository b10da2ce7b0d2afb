//! What a server can do with more cores than this machine has.
//!
//! API threads can be added, but there is one main thread. So its CPU time for an operation limits the rate on any host.
//! The clients use TLS and tokens, and each sends one request at a time, which keeps the batches small.

use std::path::Path;

use futures_util::future::join_all;
use quorate_client::{Access, Client};
use quorate_jute::{Reader, ReplyHeader, Request};
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Server, ServerOptions};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

use super::Plan;
use super::certificate::Certificate;
use super::comparison::median;
use super::load::{Measurement, payload, repeat};
use super::table::Table;
use super::tokens::{self, PATH};
use super::zookeeper_api::UNLIMITED_CONNECTIONS;

const CLIENTS: usize = 64;

/// Targets for the CPU time of the main thread, in µs.
const READ_MICROS_MAX: f64 = 3.0;
const WRITE_MICROS_MAX: f64 = 8.0;

/// Target for the rate with two API threads, compared with one. The clients use the same cores.
const SPEEDUP_MIN: f64 = 1.4;

#[derive(Clone, Copy, Debug)]
enum ApiKind {
    Unary,
    Rest,
    ZooKeeper,
}

/// What all servers and clients of the group share.
struct Setup<'a> {
    plan: &'a Plan,
    certificate: Certificate,
    auth_file: String,
    token: String,
}

/// Compares two API threads with none, or with the program `against`.
pub(crate) async fn measure(plan: &Plan, against: Option<&Path>, table: &mut Table) {
    let dir = tempfile::tempdir_in(&plan.dir).unwrap();
    let (auth_file, token) = tokens::create_issuer(dir.path());
    let setup = Setup { plan, certificate: Certificate::create(dir.path()), auth_file, token };
    let none = setup.start(against, 0).await;
    let one = setup.start(None, 1).await;
    let two = setup.start(None, 2).await;
    let other = if against.is_some() { "the other build" } else { "without API threads" };
    for api in [ApiKind::Unary, ApiKind::Rest, ApiKind::ZooKeeper] {
        for (name, is_write, target) in [("get", false, READ_MICROS_MAX), ("set", true, WRITE_MICROS_MAX)] {
            let mut rounds = Vec::new();
            for _ in 0..plan.rounds {
                rounds.push([setup.run(&two, api, is_write).await, setup.run(&none, api, is_write).await]);
            }
            let [[main, all], [other_main, other_all]] =
                [0, 1].map(|server| [0, 1].map(|at| median(rounds.iter().map(|round| round[server][at]).collect())));
            let note = format!("all threads {all:.1} µs; {other}: {other_main:.1} of {other_all:.1} µs");
            table.add_at_most(&format!("{api:?} {name}, 64 x 1"), target, main, "µs CPU/op of the main thread", &note);
        }
    }
    let mut ratios = Vec::new();
    let mut rates = Vec::new();
    for _ in 0..plan.rounds {
        let rate = setup.handshake_rate(&two).await;
        ratios.push(rate / setup.handshake_rate(&one).await);
        rates.push(rate);
    }
    let note = format!("{:.0}/s", median(rates));
    table.add_at_least("TLS handshakes, two API threads", SPEEDUP_MIN, median(ratios), "x the rate of one", &note);
}

impl Setup<'_> {
    async fn start(&self, program: Option<&Path>, threads: usize) -> Server {
        let arguments = [&["--auth", &self.auth_file], &UNLIMITED_CONNECTIONS[..], &self.certificate.arguments()];
        let server = Server::start_with(ServerOptions {
            program: program.map(Path::to_owned),
            data_dir: Some(self.plan.dir.join(format!("threads-{threads}"))),
            arguments: arguments.concat().into_iter().map(str::to_owned).collect(),
            // Programs without this setting ignore the variable.
            environment: vec![("QUORATE_THREADS".to_owned(), threads.to_string())],
            ..ServerOptions::default()
        });
        self.grpc_client(&server).create(PATH, payload()).await.unwrap();
        server
    }

    fn grpc_client(&self, server: &Server) -> Client {
        let builder = Client::builder().addresses([server.address("grpc")]).access(Access::Unary);
        builder.tls(self.certificate.client_settings()).token(self.token.as_str()).build()
    }

    /// Returns the CPU time per operation of the main thread and of all threads, in µs.
    async fn run(&self, server: &Server, api: ApiKind, is_write: bool) -> [f64; 2] {
        let data = payload();
        match api {
            ApiKind::Unary => {
                let call = async |client: &mut Client| tokens::call(client, is_write).await;
                self.run_clients(server, async || self.grpc_client(server), call).await
            }
            ApiKind::Rest => {
                let (method, body) = if is_write { ("PUT", str::from_utf8(&data).unwrap()) } else { ("GET", "") };
                let token = &self.token;
                let length = body.len();
                let request = format!(
                    "{method} /v1/znodes{PATH} HTTP/1.1\r\nhost: localhost\r\nauthorization: Bearer {token}\r\n\
                     content-length: {length}\r\n\r\n{body}"
                );
                let connect = async || BufReader::new(self.certificate.connect(server.address("http")).await);
                self.run_clients(server, connect, async |stream| call_http(stream, &request).await).await
            }
            ApiKind::ZooKeeper => {
                let request = match is_write {
                    true => Request::SetData { path: PATH.into(), data: Some(&data), version: -1 },
                    false => Request::GetData { path: PATH.into(), watch: false },
                };
                let login = Request::Auth { kind: 0, scheme: "jwt".into(), credentials: Some(self.token.as_bytes()) };
                let connect = async || {
                    let stream = self.certificate.connect(server.address("zookeeper_tls")).await;
                    let (mut connection, _) =
                        Connection::begin(stream, &Connection::new_session(30_000)).await.unwrap();
                    call_zookeeper(&mut connection, &login).await;
                    connection
                };
                self.run_clients(server, connect, async |connection| call_zookeeper(connection, &request).await).await
            }
        }
    }

    async fn run_clients<C>(
        &self,
        server: &Server,
        connect: impl AsyncFn() -> C,
        call: impl AsyncFn(&mut C),
    ) -> [f64; 2] {
        let mut clients = join_all((0..CLIENTS).map(|_| connect())).await;
        join_all(clients.iter_mut().map(|client| call(client))).await;
        let before = main_thread_micros(server);
        let calls = repeat(self.plan.duration, clients, async |client, _| call(client).await);
        let measured = Measurement::measure(&[server.pid()], calls).await;
        [(main_thread_micros(server) - before) / measured.result.operations as f64, measured.cpu_per_operation()]
    }

    async fn handshake_rate(&self, server: &Server) -> f64 {
        let connect = async |(): &mut (), _| drop(self.certificate.connect(server.address("grpc")).await);
        repeat(self.plan.duration, vec![(); CLIENTS], connect).await.rate()
    }
}

pub(crate) fn main_thread_micros(server: &Server) -> f64 {
    let times = std::fs::read_to_string(format!("/proc/{0}/task/{0}/schedstat", server.pid())).unwrap();
    times.split(' ').next().unwrap().parse::<f64>().unwrap() / 1_000.0
}

async fn call_http(stream: &mut BufReader<TlsStream<TcpStream>>, request: &str) {
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    let mut head = String::new();
    while stream.read_line(&mut head).await.unwrap() > 2 {}
    assert!(head.starts_with("HTTP/1.1 20"), "{head}");
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
    stream.read_exact(&mut vec![0; length.unwrap_or(0)]).await.unwrap();
}

async fn call_zookeeper(connection: &mut Connection<TlsStream<TcpStream>>, request: &Request<'_>) {
    connection.push(1, request);
    connection.flush().await.unwrap();
    let reply = connection.message().await.unwrap().expect("the connection is open");
    assert_eq!(ReplyHeader::decode(&mut Reader::new(&reply)).unwrap().error, 0);
}
