//! `Figures`: the state of this server, now and during the last hour.

use std::collections::VecDeque;

use quorate_net::memory::PROCESS;
use quorate_proto::v1;
use quorate_sync::Mutex;
use quorate_types::{Role, ServerId, Status};

use crate::handles::Handles;
use crate::telemetry::metrics::Totals;
use crate::telemetry::process;

const SAMPLE_INTERVAL_MS: u64 = 10_000;

/// An hour, in about 45 kB. Longer history is the job of Prometheus.
const SAMPLES_MAX: usize = 360;

/// Shortest time over which the present rates are measured, once the server has run that long.
const RATE_MS_MIN: u64 = SAMPLE_INTERVAL_MS / 2;

#[derive(Default)]
pub(super) struct Figures {
    /// As of the driver's last tick.
    status: Mutex<Status>,
    past: Mutex<Past>,
}

#[derive(Default)]
struct Past {
    /// With the uptime at which each was taken.
    samples: VecDeque<(u64, v1::ServerSample)>,
    /// The counters at the last two samples, the older first. All counters begin at 0.
    readings: [Reading; 2],
}

/// The counters at one time.
#[derive(Clone, Copy, Default)]
struct Reading {
    uptime_ms: u64,
    totals: Totals,
    cpu_seconds: f64,
}

impl Figures {
    pub(super) fn set_status(&self, status: Status) {
        *self.status.lock() = status;
    }
}

impl Past {
    fn add(&mut self, reading: Reading, sample: v1::ServerSample) {
        if self.samples.len() == SAMPLES_MAX {
            self.samples.pop_front();
        }
        self.samples.push_back((reading.uptime_ms, sample));
        self.readings = [self.readings[1], reading];
    }

    fn of_last(&self, history_ms: u64, uptime_ms: u64) -> Vec<v1::ServerSample> {
        let recent = self.samples.iter().filter(|(taken_ms, _)| uptime_ms.saturating_sub(*taken_ms) < history_ms);
        recent.map(|(_, sample)| *sample).collect()
    }
}

/// Adds a sample if one is due.
pub(super) fn record(handles: &Handles) {
    let Figures { status, past } = &handles.monitor.figures;
    let [_, last] = past.lock().readings;
    if handles.clock.uptime_ms() / SAMPLE_INTERVAL_MS > last.uptime_ms / SAMPLE_INTERVAL_MS {
        let status = status.lock().clone();
        let (reading, sample) = measure(handles, &status, &last);
        past.lock().add(reading, sample);
    }
}

/// Returns the present figures, and the samples of the last `history_ms`.
pub(super) fn of(handles: &Handles, history_ms: u64) -> v1::ServerFigures {
    let Figures { status, past } = &handles.monitor.figures;
    let metrics = &handles.metrics;
    let status = status.lock().clone();
    let uptime_ms = handles.clock.uptime_ms();
    let [older, last] = past.lock().readings;
    let since = if uptime_ms >= last.uptime_ms + RATE_MS_MIN { last } else { older };
    let (capacity_bytes, available_bytes) = metrics.volume.get();
    let certificate = |(api, seconds): (&str, u64)| v1::Certificate {
        api: api.to_owned(),
        expires_ms: seconds.saturating_mul(1_000),
    };
    let role = match status.role {
        Role::Looking => v1::Role::Looking,
        Role::Following => v1::Role::Following,
        Role::Leading => v1::Role::Leading,
        Role::Observing => v1::Role::Observing,
    };
    let history = past.lock().of_last(history_ms, uptime_ms);
    v1::ServerFigures {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        role: role.into(),
        serving: status.serving && !status.amnesiac,
        uptime_ms,
        clock_ahead_ms: 0,
        now: Some(measure(handles, &status, &since).1),
        memory_limit_bytes: status.memory_limit,
        process_memory_limit_bytes: PROCESS.limit() as u64,
        memory_uses: PROCESS.uses().map(|(name, bytes)| v1::MemoryUse { name: name.to_owned(), bytes }).collect(),
        pool: Some(super::pool::figures(handles.flow.report())),
        data_bytes: status.data_bytes,
        storage: Some(v1::StorageSummary {
            logged_zxid: status.logged.0,
            durable_zxid: status.durable.0,
            snapshot_zxid: status.snapshot.0,
            full: status.disk_full,
            sync_ms: status.sync_ms,
            capacity_bytes,
            available_bytes,
            damaged_files: metrics.damaged_files.get(),
        }),
        quotas_exceeded: metrics.quotas_exceeded(),
        certificates: metrics.files.expiries().into_iter().map(certificate).collect(),
        history,
        unusable_files: metrics.files.problems().into_iter().collect(),
        unsound: status.is_corrupt,
        differs_since_zxid: status.differs_since.map(|zxid| zxid.0),
        repairs: status.repairs,
        foreign_ids: ids(&status.foreign_members),
        founding_id: status.incarnation_id.map(|id| id.0),
        last_txn_ms: status.last_txn_ms,
        recoveries: recoveries(handles.published.header().server, &status),
        failed_joins: status.failed_joins.map(|failed| v1::FailedJoins {
            leader_id: failed.leader.0.into(),
            attempts: failed.attempts,
            cause: failed.cause.to_string(),
        }),
        files_unrepaired: Some(status.has_unrepaired_files),
        damaged_txn_zxid: status.damaged_record.map(|zxid| zxid.0),
        unknown_peer_ids: ids(&status.unknown_peers),
        foreign_outsider_ids: ids(&metrics.drift.foreign_outsiders()),
        unlisted_voter_ids: ids(&metrics.drift.unlisted_voters()),
        token_issuers: handles.monitor.tokens.issuers(uptime_ms),
        expiring_tokens: handles.monitor.tokens.expiring(),
        history_since_ms: Some(status.history_time_ms),
        disk_history_since_ms: handles.disk_history.reach().since_ms,
        disk_history_damaged: handles.disk_history.reach().is_damaged,
        last_election: handles.events.last_election(handles.clock.now()),
    }
}

