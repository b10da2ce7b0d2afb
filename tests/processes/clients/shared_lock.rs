//! Contenders through curl, `LockService`, all libraries and Curator share one lock, while leaders are killed and servers
//! are cut off.
//!
//! In its turn, each one reads a counter, waits, and writes the next value if its znode still exists. So two holders at a
//! time would write the same value.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use quorate_client::Client;
use quorate_client::recipes::Lock;
use quorate_proto::v1;
use quorate_simulation::report;
use quorate_tests::harness::zookeeper::Installation;
use quorate_tests::harness::{Ensemble, EnsembleOptions, WAIT_MAX};
use serde_json::{Value, json};
use tokio::sync::mpsc::{self, UnboundedSender};
use tokio::time::sleep;

use super::program::Program;
use super::reports::{Line, Reports};
use super::{HOLD_TIME, PROGRAMS, read_counter};
use crate::apis::locks::{Caller, LOCK, attempt};

/// Each fault lasts until every contender has had two more turns.
const FAULTS: usize = 4;
const TURNS: usize = 2 * (FAULTS + 2);

const RETRY_PAUSE: Duration = Duration::from_millis(50);

#[tokio::test]
async fn clients_of_all_languages_share_a_lock_with_curl_and_curator() {
    let installation = Installation::prepare(Path::new(env!("CARGO_TARGET_TMPDIR"))).unwrap();
    let mut ensemble = Ensemble::start_with(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() });
    let [grpc, http, zookeeper] =
        ["grpc", "http", "zookeeper"].map(|api| [1, 2, 3].map(|id| ensemble.server(id).address(api).to_owned()));
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let client = Client::builder().addresses(&grpc).request_timeout(WAIT_MAX).build();
    let callers = [1, 2, 3].map(|id| Caller::at(ensemble.server(id)));
    client.create("/counter", "0").await.unwrap();

    // All begin together, however long they take to start.
    let session = client.open_session(WAIT_MAX).await.unwrap();
    let gate = Lock::new(&session, LOCK).acquire().await.unwrap();
    let (lines, incoming) = mpsc::unbounded_channel();
    let mut reports = Reports::new(incoming);
    let mut programs = Vec::new();
    for (name, options) in PROGRAMS {
        let mut program = Program::start(reports.add(name.into()), name, options, &grpc, lines.clone());
        program.send(&json!({"op": "turns", "lock": LOCK, "counter": "/counter", "count": TURNS}));
        program.close_input();
        programs.push(program);
        callers[0].wait_for_length(1 + programs.len()).await;
    }
    let mut curator = Command::new("java");
    curator
        .arg("-XX:TieredStopAtLevel=1")
        .arg("-cp")
        .arg(installation.class_path())
        .arg("-Dorg.slf4j.simpleLogger.defaultLogLevel=off");
    curator.args([concat!(env!("CARGO_MANIFEST_DIR"), "/clients/Turns.java"), &zookeeper.join(","), LOCK]);
    curator.arg(TURNS.to_string());
    programs.push(Program::spawn(reports.add("Curator".into()), curator, lines.clone()));
    callers[0].wait_for_length(1 + programs.len()).await;
    let mut worker =
        |title: &str| Worker { client: client.clone(), index: reports.add(title.into()), lines: lines.clone() };
    let tasks = [
        tokio::spawn(worker("rust").use_recipe()),
        tokio::spawn(worker("LockService").use_stubs(callers.clone())),
        tokio::spawn(worker("curl").use_curl(http)),
    ];
    callers[0].wait_for_length(1 + programs.len() + tasks.len()).await;
    gate.release().await.unwrap();

    let mut wait_for = async |turns| reports.wait_until("turns of all", |client| client.turns.len() >= turns).await;
    wait_for(1).await;
    for fault in 1..=FAULTS {
        let leader = ensemble.leader().await;
        match fault {
            2 => ensemble.network().isolate(leader),
            4 => ensemble.network().isolate(ensemble.others(leader)[0]),
            _ => ensemble.kill(leader),
        }
        wait_for(1 + 2 * fault).await;
        ensemble.network().heal();
        if !ensemble.is_alive(leader) {
            ensemble.restart(leader);
        }
        ensemble.wait_until_serving(&[1, 2, 3]).await;
    }
    wait_for(TURNS).await;
    for task in tasks {
        task.await.unwrap();
    }
    programs.iter_mut().for_each(Program::wait_for_success);
    reports.check_turns(read_counter(&client).await);
    // The sessions of Curator and of the stubs are still open.
    callers[0].wait_for_length(0).await;
    report::note(&format!("one lock, with leaders killed and servers cut off: {reports}"));
}

