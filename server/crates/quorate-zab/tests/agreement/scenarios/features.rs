//! The features that all members support, during a rolling update and while a member is down.

use quorate_types::{Features, IncarnationId};
use quorate_zab::{Input, MemberRole, RememberedFeatures, Zab};

use super::membership::{participants, reconfigure, reconfigure_to};
use super::*;

#[test]
fn features_are_common_once_all_members_are_updated() {
    let mut world = World::new(7, WorldConfig { previous_release: vec![ONE, TWO], ..WorldConfig::of(&[1, 2, 3]) });
    let leader = start_and_settle(&mut world, &[ONE, TWO, THREE]);
    let common = |world: &World| world.zab(leader).map(Zab::common_features);
    assert_eq!(common(&world), Some(Features::BASELINE));
    for (updated, expected) in [(ONE, Features::BASELINE), (TWO, Features::ALL)] {
        update(&mut world, updated);
        assert_eq!(settle(&mut world), leader);
        assert_eq!(common(&world), Some(expected), "after the update of server {updated}");
    }
}

#[test]
fn unconnected_member_has_no_features() {
    let mut world = three_servers();
    start(&mut world, &[ONE, TWO]);
    let leader = settle(&mut world);
    assert_eq!(world.zab(leader).map(Zab::common_features), Some(Features::NONE));
    world.start(THREE);
    let is_common = |world: &World| world.zab(leader).is_some_and(|zab| zab.common_features() == Features::ALL);
    assert!(world.run_until(SETTLE_MS, is_common));
}

fn remembered(world: &World, id: ServerId) -> RememberedFeatures {
    world.zab(id).unwrap().remembered_features().unwrap().clone()
}

fn start_with(world: &mut World, id: ServerId, remembered: RememberedFeatures) {
    world.start(id);
    world.step(id, Input::Recalled(remembered));
    rest(world);
}

/// Restarts a server with what it remembers. Returns the features that are then common to it.
fn restart(world: &mut World, id: ServerId) -> Features {
    let remembered = remembered(world, id);
    crash(world, &[id]);
    start_with(world, id, remembered);
    world.zab(id).unwrap().common_features()
}

/// Server 3 has led these servers, and is down now.
fn without_server_3(config: WorldConfig) -> World {
    let mut world = World::new(7, config);
    let others: Vec<ServerId> = world.ids().into_iter().filter(|id| *id != THREE).collect();
    start(&mut world, &others);
    start_and_settle(&mut world, &[THREE]);
    rest(&mut world);
    crash(&mut world, &[THREE]);
    rest(&mut world);
    world
}

#[test]
fn followers_remember_features_until_a_member_lacks_them() {
    let mut world = without_server_3(WorldConfig::of(&[1, 2, 3]));
    assert_eq!([ONE, TWO, ONE].map(|id| restart(&mut world, id)), [Features::ALL; 3]);
    world.config.previous_release.push(TWO);
    restart(&mut world, TWO);
    assert_eq!(world.zab(ONE).unwrap().common_features(), Features::BASELINE);
    update(&mut world, TWO);
    assert_eq!(restart(&mut world, ONE), Features::BASELINE, "server 3 may have gone back, too");
}

#[test]
fn features_are_remembered_only_if_announced_at_the_same_time() {
    let mut world = without_server_3(WorldConfig { previous_release: vec![TWO], ..WorldConfig::of(&[1, 2, 3]) });
    update(&mut world, TWO);
    assert_eq!(restart(&mut world, ONE), Features::BASELINE);
}

#[test]
fn features_of_another_founding_are_forgotten() {
    let mut world = without_server_3(WorldConfig::of(&[1, 2, 3]));
    let foreign = RememberedFeatures { incarnation_id: Some(IncarnationId(77)), ..remembered(&world, ONE) };
    crash(&mut world, &[ONE]);
    start_with(&mut world, ONE, foreign);
    assert_eq!(world.zab(ONE).unwrap().common_features(), Features::NONE);
}

#[test]
fn new_member_does_not_inherit_the_features_of_its_id() {
    for skips_records in [false, true] {
        let mut world = without_server_3(WorldConfig::of(&[1, 2, 3, 4, 5]));
        let before = remembered(&world, ONE);
        crash(&mut world, &[ONE]);
        rest(&mut world);
        reconfigure(&mut world, &[ONE, TWO, FOUR, FIVE]).unwrap();
        rest(&mut world);
        let mut members = participants(&world.ids());
        members.get_mut(&THREE).unwrap().role = MemberRole::Observer;
        reconfigure_to(&mut world, members).unwrap();
        let leader = rest(&mut world);
        if skips_records {
            compact(&mut world, leader);
        }
        assert_eq!(remembered(&world, TWO).members, [ONE, FOUR, FIVE].into());
        start_with(&mut world, ONE, before);
        assert_eq!(world.zab(ONE).unwrap().common_features(), Features::NONE, "{skips_records}");
    }
}
