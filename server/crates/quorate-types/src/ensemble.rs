//! `Ensemble`: the status of all servers, as reported by one of the servers.

use alloc::vec::Vec;
use bytes::Bytes;

use crate::{Epoch, MemberRole, ServerId, Zxid};

/// Reported by the leader or, while there is none, by the server that received the request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Ensemble {
    /// The server that reported this status.
    pub reported_by: ServerId,
    /// `ServerId(0)` if the reporting server knows no leader.
    pub leader: ServerId,
    /// Epoch of the last record in the reporting server's log.
    pub epoch: Epoch,
    /// Version of the configuration in force.
    pub version: Zxid,
    /// Version of the new configuration during a reconfiguration. Until the new configuration is final, every decision
    /// needs a quorum of the old and a quorum of the new one.
    pub pending: Option<Zxid>,
    /// Number of voters in a quorum, by the newest configuration.
    pub quorum: u8,
    /// Members and connected learners without membership, in the order of their ids.
    pub members: Vec<MemberStatus>,
    /// The members that are known to be low on disk space, in the same order.
    pub low_disks: Vec<ServerId>,
}

/// One server of an ensemble. Fields are `None` if the reporting server does not know them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub server: ServerId,
    /// Role in the newest configuration; `None` for a learner that is no member yet.
    pub role: Option<MemberRole>,
    /// Encoded by the runtime, and opaque to this crate. Empty if the configuration has no address.
    pub address: Bytes,
    pub state: MemberState,
    /// The server may have lost acknowledged records. It counts in no quorum until it is readmitted.
    pub is_amnesiac: bool,
    /// The server is still receiving the leader's history, and does not count as up to date.
    pub is_synchronizing: bool,
    /// The last record known to be durable on the server.
    pub zxid: Option<Zxid>,
    /// Number of committed records that the server lacks.
    pub behind: Option<u64>,
    /// How long the server has lacked a committed record, accurate to one ping interval; 0 if it lacks none.
    pub lag_ms: Option<u64>,
    /// Round-trip time of the reporting server's last ping to the server.
    pub latency_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(u8)]
pub enum MemberState {
    #[default]
    Unknown = 0,
    /// The reporting server has no connection to the member.
    Unreachable = 1,
    /// Electing a leader.
    Looking = 2,
    Following = 3,
    Leading = 4,
    /// Following the leader without a vote.
    Observing = 5,
}
