//! Tests of reading the history, of its size, and of gaps.

mod properties;

use alloc::format;
use alloc::string::String;
use alloc::vec;

use quorate_types::{Acl, AclEntry, BeforeImage, ChangeKind, Epoch, NodeKind, OverwrittenStat, Perms, SessionId, Stat};

use super::*;

fn z(counter: u32) -> Zxid {
    Zxid::new(Epoch(1), counter)
}

fn change(zxid: Zxid, index: u32, data_len: usize) -> Change {
    Change {
        kind: ChangeKind::DataChanged,
        zxid,
        index,
        path: format!("/{index}"),
        stat: Stat::default(),
        data: Some(Bytes::from(vec![0; data_len])),
        previous_data: None,
        acl: Acl::OPEN,
        parent_acl: Acl::OPEN,
        previous_acl: Acl::OPEN,
        before_image: None,
    }
}

fn changes(zxid: Zxid, count: u32) -> Vec<Change> {
    (0..count).map(|index| change(zxid, index, 0)).collect()
}

/// Reads the zxid and index of each change after `(zxid, index)`; `None` if the window begins later.
fn read_after(history: &ChangeHistory, zxid: Zxid, index: u32) -> Option<Vec<(Zxid, u32)>> {
    let mut reader = history.read(history.cursor_after(Resume { zxid, index })?).unwrap();
    let mut seen = Vec::new();
    while let Some((zxid, changes)) = reader.next() {
        assert!(changes.len() > 0, "the reader returned a txn without changes");
        seen.extend((0..changes.len()).map(|at| (zxid, changes.get(at).event(false, false).index)));
    }
    assert_eq!(reader.cursor(), history.end_cursor());
    Some(seen)
}

/// A window that begins after `z(2)`, with three changes at `z(4)`, one at `z(5)`, and two at `z(7)`.
fn example() -> ChangeHistory {
    let mut history = ChangeHistory::new(z(2), 1 << 20);
    history.push(TxnChanges::new(z(3), 0, vec![]));
    history.push(TxnChanges::new(z(4), 0, changes(z(4), 3)));
    history.push(TxnChanges::new(z(5), 0, changes(z(5), 1)));
    history.push(TxnChanges::new(z(6), 0, vec![]));
    history.push(TxnChanges::new(z(7), 0, changes(z(7), 2)));
    history
}

#[test]
fn reading_begins_after_the_resume_position() {
    let history = example();
    let all = [(z(4), 0), (z(4), 1), (z(4), 2), (z(5), 0), (z(7), 0), (z(7), 1)];
    let check = |zxid, index, skipped: Option<usize>| {
        let expected = skipped.map(|skipped| all[skipped..].to_vec());
        assert_eq!(read_after(&history, zxid, index), expected, "{zxid:?} {index}");
    };
    let whole = u32::MAX;
    check(z(1), whole, None);
    check(z(2), 0, None);
    check(z(2), whole, Some(0));
    check(z(3), whole, Some(0));
    check(z(3), 0, Some(0));
    check(z(4), 0, Some(1));
    check(z(4), 1, Some(2));
    check(z(4), 2, Some(3));
    check(z(4), 9, Some(3));
    check(z(4), whole, Some(3));
    check(z(6), 0, Some(4));
    check(z(7), 0, Some(5));
    check(z(7), 1, Some(6));
    check(z(7), whole, Some(6));
    check(z(9), whole, Some(6));
}

