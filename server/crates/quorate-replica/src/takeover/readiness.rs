//! `Readiness`: what the leader knows about its connection with ZooKeeper and about the relays of all servers, and what
//! of this stands in the way of a switch.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt::Display;

use quorate_tree::{Quota, QuotaLimits, Tree};
use quorate_types::takeover::{Phase, RelayReport, Relays, Source, SourceState, Switch};
use quorate_types::{ServerId, SessionId, Takeover, TakeoverStatus};

use crate::context::Context;
use crate::limits::{RELAY_REPORT_MS, SWITCH_MS};

/// Age from which a report no longer counts, in milliseconds: when its successors are missing.
const REPORT_VALID_MS: u64 = 3 * RELAY_REPORT_MS;

/// Time after its timeout within which ZooKeeper ends a session, in milliseconds: several of its usual ticks.
const EXPIRY_DELAY_MS: u64 = 10_000;

/// Maximum number of ids in a text.
const LISTED_MAX: usize = 10;

const IP_ACLS: &str = "znodes have ACLs of the scheme ip, and ZooKeeper gives every relayed client the access of \
                       Quorate's address: before you lead clients through Quorate, replace these entries, or let only \
                       clients that may have this access reach Quorate";

#[derive(Debug, Default)]
pub(super) struct Readiness {
    /// Each report with the time of its arrival.
    source: Option<(Source, u64)>,
    /// Without their sessions.
    relays: BTreeMap<ServerId, (RelayReport, u64)>,
    /// Until when a session can exist without a client that bypasses the relays: a new one until its first report, and
    /// a relayed one until it would have expired.
    explained_until_ms: BTreeMap<SessionId, u64>,
    /// The same times from before the relays were closed. Until then, such a session may also have no client at all.
    awaited_until_ms: BTreeMap<SessionId, u64>,
}

/// Sessions that no relay has reported.
struct Unexplained {
    /// How many of the `candidates` have no relay. Each relay with TLS explains one of them, but does not know which.
    count: usize,
    candidates: Vec<SessionId>,
}

impl Unexplained {
    /// `one` and `several` follow the number.
    fn describe(&self, one: &str, several: &str) -> Option<String> {
        let count = self.count;
        let ids = list(self.candidates.iter());
        let among = if count < self.candidates.len() { ", among" } else { ":" };
        (count > 0).then(|| format!("{count} {}{among} {ids}", if count == 1 { one } else { several }))
    }
}

impl Readiness {
    pub(super) fn on_source(&mut self, source: Source, cx: &Context) {
        self.source = Some((source, cx.now_ms()));
    }

    pub(super) fn on_relays(&mut self, mut report: RelayReport, cx: &Context) {
        for session in core::mem::take(&mut report.sessions).into_iter().filter_map(|id| cx.tree.session(id)) {
            self.explained_until_ms.insert(session.id, cx.now_ms() + u64::from(session.timeout_ms) + EXPIRY_DELAY_MS);
        }
        self.relays.insert(report.relays.server, (report, cx.now_ms()));
    }

    pub(super) fn on_session_changed(&mut self, id: SessionId, cx: &Context) {
        match cx.tree.session(id) {
            Some(_) => drop(self.explained_until_ms.entry(id).or_insert(cx.now_ms() + REPORT_VALID_MS)),
            None => drop(self.explained_until_ms.remove(&id)),
        }
    }

    /// Clients choose a server again, which may be one of ZooKeeper's: only new reports explain their sessions.
    pub(super) fn on_relays_closed(&mut self, cx: &Context) {
        self.relays.clear();
        if !self.explained_until_ms.is_empty() {
            self.awaited_until_ms.append(&mut self.explained_until_ms);
            self.awaited_until_ms.retain(|_, until_ms| cx.now_ms() < *until_ms);
        }
    }

    pub(super) fn on_state_loaded(&mut self, tree: &Tree) {
        self.explained_until_ms.retain(|id, _| tree.session(*id).is_some());
    }

    pub(super) fn source(&self, cx: &Context) -> Source {
        match &self.source {
            Some((source, at_ms)) if cx.now_ms() < at_ms + REPORT_VALID_MS => source.clone(),
            _ if cx.config.follows_zookeeper => Source::default(),
            _ => Source { problem: not_configured(cx), ..Source::default() },
        }
    }

