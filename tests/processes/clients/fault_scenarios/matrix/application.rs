//! `Application`: a process that holds a lock, caches a znode, writes once a second, and has further traffic.

use std::time::{Duration, Instant};

use quorate_client::CreateMode;
use quorate_tests::harness::wait;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::interval;

use super::super::beliefs::Belief;
use super::super::front::Front;
use super::caller::{Caller, Calls, TRANSFER_BYTES};
use super::combination::{Client, Combination, Link, Traffic};
use super::connection::Connection;
use super::servers::{Servers, TRUTH};
use super::versions::Versions;
use crate::clients::program::Program;
use crate::clients::reports::Line;

/// The number of znodes, and the size of each.
const BURST: (usize, usize) = (50, 40_000);
const SMALL_EVENTS: (usize, usize) = (1_500, 1_400);
const LARGE_STATE: (usize, usize) = (2_000, 2_000);

/// The clients of a slow ensemble start in groups, evenly over 10 s. If their timers ran in step, the load would depend
/// on whether one more round of reconnections falls into the slow phase.
const CROWD_GROUPS: usize = 40;
const CROWD_GROUP_SIZE: usize = 5;
const CROWD_GROUP_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct Application {
    pub(super) combination: Combination,
    /// Its znodes are below `/NAME`, and its locks begin with `/SECONDS/NAME`.
    name: String,
    program: Program,
    pub(super) connection: Connection,
    lines: UnboundedReceiver<Line>,
    started: Instant,
    pub(super) lock: Belief,
    pub(super) cache: Belief,
    /// The consumer of a burst or a large state, and the number of znodes that it has to show.
    pub(super) loader: Option<(Belief, usize)>,
    pub(super) waiters: Vec<Belief>,
    pub(super) callers: Vec<Caller>,
}

impl Application {
    /// Starts the program, which does not connect yet.
    pub(super) fn start(
        name: String,
        combination: Combination,
        servers: &Servers,
        versions: &Versions,
        warm_up: &Front,
    ) -> Application {
        let connection = Connection::start(combination, servers, versions);
        let mut command = versions.contender(combination.client);
        command.arg(&connection.addresses).env("CA_FILE", servers.authority.ca());
        command.env("WARM_UP_ADDRESS", &warm_up.address).env("WARM_UP_CA_FILE", warm_up.authority.ca());
        let session_seconds = combination.session_timeout().as_secs();
        command.env("SESSION_SECONDS", session_seconds.to_string());
        let (sender, lines) = unbounded_channel();
        let mut program = Program::spawn(0, command, sender);
        program.send(&json!({"op": "ping"}));
        Application {
            lock: belief("worker", format!("/{session_seconds}/{name}")),
            cache: belief("cache", TRUTH.to_owned()),
            combination,
            name,
            program,
            connection,
            lines,
            started: Instant::now(),
            loader: None,
            waiters: Vec::new(),
            callers: Vec::new(),
        }
    }

    pub(super) async fn wait_until_running(&mut self) {
        assert_eq!(wait::on("a program", self.lines.recv()).await, Some((0, json!({}))), "{}", self.combination);
    }

    /// Takes the lock, starts the cache, and prepares the traffic.
    pub(super) async fn settle_in(&mut self, servers: &Servers) {
        consume(&mut self.program, &self.lock);
        self.wait("the lock", |this| this.lock.shows == "held").await;
        consume(&mut self.program, &self.cache);
        self.wait("the cache", |this| this.cache.is_current && !this.cache.shows.is_empty()).await;
        self.add_caller(Calls::Writes, 0, servers).await;
        let state = format!("/{}/state", self.name);
        servers.operator.create(&state, "").await.unwrap();
        match self.combination.traffic {
            Traffic::None => {}
            Traffic::SteadyReads => {
                let bytes = if self.combination.link == Link::OneMbit { 30_000 } else { 240_000 };
                self.add_caller(Calls::Reads, bytes, servers).await;
            }
            Traffic::LargeReads => self.add_caller(Calls::LargeReads, TRANSFER_BYTES, servers).await,
            Traffic::LargeWrites => self.add_caller(Calls::LargeWrites, 0, servers).await,
            Traffic::Pipeline => self.add_caller(Calls::Pipelines, 0, servers).await,
            Traffic::Burst | Traffic::SmallEvents => {
                let subscriber = belief("discovery", state);
                consume(&mut self.program, &subscriber);
                self.loader = Some((subscriber, self.burst().0));
                self.wait("the subscription", |this| this.loader.iter().all(|(it, _)| it.shows == "0")).await;
            }
            Traffic::LargeState | Traffic::PausedReader => {
                fill(&servers.operator, &state, LARGE_STATE).await;
                let kind = if self.combination.traffic == Traffic::LargeState { "discovery" } else { "dawdler" };
                self.loader = Some((belief(kind, state), LARGE_STATE.0));
            }
            Traffic::Waiters => {
                for kind in ["worker", "waiter"] {
                    self.add_waiter(kind, servers).await;
                }
            }
        }
    }

