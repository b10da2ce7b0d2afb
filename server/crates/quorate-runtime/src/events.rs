//! `Events`: why there was an election, and why a session has ended.
//!
//! An event is a [`Decision`] of the replica, or an [`Observation`] that only the runtime can make. Each is logged,
//! counted by its cause, and kept in memory. [`crate::monitor`] collects the events of all servers for an operator.
//!
//! | module | holds |
//! | --- | --- |
//! | `observation` | starts, pauses of the process, a full disk, and links to other servers |
//! | `ensemble_events` | the recent events of the ensemble; a flapping link cannot push out an election |
//! | `ended_sessions` | the recent ends of sessions; no tenant can push out those of others |
//! | `session_event` | the end of a session, as one caller may see it |

mod ended_sessions;
mod ensemble_events;
pub mod observation;
mod session_event;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use quorate_proto::peer::v1::EventsQuestion;
use quorate_proto::v1::{ClusterEvent, Election, ListEventsResponse};
use quorate_replica::Decision;
use quorate_replica::decision::{EndCause, EndedSession, Operator, OperatorRequest};
use quorate_sync::Mutex;
use quorate_types::{Epoch, Now, TenantName, Zxid};
use quorate_zab::Decision as AgreementDecision;
use strum::VariantNames as _;

use self::ended_sessions::{EndedSessions, may_be_orderly};
use self::ensemble_events::EnsembleEvents;
use self::observation::Observation;
use self::session_event::{Viewer, describe_operator};
use crate::telemetry::metrics::Metrics;

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct CauseLabel {
    cause: &'static str,
}

pub struct Events {
    counts: Family<CauseLabel, Counter>,
    ensemble: Mutex<Ensemble>,
    sessions: Mutex<EndedSessions>,
}

#[derive(Default)]
struct Ensemble {
    events: EnsembleEvents,
    /// The last epoch in which this server has had a leader.
    epoch: Epoch,
    /// The last epoch that began while this server had lost its leader, and when, on the monotonic clock.
    last_election: Option<(Epoch, u64)>,
}

/// The causes of all events that a server logs and counts.
pub fn causes() -> impl Iterator<Item = &'static str> {
    let ends = EndCause::VARIANTS.iter().filter(|cause| **cause != <&str>::from(EndCause::Unknown));
    let others = ends.chain(OperatorRequest::VARIANTS).chain(Observation::VARIANTS);
    AgreementDecision::causes().chain(others.copied())
}

impl Events {
    pub(crate) fn new(metrics: &Metrics) -> Events {
        let counts: Family<CauseLabel, Counter> = Family::default();
        // Prometheus sees the first event of a cause as an increase only if the counter was there before.
        for cause in causes() {
            drop(counts.get_or_create(&CauseLabel { cause }));
        }
        let help = "Events of this server, such as the loss of a leader or the end of a session, by cause";
        metrics.register(|registry| registry.register("events", help, counts.clone()));
        Events { counts, ensemble: Mutex::default(), sessions: Mutex::default() }
    }

    pub(crate) fn record(&self, decision: Decision, now: Now) {
        match decision {
            Decision::Agreement(decision) => self.record_agreement(&decision, now),
            Decision::Requested { operator, request } => self.record_request(&operator, &request, now),
            Decision::SessionEnded(session) => self.record_end(*session, now),
        }
    }

    pub fn observe(&self, observation: &Observation, now: Now) {
        let cause = observation.into();
        let peer_id = observation.peer().map_or(0, |peer| peer.0.into());
        let event = ClusterEvent { peer_id, ..new_event(observation.kind(), cause, observation.to_string(), now) };
        if let Some(ClusterEvent { text, count, .. }) = self.add(event, cause, now)
            && !observation.has_own_log_line()
        {
            tracing::info!(cause, count, "{text}");
        }
    }

