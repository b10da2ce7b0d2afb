//! Downloads into pipes that are slow, or wait. They finish, unless the server needs what they hold, and then their
//! message says so.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use futures_util::future::{join_all, try_join_all};
use quorate_client::{Client, Reason, TenantLimits};
use quorate_tests::harness::{Server, ServerOptions, SmallDisk, WAIT_MAX, quorate_command, wait};
use tokio::io::AsyncReadExt as _;
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::sleep;

use super::peer::Member;
use super::stage::{arguments, start, start_with_tenants_and};
use super::{CLOSED_AS_STALLED, sized, text};
use crate::security::auth_files::AuthFiles;

/// Together 12 MB.
const ZNODES: usize = 120;
const DATA_BYTES: usize = 100_000;

const SHORT_READ_TIMEOUT: &str = "--read-timeout-ms 3000";

/// A command whose output is read only on demand.
struct Download {
    process: Child,
    output: ChildStdout,
    bytes: usize,
}

impl Download {
    /// Returns when the output has begun.
    async fn start(server: &Server, arguments: &str) -> Download {
        let mut command = Command::from(quorate_command());
        command.args(["--server", server.address("grpc"), "--timeout", "120s"]).args(arguments.split(' '));
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        let mut process = command.spawn().unwrap();
        let output = process.stdout.take().unwrap();
        let mut download = Download { process, output, bytes: 0 };
        download.read(1).await;
        download
    }

    async fn read(&mut self, bytes: usize) {
        self.bytes += wait::on("output", self.output.read_exact(&mut vec![0; bytes])).await.unwrap();
    }

    /// Reads the rest. Returns the message of a failure.
    async fn finish(mut self) -> Result<(), String> {
        self.bytes += wait::on("the rest", self.output.read_to_end(&mut Vec::new())).await.unwrap();
        let ended = self.process.wait_with_output().await.unwrap();
        if !ended.status.success() {
            return Err(String::from_utf8_lossy(&ended.stderr).into_owned());
        }
        assert!(self.bytes > ZNODES * DATA_BYTES, "only {} bytes", self.bytes);
        Ok(())
    }
}

/// Creates the children of `/data`, or replaces their values.
async fn fill(server: &Server) -> Client {
    let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
    client.set("/data", "").upsert().await.unwrap();
    let writes = (0..ZNODES).map(|number| client.set(format!("/data/{number}"), text(DATA_BYTES)).upsert().send());
    try_join_all(writes).await.unwrap();
    client
}

#[tokio::test]
async fn strict_commands_finish_although_their_output_blocks() {
    let server = start(0, sized(SHORT_READ_TIMEOUT, ""));
    fill(&server).await;
    let watch = format!("watch -R --data --initial --output json --count {} /data", ZNODES + 1);
    let downloads = ["backup -", "export /data", &watch].map(async |arguments| {
        let mut download = Download::start(&server, arguments).await;
        // Longer than the pings of the client and of TCP allow, and in the full run also those of the server.
        sleep(Duration::from_secs(sized(17, 50))).await;
        for _ in 0..sized(2, 100) {
            download.read(30_000).await;
            sleep(Duration::from_secs(1)).await;
        }
        download.finish().await.map_err(|message| format!("{arguments}: {message}"))
    });
    try_join_all(downloads).await.unwrap();
    assert!(!server.log().contains("too slowly"), "{}", server.log());
}

#[tokio::test]
async fn paused_backup_gives_its_slot_to_another_one() {
    let server = start(0, SHORT_READ_TIMEOUT);
    let client = fill(&server).await;
    let paused = join_all((0..4).map(|_| Download::start(&server, "backup -"))).await;
    let _fifth = wait::until("a slot", async || client.snapshot().await).await;
    let failures: Vec<_> = join_all(paused.into_iter().map(Download::finish)).await;
    let failures: Vec<_> = failures.into_iter().filter_map(Result::err).collect();
    assert!(matches!(&failures[..], [message] if message.contains("its slot for another backup")), "{failures:?}");
}

