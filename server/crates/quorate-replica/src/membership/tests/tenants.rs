//! Changes of tenants while some servers are of a release without tenants.

use quorate_types::{LocalOp, TenantChange, TenantLimits, TenantName, TenantQuery};

use super::*;

fn tenant() -> TenantName {
    TenantName::new("a").unwrap()
}

fn create_tenant() -> Update {
    Update::Tenant(TenantChange::Create { name: tenant(), limits: TenantLimits::default().into(), adopt: false })
}

/// Lets another server lead. All servers connect to it, and each connection begins with the features of both servers.
pub(super) fn transfer_leadership(world: &mut World, target: ServerId) {
    world.request(target, LeaderOp::TransferLeadership { target: Some(target) });
    world.advance(500);
    assert_eq!(world.leader(), target);
}

/// A world with this leader, in which `TWO` does not support `lacking`.
pub(super) fn world_where_two_lacks(lacking: Features, leader: ServerId) -> World {
    let mut world = World::new(&[]);
    world.reduced_features.insert(TWO, Features::ALL - lacking);
    for server in [ONE, TWO, THREE, leader] {
        if world.leader() != server {
            transfer_leadership(&mut world, server);
        }
    }
    world
}

#[test]
fn tenants_need_the_support_of_all_members() {
    let mut world = world_where_two_lacks(Features::TENANTS, ONE);
    for server in world.ids() {
        assert_eq!(code(world.request(server, create_tenant())), Some(Code::Unimplemented), "server {server}");
    }
    world.reduced_features.clear();
    [TWO, THREE, ONE].into_iter().for_each(|server| transfer_leadership(&mut world, server));
    assert_eq!(code(world.request(THREE, create_tenant())), None);
    let read = world.request(THREE, LocalOp::Tenants(TenantQuery::One(tenant())));
    assert!(matches!(read, Some(Ok(Reply::Tenants { .. }))), "{read:?}");

    world.disconnect(TWO);
    world.advance(3_000);
    let suspend = TenantChange::Update { name: tenant(), limits: None, suspended: Some(true), if_mzxid: None };
    assert_eq!(code(world.request(THREE, Update::Tenant(suspend))), None, "not all members have to be connected");
}

#[test]
fn leader_without_tenants_gets_no_write_of_a_tenant() {
    let mut world = world_where_two_lacks(Features::TENANTS, TWO);
    for op in [create_tenant(), Update::BindSession] {
        assert_eq!(code(world.request(ONE, op)), Some(Code::Unimplemented));
    }
    let caller = Arc::new(Caller { tenant: Some(tenant()), ..Caller::anonymous() });
    let delete = Update::DeleteTree { path: Path::new("/tenants/a/x").unwrap(), max: 1 };
    let tag = Tag(1_000);
    let request = Request::new(delete, caller);
    world.step(ONE, Input::Client(ClientInput::Request { outbox: OUTBOX, tag, request }));
    world.settle();
    assert_eq!(code(world.take_answer(ONE, tag)), Some(Code::Unimplemented));
}

#[test]
fn older_leader_is_not_asked_to_revoke_a_given_token() {
    let revoke =
        |issued_s| Update::Tenant(TenantChange::Revoke { tenant: None, subject: Some("a/b".into()), issued_s });
    let mut world = world_where_two_lacks(Features::DATED_REVOCATIONS, TWO);
    assert_eq!(code(world.request(ONE, revoke(Some(7)))), Some(Code::Unimplemented));
    assert_eq!(code(world.request(ONE, revoke(None))), None);
    transfer_leadership(&mut world, THREE);
    assert_eq!(code(world.request(ONE, revoke(Some(7)))), None);
}
