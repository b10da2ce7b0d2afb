//! `Output`: what agreement returns, as plain data: its decisions, and the actions for the disk and the network.
//!
//! Outputs for one destination (the log, a connection, a link, the replica) have to be carried out in order. An output
//! that depends on the disk is emitted only after the disk has reported.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;

use bytes::Bytes;
use quorate_types::{Epoch, Frame, LogPosition, Member, ServerId, Zxid};

use crate::decision::Decision;
use crate::message::{ConnectionId, Digest, Message, Notification};

/// A server's promise to follow no leader of an epoch below `epoch`, and in `epoch` only `leader`. A promise is durable
/// before it is sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Promise {
    /// ZooKeeper's `acceptedEpoch`, f.p in the paper.
    pub epoch: Epoch,
    /// `None` before the first promise.
    pub leader: Option<ServerId>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Output {
    // ---- For the disk, to be carried out in order. `Input::Synced` returns the tokens. ------------------------------
    /// Append this record to the log.
    Append { token: u64, frame: Frame },
    /// Write this promise to the disk.
    Promise { token: u64, promise: Promise },
    /// Remove every record after `after`.
    Truncate { token: u64, after: Zxid },
    /// Record on the disk that this server, which was amnesiac, counts in quorums again.
    Readmit { token: u64 },
    /// Replace this server's data by the received snapshot and an empty log after it. Once that is durable,
    /// [`Output::Restored`] follows.
    InstallSnapshot {
        token: u64,
        /// The position of the snapshot, as in [`crate::Input::SnapshotReceived`].
        base: LogPosition,
    },
    /// Read the records after `after` for a learner. Answered by [`crate::Input::LogRead`].
    ReadLog {
        /// Returned with the answer. Tokens of reads are numbered separately from the tokens of
        /// [`crate::Input::Synced`].
        token: u64,
        after: Zxid,
        /// Maximum bytes of all records. The first record is read even if it is larger.
        bytes_max: usize,
    },

    // ---- For the replica -------------------------------------------------------------------------------------------
    /// This record is committed: apply it. It may not be durable on this server's own disk yet.
    Deliver(Frame),
    /// The snapshot at this position is installed and durable. Its state replaces the replica's state.
    Restored(LogPosition),
    /// This server leads this epoch, and has delivered everything up to the epoch's marker. The leader can begin a
    /// later epoch without an election. From then until the next `Established`, [`crate::Zab::next_zxid`] returns
    /// [`crate::NotProposed::Later`].
    Established(Epoch),
    /// This server follows or observes an established leader. Its log has the marker of this epoch, and so every record
    /// that was committed in earlier epochs.
    Following { leader: ServerId, epoch: Epoch },
    /// This server has lost its leader, or its leadership. The outcome of requests that were forwarded or proposed, and
    /// are not answered yet, is unknown.
    Looking,
    /// The read with this id, given to [`crate::Zab::read_index`], may be answered once everything up to `zxid` is
    /// applied.
    ReadIndex { id: u64, zxid: Zxid },
    /// A payload from the replica of the learner `server`. [`crate::Zab::send_to_learner`] answers on `connection`.
    FromLearner { connection: ConnectionId, server: ServerId, payload: Bytes },
    /// A payload from the leader's replica.
    FromLeader(Bytes),
    /// The digest of the leader's replicated state, to be compared with this server's at the same zxid.
    Digest(Digest),

    // ---- For the links ---------------------------------------------------------------------------------------------
    /// An action on the link to another server, or on a connection.
    Peer(PeerOutput),

    // ---- For the runtime -------------------------------------------------------------------------------------------
    /// For operators and tests. Needs no action.
    Decision(Decision),
    /// This server must stop until an operator has resolved the reason. No output follows.
    Halt(Halt),
}

/// Actions on links and connections.
#[derive(Clone, Debug, PartialEq)]
pub enum PeerOutput {
    /// The servers to keep a link with from now on. This server may be one of them.
    MembersChanged(BTreeMap<ServerId, Member>),
    /// Send a notification on the link to a server. If the link is slow, only the newest notification has to be queued.
    /// If the link is down, none may be queued: a process must not receive notifications that were sent before it
    /// started. The box keeps the frequent outputs small.
    Notify { to: ServerId, notification: Box<Notification> },
    /// Open a connection to a leader. Answered by [`crate::Input::Connected`] or [`crate::Input::DialFailed`].
    Dial { to: ServerId },
    /// Send a message on a connection.
    Send { connection: ConnectionId, message: Message },
    /// End a connection after the messages that were sent on it. No more messages from it may be reported.
    Close { connection: ConnectionId },
    /// Send the snapshot taken at `zxid` to the learner of this connection, on a separate stream that ends with the
    /// connection. Until then, neither the snapshot nor the log after it should be removed.
    SendSnapshot { connection: ConnectionId, to: ServerId, zxid: Zxid },
    /// Receive the snapshot taken at `base` from the leader, store it beside the current data, and verify it. Answered
    /// by [`crate::Input::SnapshotProgress`], and then [`crate::Input::SnapshotReceived`] or
    /// [`crate::Input::SnapshotFailed`]. Abort if the connection ends.
    ReceiveSnapshot { connection: ConnectionId, from: ServerId, base: LogPosition },
}

/// Why a server halts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Halt {
    /// This server has applied records that its leader's history lacks, or both have different records with the same
    /// zxid. One of the two disks is wrong.
    Diverged {
        /// Both histories are equal at most up to this record.
        common: Zxid,
    },
    /// This server ran as an ensemble of one, and `server` has a different history.
    OtherHistory { server: ServerId },
    /// A quorum of the members has a history from another incarnation than this server's.
    OtherIncarnation,
    /// An operator has recovered this server, but the majority of its old history goes on.
    Overruled { recovered_at: Zxid },
    /// A quorum has a history that an operator has recovered from this server's history, which ends at `last`.
    Superseded { recovered_at: Zxid, last: Zxid },
}
