//! Decisions in the words of `quorate events` and of the log.

use core::fmt::{self, Display, Formatter};

use quorate_types::{Elapsed, Epoch, ServerId};

use super::{Decision, DropCause, HandoverCause, LeaveCause, StepDownCause};

impl Display for Decision {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Decision::BecameLeader { epoch: Epoch(epoch), leaderless_ms } => {
                write!(f, "leads epoch {epoch}{}", Leaderless(*leaderless_ms))
            }
            Decision::BeganEpoch { epoch: Epoch(epoch) } => write!(f, "began epoch {epoch} without an election"),
            Decision::JoinedLeader { leader, epoch: Epoch(epoch), leaderless_ms } => {
                write!(f, "follows server {leader} in epoch {epoch}{}", Leaderless(*leaderless_ms))
            }
            Decision::LeftLeader { leader, had_joined: true, cause } => write!(f, "left leader {leader}: {cause}"),
            Decision::LeftLeader { leader, had_joined: false, cause } => {
                write!(f, "gave up joining server {leader}: {cause}")
            }
            Decision::SteppedDown { was_established: true, cause } => write!(f, "stepped down as leader: {cause}"),
            Decision::SteppedDown { was_established: false, cause } => write!(f, "gave up trying to lead: {cause}"),
            Decision::HandedOver { target, cause } => {
                write!(f, "handed the leadership to server {target}, because {cause}")
            }
            Decision::CanceledHandover { target, cause } => {
                write!(f, "still leads: server {target} was not ready to take over. The handover began because {cause}")
            }
            Decision::DroppedLearner { learner, cause } => write!(f, "dropped server {learner}: {cause}"),
            Decision::Truncated { leader, after, last } => write!(
                f,
                "truncated its log from zxid {last} back to {after}: leader {leader} lacks these txns, so they were \
                 never acknowledged"
            ),
        }
    }
}

impl Display for LeaveCause {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            LeaveCause::LeaderSilent { silence_ms, timeout_ms } => write_silence(f, silence_ms, timeout_ms),
            LeaveCause::LeaderDisconnected => f.write_str("the connection closed"),
            LeaveCause::LeaderSteppedDown => f.write_str("that server stepped down"),
            LeaveCause::LeaderHandedOver { target } => write!(f, "it handed the leadership to server {target}"),
            LeaveCause::LeaderUnreachable => f.write_str("that server is unreachable"),
            LeaveCause::NotLeading => f.write_str("that server does not lead"),
            LeaveCause::NoEpoch { timeout_ms } => write!(f, "it offered no epoch within {}", Elapsed(timeout_ms)),
            LeaveCause::BadRecord { after } => write!(f, "the txn after zxid {after} arrived damaged"),
            LeaveCause::SnapshotNotReceived => f.write_str("its snapshot could not be received or stored"),
            LeaveCause::UnexpectedMessage => f.write_str("it sent an unexpected message"),
            LeaveCause::MemberRecovered => f.write_str("a member was recovered with `quorate recover` meanwhile"),
        }
    }
}

impl Display for StepDownCause {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            StepDownCause::QuorumSilent { unheard, silence_ms } => {
                write!(f, "no quorum answered for {}; nothing heard from {}", Elapsed(*silence_ms), Servers(unheard))
            }
            StepDownCause::NoQuorum { missing, waited_ms } => {
                write!(f, "no quorum joined within {}; it lacked {}", Elapsed(*waited_ms), Servers(missing))
            }
            StepDownCause::QuorumElsewhere { missing } => {
                write!(f, "{} chose another leader or cannot be reached", Servers(missing))
            }
            StepDownCause::DiskHung { busy_ms } => write!(f, "its disk finished no sync in {}", Elapsed(*busy_ms)),
            StepDownCause::SynchronizationStalled { stalled_ms } => {
                write!(f, "no follower's synchronization made progress for {}", Elapsed(*stalled_ms))
            }
            StepDownCause::SlowLinks => f.write_str("its links are much slower than those among its followers"),
            StepDownCause::LogBehind { voter } => write!(f, "server {voter} has a later log"),
            StepDownCause::LogCopyEnded { target } => write!(f, "server {target} no longer copies its log"),
            StepDownCause::OtherLeader { leader } => write!(f, "it ran alone, and server {leader} leads, too"),
            StepDownCause::ForcedRecovery => {
                f.write_str("it and a member have different data since a `quorate recover`")
            }
            StepDownCause::NoVoter => f.write_str("it has no vote"),
        }
    }
}

impl Display for HandoverCause {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            HandoverCause::Requested => f.write_str("an operator asked for that"),
            HandoverCause::Shutdown => f.write_str("it is shutting down"),
            HandoverCause::FullDisk => f.write_str("its own disk is full"),
            HandoverCause::SlowDisk { sync_ms } => {
                write!(f, "its own disk is slower than the others: a sync takes {}", Elapsed(sync_ms))
            }
            HandoverCause::VoteRemoved => f.write_str("a reconfiguration removed its vote"),
            HandoverCause::LogNeeded => f.write_str("it has to copy that server's later log before it can lead"),
            HandoverCause::LogCopied => f.write_str("that server has finished copying its log"),
        }
    }
}

impl Display for DropCause {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match *self {
            DropCause::LearnerSilent { silence_ms, timeout_ms } => write_silence(f, silence_ms, timeout_ms),
            DropCause::LearnerStuck { stuck_ms } => write!(f, "its log made no progress for {}", Elapsed(stuck_ms)),
            DropCause::LearnerDisconnected => f.write_str("the connection closed"),
            DropCause::LearnerReconnected => f.write_str("it opened a new connection"),
            DropCause::InvalidMessage => f.write_str("it sent an invalid message"),
            DropCause::Diverged { common } => write!(f, "their logs diverge at or after zxid {common}"),
            DropCause::RecordsPurged => f.write_str("the txns that it needs are no longer in the log"),
            DropCause::SnapshotNotSent => f.write_str("the snapshot for it could not be sent"),
        }
    }
}

fn write_silence(f: &mut Formatter<'_>, silence_ms: u64, timeout_ms: u64) -> fmt::Result {
    write!(f, "nothing heard for {} (timeout {})", Elapsed(silence_ms), Elapsed(timeout_ms))
}

struct Leaderless(Option<u64>);

impl Display for Leaderless {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(ms) => write!(f, ", after {} without a leader", Elapsed(ms)),
            None => Ok(()),
        }
    }
}

/// "server 1", "servers 1 and 2", "servers 1, 2 and 4".
struct Servers<'a>(&'a [ServerId]);

impl Display for Servers<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self.0 {
            [] => f.write_str("the other servers"),
            [only] => write!(f, "server {only}"),
            [first, between @ .., last] => {
                write!(f, "servers {first}")?;
                for server in between {
                    write!(f, ", {server}")?;
                }
                write!(f, " and {last}")
            }
        }
    }
}
