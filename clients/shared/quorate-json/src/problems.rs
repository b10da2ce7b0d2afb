//! Finds what is wrong with an ensemble, for the command line and the web console alike. Each text says what to do.

mod incarnations;
mod tokens;

use std::collections::BTreeSet;
use std::time::Duration;

use quorate_client::ops::StatusDetails;
use quorate_client::proto::{self, AbsenceReason, ConnectionFailure, ServerFigures, StorageSummary};
use quorate_client::{Member, MemberState, Membership, Status};
use serde::Serialize;
use utoipa::ToSchema;

use self::Severity::{Critical, Warning};
use crate::words::{count_of, format_duration, format_size};

/// Duration of a sync from which a disk is slow: hundreds of times what a good disk takes.
pub const SLOW_SYNC_MS: u64 = 500;

/// Lag from which a follower is reported: a hundred times the usual one under load.
const LAG_MIN: Duration = Duration::from_secs(1);

/// Wait for memory from which a shortage is reported, and the time for which a client that it has closed is.
const WAIT_MS_MIN: u64 = 1_000;
const CLOSING_AGE_MS_MAX: u64 = 60_000;

/// Difference from which clocks are reported. Synchronized clocks differ by milliseconds.
const CLOCK_DIFFERENCE_MS_MIN: u64 = 5_000;

/// Free space that suffices on a volume of any size: for the log between three snapshots, and a large state.
const AMPLE_BYTES: u64 = 10_000_000_000;

/// Time before its expiry from which a certificate is reported: two weeks.
const CERTIFICATE_MS_MIN: u64 = 14 * 86_400_000;

/// Something that is wrong with the ensemble.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ClusterProblem)]
pub struct ClusterProblem {
    /// `critical` if something fails now, else `warning`.
    #[schema(value_type = String, example = "warning")]
    severity: Severity,
    /// The server that has the problem; null for the ensemble as a whole.
    #[schema(required, example = 3)]
    server_id: Option<u32>,
    /// What is wrong, and what to do. Commands are in backticks.
    #[schema(example = "server 3 is not connected: start it")]
    pub text: String,
    /// The page of the manual that says more.
    #[schema(example = "operating/trouble.md#no-quorum")]
    page: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
enum Severity {
    Critical,
    Warning,
}

fn problem(severity: Severity, server: impl Into<Option<u32>>, page: &'static str, text: String) -> ClusterProblem {
    ClusterProblem { severity, server_id: server.into(), text, page }
}

/// An ensemble, as one of its servers has described it.
pub struct Ensemble {
    /// Of the server that answered.
    pub status: Status,
    pub details: StatusDetails,
    pub servers: Vec<proto::Server>,
    is_reconfiguring: bool,
}

impl From<proto::ListServersResponse> for Ensemble {
    fn from(response: proto::ListServersResponse) -> Ensemble {
        let status = response.status.unwrap_or_default();
        let details = StatusDetails::from(&status);
        let servers = response.servers;
        let is_reconfiguring = response.reconfiguring;
        Ensemble { status: status.into(), details, servers, is_reconfiguring }
    }
}

impl Ensemble {
    /// The most urgent problem comes first, and a cause before its effects. `clock_ahead_ms` compares the clock of the
    /// server that answered with that of the reader's host; it is 0 if they were not compared.
    #[must_use]
    pub fn problems(&self, clock_ahead_ms: i64) -> Vec<ClusterProblem> {
        let status = &self.status;
        let mut problems = self.of_settings();
        // With wrong settings, starting or initializing servers does not help.
        let lacks_servers = problems.is_empty() && !status.serving && !status.disk_full;
        // Before a full disk, which an operator might mend by a restart.
        problems.extend(self.figures().filter_map(|(id, figures)| of_damage(id, figures)));
        problems.extend(self.figures().filter_map(|(id, figures)| self.of_disk(id, &figures.storage?)));
        problems.extend(self.figures().filter_map(|(id, figures)| of_state(id, figures)));
        problems.extend(self.figures().filter_map(|(id, figures)| of_damaged_txn(id, figures)));
        problems.extend(self.figures().filter_map(|(id, figures)| of_damaged_history(id, figures)));
        problems.extend(self.of_incarnations());
        problems.extend(self.figures().filter_map(|(id, figures)| of_failed_joins(id, figures)));
        if lacks_servers {
            let page = if status.awaited_ids.is_empty() {
                "operating/trouble.md#no-quorum"
            } else {
                "operating/starting.md#bootstrap-a-cluster"
            };
            problems.push(match self.missing_servers() {
                Some(text) => problem(Critical, None, page, text),
                None => why_not_serving(status),
            });
        }
        let members = || status.members.iter().filter(|member| !self.is_outnumbered(member.server_id));
        problems.extend(members().filter_map(|member| self.of_member(member)));
        problems.extend(members().filter_map(|member| self.of_cut_links(member)));
        problems.extend(self.figures().filter_map(|(id, figures)| of_memory(id, figures)));
        problems.extend(self.figures().filter_map(|(id, figures)| of_pool(id, figures.pool.as_ref()?)));
        problems.extend(self.figures().flat_map(|(id, figures)| of_files(id, figures)));
        problems.extend(self.of_unlisted_voters());
        problems.extend(self.of_issuers());
        problems.extend(self.of_expiring_tokens());
        problems.extend(self.of_clocks(clock_ahead_ms));
        problems.extend(self.figures().flat_map(|(id, figures)| of_certificates(id, figures)));
        if let Some(count @ 1..) = self.figures().map(|(_, figures)| figures.quotas_exceeded).max() {
            let text = format!(
                "{} exceeded: the leader's log names the paths, and `quorate listquota PATH` shows the usage",
                if count == 1 { "1 quota is".to_owned() } else { format!("{count} quotas are") }
            );
            problems.push(problem(Warning, None, "using/znodes.md#quotas", text));
        }
        if self.is_reconfiguring {
            let text = "a change of the members is not complete yet: stop no server until `quorate members` shows it";
            problems.push(problem(Warning, None, "operating/membership.md", text.to_owned()));
        }
        problems.sort_by_key(|problem| problem.severity);
        problems
    }

