//! The limits and intervals of a replica, with their reasons.

use quorate_types::limits::PATH_BYTES_MAX;

/// Maximum interval between ticks, in milliseconds: the resolution of every timeout of the replica.
pub const TICK_MS: u64 = 50;

/// Maximum time between two steps of a running server, in milliseconds. A longer pause means that the process or its
/// machine was suspended.
pub const STALL_MS: u64 = 4 * TICK_MS;

/// Maximum bytes of records that are not durable yet. Above it, clients have to wait. Log segments are several times as
/// large and allocated in advance, so a full disk is noticed while these records still fit.
pub const IN_FLIGHT_BYTES_MAX: usize = 8 * 1024 * 1024;

/// Maximum bytes of writes that a learner has sent to its leader without an answer. Above it, clients have to wait. The
/// learner's acknowledgements queue behind these writes: at 2 Mbit/s for 17 s, and a leader waits 30 s for them.
pub const FORWARDED_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum number of records that are not applied yet. It bounds the pending changes that the leader reads to decide a
/// write.
pub const IN_FLIGHT_RECORDS_MAX: usize = 20_000;

/// Maximum number of requests that wait for a leader, for its confirmation, or for a later state: more than arrive in
/// one round trip. Above it, requests that would have to wait are rejected.
pub const WAITING_REQUESTS_MAX: usize = 20_000;

/// Maximum bytes of requests and answers that wait within a replica: for earlier answers, for the disk, or for a
/// leader. Above it, clients have to wait, or their requests are rejected.
pub const WAITING_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Maximum number of digests from the leader for states that this server has not reached. Above it, digests are
/// dropped: a later one covers the same changes.
pub const EXPECTED_DIGESTS_MAX: usize = 1_024;

/// The average pace at which a server checks its memory, and its files: 10 MB in 20 s, or a GB in 34 minutes.
pub const CHECKED_BYTES_PER_MS: u64 = 500;

/// The shortest pause between two such checks, in milliseconds, so that a small idle server is mostly asleep.
pub const CHECK_PAUSE_MS: u64 = 5_000;

/// Maximum number of sessions and ephemerals, or of watches, in a list for operators. Building the list takes some
/// milliseconds, during which no other request is served.
pub const INSPECTED_MAX: usize = 20_000;

/// Maximum bytes of the paths in a list for operators.
pub const INSPECTED_BYTES_MAX: usize = INSPECTED_MAX * PATH_BYTES_MAX;

/// Default size of the watch history, in bytes.
pub const HISTORY_BYTES: usize = 16 * 1024 * 1024;

/// Maximum number of streaming watches of one outbox.
pub const WATCHES_PER_OUTBOX_MAX: usize = 10_000;

/// Maximum number of unanswered requests of one ordered outbox.
pub const WAITING_PER_OUTBOX_MAX: usize = 10_000;

/// Maximum expected size of the replies that an ordered outbox has pending before a write that has begun. They are
/// created at once when the write is committed, even if the client does not read.
pub const PENDING_READS_BYTES_MAX: usize = WORK_BUDGET_BYTES / 2;

/// Maximum work for these replies if their znodes have grown meanwhile: about what an outbox holds.
pub const PENDING_READS_WORK_MAX: usize = 3 * WORK_BUDGET_BYTES;

/// As much as a message that needs no reservation in the pool. A request with more bytes of values holds one.
pub const SMALL_VALUE_BYTES_MAX: usize = 16 * 1024;

/// Bytes of an outbox's deferred requests above which no more are read from its client.
pub const DEFERRED_BYTES_MAX: usize = 1024 * 1024;

/// Maximum wait for `min_zxid`, in milliseconds, if the deadline of the request is not earlier.
pub const MIN_ZXID_WAIT_MS: u64 = 5_000;

/// Default maximum staleness of non-`LOCAL` reads, in milliseconds. Longer than an election, so that reads continue
/// during one.
pub const STALENESS_MS: u64 = 5_000;

/// Minimum interval between two batches of keep-alives, in milliseconds, unless one is urgent. Each batch costs a round
/// trip to a quorum.
pub const KEEP_ALIVE_BATCH_MS: u64 = 20;