    async fn add_caller(&mut self, calls: Calls, bytes: usize, servers: &Servers) {
        let path = format!("/{}/{calls:?}", self.name);
        servers.operator.create(&path, vec![b'x'; bytes]).parents().await.unwrap();
        self.callers.push(Caller::new(calls, path));
    }

    /// Puts a contender into a queue, between two znodes of the operator.
    async fn add_waiter(&mut self, kind: &'static str, servers: &Servers) {
        let waiter = belief(kind, format!("{}-{kind}", self.lock.path));
        let name = format!("{}/_c_6ba7b810-9dad-11d1-80b4-00c04fd430c8-lock-", waiter.path);
        let rival = || servers.operator.create(&name, "").mode(CreateMode::PersistentSequential).parents();
        rival().await.unwrap();
        consume(&mut self.program, &waiter);
        wait::until("a waiter", async || servers.queue(&waiter.path).await.len() == 2).await;
        rival().await.unwrap();
        self.waiters.push(waiter);
    }

    /// Makes this process run many clients that only add load, instead of the application.
    pub(super) async fn become_crowd(&mut self, servers: &Servers) {
        let path = format!("/{}", self.name);
        servers.operator.create(&path, "").await.unwrap();
        let mut starts = interval(CROWD_GROUP_INTERVAL);
        for _ in 0..CROWD_GROUPS {
            starts.tick().await;
            self.program.send(&json!({"op": "crowd", "path": path, "count": CROWD_GROUP_SIZE}));
            let line = wait::on("the crowd", self.lines.recv()).await;
            assert_eq!(line, Some((0, json!({"path": path, "error": null}))));
        }
    }

    fn burst(&self) -> (usize, usize) {
        if self.combination.traffic == Traffic::SmallEvents { SMALL_EVENTS } else { BURST }
    }

    pub(super) fn begin_traffic(&mut self, servers: &Servers) {
        self.started = Instant::now();
        let Some((loader, _)) = &self.loader else { return };
        if matches!(self.combination.traffic, Traffic::Burst | Traffic::SmallEvents) {
            let burst = self.burst();
            let operator = servers.operator.clone();
            let path = loader.path.clone();
            tokio::spawn(async move { fill(&operator, &path, burst).await });
        } else {
            consume(&mut self.program, loader);
        }
    }

    /// Reads the program's lines, and makes the calls that are due.
    pub(super) fn poll(&mut self) {
        self.read_lines();
        for operation in self.callers.iter_mut().filter_map(Caller::next_operation) {
            self.program.send(&operation);
        }
    }

    /// A gateway is frozen with its application, because it is the client of the servers.
    pub(super) fn signal(&self, signal: Signal) {
        self.program.signal(signal);
        if let Some(gateway) = &self.connection.gateway {
            kill_process(Pid::from_raw(gateway.pid().cast_signed()).unwrap(), signal).unwrap();
        }
    }

    /// Whether the events of the cache have to wait for all other replies, because there is only one stream.
    pub(super) fn has_one_stream(&self) -> bool {
        self.combination.client == Client::Curator
    }

    async fn wait(&mut self, what: &str, holds: impl Fn(&Application) -> bool) {
        let what = format!("{what} of {}", self.combination);
        wait::until(&what, async || {
            self.read_lines();
            holds(self)
        })
        .await;
    }

    fn read_lines(&mut self) {
        while let Ok((_, line)) = self.lines.try_recv() {
            self.on_line(&line);
        }
    }

    fn on_line(&mut self, line: &Value) {
        assert!(!line.is_null(), "the program has ended: {}", self.combination);
        if ["stale", "ended", "error"].iter().any(|name| line[name].is_string()) {
            println!("{} {:.1?} {line}", self.name, self.started.elapsed());
        }
        let loader = self.loader.iter_mut().map(|(loader, _)| loader);
        for belief in [&mut self.lock, &mut self.cache].into_iter().chain(loader).chain(&mut self.waiters) {
            belief.on_line_of_library(line);
        }
        for caller in &mut self.callers {
            caller.on_line(line);
        }
    }
}

fn belief(kind: &'static str, path: String) -> Belief {
    Belief { kind, path, ..Belief::default() }
}

fn consume(program: &mut Program, belief: &Belief) {
    program.send(&json!({"op": "consume", "kind": belief.kind, "path": belief.path}));
}

async fn fill(operator: &quorate_client::Client, parent: &str, (count, bytes): (usize, usize)) {
    let numbers: Vec<usize> = (0..count).collect();
    let per_txn = if (count, bytes) == SMALL_EVENTS { 1 } else { count / 50 };
    for numbers in numbers.chunks(per_txn) {
        let creations = numbers.iter().map(|number| operator.create(format!("{parent}/{number}"), vec![b'x'; bytes]));
        creations.fold(operator.multi(), |multi, create| multi.add(create)).await.unwrap().into_result().unwrap();
    }
}
