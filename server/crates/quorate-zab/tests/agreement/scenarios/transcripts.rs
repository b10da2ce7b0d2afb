//! Common faults with the production timing, each with a checked-in transcript of its decisions. A change of the
//! protocol shows as a diff of these files. `SNAPSHOTS=overwrite cargo test -p quorate-zab transcripts` rewrites them.

use std::path::Path;

use quorate_zab::Timing;
use snapbox::Data;

use super::*;

/// Long enough for every timeout that these scenarios meet.
const FAULT_MS: u64 = 3_000;

/// Servers that serve, with the last one as their leader.
fn serving(voters: &[u8]) -> World {
    let mut world = World::new(7, WorldConfig { timing: Timing::default(), ..WorldConfig::of(voters) });
    let ids = world.ids();
    let leader = start_and_settle(&mut world, &ids);
    propose(&mut world, leader, 3);
    world.run(1_000);
    world.decisions.clear();
    world
}

/// Runs `fault`, lets the servers settle, and compares their decisions with the transcript `name`.
fn check(name: &str, mut world: World, fault: impl FnOnce(&mut World)) {
    let began_ms = world.now_ms;
    fault(&mut world);
    world.run(FAULT_MS);
    settle(&mut world);
    let lines = world.decisions.iter().map(|(at_ms, id, decision)| {
        format!("{:>5} ms  server {id}  {:<22}  {decision}\n", at_ms - began_ms, decision.cause())
    });
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/agreement/transcripts/{name}.txt"));
    snapbox::assert_data_eq!(lines.collect::<String>(), Data::read_from(&path, None).raw());
}

fn pause(world: &mut World, id: ServerId) {
    world.server(id).paused_until_ms = world.now_ms + FAULT_MS;
}

#[test]
fn leader_crashes() {
    check("leader-crashes", serving(&[1, 2, 3]), |world| {
        crash(world, &[THREE]);
        world.run(FAULT_MS);
        world.start(THREE);
    });
}

#[test]
fn leader_is_paused() {
    check("leader-is-paused", serving(&[1, 2, 3]), |world| {
        pause(world, THREE);
        world.run(FAULT_MS);
    });
}

#[test]
fn leader_is_cut_off_with_an_uncommitted_txn() {
    check("leader-is-cut-off", serving(&[1, 2, 3]), |world| {
        isolate(world, THREE);
        propose(world, THREE, 1);
        world.run(FAULT_MS);
        heal(world);
    });
}

#[test]
fn both_followers_are_paused() {
    check("followers-are-paused", serving(&[1, 2, 3]), |world| {
        pause(world, ONE);
        pause(world, TWO);
        world.run(FAULT_MS);
    });
}

#[test]
fn link_to_one_follower_is_cut() {
    check("one-link-is-cut", serving(&[1, 2, 3]), |world| {
        world.network.block(THREE, ONE);
        check_all_links(world);
        world.run(FAULT_MS);
        heal(world);
    });
}

#[test]
fn disk_of_the_leader_is_slow() {
    check("disk-of-leader-is-slow", serving(&[1, 2, 3]), |world| {
        world.server(THREE).sync_ms = 1_500;
        while world.propose(THREE, b"payload").is_some() {
            world.run(20);
        }
        world.server(THREE).sync_ms = 0;
    });
}

#[test]
fn operator_transfers_the_leadership() {
    check("leadership-is-transferred", serving(&[1, 2, 3]), |world| {
        world.with(THREE, |zab, _| zab.transfer(Some(ONE), HandoverCause::Requested)).unwrap().unwrap();
    });
}

#[test]
fn only_server_with_a_quorum_is_behind() {
    check("log-is-recovered", serving(&[1, 2, 3, 4, 5]), |world| {
        crash(world, &[ONE]);
        propose(world, FIVE, 2);
        world.run(100);
        crash(world, &[FOUR, FIVE]);
        world.network.block(TWO, THREE);
        world.network.block(THREE, TWO);
        check_all_links(world);
        world.start(ONE);
        world.run(2 * FAULT_MS);
    });
}
