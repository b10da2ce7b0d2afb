//! `Config`: the settings of a replica, which are fixed while it runs.

use alloc::collections::BTreeMap;
use alloc::string::String;

use bytes::Bytes;
use quorate_types::limits::WriteLimits;
use quorate_types::{ClusterId, ServerId};
use quorate_zab::{Limits, Members, Timing};

use crate::limits;
use crate::operators::Operators;

#[derive(Clone, Debug)]
pub struct Config {
    pub server: ServerId,
    pub cluster: ClusterId,
    /// The first members of the ensemble.
    pub founding: Members,
    /// Identifies this run of the process. The replica ignores the completion of disk operations from an earlier run.
    pub boot_id: u64,
    /// Seed of hash maps: random in production, fixed in the simulator.
    pub hash_seed: u64,
    /// Bytes of past changes from which watches can resume.
    pub history_bytes: usize,
    /// Whether this server, as the leader, names the author in each txn.
    pub record_authors: bool,
    pub operators: Operators,
    /// See [`limits::READ_TIMEOUT_MS`].
    pub read_timeout_ms: u64,
    /// Records between two snapshots.
    pub snapshot_records: u64,
    /// Bytes of log between two snapshots.
    pub snapshot_bytes: u64,
    /// See [`limits::CHECK_PAUSE_MS`].
    pub check_pause_ms: u64,
    /// How often this process has started anew after [`crate::Halted::Corrupt`] or [`crate::Halted::Outvoted`].
    pub repairs: u32,
    /// Counter of a zxid at which a leader begins a new epoch: see [`quorate_zab::Config::counter_soft_max`].
    pub counter_soft_max: u32,
    pub timing: Timing,
    /// Limits of memory, and of records in flight from a leader to its learners.
    pub agreement_limits: Limits,
    /// Maximum staleness of the state from which this server answers reads, except for those with the consistency
    /// `LOCAL`, in milliseconds.
    pub staleness_ms: u64,
    /// The work for writes in one turn, in the unit of [`limits::WORK_BUDGET_BYTES`]. Deciding the writes of this
    /// server's clients, deciding those of learners, and applying txns each have a budget of this size. Above 0.
    pub write_budget_bytes: usize,
    /// Whether this server, as the leader, rejects writes that exceed the hard limits of a quota.
    pub enforce_quotas: bool,
    /// Whether `enforce_quotas` is only the default, which may differ from the setting of a followed ZooKeeper.
    pub guesses_quota_enforcement: bool,
    /// The limits that this server, as the leader, applies to writes.
    pub write_limits: WriteLimits,
    /// Interval at which this server, as the leader, deletes empty containers and expired TTL znodes, in milliseconds.
    /// With `None`, the interval is a second, and a container has to be empty for [`quorate_tree::CONTAINER_GRACE_MS`].
    pub expiry_interval_ms: Option<u64>,
    /// Bytes of replicated state at which this server, as the leader, rejects writes that make it grow; 0 for no limit.
    pub memory_limit: u64,
    /// Whether this server, as the leader, follows a ZooKeeper ensemble. An unused state then begins a takeover.
    pub follows_zookeeper: bool,
    /// Whether other servers can connect to this one, so that it can have further members.
    pub has_peer_listener: bool,
    /// The peer addresses in this server's settings. They apply to members that have no address in the replicated
    /// configuration.
    pub addresses: BTreeMap<ServerId, String>,
    /// Returns the peer address from a member's addresses, which are opaque to the replica.
    pub peer_address: fn(&Bytes) -> Option<String>,
}

impl Config {
    /// The default settings, for a server that is the only founding member.
    #[must_use]
    pub fn new(server: ServerId, cluster: ClusterId, boot_id: u64) -> Config {
        Config {
            server,
            cluster,
            founding: Members::founding([server]),
            boot_id,
            hash_seed: boot_id,
            history_bytes: limits::HISTORY_BYTES,
            record_authors: false,
            operators: Operators::default(),
            read_timeout_ms: limits::READ_TIMEOUT_MS,
            snapshot_records: limits::SNAPSHOT_RECORDS,
            snapshot_bytes: limits::SNAPSHOT_BYTES,
            check_pause_ms: limits::CHECK_PAUSE_MS,
            repairs: 0,
            counter_soft_max: quorate_zab::Config::COUNTER_SOFT_MAX,
            timing: Timing::default(),
            agreement_limits: Limits::default(),
            staleness_ms: limits::STALENESS_MS,
            write_budget_bytes: limits::WRITE_BUDGET_BYTES,
            enforce_quotas: true,
            guesses_quota_enforcement: false,
            write_limits: WriteLimits::default(),
            expiry_interval_ms: None,
            memory_limit: 0,
            follows_zookeeper: false,
            has_peer_listener: true,
            addresses: BTreeMap::new(),
            peer_address: |_| None,
        }
    }
}