/// A contender in this process.
struct Worker {
    client: Client,
    index: usize,
    lines: UnboundedSender<Line>,
}

impl Worker {
    /// Returns `false` if the lock was lost.
    async fn work(&self, turn: usize, znode: &str, token: u64) -> bool {
        let client = &self.client;
        let value = read_counter(&self.client).await + 1;
        sleep(HOLD_TIME).await;
        let write = client.multi().add(client.check(znode).mzxid(token)).add(client.set("/counter", value.to_string()));
        let written = write.await.unwrap().into_result();
        let line = match &written {
            Ok(_) => json!({"turn": turn, "token": token, "value": value}),
            Err(error) => json!({"error": error.to_string()}),
        };
        self.lines.send((self.index, line)).unwrap();
        written.is_ok()
    }

    async fn use_recipe(self) {
        let session = self.client.open_session(WAIT_MAX).await.unwrap();
        for turn in 1..=TURNS {
            let guard = Lock::new(&session, LOCK).acquire().await.unwrap();
            assert!(self.work(turn, guard.fence().path(), guard.token()).await);
            guard.release().await.unwrap();
        }
    }

    /// Sends each call to all servers, and goes on with the first success. The other copies arrive whenever they do.
    async fn use_stubs(self, callers: [Caller; 3]) {
        let first = callers[0].new_hold().await;
        for turn in 1..=TURNS {
            let hold = v1::Hold { sequence: turn as u64, ..first.clone() };
            let request = v1::AcquireRequest { wait_ms: 60_000, ..attempt(&hold) };
            let held = race(&callers, request, |caller, request| async move { caller.acquire(request).await }).await;
            assert!(self.work(turn, &held.check.unwrap().path, held.token).await);
            race(&callers, hold, |caller, hold| async move { caller.release(&hold).await }).await;
        }
    }

    /// Without a session, and at another server each time.
    async fn use_curl(self, addresses: [String; 3]) {
        let mut addresses = addresses.iter().cycle();
        let mut turn = 1;
        while turn <= TURNS {
            let held = curl(&mut addresses, &["-XPOST"], "?wait=30s&timeout_ms=5000").await;
            let held: Value = serde_json::from_slice(&held).unwrap();
            let [znode, token, hold] =
                [&held["check"]["path"], &held["token"], &held["hold"]].map(|it| it.as_str().unwrap());
            turn += usize::from(self.work(turn, znode, token.parse().unwrap()).await);
            curl(&mut addresses, &["-XDELETE", "-H", &format!("Quorate-Hold: {hold}")], "").await;
        }
    }
}

async fn race<Q: Clone, T: Send + 'static, F>(callers: &[Caller], request: Q, call: impl Fn(Caller, Q) -> F) -> T
where
    F: Future<Output = Result<T, tonic::Status>> + Send + 'static,
{
    loop {
        let mut copies: tokio::task::JoinSet<_> = callers.iter().map(|at| call(at.clone(), request.clone())).collect();
        while let Some(copy) = copies.join_next().await {
            if let Ok(response) = copy.unwrap() {
                copies.detach_all();
                return response;
            }
        }
        sleep(RETRY_PAUSE).await;
    }
}

async fn curl(
    addresses: &mut std::iter::Cycle<std::slice::Iter<'_, String>>,
    options: &[&str],
    query: &str,
) -> Vec<u8> {
    for address in addresses {
        let mut curl = tokio::process::Command::new("curl");
        curl.args(["-fs", "--noproxy", "*", "--max-time", "3"]).args(options).kill_on_drop(true);
        let output = curl.arg(format!("http://{address}/v1/locks{LOCK}{query}")).output().await.unwrap();
        if output.status.success() {
            return output.stdout;
        }
        sleep(RETRY_PAUSE).await;
    }
    unreachable!("the addresses repeat")
}
