//! Tests of reads: results, permissions and limits.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::limits::{CHILD_NAMES_BYTES_MAX, CHILDREN_PAGE_MAX, PAGE_BYTES_MAX, PATH_BYTES_MAX};
use quorate_types::reply::Child;
use quorate_types::{
    AclEntry, Caller, Code, CreateMode, Identity, Path, Perms, Precondition, ReadOp, Reply, SessionId, Update, WriteOp,
};

use super::fixture::*;
use crate::acl;

fn setup() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/a"));
    for name in ["c", "b", "e"] {
        ensemble.must(create(&format!("/a/{name}")));
    }
    ensemble.must(create_with_acl("/a/d", vec![entry(Perms::ALL, "digest", "u:p")]));
    ensemble.must(create_with_acl(
        "/admin",
        vec![entry(Perms::ADMIN, "world", "anyone"), entry(Perms::ALL, "digest", "u:p")],
    ));
    ensemble
}

/// A page with the names of the children.
fn children(path: &str, after: &str, limit: u32) -> ReadOp {
    ReadOp::Children { path: to_path(path), after: after.into(), limit, with_stat: false, with_data: false }
}

/// A page with the names, stats and data of the children.
fn children_with_data(path: &str, after: &str) -> ReadOp {
    ReadOp::Children { path: to_path(path), after: after.into(), limit: 0, with_stat: false, with_data: true }
}

#[test]
fn missing_znodes_and_missing_permissions_have_different_errors() {
    let ensemble = setup();
    let check = |op: ReadOp, expected| assert_eq!(code(ensemble.read(&op)), expected, "{op:?}");
    check(get("/none"), Some(Code::NoNode));
    check(get("/a/d/none"), Some(Code::NoNode));
    check(get("/a/d"), Some(Code::NoAuth));
    check(children("/none", "", 0), Some(Code::NoNode));
    check(children("/a/d", "", 0), Some(Code::NoAuth));
    check(ReadOp::ChildNames { path: to_path("/none") }, Some(Code::NoNode));
    check(ReadOp::ChildNames { path: to_path("/a/d") }, Some(Code::NoAuth));
    check(ReadOp::GetAcl { path: to_path("/none") }, Some(Code::NoNode));
    check(ReadOp::GetAcl { path: to_path("/a/d") }, Some(Code::NoAuth));
    check(ReadOp::GetAcl { path: to_path("/admin") }, None);
    check(get("/admin"), Some(Code::NoAuth));
    check(ReadOp::Access { path: to_path("/none") }, Some(Code::NoNode));
    check(ReadOp::Access { path: to_path("/a/d") }, None);
    check(ReadOp::CountDescendants { path: to_path("/none") }, Some(Code::NoNode));
    check(ReadOp::CountDescendants { path: to_path("/a/d") }, Some(Code::NoAuth));
    check(ReadOp::Exists { path: to_path("/a/d") }, Some(Code::NoAuth));
    assert_eq!(ensemble.read(&ReadOp::Exists { path: to_path("/none") }), Ok(Reply::Exists(None)));
    // The prefix of a sequential path is not an alias of the parent.
    let prefix = Path::new_sequential_prefix("/a/").unwrap();
    check(ReadOp::Get { path: prefix }, Some(Code::NoNode));
}

#[test]
fn reads_return_data_and_stat() {
    let ensemble = setup();
    let stat = ensemble.stat("/a");
    let data = Some(Bytes::from_static(b"data"));
    assert_eq!(ensemble.read(&get("/a")), Ok(Reply::Data { data, stat }));
    assert_eq!(ensemble.read(&ReadOp::Exists { path: to_path("/a") }), Ok(Reply::Exists(Some(stat))));
    assert_eq!(ensemble.read(&ReadOp::CountDescendants { path: to_path("/a") }), Ok(Reply::Count(4)));
    assert_eq!(ensemble.read(&ReadOp::CountDescendants { path: to_path("/") }), Ok(Reply::Count(9)));
    assert_eq!(ensemble.read(&ReadOp::CountDescendants { path: to_path("/a/b") }), Ok(Reply::Count(0)));
}