    pub(super) fn status(&self, takeover: &Takeover, cx: &Context) -> TakeoverStatus {
        let is_following = takeover.phase == Phase::Following;
        let mut status = TakeoverStatus {
            takeover: takeover.clone(),
            source: self.source(cx),
            znodes: cx.tree.znode_count() as u64,
            sessions: cx.tree.session_count() as u64,
            bypassing: if is_following { self.unexplained(cx).0.count as u64 } else { 0 },
            relays: if is_following { self.working_relays(cx).collect() } else { Vec::new() },
            obstacles: if is_following { self.obstacles(&Switch::default(), takeover, cx) } else { Vec::new() },
            paused_ms: 0,
        };
        // These ACLs stand in the way of relaying. They never delay the switch, which makes them work again, so
        // they are named only beside other obstacles.
        let awaits_clients = status.bypassing > 0 || status.relays.iter().all(|relays| relays.connections == 0);
        if !status.obstacles.is_empty() && awaits_clients && cx.tree.has_ip_acls() {
            status.obstacles.insert(0, IP_ACLS.into());
        }
        status
    }

    /// Why the switch must not begin, each with what to do.
    pub(super) fn obstacles(&self, switch: &Switch, takeover: &Takeover, cx: &Context) -> Vec<String> {
        let mut obstacles = Vec::from_iter(self.flaw_of_source(switch, cx).or_else(|| flaw_of_copy(switch, takeover)));
        if !switch.is_forced && !switch.is_without_zookeeper {
            obstacles.extend(self.flaws_of_relays(cx));
            obstacles.extend(self.different_rules(cx).chain(guessed_quota(cx)));
        }
        if self.source(cx).announces_addresses && !switch.is_forced {
            obstacles.push(
                "ZooKeeper's lines `server.N` have client ports, to which Curator would reconnect directly: replace \
                 them by clientPort, and restart the programs that have read them; without Curator, add `--force`"
                    .into(),
            );
        }
        let runs = |server: ServerId| server == cx.config.server || cx.agreement.zab.connection_with(server).is_some();
        for server in switch.stopped.iter().filter(|server| runs(**server)) {
            obstacles.push(format!("server {server} is not stopped: leave out `--stopped {server}`"));
        }
        for server in takeover.relaying.iter().filter(|server| !runs(**server) && !switch.stopped.contains(server)) {
            obstacles.push(format!(
                "server {server} is not connected, and may have open relays: start it, or add `--stopped {server}` if \
                 its process is stopped"
            ));
        }
        obstacles
    }

    /// What the end of the takeover would hide for good, each with what to do.
    pub(super) fn warnings(&self, cx: &Context) -> Vec<String> {
        let Source { state, address, problem, late_writes, .. } = self.source(cx);
        let running = match state {
            SourceState::Absent => None,
            // The operator has removed the setting, so this leader does not look for ZooKeeper.
            SourceState::Disconnected if !cx.config.follows_zookeeper => None,
            SourceState::Disconnected => Some(format!("{}: stop it, and try again", may_still_run(&problem))),
            SourceState::Loading | SourceState::Live => Some(format!("ZooKeeper still runs, at {address}: stop it")),
        };
        let late = (late_writes > 0).then(|| {
            let writes = if late_writes == 1 { "write" } else { "writes" };
            format!(
                "ZooKeeper has {late_writes} late {writes}, which Quorate lacks: find the clients by the sessions in \
                 the log of server {}, and copy the data that you need",
                cx.config.server
            )
        });
        running.into_iter().chain(late).collect()
    }

    /// Why not all clients are known to be relayed.
    fn flaws_of_relays(&self, cx: &Context) -> Vec<String> {
        let failing = |RelayReport { relays, findings, .. }: &RelayReport| {
            Some(format!("server {} cannot relay its clients: {}", relays.server, findings.problem.as_ref()?))
        };
        let mut flaws: Vec<String> = self.recent_reports(cx).filter_map(failing).collect();
        let (bypassing, awaited) = self.unexplained(cx);
        flaws.extend(bypassing.describe("session bypasses Quorate", "sessions bypass Quorate").map(|sessions| {
            format!(
                "{sessions}. Their clients connect to ZooKeeper directly, or have not reconnected yet: lead them \
                 through Quorate"
            )
        }));
        flaws.extend(awaited.describe("session has not returned", "sessions have not returned").map(|sessions| {
            let last_ms = awaited.candidates.iter().filter_map(|id| self.awaited_until_ms.get(id)).max();
            let seconds = last_ms.map_or(0, |last_ms| (last_ms - cx.now_ms()).div_ceil(1_000));
            format!(
                "{sessions}. Since the relays were closed, their clients have not reconnected, have opened new \
                 sessions, or have gone to ZooKeeper directly: wait, at most {seconds} s. Sessions without a client \
                 expire by then"
            )
        }));
        flaws
    }

