//! The read index: the zxid that a linearizable read has to wait for. This is the leader's commit when the read
//! arrives, provided that no other server leads at that time. A round of pings to a quorum proves this for all reads
//! that arrived before the round.

use alloc::vec::Vec;
use quorate_types::Zxid;

use super::{Leader, Stage};
use crate::local::Local;
use crate::message::{ConnectionId, Message};
use crate::output::Output;

/// The reads that wait for a round, and the round in flight.
#[derive(Clone, Debug, Default)]
pub(crate) struct PendingReads {
    waiting: Vec<ReadSource>,
    round: Option<Round>,
}

/// The server that requests reads, and their ids.
#[derive(Clone, Debug)]
enum ReadSource {
    /// This server's own replica.
    Replica(u64),
    Learner(ConnectionId, Vec<u64>),
}

#[derive(Clone, Debug)]
struct Round {
    /// An answer to this ping, or to a later one, confirms the round.
    ping: u64,
    /// The leader's commit at the beginning of the round.
    zxid: Zxid,
    sources: Vec<ReadSource>,
}

impl PendingReads {
    pub(super) fn add(&mut self, connection: ConnectionId, ids: Vec<u64>) {
        self.waiting.push(ReadSource::Learner(connection, ids));
    }

    pub(super) fn remove_learner(&mut self, connection: ConnectionId) {
        let is_kept = |source: &ReadSource| !matches!(source, ReadSource::Learner(other, _) if *other == connection);
        self.waiting.retain(is_kept);
        if let Some(round) = &mut self.round {
            round.sources.retain(is_kept);
        }
    }

    /// Cancels the round in flight, and makes its reads wait for the next round. Called when a new epoch begins,
    /// because answers from the old epoch do not count.
    pub(super) fn restart(&mut self) {
        self.waiting.extend(self.round.take().into_iter().flat_map(|round| round.sources));
    }
}

impl Leader {
    /// Adds a read of this server's own replica.
    pub(crate) fn read_index(&mut self, id: u64) {
        self.reads.waiting.push(ReadSource::Replica(id));
    }

    /// Starts a round for all waiting reads, unless one is in flight.
    pub(super) fn start_read_round(&mut self, local: &Local, out: &mut Vec<Output>) {
        if self.stage != Stage::Broadcast || self.reads.round.is_some() || self.reads.waiting.is_empty() {
            return;
        }
        self.ping_all(local, out);
        let sources = core::mem::take(&mut self.reads.waiting);
        self.reads.round = Some(Round { ping: self.ping, zxid: local.commit, sources });
        self.confirm_reads(local, out);
    }

    /// Answers the reads of the round once a quorum has answered its ping. The servers of this quorum had not promised
    /// a later epoch when they answered, and every later leader needs the promise of at least one of them.
    pub(super) fn confirm_reads(&mut self, local: &Local, out: &mut Vec<Output>) {
        let Some(ping) = self.reads.round.as_ref().map(|round| round.ping) else { return };
        if !self.is_quorum(local, |learner| learner.last_pong >= ping) {
            return;
        }
        let Some(Round { zxid, sources, .. }) = self.reads.round.take() else { return };
        for source in sources {
            match source {
                ReadSource::Replica(id) => out.push(Output::ReadIndex { id, zxid }),
                ReadSource::Learner(connection, ids) => {
                    self.send(connection, local, out, |epoch| Message::ReadIndexOk { epoch, ids, zxid });
                }
            }
        }
    }
}
