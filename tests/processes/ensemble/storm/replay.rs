//! The checker that repeats the history on the model, in the order of zxids. The model must make the same changes and
//! return the same answers.
//!
//! The history is the changes that watches have received. Each txn must belong to exactly one request, unless it ends a
//! session or changes the configuration. Its zxid must agree with the answer to the request. So no write is lost,
//! repeated or invented, each read saw exactly the state of its zxid, and no client saw an older state after a newer
//! state.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use bytes::Bytes;
use quorate_client::EventKind;
use quorate_simulation::model::{Model, UpdateRequest};
use quorate_tree::CONFIG;
use quorate_types::{
    Caller, ChangeKind, LocalOp, Op, Precondition, Reply, SessionId, SessionSecret, Update, WriteOp, Zxid,
};

use super::deletes;
use super::journal::{Answer, Entry};
use super::recording_client::{set_data, stat};
use super::watchers::Txn;

/// Numbers of checked items.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Replayed {
    pub(super) txns: u64,
    pub(super) reads: u64,
    /// Applied writes without an answer.
    pub(super) recovered: u64,
    /// Ended sessions that had ephemerals.
    pub(super) sessions_ended: u64,
}

struct Replay<'a> {
    model: Model,
    /// Acknowledged writes by their txns.
    acknowledged: BTreeMap<Zxid, &'a Entry>,
    /// Writes without an answer, by their unique data.
    in_doubt: HashMap<Bytes, &'a Entry>,
    /// Deletes, acknowledged or not, by their txns.
    deletes: BTreeMap<Zxid, &'a Entry>,
    sessions: BTreeSet<SessionId>,
    counts: Replayed,
}

/// Repeats the history after the state `base`. Returns the final state.
///
/// # Panics
/// If the history differs from the model.
pub(super) fn replay(base: Model, entries: &[Entry], txns: &BTreeMap<u64, Txn>) -> (Model, Replayed) {
    let mut replay = Replay::new(base, entries, txns);
    let mut reads: Vec<(Zxid, &Entry, &Reply)> = entries.iter().filter_map(answered_read).collect();
    reads.sort_by_key(|(zxid, ..)| *zxid);
    let mut reads = reads.into_iter().peekable();
    for (zxid, events) in txns {
        while let Some((seen, entry, reply)) = reads.next_if(|(seen, ..)| seen.0 < *zxid) {
            replay.check_read(seen, entry, reply);
        }
        replay.apply(Zxid(*zxid), events);
    }
    reads.for_each(|(seen, entry, reply)| replay.check_read(seen, entry, reply));
    if let Some(entry) = replay.acknowledged.values().next() {
        panic!("acknowledged, but not watched: {entry:?}");
    }
    (replay.model, replay.counts)
}

impl<'a> Replay<'a> {
    fn new(model: Model, entries: &'a [Entry], txns: &'a BTreeMap<u64, Txn>) -> Replay<'a> {
        let mut replay = Replay {
            model,
            acknowledged: BTreeMap::new(),
            in_doubt: HashMap::new(),
            deletes: deletes::match_to_txns(entries, txns),
            sessions: BTreeSet::new(),
            counts: Replayed::default(),
        };
        for entry in entries.iter().filter(|entry| entry.is_write() && entry.deleted_path().is_none()) {
            if let Some(zxid) = entry.txn_zxid() {
                let other = replay.acknowledged.insert(zxid, entry);
                assert!(other.is_none(), "two writes are acknowledged as {zxid}: {entry:?} and {other:?}");
            } else if matches!(entry.answer, Answer::Unknown) {
                let data = unique_data(&entry.op).unwrap_or_else(|| panic!("{:?} has no data", entry.op));
                replay.in_doubt.insert(data, entry);
            }
        }
        replay
    }

    fn apply(&mut self, zxid: Zxid, events: &Txn) {
        self.counts.txns += 1;
        if let [event] = events.as_slice()
            && event.path == CONFIG
        {
            // The leader writes the configuration.
            let text = event.data.clone().unwrap_or_default();
            let op = Update::Write(set_data(CONFIG, text, Precondition::None));
            let response = self.write(zxid, op, &Caller::server(), SessionId::NONE, events);
            assert!(response.is_ok(), "{zxid}: {response:?}");
            return;
        }
        let (op, session) = match self.acknowledged.remove(&zxid) {
            Some(entry) => {
                let response = self.write(zxid, update_of(entry), &Caller::anonymous(), entry.session, events);
                let Answer::Done { reply, .. } = &entry.answer else { unreachable!("the write is acknowledged") };
                assert_eq!(response.as_ref(), Ok(reply), "{zxid}: {entry:?}");
                return;
            }
            None => self.find_request(zxid, events),
        };
        let response = self.write(zxid, op, &Caller::anonymous(), session, events);
        assert!(response.is_ok(), "{zxid} was applied, but the model refuses it with {response:?}: {events:?}");
    }

    /// Finds the request of a txn that is not in `acknowledged`: a write in doubt, any delete, or the end of a session.
    fn find_request(&mut self, zxid: Zxid, events: &Txn) -> (Update, SessionId) {
        let last = events.last().expect("a watched txn has changes");
        if last.kind != EventKind::Deleted {
            let data = last.data.clone().unwrap_or_default();
            let entry = self.in_doubt.remove(&data);
            let entry = entry.unwrap_or_else(|| panic!("{zxid}: no remaining request explains {events:?}"));
            self.counts.recovered += 1;
            return (update_of(entry), entry.session);
        }
        if let Some(entry) = self.deletes.remove(&zxid) {
            self.counts.recovered += u64::from(entry.txn_zxid().is_none());
            return (update_of(entry), entry.session);
        }
        let owner = last.stat.ephemeral_owner;
        assert_ne!(owner, 0, "{zxid}: no remaining request explains {events:?}");
        self.counts.sessions_ended += 1;
        (Update::CloseSession, SessionId(owner))
    }

    /// Applies a write to the model, and compares the changes.
    fn write(
        &mut self,
        zxid: Zxid,
        op: Update,
        caller: &Caller,
        session: SessionId,
        events: &Txn,
    ) -> quorate_types::Response {
        // The time of a txn is known only from created and changed znodes. Deletes do not need the time.
        let time_of = |event: &quorate_client::Event| match event.kind {
            EventKind::Deleted | EventKind::Unknown => 0,
            EventKind::Created | EventKind::Changed => event.stat.mtime_ms,
        };
        let wall_ms = events.iter().map(time_of).max().unwrap_or(0);
        let request = |op: Update, session: SessionId, new_session: SessionId| UpdateRequest {
            op,
            caller: caller.clone(),
            session,
            request_id: None,
            zxid,
            wall_ms,
            new_session,
        };
        if session.is_some() && self.sessions.insert(session) {
            let open = Update::OpenSession { timeout_ms: 1_000, secret: SessionSecret([0; 16]) };
            assert!(self.model.write(&request(open, SessionId::NONE, session)).response.is_ok());
        }
        let outcome = self.model.write(&request(op, session, SessionId::NONE));
        let expected = outcome.changes.iter().map(|change| {
            (change.zxid.0, change.index, change.kind, change.path.as_str(), change.stat, change.data.as_ref())
        });
        let watched = events.iter().map(|event| {
            let kind = match event.kind {
                EventKind::Created => ChangeKind::Created,
                EventKind::Deleted => ChangeKind::Deleted,
                EventKind::Changed => ChangeKind::DataChanged,
                EventKind::Unknown => panic!("unknown kind of event: {event:?}"),
            };
            (event.zxid, event.index, kind, event.path.as_str(), stat(event.stat), event.data.as_ref())
        });
        assert!(expected.clone().eq(watched), "{zxid}: wrong changes {events:?}, expected {:?}", outcome.changes);
        outcome.response
    }

    fn check_read(&mut self, seen: Zxid, entry: &Entry, reply: &Reply) {
        let Op::Local(LocalOp::Read { op, .. }) = &entry.op else { unreachable!("only reads are given") };
        let response = self.model.read(op, &Caller::anonymous(), SessionId::NONE);
        assert_eq!(response.as_ref(), Ok(reply), "the state at {seen} differs: {entry:?}");
        self.counts.reads += 1;
    }
}

