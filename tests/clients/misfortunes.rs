//! Misfortunes against the consumers of all libraries, of the command line and of the gateway, side by side.
//!
//! The rule: a consumer shows the truth or has said that it may not, and it shows the truth again after the misfortune.
//! Only a plain watch may end with an error instead.

mod beliefs;
mod consumers;
mod front;
mod stage;

use std::time::Duration;

use quorate_simulation::report;
use quorate_storage::sim::Rng;
use tokio::time::{Instant, sleep, sleep_until};

use self::Misfortune::*;
use self::beliefs::Belief;
use self::front::Mode;
use self::stage::Stage;

const TOLD: Duration = Duration::from_secs(15);
const TOLD_OF_SILENCE: Duration = Duration::from_secs(25);
const CURRENT: Duration = Duration::from_secs(10);

/// Longer than the sessions of registrations, and than any patience with a broken connection.
const AFTERMATH: Duration = Duration::from_secs(12);

#[derive(Clone, Copy, Debug)]
enum Misfortune {
    LateToken,
    WithdrawnScopes,
    ProxyWithoutRoute,
    ProxyDown,
    SilentProxy,
    CutOff,
    HangingServer,
    NoQuorum { seconds: u64 },
    RollingRestart,
    RestoredBackup,
}

impl Misfortune {
    async fn strike(self, stage: &mut Stage) {
        stage.title = format!("{self:?}");
        let server = Stage::SERVER;
        match self {
            LateToken => {
                let token = stage.replace_key();
                stage.all_are_told(TOLD).await;
                stage.hand_out(&token);
            }
            WithdrawnScopes => {
                stage.permit(&["cluster:read"]);
                stage.all_are_told(TOLD).await;
                stage.permit(&Stage::SCOPES);
            }
            ProxyWithoutRoute => stage.behind(Mode::NoRoute, TOLD).await,
            ProxyDown => stage.behind(Mode::Down, TOLD).await,
            SilentProxy => stage.behind(Mode::Silent, TOLD_OF_SILENCE).await,
            CutOff => {
                stage.ensemble.network().isolate(server);
                stage.all_are_told(TOLD).await;
                stage.ensemble.network().heal();
            }
            HangingServer => {
                stage.ensemble.server(server).pause();
                stage.all_are_told(TOLD_OF_SILENCE).await;
                stage.ensemble.server(server).resume();
            }
            NoQuorum { seconds } => {
                let (listed, others) = (stage.instances().await, stage.ensemble.others(server));
                others.iter().for_each(|id| stage.ensemble.kill(*id));
                let end = Instant::now() + Duration::from_secs(seconds);
                if seconds >= TOLD.as_secs() {
                    stage.all_are_told(TOLD).await;
                }
                sleep_until(end).await;
                others.iter().for_each(|id| stage.ensemble.restart(*id));
                tokio::join!(stage.all_are_current(CURRENT), sleep(AFTERMATH));
                assert_eq!(stage.instances().await, listed, "healthy instances have left the list");
            }
            RollingRestart => {
                for id in 1..=3 {
                    stage.restart(id).await;
                }
                sleep(AFTERMATH).await;
                stage.beliefs.wait("no alarm", Duration::ZERO, |belief| !belief.was_alarmed).await;
            }
            RestoredBackup => stage.go_back_in_time().await,
        }
        stage.all_are_current(CURRENT).await;
    }
}

async fn check(instances: usize, misfortunes: impl IntoIterator<Item = Misfortune>) {
    let mut stage = Stage::start(instances).await;
    stage.open_front();
    stage.start_consumers().await;
    stage.all_are_current(CURRENT).await;
    for misfortune in misfortunes {
        misfortune.strike(&mut stage).await;
    }
}

#[tokio::test]
async fn consumers_are_current_or_told() {
    check(1, [LateToken, ProxyWithoutRoute, NoQuorum { seconds: 15 }]).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long misfortunes"]
async fn consumers_outlast_all_misfortunes_in_any_order() {
    let seed = std::env::var("QUORATE_SEED").map_or(1, |seed| seed.parse().unwrap());
    report::note(&format!("misfortunes: QUORATE_SEED={seed}"));
    let refusals = [LateToken, WithdrawnScopes, ProxyWithoutRoute];
    let mut all =
        [&refusals[..], &[ProxyDown, SilentProxy, CutOff, HangingServer, RollingRestart, RestoredBackup]].concat();
    let mut rng = Rng::new(seed);
    all.sort_by_cached_key(|_| rng.next_u64());
    check(1, all).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long misfortunes"]
async fn ten_instances_of_each_library_stay_listed_through_outages() {
    check(10, [4, 20, 60].map(|seconds| NoQuorum { seconds })).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long misfortunes"]
async fn consumers_that_start_before_the_servers_say_so() {
    let mut stage = Stage::start(1).await;
    stage.start_consumers().await;
    stage.beliefs.wait("a reason", TOLD, Belief::has_reason).await;
    stage.open_front();
    stage.all_are_current(CURRENT).await;
}
