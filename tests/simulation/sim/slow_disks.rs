//! Disks whose syncs are slow for minutes, without any other fault: the clients of all servers go on, and no server
//! changes its leader without need.

use super::server::Id;
use super::world::World;

/// Time until the servers have a leader and the clients have begun.
const START_US: u64 = 5_000_000;

/// Duration of each case.
const SLOW_US: u64 = 180_000_000;

/// Durations of a sync: a busy array, cheap network disks, and disks that are barely of any use.
const SYNCS_US: [u64; 3] = [500_000, 1_500_000, 4_000_000];

/// Changes of the leader that servers have noticed.
fn leader_changes(world: &World) -> u64 {
    ["leaders lost", "leaders established", "leaders followed"].map(|event| world.count_of(event)).iter().sum()
}

#[test]
fn clients_go_on_while_disks_are_slow() {
    for (case, sync_us) in (0..).zip(SYNCS_US.into_iter().flat_map(|sync_us| [sync_us; 3])) {
        let slow = 1 + case % 3;
        // These seeds have no contenders for a lock, which let their sessions expire on purpose.
        let mut world = World::with(3 * case as u64, |swarm| {
            let mut swarm = swarm.without_faults();
            // With this duration, reads may be as stale as in production.
            swarm.voters = 3;
            swarm.has_tenants = false;
            swarm.chaos_ms = SLOW_US / 1000;
            swarm.clients.count = 6;
            swarm.clients.think_us = 100_000;
            swarm.clients.moves = 0;
            swarm.clients.first_client_interval = 1;
            swarm.clients.timeout_ms = 30_000;
            swarm
        });
        world.advance_by(START_US);
        let leader = world.ids().into_iter().find(|id| world.servers[id.0].led_by == id.server_id());
        let leader = leader.expect("the servers have a leader");
        // The leader's disk stays fast as long as there is another one.
        let followers = world.ids().into_iter().filter(|id| *id != leader);
        let slowed: Vec<Id> = followers.chain([leader]).take(slow).collect();
        slowed.iter().for_each(|id| world.server(*id).sync_us = sync_us);
        let changes = leader_changes(&world);
        let acknowledged = world.checker.writes.acknowledged;
        world.advance_by(SLOW_US);
        let written = world.checker.writes.acknowledged - acknowledged;
        let name = format!("{slow} disks of 3 need {} ms", sync_us / 1000);
        assert_eq!(leader_changes(&world), changes, "{name}: a server has changed its leader");
        let sessions = &world.checker.sessions;
        assert!(sessions.expired <= sessions.unanswered_opens, "{name}: the session of a client has expired");
        assert_eq!(world.count_of("connections closed"), 0, "{name}: a server has closed a connection");
        // A client waits at most for the rest of one sync and for another one, unless a quorum is fast.
        let enough = if slow == 1 { SLOW_US / 1_000_000 } else { SLOW_US / sync_us / 2 };
        assert!(written >= enough, "{name}: only {written} writes");
        world.check_recovery();
    }
}
