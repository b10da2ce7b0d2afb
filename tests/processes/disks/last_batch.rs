//! Damage in the last batch of an idle server is not taken for an unfinished write, and no client waits for the record
//! that ensures this.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use quorate_client::Consistency;
use quorate_storage::{ReadOnlyLog, RealDisk};
use quorate_tests::harness::{Ensemble, Server, ServerOptions, wait};

use super::recovery::{files, quorate, recover_as_advised, status_of, stderr};
use crate::operations::startup::{put, run_failing_server};

/// The part of a segment that these tests fill.
const USED_BYTES: u64 = 64 * 1024;

const PAGE_BYTES: u64 = 4096;

/// The offset of the sequence in the header of a batch.
const SEQUENCE_OFFSET: usize = 32;

const LAST: &str = "/in-the-last-batch";

/// The batch that creates a znode, in the newest segment that has it.
struct Batch {
    segment: PathBuf,
    offset: u64,
    /// Offset of the znode's path in the segment.
    path_offset: u64,
    sequence: u64,
}

impl Batch {
    fn find(data_dir: &Path, path: &str) -> Batch {
        let segments = files(data_dir).into_iter().filter(|file| file.extension().is_some_and(|name| name == "qlog"));
        let find = |segment: PathBuf| {
            let mut bytes = Vec::new();
            File::open(&segment).ok()?.take(USED_BYTES).read_to_end(&mut bytes).unwrap();
            let path_offset = bytes.windows(path.len()).position(|window| window == path.as_bytes())?;
            let offset = bytes[..path_offset].windows(4).rposition(|window| window == b"QBAT")?;
            let sequence = u64::from_le_bytes(*bytes[offset + SEQUENCE_OFFSET..].first_chunk()?);
            Some(Batch { segment, offset: offset as u64, path_offset: path_offset as u64, sequence })
        };
        segments.rev().find_map(find).unwrap_or_else(|| panic!("{path} is not in the log"))
    }

    /// Waits until the server has begun to sync the confirmation of this batch.
    async fn wait_for_confirmation(self, data_dir: &Path) -> Batch {
        let read = || ReadOnlyLog::open(RealDisk::open_read_only(data_dir).unwrap());
        let is_confirmed = async || read().is_ok_and(|log| log.meta().durable_batch >= self.sequence);
        wait::until("the confirmation of the batch", is_confirmed).await;
        self
    }

    fn file(&self) -> File {
        File::options().write(true).open(&self.segment).unwrap()
    }

    fn flip_bit(&self) {
        self.file().write_all_at(&[b'/' ^ 1], self.path_offset).unwrap();
    }

    fn clear_page(&self) {
        self.file().write_all_at(&[0; PAGE_BYTES as usize], self.offset / PAGE_BYTES * PAGE_BYTES).unwrap();
    }

    fn cut_off(&self) {
        self.file().set_len(self.offset).unwrap();
    }
}

#[tokio::test]
async fn member_with_a_damaged_last_batch_does_not_vote_the_write_away() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let [damaged, behind] = ensemble.others(leader)[..] else { panic!("three servers") };
    ensemble.kill(behind);
    ensemble.client(&[leader]).build().create(LAST, "acknowledged").await.unwrap();
    let data_dir = ensemble.server(damaged).data_dir();
    let batch = Batch::find(&data_dir, LAST).wait_for_confirmation(&data_dir).await;
    ensemble.kill(leader);
    ensemble.kill(damaged);
    batch.flip_bit();
    ensemble.restart(damaged);
    ensemble.restart(behind);
    let has_elected_or_refused = async || {
        let ready = ensemble.server(behind).rest().get("/readyz").await.ok()?;
        let cause = format!("server {damaged} may lack data");
        (ready.status.is_success() || String::from_utf8_lossy(&ready.body).contains(&cause)).then_some(())
    };
    wait::until("the outcome of the election", has_elected_or_refused).await;
    ensemble.restart(leader);
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    for id in 1..=3 {
        let found = ensemble.client(&[id]).build().get(LAST).consistency(Consistency::Linearizable).await;
        assert!(found.is_ok(), "an acknowledged write is lost: {found:?}\n{}", ensemble.server(damaged).log());
    }
}

fn start_server() -> Server {
    let arguments = ["--segment-bytes", "1MiB"].map(str::to_owned).to_vec();
    Server::start_with(ServerOptions { arguments, allows_faults: true, ..ServerOptions::default() })
}

#[tokio::test]
async fn single_server_reports_damage_in_its_last_batch() {
    let nothing: fn(&mut Server) = |_| ();
    let restart: fn(&mut Server) = |server| {
        server.kill();
        server.restart();
    };
    let stop: fn(&mut Server) = Server::stop;
    for (after_write, damage) in
        [(nothing, Batch::flip_bit as fn(&Batch)), (restart, Batch::cut_off), (stop, Batch::clear_page)]
    {
        let mut server = start_server();
        let data_dir = server.data_dir();
        put(&server, "/before", "fills a page".repeat(400).leak()).await;
        put(&server, "/between", "fills a page".repeat(400).leak()).await;
        put(&server, LAST, "").await;
        after_write(&mut server);
        let batch = Batch::find(&data_dir, LAST).wait_for_confirmation(&data_dir).await;
        server.kill();
        damage(&batch);

        let dump = quorate(&["log", "dump", data_dir.to_str().unwrap()]);
        let has_earlier_records = String::from_utf8_lossy(&dump.stdout).contains("/before");
        assert!(has_earlier_records && stderr(&dump).contains("was durable"), "{dump:?}");
        let error = stderr(&run_failing_server(&data_dir, &[]));
        assert!(recover_as_advised(&error, &data_dir)["damage"].is_string());
        server.restart();
        assert_eq!((status_of(&server, "/before").await, status_of(&server, LAST).await), (200, 404));
    }
}

#[tokio::test]
async fn write_does_not_wait_for_the_confirmation_of_the_previous_one() {
    const SYNC: Duration = Duration::from_millis(500);
    let server = start_server();
    let data_dir = server.data_dir();
    put(&server, LAST, "").await;
    Batch::find(&data_dir, LAST).wait_for_confirmation(&data_dir).await;
    server.faults().slow_down(SYNC, Duration::ZERO);
    // Two writes and the confirmation between them are three syncs. A busy machine can only slow them down, so less
    // time proves that two overlap. The second write alone would also be quick if it began late.
    let mut attempt = 0;
    let is_quick = async || {
        attempt += 1;
        let path = format!("/attempt-{attempt}");
        let began = Instant::now();
        put(&server, &path, "").await;
        Batch::find(&data_dir, &path).wait_for_confirmation(&data_dir).await;
        put(&server, &format!("{path}-next"), "").await;
        began.elapsed() < 3 * SYNC
    };
    wait::until("a write during the sync of a confirmation", is_quick).await;
}