#[test]
fn window_moves_and_invalidates_old_cursors() {
    let mut history = ChangeHistory::new(z(0), 10_000);
    let begin = history.cursor_after(Resume { zxid: z(0), index: u32::MAX }).unwrap();
    for counter in 1..=100 {
        history.push(TxnChanges::new(z(counter), 0, vec![change(z(counter), 0, 900)]));
        assert!(history.bytes() <= 10_000, "{} bytes", history.bytes());
        let start = history.start();
        let expected: Vec<_> = (start.counter() + 1..=counter).map(|counter| (z(counter), 0)).collect();
        assert_eq!(read_after(&history, start, u32::MAX), Some(expected));
    }
    assert!(history.read(begin).is_none());
    assert!((5..=10).contains(&(100 - history.start().counter())), "started at {:?}", history.start());
    assert_eq!(read_after(&history, z(history.start().counter() - 1), u32::MAX), None);
    assert_eq!(
        history.cursor_after(Resume { zxid: history.start(), index: 0 }),
        None,
        "the changes of this txn were dropped"
    );
}

#[test]
fn all_content_of_changes_is_counted() {
    let bytes_of = |make: &dyn Fn(Zxid) -> Change| {
        let mut history = ChangeHistory::new(z(0), 1 << 30);
        for counter in 1..=10_000 {
            history.push(TxnChanges::new(z(counter), 0, vec![make(z(counter))]));
        }
        history.bytes() / 10_000
    };
    let check = |name: &str, more: usize, make: &dyn Fn(Zxid) -> Change| {
        let found = bytes_of(make);
        let plain = bytes_of(&|zxid| change(zxid, 0, 0));
        // Both sizes include the unused capacity of the last segment: up to 8 B for each change.
        assert!((more - 8..more + more / 7 + 8).contains(&(found - plain)), "{name}: {found} B, {plain} B without");
    };
    check("data", 1_000, &|zxid| change(zxid, 0, 1_000));
    check("large data", 10_000, &|zxid| change(zxid, 0, 10_000));
    let previous_data = Some(Bytes::from(vec![0; 500]));
    check("previous data", 500, &|zxid| Change { previous_data: previous_data.clone(), ..change(zxid, 0, 0) });
    let path = String::from("/a/long/path/to/a/znode/that/has/been/here/for/some/time");
    check("path", path.len() - 2, &|zxid| Change { path: path.clone(), ..change(zxid, 0, 0) });
    // Each change has its own ACL.
    let acl = |zxid: Zxid| {
        let id = format!("{:0300}", zxid.counter());
        Acl::new(vec![AclEntry { perms: Perms::READ, scheme: "digest".into(), id: id.as_str().into() }])
    };
    // The id has 300 bytes, the scheme 6, and each of three allocations an overhead of 16.
    let acl_bytes = size_of::<Acl>() + size_of::<AclEntry>() + 300 + 6 + 3 * 16;
    check("ACL", acl_bytes, &|zxid| Change { acl: acl(zxid), ..change(zxid, 0, 0) });
}

#[test]
fn history_and_events_do_not_keep_the_buffer_of_a_record() {
    let buffer = Bytes::from(vec![7; 1 << 20]);
    for data_len in [100, 5_000, 500_000] {
        let changes = vec![Change { data: Some(buffer.slice(..data_len)), ..change(z(1), 0, 0) }];
        // The large data of an applied change is that of the tree.
        let _event = Changes::Applied(&changes).get(0).event(data_len < SHARED_VALUE_BYTES, false);
        let mut history = ChangeHistory::new(z(0), 1 << 20);
        history.push_logged(TxnChanges::new(z(1), 0, changes), &Tree::new(1));
        assert!(history.bytes() > data_len);
        assert!(buffer.is_unique(), "{data_len} bytes keep the whole buffer allocated");
    }
}

