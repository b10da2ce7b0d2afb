//! Whether the leader enforces quotas, as the other servers know it.

use super::*;

#[test]
fn servers_know_whether_their_leader_enforces_quotas() {
    let mut world = World::new(&[]);
    let initial_leader = world.leader();
    // `ALL` does not contain `QUOTA_ENFORCEMENT`, which reports a setting.
    let announced = [
        (ONE, Features::ALL | Features::QUOTA_ENFORCEMENT, Some(true)),
        (TWO, Features::ALL, Some(false)),
        (THREE, Features::BASELINE, Some(false)),
    ];
    world.announced.extend(announced.map(|(server, features, _)| (server, features)));
    // The connections to the initial leader began before the features were set. So that server is checked last, with
    // new connections.
    let (last, first): (Vec<_>, Vec<_>) = announced.into_iter().partition(|(server, ..)| *server == initial_leader);
    for (leader, _, expected) in first.into_iter().chain(last) {
        world.let_lead(leader);
        for server in world.ids() {
            // The leader knows its own setting, which is the default.
            let expected = if server == leader { Some(true) } else { expected };
            let status = world.servers[&server].replica.status();
            assert_eq!(status.enforces_quotas, expected, "server {server}, leader {leader}");
        }
    }
}
