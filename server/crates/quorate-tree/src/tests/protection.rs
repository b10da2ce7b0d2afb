//! Protected subtrees: what the comparison with the model does not reach.

use alloc::format;
use alloc::vec::Vec;

use quorate_types::limits::DELETE_TREE_MAX;
use quorate_types::{
    Acl, AclEntry, Caller, Code, Perms, Precondition, SubtreeEntry, TenantChange, TenantLimits, TenantName, Update,
    WriteOp,
};

use super::fixture::{TestEnsemble, code, create, create_with_acl, entry, set_acl};

fn team() -> Vec<AclEntry> {
    alloc::vec![entry(Perms::ALL, "jwt", "local/team")]
}

fn protect(path: &str, more: &[SubtreeEntry]) -> WriteOp {
    let entries = [SubtreeEntry::Protected].iter().chain(more).map(|entry| entry.with(Perms(0)));
    set_acl(path, team().into_iter().chain(entries).collect(), Precondition::None)
}

#[test]
fn protection_of_the_root_spares_tenants_and_reserved_znodes() {
    let mut ensemble = TestEnsemble::new();
    ensemble.caller = Caller::server();
    let name = TenantName::new("shop").unwrap();
    let limits = TenantLimits::default().into();
    ensemble.run(&Update::Tenant(TenantChange::Create { name, limits, adopt: false })).unwrap();
    let private = || alloc::vec![entry(Perms::ALL, "jwt", "local/other")];
    for op in [create("/a"), create_with_acl("/tenants/shop/private", private()), protect("/", &[])] {
        ensemble.must(op);
    }
    for path in ["/a/new", "/tenants/shop/private/new", "/zookeeper/quota/new"] {
        ensemble.must(create_with_acl(path, Acl::default_entries()));
    }
    let acl = |path| ensemble.follower.acl(path).unwrap();
    assert_eq!(["/a", "/a/new"].map(acl), [Acl::new(team()), Acl::new(team())]);
    assert_eq!(acl("/tenants/shop/private/new"), Acl::new(private()));
    for path in ["/tenants/shop", "/zookeeper", "/zookeeper/quota/new"] {
        assert!(acl(path).is_open(), "{path}");
    }
}

#[test]
fn subtree_that_exceeds_a_txn_stays_unchanged() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/a"));
    for number in 0..DELETE_TREE_MAX {
        ensemble.must(create(&format!("/a/{number}")));
    }
    assert_eq!(code(ensemble.write(protect("/a", &[]))), Some(Code::TooMany));
    assert!(!ensemble.leader.has_protected_subtree());
    ensemble.must(protect("/a", &[SubtreeEntry::Unchanged]));
    assert!(ensemble.leader.has_protected_subtree() && ensemble.leader.acl("/a/0").unwrap().is_open());
}
