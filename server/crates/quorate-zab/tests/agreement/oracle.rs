//! `Oracle`: a complete record of a run, which no single server has: everything that was logged, promised, durable,
//! committed and read. The invariants compare each step with this record.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::{Epoch, FrameKind, LogPosition, ServerId, Zxid};

#[derive(Clone, Copy, Debug)]
pub(crate) struct Committed {
    pub(crate) position: LogPosition,
    /// The epoch of the leader that committed the record.
    pub(crate) epoch: Epoch,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Oracle {
    /// Every record that a leader has committed, in order.
    pub(crate) committed: Vec<Committed>,
    /// All records in the history of each server, durable or not.
    pub(crate) histories: BTreeMap<ServerId, Vec<LogPosition>>,
    /// Number of committed records that each server has delivered, counted from the beginning of the history.
    pub(crate) delivered: BTreeMap<ServerId, usize>,
    /// Chain hash and kind of every record that any server has ever logged.
    pub(crate) records: BTreeMap<Zxid, (u64, FrameKind)>,
    /// The leader of each epoch.
    pub(crate) leaders: BTreeMap<Epoch, ServerId>,
    /// The voters on which each record was durable at some time.
    pub(crate) durable_at: BTreeMap<Zxid, BTreeSet<ServerId>>,
    /// The leader to which each server has promised each epoch. Contains only promises with `is_counted` in their
    /// `AckEpoch`, and none that a server has lost with its disk.
    pub(crate) promised: BTreeMap<(ServerId, Epoch), ServerId>,
    /// The last record that any server has delivered, and so may have acknowledged to a client.
    pub(crate) acknowledged: Zxid,
    /// The id of each read in flight, and the last record that was acknowledged when the read began.
    pub(crate) reads: BTreeMap<u64, Zxid>,
    /// The id of the last read.
    pub(crate) read_count: u64,
    /// The number of events of each kind, which shows what the random walk covers.
    pub(crate) event_counts: BTreeMap<&'static str, u64>,
}

impl Oracle {
    pub(crate) fn count_event(&mut self, what: &'static str) {
        *self.event_counts.entry(what).or_default() += 1;
    }

    pub(crate) fn history(&mut self, server: ServerId) -> &mut Vec<LogPosition> {
        self.histories.entry(server).or_default()
    }

    /// The index of a record in `committed`.
    pub(crate) fn index_of(&self, zxid: Zxid) -> Option<usize> {
        self.committed.binary_search_by_key(&zxid, |committed| committed.position.zxid).ok()
    }
}
