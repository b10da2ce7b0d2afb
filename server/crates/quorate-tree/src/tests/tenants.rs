//! Tests of tenants: the registry, boundaries, limits and deletion.

use alloc::string::{String, ToString};
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::{
    Caller, Code, CreateMode, Identity, LocalOp, Op, Path, Perms, ReadOp, Reply, Scopes, TenantChange, TenantLimits,
    TenantName, TenantQuery, TenantState, TenantUsage, Update, WriteOp,
};

use super::fixture::*;
use crate::tenants::TOKENS_EXPIRE_MS;
use crate::{Prepared, check_scope};

fn name(name: &str) -> TenantName {
    TenantName::new(name).unwrap()
}

fn caller_in(tenant: &str) -> Caller {
    Caller { tenant: Some(name(tenant)), ..Caller::anonymous() }
}

fn create_tenant(tenant: &str) -> Update {
    Update::Tenant(TenantChange::Create { name: name(tenant), limits: TenantLimits::default().into(), adopt: false })
}

fn set_suspended(tenant: &str, suspended: bool) -> Update {
    let name = name(tenant);
    Update::Tenant(TenantChange::Update { name, limits: None, suspended: Some(suspended), if_mzxid: None })
}

/// Creates the tenants `a` and `b`, and the znodes `/x`, `/tenants/a/x` and `/tenants/b/x`.
fn setup() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/x"));
    for tenant in ["a", "b"] {
        ensemble.run(&create_tenant(tenant)).unwrap();
        ensemble.caller = caller_in(tenant);
        ensemble.must(create(&alloc::format!("/tenants/{tenant}/x")));
    }
    ensemble.caller = Caller::anonymous();
    ensemble
}

fn usage(ensemble: &TestEnsemble, tenant: &str) -> (u64, u64, u64) {
    let TenantUsage { znodes, bytes, sessions } = ensemble.leader.tenant_usage(&name(tenant));
    assert_eq!(ensemble.follower.tenant_usage(&name(tenant)), TenantUsage { znodes, bytes, sessions });
    (znodes, bytes, sessions)
}

#[test]
fn callers_use_only_znodes_of_their_tenant() {
    let mut ensemble = setup();
    let callers = [("none", Caller::anonymous()), ("a", caller_in("a")), ("super", Caller::server())];
    let paths = [
        ("/x", ["none", "super"].as_slice()),
        ("/missing", &["none", "super"]),
        ("/tenants", &["none", "super"]),
        ("/tenants/other", &["none", "super"]),
        ("/tenants/a", &["a", "super"]),
        ("/tenants/a/x", &["a", "super"]),
        ("/tenants/a/missing", &["a", "super"]),
        ("/tenants/a/zookeeper/quota", &["super"]),
        ("/tenants/b", &["super"]),
        ("/tenants/b/x", &["super"]),
        ("/tenants/b/missing", &["super"]),
        ("/zookeeper/config", &["none", "super"]),
    ];
    for (who, caller) in callers {
        ensemble.caller = caller;
        for (path, allowed) in paths {
            let is_refused = |code| code == Some(Code::NoAuth);
            let read = |op: ReadOp| is_refused(code(ensemble.read(&op)));
            let refused = [
                read(get(path)),
                read(ReadOp::Exists { path: to_path(path) }),
                read(ReadOp::ChildNames { path: to_path(path) }),
                read(ReadOp::GetAcl { path: to_path(path) }),
                read(ReadOp::Access { path: to_path(path) }),
                read(ReadOp::CountDescendants { path: to_path(path) }),
                is_refused(code(ensemble.leader.begin_count(&to_path(path), &ensemble.caller))),
            ];
            assert_eq!(refused, [!allowed.contains(&who); 7], "{who} reads {path}");
        }
    }
    for path in ["/x", "/tenants/b/x", "/tenants/b", "/tenants/b/new", "/tenants/c", "/tenants/a/zookeeper"] {
        ensemble.caller = caller_in("a");
        let mut check = |update: Update| assert_eq!(code(ensemble.run(&update)), Some(Code::NoAuth), "{update:?}");
        check(create(path).into());
        check(set(path, "").into());
        check(delete(path).into());
        check(set_acl(path, open_acl(), quorate_types::Precondition::None).into());
        check(Update::DeleteTree { path: to_path(path), max: 10 });
    }
}

