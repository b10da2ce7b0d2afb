//! `Message`: what a learner and its leader send each other. `Notification`: what any two servers report to each other
//! about their votes and leaders.
//!
//! A learner opens a connection to its leader. The connection delivers all messages in order until it ends. Then the
//! last messages in each direction may be lost, and nothing arrives afterwards. Notifications are sent on links, which
//! any two members keep open. Only the newest notification of a sender matters, so the transport may drop older ones.
//!
//! The transport authenticates both ends, and checks that they belong to the same ensemble, before
//! [`crate::Input::Connected`] or [`crate::Input::Notified`] names them.
//!
//! A message that arrives after its connection has ended changes nothing.

use alloc::boxed::Box;
use alloc::vec::Vec;
use bytes::Bytes;
use quorate_types::{Epoch, Frame, LogPosition, Members, Role, ServerId, Zxid};

use crate::provenance::Provenance;
use crate::roll_call::RollCall;

/// Identifies the connection of a learner to its leader. The runtime chooses the number, and does not reuse it within a
/// process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// Whether a server counts in quorums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VotingStatus {
    /// The disk has kept everything that the server ever promised or acknowledged.
    Voter,
    /// The disk lost data, or may have: the server follows, but counts in no quorum until it is readmitted.
    Amnesiac,
}

/// The digest of the replicated state at one zxid. Agreement only transports it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest {
    /// The last record applied to the state; [`Zxid::ZERO`] if there is no digest.
    pub zxid: Zxid,
    pub value: u128,
}

/// How the learner's history becomes a prefix of the leader's. For the base, see [`Message::SyncPlan`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Plan {
    /// The learner's log is already a prefix, and ends at the base.
    Diff,
    /// The learner removes all records after the base.
    Trunc,
    /// The learner replaces all its data by the snapshot taken at the base.
    Snap,
}

/// Why a server refuses a learner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The server does not lead, or not any more.
    NotLeading {
        /// The leader, as far as the server knows.
        hint: Option<ServerId>,
    },
    /// The learner has applied records that the leader's history lacks, or both have different records with the same
    /// zxid. One of the two disks is wrong: the learner stops, and an operator has to decide.
    Diverged {
        /// The end of the longest common prefix.
        common: Zxid,
    },
}

/// The messages of a connection. All except `FollowerInfo`, `NeedEpoch` and `Refused` name the epoch in which they were
/// sent. If the receiver does not expect this epoch, it ends the connection.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    // ---- From learner to leader -----------------------------------------------------------------------------------
    /// FOLLOWERINFO, OBSERVERINFO; CEPOCH in the paper. The first message of every connection.
    FollowerInfo {
        /// The greatest epoch that the learner has durably promised.
        accepted_epoch: Epoch,
        /// The version of the newest configuration that the learner knows to be committed.
        config_version: Zxid,
        /// Whether the learner counts, provided that the leader's log names it as a voter.
        voting_status: VotingStatus,
        /// As in [`Notification`].
        provenance: Box<Provenance>,
    },
    /// ACKEPOCH; ACK-E in the paper. The promise is durable, and so is everything up to `last`.
    AckEpoch {
        epoch: Epoch,
        /// Whether the promise counts: not if the learner has promised this epoch to another leader, or is amnesiac.
        is_counted: bool,
        /// The end of the learner's log.
        last: LogPosition,
        /// The last record that the learner has applied; none of its snapshots is newer.
        delivered: Zxid,
        /// The epochs in the learner's log, from the epoch of `delivered` on, each with its last counter, oldest first.
        epochs: Vec<(Epoch, u32)>,
    },
    /// The learner has promised an epoch above the leader's, so it cannot follow in the leader's epoch. The leader may
    /// begin a later epoch, without an election.
    NeedEpoch {
        /// The greatest epoch that the learner has promised.
        at_least: Epoch,
    },
    /// ACK, which is cumulative. If `durable` is the epoch's marker or later, this also acknowledges NEWLEADER.
    Ack {
        epoch: Epoch,
        /// Every record up to this one is durable on the learner, and the log up to it is a prefix of the leader's.
        durable: Zxid,
        /// `Amnesiac` until the readmission is durable.
        voting_status: VotingStatus,
    },
    /// Answers a ping at once. Also sent unasked while other data arrives instead of pings.
    Pong {
        epoch: Epoch,
        /// That of the ping; [`Message::UNASKED`] without a ping.
        seq: u64,
        /// The last record that the learner has applied.
        delivered: Zxid,
        /// Increases with every step of the learner's synchronization, such as received bytes of a snapshot. A leader
        /// drops learners that make no progress.
        progress: u64,
    },
    /// Asks for the zxid that linearizable reads and `sync` have to wait for.
    ReadIndex {
        epoch: Epoch,
        /// One id for each read, chosen by the learner.
        ids: Vec<u64>,
    },
    /// An opaque payload from the learner's replica to the leader's, such as a forwarded request.
    ToLeader { epoch: Epoch, payload: Bytes },

    // ---- From leader to learner -----------------------------------------------------------------------------------
    /// LEADERINFO; NEWEPOCH in the paper. Asks the learner to promise this epoch. Sent again on the same connection
    /// when an established leader begins a new epoch.
    LeaderInfo {
        /// Above every epoch that a quorum has promised. The leader itself has durably promised this epoch.
        epoch: Epoch,
    },
    /// DIFF, TRUNC or SNAP: how the learner's history becomes a prefix of the leader's. The records after `base` follow
    /// in appends, the epoch's marker (NEWLEADER) among them. After a `Snap` they follow once the learner has
    /// acknowledged the snapshot.
    SyncPlan {
        epoch: Epoch,
        plan: Plan,
        /// For `Diff` and `Trunc` the end of the longest common prefix; for `Snap` the position of the snapshot.
        base: LogPosition,
        /// The learner connected before the discovery of this epoch was finished. If the learner is amnesiac, it counts
        /// again once it has the epoch's marker and the leader is established.
        readmits: bool,
    },
    /// PROPOSAL to followers; INFORM to observers, which get committed records only.
    Append {
        epoch: Epoch,
        /// The end of the history that the leader has sent so far. The first of `frames` continues it.
        prev: LogPosition,
        /// In order, and never empty.
        frames: Vec<Frame>,
        /// COMMIT: every record up to this one is committed.
        commit: Zxid,
        /// The digest of the leader's state.
        digest: Digest,
    },
    /// COMMIT without records.
    Commit { epoch: Epoch, commit: Zxid, digest: Digest },
    /// UPTODATE: the leader is established, and the learner has the epoch's marker.
    UpToDate { epoch: Epoch, commit: Zxid },
    /// PING, which the learner answers at once.
    Ping {
        epoch: Epoch,
        /// Increases with every ping of this leader.
        seq: u64,
        commit: Zxid,
        digest: Digest,
    },
    /// Answers `ReadIndex`: a server that has applied everything up to `zxid` may answer the reads.
    ReadIndexOk {
        epoch: Epoch,
        ids: Vec<u64>,
        /// Includes every write that was acknowledged to any client before the reads arrived.
        zxid: Zxid,
    },
    /// Transfers leadership: `target` begins discovery, and all other servers follow it without an election. If
    /// `target` has no plan yet, it is asked to send its log: see `log_recovery`.
    Handoff {
        epoch: Epoch,
        /// Has every record that this leader has proposed, or a later log.
        target: ServerId,
    },
    /// The server refuses the learner, and ends the connection.
    Refused(Refusal),
    /// An opaque payload from the leader's replica to the learner's.
    ToLearner { epoch: Epoch, payload: Bytes },
}

