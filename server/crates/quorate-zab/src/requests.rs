//! The methods of [`Zab`] by which the replica proposes txns, changes the ensemble, transfers leadership, reads, and
//! sends payloads to other replicas.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use bytes::Bytes;
use quorate_types::{Epoch, FrameKind, Member, ServerId, TimelineId, Zxid};

use crate::decision::HandoverCause;
use crate::leading::reconfig::NotReconfigured;
use crate::leading::transfer::NotTransferred;
use crate::lineage::remember;
use crate::message::{ConnectionId, Digest};
use crate::output::Output;
use crate::zab::{State, Zab};

/// Why nothing was proposed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotProposed {
    /// This server does not lead. The request has to go to the leader.
    NotLeading,
    /// This server leads, but is between two epochs, not yet established, or transferring leadership: try again
    /// shortly.
    Later,
}

impl Zab {
    /// The zxid of the next proposal. If the counter has reached its soft limit, begins a new epoch instead, without an
    /// election.
    ///
    /// # Errors
    /// [`NotProposed`] if this server cannot propose now.
    pub fn next_zxid(&mut self, out: &mut Vec<Output>) -> Result<Zxid, NotProposed> {
        let State::Leading(leader) = &mut self.state else { return Err(NotProposed::NotLeading) };
        let last = self.local.history.last();
        if !leader.can_propose() {
            Err(NotProposed::Later)
        } else if last.counter() >= self.local.config.counter_soft_max {
            leader.begin_epoch(&mut self.local, out);
            Err(NotProposed::Later)
        } else {
            Ok(last.next())
        }
    }

    /// Begins a new epoch that is greater than `epoch`, without an election. Called before a backup from `epoch` is
    /// restored.
    ///
    /// # Panics
    /// If this server does not lead, or if there is no greater epoch.
    pub fn begin_epoch_above(&mut self, epoch: Epoch, out: &mut Vec<Output>) {
        let State::Leading(leader) = &mut self.state else { panic!("began an epoch while not leading") };
        leader.begin_epoch_above(epoch, &mut self.local, out);
    }

    /// Sends the leader's replica a report of faster links, even while this server synchronizes: on a slow link, that
    /// takes as long as the write that it waits for.
    pub fn report_faster_links(&mut self, payload: Bytes, out: &mut Vec<Output>) {
        if let State::Following(follower) = &self.state {
            follower.send_to_leader(payload, &self.local, out);
        }
    }

    /// On a leader: notes that the follower `server` receives much faster from each of `faster` than from this server.
    pub fn on_faster_links(&mut self, server: ServerId, faster: &[ServerId]) {
        if let State::Leading(leader) = &mut self.state {
            leader.on_faster_links(server, faster, &self.local);
        }
    }

    /// Proposes a txn. `zxid` is the last result of [`Zab::next_zxid`].
    ///
    /// # Panics
    /// If `zxid` is another one, or if this server does not lead.
    pub fn propose(&mut self, zxid: Zxid, payload: &[u8], out: &mut Vec<Output>) {
        let State::Leading(leader) = &mut self.state else { panic!("proposed while not leading") };
        leader.propose(FrameKind::Txn, zxid, payload, &mut self.local, out);
    }

    /// Replaces the members of the ensemble by `servers`. Fails if the current version is not `if_version`. `requester`
    /// identifies the client that waits for the reply, and becomes part of the record: see
    /// [`crate::Members::decode_reconfig`]. Returns the version of the
    /// new configuration. The change is complete when the [`FrameKind::ConfigFinal`] record with this version is
    /// delivered.
    ///
    /// # Errors
    /// [`NotReconfigured`]; nothing has changed.
    pub fn reconfigure(
        &mut self,
        servers: BTreeMap<ServerId, Member>,
        if_version: Option<Zxid>,
        requester: &[u8],
        out: &mut Vec<Output>,
    ) -> Result<Zxid, NotReconfigured> {
        match &mut self.state {
            State::Leading(leader) => leader.reconfigure(servers, if_version, requester, &mut self.local, out),
            State::Looking(_) | State::Following(_) | State::Halted => Err(NotReconfigured::NotLeading),
        }
    }