    /// Which voters are missing, and what to do. That advice compares zxids, which mean nothing between two
    /// incarnations.
    #[must_use]
    pub fn missing_servers(&self) -> Option<String> {
        match self.of_incarnations().is_empty() {
            true => self.status.missing_servers_with(&self.details),
            false => None,
        }
    }

    /// The log of a server may notice a shortage before the next measurement of its volume.
    #[must_use]
    pub fn is_low_on_disk(&self, id: u32) -> bool {
        let is_low = |disk: StorageSummary| disk.available_bytes < AMPLE_BYTES.min(disk.capacity_bytes / 10);
        self.details.low_disks.contains(&id)
            || self.figures_of(id).and_then(|figures| figures.storage).is_some_and(is_low)
    }

    /// The servers that have reported, with their ids.
    fn figures(&self) -> impl Iterator<Item = (u32, &ServerFigures)> {
        self.servers.iter().filter_map(|server| Some((server.server_id, server.figures.as_ref()?)))
    }

    fn figures_of(&self, id: u32) -> Option<&ServerFigures> {
        self.figures().find(|(other, _)| *other == id).map(|(_, figures)| figures)
    }

    fn of_settings(&self) -> Vec<ClusterProblem> {
        let own = self.status.header.server_id;
        let describe = |ConnectionFailure { server_id: id, reason, .. }: &ConnectionFailure| {
            let text = match *id == own {
                true => reason.clone(),
                false => format!("the settings of this server and of server {id} do not fit: {reason}"),
            };
            problem(Critical, *id, "operating/trouble.md#wrong-addresses", text)
        };
        let is_mistake = |failure: &&ConnectionFailure| {
            let is_cut_off =
                |member: &Member| member.server_id == failure.server_id && member.state == MemberState::Unreachable;
            failure.running && (failure.server_id == own || self.status.members.iter().any(is_cut_off))
        };
        self.details.connection_failures.iter().filter(is_mistake).map(describe).collect()
    }