/// What a server reports about its leader or its vote. Only the newest notification of a sender matters.
#[derive(Clone, Debug, PartialEq)]
pub struct Notification {
    pub role: Role,
    /// The sender's logical clock of elections.
    pub round: u64,
    /// While the sender looks for a leader: its vote, or `None` if it does not vote. Otherwise, [`Vote::leader`] is the
    /// server that the sender follows, or the sender itself.
    pub vote: Option<Vote>,
    /// The leader's epoch; `None` while looking, and before the leader has one.
    pub epoch: Option<Epoch>,
    /// The newest configuration in the sender's log. If the log has none: the newest that a peer has reported to the
    /// sender, or the configured members and the receiver. Used only to find a leader.
    pub members: Members,
    /// The sender looks for a leader, and has never logged or promised anything, so it may found an ensemble. If the
    /// receiver has started after the notification was sent, it must not rely on this: before its start, the two
    /// servers may have founded an ensemble, whose data the receiver has lost.
    pub is_blank: bool,
    /// This notification answers another one, and needs no answer.
    pub is_answer: bool,
    /// Whether the sender would vote if it found a server to vote for.
    pub may_vote: bool,
    /// The servers to which the sender's links are down. Only for operators.
    pub unreachable: Vec<ServerId>,
    /// Where the sender's history comes from.
    pub provenance: Box<Provenance>,
    pub roll_call: RollCall,
}

/// A vote for a server as the leader. The greatest vote wins: votes are compared by the end of the log, then by the
/// id of the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vote {
    /// The end of the durable log of `leader`.
    pub last: Zxid,
    pub leader: ServerId,
}

impl Message {
    /// The `seq` of a [`Message::Pong`] that answers no ping. The pings of a leader begin above it.
    pub const UNASKED: u64 = 0;

    /// The epoch that the message names; `None` for messages that name none.
    #[must_use]
    pub fn epoch(&self) -> Option<Epoch> {
        match self {
            Message::FollowerInfo { .. } | Message::NeedEpoch { .. } | Message::Refused(_) => None,
            Message::AckEpoch { epoch, .. }
            | Message::Ack { epoch, .. }
            | Message::Pong { epoch, .. }
            | Message::ReadIndex { epoch, .. }
            | Message::ToLeader { epoch, .. }
            | Message::LeaderInfo { epoch }
            | Message::SyncPlan { epoch, .. }
            | Message::Append { epoch, .. }
            | Message::Commit { epoch, .. }
            | Message::UpToDate { epoch, .. }
            | Message::Ping { epoch, .. }
            | Message::ReadIndexOk { epoch, .. }
            | Message::Handoff { epoch, .. }
            | Message::ToLearner { epoch, .. } => Some(*epoch),
        }
    }
}
