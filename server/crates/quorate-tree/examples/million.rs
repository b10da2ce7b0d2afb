//! Measures the tree with a million znodes of 100 bytes: memory, nanoseconds per operation, snapshot and restore. Times
//! are CPU times. The time of an operation is a median over batches, so that other processes have little influence.
//!
//! `cargo run --release -p quorate-tree --example million [znodes] [directories]`

use std::hint::black_box;
use std::time::Duration;

use bytes::Bytes;
use quorate_tree::{Pending, PrepareRequest, Prepared, SnapshotDecoder, SnapshotEncoder, Tree};
use quorate_types::txn::Route;
use quorate_types::{
    AclEntry, Caller, CreateMode, Epoch, Path, Perms, Precondition, ReadOp, SessionId, SizeQuery, Txn, Update, WriteOp,
    Zxid,
};

const MEBIBYTE: f64 = 1024.0 * 1024.0;

const DATA: Bytes = Bytes::from_static(&[b'x'; 100]);

/// Number of measured operations of each kind, on znodes in random order.
const SAMPLE: usize = 200_000;

/// Txns that are prepared before the first of them is applied.
const PIPELINE: usize = 512;

struct Bench {
    tree: Tree,
    pending: Pending,
    caller: Caller,
    zxid: Zxid,
}

fn main() {
    let mut args = std::env::args().skip(1);
    let mut number = |default| args.next().map_or(default, |arg| arg.parse().expect("both arguments must be numbers"));
    let znodes: usize = number(1_000_000);
    let directories: usize = number(1000);
    let mut bench = Bench {
        tree: Tree::new(7),
        pending: Pending::new(7),
        caller: Caller::anonymous(),
        zxid: Zxid::new(Epoch(1), 0),
    };
    let empty_kib = resident_kib();
    bench.load(znodes, directories);
    println!("resident after load           {:>9.1} MiB", (resident_kib() - empty_kib) as f64 / 1024.0);
    println!("  znodes/index/results/views  {:>9.1?} MiB", estimated_mebibytes(&bench.tree));
    let paths = shuffled_paths(znodes, directories);
    bench.measure_reads(&paths);
    bench.measure_sets(&paths, "set");
    bench.measure_creates_and_deletes(&paths);

    let view = bench.tree.open_view();
    bench.measure_sets(&paths, "set under a view");
    println!("saved for the view            {:>9.1} MiB", bench.tree.view_bytes(view) as f64 / MEBIBYTE);
    bench.tree.close_view(view);

    bench.measure_size();
    let chunks = bench.measure_snapshot();
    measure_restore(&bench.tree, &chunks);
}

impl Bench {
    fn prepare(&mut self, op: WriteOp) -> (Zxid, Txn) {
        self.zxid = self.zxid.next();
        let request = PrepareRequest {
            op: &Update::Write(op),
            caller: &self.caller,
            session: SessionId::NONE,
            request_id: None,
            in_doubt_since_ms: None,
            route: Route::default(),
            zxid: self.zxid,
            wall_ms: 1,
            new_session: SessionId::NONE,
        };
        match self.pending.prepare(&self.tree, &request) {
            Prepared::Txn(txn) => (self.zxid, txn),
            other => panic!("expected a txn, found {other:?}"),
        }
    }

    fn apply(&mut self, (zxid, txn): (Zxid, Txn)) {
        black_box(self.tree.apply(zxid, &txn));
        self.pending.remove_applied(zxid);
    }

    fn load(&mut self, znodes: usize, directories: usize) {
        let started = cpu_time();
        for directory in 0..directories {
            let txn = self.prepare(create(directory_path(directory)));
            self.apply(txn);
        }
        for number in 0..znodes {
            let txn = self.prepare(create(znode_path(number, directories)));
            self.apply(txn);
        }
        let each_ns = ((cpu_time() - started).as_nanos() as u64) / znodes as u64;
        println!("load: prepare and apply       {each_ns:>9} ns");
    }

    fn measure_reads(&mut self, paths: &[Path]) {
        let ops: Vec<_> = paths.iter().map(|path| ReadOp::Get { path: path.clone() }).collect();
        let mut batches = Vec::new();
        for batch in ops.chunks_exact(PIPELINE) {
            let began = cpu_time();
            for op in batch {
                black_box(self.tree.read(op, &self.caller, SessionId::NONE)).expect("the znode exists");
            }
            batches.push(cpu_time() - began);
        }
        report("get", batches);
    }

    fn measure_sets(&mut self, paths: &[Path], name: &str) {
        let ops = paths.iter().map(|path| WriteOp::SetData {
            path: path.clone(),
            data: Some(DATA),
            precondition: Precondition::None,
            create: None,
        });
        self.measure_writes(ops.collect(), name);
    }

    fn measure_creates_and_deletes(&mut self, paths: &[Path]) {
        let new: Vec<_> = paths.iter().map(|path| Path::new(format!("{path}-new")).expect("a valid path")).collect();
        self.measure_writes(new.iter().map(|path| create(path.clone())).collect(), "create");
        let delete = |path| WriteOp::Delete { path, precondition: Precondition::None };
        self.measure_writes(new.into_iter().map(delete).collect(), "delete");
    }

