//! `Decision`: a change of roles or of the log that agreement has decided, with its cause and the evidence.
//!
//! Decisions explain the protocol to operators and tests. Agreement never reads them back, and makes none for an
//! ordinary request. The enums of causes list every way in which a server loses its leader, its leadership or a
//! learner. Their variants, in snake case, are the names that operators see in events, metrics and the manual.

mod sentences;

use alloc::vec::Vec;

use quorate_types::{Epoch, JoinFailure, ServerId, Zxid};
use strum::{IntoStaticStr, VariantNames};

/// `Display` gives a sentence whose subject is the server that has decided.
#[derive(Clone, Debug, PartialEq, Eq, IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Decision {
    /// This server leads with a quorum.
    BecameLeader {
        epoch: Epoch,
        /// For how long it had no leader; `None` if it has had none since its start.
        leaderless_ms: Option<u64>,
    },
    /// This server, which leads, has begun a new epoch in place.
    BeganEpoch {
        epoch: Epoch,
    },
    /// This server is synchronized with an established leader.
    JoinedLeader {
        leader: ServerId,
        epoch: Epoch,
        /// As in [`Decision::BecameLeader`].
        leaderless_ms: Option<u64>,
    },
    LeftLeader {
        leader: ServerId,
        /// If `false`, only an attempt to join the leader has ended.
        had_joined: bool,
        cause: LeaveCause,
    },
    SteppedDown {
        /// If `false`, only an attempt to lead has ended.
        was_established: bool,
        cause: StepDownCause,
    },
    HandedOver {
        target: ServerId,
        cause: HandoverCause,
    },
    /// The target has not caught up in time, or can no longer take over. This server still leads.
    CanceledHandover {
        target: ServerId,
        cause: HandoverCause,
    },
    DroppedLearner {
        learner: ServerId,
        cause: DropCause,
    },
    /// This server has removed the records after `after`, up to `last`, because the leader's history lacks them.
    Truncated {
        leader: ServerId,
        after: Zxid,
        last: Zxid,
    },
}

/// Why a learner leaves its leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum LeaveCause {
    /// Neither pings nor other bytes have arrived from the leader.
    LeaderSilent {
        silence_ms: u64,
        timeout_ms: u64,
    },
    LeaderDisconnected,
    /// The leader's notification says that it looks for a leader itself.
    LeaderSteppedDown,
    LeaderHandedOver {
        target: ServerId,
    },
    /// The link to the leader went down before there was a connection.
    LeaderUnreachable,
    /// The server has refused the connection, because it does not lead.
    NotLeading,
    /// The leader has not offered an epoch that this server can promise.
    NoEpoch {
        timeout_ms: u64,
    },
    /// See [`JoinFailure::BadRecord`].
    BadRecord {
        after: Zxid,
    },
    SnapshotNotReceived,
    /// See [`JoinFailure::Unexpected`].
    UnexpectedMessage,
    /// A member was recovered by force while this server was out of service: see `forced_recovery`.
    MemberRecovered,
}

/// Why a leader, or a server that tries to lead, looks for a leader again.
#[derive(Clone, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum StepDownCause {
    /// The voters that still answer are no quorum.
    QuorumSilent {
        unheard: Vec<ServerId>,
        /// For how long no quorum has answered.
        silence_ms: u64,
    },
    /// No quorum has connected, or has promised the epoch, in time.
    NoQuorum { missing: Vec<ServerId>, waited_ms: u64 },
    /// Too many voters are unreachable, or have chosen another leader.
    QuorumElsewhere { missing: Vec<ServerId> },
    /// This server's own promise has not become durable.
    DiskHung { busy_ms: u64 },
    /// The voters answer, but none has come closer to the marker.
    SynchronizationStalled { stalled_ms: u64 },
    /// A quorum has much faster links without this server: see `leading/slow_link`.
    SlowLinks,
    /// A voter has records or a configuration that this server lacks, and cannot copy from it.
    LogBehind { voter: ServerId },
    /// The target of a log recovery has left, or its log is no longer behind this one.
    LogCopyEnded { target: ServerId },
    /// This server led an ensemble of one, and a configured member leads, too: see `expansion`.
    OtherLeader { leader: ServerId },
    /// This server and a member are on different sides of a forced recovery: see `forced_recovery`.
    ForcedRecovery,
    /// This server was chosen, but is amnesiac or no voter.
    NoVoter,
}

