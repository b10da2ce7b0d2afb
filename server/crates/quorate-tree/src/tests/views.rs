//! Tests of views and walks.

use alloc::format;
use alloc::vec::Vec;

use quorate_types::{Precondition, Update};

use super::fixture::*;
use super::properties::walk_all;

fn setup() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/d"));
    for i in 0..300 {
        ensemble.must(create(&format!("/d/{i:03}")));
    }
    ensemble
}

#[test]
fn views_keep_one_version_of_each_changed_znode() {
    let mut ensemble = setup();
    let view = ensemble.leader.open_view();
    assert_eq!((ensemble.leader.view_bytes(view), ensemble.leader.view_zxid(view)), (0, ensemble.last));
    ensemble.must(set("/d/007", "x"));
    let once = ensemble.leader.view_bytes(view);
    assert!(once > 0);
    ensemble.must(set("/d/007", "y"));
    ensemble.must(set_acl("/d/007", open_acl(), Precondition::None));
    assert_eq!(ensemble.leader.view_bytes(view), once);
    // New znodes are not part of the view, but their changed parent is.
    ensemble.must(create("/d/new"));
    let with_parent = ensemble.leader.view_bytes(view);
    assert!(with_parent > once);
    ensemble.must(set("/d/new", "x"));
    ensemble.must(delete("/d/new"));
    assert_eq!(ensemble.leader.view_bytes(view), with_parent);
    ensemble.leader.close_view(view);
    assert_eq!(ensemble.leader.view_count(), 0);
}

#[test]
fn closing_a_view_keeps_versions_for_older_views() {
    let mut ensemble = setup();
    let older = ensemble.leader.open_view();
    let expected = walk_all(&ensemble.leader, older, "/d");
    ensemble.must(create("/d/between"));
    let newer = ensemble.leader.open_view();
    ensemble.must(set("/d/between", "x"));
    ensemble.must(delete("/d/100"));
    ensemble.leader.close_view(newer);
    assert_eq!(walk_all(&ensemble.leader, older, "/d"), expected);
    let bytes = ensemble.leader.view_bytes(older);
    ensemble.must(create("/d/100"));
    assert_eq!(ensemble.leader.view_bytes(older), bytes, "a version of the parent was saved twice");
    assert_eq!(walk_all(&ensemble.leader, older, "/d"), expected);
}

#[test]
fn memory_of_closed_views_is_freed_gradually() {
    let mut ensemble = setup();
    let view = ensemble.leader.open_view();
    ensemble.run(&Update::DeleteTree { path: to_path("/d"), max: 1000 }).unwrap();
    ensemble.leader.close_view(view);
    assert!(ensemble.leader.memory().views > 0);
    let mut writes = 0;
    while ensemble.leader.memory().views > 0 {
        ensemble.must(set("/", "x"));
        writes += 1;
    }
    assert!((2..10).contains(&writes), "{writes} writes");
    let view = ensemble.leader.open_view();
    ensemble.must(set("/", "y"));
    ensemble.leader.close_view(view);
    assert!(!ensemble.leader.sweep(1));
    assert_eq!(ensemble.leader.memory().views, 0);
}

#[test]
fn versions_of_large_closed_views_move_gradually_while_older_views_stay_exact() {
    let mut ensemble = setup();
    let change_all = |ensemble: &mut TestEnsemble, numbers: core::ops::Range<usize>, data: &str| {
        numbers.for_each(|i| _ = ensemble.must(set(&format!("/d/n{i}"), data)));
    };
    (0..6_000).for_each(|i| _ = ensemble.must(create(&format!("/d/n{i}"))));
    let oldest = ensemble.leader.open_view();
    let expected = walk_all(&ensemble.leader, oldest, "/d");
    let middle = ensemble.leader.open_view();
    change_all(&mut ensemble, 0..3_000, "x");
    let newest = ensemble.leader.open_view();
    change_all(&mut ensemble, 2_000..5_000, "y");
    ensemble.leader.close_view(middle);
    ensemble.leader.close_view(newest);
    assert_eq!(ensemble.leader.view_count(), 1);
    let mut sweeps = 0;
    while ensemble.leader.sweep(500) {
        // Znodes of which a closed layer has a version, and others, change meanwhile.
        change_all(&mut ensemble, 700 * sweeps..700 * sweeps + 1, "z");
        change_all(&mut ensemble, 5_000 + sweeps..5_001 + sweeps, "z");
        assert_eq!(walk_all(&ensemble.leader, oldest, "/d"), expected);
        sweeps += 1;
    }
    assert!(sweeps >= 4, "{sweeps} sweeps");
    assert_eq!(walk_all(&ensemble.leader, oldest, "/d"), expected);
    ensemble.leader.close_view(oldest);
    assert!(ensemble.leader.sweep(5_000) && !ensemble.leader.sweep(sweeps), "one version of each changed znode");
}

#[test]
fn unused_state_is_freed_gradually_with_the_versions_of_its_views() {
    let mut ensemble = setup();
    let mut tree = crate::Tree::new(1);
    ensemble.leader.open_view();
    (0..300).for_each(|i| _ = ensemble.must(set(&format!("/d/{i:03}"), "x")));
    tree.free_gradually(ensemble.leader);
    assert_eq!((0..).take_while(|_| tree.sweep(100)).count(), 2);
    assert_eq!(tree.memory().views, 0);
}

#[test]
fn numbers_of_views_begin_again_before_they_are_exhausted() {
    let mut ensemble = setup();
    ensemble.leader.views.set_last_view(u32::MAX);
    ensemble.must(create("/d/new"));
    for _ in 0..2 {
        let view = ensemble.leader.open_view();
        let expected = walk_all(&ensemble.leader, view, "/d");
        ensemble.must(set("/d/new", "x"));
        ensemble.must(set("/d/007", "x"));
        assert_eq!(walk_all(&ensemble.leader, view, "/d"), expected);
        ensemble.leader.close_view(view);
    }
}

#[test]
fn walks_are_depth_first_and_sorted_by_name() {
    let mut ensemble = TestEnsemble::new();
    for path in ["/b", "/a", "/a-b", "/a/c", "/a/b", "/a/b/x"] {
        ensemble.must(create(path));
    }
    let view = ensemble.leader.open_view();
    let paths =
        |root: &str| walk_all(&ensemble.leader, view, root).into_iter().map(|item| item.path).collect::<Vec<_>>();
    assert_eq!(paths("/a"), ["/a", "/a/b", "/a/b/x", "/a/c"]);
    assert_eq!(paths("/a/b/x"), ["/a/b/x"]);
    assert_eq!(paths("/")[..5], ["/", "/a", "/a/b", "/a/b/x", "/a/c"]);
    assert_eq!(paths("/")[5..7], ["/a-b", "/b"]);
    assert!(paths("/none").is_empty() && paths("none").is_empty() && paths("/a/").is_empty());
}

#[test]
#[should_panic(expected = "is not open")]
fn walking_a_closed_view_panics() {
    let mut ensemble = setup();
    let view = ensemble.leader.open_view();
    let mut walk = ensemble.leader.walk(view, "/").unwrap();
    ensemble.leader.close_view(view);
    ensemble.leader.walk_next(&mut walk);
}
