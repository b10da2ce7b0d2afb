//! Tests of the history: appending, delivering, truncating, and common prefixes.

use std::vec;
use std::vec::Vec;

use quorate_types::{Members, ServerId};

use super::*;

fn z(epoch: u32, counter: u32) -> Zxid {
    Zxid::new(Epoch(epoch), counter)
}

fn marker() -> Vec<u8> {
    [&[1][..], &Configs::new([ServerId(1)]).encode()].concat()
}

/// A history with these epochs, each from its marker to the given counter.
fn history(epochs: &[(u32, u32)]) -> History {
    let mut history = History::new(Zxid::ZERO, 0, vec![]);
    for (epoch, last) in epochs {
        history.extend(FrameKind::Marker, z(*epoch, 0), &marker());
        for counter in 1..=*last {
            history.extend(FrameKind::Txn, z(*epoch, counter), b"txn");
        }
    }
    history
}

#[test]
fn records_are_delivered_once_and_in_order() {
    let mut history = history(&[(1, 1), (3, 0)]);
    assert_eq!(history.deliver(Zxid::ZERO), None);
    assert_eq!(history.deliver(z(1, 1)).map(|f| f.zxid()), Some(z(1, 0)));
    assert_eq!(history.delivered_epochs(), [(Epoch(1), 0)]);
    assert_eq!(history.deliver(z(1, 1)).map(|f| f.zxid()), Some(z(1, 1)));
    assert_eq!(history.deliver(z(1, 1)), None);
    assert_eq!(history.delivered_epochs(), [(Epoch(1), 1)]);
    assert_eq!(history.deliver(z(9, 0)).map(|f| f.zxid()), Some(z(3, 0)));
    assert_eq!(history.delivered_epochs(), [(Epoch(1), 1), (Epoch(3), 0)]);
    assert_eq!(history.snapshot_base().position.chain, history.last.chain);
}

#[test]
#[should_panic(expected = "does not follow")]
fn append_panics_on_gap() {
    let mut history = History::new(Zxid::ZERO, 0, Vec::new());
    history.append(Frame::encode(FrameKind::Txn, z(1, 1), 0, b""));
}

#[test]
#[should_panic(expected = "does not follow")]
fn append_panics_on_wrong_chain() {
    let mut history = History::new(Zxid::ZERO, 0, Vec::new());
    history.append(Frame::encode(FrameKind::Marker, z(1, 0), 99, &marker()));
}

#[test]
#[should_panic(expected = "is delivered")]
fn truncate_panics_below_delivered() {
    let mut history = history(&[(1, 3)]);
    while history.deliver(z(1, 2)).is_some() {}
    history.truncate(z(1, 1));
}

#[test]
fn truncation_restores_earlier_history() {
    let full = history(&[(1, 2), (4, 2)]);
    let truncated = |after| {
        let mut history = full.clone();
        history.truncate(after);
        history
    };
    let check = |after, expected: &[(u32, u32)]| {
        let mut one = truncated(after);
        let mut other = history(expected);
        assert_eq!((one.last, &one.epochs, &one.frames), (other.last, &other.epochs, &other.frames));
        assert_eq!(one.configs, other.configs);
        let next = |history: &mut History| history.extend(FrameKind::Marker, z(9, 0), &marker());
        assert_eq!(next(&mut one), next(&mut other));
    };
    check(z(4, 2), &[(1, 2), (4, 2)]);
    check(z(4, 0), &[(1, 2), (4, 0)]);
    check(z(1, 2), &[(1, 2)]);
    check(z(1, 0), &[(1, 0)]);
    check(Zxid::ZERO, &[]);
}

#[test]
fn configuration_is_undone_with_its_record() {
    let mut history = history(&[(1, 0)]);
    let mut new = Members::founding([ServerId(1), ServerId(2)]);
    new.version = z(1, 1);
    let mut bytes = vec![];
    new.encode(&mut bytes);
    history.extend(FrameKind::Reconfig, z(1, 1), &bytes);
    assert_eq!(history.configs().and_then(Configs::pending), Some(&new));
    while history.deliver(z(1, 1)).is_some() {}
    history.extend(FrameKind::ConfigFinal, z(1, 2), &bytes);
    assert_eq!(history.configs(), Some(&Configs::of(new.clone())));
    assert_eq!(history.delivered_configs().and_then(Configs::pending), Some(&new));
    let restored = History::from_snapshot(&history.snapshot_base());
    assert_eq!(restored.configs().and_then(Configs::pending), Some(&new));
    history.truncate(z(1, 1));
    assert_eq!(history.configs().and_then(Configs::pending), Some(&new));
}

