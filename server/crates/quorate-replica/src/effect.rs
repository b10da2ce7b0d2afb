//! `Effects`: the operations that a replica requests, as plain data, with one list for each destination.
//!
//! Effects of one destination (the log, the snapshot thread, one outbox) have to be carried out in order. There is no
//! order between destinations: an effect that depends on the disk is emitted only after the disk has reported.

use alloc::vec::Vec;
use bytes::Bytes;
use core::ops::Range;
use quorate_types::{
    ChangeKind, Epoch, Error, Event, Frame, LogHints, LogPosition, OutboxId, Response, ServerId, SessionId, Tag,
    TreeNode, WatchId, Zxid,
};
use quorate_zab::{Halt, Message, PeerOutput, SnapshotBase};

use crate::{Decision, OutboxReservation, UnknownTxn, WatchIds};

/// The effects of one or more steps. The driver carries them out, then clears the lists and reuses them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Effects {
    pub disk: Vec<DiskOp>,
    /// Saved with the records in `disk`.
    pub hints: LogHints,
    pub snapshot: Vec<SnapshotOp>,
    pub outbox: Vec<(OutboxId, Delivery)>,
    /// The indexes of the deliveries for [`crate::Outbox::push_paced`].
    pub paced: Range<usize>,
    /// Requests for memory. Each returns the earlier grant for the same outbox and kind of work. The driver answers
    /// those above 0 bytes with [`crate::Control::Grant`].
    pub reservations: Vec<OutboxReservation>,
    /// For the connections to other servers.
    pub peers: Vec<PeerOutput>,
    /// Each check is answered by [`crate::Input::AddressChecked`].
    pub addresses: Vec<AddressCheck>,
    /// For operators.
    pub decisions: Vec<Decision>,
    /// Set when this server has to stop.
    pub halted: Option<Halted>,
}

/// Lets this server listen at a new address, before a configuration contains it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AddressCheck {
    /// Identifies the result.
    pub number: u64,
    /// Opaque to the replica.
    pub address: Bytes,
}

/// Why a server has to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Halted {
    Agreement(Halt),
    /// The state in memory does not have its digest. The server has to start again from its files.
    Corrupt,
    /// A quorum has reached another state by the same records. The server has to start again from a copy of that state.
    Outvoted,
    /// The server needs a later release.
    UnknownTxn(UnknownTxn),
}

impl Effects {
    /// Empties all lists and keeps their capacity. Does not change `hints` and `halted`.
    pub fn clear(&mut self) {
        self.disk.clear();
        self.snapshot.clear();
        self.outbox.clear();
        self.paced = 0..0;
        self.reservations.clear();
        self.peers.clear();
        self.addresses.clear();
        self.decisions.clear();
    }

    /// Whether clients wait for these effects, while other servers only learn what is committed.
    #[must_use]
    pub fn has_urgent_replies(&self) -> bool {
        let is_commit =
            |output: &PeerOutput| matches!(output, PeerOutput::Send { message: Message::Commit { .. }, .. });
        !self.outbox.is_empty() && !self.peers.is_empty() && self.peers.iter().all(is_commit)
    }
}

/// An operation on the log, or on the meta record, which contains the server's promise and whether it votes. Tokens
/// increase, and [`crate::DiskInput::Synced`] covers all operations up to its token.
#[derive(Clone, Debug, PartialEq)]
pub enum DiskOp {
    Append {
        token: u64,
        frame: Frame,
    },
    /// Replace the promise in the meta record, before any later operation takes effect.
    Promise {
        token: u64,
        /// The highest epoch that this server has promised to a prospective leader.
        accepted_epoch: Epoch,
        accepted_leader: ServerId,
    },
    /// Durably remove every record after `after`.
    Truncate {
        token: u64,
        after: Zxid,
    },
    /// Durably record that this server's vote counts again: see [`quorate_zab::VotingStatus`].
    Readmit {
        token: u64,
    },
    /// Record whose word the state rests on, before any later operation takes effect. Has no answer.
    CopiedFrom(Option<ServerId>),
    /// Replace all data by the received snapshot and an empty log after it.
    Install {
        token: u64,
        /// The last record that the snapshot contains.
        base: LogPosition,
    },
    /// Read records for another server. Answered by [`crate::DiskInput::LogRead`] with the same token, which
    /// [`crate::DiskInput::Synced`] does not cover.
    Read {
        token: u64,
        after: Zxid,
        /// Maximum size of the records. At least one is read if there is one.
        bytes_max: usize,
    },
    /// Remove the records before the oldest snapshot that is kept. Has no answer.
    Purge {
        oldest_kept: Zxid,
    },
}

impl DiskOp {
    /// The operation is durable once [`crate::DiskInput::Synced`] has reported this token. `None` for operations that
    /// it does not report.
    #[must_use]
    pub fn token(&self) -> Option<u64> {
        match self {
            DiskOp::Append { token, .. }
            | DiskOp::Promise { token, .. }
            | DiskOp::Truncate { token, .. }
            | DiskOp::Readmit { token }
            | DiskOp::Install { token, .. } => Some(*token),
            DiskOp::CopiedFrom(_) | DiskOp::Read { .. } | DiskOp::Purge { .. } => None,
        }
    }
}

