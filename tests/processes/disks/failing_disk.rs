//! Failing, slow and full disks: a server exits with an error if it could lose acknowledged writes, and otherwise
//! continues.

use std::path::Path;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use quorate_client::{Client, Consistency, CreateMode, Reason, SessionState};
use quorate_jute::{Reader, ReplyHeader, Request};
use quorate_simulation::report;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{FileKinds, Server, ServerOptions, WAIT_MAX, strict, wait};

/// Exit code after a failure of the storage device (`EX_IOERR`).
const EXIT_IO_ERROR: i32 = 74;

/// Timeout of a call that may never get a response.
const CALL_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum time until a server detects missing files. The server checks twice a second.
const MISSING_FILES_MAX: Duration = Duration::from_secs(1);

/// Sync time of a slow disk.
const SLOW_SYNC: Duration = Duration::from_millis(200);

/// Timeout of a session that must survive a slow disk, in a strict run.
const SESSION_TIMEOUT: Duration = Duration::from_secs(1);

fn start_server(arguments: &[&str]) -> Server {
    let arguments = arguments.iter().map(ToString::to_string).collect();
    Server::start_with(ServerOptions { arguments, allows_faults: true, ..ServerOptions::default() })
}

fn client(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build()
}

async fn write(client: &Client, count: u32) {
    try_join_all((0..count).map(|number| client.set(format!("/{}", number % 50), number.to_string()).upsert().send()))
        .await
        .unwrap();
}

#[tokio::test]
async fn failed_log_sync_ends_the_server_without_an_acknowledgement() {
    let mut server = start_server(&[]);
    for round in 0..report::scale() {
        let writer = client(&server);
        let written = writer.set("/value", format!("written {round}")).upsert().await.unwrap();
        server.faults().fail_next_sync(FileKinds::LOG);
        let lost = writer.set("/value", "lost").timeout(CALL_TIMEOUT).await.unwrap_err();
        assert!(lost.maybe_applied(), "the write may be on disk, but the error excludes that: {lost:?}");
        let status = server.wait_for_exit();
        assert_eq!(status.code(), Some(EXIT_IO_ERROR), "{}", server.log());
        assert_eq!(server.faults().counts().failed, round as u64 + 1);
        let log = server.log();
        let line = log.lines().rfind(|line| line.contains("storage device failed")).unwrap();
        assert!(line.contains("ERROR") && line.contains("log-"), "no file in the message: {line}");
        server.restart();
        // The unacknowledged write may be on disk. The restarted server syncs the log before it serves the write.
        let found = client(&server).get("/value").await.unwrap();
        assert!(found.stat.mzxid >= written.stat.mzxid, "an acknowledged write is lost: {found:?}");
    }
}

#[tokio::test]
async fn failed_snapshot_affects_nothing_else() {
    let server = start_server(&["--snapshot-records", "1000"]);
    let writer = client(&server);
    type Fault = fn(&Server);
    let faults: [Fault; 2] = [
        |server| server.faults().overcommit(FileKinds::SNAPSHOTS),
        |server| server.faults().fail_next_sync(FileKinds::SNAPSHOTS),
    ];
    for inject in faults {
        // More than one snapshot may fail before the disk is repaired.
        let failed = server.log().matches("cannot write snapshot").count();
        let written = server.log().matches("snapshot written and verified").count();
        inject(&server);
        let write_and_count = async |text: &str| {
            write(&writer, 1_000).await;
            server.log().matches(text).count()
        };
        wait::until("a failed snapshot", async || write_and_count("cannot write snapshot").await > failed).await;
        server.faults().repair_disk();
        wait::until("a snapshot", async || write_and_count("snapshot written and verified").await > written).await;
    }
    let counts = server.faults().counts();
    assert!(counts.refused > 0 && counts.failed == 1, "{counts:?}");
}

#[tokio::test]
async fn log_continues_when_its_reserved_space_is_available_again() {
    let mut server = start_server(&[]);
    for round in 0..report::scale() {
        let writer = client(&server);
        writer.set("/value", "before").upsert().await.unwrap();
        server.faults().overcommit(FileKinds::LOG);
        let stuck = writer.set("/value", format!("stuck {round}")).timeout(CALL_TIMEOUT).await.unwrap_err();
        let is_refused = stuck.reason() == Reason::DiskFull;
        assert!(
            is_refused || stuck.maybe_applied(),
            "the write may still reach the log, but the error excludes that: {stuck:?}"
        );
        wait::until("the full disk in the status", async || writer.status().await.unwrap().disk_full).await;
        let refused = server.rest().put("/v1/znodes/value", "refused").await.unwrap();
        assert_eq!((refused.status.as_u16(), refused.reason().as_str()), (507, "DISK_FULL"));
        assert!(
            writer.get("/value").consistency(Consistency::Local).await.is_ok(),
            "reads fail while the disk is full"
        );
        server.faults().repair_disk();
        wait::until("a write", async || writer.set("/value", format!("after {round}")).await).await;
        server.kill();
        server.restart();
        let found = client(&server).get("/value").await.unwrap();
        assert_eq!(found.data.unwrap(), format!("after {round}"));
        assert!(server.is_alive());
    }
}

