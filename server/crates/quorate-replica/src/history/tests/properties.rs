//! A random test that compares the window with a list of all changes.

use proptest::prelude::*;
use quorate_types::SessionId;

use super::*;

/// An operation on the history. The number is the difference between its zxid and the last one.
#[derive(Clone, Debug)]
enum Push {
    Txn(u32, Vec<Change>),
    Gap(u32),
}

fn any_number() -> impl Strategy<Value = i64> {
    prop_oneof![3 => -3..300i64, 1 => any::<i64>()]
}

fn any_stat() -> impl Strategy<Value = Stat> {
    (prop::collection::vec(any_number(), 11), prop::collection::vec(any::<bool>(), 11)).prop_map(
        |(numbers, are_set)| {
            let number = |at: usize| if are_set[at] { numbers[at] } else { 0 };
            Stat {
                czxid: Zxid(number(0) as u64),
                mzxid: Zxid(number(1) as u64),
                pzxid: Zxid(number(2) as u64),
                ctime_ms: number(3),
                mtime_ms: number(4),
                version: number(5) as i32,
                cversion: number(6) as i32,
                aversion: number(7) as i32,
                ephemeral_owner: SessionId(number(8) as u64),
                data_length: number(9) as u32,
                num_children: number(10) as u32,
            }
        },
    )
}

fn any_data() -> impl Strategy<Value = Option<Bytes>> {
    let len = prop_oneof![8 => 0..300usize, 1 => 4_000..5_000usize];
    prop::option::of(
        (len, any::<u8>()).prop_map(|(len, first)| (0..len).map(|at| first.wrapping_add(at as u8)).collect::<Bytes>()),
    )
}

/// The open ACL, or one of 20 restricted ones. A segment compares a new ACL with fewer than 20 others.
fn any_acl() -> impl Strategy<Value = Acl> {
    prop_oneof![
        2 => Just(Acl::OPEN),
        1 => (0..20u32).prop_map(|number| {
            let id = format!("user-{number}:hash");
            Acl::new(vec![AclEntry { perms: Perms(number % 5), scheme: "digest".into(), id }])
        }),
    ]
}

fn any_change() -> impl Strategy<Value = Change> {
    let kind = prop::sample::select(vec![ChangeKind::Created, ChangeKind::Deleted, ChangeKind::DataChanged]);
    let path = "/[a-c\u{fc}\u{6f22}]{0,12}";
    let before = prop::option::of((0..4usize, any::<u64>(), any::<bool>(), any_stat()));
    (kind, path, any_stat(), any_data(), any_data(), any_acl(), any_acl(), before).prop_map(
        |(kind, path, stat, data, previous_data, acl, parent_acl, before)| {
            let before_image = before.map(|(kind, ttl_ms, is_of_parent, before)| {
                let ephemeral = NodeKind::Ephemeral(stat.ephemeral_owner);
                let kind = [NodeKind::Persistent, ephemeral, NodeKind::Container, NodeKind::Ttl { ttl_ms }][kind];
                let overwritten = if is_of_parent { OverwrittenStat::of_parent } else { OverwrittenStat::of_znode };
                BeforeImage { kind, overwritten: overwritten(before) }
            });
            let zxid = Zxid::ZERO;
            let index = 0;
            let previous_acl = if previous_data.is_some() { parent_acl.clone() } else { Acl::OPEN };
            Change { kind, zxid, index, path, stat, data, previous_data, previous_acl, acl, parent_acl, before_image }
        },
    )
}

fn any_push() -> impl Strategy<Value = Push> {
    let ahead = || prop_oneof![6 => 1..3u32, 1 => Just(1 << 20)];
    prop_oneof![
        30 => (ahead(), prop::collection::vec(any_change(), 0..4))
            .prop_map(|(ahead, changes)| Push::Txn(ahead, changes)),
        1 => ahead().prop_map(Push::Gap),
    ]
}

