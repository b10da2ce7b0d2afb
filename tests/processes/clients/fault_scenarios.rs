//! Fault scenarios for the consumers of all libraries, of the command line and of the gateway, side by side.
//!
//! The rule: a consumer shows the truth or has said that it may not, and it shows the truth again after the fault.
//! Only a plain watch, and a waiter or holder of a lock, may end with an error instead. So may a start that is refused.

mod beliefs;
mod consumers;
mod cuts;
mod front;
mod holders;
mod locks;
mod lost_replies;
mod matrix;
mod old_data;
mod stage;
mod workers;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use quorate_simulation::report;
use quorate_storage::sim::Rng;
use quorate_tests::harness::{EnsembleOptions, WAIT_MAX, released_binary, strict};
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};

use self::Fault::*;
use self::beliefs::Belief;
use self::front::Mode;
use self::stage::Stage;

/// The promises of `docs/using/failures.md`.
const TOLD: Duration = Duration::from_secs(15);
const TOLD_OF_SILENCE: Duration = Duration::from_secs(25);

/// For a recovery. A contender that has failed closes its session only after 15 s, and has to leave its queue sooner.
const CURRENT: Duration = Duration::from_secs(10);

/// Longer than the sessions of registrations, and than any patience with a broken connection.
const AFTERMATH: Duration = Duration::from_secs(12);

const CONSUMERS: &str = "jwt:test/me:cdrwa,jwt:test/leaked:cdrwa";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    ReplacedKey,
    ExpiredToken,
    RevokedToken,
    TokenOfAnother,
    WithdrawnScopes,
    LockedOut,
    RemovedAccess,
    WrongPort,
    WrongCertificate,
    ProxyWithoutRoute,
    ProxyDown,
    SilentProxy,
    CutOff,
    HangingServer,
    NoQuorum { seconds: u64 },
    RollingRestart,
    RestoredBackup,
    InvalidValue,
}

const REFUSALS: [Fault; 7] =
    [ReplacedKey, ExpiredToken, RevokedToken, WithdrawnScopes, TokenOfAnother, LockedOut, RemovedAccess];
const DETOURS: [Fault; 5] = [WrongPort, WrongCertificate, ProxyWithoutRoute, ProxyDown, SilentProxy];
const OUTAGES: [Fault; 3] = [CutOff, HangingServer, NoQuorum { seconds: 15 }];

impl Fault {
    /// Returns the time within which all consumers have to be told, if they have to.
    async fn begin(self, stage: &mut Stage) -> Option<Duration> {
        stage.title = format!("{self:?}");
        match self {
            ReplacedKey => stage.replace_key(),
            ExpiredToken => {
                // Servers accept a token for 30 s after its end.
                stage.force_token(json!({"exp": UNIX_EPOCH.elapsed().unwrap().as_secs() - 20}));
                sleep(Duration::from_secs(10)).await;
            }
            RevokedToken => {
                stage.force_token(json!({"sub": "leaked"}));
                sleep(Duration::from_secs(6)).await;
                stage.run(&["token", "revoke", "--subject", "test/leaked"]);
            }
            TokenOfAnother => {
                stage.run(&["protect", "/app", CONSUMERS]);
                stage.force_token(json!({"sub": "another"}));
            }
            WithdrawnScopes => stage.permit(&["cluster:read"]),
            LockedOut => stage.run(&["protect", "/app", "jwt:test/another:cdrwa"]),
            RemovedAccess => {
                stage.run(&["protect", "/app", CONSUMERS]);
                stage.run(&["access", "remove", "/app/discovery", "jwt:test/me"]);
                stage.run(&["access", "remove", "/app", "jwt:test/me"]);
            }
            WrongPort => stage.pass_to("http"),
            WrongCertificate => stage.set_front(Mode::Untrusted),
            ProxyWithoutRoute => stage.set_front(Mode::NoRoute(Arc::default())),
            ProxyDown => stage.set_front(Mode::Down),
            SilentProxy => stage.set_front(Mode::Silent),
            CutOff => stage.ensemble.network().isolate(Stage::SERVER),
            HangingServer => stage.ensemble.server(Stage::SERVER).pause(),
            NoQuorum { .. } => Stage::OTHERS.into_iter().for_each(|id| stage.ensemble.kill(id)),
            RollingRestart => {
                for id in 1..=3 {
                    stage.restart(id).await;
                }
            }
            RestoredBackup => stage.go_back_in_time().await,
            InvalidValue => stage.spoil_value().await,
        }
        match self {
            SilentProxy | HangingServer => Some(TOLD_OF_SILENCE),
            NoQuorum { seconds: ..15 } | RollingRestart | RestoredBackup | InvalidValue => None,
            _ => Some(TOLD),
        }
    }

