//! Tests of the checkers: they accept a correct history, and find the single error in every other history.

use std::collections::BTreeMap;
use std::time::Instant;

use quorate_client::{Event, EventKind, Stat};
use quorate_simulation::model::{Model, UpdateRequest};
use quorate_types::{
    Caller, Change, ChangeKind, CreateMode, LocalOp, Op, Precondition, ReadOp, Reply, SessionId, Update, WriteOp, Zxid,
};

use super::black_box;
use super::journal::{Answer, Entry};
use super::recording_client::{create, create_with_mode, delete, get, list, path, set_data};
use super::replay::{check_order, replay};
use super::watchers::Txn;
use super::workloads::{COUNTER, GUARDED, LOCK, MEMBERS, QUEUE, REGISTER, SEQUENCE};

/// A history of sequential requests without errors.
struct SampleHistory {
    base: Model,
    model: Model,
    entries: Vec<Entry>,
    txns: BTreeMap<u64, Txn>,
    zxid: u64,
    now: u64,
}

impl SampleHistory {
    /// Starts with the znodes that the workloads need.
    fn new() -> SampleHistory {
        let mut history = SampleHistory {
            base: Model::new(),
            model: Model::new(),
            entries: Vec::new(),
            txns: BTreeMap::new(),
            zxid: 0,
            now: 1,
        };
        for parent in [MEMBERS, SEQUENCE, QUEUE, GUARDED] {
            history.write(create(parent, "".into()));
        }
        history.entries.clear();
        history.txns.clear();
        history.base = history.model.clone();
        history
    }

    fn write(&mut self, op: WriteOp) -> Reply {
        self.execute(Update::Write(op))
    }

    fn execute(&mut self, op: Update) -> Reply {
        self.zxid += 1;
        let zxid = Zxid(self.zxid);
        let request = UpdateRequest {
            op: op.clone(),
            caller: Caller::anonymous(),
            session: SessionId::NONE,
            request_id: None,
            zxid,
            wall_ms: self.zxid as i64,
            new_session: SessionId::NONE,
        };
        let outcome = self.model.write(&request);
        self.txns.insert(self.zxid, outcome.changes.iter().map(event).collect());
        let reply = outcome.response.unwrap();
        self.add(op.into(), zxid, reply.clone());
        reply
    }

    fn read(&mut self, op: ReadOp) {
        let reply = self.model.read(&op, &Caller::anonymous(), SessionId::NONE).unwrap();
        self.add(Op::Local(LocalOp::Read { op, watch: false }), Zxid(self.zxid), reply);
    }

    /// Adds an answered request. All reads are linearizable.
    fn add(&mut self, op: Op, zxid: Zxid, reply: Reply) {
        let called = self.now;
        let at = self.now + 1;
        self.now += 2;
        let answer = Answer::Done { at, zxid, reply };
        let began = Instant::now();
        let ended = Instant::now();
        let client = 0;
        let session = SessionId::NONE;
        let is_linearizable = matches!(op, Op::Local(_));
        self.entries.push(Entry {
            client,
            op,
            session,
            is_linearizable,
            called,
            answer,
            has_failed: false,
            began,
            ended,
        });
    }

    /// A history with all kinds of requests.
    fn complete() -> SampleHistory {
        let mut history = SampleHistory::new();
        let register = format!("{REGISTER}0");
        let counter = format!("{COUNTER}0");
        history.write(create(&register, "r0".into()));
        history.write(set_data(&register, "r1".into(), Precondition::Version(0)));
        history.read(get(&register));
        history.write(create(&counter, "0:c0".into()));
        history.write(set_data(&counter, "1:c1".into(), Precondition::None));
        history.write(set_data(&counter, "2:c2".into(), Precondition::None));
        history.write(create(&format!("{MEMBERS}/one"), "m1".into()));
        history.write(create(&format!("{MEMBERS}/two"), "m2".into()));
        history.read(list(MEMBERS));
        for data in ["s1", "s2"] {
            history.write(create_with_mode(&format!("{SEQUENCE}/n-"), data.into(), CreateMode::PersistentSequential));
        }
        for data in ["q1", "q2"] {
            history.write(create(&format!("{QUEUE}/{data}"), data.into()));
        }
        history.read(list(QUEUE));
        history.write(delete(&format!("{QUEUE}/q1"), Precondition::None));
        history.read(list(QUEUE));
        for data in ["l1", "l2"] {
            let Reply::Created { stat, .. } = history.write(create(LOCK, data.into())) else {
                panic!("the lock is not created")
            };
            let guard = WriteOp::Check { path: path(LOCK), precondition: Precondition::Mzxid(stat.czxid) };
            let change = set_data(GUARDED, format!("g-{data}").into(), Precondition::None);
            history.execute(Update::Multi(vec![guard, change]));
            history.write(delete(LOCK, Precondition::Mzxid(stat.czxid)));
        }
        history
    }