/// Reads the changes from `cursor`; `None` if the window has moved past it.
fn read(history: &ChangeHistory, cursor: HistoryCursor) -> Option<Vec<Change>> {
    let mut reader = history.read(cursor)?;
    let mut read = Vec::new();
    while let Some((zxid, changes)) = reader.next() {
        let Changes::Packed(packed) = changes else { panic!("the history has packed changes") };
        for at in 0..changes.len() {
            let change = changes.get(at);
            let (_, before_image) = packed.get(at).unpack(false, false);
            let event = change.event(true, true);
            let bare = change.event(false, false);
            assert_eq!((change.kind, change.path, zxid), (event.kind, event.path.as_str(), event.zxid));
            assert_eq!(bare, quorate_types::Event { data: None, previous_data: None, ..event.clone() });
            let quorate_types::Event { kind, zxid, index, path, stat, data, previous_data } = event;
            let acl = change.acl().clone();
            let parent_acl = change.parent_acl().clone();
            let previous_acl = change.previous_acl().clone();
            read.push(Change {
                kind,
                zxid,
                index,
                path,
                stat,
                data,
                previous_data,
                previous_acl,
                acl,
                parent_acl,
                before_image,
            });
        }
    }
    Some(read)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 100, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn pushed_changes_are_read_until_they_leave_the_window(
        pushes in prop::collection::vec(any_push(), 1..50),
        bytes_max in prop_oneof![0..30_000usize, Just(1 << 20)],
        resumes in prop::collection::vec((0..200u32, prop_oneof![Just(u32::MAX), 0..4u32]), 5),
    ) {
        let mut history = ChangeHistory::new(z(10), bytes_max);
        let mut log = Vec::<Change>::new();
        let mut known_after = z(10);
        let mut cursors = Vec::new();
        for push in pushes {
            let start_before = history.start();
            let zxid = match push {
                Push::Txn(ahead, changes) => {
                    let zxid = Zxid(history.end().0 + u64::from(ahead));
                    let number = |(index, change)| Change { zxid, index, ..change };
                    let changes: Vec<Change> = (0..).zip(changes).map(number).collect();
                    log.extend(changes.iter().cloned());
                    history.push(TxnChanges::new(zxid, 0, changes));
                    zxid
                }
                Push::Gap(ahead) => {
                    let zxid = Zxid(history.end().0 + u64::from(ahead));
                    history.push_gap(zxid, 0);
                    known_after = zxid;
                    zxid
                }
            };
            prop_assert_eq!(history.end(), zxid);
            prop_assert!(history.bytes() <= bytes_max);
            prop_assert!(history.start() >= start_before && history.start() >= known_after);
            let start = history.start();
            prop_assert!(start == start_before || start == zxid || log.iter().any(|change| change.zxid == start));
            for (back, index) in &resumes {
                let resume = Resume { zxid: Zxid(history.end().0.saturating_sub(u64::from(*back))), index: *index };
                let is_after = |change: &&Change| Resume { zxid: change.zxid, index: change.index } > resume;
                let expected = || log.iter().filter(is_after).cloned().collect::<Vec<_>>();
                let is_known = resume >= Resume { zxid: start, index: u32::MAX };
                let cursor = history.cursor_after(resume);
                prop_assert_eq!(cursor.is_some(), is_known);
                if let Some(cursor) = cursor {
                    prop_assert_eq!(read(&history, cursor), Some(expected()));
                    cursors.push((cursor, resume));
                }
            }
            // A cursor keeps its position or becomes invalid; it never skips a change.
            cursors.truncate(20);
            for (cursor, resume) in &cursors {
                let is_after = |change: &&Change| Resume { zxid: change.zxid, index: change.index } > *resume;
                let expected: Vec<Change> = log.iter().filter(is_after).cloned().collect();
                let is_invalid = expected.first().is_some_and(|first| first.zxid <= start) || resume.zxid < known_after;
                prop_assert_eq!(read(&history, *cursor), (!is_invalid).then_some(expected));
            }
        }
    }
}