#[test]
fn access_returns_permissions_and_the_entries_that_grant_them() {
    let mut ensemble = setup();
    let world = entry(Perms::READ, "world", "anyone");
    let ann = entry(Perms::WRITE, "digest", "ann:p");
    let bob = entry(Perms::ALL, "digest", "bob:p");
    ensemble.must(create_with_acl("/r", vec![world.clone(), ann.clone(), bob.clone()]));
    let mut check = |ids: &[&str], perms, entries: &[&AclEntry]| {
        let identity =
            |id: &&str| Identity { scheme: if id.is_empty() { "super" } else { "digest" }.into(), id: (*id).into() };
        ensemble.caller = Caller::new(ids.iter().map(identity).collect());
        let entries = entries.iter().map(|entry| (*entry).clone()).collect();
        assert_eq!(
            ensemble.read(&ReadOp::Access { path: to_path("/r") }),
            Ok(Reply::Access { perms, entries, is_directory: false }),
            "{ids:?}"
        );
        // The result must agree with the permission checks.
        let acl = ensemble.leader.acl_of(ensemble.leader.lookup("/r").unwrap());
        for perm in [Perms::READ, Perms::WRITE, Perms::CREATE, Perms::DELETE, Perms::ADMIN] {
            assert_eq!(acl::permits(acl, &ensemble.caller, perm), perms.intersects(perm), "{ids:?} {perm:?}");
        }
    };
    let masked = entry(Perms::WRITE, "digest", "ann:x");
    check(&[], Perms::READ, &[&world]);
    check(&["eve:p"], Perms::READ, &[&world]);
    check(&["ann:p"], Perms::READ.union(Perms::WRITE), &[&world, &masked]);
    check(&["ann:p", "bob:p"], Perms::ALL, &[&world, &ann, &bob]);
    check(&[""], Perms::ALL, &[]);
    ensemble.caller = Caller::anonymous();
    let open =
        Reply::Access { perms: Perms::ALL, entries: vec![entry(Perms::ALL, "world", "anyone")], is_directory: false };
    assert_eq!(ensemble.read(&ReadOp::Access { path: to_path("/a") }), Ok(open));
}

#[test]
fn acls_are_masked_without_admin_permission() {
    let mut ensemble = setup();
    ensemble
        .must(create_with_acl("/r", vec![entry(Perms::READ, "world", "anyone"), entry(Perms::ALL, "digest", "u:p")]));
    let ids = |ensemble: &TestEnsemble, path: &str| match ensemble.read(&ReadOp::GetAcl { path: to_path(path) }) {
        Ok(Reply::Acl { acl, .. }) => acl.into_iter().map(|entry| entry.id).collect::<Vec<_>>(),
        other => panic!("{other:?}"),
    };
    assert_eq!(ids(&ensemble, "/r"), ["anyone", "u:x"]);
    assert_eq!(ids(&ensemble, "/admin"), ["anyone", "u:p"]);
    ensemble.caller = Caller::new(vec![Identity { scheme: "digest".into(), id: "u:p".into() }]);
    assert_eq!(ids(&ensemble, "/r"), ["anyone", "u:p"]);
}

#[test]
fn children_are_sorted_and_hide_what_their_acl_forbids() {
    let ensemble = setup();
    let Ok(Reply::Children { children: found, stat, more }) = ensemble.read(&children_with_data("/a", "")) else {
        panic!()
    };
    assert_eq!((stat, more), (ensemble.stat("/a"), false));
    let open = |name: &str| Child {
        name: name.into(),
        stat: Some(ensemble.stat(&format!("/a/{name}"))),
        data: Some(Some(Bytes::from_static(b"data"))),
    };
    // The ACL of `/a` permits reading the name `d`. The ACL of `/a/d` forbids reading its stat and data.
    let hidden = Child { name: "d".into(), stat: None, data: None };
    assert_eq!(found, [open("b"), open("c"), hidden, open("e")]);
}

#[test]
fn pages_are_limited_by_count_and_by_bytes() {
    let mut ensemble = setup();
    let names = |ensemble: &TestEnsemble, op: ReadOp| match ensemble.read(&op) {
        Ok(Reply::Children { children, more, .. }) => {
            (children.into_iter().map(|child| child.name).collect::<Vec<String>>(), more)
        }
        other => panic!("{other:?}"),
    };
    let page = |names: &[&str], more| (names.iter().map(|name| String::from(*name)).collect::<Vec<_>>(), more);
    assert_eq!(names(&ensemble, children("/a", "", 2)), page(&["b", "c"], true));
    assert_eq!(names(&ensemble, children("/a", "c", 2)), page(&["d", "e"], false));
    assert_eq!(names(&ensemble, children("/a", "cc", 1)), page(&["d"], true));
    assert_eq!(names(&ensemble, children("/a", "e", 1)), page(&[], false));
    assert_eq!(names(&ensemble, children("/a/b", "", 0)), page(&[], false));
    let large = Some(Bytes::from(vec![0; PAGE_BYTES_MAX / 3]));
    for path in ["/a/b", "/a/c", "/a/e"] {
        let data = large.clone();
        ensemble.must(WriteOp::SetData { path: to_path(path), data, precondition: Precondition::None, create: None });
    }
    assert_eq!(names(&ensemble, children_with_data("/a", "")), page(&["b", "c", "d"], true));
    assert_eq!(names(&ensemble, children_with_data("/a", "d")), page(&["e"], false));
    let path = to_path("/a");
    let after = String::new();
    let with_stat = ReadOp::Children { path, after, limit: 0, with_stat: true, with_data: false };
    assert_eq!(names(&ensemble, with_stat), page(&["b", "c", "d", "e"], false));
}

