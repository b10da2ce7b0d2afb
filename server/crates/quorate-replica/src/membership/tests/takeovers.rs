//! The beginning of a takeover of ZooKeeper.

use quorate_types::{TakeoverRequest, TenantChange};

use super::*;

#[test]
fn following_begins_while_a_member_is_down() {
    let mut world = World::new(&[]);
    world.let_lead(ONE);
    world.disconnect(TWO);
    for server in world.servers.values_mut() {
        server.replica.cx.config.follows_zookeeper = true;
    }
    assert_eq!(code(world.request(THREE, upsert(1))), Some(Code::Unavailable), "a write would prevent the following");
    world.advance(500);
    assert!(world.servers[&THREE].replica.tree().takeover().is_some());
    assert_eq!(code(world.request(THREE, TakeoverRequest::Status)), None);
    let revoke = TenantChange::Revoke { tenant: None, subject: Some("alice".into()), issued_s: None };
    assert_eq!(code(world.request(THREE, Update::Tenant(revoke))), None);
}
