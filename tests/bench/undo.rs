//! Beside a million znodes: the time to read a small subtree as it was, and that in which a deleted one comes back.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt as _;
use quorate_client::{Acl, Client, PointInTime};
use quorate_tests::harness::{Server, quorate_command};

use super::comparison::median;
use super::load::payload;
use super::table::{Table, histogram};
use super::{Plan, million};

const DELETED: u32 = 1_500;

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    // No snapshot begins by itself, so that none disturbs the reads.
    let server = super::start(plan, "undo", &["--snapshot-records", "1000000000", "--snapshot-bytes", "100GiB"]);
    let client = client_of(&server);
    let acl: Acl = "ip:127.0.0.1:cdrwa".parse().unwrap();
    let multi = (0..DELETED).fold(client.multi().add(client.create("/app", "")), |multi, number| {
        multi.add(client.create(format!("/app/{number}"), payload()).acl(acl.clone()))
    });
    multi.await.unwrap().into_result().unwrap();
    million::load(&server).await;
    measure_past(plan, &server, table).await;

    let dir = tempfile::tempdir_in(&plan.dir).unwrap();
    let run = |line: &str| {
        let mut command = quorate_command();
        command.args(line.split(' ')).env("QUORATE_SERVER", server.address("grpc")).current_dir(&dir);
        let output = command.output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    };
    run("backup saved");
    let ways = [("the history", "undo /app --yes"), ("a backup of 1 M", "undo /app --backup saved --yes")];
    for (source, line) in ways {
        let mut times = Vec::new();
        for _ in 0..3 {
            run("deleteall /app --yes");
            let began = Instant::now();
            run(line);
            times.push(began.elapsed().as_secs_f64());
            assert_eq!(client.get("/app").await.unwrap().stat.num_children, DELETED);
        }
        table.add_at_most(&format!("1,500 deleted znodes back from {source}"), 10.0, median(times), "s", "");
    }
}

fn client_of(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).build()
}

/// Reads `/app` at the oldest point of a full history. A search, which also works in slices, shows what a slice costs
/// other requests.
async fn measure_past(plan: &Plan, server: &Server, table: &mut Table) {
    let client = client_of(server);
    let oldest = client.history("/app").await.unwrap().since;
    assert!(oldest > client.get("/app").await.unwrap().stat.czxid, "the history is not full");
    let changes = client.sync().await.unwrap().zxid - oldest;
    let read_past = async || {
        let tree = client.stream_tree("/app").with_data().with_acl().at(PointInTime::Zxid(oldest)).await.unwrap();
        assert_eq!(tree.try_collect::<Vec<_>>().await.unwrap().len(), DELETED as usize + 1);
    };
    let search = async || {
        client.search("/million", "missing").await.unwrap().try_collect::<Vec<_>>().await.unwrap();
    };
    let past = beside_gets(server, plan.duration, read_past).await;
    let searches = beside_gets(server, plan.duration, search).await;
    let note = format!("{changes} txns back");
    table.add_at_most("1,500 of 1 M znodes as they were", 1.0, past.median_seconds, "s", &note);
    let note = format!("p99 {:.2} ms, and {:.2} ms during a search", past.get_p99_ms, searches.get_p99_ms);
    table.add_at_most("get p99 meanwhile", 1.0, past.get_p99_ms / searches.get_p99_ms, "x a search", &note);
}

struct Repetitions {
    median_seconds: f64,
    /// The latency of another client's gets.
    get_p99_ms: f64,
}

/// Repeats `work` for at least `duration`, while another client sends one get after the other.
async fn beside_gets(server: &Server, duration: Duration, work: impl AsyncFn()) -> Repetitions {
    let other = client_of(server);
    other.get("/app").await.unwrap();
    let is_done = Cell::new(false);
    let repeat = async {
        let mut times = Vec::new();
        let until = Instant::now() + duration;
        while !is_done.get() {
            let began = Instant::now();
            work().await;
            times.push(began.elapsed().as_secs_f64());
            is_done.set(Instant::now() >= until);
        }
        median(times)
    };
    let gets = async {
        let mut latencies = histogram();
        while !is_done.get() {
            let began = Instant::now();
            other.get("/app").await.unwrap();
            latencies.record(began.elapsed().as_micros().try_into().unwrap()).unwrap();
        }
        latencies.value_at_quantile(0.99) as f64 / 1000.0
    };
    let (median_seconds, get_p99_ms) = tokio::join!(repeat, gets);
    Repetitions { median_seconds, get_p99_ms }
}