#[test]
fn sequential_names_stay_in_the_tenant() {
    let mut ensemble = setup();
    ensemble.caller = caller_in("a");
    let sequential = |path| create_as(path, CreateMode::PersistentSequential);
    assert_eq!(code(ensemble.write(sequential("/tenants/a"))), Some(Code::NoAuth));
    assert_eq!(created(ensemble.write(sequential("/tenants/a/"))), "/tenants/a/0000000001");
    let path = Path::new_sequential_prefix("/").unwrap();
    let mode = CreateMode::PersistentSequential;
    let create = WriteOp::Create { path, data: None, acl: open_acl(), mode, parents: false };
    let mut op = Op::from(create);
    name("a").enter(&mut op).unwrap();
    let Op::Update(update) = op else { panic!() };
    assert_eq!(created(ensemble.run(&update)), "/tenants/a/0000000002");
}

#[test]
fn registry_and_roots_are_protected() {
    let mut ensemble = setup();
    for caller in [Caller::anonymous(), Caller::server()] {
        ensemble.caller = caller;
        let mut check = |update: Update| {
            let refused = code(ensemble.run(&update));
            assert!(matches!(refused, Some(Code::BadArguments | Code::NoAuth)), "{update:?}: {refused:?}");
        };
        check(set("/zookeeper/tenants/a", "id=1\nstate=active").into());
        check(create("/zookeeper/tenants/c").into());
        check(delete("/zookeeper/tenants/a").into());
        check(delete("/tenants/a").into());
        check(Update::DeleteTree { path: to_path("/tenants/a"), max: 10 });
        check(Update::DeleteTree { path: to_path("/tenants"), max: 10 });
    }
    ensemble.caller = caller_in("a");
    assert_eq!(
        code(ensemble.run(&Update::DeleteTree { path: to_path("/tenants/a"), max: 10 })),
        Some(Code::BadArguments)
    );
    ensemble.caller = Caller::anonymous();
    assert_eq!(code(ensemble.read(&get("/zookeeper/tenants/a"))), Some(Code::NoAuth));
}

#[test]
fn listings_and_counts_from_outside_end_at_the_roots() {
    let mut ensemble = setup();
    let count =
        |ensemble: &TestEnsemble, path: &str| match ensemble.read(&ReadOp::CountDescendants { path: to_path(path) }) {
            Ok(Reply::Count(count)) => count,
            other => panic!("{other:?}"),
        };
    assert_eq!(count(&ensemble, "/tenants"), 2);
    let outside = count(&ensemble, "/");
    let list = |with_data| ReadOp::Children {
        path: to_path("/tenants"),
        after: String::new(),
        limit: 0,
        with_stat: true,
        with_data,
    };
    let Ok(Reply::Children { children, .. }) = ensemble.read(&list(true)) else { panic!() };
    assert_eq!(children.iter().map(|child| child.name.as_str()).collect::<Vec<_>>(), ["a", "b"]);
    assert!(children.iter().all(|child| child.stat.is_none() && child.data.is_none()));
    ensemble.caller = Caller::server();
    assert_eq!((count(&ensemble, "/tenants"), count(&ensemble, "/")), (4, outside + 2));
    ensemble.caller = caller_in("a");
    assert_eq!(count(&ensemble, "/tenants/a"), 1);
}

#[test]
fn count_continues_after_the_deletion_of_a_tenant() {
    let mut ensemble = setup();
    let began = ensemble.last;
    let mut count = ensemble.leader.begin_count(&to_path("/tenants"), &ensemble.caller).unwrap();
    assert_eq!(ensemble.leader.continue_count(&mut count, 1), None);
    ensemble.run(&Update::Tenant(TenantChange::Delete { name: name("b") })).unwrap();
    while ensemble.clean_up() {}
    let found = core::iter::repeat_with(|| ensemble.leader.continue_count(&mut count, 1)).flatten().next();
    assert_eq!(found, Some((2, began)));
}

