//! One client, one operation at a time: write latency compared with the latency of the disk.
//!
//! The cores and the disk of an idle machine save power, which makes them slower. So two low-priority loops keep two
//! cores busy. The server and the disk are measured alternately, A B A B, so that changes of the disk's speed affect
//! both results. The disk may save power nevertheless while it is measured alone: then the ratio is far below 1.

use std::fs::File;
use std::io::{Seek, SeekFrom, Write};
use std::path::Path;
use std::process::{Child, Command};
use std::time::{Duration, Instant};

use quorate_tests::harness::Server;

use super::Plan;
use super::channel::{run_operations, set, upsert};
use super::load::{distant_deadline, payload};
use super::table::{Table, histogram};

/// Number of rounds. Each round measures the disk, then the server.
const ROUNDS: u32 = 6;

/// Processes that keep two cores busy. Killed when dropped.
pub(crate) struct BusyLoops(Vec<Child>);

impl BusyLoops {
    pub(crate) fn start() -> BusyLoops {
        let busy_loop = || Command::new("nice").args(["-n", "19", "sh", "-c", "while :; do :; done"]).spawn().unwrap();
        BusyLoops((0..2).map(|_| busy_loop()).collect())
    }
}

impl Drop for BusyLoops {
    fn drop(&mut self) {
        for child in &mut self.0 {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// Writes and syncs 4 KiB again and again for `period`, in a preallocated file in `dir`. Returns the median duration in
/// µs.
pub(crate) fn measure_fdatasync(dir: &Path, period: Duration) -> u64 {
    const FILE_BYTES: u64 = 16 << 20;
    let path = dir.join("fdatasync");
    let mut file = File::create(&path).unwrap();
    file.write_all(&vec![1; FILE_BYTES as usize]).unwrap();
    file.sync_all().unwrap();
    let block = vec![2; 4096];
    let mut latencies = histogram();
    let start = Instant::now();
    let mut offset = 0;
    while start.elapsed() < period {
        let write_start = Instant::now();
        file.seek(SeekFrom::Start(offset)).unwrap();
        file.write_all(&block).unwrap();
        file.sync_data().unwrap();
        latencies.saturating_record(write_start.elapsed().as_micros() as u64);
        offset = (offset + 4096) % FILE_BYTES;
    }
    drop(file);
    std::fs::remove_file(path).unwrap();
    latencies.value_at_quantile(0.5)
}

/// Creates the znode for [`time_sets`].
pub(crate) async fn create_znode(server: &Server) {
    let create = |id| (id == 0).then(|| upsert("/a".into(), payload()));
    run_operations(server.grpc().await, 1, distant_deadline(), create).await;
}

/// Sets a znode again and again for `period`, one operation at a time. Returns the median latency in µs.
pub(crate) async fn time_sets(server: &Server, period: Duration) -> u64 {
    let until = Instant::now() + period;
    let data = payload();
    let sets = run_operations(server.grpc().await, 1, until, |_| Some(set("/a".into(), data.clone()))).await;
    sets.latencies.value_at_quantile(0.5)
}

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let server = super::start(plan, "latency", &[]);
    let (ratio, note) = compare_latency_with_disk(&server, plan).await;
    table.add_at_most("write latency, 1 x 1", 1.6, ratio, "x fdatasync", &note);
}

/// Returns the median latency of a set as a multiple of one `fdatasync`, and both values as text.
pub(crate) async fn compare_latency_with_disk(server: &Server, plan: &Plan) -> (f64, String) {
    let _busy_loops = BusyLoops::start();
    create_znode(server).await;
    let mut sets = Vec::new();
    let mut syncs = Vec::new();
    for _ in 0..ROUNDS {
        syncs.push(measure_fdatasync(&plan.dir, plan.duration / ROUNDS));
        sets.push(time_sets(server, plan.duration / ROUNDS).await);
    }
    sets.sort_unstable();
    syncs.sort_unstable();
    let set = sets[sets.len() / 2];
    let sync = syncs[syncs.len() / 2];
    (set as f64 / sync as f64, format!("set p50 {set} µs, fdatasync p50 {sync} µs"))
}
