//! `Input`: the events that a replica handles, as plain data.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::string::String;

use quorate_tree::Tree;
use quorate_types::{LogPosition, OutboxId, Request, ServerId, Tag, TimelineId, TokenEnd, WatchId, Zxid};
use quorate_zab::{ConnectionId, LogRead, Members, SnapshotBase};

/// An event for [`crate::Replica::step`].
#[derive(Debug)]
pub enum Input {
    /// Time has passed. The driver sends a tick at least every [`crate::limits::TICK_MS`].
    Tick {
        /// The replica has got all client requests that the server received before this time, on the monotonic clock.
        /// Later requests may still wait in the driver, so no session expires for a lack of requests after this time.
        received_until_ms: u64,
    },
    Disk(DiskInput),
    Client(ClientInput),
    /// A message from another server, or an event of the connection to it.
    Peer(quorate_zab::Input),
    /// This server receives much faster from these servers than from its leader.
    FasterLinks(alloc::vec::Vec<ServerId>),
    /// The result of the [`AddressCheck`](crate::AddressCheck) with this number.
    AddressChecked {
        number: u64,
        /// Why this server cannot listen at the address, as the rest of a sentence that begins with the server; `None`
        /// if it can.
        refusal: Option<String>,
    },
    /// A snapshot from a leader was received and verified.
    SnapshotReceived {
        connection: ConnectionId,
        base: SnapshotBase,
    },
    /// Writes these lines to `/zookeeper/config` if they differ from its content. A standalone server has no lines and
    /// leaves the znode empty.
    PublishConfig(Option<String>),
    /// Proposes a random number as the id of the timeline, if it [has none](crate::Replica::lacks_timeline_id).
    NameTimeline(TimelineId),
    Control(Control),
}

/// Changes what later steps do. It has no effects itself, so the driver may also send it between two turns.
#[derive(Debug)]
pub enum Control {
    /// Whether several tenants use this server at the moment. Then each of them may have fewer writes in flight, so
    /// that the writes of the others wait less.
    Shared(bool),
    /// Whether the server accepts long-lived tokens. As the leader, it then makes revocations last as long.
    KeepRevocations(bool),
    SpareMemory(crate::SpareMemory),
    /// The bytes of replies and slices that all outboxes together may get from now on without reservations.
    SpareBytes(usize),
    /// Grants at least the bytes of one of the [requested reservations](crate::Effects::reservations).
    Grant(crate::OutboxReservation),
    /// Gives each watch a progress marker at the next flush, because this server is about to stop.
    MarkProgress,
    /// Postpones the reads of these outboxes. Their clients first have to read earlier replies. Otherwise the outboxes
    /// could exceed their limit.
    SuspendReads(BTreeSet<OutboxId>),
    /// Allows the postponed reads of an outbox again.
    ResumeReads(OutboxId),
    /// Begins to transfer leadership to the most up-to-date voter, because this server is about to stop. Ignored if
    /// this server does not lead, or no voter can take over yet: see [`crate::Workload::is_transferring`].
    TransferLeadership,
    /// The changed member list of this server's configuration file, which is announced to every new leader. The list
    /// has the version of the configuration to replace, and empty addresses.
    MemberList(Members),
}

