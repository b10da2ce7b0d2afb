//! `Server`: one machine with its disk, its clocks and the process that runs on it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_replica::{DiskInput, DiskOp, Input, Replica, SnapshotOp, SpaceLevel};
use quorate_runtime::durable::{LogWork, SnapshotWork};
use quorate_runtime::scheduler::Scheduler;
use quorate_storage::{Completeness, Disk, DiskFile, SimDisk};
use quorate_types::{LogHints, Now, OutboxId, ServerId, Zxid};
use quorate_zab::ConnectionId;

use super::api::Api;
use super::confirmations::Confirmations;
use super::flips::Flipped;
use super::foreign_disks::ForeignDisk;
use super::invariants::sessions::ReportedTouches;

/// Index of a server in `World::servers`. Its [`ServerId`] is greater by one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Id(pub(crate) usize);

impl Id {
    pub(crate) fn server_id(self) -> ServerId {
        ServerId(self.0 as u8 + 1)
    }

    pub(crate) fn of(server: ServerId) -> Id {
        Id(usize::from(server.0) - 1)
    }
}

pub(crate) struct Server {
    pub(crate) id: Id,
    pub(crate) disk: SimDisk,
    pub(crate) clock: Clock,
    /// Number of times that a process was started. Identifies the current process.
    pub(crate) incarnation: u64,
    pub(crate) process: Option<Process>,
    pub(crate) paused_until_us: u64,
    /// Number of the disk operation at which the machine stops.
    pub(crate) stop_at: Option<u64>,
    /// Maximum duration of a batch of the log thread.
    pub(crate) disk_us: u64,
    /// Additional duration of each sync, until faults stop.
    pub(crate) sync_us: u64,
    /// Whether the disk has everything that the server has acknowledged. As in the metadata on the disk, but
    /// `Incomplete` from the moment of damage, even if the server has not detected it.
    pub(crate) completeness: Completeness,
    /// Durable data are damaged, and the server has not detected this yet.
    pub(crate) has_undetected_damage: bool,
    pub(crate) was_damaged: bool,
    pub(crate) flipped: Option<Flipped>,
    pub(crate) was_flipped: bool,
    /// The records in which a bit has flipped while they were kept for learners.
    pub(crate) flipped_records: Vec<Zxid>,
    /// See [`quorate_replica::Config::repairs`].
    pub(crate) repairs: u32,
    pub(crate) foreign_disk: Option<ForeignDisk>,
    pub(crate) was_foreign: bool,
    /// The server is not started again.
    pub(crate) is_retired: bool,
    /// The leader that the server follows, or the server itself if it leads. The default if there is no leader.
    pub(crate) led_by: ServerId,
}

impl Server {
    /// Pauses the process, unless it is paused for longer already. All its events wait until then.
    pub(crate) fn pause(&mut self, until_us: u64) {
        self.paused_until_us = self.paused_until_us.max(until_us);
    }

    /// Whether the disk still has the damaged data that the server has set aside.
    pub(crate) fn has_set_aside_data(&self) -> bool {
        self.disk.paths().iter().any(|path| path.starts_with("damaged-"))
    }

