//! Quorate takes over a real ZooKeeper ensemble while kazoo and Curator use it, and gives it back.
//!
//! | file | holds |
//! | --- | --- |
//! | `fleet` | three servers of each system, and the commands of an operator |
//! | `load`, `Load.java`, `load.py` | clients with registers, logs, locks and watches, and the check of their history |
//! | `session` | a client for single requests |
//! | `following`, `tls_client.py` | the copy of ZooKeeper's state: its content, TLS and SASL between servers, and the refusals |
//! | `same_tree` | paths outside of ASCII, and ZooKeeper's own znodes after the way back |
//! | `hanging_lock`, `Contender.java`, `contender.py` | what a lost connection does to locks with ZooKeeper alone |
//! | `kills` | servers of both systems are killed in each phase |
//! | `kafka`, `KafkaUser.java` | a broker with its clients |
//! | `manual` | the steps in the manual, as they are printed |
//! | `million` | a large state with many sessions |

mod fleet;
mod following;
mod hanging_lock;
mod kafka;
mod kills;
mod load;
mod manual;
mod million;
mod same_tree;
mod session;

use std::time::Duration;

use quorate_simulation::report;
use quorate_tests::harness::{send_signal, strict};

use self::fleet::{Fleet, FleetOptions};
use self::load::Load;

/// Maximum time between two writes of a client, if no server fails. Java's clients wait up to 1 s to reconnect.
const GAP_MAX: Duration = Duration::from_secs(2);

/// Keeps a busy machine from aborting a takeover.
pub(super) const PATIENCE: &str = "--abort-after=30s";

#[tokio::test]
async fn strict_zookeeper_3_9_is_taken_over_and_given_back() {
    take_over_and_give_back(None).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long takeovers"]
async fn strict_zookeeper_3_5_is_taken_over_and_given_back() {
    take_over_and_give_back(Some("3.5.10")).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long takeovers"]
async fn strict_other_versions_are_taken_over_and_given_back() {
    for version in ["3.4.14", "3.6.4", "3.7.2", "3.8.4"] {
        take_over_and_give_back(Some(version)).await;
    }
}

async fn take_over_and_give_back(version: Option<&'static str>) {
    let mut fleet = Fleet::start(FleetOptions { version, ..FleetOptions::default() }).await;
    let mut load = Load::start(&fleet.relay_addresses(), version).await;
    let status = fleet.wait_until_ready().await;
    assert_eq!(status["digest_equal"].as_bool(), fleet.has_digests().then_some(true), "{status}");
    fleet
        .wait_for_status("a relay for each session", |status| status["relayed_connections"] == status["sessions"])
        .await;

    let rehearsal =
        load.gap_during(async { assert_eq!(fleet.takeover(&["--rehearse", PATIENCE]).await["phase"], "following") });
    let rehearsal = rehearsal.await;

    // ZooKeeper's leader does not commit the sentinel in time.
    fleet.wait_until_ready().await;
    let leader = fleet.zookeeper[fleet.zookeeper_leader().await].pid();
    let abort = load.gap_during(async {
        send_signal(leader, "STOP");
        let refusal = fleet.refusal(&["takeover", "--abort-after", "300ms"]).await;
        send_signal(leader, "CONT");
        assert!(refusal.contains("aborted, and ZooKeeper continues: ZooKeeper has not committed"), "{refusal}");
    });
    let abort = abort.await;

    fleet.wait_until_ready().await;
    let mut paused_ms = 0;
    let switch = load.gap_during(async {
        let status = fleet.takeover(&[PATIENCE]).await;
        assert_eq!(status["phase"], "leading");
        assert_eq!(status["digest_equal"].as_bool(), fleet.has_digests().then_some(true), "{status}");
        paused_ms = status["paused_ms"].as_u64().unwrap();
    });
    let switch = switch.await;
    strict::at_most("ms until a takeover is decided", paused_ms, 1_000);
    let refusal = fleet.refusal(&["takeover", "--back"]).await;
    assert!(refusal.contains("ZooKeeper still runs"), "{refusal}");
    fleet.stop_zookeeper().await;
    // These sessions are opened in Quorate, and have to survive the way back, too.
    load.add_clients().await;

    let back = load.gap_during(fleet.go_back()).await;
    let status = fleet.wait_until_ready().await;
    assert_eq!(status["digest_equal"].as_bool(), fleet.has_digests().then_some(true), "{status}");
    let again = load.gap_during(async { assert_eq!(fleet.takeover(&[PATIENCE]).await["phase"], "leading") }).await;
    fleet.stop_zookeeper().await;
    assert_eq!(fleet.takeover(&["--end"]).await["phase"], "ended");
    assert!(fleet.refusal(&["takeover", "--back"]).await.contains("no way back"));

    let writes = load.finish(&fleet).await;
    report::note(&format!(
        "takeover of {}: {writes} writes checked; decided in {paused_ms} ms; longest gaps: rehearsal {rehearsal:.2?}, \
         abort {abort:.2?}, takeover {switch:.2?}, way back {back:.2?}, second takeover {again:.2?}",
        fleet.installation.describe()
    ));
    strict::at_most("the longest gap around a takeover", rehearsal.max(abort).max(switch).max(again), GAP_MAX);
}
