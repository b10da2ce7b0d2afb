//! `StatusReporter`: logs and counts changes of this server's status in the ensemble.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_tree::{Quota, Usage};
use quorate_types::{Epoch, Role, ServerId, Status, Zxid};

use crate::telemetry::metrics::Metrics;

/// Maximum length of `uncommitted_turns`. The commits of further turns are not measured.
const UNCOMMITTED_TURNS_MAX: usize = 4_096;

/// Duration of a sync from which the disk counts as slow: hundreds of times what a good disk takes.
const SLOW_SYNC_MS: u64 = 500;

/// Time without slow syncs after which the disk is no longer slow. It limits the number of log messages about disks that
/// are slow from time to time.
const SLOW_DISK_MEMORY: Duration = Duration::from_secs(60);

pub(crate) struct StatusReporter {
    role_state: RoleState,
    /// This server has been synchronized with a leader, but its vote does not count yet.
    is_amnesiac: bool,
    /// Founding members that this server waits for.
    awaited: Vec<ServerId>,
    election_start: Option<Instant>,
    /// Last logged zxid of each turn whose txns are not all committed, and the end of the turn.
    uncommitted_turns: VecDeque<(Zxid, Instant)>,
    /// Paths whose quotas are exceeded.
    exceeded: BTreeSet<String>,
    /// While the disk is slow: when it is no longer slow, unless another sync takes long.
    slow_disk_until: Option<Instant>,
    metrics: Arc<Metrics>,
}

/// Role of a server, and its leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct RoleState {
    role: Role,
    epoch: Epoch,
    leader: ServerId,
    /// This server leads with a quorum, or is synchronized with such a leader.
    is_established: bool,
}

impl StatusReporter {
    pub(crate) fn new(metrics: Arc<Metrics>) -> StatusReporter {
        metrics.agreement.set_role(Role::Looking);
        metrics.agreement.election_started();
        StatusReporter {
            role_state: RoleState::default(),
            is_amnesiac: false,
            awaited: Vec::new(),
            election_start: Some(Instant::now()),
            uncommitted_turns: VecDeque::new(),
            exceeded: BTreeSet::new(),
            slow_disk_until: None,
            metrics,
        }
    }

    /// Processes the status at the end of a turn.
    pub(crate) fn update(&mut self, status: &Status, now: Instant) {
        let Status { role, epoch, leader, serving, disk_full, .. } = *status;
        // A server with a full disk serves no writes, but can still lead or follow. So can one whose state is out of
        // date, for example behind a large write on a thin link: that is no election.
        let is_established = serving || (disk_full || self.role_state.is_established) && leader != ServerId::default();
        let role_state = if is_established || role == Role::Looking {
            RoleState { role, epoch, leader, is_established }
        } else {
            // The status changes several times until the epoch and the leader are settled.
            RoleState { role, ..RoleState::default() }
        };
        if role_state != self.role_state {
            self.set_role_state(role_state, now);
        }
        // Before this server has followed a leader, its empty disk may belong to a new ensemble.
        let is_amnesiac = status.amnesiac && (role_state.is_established || self.is_amnesiac);
        if std::mem::replace(&mut self.is_amnesiac, is_amnesiac) != is_amnesiac {
            match is_amnesiac {
                true => tracing::warn!(
                    "this server may have lost acknowledged writes: it does not vote until a leader readmits it"
                ),
                false => tracing::info!("this server votes again"),
            }
        }
        if status.awaits != self.awaited {
            self.awaited.clone_from(&status.awaits);
            self.log_awaited();
        }
        self.update_disk(status, now);
        let turns = &mut self.uncommitted_turns;
        // Txns above the last logged zxid were truncated.
        while turns.back().is_some_and(|(zxid, _)| *zxid > status.logged) {
            turns.pop_back();
        }
        let last = turns.back().map_or(status.committed, |(zxid, _)| *zxid);
        if last < status.logged && turns.len() < UNCOMMITTED_TURNS_MAX {
            turns.push_back((status.logged, now));
        }
        while let Some((zxid, logged)) = turns.front()
            && *zxid <= status.committed
        {
            self.metrics.observe_commit(now.saturating_duration_since(*logged));
            turns.pop_front();
        }
    }

    /// Logs when the disk becomes slow, and when it is fast again. On a full disk, operations wait for space instead.
    fn update_disk(&mut self, status: &Status, now: Instant) {
        let is_slow = status.sync_ms >= SLOW_SYNC_MS && !status.disk_full;
        if is_slow && self.slow_disk_until.replace(now + SLOW_DISK_MEMORY).is_none() {
            tracing::warn!(
                sync_ms = status.sync_ms,
                "slow disk: writes wait for the disks of a quorum. Check this disk, and what else uses it"
            );
        }
        if self.slow_disk_until.take_if(|until| now >= *until).is_some() {
            tracing::info!("the disk is no longer slow");
        }
    }

