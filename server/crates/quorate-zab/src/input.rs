//! `Input`: the events that agreement handles, as plain data.

use alloc::vec::Vec;
use bytes::Bytes;
use quorate_types::{Epoch, Features, Frame, LogPosition, ServerId, Zxid};

use crate::message::{ConnectionId, Message, Notification};
use crate::support::RememberedFeatures;

#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// The time [`crate::Zab::wake_ms`] has come. A late tick only delays timeouts and repeated messages.
    Tick,
    /// Every disk operation whose token is at most this one is durable.
    Synced(u64),
    /// Answers [`crate::Output::ReadLog`].
    LogRead { token: u64, read: LogRead },
    /// The log was purged up to and including this zxid.
    Purged(Zxid),
    /// A snapshot of this server's state was written and verified, and can be sent to learners.
    SnapshotTaken(LogPosition),
    /// The link to a server is up: notifications that are sent now will probably arrive.
    LinkUp(ServerId),
    /// The link to a server is down, or cannot be opened.
    LinkDown(ServerId),
    /// Whether the host of a server has refused the latest attempt to open its link. Reported when that changes.
    Refusing { peer: ServerId, is_refusing: bool },
    /// The transport has refused a server with a certificate of the ensemble's CA, because it knows no address of it.
    UnknownPeer(ServerId),
    /// The transport has measured the round trip to a server: before [`Input::LinkUp`], and then now and then.
    RoundTrip { peer: ServerId, ms: u64 },
    /// A server has announced its features in the hello of the link to it: before [`Input::LinkUp`].
    Announced { peer: ServerId, features: Features },
    /// What [`crate::Zab::remembered_features`] returned before this process started.
    Recalled(RememberedFeatures),
    /// A server has sent a notification on its link to this one.
    Notified { from: ServerId, notification: Notification },
    /// A connection between a learner and its leader was opened, by this server or by the other one.
    Connected {
        connection: ConnectionId,
        /// The authenticated server at the other end.
        peer: ServerId,
        origin: Origin,
        /// The features that `peer` has announced.
        features: Features,
    },
    /// [`crate::PeerOutput::Dial`] failed.
    DialFailed { peer: ServerId },
    /// A connection ended. No more messages arrive on it.
    Disconnected(ConnectionId),
    /// Bytes arrived on a connection, which are no whole message yet. Reported at most every [`Input::ARRIVING_MS`].
    Arriving(ConnectionId),
    /// A message arrived on a connection.
    Message { connection: ConnectionId, message: Message },
    /// More bytes of the snapshot that [`crate::PeerOutput::ReceiveSnapshot`] requested have arrived, or were verified.
    SnapshotProgress(ConnectionId),
    /// The requested snapshot is complete, verified and durable. It is stored beside the current data, and the replica
    /// can read it.
    SnapshotReceived { connection: ConnectionId, base: SnapshotBase },
    /// On a learner: the requested snapshot is not available. On a leader: the snapshot to be sent by
    /// [`crate::PeerOutput::SendSnapshot`] is not available. In both cases, the learner connects again at once, so the
    /// caller has to pause before it reports this.
    SnapshotFailed(ConnectionId),
}

impl Input {
    /// The shortest interval between two [`Input::Arriving`] of one connection.
    pub const ARRIVING_MS: u64 = 25;
}

/// Which of the two servers opened a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// This server, to follow the other server.
    Dialed,
    /// The other server, to follow this server.
    Accepted,
}

/// The result of [`crate::Output::ReadLog`].
#[derive(Clone, Debug, PartialEq)]
pub enum LogRead {
    /// The records after `after`, in order; none if `after` is the last durable record.
    Found {
        /// The record named in the request, with its chain hash.
        after: LogPosition,
        frames: Vec<Frame>,
    },
    /// The log does not hold the requested record: it was purged, or never existed.
    NotInLog,
}

/// The data that agreement needs about a snapshot. [`crate::History::snapshot_base`] returns it for a snapshot of the
/// server's own state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotBase {
    /// The last record that the snapshot's state contains.
    pub position: LogPosition,
    /// The epochs up to `position`, each with its last counter, oldest first. If there are more than
    /// [`crate::SNAPSHOT_EPOCHS_MAX`], the oldest ones are missing.
    pub epochs: Vec<(Epoch, u32)>,
    /// The configurations that are active at `position`, from [`crate::Configs::encode`].
    pub configs: Bytes,
}