/// Maximum wait for the leader's answer to a request for the members, in milliseconds. Then a server answers by itself,
/// because operators use this request to find problems.
pub const MEMBERS_WAIT_MS: u64 = 300;

/// Default time for a switch from ZooKeeper, in milliseconds, after which it is aborted. It usually takes a twentieth
/// of this, and clients need up to another second to reconnect.
pub const SWITCH_MS: u64 = 1_000;

/// Interval at which servers report their relays to the leader, in milliseconds: much less than a session's timeout.
pub const RELAY_REPORT_MS: u64 = 1_000;

/// Maximum wait for a new leader after a request to transfer leadership, in milliseconds. The leader aborts a transfer
/// much sooner, and an election takes less.
pub const TRANSFER_WAIT_MS: u64 = 5_000;

/// Maximum wait for a leader, in milliseconds: several times the duration of an election. Then the client gets an
/// error, and can try another server.
pub const LEADER_WAIT_MS: u64 = 2_000;

/// Time without a leader after which a server is probably cut off from the others, in milliseconds: far longer than an
/// election on a LAN.
pub const CUT_OFF_AFTER_MS: u64 = 1_000;

/// Maximum wait of a request at a server that is probably cut off, in milliseconds. Its client can then try another
/// server. The wait is not 0, so that clients do not retry without a pause.
pub const CUT_OFF_WAIT_MS: u64 = 200;

/// How far the time of a tree of the past may be in the future, in milliseconds: more than the error of a client's
/// clock, and less than that of a wrong time zone.
pub const CLIENT_CLOCK_LEAD_MS_MAX: i64 = 60_000;

/// A write that waits for a leader is rejected this long before its deadline, in milliseconds. So the client learns in
/// time that the write was not applied.
pub const REFUSAL_MARGIN_MS: u64 = 250;

/// Maximum number of concurrent streams of trees and initial states. Each pins the znodes that change meanwhile.
pub const STREAMED_TREES_MAX: usize = 64;

/// Maximum number of further streams, whose clients read slowly. Each open view makes the reading of older ones slower.
pub const SLOW_STREAMED_TREES_MAX: usize = 1_024;

/// Default of the time for which the reader of a tree may pause even though others wait for its view, in milliseconds.
pub const READ_TIMEOUT_MS: u64 = 30_000;

/// Maximum bytes of old znode versions that one streamed tree pins. Above it, the stream is aborted.
pub const PINNED_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Bytes of one slice of a streamed tree or a resuming watch: some milliseconds of work.
pub const SLICE_BYTES: usize = 256 * 1024;

/// Bytes of a slice while memory is short: more than a value of 8 kB, and less than a client's unmetered allowance.
pub const STEP_BYTES: usize = 12 * 1024;

/// Requests behind a read that waits for memory, above which no more of its outbox are begun.
pub const BEHIND_WAITING_READ_MAX: usize = 16;

/// Bytes of one slice of a snapshot: half a millisecond of work. It is small because every write waits for these
/// slices, and clients rarely wait for a snapshot.
pub const SNAPSHOT_SLICE_BYTES: usize = 64 * 1024;

/// Maximum time between two steps of a restore, in milliseconds. Then the leader aborts the restore, because its client
/// has probably stopped.
pub const RESTORE_IDLE_MS: u64 = 30_000;

/// Maximum number of waiting requests for a snapshot. One snapshot can answer them all.
pub const SNAPSHOT_WAITERS_MAX: usize = 64;

/// Maximum number of znodes or changes that one slice reads.
pub const SLICE_ITEMS: usize = 4_096;

/// Number of names that one slice of a list of children collects: some milliseconds of work.
pub const SLICE_NAMES: usize = 32 * 1024;

/// Default number of records between two snapshots.
pub const SNAPSHOT_RECORDS: u64 = 500_000;

/// Default bytes of log between two snapshots.
pub const SNAPSHOT_BYTES: u64 = 256 * 1024 * 1024;

