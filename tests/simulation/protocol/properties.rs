//! Invariants, and events that the search has to reach.

use stateright::Property;

use super::ensemble::{Ensemble, Event};
use super::rules::Rules;
use super::server::{SERVERS, Servers, Stage, VotingStatus};
use super::zab::Zab;

pub(crate) const UNIQUE_LEADER: &str = "an epoch has at most one leader";
pub(crate) const COMMON_HISTORY: &str = "all leaders commit the same history";
pub(crate) const LEADER_COMPLETENESS: &str = "a leader has every record that was committed in older epochs";
pub(crate) const DURABLE_COMMITS: &str = "no quorum lacks a committed record";
pub(crate) const ORDERED_LOGS: &str = "the records of every log are in order";
pub(crate) const DURABLE_ACKS: &str = "acknowledged records are durable and in the leader's log";

pub(crate) fn all() -> Vec<Property<Zab>> {
    vec![
        Property::always(UNIQUE_LEADER, |_, ensemble: &Ensemble| {
            ensemble.history.leaders.iter().all(|leaders| *leaders <= 1)
        }),
        Property::always(COMMON_HISTORY, |_, ensemble: &Ensemble| !ensemble.history.has_forked),
        Property::always(LEADER_COMPLETENESS, |_, ensemble: &Ensemble| leaders_are_complete(ensemble)),
        Property::always(DURABLE_COMMITS, |_, ensemble: &Ensemble| commits_are_durable(ensemble)),
        Property::always(ORDERED_LOGS, |_, ensemble: &Ensemble| {
            ensemble.servers.iter().all(|server| server.log.is_in_order())
        }),
        Property::always(DURABLE_ACKS, |zab: &Zab, ensemble: &Ensemble| acks_are_durable(ensemble, zab.rules)),
        Property::sometimes("a second epoch commits txns", |_, ensemble: &Ensemble| commits_in_two_epochs(ensemble)),
        Property::sometimes("a log is truncated across epochs", |_, ensemble: &Ensemble| {
            ensemble.history.event == Some(Event::TruncatedAcrossEpochs)
        }),
        Property::sometimes("a log is truncated for log recovery", |_, ensemble: &Ensemble| {
            ensemble.history.event == Some(Event::TruncatedForLogRecovery)
        }),
        Property::sometimes("a snapshot is installed", |_, ensemble: &Ensemble| {
            ensemble.history.event == Some(Event::InstalledSnapshot)
        }),
        Property::sometimes("an amnesiac is readmitted", |zab: &Zab, ensemble: &Ensemble| {
            let is_voter = |server| ensemble.server(server).voting_status == VotingStatus::Voter;
            ensemble.budget.wipes < zab.bounds.budget.wipes && SERVERS.into_iter().all(is_voter)
        }),
    ]
}

/// A leader has all records that were committed in older epochs. Records that were committed in later epochs may be
/// missing: a slow leader may finish the discovery of its epoch after a later leader has committed more. That is
/// harmless, because no quorum acknowledges the slow leader's marker, which is the first record of its epoch.
fn leaders_are_complete(ensemble: &Ensemble) -> bool {
    let history = &ensemble.history;
    ensemble.servers.iter().all(|server| {
        let Some(leader) = server.as_leader().filter(|leader| leader.discovery.is_none()) else { return true };
        let committed = history.committed.records().iter().zip(&history.committed_in).enumerate();
        let mut older = committed.filter(|(_, (_, epoch))| **epoch < leader.epoch);
        older.all(|(index, (record, _))| server.log.records().get(index) == Some(record))
    })
}

/// If a quorum of voters lacked a committed record, these voters could elect one of themselves as leader. The record
/// would be lost.
fn commits_are_durable(ensemble: &Ensemble) -> bool {
    let lacks = |server: &quorate_types::ServerId| {
        let server = ensemble.server(*server);
        server.voting_status == VotingStatus::Voter && !ensemble.history.committed.is_prefix_of(&server.durable_log())
    };
    !SERVERS.into_iter().filter(lacks).collect::<Servers>().is_quorum()
}

/// The records that a follower acknowledges are on its disk, and in its leader's log.
fn acks_are_durable(ensemble: &Ensemble, rules: Rules) -> bool {
    SERVERS.into_iter().all(|follower| {
        let connection =
            ensemble.server(follower).connection().filter(|connection| connection.stage == Stage::Streaming);
        let Some(connection) = connection else { return true };
        let server_state = ensemble.server(follower);
        server_state.acknowledged_len(rules) <= server_state.durable
            && server_state.durable_log().is_prefix_of(&ensemble.server(connection.leader).log)
    })
}

fn commits_in_two_epochs(ensemble: &Ensemble) -> bool {
    let mut txns = ensemble.history.committed.records().iter().filter(|record| record.counter > 0);
    let first = txns.next();
    first.is_some_and(|first| txns.any(|txn| txn.epoch > first.epoch))
}
