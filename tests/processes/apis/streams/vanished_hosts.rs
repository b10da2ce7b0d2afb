//! A client whose host vanishes loses its connection, and with it the streams that count in limits.

use std::time::{Duration, Instant};

use quorate_proto::v1::AcquireRequest;
use quorate_proto::v1::lock_service_client::LockServiceClient;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Gateway, RestClient, Server, ServerOptions, enter_own_network, strict, wait};
use socket2::{SockFilter, SockRef};
use tokio::io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;

use crate::apis::locks::{Caller, LOCK, one_call};

const EVENT_STREAMS: &str = "quorate_gateway_event_streams";

/// Connects, sends `request`, and waits for the first bytes of the response.
async fn open(address: &str, request: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(address).await.unwrap();
    stream.write_all(request).await.unwrap();
    stream.read_exact(&mut [0]).await.unwrap();
    stream
}

async fn open_events(address: &str) -> TcpStream {
    open(address, b"GET /v1/watch?path=/ HTTP/1.1\r\nHost: localhost\r\n\r\n").await
}

/// Makes this end of the connection ignore all packets, without any answer. Only the owner of a network may do that.
fn vanish(stream: &TcpStream) {
    // `BPF_RET | BPF_K`: keeps 0 bytes of each packet.
    SockRef::from(stream).attach_filter(&[SockFilter::new(0x06, 0, 0, 0)]).unwrap();
}

async fn wait_for_metric(rest: &RestClient, name: &str, expected: u64) {
    wait::until(&format!("{name} to be {expected}"), async || rest.metric(name).await == expected).await;
}

#[tokio::test]
async fn strict_server_closes_connections_of_vanished_hosts_and_keeps_idle_ones() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let arguments = ["--read-timeout-ms", "3000", "--zookeeper-tick-ms", "10000"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    // Its timeout of 200 s is too long to end a connection.
    let mut session = bytes::BytesMut::new();
    quorate_jute::frame::put(&mut session, |out| Connection::new_session(200_000).encode(out));
    let open_all = async || {
        [
            open_events(server.address("http")).await,
            open(server.address("grpc"), b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await,
            open(server.address("zookeeper"), &session).await,
        ]
    };
    let _idle = open_all().await;
    let vanishing = open_all().await;
    let rest = server.rest();
    assert_eq!((rest.metric(EVENT_STREAMS).await, rest.metric("quorate_connections").await), (2, 4));
    vanishing.iter().for_each(vanish);
    let vanished = Instant::now();
    wait_for_metric(&rest, EVENT_STREAMS, 1).await;
    wait_for_metric(&rest, "quorate_connections", 2).await;
    // The interval of heartbeats, the shortest limit of silence, and TCP's timers. The first ping of gRPC is later.
    strict::at_most("connections of vanished hosts", vanished.elapsed(), Duration::from_secs(10 + 5 + 2));
}

#[tokio::test]
#[ignore = "needs an idle machine: tests/run --long strict"]
async fn strict_streams_of_vanished_hosts_end_within_a_minute() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let server = Server::start();
    let gateway = Gateway::start(&[server.address("grpc")], &[]);
    let streams = [open_events(server.address("http")).await, open_events(gateway.address()).await];
    streams.iter().for_each(vanish);
    let vanished = Instant::now();
    for rest in [server.rest(), gateway.rest()] {
        wait_for_metric(&rest, EVENT_STREAMS, 0).await;
    }
    strict::at_most("event streams of vanished hosts", vanished.elapsed(), Duration::from_secs(60));
}

#[tokio::test]
async fn strict_wait_for_a_lock_keeps_a_session_alive_only_while_its_host_answers() {
    let Some(()) = enter_own_network(vec![()], 1) else { return };
    let server = Server::start();
    let caller = Caller::at(&server);
    let gateway = Gateway::start(&[server.address("grpc")], &[]);
    caller.acquire(one_call()).await.unwrap();
    let mut streams = Vec::new();
    for address in [server.address("http"), server.address("http"), gateway.address()] {
        let mut stream = TcpStream::connect(address).await.unwrap();
        let request = format!("POST /v1/locks{LOCK}?wait=60s&timeout_ms=4000 HTTP/1.1\r\nHost: localhost\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        streams.push(stream);
    }
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = tonic::transport::Channel::from_shared(format!("http://{}", relay.local_addr().unwrap())).unwrap();
    let mut locks = LockServiceClient::new(endpoint.connect_lazy());
    tokio::spawn(
        async move { locks.acquire(AcquireRequest { wait_ms: 60_000, timeout_ms: 4_000, ..one_call() }).await },
    );
    let mut near = relay.accept().await.unwrap().0;
    let mut far = TcpStream::connect(server.address("grpc")).await.unwrap();
    let outlast_sessions = async {
        caller.wait_for_length(5).await;
        sleep(Duration::from_secs(5)).await;
        caller.wait_for_length(5).await;
    };
    tokio::select! {
        end = copy_bidirectional(&mut near, &mut far) => panic!("the connection has ended: {end:?}"),
        () = outlast_sessions => {}
    }
    streams[1..].iter().chain([&far]).for_each(vanish);
    let vanished = Instant::now();
    caller.wait_for_length(2).await;
    strict::at_most("waiters of vanished hosts", vanished.elapsed(), Duration::from_secs(4 + 1 + 15));
}