#[tokio::test]
async fn paused_trees_give_their_places_to_a_lock_of_their_own_tenant() {
    let files = AuthFiles::create();
    let (server, token, [shop, bank]) = start_with_tenants_and(0, SHORT_READ_TIMEOUT, &files).await;
    let connect = |token: &str| {
        Client::builder().addresses([server.address("grpc")]).token(token).request_timeout(WAIT_MAX).build()
    };
    let open_trees = async |member: &Member, count: usize| {
        let client = connect(&member.token);
        client.create("/data", "").await.unwrap();
        for number in 0..ZNODES {
            client.create(format!("/data/{number}"), text(DATA_BYTES)).await.unwrap();
        }
        try_join_all((0..count).map(|_| client.stream_tree("/data").with_data().send())).await.unwrap()
    };
    let mut of_bank = open_trees(&bank, 1).await;
    let abandoned = open_trees(&shop, 3).await;
    let mut limits = TenantLimits::default();
    limits.streams = Some(3);
    connect(&token).update_tenant(shop.tenant).limits(limits).await.unwrap();

    // A refusal is final while the readers have not paused for long. After that, the first call has to succeed.
    let contender = connect(&shop.token);
    let take_lock = async || {
        let refusal = contender.acquire_lock("/job").wait(Duration::from_secs(30)).await.err();
        let is_final = refusal.as_ref().is_some_and(|error| error.reason() == Reason::QuotaExceeded);
        assert!(refusal.is_none() || is_final && !server.log().contains("too slowly"), "{refusal:?}");
        refusal.is_none()
    };
    wait::until("a place for the lock", take_lock).await;
    assert_eq!(of_bank.remove(0).try_collect::<Vec<_>>().await.unwrap().len(), ZNODES + 1);
    // The trees share a connection. Each of the contender's streams has taken the place of one.
    let outcomes = join_all(abandoned.into_iter().map(|tree| tree.try_collect::<Vec<_>>())).await;
    assert!(outcomes.iter().any(Result::is_ok), "all trees have ended");
}

#[tokio::test]
async fn paused_backup_gives_up_a_purged_snapshot_when_the_disk_fills() {
    let disk = SmallDisk::mount(128 << 20);
    let data_dir = Some(disk.path().join("data"));
    let server = Server::start_with(ServerOptions {
        data_dir,
        arguments: arguments(0, SHORT_READ_TIMEOUT),
        ..Default::default()
    });
    let client = fill(&server).await;
    let paused = Download::start(&server, "backup -").await;
    // Each backup writes a snapshot, and the server keeps only the last few.
    for _ in 0..4 {
        client.set("/data", "").await.unwrap();
        client.snapshot().await.unwrap();
    }
    let mut ballast = std::fs::File::create(disk.path().join("ballast")).unwrap();
    wait::until("the end of the backup", async || {
        io::copy(&mut io::repeat(0), &mut ballast).unwrap_err();
        // A server notices a full disk when its log needs more space.
        let _ = client.set("/data", text(DATA_BYTES)).await;
        server.log().contains("backup ended")
    })
    .await;
    let message = paused.finish().await.unwrap_err();
    assert!(message.contains("the disk space of its snapshot"), "{message}");
}

#[tokio::test]
async fn download_that_loses_its_connection_in_a_shortage_names_that_cause() {
    let server = start(0, &format!("{SHORT_READ_TIMEOUT} --subscribers-max 1"));
    fill(&server).await;
    let paused = Download::start(&server, "export /data").await;
    let rest = server.rest();
    let _subscriber = rest.events("/v1/watch?path=/other", None).await.unwrap();
    wait::until("an eviction", async || {
        // The server closes the connection of a refused subscriber, so this request gets one of its own.
        assert_eq!(server.rest().get("/v1/watch?path=/other").await.unwrap().status, 429);
        rest.metric(CLOSED_AS_STALLED).await > 0
    })
    .await;
    let message = paused.finish().await.unwrap_err();
    assert!(message.contains("the server may have needed its memory"), "{message}");
}
