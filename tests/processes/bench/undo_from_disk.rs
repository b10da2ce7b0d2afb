//! Beside a million znodes: a deletion is found and undone from a GiB of log, while another client is measured.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorate_client::Client;
use quorate_tests::harness::{Server, quorate_command};

use super::channel::{run_operations, set};
use super::comparison::median;
use super::load::{distant_deadline, payload};
use super::table::{Table, histogram};
use super::{Plan, million};

const DELETED: u32 = 1_500;

/// With 100 bytes each, they take about a GiB of the log.
const HEARTBEATS: u64 = 4_400_000;

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let server = super::start(plan, "undo-from-disk", &[]);
    let client = Client::builder().addresses([server.address("grpc")]).build();
    let tops = client.multi().add(client.create("/app", "")).add(client.create("/beat", ""));
    let multi = (0..DELETED).fold(tops, |multi, number| multi.add(client.create(format!("/app/{number}"), payload())));
    multi.await.unwrap().into_result().unwrap();
    million::load(&server).await;
    let run = |line: &str| {
        let began = Instant::now();
        let output = quorate_command().args(line.split(' ')).env("QUORATE_SERVER", server.address("grpc")).output();
        assert!(output.as_ref().unwrap().status.success(), "{line}: {output:?}");
        began.elapsed().as_secs_f64()
    };
    run("deleteall /app --yes");
    let mistake = client.sync().await.unwrap().zxid;
    let beat = |id| (id < HEARTBEATS / 4).then(|| set("/beat".to_owned(), payload()));
    join_all((0..4).map(async |_| run_operations(server.grpc().await, 256, distant_deadline(), beat).await)).await;
    // After that of a backup, no snapshot is being written.
    run(&format!("backup {}", plan.dir.join("backup").display()));

    let note = format!("{:.2} GiB of log", log_bytes(&server) as f64 / f64::from(1 << 30));
    let history = "history -R /app --since 1d";
    let undo = format!("undo /app --only {mistake:#x} --dry-run");
    let resident_bytes = server.stats().resident_bytes;
    let peak_bytes = AtomicU64::new(resident_bytes);
    let sample_memory = || {
        peak_bytes.fetch_max(server.stats().resident_bytes, Ordering::Relaxed);
        thread::sleep(Duration::from_millis(20));
    };
    let seconds = beside(sample_memory, || [run(history), run(&undo)]);
    table.add_at_most("the author of a deletion, from the log", 30.0, seconds[0], "s", &note);
    table.add_at_most("the plan of its undo, from the log", 30.0, seconds[1], "s", &note);
    let growth_mib = (peak_bytes.into_inner() - resident_bytes) as f64 / f64::from(1 << 20);
    table.add_at_most("further memory of the server meanwhile", 128.0, growth_mib, "MiB", "");

    for (name, writes) in [("get", false), ("set", true)] {
        let mut ratios = Vec::new();
        let mut calm_ms = Vec::new();
        for _ in 0..plan.rounds {
            let calm = p99_ms(&server, writes, plan.duration);
            ratios.push(beside(|| _ = run(history), || p99_ms(&server, writes, plan.duration)) / calm);
            calm_ms.push(calm);
        }
        let note = format!("{:.2} ms without", median(calm_ms));
        table.add_at_most(&format!("{name} p99 beside a loop of such reads"), 2.0, median(ratios), "x", &note);
    }
}

fn log_bytes(server: &Server) -> u64 {
    let entries = |dir| std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let segments =
        entries(server.data_dir()).flat_map(entries).filter(|file| file.extension().is_some_and(|it| it == "qlog"));
    segments.filter_map(|file| Some(file.metadata().ok()?.len())).sum()
}

/// Runs `work`, and repeats `background` on another thread meanwhile.
fn beside<T>(background: impl Fn() + Sync, work: impl FnOnce() -> T) -> T {
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                background();
            }
        });
        let result = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
        is_done.store(true, Ordering::Relaxed);
        result.unwrap()
    })
}

/// The latency of a client that sends one request after the other.
fn p99_ms(server: &Server, writes: bool, duration: Duration) -> f64 {
    let address = server.address("grpc");
    let measure = async || {
        let client = Client::builder().addresses([address]).build();
        client.get("/beat").await.unwrap();
        let until = Instant::now() + duration;
        let mut latencies = histogram();
        while Instant::now() < until {
            let began = Instant::now();
            if writes {
                client.set("/beat", payload()).await.unwrap();
            } else {
                client.get("/beat").await.unwrap();
            }
            latencies.record(began.elapsed().as_micros().try_into().unwrap()).unwrap();
        }
        latencies.value_at_quantile(0.99) as f64 / 1000.0
    };
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    thread::scope(|scope| scope.spawn(|| runtime().block_on(measure())).join().unwrap())
}