#[test]
fn suspended_tenant_is_refused_and_keeps_its_data() {
    let mut ensemble = setup();
    ensemble.run(&set_suspended("a", true)).unwrap();
    ensemble.caller = caller_in("a");
    assert_eq!(code(ensemble.read(&get("/tenants/a/x"))), Some(Code::NoAuth));
    assert_eq!(code(ensemble.write(set("/tenants/a/x", ""))), Some(Code::NoAuth));
    ensemble.caller = caller_in("b");
    assert_eq!(code(ensemble.read(&get("/tenants/b/x"))), None);
    ensemble.run(&set_suspended("a", false)).unwrap();
    ensemble.caller = caller_in("a");
    assert_eq!(code(ensemble.read(&get("/tenants/a/x"))), None);
}

#[test]
fn limits_count_znodes_bytes_and_sessions() {
    let mut ensemble = setup();
    assert_eq!(usage(&ensemble, "a"), (2, 4, 0));
    let limits = TenantLimits { znodes: Some(3), bytes: Some(10), sessions: Some(1), ..TenantLimits::default() };
    let update = TenantChange::Update { name: name("a"), limits: Some(limits.into()), suspended: None, if_mzxid: None };
    ensemble.run(&Update::Tenant(update)).unwrap();
    ensemble.caller = caller_in("a");
    assert_eq!(code(ensemble.write(set("/tenants/a/x", "12345678901"))), Some(Code::QuotaExceeded));
    ensemble.must(create("/tenants/a/y"));
    assert_eq!(code(ensemble.write(create("/tenants/a/z"))), Some(Code::QuotaExceeded));
    // A quota for the tenant's root does not replace the limits of the tenant.
    ensemble.caller = Caller::anonymous();
    ensemble.must(create_quota("/tenants/a", "countHardLimit=4"));
    ensemble.caller = caller_in("a");
    ensemble.prepare(&delete("/tenants/a/y").into());
    assert!(matches!(ensemble.prepare(&create("/tenants/a/z").into()), Prepared::Txn(_)));
    assert!(matches!(ensemble.prepare(&create("/tenants/a/y").into()), Prepared::Answer(Err(_))));
    ensemble.apply_all();

    let session = ensemble.open_session();
    assert_eq!(usage(&ensemble, "a"), (3, 8, 1));
    let open = Update::OpenSession { timeout_ms: 10_000, secret: quorate_types::SessionSecret::default() };
    assert_eq!(code(ensemble.run(&open)), Some(Code::QuotaExceeded));
    ensemble.session = session;
    ensemble.run(&Update::CloseSession).unwrap();
    assert_eq!(usage(&ensemble, "a").2, 0);
}

#[test]
fn ephemerals_belong_to_the_tenant_of_their_session() {
    let mut ensemble = setup();
    ensemble.open_session();
    ensemble.caller = caller_in("a");
    let ephemeral = create_as("/tenants/a/e", CreateMode::Ephemeral);
    assert_eq!(code(ensemble.write(ephemeral.clone())), Some(Code::BadArguments));
    let bound = ensemble.run(&Update::BindSession).unwrap();
    assert_eq!(ensemble.run(&Update::BindSession), Ok(bound), "binding again changes nothing");
    ensemble.must(ephemeral);
    ensemble.caller = caller_in("b");
    assert_eq!(code(ensemble.run(&Update::BindSession)), Some(Code::AuthFailed));
    ensemble.caller = Caller::server();
    assert_eq!(code(ensemble.write(create_as("/e", CreateMode::Ephemeral))), Some(Code::BadArguments));

    ensemble.caller = Caller::anonymous();
    ensemble.open_session();
    ensemble.must(create_as("/e", CreateMode::Ephemeral));
    ensemble.caller = caller_in("a");
    assert_eq!(code(ensemble.run(&Update::BindSession)), Some(Code::AuthFailed));
}

