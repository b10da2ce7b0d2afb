//! Tests of the limit of a tenant's overhead.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use proptest::prelude::*;
use quorate_types::{
    AclEntry, Caller, Code, CreateMode, Error, Perms, Precondition, Reply, RequestId, SessionId, SessionSecret,
    TenantChange, TenantLimits, TenantName, TenantOverhead, Update, WriteOp,
};

use super::fixture::*;
use crate::{Prepared, Tree, TxnAges};

const MIB: u64 = 1024 * 1024;
const ROOT: &str = "/tenants/a";

fn tenant() -> TenantName {
    TenantName::new("a").unwrap()
}

/// Limits with nothing but `bytes`.
fn only_bytes(bytes: u64) -> TenantLimits {
    TenantLimits { znodes: None, bytes: Some(bytes), sessions: None, ..TenantLimits::default() }
}

/// An ensemble whose caller is a member of a tenant with these limits.
fn setup(limits: TenantLimits) -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble
        .run(&Update::Tenant(TenantChange::Create { name: tenant(), limits: limits.into(), adopt: false }))
        .unwrap();
    ensemble.caller = Caller { tenant: Some(tenant()), ..Caller::anonymous() };
    ensemble
}

fn overhead(tree: &Tree) -> TenantOverhead {
    tree.tenant_overhead(tree.tenants().get(&tenant()).unwrap())
}

fn long_path(number: usize) -> String {
    format!("{ROOT}/{number:04000}")
}

/// An open ACL with further entries, which depend on `number`.
fn acl(number: usize, entries: usize, id_bytes: usize) -> Vec<AclEntry> {
    let further = (0..entries).map(|at| entry(Perms::READ, "digest", &format!("{number}-{at}:{:id_bytes$}", "x")));
    open_acl().into_iter().chain(further).collect()
}

/// Prepares requests until one is refused. Applies them only from time to time, so that pending ones have to count.
fn fill(ensemble: &mut TestEnsemble, mut request: impl FnMut(&mut TestEnsemble, usize) -> Update) -> Error {
    for number in 0..1_000_000 {
        let op = request(ensemble, number);
        match ensemble.prepare(&op) {
            Prepared::Answer(Ok(Reply::Multi(results))) => {
                ensemble.apply_all();
                let mut errors = results.into_iter().filter_map(Result::err);
                return errors.find(|error| error.code() != Code::NotApplied).unwrap();
            }
            Prepared::Answer(response) => {
                ensemble.apply_all();
                return response.unwrap_err();
            }
            _ if number % 50 == 0 => ensemble.apply_all(),
            _ => {}
        }
        assert!(ensemble.leader.memory_in_use() < 100 * MIB as usize, "nothing is refused");
    }
    panic!("nothing is refused")
}

#[test]
fn everything_that_a_tenant_stores_is_limited() {
    type Request = fn(&mut TestEnsemble, usize) -> Update;
    let kinds: [(&str, u64, Request); 5] = [
        ("shorter names", 5, |_, number| Update::Write(create(&long_path(number)))),
        ("different ACLs", 5, |_, number| {
            Update::Write(create_with_acl(&format!("{ROOT}/{number}"), acl(number, 100, 400)))
        }),
        ("different ACLs", 5, |ensemble, number| {
            let path = format!("{ROOT}/{number}");
            ensemble.prepare(&Update::Write(create(&path)));
            Update::Write(set_acl(&path, acl(number, 100, 400), Precondition::None))
        }),
        ("limit `znodes`", 55, |_, number| {
            let create = |at| create_with_acl(&format!("{ROOT}/{number:0200}-{at}"), open_acl());
            Update::Multi((0..100).map(create).collect())
        }),
        ("limit `sessions`", 6, |_, _| Update::OpenSession { timeout_ms: 10_000, secret: SessionSecret([7; 16]) }),
    ];
    for (remedy, mib_max, request) in kinds {
        let mut ensemble = setup(only_bytes(MIB));
        let error = fill(&mut ensemble, request);
        assert!(error.code() == Code::QuotaExceeded && error.detail().contains(remedy), "{remedy}: {error}");
        let TenantOverhead { bytes, limit } = overhead(&ensemble.leader);
        let memory = ensemble.leader.memory_in_use() as u64;
        assert!((4 * MIB - 100_000..=limit.unwrap()).contains(&bytes), "{remedy}: {bytes} of {limit:?}");
        assert!((MIB..mib_max * MIB).contains(&memory), "{remedy}: {memory}");
    }
}

#[test]
fn ordinary_znodes_fit_up_to_the_other_limits() {
    let limits = TenantLimits { znodes: Some(30_001), bytes: Some(30_000), ..TenantLimits::default() };
    let kinds: [fn(usize) -> WriteOp; 3] = [
        |number| create_with_acl(&format!("{ROOT}/{number:0300}"), acl(0, 10, 100)),
        |number| create_with_acl(&format!("{ROOT}/{number:040}"), acl(number, 1, 60)),
        |number| {
            let path = to_path(&format!("{ROOT}/{number:0150}"));
            let mode = CreateMode::Ttl { ttl_ms: 1_000 };
            WriteOp::Create { path, data: Some("x".into()), acl: open_acl(), mode, parents: false }
        },
    ];
    for write in kinds {
        let error = fill(&mut setup(limits), |_, number| Update::Write(write(number)));
        assert!(error.detail().contains("allow 30001 znodes"), "{error}");
    }
}