    fn check(&self) {
        replay(self.base.clone(), &self.entries, &self.txns);
        check_order(&self.entries);
        black_box::check_znodes(&self.entries, self.now);
        black_box::check_counters(&self.entries);
        black_box::check_lists(&self.entries);
        black_box::check_fencing(&self.entries);
    }

    /// Returns the write of this data.
    fn write_of(&mut self, expected: &str) -> &mut Entry {
        let has_data = |entry: &&mut Entry| match &entry.op {
            Op::Update(Update::Write(WriteOp::Create { data, .. } | WriteOp::SetData { data, .. })) => {
                data.as_ref().is_some_and(|data| data == expected)
            }
            _ => false,
        };
        self.entries.iter_mut().find(has_data).unwrap()
    }

    /// Returns the last list of the children of `parent`.
    fn last_list(&mut self, parent: &str) -> &mut Vec<quorate_types::Child> {
        let mut lists = self.entries.iter_mut().rev().filter_map(|entry| match (&entry.op, &mut entry.answer) {
            (
                Op::Local(LocalOp::Read { op: ReadOp::Children { path, .. }, .. }),
                Answer::Done { reply: Reply::Children { children, .. }, .. },
            ) if path.as_str() == parent => Some(children),
            _ => None,
        });
        lists.next().unwrap()
    }
}

fn event(change: &Change) -> Event {
    let stat = change.stat;
    Event {
        zxid: change.zxid.0,
        index: change.index,
        kind: match change.kind {
            ChangeKind::Created => EventKind::Created,
            ChangeKind::Deleted => EventKind::Deleted,
            ChangeKind::DataChanged => EventKind::Changed,
        },
        path: change.path.clone(),
        stat: Stat {
            czxid: stat.czxid.0,
            mzxid: stat.mzxid.0,
            pzxid: stat.pzxid.0,
            ctime_ms: stat.ctime_ms,
            mtime_ms: stat.mtime_ms,
            version: stat.version,
            cversion: stat.cversion,
            aversion: stat.aversion,
            ephemeral_owner: stat.ephemeral_owner.0,
            data_length: stat.data_length,
            num_children: stat.num_children,
        },
        data: change.data.clone(),
        previous_data: None,
    }
}

#[test]
fn correct_history_is_accepted() {
    SampleHistory::complete().check();
    let mut in_doubt = SampleHistory::complete();
    in_doubt.write_of("r1").answer = Answer::Unknown;
    in_doubt.check();
}

/// A register is deleted at version 0, created again, and deleted at version 1 without a precondition.
fn two_deletions() -> SampleHistory {
    let mut history = SampleHistory::new();
    let register = format!("{REGISTER}0");
    history.write(create(&register, "r0".into()));
    history.write(delete(&register, Precondition::Version(0)));
    history.write(create(&register, "r1".into()));
    history.write(set_data(&register, "r2".into(), Precondition::None));
    history.write(delete(&register, Precondition::None));
    history
}

#[test]
fn delete_in_doubt_is_accepted_before_one_without_a_precondition() {
    let mut history = two_deletions();
    history.entries[1].answer = Answer::Unknown;
    history.check();
}

#[test]
#[should_panic(expected = "no remaining request explains")]
fn deletion_without_a_request_is_found() {
    let mut history = two_deletions();
    history.entries.remove(1);
    replay(history.base, &history.entries, &history.txns);
}

#[test]
#[should_panic(expected = "not watched")]
fn second_acknowledgment_of_one_deletion_is_found() {
    let mut history = two_deletions();
    history.entries.push(history.entries[4].clone());
    replay(history.base, &history.entries, &history.txns);
}

#[test]
#[should_panic(expected = "not watched")]
fn lost_acknowledged_write_is_found() {
    let mut history = SampleHistory::complete();
    let zxid = history.write_of("s2").txn_zxid().unwrap();
    history.txns.remove(&zxid.0);
    replay(history.base, &history.entries, &history.txns);
}

#[test]
#[should_panic(expected = "no remaining request explains")]
fn repeated_write_is_found() {
    let mut history = SampleHistory::new();
    history.write(create(&format!("{SEQUENCE}/n-1"), "same".into()));
    history.write(create(&format!("{SEQUENCE}/n-2"), "same".into()));
    history.entries.truncate(1);
    history.entries[0].answer = Answer::Unknown;
    replay(history.base, &history.entries, &history.txns);
}