    /// Measures preparing and applying separately, in batches of [`PIPELINE`] txns.
    fn measure_writes(&mut self, ops: Vec<WriteOp>, name: &str) {
        let mut preparing = Vec::new();
        let mut applying = Vec::new();
        for batch in ops.chunks_exact(PIPELINE) {
            let batch = batch.to_vec();
            let began = cpu_time();
            let txns: Vec<_> = batch.into_iter().map(|op| self.prepare(op)).collect();
            preparing.push(cpu_time() - began);
            let began = cpu_time();
            for txn in txns {
                self.apply(txn);
            }
            applying.push(cpu_time() - began);
        }
        report(&format!("{name}: prepare"), preparing);
        report(&format!("{name}: apply"), applying);
    }

    fn measure_size(&mut self) {
        const SLICE_ZNODES: usize = 4_096;
        let query = SizeQuery { path: Path::root(), limit: 20 };
        let began = cpu_time();
        let mut size = self.tree.begin_measurement(&query, &self.caller.clone().into()).expect("the root is open");
        let mut longest = Duration::ZERO;
        let mut is_complete = false;
        while !is_complete {
            let slice = cpu_time();
            is_complete = size.advance(&self.tree, SLICE_ZNODES).is_some();
            longest = longest.max(cpu_time() - slice);
        }
        self.tree.end_measurement(size);
        let ms = (cpu_time() - began).as_millis();
        let longest_us = longest.as_micros();
        println!("size of the tree              {ms:>9} ms, longest slice {longest_us} us");
    }

    fn measure_snapshot(&mut self) -> Vec<Bytes> {
        let began = cpu_time();
        let mut encoder = SnapshotEncoder::new(&mut self.tree);
        let mut chunks = Vec::new();
        let mut longest_us = ((cpu_time() - began).as_nanos() as u64) / 1000;
        loop {
            let slice = cpu_time();
            let Some(chunk) = encoder.next_chunk(&self.tree, 256 * 1024) else { break };
            longest_us = longest_us.max(((cpu_time() - slice).as_nanos() as u64) / 1000);
            chunks.push(chunk);
        }
        encoder.close(&mut self.tree);
        let mib = chunks.iter().map(Bytes::len).sum::<usize>() as f64 / MEBIBYTE;
        let ms = ((cpu_time() - began).as_nanos() as u64) / 1_000_000;
        println!("snapshot                      {ms:>9} ms, {mib:.1} MiB, longest slice {longest_us} us");
        chunks
    }
}

fn measure_restore(tree: &Tree, chunks: &[Bytes]) {
    let before_kib = resident_kib();
    let began = cpu_time();
    let mut decoder = SnapshotDecoder::new(8);
    for chunk in chunks {
        decoder.push(chunk).expect("the encoded snapshot is valid");
    }
    let restored = decoder.finish().expect("the encoded snapshot is valid");
    println!("restore                       {:>9} ms", ((cpu_time() - began).as_nanos() as u64) / 1_000_000);
    println!("resident after restore        {:>9.1} MiB", (resident_kib() - before_kib) as f64 / 1024.0);
    assert_eq!(restored.digest(), tree.digest());
}

/// Prints the median time per operation.
fn report(name: &str, mut batches: Vec<Duration>) {
    batches.sort_unstable();
    let median = batches.get(batches.len() / 2).map_or(0, Duration::as_nanos);
    println!("{name:<30}{:>9} ns", median / PIPELINE as u128);
}

fn create(path: Path) -> WriteOp {
    let acl = vec![AclEntry { perms: Perms::ALL, scheme: "world".into(), id: "anyone".into() }];
    WriteOp::Create { path, data: Some(DATA), acl, mode: CreateMode::Persistent, parents: false }
}

fn directory_path(directory: usize) -> Path {
    Path::new(format!("/dir-{directory:04}")).expect("a valid path")
}

fn znode_path(number: usize, directories: usize) -> Path {
    Path::new(format!("/dir-{:04}/key-{number:08}", number % directories)).expect("a valid path")
}

/// A random sample of the paths, to defeat the caches.
fn shuffled_paths(znodes: usize, directories: usize) -> Vec<Path> {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut next = || {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33) as usize % znodes
    };
    let mut seen = vec![false; znodes];
    let mut paths = Vec::with_capacity(SAMPLE);
    while paths.len() < SAMPLE.min(znodes) {
        let number = next();
        if !std::mem::replace(&mut seen[number], true) {
            paths.push(znode_path(number, directories));
        }
    }
    paths
}

fn estimated_mebibytes(tree: &Tree) -> [f64; 4] {
    let memory = tree.memory();
    [memory.znodes, memory.index, memory.results, memory.views].map(|bytes| bytes as f64 / MEBIBYTE)
}

fn resident_kib() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.split_whitespace().next()?.parse().ok()).unwrap_or(0)
}

fn cpu_time() -> Duration {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
    Duration::new(time.tv_sec as u64, time.tv_nsec as u32)
}