#[test]
fn deleted_tenant_is_emptied_in_steps_and_forgotten_later() {
    let mut ensemble = setup();
    ensemble.caller = caller_in("a");
    for number in 0..1_500 {
        ensemble.must(create(&alloc::format!("/tenants/a/x/{number}")));
    }
    ensemble.caller = Caller::anonymous();
    ensemble.run(&Update::Tenant(TenantChange::Delete { name: name("a") })).unwrap();
    assert_eq!(code(ensemble.run(&create_tenant("a"))), Some(Code::NodeExists));
    let steps = core::iter::from_fn(|| ensemble.clean_up().then_some(())).count();
    assert_eq!((steps, usage(&ensemble, "a").0, ensemble.leader.stat("/tenants/a")), (2, 0, None));
    let state = |ensemble: &TestEnsemble| ensemble.leader.tenants().get(&name("a")).map(|record| record.state);
    assert_eq!(state(&ensemble), Some(TenantState::Deleted));

    // A tenant of the same name refuses the tokens of its predecessor.
    let before = ensemble.leader.tenants().get(&name("a")).unwrap().id;
    ensemble.run(&create_tenant("a")).unwrap();
    let tenants = ensemble.leader.tenants();
    let second = ensemble.wall_ms as u64 / 1_000;
    assert!(tenants.is_revoked(Some(&name("a")), "local/any", second));
    assert!(!tenants.is_revoked(Some(&name("a")), "local/any", second + 1));
    assert_ne!(tenants.get(&name("a")).unwrap().id, before);

    ensemble.run(&Update::Tenant(TenantChange::Delete { name: name("a") })).unwrap();
    while ensemble.clean_up() {}
    ensemble.advance_clock(ensemble.wall_ms + TOKENS_EXPIRE_MS as i64 + 1);
    assert!(ensemble.clean_up());
    assert_eq!((state(&ensemble), ensemble.clean_up()), (None, false));
    assert!(!ensemble.leader.has_tenant_cleanup(ensemble.wall_ms));
}

#[test]
fn revocations_match_tenant_and_subject() {
    let mut ensemble = setup();
    let mut revoke = |tenant: Option<&str>, subject: Option<&str>| {
        let tenant = tenant.map(name);
        let subject = subject.map(ToString::to_string);
        ensemble.wall_ms += 1_000;
        code(ensemble.run(&Update::Tenant(TenantChange::Revoke { tenant, subject, issued_s: None })))
    };
    assert_eq!(revoke(None, None), Some(Code::BadArguments));
    assert_eq!(revoke(Some("c"), None), Some(Code::NoNode));
    assert_eq!(revoke(Some("a"), Some("local/one")), None);
    assert_eq!(revoke(None, Some("local/two")), None);
    let tenants = ensemble.leader.tenants();
    let is_revoked = |tenant: Option<&str>, subject: &str| tenants.is_revoked(tenant.map(name).as_ref(), subject, 2);
    assert!(
        is_revoked(Some("a"), "local/one") && !is_revoked(Some("b"), "local/one") && !is_revoked(None, "local/one")
    );
    assert!([None, Some("a"), Some("b")].into_iter().all(|tenant| is_revoked(tenant, "local/two")));
    assert!(!is_revoked(Some("a"), "local/three"));
}

#[test]
fn revocations_expire_one_by_one() {
    let mut ensemble = setup();
    let tenant = Some(name("a"));
    let subject = Some(String::from("local/one"));
    let revoke = Update::Tenant(TenantChange::Revoke { tenant, subject, issued_s: None });
    ensemble.prepare(&revoke);
    assert!(!ensemble.pending.is_blocked(), "no other request has to wait");
    ensemble.apply_all();
    ensemble.advance_clock(6_000);
    ensemble.run(&revoke).unwrap();
    for (past_ms, is_revoked) in [(1_001, true), (6_001, false)] {
        ensemble.advance_clock(TOKENS_EXPIRE_MS as i64 + past_ms);
        let expired = ensemble.leader.expired_znodes(9);
        assert_eq!(expired.len(), 1);
        assert!(matches!(ensemble.prepare_expiry(&expired[0]), Prepared::Txn(_)));
        ensemble.apply_all();
        assert_eq!(ensemble.leader.tenants().is_revoked(Some(&name("a")), "local/one", 6), is_revoked);
    }
}

#[test]
fn revocation_of_all_tokens_replaces_earlier_ones() {
    let mut ensemble = setup();
    for subject in [Some("local/one"), Some("local/two"), None, Some("local/three")] {
        let tenant = Some(name("a"));
        let subject = subject.map(ToString::to_string);
        ensemble.run(&Update::Tenant(TenantChange::Revoke { tenant, subject, issued_s: None })).unwrap();
    }
    assert_eq!(ensemble.stat("/zookeeper/tenants/a").num_children, 2);
    assert!(ensemble.leader.tenants().is_revoked(Some(&name("a")), "local/one", 1));
}

