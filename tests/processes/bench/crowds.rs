//! 50,000 subscribers on one observer: a change for all of them, and their move to a second observer. Also what one
//! resumption costs.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::future::try_join_all;
use quorate_client::{Builder, Client, WatchKind};
use quorate_tests::harness::{Crowd, Ensemble, EnsembleOptions, EventStreams};
use tokio::time::{interval, sleep};

use super::Plan;
use super::certificate::Certificate;
use super::comparison::median;
use super::load::payload;
use super::table::Table;
use super::threads::main_thread_micros;
use super::tokens::create_issuer;

const SUBSCRIBERS: usize = 50_000;

/// The other event streams share connections, because a process may open only 20,000 files.
const OWN_CONNECTIONS: usize = 17_000;

const OBSERVERS: [u8; 2] = [4, 5];
const CHANGES: usize = 5;

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    super::raise_descriptor_limit();
    measure_resumption(plan, table).await;
    for (name, counts, is_secure) in [
        ("50,000 event streams", [SUBSCRIBERS, 0], false),
        ("50,000 gRPC watches", [0, SUBSCRIBERS], false),
        ("both", [SUBSCRIBERS; 2], false),
        ("50,000 event streams with TLS and tokens", [SUBSCRIBERS, 0], true),
    ] {
        measure_crowd(plan, name, counts, is_secure, table).await;
    }
}

async fn measure_crowd(plan: &Plan, name: &str, [streams, watches]: [usize; 2], is_secure: bool, table: &mut Table) {
    let dir = tempfile::tempdir_in(&plan.dir).unwrap();
    let certificate = is_secure.then(|| Certificate::create_with_init(dir.path()));
    let (auth_file, token) = is_secure.then(|| create_issuer(dir.path())).unzip();
    let mut arguments = vec!["--process-memory-limit", "2GiB"];
    arguments.extend(certificate.iter().flat_map(Certificate::arguments));
    arguments.extend(auth_file.iter().flat_map(|file| ["--auth", file]));
    let arguments = arguments.into_iter().map(str::to_owned).collect();
    let dir = Some(dir.path().to_owned());
    let mut ensemble = Ensemble::start_with(EnsembleOptions { observers: 2, arguments, dir, ..Default::default() });
    let [at_voter, at_observers] = [&[1][..], &OBSERVERS].map(|ids| {
        let client = Client::builder().addresses(ids.iter().map(|id| ensemble.server(*id).address("grpc"))).in_order();
        let client = certificate.iter().fold(client, |client, it| client.tls(it.client_settings()));
        token.iter().fold(client, Builder::token)
    });
    let writer = at_voter.clone().request_timeout(Duration::from_secs(60)).build();
    try_join_all(["/app", "/other"].map(|path| writer.create(path, "").into_future())).await.unwrap();
    at_observers.clone().build().sync().await.unwrap();

    let http = EventStreams {
        addresses: OBSERVERS.map(|id| ensemble.server(id).address("http").to_owned()).into(),
        target: "/v1/watch?path=/app&recursive=true&data=true".to_owned(),
        tls: certificate.map(|it| it.connector),
        token,
        ..EventStreams::default()
    };
    let mut crowd = Crowd::default();
    let watch = at_observers.clone().build().watch("/app").kind(WatchKind::Recursive);
    // In steps, so that none goes to the second observer because the first is busy.
    for first in (0..SUBSCRIBERS).step_by(1_000) {
        let sharing = (first >= OWN_CONNECTIONS).then_some(250);
        crowd.add_streams(streams.min(1_000), EventStreams { sharing, ..http.clone() });
        crowd.add_watches(watches.min(1_000), &watch.clone().with_data());
        crowd.until_started().await;
    }

    // Not sooner, because the founding of an ensemble takes several epochs.
    let epoch = writer.set("/other", "").await.unwrap().zxid >> 32;
    let reads = repeat(at_observers, 200, async |client| drop(client.get("/other").await.unwrap()));
    let mut times = vec![];
    for count in 1..=CHANGES {
        sleep(Duration::from_millis(500)).await;
        let began = Instant::now();
        writer.set("/app", "x".repeat(100)).await.unwrap();
        crowd.until_events(count).await;
        times.push(began.elapsed().as_secs_f64());
    }
    table.add_at_most(
        &format!("{name}: a change reaches all"),
        1.0,
        median(times.clone()),
        "s",
        &format!("{times:.2?}"),
    );
    table.add_at_most(&format!("{name}: longest read meanwhile"), 100.0, reads().0.as_secs_f64() * 1e3, "ms", "");

    let writes = repeat(at_voter, 20, async |client| {
        try_join_all((0..100).map(|_| client.set("/other", payload()).into_future())).await.unwrap();
    });
    sleep(Duration::from_secs(5)).await;
    let first_peak = ensemble.server(OBSERVERS[0]).stats().peak_bytes >> 20;
    let began = Instant::now();
    ensemble.kill(OBSERVERS[0]);
    writer.set("/app", "missed").await.unwrap();
    let tally = crowd.until_events(CHANGES + 1).await;
    let took = began.elapsed().as_secs_f64();
    let note = format!("{:.0} writes/s", 100.0 * writes().1);
    writer.sync().await.unwrap();
    let expected = ((CHANGES + 1) * (streams + watches), epoch);
    assert_eq!((tally.events, writer.newest_zxid() >> 32), expected, "the events and the epoch");
    // They follow from a move that outlasts the history, so they depend on the speed of the machine.
    table.add_at_most(&format!("{name}: resets"), 0.0, tally.resets as f64, "subscribers", "");
    table.add_at_most(&format!("{name}: current at a second observer"), 30.0, took, "s", &note);
    let peak = (ensemble.server(OBSERVERS[1]).stats().peak_bytes >> 20) as f64;
    table.add_at_most(
        &format!("{name}: peak memory there"),
        2048.0,
        peak,
        "MiB",
        &format!("{first_peak} at the first"),
    );
}

