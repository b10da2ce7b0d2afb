//! `Run`: one ensemble with one fault, and an application for each of several combinations with that fault.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_tests::harness::WAIT_MAX;
use rustix::process::Signal;
use tokio::time::sleep;

use super::super::front::{Front, Mode};
use super::SESSION_TIMEOUT;
use super::application::Application;
use super::caller::Caller;
use super::combination::{Combination, Fault, Link};
use super::judge::Judge;
use super::servers::Servers;
use super::versions::Versions;

const TICK: Duration = Duration::from_millis(50);

const CLIENT_PAUSE: Duration = Duration::from_millis(2_500);

/// The clients of a slow ensemble reconnect in waves, about 5 s apart, and one wave is a quarter of the load. A single
/// reading would depend on chance, so the load is the mean of the readings during two waves.
const FIRST_READING: Duration = Duration::from_millis(12_500);
const READING_INTERVAL: Duration = Duration::from_millis(500);
const READINGS: u32 = 20;

/// After a fault: the least time for which a run goes on, and the time by which everything has to work again.
const AFTERMATH: Duration = SESSION_TIMEOUT.saturating_mul(2);
const RECOVERY_MAX: Duration = Duration::from_secs(75);

pub(super) struct Verdict {
    pub(super) combination: Combination,
    pub(super) violations: BTreeSet<String>,
    /// What the link has carried since the traffic began.
    pub(super) bytes: usize,
    /// In a slow ensemble, where a run has only one application.
    pub(super) load: Load,
}

/// What the clients have asked of a slow ensemble.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Load {
    pub(super) connections: usize,
    pub(super) requests: u64,
}

struct Run {
    servers: Servers,
    judges: Vec<Judge>,
    /// In a slow ensemble.
    crowd: Option<Application>,
}

/// Runs combinations that have the same fault. It begins when the traffic has run for `head_start`.
pub(super) async fn run(combinations: &[Combination], versions: &Versions, head_start: Duration) -> Vec<Verdict> {
    let fault = combinations[0].fault;
    let mut run = Run::start(combinations, versions).await;
    let bytes_before: Vec<usize> = run.judges.iter().map(|judge| judge.application.connection.link.bytes()).collect();
    for judge in &mut run.judges {
        judge.application.begin_traffic(&run.servers);
    }
    run.go_on_for(head_start).await;
    println!("{head_start:.1?} {fault:?}");
    let load = run.strike(fault).await;
    run.await_recovery().await;
    run.check_znodes().await;
    let verdict = |(judge, bytes_before): (Judge, usize)| Verdict {
        combination: judge.application.combination,
        bytes: judge.application.connection.link.bytes() - bytes_before,
        violations: judge.violations,
        load,
    };
    run.judges.into_iter().zip(bytes_before).map(verdict).collect()
}

impl Run {
    async fn start(combinations: &[Combination], versions: &Versions) -> Run {
        let servers = Servers::start(combinations[0].fault, versions).await;
        let warm_up = Front::start().await;
        warm_up.mode.send_replace(Mode::NoRoute(Arc::default()));
        let mut applications = Vec::new();
        for (number, combination) in combinations.iter().enumerate() {
            println!("a{number}: {combination}");
            applications.push(Application::start(format!("a{number}"), *combination, &servers, versions, &warm_up));
        }
        // All programs run before the first session begins, because their starts take much CPU time.
        for application in &mut applications {
            application.wait_until_running().await;
        }
        let mut crowd = None;
        if combinations[0].fault == Fault::SlowEnsemble && combinations[0].client.uses_library() {
            // These clients stand for other machines, so they do not share a low bandwidth.
            let combination = Combination { link: Link::Fast, ..combinations[0] };
            let crowd = crowd.insert(Application::start("crowd".to_owned(), combination, &servers, versions, &warm_up));
            crowd.wait_until_running().await;
            crowd.become_crowd(&servers).await;
        }
        let mut judges = Vec::new();
        for mut application in applications {
            application.settle_in(&servers).await;
            judges.push(Judge::new(application, &servers).await);
        }
        Run { servers, judges, crowd }
    }

    async fn tick(&mut self) {
        for judge in &mut self.judges {
            judge.poll(&self.servers);
        }
        sleep(TICK).await;
    }

    async fn go_on_for(&mut self, duration: Duration) {
        self.go_on_while(duration, |_, _| true).await;
    }