    fn end(self, stage: &mut Stage) {
        match self {
            ReplacedKey | ExpiredToken | RevokedToken => stage.hand_out(json!({})),
            TokenOfAnother => stage.force_token(json!({})),
            WithdrawnScopes => stage.permit(&Stage::SCOPES),
            LockedOut => stage.run(&["protect", "/app", CONSUMERS]),
            WrongPort | WrongCertificate | ProxyWithoutRoute | ProxyDown | SilentProxy => stage.pass_to("grpc"),
            RemovedAccess => stage.run(&["access", "add", "/app", "jwt:test/me:cdrwa"]),
            CutOff => stage.ensemble.network().heal(),
            HangingServer => stage.ensemble.server(Stage::SERVER).resume(),
            NoQuorum { .. } => Stage::OTHERS.into_iter().for_each(|id| stage.ensemble.restart(id)),
            RollingRestart | RestoredBackup | InvalidValue => {}
        }
    }

    async fn strike(self, stage: &mut Stage) {
        stage.queue_for_locks().await;
        let listed = stage.instances().await;
        let began = Instant::now();
        if let Some(limit) = self.begin(stage).await {
            let what = format!("told of {self:?}");
            within(&what, limit, stage.beliefs.wait(&what, |belief| !belief.is_current)).await;
            let is_kept =
                |it: &Belief| !matches!(it.kind, "cache" | "discovery") || it.shows == stage.truth.to_string();
            stage.beliefs.assert("the last content", is_kept);
        }
        match self {
            NoQuorum { seconds } => sleep_until(began + Duration::from_secs(seconds)).await,
            RollingRestart => {
                sleep(AFTERMATH).await;
                stage.beliefs.assert("no alarm", |belief| !belief.was_alarmed);
            }
            // Others must get the locks meanwhile.
            LockedOut => within("the handover of locks", CURRENT, stage.hand_locks_over()).await,
            ProxyWithoutRoute => stage.beliefs.assert("no end", |belief| !belief.has_ended),
            _ => {}
        }
        if REFUSALS.contains(&self) || DETOURS.contains(&self) {
            // No later event tells of this change.
            stage.change_truth().await;
            self.end(stage);
            within(&format!("current after {self:?}"), CURRENT, stage.all_show_the_truth()).await;
        } else {
            self.end(stage);
        }
        within(&format!("current after {self:?}"), CURRENT, stage.all_are_current()).await;
        if let NoQuorum { seconds } = self {
            // In a long outage, contenders give up their sessions of 30 s, which expire only afterwards.
            sleep(if seconds < 30 { AFTERMATH } else { Duration::from_secs(30) }).await;
            assert_eq!(stage.instances().await, listed, "healthy instances have left the list");
        }
        within("the handover of locks", CURRENT, stage.hand_locks_over()).await;
    }
}

/// Awaits a step that has a strict limit.
async fn within(what: &str, limit: Duration, step: impl Future<Output = ()>) {
    let began = Instant::now();
    step.await;
    strict::at_most(what, began.elapsed(), limit);
}

fn options_for(faults: &[Fault]) -> EnsembleOptions {
    let has_silent_server = faults.iter().any(|it| matches!(it, CutOff | HangingServer));
    EnsembleOptions { is_impatient: has_silent_server, ..EnsembleOptions::default() }
}

async fn check(instances: usize, program: Option<PathBuf>, faults: &[Fault]) {
    let mut stage = Stage::start_with(instances, EnsembleOptions { program, ..options_for(faults) }).await;
    stage.start_programs().await;
    stage.start_consumers();
    stage.all_are_current().await;
    for fault in faults {
        fault.strike(&mut stage).await;
    }
}

async fn check_starts(faults: impl IntoIterator<Item = Fault>) {
    for fault in faults {
        let mut stage = Stage::start_with(1, options_for(&[fault])).await;
        let contenders = stage.create_locks().await;
        let limit = fault.begin(&mut stage).await.unwrap();
        stage.title += " at the start";
        // Until then, the server may still accept the consumers.
        tokio::join!(stage.start_programs(), sleep(Duration::from_secs(6)));
        stage.beliefs.all.extend(contenders);
        stage.start_consumers();
        let is_told = |it: &Belief| !it.is_current && it.has_reason(limit == TOLD_OF_SILENCE);
        let what = format!("a reason for {}", stage.title);
        within(&what, limit, stage.beliefs.wait(&what, is_told)).await;
        let goes_on = |it: &Belief| fault != LockedOut || it.kind != "discovery" || !it.has_ended;
        stage.beliefs.assert("a stale start", goes_on);
        stage.beliefs.assert("no lock", |it| !it.is_lock() || it.shows.is_empty());
        let names_port = |it: &Belief| it.kind != "leader" || it.owner == "gateway" || it.message.contains("HTTP API");
        stage.beliefs.wait("a hint", |it| fault != WrongPort || names_port(it)).await;
        fault.end(&mut stage);
        within(&format!("current after {fault:?}"), CURRENT, stage.all_are_current()).await;
        stage.hand_locks_over().await;
        stage.queue_for_locks().await;
        stage.hand_locks_over().await;
    }
}

