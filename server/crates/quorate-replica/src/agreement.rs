//! `Agreement`: the state of the agreement protocol `zab`, and the role of this server towards its clients.
//!
//! The outputs of `zab` are queued here, and the replica handles them one at a time. To handle an output, the replica
//! may make proposals and send messages. Their outputs are added to the end of the queue.
//!
//! Committed txns may wait for the budget of a later turn, while messages and disk operations pass them. They never
//! wait beyond a change of the role, the epoch or the members.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::{Code, Epoch, Error, Frame, FrameKind, LogPosition, Member, ServerId, Txn, Zxid};
use quorate_zab::{ConnectionId, Digest, Input, NotProposed, NotReconfigured, Output, Phase, SnapshotBase, Zab};

use crate::limits;
use crate::messages::{ToLeader, ToLearner};

/// The role of this server towards its clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Serving {
    /// No established leader is known.
    No,
    /// This server leads in this epoch, and has applied everything up to the marker that begins the epoch. `zab` enters
    /// its broadcast phase slightly earlier, while delivered records are still to be applied.
    Leading(Epoch),
    /// This server follows or observes an established leader.
    Following(ServerId),
}

#[derive(Debug)]
pub(crate) struct Agreement {
    pub(crate) zab: Zab,
    me: ServerId,
    serving: Serving,
    /// Set when this server begins to lead as the only member: no other server can lead.
    pub(crate) is_standalone: bool,
    /// Buffer that `zab` writes to; empty between calls.
    new_outputs: Vec<Output>,
    /// The outputs that the replica has not handled yet.
    outputs: VecDeque<Output>,
    /// Committed txns that wait for a budget, oldest first. They precede `outputs`.
    unapplied: VecDeque<Frame>,
    unapplied_bytes: usize,
    /// The last record that the replica has got.
    applied: LogPosition,
    /// Buffer in which txns are encoded.
    txn_buffer: Vec<u8>,
}

impl Agreement {
    pub(crate) fn new(me: ServerId, zab: Zab) -> Agreement {
        Agreement {
            applied: zab.history().snapshot_base().position,
            zab,
            me,
            serving: Serving::No,
            is_standalone: false,
            new_outputs: Vec::new(),
            outputs: VecDeque::new(),
            unapplied: VecDeque::new(),
            unapplied_bytes: 0,
            txn_buffer: Vec::new(),
        }
    }

    // ---- Role ------------------------------------------------------------------------------------------------------

    /// Whether this server is the established leader of the current epoch: it can decide requests.
    pub(crate) fn is_established_leader(&self) -> bool {
        self.zab.phase() == Phase::Broadcast && self.serving == Serving::Leading(self.zab.epoch())
    }

    /// Whether this server leads as the only member. Then its commit is a read index, because no other server can lead.
    pub(crate) fn is_standalone_leader(&self) -> bool {
        self.is_standalone && self.is_established_leader()
    }

    /// Whether another server is the established leader.
    pub(crate) fn is_following(&self) -> bool {
        matches!(self.serving, Serving::Following(_))
    }

    pub(crate) fn serving(&self) -> Serving {
        self.serving
    }

    /// The established leader; the default id if there is none.
    pub(crate) fn leader(&self) -> ServerId {
        match self.serving {
            Serving::No => ServerId::default(),
            Serving::Leading(_) => self.me,
            Serving::Following(leader) => leader,
        }
    }

    pub(crate) fn set_leading(&mut self, epoch: Epoch) {
        self.serving = Serving::Leading(epoch);
        self.is_standalone = self.is_only_member(&self.zab.members());
    }

    pub(crate) fn set_following(&mut self, leader: ServerId) {
        self.serving = Serving::Following(leader);
        self.is_standalone = false;
    }

    pub(crate) fn set_leaderless(&mut self) {
        self.serving = Serving::No;
    }

    pub(crate) fn on_members_changed(&mut self, members: &BTreeMap<ServerId, Member>) {
        self.is_standalone &= self.is_only_member(members);
    }

    fn is_only_member(&self, members: &BTreeMap<ServerId, Member>) -> bool {
        members.keys().eq([&self.me])
    }

    /// Rejects a `zxid` that no leader has proposed, because waiting for it would be in vain. Only an established
    /// leader knows all proposals of its epoch. Another server may already lead in a later epoch, so zxids of later
    /// epochs are rejected only if this server is the only member.
    pub(crate) fn check_min_zxid(&self, zxid: Zxid) -> Result<(), Error> {
        let last = self.zab.history().last();
        let knows_proposals = self.is_standalone || zxid.epoch() <= last.epoch();
        if self.is_established_leader() && knows_proposals && zxid > last {
            let detail = format!("there is no zxid {zxid} yet, the last one is {last}; start from the current state");
            return Err(Error::new(Code::ZxidUnknown, detail));
        }
        Ok(())
    }

    // ---- Inputs and outputs ----------------------------------------------------------------------------------------

    pub(crate) fn start(&mut self, now_ms: u64) {
        self.run(|zab, new_outputs| zab.start(now_ms, new_outputs));
    }

    pub(crate) fn step(&mut self, now_ms: u64, input: Input) {
        self.run(|zab, new_outputs| zab.step(now_ms, input, new_outputs));
    }

    /// Ends a batch of steps. `digest` is that of the current state.
    pub(crate) fn flush(&mut self, digest: Digest) {
        self.zab.set_digest(digest);
        self.run(Zab::flush);
    }