/// The state, entry and reply of an answered read.
fn answered_read(entry: &Entry) -> Option<(Zxid, &Entry, &Reply)> {
    match &entry.answer {
        Answer::Done { zxid, reply, .. } if !entry.is_write() => Some((*zxid, entry, reply)),
        _ => None,
    }
}

fn update_of(entry: &Entry) -> Update {
    let Op::Update(op) = &entry.op else { unreachable!("only writes are replayed") };
    op.clone()
}

/// The unique data of a write.
fn unique_data(op: &Op) -> Option<Bytes> {
    match op {
        Op::Update(Update::Write(WriteOp::Create { data, .. } | WriteOp::SetData { data, .. })) => data.clone(),
        Op::Update(Update::Multi(ops)) => ops.iter().find_map(|op| unique_data(&Op::Update(Update::Write(op.clone())))),
        _ => None,
    }
}

/// Checks that zxids agree with real time: a write or linearizable read that starts after the end of a write sees this
/// write, and no client sees an older state after a newer state. Returns the number of compared answers.
///
/// # Panics
/// If a zxid is too small.
pub(super) fn check_order(entries: &[Entry]) -> u64 {
    // The start and the end of each answered request: the time, whether it is the start, and the index of the entry.
    let mut times: Vec<(u64, bool, usize)> = Vec::new();
    for (number, entry) in entries.iter().enumerate() {
        if let Answer::Done { at, .. } = entry.answer {
            times.push((entry.called, true, number));
            times.push((at, false, number));
        }
    }
    times.sort_unstable();
    let mut newest_write = Zxid::ZERO;
    let mut newest_seen: BTreeMap<usize, Zxid> = BTreeMap::new();
    // The least zxid that the answer of each entry may have.
    let mut minimums = vec![Zxid::ZERO; entries.len()];
    for (_, is_start, number) in &times {
        let entry = &entries[*number];
        let Answer::Done { zxid, .. } = entry.answer else { unreachable!("only answered requests have times") };
        let seen_by_client = newest_seen.entry(entry.client).or_default();
        if *is_start {
            let sees_all_writes = entry.is_linearizable || entry.txn_zxid().is_some();
            minimums[*number] = if sees_all_writes { newest_write.max(*seen_by_client) } else { *seen_by_client };
            continue;
        }
        let minimum = minimums[*number];
        assert!(zxid >= minimum, "{minimum} was acknowledged or seen earlier: {entry:?}");
        // The txn of a write must be later than `minimum`. Deletes are exempt, since their exact txns are unknown.
        let is_exact = entry.deleted_path().is_none();
        let is_later = entry.txn_zxid().is_none_or(|txn| txn > minimum || !is_exact);
        assert!(is_later, "{minimum} was acknowledged or seen earlier: {entry:?}");
        *seen_by_client = zxid.max(*seen_by_client);
        newest_write = newest_write.max(entry.txn_zxid().unwrap_or_default());
    }
    times.len() as u64 / 2
}