#[test]
#[should_panic(expected = "wrong changes")]
fn wrong_event_is_found() {
    let mut history = SampleHistory::complete();
    let zxid = history.write_of("r1").txn_zxid().unwrap();
    history.txns.get_mut(&zxid.0).unwrap()[0].stat.version += 1;
    replay(history.base, &history.entries, &history.txns);
}

#[test]
#[should_panic(expected = "differs")]
fn read_of_a_wrong_state_is_found() {
    let mut history = SampleHistory::complete();
    let index =
        history.entries.iter().position(|entry| matches!(entry.answer, Answer::Done { reply: Reply::Data { .. }, .. }));
    let Answer::Done { reply: Reply::Data { data, .. }, .. } = &mut history.entries[index.unwrap()].answer else {
        panic!("the read has no data")
    };
    *data = Some("r0".into());
    replay(history.base, &history.entries, &history.txns);
}

#[test]
#[should_panic(expected = "was acknowledged or seen earlier")]
fn stale_read_is_found_by_its_zxid() {
    let mut history = SampleHistory::complete();
    let register = format!("{REGISTER}0");
    let before = history.zxid;
    history.write(set_data(&register, "r2".into(), Precondition::None));
    history.read(get(&register));
    let last = history.entries.last_mut().unwrap();
    last.client = 1;
    let Answer::Done { zxid, .. } = &mut last.answer else { panic!("the read has no answer") };
    *zxid = Zxid(before);
    check_order(&history.entries);
}

#[test]
#[should_panic(expected = "not linearizable")]
fn stale_read_is_found_without_its_zxid() {
    let mut history = SampleHistory::complete();
    let register = format!("{REGISTER}0");
    history.read(get(&register));
    let stale = history.entries.pop().unwrap();
    history.write(set_data(&register, "r2".into(), Precondition::None));
    history.entries.push(Entry { called: history.now, ..stale });
    let Answer::Done { at, .. } = &mut history.entries.last_mut().unwrap().answer else {
        panic!("the read has no answer")
    };
    *at = history.now + 1;
    black_box::check_znodes(&history.entries, history.now + 2);
}

#[test]
#[should_panic(expected = "an increment is lost")]
fn lost_increment_is_found() {
    let mut history = SampleHistory::complete();
    history.write(set_data(&format!("{COUNTER}0"), "2:c3".into(), Precondition::None));
    black_box::check_counters(&history.entries);
}

#[test]
#[should_panic(expected = "is missing")]
fn missing_list_element_is_found() {
    let mut history = SampleHistory::complete();
    history.last_list(MEMBERS).pop();
    black_box::check_lists(&history.entries);
}

#[test]
#[should_panic(expected = "is unknown")]
fn unknown_list_element_is_found() {
    let mut history = SampleHistory::complete();
    history.last_list(MEMBERS)[0].name = "three".to_owned();
    black_box::check_lists(&history.entries);
}

#[test]
#[should_panic(expected = "after its delete")]
fn deleted_list_element_is_found() {
    let mut history = SampleHistory::complete();
    history.last_list(QUEUE)[0].name = "q1".to_owned();
    black_box::check_lists(&history.entries);
}

#[test]
#[should_panic(expected = "taken twice")]
fn job_taken_twice_is_found() {
    let mut history = SampleHistory::complete();
    let taken = history.entries.iter().find(|entry| entry.deleted_path().is_some_and(|path| path.starts_with(QUEUE)));
    let repeated = taken.unwrap().clone();
    history.entries.push(repeated);
    black_box::check_lists(&history.entries);
}

#[test]
#[should_panic(expected = "is not greater than")]
fn decreasing_fencing_token_is_found() {
    let mut history = SampleHistory::complete();
    let first = history.write_of("l1").txn_zxid().unwrap();
    let Answer::Done { reply: Reply::Created { stat, .. }, .. } = &mut history.write_of("l2").answer else {
        panic!("the lock is not created")
    };
    stat.czxid = Zxid(first.0 - 1);
    black_box::check_fencing(&history.entries);
}

#[test]
#[should_panic(expected = "is newer")]
fn change_with_a_lost_lock_is_found() {
    let mut history = SampleHistory::complete();
    let is_guarded = |entry: &&Entry| matches!(entry.op, Op::Update(Update::Multi(_)));
    let mut late = history.entries.iter().find(is_guarded).unwrap().clone();
    late.called = history.now;
    history.entries.push(late);
    black_box::check_fencing(&history.entries);
}