    /// Processes the usage of quotas. The usage is the same on all servers, so only the leader logs exceeded quotas.
    pub(crate) fn update_quotas<'a>(&mut self, quotas: impl Iterator<Item = (&'a str, &'a Quota)>) {
        let mut exceeded = BTreeSet::new();
        for (path, quota) in quotas.filter(|(_, quota)| quota.is_exceeded()) {
            if self.role_state.role == Role::Leading && !self.exceeded.contains(path) {
                let Usage { znodes, bytes } = quota.usage;
                tracing::warn!(path, znodes, bytes, "quota exceeded");
            }
            exceeded.insert(path.to_owned());
        }
        self.metrics.set_quotas_exceeded(exceeded.len());
        self.exceeded = exceeded;
    }

    fn log_awaited(&self) {
        if !self.awaited.is_empty() {
            let awaited: Vec<u8> = self.awaited.iter().map(|server| server.0).collect();
            tracing::info!(?awaited, "this server has no data yet: waiting for the other voters");
        }
    }

    fn set_role_state(&mut self, role_state: RoleState, now: Instant) {
        let before = std::mem::replace(&mut self.role_state, role_state);
        role_state.log();
        let agreement = &self.metrics.agreement;
        agreement.set_role(role_state.role);
        if before.is_established && !role_state.is_established {
            agreement.election_started();
            self.election_start = Some(now);
        }
        if role_state.is_established
            && let Some(since) = self.election_start.take()
        {
            let is_won = role_state.role == Role::Leading;
            self.metrics.election_ended(now.saturating_duration_since(since), is_won);
        }
        let leads = |role_state: &RoleState| role_state.is_established && role_state.role == Role::Leading;
        if leads(&role_state) && !(leads(&before) && before.epoch == role_state.epoch) {
            agreement.leadership_started();
        }
    }
}

impl RoleState {
    fn log(self) {
        let RoleState { role, epoch: Epoch(epoch), leader, is_established } = self;
        match role {
            Role::Leading if is_established => tracing::info!(epoch, "became leader"),
            Role::Leading => tracing::info!("elected as leader"),
            Role::Following if is_established => tracing::info!(epoch, leader = %leader, "following leader"),
            Role::Observing if is_established => tracing::info!(epoch, leader = %leader, "observing leader"),
            Role::Following | Role::Observing => tracing::info!("synchronizing with leader"),
            Role::Looking => tracing::info!(epoch, "looking for a leader"),
        }
    }
}

#[cfg(test)]
mod tests {
    use quorate_net::text_format::TextFormat;

    use super::*;
    use std::time::Duration;

    use quorate_tree::QuotaLimits;

    use crate::telemetry::metrics::Queues;

    #[test]
    fn counts_exceeded_quotas() {
        let metrics = Arc::new(Metrics::default());
        let mut status_reporter = StatusReporter::new(Arc::clone(&metrics));
        let mut check = |znodes, expected| {
            let soft = QuotaLimits { znodes: Some(5), bytes: None };
            let quota = Quota { soft, usage: Usage { znodes, bytes: 9 }, ..Quota::default() };
            status_reporter.update_quotas([("/a", &quota), ("/b", &Quota::default())].into_iter());
            let text = metrics.encode(None, Queues::default(), TextFormat::OpenMetrics).unwrap();
            assert!(text.lines().any(|line| line == format!("quorate_quotas_exceeded {expected}")), "{text}");
        };
        check(5, 0);
        check(6, 1);
        check(5, 0);
    }

    #[test]
    fn amnesiac_server_does_not_vote_again_without_a_leader() {
        let mut status_reporter = StatusReporter::new(Arc::new(Metrics::default()));
        let mut is_amnesiac = |role, serving, amnesiac| {
            status_reporter.update(&Status { role, serving, amnesiac, ..Status::default() }, Instant::now());
            status_reporter.is_amnesiac
        };
        assert!(!is_amnesiac(Role::Looking, false, true), "a new ensemble may not have started");
        assert!(is_amnesiac(Role::Following, true, true));
        assert!(is_amnesiac(Role::Looking, false, true));
        assert!(!is_amnesiac(Role::Following, true, false));
    }

    #[test]
    fn election_is_one_change_until_the_leader_is_established() {
        let mut status_reporter = StatusReporter::new(Arc::new(Metrics::default()));
        let mut role_state = |epoch, leader, serving| {
            let epoch = Epoch(epoch);
            let leader = ServerId(leader);
            let status = Status { role: Role::Leading, epoch, leader, serving, ..Status::default() };
            status_reporter.update(&status, Instant::now());
            status_reporter.role_state
        };
        let elected = role_state(0, 0, false);
        assert_eq!([role_state(1, 0, false), role_state(1, 1, false)], [elected; 2]);
        assert_ne!(role_state(1, 1, true), elected);
    }

    #[test]
    fn full_disk_does_not_end_an_election() {
        let mut status_reporter = StatusReporter::new(Arc::new(Metrics::default()));
        let mut is_established = |leader| {
            let leader = ServerId(leader);
            let status = Status { role: Role::Following, leader, disk_full: true, ..Status::default() };
            status_reporter.update(&status, Instant::now());
            status_reporter.role_state.is_established
        };
        assert_eq!([0, 3].map(&mut is_established), [false, true]);
    }

    #[test]
    fn counts_elections_terms_and_commits() {
        let metrics = Arc::new(Metrics::default());
        let mut status_reporter = StatusReporter::new(Arc::clone(&metrics));
        let mut now = Instant::now();
        let mut update = |role, serving, logged, committed| {
            now += Duration::from_millis(10);
            let status =
                Status { role, serving, logged: Zxid(logged), committed: Zxid(committed), ..Status::default() };
            status_reporter.update(&status, now);
        };
        update(Role::Leading, false, 0, 0);
        update(Role::Leading, true, 5, 0);
        update(Role::Leading, true, 9, 5);
        update(Role::Looking, false, 7, 7);
        update(Role::Following, true, 7, 7);
        let text = metrics.encode(None, Queues::default(), TextFormat::OpenMetrics).unwrap();
        for line in [
            "quorate_elections_total 2",
            "quorate_terms_led_total 1",
            "quorate_election_duration_seconds_count 2",
            // Only for the txns up to 5. The turn that logged the txns 6 to 9 is not measured, because 8 and 9 were
            // truncated.
            "quorate_commit_duration_seconds_count 1",
            "quorate_commit_duration_seconds_sum 0.01",
            "quorate_role{role=\"following\"} 1",
            "quorate_role{role=\"leading\"} 0",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
        }
    }
}
