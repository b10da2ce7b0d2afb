//! `Judge`: compares what one application sees with what the manual promises.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_tests::harness::strict;

use super::super::TOLD_OF_SILENCE;
use super::SESSION_TIMEOUT;
use super::application::Application;
use super::caller::{Caller, TRANSFER_BYTES};
use super::combination::{Fault, Traffic};
use super::servers::Servers;

/// A cache that lags no more than this counts as current.
const LAG_MAX: Duration = Duration::from_secs(2);

/// The time by which the session of a frozen client may outlast its timeout: a tick of the leader, and what the
/// kernel of the client still sends or receives.
const EXPIRY_DELAY_MAX: Duration = Duration::from_secs(2);

/// The most that an application loads.
const STATE_BYTES: usize = 4_500_000;

pub(super) struct Judge {
    pub(super) application: Application,
    /// The promises that were broken.
    pub(super) violations: BTreeSet<String>,
    /// The queues of its lock and of its waiters before the fault.
    queues: Vec<Vec<String>>,
    /// Since when the application has been running without a pause. `None` while it is frozen.
    pub(super) running_since: Option<Instant>,
}

impl Judge {
    pub(super) async fn new(application: Application, servers: &Servers) -> Judge {
        let queues = queues_of(&application, servers).await;
        Judge { application, violations: BTreeSet::new(), queues, running_since: Some(Instant::now()) }
    }

    fn keeps_sessions(&self) -> bool {
        self.application.combination.fault != Fault::ClientFrozen
    }

    fn transmission_time(&self, bytes: usize) -> Duration {
        let rate = self.application.combination.link.speed().bytes_per_second;
        rate.map_or(Duration::ZERO, |rate| Duration::from_secs_f64(bytes as f64 / rate as f64))
    }

    /// The time that the link needs for all that the application loads.
    pub(super) fn load_time(&self) -> Duration {
        self.transmission_time(if self.application.loader.is_some() { STATE_BYTES } else { 0 })
    }

    /// Lets the application go on, and checks what has to hold at all times.
    pub(super) fn poll(&mut self, servers: &Servers) {
        let Some(running_since) = self.running_since else { return };
        self.application.poll();
        let Application { lock, cache, waiters, callers, .. } = &self.application;
        let mut age_max = if strict::is_on() { TOLD_OF_SILENCE } else { 2 * TOLD_OF_SILENCE };
        if self.application.has_one_stream() {
            age_max += self.load_time();
        }
        let age = servers.age_of(&cache.shows).min(running_since.elapsed());
        if cache.is_current && age > age_max {
            self.violations.insert("the cache is old, and not stale".to_owned());
        }
        if self.keeps_sessions() && lock.has_ended {
            self.violations.insert("the lock is lost".to_owned());
        }
        if self.keeps_sessions() && waiters.iter().any(|waiter| waiter.has_ended) {
            self.violations.insert("a waiter has given up".to_owned());
        }
        for reason in callers.iter().filter_map(Caller::failed_transfer) {
            self.violations.insert(format!("a transfer has failed with {reason}"));
        }
    }

    /// What has yet to happen after a fault that began, or ended, at this time.
    pub(super) fn unfinished(&self, servers: &Servers, fault_time: Instant) -> Vec<String> {
        let Application { lock, cache, loader, callers, .. } = &self.application;
        let stuck = callers.iter().filter(|caller| !caller.has_recovered_since(fault_time));
        let mut unfinished: Vec<String> = stuck.map(|caller| format!("{:?} do not resume", caller.calls)).collect();
        if !cache.is_current || servers.age_of(&cache.shows) > LAG_MAX {
            unfinished.push("the cache is not current again".to_owned());
        }
        if loader.as_ref().is_some_and(|(loader, count)| loader.shows != count.to_string()) {
            unfinished.push("the znodes do not all arrive".to_owned());
        }
        if !self.keeps_sessions() && !lock.has_ended {
            unfinished.push("the loss of the lock is not noticed".to_owned());
        }
        unfinished
    }

    /// Whether the servers have taken the lock from a client that has been frozen for this time.
    pub(super) async fn has_expired(&mut self, servers: &Servers, frozen_for: Duration) -> bool {
        let znode = format!("{}/{}", self.application.lock.path, self.queues[0][0]);
        let has_expired = servers.operator.exists(znode).await.unwrap().stat.is_none();
        let mut limit = SESSION_TIMEOUT + EXPIRY_DELAY_MAX;
        if self.application.combination.traffic == Traffic::LargeWrites {
            limit += self.transmission_time(TRANSFER_BYTES);
        }
        if !has_expired && frozen_for > limit && strict::is_on() {
            self.violations.insert("the frozen client keeps its lock too long".to_owned());
        }
        has_expired
    }

    /// Compares the znodes with what the application was told. Its callers have stopped.
    pub(super) async fn check_znodes(&mut self, servers: &Servers) {
        let orders_pipelines = self.application.combination.client.orders_pipelines();
        for caller in self.application.callers.iter().filter(|caller| caller.writes()) {
            let created = servers.queue(&caller.path).await;
            self.violations.extend(caller.check_writes(&created, orders_pipelines).err());
        }
        if self.keeps_sessions() && queues_of(&self.application, servers).await != self.queues {
            self.violations.insert("the holder or a waiter has lost its place".to_owned());
        }
    }

    /// Deletes the znode before each waiter.
    pub(super) async fn hand_locks_over(&self, servers: &Servers) {
        for (waiter, queue) in self.application.waiters.iter().zip(&self.queues[1..]) {
            servers.operator.delete(format!("{}/{}", waiter.path, queue[0])).await.unwrap();
        }
    }

    pub(super) fn awaits_a_lock(&self) -> bool {
        self.keeps_sessions() && self.application.waiters.iter().any(|it| it.shows != "held" && !it.has_ended)
    }
}

async fn queues_of(application: &Application, servers: &Servers) -> Vec<Vec<String>> {
    let mut queues = Vec::new();
    for lock in [&application.lock].into_iter().chain(&application.waiters) {
        queues.push(servers.queue(&lock.path).await);
    }
    queues
}
