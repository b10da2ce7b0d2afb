//! Why a server that runs is no part of a serving ensemble.

use core::fmt;

use crate::{ServerId, Zxid};

/// A member whose data an operator has recovered from this server's history, with `quorate recover`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecoveredMember {
    pub server: ServerId,
    /// The last record of the old history that the recovered data has.
    pub zxid: Zxid,
}

/// A member with the history from which an operator has recovered this server's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OldMember {
    pub server: ServerId,
    /// The last record of that history that the recovered data has.
    pub zxid: Zxid,
}

/// Attempts to join one leader that have failed in a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FailedJoins {
    pub leader: ServerId,
    pub attempts: u32,
    /// Why the last attempt has failed.
    pub cause: JoinFailure,
}

/// Why an attempt to join a leader has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JoinFailure {
    /// The connection has ended, for no reason that the learner knows.
    Disconnected,
    TimedOut,
    /// The leader has sent a record that does not continue the learner's log, which ends at `after`.
    BadRecord {
        after: Zxid,
    },
    /// The leader's snapshot could not be received or stored.
    Snapshot,
    /// The leader has sent a message that does not fit the step that the learner has reached.
    Unexpected,
}

/// The cause, and what to do about it.
impl fmt::Display for JoinFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            JoinFailure::Disconnected => {
                f.write_str("the connection ends each time. Read the logs of both, and check the network between them")
            }
            JoinFailure::TimedOut => {
                f.write_str("the leader's messages do not arrive. Check the network, also with large packets")
            }
            JoinFailure::BadRecord { after } => write!(
                f,
                "the txn after zxid {after} arrives damaged. Restart the leader, and check the memory of both hosts"
            ),
            JoinFailure::Snapshot => {
                f.write_str("the leader's snapshot cannot be copied. Read the logs of both, and check their disks")
            }
            JoinFailure::Unexpected => {
                f.write_str("the leader sends unexpected messages. Restart it, and report a bug")
            }
        }
    }
}