    /// In what clients would be treated differently after the switch.
    fn different_rules(&self, cx: &Context) -> impl Iterator<Item = String> {
        let mut servers: BTreeMap<&str, Vec<ServerId>> = BTreeMap::new();
        for RelayReport { relays, findings, .. } in self.recent_reports(cx) {
            for text in &findings.differences {
                servers.entry(text).or_default().push(relays.server);
            }
        }
        servers.into_iter().map(|(difference, servers)| format!("{difference} (server {})", list(servers.iter())))
    }

    fn flaw_of_source(&self, switch: &Switch, cx: &Context) -> Option<String> {
        let Source { state, address, lag_ms, problem, .. } = self.source(cx);
        match (state, switch.is_without_zookeeper) {
            (SourceState::Absent, true) => None,
            (SourceState::Disconnected, true) => (!switch.is_forced)
                .then(|| format!("{}. If it is lost, try again, or add `--force`", may_still_run(&problem))),
            (_, true) => Some(format!("ZooKeeper answers at {address}: leave out `--without-zookeeper`")),
            (SourceState::Disconnected, false) if problem.is_empty() => Some("not connected with ZooKeeper yet".into()),
            (SourceState::Disconnected | SourceState::Absent, false) => Some(problem),
            (SourceState::Loading, false) => Some("ZooKeeper's state is being loaded: wait for it".into()),
            (SourceState::Live, false) => (lag_ms > SWITCH_MS.max(switch.abort_after_ms.into()))
                .then(|| format!("this ensemble is {lag_ms} ms behind ZooKeeper: wait until it has caught up")),
        }
    }

    fn recent_reports(&self, cx: &Context) -> impl Iterator<Item = &RelayReport> {
        let now_ms = cx.now_ms();
        self.relays.values().filter(move |(_, at_ms)| now_ms < at_ms + REPORT_VALID_MS).map(|(report, _)| report)
    }

    fn working_relays(&self, cx: &Context) -> impl Iterator<Item = Relays> {
        self.recent_reports(cx).filter(|report| report.findings.problem.is_none()).map(|report| report.relays)
    }

    /// The sessions that bypass the relays, and those that have not returned since the relays were closed.
    fn unexplained(&self, cx: &Context) -> (Unexplained, Unexplained) {
        let is_in = |until_ms: &BTreeMap<_, u64>, id| until_ms.get(&id).is_some_and(|until| cx.now_ms() < *until);
        let ids = cx.tree.sessions().map(|session| session.id).filter(|id| !is_in(&self.explained_until_ms, *id));
        let (awaited, bypassing) = ids.partition(|id| is_in(&self.awaited_until_ms, *id));
        let mut encrypted: usize = self.recent_reports(cx).map(|report| report.relays.encrypted as usize).sum();
        let mut without_encrypted = |candidates: Vec<SessionId>| {
            let explained = encrypted.min(candidates.len());
            encrypted -= explained;
            Unexplained { count: candidates.len() - explained, candidates }
        };
        (without_encrypted(bypassing), without_encrypted(awaited))
    }
}

/// Why the state must not take the place of ZooKeeper's.
pub(super) fn flaw_of_copy(switch: &Switch, takeover: &Takeover) -> Option<String> {
    if takeover.is_loading() {
        return Some("ZooKeeper's state is not loaded".into());
    }
    let zxid = takeover.compared.filter(|compared| !compared.is_equal && !switch.is_forced)?.zxid;
    Some(format!(
        "the digests of Quorate and ZooKeeper differ at {zxid}: compare the data; `--force` takes over anyway"
    ))
}

/// Whether ZooKeeper enforces quotas shows only in a write that exceeds one, so the operator has to say it.
fn guessed_quota(cx: &Context) -> Option<String> {
    let is_hard = |(_, quota): &(_, &Quota)| quota.hard != QuotaLimits::default();
    let (path, _) = cx.config.guesses_quota_enforcement.then(|| cx.tree.quotas().find(is_hard))??;
    Some(format!(
        "{path} has a hard quota, which ZooKeeper may not enforce: set zookeeper_config to its zoo.cfg, or set \
         enforce_quotas, on all servers"
    ))
}

pub(super) fn may_still_run(problem: &str) -> String {
    format!("ZooKeeper may still run ({})", if problem.is_empty() { "it has not been tried yet" } else { problem })
}

pub(super) fn not_configured(cx: &Context) -> String {
    format!("the leader, server {}, lacks the setting follow_zookeeper: set it on all servers", cx.config.server)
}

/// The first [`LISTED_MAX`] ids, and the number of the others.
pub(super) fn list(ids: impl ExactSizeIterator<Item = impl Display>) -> String {
    let more = ids.len().saturating_sub(LISTED_MAX);
    let listed = ids.take(LISTED_MAX).map(|id| id.to_string()).collect::<Vec<_>>().join(", ");
    if more == 0 { listed } else { format!("{listed} and {more} more") }
}
