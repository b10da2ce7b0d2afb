//! Random faults while concurrent clients use an ensemble in the typical ways, as in Jepsen tests. The recorded history
//! is checked by two independent checkers: `replay` and `black_box`.
//!
//! | module | content |
//! | --- | --- |
//! | `nemesis` | fault injection |
//! | `membership` | membership changes and leadership transfers |
//! | `workloads` | what the clients do: they use registers, counters, lists, a queue and a lock |
//! | `recording_client` | a client that records its requests |
//! | `other_apis` | clients over HTTP and ZooKeeper's protocol, and event streams |
//! | `journal` | the recorded requests |
//! | `rolling` | rolling restarts and replacements |
//! | `updates` | rolling updates from the previous release |
//! | `watchers` | watches of all changes |
//! | `replay` | the checker that repeats the history on a model, in the order of zxids |
//! | `deletes` | the matching of deletes to txns, for `replay` |
//! | `black_box` | the checker that uses requests, answers and times, but no zxids |
//!
//! `QUORATE_STORM_SECONDS` is the duration of each storm. The default is short enough for every commit.
//! `QUORATE_TEST_SEED` is the seed of the random choices. A run with the same seed is similar but not identical, since
//! the timing of processes varies.

mod black_box;
mod deletes;
mod journal;
mod membership;
mod nemesis;
mod other_apis;
mod recording_client;
mod replay;
mod rolling;
mod updates;
mod watchers;
mod workloads;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use futures_util::TryStreamExt as _;
use quorate_client::{Client, Consistency, CreateMode, TreeNode};
use quorate_simulation::model::Model;
use quorate_simulation::report;
use quorate_tests::harness::{Ensemble, EnsembleOptions, WAIT_MAX, strict, wait};
use quorate_types::{Precondition, ReadOp, Update};
use tokio::runtime::Handle;
use tokio::sync::watch;

use self::journal::{Answer, Entry, Journal};
use self::nemesis::{Counts, Nemesis};
use self::other_apis::OtherApis;
use self::recording_client::RecordingClient;
use self::watchers::WatchedChanges;
use self::workloads::{GUARDED, LOCK, MEMBERS, QUEUE, SEQUENCE, Shared, Workload};
use super::client;
use crate::random::Random;

/// Default duration of the faults.
const DEFAULT_SECONDS: u64 = 30;

/// Request timeout of clients. Short, so that the results of some requests stay unknown.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

const WATCHERS: u8 = 3;

/// The znode that the last write creates.
const FINISHED: &str = "/finished";

/// Frequent snapshots and a short log, so that some servers have to copy a snapshot from other servers. The watch
/// history is longer than by default, so that watches can resume after long faults.
const ARGUMENTS: [&str; 6] = ["--segment-bytes", "1MiB", "--snapshot-records", "2000", "--history-bytes", "64MiB"];

/// The options of a run, in which clients use an ensemble while servers fail or change.
struct Storm {
    name: &'static str,
    voters: u8,
    observers: u8,
    /// Number of servers that can join later.
    spares: u8,
    /// Request timeout of clients.
    request_timeout: Duration,
    /// Whether the run has pauses or partitions, which the servers have to notice soon.
    is_impatient: bool,
    /// The program of the servers at the start; the one under test unless set.
    program: Option<PathBuf>,
    /// Further environment variables of the servers.
    environment: Vec<(String, String)>,
}

/// The recorded history of a run.
struct RunHistory {
    ensemble: Ensemble,
    /// The state before the run.
    base: Model,
    entries: Vec<Entry>,
    watched: Vec<WatchedChanges>,
    other_apis: OtherApis,
    /// A time after the last request, by the journal's logical clock.
    end: u64,
    shared: Shared,
}

/// Statistics of the clients.
struct ClientStats {
    txns: u64,
    /// See [`Entry::has_failed`].
    failed: Vec<Entry>,
    /// The longest time without an acknowledged write of any client.
    longest_gap: Duration,
    /// The duration of the slowest acknowledged write.
    slowest_write: Duration,
}

