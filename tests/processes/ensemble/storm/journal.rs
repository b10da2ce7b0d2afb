//! `Journal`: the requests of all clients, and their results.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use quorate_client::Reason;
use quorate_simulation::linearizability::LogicalClock;
use quorate_types::{LocalOp, Op, Reply, SessionId, Update, WriteOp, Zxid};

/// A request and its result. `called` and the time in `answer` are of the journal's logical clock.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    /// The number of the client, which has one request at a time.
    pub(super) client: usize,
    pub(super) op: Op,
    /// The session of the request, or `SessionId::NONE`.
    pub(super) session: SessionId,
    /// Whether this is a read that must see all writes acknowledged before it was sent.
    pub(super) is_linearizable: bool,
    pub(super) called: u64,
    pub(super) answer: Answer,
    /// The request has timed out, or has failed for another reason that says nothing about the znodes. A repeated write
    /// that the leader refuses has not failed, although its answer is [`Answer::Unknown`].
    pub(super) has_failed: bool,
    /// Start and end of the request by the system's clock, only for statistics.
    pub(super) began: Instant,
    pub(super) ended: Instant,
}

/// The result of a request, as its client has seen it.
#[derive(Clone, Debug)]
pub(super) enum Answer {
    /// The client got a reply, perhaps to a multi that was not applied. `zxid` is the state that a read saw, or a state
    /// that includes the write.
    Done { at: u64, zxid: Zxid, reply: Reply },
    /// The request was refused, and had no effect.
    Refused { at: u64, reason: Reason },
    /// No definite result. A write may have been applied, or may still be applied.
    Unknown,
}

/// All requests of a run, in no particular order.
#[derive(Clone, Debug, Default)]
pub(super) struct Journal {
    clock: LogicalClock,
    entries: Arc<Mutex<Vec<Entry>>>,
}

impl Journal {
    pub(super) fn now(&self) -> u64 {
        self.clock.now()
    }

    pub(super) fn add(&self, entry: Entry) {
        self.entries.lock().unwrap_or_else(PoisonError::into_inner).push(entry);
    }

    /// Takes all entries, after the clients have stopped.
    pub(super) fn take(&self) -> Vec<Entry> {
        std::mem::take(&mut *self.entries.lock().unwrap())
    }
}

impl Entry {
    /// The zxid of the txn of an acknowledged write. The reply to a retried write may have a later zxid, so the zxid in
    /// the znode's stat is preferred.
    pub(super) fn txn_zxid(&self) -> Option<Zxid> {
        match &self.answer {
            Answer::Done { zxid, reply, .. } if self.is_write() => txn_zxid_of(reply, *zxid),
            _ => None,
        }
    }

    /// The path, if this is a delete. The txn of a delete may be earlier than [`Entry::txn_zxid`] returns, since a
    /// delete returns no stat.
    pub(super) fn deleted_path(&self) -> Option<&str> {
        match &self.op {
            Op::Update(Update::Write(WriteOp::Delete { path, .. })) => Some(path.as_str()),
            _ => None,
        }
    }

    pub(super) fn is_write(&self) -> bool {
        !matches!(self.op, Op::Local(LocalOp::Read { .. }))
    }
}

/// Returns `None` for a failed multi, which has a reply but no txn.
fn txn_zxid_of(reply: &Reply, reply_zxid: Zxid) -> Option<Zxid> {
    match reply {
        Reply::Created { stat, .. } => Some(stat.czxid),
        Reply::Changed { stat } => Some(stat.mzxid),
        Reply::Multi(results) => {
            results.iter().find_map(|result| result.as_ref().ok().and_then(|reply| txn_zxid_of(reply, reply_zxid)))
        }
        Reply::Deleted => Some(reply_zxid),
        _ => None,
    }
}
