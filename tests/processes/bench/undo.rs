//! Beside a million znodes: the time to read a small subtree as it was, and that in which a deleted one comes back.

use std::thread;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt as _;
use quorate_client::ops::StreamTree;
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

/// Reads `/app` at the oldest point of a full history. The same tree of the present shows how much of the delay of
/// other requests is due to the rollback.
async fn measure_past(plan: &Plan, server: &Server, table: &mut Table) {
    let client = client_of(server);
    let oldest = client.history("/app").await.unwrap().since;
    assert!(oldest > client.get("/app").await.unwrap().stat.czxid, "the history is not full");
    let changes = client.sync().await.unwrap().zxid - oldest;
    let tree = client.stream_tree("/app").with_data().with_acl();
    let past = beside_gets(server, plan.duration, &tree.clone().at(PointInTime::Zxid(oldest))).await;
    let present = beside_gets(server, plan.duration, &tree).await;
    let note = format!("{changes} txns back");
    table.add_at_most("1,500 of 1 M znodes as they were", 1.0, past.median_seconds, "s", &note);
    let note = format!("{:.2} ms beside the present tree", present.get_p99_ms);
    table.add_without_target("get p99 meanwhile", &format!("{:.2} ms", past.get_p99_ms), &note);
}

struct Repetitions {
    median_seconds: f64,
    /// The latency of another client's gets.
    get_p99_ms: f64,
}

/// Reads the tree repeatedly for at least `duration`, while another client sends one get after the other.
async fn beside_gets(server: &Server, duration: Duration, tree: &StreamTree) -> Repetitions {
    let until = Instant::now() + duration;
    let address = server.address("grpc").to_owned();
    // In this thread, the gets would also wait while the trees are decoded.
    let gets = thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(get_p99_ms(&address, until))
    });
    let mut times = Vec::new();
    while Instant::now() < until {
        let began = Instant::now();
        let znodes: Vec<_> = tree.clone().await.unwrap().try_collect().await.unwrap();
        assert_eq!(znodes.len(), DELETED as usize + 1);
        times.push(began.elapsed().as_secs_f64());
    }
    Repetitions { median_seconds: median(times), get_p99_ms: gets.join().unwrap() }
}

async fn get_p99_ms(address: &str, until: Instant) -> f64 {
    let client = Client::builder().addresses([address]).build();
    client.get("/app").await.unwrap();
    let mut latencies = histogram();
    while Instant::now() < until {
        let began = Instant::now();
        client.get("/app").await.unwrap();
        latencies.record(began.elapsed().as_micros().try_into().unwrap()).unwrap();
    }
    latencies.value_at_quantile(0.99) as f64 / 1000.0
}