#[test]
fn common_prefix_ends_in_newest_common_epoch() {
    let leader = history(&[(1, 5), (3, 4), (6, 0)]);
    let check = |epochs: &[(u32, u32)], expected| {
        let epochs: Vec<_> = epochs.iter().map(|(epoch, counter)| (Epoch(*epoch), *counter)).collect();
        assert_eq!(leader.common_prefix(&epochs), expected, "{epochs:?}");
    };
    check(&[(1, 3)], Some(z(1, 3)));
    check(&[(1, 9)], Some(z(1, 5)));
    check(&[(1, 5), (2, 7)], Some(z(1, 5)));
    check(&[(1, 5), (3, 4), (5, 1)], Some(z(3, 4)));
    check(&[(1, 5), (3, 4), (6, 0)], Some(z(6, 0)));
    check(&[(2, 0)], None);
    check(&[], None);
}

#[test]
fn snapshot_lists_only_the_newest_epochs() {
    let last = SNAPSHOT_EPOCHS_MAX as u32 + 10;
    let history = History::new(z(last, 5), 0, (1..=last).map(|epoch| (Epoch(epoch), 5)).collect());
    let base = history.snapshot_base();
    assert_eq!((base.epochs.len(), base.epochs[0]), (SNAPSHOT_EPOCHS_MAX, (Epoch(11), 5)));
    let restored = History::from_snapshot(&base);
    let check = |epochs: &[(Epoch, u32)], expected| assert_eq!(restored.common_prefix(epochs), expected, "{epochs:?}");
    check(&[(Epoch(10), 3), (Epoch(11), 7)], Some(z(11, 5)));
    // Epoch 10 is no longer listed. So the result is the end of the learner's log, and the learner receives a snapshot.
    check(&[(Epoch(9), 3), (Epoch(10), 7)], Some(z(10, 7)));
    check(&[(Epoch(last + 1), 0)], None);
}

#[test]
fn records_between_counts_across_epochs() {
    let history = history(&[(1, 9), (4, 2)]);
    let check = |after, through, expected| assert_eq!(history.records_between(after, through), expected);
    check(z(1, 3), z(1, 9), 6);
    check(z(1, 9), z(4, 0), 1);
    check(z(1, 3), z(4, 2), 9);
    check(z(4, 2), z(4, 2), 0);
    check(z(4, 2), z(1, 9), 0);
    check(Zxid::ZERO, z(1, 0), 1);
}

#[test]
fn cache_limit_applies_to_delivered_records_only() {
    let mut history = history(&[(1, 9)]);
    let bytes = history.frames[1].bytes().len();
    while history.deliver(z(1, 4)).is_some() {}
    assert_eq!(history.read(z(1, 3), z(1, 9), 99, 9999), None);
    history.set_cache_limit(2 * bytes);
    while history.deliver(z(1, 7)).is_some() {}
    let read = |after, through, records, bytes| {
        let frames = history.read(after, through, records, bytes)?;
        Some(frames.iter().map(|frame| frame.zxid().counter()).collect::<Vec<_>>())
    };
    assert_eq!(read(z(1, 4), z(1, 9), 99, 9999), None);
    assert_eq!(read(z(1, 5), z(1, 9), 99, 9999), Some(vec![6, 7, 8, 9]));
    assert_eq!(read(z(1, 5), z(1, 7), 99, 9999), Some(vec![6, 7]));
    assert_eq!(read(z(1, 5), z(1, 9), 3, 9999), Some(vec![6, 7, 8]));
    assert_eq!(read(z(1, 5), z(1, 9), 99, 2 * bytes + 1), Some(vec![6, 7]));
    assert_eq!(read(z(1, 5), z(1, 9), 99, 1), Some(vec![6]));
    assert_eq!(read(z(1, 9), z(1, 9), 99, 1), Some(vec![]));
    assert_eq!(history.chain_at(z(1, 5)), Some(history.start.chain));
    assert_eq!(history.chain_at(z(1, 4)), None);
}