    /// The size of every file, for failure messages.
    pub(crate) fn disk_usage(&self) -> String {
        let len = |path: &String| self.disk.open(path).and_then(|file| file.len()).unwrap_or_default();
        let files: Vec<String> = self.disk.paths().iter().map(|path| format!("{path} {}", len(path))).collect();
        format!("disk of {} bytes: {}", self.disk.faults().capacity_bytes, files.join(", "))
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Clock {
    /// Monotonic time of this clock when `World::now_us` is 0.
    pub(crate) offset_ms: u64,
    /// Speed in parts per million; 1,000,000 is correct.
    pub(crate) rate: u64,
    pub(crate) wall_error_ms: i64,
}

impl Clock {
    /// Maximum error of a wall clock, apart from its drift and its jumps.
    pub(crate) const WALL_ERROR_MAX_MS: u64 = 1_000;

    /// The time on a correct wall clock.
    pub(crate) fn correct_wall_ms(now_us: u64) -> i64 {
        1_700_000_000_000 + (now_us / 1000) as i64
    }

    /// The first time at which this clock shows `monotonic_ms`.
    pub(crate) fn reaches_us(&self, monotonic_ms: u64) -> u64 {
        (monotonic_ms.saturating_sub(self.offset_ms) * 1_000_000).div_ceil(self.rate) * 1000
    }

    pub(crate) fn now(&self, now_us: u64) -> Now {
        let passed_ms = now_us / 1000 * self.rate / 1_000_000;
        Now {
            monotonic_ms: self.offset_ms + passed_ms,
            wall_ms: Clock::correct_wall_ms(passed_ms * 1000) + self.wall_error_ms,
        }
    }
}

/// A running process: the replica, and the state of the threads around it.
pub(crate) struct Process {
    pub(crate) replica: Replica,
    pub(crate) arrivals: Inbox,
    pub(crate) scheduler: Scheduler,
    pub(crate) api: Api,
    /// The outbox of unary calls.
    pub(crate) calls: OutboxId,
    pub(crate) is_turn_due: bool,
    /// When the next tick is due.
    pub(crate) timer_us: u64,
    /// The end of the last turn.
    pub(crate) busy_until_us: u64,
    pub(crate) log: LogWork<SimDisk>,
    pub(crate) reader: quorate_runtime::durable::LogReader<SimDisk>,
    pub(crate) log_queue: Vec<DiskOp>,
    /// The batch that the log thread is writing.
    pub(crate) log_batch: Vec<DiskOp>,
    pub(crate) is_log_due: bool,
    /// Metadata for the next batch of the log.
    pub(crate) hints: LogHints,
    /// Operations that the log thread has received and not made durable. A full disk may delay them.
    pub(crate) unsynced: VecDeque<DiskOp>,
    /// When the log thread prepares space for later records, unless it has a batch to write.
    pub(crate) prepares_at_us: Option<u64>,
    pub(crate) confirmations: Confirmations,
    /// The last space level that the log thread has reported.
    pub(crate) level: SpaceLevel,
    /// Whether the replica refused writes for lack of space at the end of its last turn. It also does so if only the
    /// next snapshot lacks space.
    pub(crate) refuses_writes: bool,
    pub(crate) snapshots: SnapshotWork<SimDisk>,
    pub(crate) snapshot_queue: VecDeque<SnapshotOp>,
    pub(crate) is_snapshot_due: bool,
    /// Outboxes that the replica has closed. Their clients may not have read the last delivery yet.
    pub(crate) ended: BTreeSet<OutboxId>,
    pub(crate) snapshot_slot: SnapshotSlot,
    /// Snapshots that this leader offers to learners. The keys are its connections to the learners.
    pub(crate) offered: BTreeMap<ConnectionId, Zxid>,
    /// The servers with which this server keeps links.
    pub(crate) members: BTreeSet<Id>,
    pub(crate) next_outbox: u64,
}

/// Inputs that have arrived, and that the replica has not received yet.
#[derive(Default)]
pub(crate) struct Inbox {
    pub(crate) disk: VecDeque<DiskInput>,
    /// Each input; for a message, with its `InFlightMessage::reported_touches`.
    pub(crate) peers: VecDeque<(Input, ReportedTouches)>,
}

impl Inbox {
    /// Adds an event of a connection that is no message.
    pub(crate) fn push_peer_event(&mut self, input: Input) {
        self.peers.push_back((input, ReportedTouches::default()));
    }
}

/// A server receives one snapshot at a time.
#[derive(Default)]
pub(crate) enum SnapshotSlot {
    #[default]
    Free,
    /// A snapshot is being received over this connection.
    Receiving(ConnectionId),
    /// The snapshot is complete, and waits for the replica to install it.
    Received(ConnectionId),
    /// The snapshot is replacing the log.
    Installing,
}