#[test]
fn ordinary_changes_take_less_than_100_bytes_besides_their_data() {
    let acl = Acl::new(vec![AclEntry { perms: Perms::ALL, scheme: "digest".into(), id: "user:hash".into() }]);
    let check = |stat: &dyn Fn(u32) -> Stat| {
        let mut history = ChangeHistory::new(z(0), 1 << 30);
        let make = |at: u32| {
            let zxid = z(1_000_000 + at);
            let path = format!("/services/billing/{:08x}", at % 5_000);
            let parent_acl = acl.clone();
            let acl = acl.clone();
            let stat = stat(at);
            let parent = Stat { pzxid: z(999_000 + at), cversion: 2 * at as i32, num_children: 5_000, ..stat };
            let before_image =
                BeforeImage { kind: NodeKind::Persistent, overwritten: OverwrittenStat::of_parent(parent) };
            Change { path, stat, acl, parent_acl, before_image: Some(before_image), ..change(zxid, 0, 100) }
        };
        for at in 0..50_000 {
            history.push(TxnChanges::new(z(1_000_000 + at), 0, vec![make(at)]));
        }
        // Includes 100 B of data.
        let each = history.bytes() / 50_000;
        assert!(each < 200, "{each} B");
    };
    let time_ms = |at: u32| 1_700_000_000_000 + i64::from(at);
    check(&|at| quorate_types::txn::initial_stat(z(1_000_000 + at), time_ms(at), None, NodeKind::Persistent));
    check(&|at| {
        let kind = NodeKind::Ephemeral(SessionId(0x0100_0001_0000_0001));
        quorate_types::txn::initial_stat(z(1_000_000 + at), time_ms(at), None, kind)
    });
    check(&|at| {
        let kind = NodeKind::Persistent;
        let created = quorate_types::txn::initial_stat(z(at), time_ms(at) - 86_400_000, None, kind);
        Stat { mzxid: z(1_000_000 + at), mtime_ms: time_ms(at), version: at as i32, ..created }
    });
}

#[test]
fn window_stays_nearly_full() {
    let mut history = ChangeHistory::new(z(0), 1 << 20);
    for counter in 1..=20_000 {
        history.push(TxnChanges::new(z(counter), 0, vec![change(z(counter), 0, 100)]));
        let is_full = history.bytes() > (1 << 20) * 7 / 8;
        assert!(is_full || history.start() == z(0), "{} bytes at {counter}", history.bytes());
    }
    assert!(history.start() > z(10_000));
}

#[test]
fn every_complete_segment_has_many_txns() {
    let mut history = ChangeHistory::new(z(0), 1 << 20);
    for counter in 1..=10_000 {
        history.push(TxnChanges::new(z(counter), 0, vec![change(z(counter), 0, 100)]));
    }
    let firsts: Vec<u64> = history.segments.iter().map(Segment::first).collect();
    assert!(firsts.windows(2).all(|pair| pair[1] - pair[0] > 100), "{firsts:?}");
}

#[test]
fn change_larger_than_the_window_clears_it() {
    let mut history = ChangeHistory::new(z(0), 1_000);
    history.push(TxnChanges::new(z(1), 0, changes(z(1), 1)));
    history.push(TxnChanges::new(z(2), 0, vec![change(z(2), 0, 5_000)]));
    assert_eq!((history.start(), history.end(), history.bytes()), (z(2), z(2), 0));
    history.push(TxnChanges::new(z(3), 0, changes(z(3), 1)));
    assert_eq!(read_after(&history, z(2), u32::MAX), Some(vec![(z(3), 0)]));
}

#[test]
fn gap_prevents_resuming_from_before_it() {
    let mut history = example();
    let middle = history.cursor_after(Resume { zxid: z(4), index: u32::MAX }).unwrap();
    let end = history.end_cursor();
    history.push_gap(z(20), 0);
    assert!(history.read(middle).is_none());
    assert!(history.read(end).is_none(), "the changes in the gap are unknown");
    assert_eq!((history.start(), history.end(), history.bytes()), (z(20), z(20), 0));
    assert_eq!(read_after(&history, z(7), u32::MAX), None);
    history.push(TxnChanges::new(z(21), 0, changes(z(21), 1)));
    assert_eq!(read_after(&history, z(20), u32::MAX), Some(vec![(z(21), 0)]));
}

#[test]
#[should_panic(expected = "cannot go back")]
fn zxids_cannot_decrease() {
    let mut history = example();
    history.push(TxnChanges::new(z(6), 0, vec![]));
}
