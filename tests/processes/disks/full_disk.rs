//! Full disks: only writes that store more are refused, and only as long as the disk is full.

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use http::Method;
use quorate_jute::{Reader, ReplyHeader, Request};
use quorate_simulation::report;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{RestClient, Server, ServerOptions, SmallDisk, strict, wait};
use quorate_types::Code;

use crate::apis::http_session::HttpSession;

/// Size of the disk, which has space for some log segments.
const DISK_BYTES: u64 = 192 * 1024 * 1024;

/// Size of the znodes that fill the disk.
const DATA_BYTES: usize = 200_000;

/// Maximum time until writes are accepted after space is freed. The server checks five times a second.
const WRITABLE_AFTER_MAX: Duration = Duration::from_secs(3);

/// After this many refusals, the disk is full of data, and no snapshot can free space. Unlike a time, a number does not
/// run out while the server stalls.
const REFUSALS: u32 = 70;
const RETRY_PAUSE: Duration = Duration::from_millis(50);

#[tokio::test]
async fn strict_full_disk_refuses_writes_and_serves_reads_until_space_is_freed() {
    let disk = SmallDisk::mount(DISK_BYTES);
    let ballast = create_ballast(disk.path());
    let arguments = ["--segment-bytes", "16MiB"].map(str::to_owned).to_vec();
    let data_dir = Some(disk.path().join("data"));
    let mut server = Server::start_with(ServerOptions { data_dir, arguments, ..ServerOptions::default() });
    let before = server.stats();
    let rest = server.rest();
    rest.put("/v1/znodes/full", "").await.unwrap();
    let session = HttpSession::open(&rest).await;
    session.create_ephemeral(&rest, "/ephemeral").await;

    let client = connect(&server).await.expect("the server opens a session");
    let written = write_until_full(&rest, 0).await;
    check_znodes(&rest, written).await;
    check_zookeeper_client(&server, client).await;
    let readiness = rest.get("/readyz").await.unwrap();
    assert_eq!(readiness.status, 503);
    assert!(readiness.json()["detail"].to_string().contains("the disk is full"), "{readiness:?}");
    // Sessions can still be closed, which releases their locks.
    session.close(&rest).await;
    assert_eq!(
        rest.get("/v1/znodes/ephemeral").await.unwrap().status,
        404,
        "the ephemeral of the closed session exists"
    );
    let during = server.stats();

    // The space of deleted znodes is free once the server has written a snapshot.
    let remaining = delete_until_writable(&rest, written).await;
    check_znodes(&rest, remaining).await;
    let events = rest.get("/v1/cluster/events").await.unwrap().json().to_string();
    assert!(events.contains("writes_stopped") && events.contains("writes_resumed"), "{events}");
    let written = write_until_full(&rest, remaining).await;

    // A server also starts with a full disk, and serves reads.
    server.kill();
    server.restart();
    let rest = server.rest();
    check_znodes(&rest, written).await;
    assert_eq!(rest.get("/v1/znodes/ephemeral").await.unwrap().status, 404, "the close of the session was not durable");
    std::fs::remove_file(ballast).unwrap();
    let began = Instant::now();
    wait::until("a write", async || rest.put("/v1/znodes/full", "again").await.unwrap().status.is_success()).await;
    let took = began.elapsed();
    strict::at_most("refusals after space is freed", took, WRITABLE_AFTER_MAX);
    assert!(!server.log().contains("panicked"), "{}", server.log());
    report::note(&format!(
        "full disk: {written} znodes until it was full, writable again when {remaining} were left, and {} ms after \
         space was freed; before: {before}; during: {during}; after: {}",
        took.as_millis(),
        server.stats()
    ));
}

/// Checks that ZooKeeper clients can read, get an error for writes, and can still connect, which creates a session.
async fn check_zookeeper_client(server: &Server, mut client: Connection) {
    client.push(1, &Request::Exists { path: "/full".into(), watch: false });
    client.push(2, &Request::SetData { path: "/full".into(), data: None, version: -1 });
    client.flush().await.unwrap();
    for (xid, error) in [(1, 0), (2, Code::DiskFull.zookeeper())] {
        let reply = client.message().await.unwrap().expect("the server responds");
        let header = ReplyHeader::decode(&mut Reader::new(&reply)).unwrap();
        assert_eq!((header.xid, header.error), (xid, error));
    }
    assert!(connect(server).await.is_some(), "no new session on a full disk");
}

async fn connect(server: &Server) -> Option<Connection> {
    let address = server.address("zookeeper").parse().unwrap();
    let (client, response) = Connection::connect(address, &Connection::new_session(40_000)).await.unwrap();
    response.map(|_| client)
}

/// Fills half of the disk with a file that the server does not own. Returns its path.
fn create_ballast(disk: &Path) -> PathBuf {
    let path = disk.join("ballast");
    File::create(&path).unwrap().write_all(&vec![0; DISK_BYTES as usize / 2]).unwrap();
    path
}

/// Creates znodes with numbers from `from` on, until one is refused [`REFUSALS`] times. Returns its number.
async fn write_until_full(rest: &RestClient, from: usize) -> usize {
    for number in from.. {
        let response = rest.put(&target(number), data(number)).await.unwrap();
        if response.status.is_success() {
            assert!(number * DATA_BYTES < 2 * DISK_BYTES as usize, "the disk does not fill up");
            continue;
        }
        assert_eq!((response.status.as_u16(), response.reason().as_str()), (507, "DISK_FULL"));
        assert_eq!(rest.get(&target(number)).await.unwrap().status, 404, "a refused znode exists");
        if !retry_write(rest, number).await {
            return number;
        }
    }
    unreachable!("the disk is finite")
}

/// Tries to create a znode, up to [`REFUSALS`] times. Returns whether it was created.
async fn retry_write(rest: &RestClient, number: usize) -> bool {
    for _ in 0..REFUSALS {
        if rest.put(&target(number), data(number)).await.unwrap().status.is_success() {
            return true;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    false
}

async fn check_znodes(rest: &RestClient, count: usize) {
    for number in 0..count {
        let response = rest.get(&target(number)).await.unwrap();
        assert!(response.status.is_success() && response.body == data(number), "znode {number}: {}", response.status);
    }
}

/// Deletes an eighth of the znodes at a time, the last znodes first, until writes are accepted. Returns the number of
/// remaining znodes.
async fn delete_until_writable(rest: &RestClient, written: usize) -> usize {
    for eighths in (1..8).rev() {
        let remaining = written * eighths / 8;
        for number in remaining..written * (eighths + 1) / 8 {
            let deleted = rest.send(Method::DELETE, &target(number), &[], "").await.unwrap();
            assert!(deleted.status.is_success(), "{}", deleted.json());
        }
        if retry_write(rest, remaining).await {
            let deleted = rest.send(Method::DELETE, &target(remaining), &[], "").await.unwrap();
            assert!(deleted.status.is_success(), "{}", deleted.json());
            return remaining;
        }
    }
    panic!("almost everything is deleted, and writes are still refused")
}

fn target(number: usize) -> String {
    format!("/v1/znodes/full-{number}")
}

fn data(number: usize) -> Vec<u8> {
    let mut data = vec![b'.'; DATA_BYTES];
    let text = number.to_string();
    data[..text.len()].copy_from_slice(text.as_bytes());
    data
}