    /// Returns the next output. Unless `may_apply`, committed txns wait if they can.
    pub(crate) fn next_output(&mut self, may_apply: bool) -> Option<Output> {
        let output = loop {
            if !self.unapplied.is_empty() && (may_apply || self.must_apply()) {
                let frame = self.unapplied.pop_front()?;
                self.unapplied_bytes -= frame.bytes().len();
                break Output::Deliver(frame);
            }
            match self.outputs.pop_front()? {
                // Without a leader, clients wait for all of these txns anyway.
                Output::Deliver(frame) if !may_apply && is_txn(&frame) && self.serving != Serving::No => {
                    self.unapplied_bytes += frame.bytes().len();
                    self.unapplied.push_back(frame);
                }
                output => break output,
            }
        };
        match &output {
            Output::Deliver(frame) => self.applied = LogPosition { zxid: frame.zxid(), chain: frame.chain() },
            Output::Restored(position) => self.applied = *position,
            _ => {}
        }
        Some(output)
    }

    /// A txn that this leader has proposed, and has not applied yet.
    pub(crate) fn pending_txn(&self, zxid: Zxid) -> Txn {
        let delivered = self.outputs.iter().filter_map(|output| match output {
            Output::Deliver(frame) => Some(frame),
            _ => None,
        });
        let find_delivered = || self.unapplied.iter().chain(delivered).find(|frame| frame.zxid() == zxid);
        let frame = self.zab.history().get(zxid).or_else(find_delivered).expect("unapplied records are in memory");
        Txn::decode(frame.payload()).expect("this server has encoded it")
    }

    /// Whether the oldest txn that waits has to be applied even without a budget.
    fn must_apply(&self) -> bool {
        // Nothing but longer turns keeps a leader from committing faster than this server applies.
        let is_full = self.unapplied.len() > 2 * limits::IN_FLIGHT_RECORDS_MAX
            || self.unapplied_bytes > 2 * limits::IN_FLIGHT_BYTES_MAX;
        is_full || self.outputs.front().is_some_and(needs_earlier_txns)
    }

    pub(crate) fn report_faster_links(&mut self, servers: Vec<ServerId>) {
        self.run(|zab, new_outputs| zab.report_faster_links(ToLeader::FasterLinks(servers).encode(), new_outputs));
    }

    /// Bytes of the committed txns that wait for a budget.
    pub(crate) fn unapplied_bytes(&self) -> usize {
        self.unapplied_bytes
    }

    /// The base of a snapshot of the replica's state.
    pub(crate) fn snapshot_base(&self) -> SnapshotBase {
        let mut base = self.zab.history().snapshot_base();
        // The txns that wait have the epoch and the members of the last applied record.
        if let Some((_, counter)) = base.epochs.last_mut()
            && !self.unapplied.is_empty()
        {
            base.position = self.applied;
            *counter = self.applied.zxid.counter();
        }
        base
    }

    fn run<T>(&mut self, call: impl FnOnce(&mut Zab, &mut Vec<Output>) -> T) -> T {
        let result = call(&mut self.zab, &mut self.new_outputs);
        self.outputs.extend(self.new_outputs.drain(..));
        result
    }

    // ---- Proposals and messages ------------------------------------------------------------------------------------

    /// Returns the zxid of the next proposal.
    pub(crate) fn next_zxid(&mut self) -> Result<Zxid, NotProposed> {
        self.run(Zab::next_zxid)
    }

    pub(crate) fn propose(&mut self, zxid: Zxid, txn: &Txn) {
        let mut txn_buffer = core::mem::take(&mut self.txn_buffer);
        txn_buffer.clear();
        txn.encode_to(&mut txn_buffer);
        self.run(|zab, new_outputs| zab.propose(zxid, &txn_buffer, new_outputs));
        self.txn_buffer = txn_buffer;
    }

    /// Proposes another configuration. The record of the log also contains `context`.
    pub(crate) fn reconfigure(
        &mut self,
        servers: BTreeMap<ServerId, Member>,
        if_version: Option<Zxid>,
        context: &[u8],
    ) -> Result<(), NotReconfigured> {
        self.run(|zab, new_outputs| zab.reconfigure(servers, if_version, context, new_outputs)).map(drop)
    }

    pub(crate) fn begin_epoch_above(&mut self, epoch: Epoch) {
        self.run(|zab, new_outputs| zab.begin_epoch_above(epoch, new_outputs));
    }

    /// Sends an encoded [`ToLeader`] message, and fails without a leader.
    pub(crate) fn forward(&mut self, payload: Bytes) -> Result<(), NotProposed> {
        self.run(|zab, new_outputs| zab.send_to_leader(payload, new_outputs))
    }

    /// Sends a message that is dropped without a leader.
    pub(crate) fn send_to_leader(&mut self, message: &ToLeader) {
        let _ = self.forward(message.encode());
    }

    pub(crate) fn send_to_learner(&mut self, connection: ConnectionId, message: &ToLearner) {
        let payload = message.encode();
        self.run(|zab, new_outputs| zab.send_to_learner(connection, payload, new_outputs));
    }
}

fn is_txn(frame: &Frame) -> bool {
    frame.kind() == FrameKind::Txn
}

/// Whether the replica can handle an output only after it has applied all txns that were delivered before.
fn needs_earlier_txns(output: &Output) -> bool {
    match output {
        Output::Deliver(frame) => !is_txn(frame),
        Output::InstallSnapshot { .. }
        | Output::Restored(_)
        | Output::Established(_)
        | Output::Following { .. }
        | Output::Looking
        | Output::Halt(_) => true,
        Output::Append { .. }
        | Output::Promise { .. }
        | Output::Truncate { .. }
        | Output::Readmit { .. }
        | Output::ReadLog { .. }
        | Output::ReadIndex { .. }
        | Output::FromLearner { .. }
        | Output::FromLeader(_)
        | Output::Digest(_)
        | Output::Decision(_)
        | Output::Peer(_) => false,
    }
}
