//! Clock jumps: changed wall clocks, and suspended machines. They end no session, and changed wall clocks depose no
//! leader. Once the clocks are right again, new times and TTLs are right, too.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use quorate_client::{Client, CreateMode, Session, SessionState};
use quorate_tests::harness::{Ensemble, EnsembleOptions, WAIT_MAX, strict, wait};

use super::client;

/// Sizes of the jumps. Both exceed the timeout of the session.
const SHORT_JUMP_MS: i64 = 5 * 60_000;
const LONG_JUMP_MS: i64 = 26 * 3_600_000;

/// Time between the two checks after each change of the clocks.
const HOLD: Duration = Duration::from_millis(400);

/// Maximum delay of an expiry: the leader checks once a second, and then writes.
const LATE_MAX: Duration = Duration::from_secs(2);

/// Longer than the test, and shorter than some of the jumps.
const TTL: Duration = Duration::from_secs(600);

/// The time of a txn can differ this much from the leader's clock.
const TIME_ERROR_MS: i64 = 1_000;

/// A client with a session, an ephemeral, and a znode whose times are checked.
struct Owner {
    client: Client,
    session: Session,
}

impl Owner {
    async fn new(ensemble: &Ensemble) -> Owner {
        let client = client(ensemble, &[1, 2, 3]);
        let session = client.open_session(WAIT_MAX).await.unwrap();
        session.create("/owned", "").mode(CreateMode::Ephemeral).await.unwrap();
        client.create("/dated", "").await.unwrap();
        Owner { client, session }
    }

    /// Checks that the session is alive, and that new changes have the time of the leader's clock.
    async fn check(&self, situation: &str, offset_ms: i64) {
        self.check_session(situation).await;
        let began_ms = now_ms();
        let changed = self.client.set("/dated", situation).await.unwrap();
        let created = self.client.create("/dated/", "").mode(CreateMode::PersistentSequential).await.unwrap();
        for time_ms in [changed.stat.mtime_ms, created.stat.ctime_ms] {
            assert_since(began_ms, time_ms - offset_ms, situation);
        }
    }

    async fn check_session(&self, situation: &str) {
        self.client.set("/dated", situation).await.unwrap();
        // A server that may have lost its quorum disconnects the session, which then has to move.
        wait::until("the session to be connected", async || self.session.state() == SessionState::Connected).await;
        assert!(self.client.exists("/owned").await.unwrap().stat.is_some(), "{situation}: an ephemeral is deleted");
    }
}

/// Checks that the time of a txn is between the beginning of its call and now.
fn assert_since(began_ms: i64, time_ms: i64, situation: &str) {
    let expected = began_ms - TIME_ERROR_MS..=now_ms() + TIME_ERROR_MS;
    assert!(expected.contains(&time_ms), "{situation}: {time_ms} is not in {expected:?}");
}

fn now_ms() -> i64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as i64
}

async fn start_ensemble() -> Ensemble {
    let ensemble = Ensemble::start_with(EnsembleOptions { allows_faults: true, ..EnsembleOptions::default() });
    ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    ensemble
}

#[tokio::test]
async fn wall_clock_jumps_end_no_session_leadership_or_ttl() {
    let began = Instant::now();
    let ensemble = start_ensemble().await;
    let leader = ensemble.leader().await;
    let follower = ensemble.others(leader)[0];
    let epoch = ensemble.fetch_status(leader).await.header.epoch;
    let owner = Owner::new(&ensemble).await;
    owner.client.create("/fleeting", "").mode(CreateMode::Ttl(TTL)).await.unwrap();
    for offset_ms in [SHORT_JUMP_MS, -SHORT_JUMP_MS, LONG_JUMP_MS, -LONG_JUMP_MS, 0] {
        for servers in [&[leader][..], &[follower], &[1, 2, 3]] {
            let situation = format!("the clocks of {servers:?} are off by {offset_ms} ms");
            servers.iter().for_each(|id| ensemble.server(*id).faults().set_wall_clock(offset_ms));
            // The leader's clock is changed in the first round, and stays changed in the next two rounds.
            owner.check(&situation, offset_ms).await;
            tokio::time::sleep(HOLD).await;
            owner.check(&situation, offset_ms).await;
            assert!(
                owner.client.exists("/fleeting").await.unwrap().stat.is_some(),
                "{situation}: the znode expired too early"
            );
        }
    }
    let status = ensemble.fetch_status(leader).await;
    assert_eq!((status.leader_id, status.header.epoch), (leader.into(), epoch), "the leader was deposed");
    // There is at most one warning a minute.
    let warnings = ensemble.server(leader).log().matches("wall clock jumped").count() as u64;
    assert!((1..=1 + began.elapsed().as_secs() / 60).contains(&warnings), "{warnings} warnings");
    ensemble.wait_until_converged().await;
}

#[tokio::test]
async fn strict_ttls_and_times_are_right_after_writes_with_a_wrong_clock() {
    let mut ensemble = start_ensemble().await;
    let leader = ensemble.leader().await;
    let writer = client(&ensemble, &[1, 2, 3]);
    let short = Duration::from_secs(2);
    for offset_ms in [24 * 3_600_000, -100_000] {
        ensemble.server(leader).faults().set_wall_clock(offset_ms);
        let began = Instant::now();
        writer.create("/fleeting", "").mode(CreateMode::Ttl(short)).await.unwrap();
        ensemble.server(leader).faults().set_wall_clock(0);
        let began_ms = now_ms();
        let created = writer.create("/dated/", "").mode(CreateMode::PersistentSequential).parents().await.unwrap();
        assert_since(began_ms, created.stat.ctime_ms, &format!("after an offset of {offset_ms} ms"));
        let is_gone = async || writer.exists("/fleeting").await.unwrap().stat.is_none();
        wait::until("the znode to expire", is_gone).await;
        let after = began.elapsed();
        assert!(after >= short, "the znode expired after {after:?}");
        strict::at_most("delay of an expiry", after - short, LATE_MAX);
    }
    // A new leader measures the lifetime of the znode with its own clock.
    let began = Instant::now();
    writer.create("/fleeting", "").mode(CreateMode::Ttl(short)).await.unwrap();
    ensemble.kill(leader);
    let is_gone = async || writer.exists("/fleeting").await.ok()?.stat.is_none().then_some(());
    wait::until("the znode to expire under another leader", is_gone).await;
    assert!(began.elapsed() >= short, "the znode expired after {:?}", began.elapsed());
    ensemble.restart(leader);
    ensemble.wait_until_converged().await;
}

#[tokio::test]
async fn suspended_machines_end_no_session() {
    let ensemble = start_ensemble().await;
    let owner = Owner::new(&ensemble).await;
    for suspended in [Duration::from_millis(SHORT_JUMP_MS as u64), Duration::from_millis(LONG_JUMP_MS as u64)] {
        let leader = ensemble.leader().await;
        for servers in [&[leader][..], &[ensemble.others(leader)[0]], &[1, 2, 3]] {
            for id in servers {
                ensemble.server(*id).faults().suspend(suspended);
            }
            let situation = format!("{servers:?} were suspended for {suspended:?}");
            ensemble.wait_until_serving(&[1, 2, 3]).await;
            owner.check_session(&situation).await;
            tokio::time::sleep(HOLD).await;
            owner.check_session(&situation).await;
        }
    }
    // A server that counted the suspension as inactivity of its clients would have expired the session by now.
    tokio::time::sleep(LATE_MAX).await;
    owner.check_session("all machines were suspended").await;
    ensemble.wait_until_converged().await;
}
