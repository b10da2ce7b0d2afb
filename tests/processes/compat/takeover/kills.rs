//! The leader and a follower of each system are killed in each phase, while clients write.

use std::time::Duration;

use quorate_client::proto::TakeoverPhase;
use quorate_simulation::report;
use quorate_tests::harness::{send_signal, strict, wait};

use super::GAP_MAX;
use super::fleet::{Fleet, FleetOptions, Unfollowed};
use super::load::Load;

/// Number of kills from which the cost of a kill for ZooKeeper alone is taken. Its clients wait for a random time.
const BASELINE_KILLS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Victim {
    ZooKeeperLeader,
    ZooKeeperFollower,
    QuorateLeader,
    QuorateFollower,
}

/// A server, by its index or id.
#[derive(Clone, Copy)]
enum Server {
    ZooKeeper(usize),
    Quorate(u8),
}

const ALL: [Victim; 4] =
    [Victim::ZooKeeperLeader, Victim::ZooKeeperFollower, Victim::QuorateLeader, Victim::QuorateFollower];

#[tokio::test]
async fn leaders_are_killed_during_a_takeover() {
    let mut fleet = Fleet::start(FleetOptions::default()).await;
    let mut load = Load::start(&fleet.relay_addresses(), None).await;
    for victim in [Victim::QuorateLeader, Victim::ZooKeeperLeader] {
        kill_while_closing(victim, &mut fleet, &mut load).await;
    }
    load.finish(&fleet).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long takeovers"]
async fn strict_each_server_is_killed_in_each_phase() {
    let [of_leader, of_follower] = gaps_of_zookeeper_alone().await;
    let mut fleet = Fleet::start(FleetOptions::default()).await;
    let mut load = Load::start(&fleet.relay_addresses(), None).await;
    let mut gaps = Vec::new();
    for victim in ALL {
        fleet.wait_until_ready().await;
        gaps.push(("following", victim, kill_and_restart(victim, &mut fleet, &mut load).await));
    }
    for victim in ALL {
        gaps.push(("closing", victim, kill_while_closing(victim, &mut fleet, &mut load).await));
        if fleet.takeover(&["status"]).await["phase"] == "leading" {
            fleet.stop_zookeeper().await;
            load.gap_during(fleet.go_back()).await;
        }
    }
    fleet.wait_until_ready().await;
    load.gap_during(async { drop(fleet.takeover(&[]).await) }).await;
    for victim in ALL {
        gaps.push(("leading", victim, kill_and_restart(victim, &mut fleet, &mut load).await));
    }
    for victim in ALL {
        fleet.stop_zookeeper().await;
        let gap = load.gap_during(kill_while_returning(victim, &mut fleet)).await;
        report::note(&format!("takeover, {victim:?} killed on the way back: gap {gap:.2?}"));
        fleet.wait_until_ready().await;
        load.gap_during(async { drop(fleet.takeover(&[]).await) }).await;
    }
    let writes = load.finish(&fleet).await;
    report::note(&format!("takeover with kills: {writes} writes checked"));
    for (phase, victim, gap) in gaps {
        let alone =
            if matches!(victim, Victim::ZooKeeperLeader | Victim::QuorateLeader) { of_leader } else { of_follower };
        strict::at_most(&format!("gap with {victim:?} killed while {phase}"), gap, alone + GAP_MAX);
    }
}

/// The longest gaps of clients without Quorate, if ZooKeeper's leader is killed, and if a follower is.
async fn gaps_of_zookeeper_alone() -> [Duration; 2] {
    let mut alone = Unfollowed::start(None, Default::default()).await;
    let mut load = Load::start(&alone.addresses(), None).await;
    let mut gaps = [Duration::ZERO; 2];
    for kill in 0..2 * BASELINE_KILLS {
        let mut leader = 0;
        while !alone.zookeeper[leader % 3].leads().await {
            leader += 1;
        }
        let victim = &mut alone.zookeeper[(leader + kill % 2) % 3];
        gaps[kill % 2] = gaps[kill % 2].max(load.gap_during(async { victim.kill() }).await);
        victim.restart();
        victim.wait_until_serving().await;
    }
    load.stop().await;
    gaps
}

async fn kill_and_restart(victim: Victim, fleet: &mut Fleet, load: &mut Load) -> Duration {
    let server = find(victim, fleet).await;
    let gap = load.gap_during(async { kill(server, fleet) }).await;
    restart(server, fleet).await;
    gap
}

/// Kills a server while the sentinel is on its way. The takeover may succeed or be aborted.
async fn kill_while_closing(victim: Victim, fleet: &mut Fleet, load: &mut Load) -> Duration {
    fleet.wait_until_ready().await;
    let server = find(victim, fleet).await;
    let leader = fleet.zookeeper_leader().await;
    let leader = fleet.zookeeper[leader].pid();
    let operator = fleet.quorate.client(&[1, 2, 3]).build();
    operator.takeover().await.unwrap();
    let gap = load.gap_during(async {
        // ZooKeeper's leader is paused, so that the phase lasts until the kill.
        send_signal(leader, "STOP");
        let taking_over = tokio::spawn(operator.take_over(Default::default()).into_future());
        // On a busy machine, the takeover may be aborted before the test has seen this phase.
        let is_closing = async || {
            taking_over.is_finished()
                || operator.takeover().await.is_ok_and(|status| status.phase() == TakeoverPhase::Closing)
        };
        wait::until("the relays to close", is_closing).await;
        kill(server, fleet);
        if victim != Victim::ZooKeeperLeader {
            send_signal(leader, "CONT");
        }
        drop(taking_over.await.unwrap());
    });
    let gap = gap.await;
    restart(server, fleet).await;
    gap
}

async fn kill_while_returning(victim: Victim, fleet: &mut Fleet) {
    fleet.takeover(&["--back"]).await;
    let is_of_quorate = matches!(victim, Victim::QuorateLeader | Victim::QuorateFollower);
    if !is_of_quorate {
        fleet.export().await;
        fleet.start_zookeeper().await;
    }
    let server = find(victim, fleet).await;
    kill(server, fleet);
    if is_of_quorate {
        fleet.quorate.leader().await;
        fleet.export().await;
        fleet.start_zookeeper().await;
    }
    restart(server, fleet).await;
}

async fn find(victim: Victim, fleet: &Fleet) -> Server {
    match victim {
        Victim::ZooKeeperLeader => Server::ZooKeeper(fleet.zookeeper_leader().await),
        Victim::ZooKeeperFollower => Server::ZooKeeper((fleet.zookeeper_leader().await + 1) % 3),
        Victim::QuorateLeader => Server::Quorate(fleet.quorate.leader().await),
        Victim::QuorateFollower => Server::Quorate(fleet.quorate.leader().await % 3 + 1),
    }
}

fn kill(server: Server, fleet: &mut Fleet) {
    match server {
        Server::ZooKeeper(index) => fleet.zookeeper[index].kill(),
        Server::Quorate(id) => fleet.quorate.kill(id),
    }
}

async fn restart(server: Server, fleet: &mut Fleet) {
    match server {
        Server::ZooKeeper(index) => {
            fleet.zookeeper[index].restart();
            fleet.zookeeper[index].wait_until_serving().await;
        }
        Server::Quorate(id) => {
            fleet.quorate.restart(id);
            fleet.quorate.wait_until_serving(&[id]).await;
        }
    }
}