/// While disk space is short, the bytes of log between two snapshots are divided by this.
pub const SHORT_SNAPSHOT_DIVISOR: u64 = 4;

/// Minimum time between the starts of two snapshots on a full disk, in milliseconds. Without a pause, failed snapshots
/// would be repeated at once, and each reads and writes the whole state.
pub const SNAPSHOT_RETRY_MS: u64 = 1_000;

/// Bytes of a znode in a snapshot besides its path and data; an upper bound for usual states.
pub const SNAPSHOT_ZNODE_BYTES: usize = 128;

/// Minimum space that is reserved for the next snapshot, in bytes. 1.25 times the size of the state is added.
pub const RESERVE_BYTES_MIN: u64 = 1024 * 1024;

/// Interval for updating the reserved snapshot space, in milliseconds.
pub const RESERVE_INTERVAL_MS: u64 = 10_000;

/// Interval for updating the reserved snapshot space after too little space could be reserved, in milliseconds.
pub const RESERVE_RETRY_MS: u64 = 100;

/// Maximum wait of writes for the snapshot that frees space on a disk that has just become full, in milliseconds. Then
/// they are rejected.
pub const DISK_FULL_WAIT_MS: u64 = 2_000;

/// Time with a full disk after which a leader transfers leadership, in milliseconds: several checks of the free space,
/// which take place every 200 ms.
pub const DISK_FULL_TRANSFER_MS: u64 = 1_000;

/// Default interval at which the leader deletes empty containers and expired TTL znodes, in milliseconds.
pub const EXPIRY_INTERVAL_MS: u64 = 1_000;

/// Bytes of a txn that deletes expired znodes, after which no more are added: some 200 znodes. Then it is the turn of
/// the next tenant.
pub const EXPIRY_TXN_BYTES: usize = 32 * 1024;

/// Bytes of such txns that one turn proposes: some milliseconds of work, so that mass expiry leaves time for clients.
/// The txns that end expired sessions have this limit and the next one, too.
pub const EXPIRY_TURN_BYTES: usize = 4 * EXPIRY_TXN_BYTES;

/// Bytes of such txns that are not applied yet, after which no more are proposed. The writes of clients wait for them.
pub const EXPIRY_IN_FLIGHT_BYTES: usize = 4 * EXPIRY_TURN_BYTES;

/// Interval for saving the ages of txns, in milliseconds. Containers and TTL znodes expire by the age of the txn that
/// last changed them. When the server restarts, the time since the last save does not count.
pub const SAVE_AGES_MS: u64 = 30_000;

/// Maximum wait until servers listen at their new addresses, in milliseconds. Then the reconfiguration is rejected.
pub const ADDRESS_CHECK_MS: u64 = 3_000;

/// Interval at which a leader tries again to apply a changed member list, in milliseconds: new servers in the list may
/// still have to start.
pub const MEMBER_LIST_RETRY_MS: u64 = 1_000;

/// Default interval of a watch's progress markers, in milliseconds.
pub const PROGRESS_MS: u32 = 10_000;

/// Maximum work for the answers to new requests in one turn, measured in bytes of replies (see `work_budget`): some
/// milliseconds. Answers that had to wait have a second budget of this size. The budgets also bound the memory that a
/// turn fills before the outboxes are read.
pub const WORK_BUDGET_BYTES: usize = 4 * 1024 * 1024;

/// Default of [`crate::Config::write_budget_bytes`]: 2,048 operations. It is less than the budget for answers, because
/// a write takes several turns.
pub const WRITE_BUDGET_BYTES: usize = WORK_BUDGET_BYTES / 2;

/// Maximum number of requests to count a large subtree that wait for their turn.
pub const COUNTS_WAITING_MAX: usize = 1_000;

/// Returns the part of a limit that one tenant may use: half of what the others leave, so that there is always room for
/// another tenant. `used` is the use of all clients together, and `own` that of the tenant.
#[must_use]
pub fn share(max: usize, used: usize, own: usize) -> usize {
    max.saturating_sub(used.saturating_sub(own)).div_ceil(2)
}