/// Why a leader passes the leadership to another server without an election.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum HandoverCause {
    /// An operator has asked for it.
    Requested,
    Shutdown,
    FullDisk,
    /// See `leading/slow_disk`.
    SlowDisk {
        sync_ms: u64,
    },
    /// A committed configuration has removed the leader's vote.
    VoteRemoved,
    /// The target has a later log, which this server copies: see `leading/log_recovery`.
    LogNeeded,
    /// The target has copied this server's log.
    LogCopied,
}

/// Why a leader no longer has a learner, which may connect again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum DropCause {
    LearnerSilent {
        silence_ms: u64,
        timeout_ms: u64,
    },
    /// The learner answers, but neither its synchronization nor its durable log makes progress.
    LearnerStuck {
        stuck_ms: u64,
    },
    LearnerDisconnected,
    /// The learner has opened another connection.
    LearnerReconnected,
    /// The learner has sent a message that the protocol does not allow.
    InvalidMessage,
    /// Both logs are equal at most up to `common`, and the learner cannot remove its later records.
    Diverged {
        common: Zxid,
    },
    /// The log no longer has the records that the learner needs next, and no snapshot can replace them now.
    RecordsPurged,
    SnapshotNotSent,
}

impl Decision {
    /// The variant, such as `left_leader`.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        self.into()
    }

    /// The variant of the cause, such as `leader_silent`. A decision with only one possible cause has its kind.
    #[must_use]
    pub fn cause(&self) -> &'static str {
        match self {
            Decision::LeftLeader { cause, .. } => cause.into(),
            Decision::SteppedDown { cause, .. } => cause.into(),
            Decision::HandedOver { cause, .. } => cause.into(),
            Decision::DroppedLearner { cause, .. } => cause.into(),
            Decision::BecameLeader { .. }
            | Decision::BeganEpoch { .. }
            | Decision::JoinedLeader { .. }
            | Decision::CanceledHandover { .. }
            | Decision::Truncated { .. } => self.kind(),
        }
    }

    /// Every result of [`Decision::cause`].
    pub fn causes() -> impl Iterator<Item = &'static str> {
        let only_causes = &["became_leader", "began_epoch", "joined_leader", "canceled_handover", "truncated"];
        [only_causes, LeaveCause::VARIANTS, StepDownCause::VARIANTS, HandoverCause::VARIANTS, DropCause::VARIANTS]
            .into_iter()
            .flatten()
            .copied()
    }

    /// The one other server that the decision is about.
    #[must_use]
    pub fn peer(&self) -> Option<ServerId> {
        match self {
            Decision::JoinedLeader { leader, .. }
            | Decision::LeftLeader { leader, .. }
            | Decision::Truncated { leader, .. } => Some(*leader),
            Decision::HandedOver { target, .. } | Decision::CanceledHandover { target, .. } => Some(*target),
            Decision::DroppedLearner { learner, .. } => Some(*learner),
            Decision::BecameLeader { .. } | Decision::BeganEpoch { .. } | Decision::SteppedDown { .. } => None,
        }
    }
}

impl LeaveCause {
    /// How this counts in the back-off of `join_attempts`; `None` for a change of the leadership.
    pub(crate) fn join_failure(self) -> Option<JoinFailure> {
        match self {
            LeaveCause::LeaderSilent { .. } | LeaveCause::NoEpoch { .. } => Some(JoinFailure::TimedOut),
            LeaveCause::LeaderDisconnected => Some(JoinFailure::Disconnected),
            LeaveCause::BadRecord { after } => Some(JoinFailure::BadRecord { after }),
            LeaveCause::SnapshotNotReceived => Some(JoinFailure::Snapshot),
            LeaveCause::UnexpectedMessage => Some(JoinFailure::Unexpected),
            LeaveCause::LeaderSteppedDown
            | LeaveCause::LeaderHandedOver { .. }
            | LeaveCause::LeaderUnreachable
            | LeaveCause::NotLeading
            | LeaveCause::MemberRecovered => None,
        }
    }
}
