//! `AgreementMetrics`: metrics of elections, leadership and commits.

use std::sync::atomic::AtomicU64;
use std::time::{Duration, Instant};

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};
use quorate_sync::Mutex;
use quorate_types::{Role, ServerId};

use super::histogram_of_seconds;

const ROLES: [(Role, &str); 4] = [
    (Role::Looking, "looking"),
    (Role::Following, "following"),
    (Role::Leading, "leading"),
    (Role::Observing, "observing"),
];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct RoleLabel {
    role: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ServerLabel {
    server: u8,
}

pub struct AgreementMetrics {
    roles: [Gauge; ROLES.len()],
    elections: Counter,
    election_seconds: Histogram,
    terms_led: Counter,
    commit_seconds: Histogram,
    pub(crate) silence_limit_seconds: Gauge<f64, AtomicU64>,
    lag_seconds: Family<ServerLabel, Gauge<f64, AtomicU64>>,
    /// The servers in `lag_seconds`.
    learners: Mutex<Vec<ServerId>>,
    /// Start of the current leadership; `None` if this server does not lead.
    leads_since: Mutex<Option<Instant>>,
}

impl AgreementMetrics {
    pub(super) fn register(registry: &mut Registry) -> AgreementMetrics {
        let roles: Family<RoleLabel, Gauge> = Family::default();
        registry.register("role", "Role of this server: 1 for the current one", roles.clone());
        let elections = Counter::default();
        let terms_led = Counter::default();
        registry.register("elections", "Elections that this server has started", elections.clone());
        registry.register("terms_led", "Epochs in which this server became leader", terms_led.clone());
        let help = "Time after which a silent server counts as lost";
        let silence_limit_seconds = Gauge::default();
        registry.register_with_unit("silence_limit", help, Unit::Seconds, silence_limit_seconds.clone());
        let help = "On the leader: for how long each other server has lacked a committed txn";
        let lag_seconds = Family::default();
        registry.register_with_unit("learner_lag", help, Unit::Seconds, lag_seconds.clone());
        AgreementMetrics {
            silence_limit_seconds,
            lag_seconds,
            learners: Mutex::default(),
            roles: ROLES.map(|(_, role)| roles.get_or_create(&RoleLabel { role }).clone()),
            elections,
            election_seconds: histogram_of_seconds(
                registry,
                "election_duration",
                "Time from the start of an election until the server leads, or is synchronized with a leader",
                1e-3,
            ),
            terms_led,
            commit_seconds: histogram_of_seconds(
                registry,
                "commit_duration",
                "Time from logging a txn until its commit, on this server",
                50e-6,
            ),
            leads_since: Mutex::default(),
        }
    }

    pub(crate) fn set_role(&self, current: Role) {
        for ((role, _), gauge) in ROLES.iter().zip(&self.roles) {
            gauge.set(i64::from(*role == current));
        }
        if current != Role::Leading {
            *self.leads_since.lock() = None;
        }
    }

    /// Replaces all lags. A scrape meanwhile misses no server that stays.
    pub(crate) fn set_lags(&self, lags_ms: &[(ServerId, u64)]) {
        for (server, lag_ms) in lags_ms {
            self.lag_seconds.get_or_create(&ServerLabel { server: server.0 }).set(*lag_ms as f64 / 1000.0);
        }
        let present: Vec<ServerId> = lags_ms.iter().map(|(server, _)| *server).collect();
        let mut learners = self.learners.lock();
        for gone in learners.iter().filter(|server| !present.contains(server)) {
            self.lag_seconds.remove(&ServerLabel { server: gone.0 });
        }
        *learners = present;
    }

    pub(crate) fn election_started(&self) {
        self.elections.inc();
    }

    pub(super) fn election_ended(&self, took: Duration) {
        self.election_seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn leadership_started(&self) {
        self.terms_led.inc();
        *self.leads_since.lock() = Some(Instant::now());
    }

    /// Duration of the current leadership; `None` if this server does not lead.
    pub fn leadership_duration(&self) -> Option<Duration> {
        self.leads_since.lock().map(|since| since.elapsed())
    }

    /// Number of elections that this server has started.
    pub fn elections(&self) -> u64 {
        self.elections.get()
    }

    /// Observes the time from logging a txn until its commit.
    pub(super) fn observe_commit(&self, took: Duration) {
        self.commit_seconds.observe(took.as_secs_f64());
    }
}
