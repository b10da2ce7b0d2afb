//! `Problem`: why the leader has stopped following ZooKeeper. The text is for the log and for `quorate takeover
//! status`.

use std::io;
use std::time::Duration;

use quorate_jute::DecodeError;
use quorate_jute::disk::Damage;
use quorate_types::{Epoch, Error, Zxid};
use thiserror::Error;

/// Pause before the next connection. ZooKeeper's election takes longer.
const RETRY: Duration = Duration::from_millis(100);

/// Pause after a problem that needs an operator.
const SLOW_RETRY: Duration = Duration::from_secs(2);

/// After a problem that costs ZooKeeper's leader a snapshot, the pause is this many times the duration of the attempt.
const RELOAD_PAUSE_FACTOR: u32 = 10;

#[derive(Debug, Error)]
pub(super) enum Problem {
    #[error("the connection with ZooKeeper's leader has ended: {0}")]
    Lost(#[from] io::Error),
    #[error("ZooKeeper's leader has sent a malformed packet: {0}")]
    Packet(#[from] DecodeError),
    #[error("ZooKeeper's leader has sent a malformed snapshot: {0}")]
    Snapshot(#[from] Damage),
    #[error(
        "ZooKeeper is in epoch {}, but was in epoch {} before, so it has lost data: start it with its latest data, or \
         take over with `--without-zookeeper`", found.0, followed.0
    )]
    EarlierEpoch { found: Epoch, followed: Epoch },
    #[error(
        "ZooKeeper at {0} does not run with an export made after `quorate takeover --back`: stop it, run `quorate \
         export-zookeeper`, and start it with that dataDir and an empty dataLogDir"
    )]
    NotExported(String),
    #[error("ZooKeeper's txns do not continue the state after {0}; loading its state again")]
    Discontinuous(Zxid),
    #[error("the digests of Quorate and ZooKeeper differ after {0}; loading its state again")]
    Differs(Zxid),
    #[error("ZooKeeper's txn {0} is too long for one txn of Quorate; loading its state again")]
    LongTxn(Zxid),
    #[error("{0}: change or delete it in ZooKeeper")]
    RefusedZnode(String),
    #[error("this ensemble is more than {} MiB of txns behind ZooKeeper: it needs faster disks", .0 >> 20)]
    Behind(usize),
    #[error("this ensemble cannot store ZooKeeper's data: {}", .0.detail())]
    NotStored(Error),
    #[error("the takeover has entered another phase")]
    OtherPhase,
}

impl Problem {
    /// Whether the next connection has to ask for the whole state: the txns would lead to the same problem.
    pub(super) fn needs_reload(&self) -> bool {
        matches!(self, Problem::Discontinuous(_) | Problem::Differs(_) | Problem::LongTxn(_) | Problem::RefusedZnode(_))
    }

    /// The time until the next connection. The last attempt has spent `loading` on ZooKeeper's state.
    pub(super) fn pause(&self, loading: Duration) -> Duration {
        match self {
            Problem::Lost(_) | Problem::OtherPhase => RETRY,
            Problem::Discontinuous(_) | Problem::Differs(_) | Problem::LongTxn(_) => RETRY.max(loading),
            Problem::Packet(_) | Problem::EarlierEpoch { .. } | Problem::NotExported(_) => SLOW_RETRY,
            Problem::Snapshot(_) | Problem::RefusedZnode(_) | Problem::Behind(_) | Problem::NotStored(_) => {
                SLOW_RETRY.max(loading * RELOAD_PAUSE_FACTOR)
            }
        }
    }
}
