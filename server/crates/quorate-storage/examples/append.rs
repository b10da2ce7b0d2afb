//! Measures how fast the log is on the disk of this machine:
//! `cargo run --release -p quorate-storage --example append -- <directory>`.
//!
//! Prints the latency of a sync of growing, reserved and zeroed files, the latency and the processor time of appends to
//! a log for several batch sizes, and how long a start with a million records takes.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use quorate_storage::{Log, Options, RealDisk, Salt, Space, Storage};
use quorate_types::{ClusterId, Epoch, Frame, FrameKind, LogHints, LogPosition, ServerId, Zxid};
use rustix::fs::{FallocateFlags, fallocate};

type Failure = Box<dyn std::error::Error>;

const SYNCS: usize = 2_000;
const FILE_BYTES: u64 = 16 * 1024 * 1024;
const RECORD_BYTES: usize = 250;
const RECORDS: usize = 1_000_000;

fn main() -> Result<(), Failure> {
    let directory = std::env::args_os().nth(1).map(PathBuf::from).ok_or("the argument <directory> is missing")?;
    std::fs::create_dir_all(&directory)?;
    measure_syncs(&directory)?;
    measure_appends(&directory)?;
    measure_start(&directory)
}

/// The state of a file before it is written to.
#[derive(Clone, Copy, Debug)]
enum Preparation {
    Growing,
    Reserved,
    Zeroed,
}

fn measure_syncs(directory: &Path) -> io::Result<()> {
    println!("write of one record and fdatasync, {SYNCS} times, in µs:");
    for step_bytes in [RECORD_BYTES as u64, 4096] {
        for preparation in [Preparation::Growing, Preparation::Reserved, Preparation::Zeroed] {
            let path = directory.join("sync.tmp");
            let file = OpenOptions::new().create(true).truncate(true).write(true).open(&path)?;
            prepare(&file, preparation)?;
            let mut latencies = Vec::with_capacity(SYNCS);
            for number in 0..SYNCS as u64 {
                let begin = Instant::now();
                file.write_all_at(&[1; RECORD_BYTES], number * step_bytes)?;
                file.sync_data()?;
                latencies.push(begin.elapsed());
            }
            print_latencies(&format!("{preparation:?} file, one record every {step_bytes} bytes"), latencies);
            std::fs::remove_file(path)?;
        }
    }
    Ok(())
}

fn prepare(file: &File, preparation: Preparation) -> io::Result<()> {
    match preparation {
        Preparation::Growing => {}
        Preparation::Reserved => fallocate(file, FallocateFlags::empty(), 0, FILE_BYTES)?,
        Preparation::Zeroed => {
            fallocate(file, FallocateFlags::empty(), 0, FILE_BYTES)?;
            file.write_all_at(&vec![0; FILE_BYTES as usize], 0)?;
        }
    }
    file.sync_all()
}

fn measure_appends(directory: &Path) -> Result<(), Failure> {
    let root = directory.join("append.tmp");
    let mut storage = create_storage(&root)?;
    let mut last = LogPosition::default();
    let mut steps = Vec::new();
    loop {
        let begin = Instant::now();
        let space = storage.log.prepare_spare()?;
        steps.push(begin.elapsed());
        if space != Space::Unfinished {
            break;
        }
    }
    println!("steps of preparing the log, in µs:");
    print_latencies(&format!("{} steps", steps.len()), steps);
    println!("append to a prepared log, in µs:");
    for count in [1, 10, 100, 1000] {
        let batches: Vec<Vec<Frame>> = (0..200).map(|_| frames(&mut last, count)).collect();
        let mut latencies = Vec::new();
        let cpu_start = processor_time();
        for batch in &batches {
            let begin = Instant::now();
            storage.log.append(batch, &LogHints::default())?;
            latencies.push(begin.elapsed());
        }
        let cpu_us = (processor_time() - cpu_start).as_secs_f64() * 1e6 / batches.len() as f64;
        print_latencies(&format!("{count} records; {cpu_us:.1} µs of processor time"), latencies);
    }
    drop(storage);
    std::fs::remove_dir_all(root)?;
    Ok(())
}

fn measure_start(directory: &Path) -> Result<(), Failure> {
    let root = directory.join("start.tmp");
    let mut storage = create_storage(&root)?;
    let mut last = LogPosition::default();
    for _ in 0..RECORDS / 1000 {
        storage.log.append(&frames(&mut last, 1000), &LogHints::default())?;
    }
    drop(storage);
    let begin = Instant::now();
    let (storage, recovered) = Storage::open(RealDisk::open(&root)?, &Options::default())?;
    println!("start with {RECORDS} records up to {}: {} ms", recovered.last.zxid, begin.elapsed().as_millis());
    let begin = Instant::now();
    let records = read_all(&storage.log)?;
    println!("reading {records} records again: {} ms", begin.elapsed().as_millis());
    drop(storage);
    std::fs::remove_dir_all(root)?;
    Ok(())
}

fn read_all(log: &Log<RealDisk>) -> Result<usize, Failure> {
    let mut after = log.start().zxid;
    let mut records = 0;
    loop {
        let frames = log.read(after, 1024 * 1024)?;
        let Some(last) = frames.last() else { return Ok(records) };
        after = last.zxid();
        records += frames.len();
    }
}

fn create_storage(root: &Path) -> Result<Storage<RealDisk>, Failure> {
    let disk = RealDisk::open(root)?;
    Storage::initialize(disk.clone(), ClusterId(1), ServerId(1), quorate_storage::Completeness::Complete, Salt(1))?;
    Ok(Storage::open(disk, &Options::default())?.0)
}

/// Creates records that continue the history after `last`, and advances `last`.
fn frames(last: &mut LogPosition, count: usize) -> Vec<Frame> {
    let next = |_| {
        let is_first = last.zxid == Zxid::ZERO;
        let (kind, zxid) =
            if is_first { (FrameKind::Marker, Zxid::new(Epoch(1), 0)) } else { (FrameKind::Txn, last.zxid.next()) };
        let frame = Frame::encode(kind, zxid, last.chain, &[7; RECORD_BYTES - quorate_types::frame::HEADER_BYTES]);
        *last = LogPosition { zxid, chain: frame.chain() };
        frame
    };
    (0..count).map(next).collect()
}

fn processor_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}

fn print_latencies(what: &str, mut latencies: Vec<Duration>) {
    latencies.sort_unstable();
    let percentile = |percent: usize| latencies[(latencies.len() - 1) * percent / 100].as_micros();
    let [p50, p90, p99, max] = [50, 90, 99, 100].map(percentile);
    println!("  p50 {p50:>5}  p90 {p90:>5}  p99 {p99:>5}  max {max:>5}  {what}");
}