#[tokio::test]
async fn strict_server_stops_when_its_files_are_deleted_or_replaced() {
    let delete_data: fn(&Path) = |data| std::fs::remove_dir_all(data).unwrap();
    let replace_data: fn(&Path) = |data| {
        std::fs::rename(data, data.with_file_name("moved")).unwrap();
        std::fs::create_dir(data).unwrap();
    };
    let delete_log: fn(&Path) = |data| {
        let generation = data.join("gen-0000000001");
        let files = std::fs::read_dir(generation).unwrap().map(|file| file.unwrap().path());
        files
            .filter(|path| path.extension() == Some("qlog".as_ref()))
            .for_each(|log| std::fs::remove_file(log).unwrap());
    };
    for damage in [delete_data, replace_data, delete_log] {
        let mut server = Server::start();
        let writer = client(&server);
        writer.create("/value", "").await.unwrap();
        damage(&server.data_dir());
        let began = Instant::now();
        // The server detects the damage without a write.
        let status = server.wait_for_exit();
        strict::at_most("noticing missing files", began.elapsed(), MISSING_FILES_MAX);
        assert_eq!(status.code(), Some(EXIT_IO_ERROR), "{}", server.log());
        assert!(server.log().contains("deleted, moved or replaced"), "{}", server.log());
    }
}

#[tokio::test]
async fn strict_slow_disk_delays_only_writes() {
    const WRITES: u32 = 200;
    let server = start_server(&[]);
    let writer = client(&server);
    writer.create("/value", "before").await.unwrap();
    let session = writer.open_session(if strict::is_on() { SESSION_TIMEOUT } else { WAIT_MAX }).await.unwrap();
    session.create("/alive", "").mode(CreateMode::Ephemeral).await.unwrap();
    server.faults().slow_down(SLOW_SYNC, Duration::from_millis(1));
    let began = Instant::now();
    let writing = tokio::spawn(async move { write(&writer, WRITES).await });
    let reader = client(&server);
    let mut slowest = Duration::ZERO;
    let mut reads = 0;
    while !writing.is_finished() || began.elapsed() < 2 * SESSION_TIMEOUT {
        let sent = Instant::now();
        let found = reader.get("/value").consistency(Consistency::Local).await.unwrap();
        slowest = slowest.max(sent.elapsed());
        assert_eq!(found.data.unwrap(), "before");
        reads += 1;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    writing.await.unwrap();
    let took = began.elapsed();
    strict::at_most("writes that share syncs", took, SLOW_SYNC * WRITES / 4);
    strict::at_most("a read beside a slow disk", slowest, SLOW_SYNC / 2);
    assert!(server.faults().counts().delayed > 2);
    assert_eq!(session.state(), SessionState::Connected);
    assert!(reader.exists("/alive").await.unwrap().stat.is_some());
    report::note(&format!(
        "slow disk: {WRITES} writes, {reads} reads, {} syncs and writes of files; the slowest read {} ms",
        server.faults().counts().delayed,
        slowest.as_millis()
    ));
}

#[tokio::test]
async fn any_number_of_requests_of_a_zookeeper_client_may_wait_for_the_disk() {
    /// More than the server reads: it stops at almost 10,000 unanswered requests. The others wait in the connection.
    const REQUESTS: i32 = 12_000;
    let server = start_server(&[]);
    let address = server.address("zookeeper").parse().unwrap();
    let (mut zookeeper, accepted) = Connection::connect(address, &Connection::new_session(40_000)).await.unwrap();
    assert!(accepted.is_some());
    server.faults().hang(FileKinds::LOG);
    // All replies are in order, so the reads wait for the write.
    zookeeper.push(1, &Request::SetData { path: "/".into(), data: None, version: -1 });
    for xid in 2..=REQUESTS {
        zookeeper.push(xid, &Request::Exists { path: "/".into(), watch: false });
    }
    zookeeper.flush().await.unwrap();
    let early = tokio::time::timeout(Duration::from_secs(1), zookeeper.message()).await;
    assert!(early.is_err(), "a reply or the end of the connection, while the disk hangs: {early:?}");
    server.faults().repair_disk();
    for xid in 1..=REQUESTS {
        let reply = wait::on("a reply", zookeeper.message()).await.unwrap();
        let reply = reply.unwrap_or_else(|| panic!("the connection was closed before reply {xid}: {}", server.log()));
        let header = ReplyHeader::decode(&mut Reader::new(&reply)).unwrap();
        assert_eq!((header.xid, header.error), (xid, 0));
    }
}