    fn of_unlisted_voters(&self) -> Option<ClusterProblem> {
        let outdated = || self.figures().filter(|(_, figures)| !figures.unlisted_voter_ids.is_empty());
        outdated().next()?;
        let text = format!(
            "the configured members of {} lack {}, so lost disks or a recovery can split the ensemble: list all servers \
             in `member` (`server.N` in a zoo.cfg). A change of the file needs no restart",
            name_servers(outdated().map(|(id, _)| id)),
            name_servers(outdated().flat_map(|(_, figures)| figures.unlisted_voter_ids.iter().copied()))
        );
        Some(problem(Warning, None, "operating/membership.md#keep-the-files-current", text))
    }

    fn of_disk(&self, id: u32, disk: &StorageSummary) -> Option<ClusterProblem> {
        let space = match disk.capacity_bytes {
            0 => String::new(),
            capacity => format!(" ({} of {} free)", format_size(disk.available_bytes), format_size(capacity)),
        };
        let remedy = "remove other files, enlarge the volume, or delete znodes with `quorate deleteall`";
        if disk.full {
            let text =
                format!("the disk of server {id} is full{space}: {remedy}. If there is space, raise its `ulimit -n`");
            Some(problem(Critical, id, "operating/trouble.md#a-full-disk", text))
        } else if self.is_low_on_disk(id) {
            let text = format!("server {id} is low on disk space{space}: {remedy}");
            Some(problem(Warning, id, "operating/trouble.md#a-full-disk", text))
        } else {
            let seconds = disk.sync_ms as f64 / 1000.0;
            let text = format!(
                "the disk of server {id} takes {seconds:.1} s for a sync: `iostat -x 1` shows what else uses it"
            );
            (disk.sync_ms >= SLOW_SYNC_MS)
                .then(|| problem(Warning, id, "operating/disks.md#slow-disks-and-fsync-latency", text))
        }
    }

    fn of_member(&self, member: &Member) -> Option<ClusterProblem> {
        let Ensemble { status, details, .. } = self;
        let id = member.server_id;
        let is_other = id != status.header.server_id;
        let figures = self.figures_of(id);
        let absence =
            self.servers.iter().find(|server| server.server_id == id).and_then(|server| server.absence.as_ref());
        let there = "run `quorate status` there";
        let is_last_spare = status.serving && member.membership == Some(Membership::Participant) && !has_spare(status);
        let risk = if is_last_spare { ", and one more failure stops all writes" } else { "" };
        let (page, text) = if member.state == MemberState::Unreachable {
            let failure = match details.failure(id) {
                Some(failure) if failure.running => return None,
                Some(failure) => format!(" ({})", failure.reason),
                None => String::new(),
            };
            let remedy = match (details.is_stopped(id), who_cannot_reach(id, details)) {
                (Some(true), _) => "start it".to_owned(),
                (_, Some(others)) => format!("{others} cannot reach it. Check its host, and the network"),
                (_, None) => "check its host, and the network".to_owned(),
            };
            let text = format!("server {id} is not connected{failure}{risk}: {remedy}; if it runs, {there}");
            ("operating/trouble.md#no-quorum", text)
        } else if figures.is_none() && details.low_disks.contains(&id) {
            ("operating/trouble.md#a-full-disk", format!("server {id} is low on disk space: {there}"))
        } else if is_other && status.serving && (member.synchronizing || member.amnesiac) {
            let text =
                format!("server {id} is catching up: stop no other server until `quorate members` shows it up to date");
            (if member.amnesiac { "operating/lost-disks.md" } else { "operating/trouble.md#a-follower-lags" }, text)
        } else if is_other && status.serving && member.state == MemberState::Looking {
            ("operating/trouble.md#a-broken-network", format!("server {id} does not follow the leader{risk}: {there}"))
        } else if let Some(lag) = member.lag.filter(|lag| *lag >= LAG_MIN) {
            let txns = count_of(member.behind.unwrap_or(0), "txn");
            let lag = format_duration(lag.as_millis());
            let remedy = if figures.is_some() { "check its disk, and the network to the leader" } else { there };
            ("operating/trouble.md#a-follower-lags", format!("server {id} lags by {txns} and {lag}: {remedy}"))
        } else {
            // The other absences are no fault, or have shown up as a cut link.
            let silent =
                absence.filter(|absence| absence.reason() == AbsenceReason::NoAnswer && member.membership.is_some())?;
            (
                "operating/trouble.md#a-follower-lags",
                format!("server {id} has not reported its figures ({}): {there}", silent.text),
            )
        };
        Some(problem(Warning, id, page, text))
    }