/// Makes a call at this rate on another thread, which the crowd does not delay. The result ends the calls, and returns
/// the longest one and the rate that they had.
fn repeat(
    client: Builder,
    rate: u32,
    call: impl AsyncFn(&Client) + Send + 'static,
) -> impl FnOnce() -> (Duration, f64) {
    let wanted = Arc::new(());
    let is_wanted = Arc::downgrade(&wanted);
    let thread = std::thread::spawn(move || {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let client = client.build();
            let mut ticks = interval(Duration::from_secs(1) / rate);
            let started = Instant::now();
            let mut longest = Duration::ZERO;
            let mut count = 0.0;
            while is_wanted.strong_count() > 0 {
                ticks.tick().await;
                let began = Instant::now();
                call(&client).await;
                longest = longest.max(began.elapsed());
                count += 1.0;
            }
            (longest, count / started.elapsed().as_secs_f64())
        })
    });
    move || {
        drop(wanted);
        thread.join().unwrap()
    }
}

/// With an API thread, so that the main thread does only the work of the replica.
async fn measure_resumption(plan: &Plan, table: &mut Table) {
    const RESUMED: usize = 2_000;
    let server = super::start(plan, "resumption", &["--threads", "1"]);
    let client = Client::builder().addresses([server.address("grpc")]).build();
    client.create("/app/config", "").parents().await.unwrap();
    let position = client.newest_zxid();
    let resume = async |items| {
        let before = main_thread_micros(&server);
        for _ in 0..RESUMED {
            let watch = client.watch("/app").kind(WatchKind::Recursive).from(position, None).start();
            watch.take(items).for_each(async |item| drop(item.unwrap())).await;
        }
        (main_thread_micros(&server) - before) / RESUMED as f64
    };
    let behind_none = resume(1).await;
    let create = |number| client.create(format!("/other/{number}"), payload()).parents().into_future();
    try_join_all((0..20_000).map(create)).await.unwrap();
    let quiet = resume(2).await;
    client.set("/app/config", "").await.unwrap();
    let note = format!("{quiet:.0} µs against {behind_none:.0}; {:.0} with one missed change", resume(2).await);
    table.add_at_most("resumption behind 20,000 changes", 3.0, quiet / behind_none, "times that behind none", &note);
}