    /// Goes on while the condition holds for any application, but no longer than `limit`.
    async fn go_on_while(&mut self, limit: Duration, condition: impl Fn(&Judge, &Servers) -> bool) {
        let began = Instant::now();
        while began.elapsed() < limit && self.judges.iter().any(|judge| condition(judge, &self.servers)) {
            self.tick().await;
        }
    }

    /// Begins a fault, and returns when it is over. The fault of a server lasts, so that returns at once.
    async fn strike(&mut self, fault: Fault) -> Load {
        self.servers.begin_fault();
        match fault {
            Fault::None | Fault::Server(..) => {}
            Fault::ClientPaused => {
                self.freeze();
                sleep(CLIENT_PAUSE).await;
                self.thaw();
            }
            Fault::ClientFrozen => {
                self.freeze();
                self.await_expiry().await;
                self.thaw();
            }
            Fault::SlowEnsemble => return self.measure_load().await,
        }
        Load::default()
    }

    fn freeze(&mut self) {
        for judge in &mut self.judges {
            judge.application.signal(Signal::STOP);
            judge.running_since = None;
        }
    }

    fn thaw(&mut self) {
        for judge in &mut self.judges {
            judge.application.signal(Signal::CONT);
            judge.running_since = Some(Instant::now());
        }
    }

    async fn await_expiry(&mut self) {
        let frozen_at = Instant::now();
        let mut holders: BTreeSet<usize> = (0..self.judges.len()).collect();
        while !holders.is_empty() && frozen_at.elapsed() < RECOVERY_MAX {
            for index in holders.clone() {
                if self.judges[index].has_expired(&self.servers, frozen_at.elapsed()).await {
                    println!("a{index} has expired after {:.1?}", frozen_at.elapsed());
                    holders.remove(&index);
                }
            }
            sleep(2 * TICK).await;
        }
        for index in holders {
            self.judges[index].violations.insert("the frozen client keeps its lock".to_owned());
        }
    }

    async fn measure_load(&mut self) -> Load {
        let connections = |run: &Run| run.crowd.as_ref().map_or(0, |crowd| crowd.connection.link.connections());
        let before = Load { connections: connections(self), requests: self.servers.requests() };
        let began = Instant::now();
        let mut sum = Load::default();
        for reading in 0..READINGS {
            let due = FIRST_READING + reading * READING_INTERVAL;
            self.go_on_for(due.saturating_sub(began.elapsed())).await;
            sum.connections += connections(self) - before.connections;
            sum.requests += self.servers.requests() - before.requests;
        }
        self.servers.speed_up();
        Load { connections: sum.connections / READINGS as usize, requests: sum.requests / u64::from(READINGS) }
    }

    async fn await_recovery(&mut self) {
        let fault_time = Instant::now();
        self.go_on_for(AFTERMATH).await;
        let is_recovering = |judge: &Judge, servers: &Servers| !judge.unfinished(servers, fault_time).is_empty();
        self.go_on_while(RECOVERY_MAX - AFTERMATH, is_recovering).await;
        // A proxy can deliver most of a failed server's state before the silence begins. Then all is loaded again.
        let mut by_deadline: Vec<usize> = (0..self.judges.len()).collect();
        by_deadline.sort_by_key(|index| self.judges[*index].load_time());
        for index in by_deadline {
            let deadline = fault_time + RECOVERY_MAX + self.judges[index].load_time();
            while Instant::now() < deadline && is_recovering(&self.judges[index], &self.servers) {
                self.tick().await;
            }
            let unfinished = self.judges[index].unfinished(&self.servers, fault_time);
            self.judges[index].violations.extend(unfinished);
        }
    }

    async fn check_znodes(&mut self) {
        for judge in &mut self.judges {
            judge.application.callers.iter_mut().for_each(Caller::stop);
        }
        // A call that does not end was reported as a violation already.
        let has_calls = |judge: &Judge, _: &Servers| !judge.application.callers.iter().all(Caller::is_idle);
        self.go_on_while(SESSION_TIMEOUT, has_calls).await;
        for judge in &mut self.judges {
            judge.check_znodes(&self.servers).await;
            judge.hand_locks_over(&self.servers).await;
        }
        self.go_on_while(WAIT_MAX / 2, |judge, _| judge.awaits_a_lock()).await;
        for judge in self.judges.iter_mut().filter(|judge| judge.awaits_a_lock()) {
            judge.violations.insert("a waiter does not get the lock".to_owned());
        }
    }
}