/// An operation on the snapshots. At most one snapshot is written at a time. After each chunk the replica waits for
/// [`crate::DiskInput::SnapshotReady`].
#[derive(Clone, Debug, PartialEq)]
pub enum SnapshotOp {
    Begin {
        base: SnapshotBase,
        /// Space is short: write at full speed, and remove all older snapshots when this one is complete.
        is_urgent: bool,
    },
    /// Like `Begin`, for a snapshot that only backups read. It is no part of the data directory, so it replaces no log,
    /// and neither a learner nor a later start gets it.
    BeginBackup {
        base: SnapshotBase,
        /// The estimated size.
        bytes: u64,
    },
    /// Free the space of the last such snapshot, once the downloads that have opened it have ended. Has no answer.
    DropBackup,
    Chunk(Bytes),
    /// Write the rest of the snapshot at full speed, because writes wait for it. Has no answer.
    Hurry,
    /// Sync, read back and verify the snapshot, then give it its final name.
    Finish {
        /// Digest of the state in the snapshot.
        digest: u128,
        /// Number of znodes in the snapshot.
        znodes: u64,
        /// Only a restore has caused this snapshot, so it must not shorten the log.
        is_extra: bool,
    },
    /// Discard the snapshot in progress, because its content does not have the digest of the state. Has no answer.
    Abandon,
    /// Save the ages of txns: see [`quorate_tree::TxnAges`]. Has no answer.
    SaveAges(Vec<u8>),
    /// Remove all snapshots but the newest, and write the current one at full speed.
    Thin,
    /// Reserve space for the next snapshot, or as much as there is.
    Reserve {
        bytes: u64,
        /// Leave space for a log segment: the log has no spare one, and deletes need it.
        keeps_log_space: bool,
        /// There is a leader, and it has every acknowledged record. So damaged data that was set aside may be removed.
        has_leader: bool,
    },
    /// Give the log some of the space that is reserved for the next snapshot.
    YieldReserve,
    /// Verify the next part of the server's files. Answered by [`crate::DiskInput::Checked`].
    Check {
        /// Verify this whole snapshot instead, because a read has failed.
        suspect: Option<Zxid>,
    },
    /// Verify at once all files that a start needs. Answered by [`crate::DiskInput::CouldStart`] if they are intact.
    CheckStart,
    /// Load the next part of the state in the snapshot from a leader. Answered by
    /// [`crate::DiskInput::SnapshotLoading`] or [`crate::DiskInput::SnapshotLoaded`]. If the snapshot cannot be loaded,
    /// the process has to end, because the replica has no state.
    Load,
    /// Remove the data that the snapshot from a leader has replaced, including a snapshot that was being written.
    /// Requested once the [`DiskOp::Install`] of the received snapshot is durable.
    Adopt {
        /// The last txn that the received snapshot contains.
        zxid: Zxid,
    },
}

/// An item for a client.
#[derive(Clone, Debug, PartialEq)]
pub enum Delivery {
    Reply {
        tag: Tag,
        /// The txn of a successful write; otherwise the state on which the response is based.
        zxid: Zxid,
        response: Response,
    },
    /// An item of streaming watches.
    Watch {
        /// Never empty.
        watches: WatchIds,
        item: WatchItem,
    },
    /// An event of a ZooKeeper watch.
    Notify {
        event: ZkEvent,
        /// For [`ZkEvent::ChildrenChanged`], the parent.
        path: alloc::string::String,
        /// The txn of the change; [`Zxid::ZERO`] if it happened while the client was disconnected.
        zxid: Zxid,
    },
    Tree {
        /// The tag of the `StreamTree` request.
        tag: Tag,
        /// The state that the whole stream is read from.
        zxid: Zxid,
        nodes: Vec<TreeNode>,
    },
    /// The session of the outbox has ended or moved.
    Session { id: SessionId, end: SessionEnd },
    /// The last delivery: the connection is closed after it.
    Close(Error),
}

impl Delivery {
    pub(crate) fn to_watch(watch: WatchId, item: WatchItem) -> Delivery {
        Delivery::Watch { watches: watch.into(), item }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionEnd {
    /// No request arrived within its timeout, or a backup has replaced the ensemble's data.
    Expired,
    /// The session was closed by a request. Followers also report this for an expired session, because only the leader
    /// knows the reason.
    Closed,
    /// Another outbox owns the session now.
    Moved,
}

/// An item of a streaming watch.
#[derive(Clone, Debug, PartialEq)]
pub enum WatchItem {
    /// The first item: every matching change after this txn follows.
    Created(Zxid, Option<quorate_types::FoundAccess>),
    /// The matching changes of one txn, or a part of the initial state. Shared by all receivers.
    Events(alloc::sync::Arc<[Event]>),
    /// The initial state, which is exact at this txn, is complete.
    Synced(Zxid),
    /// Everything up to this txn was sent.
    Progress(Zxid),
    /// The last item.
    Canceled {
        /// `None` if the client canceled the watch.
        error: Option<Error>,
        /// Everything up to this txn was sent: another watch can resume from here. [`Zxid::ZERO`] if that is
        /// impossible.
        resume: Zxid,
        /// For [`quorate_types::Code::Compacted`]: the oldest zxid from which a watch can resume.
        compacted: Option<Zxid>,
    },
}

/// An event of a ZooKeeper watch (`org.apache.zookeeper.Watcher.Event.EventType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZkEvent {
    /// The znode was created or deleted, or its data was set.
    Node(ChangeKind),
    /// A child was created or deleted.
    ChildrenChanged,
}