#[test]
fn child_names_are_limited_by_bytes() {
    let mut ensemble = setup();
    let names = |ensemble: &TestEnsemble, path: &str| match ensemble.read(&ReadOp::ChildNames { path: to_path(path) }) {
        Ok(Reply::ChildNames { names, stat }) => {
            assert_eq!(stat, ensemble.stat(path));
            Ok(names.iter().map(String::from).collect::<Vec<_>>())
        }
        Ok(other) => panic!("{other:?}"),
        Err(error) => Err(error.code()),
    };
    assert_eq!(names(&ensemble, "/a"), Ok(["b", "c", "d", "e"].map(String::from).into()));
    assert_eq!(names(&ensemble, "/a/b"), Ok(vec![]));
    // Unlike a page of children, the names are not limited by count.
    let count = CHILDREN_PAGE_MAX as usize + 1;
    ensemble.must(create("/short"));
    for i in 0..count {
        ensemble.must(create(&format!("/short/{i}")));
    }
    assert_eq!(names(&ensemble, "/short").map(|names| names.len()), Ok(count));
    let long = "n".repeat(PATH_BYTES_MAX - "/l/00000".len());
    let fitting = CHILD_NAMES_BYTES_MAX / (long.len() + "00000".len() + 1);
    ensemble.must(create("/l"));
    for i in 0..fitting {
        ensemble.must(create(&format!("/l/{i:05}{long}")));
    }
    assert_eq!(names(&ensemble, "/l").map(|names| names.len()), Ok(fitting));
    ensemble.must(create(&format!("/l/extra{long}")));
    assert_eq!(names(&ensemble, "/l"), Err(Code::TooLarge));
    let slices = (0..).take_while(|_| !ensemble.leader.collect_child_names(&to_path("/l"), fitting)).count();
    assert!(slices > 10, "long names count as several, but there were {slices} slices");
    assert_eq!(names(&ensemble, "/l"), Err(Code::TooLarge));
    ensemble.must(delete(&format!("/l/extra{long}")));
    assert_eq!(names(&ensemble, "/l").map(|names| names.len()), Ok(fitting));
}

#[test]
fn ephemerals_are_listed_by_session_and_prefix() {
    let mut ensemble = setup();
    ensemble.open_session();
    ensemble.must(create_as("/other", CreateMode::Ephemeral));
    ensemble.open_session();
    for path in ["/z", "/a/x", "/ab"] {
        ensemble.must(create_as(path, CreateMode::Ephemeral));
    }
    let list = |ensemble: &TestEnsemble, prefix: &str| ensemble.read(&ReadOp::Ephemerals { prefix: prefix.into() });
    let paths = |paths: &[&str]| Ok(Reply::Ephemerals(paths.iter().map(|path| String::from(*path)).collect()));
    assert_eq!(list(&ensemble, ""), paths(&["/a/x", "/ab", "/z"]));
    assert_eq!(list(&ensemble, "/"), paths(&["/a/x", "/ab", "/z"]));
    assert_eq!(list(&ensemble, "/a"), paths(&["/a/x", "/ab"]));
    assert_eq!(list(&ensemble, "/none"), paths(&[]));
    // A prefix of spaces matches all paths. In any other prefix, spaces are compared like letters.
    assert_eq!(list(&ensemble, " "), paths(&["/a/x", "/ab", "/z"]));
    assert_eq!(list(&ensemble, "/a\u{a0}"), paths(&[]));
    ensemble.run(&Update::CloseSession).unwrap();
    assert_eq!(code(list(&ensemble, "")), Some(Code::SessionExpired));
    ensemble.session = SessionId::NONE;
    assert_eq!(code(list(&ensemble, "")), Some(Code::SessionRequired));
}

#[test]
fn ephemerals_are_limited_by_bytes() {
    let mut ensemble = setup();
    ensemble.open_session();
    let long = "n".repeat(4_000);
    let fitting = PAGE_BYTES_MAX / (long.len() + "/000-".len());
    for i in 0..fitting {
        ensemble.must(create_as(&format!("/{i:03}-{long}"), CreateMode::Ephemeral));
    }
    let list =
        |ensemble: &TestEnsemble, prefix: &str| match ensemble.read(&ReadOp::Ephemerals { prefix: prefix.into() }) {
            Ok(Reply::Ephemerals(paths)) => Ok(paths.len()),
            Ok(other) => panic!("{other:?}"),
            Err(error) => Err(error.code()),
        };
    assert_eq!(list(&ensemble, ""), Ok(fitting));
    ensemble.must(create_as(&format!("/last-{long}"), CreateMode::Ephemeral));
    assert_eq!(list(&ensemble, ""), Err(Code::TooLarge));
    assert_eq!(list(&ensemble, "/0"), Ok(100));
}