#[tokio::test]
async fn strict_three_servers_stay_consistent_during_random_faults() {
    Storm::three_voters().run_random_faults(1).await;
}

#[tokio::test]
async fn strict_seven_servers_stay_consistent_during_two_faults_at_once() {
    let name = "storm, 5 voters and 2 observers";
    Storm { name, voters: 5, observers: 2, ..Storm::three_voters() }.run_random_faults(2).await;
}

impl Storm {
    fn three_voters() -> Storm {
        Storm {
            name: "storm, 3 voters",
            voters: 3,
            observers: 0,
            spares: 2,
            request_timeout: REQUEST_TIMEOUT,
            is_impatient: true,
            program: None,
            environment: Vec::new(),
        }
    }

    /// A run in which no request may fail.
    fn maintenance(name: &'static str) -> Storm {
        Storm { name, spares: 0, request_timeout: WAIT_MAX, is_impatient: false, ..Storm::three_voters() }
    }

    /// Runs with at most `faults_max` faults at the same time.
    async fn run_random_faults(self, faults_max: usize) {
        let duration = storm_duration();
        let runtime = Handle::current();
        let injecting = async move |ensemble: Ensemble, random: Random| {
            let nemesis = Nemesis::new(ensemble, random, faults_max);
            tokio::task::spawn_blocking(move || nemesis.run(duration, &runtime)).await.unwrap()
        };
        let stats = self.run(&format!("{} s of faults", duration.as_secs()), injecting).await;
        assert!(stats.txns > 0, "an empty history shows nothing");
        strict::at_least("txns in a storm", stats.txns, 5 * duration.as_secs());
    }

    /// Runs `scenario` while clients use the ensemble, and checks their history. All servers must work again at the end
    /// of the scenario.
    async fn run(self, what: &str, scenario: impl AsyncFnOnce(Ensemble, Random) -> (Ensemble, Counts)) -> ClientStats {
        let Storm { name, voters, observers, spares, request_timeout, is_impatient, program, environment } = self;
        let mut random = Random::new(name);
        let arguments = ARGUMENTS.map(str::to_owned).to_vec();
        let options = EnsembleOptions {
            voters,
            observers,
            spares,
            arguments,
            environment,
            allows_faults: true,
            is_impatient,
            program,
            ..Default::default()
        };
        let ensemble = Ensemble::start_with(options);
        ensemble.leader().await;
        let founders: Vec<u8> = ensemble.ids().collect();
        ensemble.wait_until_serving(&founders).await;
        let all_servers = ensemble.ids_with_spares();
        let client_from = |first: usize| {
            let in_order = all_servers.iter().cycle().skip(first).take(all_servers.len());
            let servers: Vec<u8> = in_order.copied().collect();
            ensemble.client(&servers).request_timeout(request_timeout).build()
        };

        let (base, after) = prepare(&client(&ensemble, &founders)).await;
        let (last_zxid_sender, last_zxid) = watch::channel(None);
        let watching: Vec<_> = (0..WATCHERS)
            .map(|watcher| {
                let numbers = 0..all_servers.len();
                let clients: Vec<Client> = numbers.map(|number| client_from(number + usize::from(watcher))).collect();
                tokio::spawn(watchers::follow(clients, after, last_zxid.clone()))
            })
            .collect();
        let journal = Journal::default();
        let shared = Shared::new(Instant::now());
        let other_apis = OtherApis::start(&ensemble, after);
        let recording = |number| RecordingClient::new(client_from(number), number, journal.clone());
        let mut clients: Vec<_> = Workload::ALL.into_iter().zip((0..).map(recording)).collect();
        for plain in other_apis.clients(&ensemble) {
            clients.push((Workload::Register, recording(clients.len()).through(plain)));
        }
        let client_count = clients.len();
        let workloads: Vec<_> = clients
            .into_iter()
            .map(|(workload, client)| {
                tokio::spawn(workload.run(client, Random::from_seed(random.next()), shared.clone()))
            })
            .collect();

        let (ensemble, counts) = scenario(ensemble, Random::from_seed(random.next())).await;
        report::note(&format!("{name}: {what}: {}", format_counts(&counts)));
        shared.stop.store(true, Ordering::SeqCst);
        for client in workloads {
            client.await.unwrap();
        }
        // Without faults, all servers must serve again soon.
        let faults_ended = Instant::now();
        let remaining: Vec<u8> = ensemble.ids().collect();
        ensemble.wait_until_serving(&remaining).await;
        let recovered = faults_ended.elapsed();
        let last_client = RecordingClient::new(client(&ensemble, &remaining), client_count, journal.clone());
        let end_zxid = finish(last_client).await;
        ensemble.wait_until_converged().await;
        let end = journal.now();
        last_zxid_sender.send_replace(Some(end_zxid));
        let mut watched = Vec::new();
        for watcher in watching {
            watched.push(wait::on("a watcher", watcher).await.unwrap());
        }
        let entries = journal.take();
        let stats = ClientStats::new(&entries);
        report::note(&format!(
            "{name}: {}; longest gap between writes {} ms, slowest write {} ms; all servers served after {} ms",
            count_outcomes(&entries),
            stats.longest_gap.as_millis(),
            stats.slowest_write.as_millis(),
            recovered.as_millis()
        ));
        let txns = RunHistory { ensemble, base, entries, watched, other_apis, end, shared }.check(name).await;
        ClientStats { txns, ..stats }
    }
}