    /// For a member that runs, but that not all others reach.
    fn of_cut_links(&self, member: &Member) -> Option<ClusterProblem> {
        let id = member.server_id;
        if member.state == MemberState::Unreachable {
            return None;
        }
        let others = who_cannot_reach(id, &self.details)?;
        let failure = if id == self.status.header.server_id { None } else { self.details.failure(id) };
        let failure = failure.map(|failure| format!(" ({})", failure.reason)).unwrap_or_default();
        let text = format!("server {id} runs, but {others} cannot reach it{failure}: check the network between them");
        Some(problem(Warning, id, "operating/trouble.md#a-broken-network", text))
    }

    /// Compares each clock with the one in the middle, so that a single wrong clock gets the blame.
    fn of_clocks(&self, ahead_of_host_ms: i64) -> Vec<ClusterProblem> {
        let own = self.status.header.server_id;
        let mut clocks: Vec<(i64, u32)> = self.figures().map(|(id, figures)| (figures.clock_ahead_ms, id)).collect();
        clocks.sort_unstable();
        let Some(&(middle_ms, middle)) = clocks.get(clocks.len() / 2) else { return Vec::new() };
        let compare = |id: u32, ahead_ms: i64, other: &str| {
            let text = format!(
                "the clock of server {id} is {} {} {other}: check `timedatectl` on both",
                format_duration(ahead_ms.unsigned_abs().into()),
                if ahead_ms > 0 { "ahead of" } else { "behind" }
            );
            let is_wrong = ahead_ms.unsigned_abs() >= CLOCK_DIFFERENCE_MS_MIN;
            is_wrong.then(|| problem(Warning, id, "operating/trouble.md#a-wrong-clock", text))
        };
        let other = format!("that of server {middle}");
        let among_servers = clocks.iter().filter_map(|(ms, id)| compare(*id, ms.saturating_sub(middle_ms), &other));
        compare(own, ahead_of_host_ms, "this host's").into_iter().chain(among_servers).collect()
    }
}

fn of_damage(id: u32, figures: &ServerFigures) -> Option<ClusterProblem> {
    let page = "operating/disks.md#corruption-found-while-the-server-runs";
    if figures.files_unrepaired() {
        let text = format!(
            "server {id} has damaged files that are not repaired yet: do not restart it, because its memory may be the \
             only copy. If that lasts, take a backup with `quorate backup FILE`, or if that fails, with \
             `quorate export /`. Then make room on its disk, or mend what its log names"
        );
        return Some(problem(Critical, id, page, text));
    }
    let count = figures.storage?.damaged_files;
    let text = format!(
        "server {id} has found {} damaged or missing since its start, and has replaced the damaged data: its log \
         names the files. Check the disk with `dmesg` and `smartctl`",
        count_of(count, "file")
    );
    (count > 0).then(|| problem(Warning, id, page, text))
}

fn of_damaged_history(id: u32, figures: &ServerFigures) -> Option<ClusterProblem> {
    let text = format!(
        "server {id} has a damaged file in its log for undo, so only other servers can read the changes before it: its \
         log names the file. Check the disk with `dmesg` and `smartctl`"
    );
    figures.disk_history_damaged.then(|| problem(Warning, id, "operating/disks.md#keep-the-log-for-undo", text))
}

fn of_damaged_txn(id: u32, figures: &ServerFigures) -> Option<ClusterProblem> {
    let text = format!(
        "server {id} has found txn {:#x} damaged in its memory, and sends it from its log: check the memory of its host, \
         beginning with `dmesg`",
        figures.damaged_txn_zxid?
    );
    Some(problem(Warning, id, "operating/wrong-data.md#corrupt-memory", text))
}

fn of_failed_joins(id: u32, figures: &ServerFigures) -> Option<ClusterProblem> {
    let proto::FailedJoins { leader_id, attempts, cause } = figures.failed_joins.as_ref()?;
    let text = format!("server {id} cannot join the leader, server {leader_id}, in {attempts} attempts: {cause}");
    Some(problem(Warning, id, "operating/trouble.md#a-server-cannot-join", text))
}

fn of_state(id: u32, figures: &ServerFigures) -> Option<ClusterProblem> {
    let undecided = "operating/wrong-data.md#a-difference-that-stays";
    if figures.unsound {
        let text = format!(
            "the state in the memory of server {id} is damaged, so its clients may read wrong data: if that lasts, \
             save its znodes with `quorate export`, and restart it, but only one server at a time"
        );
        Some(problem(Critical, id, undecided, text))
    } else if let Some(zxid) = figures.differs_since_zxid {
        let text = format!(
            "the state of server {id} differs from the leader's since zxid {zxid:#x}, and either may be wrong: keep \
             all data directories, and start and update all servers, so that a majority decides"
        );
        Some(problem(Critical, id, undecided, text))
    } else {
        // Until it serves, the server may still be copying the state of the others.
        let action = if figures.serving { "replaced" } else { "dropped" };
        let text = format!(
            "server {id} has {action} a wrong state {} since its process began: check the memory of its host, \
             beginning with `dmesg`",
            count_of(figures.repairs.into(), "time")
        );
        (figures.repairs > 0).then(|| problem(Warning, id, "operating/wrong-data.md#corrupt-memory", text))
    }
}

fn of_files(id: u32, figures: &ServerFigures) -> impl Iterator<Item = ClusterProblem> {
    let page = "operating/trouble.md#a-file-cannot-be-applied";
    figures.unusable_files.iter().map(move |text| problem(Warning, id, page, format!("server {id}: {text}")))
}

fn of_memory(id: u32, figures: &ServerFigures) -> Option<ClusterProblem> {
    let used = figures.now?.memory_bytes;
    let limit = figures.memory_limit_bytes;
    let text = format!(
        "the znodes take {} of {} at server {id}, above which writes fail while that server leads: delete some with \
         `quorate deleteall`, or raise memory_limit",
        format_size(used),
        format_size(limit)
    );
    let severity = if used >= limit { Critical } else { Warning };
    (limit > 0 && used > limit / 10 * 9).then(|| problem(severity, id, "reference/limits.md#memory", text))
}

fn of_pool(id: u32, pool: &proto::PoolFigures) -> Option<ClusterProblem> {
    let effect = if pool.wait_ms >= WAIT_MS_MIN {
        let messages = count_of(pool.waiting, "large message");
        let wait = format_duration(pool.wait_ms.into());
        format!("has kept {messages} waiting for up to {wait}")
    } else {
        let latest = pool.closings.first().filter(|closing| closing.age_ms < CLOSING_AGE_MS_MAX)?;
        format!("closed a slow client {} ago", format_duration(latest.age_ms.into()))
    };
    let text = format!(
        "server {id} is short of memory, and {effect}: check the clients at the end of `quorate status`, or give the \
         server more memory"
    );
    Some(problem(Warning, id, "operating/memory.md#a-shortage", text))
}

fn of_certificates(id: u32, figures: &ServerFigures) -> impl Iterator<Item = ClusterProblem> {
    let now_ms = figures.now.unwrap_or_default().time_ms;
    figures.certificates.iter().filter_map(move |proto::Certificate { api, expires_ms }| {
        let (severity, state) = match expires_ms.saturating_sub(now_ms) {
            0 => (Critical, "has expired".to_owned()),
            CERTIFICATE_MS_MIN.. => return None,
            left_ms => (Warning, format!("expires in {}", format_duration(left_ms.into()))),
        };
        let text = format!("the certificate of server {id} for {api} {state}: replace its file");
        Some(problem(severity, id, "operating/tls.md#replacing-certificates", text))
    })
}

/// For a server that lacks no voters.
fn why_not_serving(status: &Status) -> ClusterProblem {
    let own = status.header.server_id;
    let text = match status.leader_id {
        0 => format!("server {own} has no leader: if that lasts, run `quorate status` at each of the other servers"),
        _ => format!("server {own} is catching up with the leader: `quorate members` shows its progress"),
    };
    problem(Critical, own, "operating/trouble.md#no-quorum", text)
}

fn who_cannot_reach(id: u32, details: &StatusDetails) -> Option<String> {
    let mut ids = details.cut_links.iter().filter(|(_, to)| *to == id).map(|(from, _)| *from).peekable();
    ids.peek()?;
    Some(name_servers(ids))
}

/// Returns "server 1", or "servers 1, 2".
fn name_servers(ids: impl Iterator<Item = u32>) -> String {
    let ids: Vec<String> = ids.collect::<BTreeSet<u32>>().iter().map(u32::to_string).collect();
    format!("server{} {}", if ids.len() > 1 { "s" } else { "" }, ids.join(", "))
}

/// Whether a quorum remains if another voter fails.
fn has_spare(status: &Status) -> bool {
    let voters = || status.members.iter().filter(|member| member.membership == Some(Membership::Participant));
    let is_working = |member: &&Member| !matches!(member.state, MemberState::Unreachable | MemberState::Looking);
    voters().filter(is_working).filter(|member| !member.amnesiac).count() > voters().count() / 2 + 1
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Judges three healthy servers after `change`. Server 1 answers.
    fn judge(change: impl FnOnce(&mut proto::ListServersResponse)) -> Vec<(Severity, Option<u32>, String)> {
        let role = proto::Role::Following.into();
        let membership = proto::Membership::Participant.into();
        let members = (1..=3).map(|server_id| proto::Member { server_id, role, membership, ..Default::default() });
        let header = Some(proto::ReplyHeader { server_id: 1, ..Default::default() });
        let status = proto::StatusResponse { header, serving: true, members: members.collect(), ..Default::default() };
        let now = Some(proto::ServerSample { time_ms: 1_000, memory_bytes: 95, ..Default::default() });
        let figures = Some(ServerFigures { now, ..Default::default() });
        let servers = (1..=3).map(|server_id| proto::Server { server_id, figures: figures.clone(), absence: None });
        let mut response =
            proto::ListServersResponse { status: Some(status), reconfiguring: false, servers: servers.collect() };
        change(&mut response);
        let problems = Ensemble::from(response).problems(0);
        problems.into_iter().map(|problem| (problem.severity, problem.server_id, problem.text)).collect()
    }

    fn figures(response: &mut proto::ListServersResponse, id: usize) -> &mut ServerFigures {
        response.servers[id - 1].figures.as_mut().unwrap()
    }

    fn absent(response: &mut proto::ListServersResponse, reason: AbsenceReason) {
        let absence = Some(proto::Absence { reason: reason.into(), ..Default::default() });
        response.servers[2] = proto::Server { server_id: 3, figures: None, absence };
    }

    #[test]
    fn founding_is_named_before_its_server_has_applied_a_txn() {
        let found = judge(|all| {
            let figures = figures(all, 2);
            figures.foreign_ids = vec![3];
            figures.founding_id = Some(0xf);
            figures.storage = Some(proto::StorageSummary { logged_zxid: 0x7, ..Default::default() });
        });
        assert!(found[0].2.contains("(server 2: founding 0xf, zxid 0x7)"), "{found:?}");
    }

    /// Gives servers 1 to 3 these keys of the issuer `local`.
    fn judge_keys(keys: [&str; 3], unchanged_ms: u64) -> Vec<String> {
        let found = judge(|all| {
            for (id, keys) in (1..).zip(keys) {
                let keys = keys.split_whitespace().map(str::to_owned).collect();
                let issuers = vec![proto::TokenIssuer { name: "local".to_owned(), keys, ..Default::default() }];
                figures(all, id).token_issuers = Some(proto::TokenIssuers { issuers, unchanged_ms });
            }
        });
        found.into_iter().map(|(_, _, text)| text).collect()
    }

    #[test]
    fn different_keys_are_a_problem_unless_a_rotation_is_in_progress() {
        for keys in [["old", "new old", "new old"], ["new", "new old", "new"], ["", "old", "old"]] {
            assert!(judge_keys(keys, 119_000).is_empty(), "{keys:?}");
            assert_eq!(judge_keys(keys, 120_000).len(), 1, "{keys:?}");
        }
        assert!(judge_keys(["new", "old", "new"], 0)[0].contains("(servers 1, 3: key new; server 2: key old)"));
    }

    #[test]
    fn server_that_alone_allows_long_lived_tokens_is_named() {
        let found = judge(|all| {
            for id in 1..=3 {
                let issuers = vec![proto::TokenIssuer { allows_long_lived: id == 2, ..Default::default() }];
                figures(all, id).token_issuers = Some(proto::TokenIssuers { issuers, unchanged_ms: 120_000 });
            }
        });
        assert!(found[0].2.contains("(servers 1, 3: no key; server 2: no key, lifetime_max above 7d)"), "{found:?}");
    }

    #[test]
    fn second_ensemble_is_never_that_of_the_members() {
        let found = judge(|all| figures(all, 1).foreign_outsider_ids = vec![4, 5]);
        assert!(found[0].2.contains("this one, and that of servers 4, 5"), "{found:?}");
        assert!(judge(|all| figures(all, 1).foreign_outsider_ids = vec![2, 3]).is_empty());
    }

    #[test]
    fn old_data_is_offered_with_the_need_for_its_majority() {
        let advice = |old_ids: &[u32]| {
            let recovery =
                |old_id: &u32| proto::Recovery { recovered_id: 1, old_id: *old_id, zxid: 7, old_can_wait: true };
            judge(|all| figures(all, 1).recoveries = old_ids.iter().map(recovery).collect()).remove(0).2
        };
        assert!(advice(&[2]).contains("stops all writes until a majority of the old voters runs"));
        assert!(!advice(&[2, 3]).contains("stops all writes"));
    }

    #[test]
    fn each_fault_is_one_problem_of_its_server() {
        fn certificate(expires_ms: u64) -> Vec<proto::Certificate> {
            vec![proto::Certificate { api: "grpc".to_owned(), expires_ms }]
        }
        let check = |change: fn(&mut proto::ListServersResponse), severity, server, text: &str| {
            let found = judge(change);
            let is_expected =
                matches!(&found[..], [one] if (one.0, one.1) == (severity, server) && one.2.contains(text));
            assert!(is_expected, "expected {text:?}, found {found:?}");
        };
        check(|all| figures(all, 3).memory_limit_bytes = 100, Warning, Some(3), "95 bytes of 100 bytes at server 3");
        check(|all| figures(all, 3).memory_limit_bytes = 95, Critical, Some(3), "raise memory_limit");
        check(|all| figures(all, 2).storage.get_or_insert_default().full = true, Critical, Some(2), "is full");
        check(|all| figures(all, 2).storage.get_or_insert_default().damaged_files = 2, Warning, Some(2), "2 files");
        check(|all| figures(all, 2).certificates = certificate(999), Critical, Some(2), "for grpc has expired");
        check(|all| figures(all, 2).certificates = certificate(86_401_000), Warning, Some(2), "expires in 1 d");
        check(|all| figures(all, 2).quotas_exceeded = 2, Warning, None, "2 quotas are exceeded");
        check(|all| figures(all, 3).clock_ahead_ms = 9_000, Warning, Some(3), "9 s ahead of that of server 2");
        check(|all| (2..=3).for_each(|id| figures(all, id).clock_ahead_ms = 9_000), Warning, Some(1), "9 s behind");
        check(|all| figures(all, 2).unsound = true, Critical, Some(2), "memory of server 2 is damaged");
        check(|all| figures(all, 2).differs_since_zxid = Some(26), Critical, Some(2), "since zxid 0x1a");
        check(|all| figures(all, 2).repairs = 2, Warning, Some(2), "a wrong state 2 times");
        check(|all| figures(all, 2).files_unrepaired = Some(true), Critical, Some(2), "not repaired yet");
        check(|all| figures(all, 2).damaged_txn_zxid = Some(26), Warning, Some(2), "txn 0x1a damaged");
        check(|all| figures(all, 2).disk_history_damaged = true, Warning, Some(2), "log for undo");
        check(|all| figures(all, 2).failed_joins = Some(Default::default()), Warning, Some(2), "cannot join");
        fn pool(wait_ms: u64, age_ms: u64) -> Option<proto::PoolFigures> {
            let closings = vec![proto::PoolClosing { age_ms, ..Default::default() }];
            Some(proto::PoolFigures { waiting: 7, wait_ms, closings, ..Default::default() })
        }
        check(|all| figures(all, 2).pool = pool(3_000, 0), Warning, Some(2), "7 large messages waiting for up to 3 s");
        check(|all| figures(all, 2).pool = pool(0, 9_000), Warning, Some(2), "closed a slow client 9 s ago");
        assert_eq!(judge(|all| figures(all, 2).pool = pool(750, 60_000)), []);
        fn estrange(all: &mut proto::ListServersResponse, has_quorum: bool) {
            figures(all, 2).foreign_ids = vec![3];
            figures(all, 3).foreign_ids = vec![2];
            figures(all, 2).serving = has_quorum;
        }
        check(|all| estrange(all, true), Warning, Some(3), "server 3 has data from another founding");
        check(|all| estrange(all, false), Critical, None, "servers 2 and 3 have data from different foundings");
        fn lead(all: &mut proto::ListServersResponse, seen_as: proto::Role) {
            estrange(all, true);
            figures(all, 2).set_role(proto::Role::Leading);
            all.status.as_mut().unwrap().members[1].set_role(seen_as);
        }
        check(|all| lead(all, proto::Role::Leading), Warning, Some(3), "server 3 has data from another founding");
        assert!(judge(|all| lead(all, proto::Role::Looking))[0].2.contains("from different foundings"));
        check(|all| figures(all, 2).unlisted_voter_ids = vec![3], Warning, None, "of server 2 lack server 3");
        check(|all| figures(all, 2).unknown_peer_ids = vec![4, 5], Critical, None, "servers 4, 5 may have data");
        check(|all| figures(all, 2).foreign_outsider_ids = vec![4], Critical, None, "two ensembles");
        fn expire_everywhere(all: &mut proto::ListServersResponse) {
            let token =
                proto::ExpiringToken { subject: "services/a".into(), tenant: "shop".into(), expires_ms: 86_401_000 };
            for id in 1..=3 {
                figures(all, id).expiring_tokens.push(token.clone());
            }
        }
        check(expire_everywhere, Warning, None, "services/a in tenant shop is in use, and expires in 1 d");
        check(|all| all.reconfiguring = true, Warning, None, "not complete");
        check(|all| absent(all, AbsenceReason::NoAnswer), Warning, Some(3), "has not reported");
        check(
            |all| all.status.as_mut().unwrap().members[1].set_role(proto::Role::Looking),
            Warning,
            Some(2),
            "does not follow the leader, and one more failure",
        );
        assert_eq!(judge(|all| figures(all, 2).certificates = certificate(u64::MAX)), []);
    }
}
