//! A million znodes and 5,000 sessions: the lag, the memory and the pauses are reported, not limited.

use std::time::Instant;

use futures_util::future::join_all;
use quorate_jute::Request;
use quorate_simulation::report;
use quorate_tests::harness::ProcessStats;
use quorate_tests::harness::zookeeper::ZooKeeperOptions;
use quorate_tests::harness::zookeeper::create_flags::{EPHEMERAL, PERSISTENT};

use super::fleet::Unfollowed;
use super::session::{Session, create, set};

/// There are this many parents, each with as many children.
const FAN_OUT: usize = 1_000;

const SESSIONS: usize = 5_000;

/// Number of sessions that are opened at the same time.
const OPENED_TOGETHER: usize = 100;

/// Number of writes whose lag is measured.
const PROBES: usize = 500;

#[tokio::test]
#[ignore = "needs minutes: tests/run --long takeovers"]
async fn a_million_znodes_and_5000_sessions_are_taken_over() {
    let files = rustix::process::getrlimit(rustix::process::Resource::Nofile);
    rustix::process::setrlimit(
        rustix::process::Resource::Nofile,
        rustix::process::Rlimit { current: files.maximum, ..files },
    )
    .unwrap();
    let options = ZooKeeperOptions {
        java_arguments: vec!["-Xms1g".to_owned()],
        settings: vec!["maxSessionTimeout=300000".to_owned()],
    };
    let alone = Unfollowed::start(None, options).await;
    fill(Session::open(alone.zookeeper[0].address()).await).await;

    let began = Instant::now();
    let mut fleet = alone.follow(vec!["--zookeeper-session-timeout-ms-max=300000".to_owned()]);
    fleet.wait_for_status("the state", |status| !status["followed_zxid"].is_null()).await;
    let loaded = began.elapsed();
    fleet.wait_until_ready().await;
    let mut sessions = Vec::new();
    while sessions.len() < SESSIONS {
        let open = async |number: usize| {
            let mut session = Session::open(fleet.relay_address(number % 3)).await;
            session.call(create(&format!("/member-{number}"), None, EPHEMERAL)).await;
            session
        };
        sessions.extend(join_all((sessions.len()..sessions.len() + OPENED_TOGETHER).map(open)).await);
    }

    // From ZooKeeper's reply until a follower of Quorate shows the write.
    let leader = fleet.quorate.leader().await;
    let reader = fleet.quorate.client(&[leader % 3 + 1]).build();
    let mut lags = Vec::new();
    for value in (0..PROBES).map(|number| number.to_string()) {
        sessions[0].call(set("/0", value.as_bytes())).await;
        let acknowledged = Instant::now();
        while reader.get("/0").await.unwrap().data.as_deref() != Some(value.as_bytes()) {}
        lags.push(acknowledged.elapsed());
    }
    lags.sort_unstable();
    let status = fleet.wait_until_ready().await;
    assert_eq!((&status["sessions"], &status["digest_equal"]), (&SESSIONS.into(), &true.into()), "{status}");
    let memory = |pid: u32| {
        format!(
            "{} MB (at most {})",
            ProcessStats::of(pid).resident_bytes / 1_000_000,
            ProcessStats::of(pid).peak_bytes / 1_000_000
        )
    };
    let [of_leader, of_follower] = [leader, leader % 3 + 1].map(|id| memory(fleet.quorate.server(id).pid()));
    let of_zookeeper = memory(fleet.zookeeper[fleet.zookeeper_leader().await].pid());

    let began = Instant::now();
    let relays = [0, 1, 2].map(|index| fleet.relay_address(index));
    let resume = async |(number, session): (usize, &mut Session)| {
        session.resume_when_closed(relays[number % 3]).await;
        session.call(set(&format!("/member-{number}"), b"kept")).await;
    };
    let (status, _) = tokio::join!(fleet.takeover(&[]), join_all(sessions.iter_mut().enumerate().map(resume)));
    let paused = began.elapsed();
    fleet.stop_zookeeper().await;
    let began = Instant::now();
    fleet.go_back().await;
    sessions[0].resume_when_closed(relays[0]).await;
    sessions[0].call(set("/member-0", b"back")).await;
    report::note(&format!(
        "takeover of {} znodes and {SESSIONS} sessions: loaded in {loaded:.1?}; lag p50 {:.1?}, p99 {:.1?}; memory of the \
         leader {of_leader}, of a follower {of_follower}, of ZooKeeper's leader {of_zookeeper}; decided in {} ms, all \
         sessions have written again after {paused:.2?}; way back {:.1?}",
        status["znodes"],
        lags[PROBES / 2],
        lags[PROBES * 99 / 100],
        status["paused_ms"],
        began.elapsed()
    ));
}

async fn fill(mut session: Session) {
    for parent in (0..FAN_OUT).map(|number| format!("/{number}")) {
        let children = (0..FAN_OUT).map(|number| format!("{parent}/child-{number}"));
        let paths: Vec<String> = std::iter::once(parent.clone()).chain(children).collect();
        session
            .call(Request::Multi(paths.iter().map(|path| create(path, Some(&[7; 100]), PERSISTENT)).collect()))
            .await;
    }
    session.call(Request::CloseSession).await;
}
