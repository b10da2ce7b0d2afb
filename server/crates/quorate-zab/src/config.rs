//! `Config`: the settings that do not change while a server runs.

use quorate_types::{IncarnationId, Members, ServerId};

#[derive(Clone, Debug)]
pub struct Config {
    pub server: ServerId,
    /// The configured members. While the log holds no configuration, they are the active configuration. But an
    /// [amnesiac](crate::VotingStatus::Amnesiac) server only asks them for a leader, so a server that joins an existing
    /// ensemble has to start amnesiac. If the log names this server as the only member, the others are added to the
    /// ensemble: see `expansion`.
    pub founding: Members,
    /// The id that this server, as a leader, gives to a history without one. Has to be random in production.
    pub incarnation_id: IncarnationId,
    /// A leader whose counter reaches this value begins a new epoch, without an election. Less than `u32::MAX`, because
    /// records of reconfigurations may still follow. Simulations set a low value, so that they test new epochs.
    pub counter_soft_max: u32,
    pub timing: Timing,
    pub limits: Limits,
}

impl Config {
    /// The default: 65,535 less than the greatest counter.
    pub const COUNTER_SOFT_MAX: u32 = 0xffff_0000;

    /// The default settings of `server` with the configured members `founding`.
    #[must_use]
    pub fn new(server: ServerId, founding: Members) -> Config {
        Config {
            server,
            founding,
            incarnation_id: IncarnationId(server.0.into()),
            counter_soft_max: Config::COUNTER_SOFT_MAX,
            timing: Timing::default(),
            limits: Limits::default(),
        }
    }
}

/// Intervals and timeouts in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// The interval between two pings of a leader.
    pub ping_ms: u64,
    /// ZooKeeper's `syncLimit`: the shortest timeout between a leader and a learner that receive nothing from each
    /// other.
    pub sync_limit_ms: u64,
    /// The most that the failure detector may add to `sync_limit_ms`, for long round trips or false suspicions.
    pub timeout_extension_ms_max: u64,
    /// ZooKeeper's `initLimit`: the longest wait for a server that is not connected yet, or does not answer.
    pub init_limit_ms: u64,
    /// How long a leader's disk may be slower than the disks of a quorum without it. Then the leader transfers
    /// leadership.
    pub slow_limit_ms: u64,
    /// How long a server that answers may make no progress because of its disk. After that, its disk counts as failed.
    /// Several times the duration of a sync on the slowest disks that are of any use, since one step of an election or
    /// of a synchronization can need several syncs.
    pub hang_limit_ms: u64,
    /// How long a server that starts waits for absent members before it votes. They may be starting at the same time,
    /// and one of them may have been recovered: see `forced_recovery`.
    pub start_wait_ms: u64,
    /// How long an election waits for a better vote once a quorum agrees, unless all reachable voters agree.
    pub finalize_ms: u64,
    /// The interval after which a vote is sent again. It doubles each time.
    pub resend_ms: u64,
    /// The longest interval between two notifications of a vote. The loss of one notification can prolong an election
    /// by this interval.
    pub resend_ms_max: u64,
    /// The interval between two attempts to connect to a leader.
    pub redial_ms: u64,
    /// How long a server that does not lead keeps a learner waiting before it refuses the learner: the server may be
    /// about to lead.
    pub learner_wait_ms: u64,
    /// The minimum interval between the epochs that an established leader begins because a learner needs a later one.
    /// Three such epochs may begin in quick succession.
    pub epoch_interval_ms: u64,
}

impl Default for Timing {
    fn default() -> Timing {
        Timing {
            ping_ms: 50,
            sync_limit_ms: 500,
            timeout_extension_ms_max: 4_000,
            init_limit_ms: 10_000,
            slow_limit_ms: 3_000,
            hang_limit_ms: 30_000,
            start_wait_ms: 2_000,
            finalize_ms: 30,
            resend_ms: 100,
            resend_ms_max: 1_000,
            redial_ms: 50,
            learner_wait_ms: 200,
            epoch_interval_ms: 10_000,
        }
    }
}

/// Limits of memory and of data in flight, for each learner unless stated otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Bytes of records in one append. A larger record is sent alone.
    pub append_bytes_max: usize,
    /// Records in one append.
    pub append_records_max: usize,
    /// Bytes of records that are sent and not acknowledged. Should be at least the bandwidth times the round trip time.
    pub window_bytes: usize,
    /// Records that are sent and not acknowledged.
    pub window_records: usize,
    /// Bytes of delivered records that are kept in memory, once for all learners. Older ones are read from the log.
    pub cache_bytes: usize,
    /// How many records a server may lag behind and still become a voter.
    pub joiner_lag_max: u32,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            append_bytes_max: 1024 * 1024,
            append_records_max: 1_024,
            window_bytes: 4 * 1024 * 1024,
            window_records: 8_192,
            cache_bytes: 8 * 1024 * 1024,
            joiner_lag_max: 4_096,
        }
    }
}