    /// Begins to transfer leadership to `target`, or to the voter that can take over soonest. Returns the target. If
    /// the target does not catch up in time, this server continues to lead.
    ///
    /// # Errors
    /// [`NotTransferred`]; nothing has changed.
    pub fn transfer(&mut self, target: Option<ServerId>, cause: HandoverCause) -> Result<ServerId, NotTransferred> {
        self.transfer_to_one(|server| target.is_none_or(|target| server == target), cause)
    }

    /// Like [`Zab::transfer`], to one of the servers for which `is_wanted` holds.
    ///
    /// # Errors
    /// [`NotTransferred`]; nothing has changed.
    pub fn transfer_to_one(
        &mut self,
        is_wanted: impl Fn(ServerId) -> bool,
        cause: HandoverCause,
    ) -> Result<ServerId, NotTransferred> {
        match &mut self.state {
            State::Leading(leader) => leader.transfer(is_wanted, cause, &self.local),
            State::Looking(_) | State::Following(_) | State::Halted => Err(NotTransferred::NotLeading),
        }
    }

    /// Requests the zxid that a linearizable read, or a `sync`, has to wait for. The answer is [`Output::ReadIndex`]
    /// with the same `id`. If [`Output::Looking`] comes first, there is no answer.
    ///
    /// # Errors
    /// [`NotProposed::NotLeading`] if this server neither leads nor has a leader.
    pub fn read_index(&mut self, id: u64) -> Result<(), NotProposed> {
        match &mut self.state {
            State::Leading(leader) if self.local.has_leader => leader.read_index(id),
            State::Following(follower) if self.local.has_leader => follower.read_index(id),
            _ => return Err(NotProposed::NotLeading),
        }
        Ok(())
    }

    /// Sends a payload to the leader's replica.
    ///
    /// # Errors
    /// [`NotProposed::NotLeading`] if this server has no leader, or is the leader.
    pub fn send_to_leader(&mut self, payload: Bytes, out: &mut Vec<Output>) -> Result<(), NotProposed> {
        match &self.state {
            State::Following(follower) if self.local.has_leader => follower.send_to_leader(payload, &self.local, out),
            _ => return Err(NotProposed::NotLeading),
        }
        Ok(())
    }

    /// Sends a payload to a learner's replica, if its connection is still open.
    pub fn send_to_learner(&mut self, connection: ConnectionId, payload: Bytes, out: &mut Vec<Output>) {
        if let State::Leading(leader) = &self.state {
            leader.send_to_learner(connection, payload, &self.local, out);
        }
    }

    /// Limits the size of the committed records that are delivered before they are durable on this server's own disk;
    /// the last of them can exceed the limit. By default there is none. The log must have room for these records: only
    /// a snapshot frees space on a full disk, and a snapshot of a later state than the end of the log is of no use.
    pub fn set_bytes_ahead_max(&mut self, bytes_max: u64) {
        self.local.ahead_of_disk.bytes_max = bytes_max;
    }

    /// Sets the digest of this server's state. A leader sends the digest to its learners.
    pub fn set_digest(&mut self, digest: Digest) {
        self.local.digest = digest;
    }

    /// Notes a timeline that this server's state has or had: see `incarnation`.
    pub fn note_timeline(&mut self, timeline: TimelineId) {
        remember(&mut self.local.timelines, timeline);
    }

    /// For the simulator: flips a bit of a delivered record that is kept for learners, and returns its zxid. The newest
    /// one has the `age` 0.
    pub fn flip_cached_record(&mut self, age: usize, bit: usize) -> Option<Zxid> {
        self.local.history.flip(age, bit)
    }
}