#[test]
fn tenants_are_read_in_pages() {
    let mut ensemble = TestEnsemble::new();
    ["c", "a", "b"].iter().for_each(|tenant| drop(ensemble.run(&create_tenant(tenant)).unwrap()));
    let read = |query: TenantQuery, caller: &Caller| match ensemble.leader.read_tenants(&query, caller) {
        Ok(Reply::Tenants { tenants, more }) => {
            Ok((tenants.iter().map(|tenant| tenant.name.to_string()).collect::<Vec<_>>().join(" "), more))
        }
        Ok(other) => panic!("{other:?}"),
        Err(error) => Err(error.code()),
    };
    let anonymous = Caller::anonymous();
    let page = |after: &str, limit| read(TenantQuery::All { after: after.into(), limit }, &anonymous);
    assert_eq!(page("", 0), Ok(("a b c".into(), false)));
    assert_eq!(page("", 2), Ok(("a b".into(), true)));
    assert_eq!(page("b", 2), Ok(("c".into(), false)));
    assert_eq!(read(TenantQuery::Own, &caller_in("b")), Ok(("b".into(), false)));
    assert_eq!(read(TenantQuery::Own, &anonymous), Err(Code::BadArguments));
    assert_eq!(read(TenantQuery::One(name("d")), &anonymous), Err(Code::NoNode));
}

#[test]
fn administrators_pass_the_acls_of_their_tenant() {
    let mut ensemble = setup();
    ensemble.caller = caller_in("a");
    ensemble.caller.identities = vec![Identity { scheme: "jwt".into(), id: "local/one".into() }];
    ensemble.must(create_with_acl("/tenants/a/private", vec![entry(Perms::ALL, "auth", "")]));
    ensemble.caller = caller_in("a");
    assert_eq!(code(ensemble.read(&get("/tenants/a/private"))), Some(Code::NoAuth));
    ensemble.caller.scopes = Scopes::TENANT_ADMIN;
    ensemble.must(set("/tenants/a/private", "x"));
    assert_eq!(code(ensemble.read(&get("/tenants/b/x"))), Some(Code::NoAuth));
    let revoke = |tenant: &str| {
        let tenant = Some(name(tenant));
        Op::from(Update::Tenant(TenantChange::Revoke { tenant, subject: None, issued_s: None }))
    };
    let check = |op: Op| check_scope(&op, &ensemble.caller).is_ok();
    assert!(check(revoke("a")) && !check(revoke("b")));
    assert!(
        check(LocalOp::Tenants(TenantQuery::Own).into())
            && !check(LocalOp::Tenants(TenantQuery::One(name("a"))).into())
    );
    assert!(!check(create_tenant("c").into()));
}

#[test]
fn name_of_a_tenant_cannot_begin_like_a_revocation() {
    let mut ensemble = TestEnsemble::new();
    assert_eq!(code(ensemble.run(&create_tenant("revocation-list"))), Some(Code::BadArguments));
    ensemble.run(&create_tenant("revocations")).unwrap();
}

#[test]
fn only_persistent_root_is_adopted() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/tenants"));
    ensemble.open_session();
    ensemble.must(create_as("/tenants/a", CreateMode::Ephemeral));
    ensemble.must(create_as("/tenants/b", CreateMode::Ttl { ttl_ms: 1 }));
    for tenant in ["a", "b"] {
        let limits = TenantLimits::default().into();
        let adopt = Update::Tenant(TenantChange::Create { name: name(tenant), limits, adopt: true });
        assert_eq!(code(ensemble.run(&adopt)), Some(Code::NodeExists));
    }
}

#[test]
fn adopted_znodes_are_part_of_the_usage() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/tenants"));
    ensemble.must(create("/tenants/a"));
    ensemble.must(create("/tenants/a/x"));
    assert_eq!(code(ensemble.run(&create_tenant("a"))), Some(Code::NodeExists));
    let adopt = TenantChange::Create { name: name("a"), limits: TenantLimits::default().into(), adopt: true };
    ensemble.run(&Update::Tenant(adopt)).unwrap();
    assert_eq!(usage(&ensemble, "a"), (2, 8, 0));
    assert_eq!(code(ensemble.read(&get("/tenants/a/x"))), Some(Code::NoAuth));
    ensemble.caller = caller_in("a");
    let Ok(Reply::Data { data, .. }) = ensemble.read(&get("/tenants/a/x")) else { panic!() };
    assert_eq!(data, Some(Bytes::from_static(b"data")));
}
