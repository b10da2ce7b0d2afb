//! Tests of counts that take several slices.

use alloc::format;

use quorate_types::{Code, ReadOp, Reply};

use super::fixture::*;

/// `/t` with 111 znodes below it, 100 of them leaves.
fn setup() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/t"));
    ensemble.must(create("/t/m"));
    for i in 0..10 {
        ensemble.must(create(&format!("/t/m/{i}")));
        for j in 0..10 {
            ensemble.must(create(&format!("/t/m/{i}/{j}")));
        }
    }
    ensemble
}

#[test]
fn count_does_not_depend_on_the_slice_size() {
    let mut ensemble = setup();
    for path in ["/t", "/t/m", "/t/m/3", "/t/m/3/0", "/"].map(to_path) {
        let read = ensemble.read(&ReadOp::CountDescendants { path: path.clone() });
        let Ok(Reply::Count(expected)) = read else { panic!("{read:?}") };
        for slice in [1, 2, 3, 7, 1000] {
            let tree = &mut ensemble.leader;
            let mut slices = 1;
            let mut count = tree.begin_count(&path, &ensemble.caller).unwrap();
            let found = loop {
                if let Some(found) = tree.continue_count(&mut count, slice) {
                    break found;
                }
                slices += 1;
            };
            assert_eq!(found, (expected, ensemble.last), "{path} in slices of {slice}");
            // The number of all znodes is known, so a count at the root visits none.
            assert!(path.is_root() || slices >= expected as usize / slice, "{path} in {slices} slices of {slice}");
            assert_eq!(ensemble.leader.view_count(), 0);
        }
    }
    assert_eq!(ensemble.leader.begin_count(&to_path("/none"), &ensemble.caller).unwrap_err().code(), Code::NoNode);
}

#[test]
fn count_ignores_changes_between_slices() {
    let mut ensemble = setup();
    let began = ensemble.last;
    let mut count = ensemble.leader.begin_count(&to_path("/t"), &ensemble.caller).unwrap();
    for i in 0..10 {
        assert_eq!(ensemble.leader.continue_count(&mut count, 8), None);
        ensemble.must(delete(&format!("/t/m/9/{i}")));
        ensemble.must(create(&format!("/t/m/0/new-{i}")));
        ensemble.must(create(&format!("/t/new-{i}")));
    }
    assert!(ensemble.leader.count_bytes(&count) > 0);
    let found = core::iter::repeat_with(|| ensemble.leader.continue_count(&mut count, 8)).flatten().next();
    assert_eq!(found, Some((111, began)));
    assert_eq!((ensemble.leader.view_count(), ensemble.leader.count_bytes(&count)), (0, 0));
    assert_eq!(ensemble.read(&ReadOp::CountDescendants { path: to_path("/t") }), Ok(Reply::Count(121)));
}

#[test]
fn cancelled_count_closes_its_view() {
    let mut ensemble = setup();
    let mut count = ensemble.leader.begin_count(&to_path("/t"), &ensemble.caller).unwrap();
    assert_eq!(ensemble.leader.continue_count(&mut count, 8), None);
    assert_eq!(ensemble.leader.view_count(), 1);
    ensemble.leader.cancel_count(&mut count);
    assert_eq!(ensemble.leader.view_count(), 0);
}