    fn record_agreement(&self, decision: &AgreementDecision, now: Now) {
        let new_leader = match *decision {
            AgreementDecision::BecameLeader { epoch, leaderless_ms }
            | AgreementDecision::JoinedLeader { epoch, leaderless_ms, .. } => Some((epoch, leaderless_ms.is_some())),
            AgreementDecision::BeganEpoch { epoch } => Some((epoch, false)),
            _ => None,
        };
        if let Some((epoch, had_lost_leader)) = new_leader {
            let mut ensemble = self.ensemble.lock();
            if had_lost_leader && epoch > ensemble.epoch {
                ensemble.last_election = Some((epoch, now.monotonic_ms));
            }
            ensemble.epoch = epoch;
        }
        let cause = decision.cause();
        let peer_id = decision.peer().map_or(0, |peer| peer.0.into());
        let event = ClusterEvent { peer_id, ..new_event(decision.kind(), cause, decision.to_string(), now) };
        // The status reporter logs each new leader.
        if let Some(ClusterEvent { text, count, .. }) = self.add(event, cause, now)
            && new_leader.is_none()
        {
            tracing::info!(cause, count, "{text}");
        }
    }

    fn record_request(&self, operator: &Operator, request: &OperatorRequest, now: Now) {
        let cause = request.into();
        let text = format!("was asked by {} to {request}", describe_operator(operator));
        tracing::info!(cause, "{text}");
        self.count(cause);
        let mut ensemble = self.ensemble.lock();
        let epoch = ensemble.epoch;
        // Requests are not folded, because each has its own caller.
        ensemble.events.push(new_event("request", cause, text, now), epoch, now);
    }

    fn record_end(&self, session: EndedSession, now: Now) {
        let cause = (&session.cause).into();
        if session.cause != EndCause::Unknown {
            self.count(cause);
        }
        if !may_be_orderly(&session.cause) {
            tracing::info!(cause, "{}", session_event::of(&session, &Viewer::Super).text);
        }
        self.sessions.lock().add(session, now);
    }

    /// Counts and keeps an event of the ensemble. Returns it if it is to be logged: one that recurs is logged whenever
    /// its count has doubled.
    fn add(&self, event: ClusterEvent, cause: &'static str, now: Now) -> Option<ClusterEvent> {
        self.count(cause);
        let mut ensemble = self.ensemble.lock();
        let epoch = ensemble.epoch;
        let kept = ensemble.events.push_or_fold(event, epoch, now);
        kept.count.is_power_of_two().then_some(kept)
    }

    fn count(&self, cause: &'static str) {
        self.counts.get_or_create(&CauseLabel { cause }).inc();
    }

    /// Returns the events that answer a question, in no order, and without the id of this server.
    pub(crate) fn list(&self, question: &EventsQuestion, now: Now) -> ListEventsResponse {
        let since_ms = now.monotonic_ms.saturating_sub(question.within_ms);
        let mut response = match Viewer::of(question) {
            Some(viewer) => self.sessions.lock().list(question, &viewer, since_ms),
            None => ListEventsResponse::default(),
        };
        if question.with_ensemble {
            response.events.extend(self.ensemble.lock().events.since(since_ms));
        }
        response
    }

    pub(crate) fn last_election(&self, now: Now) -> Option<Election> {
        let (Epoch(epoch), at_ms) = self.ensemble.lock().last_election?;
        Some(Election { epoch, age_ms: now.monotonic_ms.saturating_sub(at_ms) })
    }

    /// Whether this server is sure that the txn at `zxid`, which it has applied since its start, ended no session that
    /// held a lock in this tenant, or without one, any lock.
    pub(crate) fn ended_no_session(&self, zxid: Zxid, tenant: Option<&TenantName>) -> bool {
        self.sessions.lock().excludes(zxid, tenant)
    }
}

fn new_event(kind: &str, cause: &str, text: String, now: Now) -> ClusterEvent {
    ClusterEvent {
        time_ms: now.wall_ms,
        first_time_ms: now.wall_ms,
        count: 1,
        kind: kind.to_owned(),
        cause: cause.to_owned(),
        text,
        ..ClusterEvent::default()
    }
}

#[cfg(test)]
mod tests;