/// A report of a disk thread.
#[derive(Debug, PartialEq)]
pub enum DiskInput {
    /// All [`DiskOp`](crate::DiskOp)s with tokens up to `token` are durable.
    Synced {
        /// [`Config::boot_id`](crate::Config::boot_id) of the process that submitted the operations. Reports
        /// for an earlier process are ignored.
        boot_id: u64,
        token: u64,
    },
    /// The space for the log has changed.
    Space(SpaceLevel),
    /// The log can surely take this many bytes after the operations that are reported as durable next. It is 0 until
    /// the first report.
    Room { bytes: u64 },
    /// The snapshot thread is ready for the next chunk.
    SnapshotReady,
    /// A snapshot is durable and verified.
    SnapshotWritten {
        /// The last record that the snapshot contains.
        position: LogPosition,
        /// Zxid of the oldest snapshot that is kept: the log before it can be removed. `None` while there are fewer
        /// snapshots than the server has to keep, and if older ones could not be removed.
        oldest_kept: Option<Zxid>,
    },
    /// The snapshot of [`crate::SnapshotOp::BeginBackup`] is complete, and has the state at this zxid.
    BackupWritten(Zxid),
    /// Answers [`crate::SnapshotOp::Thin`].
    SnapshotsThinned {
        /// Zxid of the oldest snapshot that is kept: the log before it can be removed. `None` if there is no snapshot,
        /// and if older ones could not be removed.
        oldest_kept: Option<Zxid>,
    },
    /// Answers [`crate::SnapshotOp::Reserve`] with the size of the space that is now reserved.
    SnapshotSpace { bytes: u64 },
    /// Answers [`crate::DiskOp::Read`].
    LogRead { token: u64, read: LogRead },
    /// A snapshot could not be written, and its partial file was removed. This is not fatal: the log still has
    /// everything.
    SnapshotFailed,
    /// Answers [`crate::DiskOp::Read`] if the records are damaged.
    LogDamaged {
        token: u64,
        /// No earlier report covers this damage.
        is_new: bool,
    },
    /// A backup could not read a snapshot.
    SnapshotUnreadable,
    /// Answers [`crate::SnapshotOp::Check`].
    Checked(Checked),
    /// Answers [`crate::SnapshotOp::CheckStart`].
    CouldStart,
    /// Answers [`crate::SnapshotOp::Load`] if more parts follow.
    SnapshotLoading,
    /// Answers the last [`crate::SnapshotOp::Load`].
    SnapshotLoaded(LoadedState),
}

/// The result of one step of the check of files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    pub bytes: u64,
    /// The next step begins another pass over all files.
    pub ends_pass: bool,
    /// Damage that no earlier report covers.
    pub damage: Option<Damage>,
}

/// The kind of a damaged file, in the order of what it takes to replace it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Damage {
    /// The check has written it again.
    Meta,
    Snapshot,
    /// The new snapshot has to be the only one, so that the log before it is removed. Records that are submitted after
    /// the report go to a new segment.
    Log,
}

/// The state in a snapshot from a leader.
#[derive(Debug)]
pub struct LoadedState(pub Box<Tree>);

impl PartialEq for LoadedState {
    fn eq(&self, other: &LoadedState) -> bool {
        (self.0.applied(), self.0.digest()) == (other.0.applied(), other.0.digest())
    }
}

/// Free disk space for the log, from the most to the least.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpaceLevel {
    #[default]
    Ample,
    /// A segment is reserved, and little more is free: the next snapshot is taken early.
    Short,
    /// No segment can be reserved. Writes in flight still fit, and little more.
    Low,
    /// Writes in flight may not fit.
    Exhausted,
}

/// An event of a client's connection.
#[derive(Clone, Debug, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "most inputs are requests, and are moved only a few times")]
pub enum ClientInput {
    /// Creates an outbox, before any other input for it.
    Open {
        /// An id that was never used before.
        outbox: OutboxId,
        order: Order,
    },
    Request {
        outbox: OutboxId,
        /// Identifies the reply.
        tag: Tag,
        request: Request,
    },
    /// The outbox was read down to its low-water mark: streams that wait for this can continue.
    Ready { outbox: OutboxId },
    /// The outbox has canceled a lagging watch.
    Lagged { outbox: OutboxId, watch: WatchId },
    /// This server does not read the client's requests at the moment, so its session must not expire for lack of them.
    Unheard { outbox: OutboxId },
    /// The server closes the client's connection because of its token. `Closed` follows.
    TokenEnded { outbox: OutboxId, end: TokenEnd },
    /// The client's connection is closed. Nothing more is delivered to this outbox.
    Closed { outbox: OutboxId },
}

/// The order of the replies of an outbox.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// In the order of the requests. A read waits for the writes before it.
    Fifo,
    /// In any order, for unary calls: each reply is sent as soon as it is known.
    None,
}
