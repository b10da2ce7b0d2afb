//! `Stage`: the three servers on which a burst runs, and the other clients that measure its effect.

use std::path::Path;
use std::time::{Duration, Instant};

use quorate_client::{Builder, Client, Role, Status};
use quorate_tests::harness::Server;
use tempfile::TempDir;
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::Plan;
use crate::certificate::Certificate;
use crate::ensemble::{DirectEnsemble, THREE_VOTERS};
use crate::table::Table;
use crate::zookeeper_api::UNLIMITED_CONNECTIONS;

/// Target for the longest wait of another client.
const WAIT_MS_MAX: f64 = 50.0;

/// Pause before a burst, for the work that its preparation has left, and after it, for the work that it leaves.
const SETTLE_TIME: Duration = Duration::from_secs(1);

/// Time after which the end of a burst is no longer awaited.
const BURST_TIME_MAX: Duration = Duration::from_secs(120);

/// Pause of another client between two requests.
const REQUEST_PAUSE: Duration = Duration::from_millis(2);

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The znode of the other clients.
const PATH: &str = "/other";

pub(super) struct Stage {
    ensemble: DirectEnsemble,
    certificate: Option<Certificate>,
    /// The servers run the program of `--against`.
    is_other_build: bool,
    _dir: TempDir,
}

impl Stage {
    /// Starts `program`, or the build under test.
    pub(super) async fn start(plan: &Plan, program: Option<&Path>, has_tls: bool) -> Stage {
        let dir = tempfile::tempdir_in(&plan.dir).unwrap();
        let certificate = has_tls.then(|| Certificate::create(dir.path()));
        let mut arguments = UNLIMITED_CONNECTIONS.to_vec();
        arguments.extend(certificate.iter().flat_map(Certificate::arguments));
        let plan = Plan { dir: dir.path().to_owned(), ..*plan };
        let ensemble = DirectEnsemble::spawn(program, &plan, "servers", THREE_VOTERS, &arguments);
        let stage = Stage { ensemble, certificate, is_other_build: program.is_some(), _dir: dir };
        stage.client(stage.leader().await).build().create(PATH, "").await.unwrap();
        stage
    }

    pub(super) fn certificate(&self) -> &Certificate {
        self.certificate.as_ref().expect("the stage has TLS")
    }

    fn client(&self, server: &Server) -> Builder {
        let builder = Client::builder().addresses([server.address("grpc")]);
        match &self.certificate {
            Some(certificate) => builder.tls(certificate.client_settings()),
            None => builder,
        }
    }

    /// Waits until all servers serve. Returns the leader with its status.
    async fn find_leader(&self) -> (&Server, Status) {
        let began = Instant::now();
        loop {
            let mut serving = Vec::new();
            for server in &self.ensemble.servers {
                let status = self.client(server).build().status().await;
                serving.extend(status.ok().filter(|status| status.serving).map(|status| (server, status)));
            }
            if serving.len() == self.ensemble.servers.len()
                && let Some(leader) = serving.into_iter().find(|(_, status)| status.header.role == Role::Leading)
            {
                return leader;
            }
            assert!(began.elapsed() < BURST_TIME_MAX, "not all servers serve");
            sleep(POLL_INTERVAL).await;
        }
    }

    pub(super) async fn leader(&self) -> &Server {
        self.find_leader().await.0
    }

    /// Waits until the status of the leader shows the end of a burst, for at most [`BURST_TIME_MAX`].
    pub(super) async fn wait_until(&self, has_ended: impl Fn(&Status) -> bool) {
        let began = Instant::now();
        while !has_ended(&self.find_leader().await.1) {
            if began.elapsed() > BURST_TIME_MAX {
                return println!("  the burst has not ended after {BURST_TIME_MAX:?}");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Runs a burst, while one client of the leader reads and another one writes. A third client syncs at a
    /// follower, which needs an answer of the leader's main thread, but none of its API threads.
    pub(super) async fn measure(&self, name: &str, burst: impl Future, table: &mut Table) {
        sleep(SETTLE_TIME).await;
        let (leader, before) = self.find_leader().await;
        let follower = self.ensemble.servers.iter().find(|server| server.pid() != leader.pid()).unwrap();
        let clients = [leader, leader, follower].map(|server| self.client(server));
        let (connected, wait_for_connections) = oneshot::channel();
        let (stop, stopped) = oneshot::channel::<()>();
        // A thread of their own, so that they do not wait for the clients of the burst.
        let others = std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(async {
                let [reader, writer, syncer] = clients.map(Builder::build);
                tokio::try_join!(reader.get(PATH).into_future(), writer.get(PATH).into_future()).unwrap();
                syncer.sync().await.unwrap();
                connected.send(()).unwrap();
                let mut waits = [Wait::new(), Wait::new(), Wait::new()];
                let [reads, writes, syncs] = &mut waits;
                tokio::select! {
                    _ = stopped => {}
                    () = reads.repeat(async || reader.get(PATH).await.is_ok()) => {}
                    () = writes.repeat(async || writer.set(PATH, "x").await.is_ok()) => {}
                    () = syncs.repeat(async || syncer.sync().await.is_ok()) => {}
                }
                waits.map(|wait| wait.longest().as_secs_f64() * 1_000.0)
            })
        });
        wait_for_connections.await.unwrap();
        let began = Instant::now();
        burst.await;
        let seconds = began.elapsed().as_secs_f64();
        sleep(SETTLE_TIME).await;
        drop(stop);
        let [read_ms, write_ms, sync_ms] = others.join().unwrap();
        let elections = self.find_leader().await.1.header.epoch - before.header.epoch;
        let name = if self.is_other_build { format!("{name} (the other build)") } else { name.to_owned() };
        table.add_at_most(&name, 0.0, elections.into(), "elections", &format!("took {seconds:.1} s"));
        let note = format!("a read {read_ms:.0} ms, a write {write_ms:.0} ms; a sync at a follower {sync_ms:.0} ms");
        table.add_at_most(&name, WAIT_MS_MAX, read_ms.max(write_ms), "ms of waiting", &note);
    }
}

/// The longest time that a client has waited for a successful request.
struct Wait {
    earlier: Duration,
    /// Start of the present wait.
    since: Instant,
}

impl Wait {
    fn new() -> Wait {
        Wait { earlier: Duration::ZERO, since: Instant::now() }
    }

    fn longest(&self) -> Duration {
        self.earlier.max(self.since.elapsed())
    }

    /// Sends requests forever. `request` returns whether it has succeeded.
    async fn repeat(&mut self, request: impl AsyncFn() -> bool) {
        loop {
            while !request().await {
                sleep(REQUEST_PAUSE).await;
            }
            self.earlier = self.longest();
            self.since = Instant::now();
            sleep(REQUEST_PAUSE).await;
            self.since = Instant::now();
        }
    }
}