#[tokio::test]
async fn subscriber_without_access_is_told_and_cannot_resume_once_it_has_access() {
    let stage = Stage::start(0).await;
    stage.run(&["protect", "/app", CONSUMERS]);
    let poll = async |subject: &str, start: &str| {
        stage.hand_out(json!({"sub": subject}));
        let rest = stage
            .ensemble
            .server(Stage::SERVER)
            .rest()
            .with_token(&std::fs::read_to_string(stage.file("token")).unwrap());
        rest.get(&format!("/v1/watch?path=/app/cache&wait=10ms&{start}")).await.unwrap().json()
    };
    let from = format!("from={}", poll("another", "initial=true").await["next"].as_str().unwrap());
    assert_eq!(poll("another", &from).await["stale"], "NO_AUTH");
    assert_eq!(poll("me", &from).await["code"], "COMPACTED");
}

#[tokio::test]
async fn contender_of_lock_service_can_leave_when_it_is_locked_out() {
    let stage = Stage::start(0).await;
    let client =
        stage.ensemble.client(&[Stage::SERVER]).token_file(stage.file("token")).allow_token_without_tls().build();
    let session = client.open_session(WAIT_MAX).await.unwrap();
    let held = session.acquire_lock("/app/lock").await.unwrap();
    stage.run(&["protect", "/app"]);
    client.release_lock(&held.hold).await.unwrap();
    assert!(session.ephemerals().await.unwrap().paths.is_empty());
}

#[tokio::test]
async fn strict_consumers_are_current_or_told() {
    check(1, None, &[InvalidValue, LockedOut, ReplacedKey, ProxyWithoutRoute, NoQuorum { seconds: 15 }]).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn strict_consumers_outlast_all_faults_in_any_order() {
    let seed = std::env::var("QUORATE_SEED").map_or(1, |seed| seed.parse().unwrap());
    report::note(&format!("fault scenarios: QUORATE_SEED={seed}"));
    let mut all = [&REFUSALS[..], &DETOURS, &OUTAGES, &[RollingRestart, RestoredBackup, InvalidValue]].concat();
    let mut rng = Rng::new(seed);
    all.sort_by_cached_key(|_| rng.next_u64());
    check(1, None, &all).await;
}

#[tokio::test]
#[ignore = "needs the released program: tests/run --long fault-scenarios"]
async fn strict_consumers_of_released_servers_outlast_all_faults() {
    let all = [&REFUSALS[..], &DETOURS, &OUTAGES, &[RollingRestart, RestoredBackup]].concat();
    check(1, Some(released_binary()), &all).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn strict_ten_instances_of_each_library_stay_listed_through_outages() {
    check(10, None, &[4, 20, 60].map(|seconds| NoQuorum { seconds })).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn strict_consumers_that_start_without_access_say_so() {
    check_starts(REFUSALS).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn strict_consumers_that_start_behind_a_wrong_front_say_so() {
    check_starts(DETOURS).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn strict_consumers_that_start_in_an_outage_say_so() {
    check_starts(OUTAGES).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long fault-scenarios"]
async fn refused_consumers_make_one_attempt_in_a_few_seconds() {
    let mut stage = Stage::start(1).await;
    let calls = Arc::default();
    stage.start_programs().await;
    // This test would be the one that repeats their requests.
    stage.beliefs.all.retain(|belief| belief.owner != "gateway");
    stage.start_consumers();
    stage.all_are_current().await;
    stage.set_front(Mode::NoRoute(Arc::clone(&calls)));
    sleep(Duration::from_secs(30)).await;
    calls.lock().unwrap().clear();
    sleep(Duration::from_secs(60)).await;
    let calls = calls.lock().unwrap().clone();
    report::note(&format!("faults: calls of {} refused consumers in a minute: {calls:?}", stage.beliefs.all.len()));
    // A registration also has a session.
    let callers: usize = stage.beliefs.all.iter().map(|belief| 1 + usize::from(belief.kind == "registration")).sum();
    assert!(calls.values().sum::<usize>() <= callers * 60 / 2, "{calls:?}");

    stage.pass_to("grpc");
    stage.all_are_current().await;
    stage.replace_key();
    let rest = stage.ensemble.server(Stage::SERVER).rest();
    let count_after = async |seconds| {
        sleep(Duration::from_secs(seconds)).await;
        let metrics = String::from_utf8(rest.get("/metrics").await.unwrap().body.into()).unwrap();
        let refusals = metrics.lines().filter(|line| line.starts_with("quorate_credentials_refused_total"));
        refusals.map(|line| line.split_once(' ').unwrap().1.parse::<usize>().unwrap()).sum::<usize>()
    };
    let refused = count_after(30).await.abs_diff(count_after(60).await);
    report::note(&format!("faults: calls of {callers} callers with an invalid token in a minute: {refused}"));
    assert!((callers..=callers * 60 / 2).contains(&refused), "{refused}");
}