impl ClientStats {
    fn new(entries: &[Entry]) -> ClientStats {
        let is_done = |entry: &&Entry| entry.is_write() && matches!(entry.answer, Answer::Done { .. });
        let mut acknowledged: Vec<Instant> = entries.iter().filter(is_done).map(|entry| entry.ended).collect();
        acknowledged.sort();
        let gaps = acknowledged.windows(2).map(|pair| pair[1] - pair[0]);
        ClientStats {
            txns: 0,
            failed: entries.iter().filter(|entry| entry.has_failed).cloned().collect(),
            longest_gap: gaps.max().unwrap_or_default(),
            slowest_write: entries
                .iter()
                .filter(is_done)
                .map(|entry| entry.ended - entry.began)
                .max()
                .unwrap_or_default(),
        }
    }
}

impl RunHistory {
    /// Runs all checkers. Returns the number of txns.
    async fn check(self, name: &str) -> u64 {
        let RunHistory { ensemble, base, entries, watched, other_apis, end, shared } = self;
        let moved: u32 = watched.iter().map(|watcher| watcher.moved).sum();
        let began = Instant::now();
        let txns = watchers::merge(watched);
        other_apis.check_events(&txns).await;
        let (model, replayed) = replay::replay(base, &entries, &txns);
        check_final_states(&ensemble, &model).await;
        let ordered = replay::check_order(&entries);
        let checked = black_box::check_znodes(&entries, end);
        let increments = black_box::check_counters(&entries);
        let (lists, jobs) = black_box::check_lists(&entries);
        let locks = black_box::check_fencing(&entries);
        let refused_changes = shared.refused_changes.load(Ordering::SeqCst);
        report::note(&format!(
            "{name}: replayed {} txns ({} of writes in doubt, {} of closed sessions), {} reads; {ordered} results in \
             real-time order; {WATCHERS} watches agree, after {moved} moves to a server with a longer history",
            replayed.txns, replayed.recovered, replayed.sessions_ended, replayed.reads
        ));
        report::note(&format!(
            "{name}: checked without zxids {} operations on {} registers ({} without an answer, {} steps), \
             {increments} increments, {lists} lists, {jobs} jobs, {locks} locks ({refused_changes} late changes \
             refused); took {} ms; 0 anomalies",
            checked.operations,
            checked.paths,
            checked.lost,
            checked.steps,
            began.elapsed().as_millis()
        ));
        replayed.txns
    }
}

fn storm_duration() -> Duration {
    let seconds = std::env::var("QUORATE_STORM_SECONDS");
    let seconds = seconds.map_or(DEFAULT_SECONDS, |text| text.parse().expect("QUORATE_STORM_SECONDS is a number"));
    Duration::from_secs(seconds)
}

