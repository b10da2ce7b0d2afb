//! The status of the ensemble, as each server reports it.

use quorate_types::{Ensemble, MemberRole, MemberState, MemberStatus};
use quorate_zab::{Timing, Zab};

use super::*;

/// The status that `reporter` reports.
fn view(world: &World, reporter: ServerId) -> Ensemble {
    world.zab(reporter).map(Zab::ensemble).unwrap()
}

fn member(ensemble: &Ensemble, server: ServerId) -> &MemberStatus {
    ensemble.members.iter().find(|member| member.server == server).unwrap()
}

#[test]
fn leader_reports_progress_of_all_members() {
    let config = WorldConfig { joiners: vec![FOUR], ..WorldConfig::of(&[1, 2, 3]) };
    let mut world = World::new(7, config);
    start(&mut world, &[FOUR]);
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    // The joiner is readmitted by a new epoch.
    world.run(15_000);
    settle(&mut world);
    let last = propose(&mut world, THREE, 3);
    world.run(500);

    let seen = view(&world, THREE);
    assert_eq!((seen.reported_by, seen.leader, seen.quorum), (THREE, THREE, 2));
    assert_eq!((seen.version, seen.pending, seen.epoch), (Zxid::ZERO, None, last.epoch()));
    assert_eq!(seen.members.iter().map(|member| member.server).collect::<Vec<_>>(), [ONE, TWO, THREE, FOUR]);
    for server in [ONE, TWO] {
        let follower = member(&seen, server);
        assert_eq!((follower.role, follower.state), (Some(MemberRole::Participant), MemberState::Following));
        assert_eq!((follower.zxid, follower.behind, follower.lag_ms), (Some(last), Some(0), Some(0)));
        assert!(follower.latency_ms.is_some_and(|latency_ms| latency_ms < 20), "{follower:?}");
        assert!(!follower.is_synchronizing && !follower.is_amnesiac);
    }
    assert_eq!((member(&seen, THREE).state, member(&seen, THREE).zxid), (MemberState::Leading, Some(last)));
    let joiner = member(&seen, FOUR);
    assert_eq!((joiner.role, joiner.state), (None, MemberState::Observing));
}

#[test]
fn silent_follower_lags_and_becomes_unreachable() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    world.run(500);
    block_outgoing(&mut world, TWO);
    propose(&mut world, THREE, 3);
    world.run(150);
    let seen = view(&world, THREE);
    let silent = member(&seen, TWO);
    assert_eq!((silent.state, silent.behind), (MemberState::Following, Some(3)));
    assert!(silent.lag_ms.is_some_and(|lag_ms| (100..=155).contains(&lag_ms)), "{silent:?}");
    assert_eq!(member(&seen, ONE).lag_ms, Some(0));

    isolate(&mut world, TWO);
    world.run(2_000);
    let seen = view(&world, THREE);
    let gone = member(&seen, TWO);
    assert_eq!((gone.state, gone.zxid, gone.lag_ms), (MemberState::Unreachable, None, None));

    let alone = view(&world, TWO);
    assert_eq!((alone.reported_by, alone.leader), (TWO, ServerId(0)));
    let states: Vec<MemberState> = alone.members.iter().map(|member| member.state).collect();
    assert_eq!(states, [MemberState::Unreachable, MemberState::Looking, MemberState::Unreachable]);
}

#[test]
fn reads_do_not_shorten_reported_lag() {
    let config = WorldConfig::of(&[1]);
    let timing = Timing { hang_limit_ms: 10_000, ..config.timing };
    let mut world = World::new(7, WorldConfig { joiners: vec![TWO], timing, disk_ms: (1, 1), ..config });
    start(&mut world, &[ONE, TWO]);
    // The joiner is readmitted by a new epoch.
    world.run(1_000);
    settle(&mut world);
    world.stall_disk(TWO);
    for _ in 0..2_000 {
        propose(&mut world, ONE, 1);
        // The leader sends a ping to confirm this read.
        world.read(ONE);
    }
    let seen = view(&world, ONE);
    let lag_ms = member(&seen, TWO).lag_ms;
    assert!(lag_ms.is_some_and(|lag_ms| lag_ms > 1_900), "{lag_ms:?}");
}

#[test]
fn follower_reports_leader_and_roles_of_others() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    world.run(500);
    let seen = view(&world, ONE);
    assert_eq!((seen.reported_by, seen.leader), (ONE, THREE));
    let states: Vec<MemberState> = seen.members.iter().map(|member| member.state).collect();
    assert_eq!(states, [MemberState::Following, MemberState::Following, MemberState::Leading]);
    assert_eq!(member(&seen, TWO).zxid, None, "only the leader knows a follower's progress");
}