#[test]
fn tenant_above_the_limit_can_work_its_way_down() {
    let mut ensemble = setup(only_bytes(100 * MIB));
    for number in 0..2_000 {
        ensemble.must(create(&long_path(number)));
    }
    ensemble.must(create_with_acl("/tenants/a/acl", acl(0, 5, 100)));
    let name = tenant();
    let limits = Some(only_bytes(MIB).into());
    ensemble.run(&Update::Tenant(TenantChange::Update { name, limits, suspended: None, if_mzxid: None })).unwrap();
    assert_eq!(code(ensemble.write(create("/tenants/a/new"))), Some(Code::QuotaExceeded));
    ensemble.must(set(&long_path(0), "more data"));
    ensemble.must(set_acl("/tenants/a/acl", acl(1, 5, 100), Precondition::None));
    ensemble.open_session();
    for number in 0..1_000 {
        ensemble.request_id = Some(RequestId { client: 0, sequence: number as u64 + 1, acknowledged_through: 0 });
        ensemble.must(delete(&long_path(number)));
    }
    ensemble.request_id = None;
    ensemble.must(create("/tenants/a/new"));
}

#[test]
fn stored_results_of_sessions_are_limited() {
    let mut ensemble = setup(TenantLimits { bytes: Some(MIB), ..TenantLimits::default() });
    ensemble.must(create("/tenants/a/x"));
    ensemble.must(create("/tenants/a/y"));
    let sets = Update::Multi((0..500).map(|_| set("/tenants/a/x", "")).collect());
    let id = |sequence, acknowledged_through| Some(RequestId { client: 0, sequence, acknowledged_through });
    let mut first = SessionId::NONE;
    let error = fill(&mut ensemble, |ensemble, number| {
        ensemble.apply_all();
        ensemble.request_id = None;
        if number % 10 == 0 {
            let session = ensemble.open_session();
            first = if number == 0 { session } else { first };
        }
        ensemble.request_id = id(number as u64 % 10 + 1, 0);
        sets.clone()
    });
    assert!(error.code() == Code::QuotaExceeded && error.detail().contains("acknowledge"), "{error}");
    assert!((4 * MIB..5 * MIB).contains(&overhead(&ensemble.leader).bytes));

    ensemble.session = first;
    ensemble.request_id = id(11, 0);
    ensemble.must(delete("/tenants/a/y"));
    ensemble.request_id = id(12, 1);
    assert!(matches!(ensemble.prepare(&sets), Prepared::Txn(_)), "it frees as much as it needs");
    ensemble.request_id = id(13, 1);
    assert!(matches!(ensemble.prepare(&sets), Prepared::Answer(Err(_))), "a result is freed only once");
    ensemble.request_id = None;
    ensemble.run(&Update::CloseSession).unwrap();
    ensemble.open_session();
    ensemble.request_id = id(1, 0);
    assert!(matches!(ensemble.prepare(&sets), Prepared::Txn(_)));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    /// A state that is loaded from a snapshot counts everything anew.
    #[test]
    fn overhead_depends_only_on_the_state(steps in prop::collection::vec((0..9u8, 0..4usize, 0..3usize), 1..80)) {
        let mut ensemble = setup(TenantLimits::default());
        let empty = overhead(&ensemble.leader);
        ensemble.open_session();
        for (sequence, (kind, name, variant)) in (1..).zip(steps) {
            let path = format!("{ROOT}/{}", "n".repeat(name + 1));
            let acl = acl(0, variant, 9);
            let op = match kind {
                0 | 1 => Update::Write(create_with_acl(&path, acl)),
                2 => Update::Write(create_as(&path, CreateMode::Ephemeral)),
                3 | 4 => Update::Write(set_acl(&path, acl, Precondition::None)),
                5 => Update::Write(delete(&path)),
                6 => Update::Multi([delete(&path), create_with_acl(&path, acl), delete("/tenants/a/n")].into()),
                7 => Update::Write(set(&path, "x")),
                _ => {
                    ensemble.apply_one();
                    continue;
                }
            };
            ensemble.request_id = Some(RequestId { client: 0, sequence, acknowledged_through: sequence / 2 });
            ensemble.prepare(&op);
        }
        let id = ensemble.leader.tenant_of(&ensemble.caller).unwrap();
        let znodes = |tree: &Tree| overhead(tree).bytes - tree.sessions.result_bytes_of(id);
        let expected = znodes(&ensemble.leader).saturating_add_signed(ensemble.pending.overhead(ROOT));
        ensemble.apply_all();
        prop_assert_eq!(znodes(&ensemble.leader), expected, "pending txns are counted as they are applied");
        let loaded = super::lifetimes::restarted(&mut ensemble, TxnAges::default());
        prop_assert_eq!(overhead(&loaded), overhead(&ensemble.follower));

        ensemble.request_id = None;
        ensemble.run(&Update::CloseSession).unwrap();
        ensemble.session = SessionId::NONE;
        for name in ensemble.children(ROOT) {
            ensemble.must(delete(&format!("{ROOT}/{name}")));
        }
        prop_assert_eq!(overhead(&ensemble.leader), empty);
    }
}
