//! A takeover of ZooKeeper while a server is of a release without takeovers.

use quorate_types::{TakeoverRequest, TenantChange};

use super::tenants::{transfer_leadership, world_where_two_lacks};
use super::*;

#[test]
fn following_needs_the_support_of_all_members() {
    let mut world = world_where_two_lacks(Features::TAKEOVER, ONE);
    world.servers.values_mut().for_each(|server| server.replica.cx.config.follows_zookeeper = true);
    let has_begun = |world: &mut World| {
        world.advance(500);
        world.servers[&TWO].replica.tree().takeover().is_some()
    };
    assert!(!has_begun(&mut world));
    assert_eq!(code(world.request(THREE, TakeoverRequest::Status)), Some(Code::ServersNotReady));
    assert_eq!(code(world.request(THREE, upsert(1))), Some(Code::Unavailable), "a write would prevent the following");

    world.reduced_features.clear();
    [TWO, THREE, ONE].into_iter().for_each(|server| transfer_leadership(&mut world, server));
    assert!(has_begun(&mut world));
    assert_eq!(code(world.request(THREE, TakeoverRequest::Status)), None);
    let revoke = TenantChange::Revoke { tenant: None, subject: Some("alice".into()), issued_s: None };
    assert_eq!(code(world.request(THREE, Update::Tenant(revoke))), None);
}

#[test]
fn leader_without_takeovers_is_not_asked() {
    let mut world = world_where_two_lacks(Features::TAKEOVER, TWO);
    assert_eq!(code(world.request(ONE, TakeoverRequest::Status)), Some(Code::Unimplemented));
}