/// Creates the znodes that the workloads need. Returns a model with the same state, and the last zxid.
async fn prepare(client: &Client) -> (Model, u64) {
    let mut model = Model::new();
    let mut write = |op: Update, zxid: u64, wall_ms: i64| {
        let request = quorate_simulation::model::UpdateRequest {
            op,
            caller: quorate_types::Caller::server(),
            session: quorate_types::SessionId::NONE,
            request_id: None,
            zxid: quorate_types::Zxid(zxid),
            wall_ms,
            new_session: quorate_types::SessionId::NONE,
        };
        assert!(model.write(&request).response.is_ok());
    };
    // A new ensemble soon writes its configuration, and again with its version once all servers have connected.
    let config = wait::until("the configuration", async || {
        let found = client.get(quorate_tree::CONFIG).await.unwrap();
        let has_version = found.data.as_ref().is_some_and(|text| !text.ends_with(b"version=0"));
        (found.stat.data_length > 0 && has_version).then_some(found)
    })
    .await;
    let text = config.data.unwrap_or_default();
    let op = Update::Write(recording_client::set_data(quorate_tree::CONFIG, text, Precondition::None));
    write(op, config.stat.mzxid, config.stat.mtime_ms);
    let mut last = 0;
    for path in [MEMBERS, SEQUENCE, QUEUE, GUARDED] {
        let created = client.create(path, "").mode(CreateMode::Persistent).await.unwrap();
        last = created.zxid;
        write(Update::Write(recording_client::create(path, bytes::Bytes::new())), last, created.stat.ctime_ms);
    }
    (model, last)
}

/// Takes the remaining jobs, and makes a last write. Returns the zxid of this write.
async fn finish(mut client: RecordingClient) -> u64 {
    while workloads::consume(&mut client).await {}
    // The last holder releases the lock, or the holder's session expires soon.
    let is_free =
        async || client.inner.exists(LOCK).consistency(Consistency::Linearizable).await.unwrap().stat.is_none();
    wait::until("the release of the lock", is_free).await;
    let data = client.unique_data();
    match client.write(recording_client::create(FINISHED, data)).await {
        Answer::Done { zxid, .. } => zxid.0,
        other => panic!("a write without faults has failed: {other:?}"),
    }
}

/// Checks that every server has the znodes of the model.
async fn check_final_states(ensemble: &Ensemble, model: &Model) {
    for id in ensemble.ids() {
        let tree = ensemble.client(&[id]).build().stream_tree("/").with_data().await.unwrap();
        let found: Vec<TreeNode> = tree.try_collect().await.unwrap();
        assert_eq!(found.len(), model.znodes().len(), "server {id} has more or fewer znodes than the model");
        for TreeNode { path, data, stat, .. } in found {
            let op = ReadOp::Get { path: recording_client::path(&path) };
            let expected = model.read(&op, &quorate_types::Caller::anonymous(), quorate_types::SessionId::NONE);
            let found = quorate_types::Reply::Data { data, stat: recording_client::stat(stat) };
            assert_eq!(Ok(found), expected, "{path} on server {id}");
        }
    }
}

fn count_outcomes(entries: &[Entry]) -> String {
    let mut counts: BTreeMap<String, u32> = BTreeMap::new();
    for entry in entries {
        let outcome = match &entry.answer {
            Answer::Done { .. } => "done".to_owned(),
            Answer::Refused { reason, .. } => reason.to_string(),
            Answer::Unknown => "in doubt".to_owned(),
        };
        *counts.entry(outcome).or_default() += 1;
    }
    format!("{} operations: {}", entries.len(), format_counts(&counts))
}

fn format_counts(counts: &BTreeMap<impl std::fmt::Display, u32>) -> String {
    counts.iter().map(|(what, count)| format!("{count} {what}")).collect::<Vec<_>>().join(", ")
}

impl Shared {
    fn new(began: Instant) -> Shared {
        Shared { stop: Arc::default(), began, resource: Arc::default(), refused_changes: Arc::default() }
    }
}

#[cfg(test)]
mod tests;