fn ids(servers: &[ServerId]) -> Vec<u32> {
    servers.iter().map(|server| server.0.into()).collect()
}

fn recoveries(me: ServerId, status: &Status) -> Vec<v1::Recovery> {
    let as_old = status.defers_to.map(|recovered| v1::Recovery {
        recovered_id: recovered.server.0.into(),
        old_id: me.0.into(),
        zxid: recovered.zxid.0,
        old_can_wait: true,
    });
    let as_recovered = status.old_members.iter().map(|old| v1::Recovery {
        recovered_id: me.0.into(),
        old_id: old.server.0.into(),
        zxid: old.zxid.0,
        old_can_wait: true,
    });
    as_old.into_iter().chain(as_recovered).collect()
}

/// Reads the counters, and returns them with a sample of the time `since` an earlier reading.
fn measure(handles: &Handles, status: &Status, since: &Reading) -> (Reading, v1::ServerSample) {
    let (cpu_seconds, process_memory_bytes) = process::cpu_and_memory().unzip();
    let uptime_ms = handles.clock.uptime_ms();
    let totals = handles.metrics.totals();
    let per_second = |amount: f64| (amount * 1e3 / uptime_ms.saturating_sub(since.uptime_ms).max(1) as f64) as f32;
    let added = |count: fn(&Totals) -> u64| count(&totals).saturating_sub(count(&since.totals)) as f64;
    let commits = added(|totals| totals.commits);
    let (capacity_bytes, available_bytes) = handles.metrics.volume.get();
    let sample = v1::ServerSample {
        time_ms: handles.clock.now().wall_ms.max(0).cast_unsigned(),
        reads_per_second: per_second(added(|totals| totals.reads)),
        writes_per_second: per_second(added(|totals| totals.writes)),
        commit_ms: (commits > 0.0).then(|| (added(|totals| totals.commit_micros) / commits / 1e3) as f32),
        cpu_percent: cpu_seconds.map(|seconds| per_second(100.0 * (seconds - since.cpu_seconds))),
        memory_bytes: status.memory_bytes,
        process_memory_bytes,
        disk_available_bytes: (capacity_bytes > 0).then_some(available_bytes),
        sessions: status.sessions,
        streams: status.outboxes,
        watches: status.watches,
        znodes: status.znodes,
    };
    (Reading { uptime_ms, totals, cpu_seconds: cpu_seconds.unwrap_or(since.cpu_seconds) }, sample)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_an_hour_and_returns_the_requested_part() {
        let mut past = Past::default();
        for time_ms in (1..=1_000).map(|number| number * SAMPLE_INTERVAL_MS) {
            past.add(
                Reading { uptime_ms: time_ms, ..Default::default() },
                v1::ServerSample { time_ms, ..Default::default() },
            );
        }
        let times = |history_ms| past.of_last(history_ms, 10_001_000).iter().map(|at| at.time_ms).collect::<Vec<_>>();
        assert_eq!((times(0), times(20_000)), (vec![], vec![9_990_000, 10_000_000]));
        assert_eq!((times(u64::MAX).len(), times(u64::MAX)[0]), (SAMPLES_MAX, 6_410_000));
    }
}
