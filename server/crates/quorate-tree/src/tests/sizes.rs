//! Measurements of subtrees.

use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_types::{Code, Perms, SizeQuery, SubtreeSize};

use super::fixture::{TestEnsemble, code, create, create_with_acl, delete, entry, set, to_path};

/// Measures a few znodes at a time, and calls `between` after each slice.
fn measure(
    ensemble: &mut TestEnsemble,
    path: &str,
    limit: u32,
    mut between: impl FnMut(&mut TestEnsemble),
) -> SubtreeSize {
    let query = SizeQuery { path: to_path(path), limit };
    let caller = Arc::new(ensemble.caller.clone());
    let mut measurement = ensemble.leader.begin_measurement(&query, &caller).unwrap();
    loop {
        if let Some((size, _)) = measurement.advance(&ensemble.leader, 3) {
            ensemble.leader.end_measurement(measurement);
            return size;
        }
        between(ensemble);
    }
}

fn example() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    for path in ["/t", "/t/b", "/t/a", "/t/deep", "/t/deep/x", "/t/deep/y", "/t/deep/y/z", "/t/many"] {
        ensemble.must(create(path));
    }
    ensemble.must(set("/t/deep/y/z", &"x".repeat(5_000)));
    for number in 0..20 {
        ensemble.must(create(&format!("/t/many/{number}")));
    }
    ensemble.must(create_with_acl("/t/secret", alloc::vec![entry(Perms::CREATE, "world", "anyone")]));
    ensemble.must(create("/t/secret/open"));
    ensemble
}

#[test]
fn biggest_children_come_first_and_unreadable_ones_are_left_out() {
    let mut ensemble = example();
    let size = measure(&mut ensemble, "/t", 3, |_| {});
    let listed = size.biggest.iter().map(|child| (&*child.path, child.size.znodes, child.mostly_in.as_deref()));
    let expected = [("/t/deep", 4, Some("/t/deep/y/z")), ("/t/many", 21, None), ("/t/a", 1, None)];
    assert_eq!(listed.collect::<Vec<_>>(), expected);
    let data = |path: &str| ensemble.leader.stat(path).unwrap().data_length;
    let data_bytes = 5_000 + 27 * u64::from(data("/t"));
    assert_eq!((size.total.znodes, size.total.data_bytes, size.unreadable), (28, data_bytes, 1));
    for (path, expected) in [("/t/secret", Code::NoAuth), ("/none", Code::NoNode)] {
        let query = SizeQuery { path: to_path(path), limit: 1 };
        assert_eq!(code(ensemble.leader.begin_measurement(&query, &Arc::default())), Some(expected));
    }
}

#[test]
fn writes_do_not_change_a_measurement() {
    let mut ensemble = example();
    let before = measure(&mut ensemble, "/", 10, |_| {});
    let mut doomed: Vec<String> = (0..20).map(|number| format!("/t/many/{number}")).collect();
    doomed.extend(["/t/deep/y", "/t/deep/y/z"].map(String::from));
    let during = measure(&mut ensemble, "/", 10, |ensemble| {
        let path = doomed.pop().unwrap();
        ensemble.must(delete(&path));
        ensemble.must(create(&format!("/t/new{}", doomed.len())));
    });
    assert_eq!((during, ensemble.leader.view_count()), (before, 0));
}
