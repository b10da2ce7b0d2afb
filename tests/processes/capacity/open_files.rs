//! A server with a low limit of open files serves fewer connections, but keeps descriptors free for its log. If none is
//! free, the server refuses writes until there is one.

use std::process::Command;
use std::time::{Duration, Instant};

use quorate_tests::harness::{RestClient, Server, ServerOptions, strict, wait};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

/// Size of a write: ten fill a log segment. A busy log opens the next segment after four batches, so it notices a lack of
/// descriptors before it needs one. A write that was accepted before that would wait, and time out.
const DATA_BYTES: usize = 100_000;

/// Starts a server with these limits of open files, `soft:hard`.
fn start_server(limits: &str) -> Server {
    let wrapper = ["prlimit", &format!("--nofile={limits}")].map(str::to_owned).to_vec();
    let arguments = ["--segment-bytes", "1MiB", "--snapshot-bytes", "4MiB"].map(str::to_owned).to_vec();
    Server::start_with(ServerOptions { wrapper, arguments, ..ServerOptions::default() })
}

/// Writes a large znode. If the write is refused, returns the reason.
async fn write(rest: &RestClient, number: usize) -> Result<(), String> {
    let response =
        rest.put(&format!("/v1/znodes/{}", number % 8), vec![b'x'; DATA_BYTES]).await.expect("the server responds");
    if response.status.is_success() { Ok(()) } else { Err(response.reason()) }
}

#[tokio::test]
async fn soft_limit_is_raised_to_the_hard_limit() {
    let server = start_server("64:2000");
    assert_eq!(server.rest().metric("quorate_process_max_fds").await, 2_000);
}

#[tokio::test]
async fn idle_connections_leave_descriptors_for_the_log() {
    let mut server = start_server("256:256");
    let rest = server.rest();
    write(&rest, 0).await.unwrap();
    // Open more connections, across all APIs, than the process may have open files.
    let mut idle = Vec::new();
    for api in ["http", "grpc", "zookeeper"].iter().cycle().take(300) {
        idle.push(TcpStream::connect(server.address(api)).await.unwrap());
    }
    let mut refused = TcpStream::connect(server.address("grpc")).await.unwrap();
    let end = wait::on("the end of a connection", refused.read(&mut [0; 64])).await;
    assert!(matches!(end, Ok(0) | Err(_)), "a connection above the limit is not closed: {end:?}");
    for number in 0..100 {
        assert_eq!(write(&rest, number).await, Ok(()), "{}", server.log());
    }
    assert!(server.is_alive() && !server.log().contains("accept failed"), "{}", server.log());
    let refusal = "connection refused: too many open files: raise the limit";
    server.wait_for_log(refusal).await;
    let logged = server.log().matches(refusal).count();
    assert!((1..=6).contains(&logged), "about one line for each API: {}", server.log());
    drop(idle);
    wait::until("room for a connection", async || server.rest().get("/livez").await).await;
}

#[tokio::test]
async fn strict_log_without_a_free_descriptor_refuses_writes_until_there_is_one() {
    let mut server = start_server("256:256");
    let rest = server.rest();
    write(&rest, 0).await.unwrap();
    let set_limit = |files: &str| {
        let pid = server.pid().to_string();
        let set = Command::new("prlimit").args(["--pid", &pid, &format!("--nofile={files}:")]).status().unwrap();
        assert!(set.success());
    };
    set_limit("3");
    let mut accepted = 0;
    let refused = loop {
        match write(&rest, accepted).await {
            Ok(()) => accepted += 1,
            Err(reason) => break reason,
        }
        assert!(accepted < 100, "the log needed no new file");
    };
    // Clients get the same reason as for a full disk.
    assert_eq!(refused, "DISK_FULL");
    assert!(rest.get("/v1/znodes/0").await.unwrap().status.is_success(), "reads fail while writes are refused");
    set_limit("256");
    let began = Instant::now();
    wait::until("an accepted write", async || write(&rest, accepted).await).await;
    // The log checks for free descriptors five times a second.
    strict::at_most("refusals with free descriptors", began.elapsed(), Duration::from_secs(1));
    server.kill();
    server.restart();
    assert!(server.rest().get("/v1/znodes/0").await.unwrap().status.is_success());
}
